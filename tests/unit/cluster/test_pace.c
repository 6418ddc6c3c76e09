/*
 * test_pace.c - PINGs in a cluster with many voters: fewer of them, and SUSPECT to start the clock of a failure in time.
 */
#include "lab.h"
#include "tests/unit/suite.h"

#include <stdio.h>

enum { MASTERS = 40, LATE_MS = LAB_TIMEOUT_MS / 20, CLOSE_MS = LAB_TIMEOUT_MS / 10 };

/* Forty masters, and a replica of the first. This node is that replica, or else the last master. */
struct crowd {
    struct lab l;
    struct peer peers[MASTERS + 1];
    struct peer *me;
    unsigned pings[MASTERS + 1], suspects[MASTERS + 1]; /* that each peer got */
};

static void describe(struct crowd *c, unsigned i, struct buf *conf)
{
    struct peer *p = &c->peers[i];
    unsigned first = i * SLOTS / MASTERS, end = i < MASTERS ? (i + 1) * SLOTS / MASTERS : first;

    snprintf(p->id, sizeof p->id, "%02x%038x", i, 0u);
    p->port = (uint16_t)(7001 + i);
    p->master = i < MASTERS ? NULL : &c->peers[0];
    p->config_epoch = i < MASTERS ? i + 1 : 0;
    p->features = i == 1 ? 0 : CODEC_FEATURES & ~CODEC_FEATURE_IDENTITY; /* one Redis, and no peer sends identity notes */
    buf_append_format(conf, "%s 10.0.0.1:%u@%u %s%s %s 0 0 %u connected", p->id, p->port, p->port + 10000, p == c->me ? "myself," : "",
                      i < MASTERS ? "master" : "slave", i < MASTERS ? "-" : c->peers[0].id, (unsigned)p->config_epoch);
    buf_append_format(conf, first < end ? " %u-%u\n" : "\n", first, end - 1);
    for (unsigned s = first; s < end; s++)
        bit_set(p->slots, s);
}

static void open_crowd(struct crowd *c, bool replica)
{
    struct buf conf = {0};

    memset(c, 0, sizeof *c);
    c->me = &c->peers[replica ? MASTERS : MASTERS - 1];
    for (unsigned i = 0; i <= MASTERS; i++)
        describe(c, i, &conf);
    buf_append_byte(&conf, 0);
    lab_open_with(&c->l, (const char *)conf.data, true);
    buf_free(&conf);
    lab_ticks(&c->l, CLUSTER_TICK_MS);
    for (struct peer *p = c->peers; p <= &c->peers[MASTERS]; p++) {
        if (p == c->me)
            continue;
        p->out = lab_node(&c->l, p)->out->id;
        lab_step(&c->l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_UP, .link = p->out});
        lab_pong(&c->l, p);
    }
}

static bool got(const struct crowd *c, const struct peer *p, enum codec_type type)
{
    const struct cluster_action *a;

    for (unsigned n = 0; (a = lab_sent(&c->l, type, n)) != NULL; n++)
        if (a->link == p->out)
            return true;
    return false;
}

/* Ticks, while all peers but the silent one answer. */
static void run(struct crowd *c, msec_t ms, const struct peer *silent)
{
    for (msec_t end = c->l.now + ms; c->l.now < end;) {
        bool pinged[MASTERS + 1];

        lab_ticks(&c->l, CLUSTER_TICK_MS);
        for (unsigned i = 0; i <= MASTERS; i++) {
            pinged[i] = got(c, &c->peers[i], CODEC_PING);
            c->pings[i] += pinged[i];
            c->suspects[i] += got(c, &c->peers[i], CODEC_SUSPECT);
        }
        for (unsigned i = 0; i <= MASTERS; i++)
            if (pinged[i] && &c->peers[i] != silent)
                lab_pong(&c->l, &c->peers[i]);
    }
}

START_TEST(pace__many_voters_are_pinged_twice_in_a_timeout_and_not_all_at_once)
{
    static struct crowd c;

    open_crowd(&c, false);
    for (unsigned tick = 0; tick < 5 * LAB_TIMEOUT_MS / CLUSTER_TICK_MS; tick++) {
        run(&c, CLUSTER_TICK_MS, NULL);
        ck_assert_int_ge(cluster_writes_until(c.l.core) - c.l.now, LAB_TIMEOUT_MS * 6 / 10);
    }
    for (unsigned i = 0; i < MASTERS - 1; i++) {
        ck_assert_uint_ge(c.pings[i], 10);
        ck_assert_uint_le(c.pings[i], 13); /* with the random ones */
    }
    lab_close(&c.l);
}
END_TEST

START_TEST(suspect__goes_once_to_every_voter_that_knows_it_when_the_master_is_late)
{
    static struct crowd c;

    open_crowd(&c, true);
    run(&c, LAB_TIMEOUT_MS, NULL);
    ck_assert_uint_eq(c.suspects[2], 0);
    run(&c, CLOSE_MS + LATE_MS + CLUSTER_TICK_MS, &c.peers[0]);
    ck_assert_uint_eq(c.suspects[2], 1);
    run(&c, LAB_TIMEOUT_MS / 2, &c.peers[0]);
    for (unsigned i = 0; i < MASTERS; i++)
        ck_assert_uint_eq(c.suspects[i], i >= 2);
    lab_close(&c.l);
}
END_TEST

START_TEST(suspect__starts_a_voters_clock_but_fails_nobody_who_answers)
{
    static struct crowd c;
    struct peer *master = &c.peers[0], *replica = &c.peers[MASTERS];
    struct codec_header h;
    struct buf b = {0};

    open_crowd(&c, false);
    h = lab_header(replica, CODEC_SUSPECT);
    codec_write_header(&b, &h);
    codec_write_fail(&b, master->id);
    codec_finish(&b, 0, 0);
    lab_deliver(&c.l, replica->out, &b);
    ck_assert(got(&c, master, CODEC_PING));
    if (_i == 0)
        lab_pong(&c.l, master);
    run(&c, LAB_TIMEOUT_MS, _i == 0 ? NULL : master);
    ck_assert(!node_is(lab_node(&c.l, master), NODE_PFAIL | NODE_FAIL));
    run(&c, CLUSTER_TICK_MS, _i == 0 ? NULL : master);
    ck_assert_int_eq(node_is(lab_node(&c.l, master), NODE_PFAIL), _i == 1);
    lab_close(&c.l);
}
END_TEST

START_TEST(epoch__that_was_heard_is_durable_before_the_next_message_and_costs_no_write_until_then)
{
    static struct crowd c;
    const struct cluster_action *persist;

    open_crowd(&c, true);
    run(&c, CLUSTER_TICK_MS, NULL);
    c.peers[2].current_epoch = 100;
    lab_pong(&c.l, &c.peers[2]);
    ck_assert_ptr_null(lab_action(&c.l, CLUSTER_PERSIST, 0));
    lab_step(&c.l, &(struct cluster_event){.type = _i == 0 ? CLUSTER_EVENT_PUBLISH : CLUSTER_EVENT_TICK, .channel = SLICE_LITERAL("c"),
                                           .bytes = SLICE_LITERAL("m")});
    persist = lab_action(&c.l, CLUSTER_PERSIST, 0);
    ck_assert(persist != NULL && persist->sync);
    ck_assert(_i == 1 || persist < lab_action(&c.l, CLUSTER_SEND, 0));
    lab_close(&c.l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, pace__many_voters_are_pinged_twice_in_a_timeout_and_not_all_at_once);
    tcase_add_test(tests, suspect__goes_once_to_every_voter_that_knows_it_when_the_master_is_late);
    tcase_add_loop_test(tests, suspect__starts_a_voters_clock_but_fails_nobody_who_answers, 0, 2);
    tcase_add_loop_test(tests, epoch__that_was_heard_is_durable_before_the_next_message_and_costs_no_write_until_then, 0, 2);
    return suite_run("pace", tests);
}
