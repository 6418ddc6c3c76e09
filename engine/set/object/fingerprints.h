/*
 * fingerprints.h - a compact hash table of key fingerprints, each with a little data about its key (see key_index.h).
 *
 * An entry takes 10 bytes, or 18 in a table with details. The caller guards the table and decides when it grows.
 */
#ifndef CAIRN_ENGINE_SET_OBJECT_FINGERPRINTS_H
#define CAIRN_ENGINE_SET_OBJECT_FINGERPRINTS_H

#include <stddef.h>
#include <stdint.h>

struct fingerprint {
    uint64_t id; /* id and more are the 72 random bits that identify the key; id is never 0 */
    uint8_t more;
    uint8_t facts;
    uint32_t usage, weight; /* the details; a table without details returns 0 */
} __attribute__((packed));

struct fingerprints {
    uint8_t *cells;
    uint32_t capacity, count;
    bool details; /* may be changed only while the capacity is 0 */
};

enum { FINGERPRINTS_MAX = 1 << 30 };

/* The memory that a table takes after fingerprints_resize(count), and the memory that it takes now. */
size_t fingerprints_bytes_for(const struct fingerprints *t, size_t count);
size_t fingerprints_bytes(const struct fingerprints *t);

/* Makes room for `count` entries, which must not be fewer than the table has. A count of 0 frees the table's memory. */
void fingerprints_resize(struct fingerprints *t, size_t count);
size_t fingerprints_room(const struct fingerprints *t); /* how many entries fit in all */

/* Both look for the id and more of *f, and fill in the rest of *f if they find it. */
bool fingerprints_find(const struct fingerprints *t, struct fingerprint *f);
bool fingerprints_remove(struct fingerprints *t, struct fingerprint *f);

/* The table must have room, and must not contain the fingerprint. */
void fingerprints_add(struct fingerprints *t, const struct fingerprint *f);

/* Copies at most `most` entries, beginning where `id` belongs. Returns how many. */
size_t fingerprints_near(const struct fingerprints *t, uint64_t id, struct fingerprint *out, size_t most);

#endif
