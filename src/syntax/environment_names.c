#include "src/syntax/environment_names.h"

#include <string.h>

#include "src/syntax/lines.h"

size_t variable_name(const char *text)
{
	return *text >= '0' && *text <= '9' ? 0 : strspn(text, ALPHANUMERIC "_");
}

bool variable_is_ours(const char *name, size_t length)
{
	static const char *const ours[] = {"INVOCATION_ID",   "NOTIFY_SOCKET",	"LISTEN_FDS",
					   "LISTEN_PID",      "LISTEN_FDNAMES", "WATCHDOG_USEC",
					   "WATCHDOG_PID",    "MAINPID",	"SUPERVISOR_CONFIG",
					   "SUPERVISOR_NODE", "SUPERVISOR_RUN", "SUPERVISOR_GATE"};
	for (size_t i = 0; i < sizeof(ours) / sizeof(ours[0]); i++)
		if (strlen(ours[i]) == length && strncmp(ours[i], name, length) == 0)
			return true;
	return false;
}
