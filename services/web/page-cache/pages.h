/* nginx's directories of pages, and what the processes of the service know of them together. */
#ifndef SUPERVISOR_SERVICES_PAGE_CACHE_PAGES_H
#define SUPERVISOR_SERVICES_PAGE_CACHE_PAGES_H

#include "src/site/site.h"

/* Begins a header of each stored page. pages_generation() follows, as it was before the fetch. */
#define PAGES_GENERATION "\r\nCache-Control: generation="

enum note { NOTE_NONE, NOTE_PASS, NOTE_PUBLIC, NOTE_SLOW /* and public */ };

/* Before the first fork(2). Exits on failure. */
void pages_open(const char *directory);
void pages_purge(const struct cluster_share *site);
/* A purge misses a page that is on its way to nginx. */
void pages_remove_if_purged(const char *path, uint16_t port);
/* Empties the directories of sites that have no cache any more. */
void pages_purge_unused(const struct cluster *cluster);
/* Changes with each purge. */
uint32_t pages_generation(const struct cluster_share *site);
/* Whether so many more bytes fit into the site's share. They count from now on. */
bool pages_reserve(const struct cluster_share *site, uint64_t bytes, uint64_t share_bytes);

/* A note for the next request with that key. It may get lost. */
void pages_note(uint64_t key, enum note note);
enum note pages_take_note(uint64_t key);

/*
 * This process fetches a page. False: too many do, for this site or for all, or one fetches the same
 * page already. Each needs memory for a whole body.
 */
bool pages_begin_fetch(const struct cluster_share *site, uint64_t key);
/* It keeps its place for a slow client, but another process may fetch the page. */
void pages_release_key(pid_t pid);
void pages_end_fetch(pid_t pid);
/* When a fetch last found every place taken. 0: never. */
uint64_t pages_crowded_ms(void);

#endif
