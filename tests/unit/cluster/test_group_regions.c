/*
 * test_group_regions.c - a replica group in two regions: its list, its founding, and its record when the active region changes.
 */
#include <stdio.h>

#include "cluster/region/adoption.h"
#include "cluster/sync/sync_region.h"
#include "group_net.h"
#include "tests/unit/suite.h"

#define EAST "east/a:1 east/b:1 east/c:1 "
#define WEST "west/d:1 west/e:1 west/f:1 "

enum { SETTLE_MS = 3 * NET_TIMEOUT_MS };

static struct net net;

static void set_region(const char *hosts, const char *region)
{
    for (; *hosts != '\0'; hosts++)
        snprintf(net.hosts[*hosts - 'a'].options.config.region, CLUSTER_REGION_SIZE, "%s", region);
}

static void set_up(void)
{
    net_init(&net);
    set_region("abc", "east");
    set_region("def", "west");
    net_set_list(&net, "abcdef", EAST WEST, "c:1 f:1");
}

static void tear_down(void)
{
    net_fini(&net);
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

/* The master's region has the whole record, and the data nodes among these hosts follow the master. */
static void assert_led_by(unsigned master, const char *hosts)
{
    const struct sync_record *record = &net.hosts[master].view.record;

    ck_assert(net.hosts[master].view.leading);
    ck_assert_uint_eq(record->witness_count, 3);
    ck_assert_uint_eq(record->member_count, 2);
    for (; *hosts != '\0'; hosts++) {
        const unsigned host = (unsigned)(*hosts - 'a');
        const struct group_report r = net_report(&net, host);
        const bool is_active = host / 3 == master / 3, follows = host != master && r.kind == GROUP_KIND_DATA;

        ck_assert_str_eq(r.waiting_for, "");
        ck_assert(r.standby == !is_active && r.master == (int)master && r.nodes[master].serves);
        ck_assert(sync_record_has_witness(record, r.nodes[host].id) == is_active);
        ck_assert_str_eq(net.hosts[host].master, follows ? record->members[0].node : "");
    }
}

/* Commits an activation on one node, as the coordinator of a promotion does. */
static void activate(unsigned coordinator, unsigned master)
{
    struct cluster *c = net.hosts[coordinator].core;
    const struct cluster *chosen = net.hosts[master].core;
    struct activation a = {.generation = c->generation + 1, .epoch = c->current_epoch};
    struct activation_shard *shard = activation_add(&a, chosen->myself->shard_id, chosen->myself->id);

    memcpy(a.region, chosen->myself->region, sizeof a.region);
    memset(shard->slots, 0xFF, sizeof shard->slots);
    shard->origin = sync_region_origin(chosen);
    shard->copy = sync_region_copy(chosen);
    adoption_commit(c, &a);
}

static void promote_west(void)
{
    start("abcdef");
    net_kill(&net, "abc");
    activate(F, E);
    net_run(&net, SETTLE_MS);
    assert_led_by(E, "def");
}

static const char *reset(unsigned host)
{
    return net_ask(&net, host, (struct cluster_event){.type = CLUSTER_EVENT_SYNC, .sync = &(struct sync_event){.type = SYNC_EVENT_RESET}});
}

/* ---- The list ---- */

START_TEST(list__has_its_limits_in_each_region)
{
    static const char *const cases[][3] = {
        {EAST "d:1", "", "either all entries begin with REGION/, or none does"},
        {"d:1 " EAST, "", "either all entries"},
        {EAST WEST "north/g:1", "", "'north/g:1' names a third region"},
        {EAST "west/a:1", "", "listed twice"},
        {EAST "/d:1", "", "no valid region name"},
        {EAST "w,t/d:1", "", "no valid region name"},
        {EAST "abcdefghijklmnopqrstuvwxyz0/d:1", "", "no valid region name"},
        {EAST "west/d:1 west/e:1", "", "3 to 7 nodes in each region"},
        {EAST WEST "west/g:1 west/g:2 west/g:3 west/g:4 west/g:5", "", "3 to 7 nodes in each region"},
        {EAST WEST, "d:1 west/e:1", "at least 2 nodes that hold data in region west"},
        {EAST WEST, "east/d:1", "does not have that region"},
    };
    struct group_config config = {0};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert_int_eq(group_config_parse(cases[i][0], cases[i][1], &config), ERR_INVALID);
        assert_contains(err_text(), cases[i][2]);
    }
}
END_TEST

START_TEST(list__of_fourteen_invites_its_last_node)
{
    net_set_list(&net, "abc", EAST, "");
    start("abc");
    net_set_list(&net, "abcf", EAST "east/g:1 east/g:2 east/g:3 east/g:4 west/h:1 west/h:2 west/h:3 west/h:4 " WEST, "");
    start("f");
    ck_assert(net_report(&net, F).standby);
    ck_assert_str_eq(net.hosts[F].master_host, "a");
}
END_TEST

/* ---- Founding and joining ---- */

START_TEST(founding__needs_both_regions_and_activates_that_of_the_founder)
{
    net.hosts[E].options.has_data = _i == 1;
    start("abcde");
    assert_contains(net_report(&net, A).waiting_for, "No answer from f:1");
    start("f");
    assert_led_by(_i == 1 ? E : A, "abcdef");
}
END_TEST

START_TEST(founding__is_refused_if_a_node_is_not_in_its_listed_region)
{
    set_region("d", "east");
    start("abcdef");
    assert_contains(net_report(&net, A).waiting_for, "d:1 has region 'east', but group-nodes puts it in 'west'.");
    ck_assert_int_eq(net_report(&net, A).kind, GROUP_KIND_NEW);
}
END_TEST

START_TEST(standby__joins_a_running_group_once_the_list_names_the_regions)
{
    uint64_t serial;

    set_region("abc", "");
    net_set_list(&net, "abc", "a:1 b:1 c:1", "c:1");
    start("abc");
    serial = net.hosts[A].view.record.serial;
    set_region("abc", "east");
    net_set_list(&net, "abcdef", "a:1 b:1 c:1 d:1 e:1 f:1", "c:1 f:1");
    start("def");
    assert_contains(net_report(&net, D).waiting_for, "must be REGION/HOST:PORT");
    ck_assert_int_eq(net_report(&net, D).kind, GROUP_KIND_NEW);
    net_set_list(&net, "abcdef", EAST WEST, "c:1 f:1");
    net_run(&net, SETTLE_MS);
    assert_led_by(A, "abcdef");
    ck_assert(net.hosts[A].view.term == 1 && net.hosts[A].view.record.serial == serial);
}
END_TEST

START_TEST(active_region__replaces_a_wiped_master_without_the_standby)
{
    start("abcdef");
    net_kill(&net, "def");
    net_wipe(&net, "a");
    start("a");
    assert_led_by(B, "abc");
    start("def");
    assert_led_by(B, "abcdef");
}
END_TEST

START_TEST(active_region__that_has_lost_all_directories_points_to_the_standby)
{
    start("abcdef");
    net_wipe(&net, "abc");
    start("abc");
    for (unsigned host = A; host < D; host++) {
        assert_contains(net_report(&net, host).waiting_for, "run cairn-cluster promote");
        assert_contains(net_report(&net, host).waiting_for, "That overwrites the standby too.");
    }
}
END_TEST

START_TEST(standby__takes_over_neither_by_itself_nor_by_failover_or_reset)
{
    const struct group_failover to_d = {.host = "d", .port = 1};

    start("abcdef");
    assert_contains(net_ask(&net, A, (struct cluster_event){.type = CLUSTER_EVENT_GROUP_FAILOVER, .failover = &to_d}), "standby region");
    net_kill(&net, "abc");
    net_run(&net, (msec_t)4 * SETTLE_MS);
    for (unsigned host = D; host <= F; host++) {
        assert_contains(reset(host), "cairn-cluster promote");
        assert_contains(net_report(&net, host).waiting_for, "no majority of the active region east");
        ck_assert_uint_eq(net.hosts[host].view.promise, 1);
    }
}
END_TEST

/* ---- Activations ---- */

START_TEST(activation__gives_the_new_region_its_own_failover)
{
    promote_west();
    net_kill(&net, "e");
    net_run(&net, SETTLE_MS);
    start("abce");
    assert_led_by(D, "abcdef");
    activate(D, A);
    net_run(&net, SETTLE_MS);
    assert_led_by(A, "abcdef");
}
END_TEST

START_TEST(activation__outranks_the_terms_that_the_old_region_has_won_since)
{
    promote_west();
    net_kill(&net, "def");
    start("abc");
    ck_assert_str_eq(reset(B), "OK");
    net_run(&net, SETTLE_MS);
    assert_led_by(B, "abc");
    start("def");
    assert_led_by(E, "abcdef");
}
END_TEST

START_TEST(activation__reaches_wiped_nodes_of_both_regions)
{
    promote_west();
    net_wipe(&net, "abce");
    start("abce");
    assert_led_by(D, "abcdef");
}
END_TEST

START_TEST(activation__stops_an_old_region_that_is_no_longer_listed)
{
    promote_west();
    net_set_list(&net, "def", WEST, "f:1");
    net_run(&net, SETTLE_MS);
    start("abc");
    ck_assert(net.hosts[E].view.leading && net.hosts[E].view.record.witness_count == 3);
    ck_assert(!net.hosts[A].view.leading && !net.hosts[B].view.leading);
    for (unsigned host = A; host < D; host++)
        ck_assert(net_report(&net, host).standby);
    net_kill(&net, "def");
    assert_contains(reset(A), "run cairn-cluster promote");
}
END_TEST

START_TEST(activation__does_not_let_a_master_lead_that_has_lost_its_data_since_it_was_chosen)
{
    start("abcdef");
    net_kill(&net, "abc");
    activate(F, E);
    net_kill(&net, "e");
    net.hosts[E].options.copy_id++;
    start("e");
    ck_assert(!net.hosts[D].view.leading && !net.hosts[E].view.leading);
    ck_assert_str_eq(reset(D), "OK");
    net_run(&net, SETTLE_MS);
    assert_led_by(D, "def");
}
END_TEST

/* ---- A list at the start that lacks the standby ---- */

static void restart_without_standby(const char *hosts)
{
    net_kill(&net, hosts);
    set_region(hosts, "");
    net_set_list(&net, hosts, "a:1 b:1 c:1", "c:1");
    start(hosts);
}

static bool east_serves(void)
{
    return net.hosts[A].view.leading || net.hosts[B].view.leading;
}

/* The east has heard of the promotion, and has neither served nor followed since. */
static void assert_east_awaits_list(void)
{
    ck_assert(!east_serves() && net.hosts[E].view.leading);
    for (unsigned host = A; host < D; host++) {
        assert_contains(net_report(&net, host).waiting_for, "The standby has been promoted");
        ck_assert_uint_eq(net.hosts[host].core->generation, 1);
    }
}

static void assert_east_is_alone(void)
{
    for (unsigned host = A; host < D; host++) {
        ck_assert_str_eq(net_report(&net, host).waiting_for, "");
        ck_assert(net_report(&net, host).node_count == 3 && !net_report(&net, host).standby_is_unlisted);
        ck_assert_str_eq(region_status(net.hosts[host].core).dormant, "west");
    }
}

static bool is_between_regions(unsigned from, unsigned to)
{
    return from / 3 != to / 3;
}

START_TEST(old_list__stops_the_old_region_until_one_of_its_nodes_lists_the_standby)
{
    promote_west();
    restart_without_standby("abc");
    assert_east_awaits_list();
    assert_contains(reset(A), "the standby has been promoted");
    net_kill(&net, "def");
    net_run(&net, SETTLE_MS);
    ck_assert(!east_serves());
    restart_without_standby("abc");
    net_run(&net, SETTLE_MS);
    ck_assert(!east_serves());
    start("def");
    net_set_list(&net, "a", EAST WEST, "c:1 f:1");
    net_run(&net, SETTLE_MS);
    for (unsigned host = A; host < D; host++)
        ck_assert(net_report(&net, host).standby);
}
END_TEST

START_TEST(activation__reaches_an_old_region_whose_new_list_lacks_the_promoted_master)
{
    promote_west();
    net_wipe(&net, "e");
    start("e");
    if (_i == 1)
        restart_without_standby("abc");
    set_region("abc", "east");
    net_set_list(&net, "abc", EAST WEST, "c:1 f:1");
    start(_i == 1 ? "" : "abc");
    assert_led_by(D, "abcdef");
}
END_TEST

START_TEST(old_list__keeps_a_running_standby_whose_later_promotion_stops_the_region)
{
    start("abcdef");
    restart_without_standby("abc");
    ck_assert(east_serves() && net_report(&net, A).standby_is_unlisted);
    assert_contains(net_report(&net, A).waiting_for, "The standby is running, but");
    net.is_cut = is_between_regions;
    net_run(&net, SETTLE_MS);
    activate(F, E);
    net_run(&net, SETTLE_MS);
    ck_assert(east_serves());
    restart_without_standby(_i == 0 ? "b" : "abc");
    net_run(&net, SETTLE_MS);
    assert_east_is_alone();
    net.is_cut = NULL;
    net_run(&net, SETTLE_MS);
    assert_east_awaits_list();
}
END_TEST

START_TEST(old_list__of_one_node_does_not_remove_a_standby_that_the_others_list_or_keep)
{
    start("abcdef");
    if (_i == 1)
        restart_without_standby("ac");
    net.is_cut = is_between_regions;
    restart_without_standby("b");
    net_run(&net, SETTLE_MS);
    activate(F, E);
    net.is_cut = NULL;
    net_run(&net, SETTLE_MS);
    ck_assert(!east_serves() && net.hosts[E].view.leading);
}
END_TEST

START_TEST(old_list__of_the_promoted_region_keeps_the_former_active_nodes)
{
    start("abcdef");
    net_kill(&net, "def");
    net_set_list(&net, "def", "d:1 e:1 f:1", "f:1");
    start("def");
    net_kill(&net, "abc");
    net_run(&net, SETTLE_MS);
    activate(F, E);
    net_run(&net, SETTLE_MS);
    ck_assert_str_eq(region_status(net.hosts[E].core).dormant, "east");
    start("abc");
    for (unsigned host = A; host < D; host++)
        ck_assert(net_report(&net, host).standby);
    assert_contains(net_report(&net, E).waiting_for, "The standby is running, but");
}
END_TEST

START_TEST(old_list__set_again_while_the_node_runs_removes_the_promoted_standby)
{
    promote_west();
    restart_without_standby("abc");
    net_set_list(&net, "a", "a:1 b:1 c:1", "c:1");
    net_run(&net, SETTLE_MS);
    ck_assert(east_serves());
    for (unsigned host = A; host < D; host++)
        ck_assert_str_eq(net_report(&net, host).waiting_for, "");
}
END_TEST

START_TEST(edited_list__removes_a_standby_that_does_not_answer_after_the_start)
{
    promote_west();
    net_kill(&net, "def");
    restart_without_standby("abc");
    net_run(&net, SETTLE_MS);
    start("def");
    ck_assert(east_serves() && net.hosts[E].view.leading);
    ck_assert_str_eq(net_report(&net, A).waiting_for, "");
    set_region("abc", "east");
    net_set_list(&net, "abc", EAST WEST, "c:1 f:1");
    net_run(&net, SETTLE_MS);
    ck_assert(east_serves());
    assert_contains(net_report(&net, A).waiting_for, "it was removed and has been promoted");
}
END_TEST

START_TEST(edited_list__hides_a_standby_that_is_stopped_after_the_start)
{
    start("abcdef");
    restart_without_standby("abc");
    net_kill(&net, "def");
    net_run(&net, SETTLE_MS);
    ck_assert(east_serves());
    assert_east_is_alone();
    start("def");
    assert_contains(net_report(&net, A).waiting_for, "The standby is running, but");
}
END_TEST

START_TEST(removal__of_the_standby_covers_nodes_that_joined_it_during_a_test)
{
    promote_west();
    net_wipe(&net, "d");
    start("d");
    net_wipe(&net, "f");
    start("f");
    net_kill(&net, "def");
    start(_i == 0 ? "abc" : "ab");
    net_set_list(&net, "ab", EAST, "c:1");
    if (_i == 0)
        net_set_list(&net, "c", EAST, "c:1");
    start("def");
    net_set_list(&net, "abc", EAST WEST, "c:1 f:1");
    start(_i == 0 ? "" : "c");
    ck_assert(east_serves());
    for (unsigned host = A; host < D; host++)
        ck_assert_uint_eq(net.hosts[host].core->generation, 1);
}
END_TEST

START_TEST(removal__of_the_standby_ends_when_a_new_one_is_added)
{
    start("abcdef");
    net_wipe(&net, "def");
    net_set_list(&net, "abc", EAST, "c:1");
    net_run(&net, SETTLE_MS);
    net_set_list(&net, "abc", EAST WEST, "c:1 f:1");
    start("def");
    net_kill(&net, "abc");
    activate(F, E);
    start("abc");
    assert_led_by(E, "abcdef");
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("group_regions");

    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_test(tests, list__has_its_limits_in_each_region);
    tcase_add_test(tests, list__of_fourteen_invites_its_last_node);
    tcase_add_loop_test(tests, founding__needs_both_regions_and_activates_that_of_the_founder, 0, 2);
    tcase_add_test(tests, founding__is_refused_if_a_node_is_not_in_its_listed_region);
    tcase_add_test(tests, standby__joins_a_running_group_once_the_list_names_the_regions);
    tcase_add_test(tests, active_region__replaces_a_wiped_master_without_the_standby);
    tcase_add_test(tests, active_region__that_has_lost_all_directories_points_to_the_standby);
    tcase_add_test(tests, standby__takes_over_neither_by_itself_nor_by_failover_or_reset);
    tcase_add_test(tests, activation__gives_the_new_region_its_own_failover);
    tcase_add_test(tests, activation__outranks_the_terms_that_the_old_region_has_won_since);
    tcase_add_test(tests, activation__reaches_wiped_nodes_of_both_regions);
    tcase_add_test(tests, activation__stops_an_old_region_that_is_no_longer_listed);
    tcase_add_test(tests, activation__does_not_let_a_master_lead_that_has_lost_its_data_since_it_was_chosen);
    tcase_add_test(tests, old_list__stops_the_old_region_until_one_of_its_nodes_lists_the_standby);
    tcase_add_loop_test(tests, activation__reaches_an_old_region_whose_new_list_lacks_the_promoted_master, 0, 2);
    tcase_add_loop_test(tests, old_list__keeps_a_running_standby_whose_later_promotion_stops_the_region, 0, 2);
    tcase_add_loop_test(tests, old_list__of_one_node_does_not_remove_a_standby_that_the_others_list_or_keep, 0, 2);
    tcase_add_test(tests, old_list__of_the_promoted_region_keeps_the_former_active_nodes);
    tcase_add_test(tests, old_list__set_again_while_the_node_runs_removes_the_promoted_standby);
    tcase_add_test(tests, edited_list__removes_a_standby_that_does_not_answer_after_the_start);
    tcase_add_test(tests, edited_list__hides_a_standby_that_is_stopped_after_the_start);
    tcase_add_loop_test(tests, removal__of_the_standby_covers_nodes_that_joined_it_during_a_test, 0, 2);
    tcase_add_test(tests, removal__of_the_standby_ends_when_a_new_one_is_added);
    return suite_run("group_regions", tests);
}
