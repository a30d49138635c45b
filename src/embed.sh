#!/bin/sh
# embed.sh FILE…: prints a C file that defines embedded_files (src/base/embedded.h), holding
# each FILE, sorted by name. The compiler reads them with #embed, below its --embed-dir.
# The name of services/GROUP/FEATURE/FILE omits the group: users override files by it.
# The services of `tasks` use the templates of `php-cgi`, so they are named services/php-cgi/FILE.

set -eu
LC_ALL=C
export LC_ALL

echo '#include "src/base/embedded.h"'
echo '#include <stddef.h>'
echo
# A compiler cache may not know #embed: this line changes with the files.
echo "/* $(cat -- "$@" </dev/null | cksum) */"
echo '#define SHOWN "(built-in)/"'
n=0
table=
for pair in $(printf '%s\n' "$@" | sed -E 's:.*:&,&:; s:^services/[^/]*/:services/:
	s:^services/tasks/:services/php-cgi/:' | sort); do
	name=${pair%%,*} file=${pair#*,}
	case $file in
	*[!A-Za-z0-9@._/-]*)
		echo "embed.sh: bad name of a file to compile in: $file" >&2
		exit 1
		;;
	esac
	[ -r "$file" ] || {
		echo "embed.sh: cannot read $file" >&2
		exit 1
	}
	# The zero at the end is not part of the file: it lets the text be used as a string.
	printf 'static const unsigned char file_%d[] = {\n#embed <%s> suffix(,)\n0};\n' $n "$file"
	table="$table	{SHOWN \"$name\", &(SHOWN \"$name\")[sizeof(SHOWN) - 1], (const char *)file_$n, sizeof(file_$n) - 1},
"
	n=$((n + 1))
done
echo
echo 'const struct embedded_file embedded_files[] = {'
# C has no array of no elements; the count tells.
[ $n -gt 0 ] || table='	{NULL, NULL, NULL, 0},
'
printf '%s' "$table"
echo '};'
echo "const size_t embedded_file_count = $n;"
