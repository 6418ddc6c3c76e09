/*
 * test_resign.c - health in the core: what a sick master and its replica tell each other, and what a stalled disk is spared.
 */
#include "lab.h"
#include "tests/unit/suite.h"

enum { PATIENCE_MS = LAB_TIMEOUT_MS, PEERS = 4, VOTER = 0, OTHER_VOTER = 1, PARTNER = 2, THIRD = 3, OFFSET = 100, EPOCH = 25 };

/* Three shards. PARTNER is this node's master or replica. THIRD is its sibling, or on a master the replica of VOTER. */
struct ward {
    struct lab l;
    struct cluster_replication report;
    struct health_note from[PEERS], to[PEERS];
    uint64_t sent_epoch;
    unsigned persists, sent[CODEC_COUNTERS];
    bool fenced;
};

static void observe(void *context, const struct cluster_action *a)
{
    struct ward *w = context;
    struct codec_extensions ext;
    struct codec_header h;

    w->persists += a->type == CLUSTER_PERSIST;
    if (a->type == CLUSTER_FENCE)
        w->fenced = !a->ok;
    if (a->type != CLUSTER_SEND)
        return;
    codec_read_header(a->bytes, &h);
    w->sent[codec_counter(h.type)]++;
    w->sent_epoch = h.current_epoch;
    if (h.type != CODEC_PING && h.type != CODEC_PONG)
        return;
    codec_read_extensions(a->bytes, &ext);
    ck_assert(ext.health.accepted == 0 || w->fenced);
    for (unsigned i = 0; i < PEERS; i++)
        if (a->link == w->l.peers[i].out || a->link == w->l.peers[i].in)
            w->to[i] = ext.health;
}

static void say(struct ward *w, unsigned i, enum codec_type type)
{
    const struct peer *p = &w->l.peers[i];
    struct codec_header h = lab_header(p, type);
    struct buf b = {0};

    w->from[i].sent = w->l.now;
    w->from[i].checked = w->to[i].check;
    codec_write_header(&b, &h);
    codec_write_extension_health(&b, &w->from[i]);
    codec_finish(&b, 0, 1);
    lab_deliver(&w->l, type == CODEC_PONG ? p->out : p->in, &b);
}

static void run_for(struct ward *w, msec_t ms)
{
    for (msec_t end = w->l.now + ms; w->l.now < end;) {
        lab_step(&w->l, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &w->report});
        lab_ticks(&w->l, CLUSTER_TICK_MS);
        for (unsigned i = 0; i < PEERS; i++) {
            if (lab_node(&w->l, &w->l.peers[i])->ping_sent != 0)
                say(w, i, CODEC_PONG);
            say(w, i, CODEC_PING);
        }
    }
}

static void set_timeout(struct ward *w, msec_t health_timeout_ms)
{
    struct cluster_config config = w->l.core->config;

    config.health_timeout_ms = health_timeout_ms;
    lab_step(&w->l, &(struct cluster_event){.type = CLUSTER_EVENT_CONFIG, .config = &config});
}

static void open_ward(struct ward *w, bool as_master)
{
    struct peer *peers = w->l.peers, *self = &peers[PEERS];

    memset(w, 0, sizeof *w);
    lab_open_with(&w->l, "", true);
    lab_peer(&w->l, VOTER, '1', 1, 100, 199);
    lab_peer(&w->l, OTHER_VOTER, '2', 2, 200, SLOTS - 1);
    lab_peer(&w->l, PARTNER, '3', 3, as_master ? -1 : 0, 99);
    lab_peer(&w->l, THIRD, '4', 4, -1, -1)->master = &peers[as_master ? VOTER : PARTNER];
    w->report = (struct cluster_replication){.offset = OFFSET, .whole = true, .link_up = true};
    if (as_master) {
        memcpy(self->id, cluster_my_id(w->l.core), sizeof self->id);
        peers[PARTNER].master = self;
        ck_assert_str_eq(lab_reply(&w->l, CLUSTER_CMD_ADDSLOTSRANGE, "0 99"), "OK");
    } else {
        w->report.master = peers[PARTNER].id;
        ck_assert_str_eq(lab_reply(&w->l, CLUSTER_CMD_REPLICATE, w->report.master), "OK");
    }
    for (unsigned i = 0; i < PEERS; i++) {
        peers[i].features = CODEC_FEATURE_HEALTH;
        peers[i].mflags = CODEC_MFLAG_EXTENSIONS;
        peers[i].offset = OFFSET;
        peers[i].current_epoch = EPOCH;
        w->from[i].started = LAB_START;
    }
    set_timeout(w, HEALTH_TIMEOUT_AUTO);
    w->l.observe = observe;
    w->l.observer = w;
    run_for(w, (msec_t)2 * PATIENCE_MS);
    ck_assert(w->l.core->ok);
    w->persists = 0;
}

static bool offers(const struct ward *w)
{
    return (w->to[PARTNER].flags & HEALTH_FLAG_OFFER) != 0;
}

/* ---- The master ---- */

START_TEST(master__resigns_without_its_disk_and_serves_again_if_nobody_takes_over)
{
    struct ward w;

    open_ward(&w, true);
    w.report.health = HEALTH_LOG_STALLED;
    run_for(&w, PATIENCE_MS);
    ck_assert(w.to[VOTER].causes == HEALTH_LOG_STALLED && w.l.core->ok && !w.fenced);
    w.from[PARTNER].flags = HEALTH_FLAG_OFFER;
    run_for(&w, CLUSTER_TICK_MS);
    ck_assert(w.fenced && !w.l.core->ok && cluster_writes_until(w.l.core) < w.l.now);
    run_for(&w, CLUSTER_TICK_MS);
    ck_assert(w.to[PARTNER].accepted != 0 && w.to[THIRD].accepted == 0);
    w.from[PARTNER].flags = 0;
    run_for(&w, 1800);
    ck_assert(w.fenced);
    run_for(&w, 200);
    ck_assert(!w.fenced && w.l.core->ok);
    ck_assert_uint_eq(w.persists, 0);
    lab_close(&w.l);
}
END_TEST

START_TEST(master__with_a_full_disk_asks_ever_more_rarely_and_never_risks_asynchronous_writes)
{
    struct ward w;

    open_ward(&w, true);
    w.report.health = HEALTH_DISK_FULL;
    w.from[PARTNER].flags = HEALTH_FLAG_OFFER | HEALTH_FLAG_STREAMING;
    for (unsigned second = 0; second < 80; second++) {
        run_for(&w, 1000);
        ck_assert(!w.fenced);
    }
    ck_assert_uint_eq(w.sent[CODEC_MFSTART], 5);
    lab_close(&w.l);
}
END_TEST

START_TEST(master__with_a_blocked_port_does_not_take_marks_for_writes_of_clients)
{
    enum { MARK_BYTES = 80 };
    const bool has_clients = _i == 1;
    struct ward w;

    open_ward(&w, true);
    for (unsigned i = 0; i < PEERS; i++)
        w.from[i].flags = HEALTH_FLAG_PORT_OPEN;
    run_for(&w, CLUSTER_TICK_MS);
    for (unsigned i = 0; i < PEERS; i++)
        w.from[i].flags = HEALTH_FLAG_PORT_BLOCKED | (i == PARTNER ? HEALTH_FLAG_OFFER : 0);
    for (unsigned ms = 0; ms < 2 * PATIENCE_MS; ms += CLUSTER_TICK_MS) {
        cluster_note_mark(w.l.core, MARK_BYTES);
        w.report.offset += (uint64_t)MARK_BYTES + has_clients;
        run_for(&w, CLUSTER_TICK_MS);
    }
    ck_assert(w.to[VOTER].causes == HEALTH_PORT_BLOCKED && w.fenced == !has_clients);
    lab_close(&w.l);
}
END_TEST

START_TEST(master__hands_over_only_for_damage_while_the_mechanism_is_off)
{
    struct ward w;

    open_ward(&w, true);
    set_timeout(&w, HEALTH_TIMEOUT_OFF);
    w.report.health = HEALTH_LOG_STALLED;
    w.from[PARTNER].flags = HEALTH_FLAG_OFFER;
    run_for(&w, PATIENCE_MS);
    ck_assert(!w.fenced && w.sent[CODEC_MFSTART] == 0 && w.to[PARTNER].sent == 0);
    w.report.health = HEALTH_DAMAGED;
    run_for(&w, CLUSTER_TICK_MS);
    ck_assert_uint_eq(w.sent[CODEC_MFSTART], 1);
    lab_close(&w.l);
}
END_TEST

START_TEST(note__is_not_sent_to_a_peer_without_the_feature_which_counts_as_healthy)
{
    struct ward w;

    open_ward(&w, true);
    w.from[VOTER].causes = HEALTH_DISK_FULL;
    run_for(&w, CLUSTER_TICK_MS);
    ck_assert_uint_eq(node_sickness(lab_node(&w.l, &w.l.peers[VOTER])), HEALTH_DISK_FULL);
    w.l.peers[VOTER].features = 0;
    run_for(&w, CLUSTER_TICK_MS);
    ck_assert(w.to[VOTER].sent == 0 && node_sickness(lab_node(&w.l, &w.l.peers[VOTER])) == 0);
    lab_close(&w.l);
}
END_TEST

START_TEST(stalled_disk__defers_a_heard_epoch_and_votes_only_if_the_others_are_too_few)
{
    struct ward w;

    open_ward(&w, true);
    w.report.health = HEALTH_STORE_STALLED;
    run_for(&w, CLUSTER_TICK_MS);
    w.l.peers[THIRD].current_epoch = EPOCH + 1;
    w.l.peers[THIRD].mflags |= CODEC_MFLAG_FORCE_ACK;
    lab_say(&w.l, &w.l.peers[THIRD], CODEC_AUTH_REQUEST);
    run_for(&w, CLUSTER_TICK_MS);
    ck_assert(w.persists == 0 && w.sent_epoch == EPOCH && w.sent[CODEC_AUTH_ACK] == 0);
    w.from[VOTER].causes = HEALTH_LOG_STALLED;
    run_for(&w, CLUSTER_TICK_MS);
    lab_say(&w.l, &w.l.peers[THIRD], CODEC_AUTH_REQUEST);
    ck_assert(w.persists == 1 && w.sent_epoch == EPOCH + 1 && w.sent[CODEC_AUTH_ACK] == 1);
    lab_close(&w.l);
}
END_TEST

START_TEST(port__is_blocked_only_while_two_observers_fail_and_none_succeeds)
{
    struct ward w;

    open_ward(&w, true);
    w.from[PARTNER].flags = HEALTH_FLAG_PORT_BLOCKED;
    run_for(&w, (msec_t)4 * PATIENCE_MS);
    ck_assert_uint_eq(cluster_health(w.l.core).causes, 0);
    for (unsigned i = 0; i < PEERS; i++)
        w.from[i].flags = HEALTH_FLAG_PORT_BLOCKED;
    run_for(&w, PATIENCE_MS);
    ck_assert_uint_eq(cluster_health(w.l.core).causes, HEALTH_PORT_BLOCKED);
    w.from[PARTNER].flags = HEALTH_FLAG_PORT_OPEN;
    run_for(&w, PATIENCE_MS);
    ck_assert_uint_eq(cluster_health(w.l.core).causes, 0);
    lab_close(&w.l);
}
END_TEST

/* ---- The replica ---- */

START_TEST(port__that_was_never_reached_counts_as_blocked_only_inside_the_shard)
{
    struct ward w;

    open_ward(&w, false);
    w.from[PARTNER].check = w.from[VOTER].check = w.l.now;
    run_for(&w, PATIENCE_MS);
    ck_assert(w.to[PARTNER].checked != 0 && (w.to[PARTNER].flags & HEALTH_FLAG_PORT_BLOCKED) != 0);
    ck_assert(w.to[VOTER].checked != 0 && (w.to[VOTER].flags & HEALTH_FLAG_PORT_BLOCKED) == 0);
    lab_close(&w.l);
}
END_TEST

START_TEST(replica__offers_only_with_a_proof_from_after_the_news)
{
    struct ward w;

    open_ward(&w, false);
    w.report.proven = true;
    w.report.proof_age_ms = 1000;
    w.from[PARTNER].causes = HEALTH_LOG_STALLED;
    run_for(&w, 1000);
    ck_assert(cluster_health(w.l.core).proof_wanted && !offers(&w));
    run_for(&w, 200);
    ck_assert(offers(&w) && w.sent[CODEC_AUTH_REQUEST] == 0);
    lab_close(&w.l);
}
END_TEST

START_TEST(replica__counts_no_vote_that_arrives_after_the_acceptance_has_lapsed)
{
    struct ward w;

    open_ward(&w, false);
    w.report.proven = true;
    w.from[PARTNER].causes = HEALTH_LOG_STALLED;
    run_for(&w, 300);
    w.from[PARTNER].accepted = w.to[PARTNER].sent;
    say(&w, PARTNER, CODEC_PING);
    w.l.now += _i == 0 ? 1700 : 1900;
    for (unsigned i = VOTER; i <= OTHER_VOTER; i++) {
        w.l.peers[i].current_epoch = EPOCH + 1;
        lab_say(&w.l, &w.l.peers[i], CODEC_AUTH_ACK);
    }
    ck_assert(node_is_master(w.l.core->myself) == (_i == 0));
    ck_assert_uint_eq(cluster_health(w.l.core).takeovers, _i == 0);
    lab_close(&w.l);
}
END_TEST

START_TEST(hold_down__grows_with_each_handover_for_the_same_cause)
{
    static const msec_t patiences[] = {0, 4, 16, 64, 64};
    struct ward w;

    open_ward(&w, false);
    w.from[PARTNER].penalty_ms = (msec_t)_i * 10 * PATIENCE_MS;
    w.from[PARTNER].causes = w.from[PARTNER].penalty_causes = HEALTH_WORKERS_STALLED;
    say(&w, PARTNER, CODEC_PING);
    ck_assert_int_eq(cluster_health(w.l.core).hold_down_ms, patiences[_i] * PATIENCE_MS);
    w.from[PARTNER].causes = HEALTH_DISK_FULL;
    say(&w, PARTNER, CODEC_PING);
    ck_assert_int_eq(cluster_health(w.l.core).hold_down_ms, 0);
    lab_close(&w.l);
}
END_TEST

START_TEST(rank__prefers_health_unless_newer_data_can_still_be_passed_on)
{
    static const struct {
        uint16_t mine, theirs;
        unsigned their_offset, rank;
    } cases[] = {
        {HEALTH_DISK_FULL, 0, OFFSET, 1},
        {0, HEALTH_DISK_FULL, OFFSET + 1, 1},
        {0, HEALTH_LOG_STALLED, OFFSET + 1, 0},
        {HEALTH_LOG_STALLED, HEALTH_DISK_FULL, OFFSET - 1, 1},
    };
    struct ward w;

    open_ward(&w, false);
    w.report.health = cases[_i].mine;
    w.from[THIRD].causes = cases[_i].theirs;
    w.l.peers[THIRD].offset = cases[_i].their_offset;
    run_for(&w, CLUSTER_TICK_MS);
    lab_say_fail(&w.l, &w.l.peers[VOTER], &w.l.peers[PARTNER]);
    ck_assert_int_ne(w.l.core->failover->election.at, 0);
    ck_assert_uint_eq(w.l.core->failover->election.rank, cases[_i].rank);
    lab_close(&w.l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, master__resigns_without_its_disk_and_serves_again_if_nobody_takes_over);
    tcase_add_test(tests, master__with_a_full_disk_asks_ever_more_rarely_and_never_risks_asynchronous_writes);
    tcase_add_loop_test(tests, master__with_a_blocked_port_does_not_take_marks_for_writes_of_clients, 0, 2);
    tcase_add_test(tests, master__hands_over_only_for_damage_while_the_mechanism_is_off);
    tcase_add_test(tests, note__is_not_sent_to_a_peer_without_the_feature_which_counts_as_healthy);
    tcase_add_test(tests, stalled_disk__defers_a_heard_epoch_and_votes_only_if_the_others_are_too_few);
    tcase_add_test(tests, port__that_was_never_reached_counts_as_blocked_only_inside_the_shard);
    tcase_add_test(tests, port__is_blocked_only_while_two_observers_fail_and_none_succeeds);
    tcase_add_test(tests, replica__offers_only_with_a_proof_from_after_the_news);
    tcase_add_loop_test(tests, replica__counts_no_vote_that_arrives_after_the_acceptance_has_lapsed, 0, 2);
    tcase_add_loop_test(tests, hold_down__grows_with_each_handover_for_the_same_cause, 0, 5);
    tcase_add_loop_test(tests, rank__prefers_health_unless_newer_data_can_still_be_passed_on, 0, 4);
    return suite_run("resign", tests);
}
