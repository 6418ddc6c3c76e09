/*
 * test_standby_record.c - both formats of a run's record of the standby region, and the standby nodes in a backup's settings.
 */
#include "persistence/timeline/standby_record.h"

#include "persistence/summed_text.h"
#include "tests/unit/suite.h"

static enum err parse(const char *lines, struct standby_record *out)
{
    struct buf text = {};
    enum err e;

    buf_append_str(&text, lines);
    summed_text_close(&text, 0);
    e = standby_record_parse(buf_slice(&text), out);
    buf_free(&text);
    return e;
}

static void expect_node(const struct standby_node *n, const char *host, uint16_t port, uint16_t tls_port, msec_t heard_ms)
{
    ck_assert_str_eq(n->host, host);
    ck_assert(n->port == port && n->tls_port == tls_port && n->heard_ms == heard_ms);
}

START_TEST(standby_record__reads_format_1_with_one_time_for_all_nodes)
{
    struct standby_record r;

    ck_assert_int_eq(parse("cairn-standby 1\nregion east\nheard 500\n"
                           "standby-node fd00::1:6379\nstandby-node-tls fd00::1:6380\nstandby-node-tls b.example:6380\n",
                           &r),
                     OK);
    ck_assert(r.nodes.count == 2 && r.is_old_cut && !r.is_unlisted);
    expect_node(&r.nodes.all[0], "fd00::1", 6379, 6380, 500);
    expect_node(&r.nodes.all[1], "b.example", 0, 6380, 500);
    standby_record_fini(&r);

    ck_assert_int_eq(parse("cairn-standby 1\nregion east\nstandby-node a:1\n", &r), OK);
    ck_assert(r.nodes.count == 1 && !r.is_old_cut);
    expect_node(&r.nodes.all[0], "a", 1, 0, STANDBY_IN_CONTACT);
    standby_record_fini(&r);

    ck_assert_int_eq(parse("cairn-standby 1\nregion east\nheard 0\n", &r), OK);
    ck_assert(r.is_unlisted);
    standby_record_fini(&r);
}
END_TEST

START_TEST(standby_record__writes_format_2_as_it_reads_it)
{
    static const char lines[] = "cairn-standby 2\nregion east\nnode 6379 0 now a\nnode 0 6380 7 fd00::2\nunconfirmed\nsuccessor 2 4096 9\n";
    struct standby_record r;
    struct buf text = {};

    ck_assert_int_eq(parse(lines, &r), OK);
    ck_assert(r.nodes.count == 2 && r.is_unconfirmed && r.successor.generation == 2 && r.successor.position == 4096 &&
              r.successor.seen_ms == 9);
    expect_node(&r.nodes.all[0], "a", 6379, 0, STANDBY_IN_CONTACT);
    expect_node(&r.nodes.all[1], "fd00::2", 0, 6380, 7);
    standby_record_format(&r, &text);
    ck_assert(slice_starts(buf_slice(&text), lines));
    buf_free(&text);
    standby_record_fini(&r);
}
END_TEST

START_TEST(standby_record__refuses_a_later_format_and_malformed_lines)
{
    struct standby_record r;

    ck_assert_int_eq(parse("cairn-standby 3\nregion east\n", &r), ERR_INVALID);
    ck_assert_int_eq(parse("cairn-standby 2\nnode 6379 0 now a\n", &r), ERR_CORRUPT);
    ck_assert_int_eq(parse("cairn-standby 2\nregion east\nnode 65536 0 now a\n", &r), ERR_CORRUPT);
    ck_assert_int_eq(parse("cairn-standby 2\nregion east\nnode 6379 0 -1 a\n", &r), ERR_CORRUPT);
    ck_assert(!standby_record_exists(&r));
}
END_TEST

START_TEST(standby_nodes__keep_their_times_in_the_settings_of_a_backup)
{
    static const char lines[] = "standby-node a:1\nstandby-node-tls a:2\nstandby-heard 500\nstandby-node b:1\n";
    struct standby_nodes nodes = {};
    struct buf text = {};

    standby_nodes_parse_settings(&nodes, slice_str(lines));
    ck_assert_uint_eq(nodes.count, 2);
    expect_node(&nodes.all[0], "a", 1, 2, 500);
    expect_node(&nodes.all[1], "b", 1, 0, STANDBY_IN_CONTACT);
    standby_nodes_format_settings(&nodes, SIZE_MAX, &text);
    ck_assert(slice_equal(buf_slice(&text), slice_str(lines)));
    buf_free(&text);
    standby_nodes_fini(&nodes);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, standby_record__reads_format_1_with_one_time_for_all_nodes);
    tcase_add_test(tests, standby_record__writes_format_2_as_it_reads_it);
    tcase_add_test(tests, standby_record__refuses_a_later_format_and_malformed_lines);
    tcase_add_test(tests, standby_nodes__keep_their_times_in_the_settings_of_a_backup);
    return suite_run("standby_record", tests);
}
