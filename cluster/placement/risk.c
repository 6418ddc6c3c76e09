/*
 * risk.c - counts what each failure domain contributes to a shard, and checks whether the rest would be enough.
 */
#include "cluster/placement/risk.h"

#include "base/alloc.h"

#include <stdlib.h>

/* Only nodes that are up are counted, except in the first two. */
enum asset { LOCATED_NODES, ALL_VOTERS, MASTER, SUCCESSORS, VOTERS, VALID_VOTES, MEMBERS, WITNESSES, ASSETS };

struct tally {
    unsigned of[ASSETS];
};

struct census {
    size_t *domains;
    struct tally *inside; /* by domain */
    struct tally total;
};

bool risk_list_has(const struct risk_list *list, size_t node)
{
    for (unsigned i = 0; i < list->count; i++)
        if (list->nodes[i] == node)
            return true;
    return false;
}

static struct tally tally_of(const struct topology *t, const struct risk_shard *shard, size_t node)
{
    const struct topology_node *n = &t->nodes[node];
    struct tally tally = {.of = {[LOCATED_NODES] = n->address[0] != '\0', [ALL_VOTERS] = n->votes}};

    if (!n->up)
        return tally;
    tally.of[MASTER] = node == shard->master;
    tally.of[VOTERS] = n->votes;
    tally.of[VALID_VOTES] = n->votes && !n->doubted;
    tally.of[MEMBERS] = risk_list_has(&shard->members, node);
    tally.of[WITNESSES] = risk_list_has(&shard->witnesses, node);
    tally.of[SUCCESSORS] = n->master == shard->master && n->can_succeed && (shard->members.count == 0 || tally.of[MEMBERS] > 0);
    return tally;
}

static void census_init(struct census *census, const struct topology *t, const struct risk_shard *shard, enum topology_level level)
{
    *census = (struct census){.domains = topology_domains(t, level), .inside = xcalloc(t->count + 1, sizeof *census->inside)};
    for (size_t i = 0; i < t->count; i++) {
        struct tally own = tally_of(t, shard, i);

        for (enum asset asset = 0; asset < ASSETS; asset++) {
            census->inside[census->domains[i]].of[asset] += own.of[asset];
            census->total.of[asset] += own.of[asset];
        }
    }
}

static void census_fini(struct census *census)
{
    free(census->domains);
    free(census->inside);
}

/* Keeps the first requirement that is not met. */
static void require(struct risk *risk, enum risk_cause cause, unsigned left, unsigned needed)
{
    if (risk->cause != RISK_NONE || left >= needed)
        return;
    risk->cause = cause;
    risk->left = left;
    risk->needed = needed;
}

static struct risk judge(const struct census *census, const struct risk_shard *shard, enum topology_level level, size_t lost)
{
    struct risk risk = {.level = level, .lost = lost};
    struct tally left = census->total;

    for (enum asset asset = 0; asset < ASSETS && lost != TOPOLOGY_NONE; asset++)
        left.of[asset] -= census->inside[census->domains[lost]].of[asset];
    require(&risk, RISK_NO_SUCCESSOR, left.of[MASTER] + left.of[SUCCESSORS], 1);
    if (!shard->elects_by_witnesses)
        require(&risk, RISK_FEW_VOTES, left.of[left.of[MASTER] > 0 ? VOTERS : VALID_VOTES], census->total.of[ALL_VOTERS] / 2 + 1);
    if (shard->members.count == 0)
        return risk;
    require(&risk, RISK_FEW_COPIES, left.of[MEMBERS], shard->min_copies);
    if (shard->members.count == 1 && left.of[MASTER] > 0 && left.of[MEMBERS] > 0) /* nobody can replace it, so it needs no witness */
        return risk;
    if (shard->elects_by_witnesses || left.of[MEMBERS] < shard->members.count)
        require(&risk, RISK_FEW_WITNESSES, left.of[WITNESSES], shard->witnesses.count / 2 + 1);
    risk.may_recover = risk.cause == RISK_FEW_WITNESSES && left.of[MEMBERS] == shard->members.count;
    return risk;
}

struct risk risk_of_loss(const struct topology *t, const struct risk_shard *shard, enum topology_level level, size_t node)
{
    struct census census;
    struct risk risk;

    census_init(&census, t, shard, level);
    risk = judge(&census, shard, level, node);
    census_fini(&census);
    return risk;
}

struct risk risk_assess(const struct topology *t, const struct risk_shard *shard)
{
    struct risk risk = risk_of_loss(t, shard, TOPOLOGY_NODE, TOPOLOGY_NONE);

    for (enum topology_level level = TOPOLOGY_NODE; level < TOPOLOGY_LEVELS && risk.cause == RISK_NONE; level++) {
        struct census census;

        census_init(&census, t, shard, level);
        for (size_t i = 0; i < t->count && risk.cause == RISK_NONE; i++)
            if (census.domains[i] == i && (level == TOPOLOGY_NODE || census.inside[i].of[LOCATED_NODES] < census.total.of[LOCATED_NODES]))
                risk = judge(&census, shard, level, i);
        census_fini(&census);
    }
    return risk;
}

void risk_print(const struct topology *t, const struct risk_shard *shard, const struct risk *risk, struct buf *out)
{
    static const char *const lacking[] = {
        [RISK_FEW_COPIES] = "in-sync copies for sync-min-copies",
        [RISK_FEW_VOTES] = "votes of masters",
        [RISK_FEW_WITNESSES] = "witnesses",
    };
    bool stopped = risk->lost == TOPOLOGY_NONE;

    if (risk->cause == RISK_NONE)
        return;
    if (stopped) {
        buf_append_format(out, "Shard %s is stopped", shard->name);
    } else {
        buf_append_str(out, "The loss of ");
        topology_print_domain(&t->nodes[risk->lost], risk->level, out);
        buf_append_format(out, " would stop shard %s", shard->name);
    }
    if (risk->cause == RISK_NO_SUCCESSOR)
        buf_append_format(out, " because no healthy and complete replica %s take over.", stopped ? "can" : "could");
    else
        buf_append_format(out, " because it needs %u %s and %s %u.", risk->needed, lacking[risk->cause], stopped ? "has" : "would have",
                          risk->left);
    if (stopped && risk->cause == RISK_FEW_WITNESSES)
        buf_append_str(out, " Start the missing nodes or use SYNCSET RESET if they are gone for good.");
}
