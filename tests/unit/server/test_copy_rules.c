/*
 * test_copy_rules.c - each test states one property of copy_decide, and checks it for every combination of the facts.
 */
#include "server/replication/state/copy_rules.h"
#include "tests/unit/suite.h"

enum {
    STATES = COPY_SETUPS * COPY_PHASES * COPY_SOURCES * COPY_DAMAGES << 5,
    PEERS = COPY_MATCHES * COPY_MATCHES * COPY_HISTORIES * COPY_LOSSES << 3,
};

enum outcome { DOES_NOT_APPLY, HOLDS, VIOLATED };
typedef enum outcome property(const struct copy_state *own, const struct copy_peer *peer, const struct copy_verdict *v);

static unsigned take_digit(unsigned *number, unsigned base)
{
    const unsigned digit = *number % base;

    *number /= base;
    return digit;
}

static struct copy_state state_number(unsigned n)
{
    struct copy_state s;

    s.setup = take_digit(&n, COPY_SETUPS);
    s.phase = take_digit(&n, COPY_PHASES);
    s.source = take_digit(&n, COPY_SOURCES);
    s.damage = take_digit(&n, COPY_DAMAGES);
    s.has_keys = take_digit(&n, 2);
    s.lacks_change = take_digit(&n, 2);
    s.master_has_failed = take_digit(&n, 2);
    s.skips_unapplied = take_digit(&n, 2);
    s.follows_empty_master = take_digit(&n, 2);
    return s;
}

static struct copy_peer peer_number(unsigned n)
{
    struct copy_peer p;

    p.node = take_digit(&n, COPY_MATCHES);
    p.directory = take_digit(&n, COPY_MATCHES);
    p.history = take_digit(&n, COPY_HISTORIES);
    p.loss = take_digit(&n, COPY_LOSSES);
    p.is_empty = take_digit(&n, 2);
    p.started_empty = take_digit(&n, 2);
    p.is_damaged = take_digit(&n, 2);
    return p;
}

/* The peer with the number PEERS is none. */
static void for_all(property *check_one)
{
    unsigned applied = 0;

    for (unsigned s = 0; s < STATES; s++) {
        const struct copy_state own = state_number(s);

        for (unsigned p = 0; p <= PEERS; p++) {
            const struct copy_peer described = peer_number(p), *peer = p < PEERS ? &described : NULL;
            const struct copy_verdict v = copy_decide(&own, peer);
            const enum outcome outcome = check_one(&own, peer, &v);

            if (outcome == VIOLATED)
                ck_abort_msg("violated for state %u and peer %u", s, p);
            applied += outcome == HOLDS;
        }
    }
    ck_assert_uint_gt(applied, 0);
}

static bool is_replica(const struct copy_state *own)
{
    return own->phase != COPY_MASTER && own->phase != COPY_MASTER_LOST;
}

static bool in_cluster(const struct copy_state *own)
{
    return own->setup != COPY_STANDALONE;
}

static bool meets_its_master(const struct copy_state *own, const struct copy_peer *peer)
{
    return is_replica(own) && peer != NULL && (!in_cluster(own) || peer->node == COPY_MATCH_SAME);
}

static bool was_restored_again(const struct copy_state *own, const struct copy_peer *peer)
{
    return in_cluster(own) && own->source == COPY_FROM_MASTER && peer->history == COPY_HISTORY_RESTORED;
}

/* An operator or the in-sync set has decided that the master's data counts. */
static bool is_overruled(const struct copy_state *own, const struct copy_peer *peer)
{
    return own->source == COPY_FROM_ELSEWHERE || own->follows_empty_master || own->setup == COPY_SYNC_SHARD ||
           (in_cluster(own) && peer->loss == COPY_LOSS_ACCEPTED && !was_restored_again(own, peer));
}

static bool shows_loss(const struct copy_state *own, const struct copy_peer *peer)
{
    const bool is_replaced = (in_cluster(own) && peer->loss == COPY_LOSS_UNSETTLED && peer->directory != COPY_MATCH_SAME) ||
                             (own->source == COPY_FROM_MASTER && peer->directory == COPY_MATCH_OTHER);

    if (was_restored_again(own, peer))
        return true;
    if (peer->history == COPY_HISTORY_SHORTENED)
        return !in_cluster(own) || peer->loss == COPY_LOSS_UNSETTLED;
    return peer->history == COPY_HISTORY_UNRELATED && own->has_keys &&
           (is_replaced || peer->is_empty || (own->source == COPY_FROM_MASTER && peer->started_empty));
}

#define PROPERTY(name, premise, conclusion)                                                                                                \
    static enum outcome name##_holds(const struct copy_state *own, const struct copy_peer *peer, const struct copy_verdict *v)             \
    {                                                                                                                                      \
        (void)own;                                                                                                                         \
        (void)peer;                                                                                                                        \
        if (!(premise))                                                                                                                    \
            return DOES_NOT_APPLY;                                                                                                         \
        return (conclusion) ? HOLDS : VIOLATED;                                                                                            \
    }                                                                                                                                      \
    START_TEST(name)                                                                                                                       \
    {                                                                                                                                      \
        for_all(name##_holds);                                                                                                             \
    }                                                                                                                                      \
    END_TEST

PROPERTY(copy__follows_nobody_but_its_master, !meets_its_master(own, peer), v->follow != COPY_FOLLOW)

PROPERTY(copy__is_discarded_only_for_an_intact_master_that_is_followed, true,
         v->may_discard == (v->follow == COPY_FOLLOW && peer != NULL && !peer->is_damaged))

PROPERTY(copy__is_kept_when_its_master_has_lost_data,
         meets_its_master(own, peer) && !is_overruled(own, peer) && (shows_loss(own, peer) || peer->loss == COPY_LOSS_PENDING),
         v->follow != COPY_FOLLOW && v->keeps_data)

PROPERTY(copy__follows_a_master_that_has_lost_nothing_or_that_an_operator_has_chosen,
         meets_its_master(own, peer) && peer->loss != COPY_LOSS_PENDING && (is_overruled(own, peer) || !shows_loss(own, peer)),
         v->follow == COPY_FOLLOW && !v->keeps_data)

PROPERTY(copy__that_is_kept_can_be_promoted, v->keeps_data && own->phase != COPY_REPLACING && (v->may_serve || own->skips_unapplied),
         v->lead != COPY_LEAD_NEVER)

PROPERTY(copy__is_served_unless_it_lacks_data, true,
         v->may_serve == (is_replica(own) ? !own->lacks_change && own->damage != COPY_DAMAGE_SKIPPED_CHANGE : own->phase == COPY_MASTER))

PROPERTY(copy__that_lacks_a_change_leads_only_with_the_directive, is_replica(own) && own->lacks_change,
         !v->is_complete && v->lead <= (own->skips_unapplied ? COPY_LEAD_BY_OPERATOR : COPY_LEAD_NEVER))

PROPERTY(copy__of_another_shard_or_under_replacement_never_leads,
         in_cluster(own) && (own->phase == COPY_REPLACING || (own->phase == COPY_UNCONFIRMED && own->source == COPY_FROM_ELSEWHERE)),
         v->lead == COPY_LEAD_NEVER)

PROPERTY(copy__that_is_confirmed_and_intact_may_be_elected_whoever_answers,
         in_cluster(own) && own->phase == COPY_CONFIRMED && own->damage == COPY_INTACT && !own->lacks_change, v->lead == COPY_LEAD_YES)

PROPERTY(copy__that_is_unconfirmed_or_damaged_is_elected_only_for_a_master_that_has_lost_data,
         is_replica(own) && v->lead == COPY_LEAD_YES && (own->phase != COPY_CONFIRMED || own->damage != COPY_INTACT),
         meets_its_master(own, peer) && peer->loss == COPY_LOSS_PENDING)

PROPERTY(copy__from_a_master_that_has_lost_data_may_be_elected,
         in_cluster(own) && v->follow == COPY_REFUSE_PENDING_LOSS && own->source == COPY_FROM_MASTER && own->phase != COPY_REPLACING &&
             !own->lacks_change,
         v->lead == COPY_LEAD_YES)

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, copy__follows_nobody_but_its_master);
    tcase_add_test(tests, copy__is_discarded_only_for_an_intact_master_that_is_followed);
    tcase_add_test(tests, copy__is_kept_when_its_master_has_lost_data);
    tcase_add_test(tests, copy__follows_a_master_that_has_lost_nothing_or_that_an_operator_has_chosen);
    tcase_add_test(tests, copy__that_is_kept_can_be_promoted);
    tcase_add_test(tests, copy__is_served_unless_it_lacks_data);
    tcase_add_test(tests, copy__that_lacks_a_change_leads_only_with_the_directive);
    tcase_add_test(tests, copy__of_another_shard_or_under_replacement_never_leads);
    tcase_add_test(tests, copy__that_is_confirmed_and_intact_may_be_elected_whoever_answers);
    tcase_add_test(tests, copy__that_is_unconfirmed_or_damaged_is_elected_only_for_a_master_that_has_lost_data);
    tcase_add_test(tests, copy__from_a_master_that_has_lost_data_may_be_elected);
    return suite_run("copy_rules", tests);
}
