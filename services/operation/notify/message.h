/* Sends by curl. Failures are logged. SIGPIPE must be ignored. */
#ifndef SUPERVISOR_SERVICES_NOTIFY_MESSAGE_H
#define SUPERVISOR_SERVICES_NOTIFY_MESSAGE_H

#include "services/operation/notify/ledger.h"
#include "src/worker/worker.h"

#define MESSAGE_CURL "/usr/bin/curl"

/* All news for that target in one message. `password`: of the mail relay. True if there is none. */
bool message_send(const struct worker_context *context, const struct ledger *ledger, size_t target,
		  const char *password);
/* A GET, or with `json` a POST. */
bool message_request(const char *url, const char *json);

#endif
