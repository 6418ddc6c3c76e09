/*
 * copy_rules.c - see copy_rules.h. tests/unit/server/test_copy_rules.c checks every combination of the facts.
 */
#include "server/replication/state/copy_rules.h"

#include <stddef.h>

/* Whether following the peer would erase data that it should have had. */
static enum copy_follow judge_data(const struct copy_state *own, const struct copy_peer *peer)
{
    const bool in_cluster = own->setup != COPY_STANDALONE;
    const bool admits_loss = in_cluster && peer->loss == COPY_LOSS_UNSETTLED;

    /* A restore gives cluster nodes new ids. So this master's directory was restored a second time, which undoes the writes since. */
    if (in_cluster && peer->history == COPY_HISTORY_RESTORED && own->source == COPY_FROM_MASTER)
        return COPY_REFUSE_RESTORED;
    if (in_cluster && peer->loss == COPY_LOSS_ACCEPTED)
        return COPY_FOLLOW;
    if (peer->history == COPY_HISTORY_SHORTENED && (admits_loss || !in_cluster))
        return COPY_REFUSE_SHORTENED;
    if (peer->history != COPY_HISTORY_UNRELATED || !own->has_keys)
        return COPY_FOLLOW;
    /* Every new master starts empty, so that is a sign of loss only in the one that the data came from. */
    if (peer->is_empty || (peer->started_empty && own->source == COPY_FROM_MASTER))
        return COPY_REFUSE_EMPTY;
    if (admits_loss && peer->directory != COPY_MATCH_SAME) /* in the same directory, cairn-check has begun a new log for the old keys */
        return COPY_REFUSE_EMPTY;
    return own->source == COPY_FROM_MASTER && peer->directory == COPY_MATCH_OTHER ? COPY_REFUSE_OTHER_SERVER : COPY_FOLLOW;
}

static enum copy_follow judge_peer(const struct copy_state *own, const struct copy_peer *peer)
{
    if (peer == NULL)
        return COPY_REFUSE_UNIDENTIFIED;
    if (own->setup != COPY_STANDALONE && peer->node != COPY_MATCH_SAME)
        return peer->node == COPY_MATCH_OTHER ? COPY_REFUSE_OTHER_NODE : COPY_REFUSE_UNIDENTIFIED;
    if (peer->loss == COPY_LOSS_PENDING)
        return COPY_REFUSE_PENDING_LOSS;
    if (own->source == COPY_FROM_ELSEWHERE || own->follows_empty_master || own->setup == COPY_SYNC_SHARD)
        return COPY_FOLLOW;
    return judge_data(own, peer);
}

/* A master that has lost data cannot confirm this copy, which is the best that the shard has. */
static bool outranks(const struct copy_state *own, const struct copy_peer *master)
{
    const bool is_comparable = (master->history != COPY_HISTORY_UNKNOWN && master->history != COPY_HISTORY_UNRELATED) || master->is_empty;

    return own->source == COPY_FROM_MASTER || (own->source == COPY_FROM_SHARD && is_comparable);
}

/* `v` has all other decisions. */
static enum copy_lead judge_lead(const struct copy_state *own, const struct copy_verdict *v, bool is_best_copy)
{
    if (own->setup == COPY_STANDALONE)
        return v->may_serve || own->skips_unapplied ? COPY_LEAD_BY_OPERATOR : COPY_LEAD_NEVER;
    if (v->is_complete)
        return own->damage == COPY_INTACT || is_best_copy ? COPY_LEAD_YES : COPY_LEAD_BY_OPERATOR;
    if (own->phase == COPY_REPLACING || (own->lacks_change && !own->skips_unapplied))
        return COPY_LEAD_NEVER;
    /* The age of the data is not known. */
    if (own->source == COPY_FROM_MASTER || (own->source == COPY_FROM_SHARD && (v->keeps_data || own->master_has_failed)))
        return COPY_LEAD_BY_OPERATOR;
    return COPY_LEAD_NEVER;
}

struct copy_verdict copy_decide(const struct copy_state *own, const struct copy_peer *peer)
{
    struct copy_verdict v = {.follow = COPY_REFUSE_UNIDENTIFIED};
    bool is_best_copy;

    if (own->phase == COPY_MASTER || own->phase == COPY_MASTER_LOST) {
        v.may_serve = v.is_complete = own->phase == COPY_MASTER;
        v.lead = v.is_complete && own->damage == COPY_INTACT ? COPY_LEAD_YES : COPY_LEAD_BY_OPERATOR;
        return v;
    }
    v.follow = judge_peer(own, peer);
    v.may_discard = v.follow == COPY_FOLLOW && !peer->is_damaged;
    v.keeps_data = v.follow != COPY_FOLLOW && v.follow != COPY_REFUSE_UNIDENTIFIED && own->source != COPY_FROM_ELSEWHERE;
    is_best_copy = v.follow == COPY_REFUSE_PENDING_LOSS && outranks(own, peer);
    v.may_serve = !own->lacks_change && own->damage != COPY_DAMAGE_SKIPPED_CHANGE;
    v.is_complete = !own->lacks_change && (own->phase == COPY_CONFIRMED || (own->phase == COPY_UNCONFIRMED && is_best_copy));
    v.lead = judge_lead(own, &v, is_best_copy);
    return v;
}
