/*
 * The two slots, 'a' and 'b', and the variables by which image/grub.cfg chooses one.
 *
 * A power cut leaves a bootable disk. The variables fit into one sector. A slot is a tar archive
 * whose first header is written last, so GRUB finds a whole image there or none.
 *
 * `disk` is the descriptor of the system disk. Functions that return false have logged why.
 */
#ifndef SUPERVISOR_SERVICES_MACHINE_SLOTS_H
#define SUPERVISOR_SERVICES_MACHINE_SLOTS_H

#include <stddef.h>

#define IMAGE_ID_BYTES	  256
#define SLOT_NOTE_BYTES	  64
#define SLOT_NOTE_LETTERS "0123456789abcdefghijklmnopqrstuvwxyz-"

/* supervisor.NAME= on the kernel's command line; "": none. Valid until the next call. */
const char *boot_parameter(const char *name);
/* 0: this machine was not booted from a slot. */
char slot_running(void);
/* 0 after a message. */
char slot_permanent(int disk);
/* "PROFILE HASH VERSION"; "": the slot is empty. */
void slot_image(int disk, char slot, char id[IMAGE_ID_BYTES]);

bool slot_clear(int disk, char slot);
/* Copies `input`, and reads it back. `checksum` is in hex. After a failure the slot is empty. */
bool slot_write(int disk, char slot, int input, const char *checksum);
/* `trial`, unless it is 0, boots once, and has so many seconds to become permanent. */
bool slot_choose(int disk, char permanent, char trial, unsigned seconds);
/* What client/installation/upgrade.py keeps here for `--back`; "": nothing. Writing it cancels a
 * trial that has not booted yet. */
void slot_read_note(int disk, char note[SLOT_NOTE_BYTES]);
bool slot_write_note(int disk, const char *note);

#endif
