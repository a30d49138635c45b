/*
 * The verbs of the command line, one file each (cmd_NAME.c), listed in the table of verbs.c.
 * argv[0] is the verb. Exit codes: 0 fine, 1 no, 2 wrong usage.
 */
#ifndef SUPERVISOR_CLI_COMMANDS_H
#define SUPERVISOR_CLI_COMMANDS_H

int cmd_apply(int argc, char **argv);
int cmd_audit(int argc, char **argv);
int cmd_certificate(int argc, char **argv);
int cmd_check(int argc, char **argv);
int cmd_completion(int argc, char **argv);
int cmd_database(int argc, char **argv);
int cmd_drain(int argc, char **argv); /* undrain, too */
int cmd_fcgi(int argc, char **argv);
int cmd_fence(int argc, char **argv);
int cmd_fence_peer(int argc, char **argv); /* services/drbd/helper.c; exits with DRBD's codes */
int cmd_fill(int argc, char **argv);
int cmd_import(int argc, char **argv);
int cmd_keygen(int argc, char **argv);
int cmd_kill(int argc, char **argv);
int cmd_learn(int argc, char **argv);
int cmd_lease(int argc, char **argv);
int cmd_log(int argc, char **argv);
int cmd_members(int argc, char **argv);
int cmd_operate(int argc, char **argv); /* start, stop, restart */
int cmd_quota(int argc, char **argv);
int cmd_reload(int argc, char **argv);
int cmd_scale(int argc, char **argv);
int cmd_shut_down(int argc, char **argv); /* poweroff, reboot, halt */
int cmd_status(int argc, char **argv);
int cmd_tool(int argc, char **argv); /* demo, image */
int cmd_timers(int argc, char **argv);
int cmd_why(int argc, char **argv);

#endif
