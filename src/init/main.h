/* The supervising process from its first line on: PID 1 of a machine, PID 1 of a container, or a
 * subreaper. */
#ifndef SUPERVISOR_INIT_MAIN_H
#define SUPERVISOR_INIT_MAIN_H

#include "src/compile/compile.h"

/* argv as of main(): --profile=NAME [--node=NAME] [--config=DIR] [--run=DIR]. Returns an exit code;
 * PID 1 of a machine never returns. `base` has `reader` and `worker_known`. */
int supervise_main(int argc, char **argv, const struct config_source *base);

#endif
