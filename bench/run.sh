#!/bin/bash
# run.sh [NAME… [OPTION…]]: measures, and prints what bench/README.md records. Run as: ./build.sh bench …
#
#   size    the program: file, sections, and what each library adds
#   build   how long a build takes: from nothing but the static libraries, and with nothing to do
#   boot    the images in each form until their first program runs, under QEMU's translator
#           (minutes; only when asked for)
#   restart how soon a killed service runs again, beside a bare loop; idle and with 500 services
#           (a minute; only when asked for)
#   inits   lighttpd started by each of Debian's inits and by ours, with instructions counted (5 minutes; only
#           when asked for; `inits.py NAME` for one)
#   demo    the demo: time to the first page, boot of each role, memory (minutes; only when asked for)
#   gossip  the gossip beside serf: 6 and 100 processes in network namespaces (some 12 minutes; root;
#           only when asked for; `gossip.py 6` for six alone)
#   failover  what visitors see when a machine dies, or something is moved, in the six machines, with our
#           leases and with keepalived (half an hour for 20 of each; only when asked for; options behind it
#           are its own: `bench failover --minutes 10 --resume`, `--count N`, `--case web,data`)
#   beside  the same on two clusters that take turns: `--commit COMMIT` or `--plain` (half an hour; only
#           when asked for)
#   keepalived  a service address beside Debian's keepalived, in network namespaces (some 15 minutes; root;
#           only when asked for)
#   sandbox what a cage costs from fork to exec and for each system call, beside systemd (a minute; root,
#           cgroup2, not in a container; only when asked for; `--count N` starts of each)
#   sites   boot, `apply` and memory with 10, 100 and 1,000 small sites (half an hour; only when asked for)
#   density the memory of WordPress sites on four php nodes, on two, and on one server (three hours; only when
#           asked for; `--sites N`)
#   waking  the first page of a resting WordPress (10 minutes; only when asked for)
#   web     files, cached pages and TLS connections beside plain nginx (10 minutes; only when asked for)
#   files   flushes, bytes and packets for each small file, beside NFS on ext4 on DRBD (20 minutes; only when
#           asked for)
#   locks   the DLM's messages for each small file (5 minutes; only when asked for)
#   full    takeover, rejoin, drain, backup and memory of an empty cluster, and of aged ones with 30,000 and
#           300,000 files (hours; only when asked for)
#   site    a wiki's pages from the replicated filesystem, beside the same files on a local disk, and what a
#           second PHP machine adds (6 minutes, with `--app wordpress` 25; only when asked for; `--count N` rounds)
#   all     size and build (the default)

set -euo pipefail
cd "$TOP"
. "$TOP/image/packages.sh"

WITH_OPTIONS='failover|beside|sandbox|site|sites|density|waking|web|files'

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

bench_boot() {
	need_packages build bake demo switch
	/usr/bin/python3 -B "$TOP/bench/boot.py"
}

bench_restart() {
	/usr/bin/python3 -B "$TOP/bench/restart.py"
}

bench_inits() {
	need_packages build bake demo switch
	/usr/bin/python3 -B "$TOP/bench/inits.py"
}

bench_demo() {
	need_packages build bake demo switch
	/usr/bin/python3 -B "$TOP/bench/demo.py"
}

bench_gossip() {
	need_packages build test bench
	/usr/bin/python3 -B "$TOP/bench/gossip.py"
}

bench_failover() {
	need_packages build bake demo switch bench
	/usr/bin/python3 -B "$TOP/bench/failover.py" "${options[@]}"
}

bench_beside() {
	need_packages build bake demo switch
	/usr/bin/python3 -B "$TOP/bench/beside.py" "${options[@]}"
}

bench_keepalived() {
	need_packages build test bench
	/usr/bin/python3 -B "$TOP/bench/keepalived.py"
}

bench_sandbox() {
	need_packages build test bench
	/usr/bin/python3 -B "$TOP/bench/sandbox.py" "${options[@]}"
}

with_demo() { # NAME
	need_packages build bake demo switch test
	/usr/bin/python3 -B "$TOP/bench/$1.py" "${options[@]}"
}

bench_full() {
	FULL_SIZES='empty tenth full' "$TOP/build.sh" test full -- -k 'loses_power or is_saved'
}

main() {
	local name
	local -a names=() options=()
	while [ $# -gt 0 ] && [[ $1 != --* ]]; do
		names+=("$1")
		shift
	done
	options=("$@")
	if [ "${1:-}" = --help ] && ! [[ ${names[*]} =~ ^($WITH_OPTIONS)$ ]]; then
		names=(help)
		options=()
	fi
	[ ${#names[@]} -gt 0 ] || names=(all)
	[ ${#options[@]} -eq 0 ] || [[ ${names[*]} =~ ^($WITH_OPTIONS)$ ]] || die "only ${WITH_OPTIONS//|/, } have options, found: $*"
	for name in "${names[@]}"; do
		case $name in
		size | build | boot | restart | inits | demo | gossip | failover | beside | keepalived | sandbox | full) "bench_$name" ;;
		sites | density | waking | web | files | locks) with_demo "$name" ;;
		site) with_demo pages ;;
		all)
			bench_size
			bench_build
			;;
		help) sed -n '2,/^$/s/^# \{0,1\}//p' "$0" ;;
		*) die "unknown measurement '$name'; expected size, build, boot, restart, inits, demo, gossip, failover, beside, keepalived, sandbox, site, sites, density, waking, web, files, locks, full, all" ;;
		esac
	done
}

main "$@"
