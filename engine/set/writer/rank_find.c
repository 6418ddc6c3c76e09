/*
 * rank_find.c - reads the rank counts of a sorted set: one way down the tree, then a walk inside one run.
 */
#include "engine/set/writer/rank_tree.h"

#include "engine/key/row.h"

enum err rank_tree_node(const struct rank_tree *tree, uint64_t number, struct store_value *pin, struct rank_node *out)
{
    struct buf key = {0};
    enum err e;

    row_ranks(&key, tree->slot, tree->id, number);
    e = store_get(tree->store, tree->family, tree->tier, buf_slice(&key), pin);
    buf_free(&key);
    return e == OK ? rank_node_decode(pin->bytes, out) : e;
}

enum err rank_tree_rows(const struct rank_tree *tree, struct slice from, struct cursor **out)
{
    struct buf key = {0};
    enum err e;

    row_id_start(&key, tree->slot, ROW_SCORE, tree->id);
    e = cursor_open_prefix(tree->store, tree->family, tree->tier, buf_slice(&key), out);
    buf_append_slice(&key, from);
    if (e == OK)
        cursor_seek(*out, buf_slice(&key));
    buf_free(&key);
    return e;
}

/* The way down, to a position or else to a rank. */
struct descent {
    const struct slice *position;
    uint64_t rank;
    uint64_t before;      /* members left of the way */
    uint64_t members;     /* below the entry that was taken last */
    struct cursor *rows;  /* at the end: on the first row of the run */
};

static const struct rank_entry *choose(struct descent *d, const struct rank_node *node)
{
    const struct rank_entry *entry = node->entries, *last = entry + node->count - 1;

    for (; entry < last; entry++) {
        if (d->position != NULL ? slice_compare(*d->position, entry[1].from) < 0 : d->rank < d->before + entry->count)
            break;
        d->before += entry->count;
    }
    d->members = entry->count;
    return entry;
}

/* A node that disagrees with the count above it is as good as none. A wrong root is replaced by the next build. */
static enum err descend(const struct rank_tree *tree, struct descent *d)
{
    uint64_t number = 0;
    enum err e = OK;

    for (unsigned depth = 0; e == OK && d->rows == NULL; depth++) {
        struct store_value pin = {0};
        struct rank_node node;

        e = rank_tree_node(tree, number, &pin, &node);
        if (e == OK && (depth == RANK_LEVELS_MAX || rank_node_members(&node) != d->members))
            e = ERR_NOT_FOUND;
        if (e == OK) {
            const struct rank_entry *entry = choose(d, &node);

            number = entry->child;
            if (node.level == 0)
                e = entry->count > RANK_RUN_MAX ? ERR_NOT_FOUND : rank_tree_rows(tree, entry->from, &d->rows);
        }
        store_value_free(&pin);
    }
    return e;
}

/* The walk must stand on a row, because the tree has counted it. */
static enum err on_a_row(const struct cursor *c)
{
    if (cursor_valid(c))
        return OK;
    TRY(cursor_end(c));
    return err_set(ERR_CORRUPT, "a sorted set has fewer rows than its rank counts say");
}

enum err rank_tree_below(const struct rank_tree *tree, uint64_t members, struct slice position, uint64_t *below)
{
    struct descent d = {.position = &position, .members = members};
    uint64_t passed = 0;
    enum err e;

    TRY(descend(tree, &d));
    while ((e = on_a_row(d.rows)) == OK && slice_compare(rank_position(cursor_key(d.rows)), position) < 0 && ++passed < d.members)
        cursor_next(d.rows);
    cursor_close(d.rows);
    if (e == OK)
        *below = d.before + passed;
    return e;
}

enum err rank_tree_select(const struct rank_tree *tree, uint64_t members, uint64_t rank, struct cursor **out)
{
    struct descent d = {.rank = rank, .members = members};
    enum err e;

    TRY(descend(tree, &d));
    while ((e = on_a_row(d.rows)) == OK && d.before++ < rank)
        cursor_next(d.rows);
    if (e == OK)
        *out = d.rows;
    else
        cursor_close(d.rows);
    return e;
}
