/* Keeps a cloned WordPress from leading its users to the live site. In a task (task.h). */
#ifndef SUPERVISOR_SERVICES_BACKUP_CLONE_WORDPRESS_H
#define SUPERVISOR_SERVICES_BACKUP_CLONE_WORDPRESS_H

#include <stdio.h>

#include "src/site/site.h"

#define WORDPRESS_CONFIG "wp-config.php"

/* Prints the text of that file for the clone. It warns of what the operator still has to do. */
void clone_print_wordpress_config(FILE *to, const char *text, const struct cluster_share *clone);

#endif
