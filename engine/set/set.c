/*
 * set.c - opens and closes the layers of the working set, and collects their figures.
 */
#include "engine/set/set.h"

#include "base/alloc.h"
#include "engine/set/slot/garbage.h"
#include "engine/set/slot/ids.h"
#include "engine/set/txn/internal.h"
#include "engine/set/writer/transfer.h"

#include <stdlib.h>

enum err set_open(const struct set_options *options, struct set **out)
{
    /* Each part is a whole number of cache lines. cache_of, writer_of and txns_of rely on this order. */
    const size_t bytes = sizeof(struct set) + sizeof(struct cache) + sizeof(struct writer) + TXNS_BYTES;
    struct set *s = aligned_alloc(CACHE_LINE_BYTES, bytes);
    enum err e;

    static_assert((sizeof(struct set) | sizeof(struct cache) | sizeof(struct writer)) % CACHE_LINE_BYTES == 0, "a part is misaligned");
    if (s == NULL)
        return ERR_NO_MEMORY;
    memset(s, 0, bytes);
    s->store = options->store;
    s->journal = options->journal;
    s->visible = options->databases;
    s->slot_memory_bytes = xcalloc(SLOTS, sizeof *s->slot_memory_bytes);
    slots_init(s);
    cache_init(s, options->budget_bytes);
    writer_init(s, (struct writer_limits){.dirty_bytes_max = options->dirty_bytes_max, .log_bytes_max = options->log_bytes_max});
    txns_init(s);
    if ((e = ids_open(s->store, &s->ids)) != OK || (e = databases_load(s, options->log_first)) != OK || (e = transfers_load(s)) != OK ||
        (e = maintain_open(s)) != OK) {
        set_close(s);
        return e;
    }
    writer_start(s); /* it runs from the first moment: replay of a long log must not fill the memory */
    *out = s;
    return OK;
}

enum err set_start(struct set *s)
{
    TRY(databases_check(s));
    writer_end_replay(s);
    maintain_start(s);
    return OK;
}

void set_close(struct set *s)
{
    if (s == NULL)
        return;
    s->stopping = true;
    writer_join(s);
    maintain_close(s); /* its threads use the writer's state until they end */
    writer_fini(s);
    cache_fini(s);
    slots_fini(s);
    free((void *)s->slot_memory_bytes);
    free(s);
}

static uint64_t positive(int64_t v)
{
    return v > 0 ? (uint64_t)v : 0;
}

void set_figures(struct set *s, struct set_figures *out)
{
    const struct account_totals accounts = account_totals(s);
    const struct writer_figures writer = writer_figures(s);
    const struct txns_figures txns = txns_figures(s);

    *out = (struct set_figures){
        .bytes = positive(atomic_load(&cache_of(s)->bytes)),
        .dirty_bytes = positive(atomic_load(&cache_of(s)->dirty_bytes)),
        .objects = positive(atomic_load(&cache_of(s)->objects)),
        .budget_bytes = atomic_load(&cache_of(s)->budget_bytes),
        .hits = accounts.hits,
        .misses = accounts.misses,
        .loads = atomic_load(&cache_of(s)->loads),
        .evictions = atomic_load(&cache_of(s)->evictions),
        .expired = txns.expired,
        .freed_later = txns.freed_later,
        .drains = writer.drains,
        .drained_objects = writer.drained,
        .hints_pruned = writer.hints_pruned,
        .garbage_keys = garbage_count(s->garbage),
        .drain_ingests = writer.ingests,
        .drain_batches = writer.batches,
        .index_bytes = positive(atomic_load(&cache_of(s)->key_index.bytes)),
        .index_hits = atomic_load(&cache_of(s)->key_index.hits),
        .index_misses = atomic_load(&cache_of(s)->key_index.misses),
        .index_building = atomic_load(&cache_of(s)->key_index.building),
        .stalls = atomic_load(&writer_of(s)->pressure.stalls),
        .delay_us = atomic_load(&writer_of(s)->pressure.delay_us),
        .delayed = atomic_load(&writer_of(s)->pressure.delayed),
    };
}
