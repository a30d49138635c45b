#include "services/sites/ssh/uploads.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/log.h"

#define NAME_MAX_KEPT 200 /* of a file's name in PARTIAL: there comes something behind it */
#define NOT_RESUMED   "this upload cannot be resumed over the older file: send it from the start"

/* Where a path of the client's leads, also if there is nothing yet. False: to no place of the
 * share, or none that can be. */
static bool resolve(const struct uploads *uploads, const char *path, char target[PATH_MAX])
{
	const size_t length = strlen(uploads->directory);
	char folder[PATH_MAX];

	if (!realpath(path, target)) {
		const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
		if (errno != ENOENT || !*name || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
			return false;
		snprintf(folder, sizeof(folder), "%.*s", slash ? (int)(slash - path + 1) : 1,
			 slash ? path : ".");
		if (!realpath(folder, target) || strlen(target) + 1 + strlen(name) >= PATH_MAX)
			return false;
		strcat(target, "/");
		strcat(target, name);
	}
	return strncmp(target, uploads->directory, length) == 0 && target[length] == '/' &&
	       strncmp(target + length + 1, PARTIAL "/", sizeof(PARTIAL)) != 0;
}

/* One name for each path, so that who comes again finds what has arrived. */
static void name_partial(const struct uploads *uploads, const char *target, char partial[PATH_MAX])
{
	uint8_t hash[crypto_generichash_BYTES_MIN];

	crypto_generichash(hash, sizeof(hash), (const uint8_t *)target, strlen(target), NULL, 0);
	snprintf(partial, PATH_MAX, "%s/" PARTIAL "/%.*s.%02x%02x%02x%02x", uploads->directory,
		 NAME_MAX_KEPT, strrchr(target, '/') + 1, hash[0], hash[1], hash[2], hash[3]);
}

/* What has arrived of a file counts until that is changed in another way. */
static bool has_arrived(const char *partial, const struct stat *whole)
{
	struct stat part;

	return lstat(partial, &part) == 0 && S_ISREG(part.st_mode) &&
	       (!whole || part.st_mtim.tv_sec >= whole->st_mtim.tv_sec);
}

static bool is_open(const struct uploads *uploads, const char *partial)
{
	for (size_t i = 0; i < UPLOADS_MAX; i++)
		if (uploads->upload[i] && strcmp(uploads->upload[i]->partial, partial) == 0)
			return true;
	return false;
}

/* An empty one with the mode of the file whose place it will take, or a copy of that. */
static bool begin(const struct upload *upload, const struct stat *whole, bool copy)
{
	ssize_t got = 0;

	if (unlink(upload->partial) < 0 && errno != ENOENT)
		return false;
	if (!whole)
		return true;
	int to = open(upload->partial, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	int from = copy && to >= 0 ? open(upload->target, O_RDONLY | O_CLOEXEC) : -1;
	bool good = to >= 0 && fchmod(to, whole->st_mode & 0777) == 0 && (!copy || from >= 0);
	while (good && copy && (got = sendfile(to, from, NULL, 1 << 30)) > 0)
		;
	if (from >= 0)
		close(from);
	if (to >= 0 && close(to) < 0) /* NFS may report a full disk only now */
		good = false;
	return good && got == 0;
}

/* The client resumes at the size of the older file, since it was told that size. False: the
 * fragment is shorter, so the result would be a mixture of both. */
static bool resume_over(const struct upload *upload, const struct stat *whole, uint32_t flags)
{
	struct stat part;

	return lstat(upload->partial, &part) == 0 && part.st_size >= whole->st_size &&
	       (!(flags & SFTP_APPEND) || truncate(upload->partial, whole->st_size) == 0);
}

static ino_t inode_of(const char *path)
{
	struct stat st;

	return lstat(path, &st) == 0 ? st.st_ino : 0;
}

static void forget(struct uploads *uploads, struct upload *upload)
{
	for (size_t i = 0; i < UPLOADS_MAX; i++)
		if (uploads->upload[i] == upload)
			uploads->upload[i] = NULL;
	for (size_t i = 0; i < WRITES_MAX; i++)
		if (uploads->write[i].upload == upload)
			uploads->write[i].upload = NULL;
	free(upload);
}

static struct upload *find_place(struct uploads *uploads)
{
	for (size_t i = 0; i < UPLOADS_MAX; i++)
		if (!uploads->upload[i])
			return uploads->upload[i] = calloc(1, sizeof(struct upload));
	return NULL;
}

/* What is no upload of a regular file of the site goes to the server as it is. */
static size_t open_partial(struct uploads *uploads, const struct sftp_message *message,
			   uint8_t *bytes, size_t length)
{
	const bool create = message->number & SFTP_CREATE, anew = message->number & SFTP_TRUNCATE;
	struct upload *upload = find_place(uploads);
	struct stat st;

	if (!upload || !resolve(uploads, message->text, upload->target)) {
		forget(uploads, upload);
		return length;
	}
	const struct stat *whole = stat(upload->target, &st) == 0 ? &st : NULL;
	char partial[PATH_MAX];
	name_partial(uploads, upload->target, partial);
	while (is_open(uploads, partial) && strlen(partial) < PATH_MAX - 2)
		strcat(partial, "+");
	strcpy(upload->partial, partial);
	const bool goes_on = !anew && has_arrived(partial, whole);
	if ((whole && (!S_ISREG(st.st_mode) || (create && message->number & SFTP_EXCLUSIVE) ||
		       access(upload->target, W_OK) < 0)) ||
	    (!whole && !create && !goes_on)) {
		forget(uploads, upload);
		return length;
	}
	mkdir(PARTIAL, 0700);
	const bool ready = goes_on ? !whole || resume_over(upload, whole, message->number)
				   : begin(upload, whole, !anew);
	const uint32_t flags = (message->number | SFTP_CREATE) & ~(uint32_t)SFTP_EXCLUSIVE;
	const size_t changed = ready ? sftp_replace(bytes, length, upload->partial, flags) : 0;

	uploads->asked = upload;
	uploads->id = message->id;
	if (changed > 0)
		return changed;
	if (goes_on) {
		log_warnx("%s: " NOT_RESUMED, upload->target);
	} else {
		log_warn("%s: begin it", upload->target);
		unlink(upload->partial);
	}
	/* The server fails to open the empty path, and the file stays as it is. */
	upload->refusal = goes_on ? NOT_RESUMED : "no temporary file can be made in " PARTIAL;
	return sftp_replace(bytes, length, "", 0);
}

/* The one with the message's handle; NULL: it is open for something else. */
static struct upload *find(const struct uploads *uploads, const struct sftp_message *message)
{
	for (size_t i = 0; i < UPLOADS_MAX; i++) {
		struct upload *upload = uploads->upload[i];
		if (upload && upload->handle_length == message->length &&
		    memcmp(upload->handle, message->text, message->length) == 0)
			return upload;
	}
	return NULL;
}

size_t uploads_ask(struct uploads *uploads, uint8_t bytes[SFTP_MESSAGE_BYTES], size_t length)
{
	static struct sftp_message message;
	char target[PATH_MAX], partial[PATH_MAX];
	struct stat st;

	if (!sftp_read(bytes, length, &message))
		return length;
	if (message.type == SFTP_OPEN)
		return message.number & SFTP_TO_WRITE
			       ? open_partial(uploads, &message, bytes, length)
			       : length;
	if (message.type == SFTP_WRITE) {
		uploads->write[message.id % WRITES_MAX].id = message.id;
		uploads->write[message.id % WRITES_MAX].upload = find(uploads, &message);
		return length;
	}
	if (message.type == SFTP_CLOSE) {
		uploads->asked = find(uploads, &message);
		uploads->id = message.id;
		return length;
	}
	if (!resolve(uploads, message.text, target))
		return length;
	const bool whole = stat(target, &st) == 0;
	name_partial(uploads, target, partial);
	if (!has_arrived(partial, whole ? &st : NULL))
		return length;
	if (message.type == SFTP_REMOVE && whole) {
		unlink(partial);
		return length;
	}
	if (whole && !is_open(uploads, partial))
		return length;
	const size_t changed = sftp_replace(bytes, length, partial, 0);
	return changed > 0 ? changed : length;
}

/* The client has closed it, and the server could. A file of which something is missing takes
 * nobody's place: its client has heard of it, and closes it all the same. The answer's length. */
static size_t finish(const struct upload *upload, uint8_t *bytes, size_t length, uint32_t id)
{
	if (inode_of(upload->partial) != upload->inode)
		return sftp_write_failure(bytes, id, "another upload of this file has replaced it");
	if (upload->broken) {
		unlink(upload->partial);
		return sftp_write_failure(bytes, id, "not all of it could be written");
	}
	if (rename(upload->partial, upload->target) < 0) {
		log_warn("%s: put it in its place", upload->target);
		return sftp_write_failure(bytes, id,
					  "it has arrived, but cannot be put in its place");
	}
	log_info("%s has arrived", upload->target);
	return length;
}

size_t uploads_answer(struct uploads *uploads, uint8_t bytes[SFTP_MESSAGE_BYTES], size_t length)
{
	static struct sftp_message message;
	struct upload *upload = uploads->asked;

	if (!sftp_read(bytes, length, &message))
		return length;
	if (message.type == SFTP_STATUS && message.number != 0 &&
	    uploads->write[message.id % WRITES_MAX].id == message.id &&
	    uploads->write[message.id % WRITES_MAX].upload)
		uploads->write[message.id % WRITES_MAX].upload->broken = true;
	if (!upload || message.id != uploads->id)
		return length;
	uploads->asked = NULL;
	if (message.type == SFTP_HANDLE && message.length > 0 &&
	    message.length < sizeof(upload->handle)) {
		memcpy(upload->handle, message.text, message.length);
		upload->handle_length = message.length;
		upload->inode = inode_of(upload->partial);
		return length;
	}
	if (upload->refusal)
		length = sftp_write_failure(bytes, message.id, upload->refusal);
	else if (message.type == SFTP_STATUS && message.number == 0 && upload->handle_length > 0)
		length = finish(upload, bytes, length, message.id);
	/* The file server has lost some of it: ENOSPC comes as late as that. */
	else if (upload->handle_length > 0)
		unlink(upload->partial);
	forget(uploads, upload);
	return length;
}
