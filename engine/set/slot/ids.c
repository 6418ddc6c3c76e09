/*
 * ids.c - reserves IDs in large steps. The meta row "id-limit" (u64) is durable before an ID below it is used.
 */
#include "engine/set/slot/ids.h"

#include "base/alloc.h"
#include "engine/set/slot/shared.h"

#include <stdlib.h>

#define LIMIT_ROW SLICE_LITERAL("id-limit")

enum { STEP = 1 << 20 };

struct ids {
    struct store *store;
    atomic_bool unused;
    pthread_mutex_t lock; /* guards the rest; a leaf */
    uint64_t next, limit;
};

enum err ids_open(struct store *store, struct ids **out)
{
    struct store_value v = {0};
    uint64_t limit = 1;
    enum err e = store_meta_get(store, LIMIT_ROW, &v);

    if (e == OK && v.bytes.size == sizeof limit)
        memcpy(&limit, v.bytes.data, sizeof limit);
    else if (e == OK)
        e = err_set(ERR_CORRUPT, "the row of the id limit has %zu bytes", v.bytes.size);
    store_value_free(&v);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    *out = xmalloc(sizeof **out);
    **out = (struct ids){.store = store, .unused = e == ERR_NOT_FOUND, .next = limit, .limit = limit};
    pthread_mutex_init(&(*out)->lock, NULL);
    return OK;
}

void ids_close(struct ids *ids)
{
    free(ids);
}

static enum err raise_limit(struct ids *ids, uint64_t limit)
{
    atomic_store(&ids->unused, false);
    TRY(store_meta_put(ids->store, LIMIT_ROW, slice_of(&limit, sizeof limit)));
    ids->limit = limit;
    return OK;
}

uint64_t ids_next(struct ids *ids)
{
    uint64_t id;

    pthread_mutex_lock(&ids->lock);
    if (ids->next == ids->limit)
        writer_check(raise_limit(ids, ids->limit + STEP));
    id = ids->next++;
    pthread_mutex_unlock(&ids->lock);
    return id;
}

uint64_t ids_limit(struct ids *ids)
{
    uint64_t limit;

    pthread_mutex_lock(&ids->lock);
    limit = ids->limit;
    pthread_mutex_unlock(&ids->lock);
    return limit;
}

enum err ids_pass(struct ids *ids, uint64_t limit)
{
    enum err e;

    pthread_mutex_lock(&ids->lock);
    e = limit > ids->limit ? raise_limit(ids, limit) : OK;
    if (e == OK && limit > ids->next)
        ids->next = limit;
    pthread_mutex_unlock(&ids->lock);
    return e;
}

bool ids_are_unused(const struct ids *ids)
{
    return atomic_load(&ids->unused);
}
