/*
 * turn.c - candidates of different shards take turns.
 *
 * (1) A candidate waits only for masters with a smaller id than its own master's, so no two candidates wait for each other.
 * (2) A turn begins when the shard is first in line or asks for votes, and ends with its victory or after turn_length_ms. A shard that
 *     cannot win therefore delays the others by one turn, however many they are.
 * (3) Nobody waits for a shard that is unlikely to stand when its turn comes, unless it is asking for votes already.
 */
#include "cluster/failover/turn.h"

#include "cluster/model/node.h"

enum { TURN_PART = 10, TURN_MIN_MS = 150, TURN_MAX_MS = 1000 };

msec_t turn_length_ms(const struct cluster *c)
{
    msec_t length = c->config.node_timeout_ms / TURN_PART;

    return length < TURN_MIN_MS ? TURN_MIN_MS : length > TURN_MAX_MS ? TURN_MAX_MS : length;
}

static bool comes_before(const struct node *master, const struct node *other)
{
    return memcmp(master->id, other->id, CLUSTER_ID_SIZE) < 0;
}

/* Rule 3. A replica without a complete copy reports offset 0. A master that failed long before ours has had its turn. */
static bool will_stand(const struct cluster *c, const struct node *replica)
{
    const struct node *master = replica->master;

    return node_has(replica, CODEC_FEATURE_TURNS) && !node_is(replica, NODE_NOFAILOVER | NODE_STANDBY | NODE_PFAIL | NODE_FAIL) &&
           (replica->repl_offset > 0 || master->repl_offset == 0) &&
           master->fail_time > c->myself->master->fail_time - c->config.node_timeout_ms;
}

static bool is_in_line(const struct cluster *c, const struct node *replica)
{
    const struct node *master = replica->master;

    if (master == NULL || !node_is(master, NODE_FAIL) || master->slot_count == 0)
        return false;
    return master->turn_end != 0 ? c->now < master->turn_end : will_stand(c, replica);
}

bool turn_is_mine(struct cluster *c)
{
    struct node *first = c->myself->master;

    for (size_t i = 1; i < c->node_count; i++)
        if (is_in_line(c, c->nodes[i]) && comes_before(c->nodes[i]->master, first))
            first = c->nodes[i]->master;
    if (first == c->myself->master)
        return true;
    if (first->turn_end == 0)
        first->turn_end = c->now + turn_length_ms(c);
    return false;
}

void turn_on_request(struct cluster *c, const struct node *candidate, uint64_t epoch)
{
    struct node *master = candidate->master;

    if (master == NULL || epoch <= master->turn_epoch)
        return;
    master->turn_epoch = epoch;
    master->turn_end = c->now + turn_length_ms(c);
}
