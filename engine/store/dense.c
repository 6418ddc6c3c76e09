/*
 * dense.c - ranges where walks passed over many deleted rows, and how they get rid of them.
 *
 * RocksDB compacts by size: what was deleted from a collection may stay for days, and each walk over the rest passes over it.
 *
 * (1) A cursor reports such a range when it is closed. There are at most DENSE_MAX; what overlaps one of them is left out.
 * (2) The files of the range are compacted level by level down to the last one. Memtables are left alone: when they become files is
 *     the caller's to say, who flushes them before.
 */
#include "engine/store/rocksdb/files_rocksdb.h"
#include "engine/store/store_priv.h"

#include "base/buf.h"

void dense_add(struct store *s, unsigned uid, struct slice from, struct slice to)
{
    bool known = false;

    pthread_mutex_lock(&s->lock);
    for (size_t i = 0; i < s->dense_count; i++)
        known |= s->dense[i].uid == uid && slice_compare(buf_slice(&s->dense[i].from), to) < 0 &&
                 slice_compare(from, buf_slice(&s->dense[i].to)) < 0;
    if (!known && s->dense_count < DENSE_MAX) {
        struct dense *d = &s->dense[s->dense_count++];

        *d = (struct dense){.uid = uid};
        buf_append_slice(&d->from, from);
        buf_append_slice(&d->to, to);
    }
    pthread_mutex_unlock(&s->lock);
}

void store_note_dense(struct store *s, const struct family *f, struct slice from, struct slice to)
{
    dense_add(s, f->uid, from, to);
}

void dense_fini(struct store *s)
{
    for (size_t i = 0; i < s->dense_count; i++) {
        buf_free(&s->dense[i].from);
        buf_free(&s->dense[i].to);
    }
}

bool store_is_dense(struct store *s)
{
    bool some;

    pthread_mutex_lock(&s->lock);
    some = s->dense_count > 0;
    pthread_mutex_unlock(&s->lock);
    return some;
}

enum err store_thin_out(struct store *s)
{
    struct family *f = NULL;
    struct dense d = {0};
    enum err e = OK;

    pthread_mutex_lock(&s->lock);
    if (s->dense_count > 0) {
        d = s->dense[0];
        s->dense[0] = s->dense[--s->dense_count];
        if ((f = atomic_load(&s->families[d.uid])) != NULL)
            atomic_fetch_add(&f->users, 1);
    }
    pthread_mutex_unlock(&s->lock);
    if (f != NULL) {
        e = store_error(files_rocksdb_compact(s->db, f->handle, (const char *)d.from.data, d.from.size, (const char *)d.to.data, d.to.size),
                        "compact");
        family_unuse(f);
    }
    buf_free(&d.from);
    buf_free(&d.to);
    return e;
}
