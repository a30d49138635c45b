/*
 * What a person must see to about a data node's disk and the filesystem on it. Pure: what the
 * kernel shows, as text and numbers.
 *
 * A disk that gives errors is detached by DRBD, and nothing stops: all is read from and written to
 * the other node's disk, the only copy left. A filesystem that meets an error in its own structures
 * turns read-only on that node alone. One that is full is so for both.
 */
#ifndef SUPERVISOR_SERVICES_DRBD_DATA_JUDGE_H
#define SUPERVISOR_SERVICES_DRBD_DATA_JUDGE_H

#include <stdint.h>

#define DATA_HEALTH_TEXT_BYTES 120

enum data_trouble {
	DATA_WELL,
	DATA_READ_ONLY,
	DATA_DETACHED,	    /* this node's disk */
	DATA_PEER_DETACHED, /* the other's: this is the only copy */
	DATA_FULL,
	DATA_NEARLY_FULL,
	DATA_NOT_GROWN,
};

struct data_view {
	char disk[24], peer_disk[24]; /* as DRBD says: "UpToDate", "Diskless", …; "" not known */
	bool read_only;
	bool can_grow;			/* the data partition */
	uint64_t free_bytes, all_bytes; /* all 0: not known */
};

/* The line of /proc/drbd about the one device: " 0: cs:… ro:… ds:MINE/PEER …". False: another one.
 */
bool data_health_read_drbd(const char *line, struct data_view *view);
/* A line of /proc/self/mounts: whether it is of `directory`, and that read-only. */
bool data_health_read_mount(const char *line, const char *directory, struct data_view *view);
/* The worst. `before`: what it was; space that comes and goes around a limit changes nothing. */
enum data_trouble data_health_judge(const struct data_view *view, enum data_trouble before);
/* Whether the other node serves better meanwhile. */
bool data_health_is_better_elsewhere(enum data_trouble trouble);
/* For people; its first word is the kind. "": all is well. Returns text. */
const char *data_health_text(enum data_trouble trouble, const struct data_view *view,
			     const char *directory, const char *peer,
			     char text[DATA_HEALTH_TEXT_BYTES]);

#endif
