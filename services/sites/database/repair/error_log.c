#include "services/sites/database/repair/error_log.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "services/sites/database/limits/folder_sizes.h"

#define NAME "%255[A-Za-z0-9_@#$-]"

/* Only final verdicts. The server also names files that it then repairs, or cannot extend. */
static const struct {
	const char *pattern;
	enum error_log_event event;
} verdicts[] = {
	{"Tablespace * was not found at ./*", LOG_NOT_FOUND},
	{"Unable to apply log to corrupted page *", LOG_DAMAGED},
	{"Cannot apply log to * of corrupted file *", LOG_DAMAGED},
	{"Recovery cannot access file *", LOG_DAMAGED},
	{"Failed to read page *", LOG_DAMAGED},
	{"File '*' is corrupted*", LOG_DAMAGED},
	{"Read error 5 of page *", LOG_DAMAGED},
	{"Space id and page no stored in the page, *", LOG_DAMAGED},
	{"Incorrect information in file: *", LOG_DAMAGED},
};

static bool find_file(const char *text, struct table_file *file)
{
	const char *path = strstr(text, "./");
	char stem[NAME_MAX + 1];
	char suffix[4];

	if (!path)
		return false;
	path += strspn(path, "./");
	if (sscanf(path, NAME "/" NAME ".%3[A-Za-z]", file->folder, stem, suffix) == 3)
		return snprintf(file->name, sizeof(file->name), "%s.%s", stem, suffix) <= NAME_MAX;
	*file->folder = '\0';
	return sscanf(path, NAME, file->name) == 1;
}

/* These messages name a table. One with other characters than these is not recognized. */
static bool find_table(const char *text, struct table_file *file)
{
	char database[65];
	char table[NAME_MAX + 1];
	int end = 0;

	if (sscanf(text, "Could not find a valid tablespace file for " NAME "/" NAME, file->folder,
		   table) == 2)
		return snprintf(file->name, sizeof(file->name), "%s.ibd", table) <= NAME_MAX;
	sscanf(text, "Table `%64[a-z0-9A-Z_.$-]`.`%64[a-z0-9A-Z_#.$-]` is corrupted.%n", database,
	       table, &end);
	return end > 0 &&
	       snprintf(file->folder, sizeof(file->folder), "%s",
			folder_of_database(database).text) <= NAME_MAX &&
	       snprintf(file->name, sizeof(file->name), "%s.ibd", folder_of_database(table).text) <=
		       NAME_MAX;
}

enum error_log_event error_log_classify(const char *message, struct table_file *file)
{
	char level[8];
	int start = 0;

	if (sscanf(message, "%*[0-9-] %*[0-9:] %*u [%7[A-Za-z]] %*[^ :]: %n", level, &start) != 1)
		return LOG_OTHER;
	const char *text = start ? message + start : "";
	if (fnmatch("ready for connections.*", text, 0) == 0)
		return LOG_READY;
	for (size_t i = 0; i < sizeof(verdicts) / sizeof(verdicts[0]); i++)
		if (fnmatch(verdicts[i].pattern, text, 0) == 0 && find_file(text, file))
			return verdicts[i].event;
	if (find_table(text, file))
		return LOG_UNUSABLE;
	return strcmp(level, "ERROR") == 0 ? LOG_ERROR : LOG_OTHER;
}

/*
 * The last part of a site's message can look like the line with the id, and follow a line of the
 * report. But the next write is then not the site's, and the server's own id makes it the second.
 */
static enum error_log_event read_report(struct error_log *log, size_t bytes)
{
	const bool after_id = log->after_id;

	log->after_id =
		bytes != ERROR_LOG_PART &&
		sscanf(log->message, " Connection ID (thread ID): %" SCNu64, &log->connection) == 1;
	log->ids += log->after_id;
	return after_id && log->ids == 1 && fnmatch("Status: *", log->message, 0) == 0
		       ? LOG_CONNECTION
		       : LOG_OTHER;
}

enum error_log_event error_log_read(struct error_log *log, const char *written, size_t bytes)
{
	const size_t taken = MIN(bytes, sizeof(log->message) - 1 - log->used);

	memcpy(log->message + log->used, written, taken);
	log->message[log->used + taken] = '\0';
	log->used = bytes == ERROR_LOG_PART && !log->crashed ? log->used + taken : 0;
	if (log->crashed)
		return read_report(log, bytes);
	if (bytes == ERROR_LOG_PART && written[bytes - 1] != '\n')
		return LOG_OTHER;
	log->crashed = fnmatch("\\[ERROR] * got signal *", log->message, 0) == 0;
	return log->crashed ? LOG_CRASH : error_log_classify(log->message, &log->file);
}
