#!/bin/bash
# Makes the Debian package: ./build.sh package [DIR]. With the program come its manual, completion, a unit for machines that have another
# init, and what bakes images and runs the demo; for another processor (TARGET=aarch64) only the program and the client.
#
# It is not called supervisor: Debian has a package of that name, which is another program.
set -euo pipefail
TOP=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
. "$TOP/image/packages.sh"

NAME=supervisor-cluster
VERSION=$(cat "$TOP/VERSION")
EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$TOP" log -1 --format=%ct 2>/dev/null || date +%s)}
export SOURCE_DATE_EPOCH=$EPOCH # the same inputs give the same bytes

put() { # MODE FILE PATH
	install -D -m "$1" "$2" "$ROOT/$3"
}

packed() { # PATH: standard input, as gzip leaves it
	mkdir -p "$(dirname "$ROOT/$1")"
	gzip -9n >"$ROOT/$1"
}

put_tools() {
	local tools=$ROOT/usr/lib/supervisor
	mkdir -p "$tools"
	cp -r "$TOP/image" "$TOP/VERSION" "$tools"
	# Operators compare their overrides with these, and image/demo/host.py adapts some.
	(cd "$TOP" && cp --parents services/*/*/*.{service,in} profiles/*.profile "$tools")
	find "$tools" -name __pycache__ -prune -exec rm -r {} +
	rm -r "$tools/image/package.sh" "$tools/image/demo/switch"
	make -s -C "$TOP/image/demo/switch" OUT="$WORK/switch"
	install -D -m 755 -s "$WORK/switch/switch" "$tools/image/demo/switch/switch"
}

put_documents() {
	local documents=usr/share/doc/$NAME
	packed usr/share/man/man8/supervisor.8.gz <"$TOP/docs/supervisor.8"
	put 644 "$TOP/README.md" "$documents/README.md"
	put 644 "$TOP/CHANGELOG.md" "$documents/CHANGELOG.md"
	install -D -m 644 -t "$ROOT/$documents/services/operation/monitor" "$TOP"/services/operation/monitor/{alerts.yml,grafana.json}
	ln -s operation/monitor "$ROOT/$documents/services/monitor" # a Prometheus may name this path
	(cd "$TOP" && find docs -type f -exec install -D -m 644 {} "$ROOT/$documents/{}" \;)
	{
		printf 'Format: https://www.debian.org/doc/packaging-manuals/copyright-format/1.0/\n'
		echo "Comment: The program has musl (MIT) and these libraries linked in. Their source is in Debian's archive:"
		"$TOP/src/static-libs.sh" --list | sed 's/^/  /'
		printf '\nFiles: *\nCopyright: the authors of supervisor\nLicense: %s\n' "$LICENSE"
		sed 's/^$/./; s/^/ /' "$TOP/LICENSE"
	} >"$ROOT/$documents/copyright"
	printf '%s (%s) stable; urgency=medium\n\n  * See the project'"'"'s history.\n\n -- %s  %s\n' \
		"$NAME" "$VERSION" "$MAINTAINER" "$(date -R -u -d "@$EPOCH")" | packed "$documents/changelog.gz"
}

put_control() {
	mkdir -p "$ROOT/DEBIAN"
	{
		cat <<EOF
Package: $NAME
Version: $VERSION
Architecture: $ARCHITECTURE
Maintainer: $MAINTAINER
Installed-Size: $(du -k -s "$ROOT" | cut -f1)
Section: admin
Priority: optional
EOF
		[ "$ARCHITECTURE" != amd64 ] || cat <<EOF
Depends: libc6 (>= 2.34), libglib2.0-0, libslirp0, openssh-client, openssl, python3
Recommends: qemu-system-x86
EOF
		[ "$ARCHITECTURE" = amd64 ] || echo 'Recommends: openssh-client, python3'
		cat <<EOF
Description: init, service supervisor and cluster member in one program
 PHP sites that survive the loss of any one machine, on plain Linux virtual
 machines: this program is process 1 of each, starts the services of its role
 in their sandboxes, and decides with its siblings who serves what.
EOF
	} >"$ROOT/DEBIAN/control"
	(cd "$ROOT" && find usr lib -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum) >"$ROOT/DEBIAN/md5sums"
}

case ${TARGET:-} in
'') ARCHITECTURE=amd64 PROGRAM=$BUILD/supervisor ;;
aarch64) ARCHITECTURE=arm64 PROGRAM=$BUILD/aarch64/supervisor ;;
esac
[ $# -le 1 ] || die "package takes one directory, found: $*"
OUT=${1:-$BUILD}
mkdir -p "$OUT"
WORK=$(mktemp -d)
trap 'rm -rf "$WORK"' EXIT
ROOT=$WORK/root
# Who builds it, as Debian's own tools have it; else who made the last change.
MAINTAINER=$(git -C "$TOP" log -1 --format='%an <%ae>' 2>/dev/null || echo "$(id -un) <$(id -un)@$(hostname -f)>")
[ -z "${DEBEMAIL:-}" ] || MAINTAINER="${DEBFULLNAME:-$DEBEMAIL} <$DEBEMAIL>"
LICENSE=$(head -1 "$TOP/LICENSE" | cut -d' ' -f1)

umask 022
put 755 "$PROGRAM" usr/bin/supervisor
put 644 "$TOP/image/supervisor.service" lib/systemd/system/supervisor-cluster.service
"$BUILD/supervisor" completion bash >"$WORK/bash"
"$BUILD/supervisor" completion zsh >"$WORK/zsh"
"$BUILD/supervisor" completion fish >"$WORK/fish"
put 644 "$WORK/bash" usr/share/bash-completion/completions/supervisor
put 644 "$WORK/zsh" usr/share/zsh/vendor-completions/_supervisor
put 644 "$WORK/fish" usr/share/fish/vendor_completions.d/supervisor.fish
[ "$ARCHITECTURE" != amd64 ] || put_tools
(cd "$TOP" && find client -name '*.py' -exec install -D -m 644 {} "$ROOT/usr/lib/supervisor/{}" \;)
chmod 755 "$ROOT/usr/lib/supervisor/client/main.py"
put_documents
put_control
find "$ROOT" -newermt "@$EPOCH" -exec touch -h -d "@$EPOCH" {} +
step "${NAME}_${VERSION}_$ARCHITECTURE.deb" dpkg-deb --root-owner-group -Zxz --build "$ROOT" "$OUT/${NAME}_${VERSION}_$ARCHITECTURE.deb"
