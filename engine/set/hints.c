/*
 * hints.c - the expiry hints that a slot has read ahead.
 *
 * (1) Every hint of the store before `until_ms` is in the list. A new hint lowers until_ms; what lies behind it is read again.
 * (2) The list may hold hints that the store no longer has. That is harmless: the key's record decides.
 * (3) The lists of one database take at most an eighth of the working set's budget, and count in it.
 */
#include "engine/set/hints.h"

#include "engine/set/set_priv.h"

#include <stdlib.h>

enum {
    HINTS_MAX = 256, /* their keys go in one transaction */
    AHEAD_MS = 30000,
    BUDGET_PART = 8,
};

struct hints {
    msec_t until_ms;
    size_t at, size;
    uint8_t bytes[]; /* of each hint: struct head, the key */
};

struct __attribute__((packed)) head {
    msec_t ms;
    uint32_t key_size;
};

static bool first(const struct hints *h, struct hint *out)
{
    struct head head;

    if (h == NULL || h->at == h->size)
        return false;
    memcpy(&head, h->bytes + h->at, sizeof head);
    *out = (struct hint){head.ms, slice_of(h->bytes + h->at + sizeof head, head.key_size)};
    return head.ms <= h->until_ms;
}

/* The hints from the cursor on: those that are due, and later ones while the list is within `room`. */
static enum err list_read(struct cursor *c, msec_t now_ms, size_t room, struct buf *list, msec_t *until_ms)
{
    for (int count = 0; cursor_valid(c); count++, cursor_next(c)) {
        struct row row;
        bool fits;

        TRY(row_parse(cursor_key(c), &row));
        fits = row.expire_ms - now_ms <= AHEAD_MS && sizeof(struct hints) + list->size + sizeof(struct head) + row.name.size <= room;
        if (count == HINTS_MAX || (row.expire_ms > now_ms && !fits)) {
            *until_ms = row.expire_ms;
            return OK;
        }
        buf_append(list, &(struct head){row.expire_ms, (uint32_t)row.name.size}, sizeof(struct head));
        buf_append_slice(list, row.name);
    }
    *until_ms = NEVER_MS;
    return cursor_end(c);
}

static void list_keep(struct set *s, struct space *space, slot_t number, struct slice list, msec_t until_ms)
{
    struct hints *h = malloc(sizeof *h + list.size);

    check(h != NULL);
    *h = (struct hints){.until_ms = until_ms, .size = list.size};
    if (list.size > 0)
        memcpy(h->bytes, list.data, list.size);
    space->slots[number].hints = h;
    slot_bits_set(&space->loaded, number);
    atomic_fetch_add_explicit(&s->bytes, (int64_t)(sizeof *h + h->size), memory_order_relaxed);
}

enum err hints_begin(struct set *s, struct space *space, slot_t number, msec_t now_ms)
{
    struct slot *slot = &space->slots[number];
    struct buf bytes = {0};
    struct cursor *c = NULL;
    struct hint hint;
    msec_t until_ms = 0;
    enum err e;

    if (first(slot->hints, &hint) && slot->hints->until_ms > now_ms) /* else more is due than the list has */
        return OK;
    hints_forget(s, slot);
    TRY(slot_rows_open(s, space, number, ROW_EXPIRY, STORE_DISK, &c));
    row_expiry(&bytes, number, slot->hint_ms, (struct slice){0});
    cursor_seek(c, buf_slice(&bytes));
    buf_clear(&bytes);
    e = list_read(c, now_ms, atomic_load(&s->budget_bytes) / BUDGET_PART / SLOTS, &bytes, &until_ms);
    if (e == OK)
        list_keep(s, space, number, buf_slice(&bytes), until_ms);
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

void hints_end(struct set *s, struct slot *slot)
{
    struct hint next;

    if (first(slot->hints, &next)) {
        slot->hint_ms = next.ms;
    } else {
        slot->hint_ms = slot->hints->until_ms;
        hints_forget(s, slot);
    }
}

void hints_forget(struct set *s, struct slot *slot)
{
    if (slot->hints == NULL)
        return;
    atomic_fetch_sub_explicit(&s->bytes, (int64_t)(sizeof *slot->hints + slot->hints->size), memory_order_relaxed);
    free(slot->hints);
    slot->hints = NULL;
}

void hints_added(struct slot *slot, msec_t ms)
{
    if (ms < slot->hint_ms)
        slot->hint_ms = ms;
    if (slot->hints != NULL && ms < slot->hints->until_ms)
        slot->hints->until_ms = ms;
}
