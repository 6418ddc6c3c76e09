/*
 * fingerprints.c - Robin Hood hashing with linear probing, which stays fast in a table that is nine tenths full.
 *
 * (1) Along a run of used cells, the entries are in the order of their home cells. So a search ends at the first entry that is nearer to
 *     its home than the wanted one would be.
 * (2) At least one cell is empty. An empty cell has the id 0.
 * (3) The capacity is whatever fills a size class of the allocator, so a table grows in steps of about a fifth.
 */
#include "engine/set/object/fingerprints.h"

#include "base/check.h"
#include "base/placement.h"

#include <stdlib.h>
#include <string.h>

enum { SHORT_BYTES = offsetof(struct fingerprint, usage), BYTES_MIN = 64, NOWHERE = UINT32_MAX };

static size_t stride(const struct fingerprints *t)
{
    return t->details ? sizeof(struct fingerprint) : SHORT_BYTES;
}

static uint8_t *cell(const struct fingerprints *t, uint32_t at)
{
    return t->cells + at * stride(t);
}

static uint64_t id_at(const struct fingerprints *t, uint32_t at)
{
    uint64_t id;

    memcpy(&id, cell(t, at), sizeof id);
    return id;
}

static void copy(const struct fingerprints *t, void *to, const void *from)
{
    if (t->details)
        memcpy(to, from, sizeof(struct fingerprint));
    else
        memcpy(to, from, SHORT_BYTES);
}

static struct fingerprint entry_at(const struct fingerprints *t, uint32_t at)
{
    struct fingerprint f = {0};

    copy(t, &f, cell(t, at));
    return f;
}

static uint32_t home(const struct fingerprints *t, uint64_t id)
{
    return (uint32_t)((id >> 32) * t->capacity >> 32);
}

static uint32_t after(const struct fingerprints *t, uint32_t at)
{
    return at + 1 < t->capacity ? at + 1 : 0;
}

static uint32_t distance(const struct fingerprints *t, uint64_t id, uint32_t at)
{
    uint32_t from = home(t, id);

    return at >= from ? at - from : at + t->capacity - from;
}

/* ---- Size ---- */

/* jemalloc has four size classes for each doubling. */
static size_t size_class(size_t size)
{
    size_t step = (size_t)1 << (61 - __builtin_clzll((size < BYTES_MIN ? BYTES_MIN : size) - 1));

    return size < BYTES_MIN ? BYTES_MIN : (size + step - 1) & ~(step - 1);
}

size_t fingerprints_bytes_for(const struct fingerprints *t, size_t count)
{
    return count > 0 ? size_class((count + count / 9 + 1) * stride(t)) : 0;
}

size_t fingerprints_bytes(const struct fingerprints *t)
{
    return t->capacity > 0 ? size_class(t->capacity * stride(t)) : 0;
}

size_t fingerprints_room(const struct fingerprints *t)
{
    return t->capacity > 0 ? t->capacity - 1 - (t->capacity - 1) / 10 : 0;
}

void fingerprints_resize(struct fingerprints *t, size_t count)
{
    const struct fingerprints old = *t;
    size_t capacity = fingerprints_bytes_for(t, count) / stride(t);

    check(count >= t->count && count <= FINGERPRINTS_MAX);
    *t = (struct fingerprints){
        .cells = count > 0 ? placement_lasting(capacity * stride(t)) : NULL, .capacity = (uint32_t)capacity, .details = old.details};
    for (uint32_t at = 0; at < old.capacity && t->cells != NULL; at++) {
        struct fingerprint f = entry_at(&old, at);

        if (f.id != 0)
            fingerprints_add(t, &f);
    }
    placement_free(old.cells);
}

/* ---- Entries ---- */

static uint32_t position(const struct fingerprints *t, const struct fingerprint *f)
{
    if (t->count == 0)
        return NOWHERE;
    for (uint32_t at = home(t, f->id), steps = 0;; at = after(t, at), steps++) {
        uint64_t id = id_at(t, at);

        if (id == f->id && cell(t, at)[offsetof(struct fingerprint, more)] == f->more)
            return at;
        if (id == 0 || distance(t, id, at) < steps)
            return NOWHERE;
    }
}

bool fingerprints_find(const struct fingerprints *t, struct fingerprint *f)
{
    uint32_t at = position(t, f);

    if (at != NOWHERE)
        *f = entry_at(t, at);
    return at != NOWHERE;
}

bool fingerprints_remove(struct fingerprints *t, struct fingerprint *f)
{
    uint32_t at = position(t, f);

    if (at == NOWHERE)
        return false;
    *f = entry_at(t, at);
    for (uint32_t next = after(t, at); id_at(t, next) != 0 && home(t, id_at(t, next)) != next; at = next, next = after(t, at))
        copy(t, cell(t, at), cell(t, next));
    memset(cell(t, at), 0, sizeof f->id);
    t->count--;
    return true;
}

void fingerprints_add(struct fingerprints *t, const struct fingerprint *f)
{
    uint32_t at = home(t, f->id), end;

    check(f->id != 0 && t->count < fingerprints_room(t));
    for (uint32_t steps = 0; id_at(t, at) != 0 && distance(t, id_at(t, at), at) >= steps; steps++)
        at = after(t, at);
    for (end = at; id_at(t, end) != 0;)
        end = after(t, end);
    if (end < at) { /* the rest of the run wraps around */
        memmove(cell(t, 1), cell(t, 0), end * stride(t));
        end = t->capacity - 1;
        copy(t, cell(t, 0), cell(t, end));
    }
    memmove(cell(t, at + 1), cell(t, at), (end - at) * stride(t));
    copy(t, cell(t, at), f);
    t->count++;
}

size_t fingerprints_near(const struct fingerprints *t, uint64_t id, struct fingerprint *out, size_t most)
{
    size_t count = 0;

    for (uint32_t at = home(t, id); count < most && count < t->count; at = after(t, at))
        if (id_at(t, at) != 0)
            out[count++] = entry_at(t, at);
    return count;
}
