/*
 * The verbs that belong to no feature, one file each (cmd_NAME.c), listed in verbs.c.
 * argv[0] is the verb. Exit codes: 0 fine, 1 no, 2 wrong usage.
 */
#ifndef SUPERVISOR_CLI_COMMANDS_H
#define SUPERVISOR_CLI_COMMANDS_H

int cmd_audit(int argc, char **argv);
int cmd_check(int argc, char **argv);
int cmd_client(int argc, char **argv); /* runs client/main.py; argv[0] may be -H */
int cmd_completion(int argc, char **argv);
int cmd_drain(int argc, char **argv); /* undrain, too */
int cmd_keygen(int argc, char **argv);
int cmd_kill(int argc, char **argv);
int cmd_learn(int argc, char **argv);
int cmd_lease(int argc, char **argv);
int cmd_log(int argc, char **argv);
int cmd_members(int argc, char **argv);
int cmd_operate(int argc, char **argv); /* start, stop, restart */
int cmd_reload(int argc, char **argv);
int cmd_scale(int argc, char **argv);
int cmd_shut_down(int argc, char **argv); /* poweroff, reboot, halt */
int cmd_status(int argc, char **argv);
int cmd_tool(int argc, char **argv); /* demo, image, updates */
int cmd_timers(int argc, char **argv);
int cmd_why(int argc, char **argv);

#endif
