#include "src/process/learn.h"

#include <errno.h>
#include <linux/filter.h>
#include <seccomp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "src/base/random.h"
#include "src/base/socket.h"
#include "src/base/str.h"
#include "src/process/privilege.h"
#include "src/process/seccomp_names.h"

#ifndef SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
#define SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV (1UL << 5) /* Linux 5.19 */
#endif

#define GROUP_WORDS_MAX 128

/* ---- the child's end, and the other ---- */

union rights {
	struct cmsghdr align;
	char bytes[CMSG_SPACE(sizeof(int))];
};

#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
#define LOW 0
#else
#define LOW 4
#endif

/* All calls are handed over but one: the sendmsg(2) with a number in the sixth argument, which the
 * kernel does not look at, that nobody else knows (seccomp.h has the like for exec). */
static int install(uint64_t ticket)
{
	const unsigned sixth = offsetof(struct seccomp_data, args) + 5 * sizeof(uint64_t);
	struct sock_filter filter[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_sendmsg, 0, 5),
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, sixth + LOW),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, (uint32_t)ticket, 0, 3),
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, sixth + 4 - LOW),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, (uint32_t)(ticket >> 32), 0, 1),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
	};
	const struct sock_fprog program = {sizeof(filter) / sizeof(filter[0]), filter};
	const unsigned long listener = SECCOMP_FILTER_FLAG_NEW_LISTENER;

	/* Else a signal interrupts what it would not have interrupted. */
	long fd = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER,
			  listener | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, &program);
	if (fd < 0 && errno == EINVAL)
		fd = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, listener, &program);
	return (int)fd;
}

int learn_install(int channel)
{
	char byte = 0;
	uint64_t ticket;
	struct iovec part = {&byte, 1};
	union rights control = {.bytes = {0}};
	struct msghdr message = {.msg_iov = &part, .msg_iovlen = 1};

	/* Nobody there: that can be told now, and not once the filter is. */
	if (syscall(SYS_sendmsg, channel, &message, MSG_NOSIGNAL) < 0 ||
	    !random_at_once(&ticket, sizeof(ticket)))
		return -1;
	message.msg_control = control.bytes;
	message.msg_controllen = sizeof(control.bytes);
	struct cmsghdr *rights = CMSG_FIRSTHDR(&message);
	rights->cmsg_level = SOL_SOCKET;
	rights->cmsg_type = SCM_RIGHTS;
	rights->cmsg_len = CMSG_LEN(sizeof(int));
	int fd = install(ticket);
	if (fd < 0)
		return -1;
	memcpy(CMSG_DATA(rights), &fd, sizeof(fd));
	return syscall(SYS_sendmsg, channel, &message, MSG_NOSIGNAL, 0, 0, ticket) < 0 ? -1 : 0;
}

int learn_receive(int channel)
{
	for (;;) {
		char byte;
		int fd;
		ssize_t n = socket_receive_with(channel, &byte, 1, 0, &fd);
		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return -1;
		if (fd >= 0)
			return fd;
	}
}

/* ---- what was learned ---- */

static bool knows(const struct learned *learned, const char *word)
{
	for (size_t i = 0; i < learned->count; i++)
		if (strcmp(learned->word[i], word) == 0)
			return true;
	return false;
}

/* Where one kind of call is not like another. */
static bool kinds_matter(const char *call)
{
	static const char *const calls[] = {"socket", "socketpair", "ioctl", "prctl"};

	return STR_IS_IN(call, calls);
}

static void add_word(struct learned *learned, const char *word)
{
	if (learned->count < LEARNED_MAX && !knows(learned, word))
		snprintf(learned->word[learned->count++], LEARNED_WORD, "%s", word);
}

void learned_add(struct learned *learned, const struct seccomp_data *call, pid_t process)
{
	char word[LEARNED_WORD];

	if (!learned->executing) {
		learned->executing = call->nr == SYS_execve || call->nr == SYS_execveat;
		return;
	}
	char *name = call->arch == seccomp_arch_native()
			     ? seccomp_syscall_resolve_num_arch(SCMP_ARCH_NATIVE, call->nr)
			     : NULL;
	if (!name) {
		learned->foreign = true;
		return;
	}
	int capability = privilege_of_call(name, call, process);
	if (capability >= 0)
		learned->capabilities |= UINT64_C(1) << capability;
	/* A filter with clone answers clone3 with ENOSYS, and the C libraries then use clone. */
	const char *called = strcmp(name, "clone3") == 0 ? "clone" : name;
	if (kinds_matter(called)) {
		uint32_t value = (uint32_t)call->args[seccomp_selector(called)];
		const char *constant = seccomp_constant_name(called, value);
		if (constant)
			snprintf(word, sizeof(word), "%s.%s", called, constant);
		else
			snprintf(word, sizeof(word), "%s.%#x", called, value);
		add_word(learned, word);
	} else {
		add_word(learned, called);
	}
	free(name);
}

static int by_name(const void *a, const void *b)
{
	return strcmp(a, b);
}

/* A word of the line, from *at on; false: there is none. */
static bool next_word(const char **at, char word[LEARNED_WORD])
{
	*at += strspn(*at, " \t");
	size_t length = strcspn(*at, " \t\n");
	if (length == 0 || **at == '#')
		return false;
	snprintf(word, LEARNED_WORD, "%.*s", (int)length, *at);
	*at += length;
	return true;
}

struct group {
	char name[LEARNED_WORD];
	char word[GROUP_WORDS_MAX][LEARNED_WORD];
	size_t count;
	bool bare; /* no group in it, nothing denied */
};

/* The group whose first line this is, of all its lines; false: that is another's. */
static bool read_group(const char *groups, const char *line, struct group *group)
{
	const char *at = line;

	if (*line != '@' || !next_word(&at, group->name))
		return false;
	group->count = 0;
	group->bare = strcmp(group->name, "@refused") != 0;
	for (const char *other = groups; *other;
	     other += strcspn(other, "\n"), other += *other != 0) {
		char word[LEARNED_WORD];
		at = other;
		if (!next_word(&at, word) || strcmp(word, group->name) != 0)
			continue;
		if (other < line)
			return false;
		next_word(&at, word); /* "=" */
		while (group->count < GROUP_WORDS_MAX && next_word(&at, word)) {
			group->bare &= word[0] != '@' && !strchr(word, ':');
			strcpy(group->word[group->count++], word);
		}
	}
	return true;
}

static void append(char *text, size_t bytes, const char *word)
{
	str_append(text, bytes, "%s%s", *text ? " " : "", word);
}

/* Puts the group's name into the text, if it fits, and marks what it covers; how many words it has
 * beside those. */
static size_t take_group(struct learned *learned, const struct group *group,
			 bool covered[LEARNED_MAX], char *text, size_t bytes)
{
	size_t used = 0;

	for (size_t i = 0; i < group->count; i++)
		used += knows(learned, group->word[i]);
	/* @start is what the C libraries do in any program, though one does not do all of it. */
	bool fits = used * 2 >= group->count || strcmp(group->name, "@start") == 0;
	if (!group->bare || used < 2 || !fits)
		return 0;
	append(text, bytes, group->name);
	for (size_t i = 0; i < learned->count; i++)
		for (size_t j = 0; j < group->count; j++)
			covered[i] |= strcmp(learned->word[i], group->word[j]) == 0;
	return group->count - used;
}

size_t learned_text(struct learned *learned, const char *groups, char *text, size_t bytes)
{
	static struct group group;
	bool covered[LEARNED_MAX] = {false};
	size_t more = 0;

	/* What every program needs, even if it was not seen to: to end, and to return. */
	add_word(learned, "exit_group");
	add_word(learned, "rt_sigreturn");
	qsort(learned->word, learned->count, sizeof(learned->word[0]), by_name);
	text[0] = '\0';
	for (const char *line = groups; line && *line;
	     line += strcspn(line, "\n"), line += *line != '\0')
		if (read_group(groups, line, &group))
			more += take_group(learned, &group, covered, text, bytes);
	for (size_t i = 0; i < learned->count; i++)
		if (!covered[i])
			append(text, bytes, learned->word[i]);
	return more;
}
