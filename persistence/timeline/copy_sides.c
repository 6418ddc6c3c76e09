/*
 * copy_sides.c - a backup proves that its shards belong together. Otherwise a shard joins the peers that began nearest to it in time,
 * unless they have a copy of that shard already.
 */
#include "persistence/timeline/copy_sides.h"

#include "base/alloc.h"
#include "persistence/timeline/copies.h"
#include "persistence/timeline/peers.h"

#include <stdlib.h>

/* ---- The shards of one copy ---- */

/* The copy of one shard: its first history and that one's successors. */
struct line {
    const struct catalog_history *first;
    size_t root;
    size_t side; /* the index of one line of its cluster */
    msec_t seen_ms;
    bool is_backed_up; /* with other shards */
};

struct merging {
    struct catalog *c;
    struct line *lines;
    size_t count;
    size_t *line_of;   /* by history; CATALOG_NONE: it is no copy */
    bool *has_root;    /* by history; both of these are scratch space of nearest_peer */
    bool *shares_root; /* by side */
};

static void lines_find(struct merging *m, const size_t *order, size_t count)
{
    const struct catalog *c = m->c;

    for (size_t i = 0; i < c->history_count; i++)
        m->line_of[i] = CATALOG_NONE;
    for (size_t i = 0; i < count; i++) {
        const struct catalog_history *first = &c->histories[order[i]];
        struct line *line = &m->lines[m->count];

        if (first->original == CATALOG_NONE || m->line_of[order[i]] != CATALOG_NONE)
            continue;
        *line = (struct line){.first = first, .root = catalog_root_since_reset(c, order[i]), .side = m->count};
        for (size_t k = 0; k < c->history_count; k++) {
            if (c->histories[k].side != first->side)
                continue;
            m->line_of[k] = m->count;
            if (c->histories[k].seen_ms > line->seen_ms)
                line->seen_ms = c->histories[k].seen_ms;
        }
        m->count++;
    }
}

static void merge(struct merging *m, size_t one, size_t other)
{
    const size_t from = m->lines[other].side, to = m->lines[one].side;

    for (size_t i = 0; i < m->count && from != to; i++)
        if (m->lines[i].side == from)
            m->lines[i].side = to;
}

static void merge_by_backup(struct merging *m, const struct catalog_backup *b)
{
    size_t first = CATALOG_NONE;

    for (size_t node = 0; b->damage == NULL && node < b->manifest.count; node++) {
        const size_t line = m->line_of[b->histories[node]];

        if (line != CATALOG_NONE && first == CATALOG_NONE) {
            first = line;
        } else if (line != CATALOG_NONE) {
            merge(m, first, line);
            m->lines[first].is_backed_up = m->lines[line].is_backed_up = true;
        }
    }
}

static msec_t distance_of(const struct line *a, const struct line *b)
{
    return llabs(a->first->started_ms - b->first->started_ms);
}

static bool have_begun_together(const struct line *a, const struct line *b)
{
    return distance_of(a, b) < copies_patience_ms(a->first);
}

static bool have_run_together(const struct line *a, const struct line *b)
{
    return a->first->started_ms <= b->seen_ms + copies_patience_ms(b->first) &&
           b->first->started_ms <= a->seen_ms + copies_patience_ms(a->first);
}

static bool are_peers(const struct line *a, const struct line *b)
{
    const struct catalog_run *of_a = a->first->last_run, *of_b = b->first->last_run;

    return of_a != NULL && of_b != NULL && (peers_knew(of_a, of_b->notes.node) || peers_knew(of_b, of_a->notes.node));
}

typedef bool closeness(const struct line *a, const struct line *b);

static size_t nearest_peer(struct merging *m, const struct line *own, closeness *is_close)
{
    const struct line *end = m->lines + m->count, *nearest = NULL;

    memset(m->has_root, 0, m->c->history_count * sizeof *m->has_root);
    memset(m->shares_root, 0, m->count * sizeof *m->shares_root);
    for (const struct line *l = m->lines; l < end; l++)
        m->has_root[l->root] |= l->side == own->side;
    for (const struct line *l = m->lines; l < end; l++)
        m->shares_root[l->side] |= m->has_root[l->root];
    for (const struct line *l = m->lines; l < end; l++)
        if (!m->shares_root[l->side] && is_close(own, l) && (nearest == NULL || distance_of(own, l) < distance_of(own, nearest)) &&
            are_peers(own, l))
            nearest = l;
    return nearest != NULL ? (size_t)(nearest - m->lines) : CATALOG_NONE;
}

static void merge_peers(struct merging *m, closeness *is_close)
{
    for (size_t i = 0; i < m->count; i++)
        for (size_t peer; (peer = nearest_peer(m, &m->lines[i], is_close)) != CATALOG_NONE;)
            merge(m, i, peer);
}

static bool has_other_shards(const struct merging *m, const struct line *own)
{
    for (const struct line *l = m->lines; l < m->lines + m->count; l++)
        if (l->side == own->side && l->root != own->root)
            return true;
    return false;
}

/* Two copies of a shard that began together could be exchanged, until a backup shows where one of them belongs. */
static bool is_guessed(const struct merging *m, const struct line *own)
{
    for (const struct line *l = m->lines; l < m->lines + m->count && !own->is_backed_up; l++)
        if (l->root == own->root && l->side != own->side && !l->is_backed_up && have_begun_together(own, l) && have_run_together(own, l) &&
            has_other_shards(m, own))
            return true;
    return false;
}

static void lines_apply(const struct merging *m)
{
    size_t *sides = xcalloc(m->count + 1, sizeof *sides);
    bool *guessed = xcalloc(m->count + 1, sizeof *guessed);

    for (size_t i = 0; i < m->count; i++) {
        sides[i] = m->lines[m->lines[i].side].first->side;
        guessed[i] = is_guessed(m, &m->lines[i]);
    }
    for (size_t i = 0; i < m->c->history_count; i++)
        if (m->line_of[i] != CATALOG_NONE) {
            m->c->histories[i].side = sides[m->line_of[i]];
            m->c->histories[i].is_ambiguous |= guessed[m->line_of[i]];
        }
    free(sides);
    free(guessed);
}

void copy_sides_merge(struct catalog *c, const size_t *order, size_t count)
{
    struct merging m = {.c = c};

    m.lines = xcalloc(count + 1, sizeof *m.lines);
    m.line_of = xcalloc(c->history_count + 1, sizeof *m.line_of);
    m.has_root = xcalloc(c->history_count + 1, sizeof *m.has_root);
    m.shares_root = xcalloc(count + 1, sizeof *m.shares_root);
    lines_find(&m, order, count);
    for (size_t i = 0; i < c->backup_count; i++)
        merge_by_backup(&m, &c->backups[i]);
    merge_peers(&m, have_begun_together); /* first, or a copy that lacks a shard would take that of a later copy */
    merge_peers(&m, have_run_together);
    lines_apply(&m);
    free(m.lines);
    free(m.line_of);
    free(m.has_root);
    free(m.shares_root);
}

/* ---- Copy or original ---- */

enum role { ROLE_COPY, ROLE_ORIGINAL, ROLE_UNKNOWN };

/* The `original` of a shard that has merely followed its peers to their side is of another shard. */
static bool has_own_original(const struct catalog *c, size_t history)
{
    const size_t original = c->histories[history].original;

    return original != CATALOG_NONE && catalog_root(c, history) == catalog_root(c, original);
}

static enum role role_of(const struct catalog *c, size_t side)
{
    bool leads = false, lags = false, is_compared = false;

    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *h = &c->histories[i];
        int order;

        if (h->side != side || !has_own_original(c, i))
            continue;
        if (catalog_first_move(c, h->original, i) == CATALOG_NONE)
            return ROLE_COPY;
        order = catalog_compare_forks(c, i, h->original);
        leads |= order > 0 && !h->is_ambiguous;
        lags |= order < 0 && !h->is_ambiguous;
        is_compared = true;
    }
    if (!is_compared || (lags && !leads))
        return ROLE_COPY;
    return leads && !lags ? ROLE_ORIGINAL : ROLE_UNKNOWN;
}

bool copy_sides_is_undecided(const struct catalog *c, size_t side)
{
    return side != 0 && role_of(c, side) != ROLE_COPY;
}

/* The line of `history` takes the place of its supposed original, which goes to `new_side`. */
static void exchange(struct catalog *c, size_t history, size_t new_side)
{
    const size_t side = c->histories[history].side, other = c->histories[history].original;
    const struct catalog_history place = c->histories[other];

    copies_mark_line(c, catalog_first_move(c, other, history), history, new_side);
    copies_mark_line(c, catalog_first_move(c, history, other), place.original, place.side);
    for (size_t i = 0; i < c->history_count; i++) /* further copies from their common history */
        if (c->histories[i].original == other && c->histories[i].side != side && catalog_first_move(c, other, i) != CATALOG_NONE)
            c->histories[i].original = history;
}

void copy_sides_correct(struct catalog *c, const size_t *order, size_t count)
{
    for (size_t side = 1, last_side = c->last_side; side <= last_side; side++) {
        if (role_of(c, side) != ROLE_ORIGINAL)
            continue;
        c->last_side++;
        for (size_t i = 0; i < count; i++)
            if (c->histories[order[i]].side == side && has_own_original(c, order[i]))
                exchange(c, order[i], c->last_side);
    }
}
