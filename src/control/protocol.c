#include "src/control/protocol.h"

#include <string.h>

#include "src/config/config.h"

enum control_right control_right_needed(enum control_verb verb)
{
	switch (verb) {
	case CONTROL_STATUS:
	case CONTROL_MEMBERS:
	case CONTROL_WATCH:
	case CONTROL_LEASE:
	case CONTROL_FENCE:
	case CONTROL_WHY:
	case CONTROL_ALARMS:
		return RIGHT_READ;
	default:
		return RIGHT_ALL;
	}
}

bool control_request_valid(const void *data, size_t bytes)
{
	struct control_request request;

	if (bytes != sizeof(request))
		return false;
	memcpy(&request, data, sizeof(request));
	if (request.verb == CONTROL_SHUTDOWN &&
	    (request.number < CONTROL_POWEROFF || request.number > CONTROL_KEXEC))
		return false;
	if (request.verb == CONTROL_SCALE &&
	    (request.number < 0 || request.number > POOL_MEMBERS_MAX))
		return false;
	return request.magic == CONTROL_MAGIC && request.verb > 0 &&
	       request.verb < CONTROL_VERBS_END &&
	       (!(request.flags & CONTROL_CHECK) ||
		(request.verb == CONTROL_RELOAD &&
		 !memchr(request.name, '/', sizeof(request.name)))) &&
	       (request.flags & ~(CONTROL_FORCE | CONTROL_NO_WAIT | CONTROL_CHECK)) == 0 &&
	       memchr(request.name, '\0', sizeof(request.name)) != NULL &&
	       memchr(request.node, '\0', sizeof(request.node)) != NULL;
}
