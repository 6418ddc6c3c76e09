/*
 * test_ballot.c - a master that was replaced without knowing it has no vote beside those who replaced it.
 */
#include "scene.h"

#include "cluster/failover/ballot.h"
#include "cluster/nodes_conf.h"
#include "tests/unit/suite.h"

static void ask(struct town *t, struct peer *candidate, const struct peer *fails, struct peer *says, uint64_t epoch)
{
    lab_say_fail(&t->l, says, fails);
    candidate->current_epoch = epoch;
    lab_say(&t->l, candidate, CODEC_AUTH_REQUEST);
}

/* The vote of the last step as the candidate reads it. */
static bool vote_of(const struct town *t, struct codec_header *h)
{
    const struct cluster_action *a = lab_sent(&t->l, CODEC_AUTH_ACK, 0);

    if (a == NULL)
        return false;
    codec_read_header(a->bytes, h);
    return true;
}

START_TEST(ballot__a_vote_names_whom_an_earlier_one_may_have_replaced)
{
    struct town t;
    struct codec_header h;

    scene_open_town(&t);
    ask(&t, t.r, t.c, t.d, 4);
    ck_assert(vote_of(&t, &h));
    ck_assert_uint_eq(h.mflags & CODEC_MFLAG_BALLOTS, 0);
    ask(&t, t.e, t.d, t.r, 5);
    ck_assert(vote_of(&t, &h));
    ck_assert_uint_eq(h.mflags & CODEC_MFLAG_BALLOTS, CODEC_MFLAG_BALLOTS);
    ck_assert_uint_eq(h.slots[7], 4);
    ck_assert_int_eq(memcmp(h.slots + 8, t.c->id, CLUSTER_ID_SIZE), 0);
    ck_assert_int_eq(memcmp(h.slots + 48, t.r->id, CLUSTER_ID_SIZE), 0);
    ck_assert_uint_eq(h.slots[88 + 7], 0);
    lab_close(&t.l);
}
END_TEST

START_TEST(ballot__a_restart_keeps_it)
{
    struct town t;
    struct lab again = {0};

    scene_open_town(&t);
    ask(&t, t.r, t.c, t.d, 4);
    ck_assert_ptr_nonnull(memmem(t.l.persisted.data, t.l.persisted.size, "ballots cccc", 12));
    scene_restart(&again, &t.l, true);
    ck_assert_uint_eq(again.core->failover->ballot_count, 1);
    ck_assert_str_eq(again.core->failover->ballots[0].candidate, t.r->id);
    ck_assert_uint_eq(again.core->failover->ballots[0].epoch, 4);
    ck_assert_uint_eq(ballot_epoch_of(again.core, again.core->failover->ballots[0].master), 4);
    lab_close(&again);
    lab_close(&t.l);
}
END_TEST

START_TEST(ballot__ends_when_the_candidate_is_a_replica_after_its_election)
{
    struct town t;
    struct peer *alive[3];

    scene_open_town(&t);
    memcpy(alive, (struct peer *[]){t.d, t.e, t.r}, sizeof alive);
    ask(&t, t.r, t.c, t.d, 4);
    ck_assert(ballot_doubts(t.l.core, lab_node(&t.l, t.c)));
    lab_ticks_alive(&t.l, 2 * LAB_TIMEOUT_MS, alive, 3);
    ck_assert(ballot_doubts(t.l.core, lab_node(&t.l, t.c)));
    lab_ticks_alive(&t.l, 3 * LAB_TIMEOUT_MS, alive, 3);
    ck_assert_uint_eq(t.l.core->failover->ballot_count, 0);
    lab_close(&t.l);
}
END_TEST

START_TEST(ballot__does_not_end_because_the_candidate_is_silent)
{
    struct town t;
    struct peer *alive[3];

    scene_open_town(&t);
    memcpy(alive, (struct peer *[]){t.d, t.e, t.c}, sizeof alive);
    ask(&t, t.r, t.c, t.d, 4);
    lab_ticks_alive(&t.l, 20 * LAB_TIMEOUT_MS, alive, 3);
    ck_assert_uint_eq(t.l.core->failover->ballot_count, 1);
    ck_assert(ballot_doubts(t.l.core, lab_node(&t.l, t.c)));
    ck_assert_str_eq(lab_reply(&t.l, CLUSTER_CMD_FORGET, t.r->id), "OK");
    ck_assert_uint_eq(t.l.core->failover->ballot_count, 0);
    lab_close(&t.l);
}
END_TEST

static void pong_with_lost_since(struct town *t, struct peer *p, uint64_t lost_since)
{
    struct codec_header h = lab_header(p, CODEC_PONG);
    struct buf b = {0};

    codec_write_header(&b, &h);
    codec_write_extension_lost_since(&b, lost_since);
    codec_finish(&b, 0, 1);
    lab_deliver(&t->l, p->out, &b);
}

START_TEST(ballot__ends_when_a_candidate_in_another_shard_has_won_nothing_since_that_election)
{
    static const uint64_t lost_since[] = {3, 4, 5, 0}; /* the last two say nothing of the election in epoch 4 */
    struct town t;

    scene_open_town(&t);
    ask(&t, t.r, t.c, t.d, 4);
    t.r->master = t.d;
    for (msec_t waited = 0; waited < 5 * LAB_TIMEOUT_MS; waited += CLUSTER_TICK_MS) {
        ck_assert(waited > 2 * LAB_TIMEOUT_MS || t.l.core->failover->ballot_count == 1); /* the election may still be running */
        lab_ticks_alive(&t.l, CLUSTER_TICK_MS, (struct peer *[]){t.d, t.e}, 2);
        pong_with_lost_since(&t, t.r, lost_since[_i]);
    }
    ck_assert_uint_eq(t.l.core->failover->ballot_count, _i >= 2);
    lab_close(&t.l);
}
END_TEST

START_TEST(ballot__says_nothing_of_a_master_that_knows_it_in_later_epochs)
{
    struct town t;
    struct codec_header h;

    scene_open_town(&t);
    ask(&t, t.r, t.c, t.d, 4);
    t.r->master = NULL; /* it has won */
    t.r->config_epoch = 4;
    memcpy(t.r->slots, t.c->slots, sizeof t.r->slots);
    lab_say(&t.l, t.r, CODEC_PONG);
    ck_assert_uint_eq(t.l.core->failover->ballot_count, 1);
    t.c->master = t.r;
    t.c->current_epoch = 4;
    lab_say(&t.l, t.c, CODEC_PONG);
    ck_assert(!ballot_doubts(t.l.core, lab_node(&t.l, t.c)));
    ask(&t, t.e, t.d, t.r, 5);
    ck_assert(vote_of(&t, &h));
    ck_assert_uint_eq(h.mflags & CODEC_MFLAG_BALLOTS, 0);
    lab_close(&t.l);
}
END_TEST

/* ---- The candidate ---- */

/* a, this node's master, has failed. */
static void open_poll(struct shard *s)
{
    scene_open_shard(s);
    scene_copy(s);
    lab_say_fail(&s->l, s->b, s->a);
    ck_assert(s->l.core->failover->election.sent);
}

static void vote_naming(struct shard *s, struct peer *voter, const struct peer *named, uint8_t epoch)
{
    struct codec_header h;
    uint8_t ballots[CODEC_SLOTS_SIZE] = {0};
    struct buf b = {0};

    voter->current_epoch = s->l.core->failover->election.epoch;
    h = lab_header(voter, CODEC_AUTH_ACK);
    ballots[7] = epoch;
    memcpy(ballots + 8, named->id, CLUSTER_ID_SIZE);
    memset(ballots + 48, '9', CLUSTER_ID_SIZE);
    h.slots = ballots;
    h.mflags |= CODEC_MFLAG_BALLOTS;
    codec_write_header(&b, &h);
    codec_finish(&b, 0, 0);
    lab_deliver(&s->l, voter->in, &b);
}

static void vote(struct shard *s, struct peer *voter)
{
    voter->current_epoch = s->l.core->failover->election.epoch;
    lab_say(&s->l, voter, CODEC_AUTH_ACK);
}

START_TEST(ballot__a_master_that_may_have_been_replaced_does_not_count_whoever_votes_first)
{
    for (int first = 0; first < 2; first++) {
        struct shard s;

        open_poll(&s);
        if (first == 0)
            vote(&s, s.c);
        vote_naming(&s, s.b, s.c, 4);
        if (first == 1)
            vote(&s, s.c);
        ck_assert(!node_is_master(s.l.core->myself));
        ck_assert_uint_eq(s.l.core->failover->ballot_count, 1); /* and should it win with other votes, it will name c too */
        lab_close(&s.l);
    }
}
END_TEST

static uint64_t lost_since_in_pong(struct lab *l, struct peer *p)
{
    struct codec_extensions ext;

    p->mflags |= CODEC_MFLAG_EXTENSIONS;
    lab_say(l, p, CODEC_PING);
    codec_read_extensions(lab_sent(l, CODEC_PONG, 0)->bytes, &ext);
    return ext.lost_since;
}

START_TEST(ballot__a_candidate_tells_cairn_nodes_since_when_it_has_not_won_until_it_is_promoted)
{
    struct shard s;
    struct lab again = {0};
    uint64_t epoch;

    open_poll(&s);
    epoch = s.l.core->failover->election.epoch;
    s.b->features = CODEC_FEATURES;
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_REPLICATE, s.c->id), "OK");
    ck_assert_uint_eq(lost_since_in_pong(&s.l, s.b), epoch);
    ck_assert_uint_eq(lost_since_in_pong(&s.l, s.c), 0);
    scene_restart(&again, &s.l, true);
    ck_assert_uint_eq(again.core->failover->lost_since, epoch);
    lab_step(&s.l, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION,
                                           .replication = &(struct cluster_replication){.master = s.c->id, .whole = true}});
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FAILOVER, "takeover"), "OK");
    ck_assert_ptr_null(memmem(s.l.persisted.data, s.l.persisted.size, "lostSince", 9));
    ck_assert_uint_eq(lost_since_in_pong(&s.l, s.b), 0);
    lab_close(&again);
    lab_close(&s.l);
}
END_TEST

START_TEST(ballot__a_master_with_a_later_epoch_counts)
{
    struct shard s;

    open_poll(&s);
    vote_naming(&s, s.b, s.c, 3);
    vote(&s, s.c);
    ck_assert(node_is_master(s.l.core->myself));
    lab_close(&s.l);
}
END_TEST

static void ping_with_elections(struct town *t, struct peer *p, struct codec_elections note)
{
    struct codec_header h = lab_header(p, CODEC_PING);
    struct buf b = {0};

    codec_write_header(&b, &h);
    codec_write_extension_elections(&b, &note);
    codec_finish(&b, 0, 1);
    lab_deliver(&t->l, p->in, &b);
}

START_TEST(ballot__ends_when_its_own_candidate_names_its_epoch_as_lost)
{
    struct town t;

    scene_open_town(&t);
    ask(&t, t.r, t.c, t.d, 4);
    ping_with_elections(&t, t.e, (struct codec_elections){.lost_first = 4, .lost_last = 4});
    ping_with_elections(&t, t.r, (struct codec_elections){.lost_first = 2, .lost_last = 3});
    ping_with_elections(&t, t.r, (struct codec_elections){.lost_first = 5, .lost_last = 6});
    ck_assert_uint_eq(t.l.core->failover->ballot_count, 1);
    ping_with_elections(&t, t.r, (struct codec_elections){.lost_first = 4, .lost_last = 4});
    ck_assert_uint_eq(t.l.core->failover->ballot_count, 0);
    lab_close(&t.l);
}
END_TEST

static bool reelects(struct town *t, uint64_t epoch)
{
    t->c->features = CODEC_FEATURE_PLACEMENT;
    t->c->current_epoch = epoch;
    lab_say(&t->l, t->c, CODEC_AUTH_REQUEST);
    return lab_sent(&t->l, CODEC_AUTH_ACK, 0) != NULL;
}

START_TEST(reelection__gets_one_vote_when_the_election_is_over_unless_the_candidate_is_known_to_have_won)
{
    bool has_won = _i == 1;
    struct town t;

    scene_open_town(&t);
    ask(&t, t.r, t.c, t.d, 4);
    lab_say_fail(&t.l, t.d, t.r);
    ck_assert(!reelects(&t, 5));
    if (has_won)
        scene_wins(&t.l, t.r, 4);
    lab_ticks_alive(&t.l, 3 * LAB_TIMEOUT_MS, (struct peer *[]){t.c, t.d, t.e}, 3);
    ck_assert_int_eq(reelects(&t, 6), !has_won);
    ck_assert(!reelects(&t, 6));
    ck_assert_uint_eq(ballot_epoch_of(t.l.core, lab_node(&t.l, t.r)), has_won ? 4 : 6); /* it may have won unnoticed */
    lab_close(&t.l);
}
END_TEST

START_TEST(reelection__does_not_count_the_vote_of_the_master_itself)
{
    struct town t;
    uint64_t before;

    scene_open_town(&t);
    before = t.l.core->myself->config_epoch;
    t.c->features = t.d->features = CODEC_FEATURE_PLACEMENT;
    t.c->current_epoch = 10;
    lab_pong(&t.l, t.d);
    ping_with_elections(&t, t.c, (struct codec_elections){.abandoned = 10});
    lab_ticks(&t.l, CLUSTER_TICK_MS);
    ck_assert_ptr_nonnull(lab_sent(&t.l, CODEC_AUTH_REQUEST, 1));
    t.c->current_epoch = t.d->current_epoch = 11;
    lab_say(&t.l, t.c, CODEC_AUTH_ACK);
    ck_assert_uint_eq(t.l.core->myself->config_epoch, before);
    lab_say(&t.l, t.d, CODEC_AUTH_ACK);
    ck_assert_uint_eq(t.l.core->myself->config_epoch, 11);
    lab_close(&t.l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, ballot__a_vote_names_whom_an_earlier_one_may_have_replaced);
    tcase_add_test(tests, ballot__a_restart_keeps_it);
    tcase_add_test(tests, ballot__ends_when_the_candidate_is_a_replica_after_its_election);
    tcase_add_test(tests, ballot__does_not_end_because_the_candidate_is_silent);
    tcase_add_loop_test(tests, ballot__ends_when_a_candidate_in_another_shard_has_won_nothing_since_that_election, 0, 4);
    tcase_add_test(tests, ballot__says_nothing_of_a_master_that_knows_it_in_later_epochs);
    tcase_add_test(tests, ballot__a_master_that_may_have_been_replaced_does_not_count_whoever_votes_first);
    tcase_add_test(tests, ballot__a_candidate_tells_cairn_nodes_since_when_it_has_not_won_until_it_is_promoted);
    tcase_add_test(tests, ballot__a_master_with_a_later_epoch_counts);
    tcase_add_test(tests, ballot__ends_when_its_own_candidate_names_its_epoch_as_lost);
    tcase_add_loop_test(tests, reelection__gets_one_vote_when_the_election_is_over_unless_the_candidate_is_known_to_have_won, 0, 2);
    tcase_add_test(tests, reelection__does_not_count_the_vote_of_the_master_itself);
    return suite_run("ballot", tests);
}
