/* `supervisor machine`. It also runs on a system that is about to be taken over. */
#ifndef SUPERVISOR_SERVICES_MACHINE_FACTS_H
#define SUPERVISOR_SERVICES_MACHINE_FACTS_H

void facts_print(void);
void facts_print_json(void);

#endif
