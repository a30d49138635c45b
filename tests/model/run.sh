#!/bin/bash
# run.sh DIR [MODEL|holds|broken]: checks the protocols' models with Spin, each as tests/model/list has it; DIR
# is for what is built. The last line says how many were as expected; exit code 1 if not all were.
#
# A model that "holds" has been looked at in full: every state that can be reached. To see how a
# "broken" one breaks, in DIR/N (the check's number):  ./pan …; spin -t -p ../../…/MODEL

set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
dir=$1
only=${2:-}
# More states than any of them has need less than this; a machine with less says so.
MEMORY_MIB=3000
CPU_SECONDS_MAX=300

check() { # DIRECTORY MODEL EXPECTED OPTION…
	local at=$1 model=$2 expected=$3 search=() verdict=unknown
	shift 3
	mkdir -p "$at"
	cd "$at"
	# The shortest way to what is broken is found soonest breadth first, unless it is long.
	case "$expected $*" in holds* | *-DDEPTH_FIRST*) ;; *) search=(-DBFS) ;; esac
	spin -a "$@" "$here/$model" >log 2>&1 || { cat log; return 1; }
	gcc -O1 -w -DSAFETY -DCOLLAPSE -DVECTORSZ=2048 "-DMEMLIM=$MEMORY_MIB" "${search[@]}" \
		-o pan pan.c
	(ulimit -t "$CPU_SECONDS_MAX" && exec ./pan -m20000 -w22) >>log 2>&1 || true
	if grep -q 'assertion violated' log; then
		verdict=broken
	elif grep -q 'errors: 0' log && ! grep -qE 'max search depth|out of memory|Search not completed' log
	then
		verdict=holds
	fi
	printf '%-8s %9s states  %s %s\n' "$verdict" \
		"$(sed -n 's/^ *\([0-9]*\) states, stored.*/\1/p' log)" "$model" "$*"
	if [ "$verdict" != "$expected" ]; then
		cat log
		return 1
	fi
}

# As many at once as there are processors; each one's words come out whole.
one() { # NUMBER MODEL EXPECTED OPTION…
	local number=$1 status=0
	shift
	check "$dir/$number" "$@" >"$dir/$number.out" 2>&1 || status=1
	[ "$status" -eq 0 ] || echo "expected: $2" >>"$dir/$number.out"
	cat "$dir/$number.out"
	return "$status"
}

mkdir -p "$dir"
dir=$(cd "$dir" && pwd)
count=0
bad=0
while read -r model expected options; do
	case $model in '' | '#'*) continue ;; esac
	[ -z "$only" ] || [ "$model" = "$only" ] || [ "$expected" = "$only" ] || continue
	count=$((count + 1))
	if [ "$count" -gt "$(nproc)" ]; then
		wait -n || bad=$((bad + 1))
	fi
	# shellcheck disable=SC2086 # words
	one "$count" "$model" "$expected" $options &
done <"$here/list"
for ((left = count < $(nproc) ? count : $(nproc); left > 0; left--)); do
	wait -n || bad=$((bad + 1))
done
echo "$((count - bad)) of $count models as expected"
[ "$bad" -eq 0 ]
