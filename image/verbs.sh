# shellcheck shell=bash
# Sourced by build.sh and, where the package is installed, by image/installed: the verbs that need
# no compiler of ours. The caller has sourced packages.sh, set TOP, BUILD, CACHE and START_DIR, and
# has a function `have_program`, after which BUILD/supervisor is there; its arguments are sections of
# image/packages that whoever compiles it needs as well.
#
#   run_demo [ARGUMENT…], run_image [ARGUMENT…], run_updates [ARGUMENT…]

# Whether these arguments of `demo` boot something: what runs already needs nothing new, a text neither.
demo_boots() {
	while [ $# -gt 0 ]; do
		case $1 in
		up | start) return 0 ;;
		--state | --port | --app | --site | --images | --deadline) shift ;;
		--help | -h) return 1 ;;
		-*) ;;
		*) return 1 ;;
		esac
		[ $# -eq 0 ] || shift
	done
}

asks_for_help() {
	case " $* " in
	*' --help '* | *' -h '* | ' help ') ;;
	*) return 1 ;;
	esac
}

run_demo() {
	if demo_boots "$@"; then
		need_packages bake demo
		have_program switch
	elif [ ! -x /usr/bin/python3 ]; then
		need_packages demo
	fi
	cd "$START_DIR" || exit
	exec /usr/bin/python3 -B "$TOP/image/demo/demo.py" "$@"
}

run_image() {
	if ! asks_for_help "$@"; then
		need_packages bake
		have_program
	fi
	cd "$START_DIR" || exit
	exec "$TOP/image/bake.sh" "$@"
}

run_updates() {
	need_packages bake
	cd "$START_DIR" || exit
	exec /usr/bin/python3 -B "$TOP/image/updates.py" "$@"
}
