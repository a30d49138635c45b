/*
 * The first format, which a power cut may interrupt at any write.
 *
 * mkfs.ocfs2 writes the superblock in the middle of its work. Until then, a mark in the device's last
 * block says that the device was blank. From then on, the label FORMAT_LABEL says so. The last write
 * changes that label, and no node mounts the filesystem before it.
 */
#ifndef SUPERVISOR_SERVICES_OCFS2_FORMAT_H
#define SUPERVISOR_SERVICES_OCFS2_FORMAT_H

enum format_state {
	FORMAT_UNREADABLE,  /* logged */
	FORMAT_ABSENT,	    /* no OCFS2: the device is blank, or holds something else */
	FORMAT_UNFINISHED,  /* it has never held data */
	FORMAT_MISLABELLED, /* an earlier release has used it before the last write */
	FORMAT_DONE,
};

enum format_state format_state(const char *device);
/* Formats a device that is blank or unfinished, and refuses any other. False after a message. */
bool format_device(const char *device, const char *cluster);

#endif
