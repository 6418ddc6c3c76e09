/*
 * rank_tree.c - applies a sorted list of changes to the rank counts of a sorted set, visiting each affected node once.
 *
 * An update of an entry yields the entries that replace it: none if it became empty, several if it was split. A run is split by reading
 * its rows from the store and merging them with the changes, which have not landed yet. Small neighbouring runs are joined. Nodes are not:
 * the tree is never higher than the largest size of the set needed.
 */
#include "engine/set/writer/rank_tree.h"

#include "base/log.h"
#include "engine/key/row.h"

#include <stdlib.h>

enum {
    RUN_TARGET = RANK_RUN_MAX / 2,
    NODE_TARGET = RANK_NODE_ENTRIES_MAX * 2 / 3,
    MEMBERS_KEPT = RANK_TREE_MEMBERS_MIN * 3 / 4, /* a smaller set loses its tree */
    MEMBERS_NONE = RANK_TREE_MEMBERS_MIN / 2,     /* a set with about so many surely has none */
    DIVIDED_MAX = RANK_TREE_MEMBERS_MIN * 2,      /* stored rows of one run that a change reads; longer runs are left to rank_tree_build */
    FIRST_FROM_BYTES_MAX = 64,
    SCORE_BYTES = 8,
};

/* ---- Lists of entries, of any length ---- */

struct item {
    uint64_t count, child;
    size_t at, size; /* of its position in the list's bytes */
};

struct list {
    struct buf items, bytes;
};

static size_t list_count(const struct list *l)
{
    return l->items.size / sizeof(struct item);
}

static struct item *list_item(const struct list *l, size_t i)
{
    return (struct item *)l->items.data + i;
}

static struct slice list_from(const struct list *l, const struct item *item)
{
    return item->size > 0 ? slice_of(l->bytes.data + item->at, item->size) : (struct slice){0};
}

static void list_add(struct list *l, struct rank_entry entry)
{
    buf_append(&l->items, &(struct item){entry.count, entry.child, l->bytes.size, entry.from.size}, sizeof(struct item));
    buf_append_slice(&l->bytes, entry.from);
}

static void list_add_run(struct list *l, uint64_t count, struct slice from)
{
    struct item *last = list_count(l) > 0 ? list_item(l, list_count(l) - 1) : NULL;

    if (last != NULL && last->count + count <= RUN_TARGET)
        last->count += count;
    else if (count > 0)
        list_add(l, (struct rank_entry){.count = count, .from = from});
}

static void list_free(struct list *l)
{
    buf_free(&l->items);
    buf_free(&l->bytes);
}

/* ---- Changes ---- */

struct changes {
    const struct rank_change *first, *end;
};

struct update {
    const struct rank_tree *tree;
    uint64_t next_node;
    uint64_t build_rows; /* so many rows of the last run are divided, however long it is */
    bool unfinished;     /* a run that is too long remains */
    struct list nodes;   /* to write: `child` is the number, the position is the encoded node, empty for a deletion */
    struct buf position, encoded;
};

static struct slice member_of(const struct rank_change *c)
{
    return element_name(rank_change_element(c));
}

/* Borrows until the next call. */
static struct slice position_of(struct update *u, const struct rank_change *c)
{
    uint64_t score = __builtin_bswap64(c->score);

    buf_clear(&u->position);
    buf_append(&u->position, &score, SCORE_BYTES);
    buf_append_slice(&u->position, member_of(c));
    return buf_slice(&u->position);
}

/* The first change at or after a position. */
static const struct rank_change *changes_find(struct update *u, struct changes in, struct slice position)
{
    while (in.first < in.end) {
        const struct rank_change *middle = in.first + (in.end - in.first) / 2;

        if (slice_compare(position_of(u, middle), position) < 0)
            in.first = middle + 1;
        else
            in.end = middle;
    }
    return in.first;
}

static int64_t changes_sum(struct changes in)
{
    int64_t sum = 0;

    for (; in.first < in.end; in.first++)
        sum += rank_change_goes(in.first) ? -1 : 1;
    return sum;
}

static enum err disagrees(void)
{
    return err_set(ERR_CORRUPT, "the rank counts of a sorted set disagree with its rows");
}

/* ---- Runs ---- */

/* The members that a run will have, in order. */
struct merge {
    struct cursor *rows; /* NULL if the run has none in the store */
    uint64_t rows_left;
    struct changes changes;
};

static void merge_pass_row(struct merge *m)
{
    if (--m->rows_left > 0)
        cursor_next(m->rows);
}

static enum err merge_next(struct update *u, struct merge *m, struct buf *position)
{
    buf_clear(position);
    for (;;) {
        const struct rank_change *c = m->changes.first < m->changes.end ? m->changes.first : NULL;
        int order = -1; /* of the stored row against the change */

        if (m->rows_left > 0 && !cursor_valid(m->rows))
            return cursor_end(m->rows) != OK ? cursor_end(m->rows) : disagrees();
        if (c != NULL)
            order = m->rows_left > 0 ? slice_compare(rank_position(cursor_key(m->rows)), position_of(u, c)) : 1;
        if (order < 0 ? m->rows_left == 0 : rank_change_goes(c) != (order == 0))
            return disagrees();
        if (order < 0) {
            buf_append_slice(position, rank_position(cursor_key(m->rows)));
            merge_pass_row(m);
            return OK;
        }
        m->changes.first++;
        if (order > 0) {
            buf_append_slice(position, position_of(u, c));
            return OK;
        }
        merge_pass_row(m);
    }
}

/* The shortest prefix of `position` that lies after `before`. */
static struct slice separator(struct slice before, struct slice position)
{
    size_t same = 0;

    while (same < before.size && same + 1 < position.size && before.data[same] == position.data[same])
        same++;
    return slice_of(position.data, same + 1);
}

static struct slice first_from(struct slice position)
{
    return slice_of(position.data, position.size < FIRST_FROM_BYTES_MAX ? position.size : FIRST_FROM_BYTES_MAX);
}

/* Makes runs of about RUN_TARGET of the `members` that the run will have. After `most` of them, the rest stays one run. */
static enum err divide(struct update *u, const struct rank_entry *run, struct changes in, uint64_t members, uint64_t most, struct list *out)
{
    struct merge m = {.rows_left = run->count, .changes = in};
    struct buf positions[2] = {{0}};
    uint64_t next = 0; /* the member that begins the next run */
    enum err e = run->count > 0 ? rank_tree_rows(u->tree, run->from, &m.rows) : OK;

    for (uint64_t i = 0; next < members && e == OK && (e = merge_next(u, &m, &positions[i % 2])) == OK; i++) {
        struct slice position = buf_slice(&positions[i % 2]), from = first_from(position);
        uint64_t count = members - i < 2 * (uint64_t)RUN_TARGET || i >= most ? members - i : RUN_TARGET;

        if (i < next)
            continue;
        if (i > 0)
            from = separator(buf_slice(&positions[(i + 1) % 2]), position);
        else if (slice_compare(from, run->from) < 0 && slice_compare(run->from, position) <= 0)
            from = run->from;
        list_add(out, (struct rank_entry){.count = count, .from = from});
        u->unfinished |= count > RANK_RUN_MAX;
        next += count;
    }
    cursor_close(m.rows);
    buf_free(&positions[0]);
    buf_free(&positions[1]);
    return e;
}

static enum err update_run(struct update *u, const struct rank_entry *run, struct changes in, struct list *out)
{
    int64_t members = (int64_t)run->count + changes_sum(in);
    struct slice from = run->from;

    if (members < 0)
        return disagrees();
    if (members > RANK_RUN_MAX && (run->count <= DIVIDED_MAX || u->build_rows > 0))
        return divide(u, run, in, (uint64_t)members, u->build_rows > 0 ? u->build_rows : UINT64_MAX, out);
    if (in.first < in.end && slice_compare(position_of(u, in.first), from) < 0) /* only in the first run of the set */
        from = first_from(position_of(u, in.first));
    list_add_run(out, (uint64_t)members, from);
    return OK;
}

/* ---- Nodes ---- */

/* Writes entries of a list as one node, and returns the entry for it, which borrows from the list. */
static struct rank_entry write_node(struct update *u, uint64_t number, unsigned level, const struct list *l, size_t first, size_t count)
{
    struct rank_node node = {.level = level, .next_node = number == 0 ? u->next_node : 0, .count = count};

    for (size_t i = 0; i < count; i++) {
        const struct item *item = list_item(l, first + i);

        node.entries[i] = (struct rank_entry){item->count, item->child, list_from(l, item)};
    }
    buf_clear(&u->encoded);
    rank_node_encode(&u->encoded, &node);
    list_add(&u->nodes, (struct rank_entry){.child = number, .from = buf_slice(&u->encoded)});
    return (struct rank_entry){rank_node_members(&node), number, node.entries[0].from};
}

static void delete_node(struct update *u, uint64_t number)
{
    list_add(&u->nodes, (struct rank_entry){.child = number});
}

/* Writes a list as the node `number` and as many new ones as it needs, and adds their entries to `out`. */
static void write_nodes(struct update *u, uint64_t number, unsigned level, const struct list *l, struct list *out)
{
    size_t count = list_count(l), nodes = count <= RANK_NODE_ENTRIES_MAX ? 1 : (count + NODE_TARGET - 1) / NODE_TARGET;

    if (count == 0)
        delete_node(u, number);
    for (size_t i = 0, first = 0; first < count; i++) {
        size_t end = count * (i + 1) / nodes;

        list_add(out, write_node(u, i == 0 ? number : u->next_node++, level, l, first, end - first));
        first = end;
    }
}

static enum err update_entries(struct update *u, const struct rank_node *node, struct changes in, struct list *out);

/* NOLINTNEXTLINE(misc-no-recursion): each call is one level lower */
static enum err update_child(struct update *u, const struct rank_entry *entry, unsigned level, struct changes in, struct list *out)
{
    struct store_value pin = {0};
    struct list entries = {0};
    struct rank_node node;
    enum err e = rank_tree_node(u->tree, entry->child, &pin, &node);

    if (e == ERR_NOT_FOUND || (e == OK && (node.level != level || rank_node_members(&node) != entry->count)))
        e = disagrees();
    if (e == OK)
        e = update_entries(u, &node, in, &entries);
    if (e == OK)
        write_nodes(u, entry->child, level, &entries, out);
    list_free(&entries);
    store_value_free(&pin);
    return e;
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static enum err update_entries(struct update *u, const struct rank_node *node, struct changes in, struct list *out)
{
    for (size_t i = 0; i < node->count; i++) {
        const struct rank_entry *entry = &node->entries[i];
        bool last = i + 1 == node->count;
        struct changes own = {in.first, last ? in.end : changes_find(u, in, entry[1].from)};

        in.first = own.end;
        if (own.first != own.end || (last && u->build_rows > 0))
            TRY(node->level == 0 ? update_run(u, entry, own, out) : update_child(u, entry, node->level - 1, own, out));
        else if (node->level == 0)
            list_add_run(out, entry->count, entry->from);
        else
            list_add(out, *entry);
    }
    return OK;
}

static enum err update_root(struct update *u, const struct rank_node *root, struct changes in)
{
    struct list entries = {0};
    unsigned level = root->level;
    enum err e;

    u->next_node = root->next_node;
    e = update_entries(u, root, in, &entries);
    for (; e == OK && list_count(&entries) > RANK_NODE_ENTRIES_MAX; level++) {
        struct list above = {0};

        write_nodes(u, u->next_node++, level, &entries, &above);
        list_free(&entries);
        entries = above;
    }
    if (e == OK)
        (void)write_node(u, 0, level, &entries, 0, list_count(&entries));
    list_free(&entries);
    return e;
}

/* ---- Rows ---- */

static int by_child(const void *a, const void *b)
{
    const struct item *x = a, *y = b;

    return (x->child > y->child) - (x->child < y->child);
}

static void put_sized(struct buf *rows, struct slice bytes)
{
    buf_append(rows, &bytes.size, sizeof bytes.size);
    buf_append_slice(rows, bytes);
}

static struct slice take_sized(struct slice *rows)
{
    struct slice bytes = {.data = rows->data + sizeof bytes.size};

    memcpy(&bytes.size, rows->data, sizeof bytes.size);
    *rows = slice_of(bytes.data + bytes.size, rows->size - sizeof bytes.size - bytes.size);
    return bytes;
}

/* Frees the update. Its nodes become rows unless `rows` is NULL. */
static void update_end(struct update *u, struct buf *rows)
{
    if (list_count(&u->nodes) > 1)
        qsort(u->nodes.items.data, list_count(&u->nodes), sizeof(struct item), by_child);
    for (size_t i = 0; rows != NULL && i < list_count(&u->nodes); i++) {
        row_ranks(&u->encoded, u->tree->slot, u->tree->id, list_item(&u->nodes, i)->child);
        put_sized(rows, buf_slice(&u->encoded));
        put_sized(rows, list_from(&u->nodes, list_item(&u->nodes, i)));
    }
    list_free(&u->nodes);
    buf_free(&u->position);
    buf_free(&u->encoded);
}

bool rank_rows_next(struct slice *rows, struct slice *key, struct slice *value)
{
    if (rows->size == 0)
        return false;
    *key = take_sized(rows);
    *value = take_sized(rows);
    return true;
}

void rank_rows_batch(struct slice rows, struct family *family, struct batch *batch)
{
    for (struct slice key, value; rank_rows_next(&rows, &key, &value);)
        if (value.size == 0)
            batch_delete(batch, family, key);
        else
            batch_put(batch, family, key, value);
}

/* ---- Whole trees ---- */

static void root_of_one_run(struct rank_node *root, uint64_t members)
{
    *root = (struct rank_node){.next_node = 1, .count = 1, .entries = {{.count = members}}};
}

/* The root for a set that has no tree yet. ERR_NOT_FOUND: it has too many rows to read them now. */
static enum err root_new(const struct rank_tree *tree, struct rank_node *root)
{
    struct cursor *c = NULL;
    uint64_t rows = 0;
    enum err e;

    TRY(rank_tree_rows(tree, (struct slice){0}, &c));
    for (; cursor_valid(c) && rows < DIVIDED_MAX; cursor_next(c))
        rows++;
    e = cursor_valid(c) ? ERR_NOT_FOUND : cursor_end(c);
    cursor_close(c);
    root_of_one_run(root, rows);
    return e == OK ? store_format_raise(tree->store, STORE_FORMAT_COUNTED) : e;
}

void rank_tree_change(const struct rank_tree *tree, const struct rank_change *changes, size_t count, uint64_t members, struct buf *rows)
{
    const struct changes all = {changes, changes + count};
    int64_t more = changes_sum(all), stored = (int64_t)members - more;
    struct update u = {.tree = tree};
    struct store_value pin = {0};
    struct rank_node root;
    enum err e = ERR_NOT_FOUND;

    if (count > 0 && stored > MEMBERS_NONE)
        e = rank_tree_node(tree, 0, &pin, &root);
    if (count > 0 && e == ERR_NOT_FOUND && members > RANK_TREE_MEMBERS_MIN && stored < DIVIDED_MAX)
        e = root_new(tree, &root);
    if (e == OK && (int64_t)rank_node_members(&root) + more < MEMBERS_KEPT) {
        delete_node(&u, 0); /* the other nodes are overwritten by the next tree, or go with the key */
    } else if (e != ERR_NOT_FOUND && (e != OK || update_root(&u, &root, all) != OK)) {
        log_event(LOG_WARNING, "rank_counts_dropped slot=%u error=\"%s\"", tree->slot, err_text());
        list_free(&u.nodes);
        if (store_format(tree->store) >= STORE_FORMAT_COUNTED)
            delete_node(&u, 0);
    }
    store_value_free(&pin);
    update_end(&u, rows);
}

static int by_position(const void *a, const void *b)
{
    const struct rank_change *x = a, *y = b;

    return x->score != y->score ? (x->score > y->score) - (x->score < y->score) : slice_compare(member_of(x), member_of(y));
}

void rank_tree_follow(const struct rank_tree *tree, const struct elements *e, uint64_t members, struct buf *rows)
{
    struct buf list = {0};
    size_t count;

    if (members + e->change_count < MEMBERS_NONE)
        return;
    for (size_t i = 0; i < e->change_count; i++)
        for (enum element_row which = ELEMENT_OLD_SCORE; which <= ELEMENT_SCORE; which++) {
            struct rank_change c;
            double score;

            if (!element_score(e->changes[i], which, &score))
                continue;
            c = rank_change_of(row_sortable(score), e->changes[i], which == ELEMENT_OLD_SCORE);
            buf_append(&list, &c, sizeof c);
        }
    count = list.size / sizeof(struct rank_change);
    if (count > 0) {
        qsort(list.data, count, sizeof(struct rank_change), by_position);
        rank_tree_change(tree, (const struct rank_change *)list.data, count, members, rows);
    }
    buf_free(&list);
}

enum err rank_tree_build(const struct rank_tree *tree, uint64_t members, uint64_t most, struct buf *rows, bool *done)
{
    static const struct rank_change none;
    struct update u = {.tree = tree, .build_rows = most};
    struct store_value pin = {0};
    struct rank_node root;
    enum err e = rank_tree_node(tree, 0, &pin, &root);

    if (e == ERR_NOT_FOUND || (e == OK && rank_node_members(&root) != members)) {
        root_of_one_run(&root, members);
        e = store_format_raise(tree->store, STORE_FORMAT_COUNTED);
    }
    if (e == OK)
        e = update_root(&u, &root, (struct changes){&none, &none});
    *done = !u.unfinished;
    store_value_free(&pin);
    update_end(&u, e == OK ? rows : NULL);
    return e;
}
