/* The service's side of sessions_ask_end() (src/site/sessions.h). */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_END_SESSIONS_H
#define SUPERVISOR_SERVICES_SHARE_FILES_END_SESSIONS_H

/* Serves one client. Exit code. */
int end_sessions_serve(int client, const char *directory);

#endif
