/*
 * The steps by which client/installation/install.py makes a new node a member. Each can be
 * repeated. A member refuses all of them. False after a message.
 */
#ifndef SUPERVISOR_SERVICES_MACHINE_JOIN_H
#define SUPERVISOR_SERVICES_MACHINE_JOIN_H

/* Writes the file boot.img from standard input, and stores the node's key and seed. */
bool join_install(const char *disk_name, const char *checksum);
/* Makes the partition "data", full of zeros: of the rest of the system disk, or of another disk. */
bool join_erase(const char *disk_name);
/* Standard input is a tar archive of cluster.conf and `secrets`, which are lines for node.conf. */
bool join_cluster(const char *name);

#endif
