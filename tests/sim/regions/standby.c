/*
 * standby.c - see standby.h. A node may crash inside any call of the core; its process is then all zero.
 */
#include "standby.h"

#include <stdlib.h>

#include "../sync/scene.h"
#include "cluster/region/promotion.h"
#include "cluster/routing.h"

static const struct standby_mark no_mark;

/* ---- Marks ---- */

static const struct standby_mark *mark_of(struct cargo_entry entry)
{
    return entry.kind == ENTRY_HOLDINGS ? (const void *)entry.bytes.data : &no_mark;
}

const struct standby_mark *standby_mark_at(const struct scene *scene, const struct journal *log, size_t end)
{
    return mark_of(cargo_last(&scene->cargo, log, end, ENTRY_HOLDINGS));
}

static const struct holdings *holdings_in(const struct server *s, const struct journal *log)
{
    return &standby_mark_at(s->scene, log, log->size)->holdings;
}

static void describe(const struct server *s, const char *what, const struct holdings *h)
{
    struct buf text = {0};

    holdings_print(h, &text);
    scene_log(s->scene, s->index, "%s %.*s", what, (int)text.size, (const char *)text.data);
    buf_free(&text);
}

void standby_log_marks(struct server *s)
{
    struct cargo_entry entry = {.kind = ENTRY_HOLDINGS};
    struct standby_mark mark;
    struct holder_log log;

    if (!s->scene->regions.is_synchronous)
        async_mover_log_claim(s);
    if (!s->p.has_role || s->p.master != NOBODY)
        return;
    log = (struct holder_log){.last = holdings_in(s, &s->log), .is_paused = s->p.pause_end != 0, .unix_ms = server_clock(s)};
    if (!holder_next_mark(server_core(s), &log, &mark.holdings))
        return;
    if (s->scene->verbose && !holdings_same_slots(log.last, &mark.holdings))
        describe(s, "marks", &mark.holdings);
    for (unsigned i = 0; i < CARGO_SLOTS_MAX; i++)
        mark.shown[i] = audit_shown(s, i).count;
    buf_append(&entry.bytes, &mark, sizeof mark);
    cargo_append(s, &entry);
}

/* ---- Waiting ---- */

static void end_wait(struct server *s)
{
    s->p.standby.report = (struct standby_report){.wait = RELEASE_NONE};
}

/* Begins the wait unless it is running, and returns its verdict so far. */
static enum release_verdict await(struct server *s, enum release_wait wait, const struct holdings *next)
{
    static const char *const names[] = {"", "waits before the mark", "waits before the copy", "has prepared the copy"};
    const struct holder_verdict *v = holder_verdict(server_core(s));
    struct standby_report *r = &s->p.standby.report;

    if (r->wait == wait)
        return v->wait == wait && v->id == r->id ? v->verdict : RELEASE_WAIT;
    if (wait != RELEASE_PREPARED && !holdings_gives_up(holdings_in(s, &s->log), next))
        return RELEASE_GO;
    describe(s, names[wait], next);
    server_sync(s);
    r->wait = wait;
    r->next = next;
    r->id = wait == RELEASE_PREPARED ? s->standby.prepared_id : scene_copy_id(s->scene);
    return RELEASE_WAIT;
}

static void discard_prepared(struct server *s)
{
    packet_fini(&(struct packet){.snapshot = s->standby.prepared});
    s->standby.prepared = NULL;
    end_wait(s);
}

static void refetch(struct server *s)
{
    scene_log(s->scene, s->index, "asks for a new copy");
    s->scene->counts.refetches++;
    s->standby.needs_copy = true;
    discard_prepared(s);
    replica_disconnect(s);
}

static void prepared_turn(struct server *s)
{
    const enum release_verdict verdict = await(s, RELEASE_PREPARED, holdings_in(s, s->standby.prepared));

    if (s->p.standby.is_frozen)
        return;
    if (verdict == RELEASE_GO) {
        s->standby.partners = holder_verdict(server_core(s))->partners;
        replica_replace_log(s, &s->standby.prepared);
        end_wait(s);
    } else if (verdict == RELEASE_REFETCH) {
        refetch(s);
    }
}

bool standby_may_switch(struct server *s)
{
    struct uplink *u = &s->p.uplink;
    const struct holdings *next = holdings_in(s, u->snapshot);

    if (holdings_is_behind(next, holdings_in(s, &s->log))) {
        replica_disconnect(s);
        return false;
    }
    switch (await(s, RELEASE_RECEIVED, next)) {
    case RELEASE_GO:
        end_wait(s);
        return true;
    case RELEASE_PREPARE:
        s->scene->counts.joint_copies++;
        s->standby.prepared_id = s->p.standby.report.id;
        s->standby.prepared = u->snapshot;
        u->snapshot = NULL;
        replica_disconnect(s);
        break;
    case RELEASE_REFETCH:
        refetch(s);
        break;
    case RELEASE_WAIT:
        u->heard = world_now(s->scene->world);
        break;
    }
    return false;
}

bool standby_may_connect(const struct server *s)
{
    return !s->p.standby.is_frozen && s->standby.prepared == NULL;
}

/* ---- The stream ---- */

static bool may_apply(struct server *s, struct cargo_entry entry)
{
    enum release_verdict verdict;

    if (entry.kind != ENTRY_HOLDINGS || !s->p.standby.status.standby)
        return true;
    verdict = await(s, RELEASE_STREAM, &mark_of(entry)->holdings);
    if (verdict == RELEASE_REFETCH)
        refetch(s);
    else if (verdict == RELEASE_GO)
        end_wait(s);
    return verdict == RELEASE_GO;
}

static void apply_stream(struct server *s)
{
    struct standby_process *p = &s->p.standby;

    while (p->applied < p->received.size) {
        const struct journal_write write = p->received.entries[p->applied].write;
        const struct cargo_entry entry = cargo_entry_of(&s->scene->cargo, write.id);

        if (!may_apply(s, entry))
            return;
        if ((entry.kind == ENTRY_OPEN || entry.kind == ENTRY_DROP || entry.kind == ENTRY_CLAIM) && !async_mover_receive(s, &entry))
            return;
        cargo_receive(s, write);
        journal_append(&s->log, write);
        p->applied++;
    }
}

/* ---- The core ---- */

static void tell(struct server *s, struct region_event event)
{
    world_event(s->scene->world, s->index, &(struct cluster_event){.type = CLUSTER_EVENT_REGION, .region = &event});
}

static void report_holdings(struct server *s)
{
    static struct holdings_event event;
    struct standby_report *r = &s->p.standby.report, *old = &s->p.standby.reported;

    r->applied = holdings_in(s, &s->log);
    r->held = &standby_mark_at(s->scene, &s->log, s->log.synced)->holdings;
    if (s->p.master == NOBODY && !s->p.standby.status.standby && old->applied != NULL && old->wait == RELEASE_NONE)
        return; /* the core knows its own marks */
    if (r->applied == old->applied && r->held == old->held && r->wait == old->wait && r->id == old->id)
        return;
    check(r->applied != NULL && r->held != NULL);
    *old = *r;
    event.applied = *r->applied;
    event.note.held = *r->held;
    event.note.next = r->next != NULL ? *r->next : no_mark.holdings;
    event.note.wait = r->wait;
    event.note.id = r->id;
    event.note.partners = s->standby.partners;
    tell(s, (struct region_event){.holdings = &event});
}

void standby_turn(struct server *s)
{
    if (s->standby.prepared != NULL)
        prepared_turn(s);
    apply_stream(s);
    if (server_is_up(s))
        report_holdings(s);
    if (!s->p.standby.frozen_due || s->log.synced < s->log.size)
        return;
    s->p.standby.frozen_due = false;
    server_report(s);
    tell(s, (struct region_event){.promotion = &(struct promotion_event){.op = PROMOTION_FROZEN}});
}

static void take_status(struct server *s, const struct region_status *status)
{
    struct region_status *old = &s->p.standby.status;

    if (!region_generations_match(old->generation, status->generation) || old->standby != status->standby) {
        master_reset(s);
        replica_disconnect(s);
    }
    *old = *status;
}

void standby_obey(struct server *s, const struct cluster_action *a)
{
    struct standby_process *p = &s->p.standby;

    if (a->type == CLUSTER_MAP || a->type == CLUSTER_STATE) {
        p->map_is_current = false;
    } else if (a->type == CLUSTER_PROMOTE) {
        discard_prepared(s);
        standby_log_marks(s);
    } else if (a->type == CLUSTER_REGION && a->region->status != NULL) {
        take_status(s, a->region->status);
    } else if (a->type == CLUSTER_REGION && a->region->promotion != NULL) {
        p->is_frozen = p->frozen_due = a->region->promotion->freeze;
        if (p->is_frozen)
            replica_disconnect(s);
    }
}

/* ---- Endings ---- */

void standby_end_link(struct server *s)
{
    journal_truncate(&s->p.standby.received, 0);
    s->p.standby.applied = 0;
    end_wait(s);
}

void standby_end_process(struct server *s)
{
    journal_fini(&s->p.standby.received);
    if (s->p.standby.map != NULL)
        cluster_map_free(s->p.standby.map);
    free(s->p.standby.map);
}

void standby_wipe(struct server *s)
{
    discard_prepared(s);
    s->standby.partners.count = 0;
}
