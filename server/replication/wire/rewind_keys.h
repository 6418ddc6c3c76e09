/*
 * rewind_keys.h - the set of keys that a rewind copies whole: pairs of database and name, in the order in which they were added.
 */
#ifndef CAIRN_SERVER_REPLICATION_WIRE_REWIND_KEYS_H
#define CAIRN_SERVER_REPLICATION_WIRE_REWIND_KEYS_H

#include "base/buf.h"
#include "base/err.h"
#include "base/siphash.h"

/* One name must fit into a REPLCONF whatever proto-max-bulk-len is. */
enum { REWIND_NAME_BYTES_MAX = 512 << 10, REWIND_NAMES_BYTES_MAX = 64 << 20 };

struct rewind_keys {
    size_t count;
    /* Private */
    size_t count_max;
    struct siphash secret;
    struct buf entries;
    uint32_t *cells; /* offset of an entry + 1; 0: empty */
    size_t capacity;
};

void rewind_keys_init(struct rewind_keys *k, size_t count_max);
void rewind_keys_fini(struct rewind_keys *k);

/* A key that is there already changes nothing. ERR_TOO_BIG: the key exceeds a limit, which the text names. */
enum err rewind_keys_add(struct rewind_keys *k, unsigned db, struct slice name) WARN_UNUSED;
bool rewind_keys_has(const struct rewind_keys *k, unsigned db, struct slice name);

/* Iterates: *at starts at 0. The name is borrowed until the next add. False: the end. */
bool rewind_keys_next(const struct rewind_keys *k, size_t *at, unsigned *db, struct slice *name);

#endif
