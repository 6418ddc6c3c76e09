/*
 * ranks.c - ranks and members by rank of sorted sets, from memory or from the counts on disk (rank_tree.h); walks by score in memory.
 *
 * The order in memory is made when it is first asked for, in O(n log n), and kept up with every change from then on, until its memory is
 * needed. It needs all members in memory, which a set that has grown up there has. Another set is fetched if it is small: at once if there
 * is room, and otherwise, at the cost of other objects, when its queries on disk have taken as long as fetching does. Reads at its ends
 * are cheap without that (windows.c), so only the second rule applies to them.
 */
#include "engine/set/txn/rows/rows_priv.h"

#include "base/check.h"
#include "engine/set/slot/rank_queue.h"
#include "engine/set/txn/work_budget.h"
#include "engine/set/writer/rank_tree.h"
#include "engine/set/writer/transfer.h"

enum {
    FETCH_MAX = 32768,  /* elements that are kept because somebody has read all of them */
    RANKED_MAX = 1 << 18, /* members that are fetched because they are often read in order */
    NEAR_END = 32,      /* such a rank is reached sooner by a walk */
    MEMBER_BYTES = 128, /* about, in memory */
};

static struct rank_tree rank_tree_of(struct txn *t, const struct obj *o)
{
    return (struct rank_tree){t->set->store, family_of(t, o), o->slot, obj_big_get(o).id, STORE_DISK};
}

/* evicts: other objects may have to leave memory for it. */
static bool fits(struct txn *t, uint64_t more, bool evicts)
{
    int64_t budget = (int64_t)atomic_load_explicit(&cache_of(t->set)->budget_bytes, memory_order_relaxed);

    return (int64_t)more < budget / 8 &&
           (evicts || atomic_load_explicit(&cache_of(t->set)->bytes, memory_order_relaxed) + (int64_t)more < budget);
}

static uint64_t count_live(const struct elements *e)
{
    uint64_t count = 0;

    for (const struct segment *s = e->segments; s < e->segments + e->segment_count; s++)
        for (uint32_t i = 0; i < s->capacity; i++)
            count += s->cells[i] != 0 && !element_of_cell(s->cells[i])->tomb;
    return count;
}

/* All members into memory. ERR_NOT_FOUND: they are too long for that, or other transactions have taken the room. */
static enum err fetch(struct txn *t, struct obj *o)
{
    struct txn_cursor c;
    uint64_t n;
    enum err e;

    if (obj_elements(o)->too_long)
        return ERR_NOT_FOUND;
    if (obj_elements(o)->change_count + obj_elements(o)->flying_count > obj_count(o)) /* most rows may be deleted, and should go soon */
        TRY(rows_down(t, o));
    TRY(store_elements(t, o, &c));
    while ((e = txn_cursor_next(&c)) == OK && fits(t, obj_elements(o)->bytes, true) && !bounds_is_crowded(t)) {
        if (elements_find(obj_elements(o), c.hash, c.name) == NULL)
            (void)elements_remember(obj_elements(o), c.hash, c.name, c.value);
        obj_charge(&t->account, o);
    }
    txn_cursor_close(&c);
    obj_charge(&t->account, o);
    obj_elements(o)->too_long = e == OK && !fits(t, obj_elements(o)->bytes, true);
    if (e == OK) /* further queries have to pay for the next attempt */
        obj_elements(o)->rank_cost = 0;
    if (e != ERR_NOT_FOUND)
        return e == OK ? ERR_NOT_FOUND : e;
    if ((n = count_live(obj_elements(o))) != obj_count(o))
        return err_set(ERR_CORRUPT, "a collection has %llu rows, not %llu", (unsigned long long)n,
                       (unsigned long long)obj_count(o));
    obj_elements(o)->complete = true;
    return OK;
}

enum err elements_fetch(struct txn *t, struct obj *o)
{
    enum obj_rows rows = obj_rows(o->type);

    if (o->form != OBJ_BIG || (rows != OBJ_ROWS_NAMED && rows != OBJ_ROWS_SCORED) || obj_count(o) > FETCH_MAX ||
        !fits(t, obj_count(o) * MEMBER_BYTES, obj_count(o) <= OBJ_PACKED_ENTRIES_MAX))
        return ERR_NOT_FOUND;
    if (obj_elements(o) == NULL)
        obj_elements_set(o, elements_new(o->type, false));
    return fetch(t, o);
}

void order_note_read(struct obj *o, uint64_t rows)
{
    if (o->type == OBJ_ZSET)
        elements_of(o)->rank_cost += rows;
}

static bool is_read_often(const struct obj *o)
{
    return obj_elements(o) != NULL && obj_elements(o)->rank_cost >= obj_count(o);
}

static bool order_pays(struct txn *t, const struct obj *o, const struct elements *e)
{
    bool often = is_read_often(o);

    if (e->complete)
        return fits(t, obj_count(o) * sizeof(struct order_entry) * 2, often);
    return !e->too_long && obj_count(o) <= (often ? RANKED_MAX : FETCH_MAX) && fits(t, obj_count(o) * MEMBER_BYTES, often);
}

static enum err order_of(struct txn *t, struct obj *o, bool may_fetch, struct order **out)
{
    struct elements *e = obj_elements(o);

    if (obj_rows(o->type) != OBJ_ROWS_SCORED || obj_is_sparse(o) || (e == NULL && !may_fetch))
        return ERR_NOT_FOUND;
    if (e == NULL)
        obj_elements_set(o, e = elements_new(o->type, false));
    if (e->order == NULL) {
        if (!e->complete && !may_fetch)
            return ERR_NOT_FOUND;
        if (!order_pays(t, o, e))
            return ERR_NOT_FOUND;
        TRY(work_charge(t, WORK_ROW, obj_count(o)));
        if (!e->complete)
            TRY(fetch(t, o));
        e->rank_cost = 0;
        (void)elements_order(e);
        obj_charge(&t->account, o);
    }
    *out = elements_order(e);
    if ((*out)->count != obj_count(o))
        return err_set(ERR_CORRUPT, "a sorted set has %llu members in order, not %llu",
                       (unsigned long long)(*out)->count, (unsigned long long)obj_count(o));
    return OK;
}

static void begin(struct txn *t, const struct order *order, struct order_place place, bool reverse, struct txn_cursor *c)
{
    *c = (struct txn_cursor){.txn = t, .reverse = reverse, .order = order, .place = place, .version = order->version};
    order_prefetch(order, place, reverse);
}

enum err order_walk(struct txn *t, struct obj *o, double score, struct slice member, bool reverse, struct txn_cursor *c)
{
    struct order *order = NULL;
    struct order_place place, over;

    TRY(order_of(t, o, is_read_often(o), &order));
    place = over = order_find(order, score, member);
    if (reverse && member.size != SIZE_MAX) { /* backwards from the member itself, if it is there */
        const struct order_entry *entry = order_next(order, &over, false);

        if (entry != NULL && entry->score == score && slice_equal(element_name(entry->element), member))
            place = over;
    }
    begin(t, order, place, reverse, c);
    return OK;
}

/* ---- Ranks ---- */

/* Brings the counts on disk up to date. ERR_NOT_FOUND: the set is too small to have any. */
static enum err tree_ready(struct txn *t, struct obj *o, struct rank_tree *tree)
{
    if (o->type != OBJ_ZSET || obj_count(o) <= RANK_TREE_MEMBERS_MIN)
        return ERR_NOT_FOUND;
    TRY(rows_down(t, o));
    *tree = rank_tree_of(t, o);
    tree->tier = tier_of(t);
    return OK;
}

/* Notes what a query on disk has cost, and has the counts built if it found none. Returns e. */
static enum err tree_asked(struct txn *t, struct obj *o, enum err e)
{
    if (e == OK || e == ERR_NOT_FOUND)
        elements_of(o)->rank_cost += ORDER_QUERY_ROWS;
    if (e == ERR_NOT_FOUND && o->type == OBJ_ZSET && obj_count(o) > RANK_TREE_MEMBERS_MIN)
        rank_queue_add(t->set->rank_queue, o);
    return e;
}

static enum err tree_scores_at(struct txn *t, struct obj *o, uint64_t rank, bool reverse, struct txn_cursor *c)
{
    struct cursor *rows = NULL;
    struct rank_tree tree;

    TRY(tree_ready(t, o, &tree));
    TRY(rank_tree_select(&tree, obj_count(o), rank, &rows));
    *c = (struct txn_cursor){.txn = t, .iterator = rows, .kind = WALK_SCORES, .reverse = reverse};
    return OK;
}

enum err txn_scores_at(struct txn *t, struct obj *o, uint64_t rank, bool reverse, struct txn_cursor *c)
{
    bool is_near_end = rank < NEAR_END || obj_count(o) - rank <= NEAR_END;
    struct order *order = NULL;
    enum err e = order_of(t, o, !is_near_end || is_read_often(o), &order);

    check(rank < obj_count(o));
    if (e == OK)
        begin(t, order, order_at(order, rank + reverse), reverse, c);
    if (e == ERR_NOT_FOUND)
        e = windows_walk_at(t, o, rank, reverse, c);
    return e == ERR_NOT_FOUND && !is_near_end ? tree_asked(t, o, tree_scores_at(t, o, rank, reverse, c)) : e;
}

static enum err tree_score_rank(struct txn *t, struct obj *o, double score, struct slice member, uint64_t *below)
{
    bool last = member.size == SIZE_MAX;
    uint64_t sortable = __builtin_bswap64(row_sortable(score) + last); /* after every member of a score: before the next score */
    uint64_t deleted_before = store_deleted_passed();
    struct rank_tree tree;

    TRY(tree_ready(t, o, &tree));
    buf_clear(&t->row);
    buf_append(&t->row, &sortable, sizeof sortable);
    if (!last)
        buf_append_slice(&t->row, member);
    TRY(rank_tree_below(&tree, obj_count(o), buf_slice(&t->row), below));
    return windows_note_rank(t, o, score, member, (struct found_rank){*below, store_deleted_passed() - deleted_before});
}

enum err txn_score_rank(struct txn *t, struct obj *o, double score, struct slice member, uint64_t *below)
{
    struct order *order = NULL;
    enum err e = order_of(t, o, true, &order);

    if (e == OK)
        *below = order_rank(order, order_find(order, score, member));
    if (e == ERR_NOT_FOUND)
        e = windows_rank(o, score, member, below);
    return e == ERR_NOT_FOUND ? tree_asked(t, o, tree_score_rank(t, o, score, member, below)) : e;
}

enum err order_walk_next(struct txn_cursor *c)
{
    const struct order_entry *entry;

    if (c->version != c->order->version)
        return err_set(ERR_CORRUPT, "a sorted set was changed under a walk");
    if (c->place.at % ORDER_AHEAD == 0)
        order_prefetch(c->order, c->place, c->reverse);
    entry = order_next(c->order, &c->place, c->reverse);
    if (entry == NULL)
        return ERR_NOT_FOUND;
    c->name = element_name(entry->element);
    c->score = entry->score;
    return OK;
}

enum err txn_build_ranks(struct txn *t, struct slice key, uint64_t most, bool *done)
{
    struct obj *o = NULL;
    struct buf rows = {0};
    struct rank_tree tree;
    enum err e;

    TRY(txn_peek(t, key, &o));
    if (o->type != OBJ_ZSET || o->form != OBJ_BIG || obj_count(o) <= RANK_TREE_MEMBERS_MIN)
        return ERR_NOT_FOUND;
    if (transfer_of(t->set, o) != NULL) /* its rows must not change now; the next query asks again */
        return ERR_NOT_FOUND;
    TRY(rows_down(t, o));
    tree = rank_tree_of(t, o);
    e = rank_tree_build(&tree, obj_count(o), most, &rows, done);
    rank_rows_batch(buf_slice(&rows), tree.family, t->batch);
    if (e == OK)
        e = store_write(tree.store, t->batch);
    batch_reset_small(t->batch);
    buf_free(&rows);
    return e;
}
