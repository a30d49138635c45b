/*
 * The door between sshd and the sites. The front door of this program (supervisor.c) hands over to
 * door(), where it is called DOOR_NAME:
 *
 *   ssh-door -c COMMAND   as the login shell of each site's name: gives the command to the site's
 *                         own service (transfer.c), with what sshd has connected to it, and
 *                         waits for its end
 *   ssh-door keys USER    as sshd's AuthorizedKeysCommand: that site's keys, from DOOR_KEYS, which
 *                         has a line "SITE TYPE BASE64" for each
 *
 * A key that may only fetch files stands behind `command="SSH_READ_ONLY"`: that is COMMAND then,
 * and what its owner asks for is in SSH_ORIGINAL_COMMAND, as sshd(8) has it.
 *
 * sshd has set USER; there is nobody else who would.
 */
#ifndef SUPERVISOR_SERVICES_SSH_DOOR_H
#define SUPERVISOR_SERVICES_SSH_DOOR_H

#include "services/sites/ssh/feature.h"

#define DOOR_NAME    "ssh-door"
#define DOOR_KEYS    "/run/ssh/keys"
#define DOOR_SOCKETS "/run/transfer-" /* and the site's name: handover.h */
#define DOOR_LOGS    "/run/site-logs"
#define DOOR_VISITOR "VISITOR" /* in the environment: his address */

int door(int argc, char **argv);

#endif
