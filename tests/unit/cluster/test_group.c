/*
 * test_group.c - replica groups: their directives, what stops a founding and how that is reported, and changes of nodes and masters.
 */
#include "cluster/model/codec.h"
#include "group_net.h"
#include "tests/unit/suite.h"

#define LONG_NAME "a-0.cairn-headless.production-jobs.svc.cluster.example"

enum { SETTLE_MS = 3 * NET_TIMEOUT_MS };

static struct net net;

static void set_up(void)
{
    net_init(&net);
}

static void tear_down(void)
{
    net_fini(&net);
}

static struct group_config *config_of(unsigned host)
{
    return &net.hosts[host].options.config.group;
}

static void start(const char *hosts)
{
    net_start(&net, hosts);
    net_run(&net, SETTLE_MS);
}

static void assert_contains(const char *text, const char *part)
{
    ck_assert_msg(strstr(text, part) != NULL, "\"%s\" lacks \"%s\"", text, part);
}

static void assert_waits(unsigned host, const char *part)
{
    assert_contains(net_report(&net, host).waiting_for, part);
}

/* Exactly these hosts are the group, and so many of them are in sync. */
static void assert_complete(const char *hosts, unsigned members)
{
    for (const char *h = hosts; *h != '\0'; h++) {
        struct group_report r = net_report(&net, (unsigned)(*h - 'a'));

        ck_assert_str_eq(r.waiting_for, "");
        ck_assert_uint_eq(r.node_count, strlen(hosts));
        ck_assert_int_eq(r.myself, h - hosts);
        ck_assert(r.has_majority && r.nodes[r.master].serves);
        ck_assert_uint_eq(net.hosts[*h - 'a'].view.record.witness_count, strlen(hosts));
        ck_assert_uint_eq(net.hosts[*h - 'a'].view.record.member_count, members);
    }
}

static const char *fail_over(unsigned host, struct group_failover command)
{
    return net_ask(&net, host, (struct cluster_event){.type = CLUSTER_EVENT_GROUP_FAILOVER, .failover = &command});
}

static const char *sync_command(unsigned host, enum sync_event_type type)
{
    return net_ask(&net, host, (struct cluster_event){.type = CLUSTER_EVENT_SYNC, .sync = &(struct sync_event){.type = type}});
}

/* ---- Directives ---- */

START_TEST(list__takes_names_ipv6_addresses_and_bus_ports)
{
    char text[GROUP_ADDRESS_TEXT_SIZE];
    struct group_config config = {0};

    ck_assert_int_eq(group_config_parse(" my_host:1  [0:0::1]:2@3 10.0.0.1:6379", "[::1]:2", &config), OK);
    ck_assert_uint_eq(config.node_count, 3);
    ck_assert_str_eq(group_address_text(&config.nodes[1], text), "[::1]:2");
    ck_assert(config.nodes[1].bus_port == 3 && config.nodes[1].witness && !config.nodes[0].witness);
}
END_TEST

START_TEST(list__that_is_wrong_is_refused_with_the_directive_and_the_word)
{
    static const char *const cases[][3] = {
        {"a:1 b:1", "", "group-nodes must list 3 to 7 nodes, but it lists 2"},
        {"a:1 a:2 a:3 a:4 a:5 a:6 a:7 a:8", "", "it lists 8"},
        {"a:1 b c:1", "", "group-nodes: 'b' is not HOST:PORT"},
        {"a:1 b:65536 c:1", "", "'b:65536' is not HOST:PORT"},
        {"a:1 b:1@0 c:1", "", "'b:1@0' is not HOST:PORT"},
        {"a:1 :1 c:1", "", "':1' has no valid host"},
        {"a:1 ::1:1 c:1", "", "needs brackets"},
        {"a:1 [b]:1 c:1", "", "no valid IPv6 address"},
        {"a:1 0.0.0.0:1 c:1", "", "wildcard"},
        {"a:1 A:1 c:1", "", "'A:1' is listed twice"},
        {"a:1 b:1 c:1", "d:1", "group-witnesses: 'd:1' is not in group-nodes"},
        {"a:1 b:1 c:1", "b:1 c:1", "at least 2 nodes that hold data"},
    };
    struct group_config config = {0};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert_int_eq(group_config_parse(cases[i][0], cases[i][1], &config), ERR_INVALID);
        assert_contains(err_text(), cases[i][2]);
        ck_assert_uint_eq(config.node_count, 0);
    }
}
END_TEST

/* ---- Founding and joining ---- */

START_TEST(founding__waits_for_every_node_and_chooses_the_first_that_may_hold_data)
{
    net_set_list(&net, "abc", "a:1 b:1 c:1", "a:1");
    start("ab");
    assert_waits(B, "Founding a group needs every node of group-nodes. No answer from c:1 (bus port 10001).");
    start("c");
    assert_complete("abc", 2);
    ck_assert(net.hosts[B].view.leading);
    ck_assert_str_eq(net.hosts[A].master, "");
    assert_contains(sync_command(A, SYNC_EVENT_RESET), "witness");
    assert_contains(sync_command(B, SYNC_EVENT_TURN_OFF), "always synchronous");
}
END_TEST

/* Returns what host A must report. */
static const char *make_mistake(int number)
{
    switch (number) {
    case 0:
        config_of(B)->name[0] = 'm';
        return "b:1 has group-name mobs, but this node has jobs.";
    case 1:
        config_of(B)->server.databases = 4;
        return "b:1 has databases 4, but this node has 16.";
    case 2:
        net_set_list(&net, "b", "a:1 b:1 c:1", "c:1");
        return "b:1 differs from this node in group-nodes or group-witnesses.";
    case 3:
        config_of(B)->bootstrap = false;
        return "b:1 has group-bootstrap no";
    case 4:
        config_of(B)->name[0] = '\0';
        return "b:1 is in group-nodes, but it has cluster-enabled";
    case 5:
        net.hosts[B].options.has_data = net.hosts[C].options.has_data = true;
        return "Both b:1 and c:1 have data";
    case 6:
        net_set_list(&net, "abc", "a:1 b:1 c:1", "c:1");
        net.hosts[C].options.has_data = true;
        return "c:1 has data, but it is in group-witnesses";
    case 7:
        net_set_list(&net, "abc", "a:1 b:1 b-alias:1", "");
        return "b:1 and b-alias:1 in group-nodes are the same node";
    case 8:
        net_set_list(&net, "abc", "a:1 b:1 c:60000", "");
        return "c:60000 (its port is above 55535";
    default:
        net_set_list(&net, "abc", "z:1 b:1 c:1", "");
        return "No address in group-nodes leads to this node. No answer from z:1";
    }
}

START_TEST(founding__is_stopped_by_a_mistake_which_is_named)
{
    const char *expected = make_mistake(_i);

    start("abc");
    assert_waits(A, expected);
    ck_assert(net_report(&net, A).kind == GROUP_KIND_NEW && net_report(&net, C).kind == GROUP_KIND_NEW);
}
END_TEST

START_TEST(joining__is_refused_with_data_or_other_databases_and_both_sides_say_so)
{
    start("abc");
    net_wipe(&net, "c");
    net.hosts[C].options.has_data = _i == 0;
    config_of(C)->server.databases += (unsigned)_i;
    start("c");
    ck_assert_int_eq(net_report(&net, C).kind, GROUP_KIND_NEW);
    assert_waits(A, _i == 0 ? "c:1 has data of its own" : "c:1 has databases 17");
    assert_waits(C, _i == 0 ? "c:1 has data of its own" : "a:1 has databases 16");
}
END_TEST

START_TEST(groups__with_the_same_name_stay_apart)
{
    start("abc");
    net_wipe(&net, "c");
    net_set_list(&net, "cde", "c:1 d:1 e:1", "");
    start("cde");
    assert_complete("cde", 3);
    assert_waits(A, "c:1 is in group-nodes, but it belongs to another group");
    net_wipe(&net, "b");
    net_set_list(&net, "a", "a:1 c:1 z:1", ""); /* otherwise B would join A's group before it has heard C */
    start("b");
    net_set_list(&net, "a", "a:1 b:1 c:1", "");
    net_run(&net, SETTLE_MS);
    assert_waits(B, "belong to different groups");
}
END_TEST

START_TEST(nodes_conf__of_a_group_and_of_a_cluster_are_not_interchangeable)
{
    struct cluster_options options;
    struct cluster *core = NULL;

    config_of(B)->name[0] = '\0';
    start("ab");
    options = net.hosts[_i == 0 ? A : B].options;
    options.nodes_conf = buf_slice(&net.hosts[_i == 0 ? B : A].nodes_conf);
    ck_assert_int_eq(cluster_new(&options, &core), ERR_INVALID);
    assert_contains(err_text(), "group-name");
}
END_TEST

START_TEST(hello__carries_ports_and_settings_without_waiting_for_a_tick)
{
    start("abc");
    config_of(B)->server = (struct group_server){16, 2, 3, 4, 5, {[GROUP_SETTINGS - 1] = 6}};
    net_set_list(&net, "b", "a:1 b:1 c:1", "");
    net_run(&net, 0);
    ck_assert_mem_eq(net_report(&net, C).nodes[B].server, &config_of(B)->server, sizeof(struct group_server));
}
END_TEST

/* ---- Failovers ---- */

START_TEST(master__that_is_killed_or_wiped_is_replaced_within_1_1_timeouts)
{
    struct group_report r;

    start("abc");
    (_i == 0 ? net_kill : net_wipe)(&net, "a");
    net_start(&net, _i == 0 ? "" : "a");
    net_run(&net, NET_TIMEOUT_MS * 11 / 10);
    r = net_report(&net, C);
    ck_assert(r.term == 2 && r.master != A && r.nodes[r.master].serves);
    start(_i == 0 ? "a" : "");
    assert_complete("abc", 3);
}
END_TEST

START_TEST(failover__completes_without_a_tick)
{
    start("abc");
    ck_assert_str_eq(fail_over(A, (struct group_failover){.host = "c", .port = 1}), "OK");
    assert_contains(fail_over(A, (struct group_failover){0}), "already in progress");
    net_run(&net, 0);
    for (unsigned host = A; host <= C; host++) {
        struct group_report r = net_report(&net, host);

        ck_assert(r.master == C && r.nodes[C].serves && !r.failing_over && !net.hosts[host].paused);
        ck_assert_str_eq(net.hosts[host].master_host, host == C ? "" : "c");
    }
}
END_TEST

START_TEST(failover__that_is_refused_or_aborted_changes_nothing_and_delays_no_later_one)
{
    start("abc");
    assert_contains(fail_over(B, (struct group_failover){0}), "is a replica");
    assert_contains(fail_over(A, (struct group_failover){.host = "c", .port = 2}), "is not a replica");
    assert_contains(fail_over(A, (struct group_failover){.abort = true}), "No failover in progress");
    for (int request = 0; request < 3; request++) {
        ck_assert_str_eq(fail_over(A, (struct group_failover){.host = "b", .port = 1}), "OK");
        ck_assert_str_eq(fail_over(A, (struct group_failover){.abort = true}), "OK");
    }
    net_run(&net, NET_TIMEOUT_MS);
    ck_assert(net.hosts[A].view.leading && !net.hosts[A].paused);
    ck_assert_str_eq(fail_over(A, (struct group_failover){.host = "b", .port = 1}), "OK");
    net_run(&net, 0);
    ck_assert(net.hosts[B].view.leading);
}
END_TEST

START_TEST(reset__is_needed_after_two_wipes_and_only_the_survivor_accepts_it)
{
    start("abc");
    net_kill(&net, "c");
    net_wipe(&net, "ab");
    start("ab");
    assert_waits(A, "No answer from c:1");
    start("c");
    assert_waits(A, "send SYNCSET RESET to one node only: c:1.");
    assert_waits(C, "send SYNCSET RESET to one node only: c:1.");
    assert_contains(sync_command(A, SYNC_EVENT_RESET), "Send SYNCSET RESET to c:1. FORCE does not override this");
    ck_assert_str_eq(sync_command(C, SYNC_EVENT_RESET), "OK");
    net_run(&net, SETTLE_MS);
    assert_complete("abc", 3);
}
END_TEST

/* ---- Changing the list ---- */

START_TEST(list__with_new_names_for_the_same_nodes_changes_no_record_and_survives_a_restart)
{
    start("abc");
    net_set_list(&net, "abc", LONG_NAME ":1 b.example:1 c.example:1", "");
    net_run(&net, SETTLE_MS);
    assert_complete("abc", 3);
    ck_assert(net.hosts[A].view.record.term == 1 && net.hosts[A].view.record.serial == 0);
    ck_assert_str_eq(net.hosts[B].master_host, LONG_NAME);
    net_kill(&net, "b");
    net_start(&net, "b");
    ck_assert_str_eq(net.hosts[B].master_host, LONG_NAME);
}
END_TEST

START_TEST(list__with_wrong_addresses_removes_nobody)
{
    start("abc");
    net_set_list(&net, "abc", "x:1 y:1 z:1", "");
    net_run(&net, SETTLE_MS);
    ck_assert(net.hosts[A].view.leading && net.hosts[A].view.record.serial == 0);
    assert_waits(A, "No answer from x:1");
}
END_TEST

START_TEST(list__without_the_master_makes_it_hand_over_and_leave)
{
    net_set_list(&net, "d", "b:1 c:1 d:1", "");
    start("abcd");
    assert_waits(D, "does not have this node in its group-nodes");
    net_set_list(&net, "abc", "b:1 c:1 d:1", "");
    net_run(&net, SETTLE_MS);
    assert_complete("bcd", 3);
    assert_waits(A, "has been removed from the group");
}
END_TEST

START_TEST(list__that_is_older_than_the_masters_term_removes_no_node_that_the_others_list)
{
    const struct group_failover to_c = {.host = "c", .port = 1};

    start("abc");
    net_set_list(&net, "abd", "a:1 b:1 c:1 d:1", "");
    start("d");
    ck_assert_str_eq(net_ask(&net, A, (struct cluster_event){.type = CLUSTER_EVENT_GROUP_FAILOVER, .failover = &to_c}), "OK");
    net_run(&net, SETTLE_MS);
    ck_assert(net.hosts[C].view.leading);
    ck_assert_uint_eq(net.hosts[C].view.record.witness_count, 4);
    if (_i == 0)
        net_set_list(&net, "ab", "a:1 b:1 c:1", "");
    else
        net_set_list(&net, "c", "c:1 b:1 a:1", "");
    net_run(&net, SETTLE_MS);
    ck_assert_uint_eq(net.hosts[C].view.record.witness_count, 3);
}
END_TEST

START_TEST(list__that_is_old_removes_no_node_that_the_survivors_of_a_failover_list)
{
    start("abc");
    net_set_list(&net, "acd", "a:1 b:1 c:1 d:1", "d:1");
    net.hosts[C].options.config.replica_no_failover = true;
    net_kill(&net, "c");
    start("cd");
    ck_assert_uint_eq(net.hosts[A].view.record.witness_count, 4);
    net_kill(&net, "a");
    net_run(&net, SETTLE_MS);
    ck_assert(net.hosts[B].view.leading);
    ck_assert_uint_eq(net.hosts[B].view.record.witness_count, 4);
}
END_TEST

START_TEST(list__that_makes_a_data_node_a_witness_takes_effect_when_it_is_emptied)
{
    start("abc");
    net_set_list(&net, "abc", "a:1 b:1 c:1", "c:1");
    net_run(&net, SETTLE_MS);
    assert_waits(A, "c:1 has joined as a data node, which does not match group-witnesses");
    net_wipe(&net, "c");
    start("c");
    assert_complete("abc", 2);
}
END_TEST

START_TEST(copy__of_a_running_nodes_directory_joins_as_a_new_node)
{
    start("abc");
    buf_append_slice(&net.hosts[D].nodes_conf, buf_slice(&net.hosts[_i == 0 ? A : C].nodes_conf));
    net.hosts[D].options.copy_id = net.hosts[_i == 0 ? A : C].options.copy_id;
    net_set_list(&net, "abcd", "a:1 b:1 c:1 d:1", "");
    net_start(&net, "d");
    ck_assert(net.hosts[D].view.standing); /* so it opens no replication link under the original's id */
    start("");
    assert_complete("abcd", 4);
    ck_assert(!net.hosts[D].view.standing);
    ck_assert_uint_eq(net.hosts[A].view.term, 1);
}
END_TEST

static bool is_pong(const struct net_event *event)
{
    struct codec_header header;

    if (event->type != CLUSTER_EVENT_MESSAGE)
        return false;
    codec_read_header(buf_slice(&event->bytes), &header);
    return header.type == CODEC_PONG;
}

START_TEST(news__causes_no_endless_questions_while_the_answers_are_missing)
{
    const struct cluster_event change = {.type = CLUSTER_EVENT_CONFIG, .config = &net.hosts[A].options.config};

    start("abc");
    config_of(A)->bootstrap = !config_of(A)->bootstrap;
    net_ask(&net, A, change);
    net_tick(&net, A);
    for (unsigned messages = 0; net.head != net.tail; messages++) {
        ck_assert_uint_lt(messages, 100);
        if (is_pong(&net.queue[net.head % NET_QUEUE_MAX]))
            buf_free(&net.queue[net.head++ % NET_QUEUE_MAX].bytes);
        else
            net_deliver(&net);
    }
    net_run(&net, SETTLE_MS);
    assert_complete("abc", 3);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_test(tests, list__takes_names_ipv6_addresses_and_bus_ports);
    tcase_add_test(tests, list__that_is_wrong_is_refused_with_the_directive_and_the_word);
    tcase_add_test(tests, founding__waits_for_every_node_and_chooses_the_first_that_may_hold_data);
    tcase_add_loop_test(tests, founding__is_stopped_by_a_mistake_which_is_named, 0, 10);
    tcase_add_loop_test(tests, joining__is_refused_with_data_or_other_databases_and_both_sides_say_so, 0, 2);
    tcase_add_test(tests, groups__with_the_same_name_stay_apart);
    tcase_add_loop_test(tests, nodes_conf__of_a_group_and_of_a_cluster_are_not_interchangeable, 0, 2);
    tcase_add_test(tests, hello__carries_ports_and_settings_without_waiting_for_a_tick);
    tcase_add_loop_test(tests, master__that_is_killed_or_wiped_is_replaced_within_1_1_timeouts, 0, 2);
    tcase_add_test(tests, failover__completes_without_a_tick);
    tcase_add_test(tests, failover__that_is_refused_or_aborted_changes_nothing_and_delays_no_later_one);
    tcase_add_test(tests, reset__is_needed_after_two_wipes_and_only_the_survivor_accepts_it);
    tcase_add_test(tests, list__with_new_names_for_the_same_nodes_changes_no_record_and_survives_a_restart);
    tcase_add_test(tests, list__with_wrong_addresses_removes_nobody);
    tcase_add_loop_test(tests, list__that_is_older_than_the_masters_term_removes_no_node_that_the_others_list, 0, 2);
    tcase_add_test(tests, list__that_is_old_removes_no_node_that_the_survivors_of_a_failover_list);
    tcase_add_test(tests, list__without_the_master_makes_it_hand_over_and_leave);
    tcase_add_test(tests, list__that_makes_a_data_node_a_witness_takes_effect_when_it_is_emptied);
    tcase_add_loop_test(tests, copy__of_a_running_nodes_directory_joins_as_a_new_node, 0, 2);
    tcase_add_test(tests, news__causes_no_endless_questions_while_the_answers_are_missing);
    return suite_run("group", tests);
}
