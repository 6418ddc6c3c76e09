/*
 * oracle.c - see oracle.h, whose numbers the comments use.
 */
#include "oracle.h"

#include "cluster/identity/identity.h"
#include "cluster/model/node.h"
#include "cluster/sync/sync_state.h"
#include "scene.h"

void oracle_fini(struct oracle *o)
{
    for (unsigned i = 0; i < SCENE_SHARDS_MAX; i++)
        journal_fini(&o->shards[i].shown);
    buf_free(&o->terms);
    buf_free(&o->ends);
}

/* ---- Versions ---- */

static struct version version_of(const struct sync_record *r)
{
    return (struct version){r->origin, r->term, r->serial};
}

/* False for versions of different sets. */
static bool is_at_least(struct version a, struct version b)
{
    return a.origin == b.origin && (a.term > b.term || (a.term == b.term && a.serial >= b.serial));
}

static bool is_same(struct version a, struct version b)
{
    return is_at_least(a, b) && is_at_least(b, a);
}

/* Whether matches(entry, v) holds for some entry of the list. */
static bool list_has(const struct buf *list, struct version v, bool (*matches)(struct version, struct version))
{
    struct version entry;

    for (size_t at = 0; at < list->size; at += sizeof entry) {
        memcpy(&entry, list->data + at, sizeof entry);
        if (matches(entry, v))
            return true;
    }
    return false;
}

static void list_add(struct buf *list, struct version v)
{
    buf_append_slice(list, slice_of(&v, sizeof v));
}

/* ---- Replies ---- */

struct answer oracle_execute(struct scene *scene, const struct server *s, unsigned shard, bool is_write)
{
    const struct oracle_shard *o = &scene->oracle.shards[shard];

    return (struct answer){.shard = shard,
                           .is_write = is_write,
                           .position = s->log.size,
                           .hash = journal_hash(&s->log, s->log.size),
                           .at_least = s->p.master == NOBODY ? o->shown.size : 0,
                           .period = o->period,
                           .began = world_now(scene->world)};
}

/* Whether the server tells its operator that the guarantee holds. */
static bool claims_guarantee(const struct scene *scene, const struct server *s)
{
    if (scene_has_bug(scene, SERVER_BUG_MODE_OFF))
        return true;
    return s->p.view.state == SYNC_ON && !s->p.view.stopping && !list_has(&scene->oracle.ends, version_of(&s->p.view.record), is_at_least);
}

static void begin_guarantee(struct scene *scene, const struct server *s, unsigned shard)
{
    struct oracle_shard *o = &scene->oracle.shards[shard];

    scene_log(scene, s->index, "the guarantee begins for shard %u", shard);
    o->guaranteed = true;
    o->period++;
    o->version = version_of(&s->p.view.record);
    journal_truncate(&o->shown, 0);
}

/* (1) and (2). */
static void check_reply(struct scene *scene, const struct server *s, const struct answer *r)
{
    struct oracle_shard *o = &scene->oracle.shards[r->shard];
    const char *violation;

    if (r->position > o->shown.size && r->position <= s->log.size && journal_contains(&s->log, &o->shown))
        journal_extend(&o->shown, &s->log, r->position);
    if (r->position > o->shown.size || journal_hash(&o->shown, r->position) != r->hash)
        violation = "lost write";
    else if (r->period == o->period && r->position < r->at_least)
        violation = "stale read";
    else
        return;
    checker_fail(&scene->checker, "%s in shard %u: node %u (%s) answers a %s at position %zu of its log; clients have seen %zu writes",
                 violation, r->shard, s->index, sync_state_name(s->p.view.state), r->is_write ? "write" : "read", r->position,
                 o->shown.size);
}

void oracle_reply(struct scene *scene, const struct server *s, const struct answer *reply)
{
    struct oracle_shard *o = &scene->oracle.shards[reply->shard];
    bool on_master = s->p.master == NOBODY, claims = claims_guarantee(scene, s);

    if (reply->is_write) {
        o->served = reply->began;
        outbreak_on_write(scene, s->index, reply->shard);
    }
    if (!o->guaranteed && claims && on_master)
        begin_guarantee(scene, s, reply->shard);
    if (!o->guaranteed || !(claims || on_master))
        return;
    scene->counts.replies++;
    check_reply(scene, s, reply);
    if (s->p.view.record.mark == SYNC_ON && is_at_least(version_of(&s->p.view.record), o->version))
        o->version = version_of(&s->p.view.record);
}

/* ---- Terms and records ---- */

/* (3) and (5). */
static void check_term(struct scene *scene, const struct server *s, const struct sync_view *view)
{
    struct version term = {view->record.origin, view->term, 0};

    scene->counts.terms++;
    if (list_has(&scene->oracle.terms, term, is_same))
        checker_fail(&scene->checker, "node %u holds term %llu, which was held before", s->index, (unsigned long long)view->term);
    list_add(&scene->oracle.terms, term);
    for (unsigned i = 0; i < scene->layout.masters; i++) {
        const struct oracle_shard *o = &scene->oracle.shards[i];

        if (o->guaranteed && is_at_least(term, o->version) && !journal_contains(&s->log, &o->shown))
            checker_fail(&scene->checker, "lost write in shard %u: node %u wins term %llu without the %zu writes that clients saw", i,
                         s->index, (unsigned long long)view->term, o->shown.size);
    }
}

/* (8). A node with a new id starts afresh. */
static void check_promise(struct scene *scene, const struct server *s, const struct sync_view *view)
{
    struct version *last = &scene->oracle.promises[s->index], promise = {view->record.origin, view->promise, 0};

    if (strcmp(s->self.node, view->self.node) != 0)
        *last = (struct version){0};
    if (view->state == SYNC_OFF)
        return;
    if (last->origin == promise.origin && last->term > promise.term)
        checker_fail(&scene->checker, "node %u has forgotten that it promised term %llu", s->index, (unsigned long long)last->term);
    *last = promise;
}

void oracle_stream(struct scene *scene, unsigned node, uint64_t term, uint64_t promise)
{
    if (term != 0 && term < promise)
        checker_fail(&scene->checker, "node %u takes a stream of term %llu, below its promise", node, (unsigned long long)term);
}

/* (10) */
static void check_start(struct scene *scene, const struct server *s, const struct sync_record *record)
{
    const struct cluster *master = world_node(scene->world, s->index)->core;

    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        const struct cluster *core = world_is_running(scene->world, i) ? world_node(scene->world, i)->core : NULL;

        if (core == NULL || i == s->index || !core->repl_whole || node_is_standby(core->myself) || core->myself->master == NULL ||
            strcmp(core->myself->shard_id, record->shard) != 0 || node_find(master, core->myself->id) == NULL)
            continue;
        if (!region_generations_match(core->generation, master->generation))
            continue;
        if (core->sync->own == NULL || core->sync->own->record.origin != record->origin)
            checker_fail(&scene->checker, "node %u marks the record on, but node %u could be promoted without it", s->index, i);
    }
}

void oracle_view(struct scene *scene, const struct server *s, const struct sync_view *view)
{
    const struct sync_view *old = &s->p.view;

    check_promise(scene, s, view);
    if (view->leading && !view->changing && !ledger_is_stored(scene, s->index, &view->record))
        checker_fail(&scene->checker, "node %u leads with a record that most of its witnesses do not have", s->index);
    if (view->term != 0 && view->term != old->term)
        check_term(scene, s, view);
    if (view->term == 0 || view->term != old->term)
        return;
    if (old->record.mark == SYNC_STARTING && view->record.mark == SYNC_ON)
        check_start(scene, s, &view->record);
    scene->counts.joins += view->record.member_count > old->record.member_count;
    scene->counts.drops += view->record.member_count < old->record.member_count;
    if (view->record.member_count < old->record.member_count && view->record.member_count < scene->min_copies)
        checker_fail(&scene->checker, "node %u shrinks the set below sync-min-copies", s->index);
}

/* (9) */
static void check_end(struct scene *scene, unsigned node, const struct sync_record *end)
{
    char text[SCENE_TEXT_MAX];

    for (unsigned k = 0; k < scene->ledger.distinct_count; k++) {
        const struct sync_record *record = scene->ledger.distinct[k];

        if (record->origin != end->origin || record->mark != SYNC_ON || !ledger_could_win(scene, record))
            continue;
        scene_describe(scene, record, text);
        checker_fail(&scene->checker, "node %u marks the record off, but a term could still be won with the record %s", node, text);
    }
}

void oracle_record(struct scene *scene, unsigned node, const struct sync_record *record)
{
    struct version end = version_of(record);

    if (scene->regions.on)
        audit_record(scene, node, record);
    if (scene->grouping.on)
        grouping_on_record(scene, node, record);
    if (record->mark != SYNC_OFF || list_has(&scene->oracle.ends, end, is_same))
        return;
    list_add(&scene->oracle.ends, end);
    for (unsigned i = 0; i < scene->layout.masters; i++) {
        struct oracle_shard *o = &scene->oracle.shards[i];

        if (!o->guaranteed || !is_at_least(end, o->version))
            continue;
        if (!scene->oracle.may_turn_off)
            checker_fail(&scene->checker, "node %u turns the mode off for shard %u, and no operator has asked for that", node, i);
        check_end(scene, node, record);
        scene_log(scene, node, "the guarantee ends for shard %u", i);
        o->guaranteed = false;
    }
}

/* (4) for the members of one record that could win a term. */
static void check_members(struct scene *scene, unsigned shard, const struct sync_record *record)
{
    const struct journal *shown = &scene->oracle.shards[shard].shown;
    char text[SCENE_TEXT_MAX];

    for (unsigned i = 0; i < record->member_count; i++) {
        const struct server *s = ledger_holder(scene, &record->members[i]);

        if (s == NULL || s->has_snapshot) /* its disk cannot show that it will not stand, so (3) must */
            continue;
        if ((s->log.synced >= shown->size && journal_contains(&s->log, shown)) || !ledger_could_win(scene, record))
            continue;
        scene_describe(scene, record, text);
        checker_fail(&scene->checker,
                     "writes at risk in shard %u: node %u could win with the record %s, but lacks some of the %zu writes that clients saw",
                     shard, s->index, text, shown->size);
    }
}

/* (5) */
static void check_leases(struct scene *scene, const struct server *s)
{
    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        const struct sync_view *other = &scene->servers[i].p.view;

        if (scene->servers[i].p.standby.status.generation != s->p.standby.status.generation)
            continue; /* both regions may serve until they meet */
        if (other->term > s->p.view.term && other->record.origin == s->p.view.record.origin && master_holds_leases(s))
            checker_fail(&scene->checker, "stale reads at risk: node %u holds all its leases, but node %u has won a later term", s->index,
                         i);
    }
}

void oracle_inspect(struct scene *scene)
{
    const struct record_ledger *ledger = &scene->ledger;

    for (const struct server *s = scene->servers; s < scene->servers + scene->layout.nodes; s++) {
        if (s->p.view.leading)
            check_leases(scene, s);
        if (server_is_up(s) && !s->has_snapshot && identity_status(server_core(s)) > IDENTITY_STATUS_CHECKING)
            checker_fail(&scene->checker, "node %u wrongly takes its directory for a copy", s->index);
    }
    for (unsigned i = 0; i < scene->layout.masters; i++) {
        const struct oracle_shard *o = &scene->oracle.shards[i];

        for (unsigned k = 0; k < ledger->distinct_count && o->guaranteed; k++)
            if (ledger->distinct[k]->origin == o->version.origin)
                check_members(scene, i, ledger->distinct[k]);
    }
}
