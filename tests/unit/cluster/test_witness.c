/*
 * test_witness.c - records as text, and a node as the witness of another shard.
 */
#include "sync_scene.h"
#include "tests/unit/suite.h"

#define A40 "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define B40 "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
#define HEAD SCENE_SHARD ":99:2:1:on:"

static bool file_has(const struct sync_scene *s, const char *text)
{
    return memmem(s->l.persisted.data, s->l.persisted.size, text, strlen(text)) != NULL;
}

static void open_witness(struct sync_scene *s)
{
    sync_scene_open(s, (struct sync_setup){.me = 'd'});
    ck_assert_int_eq(sync_scene_store(s, 'a', "2.1 on ab acd").verdict, CODEC_VERDICT_ACCEPTED);
}

START_TEST(record__the_largest_one_prints_within_the_limit_and_parses_again)
{
    struct sync_record r = sync_scene_record("1.0 starting abcdefgh ijklmnop"), again;
    struct sync_member ninth = sync_scene_member('z');
    struct buf text = {0};

    r.origin = UINT64_MAX;
    r.term = r.serial = SYNC_TERM_MAX;
    for (unsigned i = 0; i < SYNC_MEMBERS_MAX; i++)
        r.members[i].copy = UINT64_MAX - i;
    ck_assert(!sync_record_add(&r, &ninth) && !sync_record_add_witness(&r, ninth.node));
    sync_record_print(&r, &text);
    ck_assert_uint_lt(text.size, SYNC_TEXT_MAX);
    ck_assert(sync_record_parse(buf_slice(&text), &again) && sync_record_same_set(&r, &again));
    ck_assert_str_eq(sync_scene_text(&again), "4611686018427387903.4611686018427387903 starting abcdefgh ijklmnop");
    ck_assert(sync_record_has(&again, &r.members[SYNC_MEMBERS_MAX - 1]));
    buf_free(&text);
}
END_TEST

START_TEST(record__anything_else_is_refused)
{
    static const char *const bad[] = {
        "",
        HEAD A40 ".7",
        HEAD A40 ".7:",
        HEAD ":" A40,
        HEAD A40 ":" A40,
        HEAD A40 ".7+" A40 ".8:" A40,
        HEAD A40 ".7:" A40 "+" A40,
        HEAD A40 ".7:" A40 ":",
        HEAD A40 ".-7:" A40,
        HEAD A40 "a.7:" A40,
        HEAD A40 ".7:" A40 " ",
        SCENE_SHARD ":99:0:1:on:" A40 ".7:" A40,
        SCENE_SHARD ":99:4611686018427387904:1:on:" A40 ".7:" A40,
        SCENE_SHARD ":99:2:1:stalled:" A40 ".7:" A40,
    };
    struct sync_record r;

    ck_assert(sync_record_parse(SLICE_LITERAL(HEAD A40 ".7+" B40 ".8:" A40), &r));
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        ck_assert_msg(!sync_record_parse(slice_str(bad[i]), &r), "\"%s\" was accepted", bad[i]);
}
END_TEST

START_TEST(witness__a_promise_is_durable_before_the_answer_and_given_to_one_candidate)
{
    struct sync_scene s;

    open_witness(&s);
    ck_assert_int_eq(sync_scene_ask(&s, 'b', 3, "2.1 on ab acd").verdict, CODEC_VERDICT_ACCEPTED);
    ck_assert(lab_action(&s.l, CLUSTER_PERSIST, 0)->sync);
    ck_assert_uint_lt(sync_scene_place(&s, CLUSTER_PERSIST), sync_scene_place(&s, CLUSTER_SEND));
    ck_assert_int_eq(sync_scene_ask(&s, 'a', 3, "2.1 on ab acd").verdict, CODEC_VERDICT_REFUSED);
    ck_assert_int_eq(sync_scene_ask(&s, 'b', 3, "2.1 on ab acd").verdict, CODEC_VERDICT_ACCEPTED);
    sync_scene_restart(&s);
    ck_assert_int_eq(sync_scene_ask(&s, 'a', 3, "2.1 on ab acd").verdict, CODEC_VERDICT_REFUSED);
    ck_assert_int_eq(sync_scene_ask(&s, 'a', 4, "2.1 on ab acd").verdict, CODEC_VERDICT_ACCEPTED);
    lab_close(&s.l);
}
END_TEST

START_TEST(witness__a_candidate_with_an_older_record_gets_the_newer_one_and_no_promise)
{
    struct sync_scene s;
    struct codec_sync answer;

    open_witness(&s);
    answer = sync_scene_ask(&s, 'b', 9, "2.0 on ab acd");
    ck_assert_int_eq(answer.verdict, CODEC_VERDICT_REFUSED);
    ck_assert_uint_eq(answer.term, 2);
    ck_assert_str_eq(sync_scene_text(&answer.record), "2.1 on ab acd");
    lab_close(&s.l);
}
END_TEST

START_TEST(witness__stores_no_record_of_a_term_below_its_promise)
{
    struct sync_scene s;
    struct codec_sync answer;

    open_witness(&s);
    sync_scene_ask(&s, 'b', 3, "2.1 on ab acd");
    answer = sync_scene_store(&s, 'a', "2.2 on a acd");
    ck_assert_int_eq(answer.verdict, CODEC_VERDICT_REFUSED);
    ck_assert_uint_eq(answer.term, 3);
    ck_assert_str_eq(sync_scene_text(&answer.record), "2.1 on ab acd");
    lab_close(&s.l);
}
END_TEST

START_TEST(witness__a_question_with_term_0_changes_nothing)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'd'});
    ck_assert_uint_eq(sync_scene_ask(&s, 'b', 0, "2.1 on ab acd").record.term, 0);
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_SAVECONFIG, ""), "OK");
    ck_assert(!file_has(&s, "sync"));
    lab_close(&s.l);
}
END_TEST

START_TEST(witness__keeps_a_record_while_it_knows_a_node_of_the_shard)
{
    enum { QUARTER_HOUR_MS = 15 * 60 * 1000 };
    struct sync_scene s;

    open_witness(&s);
    sync_scene_store(&s, 'a', "2.2 on ab ac");
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FORGET, A40), "OK");
    sync_scene_run(&s, QUARTER_HOUR_MS, "ce");
    ck_assert(file_has(&s, "syncRecords 2/" SCENE_SHARD ":99:2:2:on:"));
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FORGET, B40), "OK");
    sync_scene_run(&s, QUARTER_HOUR_MS, "ce");
    ck_assert(!file_has(&s, "syncRecords"));
    lab_close(&s.l);
}
END_TEST

START_TEST(witness__keeps_its_promises_as_long_as_its_node_id)
{
    struct sync_scene s;

    open_witness(&s);
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_RESET, "soft"), "OK");
    sync_scene_run(&s, 3600 * 1000, "");
    ck_assert(file_has(&s, "syncRecords"));
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_RESET, "hard"), "OK");
    ck_assert(!file_has(&s, "sync"));
    lab_close(&s.l);
}
END_TEST

START_TEST(flag__is_sent_without_the_mode_only_in_answer_to_itself)
{
    struct sync_scene s;
    struct codec_header h;

    sync_scene_open(&s, (struct sync_setup){.me = 'd', .old_peers = "c"});
    lab_say(&s.l, sync_scene_peer(&s, 'a'), CODEC_PING);
    codec_read_header(lab_sent(&s.l, CODEC_PONG, 0)->bytes, &h);
    ck_assert(h.mflags & CODEC_MFLAG_WITNESS);
    lab_say(&s.l, sync_scene_peer(&s, 'c'), CODEC_PING);
    codec_read_header(lab_sent(&s.l, CODEC_PONG, 0)->bytes, &h);
    ck_assert(!(h.mflags & CODEC_MFLAG_WITNESS));
    while (lab_sent(&s.l, CODEC_PING, 0) == NULL)
        lab_ticks(&s.l, CLUSTER_TICK_MS);
    codec_read_header(lab_sent(&s.l, CODEC_PING, 0)->bytes, &h);
    ck_assert(!(h.mflags & CODEC_MFLAG_WITNESS));
    lab_close(&s.l);
}
END_TEST

START_TEST(nodes_conf__damaged_records_are_refused)
{
#define RECORD HEAD A40 ".7:" A40
    static const char *const lists[] = {"*2/" RECORD,
                                        "1/" RECORD,
                                        RECORD,
                                        "*",
                                        "2/" RECORD ",",
                                        "2/" RECORD ",3/" RECORD,
                                        "*2/" RECORD ",*2/" SCENE_SHARD ":100:2:1:on:" A40 ".7:" A40};

    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        struct cluster_options options = {0};
        struct cluster *c = NULL;
        struct buf text = {0};

        buf_append_format(&text, A40 " :1@2 myself,master - 0 0 0 connected\nvars currentEpoch 0 syncRecords %s\n", lists[i]);
        options.nodes_conf = buf_slice(&text);
        ck_assert_int_eq(cluster_new(&options, &c), i == 0 ? OK : ERR_CORRUPT);
        cluster_free(c);
        buf_free(&text);
    }
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, record__the_largest_one_prints_within_the_limit_and_parses_again);
    tcase_add_test(tests, record__anything_else_is_refused);
    tcase_add_test(tests, witness__a_promise_is_durable_before_the_answer_and_given_to_one_candidate);
    tcase_add_test(tests, witness__a_candidate_with_an_older_record_gets_the_newer_one_and_no_promise);
    tcase_add_test(tests, witness__stores_no_record_of_a_term_below_its_promise);
    tcase_add_test(tests, witness__a_question_with_term_0_changes_nothing);
    tcase_add_test(tests, witness__keeps_a_record_while_it_knows_a_node_of_the_shard);
    tcase_add_test(tests, witness__keeps_its_promises_as_long_as_its_node_id);
    tcase_add_test(tests, flag__is_sent_without_the_mode_only_in_answer_to_itself);
    tcase_add_test(tests, nodes_conf__damaged_records_are_refused);
    return suite_run("witness", tests);
}
