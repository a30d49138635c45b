/*
 * A node that boots from its own disk (docs/advanced/images.md). image/baking/disk.py makes that
 * disk.
 *
 *   boot.c        the first program: drivers, stored settings, the time limit of a trial
 *   seed.c        the configuration of a node that has not joined a cluster
 *   take_over.c   starts such a node from another Linux system
 *   probe.c       tests its network before anything is erased
 *   join.c        installs it, and makes it a member
 *   slots.c       writes the two system images, and tells GRUB which to boot
 *   stored.c      the settings partition, which save.c keeps current
 *   hold.c        keeps a node out of its cluster while the voters change
 *   rescue.c      edits that partition from another Linux system
 *   screen.c      shows the node on its consoles
 */
#ifndef SUPERVISOR_SERVICES_MACHINE_FEATURE_H
#define SUPERVISOR_SERVICES_MACHINE_FEATURE_H

#include "src/feature/feature.h"

#define MACHINE_CONFIG "/etc/supervisor"
#define MACHINE_SEED   MACHINE_CONFIG "/seed.conf" /* exists only until the node has joined */
#define UNJOINED       "unjoined"		   /* until then, its name and its profile */

extern const struct feature machine_feature;

int boot_from_disk(int argc, char **argv);
int cmd_machine(int argc, char **argv);
int rescue_worker(int argc, char **argv);
int screen_worker(int argc, char **argv);
int save_settings_worker(int argc, char **argv);
int take_over_worker(int argc, char **argv);

#endif
