#include "src/init/serve_reload.h"

#include <stdio.h>

#include "src/init/reload.h"

static size_t findings_kept(const struct config_report *report)
{
	return report->count < CONFIG_FINDINGS_MAX ? report->count : CONFIG_FINDINGS_MAX;
}

static size_t warnings(const struct reload_outcome *outcome)
{
	return outcome->warning[0] != '\0';
}

void reload_refusal(struct control_end *end, const char *what)
{
	const size_t count = reload_outcome()->findings.count;

	end->code = 1;
	snprintf(end->text, sizeof(end->text), "%s: %zu finding%s", what, count,
		 count == 1 ? "" : "s");
}

size_t reload_records(void)
{
	const struct reload_outcome *outcome = reload_outcome();

	/* Each finding; or the warning, each change, and the number of unchanged services. */
	return outcome->findings.count ? findings_kept(&outcome->findings)
				       : warnings(outcome) + outcome->count + 1;
}

void reload_record(struct control_record *record, size_t number)
{
	const struct reload_outcome *outcome = reload_outcome();
	struct control_change *out = &record->change;

	record->type = CONTROL_CHANGE_RECORD;
	if (number < findings_kept(&outcome->findings)) {
		snprintf(out->what, sizeof(out->what), "refused");
		snprintf(out->text, sizeof(out->text), "%s", outcome->findings.finding[number]);
	} else if (number < warnings(outcome)) {
		snprintf(out->what, sizeof(out->what), CONTROL_WARNING);
		snprintf(out->text, sizeof(out->text), "%s", outcome->warning);
	} else if (number < warnings(outcome) + outcome->count) {
		number -= warnings(outcome);
		snprintf(out->what, sizeof(out->what), "%s",
			 reload_change_name(outcome->line[number].what));
		snprintf(out->text, sizeof(out->text), "%s", outcome->line[number].name);
	} else {
		snprintf(out->what, sizeof(out->what), "kept");
		out->number = (uint32_t)outcome->kept;
	}
}
