/* Which role a command needs. Pure. */
#ifndef SUPERVISOR_SERVICES_OPERATOR_ROLES_H
#define SUPERVISOR_SERVICES_OPERATOR_ROLES_H

/* Each role includes the ones before it. No key has OPERATOR_NOBODY. */
enum operator_role { OPERATOR_READ, OPERATOR_OPERATE, OPERATOR_ADMIN, OPERATOR_NOBODY };

const char *operator_role_name(enum operator_role role);
bool operator_role_parse(const char *name, enum operator_role *role);

/* `word`: a verb, its arguments and NULL. What fits no row of a lower role needs admin. */
enum operator_role operator_role_needed(char *const word[]);
/* Whether only an admin may see this key of the cluster file: its value can hold a token. */
bool operator_key_is_secret(const char *name);

#endif
