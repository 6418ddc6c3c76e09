/*
 * hints.c - the expiry hints that a slot has read ahead.
 *
 * (1) Every hint of the store before `until_ms` is in the list. A new hint lowers until_ms; what lies behind it is read again.
 * (2) The list may hold hints that the store no longer has. That is harmless: the key's record decides.
 * (3) The lists of one database take at most an eighth of the working set's budget, and count in it.
 * (4) A read that stops among hints that are due notes the next key. Very many may have the same time, and a seek to that time would
 *     pass over all that were deleted before.
 */
#include "engine/set/cache/hints.h"

#include "base/alloc.h"
#include "engine/set/cache/cache.h"
#include "engine/set/slot/counts.h"

#include <stdlib.h>

enum { AHEAD_MS = 30000, BUDGET_PART = 8 };

struct hints {
    msec_t until_ms;
    size_t at, end, size;
    bool resumes;    /* the next read begins at until_ms and the key between `end` and `size` */
    uint8_t bytes[]; /* of each hint: struct head, the key */
};

struct __attribute__((packed)) head {
    msec_t ms;
    uint32_t key_size;
};

static bool hint_at(const struct hints *h, size_t at, struct hint *out)
{
    struct head head;

    if (at == h->end)
        return false;
    memcpy(&head, h->bytes + at, sizeof head);
    *out = (struct hint){head.ms, slice_of(h->bytes + at + sizeof head, head.key_size)};
    return head.ms <= h->until_ms;
}

static bool first(const struct hints *h, struct hint *out)
{
    return h != NULL && hint_at(h, h->at, out);
}

/* The hints from the cursor on: those that are due, and later ones while the list is within `room`. */
static enum err list_read(struct cursor *c, msec_t now_ms, size_t room, struct buf *list, struct hints *out)
{
    for (int count = 0; cursor_valid(c); count++, cursor_next(c)) {
        struct row row;
        bool fits;

        TRY(row_parse(cursor_key(c), &row));
        fits = row.expire_ms - now_ms <= AHEAD_MS && sizeof(struct hints) + list->size + sizeof(struct head) + row.name.size <= room;
        if (count == HINTS_MAX || (row.expire_ms > now_ms && !fits)) {
            *out = (struct hints){.until_ms = row.expire_ms, .end = list->size, .resumes = row.expire_ms <= now_ms};
            if (out->resumes)
                buf_append_slice(list, row.name);
            return OK;
        }
        buf_append(list, &(struct head){row.expire_ms, (uint32_t)row.name.size}, sizeof(struct head));
        buf_append_slice(list, row.name);
    }
    *out = (struct hints){.until_ms = NEVER_MS, .end = list->size};
    return cursor_end(c);
}

static void list_keep(struct set *s, struct space *space, slot_t number, struct slice list, const struct hints *about)
{
    struct hints *h = xmalloc(sizeof *h + list.size);

    *h = *about;
    h->size = list.size;
    if (list.size > 0)
        memcpy(h->bytes, list.data, list.size);
    space->slots[number].hints = h;
    slot_bits_set(&space->loaded, number);
    atomic_fetch_add_explicit(&cache_of(s)->bytes, (int64_t)(sizeof *h + h->size), memory_order_relaxed);
}

/* The row where the next read begins. */
static void row_to_seek(struct buf *out, const struct slot *slot, slot_t number)
{
    const struct hints *h = slot->hints;
    bool resumes = h != NULL && h->resumes && h->at == h->end;

    row_expiry(out, number, slot->hint_ms, resumes ? slice_of(h->bytes + h->end, h->size - h->end) : (struct slice){0});
}

/* The objects' budget falls while memory is short. Hints keep their part, because without them each key costs a seek. */
static uint64_t planned_bytes(struct set *s)
{
    uint64_t budget = atomic_load(&cache_of(s)->budget_bytes), planned = 2 * (uint64_t)atomic_load(&cache_of(s)->key_index.bytes_max);

    return budget > planned ? budget : planned;
}

enum err hints_begin(struct set *s, struct space *space, slot_t number, msec_t now_ms)
{
    struct slot *slot = &space->slots[number];
    struct buf bytes = {0};
    struct cursor *c = NULL;
    struct hint hint;
    struct hints about = {0};
    enum err e;

    if (first(slot->hints, &hint) && slot->hints->until_ms > now_ms) /* else more is due than the list has */
        return OK;
    TRY(slot_rows_open(s, space, number, ROW_EXPIRY, STORE_DISK, &c));
    row_to_seek(&bytes, slot, number);
    hints_forget(s, slot);
    cursor_seek(c, buf_slice(&bytes));
    buf_clear(&bytes);
    e = list_read(c, now_ms, planned_bytes(s) / BUDGET_PART / SLOTS, &bytes, &about);
    if (e == OK)
        list_keep(s, space, number, buf_slice(&bytes), &about);
    cursor_close(c);
    buf_free(&bytes);
    return e;
}

bool hints_take(struct slot *slot, msec_t now_ms, struct hint *out)
{
    if (!first(slot->hints, out) || out->ms > now_ms)
        return false;
    slot->hints->at += sizeof(struct head) + out->key.size;
    return true;
}

size_t hints_due(const struct slot *slot, msec_t now_ms, struct slice keys[HINTS_MAX])
{
    const struct hints *h = slot->hints;
    struct hint hint;
    size_t count = 0;

    for (size_t at = h->at; hint_at(h, at, &hint) && hint.ms <= now_ms; at += sizeof(struct head) + hint.key.size)
        keys[count++] = hint.key;
    return count;
}

void hints_end(struct set *s, struct slot *slot)
{
    struct hint next;

    if (first(slot->hints, &next)) {
        slot->hint_ms = next.ms;
    } else {
        slot->hint_ms = slot->hints->until_ms;
        if (!slot->hints->resumes)
            hints_forget(s, slot);
    }
}

void hints_forget(struct set *s, struct slot *slot)
{
    if (slot->hints == NULL)
        return;
    atomic_fetch_sub_explicit(&cache_of(s)->bytes, (int64_t)(sizeof *slot->hints + slot->hints->size), memory_order_relaxed);
    free(slot->hints);
    slot->hints = NULL;
}

void hints_added(struct space *space, slot_t number, msec_t ms)
{
    struct slot *slot = &space->slots[number];

    hints_count(space, number, 1);
    slot->hints_unchanged = false;
    if (ms < slot->hint_ms)
        slot->hint_ms = ms;
    if (slot->hints != NULL && ms <= slot->hints->until_ms) {
        slot->hints->until_ms = ms;
        slot->hints->resumes = false;
    }
}
