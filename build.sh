#!/bin/bash
# build.sh: one command for everything that is done with this checkout. See ./build.sh help.
#
# Thin on purpose: each verb makes sure that its packages are there (image/packages) and that
# the program is built, then hands over to the script that knows.

set -euo pipefail
TOP=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
START_DIR=$PWD
cd "$TOP"
. "$TOP/image/packages.sh"
. "$TOP/image/verbs.sh"

# Where results go, and where what is fetched or built once is kept. A relative path is meant
# relative to where the user stands.
absolute() { case $1 in /*) echo "$1" ;; *) echo "$START_DIR/$1" ;; esac; }
BUILD=$(absolute "${BUILD:-$TOP/build}")
CACHE=$(absolute "${CACHE:-$TOP/.cache}")
TARGET=${TARGET:-}
export TOP BUILD CACHE TARGET

usage() {
	cat <<'EOF'
usage: ./build.sh [VERB [ARGUMENT...]]

  (none)            build build/supervisor: one static, stripped binary
  test              run the tests that do not depend on the host's speed: the stages
                    check, unit, replay, sim, model, processes, story
  test all          also run deep, timed, asan, fuzz, machines, cluster, scenarios
                    It skips what is green, and VM tests whose own folders are unchanged;
                    --everything runs these too; --minutes M is a time budget;
                    --shard K/N runs one of N equally long parts
  test status       print the state and the seconds of each test file
  test seconds      copy those seconds into tests/seconds, which balances the shards
  test STAGE...     run these stages (tests/run.sh describes them); also system, vm,
                    analyze, chaos, full, soak; arguments after -- go to pytest
  demo [VERB...]    six virtual machines serving PHP on http://127.0.0.1:8080/
                    (up, down, status, ctl, kill, cut, ...: ./build.sh demo help)
  image ARGUMENT... bake the image of a role: --profile=web --out DIR
                    (./build.sh image --help)
  updates DIR...    list the packages of these images that have security updates
  package [DIR]     a Debian package of the program, with demo and image (into build/)
  bench [NAME...]   measure (./build.sh bench help)
  sim ARGUMENT...   simulate the gossip of a cluster, with faults; a seed replays a run
                    (./build.sh sim --help)
  format            lay out all C files by .clang-format, and copy the keys into the manual
  clean [--all]     remove build/; with --all also what was fetched (.cache/)
  help              this text

Installs the Debian packages that a verb needs (listed in image/packages), as root or by
sudo, only when one is missing. Environment:

  BUILD=DIR         where results go (build)
  CACHE=DIR         where libraries and packages are kept between builds (.cache)
  JOBS=N            how many compilers at once (one for each processor)
  TARGET=aarch64    build build/aarch64/supervisor, for that machine
  FUZZ_SECONDS=N    how long each fuzz target runs in a test (2)
EOF
}

# A folder of the user's choice is removed by clean only if it was made here, for nothing else:
# the tag says so (and lets backup programs skip it; https://bford.info/cachedir/).
make_folder() {
	[ -d "$1" ] && [ -n "$(ls -A "$1")" ] && return
	mkdir -p "$1"
	printf '%s\n' 'Signature: 8a477f597d28d172789f06886806bc55' \
		'# Made by build.sh of supervisor; ./build.sh clean removes it.' >"$1/CACHEDIR.TAG"
}

remove_folder() { # DIR DEFAULT
	[ -e "$1" ] || return 0
	[ "$1" = "$2" ] || grep -qs 'build.sh of supervisor' "$1/CACHEDIR.TAG" ||
		die "$1 was not made by build.sh (no CACHEDIR.TAG of its own in it): not removed"
	rm -rf "$1"
}

# Another build with the same CACHE may be at it: the second waits, and finds all done.
static_libs() {
	flock "$CACHE/static/lock" "$TOP/src/static-libs.sh" "$STATIC"
}

need_gcc() {
	local version
	version=$(gcc -dumpfullversion)
	[ "${version%%.*}" -ge 16 ] ||
		die "this needs GCC 16 or later as the first gcc in PATH, found: $version at $(command -v gcc)"
}

build() {
	local jobs=${JOBS:-$(nproc)} product
	need_packages build
	need_gcc
	if [ -n "$TARGET" ]; then
		need_packages cross
		make_folder "$BUILD"
		BUILD=$BUILD/$TARGET
	fi
	make_folder "$BUILD"
	make_folder "$CACHE"
	mkdir -p "$CACHE/static"
	STATIC=$CACHE/static/$("$TOP/src/static-libs.sh" --key)
	export STATIC
	[ -e "$STATIC/complete" ] ||
		step "static libraries (once, about a minute)" static_libs ||
		die "cannot build the static libraries"
	product=build/${TARGET:+$TARGET/}supervisor
	# Two at the same time would spoil what is generated.
	step "$product" flock "$BUILD/lock" make -f src/Makefile -j "$jobs" VARIANT=static BUILD="$BUILD" \
		STATIC="$STATIC" || die "cannot build supervisor"
}

need_file() {
	[ -e "$TOP/$1" ] || die "this checkout has no $1"
}

have_program() { # SECTION…
	need_packages build "$@"
	build
}

main() {
	local verb=${1:-build}
	[ $# -eq 0 ] || shift
	[ "$TARGET" != "$(uname -m)" ] || TARGET=''
	case $TARGET:$verb in
	:* | aarch64:build | aarch64:package | *:help | *:clean) ;;
	*) die "TARGET is aarch64 or this machine, and aarch64 is for ./build.sh alone and its package, found: $TARGET" ;;
	esac
	case $verb in
	build)
		[ $# -eq 0 ] || die "build takes no arguments, found: $*"
		say "building"
		build
		;;
	test)
		need_packages build test
		build
		exec "$TOP/tests/run.sh" "$@"
		;;
	demo)
		need_file image/demo/demo.py
		run_demo "$@"
		;;
	image)
		need_file image/bake.sh
		run_image "$@"
		;;
	updates) run_updates "$@" ;;
	package)
		# Completion is written by a program that runs here.
		(TARGET='' have_program switch)
		[ -z "$TARGET" ] || (build)
		cd "$START_DIR"
		exec "$TOP/image/package.sh" "$@"
		;;
	sim)
		need_packages build test
		need_gcc
		make_folder "$BUILD"
		make -s -f src/Makefile -j "${JOBS:-$(nproc)}" VARIANT=sim BUILD="$BUILD" sim
		exec "$BUILD/sim/sim" "$@"
		;;
	bench)
		asks_for_help "$@" || build
		exec "$TOP/bench/run.sh" "$@"
		;;
	format)
		need_packages test
		tests/layout.sh -i
		build
		tests/structure.py "$BUILD" --write
		;;
	clean)
		case ${1:-} in
		'') remove_folder "$BUILD" "$TOP/build" ;;
		--all)
			remove_folder "$BUILD" "$TOP/build"
			remove_folder "$CACHE" "$TOP/.cache"
			;;
		*) die "clean takes nothing or --all, found: $1" ;;
		esac
		;;
	help | --help | -h) usage ;;
	*)
		usage >&2
		die "unknown verb: $verb"
		;;
	esac
}

main "$@"
