/*
 * reclaim_saved.c - keeps the amount of deleted data of a database across a restart or a full sync, in its row "shrunk".
 *
 * The row has a u64 for each range of slots: its deleted bytes, or UINT64_MAX if its compaction is due or under way. It exists only while
 * there is much to compact. No data depends on it, so earlier versions can ignore it.
 */
#include "engine/set/writer/reclaim_saved.h"

#include "base/log.h"

void reclaim_save(struct set *s, struct space *space)
{
    uint64_t counts[COMPACTION_RANGES], sum = 0;
    struct buf row = {0};
    struct batch *b;
    bool matters;

    for (unsigned i = 0; i < COMPACTION_RANGES; i++) {
        counts[i] = atomic_load(&space->owed[i]) ? UINT64_MAX : atomic_load(&space->shrunk[i]);
        sum += counts[i] < RECLAIM_BYTES_MIN ? counts[i] : RECLAIM_BYTES_MIN;
    }
    matters = sum >= RECLAIM_BYTES_MIN;
    if (!atomic_exchange(&space->shrunk_is_saved, matters) && !matters)
        return;
    b = batch_new();
    row_node(&row, "shrunk", 0);
    if (matters)
        batch_put(b, set_family(s, space), buf_slice(&row), slice_of(counts, sizeof counts));
    else
        batch_delete(b, set_family(s, space), buf_slice(&row));
    if (store_write(s->store, b) != OK)
        log_event(LOG_WARNING, "store: cannot save the amount of deleted data: %s", err_text());
    batch_free(b);
    buf_free(&row);
}

void reclaim_load(struct set *s, struct space *space, uint64_t counts[COMPACTION_RANGES])
{
    struct store_value value = {0};
    struct buf row = {0};

    memset(counts, 0, COMPACTION_RANGES * sizeof *counts);
    row_node(&row, "shrunk", 0);
    pass_lock(s);
    if (set_space_is_visible(s, space) && store_get(s->store, set_family(s, space), STORE_DISK_ONCE, buf_slice(&row), &value) == OK &&
        value.bytes.size == COMPACTION_RANGES * sizeof *counts) {
        memcpy(counts, value.bytes.data, value.bytes.size);
        atomic_store(&space->shrunk_is_saved, true);
    }
    store_value_free(&value);
    pass_unlock(s);
    buf_free(&row);
}

void reclaim_owe(struct set *s, struct space *space, slot_t first, slot_t last)
{
    for (unsigned i = first / COMPACTION_RANGE_SLOTS; i <= last / COMPACTION_RANGE_SLOTS; i++)
        atomic_store(&space->owed[i], true);
    reclaim_save(s, space);
}

void reclaim_settle(struct set *s, const struct compaction *done)
{
    struct space *space;
    bool was_saved = false;

    pass_lock(s);
    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL;) {
        if (db >= SET_DATABASES_MAX || atomic_load(&space->uid) != done->uid)
            continue;
        for (unsigned i = 0; i < COMPACTION_RANGES; i++)
            if (done->wanted[i] || (done->first_slot < (i + 1) * COMPACTION_RANGE_SLOTS && done->end_slot > i * COMPACTION_RANGE_SLOTS))
                atomic_store(&space->owed[i], false);
        was_saved = atomic_load(&space->shrunk_is_saved);
        reclaim_save(s, space);
    }
    if (was_saved && writer_flush(s) != OK) /* otherwise a crash of a quiet node would repeat the compaction */
        log_event(LOG_WARNING, "store: cannot save the end of a compaction: %s", err_text());
    pass_unlock(s);
}
