#!/bin/bash
# run.sh [STAGE…] [--resume] [--everything] [--minutes M] [--shard K/N] [--] [PYTEST-ARGUMENT…]: builds and runs the tests.
# Run as: ./build.sh test …
#
# Without a stage it runs these. Their outcome does not depend on the host's speed.
#
#   check      shellcheck, layout of the C files, length of files and functions, tests/structure.py;
#              clang-tidy, flake8 and mypy (not of tests) for the files that tests/unlinted does not name
#   unit       tests/unit: cmocka programs, with address and undefined-behaviour sanitizers
#   replay     tests/fuzz: each target on its corpus, with the same sanitizers
#   sim        tests/sim: clusters in virtual time, seeds 1 to SIM_SEEDS (2000), some with sanitizers
#   model      tests/model: every state of the protocols' models, by Spin
#   processes  tests/system: real processes, except the tests marked `timed`
#   story      tests/vm/test_story.py: six VMs, a database, a power cut of each role;
#              tests/vm/test_random_files.py: random file operations on one VM
#
# `all` adds these, one at a time:
#
#   deep       clang-tidy's analyzer on more paths; 10,000 seeds of the simulator; the models' mutants
#   timed      the system tests marked `timed`: real leases, short timers, storms, waits of minutes
#   asan       half of the system tests, with the sanitized program
#   fuzz       tests/fuzz: libFuzzer, FUZZ_SECONDS (2) for each target
#   machines   tests/vm: images, and tests on a single VM
#   cluster    tests/vm: the tests that share six VMs; a failure gives the next test a new cluster
#   scenarios  tests/vm: tests with six VMs of their own, most with the shipped timers
#
# The result of each test file is kept (tests/README.md). With `all` or --resume, what is green or older
# does not run again. --everything counts an older result as stale; without a stage it means `all`. After
# --minutes M no further file starts, and of those that run side by side one is finished; the exit code
# is then 3. `status` runs nothing, and prints each file's state and seconds. A file whose tests were all
# skipped fails no run, and is tried again.
#
# --shard K/N runs the K-th of N parts of the chosen stages. tests/seconds makes the parts equally long, and
# `seconds` updates that table from the kept results.
#
# `system` is processes, timed and asan. `vm` is story, machines, cluster and scenarios.
# These run only when they are named:
#
#   chaos      tests/chaos: faults by a seeded schedule on the VMs, while clients note what is
#              acknowledged: test chaos [--seed N] [--minutes M] (2 minutes)
#   full       tests/vm/test_full.py: 300,000 files, 5,000 tables and 100 sites; two hours;
#              the smallest run of each benchmark that boots a cluster
#   analyze    tests/analyze.py: static analysis by two tools; minutes
#   soak       hours: a million seeds; reproducible builds; all system tests with the sanitized program;
#              all VM tests with the shipped timers, and with the stock OCFS2 module; each disk fault;
#              the stage `full`; the stage `cluster` with two processors in each data node;
#              each fuzzer for 10 million executions or half an hour
#
# A stage that fails does not stop the others. The output ends with a line for each stage, the skipped
# tests with their reasons, and the failures. The logs stay in build/test-log.

set -euo pipefail
cd "$TOP"
. "$TOP/image/packages.sh"

DEFAULT='check unit replay sim model processes story'
REST='deep timed asan fuzz machines cluster scenarios'
declare -A GROUP=([all]="$DEFAULT $REST" [system]='processes timed asan' [vm]='story machines cluster scenarios')
ORDER="$DEFAULT $REST chaos full analyze soak"
# The stages of pytest: the folder, the number of workers, and the markers. Most system tests wait for
# something, so they get more workers than processors. Six VMs need all processors.
declare -A PYTEST=([processes]='system 5 not timed' [timed]='system 3 timed' [asan]='system 4'
	[story]='vm 0 story' [machines]='vm 2 machines' [cluster]='vm 0 cluster'
	[scenarios]='vm 0 scenarios' [full]='vm 0 full')
# Steps of clang-tidy's analyzer in a function. The full search is its default, and takes seven times as long.
TIDY_SHORT=10000 TIDY_FULL=225000

declare -A wanted=()
pytest_arguments=()
chaos_arguments=()
background_pid=''
resume='' only_status='' everything='' shard=''
deadline=0
LOG=${TEST_LOG:-$BUILD/test-log}

export PYTHONDONTWRITEBYTECODE=1
export UBSAN_OPTIONS=print_stacktrace=1:halt_on_error=1

# The results are kept in files, because some stages run in the background.
report() { # ok|FAILED STAGE TEXT
	printf '%-9s %-7s %s\n' "$2" "$1" "$3" >>"$LOG/summary"
}

# Keeps a few lines of standard input for the end of the output, which is all that some readers see.
note_failure() { # WHAT
	{
		echo "--- $1"
		tail -n 15 | cut -c 1-200
	} >>"$LOG/failures"
}

# As step, and keeps the end of the output of a command that fails.
noted_step() { # TEXT COMMAND…
	local output status=0
	output=$(step "$@" 2>&1) || status=$?
	echo "$output"
	[ "$status" -eq 0 ] || note_failure "$1" <<<"$output"
	return "$status"
}

make_variant() { # VARIANT GOAL
	make -s -k -f src/Makefile -j "${JOBS:-$(nproc)}" VARIANT="$1" BUILD="$BUILD" "$2"
}

# --- check

check_shell() {
	git ls-files -z -- ':!*.md' | xargs -0 grep -lZE '^#!/bin/(ba)?sh|^# shellcheck shell=' |
		xargs -0 shellcheck -x
}

check_layout() {
	tests/layout.sh --dry-run -Werror && return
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

# The analyzer leaves a function after NODES steps.
tidy() { # FILE NODES
	clang-tidy-22 --quiet "--header-filter=$tidy_headers" "$1" -- "${tidy_flags[@]}" -Xclang -analyzer-config -Xclang "max-nodes=$2"
}

# A clean file is looked at again when it, or what it includes, has changed. A finding counts only if the
# full search has it too: a short search may judge a function without its callers.
run_tidy() { # FILE
	local seen
	seen=$BUILD/tidy/$tidy_nodes-$( (cat .clang-tidy tests/.clang-tidy && clang-22 -E -C "${tidy_flags[@]}" "$1") | sha256sum | cut -d ' ' -f 1)
	[ -e "$seen" ] && return
	if tidy "$1" "$tidy_nodes" >/dev/null 2>&1 || tidy "$1" "$TIDY_FULL"; then
		touch "$seen"
	else
		touch "$LOG/tidy.failed"
	fi
}

php_includes() {
	PYTHONPATH=image python3 -c 'import sys
from baking import apache, php
newest = php.versions()[-1]
print(*(f"-isystem{path}" for path in apache.php_includes(sys.argv[1], newest.number, newest.release)))' "$CACHE"
}

# New headers are looked at where a new source includes them. The flags are those of the product's build.
check_tidy() { # [NODES]
	local tidy_headers tidy_nodes=${1:-$TIDY_SHORT}
	local -a tidy_flags files
	read -ra tidy_flags <<<"-std=gnu23 -D_GNU_SOURCE -I. -I$BUILD/static -isystem /usr/include/apache2 -isystem /usr/include/apr-1.0 $(php_includes) $(pkg-config --cflags slirp)"
	tidy_headers="(^|/)($(new_files '*.h' | paste -sd '|'))\$"
	mapfile -t files < <(new_files '*.c')
	mkdir -p "$BUILD/tidy"
	rm -f "$LOG/tidy.failed"
	at_once run_tidy "${files[@]}"
	[ ! -e "$LOG/tidy.failed" ]
}

check_structure() {
	tests/structure.py "$BUILD"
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
	for check in shell layout length structure tidy flake8 types; do
		count=$((count + 1))
		noted_step "$check" "check_$check" || bad=$((bad + 1))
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
		grep -avE '^\[ *(RUN|OK) *\]' "$log" | sed '/^Shadow bytes/,$d' | note_failure "$1: $name" || true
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
	timeout --verbose 600 "$BUILD/asan/$1" >"$log" 2>&1 </dev/null || touch "$log.failed"
	# A test prints "skipped: REASON" when it skips.
	sed -n 's/^skipped: /1 unit: /p' "$log" >>"$LOG/skips"
	printf '    %-28s %s\n' "$1" "$(passed "$log")"
}

stage_unit() {
	local names
	names=$(basename -as .c tests/unit/test_*.c)
	if ! noted_step "building the unit tests" make_variant asan unit; then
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
	if ! noted_step "building the simulator ($2)" make_variant "$2" sim; then
		report FAILED "$1" "does not build"
	elif "$BUILD/$2/sim" "${@:5}" --sweep "$3..$4" >"$log" 2>&1 </dev/null; then
		report ok "$1" "$2: $(tail -n 1 "$log")"
	else
		cat "$log"
		note_failure "$1: $2 ${5:-}" <"$log"
		report FAILED "$1" "$2: $(tail -n 1 "$log")"
	fi
}

stage_sim() {
	run_sweep sim sim 1 "${SIM_SEEDS:-2000}"
	run_sweep sim sim 1 "${SIM_SEEDS:-2000}" --leases
	run_sweep sim sim 1 1000 --storage
	run_sweep sim asan 1 300
	run_sweep sim asan 1 300 --leases
	run_sweep sim asan 1 100 --storage
}

# --- model

run_models() { # STAGE holds|broken
	local log=$LOG/model-$2
	if tests/model/run.sh "$BUILD/model/$2" "$2" >"$log" 2>&1 </dev/null; then
		report ok "$1" "$(tail -n 1 "$log")"
	else
		cat "$log"
		grep -aB 12 '^expected: ' "$log" | note_failure "$1: model" || true
		report FAILED "$1" "$(tail -n 1 "$log")"
	fi
}

stage_model() {
	run_models model holds
}

# --- deep: the rest of check, sim and model

stage_deep() {
	if noted_step "tidy, on more paths" check_tidy "$TIDY_FULL"; then
		report ok deep "clang-tidy passed"
	else
		report FAILED deep "clang-tidy failed"
	fi
	run_sweep deep sim 2001 10000
	run_sweep deep sim 2001 10000 --leases
	run_sweep deep sim 1001 4000 --storage
	run_models deep broken
}

# --- pytest

# The error lines of each failure in a log of pytest, below the test's name.
pytest_failures() { # LOG
	awk '/^_+ .* _+$/ { print; lines = 0 } /^E  / && lines++ < 8' "$1" | cut -c 1-200 | head -n 100
	grep -aE '^(FAILED|ERROR) ' "$1" || tail -n 15 "$1"
}

pytest() {
	PYTHONPATH=$TOP/tests SUPERVISOR_BIN=${program:-$BUILD/supervisor} /usr/bin/python3 -m pytest \
		-p no:cacheprovider -p results "--rootdir=$TOP" "$@" </dev/null
}

# The files with tests of the stage, and those that cannot be loaded.
files_of() { # STAGE
	local list=$BUILD/test-files/$1 folder markers
	[ -n "${PYTEST[$1]-}" ] || return 0
	read -r folder _ markers <<<"${PYTEST[$1]}"
	[ -e "$list" ] || HALF=$(half "$1") pytest --collect-only -q -m "$markers" "tests/$folder" |
		sed -nE 's,^(ERROR )?(tests/\w+/test_\w+\.py)(::| |$).*,\2,p' | sort -u >"$list" || true
	cat "$list"
}

half() { # STAGE
	[ "$1" != asan ] || [ -n "${SOAK-}" ] || echo yes
}

results() { # todo|status|list STAGE
	files_of "$2" | xargs tests/results.py ${everything:+--everything} "$@"
}

run_pytest() { # STAGE
	local log=$LOG/$1 status=0 folder workers markers
	read -r folder workers markers <<<"${PYTEST[$1]}"
	local -a files=("tests/$folder")
	[ -z "$shard" ] || mapfile -t files < <(files_of "$1")
	[ -z "$resume" ] || mapfile -t files < <(results todo "$1")
	# The files of the stage `cluster` build on each other.
	[ "$1" != cluster ] || mapfile -t files < <(printf '%s\n' "${files[@]}" | LC_ALL=C sort)
	# The user's arguments may select only a part of a file, which is no result.
	HALF=$(half "$1") pytest -ra --durations=10 -n "$workers" --dist loadgroup -m "$markers" "--deadline=$deadline" \
		"${files[@]}" "${pytest_arguments[@]:---record=$1}" 2>&1 | tee "$log" || status=$?
	sed -nE "s/^SKIPPED \[([0-9]+)\] [^ ]+ /\1 $1: /p" "$log" >>"$LOG/skips"
	# 5: no test was selected. That is all right only if the user has narrowed the selection.
	if [ "$status" -eq 0 ] || { [ "$status" -eq 5 ] && [ ${#pytest_arguments[@]} -gt 0 ]; }; then
		report ok "$1" "$(tail -n 1 "$log" | sed 's/^=* //; s/ =*$//')"
	else
		report FAILED "$1" "$(tail -n 1 "$log" | sed 's/^=* //; s/ =*$//')"
		{ echo "--- $1" && pytest_failures "$log"; } >>"$LOG/failures" || true
	fi
}

stage_processes() {
	run_pytest processes
}

stage_timed() {
	need_packages browser old-server bench
	run_pytest timed
}

# A sanitizer writes its reports into files: nobody reads the messages of some processes.
stage_asan() {
	local reports=$BUILD/asan/report program=$BUILD/asan/supervisor
	rm -f "$reports".*
	if ! noted_step "building the sanitized program" make_variant asan supervisor; then
		report FAILED asan "does not build"
		return
	fi
	# The order of libraries is not checked, because a test preloads one.
	ASAN_OPTIONS=detect_leaks=0:verify_asan_link_order=0:log_path=$reports \
		UBSAN_OPTIONS=$UBSAN_OPTIONS:log_path=$reports run_pytest asan
	if compgen -G "$reports.*" >/dev/null; then
		rm -rf "$BUILD/test-results/asan" # a report names no test
		tail -n +1 "$reports".*
		head -qn 15 "$reports".* | note_failure "asan: a sanitizer's report"
		report FAILED asan "sanitizer reports: $(compgen -G "$reports.*" | tr '\n' ' ')"
	fi
}

prepare_vms() {
	need_packages bake demo
	# The tools of ocfs2, run on the disks of the VMs, ask it what is mounted; a bare debootstrap lacks it.
	[ -e /etc/mtab ] || as_root ln -s ../proc/self/mounts /etc/mtab
}

# tests/vm/conftest.py assigns the tests to the parts.
run_vm_part() { # PART
	prepare_vms
	[ "$1" = story ] || need_packages cloud
	run_pytest "$1"
}

stage_story() { run_vm_part story; }
stage_machines() { run_vm_part machines; }
stage_cluster() { run_vm_part cluster; }
stage_scenarios() { run_vm_part scenarios; }
stage_full() { run_vm_part full; }

stage_chaos() {
	local log=$LOG/chaos status=0
	prepare_vms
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
	chaos_arguments=(--plain --seed 1)
	while read -r fault; do
		chaos_arguments+=(--fault "$fault")
	done < <(/usr/bin/python3 tests/chaos/chaos.py --list | grep -E '^disk of |given up|^data.* paused')
	stage_chaos
}

stage_soak() {
	local stage
	run_sweep soak sim 1 "${SIM_SEEDS:-1000000}"
	run_sweep soak sim 1 "${SIM_SEEDS:-1000000}" --leases
	run_sweep soak sim 1 "${SIM_SEEDS:-300000}" --storage
	for stage in ${GROUP[system]} ${GROUP[vm]}; do
		SOAK=1 "stage_$stage"
	done
	stage_full
	DEMO_DATA_PROCESSORS=2 stage_cluster
	soak_disks
	FUZZ_SECONDS=${FUZZ_SECONDS:-1800} FUZZ_RUNS=${FUZZ_RUNS:-10000000} stage_fuzz
}

# --- fuzz

run_replay() { # NAME
	local log=$LOG/replay-$1 seeds=$BUILD/asan/seeds/$1
	local -a folders=("$seeds")
	rm -rf "$seeds"
	mkdir -p "$seeds"
	[ ! -d "tests/fuzz/corpus/$1" ] || folders+=("tests/fuzz/corpus/$1")
	timeout --verbose 600 "$BUILD/asan/$1" "${folders[@]}" >"$log" 2>&1 </dev/null || touch "$log.failed"
}

stage_replay() {
	local names
	names=$(basename -as .c tests/fuzz/fuzz_*.c)
	if ! noted_step "building the fuzz targets for replay" make_variant asan fuzz; then
		report FAILED replay "does not build"
		return
	fi
	# shellcheck disable=SC2086
	at_once run_replay $names
	report_programs replay "$(wc -w <<<"$names")" "$(cat "$LOG"/replay-* | grep -ac '^input: ') inputs"
}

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
	need_packages fuzz
	names=$(basename -as .c tests/fuzz/fuzz_*.c)
	if ! noted_step "building the fuzz targets" make_variant fuzz fuzz; then
		report FAILED fuzz "does not build"
		return
	fi
	# shellcheck disable=SC2086
	at_once run_fuzz $names
	report_programs fuzz "$(wc -w <<<"$names")" "${FUZZ_SECONDS:-2} s each"
}

# ---

want() { # STAGE…
	local stage
	for stage; do
		wanted[$stage]=yes
	done
}

is_wanted() { # STAGE
	[ -n "${wanted[$1]-}" ]
}

# shellcheck disable=SC2086 # lists of stages
parse_arguments() {
	while [ $# -gt 0 ]; do
		case $1 in
		all) resume=yes && want ${GROUP[all]} ;;
		system | vm) want ${GROUP[$1]} ;;
		status) only_status=yes ;;
		seconds) exec tests/shards.py write ;;
		--shard)
			[[ ${2-} =~ ^([1-9][0-9]{0,2})/([1-9][0-9]{0,2})$ && ${BASH_REMATCH[1]} -le ${BASH_REMATCH[2]} ]] ||
				die "--shard: found '${2-}', expected K/N, with K from 1 to N"
			shard=$2
			shift
			;;
		--resume) resume=yes ;;
		--everything) resume=yes everything=yes ;;
		--minutes)
			[[ ${2-} =~ ^[1-9][0-9]*$ ]] || die "--minutes: found '${2-}', expected a number above 0"
			resume=yes deadline=$((EPOCHSECONDS + 60 * $2))
			shift
			;;
		chaos)
			want chaos
			if [[ ${2:-} == -* ]]; then
				chaos_arguments=("${@:2}")
				return
			fi
			;;
		--)
			shift
			break
			;;
		-* | */*) break ;;
		*)
			[[ " $ORDER " == *" $1 "* ]] || die "unknown stage '$1'; expected all, status, seconds, system, vm, ${ORDER// /, }"
			want "$1"
			;;
		esac
		shift
	done
	pytest_arguments=("$@")
	[ $# -eq 0 ] || resume=''
	[ ${#wanted[@]} -gt 0 ] || want $DEFAULT ${only_status:+$REST} ${everything:+$REST}
}

# Leaves only this shard's stages in `wanted`, and only its files in their lists.
keep_shard() {
	local stage workers file lists=$BUILD/test-files
	for stage in "${!wanted[@]}"; do
		read -r _ workers _ <<<"${PYTEST[$stage]-}"
		[ -n "$workers" ] || echo "$stage 1 all"
		files_of "$stage" | sed "s/^/$stage $workers /"
	done | tests/shards.py choose "$shard" >"$lists/shard"
	for stage in "${!wanted[@]}"; do
		rm -f "$lists/$stage"
	done
	wanted=()
	while read -r stage file; do
		want "$stage"
		echo "$file" >>"$lists/$stage"
	done <"$lists/shard"
}

has_failed() { # STAGE-PATTERN
	grep -qE "^$1 +FAILED" "$LOG/summary"
}

is_due() { # STAGE
	[ "$deadline" -eq 0 ] || [ "$EPOCHSECONDS" -lt "$deadline" ] || return 1
	[ -z "$resume" ] || [ "$1" = chaos ] || [ -n "$(results todo "$1")" ]
}

run_stages() { # STAGE…: those that are wanted and have not run yet
	local stage begun
	for stage; do
		is_wanted "$stage" || continue
		unset "wanted[$stage]"
		is_due "$stage" || continue
		say "test: $stage"
		begun=$SECONDS
		[ -n "${PYTEST[$stage]-}" ] || tests/results.py begin "$stage"
		"stage_$stage"
		[ -n "${PYTEST[$stage]-}" ] || tests/results.py end "$stage" "$(has_failed "$stage" && echo red || echo green)"
		echo "$stage $((SECONDS - begun))" >>"$LOG/times"
	done
}

# The system tests mostly wait. Meanwhile the stages that only compute, and the builds for later stages,
# run at the lowest priority. A build that fails here fails again in its stage, which reports it.
# No VM runs beside them: with the kernel's autogroups, a priority counts only within one session.
compute() {
	renice -n 19 -p "$BASHPID" >/dev/null
	run_stages check sim model replay
	! is_wanted unit || make_variant asan unit >/dev/null 2>&1 || true
	! is_wanted asan || make_variant asan supervisor >/dev/null 2>&1 || true
	! is_wanted fuzz || make_variant fuzz fuzz >/dev/null 2>&1 || true
}

start_background() {
	set -m # a process group of its own, so that all of it can be ended
	compute >"$LOG/background" 2>&1 </dev/null &
	background_pid=$!
	set +m
	trap 'kill -- "-$background_pid" 2>/dev/null' EXIT
	unset 'wanted[check]' 'wanted[sim]' 'wanted[model]' 'wanted[replay]'
}

finish_background() {
	tail -n +1 -s 0.2 -f "--pid=$background_pid" "$LOG/background"
	wait "$background_pid" || report FAILED run.sh "the stages in the background ended with exit code $?"
	trap - EXIT
}

# A line of LOG/skips is "COUNT STAGE: REASON".
print_skips() {
	[ -s "$LOG/skips" ] || return 0
	awk '{ total += $1 } END { print total " skipped:" }' "$LOG/skips"
	awk '{ n = $1; $1 = ""; count[$0] += n } END { for (why in count) printf "%6d%s\n", count[why], why }' "$LOG/skips" |
		sort -k 2,2 -k 1,1nr
}

print_status() { # status|list STAGE…
	local stage code=0
	say "results on this tree"
	for stage in $ORDER; do
		[[ " ${*:2} " != *" $stage "* ]] || results "$1" "$stage" || code=3
	done
	return "$code"
}

main() {
	parse_arguments "$@"
	rm -rf "$BUILD/test-files"
	mkdir -p "$BUILD/test-files"
	[ -z "$shard" ] || keep_shard
	local stages=("${!wanted[@]}") code=0
	if [ -n "$only_status" ]; then
		print_status list "${stages[@]}"
		return
	fi
	rm -rf "$LOG"
	mkdir -p "$LOG"
	touch "$LOG/summary" "$LOG/times"
	# The client writes no bytecode, and compiling it is half of each start. Its errors are the tests' to report.
	/usr/bin/python3 -m compileall -qq client image/baking image/demo/*.py || true
	if is_wanted processes; then
		start_background
		run_stages processes
		finish_background
	fi
	# shellcheck disable=SC2086 # a list of stages
	run_stages $ORDER
	say "summary ($SECONDS s: $(paste -sd , "$LOG/times" | sed 's/,/, /g'))"
	cat "$LOG/summary"
	print_skips
	[ -z "$resume" ] || print_status status "${stages[@]}" || code=$?
	if has_failed '[^ ]+'; then
		[ ! -e "$LOG/failures" ] || cat "$LOG/failures"
		printf '%s\n' "${c_red}some tests failed${c_off}"
		exit 1
	fi
	exit "$code"
}

main "$@"
