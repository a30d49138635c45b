/* In place of src/base/log.c, for a target in which much is said: that is not what is looked for.
 */
#include <stdlib.h>

#include "src/base/log.h"

void log_init(const char *who)
{
	(void)who;
}
void log_also(void (*listener)(const char *text))
{
	(void)listener;
}
void log_copy_to(int fd)
{
	(void)fd;
}
void log_info(const char *fmt, ...)
{
	(void)fmt;
}
void log_warn(const char *fmt, ...)
{
	(void)fmt;
}
void log_warnx(const char *fmt, ...)
{
	(void)fmt;
}
void fatal(const char *fmt, ...)
{
	(void)fmt;
	abort();
}
void fatalx(const char *fmt, ...)
{
	(void)fmt;
	abort();
}
