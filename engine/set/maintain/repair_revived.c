/*
 * repair_revived.c - visits the first garbage row and the first row of rank counts of each id in a slot.
 */
#include "engine/set/maintain/repair_revived.h"

#include "engine/key/row.h"

struct search {
    struct set *set;
    struct space *space;
    const struct salvage_gap *gap;
    struct batch *deletions;
    struct buf prefix;
};

/* Whether a damaged block may hold a newer version of the row. */
static bool may_be_outdated(const struct search *q, struct slice row)
{
    struct store_value value = {0};
    bool skipped = salvage_skip_damage(false);
    enum err e = store_get(q->set->store, set_family(q->set, q->space), STORE_DISK_ONCE, row, &value);

    (void)salvage_skip_damage(skipped);
    store_value_free(&value);
    return e != OK;
}

static enum err search_kind(struct search *q, slot_t slot, enum row_kind kind)
{
    struct cursor *c = NULL;
    struct row row;
    enum err e = OK;

    TRY(slot_rows_open(q->set, q->space, slot, kind, STORE_DISK_ONCE, &c));
    cursor_first(c);
    while (cursor_valid(c) && (e = row_parse(cursor_key(c), &row)) == OK) {
        row_id_start(&q->prefix, slot, kind, row.id);
        if (salvage_gap_has_prefix(q->gap, buf_slice(&q->prefix)) && (kind == ROW_RANKS || may_be_outdated(q, cursor_key(c))))
            batch_delete(q->deletions, set_family(q->set, q->space), cursor_key(c));
        row_successor(&q->prefix);
        cursor_seek(c, buf_slice(&q->prefix));
    }
    if (e == OK)
        e = cursor_end(c);
    cursor_close(c);
    return e;
}

enum err repair_revived_delete(struct set *s, struct space *space, slot_t slot, const struct salvage_gap *gap)
{
    struct search q = {.set = s, .space = space, .gap = gap, .deletions = batch_new()};
    enum err e = search_kind(&q, slot, ROW_GARBAGE);

    if (e == OK)
        e = search_kind(&q, slot, ROW_RANKS);
    if (e == OK && batch_count(q.deletions) > 0)
        e = store_write(s->store, q.deletions);
    batch_free(q.deletions);
    buf_free(&q.prefix);
    return e;
}
