/*
 * writer_priv.h - the state of the writer's passes, and the steps that only its own files take.
 */
#ifndef CAIRN_ENGINE_SET_WRITER_WRITER_PRIV_H
#define CAIRN_ENGINE_SET_WRITER_WRITER_PRIV_H

#include "engine/set/writer/writer.h"

struct drain {
    struct flight *flight;    /* Under pass */
    bool hold_floor;          /* Under pass: this pass has left out a busy slot, or the target of a transfer */
    struct {                  /* settle.h */
        pthread_mutex_t lock; /* comes after the slots */
        struct aside *first;  /* changed under both that and pass */
    } aside;
    atomic_uint_fast64_t piece_capacity;         /* of the buffer that the writer has kept from its last piece */
    atomic_bool batch_unflushed;                 /* the writer has put rows into a memtable since the last flush */
    atomic_bool hint_prune_failed;               /* the last requested round has left a slot out */
    atomic_uint hint_prune_request;              /* hint_pruner_request; 0: none is open */
    atomic_uint_fast64_t work_ns, written_bytes; /* since the floor last rose: replay_cost.h */
    atomic_uint_fast64_t chunk_bytes;            /* writer_note_chunk, since the last pass began */
    atomic_uint_fast64_t chunks_since;           /* the position of the log at the first of them */
    atomic_uint_fast64_t drains, drained, ingests, batches, hints_pruned;
};

static inline struct drain *drain_of(const struct set *s)
{
    return writer_of(s)->drain;
}

/* drain.c */
bool drain_is_large(struct set *s);

/* writer.c */
enum err writer_pass_held(struct set *s, bool flush_always, bool locked); /* with pass held; it does not wait for transfers */
enum err writer_pass_in_rounds(struct set *s);      /* the same with a flush, but it may release pass while a slot is held for long */
void writer_set_in_air(struct set *s, bool in_air); /* whether records are picked that are not in the store yet */

/* parcel.c */
enum err parcels_deliver_all(struct set *s); /* all that are posted now; for the writer, which holds `pass` and no slot */
void parcels_discard(struct set *s);         /* at the close: the log has their changes */

/*
 * What may be dirty before a drain starts: apart from chunks, at most half of the budget. Replay uses all of that half: its objects
 * were made without asking the store, and a drain has to ask, so draining meanwhile costs more than replay itself.
 */
static inline int64_t dirty_limit(struct set *s)
{
    uint64_t most = atomic_load_explicit(&writer_of(s)->dirty_bytes_max, memory_order_relaxed);
    uint64_t half = atomic_load_explicit(&cache_of(s)->budget_bytes, memory_order_relaxed) / 2;
    uint64_t usual = most < half && atomic_load_explicit(&s->replaying, memory_order_relaxed) == 0 ? most : half;
    uint64_t grace = atomic_load_explicit(&writer_of(s)->chunk_grace, memory_order_relaxed), ceiling;

    if (__builtin_expect(grace == 0, 1) || (ceiling = writer_chunk_bytes_max(s)) < usual)
        return (int64_t)usual;
    return (int64_t)(usual + grace < ceiling ? usual + grace : ceiling);
}

#endif
