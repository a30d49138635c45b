#include "services/operation/dashboard/markup.h"

#include <string.h>

#include "src/base/embedded.h"

#define FOLDER "services/dashboard/"

void markup_text(FILE *to, const char *before, const char *text, const char *after)
{
	fputs(before, to);
	for (; *text; text++)
		if (strchr("<>&\"'\n", *text))
			fprintf(to, "&#%d;", *text);
		else
			fputc(*text, to);
	fputs(after, to);
}

void markup_file(FILE *to, const char *name)
{
	for (const struct embedded_file *file = embedded_files;
	     file < embedded_files + embedded_file_count; file++) {
		if (strncmp(file->name, FOLDER, strlen(FOLDER)) != 0 ||
		    strcmp(file->name + strlen(FOLDER), name) != 0)
			continue;
		for (const char *at = file->text; *at;) {
			at += fwrite(at, 1, strcspn(at, "\n"), to);
			at += strspn(at, "\n\t");
		}
	}
}
