/*
 * test_spread.c - when a master of a crowded zone hands over, and what holds it back.
 */
#include "cluster/model/announce.h"
#include "cluster/placement/spread.h"
#include "scene.h"
#include "tests/unit/suite.h"

enum { BESIDE, APART, REPLICA, PEERS, OFFSET = 100, LONG_MS = 8 * LAB_TIMEOUT_MS };

/* This master shares zone b with another one. The third master is in zone c, and this master's replica is in zone a. */
struct site {
    struct town t;
    struct peer *peers[PEERS];
    struct codec_placement notes[PEERS];
    bool silent[PEERS];
    struct cluster_config config;
};

static void configure(struct site *s)
{
    lab_step(&s->t.l, &(struct cluster_event){.type = CLUSTER_EVENT_CONFIG, .config = &s->config});
}

static void report(struct site *s, bool leaving)
{
    const struct cluster_replication r = {.offset = OFFSET, .leaving = leaving};

    lab_step(&s->t.l, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
}

static void open_site(struct site *s)
{
    *s = (struct site){0};
    scene_open_town(&s->t);
    s->peers[BESIDE] = s->t.c;
    s->peers[APART] = s->t.d;
    s->peers[REPLICA] = s->t.r;
    for (unsigned i = 0; i < PEERS; i++) {
        s->peers[i]->features = CODEC_FEATURE_PLACEMENT;
        s->peers[i]->offset = OFFSET;
        s->notes[i].flags = CODEC_PLACEMENT_MOVABLE | (i == REPLICA ? CODEC_PLACEMENT_READY : 0);
    }
    s->config = s->t.l.core->config;
    s->config.announce_client.zone[0] = 'b';
    configure(s);
    report(s, false);
}

static void answer(struct site *s, unsigned peer)
{
    static const char *const zones[] = {"b", "c", "a"};
    const struct node *me = s->t.l.core->myself;
    struct codec_header h = lab_header(s->peers[peer], CODEC_PONG);
    struct buf b = {0};

    if (peer == REPLICA) {
        memcpy(h.master, me->id, sizeof h.master);
        h.slots = me->slots;
        h.config_epoch = me->config_epoch;
    }
    codec_write_header(&b, &h);
    codec_write_extension_text(&b, CODEC_EXT_ZONE, zones[peer]);
    codec_write_extension_placement(&b, &s->notes[peer]);
    codec_finish(&b, 0, 2);
    lab_deliver(&s->t.l, s->peers[peer]->out, &b);
}

/* Lets time pass until this master asks its replica to take over. Returns false if it has not done so in that time. */
static bool asks_within(struct site *s, msec_t duration_ms)
{
    for (msec_t waited = 0; waited < duration_ms; waited += CLUSTER_TICK_MS) {
        for (unsigned i = 0; i < PEERS; i++)
            if (!s->silent[i] && (waited == 0 || lab_node(&s->t.l, s->peers[i])->ping_sent != 0))
                answer(s, i);
        lab_ticks(&s->t.l, CLUSTER_TICK_MS);
        if (lab_sent(&s->t.l, CODEC_MFSTART, 0) != NULL)
            return true;
    }
    return false;
}

START_TEST(spread__waits_for_a_node_timeout_and_twice_as_long_after_each_attempt)
{
    struct site s;

    open_site(&s);
    ck_assert(!asks_within(&s, LAB_TIMEOUT_MS));
    ck_assert(asks_within(&s, LONG_MS));
    for (msec_t wait_ms = 10000; wait_ms <= 40000; wait_ms *= 2) {
        ck_assert(!asks_within(&s, wait_ms));
        ck_assert(asks_within(&s, LONG_MS / 4));
    }
    lab_close(&s.t.l);
}
END_TEST

enum obstacle { TURNED_OFF, NOT_READY, NOT_MOVABLE, LAGGING, OLD_REPLICA, OLD_MASTER, SILENT_MASTER, PAUSED, SLOT_ARRIVES, OBSTACLES };

START_TEST(spread__any_obstacle_keeps_the_master_in_its_role)
{
    struct site s;

    open_site(&s);
    s.config.spread_masters = _i != TURNED_OFF;
    configure(&s);
    s.silent[APART] = _i == SILENT_MASTER;
    s.notes[BESIDE].pause_ms = _i == PAUSED ? 1000 : 0;
    s.peers[REPLICA]->offset -= _i == LAGGING;
    if (_i == NOT_READY || _i == NOT_MOVABLE)
        s.notes[REPLICA].flags = _i == NOT_READY ? CODEC_PLACEMENT_MOVABLE : CODEC_PLACEMENT_READY;
    if (_i == OLD_REPLICA || _i == OLD_MASTER)
        s.peers[_i == OLD_REPLICA ? REPLICA : APART]->features = 0;
    if (_i == SLOT_ARRIVES)
        scene_slot(&s.t.l, CLUSTER_EVENT_ARRIVING, 6000);
    answer(&s, APART);
    ck_assert(!asks_within(&s, LONG_MS));
    ck_assert_int_eq(spread_note(s.t.l.core).pause_ms > 0, _i == SLOT_ARRIVES);
    lab_close(&s.t.l);
}
END_TEST

START_TEST(spread__pauses_for_twenty_node_timeouts_after_a_stop)
{
    struct site s;

    open_site(&s);
    report(&s, true);
    report(&s, false);
    ck_assert(!asks_within(&s, (msec_t)20 * LAB_TIMEOUT_MS));
    ck_assert(asks_within(&s, LONG_MS));
    lab_close(&s.t.l);
}
END_TEST

START_TEST(spread__a_pause_ends_when_no_zone_is_crowded)
{
    struct site s;

    open_site(&s);
    report(&s, true);
    report(&s, false);
    s.config.announce_client.zone[0] = 'a';
    configure(&s);
    ck_assert(!asks_within(&s, LAB_TIMEOUT_MS));
    ck_assert_uint_eq(spread_note(s.t.l.core).pause_ms, 0);
    lab_close(&s.t.l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("spread");

    tcase_add_test(tests, spread__waits_for_a_node_timeout_and_twice_as_long_after_each_attempt);
    tcase_add_loop_test(tests, spread__any_obstacle_keeps_the_master_in_its_role, 0, OBSTACLES);
    tcase_add_test(tests, spread__pauses_for_twenty_node_timeouts_after_a_stop);
    tcase_add_test(tests, spread__a_pause_ends_when_no_zone_is_crowded);
    return suite_run("spread", tests);
}
