/*
 * ledger_rules.c - the ledger's versions and changes.
 *
 *   source   plain or taken --LEAVE--> leaving --GIVE--> stale        target   any --ARRIVE--> stale --CLAIM--> taken
 *                    '<------STAY---------'
 */
#include "cluster/sync/ledger_rules.h"

#include "base/alloc.h"
#include "cluster/bus/bus_state.h"
#include "cluster/failover/state.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/arrival.h"
#include "cluster/ownership/epoch.h"
#include "cluster/sync/ledger_priv.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- Reading ---- */

uint64_t ledger_generation(const struct cluster *c)
{
    return c->generation > 1 ? c->generation : 0;
}

const struct ledger *ledger_of(const struct cluster *c)
{
    const struct ledger *l = c->sync->ledger != NULL ? &c->sync->ledger->ledger : NULL;

    return l != NULL && l->generation == ledger_generation(c) && strcmp(l->shard, c->myself->shard_id) == 0 ? l : NULL;
}

enum ledger_slot ledger_slot_state(const struct cluster *c, slot_t slot)
{
    const struct ledger *l = ledger_of(c);

    return l != NULL ? (enum ledger_slot)l->slots[slot] : LEDGER_PLAIN;
}

struct ledger_versions ledger_versions(const struct cluster *c)
{
    struct ledger_versions v = c->sync->ledger != NULL ? c->sync->ledger->versions : (struct ledger_versions){0};

    v.latest += c->sync->ledger != NULL && !c->sync->ledger->leading; /* the version that a new master is about to make */
    return v;
}

static bool leads_shard(const struct node *n, const char *shard)
{
    return node_is_master(n) && !node_is(n, NODE_HANDSHAKE | NODE_STANDBY) && strcmp(n->shard_id, shard) == 0;
}

const char *ledger_peer_master(const struct cluster *c, const char *shard, unsigned turn)
{
    unsigned count = 0;

    for (size_t i = 1; i < c->node_count; i++)
        count += leads_shard(c->nodes[i], shard);
    if (count == 0)
        return NULL;
    turn %= count;
    for (size_t i = 1;; i++)
        if (leads_shard(c->nodes[i], shard) && turn-- == 0)
            return c->nodes[i]->id;
}

uint64_t ledger_own_epoch(const struct cluster *c)
{
    return c->myself->config_epoch;
}

bool ledger_peer_is_foreign(const struct cluster *c, const char *node)
{
    const struct node *n = node_find(c, node);

    return n != NULL && n->features == 0 && n->out != NULL && n->out->pongs > 0;
}

struct node *ledger_newest_master(const struct cluster *c, const char *shard)
{
    struct node *best = NULL;

    for (size_t i = 1; i < c->node_count; i++)
        if (leads_shard(c->nodes[i], shard) && (best == NULL || c->nodes[i]->config_epoch > best->config_epoch))
            best = c->nodes[i];
    return best;
}

/* ---- Versions ---- */

static struct ledger_state *state_new(void)
{
    return xcalloc(1, sizeof(struct ledger_state));
}

bool ledger_load(struct cluster *c, struct slice text)
{
    struct ledger *l = xmalloc(sizeof *l);
    bool valid;

    valid = ledger_parse(text, l);
    if (valid && c->sync->ledger == NULL)
        c->sync->ledger = state_new();
    if (valid && !c->sync->ledger->leading)
        c->sync->ledger->ledger = *l;
    free(l);
    return valid;
}

bool ledger_unsaved(struct cluster *c, struct buf *out)
{
    struct ledger_state *st = c->sync->ledger;

    if (st == NULL || !st->leading || st->versions.saved == st->versions.latest)
        return false;
    st->versions.saved = st->versions.latest;
    ledger_print(&st->ledger, out);
    return true;
}

/* All changes until the next save share one version. */
static void touch(struct ledger_state *st)
{
    st->versions.latest = st->versions.saved + 1;
    st->look = true;
}

void ledger_set_slot(struct ledger_state *st, unsigned slot, enum ledger_slot state)
{
    if (st->ledger.slots[slot] == state)
        return;
    touch(st);
    st->ledger.slots[slot] = (uint8_t)state;
    st->changed[slot] = st->versions.latest;
    bit_clear(st->contested, slot);
}

void ledger_clear(struct cluster *c, struct ledger_state *st)
{
    struct ledger *l = &st->ledger;

    snprintf(l->shard, sizeof l->shard, "%s", c->myself->shard_id);
    memset(l->slots, LEDGER_PLAIN, sizeof l->slots);
    l->move_count = 0;
    l->generation = ledger_generation(c);
    touch(st);
}

void ledger_lead(struct cluster *c, struct ledger_state *st)
{
    if (st->leading)
        return;
    st->leading = true;
    st->versions.saved = st->versions.latest;
    touch(st);
    if (ledger_of(c) == NULL)
        ledger_clear(c, st);
    for (unsigned s = 0; s < SLOTS; s++)
        st->changed[s] = st->versions.latest;
    memset(st->uncounted, 0xFF, sizeof st->uncounted);
}

/* ---- Changes ---- */

static bool may_add(const struct cluster *c, const struct ledger_event *event)
{
    const struct ledger *l = ledger_of(c);

    return node_is_master(c->myself) && l != NULL && l->move_count < LEDGER_MOVES_MAX && ledger_find(l, event->name) == NULL;
}

bool ledger_may_leave(const struct cluster *c, const struct ledger_event *event)
{
    for (size_t i = 0; i < event->job->slot_count; i++) {
        const slot_t slot = event->job->slots[i];

        if (c->owner[slot] != c->myself || ledger_slot_state(c, slot) == LEDGER_LEAVING)
            return false;
    }
    return may_add(c, event);
}

bool ledger_may_claim(const struct cluster *c, const struct ledger_event *event)
{
    for (size_t i = 0; i < event->job->slot_count; i++) {
        const slot_t slot = event->job->slots[i];

        if (ledger_slot_state(c, slot) != LEDGER_STALE || !bit_get(c->ownership->arriving, slot) || c->owner[slot] == NULL ||
            strcmp(c->owner[slot]->shard_id, event->peer) != 0)
            return false;
    }
    return may_add(c, event);
}

bool ledger_may_end(const struct cluster *c)
{
    static const uint8_t plain[SLOTS];
    const struct ledger_state *st = c->sync->ledger;

    return st != NULL && st->leading && st->ledger.move_count == 0 && st->versions.committed == st->versions.latest &&
           memcmp(st->ledger.slots, plain, sizeof plain) != 0;
}

static void add_move(struct ledger_state *st, const struct ledger_event *event, enum ledger_stage stage, enum ledger_slot state)
{
    struct ledger_move *m = &st->ledger.moves[st->ledger.move_count++];

    *m = (struct ledger_move){.stage = stage};
    snprintf(m->name, sizeof m->name, "%s", event->name);
    snprintf(m->peer, sizeof m->peer, "%s", event->peer);
    for (size_t i = 0; i < event->job->slot_count; i++) {
        bit_set(m->slots, event->job->slots[i]);
        ledger_set_slot(st, event->job->slots[i], state);
    }
}

static void remove_move(struct ledger_state *st, struct ledger_move *m)
{
    *m = st->ledger.moves[--st->ledger.move_count];
    touch(st);
}

static void arrive(struct cluster *c, const struct handover *job)
{
    for (size_t i = 0; i < job->slot_count; i++)
        ledger_set_slot(c->sync->ledger, job->slots[i], LEDGER_STALE);
    arrival_begin(c, job->slots, job->slot_count);
    c->sync->ledger->look = true;
}

static void give(struct ledger_state *st, struct ledger_move *m)
{
    m->stage = LEDGER_MOVE_GIVEN;
    for (unsigned s = 0; s < SLOTS; s++)
        if (bit_get(m->slots, s)) {
            ledger_set_slot(st, s, LEDGER_STALE);
            bit_set(st->uncounted, s);
        }
}

/* If an operator has given a slot to a third shard meanwhile, its keys stay for redis-cli --cluster fix (cluster.md, S4). */
static void stay(struct cluster *c, struct ledger_move *m)
{
    for (unsigned s = 0; s < SLOTS; s++) {
        struct node *owner = c->owner[s];
        bool ours;

        if (!bit_get(m->slots, s))
            continue;
        ours = owner == NULL || node_same_shard(owner, c->myself) || strcmp(owner->shard_id, m->peer) == 0;
        ledger_set_slot(c->sync->ledger, s, ours ? LEDGER_TAKEN : LEDGER_PLAIN);
        if (!ours && cluster_slot_keys(c, (slot_t)s) > 0)
            slots_set_importing(c, (slot_t)s, owner);
    }
    remove_move(c->sync->ledger, m);
}

static void forget(struct cluster *c, struct ledger_move *m, uint64_t source_epoch)
{
    if (source_epoch != 0 && c->myself->config_epoch <= source_epoch) { /* its claims may still be on their way */
        if (source_epoch >= EPOCH_MAX || !state_is_heard(c) || epoch_is_held(c))
            return;
        epoch_bump_above(c, source_epoch);
        c->pong_all = true;
    }
    remove_move(c->sync->ledger, m);
}

static struct ledger_move *find_move(struct ledger_state *st, const char *name, bool leaving)
{
    const struct ledger_move *m = ledger_find(&st->ledger, name);

    return m != NULL && (m->stage == LEDGER_MOVE_LEAVING) == leaving ? &st->ledger.moves[m - st->ledger.moves] : NULL;
}

void ledger_on_event(struct cluster *c, const struct ledger_event *event)
{
    struct ledger_state *st;
    struct ledger_move *m;

    if (!node_is_master(c->myself) || (c->sync->ledger == NULL && event->op != LEDGER_BEGIN && event->op != LEDGER_ARRIVE))
        return;
    if (c->sync->ledger == NULL)
        c->sync->ledger = state_new();
    st = c->sync->ledger;
    ledger_lead(c, st);
    switch (event->op) {
    case LEDGER_BEGIN:
        break;
    case LEDGER_END:
        if (ledger_may_end(c))
            ledger_clear(c, st);
        break;
    case LEDGER_COMMITTED:
        if (event->number > st->versions.committed && event->number <= st->versions.saved) {
            st->versions.committed = event->number;
            st->look = true;
        }
        break;
    case LEDGER_ARRIVE:
        arrive(c, event->job);
        break;
    case LEDGER_CLAIM:
        if (ledger_may_claim(c, event))
            add_move(st, event, LEDGER_MOVE_CLAIMED, LEDGER_TAKEN);
        break;
    case LEDGER_LEAVE:
        if (ledger_may_leave(c, event))
            add_move(st, event, LEDGER_MOVE_LEAVING, LEDGER_LEAVING);
        break;
    case LEDGER_GIVE:
        if ((m = find_move(st, event->name, true)) != NULL)
            give(st, m);
        break;
    case LEDGER_STAY:
        if ((m = find_move(st, event->name, true)) != NULL)
            stay(c, m);
        break;
    case LEDGER_FORGET:
        if ((m = find_move(st, event->name, false)) != NULL)
            forget(c, m, event->number);
        break;
    }
}
