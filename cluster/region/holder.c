/*
 * holder.c - decides what a master marks, exchanges announcements among standby nodes, and applies release.h to them.
 *
 * (1) A slot enters the marks with the claim that ends its import, so the target logs the gain before the source can log the loss.
 * (2) A slot leaves the marks before anything can delete one of its keys, even while writes are paused.
 * (3) Announcements leave on outbound links only, so that a recipient can tell their order.
 * (4) A verdict other than RELEASE_WAIT stands until the driver reports another wait. Until then the node consents to no withdrawal,
 *     because it may be relying on that copy without having saved its partners yet.
 */
#include "cluster/region/holder.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "cluster/bus/message.h"
#include "cluster/failover/standing.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/ownership_state.h"
#include "cluster/region/region_state.h"
#include "cluster/sync/ledger_rules.h"
#include "cluster/sync/roster.h"
#include "cluster/sync/sync_shard.h"

enum { ANNOUNCE_MS = 1000, PATIENCE_ANNOUNCEMENTS = 3, PATIENCE_MS_MAX = 15000 };

struct node_holdings {
    struct release_note note;
    link_t link;
    msec_t heard_at, advanced_at;
};

struct holdings_state {
    struct holdings applied;
    msec_t clock_offset; /* of the hybrid clock from c->now; it only grows within a generation */
    uint64_t clock;      /* the greatest that a stamp or an announcement has shown in this generation */

    /* On a master */
    msec_t marked_at; /* when a periodic mark was last due */
    uint64_t ledger_version;
    bool masters_due; /* slots have begun to leave, so the target's clock must overtake their stamp */

    /* On a standby node */
    bool is_reported;
    struct release_note note;
    msec_t waiting_since, announced_at;
    bool decision_due;
    bool announcement_due, waiters_due; /* to the whole region; to the nodes that wait */
    struct holder_verdict verdict;
    uint8_t readable[SLOT_BYTES];
};

/* A node without regions needs no memory for this. */
static struct holdings_state *state_of(struct cluster *c)
{
    if (c->region->holdings == NULL)
        c->region->holdings = xcalloc(1, sizeof *c->region->holdings);
    return c->region->holdings;
}

static const struct holdings_state *state_seen(const struct cluster *c)
{
    static struct holdings_state none; /* never written; as a constant it would take space in the program file */

    return c->region->holdings != NULL ? c->region->holdings : &none;
}

const struct holder_verdict *holder_verdict(const struct cluster *c)
{
    return &state_seen(c)->verdict;
}

const struct holdings *holder_own(const struct cluster *c)
{
    return &state_seen(c)->applied;
}

bool holder_lacks_slots(const struct cluster *c)
{
    const uint64_t generation = holdings_newest(holder_own(c)).generation;
    uint8_t held[SLOT_BYTES], lacking[SLOT_BYTES];

    if (generation == 0 || generation >= c->generation || c->myself->master == NULL)
        return false;
    holdings_slots(holder_own(c), held);
    memcpy(lacking, c->myself->master->slots, SLOT_BYTES);
    slot_mask_remove(lacking, held);
    return slot_mask_count(lacking) > 0;
}

void holder_readable_slots(const struct cluster *c, uint8_t out[SLOT_BYTES])
{
    memcpy(out, state_seen(c)->readable, SLOT_BYTES);
}

/* ---- The clock ---- */

static void overtake(struct cluster *c, uint64_t clock)
{
    struct holdings_state *st = state_of(c);

    if (clock > st->clock)
        st->clock = clock;
    if ((msec_t)clock > c->now + st->clock_offset)
        st->clock_offset = (msec_t)clock - c->now;
}

static void overtake_holdings(struct cluster *c, const struct holdings *h)
{
    if (holdings_newest(h).generation == c->generation)
        overtake(c, holdings_newest(h).clock);
}

static struct stamp next_stamp(struct cluster *c, msec_t unix_ms)
{
    const struct holdings_state *st = state_of(c);
    const uint64_t running = (uint64_t)(c->now + st->clock_offset);

    return (struct stamp){.generation = c->generation, .clock = running > st->clock ? running : st->clock + 1, .unix_ms = unix_ms};
}

/* ---- The marks of a master ---- */

/* A master that may have been replaced must not outrank its successor. */
static bool may_stamp(const struct cluster *c)
{
    return c->generation != 0 && c->standby_count > 0 && c->myself->slot_count > 0 && !c->yielded && !cluster_data_lost(c) &&
           !cluster_is_unheard(c) && c->now <= cluster_writes_until(c) && (!sync_is_on(c) || roster_is_leading(c));
}

static void survey_slot(const struct cluster *c, const struct ledger *ledger, slot_t slot, struct holdings_change *out)
{
    const enum ledger_slot state = ledger != NULL ? (enum ledger_slot)ledger->slots[slot] : LEDGER_PLAIN;
    const bool is_own = c->owner[slot] == c->myself;

    if (state == LEDGER_STALE || state == LEDGER_AWAY || c->migrating[slot] != NULL)
        return;
    if (!is_own && (c->importing[slot] != NULL || bit_get(c->dropping, slot) || bit_get(c->ownership->arriving, slot)))
        return;
    if (is_own || c->owner[slot] == NULL || state != LEDGER_PLAIN)
        bit_set(out->intact, slot);
    /* A new master may have inherited an open claim without its keys. */
    if (is_own && state != LEDGER_LEAVING && (!bit_get(c->claimed, slot) || bit_get(c->handed, slot)))
        bit_set(out->served, slot);
}

static void survey(struct cluster *c, const struct holdings *last, struct holdings_change *out)
{
    const struct ledger *ledger = ledger_of(c);
    uint8_t relevant[SLOT_BYTES];
    slot_t first, end;

    (void)holdings_slots(last, relevant);
    slot_mask_add(relevant, c->myself->slots);
    for (unsigned next = 0; slots_next_range(relevant, &next, &first, &end);)
        for (unsigned slot = first; slot <= end; slot++)
            survey_slot(c, ledger, (slot_t)slot, out);
    slot_mask_remove(out->served, c->offered); /* after a restart, a departing slot is served again */
    if (region_has_bug(c, HOLDER_BUG_EARLY_GAIN))
        slot_mask_add(out->served, c->ownership->arriving);
    if (region_has_bug(c, HOLDER_BUG_LATE_RELEASE))
        slot_mask_add(out->intact, c->dropping);
}

/* Most steps change no slot, and need no survey. */
static bool may_have_changed(const struct cluster *c, const struct holdings_state *st)
{
    for (size_t i = 0; i < c->action_count; i++)
        if (c->actions[i].type != CLUSTER_SEND)
            return true;
    return st->ledger_version != ledger_versions(c).latest;
}

bool holder_next_mark(struct cluster *c, const struct holder_log *log, struct holdings *out)
{
    struct holdings_change change;
    struct holdings_state *st;
    bool is_time;

    if (!node_is_master(c->myself) || (c->standby_count == 0 && holdings_newest(log->last).generation == 0))
        return false;
    st = state_of(c);
    is_time = c->now - st->marked_at >= HOLDER_MARK_MS - CLUSTER_TICK_MS / 2;
    if (!is_time && !may_have_changed(c, st))
        return false;
    st->ledger_version = ledger_versions(c).latest;
    if (is_time)
        st->marked_at = c->now;
    overtake_holdings(c, log->last);
    change = (struct holdings_change){.stamp = !log->is_paused && may_stamp(c) ? next_stamp(c, log->unix_ms) : (struct stamp){0}};
    survey(c, log->last, &change);
    *out = *log->last;
    holdings_apply(out, &change);
    if (!(is_time && change.stamp.generation != 0) && holdings_same_slots(out, log->last))
        return false;
    st->masters_due |= out->leaving_count > log->last->leaving_count;
    st->applied = *out;
    overtake_holdings(c, out);
    return true;
}

/* ---- Announcements ---- */

/* The number of messages that a node sends in a second does not grow with the region. */
static msec_t announce_ms(const struct cluster *c)
{
    return ANNOUNCE_MS * (1 + (msec_t)c->standby_count / SMALL_NODES);
}

static msec_t patience_ms(const struct cluster *c)
{
    const msec_t least_ms = PATIENCE_ANNOUNCEMENTS * announce_ms(c);
    const msec_t wanted_ms = c->config.node_timeout_ms < PATIENCE_MS_MAX ? c->config.node_timeout_ms : PATIENCE_MS_MAX;

    return wanted_ms > least_ms ? wanted_ms : least_ms;
}

/* A node that has fallen silent may have lost its disk. */
static const struct release_note *note_of(const struct cluster *c, const struct node *n)
{
    if (n == c->myself)
        return &state_seen(c)->note;
    if (n->holdings == NULL || !node_is_standby(n) || c->now - n->holdings->heard_at > PATIENCE_ANNOUNCEMENTS * announce_ms(c))
        return NULL;
    return &n->holdings->note;
}

const struct holdings *holder_of(const struct cluster *c, const struct node *n)
{
    const struct release_note *note = note_of(c, n);

    return note != NULL ? &note->held : NULL;
}

static void keep_note(struct cluster *c, struct node *sender, link_t link, const struct release_note *note)
{
    if (sender->holdings == NULL)
        sender->holdings = xcalloc(1, sizeof *sender->holdings);
    if (stamp_compare(holdings_newest(&note->held), holdings_newest(&sender->holdings->note.held)) > 0)
        sender->holdings->advanced_at = c->now;
    state_of(c)->waiters_due |= state_of(c)->is_reported && note->id != sender->holdings->note.id;
    sender->holdings->note = *note;
    sender->holdings->link = link;
    sender->holdings->heard_at = c->now;
    state_of(c)->decision_due = true;
}

void holder_on_message(struct cluster *c, struct node *sender, link_t link, struct slice bytes)
{
    struct release_note *note = xmalloc(sizeof *note);

    if (sender != c->myself && release_note_parse(bytes, note)) {
        overtake(c, note->clock);
        if (node_is_standby(c->myself) && node_is_standby(sender) && (note_of(c, sender) == NULL || link >= sender->holdings->link))
            keep_note(c, sender, link, note);
    }
    free(note);
}

static void send_note(struct cluster *c, const struct node *to)
{
    struct holdings_state *st = state_of(c);
    struct buf text = {0};

    st->note.clock = st->clock;
    st->note.consent = to->holdings != NULL && st->verdict.verdict != RELEASE_GO ? to->holdings->note.withdrawal : 0;
    st->note.seen = to->holdings != NULL ? to->holdings->note.id : 0;
    release_note_print(&st->note, &text);
    (void)message_send_region(c, to->out, REGION_MESSAGE_HOLDINGS, buf_slice(&text));
    buf_free(&text);
}

/* Masters read only the clock. Through the standby nodes it reaches every shard. */
static bool is_due(const struct cluster *c, const struct holdings_state *st, const struct node *to)
{
    const struct release_note *note = note_of(c, to);

    if (!node_is_standby(c->myself))
        return st->masters_due && node_is_master(to) && !node_is_standby(to) && to->generation != 0;
    if (st->announcement_due)
        return node_is_standby(to) || to == c->myself->master;
    return st->waiters_due && note != NULL && note->wait != RELEASE_NONE;
}

void holder_send(struct cluster *c)
{
    struct holdings_state *st = c->region->holdings;

    if (st == NULL || !(st->announcement_due || st->waiters_due || st->masters_due))
        return;
    for (size_t i = 1; i < c->node_count; i++)
        if (is_due(c, st, c->nodes[i]))
            send_note(c, c->nodes[i]);
    if (st->announcement_due)
        st->announced_at = c->now;
    st->announcement_due = st->waiters_due = st->masters_due = false;
}

/* ---- Waiting ---- */

static bool has_standby(const struct cluster *c, const struct node *master)
{
    for (size_t i = 0; i < c->node_count; i++)
        if (c->nodes[i]->master == master && note_of(c, c->nodes[i]) != NULL)
            return true;
    return false;
}

static void explain(const struct cluster *c, const struct release_decision *d, struct holder_verdict *v)
{
    unsigned next = 0;
    slot_t slot = 0, last;

    v->needed_count = slot_mask_count(d->needed);
    (void)slots_next_range(d->needed, &next, &slot, &last);
    if (d->withdraws)
        snprintf(v->reason, sizeof v->reason, "every standby node must answer before this node can discard its outdated full sync");
    else if (c->owner[slot] == NULL)
        snprintf(v->reason, sizeof v->reason, "slot %u has no owner", slot);
    else if (!has_standby(c, c->owner[slot]))
        snprintf(v->reason, sizeof v->reason, "slot %u belongs to master %s, which has no reachable standby node", slot,
                 c->owner[slot]->id);
    else
        snprintf(v->reason, sizeof v->reason, "no standby node of master %s has a newer copy of slot %u yet", c->owner[slot]->id, slot);
}

static void ask_rules(const struct cluster *c, struct release_decision *out)
{
    struct release_node *nodes = xcalloc(c->node_count, sizeof *nodes);
    struct release_region region = {.nodes = nodes, .is_overdue = c->now - state_seen(c)->waiting_since > patience_ms(c)};

    for (size_t i = 0; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (node_is_standby(n))
            nodes[region.count++] =
                (struct release_node){.note = note_of(c, n),
                                      .owned = n->master != NULL ? n->master->slots : NULL,
                                      .is_damaged = (node_sickness(n) & HEALTH_DAMAGED) != 0,
                                      .is_advancing = n->holdings != NULL && c->now - n->holdings->advanced_at <= patience_ms(c)};
    }
    region.is_overdue &= !region_has_bug(c, HOLDER_BUG_NO_REFETCH);
    release_decide(&region, out);
    free(nodes);
}

static void decide(struct cluster *c, struct holdings_state *st)
{
    struct release_decision d = {.verdict = RELEASE_GO};

    if (st->note.wait == RELEASE_PREPARED && (!node_is_standby(c->myself) || holdings_newest(&st->note.next).generation != c->generation))
        d = (struct release_decision){.verdict = RELEASE_REFETCH, .withdraws = true};
    else if (node_is_standby(c->myself) && !region_has_bug(c, HOLDER_BUG_NO_WAIT))
        ask_rules(c, &d);
    if (d.withdraws != (st->note.withdrawal != 0)) {
        st->note.withdrawal = d.withdraws ? rng_next(&c->rng) | 1 : 0;
        st->announcement_due = true;
    }
    st->verdict = (struct holder_verdict){.wait = st->note.wait, .id = st->note.id, .verdict = d.verdict, .partners = d.partners};
    if (d.verdict == RELEASE_WAIT)
        explain(c, &d, &st->verdict);
}

/* Reads of a slot end before the driver learns that it may give the slot up. */
static void update_readable(struct cluster *c, struct holdings_state *st)
{
    uint8_t readable[SLOT_BYTES], kept[SLOT_BYTES];

    (void)holdings_slots(&st->applied, readable);
    if (st->verdict.verdict == RELEASE_GO) {
        (void)holdings_slots(&st->note.next, kept);
        slot_mask_keep(readable, kept);
    }
    if (memcmp(readable, st->readable, SLOT_BYTES) == 0)
        return;
    memcpy(st->readable, readable, SLOT_BYTES);
    cluster_map_changed(c);
}

/* ---- The step ---- */

void holder_on_event(struct cluster *c, const struct holdings_event *event)
{
    struct holdings_state *st = state_of(c);
    const bool is_same_wait = event->note.wait == st->note.wait && event->note.id == st->note.id;
    const uint64_t withdrawal = is_same_wait ? st->note.withdrawal : 0;

    st->announcement_due |= !st->is_reported || !is_same_wait || !holdings_same_slots(&event->note.held, &st->note.held);
    st->is_reported = st->decision_due = st->waiters_due = true;
    st->applied = event->applied;
    st->note = event->note;
    st->note.withdrawal = withdrawal;
    overtake_holdings(c, &st->applied);
    /* Pass on the clock of the data that waits too. Otherwise a shard with a slower clock would seem to be still catching up with it. */
    if (st->note.wait != RELEASE_NONE)
        overtake_holdings(c, &st->note.next);
    if (is_same_wait)
        return;
    st->waiting_since = c->now;
    st->verdict = (struct holder_verdict){.wait = st->note.wait, .id = st->note.id};
}

void holder_on_generation(struct cluster *c)
{
    struct holdings_state *st = state_of(c);

    for (size_t i = 0; i < c->node_count; i++) {
        free(c->nodes[i]->holdings);
        c->nodes[i]->holdings = NULL;
    }
    st->clock = 0;
    st->clock_offset = 0;
    st->decision_due = true;
}

void holder_run(struct cluster *c, enum cluster_event_type type)
{
    struct holdings_state *st = c->region->holdings;

    if (st == NULL || (type != CLUSTER_EVENT_TICK && !st->decision_due))
        return;
    st->decision_due = false;
    st->announcement_due |= st->is_reported && c->now - st->announced_at >= announce_ms(c);
    if (st->note.wait != RELEASE_NONE && st->verdict.verdict == RELEASE_WAIT && !c->region->pinned)
        decide(c, st);
    if (node_is_standby(c->myself))
        update_readable(c, st);
}
