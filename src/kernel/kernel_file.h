/* Writes to the kernel's control files in sysfs, configfs and procfs. */
#ifndef SUPERVISOR_KERNEL_KERNEL_FILE_H
#define SUPERVISOR_KERNEL_KERNEL_FILE_H

/* Writes `text` with one write(2) and adds no newline. 0, or -1 with errno; logs nothing. */
int kernel_file_write(const char *path, const char *text);
int kernel_file_write_at(int directory, const char *path, const char *text);
/* The same with a printf-style path. A failure is logged with the path and the text. */
int kernel_file_writef(const char *text, const char *path_fmt, ...)
	__attribute__((format(printf, 2, 3)));

#endif
