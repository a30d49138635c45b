#include "src/syntax/command_line.h"

#include <string.h>

/* The word at *line, unquoted in place, with its end; *line moves behind it. */
static char *next_word(char **line)
{
	char *at = *line + strspn(*line, " \t\n"), *word = at, *to = at, quote = '\0';

	if (!*at)
		return NULL;
	for (; *at && (quote || !strchr(" \t\n", *at)); at++) {
		if (*at == quote)
			quote = '\0';
		else if (!quote && (*at == '"' || *at == '\''))
			quote = *at;
		else if (*at == '\\' && quote != '\'' && at[1])
			*to++ = *++at;
		else
			*to++ = *at;
	}
	*line = *at ? at + 1 : at;
	*to = '\0';
	return word;
}

bool command_runs(const char *command, const char *program)
{
	return strcspn(command, " \t") == strlen(program) &&
	       strncmp(command, program, strlen(program)) == 0;
}

size_t command_split(char *line, char *word[COMMAND_WORDS + 1])
{
	size_t count = 0;

	while ((word[count] = next_word(&line)))
		if (++count > COMMAND_WORDS)
			return 0;
	return count;
}
