#!/bin/bash
# static-libs.sh DIR: builds the static libraries of the binary into DIR (lib/, include/,
# kernel-headers/), with musl-gcc, from Debian's source packages. With TARGET=aarch64 for that machine:
# then DIR also gets musl/ and a musl-gcc of its own.
#
# static-libs.sh --key: prints a word that changes whenever the result would.
# static-libs.sh --list: prints the name, the source and the license of each library.
#
# The sources are fetched once into $CACHE/sources from whichever Debian mirror this machine's
# own apt is set up for; pinned here by version and by the checksum in Debian's signed index.

set -euo pipefail
TOP=$(cd "$(dirname "$0")/.." && pwd)
. "$TOP/image/packages.sh"

# NAME PATH-IN-POOL LICENSE SHA256. The versions are Debian 12's, which the sanitized builds link.
libraries='libcap pool/main/libc/libcap2/libcap2_2.66.orig.tar.xz BSD-3-Clause 15c40ededb3003d70a283fe587a36b7d19c8b3b554e33f86129c059a4bb466b2
libseccomp pool/main/libs/libseccomp/libseccomp_2.5.4.orig.tar.gz LGPL-2.1 d82902400405cf0068574ef3dc1fe5f5926207543ba1ae6f8e7a1576351dcbdb
libsodium pool/main/libs/libsodium/libsodium_1.0.18.orig.tar.gz ISC d59323c6b712a1519a5daf710b68f5e7fde57040845ffec53850911f10a5d4f4
libidn2 pool/main/libi/libidn2/libidn2_2.3.3.orig.tar.gz LGPL-3+ f3ac987522c00d33d44b323cae424e2cffcb4c63c6aa6cd1376edacbf1c36eb0
libjansson pool/main/j/jansson/jansson_2.14.orig.tar.gz MIT c739578bf6b764aa0752db9a2fdadcfe921c78f1228c7ec0bb47fa804c55d17b
libkmod pool/main/k/kmod/kmod_30+20221128.orig.tar.xz LGPL-2.1+ 00bc9ae4f1f9e1bbc1266d838452865bc7c24271d0853939edbe3029ad22af4e
libmnl pool/main/libm/libmnl/libmnl_1.0.4.orig.tar.bz2 LGPL-2.1+ 171f89699f286a5854b72b91d06e8f8e3683064c5901fb09d954a9ab6f551f81'
musl_aarch64=pool/main/m/musl/musl-dev_1.2.3-1_arm64.deb
musl_aarch64_sha256=55c2ca4bc3041c8ed8ac7dc3ef6080d9551a21650568b2fd7610b59eaf98a4f4

# Every function and object in a section of its own, so that the linker can drop what the
# binary does not use; position-independent, because the binary is.
flags="-Os -g -fPIE -ffunction-sections -fdata-sections -fno-asynchronous-unwind-tables"
flags+=" -fstack-protector-strong -fstack-clash-protection"
machine=${TARGET:-$(uname -m)}
tools=''
[ "$machine" = "$(uname -m)" ] || tools=$machine-linux-gnu-

key() {
	local kernel_headers=linux-libc-dev
	[ -z "$tools" ] || kernel_headers=linux-libc-dev-arm64-cross
	{
		cat "$TOP/src/static-libs.sh"
		echo "$machine"
		"${tools}gcc" -dumpfullversion
		dpkg-query -W -f '${Package} ${Version}\n' musl-dev "$kernel_headers"
	} | sha256sum | cut -c1-16
}

# The first Debian mirror that apt is set up for, as "BASE-URI". Its pool holds the packages of
# all releases that are alive, so the release of this machine does not matter.
mirror() {
	# shellcheck disable=SC2016 # apt expands these
	apt-get indextargets --format '$(REPO_URI)' \
		'Created-By: Packages' 'Label: Debian' 'Component: main' | sed -n 1p
}

fetch() { # PATH-IN-POOL SHA256
	local file=$CACHE/sources/${1##*/} base
	if [ -f "$file" ] && sha256sum --status -c <<<"$2  $file"; then
		return
	fi
	base=$(mirror)
	if [ -z "$base" ]; then
		as_root apt-get -qq update
		base=$(mirror)
	fi
	[ -n "$base" ] || die "apt is set up with no Debian mirror (see apt-get indextargets)"
	mkdir -p "$CACHE/sources"
	rm -f "$file"
	/usr/lib/apt/apt-helper download-file "${base%/}/$1" "$file" "SHA256:$2" ||
		die "cannot fetch ${base%/}/$1 with SHA256 $2"
}

unpack() { # PATH-IN-POOL DIR
	mkdir "$2"
	tar -xf "$CACHE/sources/${1##*/}" -C "$2" --strip-components=1 --no-same-owner
}

# musl-gcc searches none of the system's include folders: show it the kernel's, and only those.
link_kernel_headers() {
	mkdir -p "$out/kernel-headers"
	if [ -n "$tools" ]; then
		ln -s "/usr/$machine-linux-gnu/include/"{linux,asm-generic,asm} "$out/kernel-headers"
	else
		ln -s /usr/include/linux /usr/include/asm-generic "/usr/include/$machine-linux-gnu/asm" \
			"$out/kernel-headers"
	fi
}

# Debian's compiler for another machine knows glibc only: musl's package for that machine, and its
# rules for gcc with the folder that it lies in here.
build_musl() {
	dpkg-deb -x "$CACHE/sources/${musl_aarch64##*/}" "$out/musl"
	sed "s,/usr/\(lib\|include\)/$machine-linux-musl,$out/musl&,g" \
		"$out/musl/usr/lib/$machine-linux-musl/musl-gcc.specs" >"$out/musl-gcc.specs"
	printf '#!/bin/sh\nexec %s "$@" -specs "%s"\n' "${tools}gcc" "$out/musl-gcc.specs" >"$cc"
	chmod +x "$cc"
}

# Each build_NAME runs in the folder of the library's source.

build_libcap() {
	make -C libcap libcap.a CC="$cc" BUILD_CC=gcc AR="${tools}ar" RANLIB="${tools}ranlib" \
		COPTS="$cflags" BUILD_COPTS=-O1
	cp libcap/libcap.a "$out/lib/"
	cp libcap/include/sys/capability.h "$out/include/sys/"
}

build_libseccomp() {
	./configure --host="$machine-linux-musl" --prefix="$out" --enable-static \
		--disable-shared --disable-python --disable-dependency-tracking CC="$cc" CFLAGS="$cflags"
	make -C src libseccomp.la
	cp src/.libs/libseccomp.a "$out/lib/"
	cp include/seccomp.h include/seccomp-syscalls.h "$out/include/"
}

# The tarball holds no configure script. Without the variants for vector units, which the library would
# choose from as it runs: they take 60 KB, and some hundred short packets a second do not need them.
build_libsodium() {
	autoreconf -fi
	./configure --host="$machine-linux-musl" --prefix="$out" \
		--enable-static --disable-shared --disable-pie --disable-ssp --disable-asm \
		--disable-dependency-tracking CC="$cc" CFLAGS="$cflags"
	sed -i 's/-DHAVE_[A-Z0-9]*INTRIN_H=1//g' src/libsodium/Makefile
	make -C src/libsodium install
}

# The configure scripts of the following libraries would take longer than their compilation. So
# each function states what the script would find in musl.
compile() { # LIBRARY ARGUMENT-OF-CC…
	local -a options
	read -ra options <<<"$cflags"
	"$cc" -std=gnu11 -D_GNU_SOURCE "${options[@]}" -I. -c "${@:2}"
	"${tools}ar" rcsD "$out/lib/$1.a" ./*.o
}

# With its own part of libunistring.
build_libidn2() {
	local header
	sed '/^#undef/d' config.h.in >config.h
	for header in uniconv unictype uninorm unistr unitypes; do
		cp "unistring/$header.in.h" "$header.h"
	done
	compile libidn2 -Ilib -Iunistring -DIDN2_BUILDING -DHAVE_ICONV=1 -DFLEXIBLE_ARRAY_MEMBER= \
		-DGNULIB_UNISTR_{U8_MBTOUC,U8_MBTOUCR,U8_MBTOUC_UNSAFE,U8_UCTOMB,U32_MBTOUC_UNSAFE,U32_UCTOMB}=1 \
		lib/{bidi,context,data,free,idna,lookup,puny_decode,puny_encode,tables,tr46map}.c \
		unistring/c-{ctype,strncasecmp}.c unistring/{unictype,uninorm,unistr}/*.c
	cp lib/idn2.h "$out/include/"
}

build_libjansson() {
	sed 's/@json_inline@/inline/; s/@json_have_[a-z_]*@/1/' src/jansson_config.h.in >src/jansson_config.h
	: >jansson_private_config.h
	compile libjansson -Isrc -DUSE_URANDOM \
		-DHAVE_{STDINT_H,UNISTD_H,FCNTL_H,ENDIAN_H,SYS_TIME_H,ATOMIC_BUILTINS,OPEN,READ,CLOSE,GETPID,GETTIMEOFDAY} src/*.c
	cp src/jansson.h src/jansson_config.h "$out/include/"
}

# Without decompressors and without messages of its own.
build_libkmod() {
	compile libkmod -DSYSCONFDIR='"/etc"' \
		-DHAVE_{DECL_BE32TOH,NORETURN,SECURE_GETENV,STATIC_ASSERT,STRUCT_STAT_ST_MTIM,__BUILTIN_UADDL_OVERFLOW,__BUILTIN_UADDLL_OVERFLOW} \
		libkmod/*.c shared/*.c
	cp libkmod/libkmod.h "$out/include/"
}

build_libmnl() {
	: >config.h
	compile libmnl -Iinclude -DHAVE_VISIBILITY_HIDDEN src/*.c
	install -D -m 644 include/libmnl/libmnl.h "$out/include/libmnl/libmnl.h"
}

main() {
	case ${1:-} in
	--key) key; return ;;
	--list) cut -d ' ' -f 1-3 <<<"$libraries"; return ;;
	esac
	local final=${1:?usage: static-libs.sh DIR | --key | --list} work library path sha256
	[ ! -e "$final/complete" ] || return 0
	while read -r -u 3 _ path _ sha256; do
		fetch "$path" "$sha256"
	done 3<<<"$libraries"
	[ -z "$tools" ] || fetch "$musl_aarch64" "$musl_aarch64_sha256"

	rm -rf "$final"
	mkdir -p "$final/lib" "$final/include/sys"
	out=$(cd "$final" && pwd -P)
	work=$(mktemp -d "$out/work.XXXXXX")
	# shellcheck disable=SC2064 # the value of now
	trap "rm -rf '$work'" EXIT
	cd "$work"
	cc="musl-gcc"
	export REALGCC=gcc # without it, musl-gcc calls Debian's own
	if [ -n "$tools" ]; then
		cc=$out/musl-gcc
		export AR="${tools}ar" RANLIB="${tools}ranlib" STRIP="${tools}strip"
		build_musl
	fi
	# Of two that fit, the compiler takes the last one.
	cflags="$flags -isystem $out/kernel-headers -ffile-prefix-map=$out=/static -ffile-prefix-map=$work=/libs"

	link_kernel_headers
	# All at once, each in a shell of its own that stops at the first error.
	local builder builders=()
	while read -r -u 3 library path _; do
		unpack "$path" "$library"
		(set -e; cd "$library"; "build_$library") &
		builders+=($!)
	done 3<<<"$libraries"
	for builder in "${builders[@]}"; do
		wait "$builder"
	done
	touch "$out/complete"
}

main "$@"
