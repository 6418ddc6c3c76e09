/*
 * test_repair_pause.c - how the pause and the hold of self-repair spread and last, and which master is in charge.
 */
#include "cluster/outlook.h"
#include "cluster/placement/repair_pause.h"
#include "scene.h"
#include "tests/unit/suite.h"

static void hear(struct lab *l, const struct peer *p, struct codec_placement note)
{
    const struct codec_header h = lab_header(p, CODEC_PONG);
    struct buf b = {0};

    codec_write_header(&b, &h);
    codec_write_extension_placement(&b, &note);
    codec_finish(&b, 0, 1);
    lab_deliver(l, p->out, &b);
}

static struct outlook look(const struct lab *l)
{
    struct outlook o;

    outlook_get(l->core, &o);
    return o;
}

START_TEST(pause__the_last_command_wins_although_a_peer_has_a_faster_clock)
{
    const struct codec_placement paused = {.repair.pause_version = 4 * LAB_START + 1};
    struct town t;

    scene_open_town(&t);
    hear(&t.l, t.c, paused);
    ck_assert(look(&t.l).is_paused);
    ck_assert_str_eq(lab_reply(&t.l, CLUSTER_CMD_REPAIR, "RESUME"), "OK");
    hear(&t.l, t.d, paused);
    hear(&t.l, t.d, (struct codec_placement){.repair.pause_version = UINT64_MAX});
    ck_assert(!look(&t.l).is_paused);
    lab_close(&t.l);
}
END_TEST

START_TEST(pause__is_saved_but_not_confirmed_without_a_majority)
{
    struct town t;
    struct lab restarted;

    scene_open_town(&t);
    lab_ticks(&t.l, 3 * LAB_TIMEOUT_MS);
    ck_assert_ptr_nonnull(strstr(lab_reply(&t.l, CLUSTER_CMD_REPAIR, "PAUSE"), "no majority"));
    buf_append_byte(&t.l.persisted, 0);
    lab_open_with(&restarted, (const char *)t.l.persisted.data, true);
    ck_assert(look(&restarted).is_paused);
    lab_close(&restarted);
    lab_close(&t.l);
}
END_TEST

START_TEST(hold__is_neither_shortened_by_a_command_nor_prolonged_by_its_echo)
{
    struct codec_placement echo = {0};
    struct town t;

    scene_open_town(&t);
    ck_assert_str_eq(lab_reply(&t.l, CLUSTER_CMD_REPAIR, "HOLD 3"), "OK");
    ck_assert_str_eq(lab_reply(&t.l, CLUSTER_CMD_REPAIR, "HOLD 1"), "OK");
    echo.repair = repair_pause_note(t.l.core);
    lab_ticks_alive(&t.l, 2000, &t.c, 1);
    hear(&t.l, t.c, echo);
    ck_assert(look(&t.l).is_held);
    lab_ticks_alive(&t.l, 1000, &t.c, 1);
    ck_assert(!look(&t.l).is_held);
    echo.repair.hold_version++;
    hear(&t.l, t.c, echo);
    ck_assert(look(&t.l).is_held);
    lab_close(&t.l);
}
END_TEST

START_TEST(repair__refuses_malformed_commands)
{
    static const char *const malformed[] = {"STOP", "PAUSE 1", "HOLD", "HOLD 0", "HOLD -1", "HOLD 86401", "HOLD x", "HOLD 1 1"};
    struct town t;

    scene_open_town(&t);
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++)
        ck_assert_int_eq(lab_command(&t.l, CLUSTER_CMD_REPAIR, malformed[i]).type, CLUSTER_REPLY_ERROR);
    ck_assert(!look(&t.l).is_held && !look(&t.l).is_paused);
    lab_close(&t.l);
}
END_TEST

START_TEST(outlook__the_lowest_reachable_master_with_the_directive_is_in_charge)
{
    const struct codec_placement willing = {.flags = CODEC_PLACEMENT_REPAIRS};
    struct town t;

    scene_open_town(&t);
    ck_assert(look(&t.l).in_charge[0] == '\0');
    hear(&t.l, t.d, willing);
    hear(&t.l, t.c, willing);
    ck_assert(strcmp(look(&t.l).in_charge, t.c->id) == 0);
    lab_ticks_alive(&t.l, 3 * LAB_TIMEOUT_MS, &t.d, 1);
    ck_assert(strcmp(look(&t.l).in_charge, t.d->id) == 0);
    lab_close(&t.l);
}
END_TEST

START_TEST(outlook__inbound_links_from_before_a_partition_give_no_majority)
{
    struct town t;

    scene_open_town(&t);
    ck_assert(look(&t.l).has_majority);
    lab_node(&t.l, t.c)->in->data_received = lab_node(&t.l, t.d)->in->data_received = LAB_START - 2 * (msec_t)LAB_TIMEOUT_MS;
    ck_assert(!look(&t.l).has_majority);
    lab_say(&t.l, t.c, CODEC_PING);
    ck_assert(look(&t.l).has_majority);
    lab_close(&t.l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("repair_pause");

    tcase_add_test(tests, pause__the_last_command_wins_although_a_peer_has_a_faster_clock);
    tcase_add_test(tests, pause__is_saved_but_not_confirmed_without_a_majority);
    tcase_add_test(tests, hold__is_neither_shortened_by_a_command_nor_prolonged_by_its_echo);
    tcase_add_test(tests, repair__refuses_malformed_commands);
    tcase_add_test(tests, outlook__the_lowest_reachable_master_with_the_directive_is_in_charge);
    tcase_add_test(tests, outlook__inbound_links_from_before_a_partition_give_no_majority);
    return suite_run("repair_pause", tests);
}
