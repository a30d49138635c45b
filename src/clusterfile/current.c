#include "src/clusterfile/current.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/log.h"
#include "src/clusterfile/parse.h"
#include "src/config/config.h"
#include "src/syntax/file.h"
#include "src/syntax/text.h"

static void log_findings(const struct config_report *report)
{
	config_report_log(report);
}

const char *current_path(struct arena *arena, const char *run_dir)
{
	const char *path =
		allocated(arena_printf(arena, "%s/" CLUSTER_COPY "/cluster.conf", run_dir));
	return path;
}

const char *current_read(struct arena *arena, const char *path)
{
	static struct config_report report;
	struct file_text file = {0};

	errno = file_read(arena, path, &file);
	if (errno) {
		log_warn("read %s", path);
		return NULL;
	}
	const char *text = text_plain(arena, &report, path, file.text, &file.size);
	log_findings(&report);
	return text ? arena_strndup(arena, text, file.size) : NULL;
}

const struct cluster *current_parse(struct arena *arena, const char *path, const char *text)
{
	static struct config_report report;
	const struct cluster *cluster =
		text ? cluster_parse(arena, path, text, strlen(text), &report) : NULL;

	log_findings(&report);
	return cluster;
}

const struct cluster *current_cluster(struct arena *arena, const char *run_dir)
{
	const char *path = current_path(arena, run_dir);

	return current_parse(arena, path, current_read(arena, path));
}
