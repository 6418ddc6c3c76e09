/*
 * spread_plan.c - assigns masters to failure domains, as a bipartite matching with augmenting paths.
 *
 * A path leads from a crowded domain, through domains that are full, to one with room. Each of its edges is a failover.
 *
 * (1) There is a step only if a sequence of steps leaves no domain crowded.
 * (2) The step is the last edge of a shortest path. It crowds no domain, and it either relieves a crowded one or shortens the path.
 *     Repeated planning therefore comes to an end.
 * (3) Ties are decided by node ids, never by the order of the nodes.
 */
#include "cluster/placement/spread_plan.h"

#include "base/alloc.h"

#include <stdlib.h>
#include <string.h>

struct domain {
    unsigned votes;
    unsigned depth; /* 1 if it is crowded, and one more for each edge of the path to it; 0 if the search has not reached it */
    size_t entry;   /* the node in it that would be promoted */
};

struct search {
    const struct topology *t;
    size_t *domain_of;
    struct domain *domains;
    size_t *leader; /* for each present master, the node that leads its shard after the paths found so far */
    unsigned votes_max;
};

static struct domain *home(const struct search *s, size_t node)
{
    return &s->domains[s->domain_of[node]];
}

/* The domain that loses a vote if the node is promoted. */
static struct domain *source(const struct search *s, size_t node)
{
    return home(s, s->leader[s->t->nodes[node].master]);
}

static bool may_lead(const struct topology *t, size_t node)
{
    const struct topology_node *n = &t->nodes[node];

    return n->movable && n->master != TOPOLOGY_NONE && t->nodes[n->master].votes && t->nodes[n->master].movable;
}

static bool is_better(const struct search *s, size_t node, size_t than)
{
    if (than == TOPOLOGY_NONE)
        return true;
    if (home(s, node)->votes != home(s, than)->votes)
        return home(s, node)->votes < home(s, than)->votes;
    return strcmp(s->t->nodes[node].id, s->t->nodes[than].id) < 0;
}

/* Reaches the domains that are one failover beyond those at `depth`. Returns the best entry among them, or TOPOLOGY_NONE. */
static size_t advance(struct search *s, unsigned depth)
{
    size_t best = TOPOLOGY_NONE;

    for (size_t i = 0; i < s->t->count; i++) {
        struct domain *d = home(s, i);

        if ((d->depth != 0 && d->depth <= depth) || !may_lead(s->t, i) || source(s, i)->depth != depth || !is_better(s, i, d->entry))
            continue;
        d->depth = depth + 1;
        d->entry = i;
        if (is_better(s, i, best))
            best = i;
    }
    return best;
}

/* Takes one vote from a crowded domain. Returns the node that is promoted at the end of the path, or TOPOLOGY_NONE if there is no path. */
static size_t augment(struct search *s)
{
    unsigned depth = 1;
    size_t end;

    for (size_t i = 0; i < s->t->count; i++) {
        s->domains[i].depth = s->domains[i].votes > s->votes_max;
        s->domains[i].entry = TOPOLOGY_NONE;
    }
    do {
        end = advance(s, depth++);
    } while (end != TOPOLOGY_NONE && home(s, end)->votes >= s->votes_max);
    for (size_t node = end; node != TOPOLOGY_NONE;) {
        struct domain *from = source(s, node);

        from->votes--;
        home(s, node)->votes++;
        s->leader[s->t->nodes[node].master] = node;
        node = from->entry;
    }
    return end;
}

static size_t find_crowded(const struct search *s)
{
    for (size_t i = 0; i < s->t->count; i++)
        if (s->domains[i].votes > s->votes_max)
            return i;
    return TOPOLOGY_NONE;
}

static size_t first_step(struct search *s)
{
    size_t first = augment(s);

    while (find_crowded(s) != TOPOLOGY_NONE)
        if (augment(s) == TOPOLOGY_NONE)
            return TOPOLOGY_NONE;
    return first;
}

static struct spread_plan plan_at(const struct topology *t, enum topology_level level)
{
    struct search s = {.t = t, .domain_of = topology_domains(t, level)};
    struct spread_plan plan = {.level = level, .replica = TOPOLOGY_NONE};
    unsigned voters = 0, domains = 0;

    s.domains = xcalloc(t->count + 1, sizeof *s.domains);
    s.leader = xcalloc(t->count + 1, sizeof *s.leader);
    for (size_t i = 0; i < t->count; i++) {
        s.leader[i] = i;
        home(&s, i)->votes += t->nodes[i].votes;
        voters += t->nodes[i].votes;
        domains += s.domain_of[i] == i;
    }
    s.votes_max = voters > 0 ? (voters - 1) / 2 : 0;
    plan.crowded = find_crowded(&s);
    if (plan.crowded != TOPOLOGY_NONE && domains * s.votes_max >= voters)
        plan.replica = first_step(&s);
    free(s.domain_of);
    free(s.domains);
    free(s.leader);
    return plan;
}

struct spread_plan spread_plan_make(const struct topology *t)
{
    struct spread_plan zones = plan_at(t, TOPOLOGY_ZONE), machines;

    if (zones.crowded == TOPOLOGY_NONE || zones.replica != TOPOLOGY_NONE)
        return zones;
    machines = plan_at(t, TOPOLOGY_MACHINE);
    return machines.replica != TOPOLOGY_NONE ? machines : zones;
}
