/*
 * test_turns.c - several masters fail together: their replicas take turns, and a round that is lost is repeated at once.
 */
#include "lab.h"
#include "tests/unit/suite.h"

enum { TURN_MS = LAB_TIMEOUT_MS / 10 };

/*
 * Five masters with epochs 1 to 5, so the quorum is 3; the current epoch is 25.
 * This node replicates `mine`; `rival` replicates `first`, whose id is smaller.
 */
struct ward {
    struct lab l;
    struct peer *first, *mine, *voters[3], *rival;
};

static void open_ward(struct ward *w, unsigned features)
{
    struct cluster_replication r = {.offset = 100, .whole = true, .link_up = true};

    memset(w, 0, sizeof *w);
    lab_open_with(&w->l, "", true);
    w->first = lab_peer(&w->l, 0, '1', 1, 0, 99);
    w->mine = lab_peer(&w->l, 1, '2', 2, 100, 199);
    w->voters[0] = lab_peer(&w->l, 2, '3', 3, 200, 299);
    w->voters[1] = lab_peer(&w->l, 3, '4', 4, 300, 399);
    w->voters[2] = lab_peer(&w->l, 4, '5', 5, 400, 16383);
    w->rival = lab_peer(&w->l, 5, '6', 0, -1, -1);
    w->rival->master = w->first;
    for (unsigned i = 0; i < 6; i++) {
        w->l.peers[i].features = features;
        w->l.peers[i].current_epoch = 25;
        w->l.peers[i].offset = 100;
        lab_say(&w->l, &w->l.peers[i], CODEC_PING);
    }
    ck_assert_str_eq(lab_reply(&w->l, CLUSTER_CMD_REPLICATE, w->mine->id), "OK");
    r.master = w->mine->id;
    lab_step(&w->l, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
}

static void mark_failed(struct ward *w, const struct peer *p)
{
    lab_say_fail(&w->l, w->voters[0], p);
}

static uint64_t round_of(const struct ward *w)
{
    return w->l.core->failover->election.sent ? w->l.core->failover->election.epoch : 0;
}

static void vote(struct ward *w, unsigned voter, uint64_t epoch)
{
    w->voters[voter]->current_epoch = epoch;
    lab_say(&w->l, w->voters[voter], CODEC_AUTH_ACK);
}

static void deny(struct ward *w, unsigned voter, uint64_t epoch)
{
    struct codec_header h = lab_header(w->voters[voter], CODEC_AUTH_DENIED);
    struct buf b = {0};

    codec_write_header(&b, &h);
    codec_write_denial(&b, epoch);
    codec_finish(&b, 0, 0);
    lab_deliver(&w->l, w->voters[voter]->in, &b);
}

static void rival_asks(struct ward *w, uint64_t epoch)
{
    w->rival->current_epoch = epoch;
    lab_say(&w->l, w->rival, CODEC_AUTH_REQUEST);
}

START_TEST(turn__a_candidate_stands_as_soon_as_the_shard_before_it_has_won)
{
    struct ward w;

    open_ward(&w, CODEC_FEATURES);
    mark_failed(&w, w.first);
    mark_failed(&w, w.mine);
    rival_asks(&w, 26);
    ck_assert_uint_eq(round_of(&w), 0);
    w.rival->master = NULL;
    w.rival->config_epoch = 26;
    memcpy(w.rival->slots, w.first->slots, sizeof w.rival->slots);
    lab_say(&w.l, w.rival, CODEC_PONG);
    ck_assert_uint_eq(round_of(&w), 27);
    lab_close(&w.l);
}
END_TEST

START_TEST(turn__a_shard_that_does_not_win_holds_up_the_others_for_one_turn)
{
    struct ward w;

    open_ward(&w, CODEC_FEATURES);
    mark_failed(&w, w.first);
    mark_failed(&w, w.mine);
    lab_ticks(&w.l, TURN_MS - CLUSTER_TICK_MS);
    ck_assert_uint_eq(round_of(&w), 0);
    lab_ticks(&w.l, CLUSTER_TICK_MS);
    ck_assert_uint_eq(round_of(&w), 26);
    lab_close(&w.l);
}
END_TEST

START_TEST(turn__nobody_waits_for_a_replica_that_is_failed_has_no_data_or_is_redis)
{
    struct ward w;

    open_ward(&w, CODEC_FEATURES);
    if (_i == 0)
        mark_failed(&w, w.rival);
    w.rival->offset = _i == 1 ? 0 : 100;
    w.rival->features = _i == 2 ? 0 : CODEC_FEATURES;
    lab_say(&w.l, w.rival, CODEC_PING);
    mark_failed(&w, w.first);
    mark_failed(&w, w.mine);
    ck_assert_uint_eq(round_of(&w), 26);
    lab_close(&w.l);
}
END_TEST

START_TEST(retry__follows_at_once_when_denials_leave_no_quorum_and_old_votes_do_not_count)
{
    struct ward w;

    open_ward(&w, CODEC_FEATURES);
    mark_failed(&w, w.mine);
    vote(&w, 0, 26);
    deny(&w, 1, 26);
    deny(&w, 2, 25); /* of another round */
    ck_assert_uint_eq(round_of(&w), 26);
    deny(&w, 2, 26);
    ck_assert_uint_eq(round_of(&w), 27);
    vote(&w, 1, 27);
    vote(&w, 2, 27);
    vote(&w, 0, 26);
    ck_assert(!node_is_master(w.l.core->myself));
    vote(&w, 0, 27);
    ck_assert(node_is_master(w.l.core->myself));
    ck_assert_uint_eq(w.l.core->myself->config_epoch, 27);
    lab_close(&w.l);
}
END_TEST

/* Redis sends no denials, and does not vote twice to replace a master. */
START_TEST(retry__among_redis_voters_happens_only_if_enough_of_them_have_not_voted)
{
    struct ward w;

    open_ward(&w, 0);
    mark_failed(&w, w.mine);
    mark_failed(&w, w.first);
    if (_i == 1)
        vote(&w, 0, 26);
    rival_asks(&w, 26);
    lab_ticks(&w.l, TURN_MS + CLUSTER_TICK_MS);
    ck_assert_uint_eq(round_of(&w), _i == 1 ? 26 : 27);
    lab_close(&w.l);
}
END_TEST

START_TEST(retry__slows_down_when_every_round_is_lost)
{
    struct ward w;
    unsigned rounds = 0;

    open_ward(&w, CODEC_FEATURES);
    mark_failed(&w, w.mine);
    for (; round_of(&w) != 0 && rounds < 100; rounds++)
        for (uint64_t voter = 0, epoch = round_of(&w); voter < 2; voter++)
            deny(&w, (unsigned)voter, epoch);
    ck_assert_uint_ge(rounds, 4);
    ck_assert_uint_le(rounds, 6);
    lab_close(&w.l);
}
END_TEST

/* ---- The voter: this node is a master; a and b are replicas of the failed master m ---- */

struct poll {
    struct lab l;
    struct peer *a, *b;
};

static void open_poll(struct poll *p, unsigned features)
{
    struct peer *m, *other;

    memset(p, 0, sizeof *p);
    lab_open_with(&p->l, "", true);
    ck_assert_str_eq(lab_reply(&p->l, CLUSTER_CMD_ADDSLOTSRANGE, "0 99"), "OK");
    m = lab_peer(&p->l, 0, '1', 1, 100, 199);
    other = lab_peer(&p->l, 1, '2', 2, 200, 16383);
    p->a = lab_peer(&p->l, 2, 'a', 0, -1, -1);
    p->b = lab_peer(&p->l, 3, 'b', 0, -1, -1);
    p->a->master = p->b->master = m;
    p->a->features = p->b->features = features;
    lab_say(&p->l, p->a, CODEC_PING);
    lab_say(&p->l, p->b, CODEC_PING);
    lab_say_fail(&p->l, other, m);
}

/* The type of the answer, or -1. */
static int answer(struct poll *p, struct peer *candidate, uint64_t epoch)
{
    const struct cluster_action *denial;

    candidate->current_epoch = epoch;
    lab_say(&p->l, candidate, CODEC_AUTH_REQUEST);
    denial = lab_sent(&p->l, CODEC_AUTH_DENIED, 0);
    if (denial == NULL)
        return lab_sent(&p->l, CODEC_AUTH_ACK, 0) != NULL ? CODEC_AUTH_ACK : -1;
    ck_assert_uint_eq(codec_read_denial(denial->bytes), epoch);
    return CODEC_AUTH_DENIED;
}

START_TEST(vote__goes_again_to_the_same_candidate_in_a_new_epoch_but_not_to_its_sibling)
{
    struct poll p;

    open_poll(&p, CODEC_FEATURES);
    ck_assert_int_eq(answer(&p, p.a, 10), CODEC_AUTH_ACK);
    ck_assert_int_eq(answer(&p, p.a, 10), CODEC_AUTH_DENIED);
    ck_assert_int_eq(answer(&p, p.b, 12), -1);
    ck_assert_int_eq(answer(&p, p.a, 11), CODEC_AUTH_DENIED);
    ck_assert_int_eq(answer(&p, p.a, 13), CODEC_AUTH_ACK);
    lab_close(&p.l);
}
END_TEST

START_TEST(vote__is_refused_in_silence_to_redis_which_knows_no_denial)
{
    struct poll p;

    open_poll(&p, 0);
    ck_assert_int_eq(answer(&p, p.a, 1), -1);
    ck_assert_int_eq(answer(&p, p.a, 10), CODEC_AUTH_ACK);
    ck_assert_int_eq(answer(&p, p.a, 11), -1);
    lab_close(&p.l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, turn__a_candidate_stands_as_soon_as_the_shard_before_it_has_won);
    tcase_add_test(tests, turn__a_shard_that_does_not_win_holds_up_the_others_for_one_turn);
    tcase_add_loop_test(tests, turn__nobody_waits_for_a_replica_that_is_failed_has_no_data_or_is_redis, 0, 3);
    tcase_add_test(tests, retry__follows_at_once_when_denials_leave_no_quorum_and_old_votes_do_not_count);
    tcase_add_loop_test(tests, retry__among_redis_voters_happens_only_if_enough_of_them_have_not_voted, 0, 2);
    tcase_add_test(tests, retry__slows_down_when_every_round_is_lost);
    tcase_add_test(tests, vote__goes_again_to_the_same_candidate_in_a_new_epoch_but_not_to_its_sibling);
    tcase_add_test(tests, vote__is_refused_in_silence_to_redis_which_knows_no_denial);
    return suite_run("turns", tests);
}
