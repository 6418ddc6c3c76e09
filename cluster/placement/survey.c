/*
 * survey.c - copies the table of nodes and this shard's record into plain data.
 */
#include "cluster/placement/survey.h"

#include "base/alloc.h"
#include "cluster/failover/ballot.h"
#include "cluster/failover/diagnosis.h"
#include "cluster/model/announce.h"
#include "cluster/sync/quorum.h"
#include "cluster/sync/sync_shard.h"

#include <stdlib.h>

static_assert((int)SYNC_MEMBERS_MAX <= RISK_LIST_MAX && (int)SYNC_WITNESSES_MAX <= RISK_LIST_MAX, "a list holds those of a record");

static size_t index_of(const struct node *n)
{
    return n != NULL ? n->index : TOPOLOGY_NONE;
}

static bool sends_flags(const struct cluster *c, const struct node *n)
{
    return n == c->myself || node_share(c, n, CODEC_FEATURE_PLACEMENT);
}

/* Redis, Valkey and older versions do not say whether they are ready, so their offset has to show it. */
static bool can_succeed(const struct cluster *c, const struct node *n)
{
    if (n->master == NULL || node_is(n, NODE_NOFAILOVER) || diagnosis_of(c, n) != 0)
        return false;
    if (sends_flags(c, n))
        return (n->placement & CODEC_PLACEMENT_READY) != 0;
    return n->repl_offset > 0;
}

static struct topology_node describe(const struct cluster *c, const struct node *n)
{
    struct topology_node d = {
        .id = n->id,
        .address = node_is(n, NODE_HANDSHAKE) ? "" : node_host(c, n),
        .zone = announce_of(n)->zone,
        .port = node_base_port(c, n),
        .master = index_of(node_is_master(n) ? n : n->master),
        .votes = node_is_voter(n),
        .up = !node_is(n, NODE_PFAIL | NODE_FAIL | NODE_HANDSHAKE) && health_grade_of(node_sickness(n)) != HEALTH_GRADE_UNABLE,
        .doubted = ballot_abandoned_epoch(c, n) != 0,
        .can_succeed = can_succeed(c, n),
    };

    if (node_is_standby(n)) /* it keeps its index, but has no place and no role */
        return (struct topology_node){.id = n->id, .address = "", .zone = "", .master = TOPOLOGY_NONE};
    d.movable = d.up && sends_flags(c, n) && (d.votes || d.can_succeed) && (n->placement & CODEC_PLACEMENT_MOVABLE) != 0;
    return d;
}

struct topology survey_topology(const struct cluster *c)
{
    struct topology t = {.nodes = xcalloc(c->node_count, sizeof *t.nodes), .count = c->node_count};

    for (size_t i = 0; i < t.count; i++)
        t.nodes[i] = describe(c, c->nodes[i]);
    return t;
}

bool survey_shard(const struct cluster *c, struct risk_shard *out)
{
    const struct node *master = node_is_master(c->myself) ? c->myself : c->myself->master;
    const struct sync_record *record;

    if (master == NULL || !node_is_voter(master) || node_is_standby(c->myself))
        return false;
    *out = (struct risk_shard){.name = cluster_is_group(c) ? c->config.group.name : c->myself->shard_id, .master = master->index};
    if (!sync_is_active(c))
        return true;
    record = &c->sync->own->record;
    out->min_copies = (unsigned)c->config.sync_min_copies;
    out->elects_by_witnesses = quorum_record(c, c->myself) != NULL;
    for (unsigned i = 0; i < record->member_count; i++)
        out->members.nodes[out->members.count++] = index_of(node_find(c, record->members[i].node));
    for (unsigned i = 0; i < record->witness_count; i++)
        out->witnesses.nodes[out->witnesses.count++] = index_of(node_find(c, record->witnesses[i]));
    return true;
}

bool survey_risk(const struct cluster *c, struct buf *reason)
{
    struct risk_shard shard;
    struct topology t;
    struct risk risk;

    if (!survey_shard(c, &shard))
        return false;
    t = survey_topology(c);
    risk = risk_assess(&t, &shard);
    risk_print(&t, &shard, &risk, reason);
    free(t.nodes);
    return risk.cause != RISK_NONE;
}
