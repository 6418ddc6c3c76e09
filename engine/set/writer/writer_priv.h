/*
 * writer_priv.h - dirty objects, and the thread that writes them to the store.
 */
#ifndef CAIRN_ENGINE_SET_WRITER_PRIV_H
#define CAIRN_ENGINE_SET_WRITER_PRIV_H

#include "engine/set/set_priv.h"

/* drain.c */
void obj_dirty(struct set *s, struct slot *slot, struct obj *o);
void obj_clean(struct set *s, struct slot *slot, struct obj *o); /* written through */
void record_of(const struct obj *o, struct buf *out);
/* locked: the caller holds all slot locks. Always under pass. */
enum err drain_space(struct set *s, struct space *space, lsn_t floor, bool locked);
bool drain_is_large(struct set *s);

/* writer.c */
void *writer_run(void *set);
struct flight *flight_new(void);
void flight_free(struct flight *f);
enum err writer_pass(struct set *s, bool flush_always);
enum err writer_pass_held(struct set *s, bool flush_always, bool locked); /* with pass held; it does not wait for transfers */
enum err writer_pass_in_rounds(struct set *s); /* the same with a flush, but it may release pass while a slot is held for long */
void writer_check(enum err e);                 /* ends the process if the store has refused a write */
enum err writer_flush(struct set *s);

/*
 * What may be dirty before a drain starts: never more than half of the budget. Replay uses all of that half: its objects
 * were made without asking the store, and a drain has to ask, so draining meanwhile costs more than replay itself.
 */
static inline int64_t dirty_limit(struct set *s)
{
    uint64_t most = atomic_load_explicit(&s->dirty_bytes_max, memory_order_relaxed);
    uint64_t half = atomic_load_explicit(&s->budget_bytes, memory_order_relaxed) / 2;

    return (int64_t)(most < half && atomic_load_explicit(&s->replaying, memory_order_relaxed) == 0 ? most : half);
}

/* Counts a batch that was written to the memtables, and tells whether such batches have filled them. */
void writer_count_unflushed(struct set *s, struct batch *b);
bool writer_must_flush(struct set *s);

#endif
