#include "services/sites/database/limits/loan.h"

#include <sys/wait.h>
#include <unistd.h>

#include "services/sites/database/dumps/scratch.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"

static void finish_step(struct loan *loan)
{
	int status = -1;

	if (waitpid(loan->child, &status, WNOHANG) == 0)
		return;
	loan->child = 0;
	if (loan->state == LOAN_NEW)
		loan->state = status == 0 ? LOAN_OPEN : LOAN_ENDED;
	else if (status == 0)
		*loan = (struct loan){0};
	else
		loan->state = LOAN_STUCK;
}

void loan_advance(const char *socket, struct watched_site *site)
{
	struct loan *loan = &site->loan;

	if (loan->child > 0) {
		finish_step(loan);
		return;
	}
	if (loan->state == LOAN_NONE || loan->state == LOAN_OPEN)
		return;
	loan->child = subprocess_fork(SUBPROCESS_TIED | SUBPROCESS_UNBLOCK);
	if (loan->child < 0)
		log_warn("%s: start a process for its scratch database", site->name);
	if (loan->child != 0)
		return;
	if (loan->state == LOAN_NEW)
		_exit(scratch_lend(socket, site->name, loan->borrower) < 0);
	_exit(scratch_drop(socket, scratch_lent_name(site->name, loan->borrower).text) < 0);
}
