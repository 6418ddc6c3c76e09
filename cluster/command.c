/*
 * command.c - what operators and redis-cli ask for. The commands that assign slots are in command_slots.c.
 *
 * (1) All words are checked before anything changes.
 * (2) +OK means durable: every change here is marked so that a synced PERSIST stands before the reply.
 */
#include "base/num.h"
#include "cluster/bus/handshake.h"
#include "cluster/bus/link.h"
#include "cluster/failover/election.h"
#include "cluster/failover/failure.h"
#include "cluster/failover/manual.h"
#include "cluster/failover/role.h"
#include "cluster/failover/stepdown.h"
#include "cluster/identity/cluster_identity.h"
#include "cluster/identity/self_check.h"
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/model/slots.h"
#include "cluster/outlook.h"
#include "cluster/ownership/claim.h"
#include "cluster/ownership/epoch.h"
#include "cluster/placement/repair_pause.h"
#include "cluster/placement/spread.h"
#include "cluster/region/adoption.h"
#include "cluster/region/removal.h"
#include "cluster/step_priv.h"
#include "cluster/sync/round.h"
#include "cluster/sync/sync_role.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/witness.h"

#include <arpa/inet.h>

/* ---- Replies ---- */

static void reply_words(struct cluster *c, const char *name) /* a number of words that no form of the command has */
{
    command_error(c, "unknown subcommand or wrong number of arguments for '%s'. Try CLUSTER HELP.", name);
}

static void reply_integer(struct cluster *c, int64_t value)
{
    c->reply.type = CLUSTER_REPLY_INTEGER;
    c->reply.integer = value;
}

/* ---- MEET, FORGET, RESET ---- */

/* A numeric address in its usual spelling. */
static bool parse_ip(struct slice word, char out[CLUSTER_IP_SIZE])
{
    char text[CLUSTER_IP_SIZE];
    unsigned char address[16];

    if (word.size >= sizeof text)
        return false;
    memcpy(text, word.data, word.size);
    text[word.size] = '\0';
    if (inet_pton(AF_INET, text, address) == 1)
        return inet_ntop(AF_INET, address, out, CLUSTER_IP_SIZE) != NULL;
    return inet_pton(AF_INET6, text, address) == 1 && inet_ntop(AF_INET6, address, out, CLUSTER_IP_SIZE) != NULL;
}

static void meet(struct cluster *c, struct words w)
{
    char ip[CLUSTER_IP_SIZE];
    int64_t port, bus;

    if (w.count != 2 && w.count != 3) {
        reply_words(c, "MEET");
        return;
    }
    if (!num_parse_i64(w.at[1], &port)) {
        command_error(c, "Invalid base port specified: %.*s", WORD(w.at[1]));
        return;
    }
    bus = port <= UINT16_MAX ? port + CLUSTER_PORT_INCREMENT : 0;
    if (w.count == 3 && !num_parse_i64(w.at[2], &bus)) {
        command_error(c, "Invalid bus port specified: %.*s", WORD(w.at[2]));
        return;
    }
    if (!parse_ip(w.at[0], ip) || port <= 0 || port > UINT16_MAX || bus <= 0 || bus > UINT16_MAX) {
        command_error(c, "Invalid node address specified: %.*s:%.*s", WORD(w.at[0]), WORD(w.at[1]));
        return;
    }
    handshake_start(c, ip, (uint16_t)port, 0, (uint16_t)bus, true);
    command_ok(c); /* a handshake is not written to nodes.conf */
}

static void forget(struct cluster *c, struct words w)
{
    struct node *n;

    if (w.count != 1) {
        command_wrong_arity(c, "forget");
        return;
    }
    n = node_find_slice(c, w.at[0]);
    if (n == NULL && w.at[0].size == CLUSTER_ID_SIZE && handshake_forgotten(c, (const char *)w.at[0].data)) {
        command_ok(c);
        return;
    }
    if (n == NULL) {
        command_error(c, "Unknown node %.*s", WORD(w.at[0]));
    } else if (n == c->myself) {
        command_error(c, "I tried hard but I can't forget myself...");
    } else if (c->myself->master == n) {
        command_error(c, "Can't forget my master!");
    } else {
        handshake_forget(c, n->id, BLACKLIST_TTL_MS);
        removal_add(c, n);
        handshake_remove_node(c, n);
        command_done(c);
    }
}

static bool refuse_last_copy(struct cluster *c)
{
    if (!sync_is_last_copy(c) || (c->region->displaced && c->myself->slot_count == 0))
        return false;
    command_error(c, "This node is the last member of its in-sync set and cannot leave the shard");
    return true;
}

static bool refuse_pinned(struct cluster *c)
{
    if (c->region->pinned || c->yielded)
        command_error(c, "A promotion or switchover is in progress. See CLUSTER REGION STATUS");
    return c->region->pinned || c->yielded;
}

static void reset(struct cluster *c, struct words w)
{
    bool hard = w.count == 1 && slice_is(w.at[0], "hard"), had_record = c->sync->own != NULL;
    const bool is_copy = identity_is_copy(c), keys_are_void = is_copy || c->region->displaced;
    struct node *me = c->myself;
    char id[CLUSTER_ID_SIZE + 1] = "";

    if (w.count > 1) {
        reply_words(c, "RESET");
        return;
    }
    if (w.count == 1 && !hard && !slice_is(w.at[0], "soft")) {
        command_error(c, "syntax error");
        return;
    }
    if (node_is_master(me) && cluster_has_keys(c) && !keys_are_void) {
        command_error(c, "CLUSTER RESET can't be called with master nodes containing keys");
        return;
    }
    if (!is_copy && (refuse_last_copy(c) || refuse_pinned(c)))
        return;
    sync_leave(c);
    manual_reset(c);
    election_cancel(c);
    if (!node_is_master(me) || keys_are_void) {
        role_promote(c);
        c->flush_due = true;
    }
    slots_clear_marks(c);
    for (unsigned s = 0; s < SLOTS; s++)
        slots_unassign(c, (slot_t)s);
    while (c->node_count > 1)
        handshake_remove_node(c, c->nodes[c->node_count - 1]);
    c->failover->ballot_count = 0;
    c->failover->reelection = (struct reelection){0};
    c->failover->spread.pause_end = 0;
    c->bus->repair = (struct repair_pause){0};
    c->bus->resets++;
    claim_forget_all(c, c->myself);
    handshake_forget_none(c);
    /* If the node crashed before its flush, it would claim the slots of its old keys (S8). They are marked until the step ends. */
    for (unsigned s = 0; s < SLOTS; s++)
        slots_set_dropping(c, (slot_t)s, (had_record || is_copy) && cluster_slot_keys(c, (slot_t)s) > 0);
    if (hard) {
        c->current_epoch = c->failover->last_vote_epoch = c->failover->lost_since = me->config_epoch = 0;
        c->failover->lost_first = c->failover->lost_last = 0;
        rng_hex(&c->rng, id, CLUSTER_ID_SIZE);
        node_rename(c, me, id);
        witness_clear(c);
        c->sync->salt = 0;
        c->sync->view_due = true;
        action_log(c, LOG_NOTICE, "Node hard reset, now I'm %.40s", me->id);
    }
    rng_hex(&c->rng, id, CLUSTER_ID_SIZE); /* its former shard would take it for a successor or a rival if it joined as a master */
    node_set_shard_id(c, me, id);
    adoption_reset(c);
    cluster_identity_forget(c);
    self_check_overrule(c);
    c->left_due = true;
    command_done(c);
}

/* ---- Epochs ---- */

static void set_config_epoch(struct cluster *c, struct words w)
{
    int64_t epoch;

    if (w.count != 1) {
        command_wrong_arity(c, "set-config-epoch");
    } else if (!num_parse_i64(w.at[0], &epoch)) {
        command_error(c, "value is not an integer or out of range");
    } else if (epoch < 0) {
        command_error(c, "Invalid config epoch specified: %lld", (long long)epoch);
    } else if (c->node_count > 1) {
        command_error(c, "The user can assign a config epoch only when the node does not know any other node.");
    } else if (c->myself->config_epoch != 0) {
        command_error(c, "Node config epoch is already non-zero");
    } else {
        node_set_config_epoch(c, c->myself, (uint64_t)epoch);
        epoch_see(c, (uint64_t)epoch);
        action_log(c, LOG_WARNING, "configEpoch set to %lld via CLUSTER SET-CONFIG-EPOCH", (long long)epoch);
        command_done(c);
    }
}

static void bump_epoch(struct cluster *c)
{
    bool bumped;

    if (command_refuse_new_epoch(c))
        return;
    bumped = node_is_master(c->myself) && epoch_bump(c);
    c->reply.type = CLUSTER_REPLY_STATUS;
    c->reply.text = action_text(c, "%s %llu", bumped ? "BUMPED" : "STILL",
                                (unsigned long long)node_effective_epoch(c->myself));
}

static void count_failure_reports(struct cluster *c, struct words w)
{
    struct node *n;

    if (w.count != 1) {
        command_wrong_arity(c, "count-failure-reports");
        return;
    }
    n = command_known_node(c, w.at[0]);
    if (n != NULL)
        reply_integer(c, (int64_t)failure_report_count(c, n));
}

/* ---- Replication ---- */

static void replicate(struct cluster *c, struct words w)
{
    struct node *n, *me = c->myself;

    if (w.count != 1) {
        command_wrong_arity(c, "replicate");
        return;
    }
    n = command_known_node(c, w.at[0]);
    if (n == NULL || refuse_pinned(c))
        return;
    if (n == me) {
        command_error(c, "Can't replicate myself");
    } else if (!node_is_master(n)) {
        command_error(c, "I can only replicate a master, not a replica.");
    } else if (node_is_standby(n)) {
        command_error(c, "That node is a standby node. Replicate a master of the active region");
    } else if (node_is_master(me) && (me->slot_count > 0 || (cluster_has_keys(c) && !c->region->displaced))) {
        command_error(c, "To set a master the node must be empty and without assigned slots.");
    } else if (!c->replication) {
        command_error(c, "this node cannot replicate yet");
    } else if (sync_in_shard(c, n) || !refuse_last_copy(c)) {
        if (me->master != n)
            role_follow(c, n);
        command_done(c);
    }
}

static void failover(struct cluster *c, struct words w)
{
    bool force = w.count == 1 && slice_is(w.at[0], "force");
    bool takeover = w.count == 1 && slice_is(w.at[0], "takeover");
    const struct node *me = c->myself;

    if (w.count > 1)
        reply_words(c, "FAILOVER");
    else if (w.count == 1 && !force && !takeover)
        command_error(c, "syntax error");
    else if (identity_is_copy(c)) {
        self_check_readmit(c);
        c->reply = (struct cluster_reply){.type = CLUSTER_REPLY_STATUS, .text = "CHECKING See node_identity in INFO replication"};
    } else if (node_is_standby(me))
        command_error(c, "A standby node cannot take over. Use cairn-cluster switchover or cairn-cluster promote");
    else if (refuse_pinned(c))
        return;
    else if (!sync_is_electable(c, me))
        command_error(c, "not in the in-sync set");
    else if (takeover && !sync_is_active(c) && stepdown_accept_loss(c))
        command_ok(c);
    else if (node_is_master(me))
        command_error(c, "You should send CLUSTER FAILOVER to a replica");
    else if (me->master == NULL)
        command_error(c, "I'm a replica but my master is unknown to me");
    else if (!force && !takeover && (node_is(me->master, NODE_FAIL) || me->master->out == NULL))
        command_error(c, "Master is down or failed, please use CLUSTER FAILOVER FORCE");
    else if (!c->repl_whole && !((c->repl_unconfirmed || sync_is_active(c)) && (force || takeover)))
        command_error(c, "The data of this replica is not complete, it cannot become a master");
    else if (cluster_is_damaged(c) && !force && !takeover)
        command_error(c, "The data of this replica is damaged. If it is the last copy, use CLUSTER FAILOVER FORCE");
    else if (sync_is_active(c) && round_is_hopeless(c, &c->sync->own->record))
        command_error(c, "A majority of the shard's witnesses is unreachable. If they are gone for good, use SYNCSET RESET");
    else {
        spread_on_failover_command(c);
        manual_begin(c, takeover ? MANUAL_TAKEOVER : force ? MANUAL_FORCE : MANUAL_PLANNED);
        command_ok(c);
    }
}

/* ---- Seeds and self-repair ---- */

/* Unlike MEET, this cannot add a node: if another one answers at the address, dial.c gives the address up again. */
static void locate(struct cluster *c, struct words w)
{
    struct node *n = w.count == 4 ? node_find_slice(c, w.at[0]) : NULL;
    char ip[CLUSTER_IP_SIZE];
    uint64_t port, bus;

    if (n == NULL || n == c->myself || !parse_ip(w.at[1], ip) || !num_parse_u64(w.at[2], &port) || !num_parse_u64(w.at[3], &bus) ||
        port > UINT16_MAX || bus > UINT16_MAX) {
        command_error(c, "Unknown node or invalid address");
        return;
    }
    command_ok(c);
    if (!node_is(n, NODE_PFAIL | NODE_FAIL | NODE_NOADDR) || (strcmp(n->ip, ip) == 0 && n->bus_port == bus))
        return;
    if (n->out != NULL)
        link_close(c, n->out);
    node_set_address(c, n, ip, n->bus_port == bus ? node_base_port(c, n) : (uint16_t)port, node_second_port(c, n), (uint16_t)bus);
    node_set_flags(c, n, 0, NODE_NOADDR);
    action_log(c, LOG_NOTICE, "seeds_located node=%.40s address=%s", n->id, ip);
}

/* A synchronous master steps down only at the word of its witnesses, and they do not answer a node that they have forgotten. */
static void yield(struct cluster *c, struct words w)
{
    struct node *n = w.count == 1 ? node_find_slice(c, w.at[0]) : NULL;

    if (n == NULL || !node_is_voter(c->myself) || !sync_role_is_rival(c, n) || !round_reaches(c, n)) {
        command_error(c, "That node has not replaced this one");
        return;
    }
    action_log(c, LOG_WARNING, "The cluster has forgotten this master. Following its successor %.40s", n->id);
    role_follow(c, n);
    command_done(c);
}

static void repair(struct cluster *c, struct words w)
{
    const bool holds = w.count == 2 && slice_is(w.at[0], "hold");
    uint64_t seconds = 0;

    if (!holds && (w.count != 1 || (!slice_is(w.at[0], "pause") && !slice_is(w.at[0], "resume")))) {
        command_error(c, "CLUSTER REPAIR takes PAUSE, RESUME or HOLD seconds");
    } else if (holds && (!num_parse_u64(w.at[1], &seconds) || seconds == 0 || seconds > REPAIR_HOLD_SECONDS_MAX)) {
        command_error(c, "A hold lasts from 1 to %d seconds", REPAIR_HOLD_SECONDS_MAX);
    } else if (holds) {
        repair_pause_hold(c, (msec_t)seconds * 1000);
        command_done(c);
    } else {
        repair_pause_set(c, slice_is(w.at[0], "pause"));
        command_done(c);
        if (!outlook_has_majority(c))
            command_error(c, "This node has saved the request, but reaches no majority of a cluster. The others get it when they connect");
    }
}

void command_run(struct cluster *c, const struct cluster_command *command)
{
    struct words w = {command->argc, command->argv};

    switch (command->type) {
    case CLUSTER_CMD_MEET:
        meet(c, w);
        break;
    case CLUSTER_CMD_ADDSLOTS:
        command_change_slots(c, w, false);
        break;
    case CLUSTER_CMD_ADDSLOTSRANGE:
        command_change_ranges(c, w, false);
        break;
    case CLUSTER_CMD_DELSLOTS:
        command_change_slots(c, w, true);
        break;
    case CLUSTER_CMD_DELSLOTSRANGE:
        command_change_ranges(c, w, true);
        break;
    case CLUSTER_CMD_FLUSHSLOTS:
        command_flush_slots(c);
        break;
    case CLUSTER_CMD_SETSLOT:
        command_set_slot(c, w);
        break;
    case CLUSTER_CMD_FORGET:
        forget(c, w);
        break;
    case CLUSTER_CMD_RESET:
        reset(c, w);
        break;
    case CLUSTER_CMD_SET_CONFIG_EPOCH:
        set_config_epoch(c, w);
        break;
    case CLUSTER_CMD_BUMPEPOCH:
        bump_epoch(c);
        break;
    case CLUSTER_CMD_SAVECONFIG:
        command_done(c);
        break;
    case CLUSTER_CMD_COUNT_FAILURE_REPORTS:
        count_failure_reports(c, w);
        break;
    case CLUSTER_CMD_REPLICATE:
        replicate(c, w);
        break;
    case CLUSTER_CMD_FAILOVER:
        failover(c, w);
        break;
    case CLUSTER_CMD_REPAIR:
        repair(c, w);
        break;
    case CLUSTER_CMD_LOCATE:
        locate(c, w);
        break;
    case CLUSTER_CMD_YIELD:
        yield(c, w);
        break;
    }
}
