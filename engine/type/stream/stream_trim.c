/*
 * stream_trim.c - the oldest entries of a stream go.
 *
 * (1) Where little stays of much, the stream is built anew from that, and the old rows are the reaper's. Where very many go and many stay,
 *     the rows go as one range, which is measured by the stream's spans (stream_span.h), or without them by a walk over the smaller part.
 * (2) Where groups are asked, each entry costs a look-up for each of them.
 * (3) Redis lets go of whole nodes if it may (~). stream_node.c finds where they would end.
 */
#include <stdatomic.h>

#include "engine/set/txn/bounds.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/set/txn/move.h"
#include "engine/set/txn/work_budget.h"
#include "engine/type/common/element_walk.h"
#include "engine/type/common/packed.h"
#include "engine/type/stream/stream.h"
#include "engine/type/stream/stream_node.h"
#include "engine/type/stream/stream_priv.h"
#include "engine/type/stream/stream_refs.h"
#include "engine/type/stream/stream_span.h"

enum {
    TRIM_PIECE = 256,
    RANGE_LEAST = 100000,      /* so many are worth a compaction of their own */
    ANEW_LEAST = 1024,         /* fewer entries go one by one */
    ANEW_TIMES = 4,            /* to copy a row takes as long as to remove so many */
    ANEW_BYTES_MAX = 16 << 20, /* of what stays: it is copied, and written before the reply */
};

static _Atomic uint64_t range_least = RANGE_LEAST;

void stream_trim_set_range_least(uint64_t entries)
{
    atomic_store(&range_least, entries > 0 && entries < RANGE_LEAST ? entries : RANGE_LEAST);
}

/* ---- How many ---- */

/* Whether only whole nodes go. With DELREF and ACKED, Redis trims entry by entry even if it may be approximate. */
static bool by_nodes(const struct stream_trim *trim)
{
    return trim->approximate && trim->refs == STREAM_REFS_KEEP;
}

/* The most entries that the trim may remove once `more` were added. */
static uint64_t surplus(const struct obj *o, const struct stream_trim *trim, uint64_t more)
{
    uint64_t count = obj_count(o) + more, n = count;

    if (trim->by == STREAM_TRIM_NONE || (trim->by == STREAM_TRIM_MAXLEN && count <= trim->length_max))
        return 0;
    if (trim->by == STREAM_TRIM_MAXLEN)
        n -= trim->length_max;
    if (trim->approximate && trim->limit > 0 && n > trim->limit)
        n = trim->limit;
    return !by_nodes(trim) || n == count || stream_nodes_within(o, &trim->node, n) ? n : 0;
}

/* Entries below the least id; `most` if there are more. Counted from both ends at once: the nearer one tells. */
static enum err count_walking(struct txn *t, struct obj *o, struct stream_id id_min, uint64_t most, uint64_t *count)
{
    struct stream_walk up, down;
    uint64_t above = 0;
    enum err e;

    *count = 0;
    TRY(stream_walk_begin(t, o, (struct stream_id){0, 0}, STREAM_ID_MAX, false, &up));
    e = stream_walk_begin(t, o, id_min, STREAM_ID_MAX, true, &down);
    while (e == OK && *count < most) {
        if ((e = stream_walk_next(&up)) != OK || stream_id_compare(up.id, id_min) >= 0)
            break;
        ++*count;
        e = stream_walk_next(&down);
        if (e == ERR_NOT_FOUND) {
            *count = obj_count(o) - above < most ? obj_count(o) - above : most;
            break;
        }
        above++;
    }
    stream_walk_end(&up);
    stream_walk_end(&down);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err count_below(struct txn *t, struct obj *o, struct stream_id id_min, uint64_t most, uint64_t *count)
{
    struct stream_prefix below;
    enum err e;

    TRY(count_walking(t, o, id_min, most < STREAM_SPAN_ENTRIES ? most : STREAM_SPAN_ENTRIES, count));
    if (*count < STREAM_SPAN_ENTRIES)
        return OK;
    e = stream_spans_measure(t, o, id_min, most, &below);
    if (e == OK)
        *count = below.entries;
    return e == ERR_NOT_FOUND ? count_walking(t, o, id_min, most, count) : e;
}

/* DELREF logs an XACK for each group that has a removed entry pending. `most` entries are removed at most. */
static enum err acks_check(struct txn *t, struct obj *o, const struct stream_trim *trim, uint64_t most)
{
    struct stream_refs refs;
    enum err e = stream_refs_begin(t, o, &refs);

    if (e == OK && trim->by == STREAM_TRIM_MINID && stream_refs_log_bytes(o, &refs, most) > txn_frame_room(t) &&
        (e = work_charge_unbounded(t)) == OK)
        e = count_below(t, o, trim->id_min, most, &most);
    if (e == OK)
        e = txn_frame_check(t, stream_refs_log_bytes(o, &refs, most));
    stream_refs_end(&refs);
    return e;
}

/* If ACKED has to keep an entry that it would remove, it may pass over all pending entries in search of another. */
static enum err search_check(struct txn *t, struct obj *o, struct stream_id id)
{
    struct stream_refs refs;
    bool needed = false;
    enum err e = stream_refs_begin(t, o, &refs);

    if (e == OK && work_check(t, WORK_ROW, stream_refs_pending(&refs)) != OK)
        e = stream_refs_needed(t, o, &refs, id, &needed);
    stream_refs_end(&refs);
    return e == OK && needed ? ERR_COLD : e;
}

enum err stream_trim_warm(struct txn *t, struct obj *o, const struct stream_trim *trim, uint64_t more)
{
    struct stream_walk w;
    uint64_t n = surplus(o, trim, more);
    enum err e = OK;

    if (n > 0 && trim->refs == STREAM_REFS_DELETE && !txn_is_replay(t))
        TRY(acks_check(t, o, trim, n));
    if (n == 0 || obj_count(o) == 0 || txn_has_changes(t))
        return OK;
    if (trim->by == STREAM_TRIM_MAXLEN)
        TRY(work_charge(t, WORK_ROW, n));
    TRY(stream_walk_begin(t, o, (struct stream_id){0, 0}, STREAM_ID_MAX, false, &w));
    for (uint64_t i = 0; i < n && i < WORK_ROWS_MAX && e == OK; i++)
        if ((e = stream_walk_next(&w)) == OK && trim->by == STREAM_TRIM_MINID && stream_id_compare(w.id, trim->id_min) >= 0)
            break;
    if (e == OK && trim->by == STREAM_TRIM_MINID && stream_id_compare(w.id, trim->id_min) < 0)
        e = work_charge(t, WORK_ROW, n);
    stream_walk_end(&w);
    if (e == OK && trim->by == STREAM_TRIM_MAXLEN && trim->refs == STREAM_REFS_ACKED && work_check(t, WORK_ROW, obj_count(o)) != OK)
        e = search_check(t, o, w.id);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ---- Anew, from what stays ---- */

struct rest {
    struct buf rows; /* name, value, name, value: packed */
    uint64_t bytes;  /* of entries */
};

/* The rows from `from` to the last; ERR_NOT_FOUND: there are too many for this. */
static enum err rest_read(struct txn *t, struct obj *o, const struct stream_name *from, uint64_t most, struct rest *r)
{
    struct txn_cursor c;
    enum err e;

    TRY(txn_ordered(t, o, stream_name_slice(from), false, &c));
    while ((e = txn_cursor_next(&c)) == OK && most > 0 && r->rows.size < ANEW_BYTES_MAX) {
        if (c.name.data[0] == STREAM_ROW_SPAN) /* the new stream begins without spans */
            continue;
        packed_write(&r->rows, c.name);
        packed_write(&r->rows, c.value);
        if (c.name.data[0] == STREAM_ROW_ENTRY)
            r->bytes += c.name.size + c.value.size;
        most--;
    }
    txn_cursor_close(&c);
    return e == ERR_NOT_FOUND ? OK : e == OK ? ERR_NOT_FOUND : e;
}

/* Where the last `count` entries begin; behind all entries if that is 0. */
static enum err rest_begin(struct txn *t, struct obj *o, uint64_t count, struct stream_id *first)
{
    struct stream_walk w;
    enum err e = OK;

    *first = stream_head_get(o).last;
    (void)stream_id_next(first);
    TRY(stream_walk_begin(t, o, (struct stream_id){0, 0}, STREAM_ID_MAX, true, &w));
    for (uint64_t i = 0; i < count && e == OK; i++)
        if ((e = stream_walk_next(&w)) == OK)
            *first = w.id;
    stream_walk_end(&w);
    return e;
}

static enum err build_anew(struct txn *t, struct obj *o, struct stream_head *head, uint64_t count, const struct rest *r)
{
    struct packed p = packed_begin(buf_slice(&r->rows));

    txn_reset_value(t, o, OBJ_STREAM);
    TRY(txn_make_big(t, o));
    obj_value_splice(o, o->value_size, 0, slice_of(head, sizeof *head));
    while (packed_next(&p)) {
        struct slice name = p.entry;

        if (!packed_next(&p))
            break;
        txn_element_put(t, o, name, p.entry);
    }
    obj_count_set(o, count);
    stream_weigh(o, r->bytes, 0);
    return OK;
}

/* The first `gone` entries go with all that there is; ERR_NOT_FOUND: too much stays, nothing was changed. */
static enum err remove_first_anew(struct txn *t, struct obj *o, uint64_t gone)
{
    struct stream_head head = stream_head_get(o);
    uint64_t stays = obj_count(o) - gone;
    struct stream_name from;
    struct rest r = {0};
    enum err e;

    if (gone < ANEW_LEAST || stays > gone / ANEW_TIMES || stays > atomic_load(&range_least) / ANEW_TIMES)
        return ERR_NOT_FOUND;
    TRY(rest_begin(t, o, stays, &head.first));
    from = stream_entry_name(head.first);
    e = rest_read(t, o, &from, gone / ANEW_TIMES, &r);
    if (e == OK)
        e = build_anew(t, o, &head, stays, &r);
    buf_free(&r.rows);
    return e;
}

/* ---- As one range ---- */

/* Walks over `count` entries from one end: their bytes, and the id of the innermost. */
static enum err measure_end(struct txn *t, struct obj *o, bool newest, uint64_t count, uint64_t *bytes, struct stream_id *id)
{
    struct stream_walk w;
    enum err e = OK;

    *bytes = 0;
    TRY(stream_walk_begin(t, o, (struct stream_id){0, 0}, STREAM_ID_MAX, newest, &w));
    for (uint64_t i = 0; i < count && (e = stream_walk_next(&w)) == OK; i++)
        *bytes += STREAM_ENTRY_NAME + w.run.size;
    *id = w.id;
    stream_walk_end(&w);
    return e == ERR_NOT_FOUND ? err_set(ERR_CORRUPT, "a stream has fewer entries than it counts") : e;
}

/* The first `gone` entries, by a walk over them or over the others. */
static enum err measure_walking(struct txn *t, struct obj *o, uint64_t gone, struct stream_prefix *p)
{
    uint64_t stays = obj_count(o) - gone;
    bool by_rest = stays < gone;

    TRY(measure_end(t, o, by_rest, by_rest ? stays : gone, &p->bytes, &p->end));
    if (stays == 0)
        p->end = stream_head_get(o).last;
    if (stays == 0 || !by_rest)
        (void)stream_id_next(&p->end);
    if (by_rest)
        p->bytes = obj_big_get(o).spare - p->bytes;
    p->entries = gone;
    return OK;
}

static enum err remove_first_range(struct txn *t, struct obj *o, uint64_t gone)
{
    struct stream_head head = stream_head_get(o);
    struct stream_name from = stream_entry_name(head.first), to;
    uint64_t stays = obj_count(o) - gone;
    struct stream_prefix p = {0};
    enum err e;

    TRY(work_charge_unbounded(t));
    TRY(txn_own_rows(t, o));
    e = stays > 0 ? stream_spans_measure(t, o, STREAM_ID_MAX, gone, &p) : ERR_NOT_FOUND;
    TRY(e == ERR_NOT_FOUND ? measure_walking(t, o, gone, &p) : e);
    if (p.entries != gone)
        return err_set(ERR_CORRUPT, "a stream has fewer entries than it counts");
    head.first = p.end;
    to = stays > 0 ? stream_entry_name(head.first) : (struct stream_name){.bytes = {STREAM_ROW_GROUP}, .size = 1};
    txn_ordered_drop(t, o, stream_name_slice(&from), stream_name_slice(&to));
    obj_count_set(o, stays);
    stream_weigh(o, 0, p.bytes);
    stream_head_set(t, o, &head);
    return OK;
}

/* ---- One by one ---- */

/* The first `count` entries go, piece by piece: a walk does not like changes. */
static enum err remove_first(struct txn *t, struct obj *o, uint64_t count)
{
    struct stream_id ids[TRIM_PIECE];
    enum err e = OK;

    while (count > 0 && e == OK) {
        struct stream_head head = stream_head_get(o);
        struct stream_walk w;
        uint64_t bytes = 0;
        size_t n = 0;

        TRY(stream_walk_begin(t, o, (struct stream_id){0, 0}, STREAM_ID_MAX, false, &w));
        while (n < TRIM_PIECE && n < count && (e = stream_walk_next(&w)) == OK) {
            ids[n++] = w.id;
            bytes += STREAM_ENTRY_NAME + w.run.size;
        }
        stream_walk_end(&w);
        if (n == 0)
            break;
        for (size_t i = 0; i < n; i++) {
            stream_entry_remove(t, o, ids[i], &head);
            head.first = ids[i];
            (void)stream_id_next(&head.first);
        }
        stream_weigh(o, 0, bytes);
        stream_head_set(t, o, &head);
        txn_write_early(t, o);
        count -= n;
    }
    return e == ERR_NOT_FOUND ? err_set(ERR_CORRUPT, "a stream has fewer entries than it counts") : e;
}

/* ---- With regard to groups ---- */

struct oldest { /* a piece of the entries, which no walk holds */
    struct stream_id ids[TRIM_PIECE];
    size_t bytes[TRIM_PIECE], count;
};

static enum err oldest_read(struct txn *t, struct obj *o, struct stream_id from, struct stream_id to, struct oldest *p)
{
    struct stream_walk w;
    enum err e = OK;

    p->count = 0;
    TRY(stream_walk_begin(t, o, from, to, false, &w));
    while (p->count < TRIM_PIECE && (e = stream_walk_next(&w)) == OK) {
        p->ids[p->count] = w.id;
        p->bytes[p->count++] = STREAM_ENTRY_NAME + w.run.size;
    }
    stream_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

static bool trimmed(const struct obj *o, const struct stream_trim *trim, uint64_t removed)
{
    return (trim->by == STREAM_TRIM_MAXLEN && obj_count(o) <= trim->length_max) || removed >= trim->limit;
}

static enum err remove_piece(struct txn *t, struct obj *o, const struct stream_trim *trim, struct stream_refs *refs,
                             const struct oldest *p, uint64_t *removed)
{
    for (size_t i = 0; i < p->count && !trimmed(o, trim, *removed); i++) {
        struct stream_head head;
        bool needed = false;

        if (trim->refs == STREAM_REFS_ACKED)
            TRY(stream_refs_needed(t, o, refs, p->ids[i], &needed));
        else
            TRY(stream_refs_remove(t, o, refs, p->ids[i]));
        if (needed)
            continue;
        TRY(stream_span_remove(t, o, p->ids[i], p->bytes[i]));
        head = stream_head_get(o);
        stream_entry_remove(t, o, p->ids[i], &head);
        if (trim->refs == STREAM_REFS_DELETE) { /* so has all before it */
            head.first = p->ids[i];
            (void)stream_id_next(&head.first);
        }
        stream_weigh(o, 0, p->bytes[i]);
        stream_head_set(t, o, &head);
        txn_write_early(t, o);
        ++*removed;
    }
    return OK;
}

static enum err trim_by_refs(struct txn *t, struct obj *o, const struct stream_trim *trim, uint64_t *removed)
{
    struct stream_id from = {0}, to = STREAM_ID_MAX;
    struct stream_refs refs;
    struct oldest piece;
    enum err e = stream_refs_begin(t, o, &refs);

    if (trim->by == STREAM_TRIM_MINID) {
        to = trim->id_min;
        if (!stream_id_previous(&to))
            goto end;
    }
    if (trim->refs == STREAM_REFS_ACKED && stream_id_compare(stream_refs_delivered(&refs), to) < 0)
        to = stream_refs_delivered(&refs);
    while (e == OK && !trimmed(o, trim, *removed)) {
        uint64_t removed_before = *removed;

        if ((e = oldest_read(t, o, from, to, &piece)) != OK || piece.count == 0)
            break;
        e = remove_piece(t, o, trim, &refs, &piece, removed);
        from = piece.ids[piece.count - 1];
        if (e == OK && *removed == removed_before)
            e = stream_refs_pass_pending(t, o, &refs, to, &from);
        if (!stream_id_next(&from))
            break;
    }
end:
    stream_refs_end(&refs);
    return e;
}

/* ---- The trim ---- */

static enum err remove_oldest(struct txn *t, struct obj *o, uint64_t n)
{
    enum err e = n > 0 ? remove_first_anew(t, o, n) : OK;

    if (e == ERR_NOT_FOUND)
        e = n >= atomic_load(&range_least) ? remove_first_range(t, o, n) : remove_first(t, o, n);
    if (e == OK && obj_count(o) == 0)
        stream_nodes_note(o, 0);
    return e == OK ? stream_spans_trimmed(t, o, n) : e;
}

/* The whole nodes among the first `most` entries go. */
static enum err trim_nodes(struct txn *t, struct obj *o, const struct stream_trim *trim, uint64_t most, uint64_t *removed)
{
    uint64_t first;

    if (!stream_nodes_within(o, &trim->node, most))
        return OK;
    TRY(stream_nodes_count(t, o, &trim->node, most, removed, &first));
    TRY(remove_oldest(t, o, *removed));
    if (*removed > 0 || first > 0)
        stream_nodes_note(o, first);
    return OK;
}

/* Of a trim that goes entry by entry and wants to remove n: Redis enters a node only if all its entries fit into the limit. */
static enum err limit_to_nodes(struct txn *t, struct obj *o, const struct stream_trim *trim, uint64_t n, uint64_t *limit)
{
    uint64_t first;

    *limit = trim->approximate && trim->limit > 0 ? trim->limit : UINT64_MAX;
    if (*limit == UINT64_MAX || (trim->node.entries != 0 && n + trim->node.entries <= *limit))
        return OK;
    return stream_nodes_count(t, o, &trim->node, trim->limit, limit, &first);
}

static enum err trim_entries(struct txn *t, struct obj *o, const struct stream_trim *trim, uint64_t *removed)
{
    uint64_t n = surplus(o, trim, 0), limit;

    *removed = 0;
    if (n > 0 && trim->by == STREAM_TRIM_MINID)
        TRY(count_below(t, o, trim->id_min, n, &n));
    if (n == 0)
        return OK;
    if (by_nodes(trim))
        return trim_nodes(t, o, trim, n, removed);
    TRY(limit_to_nodes(t, o, trim, n, &limit));
    if (trim->refs != STREAM_REFS_KEEP && stream_head_get(o).groups > 0) {
        struct stream_trim limited = *trim;

        limited.limit = limit;
        return trim_by_refs(t, o, &limited, removed);
    }
    *removed = n < limit ? n : limit;
    return remove_oldest(t, o, *removed);
}

enum err stream_trim(struct txn *t, struct obj *o, const struct stream_trim *trim, uint64_t *removed)
{
    uint64_t before = obj_count(o);
    enum err e = trim_entries(t, o, trim, removed);

    if (e != OK)
        *removed = before - obj_count(o);
    return e;
}
