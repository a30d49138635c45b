/*
 * The keys of all configuration files: one row each says what its value is, where that goes, and
 * what it is for (`supervisor help KEY`). What only one key has is read by a function of its own.
 */
#ifndef SUPERVISOR_SYNTAX_KEYS_H
#define SUPERVISOR_SYNTAX_KEYS_H

#include "src/syntax/lines.h"

#define TABLE_KEYS_MAX 128 /* of a table */

struct parser;
struct profile_reader;
struct service_reader;

/* What a value is, and the type of its place. */
enum kind {
	KIND_OWN,      /* whatever the row's own function makes of it */
	KIND_TEXT,     /* const char *: any */
	KIND_NAME,     /* char[NAME_BYTES] */
	KIND_KEY,      /* uint8_t[KEY_BYTES] */
	KIND_BOOL,     /* bool: yes, no */
	KIND_EITHER,   /* bool: one of two words; the second one is true */
	KIND_ENUM,     /* an enum: which one of the words, from 0 */
	KIND_WORD,     /* const char *: one of the words */
	KIND_PORT,     /* uint16_t */
	KIND_NUMBER,   /* uint32_t, or int */
	KIND_SIZE,     /* uint64_t: bytes */
	KIND_TIME,     /* uint32_t: milliseconds */
	KIND_OCTAL,    /* mode_t */
	KIND_SIGNAL,   /* int */
	KIND_IPV4,     /* struct in_addr */
	KIND_NETWORK,  /* struct ipv4_prefix */
	KIND_NETWORK6, /* struct ipv6_prefix */
	KIND_DISK,     /* const char *, as the next two */
	KIND_PATH,
	KIND_MAIL, /* an e-mail address */
};

enum key_flag {
	REQUIRED = 1 << 0,
	REPEATS = 1 << 1, /* may stand there more than once */
	/* In a profile and a service's file, where KIND_OWN reads any number of words: */
	ONE = 1 << 2,  /* only one */
	SOME = 1 << 3, /* one or more, also once list variables are expanded */
	BARE = 1 << 4, /* words that hold no variables: a percent sign is one */
	/* In cluster.conf: commas part its words too, as they do those of every key with `each`. */
	COMMAS = 1 << 5,
	SAME_PAGES = 1 << 6, /* of a site: it is not in the digest, so cached pages stay */
	KEY_FLAGS = 7,	     /* so many bits; those of one table alone come after them */
};

/* A table of them ends with a row without a name. */
struct key {
	const char *name; /* NAME*: all that begin so */
	/* The key's row in the manual, and its text in `help` and in completion. */
	const char *help_default, *help;
	unsigned flags;
	enum kind kind;
	uint32_t at;   /* the value's place in the struct that the file, or section, is about */
	uint32_t step; /* KIND_TIME: in steps of so many milliseconds; 0: any */
	int64_t least, most; /* of KIND_PORT to KIND_TIME; `most` 0: any size, any time but none */
	const char *none;    /* KIND_NUMBER, KIND_TIME, `each`: a word for nothing */
	const char *words;   /* "one two", of which one is expected; KIND_NUMBER: what is counted */
	/* KIND_OWN, words that go to a struct words: whether one is good. `most`: so many; 0: any.
	 */
	bool (*each)(const struct place *place, const char *word);
	/* KIND_OWN, anything else: reads the value, or its words. */
	union {
		bool (*set)(struct parser *parser, const struct place *place, const char *value);
		bool (*secret)(const struct place *place, const char *value, void *field);
		bool (*profile)(struct profile_reader *reader, const struct place *place,
				const struct words *words, void *field);
		bool (*service)(struct service_reader *reader, const struct place *place,
				const struct words *words, void *field);
	};
	const char *needs; /* service: the key without which this one means nothing */
	uint32_t cage;	   /* service: 1 << enum cage_bit that it turns on */
	uint8_t parts; /* cluster.conf: bits of enum cluster_part that it is in; 0: its section's */
};

/*
 * The row of the line's key; the line's number goes to the same place in `lines`. NULL when
 * reported: the table has none (`where` stands behind "unknown key" then), or it was there before.
 */
const struct key *key_find(const struct key *table, const struct line *line,
			   const struct place *place, const char *where, int lines[TABLE_KEYS_MAX]);
/* The line of the key of that name, which the table has; 0: it was not given; -1: it seems to be
 * misspelt, which was reported. */
int key_line(const struct key *table, const int lines[TABLE_KEYS_MAX], const char *name);
/* Puts what the value means where `field` points; a text stays where it is. False when reported; a
 * wrong text is there all the same, so that nobody reports it as missing, too. */
bool key_set(const struct key *key, const struct place *place, const char *value, void *field);
/* Whether the value is the key's word for nothing, or a plain no. */
bool key_is_none(const struct key *key, const char *value);
/* Of a key with `each`: whether there are not too many words, and all are good. */
bool key_words_good(const struct key *key, const struct place *place, const struct words *words);
/* Whether it is the row of a key of that name. */
bool key_is_named(const struct key *key, const char *name);

#endif
