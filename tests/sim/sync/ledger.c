/*
 * ledger.c - see ledger.h.
 */
#include "ledger.h"

#include "base/check.h"
#include "scene.h"

#include <string.h>

void ledger_fini(struct record_ledger *l)
{
    for (unsigned i = 0; i < SCENE_NODES_MAX; i++)
        buf_free(&l->nodes[i].text);
}

/* ---- Reading nodes.conf ---- */

/* The word after "syncRecords"; empty if there is none. */
static struct slice records_text(struct slice conf)
{
    static const char name[] = " syncRecords ";
    const uint8_t *start = conf.size > 0 ? memmem(conf.data, conf.size, name, sizeof name - 1) : NULL, *end;

    if (start == NULL)
        return slice_of("", 0);
    start += sizeof name - 1;
    for (end = start; end < conf.data + conf.size && *end != ' ' && *end != '\n';)
        end++;
    return slice_of(start, (size_t)(end - start));
}

static void read_records(struct ledger_node *n, struct slice text)
{
    size_t start = 0;

    n->count = 0;
    for (size_t at = 0; at <= text.size; at++) {
        if (at < text.size && text.data[at] != ',' && text.data[at] != '/')
            continue;
        check(n->count < LEDGER_RECORDS_MAX);
        n->count += sync_record_parse(slice_of(text.data + start, at - start), &n->records[n->count]);
        start = at + 1;
    }
}

static void list_distinct(struct record_ledger *l)
{
    l->distinct_count = 0;
    for (unsigned i = 0; i < SCENE_NODES_MAX; i++) {
        for (unsigned k = 0; k < l->nodes[i].count; k++) {
            const struct sync_record *r = &l->nodes[i].records[k];
            unsigned at = 0;

            while (at < l->distinct_count && (l->distinct[at]->origin != r->origin || sync_record_compare(l->distinct[at], r) != 0))
                at++;
            if (at == l->distinct_count)
                l->distinct[l->distinct_count++] = r;
        }
    }
}

void ledger_persisted(struct scene *scene, unsigned node, struct slice nodes_conf)
{
    struct ledger_node *n = &scene->ledger.nodes[node];
    struct slice text = records_text(nodes_conf);

    if (slice_equal(text, buf_slice(&n->text)))
        return;
    buf_clear(&n->text);
    buf_append_slice(&n->text, text);
    read_records(n, text);
    list_distinct(&scene->ledger);
    for (unsigned k = 0; k < n->count; k++)
        oracle_record(scene, node, &n->records[k]);
}

/* ---- What follows ---- */

const struct server *ledger_holder(const struct scene *scene, const struct sync_member *member)
{
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (scene->servers[i].self.copy == member->copy && sync_member_equal(&scene->servers[i].self, member))
            return &scene->servers[i];
    return NULL;
}

/* Compares the node's record of the same set with this one, as sync_record_compare does. Having none counts as older. */
static int compare_kept(const struct ledger_node *n, const struct sync_record *record)
{
    for (unsigned k = 0; k < n->count; k++)
        if (n->records[k].origin == record->origin)
            return sync_record_compare(&n->records[k], record);
    return -1;
}

/* Whether every member that still exists has a newer record, or with `or_same` this one. */
static bool members_have_newer(const struct scene *scene, const struct sync_record *record, bool or_same)
{
    for (unsigned i = 0; i < record->member_count; i++) {
        int node = scene_node_named(scene, record->members[i].node);

        if (node != NOBODY && compare_kept(&scene->ledger.nodes[node], record) < (or_same ? 0 : 1))
            return false;
    }
    return true;
}

/* A node forgets the records of a generation when it adopts a later one. */
static bool has_later_generation(const struct scene *scene, int node, unsigned leader)
{
    return scene->regions.on && scene->regions.audit.saved[node]->number > scene->regions.audit.saved[leader]->number;
}

bool ledger_is_stored(const struct scene *scene, unsigned leader, const struct sync_record *record)
{
    unsigned count = 0;

    for (unsigned i = 0; i < record->witness_count; i++) {
        int node = scene_node_named(scene, record->witnesses[i]);

        count += node == NOBODY || scene->servers[node].has_snapshot || has_later_generation(scene, node, leader) ||
                 compare_kept(&scene->ledger.nodes[node], record) >= 0;
    }
    return 2 * count > record->witness_count || (record->serial > 0 && members_have_newer(scene, record, true));
}

/* Whether a majority of the witnesses exists and has no newer record, not counting the node `without`. */
static bool has_majority(const struct scene *scene, const struct sync_record *record, int without)
{
    unsigned count = 0;

    for (unsigned i = 0; i < record->witness_count; i++) {
        int node = scene_node_named(scene, record->witnesses[i]);

        count += node != NOBODY && node != without && compare_kept(&scene->ledger.nodes[node], record) <= 0;
    }
    return 2 * count > record->witness_count;
}

bool ledger_could_win(const struct scene *scene, const struct sync_record *record)
{
    return has_majority(scene, record, NOBODY) && !members_have_newer(scene, record, false);
}

static bool keeps_a_member(const struct scene *scene, const struct sync_record *record, unsigned without)
{
    for (unsigned i = 0; i < record->member_count; i++) {
        const struct server *s = ledger_holder(scene, &record->members[i]);

        if (s != NULL && s->index != without)
            return true;
    }
    return sync_record_find(record, world_node(scene->world, without)->id) == NULL;
}

static bool survives(const struct scene *scene, const struct sync_record *record, unsigned node, enum loss loss)
{
    return keeps_a_member(scene, record, node) && (loss != LOSS_OF_FOLDER || has_majority(scene, record, (int)node));
}

/* The newest record of the same set among the other nodes, if it is older than this one; NULL otherwise. */
static const struct sync_record *older_elsewhere(const struct scene *scene, const struct sync_record *record, unsigned without)
{
    const struct sync_record *newest = NULL;

    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        const struct ledger_node *n = &scene->ledger.nodes[i];

        for (unsigned k = 0; k < n->count && i != without; k++)
            if (n->records[k].origin == record->origin && (newest == NULL || sync_record_compare(&n->records[k], newest) > 0))
                newest = &n->records[k];
    }
    return newest != NULL && sync_record_compare(newest, record) < 0 ? newest : NULL;
}

void ledger_wiped(struct scene *scene, unsigned node)
{
    struct record_ledger *l = &scene->ledger;

    for (unsigned k = 0; k < l->nodes[node].count; k++) {
        if (older_elsewhere(scene, &l->nodes[node].records[k], node) == NULL)
            continue;
        check(l->unsaved_count < LEDGER_RECORDS_MAX);
        l->unsaved[l->unsaved_count++] = l->nodes[node].records[k];
    }
    ledger_persisted(scene, node, slice_of("", 0));
}

bool ledger_survives_loss(const struct scene *scene, unsigned node, enum loss loss)
{
    const struct record_ledger *l = &scene->ledger;

    for (unsigned k = 0; k < l->distinct_count + l->unsaved_count; k++) {
        const struct sync_record *record = k < l->distinct_count ? l->distinct[k] : &l->unsaved[k - l->distinct_count];
        const struct sync_record *left = loss == LOSS_OF_FOLDER ? older_elsewhere(scene, record, node) : NULL;

        if (!ledger_could_win(scene, record))
            continue;
        if (!survives(scene, record, node, loss) || (left != NULL && !survives(scene, left, node, loss)))
            return false;
    }
    return true;
}
