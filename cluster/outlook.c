/*
 * outlook.c - reads the table of nodes, and changes nothing.
 *
 * (1) The healthy master with the lowest ID among those with cluster-repair is in charge. There is no election, because the guards of the
 *     steps make a second planner harmless.
 * (2) A node answers a stranger's PING too, but connects only to members. So only an inbound link shows that this node is a member.
 * (3) Only the nodes of its own region count as copies for a node.
 */
#include "cluster/outlook.h"

#include "base/alloc.h"
#include "cluster/bus/link.h"
#include "cluster/failover/standing.h"
#include "cluster/identity/cluster_identity.h"
#include "cluster/placement/repair_pause.h"
#include "cluster/placement/risk.h"
#include "cluster/sync/sync_shard.h"

static bool answers(const struct cluster *c, const struct node *n)
{
    return n == c->myself || (!node_is(n, NODE_HANDSHAKE) && link_peer_answers(n));
}

static bool is_neighbour(const struct cluster *c, const struct node *n)
{
    return node_is_standby(n) == node_is_standby(c->myself);
}

/* Rule 2. A link that was silent long before ours was renewed may have been closed unnoticed, during a partition. */
static bool connects_to_me(const struct cluster *c, const struct node *n)
{
    return n->in != NULL && (n->out == NULL || n->out->created - n->in->data_received <= c->config.node_timeout_ms);
}

static bool accepts_me(const struct cluster *c, const struct node *n)
{
    return n != NULL && answers(c, n) && (n == c->myself || connects_to_me(c, n));
}

bool outlook_has_majority(const struct cluster *c)
{
    const struct sync_record *record = sync_is_active(c) ? &c->sync->own->record : NULL;
    unsigned voters = 0, witnesses = 0;

    for (size_t i = 0; i < c->node_count; i++)
        voters += node_is_voter(c->nodes[i]) && accepts_me(c, c->nodes[i]);
    for (unsigned i = 0; record != NULL && i < record->witness_count; i++)
        witnesses += accepts_me(c, node_find(c, record->witnesses[i]));
    return voters >= node_quorum(c) && (record == NULL || 2 * witnesses > record->witness_count);
}

/* A forgotten master may still believe in its slots. Then most of the nodes that answer it have long failed to connect in return. */
static bool has_joined(const struct cluster *c)
{
    bool is_known_to_voter = node_is_voter(c->myself);
    unsigned accepting = 0, ignoring = 0;

    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        is_known_to_voter |= node_is_voter(n) && connects_to_me(c, n);
        if (node_is_hidden(c, n))
            continue;
        accepting += accepts_me(c, n);
        ignoring += answers(c, n) && !connects_to_me(c, n) && c->now - n->out->created > c->config.node_timeout_ms;
    }
    return is_known_to_voter && (ignoring <= accepting || outlook_has_majority(c));
}

static bool may_be_in_charge(const struct node *n)
{
    return node_is_voter(n) && (n->placement & CODEC_PLACEMENT_REPAIRS) != 0 && !node_is(n, NODE_PFAIL | NODE_FAIL) &&
           node_sickness(n) == 0;
}

static uint64_t digest_with(uint64_t digest, const struct cluster *c, const struct node *n)
{
    uint64_t facts[] = {0,
                        n->flags,
                        n->slot_count,
                        n->master != NULL ? n->master->index : n->index,
                        node_sickness(n),
                        answers(c, n),
                        n->placement & CODEC_PLACEMENT_READY};

    memcpy(&facts[0], n->id, sizeof facts[0]);
    for (size_t i = 0; i < sizeof facts / sizeof *facts; i++)
        digest = (digest ^ facts[i]) * UINT64_C(0x100000001b3);
    return digest;
}

static unsigned median_copies(const struct cluster *c)
{
    unsigned with_replicas[RISK_LIST_MAX] = {0}, copies = 0;

    for (size_t i = 0; i < c->node_count; i++)
        if (node_is_voter(c->nodes[i]) && c->nodes[i]->replica_count < RISK_LIST_MAX)
            with_replicas[c->nodes[i]->replica_count]++;
    for (unsigned shards = 0; 2 * shards < node_voters(c) && copies < RISK_LIST_MAX; copies++)
        shards += with_replicas[copies];
    return copies;
}

void outlook_get(const struct cluster *c, struct outlook *out)
{
    *out = (struct outlook){
        .bus_port = c->myself->bus_port,
        .identity = cluster_identity_get(c),
        .resets = c->bus->resets,
        .is_alone = c->node_count == 1,
        .knows_slots = c->assigned_count > 0,
        .is_standby = node_is_standby(c->myself),
        .has_joined = has_joined(c),
        .copies = median_copies(c),
        .has_majority = outlook_has_majority(c),
        .is_paused = repair_pause_is_on(c),
        .is_held = repair_pause_hold_left_ms(c) > 0,
    };
    memcpy(out->id, c->myself->id, sizeof out->id);
    for (size_t i = 0; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];

        if (node_is(n, NODE_HANDSHAKE))
            continue;
        out->digest = digest_with(out->digest, c, n);
        out->is_meeting |= n->meet_sent != 0 && answers(c, n);
        out->misses_node |= !answers(c, n);
        out->misses_active_node |= !answers(c, n) && !node_is_standby(n);
        if (may_be_in_charge(n) && (out->in_charge[0] == '\0' || strcmp(n->id, out->in_charge) < 0))
            memcpy(out->in_charge, n->id, sizeof out->in_charge);
    }
}

bool outlook_knows(const struct cluster *c, const char *id)
{
    return strlen(id) == CLUSTER_ID_SIZE && node_find(c, id) != NULL;
}

bool outlook_reaches_elsewhere(const struct cluster *c, const char *id, const char *ip, uint16_t bus_port)
{
    const struct node *n = outlook_knows(c, id) ? node_find(c, id) : NULL;

    return n != NULL && answers(c, n) && n->ip[0] != '\0' && ip[0] != '\0' && (strcmp(n->ip, ip) != 0 || n->bus_port != bus_port);
}

bool outlook_has_keys(const struct cluster *c)
{
    return cluster_has_keys(c);
}

bool outlook_is_only_replica(const struct cluster *c)
{
    for (size_t i = 1; i < c->node_count; i++)
        if (c->nodes[i]->master == c->myself->master && is_neighbour(c, c->nodes[i]) && answers(c, c->nodes[i]) &&
            c->nodes[i]->repl_offset > 0)
            return false;
    return c->myself->master != NULL;
}

/* A replica in its full sync counts here, because it reports itself as not ready. */
static bool shard_lacks_copy(const struct cluster *c, unsigned wanted)
{
    unsigned *copies = xcalloc(c->node_count, sizeof *copies), shards_with[RISK_LIST_MAX + 1] = {0};
    unsigned fewest = RISK_LIST_MAX, usual = OUTLOOK_COPIES_MIN;

    for (size_t i = 0; i < c->node_count; i++) {
        const struct node *n = c->nodes[i], *master = n->master != NULL ? n->master : n;

        copies[master->index] += answers(c, n) && !node_is_standby(n) && copies[master->index] < RISK_LIST_MAX;
    }
    for (size_t i = 0; i < c->node_count; i++) {
        if (!node_is_voter(c->nodes[i]))
            continue;
        shards_with[copies[i]]++;
        fewest = copies[i] < fewest ? copies[i] : fewest;
    }
    free(copies);
    for (unsigned count = usual; count <= RISK_LIST_MAX; count++)
        if (shards_with[count] > 0 && shards_with[count] >= shards_with[usual])
            usual = count;
    return fewest < (wanted != 0 ? wanted : usual);
}

const char *outlook_why_not_ready(const struct cluster *c, unsigned copies)
{
    const struct node *me = c->myself;

    if (node_is_voter(me))
        return cluster_data_lost(c) ? "data lost" : has_joined(c) ? NULL : "not joined";
    if (me->master != NULL && node_is_voter(me->master)) /* the last copy stays ready while its master is away */
        return answers(c, me->master) && !connects_to_me(c, me->master) ? "not joined" : NULL;
    if (!has_joined(c))
        return "not joined";
    if (node_is_standby(me))
        return NULL;
    return c->assigned_count < SLOTS || shard_lacks_copy(c, copies) ? "needed as a copy" : NULL;
}

void outlook_print_standby(const struct cluster *c, struct buf *out)
{
    unsigned count = 0;

    for (size_t i = 0; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];
        const char *state = node_is(n, NODE_NOADDR) ? "replaced" : node_is(n, NODE_PFAIL | NODE_FAIL) ? "unreachable" : "reachable";

        if (node_is_standby(n) && !node_is(n, NODE_HANDSHAKE))
            buf_append_format(
                out,
                "standby_node%u:id=%s,ip=%s,port=%u,tls_port=%u,bus_port=%u,master=%s,nofailover=%d,state=%s,region=%s,hostname=%s\r\n",
                count++, n->id, n->ip, n->port, n->tls_port, n->bus_port, n->master != NULL ? n->master->id : "",
                node_is(n, NODE_NOFAILOVER), state, n->region, n->hostname);
    }
}
