#!/bin/bash
# run.sh [NAME… | NAME OPTION…]: measures, and prints what bench/README.md records. Run as: ./build.sh bench …
#
#   all         size and build (the default)
#   size        the program: file, sections, and lines of source
#   build       how long a build takes: from nothing but the static libraries, and with nothing to do
#
# The others have options: `NAME --help` lists them.
#
#   boot        the images in each form until their first program runs, emulated (minutes)
#   restart     how soon a killed service runs again, beside a bare loop; idle and with 500 services (a minute)
#   inits       lighttpd started by each of Debian's inits and by ours, with instructions counted (5 minutes)
#   demo        the demo: time to the first page, boot of each role, memory (minutes)
#   gossip      the gossip beside serf: 6 and 100 processes in network namespaces (12 minutes; root)
#   failover    what clients see when a node dies or an address moves, with leases and with keepalived (half an hour)
#   beside      the same on two clusters that take turns: `--commit COMMIT` or `--plain` (half an hour)
#   keepalived  a service address beside Debian's keepalived, in network namespaces (15 minutes; root)
#   sandbox     what a sandbox costs at the start and for each system call, beside systemd (a minute; root, cgroup2)
#   sites       boot, `apply` and memory with 10, 100 and 1,000 small sites (half an hour)
#   density     the memory of twelve WordPress sites beside one server, and their pages after a pause (45 minutes)
#   waking      the first page of a resting and of a sleeping WordPress (10 minutes)
#   web         files, cached pages and TLS connections beside plain nginx (10 minutes)
#   files       flushes, bytes and packets for each small file, beside NFS on ext4 on DRBD (20 minutes)
#   locks       the DLM's messages for each small file (5 minutes)
#   full        takeover, rejoin, backup and memory of an empty cluster, and of aged ones with 30,000 and 300,000 files (hours)
#   site        an application's pages from the cluster, beside a local disk (6 minutes, with `--app wordpress` 25)

set -euo pipefail
cd "$TOP"
. "$TOP/image/packages.sh"

bench_size() {
	printf '%-44s %8d bytes\n' "build/supervisor" "$(stat -c %s "$BUILD/supervisor")"
	size -A "$BUILD/supervisor" | awk '$1 ~ /^[.]/ && $2 >= 4096 { printf "    %-40s %8d bytes\n", $1, $2 }'
	printf '%-44s %8d lines\n' "C sources and headers" \
		"$(git ls-files -z -- 'supervisor.c' 'src/*.[ch]' 'services/*.[ch]' | xargs -0 cat | wc -l)"
}

timed() { # TEXT COMMAND…
	local text=$1 start=${EPOCHREALTIME//[.,]/}
	shift
	"$@" >/dev/null 2>&1 || die "$text: failed: $*"
	printf '%-44s %s\n' "$text" "$(seconds_since "$start")"
}

bench_build() {
	local scratch
	scratch=$(mktemp -d)
	# shellcheck disable=SC2064 # the value of now
	trap "rm -rf '$scratch'" EXIT
	timed "the program, from its sources" env BUILD="$scratch" "$TOP/build.sh"
	timed "nothing to do" env BUILD="$scratch" "$TOP/build.sh"
}

bench_full() {
	local sizes='empty tenth full' usage='[--sizes empty|tenth|full…]'
	case ${options[0]-} in
	'') ;;
	--sizes) sizes=${options[*]:1} ;;
	--help) echo "usage: ./build.sh bench full $usage" && return ;;
	*) die "full: found ${options[0]}, expected $usage" ;;
	esac
	FULL_SIZES=$sizes TEST_LOG=$BUILD/bench-full-log "$TOP/build.sh" test full -- -k 'loses_power or is_saved'
}

program() { # NAME [SECTION…]
	[ $# -eq 1 ] || [ "${options[0]-}" = --help ] || need_packages build "${@:2}"
	/usr/bin/python3 -B "$TOP/bench/$1.py" "${options[@]}"
}

main() {
	local name
	local -a names=() options=()
	while [ $# -gt 0 ] && [[ $1 != --* ]]; do
		names+=("$1")
		shift
	done
	options=("$@")
	[ ${#names[@]} -gt 0 ] || names=(all)
	if [ $# -gt 0 ] && [[ ${names[*]} =~ ^(all|size|build|help)$|\  ]]; then
		[ "$1" = --help ] || die "found $1 after ${names[*]}, expected options only after one name that has some (./build.sh bench help)"
		names=(help)
	fi
	for name in "${names[@]}"; do
		case $name in
		size | build | full) "bench_$name" ;;
		restart) program restart ;;
		gossip | keepalived | sandbox) program "$name" test bench ;;
		boot | inits | demo | beside | failover) program "$name" bake demo switch ;;
		sites | density | waking | web | files | locks) program "$name" bake demo switch test ;;
		site) program pages bake demo switch test ;;
		all)
			bench_size
			bench_build
			;;
		help) sed -n '2,/^$/s/^# \{0,1\}//p' "$0" ;;
		*) die "unknown measurement '$name'; expected $(sed -n 's/^#   \([a-z]*\) .*/\1/p' "$0" | paste -sd , | sed 's/,/, /g')" ;;
		esac
	done
}

main "$@"
