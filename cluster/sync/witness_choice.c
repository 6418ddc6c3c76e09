/*
 * witness_choice.c - the choice of witnesses. No guarantee depends on it, except that a step changes one witness only.
 *
 * The master wants up to seven voters, itself among them. If there are fewer than three, it fills up with other nodes, and then with
 * present witnesses that have failed. Two witnesses survive no failure, so with only two nodes the master is the only witness.
 *
 * Among equals it prefers a zone and an address that the list has least of, then a present witness. The rest is decided by a hash of
 * shard and node, so that the shards of a large cluster do not all choose the same nodes.
 *
 * If one zone or machine would hold half of that list, the master takes other nodes in place of voters, or fewer nodes, provided that this
 * helps.
 */
#include "cluster/sync/witness_choice.h"

#include "base/hash.h"
#include "cluster/bus/bus_state.h"
#include "cluster/model/announce.h"
#include "cluster/model/node.h"
#include "cluster/placement/topology.h"
#include "cluster/sync/round.h"
#include "cluster/sync/sync_shard.h"

enum { WANTED_MAX = SYNC_WITNESSES_MAX - 1, WANTED_MIN = 3 };

enum tier { TIER_VOTER, TIER_OTHER, TIER_FAILED, TIER_NONE };

struct choice {
    const struct node *nodes[WANTED_MAX];
    unsigned count;
};

/* Smaller is better, field by field. */
struct score {
    unsigned tier, same_zone, same_address, is_new;
    uint64_t hash;
};

static bool is_better(const struct score *a, const struct score *b)
{
    if (a->tier != b->tier)
        return a->tier < b->tier;
    if (a->same_zone != b->same_zone)
        return a->same_zone < b->same_zone;
    if (a->same_address != b->same_address)
        return a->same_address < b->same_address;
    return a->is_new != b->is_new ? a->is_new < b->is_new : a->hash < b->hash;
}

/* A present witness keeps its place until the cluster holds it as failed. A new one must be reachable now. */
static enum tier tier_of(const struct cluster *c, const struct node *n, bool present)
{
    bool downgraded = !n->sync.capable && n->out != NULL && n->out->pongs > 0;

    if (node_is_standby(n))
        return TIER_NONE;
    if (present && (node_is(n, NODE_FAIL) || downgraded))
        return TIER_FAILED;
    if (!present && (!n->sync.capable || node_is(n, NODE_FAIL) || !round_reaches(c, n)))
        return TIER_NONE;
    return node_is_voter(n) ? TIER_VOTER : TIER_OTHER;
}

static bool is_chosen(const struct choice *choice, const char *id)
{
    for (unsigned i = 0; i < choice->count; i++)
        if (strcmp(choice->nodes[i]->id, id) == 0)
            return true;
    return false;
}

static struct score score_of(const struct cluster *c, const struct sync_record *record, const struct choice *choice, const struct node *n)
{
    const char *zone = announce_of(n)->zone;
    struct score s = {.is_new = !sync_record_has_witness(record, n->id)};

    s.tier = tier_of(c, n, !s.is_new);
    s.hash = hash_sum_two(slice_str(record->shard), slice_str(n->id));
    for (unsigned i = 0; i < choice->count; i++) {
        s.same_zone += zone[0] != '\0' && strcmp(zone, announce_of(choice->nodes[i])->zone) == 0;
        s.same_address += strcmp(n->ip, choice->nodes[i]->ip) == 0;
    }
    return s;
}

static struct choice choose_voters(const struct cluster *c, const struct sync_record *record)
{
    struct choice choice = {.nodes = {c->myself}, .count = 1};

    while (choice.count < WANTED_MAX) {
        struct score best = {.tier = choice.count < WANTED_MIN ? TIER_NONE : TIER_OTHER};
        const struct node *pick = NULL;

        for (size_t i = 1; i < c->node_count; i++) {
            struct score s = score_of(c, record, &choice, c->nodes[i]);

            if (is_better(&s, &best) && !is_chosen(&choice, c->nodes[i]->id)) {
                best = s;
                pick = c->nodes[i];
            }
        }
        if (pick == NULL)
            break;
        choice.nodes[choice.count++] = pick;
    }
    if (choice.count < WANTED_MIN)
        choice.count = 1;
    return choice;
}

static struct topology_node place_of(const struct node *n)
{
    return (struct topology_node){.id = n->id, .address = n->ip, .zone = announce_of(n)->zone};
}

/* How many of the chosen nodes would be lost together with n. */
static unsigned count_beside(const struct choice *choice, const struct node *n, enum topology_level level)
{
    struct topology_node place = place_of(n);
    unsigned count = 0;

    for (unsigned i = 0; i < choice->count; i++) {
        struct topology_node other = place_of(choice->nodes[i]);

        count += topology_same_domain(&place, &other, level);
    }
    return count;
}

static bool is_spread(const struct choice *choice, enum topology_level level)
{
    for (unsigned i = 0; i < choice->count; i++)
        if (2 * count_beside(choice, choice->nodes[i], level) >= choice->count)
            return false;
    return true;
}

/* The best working node among those whose domain the list has least of; NULL if there is none. */
static const struct node *pick_apart(const struct cluster *c, const struct sync_record *record, const struct choice *choice,
                                     enum topology_level level)
{
    const struct node *pick = NULL;
    struct score best = {0};
    unsigned fewest = WANTED_MAX;

    for (size_t i = 1; i < c->node_count; i++) {
        const struct node *n = c->nodes[i];
        unsigned beside = count_beside(choice, n, level);
        struct score s;

        if (beside > fewest || 2 * (beside + 1) >= WANTED_MAX || is_chosen(choice, n->id))
            continue;
        s = score_of(c, record, choice, n);
        if (s.tier < TIER_FAILED && (beside < fewest || is_better(&s, &best))) {
            pick = n;
            best = s;
            fewest = beside;
        }
    }
    return pick;
}

/* Unless the list is spread, replaces it with the longest one that is, and that is no longer. Returns whether it is spread then. */
static bool spread_out(const struct cluster *c, const struct sync_record *record, struct choice *choice, enum topology_level level)
{
    struct choice apart = {.nodes = {c->myself}, .count = 1};
    unsigned wanted = choice->count;
    const struct node *pick;

    if (is_spread(choice, level))
        return true;
    while (apart.count < wanted && (pick = pick_apart(c, record, &apart, level)) != NULL) {
        apart.nodes[apart.count++] = pick;
        if (is_spread(&apart, level))
            *choice = apart;
    }
    return is_spread(choice, level);
}

/* The present witnesses, or an empty list if one of them has failed or is forgotten. */
static struct choice working_list(const struct cluster *c, const struct sync_record *record)
{
    struct choice present = {0};

    for (unsigned i = 0; i < record->witness_count; i++) {
        const struct node *n = node_find(c, record->witnesses[i]);

        if (n == NULL || tier_of(c, n, true) >= TIER_FAILED || present.count == WANTED_MAX)
            return (struct choice){0};
        present.nodes[present.count++] = n;
    }
    return present;
}

/*
 * On the way from one list to another, a domain can hold half of the witnesses, and the wish for another list may be the first sign that
 * this domain is failing. So a list that is spread is given up only for a longer one, or for one whose new nodes are in new domains.
 */
static bool is_worth_changing(const struct choice *present, const struct choice *wanted, enum topology_level level)
{
    if (wanted->count > present->count)
        return true;
    for (unsigned i = 0; i < wanted->count; i++)
        if (!is_chosen(present, wanted->nodes[i]->id) && count_beside(present, wanted->nodes[i], level) > 0)
            return false;
    return wanted->count == present->count;
}

/* How long the list could be if all voters were reachable. */
static unsigned length_max(const struct cluster *c)
{
    unsigned count = 1;

    for (size_t i = 1; i < c->node_count; i++)
        count += node_is_voter(c->nodes[i]) && c->nodes[i]->sync.capable;
    return count > WANTED_MIN ? count : WANTED_MIN;
}

static struct choice choose(const struct cluster *c, const struct sync_record *record)
{
    struct choice choice = choose_voters(c, record), present = working_list(c, record);
    bool may_stay = present.count >= WANTED_MIN && present.count <= length_max(c);

    for (enum topology_level level = TOPOLOGY_ZONE; level != TOPOLOGY_NODE; level--) {
        bool found = spread_out(c, record, &choice, level);

        if (may_stay && is_spread(&present, level) && !(found && is_worth_changing(&present, &choice, level)))
            return present;
        if (found)
            break;
    }
    return choice;
}

/* Takes over the new list if a majority of it would answer. */
static bool try_list(const struct cluster *c, struct sync_record *record, const struct sync_record *next)
{
    if (2 * round_reachable(c, next) <= next->witness_count)
        return false;
    *record = *next;
    return true;
}

static bool jump(const struct cluster *c, struct sync_record *record, const struct choice *choice)
{
    struct sync_record next = *record;

    while (next.witness_count > 0)
        sync_record_remove_witness(&next, record->witnesses[next.witness_count - 1]);
    for (unsigned i = 0; i < choice->count; i++)
        sync_record_add_witness(&next, choice->nodes[i]->id);
    return try_list(c, record, &next);
}

bool witness_choice_repair(const struct cluster *c, struct sync_record *record)
{
    struct choice choice = choose(c, record);

    for (unsigned i = 0; i < record->witness_count; i++) {
        const struct node *n = node_find(c, record->witnesses[i]);
        struct sync_record next = *record;

        if (is_chosen(&choice, record->witnesses[i]) || (n != NULL && (!node_is(n, NODE_FAIL | NODE_STANDBY) || round_reaches(c, n))))
            continue;
        for (unsigned k = 0; k < choice.count; k++)
            if (!sync_record_has_witness(record, choice.nodes[k]->id) && sync_record_add_witness(record, choice.nodes[k]->id))
                return true;
        sync_record_remove_witness(&next, record->witnesses[i]);
        *record = next;
        return true;
    }
    return false;
}

enum witness_step witness_choice_step(const struct cluster *c, struct sync_record *record)
{
    struct choice choice = choose(c, record);
    bool due = false;

    /* Adding comes first, so that the list is never shorter than it has to be. */
    for (unsigned i = 0; i < choice.count; i++) {
        struct sync_record next = *record;

        if (sync_record_has_witness(record, choice.nodes[i]->id))
            continue;
        due = true;
        if (sync_has_bug(c, SYNC_BUG_WITNESSES_JUMP) && jump(c, record, &choice))
            return WITNESSES_CHANGED;
        if (sync_record_add_witness(&next, choice.nodes[i]->id) && try_list(c, record, &next))
            return WITNESSES_CHANGED;
    }
    for (unsigned i = 0; i < record->witness_count; i++) {
        struct sync_record next = *record;

        if (is_chosen(&choice, record->witnesses[i]))
            continue;
        due = true;
        sync_record_remove_witness(&next, record->witnesses[i]);
        if (try_list(c, record, &next))
            return WITNESSES_CHANGED;
    }
    return due ? WITNESSES_UNREACHABLE : WITNESSES_IN_PLACE;
}
