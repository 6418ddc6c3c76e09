/*
 * slot_figures.c - what a slot holds and how much it is used, for who watches the cluster's balance.
 */
#include <stdlib.h>

#include "base/alloc.h"
#include "engine/key/row.h"
#include "engine/set/set.h"
#include "engine/set/slot/shared.h"
#include "engine/set/slot_size.h"

enum { PATIENCE_MS = 100 };

void set_slot_figures(struct set *s, unsigned db, slot_t number, struct set_slot_figures *out)
{
    struct space *space = set_space(s, db);

    *out = (struct set_slot_figures){0};
    if (space == NULL)
        return;
    out->keys = atomic_load(&space->slots[number].keys);
    out->commands = atomic_load(&space->slots[number].commands);
}

uint64_t set_slot_memory_bytes(struct set *s, unsigned db, slot_t number)
{
    const struct space *space;
    uint64_t bytes = 0;

    if (!slot_visit_within(s, number, PATIENCE_MS))
        return atomic_load(&s->slot_memory_bytes[number]);
    space = set_space(s, db);
    for (uint32_t i = 0; space != NULL && i < space->slots[number].table.capacity; i++) {
        const struct obj *o = table_at(&space->slots[number].table, i);

        if (o != NULL)
            bytes += obj_memory(o) + (obj_elements(o) != NULL ? obj_elements(o)->bytes : 0);
    }
    atomic_store(&s->slot_memory_bytes[number], bytes);
    slot_leave(s, number);
    return bytes;
}

void set_slot_disk_bytes(struct set *s, unsigned db, slot_t first, size_t count, uint64_t *bytes)
{
    struct space *space = set_space(s, db);
    struct slice *bounds = xcalloc(count + 1, sizeof *bounds);
    struct buf text = {0}, bound = {0};

    for (size_t i = 0; i <= count; i++) {
        row_slot(&bound, (uint32_t)(first + i));
        buf_append_slice(&text, buf_slice(&bound));
    }
    for (size_t i = 0; i <= count; i++)
        bounds[i] = slice_of(text.data + i * bound.size, bound.size);
    for (size_t i = 0; i < count; i++)
        bytes[i] = 0;
    if (space != NULL)
        store_range_bytes(s->store, atomic_load_explicit(&space->uid, memory_order_relaxed), bounds, count, bytes);
    buf_free(&text);
    buf_free(&bound);
    free(bounds);
}

/* A slot that is busy counts as flushed, so that the caller never waits. */
static uint64_t unflushed_bytes(struct set *s, const struct space *space, slot_t number)
{
    const struct table *t = &space->slots[number].table;
    uint64_t bytes = 0;

    if (!slot_visit_within(s, number, 0))
        return 0;
    for (uint32_t i = table_next_marked(t, 0); i < t->capacity; i = table_next_marked(t, i + 1)) {
        const struct obj *o = table_at(t, i);

        bytes += obj_memory(o) + (obj_elements(o) != NULL ? elements_dirty_memory(obj_elements(o)) : 0);
    }
    slot_leave(s, number);
    return bytes;
}

void set_slot_sizes(struct set *s, unsigned db, uint64_t bytes[SLOTS])
{
    const struct space *space = set_space(s, db);

    for (unsigned i = 0; i < SLOTS; i++) {
        bytes[i] = 0;
        if (space == NULL || atomic_load(&space->slots[i].keys) == 0)
            continue;
        set_slot_disk_bytes(s, db, (slot_t)i, 1, &bytes[i]);
        bytes[i] += unflushed_bytes(s, space, (slot_t)i);
    }
}
