# Builds the program, incrementally. Run by build.sh and tests/run.sh, from the top of the
# checkout:  make -f src/Makefile VARIANT=static BUILD=build STATIC=DIR
#
# VARIANT=static  build/supervisor: musl, static-pie, stripped. The product.
# VARIANT=asan    build/asan/: glibc, dynamic, address and undefined-behaviour sanitizers.
#                 Goals: supervisor, unit (tests/unit/test_*.c, each a program), fuzz (for replay)
# VARIANT=sim     build/sim/: glibc, optimized, no sanitizers. Goal: sim (tests/sim/*.c, one program,
#                 with the gossip's protocol; also a goal of asan)
# VARIANT=fuzz    build/fuzz/: clang and libFuzzer. Goal: fuzz (tests/fuzz/fuzz_*.c)
#
# STATIC is where src/static-libs.sh has put the static libraries.

VARIANT ?= static
BUILD ?= build
OUT := $(BUILD)/$(VARIANT)

SOURCES := src/main.c supervisor.c $(sort $(wildcard src/*/*.c) $(wildcard services/*/*/*.c services/*/*/*/*.c))
GENERATED := $(BUILD)/embedded.c $(BUILD)/version.c
EMBEDDED := $(sort $(wildcard services/*/*/*.service) $(wildcard profiles/*.profile) \
	$(wildcard services/*/*/*.in) $(wildcard image/php/*[0-9]))

OBJECTS := $(SOURCES:%.c=$(OUT)/%.o) $(GENERATED:$(BUILD)/%.c=$(OUT)/generated/%.o)
LIBRARY_OBJECTS := $(filter-out $(OUT)/src/main.o,$(OBJECTS))

LIBRARIES := -lcap -lidn2 -ljansson -lkmod -lmnl -lseccomp -lsodium

WARNINGS := -Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes \
	-Wold-style-definition -Wformat=2 -Wvla -Werror
# The last of those that fit counts, and the libraries may lie below the sources.
COMMON := -std=gnu23 -D_GNU_SOURCE -I. -g -ffile-prefix-map=$(CURDIR)=. -ffile-prefix-map=$(BUILD)=build

# Otherwise "= {0}" clears only the first member of a union, and no padding; structures are compared
# and sent as bytes. clang clears them without being asked.
GCC := gcc -fzero-init-padding-bits=all

# -MT: ccache may shorten the path after -o, and make would not know that target.
DEPEND = -MMD -MP -MT $@

# Where the kernel randomizes addresses with 32 bits instead of 28, it puts about every seventh
# position-independent program where older sanitizers have their heap.
FIXED_PLACE := -fno-pie -no-pie

ifeq ($(VARIANT),static)
# MACHINE: which one it is for.
THIS_MACHINE := $(shell uname -m)
MACHINE := $(or $(TARGET),$(THIS_MACHINE))
ifeq ($(MACHINE),$(THIS_MACHINE))
MUSL := /usr/lib/$(MACHINE)-linux-musl
CC := $(GCC) -specs $(MUSL)/musl-gcc.specs
TOOLS :=
else
MUSL := $(STATIC)/musl/usr/lib/$(MACHINE)-linux-musl
# Debian's gcc for other machines does not know C23. It builds the libraries, and links.
CC := clang-22 --target=$(MACHINE)-linux-musl -nostdlibinc -isystem $(STATIC)/musl/usr/include/$(MACHINE)-linux-musl
WARNINGS :=
TOOLS := $(MACHINE)-linux-gnu-
endif
CFLAGS := $(COMMON) $(WARNINGS) -Os -fPIE -ffunction-sections -fdata-sections \
	-fstack-protector-strong -fstack-clash-protection -fno-asynchronous-unwind-tables \
	-ffile-prefix-map=$(STATIC)=static -ffile-prefix-map=$(realpath $(STATIC))=static \
	-isystem $(STATIC)/include -isystem $(STATIC)/kernel-headers
# musl-gcc's own link rules know no static-pie, so the start files and libraries are named here.
LINK := $(TOOLS)gcc -nostdlib -static-pie -Wl,-z,relro,-z,now,-z,noexecstack,--gc-sections \
	-Wl,--build-id=sha1 $(MUSL)/rcrt1.o $(MUSL)/crti.o
LIBS := -L$(STATIC)/lib $(LIBRARIES) $(MUSL)/libc.a -lgcc
else ifeq ($(VARIANT),asan)
SANITIZE := -fsanitize=address,undefined -fno-sanitize-recover=undefined -fno-omit-frame-pointer \
	$(FIXED_PLACE)
CC := $(GCC)
CFLAGS := $(COMMON) $(WARNINGS) -O1 $(SANITIZE)
LINK := gcc $(SANITIZE)
LIBS := $(LIBRARIES)
else ifeq ($(VARIANT),sim)
CC := $(GCC)
CFLAGS := $(COMMON) $(WARNINGS) -O2
LINK := gcc
LIBS := -lsodium
else ifeq ($(VARIANT),fuzz)
# gcc is the judge of the code; clang's warnings differ from release to release.
SANITIZE := -fsanitize=address,undefined -fno-sanitize-recover=undefined -fno-omit-frame-pointer \
	$(FIXED_PLACE)
CC := clang-22
CFLAGS := $(COMMON) -O1 $(filter-out -no-pie,$(SANITIZE)) -fsanitize=fuzzer-no-link
LINK := clang-22 $(SANITIZE)
LIBS := $(LIBRARIES)
else
$(error VARIANT is '$(VARIANT)'; expected static, asan, sim or fuzz)
endif

UNIT := $(patsubst tests/unit/%.c,$(OUT)/%,$(sort $(wildcard tests/unit/test_*.c)))
FUZZ := $(patsubst tests/fuzz/%.c,$(OUT)/%,$(sort $(wildcard tests/fuzz/fuzz_*.c)))

# The simulator: what it simulates are these objects of the program.
SIM_OBJECTS := $(patsubst %.c,$(OUT)/%.o,$(sort $(wildcard tests/sim/*.c)))
SIM_PROTOCOL := $(patsubst %.c,$(OUT)/%.o,$(sort $(wildcard src/cluster/*.c)) src/gossip/wire.c \
	src/gossip/way.c services/node/network/paths.c \
	services/storage/dlm/control.c services/storage/dlm/view.c services/storage/dlm/wire.c)

.PHONY: all supervisor unit fuzz sim FORCE
.DELETE_ON_ERROR:
.SUFFIXES:
.SECONDARY:

ifeq ($(VARIANT),static)
all supervisor: $(BUILD)/supervisor $(BUILD)/supervisor-client
else
all supervisor: $(OUT)/supervisor
endif
unit: $(UNIT)
sim: $(OUT)/sim
fuzz: $(FUZZ)

ifeq ($(VARIANT),static)
ifeq ($(wildcard $(STATIC)/complete),)
$(error STATIC='$(STATIC)' holds no static libraries; run ./build.sh)
endif
endif

# --- the product

$(BUILD)/supervisor.debug: $(OBJECTS) $(OUT)/flags $(OUT)/sources
	@$(LINK) -o $@ $(OBJECTS) $(LIBS) $(MUSL)/crtn.o

$(BUILD)/supervisor: $(BUILD)/supervisor.debug
	@$(TOOLS)strip -o $@.new $<
	@mv $@.new $@

# Where the program of a checkout finds the client: src/cli/cmd_tool.c.
$(BUILD)/supervisor-client: FORCE
	@mkdir -p $(@D)
	@ln -sfn '$(CURDIR)/client/main.py' $@

# --- the variants for tests: the same code as a library, linked by the program and each test

$(OUT)/libsupervisor.a: $(LIBRARY_OBJECTS) $(OUT)/sources
	@rm -f $@
	@ar rcs $@ $(LIBRARY_OBJECTS)

$(OUT)/supervisor: $(OUT)/src/main.o $(OUT)/libsupervisor.a $(OUT)/flags
	@$(LINK) -o $@ $(OUT)/src/main.o $(OUT)/libsupervisor.a $(LIBS)

$(UNIT): $(OUT)/%: $(OUT)/tests/unit/%.o $(OUT)/libsupervisor.a $(OUT)/flags
	@$(LINK) -o $@ $(filter %.o,$^) $(OUT)/libsupervisor.a -lcmocka $(LIBS)

$(OUT)/test_membership $(OUT)/test_membership_rules: $(filter-out %/main.o,$(SIM_OBJECTS))

$(OUT)/sim: $(SIM_OBJECTS) $(SIM_PROTOCOL) $(OUT)/flags
	@$(LINK) -o $@ $(SIM_OBJECTS) $(SIM_PROTOCOL) $(LIBS)

# Without libFuzzer, a target only replays its corpus.
FUZZ_MAIN := $(if $(filter fuzz,$(VARIANT)),-fsanitize=fuzzer,$(OUT)/tests/fuzz/replay.o)

$(FUZZ): $(OUT)/%: $(OUT)/tests/fuzz/%.o $(filter %.o,$(FUZZ_MAIN)) $(OUT)/libsupervisor.a $(OUT)/flags
	@$(LINK) -o $@ $< $(FUZZ_MAIN) $(OUT)/libsupervisor.a $(LIBS)

# --- objects; all are made anew when the flags change

$(OUT)/generated/%.o: $(BUILD)/%.c $(OUT)/flags
	@mkdir -p $(@D)
	@$(CC) $(CFLAGS) $(DEPEND) --embed-dir=$(BUILD)/embedded -c -o $@ $<

$(OUT)/tests/%.o: tests/%.c $(OUT)/flags
	@mkdir -p $(@D)
	@$(CC) $(CFLAGS) $(DEPEND) -Wno-missing-prototypes -c -o $@ $<

$(OUT)/%.o: %.c $(OUT)/flags
	@mkdir -p $(@D)
	@$(CC) $(CFLAGS) $(DEPEND) -c -o $@ $<

# $(call replace,FILE): puts FILE.new in FILE's place unless it is the same.
replace = @if cmp -s $(1).new $(1); then rm $(1).new; else mv $(1).new $(1); fi

$(OUT)/flags: FORCE
	@mkdir -p $(@D)
	@echo '$(shell $(CC) -dumpversion) $(CC) $(CFLAGS) | $(LINK) $(LIBS)' >$@.new
	$(call replace,$@)

# A removed source file must leave the program.
$(OUT)/sources: FORCE
	@mkdir -p $(@D)
	@echo '$(SOURCES)' >$@.new
	$(call replace,$@)

# --- generated sources

# Comment lines become empty lines, which keeps the numbers of the others.
EMBEDDED_COPIES := $(EMBEDDED:%=$(BUILD)/embedded/%)

$(EMBEDDED_COPIES): $(BUILD)/embedded/%: %
	@mkdir -p $(@D)
	@LC_ALL=C sed 's/^#.*//' $< >$@

$(BUILD)/embedded.c: $(EMBEDDED_COPIES) FORCE
	@mkdir -p $(@D)
	@src/embed.sh $(EMBEDDED) >$@.new
	$(call replace,$@)

# The release's number stands in the file VERSION; behind it, the last commit that changed the product.
# A commit to what no node runs leaves the program as it is, and so all images.
GIT := git -c safe.directory='$(CURDIR)' --no-optional-locks
PRODUCT := -- VERSION supervisor.c src services profiles image ':!image/demo' ':!*.md'
DIRTY = $(if $(shell $(GIT) status --porcelain --untracked-files=no $(PRODUCT) 2>/dev/null),-dirty)
COMMIT = $(shell $(GIT) log -1 --format=%h$(DIRTY) $(PRODUCT) 2>/dev/null)

$(BUILD)/version.c: FORCE
	@mkdir -p $(@D)
	@printf '#include "src/base/embedded.h"\n\nconst char supervisor_version[] = "%s";\n' \
		'$(shell cat VERSION)$(COMMIT:%=+%)' >$@.new
	$(call replace,$@)

-include $(OBJECTS:.o=.d) $(SIM_OBJECTS:.o=.d) $(patsubst %,$(OUT)/tests/unit/%.d,$(notdir $(UNIT))) \
	$(patsubst %,$(OUT)/tests/fuzz/%.d,$(notdir $(FUZZ)))
