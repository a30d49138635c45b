/* What the text of /proc/drbd says. Pure. False also if it does not say. */
#ifndef SUPERVISOR_SERVICES_DRBD_PROC_H
#define SUPERVISOR_SERVICES_DRBD_PROC_H

bool drbd_proc_is_running(const char *drbd); /* writes are not suspended */
bool drbd_proc_is_idle(const char *drbd);    /* and no request is open */

#endif
