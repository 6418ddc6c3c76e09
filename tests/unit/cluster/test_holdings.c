/*
 * test_holdings.c - holdings as a value, and the marks that a master writes. test_release_model.c covers the waiting.
 */
#include "cluster/region/holder.h"
#include "cluster/region/standby.h"
#include "scene.h"
#include "tests/unit/suite.h"

enum { OURS = 150, THEIRS = 6000, HOUR_MS = 3600 * 1000 };

static struct holdings parsed(const char *text)
{
    struct holdings h;

    ck_assert(holdings_parse(slice_str(text), &h));
    return h;
}

/* ---- The value ---- */

START_TEST(text__refuses_what_no_master_writes)
{
    static const char *const texts[] = {"",
                                        "1.2=3",
                                        "0.0.0=5",
                                        "1.2.3=16384",
                                        "1.2.-3=5",
                                        "1.2.3=5;1.1.1=4-6",
                                        "1.2.3=x00",
                                        "1.18446744073709551615.3=5",
                                        "1.9.9=0;1.1.1=1;1.1.1=2;1.1.1=3;1.1.1=4;1.1.1=5;1.1.1=6;1.1.1=7;1.1.1=8"};
    struct holdings h;

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        ck_assert_msg(!holdings_parse(slice_str(texts[i]), &h), "%s", texts[i]);
}
END_TEST

START_TEST(text__fits_its_limit_however_scattered_the_slots_are)
{
    struct holdings h = {.leaving_count = HOLDINGS_PARTS_MAX - 1}, again;
    struct buf text = {0};

    for (unsigned slot = 0; slot < SLOTS; slot++) {
        h.parts[slot % HOLDINGS_PARTS_MAX].stamp = (struct stamp){UINT32_MAX, STAMP_CLOCK_MAX, INT64_MAX};
        bit_set(h.parts[slot % HOLDINGS_PARTS_MAX].slots, slot);
    }
    holdings_print(&h, &text);
    ck_assert(holdings_parse(buf_slice(&text), &again) && holdings_same_slots(&h, &again));
    buf_free(&text);
}
END_TEST

START_TEST(change__gives_up_a_slot_that_vanishes_or_whose_stamp_falls)
{
    static const struct {
        const char *next;
        bool gives_up, is_behind;
    } cases[] = {
        {"2.50.9=1-2", false, false}, {"2.51.1=1-3", false, false},        {"3.1.1=1-2", false, false},
        {"2.51.9=1", true, false},    {"2.51.9=1;2.50.9=2", false, false}, {"2.51.9=1;2.49.9=2", true, false},
        {"2.49.99=1-2", true, true},  {"1.99.99=1-2", true, true},         {"2.49.9=3", true, false},
    };
    const struct holdings held = parsed("2.50.9=1-2");

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct holdings next = parsed(cases[i].next);

        ck_assert_msg(holdings_gives_up(&held, &next) == cases[i].gives_up, "%s", cases[i].next);
        ck_assert_msg(holdings_is_behind(&next, &held) == cases[i].is_behind, "%s", cases[i].next);
    }
}
END_TEST

START_TEST(change__keeps_more_leaving_slots_than_there_are_parts)
{
    struct holdings h = parsed("1.1.1=0-99");
    struct holdings_change change = {.stamp = holdings_newest(&h)};

    (void)holdings_slots(&h, change.served);
    (void)holdings_slots(&h, change.intact);
    for (unsigned slot = 0; slot < 3 * HOLDINGS_PARTS_MAX; slot++) {
        const struct holdings before = h;

        change.stamp.clock++;
        bit_clear(change.served, slot);
        holdings_apply(&h, &change);
        ck_assert(!holdings_gives_up(&before, &h));
        ck_assert_uint_eq(holdings_stamp_of(&h, (slot_t)slot).clock, change.stamp.clock - 1);
    }
}
END_TEST

START_TEST(copy__switches_at_once_when_a_stream_with_equal_stamps_has_seen_it_wait)
{
    const struct release_note mover = {.held = parsed("1.5.5=0-9"), .wait = RELEASE_RECEIVED, .id = 7, .next = parsed("1.9.9=5-9")};
    const struct release_note stayer = {
        .held = mover.held, .wait = RELEASE_STREAM, .id = 8, .next = parsed("1.6.6=0-4"), .seen = _i ? 7 : 0};
    const struct release_node nodes[] = {{.note = &mover}, {.note = &stayer}};
    struct release_decision decision;

    release_decide(&(struct release_region){.nodes = nodes, .count = 2}, &decision);
    ck_assert_int_eq(decision.verdict, _i ? RELEASE_GO : RELEASE_WAIT);
}
END_TEST

START_TEST(copy__does_not_leave_slots_to_an_equal_copy_of_the_same_master)
{
    const struct release_note first = {.held = parsed("1.5.5=0-9"), .wait = RELEASE_RECEIVED, .id = 7, .next = parsed("1.9.9=0-4")};
    const struct release_note second = {.held = first.held, .wait = RELEASE_STREAM, .id = 8, .next = parsed("1.6.6=0-4"), .seen = 7};
    const uint8_t *owned = first.next.parts[0].slots;
    const struct release_node nodes[] = {{.note = &first, .owned = owned}, {.note = &second, .owned = owned}};
    struct release_decision decision;

    release_decide(&(struct release_region){.nodes = nodes, .count = 2}, &decision);
    ck_assert_int_eq(decision.verdict, RELEASE_WAIT);
}
END_TEST

/* ---- A master ---- */

struct master {
    struct lab l;
    struct peer *other;
    struct holdings last;
    bool is_paused;
};

static bool mark(struct master *m)
{
    struct holdings next;

    if (!holder_next_mark(m->l.core, &(struct holder_log){.last = &m->last, .is_paused = m->is_paused, .unix_ms = m->l.now}, &next))
        return false;
    m->last = next;
    return true;
}

static bool mark_later(struct master *m)
{
    lab_ticks_alive(&m->l, HOLDER_MARK_MS, &m->other, 1);
    return mark(m);
}

static uint64_t clock_of(const struct master *m, slot_t slot)
{
    return holdings_stamp_of(&m->last, slot).clock;
}

/* This node has the slots 0-5000 and has marked them. Another master has the rest, and there is a standby node. */
static void open_master(struct master *m)
{
    struct cluster_config config;

    memset(m, 0, sizeof *m);
    lab_open(&m->l);
    config = m->l.core->config;
    strcpy(config.region, "east");
    lab_step(&m->l, &(struct cluster_event){.type = CLUSTER_EVENT_CONFIG, .config = &config});
    ck_assert_str_eq(lab_reply(&m->l, CLUSTER_CMD_ADDSLOTSRANGE, "0 16383"), "OK");
    lab_ticks(&m->l, LAB_TIMEOUT_MS);
    ck_assert_uint_eq(m->l.core->generation, 1);
    m->other = lab_peer(&m->l, 0, 'c', 2, 5001, SLOTS - 1);
    lab_ticks_alive(&m->l, 2 * LAB_TIMEOUT_MS, &m->other, 1);
    ck_assert_msg(!mark_later(m), "nothing is marked without a standby node");
    standby_set_region(m->l.core, node_add(m->l.core, B40, NODE_MASTER | NODE_NOADDR), "west");
    ck_assert(mark_later(m) && clock_of(m, OURS) > 0 && clock_of(m, THEIRS) == 0);
}

static void lose_our_slot(struct master *m)
{
    bit_set(m->other->slots, OURS);
    m->other->current_epoch = m->other->config_epoch = 100;
    lab_say(&m->l, m->other, CODEC_PING);
}

START_TEST(master__marks_an_arriving_slot_in_the_step_of_its_claim)
{
    struct master m;

    open_master(&m);
    scene_slot(&m.l, CLUSTER_EVENT_ARRIVING, THEIRS);
    ck_assert(mark_later(&m) && clock_of(&m, THEIRS) == 0);
    scene_slot(&m.l, CLUSTER_EVENT_CLAIM, THEIRS);
    ck_assert(mark(&m) && clock_of(&m, THEIRS) > 0);
    lab_close(&m.l);
}
END_TEST

START_TEST(master__keeps_the_stamp_of_a_leaving_slot_until_it_stays)
{
    struct master m;
    uint64_t served;

    open_master(&m);
    served = clock_of(&m, OURS);
    scene_slot(&m.l, CLUSTER_EVENT_DEPARTING, OURS);
    ck_assert(mark(&m) && mark_later(&m) && clock_of(&m, OURS) == served && clock_of(&m, 0) > served);
    scene_slot(&m.l, CLUSTER_EVENT_STAYING, OURS);
    ck_assert(mark_later(&m) && clock_of(&m, OURS) == clock_of(&m, 0));
    lab_close(&m.l);
}
END_TEST

START_TEST(master__marks_only_the_loss_of_a_slot_during_a_pause_with_or_without_keys)
{
    struct master m;

    open_master(&m);
    m.l.keys[OURS] = (uint64_t)_i;
    m.is_paused = true;
    scene_slot(&m.l, CLUSTER_EVENT_DEPARTING, OURS);
    ck_assert(!mark(&m) && !mark_later(&m));
    lose_our_slot(&m);
    ck_assert(mark(&m) && clock_of(&m, OURS) == 0 && clock_of(&m, 0) > 0);
    lab_close(&m.l);
}
END_TEST

START_TEST(master__keeps_an_unassigned_slot_but_not_one_that_moves_key_by_key)
{
    struct master m;
    char words[100];

    open_master(&m);
    snprintf(words, sizeof words, "%d MIGRATING %s", OURS, m.other->id);
    ck_assert_str_eq(lab_reply(&m.l, CLUSTER_CMD_SETSLOT, words), "OK");
    ck_assert(mark(&m) && clock_of(&m, OURS) == 0);
    ck_assert_str_eq(lab_reply(&m.l, CLUSTER_CMD_DELSLOTS, "7"), "OK");
    ck_assert(mark_later(&m) && clock_of(&m, 7) > 0 && clock_of(&m, 7) < clock_of(&m, 0));
    lab_close(&m.l);
}
END_TEST

START_TEST(master__stops_marking_when_no_majority_hears_it)
{
    struct master m;

    open_master(&m);
    lab_ticks(&m.l, 2 * LAB_TIMEOUT_MS);
    ck_assert(!mark(&m));
    lab_close(&m.l);
}
END_TEST

START_TEST(master__overtakes_the_clocks_of_its_predecessor_and_of_its_peers_but_shows_its_own_time)
{
    struct master m;
    uint64_t ahead;
    char note[100];

    open_master(&m);
    ahead = m.last.parts[0].stamp.clock += HOUR_MS;
    ck_assert(mark_later(&m) && clock_of(&m, OURS) > ahead);
    ahead += HOUR_MS;
    snprintf(note, sizeof note, "%llu 0 0 0 0 0 0.0.0= 0.0.0=", (unsigned long long)ahead);
    holder_on_message(m.l.core, lab_node(&m.l, m.other), m.other->in, slice_str(note));
    ck_assert(mark_later(&m) && clock_of(&m, OURS) > ahead && holdings_newest(&m.last).unix_ms == m.l.now);
    lab_close(&m.l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("holdings");

    tcase_add_test(tests, text__refuses_what_no_master_writes);
    tcase_add_test(tests, text__fits_its_limit_however_scattered_the_slots_are);
    tcase_add_test(tests, change__gives_up_a_slot_that_vanishes_or_whose_stamp_falls);
    tcase_add_test(tests, change__keeps_more_leaving_slots_than_there_are_parts);
    tcase_add_loop_test(tests, copy__switches_at_once_when_a_stream_with_equal_stamps_has_seen_it_wait, 0, 2);
    tcase_add_test(tests, copy__does_not_leave_slots_to_an_equal_copy_of_the_same_master);
    tcase_add_test(tests, master__marks_an_arriving_slot_in_the_step_of_its_claim);
    tcase_add_test(tests, master__keeps_the_stamp_of_a_leaving_slot_until_it_stays);
    tcase_add_loop_test(tests, master__marks_only_the_loss_of_a_slot_during_a_pause_with_or_without_keys, 0, 2);
    tcase_add_test(tests, master__keeps_an_unassigned_slot_but_not_one_that_moves_key_by_key);
    tcase_add_test(tests, master__stops_marking_when_no_majority_hears_it);
    tcase_add_test(tests, master__overtakes_the_clocks_of_its_predecessor_and_of_its_peers_but_shows_its_own_time);
    return suite_run("holdings", tests);
}
