/*
 * conditions.c - see conditions.h.
 */
#include "conditions.h"

#include <stdio.h>

#include "../sync/scene.h"
#include "cluster/identity/cluster_identity.h"
#include "cluster/model/node.h"
#include "cluster/sync/ledger_rules.h"

enum { LOOK_MS = 50, LAG_MAX_ENTRIES = 20 };

static const char *complaint(const char *subject, unsigned number, const char *what)
{
    static char text[2 * HOLDER_REASON_SIZE];

    snprintf(text, sizeof text, "%s %u: %s", subject, number, what);
    return text;
}

/* Asks about every node that is up. */
static const char *each_node(struct scene *scene, const char *(*lacks)(const struct server *))
{
    for (const struct server *s = scene->servers; s < scene->servers + scene->layout.nodes; s++) {
        const char *text = server_is_up(s) ? lacks(s) : NULL;

        if (text != NULL)
            return complaint("node", s->index, text);
    }
    return NULL;
}

static bool is_active(const struct server *s)
{
    return regions_of(s->scene, s->index) == regions_active(s->scene);
}

/* ---- What a node may lack ---- */

static const char *lacks_peer(const struct server *s)
{
    for (unsigned i = 0; i < s->scene->layout.nodes; i++)
        if (node_find(server_core(s), world_node(s->scene->world, i)->id) == NULL)
            return "it does not know all others";
    return NULL;
}

static const char *lacks_outcome(const struct server *s)
{
    return promotion_phase_is_running(promotion_status(server_core(s)).phase) ? "its attempt does not end" : NULL;
}

static const char *lacks_decision(const struct server *s)
{
    return promotion_is_undecided(server_core(s)) || s->p.pause_end != 0 ? "it is still paused or bound by an attempt" : NULL;
}

static const char *lacks_generation(const struct server *s)
{
    return server_core(s)->generation != s->scene->regions.audit.newest->number ? "it has an old generation" : NULL;
}

static const char *lacks_log(const struct server *s)
{
    const struct journal *log = &s->scene->servers[s->p.master].log;

    if (s->p.standby.report.wait != RELEASE_NONE)
        return holder_verdict(server_core(s))->reason;
    if (s->p.uplink.state != UPLINK_STREAMING)
        return "it has no link to its master";
    return journal_contains(log, &s->log) && log->size - s->log.size <= LAG_MAX_ENTRIES ? NULL : "it lags";
}

static const char *master_lacks(const struct server *s)
{
    const struct cluster *core = server_core(s);
    const struct sync_view *view = &s->p.view;

    for (unsigned i = 0; i < s->scene->cargo.count; i++)
        if (core->owner[s->scene->cargo.slots[i].number] != core->myself && cargo_get(s, s->scene->cargo.slots[i].number).count > 0)
            return "it has keys of another master's slot";
    if (ledger_of(core) != NULL && ledger_of(core)->move_count > 0)
        return "its ledger has an unfinished move";
    if (s->scene->regions.is_synchronous && node_is_voter(core->myself) && (view->state != SYNC_ON || !view->leading || view->changing))
        return "it is not in sync_state:on with a stored record";
    return NULL;
}

static bool shares_identity(const struct server *s)
{
    for (const struct server *other = s->scene->servers; other < s->scene->servers + s->scene->layout.nodes; other++)
        if (server_is_up(other) && is_active(other) && cluster_identity_get(server_core(other)) != cluster_identity_get(server_core(s)))
            return false;
    return true;
}

static const char *lacks_calm(const struct server *s)
{
    const struct cluster *core = server_core(s);

    for (size_t i = 0; i < core->node_count; i++)
        if (node_is(core->nodes[i], NODE_PFAIL | NODE_FAIL) && node_same_region(core->nodes[i], core->myself) &&
            server_is_up(&s->scene->servers[scene_node_named(s->scene, core->nodes[i]->id)]))
            return "it suspects a running node";
    if (lacks_decision(s) != NULL)
        return lacks_decision(s);
    if (!shares_identity(s))
        return "an active node has another cluster identity";
    return lacks_generation(s) != NULL ? lacks_generation(s) : lacks_outcome(s);
}

static const char *active_lacks(const struct server *s)
{
    const struct sync_view *view;

    if (!is_active(s))
        return NULL;
    if (lacks_calm(s) != NULL)
        return lacks_calm(s);
    if (s->p.master == NOBODY)
        return master_lacks(s);
    view = &s->scene->servers[s->p.master].p.view;
    return view->state != SYNC_OFF && !sync_record_has(&view->record, &s->self) ? "it is not in the in-sync set" : lacks_log(s);
}

static const char *standby_lacks(const struct server *s)
{
    if (is_active(s))
        return NULL;
    return lacks_calm(s) != NULL || s->p.master == NOBODY ? lacks_calm(s) : lacks_log(s);
}

/* ---- Slots ---- */

struct server *conditions_owner(struct scene *scene, slot_t slot)
{
    struct server *owner = NULL;

    for (struct server *s = scene->servers; s < scene->servers + scene->layout.nodes; s++) {
        if (!server_is_up(s) || lacks_generation(s) != NULL || server_core(s)->owner[slot] != server_core(s)->myself)
            continue;
        if (owner != NULL)
            return NULL;
        owner = s;
    }
    return owner;
}

static bool has_standby_copy(struct scene *scene, slot_t slot)
{
    for (const struct server *s = scene->servers; s < scene->servers + scene->layout.nodes; s++) {
        const struct holdings *held = &standby_mark_at(scene, &s->log, s->log.synced)->holdings;

        if (!is_active(s) && s->p.master == (int)conditions_owner(scene, slot)->index && bit_get(held->parts[0].slots, slot) &&
            held->leaving_count == 0 && holdings_newest(held).generation == scene->regions.audit.newest->number)
            return true;
    }
    return false;
}

/* ---- The conditions ---- */

const char *conditions_acquainted(struct scene *scene, msec_t since)
{
    (void)since;
    return each_node(scene, lacks_peer);
}

const char *conditions_idle(struct scene *scene, msec_t since)
{
    (void)since;
    return each_node(scene, lacks_outcome);
}

const char *conditions_decided(struct scene *scene, msec_t since)
{
    (void)since;
    return each_node(scene, lacks_decision);
}

const char *conditions_adopted(struct scene *scene, msec_t since)
{
    (void)since;
    return each_node(scene, lacks_generation);
}

const char *conditions_serving(struct scene *scene, msec_t since)
{
    for (unsigned i = 0; i < scene->cargo.count; i++)
        if (scene->regions.audit.newest->served[i] <= since)
            return complaint("slot", scene->cargo.slots[i].number, "no write is acknowledged");
    return NULL;
}

const char *conditions_active_settled(struct scene *scene, msec_t since)
{
    const msec_t lately = world_now(scene->world) - CONDITIONS_GAP_MAX_MS;
    const char *text = conditions_serving(scene, since > lately ? since : lately);

    for (unsigned i = 0; i < scene->cargo.count && text == NULL; i++)
        if (conditions_owner(scene, scene->cargo.slots[i].number) == NULL)
            text = complaint("slot", scene->cargo.slots[i].number, "it does not have exactly one owner");
    return text != NULL ? text : each_node(scene, active_lacks);
}

const char *conditions_settled(struct scene *scene, msec_t since)
{
    const char *text = conditions_active_settled(scene, since);

    if (text == NULL)
        text = each_node(scene, standby_lacks);
    for (unsigned i = 0; i < scene->cargo.count && text == NULL; i++)
        if (!has_standby_copy(scene, scene->cargo.slots[i].number) || scene->regions.audit.read[i] <= since)
            text = complaint("slot", scene->cargo.slots[i].number, "no standby node follows it and answers reads");
    return text != NULL || scene->grouping.on ? text : checker_difference(&scene->checker);
}

msec_t conditions_await(struct scene *scene, const char *after, msec_t limit_ms, region_condition *condition)
{
    const msec_t since = world_now(scene->world);

    while (!scene->checker.failed) {
        const char *text = condition(scene, since);

        if (text == NULL)
            break;
        if (world_now(scene->world) - since > limit_ms)
            checker_fail(&scene->checker, "%lld ms after %s: %s", (long long)limit_ms, after, text);
        history_run_for(scene, LOOK_MS);
    }
    return world_now(scene->world) - since;
}
