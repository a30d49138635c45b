# The demo's Ethernet switch: a program of the host, never of an image.
#
#	make -C image/demo/switch OUT=DIR [SANITIZE=1]	leaves DIR/switch
#
# Needs GCC 16, libslirp-dev and libglib2.0-dev (libslirp asks for it).

OUT ?= ../../../build/demo
CC = gcc
CFLAGS = -std=gnu23 -fzero-init-padding-bits=all -O2 -g -Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Werror -D_GNU_SOURCE
ifdef SANITIZE
CFLAGS += -fsanitize=address,undefined -fno-sanitize-recover=undefined
endif
SLIRP_CFLAGS := $(shell pkg-config --cflags slirp | sed 's/-I/-isystem /g')
SLIRP_LIBS := $(shell pkg-config --libs slirp)
SOURCES = switch.c fabric.c link.c control.c uplink.c unix.c datagram.c again.c

$(OUT)/switch: $(SOURCES) $(wildcard *.h) Makefile
	@mkdir -p $(OUT)
	$(CC) $(CFLAGS) $(SLIRP_CFLAGS) -o $@.new $(SOURCES) $(SLIRP_LIBS)
	mv $@.new $@
