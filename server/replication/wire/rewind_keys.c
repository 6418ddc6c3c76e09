/*
 * rewind_keys.c - see rewind_keys.h. The names lie one after the other in a buffer, and an open hash table points into it.
 */
#include "server/replication/wire/rewind_keys.h"

#include <stdlib.h>
#include <sys/random.h>

#include "base/alloc.h"
#include "base/check.h"

enum { CELLS_MIN = 64 };

struct entry { /* the name follows */
    uint32_t db, size;
};

void rewind_keys_init(struct rewind_keys *k, size_t count_max)
{
    *k = (struct rewind_keys){.count_max = count_max};
    check(getrandom(&k->secret, sizeof k->secret, 0) == sizeof k->secret); /* clients choose the names */
}

void rewind_keys_fini(struct rewind_keys *k)
{
    buf_free(&k->entries);
    free(k->cells);
    *k = (struct rewind_keys){0};
}

bool rewind_keys_next(const struct rewind_keys *k, size_t *at, unsigned *db, struct slice *name)
{
    struct entry entry;

    if (*at >= k->entries.size)
        return false;
    memcpy(&entry, k->entries.data + *at, sizeof entry);
    *db = entry.db;
    *name = slice_of(k->entries.data + *at + sizeof entry, entry.size);
    *at += sizeof entry + entry.size;
    return true;
}

/* The cell that has the key, or the empty one where it belongs. */
static uint32_t *cell_of(const struct rewind_keys *k, unsigned db, struct slice name)
{
    const struct siphash hash = siphash_of(&k->secret, name);

    for (size_t i = hash.low + db * (hash.high | 1);; i++) {
        uint32_t *cell = &k->cells[i & (k->capacity - 1)];
        size_t at = (size_t)*cell - 1;
        struct slice other;
        unsigned other_db;

        if (*cell == 0 || (rewind_keys_next(k, &at, &other_db, &other) && other_db == db && slice_equal(other, name)))
            return cell;
    }
}

static void grow(struct rewind_keys *k)
{
    struct slice name;
    unsigned db;

    free(k->cells);
    k->capacity = k->capacity > 0 ? k->capacity * 2 : CELLS_MIN;
    k->cells = xcalloc(k->capacity, sizeof *k->cells);
    for (size_t at = 0, start = 0; rewind_keys_next(k, &at, &db, &name); start = at)
        *cell_of(k, db, name) = (uint32_t)start + 1;
}

bool rewind_keys_has(const struct rewind_keys *k, unsigned db, struct slice name)
{
    return k->count > 0 && *cell_of(k, db, name) != 0;
}

enum err rewind_keys_add(struct rewind_keys *k, unsigned db, struct slice name)
{
    const struct entry entry = {db, (uint32_t)name.size};

    if (rewind_keys_has(k, db, name))
        return OK;
    if (k->count >= k->count_max)
        return err_set(ERR_TOO_BIG, "more than %zu keys are affected (repl-rewind-max-keys)", k->count_max);
    if (name.size > REWIND_NAME_BYTES_MAX)
        return err_set(ERR_TOO_BIG, "the name of an affected key is longer than %d bytes", REWIND_NAME_BYTES_MAX);
    if (k->entries.size + sizeof entry + name.size > REWIND_NAMES_BYTES_MAX)
        return err_set(ERR_TOO_BIG, "the names of the affected keys take more than %d bytes", REWIND_NAMES_BYTES_MAX);
    if (2 * k->count >= k->capacity)
        grow(k);
    *cell_of(k, db, name) = (uint32_t)k->entries.size + 1;
    buf_append(&k->entries, &entry, sizeof entry);
    buf_append_slice(&k->entries, name);
    k->count++;
    return OK;
}
