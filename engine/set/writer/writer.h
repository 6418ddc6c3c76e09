/*
 * writer.h - dirty objects and the thread that writes them to the store, as the higher layers of the working set see them.
 *
 * The gate is held for reading from the first row that a transaction lands until its frame is in the journal, and for writing while
 * memtables are switched. So a memtable that becomes a file never holds half of an atomic change, and everything in it is in the journal,
 * which is then synced.
 */
#ifndef CAIRN_ENGINE_SET_WRITER_WRITER_H
#define CAIRN_ENGINE_SET_WRITER_WRITER_H

#include "engine/set/cache/cache.h"
#include "engine/set/writer/durable.h"

struct flight;

struct pressure {                          /* pressure.c; the reaper sets the fields for elements */
    atomic_int_fast64_t dirty_grace;       /* what replay left dirty: nobody waits for that to drain; 0: it has */
    atomic_bool pressed;                   /* writers should wait */
    atomic_uint delay_us;                  /* of a small change, while compaction is behind */
    atomic_size_t exempt_bytes;            /* that may still be written without that delay, until it is next measured (write_delay.h) */
    atomic_uint element_delay_us;          /* the same for each changed element, while the reaper is behind */
    atomic_uint_fast64_t elements_changed; /* 1 + how many were changed since the reaper fell behind; 0: it is not behind */
    atomic_uint_fast64_t stalls, delayed;
};

struct parcels {             /* parcel.c */
    pthread_mutex_t landing; /* one parcel lands at a time */
    pthread_mutex_t lock;    /* guards the rest */
    struct parcel *first;
    uint64_t posted;
    atomic_uint count; /* read without the lock too */
};

struct transfers {           /* transfer.h */
    pthread_mutex_t copying; /* one piece is copied at a time */
    pthread_mutex_t lock;    /* guards the list; a leaf */
    struct transfer *first;
    atomic_uint count, targets; /* of the list, and of those in it that have a target */
    atomic_bool barred;         /* a transaction that may flush or swap databases is open: no new ones */
    atomic_uint hold;           /* enum move_hold */
};

struct writer { /* NOLINT(clang-analyzer-optin.performance.Padding): the gate has a cache line of its own */
    atomic_uint_fast64_t dirty_bytes_max;
    atomic_uint_fast64_t unflushed_bytes; /* writer_count_unflushed, since the last flush began */
    atomic_uint_fast64_t chunk_grace;     /* what may be dirty beyond the usual limit: writer_note_chunk */
    struct pressure pressure;
    struct parcels parcels;
    struct transfers transfers;
    struct drain *drain;          /* writer_priv.h */
    struct writer_thread *thread; /* writer.c */
    pthread_mutex_t pass;         /* one drain, flush or swap of databases at a time */
    alignas(CACHE_LINE_BYTES) pthread_rwlock_t gate;
};

static inline struct writer *writer_of(const struct set *s)
{
    return (struct writer *)(cache_of(s) + 1);
}

static inline void pass_lock(struct set *s)
{
    pthread_mutex_lock(&writer_of(s)->pass);
}

static inline void pass_unlock(struct set *s)
{
    pthread_mutex_unlock(&writer_of(s)->pass);
}

struct writer_limits {
    uint64_t dirty_bytes_max, log_bytes_max;
};

struct writer_figures {
    uint64_t drains, drained, ingests, batches, hints_pruned;
};

/* writer.c. The set calls these in this order; after a failed open it leaves out the second and the third. */
void writer_init(struct set *s, struct writer_limits limits);
void writer_start(struct set *s);
void writer_end_replay(struct set *s);
void writer_join(struct set *s); /* `stopping` has been set */
void writer_fini(struct set *s);

struct writer_figures writer_figures(struct set *s);
void set_wake_writer(struct set *s);
void wait_landed(struct set *s); /* until all records that the writer has picked are in the store */
enum err writer_pass(struct set *s, bool flush_always);
enum err writer_flush(struct set *s);

/* Counts a batch that was written to the memtables, and tells whether such batches have filled them. */
void writer_count_unflushed(struct set *s, struct batch *b);
bool writer_must_flush(struct set *s);

/*
 * A short command dirties a whole chunk of a bitmap, a filter or a document. If such a value were written whenever the usual amount is
 * dirty, most of its chunks would be written for a single change each. So the chunks that are noted here do not count towards that amount
 * until the log has grown by as much, or until writer_chunk_bytes_max are dirty in all.
 */
void writer_note_chunk(struct set *s, size_t bytes);

static inline uint64_t writer_chunk_bytes_max(struct set *s)
{
    uint64_t by_setting = 3 * atomic_load_explicit(&writer_of(s)->dirty_bytes_max, memory_order_relaxed);
    uint64_t by_memory = atomic_load_explicit(&cache_of(s)->budget_bytes, memory_order_relaxed) / 8 * 7;

    return by_setting < by_memory ? by_setting : by_memory;
}

/* drain.c */
void obj_dirty(struct set *s, struct slot *slot, struct obj *o);
void obj_clean(struct set *s, struct slot *slot, struct obj *o); /* written through */
void record_of(const struct obj *o, struct buf *out);
/* locked: the caller holds all slot locks. Always under pass. */
enum err drain_space(struct set *s, struct space *space, lsn_t floor, bool locked);
/* Before the record of o is written: if replay has made o without asking the store, the rows of the stored record become garbage. */
void rows_resolve_blind(struct set *s, struct space *space, struct obj *o, struct batch *batch, struct buf *scratch);

/* parcel.c */
/* Takes `f`, whose objects lie in these slots, and a buffer of struct garbage that the reaper gets once `f` has landed. */
void parcel_post(struct set *s, struct flight *f, struct buf *slots, struct buf *garbage);

/* With the slot locked, before any of its records or elements are written: lands and settles the parcels that have keys of it. */
void parcels_deliver_now(struct set *s, slot_t number);
static inline void parcels_deliver(struct set *s, slot_t number)
{
    if (__builtin_expect(atomic_load_explicit(&writer_of(s)->parcels.count, memory_order_relaxed) > 0, 0))
        parcels_deliver_now(s, number);
}

void parcels_deliver_locked(struct set *s); /* all of them; every slot is locked */

/* pressure.c */
struct finished_write {
    size_t bytes, elements;
    bool may_wait, follows; /* as in the options of its transaction */
};
void pressure_measure(struct set *s, unsigned least_us);               /* now and then: how long writers wait */
void pressure_wait(struct account *a, const struct finished_write *w); /* after a change, with no slot locked */

#endif
