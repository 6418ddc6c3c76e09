/*
 * command_slots.c - the subcommands of CLUSTER that assign slots.
 *
 * The rules of command.c hold, with one exception. With lazy_setslot, the changes of SETSLOT are written before its reply, but not synced.
 * They are durable at the next tick, or before the first message that could tell of a new claim. A reshard, in which redis-cli sends one
 * SETSLOT after the other, then costs a few syncs a second in place of several for each slot. New epochs never wait.
 */
#include "base/num.h"
#include "cluster/failover/role.h"
#include "cluster/identity/cluster_identity.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/epoch.h"
#include "cluster/step_priv.h"
#include "cluster/sync/sync_role.h"

static bool parse_slot(struct cluster *c, struct slice word, slot_t *out)
{
    int64_t value;

    if (!num_parse_i64(word, &value) || value < 0 || value >= SLOTS) {
        command_error(c, "Invalid or out of range slot");
        return false;
    }
    *out = (slot_t)value;
    return true;
}

/* ---- ADDSLOTS and its kin ---- */

/* Keys of the time when this node owned the slot before must not be found among the new ones. */
static bool refuse_dropping(struct cluster *c, slot_t slot)
{
    if (bit_get(c->ownership->arriving, slot)) {
        command_error(c, "Slot %u is arriving here by an atomic migration", slot);
        return true;
    }
    if (!bit_get(c->dropping, slot))
        return false;
    command_error(c, "Slot %u still holds keys of the time before it was lost, which are being dropped. Try again later", slot);
    return true;
}

/* Retained keys are complete, and may be the only copy if the target has died. So the slot can be given back with them. */
static bool refuse_owning(struct cluster *c, slot_t slot)
{
    return !slots_retained(c, slot) && refuse_dropping(c, slot);
}

/* May each of first..last be added (or deleted), and is it named once only? */
static bool check_assignable(struct cluster *c, uint8_t *named, slot_t first, slot_t last, bool del)
{
    for (unsigned s = first; s <= last; s++) {
        if (del && c->owner[s] == NULL) {
            command_error(c, "Slot %u is already unassigned", s);
            if (c->now >= c->ownership->free_until)
                memset(c->ownership->free, 0, sizeof c->ownership->free);
            bit_set(c->ownership->free, s);
            c->ownership->free_until = c->now + FREE_SLOT_MS;
            return false;
        }
        if (!del && c->owner[s] != NULL) {
            command_error(c, "Slot %u is already busy", s);
            return false;
        }
        if (!del && refuse_owning(c, (slot_t)s))
            return false;
        if (bit_get(named, s)) {
            command_error(c, "Slot %u specified multiple times", s);
            return false;
        }
        bit_set(named, s);
    }
    return true;
}

static void change_slots(struct cluster *c, const uint8_t *named, bool del)
{
    bool first = !del && c->myself->slot_count == 0;

    for (unsigned s = 0; s < SLOTS; s++) {
        if (!bit_get(named, s))
            continue;
        slots_set_importing(c, (slot_t)s, NULL);
        if (del)
            slots_unassign(c, (slot_t)s);
        else
            slots_assign(c, (slot_t)s, c->myself);
    }
    if (del)
        cluster_identity_suspend(c);
    if (first)
        cluster_tell_all(c, NEWS_TICKS); /* later ones go with the PINGs: docs/internals/cluster.md, G4 */
    command_done(c);
}

static bool refuse_replica(struct cluster *c, const char *name)
{
    if (!node_is_master(c->myself))
        command_error(c, "Please use %s only with masters.", name);
    else if (node_is_standby(c->myself))
        command_error(c, "A standby node cannot own slots");
    else
        return false;
    return true;
}

void command_change_slots(struct cluster *c, struct words w, bool del)
{
    uint8_t named[SLOT_BYTES] = {0};
    slot_t slot;

    if (w.count == 0) {
        command_wrong_arity(c, del ? "delslots" : "addslots");
        return;
    }
    for (size_t i = 0; i < w.count; i++)
        if (!parse_slot(c, w.at[i], &slot))
            return;
    if (!del && refuse_replica(c, "ADDSLOTS"))
        return;
    for (size_t i = 0; i < w.count; i++)
        if (!parse_slot(c, w.at[i], &slot) || !check_assignable(c, named, slot, slot, del))
            return;
    change_slots(c, named, del);
}

void command_change_ranges(struct cluster *c, struct words w, bool del)
{
    uint8_t named[SLOT_BYTES] = {0};
    slot_t first, last;

    if (w.count == 0 || w.count % 2 != 0) {
        command_wrong_arity(c, del ? "delslotsrange" : "addslotsrange");
        return;
    }
    if (!del && refuse_replica(c, "ADDSLOTSRANGE"))
        return;
    for (size_t i = 0; i < w.count; i += 2) {
        if (!parse_slot(c, w.at[i], &first) || !parse_slot(c, w.at[i + 1], &last))
            return;
        if (first > last) {
            command_error(c, "start slot number %u is greater than end slot number %u", first, last);
            return;
        }
        if (!check_assignable(c, named, first, last, del))
            return;
    }
    change_slots(c, named, del);
}

void command_flush_slots(struct cluster *c)
{
    if (cluster_has_keys(c)) {
        command_error(c, "DB must be empty to perform CLUSTER FLUSHSLOTS.");
        return;
    }
    slots_release_all(c, c->myself);
    cluster_identity_suspend(c);
    command_done(c);
}

/* ---- SETSLOT ---- */

static void done_slot(struct cluster *c, bool claimed)
{
    if (!c->config.lazy_setslot)
        cluster_changed_durable(c);
    else if (claimed)
        cluster_changed_claim(c);
    else
        cluster_changed(c);
    command_ok(c);
}

static void set_migrating(struct cluster *c, slot_t slot, struct slice id)
{
    struct node *n = node_find_slice(c, id);

    if (c->owner[slot] != c->myself)
        command_error(c, "I'm not the owner of hash slot %u", slot);
    else if (n == NULL)
        command_error(c, "I don't know about node %.*s", WORD(id));
    else if (node_is(n, NODE_REPLICA | NODE_HANDSHAKE | NODE_STANDBY))
        command_error(c, "Target node is not a master");
    else if (n == c->myself)
        command_error(c, "I'm already the owner of hash slot %u", slot);
    else {
        slots_set_migrating(c, slot, n);
        done_slot(c, false);
    }
}

static void set_importing(struct cluster *c, slot_t slot, struct slice id)
{
    struct node *n = node_find_slice(c, id);

    if (c->owner[slot] == c->myself)
        command_error(c, "I'm already the owner of hash slot %u", slot);
    else if (n == NULL)
        command_error(c, "I don't know about node %.*s", WORD(id));
    else if (node_is(n, NODE_REPLICA | NODE_HANDSHAKE | NODE_STANDBY) || n == c->myself)
        command_error(c, "Target node is not a master");
    else if (!refuse_dropping(c, slot)) {
        slots_set_importing(c, slot, n);
        done_slot(c, false);
    }
}

static void set_node(struct cluster *c, slot_t slot, struct slice id)
{
    struct node *n = command_known_node(c, id), *me = c->myself;
    bool was_mine = c->owner[slot] == me, has_keys = cluster_slot_keys(c, slot) > 0, bumped;
    const uint64_t owner_epoch = c->owner[slot] != NULL && !was_mine ? c->owner[slot]->config_epoch : 0;

    if (n == NULL)
        return;
    if (!node_is_master(n) || node_is_standby(n)) {
        command_error(c, "Target node is not a master");
        return;
    }
    if (was_mine && n != me && has_keys) {
        command_error(c, "Can't assign hashslot %u to a different node while I still hold keys for this hash slot.", slot);
        return;
    }
    if (n == me && (refuse_owning(c, slot) || (c->importing[slot] != NULL && command_refuse_new_epoch(c))))
        return;
    if (!has_keys)
        slots_set_migrating(c, slot, NULL);
    slots_assign(c, slot, n);
    if (n == me && c->importing[slot] != NULL) {
        /* The end of an import: the claim needs an epoch that beats the source's. */
        bumped = epoch_bump_above(c, owner_epoch);
        slots_set_imported(c, slot, c->importing[slot]);
        slots_set_importing(c, slot, NULL);
        c->pong_all |= bumped || !c->config.lazy_setslot;
    }
    done_slot(c, n == me);
    if (was_mine && n != me && me->slot_count == 0 && c->config.allow_replica_migration && c->replication && sync_role_may_follow(c, n)) {
        action_log(c, LOG_NOTICE, "Configuration change detected. Reconfiguring myself as a replica of %.40s", n->id);
        role_follow(c, n);
    }
}

void command_set_slot(struct cluster *c, struct words w)
{
    slot_t slot;

    if (w.count < 2) {
        command_wrong_arity(c, "setslot");
        return;
    }
    if (refuse_replica(c, "SETSLOT") || !parse_slot(c, w.at[0], &slot))
        return;
    if (w.count == 3 && slice_is(w.at[1], "migrating")) {
        set_migrating(c, slot, w.at[2]);
    } else if (w.count == 3 && slice_is(w.at[1], "importing")) {
        set_importing(c, slot, w.at[2]);
    } else if (w.count == 2 && slice_is(w.at[1], "stable")) {
        slots_set_migrating(c, slot, NULL);
        slots_set_importing(c, slot, NULL);
        done_slot(c, false);
    } else if (w.count == 3 && slice_is(w.at[1], "node")) {
        set_node(c, slot, w.at[2]);
    } else {
        command_error(c, "Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP");
    }
}
