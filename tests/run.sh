#!/bin/bash
# run.sh [STAGE…] [--] [PYTEST-ARGUMENT…]: builds and runs the tests. Run as: ./build.sh test …
#
#   check   shellcheck, layout of the C files, length of files and functions; of files that tests/unlinted
#           does not name also clang-tidy, flake8 and (not of tests) mypy
#   unit    tests/unit/test_*.c: cmocka programs, with address and undefined-behaviour sanitizers
#   sim     tests/sim: the gossip and the leases of clusters in virtual time, SIM_SEEDS of them
#           (10000), and some with sanitizers
#   model   tests/model: the protocols' models, every state of them, by Spin
#   system  tests/system/test_*.py: real processes, with the sanitized program and with the product
#           ($SUPERVISOR_BIN names it) side by side; the sanitized one runs half of them, all in soak
#   fuzz    tests/fuzz/fuzz_*.c: libFuzzer targets, FUZZ_SECONDS each (2), from the seeds in
#           tests/fuzz/corpus/NAME/
#   vm      tests/vm/test_*.py: virtual machines, with the times for a busy host; in soak with the defaults
#   chaos   tests/chaos: faults by a seeded schedule on the virtual machines, while clients note what
#           they are promised: test chaos [--seed N] [--minutes M] (2 minutes)
#   analyze static analysis by three tools, minutes of it: tests/analyze.py; only when asked for
#   soak    a million seeds of the simulation; whether the same sources make the same program; the
#           virtual machines also with the stock OCFS2 module, which is seen to lose; each fault of their
#           disks; every fuzzer for 10 million executions or half an hour, whichever comes first: hours;
#           only when asked for
#   all     check unit system sim model fuzz vm (the default)
#
# A stage that fails does not stop the others; the end shows the summary lines of every runner and
# the names of the tests that failed, and the exit code is 0 only if nothing failed.

set -euo pipefail
cd "$TOP"
. "$TOP/image/packages.sh"

stages=()
pytest_arguments=()
chaos_arguments=()
summary=()
failures=()
failed=0
system_pid=''
LOG=$BUILD/test-log

export PYTHONDONTWRITEBYTECODE=1
export UBSAN_OPTIONS=print_stacktrace=1:halt_on_error=1

report() { # ok|FAILED STAGE TEXT
	local line
	line=$(printf '%-8s %-7s %s' "$2" "$1" "$3")
	summary+=("$line")
	[ "$1" != FAILED ] || failed=1
}

make_variant() { # VARIANT GOAL
	make -f src/Makefile -j "${JOBS:-$(nproc)}" VARIANT="$1" BUILD="$BUILD" "$2"
}

# --- check

check_shell() {
	git ls-files -z | xargs -0 grep -lZE '^#!/bin/(ba)?sh|^# shellcheck shell=' |
		xargs -0 shellcheck -x
}

check_layout() {
	# Many at a time: to start the program takes longer than to look at a file.
	git ls-files -z -- '*.c' '*.h' | xargs -0 -n 50 -P "$(nproc)" clang-format --dry-run -Werror && return
	echo "./build.sh format lays them out"
	return 1
}

check_length() {
	# Unit tests may have long tables in their functions.
	git ls-files -z -- '*.c' '*.h' '*.py' '*.sh' |
		xargs -0 awk '
		FNR == 1 { start = 0 }
		/^{/ && FILENAME ~ /\.c$/ && FILENAME !~ /^tests\/unit\// { start = FNR }
		/^}/ && start {
			if (FNR - start - 1 > 80) {
				printf "%s:%d: a function of %d lines; the limit is 80\n",
					FILENAME, start, FNR - start - 1
				bad = 1
			}
			start = 0
		}
		FNR == 901 { printf "%s: more than 900 lines\n", FILENAME; bad = 1 }
		END { exit bad }'
}

new_files() { # PATTERN…
	git ls-files -- "$@" | grep -vxFf tests/unlinted || true
}

# Seconds a file: one that was clean is looked at again when it, or what it includes, has changed.
run_tidy() { # FILE
	local seen
	seen=$BUILD/tidy/$( (cat .clang-tidy tests/.clang-tidy && clang -E -C "${tidy_flags[@]}" "$1") | sha256sum | cut -d ' ' -f 1)
	[ -e "$seen" ] && return
	if clang-tidy --quiet "--header-filter=$tidy_headers" "$1" -- "${tidy_flags[@]}"; then
		touch "$seen"
	else
		touch "$LOG/tidy.failed"
	fi
}

# New headers are looked at where a new source includes them. The flags are those of the product's build.
check_tidy() {
	local tidy_headers
	local -a tidy_flags files
	read -ra tidy_flags <<<"-std=gnu11 -D_GNU_SOURCE -I. -I$BUILD/static $(pkg-config --cflags slirp)"
	tidy_headers="(^|/)($(new_files '*.h' | paste -sd '|'))\$"
	mapfile -t files < <(new_files '*.c')
	mkdir -p "$BUILD/tidy"
	at_once run_tidy "${files[@]}"
	[ ! -e "$LOG/tidy.failed" ]
}

check_flake8() {
	new_files '*.py' | xargs -r flake8
}

# One folder at a time: two programs may each have a module of the same name.
check_types() {
	local folder bad=0
	for folder in $(new_files '*.py' ':!tests' | xargs -r dirname | sort -u); do
		new_files ":(glob)$folder/*.py" | xargs mypy --cache-dir "$BUILD/mypy" || bad=1
	done
	return "$bad"
}

stage_check() {
	local check bad=0 count=0
	for check in shell layout length tidy flake8 types; do
		count=$((count + 1))
		step "$check" "check_$check" || bad=$((bad + 1))
	done
	if [ "$bad" -eq 0 ]; then
		report ok check "$count checks passed"
	else
		report FAILED check "$bad of $count checks failed"
	fi
}

# --- programs by the dozen: unit tests, fuzzers

# As many at a time as there are processors. One that fails leaves LOG/STAGE-NAME.failed beside what
# it has said.
at_once() { # FUNCTION NAME…
	local name
	for name in "${@:2}"; do
		[ "$(jobs -pr | wc -l)" -lt "${JOBS:-$(nproc)}" ] || wait -n || true
		"$1" "$name" &
	done
	wait
}

report_programs() { # STAGE COUNT WHAT
	local log name bad=0
	for log in "$LOG/$1"-*.failed; do
		[ -e "$log" ] || break
		bad=$((bad + 1))
		log=${log%.failed}
		name=${log##*/"$1"-}
		tail -n 100 "$log"
		printf '%s\n' "    ${c_red}failed${c_off}: $name"
		failures+=("$1: $name")
	done
	if [ "$bad" -eq 0 ]; then
		report ok "$1" "$2 programs: $3"
	else
		report FAILED "$1" "$bad of $2 programs failed"
	fi
}

passed() { # LOG…
	awk '/^\[  PASSED  \]/ { sum += $4 } END { printf "[  PASSED  ] %d test(s).", sum }' "$@"
}

run_unit() { # NAME
	local log=$LOG/unit-$1
	timeout 120 "$BUILD/asan/$1" >"$log" 2>&1 </dev/null || touch "$log.failed"
	printf '    %-28s %s\n' "$1" "$(passed "$log")"
}

stage_unit() {
	local names
	names=$(basename -as .c tests/unit/test_*.c)
	if ! step "building the unit tests" make_variant asan unit; then
		report FAILED unit "does not build"
		return
	fi
	# shellcheck disable=SC2086
	at_once run_unit $names
	report_programs unit "$(wc -w <<<"$names")" "$(passed "$LOG"/unit-*)"
}

# --- sim

run_sweep() { # STAGE VARIANT FROM TO [OPTION]
	local log=$LOG/$1-$2${5:-}
	if ! step "building the simulator ($2)" make_variant "$2" sim; then
		report FAILED "$1" "does not build"
	elif "$BUILD/$2/sim" "${@:5}" --sweep "$3..$4" >"$log" 2>&1 </dev/null; then
		report ok "$1" "$2: $(tail -n 1 "$log")"
	else
		cat "$log"
		report FAILED "$1" "$2: $(tail -n 1 "$log")"
	fi
}

stage_sim() {
	run_sweep sim sim 1 "${SIM_SEEDS:-10000}"
	run_sweep sim sim 1 "${SIM_SEEDS:-10000}" --leases
	run_sweep sim sim 1 4000 --storage
	run_sweep sim asan 1 300
	run_sweep sim asan 1 300 --leases
	run_sweep sim asan 1 100 --storage
}

# --- model

stage_model() {
	local log=$LOG/model
	if tests/model/run.sh "$BUILD/model" >"$log" 2>&1 </dev/null; then
		report ok model "$(tail -n 1 "$log")"
	else
		cat "$log"
		report FAILED model "$(tail -n 1 "$log")"
	fi
}

# --- pytest

# Tests at a time. Most of them wait for something. Beside the cluster runs one machine alone.
declare -A WORKERS=([system]=5 [asan]=4 [vm]=2)

run_pytest() { # STAGE NAME-IN-SUMMARY
	say "pytest tests/$1 with $SUPERVISOR_BIN"
	pytest_into_log "$1" "$2"
	report_pytest "$2"
}

# Shows what it says, and keeps it in the log, with how it ended beside it.
pytest_into_log() { # STAGE NAME
	local status=0
	/usr/bin/python3 -m pytest -p no:cacheprovider -ra -n "${WORKERS[$2]}" --dist loadgroup "tests/$1" \
		"${pytest_arguments[@]}" </dev/null 2>&1 | tee "$LOG/$2" || status=$?
	echo "$status" >"$LOG/$2.status"
}

report_pytest() { # NAME
	local status last
	status=$(cat "$LOG/$1.status" 2>/dev/null || echo 1)
	last=$(tail -n 1 "$LOG/$1")
	# 5: no test was selected. That is all right only if the user has narrowed the selection.
	if [ "$status" -eq 0 ] || { [ "$status" -eq 5 ] && [ ${#pytest_arguments[@]} -gt 0 ]; }; then
		report ok "$1" "$last"
	else
		report FAILED "$1" "$last"
		mapfile -t -O "${#failures[@]}" failures < <(grep -aE '^(FAILED|ERROR) ' "$LOG/$1" | sed "s/^/$1: /")
	fi
}

# Most of these tests wait for something. So those of the real program go on behind the sanitized one's, and
# behind the stages that only compute, until finish_system. A sanitizer's report by a process whose
# messages nobody reads must not get lost: into files.
stage_system() {
	local reports=$BUILD/asan/report
	rm -f "$reports".* "$LOG"/{asan,system}{,.status}
	if ! step "building the sanitized program" make_variant asan supervisor; then
		report FAILED asan "does not build"
		SUPERVISOR_BIN=$BUILD/supervisor run_pytest system system
		return
	fi
	SUPERVISOR_BIN=$BUILD/supervisor pytest_into_log system system >/dev/null &
	system_pid=$!
	disown # at_once waits for all jobs
	HALF=$([ -n "${SOAK-}" ] || echo yes) SUPERVISOR_BIN=$BUILD/asan/supervisor \
		ASAN_OPTIONS=detect_leaks=0:log_path=$reports \
		UBSAN_OPTIONS=$UBSAN_OPTIONS:log_path=$reports \
		run_pytest system asan
	if compgen -G "$reports.*" >/dev/null; then
		tail -n +1 "$reports".*
		report FAILED asan "sanitizer reports: $(compgen -G "$reports.*" | tr '\n' ' ')"
	fi
}

finish_system() {
	[ -n "$system_pid" ] || return 0
	say "pytest tests/system with $BUILD/supervisor, which runs meanwhile"
	tail -n +1 -s 0.2 -f "--pid=$system_pid" "$LOG/system"
	system_pid=''
	report_pytest system
}

stage_vm() {
	need_packages bake demo
	# The tools of ocfs2, run on the disks of the VMs, ask it what is mounted; a bare debootstrap lacks it.
	[ -e /etc/mtab ] || as_root ln -s ../proc/self/mounts /etc/mtab
	SUPERVISOR_BIN=$BUILD/supervisor run_pytest vm vm
}

stage_chaos() {
	local log=$LOG/chaos status=0
	need_packages bake demo
	[ -e /etc/mtab ] || as_root ln -s ../proc/self/mounts /etc/mtab
	/usr/bin/python3 tests/chaos/chaos.py "${chaos_arguments[@]}" </dev/null 2>&1 | tee "$log" || status=$?
	if [ "$status" -eq 0 ]; then
		report ok chaos "$(tail -n 1 "$log")"
	else
		report FAILED chaos "$(tail -n 1 "$log")"
	fi
}

stage_analyze() {
	local log=$LOG/analyze status=0
	need_packages analyze
	tests/analyze.py </dev/null 2>&1 | tee "$log" || status=$?
	if [ "$status" -eq 0 ]; then
		report ok analyze "$(tail -n 1 "$log")"
	else
		report FAILED analyze "$(tail -n 1 "$log")"
	fi
}

# Each fault of a data machine's disk, its pauses, and each order in which the two may be switched on after an
# operator's word, once.
soak_disks() {
	local fault
	chaos_arguments=(--seed 1)
	while read -r fault; do
		chaos_arguments+=(--fault "$fault")
	done < <(/usr/bin/python3 tests/chaos/chaos.py --list | grep -E '^disk of |given up|^data.* paused')
	stage_chaos
}

stage_soak() {
	run_sweep soak sim 1 "${SIM_SEEDS:-1000000}"
	run_sweep soak sim 1 "${SIM_SEEDS:-1000000}" --leases
	run_sweep soak sim 1 "${SIM_SEEDS:-300000}" --storage
	SOAK=1 stage_system
	finish_system
	SOAK=1 stage_vm
	soak_disks
	FUZZ_SECONDS=${FUZZ_SECONDS:-1800} FUZZ_RUNS=${FUZZ_RUNS:-10000000} stage_fuzz
}

# --- fuzz

# One target for its time. Its messages go to LOG/fuzz-NAME.
run_fuzz() { # NAME
	local name=$1 log=$LOG/fuzz-$1 seconds=${FUZZ_SECONDS:-2}
	local -a arguments=("$BUILD/fuzz/corpus/$name")
	# What is found goes into the first folder; the seeds are only read.
	mkdir -p "$BUILD/fuzz/corpus/$name"
	[ ! -d "tests/fuzz/corpus/$name" ] || arguments+=("tests/fuzz/corpus/$name")
	[ ! -f "tests/fuzz/$name.dict" ] || arguments+=("-dict=tests/fuzz/$name.dict")
	if timeout $((seconds + 120)) "$BUILD/fuzz/$name" \
		"-max_total_time=$seconds" "-runs=${FUZZ_RUNS:--1}" \
		-timeout=60 -rss_limit_mb=1024 -max_len=65536 \
		"-artifact_prefix=$BUILD/fuzz/$name-" "${arguments[@]}" >"$log" 2>&1 </dev/null; then
		printf '    %-28s %s\n' "$name" "$(tail -n 1 "$log")"
	else
		echo "replay: $BUILD/fuzz/$name FILE" >>"$log"
		touch "$log.failed"
	fi
}

stage_fuzz() {
	local names
	names=$(basename -as .c tests/fuzz/fuzz_*.c)
	if ! step "building the fuzz targets" make_variant fuzz fuzz; then
		report FAILED fuzz "does not build"
		return
	fi
	# shellcheck disable=SC2086
	at_once run_fuzz $names
	report_programs fuzz "$(wc -w <<<"$names")" "${FUZZ_SECONDS:-2} s each"
}

# ---

parse_arguments() {
	local argument
	while [ $# -gt 0 ]; do
		argument=$1
		case $argument in
		all) stages+=(check unit system sim model fuzz vm) ;;
		check | unit | sim | model | system | fuzz | vm | soak | analyze) stages+=("$argument") ;;
		chaos)
			stages+=(chaos)
			if [[ ${2:-} == -* ]]; then
				shift
				chaos_arguments=("$@")
				break
			fi
			;;
		--)
			shift
			break
			;;
		-* | */*) break ;;
		*) die "unknown stage '$argument'; expected check, unit, sim, model, system, fuzz, vm, chaos, soak, analyze, all" ;;
		esac
		shift
	done
	pytest_arguments=("$@")
	[ ${#stages[@]} -gt 0 ] || stages=(check unit system sim model fuzz vm)
}

main() {
	local stage begun start=$SECONDS took=''
	parse_arguments "$@"
	rm -rf "$LOG"
	mkdir -p "$LOG"
	for stage in "${stages[@]}"; do
		case $stage in sim | model | fuzz) ;; *) finish_system ;; esac
		say "test: $stage"
		begun=$SECONDS
		"stage_$stage"
		took+="${took:+, }$stage $((SECONDS - begun))"
	done
	finish_system
	say "summary ($((SECONDS - start)) s: $took)"
	printf '%s\n' "${summary[@]}"
	if [ "$failed" -ne 0 ]; then
		[ ${#failures[@]} -eq 0 ] || printf '%s\n' "${failures[@]}"
		printf '%s\n' "${c_red}some tests failed${c_off}"
		exit 1
	fi
}

main "$@"
