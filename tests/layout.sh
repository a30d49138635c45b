#!/bin/bash
# layout.sh OPTION…: runs clang-format on all C files, from the top of the checkout. The files in
# tests/unlinted keep the layout of Debian's default version.

set -euo pipefail

run() { # GREP-OPTIONS PROGRAM OPTION…
	git ls-files -- '*.c' '*.h' | grep "$1" -f tests/unlinted | xargs -n 50 -P "$(nproc)" "${@:2}"
}

status=0
run -vxF clang-format-22 "$@" || status=1
run -xF clang-format "$@" || status=1
exit "$status"
