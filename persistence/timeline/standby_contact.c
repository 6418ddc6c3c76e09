/*
 * standby_contact.c - see standby_contact.h, whose rules the comments cite.
 */
#include "persistence/timeline/standby_contact.h"

#include "base/alloc.h"
#include "persistence/frame.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/unarchived.h"

#include <stdlib.h>

enum { CLOCKS_APART_MS_MAX = 60000 };

/* The runs of one owner and generation that have data. */
struct generation {
    const struct catalog *catalog;
    size_t owner;
    uint64_t number;
    msec_t began_ms;
    const struct catalog_run **runs; /* the one that ends last comes first */
    size_t count;
};

static msec_t later_of(msec_t a, msec_t b)
{
    return a > b ? a : b;
}

static msec_t earlier_of(msec_t a, msec_t b)
{
    return a < b ? a : b;
}

static uint64_t generation_of(const struct catalog *c, const struct catalog_run *r, size_t owner)
{
    const struct catalog_history *h = &c->histories[r->history];

    return h->owner == owner && catalog_run_has_data(r) ? h->generation.number : 0;
}

static int by_end_descending(const void *a, const void *b)
{
    const msec_t a_ms = (*(const struct catalog_run *const *)a)->run.reached_ms,
                 b_ms = (*(const struct catalog_run *const *)b)->run.reached_ms;

    return (a_ms < b_ms) - (a_ms > b_ms);
}

/* The caller frees `runs`. */
static struct generation generation_gather(const struct catalog *c, size_t owner, uint64_t number)
{
    struct generation g = {c, owner, number, .began_ms = INT64_MAX, .runs = xcalloc(c->run_count + 1, sizeof *g.runs)};

    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count && number != 0; r++)
        if (generation_of(c, r, owner) == number)
            g.runs[g.count++] = r;
    qsort(g.runs, g.count, sizeof *g.runs, by_end_descending);
    for (const struct catalog_history *h = c->histories; h != c->histories + c->history_count; h++)
        if (h->owner == owner && h->generation.number == number)
            g.began_ms = earlier_of(g.began_ms, h->generation.since_ms);
    return g;
}

/* ---- Contact ---- */

/* How far the word of a run's master counts. Masters archive at different times, so a running one speaks for the end of all archives. */
static msec_t speaks_until_ms(const struct generation *g, const struct catalog_run *r, bool is_running, msec_t rounds_apart_ms)
{
    const msec_t end_ms = g->runs[0]->run.reached_ms;

    return r->run.reached_ms + (is_running ? rounds_apart_ms : 0) >= end_ms ? STANDBY_IN_CONTACT : r->run.reached_ms;
}

/* Rule 3. Without it, the region that a promotion has left running would be a standby that has never answered. */
static msec_t replaced_region_seen_ms(const struct generation *g, const char *region, msec_t rounds_apart_ms)
{
    const struct catalog *c = g->catalog;
    msec_t seen_ms = g->began_ms;

    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++) {
        const uint64_t number = generation_of(c, r, g->owner);

        if (number != 0 && number < g->number && r->run.reached_ms > g->began_ms && !r->notes.stepped_down &&
            r->standby.successor.generation == 0 && !r->lost_standby && strcmp(r->standby.region, region) != 0)
            seen_ms = later_of(seen_ms, speaks_until_ms(g, r, true, rounds_apart_ms));
    }
    return seen_ms;
}

/* Rule 1. Returns the earliest time of all nodes. */
static msec_t answers_add(struct standby_nodes *nodes, const struct catalog_run *r, msec_t speaks_until_ms)
{
    msec_t earliest_ms = STANDBY_IN_CONTACT;

    for (struct standby_node *n = nodes->all; n != nodes->all + nodes->count; n++) {
        const struct standby_node *recorded = n->heard_ms < speaks_until_ms ? standby_nodes_find(&r->standby.nodes, n) : NULL;

        if (recorded != NULL)
            n->heard_ms = later_of(n->heard_ms, earlier_of(recorded->heard_ms, speaks_until_ms));
        earliest_ms = earlier_of(earliest_ms, n->heard_ms);
    }
    return earliest_ms;
}

static bool owns_slots_at(const struct catalog_run *r, msec_t time_ms)
{
    uint8_t states[SLOTS] = {};

    for (size_t i = 0; i < r->notes.changes.count && r->notes.changes.all[i].time_ms <= time_ms; i++)
        archive_change_apply(&r->notes.changes.all[i], states);
    return memchr(states, ARCHIVE_SLOT_OWNED, SLOTS) != NULL;
}

/* It is 0 outside a cluster, and too small while a shard has no master that archives. */
static size_t shards_at(const struct generation *g, msec_t time_ms)
{
    const struct catalog *c = g->catalog;
    bool *is_counted = xcalloc(c->history_count, sizeof *is_counted);
    size_t count = 0;

    for (size_t i = 0; i < g->count && g->runs[i]->run.reached_ms >= time_ms; i++) {
        const size_t shard = catalog_root(c, g->runs[i]->history);

        if (!is_counted[shard] && owns_slots_at(g->runs[i], time_ms))
            count += is_counted[shard] = true;
    }
    free(is_counted);
    return count;
}

static int by_time(const void *a, const void *b)
{
    return (*(const msec_t *)a > *(const msec_t *)b) - (*(const msec_t *)a < *(const msec_t *)b);
}

/* The fewest shards that the cluster has had since a time, as far as its two ends show. */
static size_t shards_since(const struct generation *g, msec_t time_ms, msec_t rounds_apart_ms)
{
    const size_t first = shards_at(g, time_ms), last = shards_at(g, later_of(time_ms, g->runs[0]->run.reached_ms - rounds_apart_ms));

    return first < last ? first : last;
}

/* Rule 2. Finds the time from which enough nodes have been silent. There is at least one node. */
static void enough_silent_find(size_t shards, struct standby_contact *contact)
{
    const struct standby_nodes *nodes = &contact->nodes;
    msec_t *heard_ms = xcalloc(nodes->count, sizeof *heard_ms);

    contact->fewest_promoted = shards == 0 ? 1 : shards < nodes->count ? shards : nodes->count;
    for (size_t i = 0; i < nodes->count; i++)
        heard_ms[i] = nodes->all[i].heard_ms;
    qsort(heard_ms, nodes->count, sizeof *heard_ms, by_time);
    contact->until_ms = heard_ms[contact->fewest_promoted - 1];
    for (size_t i = 0; i < nodes->count; i++)
        nodes->all[i].heard_ms = later_of(nodes->all[i].heard_ms, contact->until_ms);
    free(heard_ms);
}

/* Finds the run whose record has the standby's nodes, or shows that there are none. A master that has just joined may not know them yet. */
static const struct catalog_run *lister_of(const struct generation *g, msec_t rounds_apart_ms)
{
    for (size_t i = 0; i < g->count && speaks_until_ms(g, g->runs[i], true, rounds_apart_ms) == STANDBY_IN_CONTACT; i++)
        if (g->runs[i]->standby.nodes.count > 0 && (i == 0 || unarchived_is_open_end(g->catalog, g->runs[i])))
            return g->runs[i];
    for (size_t i = 0; i < g->count; i++)
        if (!g->runs[i]->lost_standby && !g->runs[i]->standby.is_unlisted)
            return g->runs[i];
    return NULL;
}

static void contact_find(const struct generation *g, struct standby_contact *out)
{
    const msec_t rounds_apart_ms = catalog_interval_ms(g->catalog, g->owner) + CATALOG_OVERDUE_MS;
    const struct catalog_run *lister = lister_of(g, rounds_apart_ms);

    *out = (struct standby_contact){.until_ms = STANDBY_IN_CONTACT, .fewest_promoted = 1, .region = ""};
    if (g->count == 0)
        return;
    out->replacement_ms = g->number > 1 ? g->began_ms : 0;
    for (size_t i = 0; i < g->count && out->region[0] == '\0'; i++)
        out->region = g->runs[i]->standby.region;
    if (lister == g->runs[0] && lister->standby.nodes.count == 0) {
        out->is_unrecorded = !standby_record_exists(&lister->standby) && lister->notes.generation.confirmed_ms == 0;
        return;
    }
    out->until_ms = replaced_region_seen_ms(g, out->region, rounds_apart_ms);
    if (lister != NULL)
        standby_nodes_merge(&out->nodes, &lister->standby.nodes, out->until_ms);
    for (size_t i = 0; i == 0 || (i < g->count && out->until_ms < g->runs[i]->run.reached_ms); i++) {
        const struct catalog_run *r = g->runs[i];

        out->damage = out->damage != NULL ? out->damage : r->standby_damage;
        if (out->nodes.count > 0)
            out->until_ms = answers_add(&out->nodes, r, speaks_until_ms(g, r, unarchived_is_open_end(g->catalog, r), rounds_apart_ms));
    }
    if (out->until_ms != STANDBY_IN_CONTACT && out->nodes.count > 0)
        enough_silent_find(shards_since(g, out->until_ms, rounds_apart_ms), out);
    if (out->until_ms == STANDBY_IN_CONTACT)
        out->damage = NULL;
}

/* Without an archive, only the newest backup shows whether the standby was answering. */
static void backup_contact_find(const struct generation *g, struct standby_contact *out)
{
    const struct catalog_backup *b = g->catalog->owners[g->owner].newest;

    if (b == NULL || g->number == 0 || b->settings.generation.number != g->number)
        return;
    for (size_t i = 0; i < b->standby.count; i++)
        standby_nodes_add(&out->nodes, b->standby.all[i]);
    for (size_t i = 0; i < out->nodes.count; i++)
        out->nodes.all[i].heard_ms = later_of(out->nodes.all[i].heard_ms, g->began_ms);
    out->replacement_ms = g->number > 1 ? g->began_ms : 0;
    out->is_unrecorded = out->nodes.count == 0 && b->settings.generation.confirmed_ms == 0;
    if (out->nodes.count > 0)
        enough_silent_find(b->manifest.count, out);
}

void standby_contact_find(const struct catalog *c, size_t owner, uint64_t generation, struct standby_contact *out)
{
    const struct generation g = generation_gather(c, owner, generation);

    contact_find(&g, out);
    if (g.count == 0)
        backup_contact_find(&g, out);
    free(g.runs);
}

void standby_contact_fini(struct standby_contact *contact)
{
    standby_nodes_fini(&contact->nodes);
}

static bool time_take(void *time_ms, const struct frame *f)
{
    *(msec_t *)time_ms = f->head.time_ms;
    return false;
}

msec_t standby_contact_received_ms(const struct catalog *c, size_t history, lsn_t end)
{
    msec_t received_ms = INT64_MAX;

    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++) {
        msec_t time_ms = INT64_MAX;

        if (c->histories[r->history].generation.number != c->histories[history].generation.number ||
            !catalog_descends(c, r->history, history, &(lsn_t){0}))
            continue;
        if (end <= r->first || catalog_frames(c, r, end - 1, time_take, &time_ms) != OK)
            time_ms = r->run.begun_ms;
        received_ms = earlier_of(received_ms, time_ms);
    }
    for (const struct catalog_backup *b = c->backups; b != c->backups + c->backup_count; b++)
        for (size_t i = 0; b->damage == NULL && i < b->manifest.count; i++)
            if (b->settings.generation.number == c->histories[history].generation.number && b->manifest.nodes[i].position > end &&
                catalog_descends(c, b->histories[i], history, &(lsn_t){0}))
                received_ms = earlier_of(received_ms, b->manifest.time_ms - 1);
    return received_ms;
}

/* ---- Promotions of which the repository has nothing ---- */

/*
 * A successor does not count if the whole standby has answered later: a node that had missed the removal of a promoted region has followed
 * it alone. If the last record cannot name a successor, it is enough that its master has been replaced while the standby was not heard.
 */
static bool has_followed_other_region(const struct generation *g, msec_t heard_ms)
{
    const struct catalog_run *last = g->runs[0];

    for (size_t i = 0; i < g->count; i++) {
        const struct standby_successor *s = &g->runs[i]->standby.successor;

        if (s->generation > g->number && heard_ms - CLOCKS_APART_MS_MAX <= s->seen_ms)
            return true;
    }
    return (last->standby.is_old_cut || last->lost_standby) && catalog_is_end(g->catalog, last->history) &&
           (last->notes.stepped_down || last->replaced);
}

/* Whether the next known generation is not known to be of the other region, so that one may be missing in between. */
static bool is_active_again(const struct generation *g, const char *region)
{
    const struct catalog *c = g->catalog;
    const msec_t superseded_ms = c->histories[g->runs[0]->history].superseded_ms;
    bool has_next = false;

    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++) {
        const uint64_t number = generation_of(c, r, g->owner);

        if (number <= g->number || c->histories[r->history].generation.since_ms != superseded_ms)
            continue;
        if (number == g->number + 1 || (region[0] != '\0' && standby_record_exists(&r->standby) && strcmp(r->standby.region, region) != 0))
            return false;
        has_next = true;
    }
    return has_next;
}

/* Finds where the other region has left the generation's log, if a run shows that: by its record, or by the ancestors of its history. */
static bool fork_find(const struct generation *g, const struct catalog_run *r, size_t *history, lsn_t *end)
{
    const struct catalog *c = g->catalog;
    const uint64_t number = generation_of(c, r, g->owner);

    *history = r->history;
    *end = r->standby.successor.position;
    if (number <= g->number)
        return number == g->number && r->standby.successor.generation > number && *end != 0;
    if (!generations_is_first(c, r->history))
        return false;
    for (; *history != CATALOG_NONE; *history = c->histories[*history].parent)
        if (c->histories[*history].generation.number == g->number && c->histories[*history].last_run != NULL)
            return catalog_descends(c, r->history, *history, end);
    return false;
}

/* Rule 4. The shards become active together, so the earliest known time is taken for all of them. 0: none is known. */
static msec_t successor_received_ms(const struct generation *g)
{
    const struct catalog *c = g->catalog;
    msec_t received_ms = INT64_MAX;
    bool is_known = false;

    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++) {
        size_t history;
        lsn_t end;

        if (!fork_find(g, r, &history, &end))
            continue;
        received_ms = earlier_of(received_ms, standby_contact_received_ms(c, history, end));
        is_known = true;
    }
    return is_known ? received_ms : 0;
}

static bool has_unarchived_successor(const struct generation *g, const struct standby_contact *contact)
{
    if (g->catalog->histories[g->runs[0]->history].superseded_ms != 0)
        return is_active_again(g, contact->region);
    return has_followed_other_region(g, contact->until_ms);
}

static struct catalog_doubt doubt_of(const struct generation *g)
{
    struct catalog_doubt doubt = {};
    struct standby_contact contact;

    contact_find(g, &contact);
    if (contact.until_ms != STANDBY_IN_CONTACT && has_unarchived_successor(g, &contact)) {
        const msec_t passive_ms = later_of(contact.until_ms, successor_received_ms(g));

        if (passive_ms < g->runs[0]->run.reached_ms)
            doubt = (struct catalog_doubt){.from_ms = passive_ms + 1, .damage = contact.damage};
    }
    standby_contact_fini(&contact);
    return doubt;
}

static bool is_first_of_generation(const struct catalog *c, const struct catalog_run *r, size_t owner, uint64_t number)
{
    for (const struct catalog_run *before = c->runs; before != r; before++)
        if (generation_of(c, before, owner) == number)
            return false;
    return true;
}

void standby_contact_find_doubts(struct catalog *c)
{
    for (const struct catalog_run *r = c->runs; r != c->runs + c->run_count; r++) {
        const size_t owner = c->histories[r->history].owner;
        const uint64_t number = generation_of(c, r, owner);
        struct generation g;

        if (number == 0 || owner == CATALOG_NONE || !is_first_of_generation(c, r, owner, number))
            continue;
        g = generation_gather(c, owner, number);
        c->histories[g.runs[0]->history].doubt = doubt_of(&g);
        free(g.runs);
    }
    for (struct catalog_backup *b = c->backups; b != c->backups + c->backup_count; b++)
        b->is_doubtful = b->damage == NULL && generations_doubt_at(c, b->owner, b->manifest.time_ms) != NULL;
    err_clear();
}
