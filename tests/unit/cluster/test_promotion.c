/*
 * test_promotion.c - promotions and switchovers between real cores, with a fault at each step. Most tests run on a cluster and on a group.
 */
#include "cluster/bus/handshake.h"
#include "cluster/model/node.h"
#include "cluster/region/removal.h"
#include "promotion_scene.h"
#include "tests/unit/suite.h"

enum { LONG_MS = 3 * NET_TIMEOUT_MS };

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
enum { STRIDE = 4 }; /* these builds are slow, so they try only some of the steps */
#else
enum { STRIDE = 1 };
#endif

static struct net *const net = &regions.net;

static const char *run(unsigned host, enum promotion_op op, bool force)
{
    const char *reply = regions_send(host, op, force);

    return strcmp(reply, "OK") == 0 ? regions_outcome(host) : reply;
}

static void assert_contains(const char *text, const char *part)
{
    ck_assert_msg(strstr(text, part) != NULL, "'%s' lacks '%s'", text, part);
}

static void assert_plan(unsigned host, const char *part)
{
    const struct slice plan = promotion_status(net->hosts[host].core).plan;

    ck_assert_msg(slice_contains(plan, part), "'%.*s' lacks '%s'", (int)plan.size, (const char *)plan.data, part);
}

static void assert_settles_in(const char *region)
{
    ck_assert_str_eq(regions_settle(), region);
}

static void step_until(unsigned host, const char *status)
{
    for (msec_t end = net->now + LONG_MS; !regions_shows(host, status); regions_step())
        ck_assert_msg(net->now < end, "host %u never shows %s", host, status);
}

static void begin(unsigned host, enum promotion_op op)
{
    ck_assert_str_eq(regions_send(host, op, false), "OK");
}

static void hold(unsigned host, uint64_t offset, const char *holdings)
{
    regions.data[host].offset = offset;
    ck_assert(holdings_parse(slice_str(holdings), &regions.data[host].holdings));
}

static unsigned slots_of(unsigned host)
{
    return net->hosts[host].core->myself->slot_count;
}

/* Every step of the protocol saves nodes.conf. False if all of the west is active before there have been so many saves. */
static bool step_to_save(unsigned number)
{
    const msec_t end = net->now + LONG_MS;

    for (regions.saves = 0; regions.saves < number; regions_step()) {
        ck_assert(net->now < end);
        if (regions_shows(D, "role:active") && regions_shows(E, "role:active") && regions_shows(F, "role:active"))
            return false;
    }
    return true;
}

struct fault {
    const char *killed, *apart;
};

static void suffer(const struct fault *fault)
{
    regions.apart = fault->apart;
    net_kill(net, fault->killed);
    net_run(net, 1200);
    net_start(net, fault->killed);
    regions.apart = "";
}

/* ---- Switchover ---- */

START_TEST(switchover__goes_there_and_back_without_a_tick_during_the_pause)
{
    regions_set_up(_i);
    begin(C, PROMOTION_SWITCHOVER);
    step_until(A, "state:paused");
    net_run(net, 0);
    ck_assert(regions_serves(D) || regions_serves(E) || regions_serves(F));
    ck_assert_str_eq(regions_outcome(C), "OK");
    assert_settles_in("west");
    ck_assert_str_eq(run(D, PROMOTION_SWITCHOVER, false), "OK");
    assert_settles_in("east");
    ck_assert(regions_shows(A, "generation:3\r") && !regions.lost_write);
}
END_TEST

static const struct fault switchover_faults[] = {{"b", ""}, {"a", ""}, {"e", ""}, {"abcdef", ""}, {"", "def"}};

START_TEST(switchover__loses_no_write_and_ends_by_itself_after_a_fault_at_any_step)
{
    unsigned save = 1, abandoned = 0, committed = 0;

    for (;; save += STRIDE) {
        const char *active;

        regions_set_up(_i % LAYOUTS);
        begin(B, PROMOTION_SWITCHOVER);
        if (!step_to_save(save))
            break;
        suffer(&switchover_faults[_i / LAYOUTS]);
        active = regions_settle();
        abandoned += strcmp(active, "east") == 0;
        committed += strcmp(active, "west") == 0;
        ck_assert_msg(strcmp(active, "none") != 0 && !regions.lost_write, "after save %u the active region is %s", save, active);
        regions_tear_down();
    }
    ck_assert(abandoned > 0 && committed > 0);
}
END_TEST

START_TEST(switchover__ends_without_its_coordinator_if_a_node_has_not_yielded)
{
    regions_set_up(_i);
    begin(C, PROMOTION_SWITCHOVER);
    step_until(D, "state:prepared");
    net_kill(net, "c");
    assert_settles_in("east");
}
END_TEST

static void lose_coordinator_after_all_have_yielded(enum layout layout)
{
    regions_set_up(layout);
    begin(C, PROMOTION_SWITCHOVER);
    step_until(C, "state:yielded");
    net_kill(net, "c");
    net_kill(net, "ad");
    net_start(net, "ad");
    net_run(net, LONG_MS);
    for (unsigned host = 0; host < NET_HOSTS; host++)
        ck_assert(!regions_serves(host) && regions.data[host].frozen == (host >= D));
    assert_contains(regions_send(A, PROMOTION_SWITCHOVER, false), "waits for the outcome of a switchover by node c:1");
}

START_TEST(switchover__with_an_unknown_outcome_is_completed_by_a_promotion)
{
    lose_coordinator_after_all_have_yielded(_i);
    ck_assert_str_eq(run(D, PROMOTION_PROMOTE, false), "OK");
    net_start(net, "c");
    assert_settles_in("west");
    ck_assert(regions_shows(C, "generation:4\r") && !regions.lost_write);
}
END_TEST

START_TEST(switchover__with_an_unknown_outcome_is_aborted_only_by_force)
{
    lose_coordinator_after_all_have_yielded(_i);
    assert_contains(regions_send(A, PROMOTION_ABORT, false), "may have committed");
    ck_assert_str_eq(regions_send(A, PROMOTION_ABORT, true), "OK");
    assert_settles_in("east");
    ck_assert(!regions.lost_write);
}
END_TEST

START_TEST(switchover__is_aborted_only_on_its_coordinator_while_that_answers)
{
    regions_set_up(_i);
    begin(C, PROMOTION_SWITCHOVER);
    step_until(A, "state:yielded");
    assert_contains(regions_send(A, PROMOTION_ABORT, true), "to the coordinator, node c:1");
    ck_assert_str_eq(regions_send(C, PROMOTION_ABORT, false), "OK");
    assert_contains(regions_outcome(C), "has aborted");
    assert_settles_in("east");
}
END_TEST

START_TEST(switchover__pauses_nothing_for_a_standby_that_lags)
{
    regions_set_up(_i);
    regions.data[D].lags = regions.data[E].lags = regions.data[F].lags = true;
    net_run(net, CLUSTER_TICK_MS);
    assert_contains(run(A, PROMOTION_SWITCHOVER, false), "TRYAGAIN Master a:1 has no standby copy");
    ck_assert(!slice_contains(buf_slice(&net->hosts[A].nodes_conf), "attempts"));
    regions.data[E].lags = regions.data[F].lags = false;
    ck_assert_str_eq(run(A, PROMOTION_SWITCHOVER, false), "OK");
    assert_settles_in("west");
    ck_assert(slots_of(D) == 0 && !regions.lost_write);
}
END_TEST

START_TEST(switchover__waits_for_the_last_write_and_gives_up_at_its_timeout)
{
    regions_set_up(_i);
    begin(C, PROMOTION_SWITCHOVER);
    step_until(C, "state:paused");
    regions.data[D].lags = true;
    net_tick(net, A);
    assert_contains(regions_outcome(C), "TRYAGAIN Node d:1 did not catch up and prepare in time");
    assert_settles_in("east");
}
END_TEST

START_TEST(switchover__leaves_out_a_dead_replica_in_each_region)
{
    regions_set_up(_i);
    net_kill(net, "cd");
    ck_assert_str_eq(run(A, PROMOTION_SWITCHOVER, false), "OK");
    net_start(net, "cd");
    assert_settles_in("west");
    ck_assert(!regions.lost_write);
}
END_TEST

START_TEST(switchover__is_abandoned_if_a_slot_moves_or_the_log_grows_during_the_pause)
{
    regions_set_up(LAYOUT_CLUSTER);
    begin(A, PROMOTION_SWITCHOVER);
    step_until(E, "state:prepared");
    if (_i == 0)
        net_ask(net, B, (struct cluster_event){.type = CLUSTER_EVENT_ARRIVING, .slots = &(slot_t){5}, .slot_count = 1});
    else
        regions.data[B].offset++;
    net_tick(net, B);
    assert_contains(regions_outcome(A), _i == 0 ? "Node b:1 is moving slots" : "Node b:1 has changed its data");
    assert_settles_in("east");
}
END_TEST

START_TEST(switchover__loses_no_write_if_a_failover_begins_at_any_step)
{
    const struct cluster_command takeover = {.type = CLUSTER_CMD_FAILOVER, .argc = 1, .argv = &SLICE_LITERAL("takeover")};
    const struct cluster_event in_cluster = {.type = CLUSTER_EVENT_COMMAND, .command = &takeover};
    const struct cluster_event in_group = {.type = CLUSTER_EVENT_GROUP_FAILOVER, .failover = &(struct group_failover){0}};

    for (unsigned save = 0;; save += STRIDE) {
        regions_set_up(_i);
        begin(B, PROMOTION_SWITCHOVER);
        if (!step_to_save(save))
            break;
        net_ask(net, _i == LAYOUT_GROUP ? A : C, _i == LAYOUT_GROUP ? in_group : in_cluster);
        assert_settles_in(strcmp(regions_outcome(B), "OK") == 0 ? "west" : "east");
        ck_assert_msg(!regions.lost_write, "after save %u", save);
        regions_tear_down();
    }
}
END_TEST

START_TEST(too_few_copies__refuse_a_switchover_and_are_a_warning_before_a_promotion)
{
    regions_set_up(LAYOUT_GROUP);
    net->hosts[D].core->config.sync_min_copies = net->hosts[E].core->config.sync_min_copies = 3;
    net_kill(net, "f");
    assert_contains(run(A, PROMOTION_SWITCHOVER, false), "it has sync-min-copies 3, and region west has only 2");
    net_kill(net, "abc");
    ck_assert_str_eq(run(D, PROMOTION_PLAN, false), "OK");
    assert_plan(D, "warning:Shards that will not serve until you add a replica or lower sync-min-copies: 1.");
}
END_TEST

START_TEST(switchover__waits_until_the_standby_nodes_know_each_other)
{
    struct cluster *e;

    regions_set_up(LAYOUT_CLUSTER);
    e = net->hosts[E].core;
    handshake_remove_node(e, node_find(e, net->hosts[D].core->myself->id));
    begin(A, PROMOTION_SWITCHOVER);
    step_until(A, "state:paused");
    ck_assert_ptr_nonnull(node_find(e, net->hosts[D].core->myself->id));
    ck_assert_str_eq(regions_outcome(A), "OK");
    assert_settles_in("west");
}
END_TEST

START_TEST(switchover__keeps_a_removal_that_the_standby_has_not_heard_of)
{
    static const char name[] = "removed-9999999999999999999999999999999999999999";

    regions_set_up(_i);
    ck_assert(removal_load(net->hosts[A].core, slice_str(name), SLICE_LITERAL("3")));
    ck_assert_str_eq(run(A, PROMOTION_SWITCHOVER, false), "OK");
    assert_settles_in("west");
    ck_assert(removal_has(net->hosts[D].core, strchr(name, '-') + 1));
}
END_TEST

START_TEST(two_operators__change_the_region_once_whenever_the_second_begins)
{
    const enum promotion_op op = _i < LAYOUTS ? PROMOTION_SWITCHOVER : PROMOTION_PROMOTE;
    const unsigned first = op == PROMOTION_SWITCHOVER ? B : E;

    for (unsigned save = 0;; save += STRIDE) {
        regions_set_up(_i % LAYOUTS);
        net_kill(net, op == PROMOTION_PROMOTE ? "abc" : "");
        begin(first, op);
        if (!step_to_save(save))
            break;
        regions_send(first - 1, op, false);
        assert_settles_in("west");
        ck_assert_msg(regions_shows(F, "generation:2\r") && !regions.lost_write, "after save %u", save);
        regions_tear_down();
    }
}
END_TEST

/* ---- Promotion ---- */

START_TEST(promotion__is_refused_while_any_active_node_answers)
{
    regions_set_up(_i);
    assert_contains(run(D, PROMOTION_PROMOTE, true), "is reachable: node ");
    net_kill(net, "ab");
    net_run(net, LONG_MS);
    assert_contains(run(D, PROMOTION_PROMOTE, true), "node c:1 answers, but does not serve. Either repair that region, or stop all its");
    assert_contains(run(C, PROMOTION_SWITCHOVER, false), "stop all its remaining nodes and promote");
}
END_TEST

static bool only_d_is_cut_from_the_east(unsigned from, unsigned to)
{
    return (from == D && to < D) || (from < D && to == D);
}

START_TEST(promotion__is_refused_while_another_standby_node_hears_the_active_region)
{
    regions_set_up(_i);
    net->is_cut = only_d_is_cut_from_the_east;
    regions.apart = "d";
    assert_contains(run(D, PROMOTION_PROMOTE, false), "still hears node");
}
END_TEST

START_TEST(promotion__after_a_plan_does_not_wait_for_silence_again)
{
    regions_set_up(_i);
    regions.apart = "abc";
    ck_assert_str_eq(run(D, PROMOTION_PLAN, false), "OK");
    assert_plan(D, "possible:1\r\nrefusal:\r\n");
    ck_assert(regions_shows(D, "role:standby") && !regions.data[D].frozen);
    begin(D, PROMOTION_PROMOTE);
    net_run(net, 0);
    ck_assert(regions_shows(D, "attempt_phase:done"));
    regions.apart = "";
    assert_settles_in("west");
}
END_TEST

static const struct fault promotion_faults[] = {{"f", ""}, {"d", ""}, {"def", ""}, {"", "f"}};

START_TEST(promotion__can_be_repeated_after_a_fault_at_any_step)
{
    for (unsigned save = 1;; save += STRIDE) {
        regions_set_up(_i % LAYOUTS);
        net_kill(net, "abc");
        begin(F, PROMOTION_PROMOTE);
        if (!step_to_save(save))
            break;
        suffer(&promotion_faults[_i / LAYOUTS]);
        regions_outcome(F);
        begin(E, PROMOTION_PROMOTE);
        ck_assert_msg(strcmp(regions_settle(), "west") == 0 && !regions.lost_write, "after save %u: %s", save, regions_outcome(E));
        regions_tear_down();
    }
}
END_TEST

START_TEST(promotion__is_abandoned_if_the_old_region_appears_before_the_commit)
{
    regions_set_up(_i);
    net_kill(net, "abc");
    begin(D, PROMOTION_PROMOTE);
    step_until(D, "state:prepared");
    net_kill(net, "f");
    net_start(net, "abc");
    net_run(net, NET_TIMEOUT_MS);
    net_start(net, "f");
    assert_contains(regions_outcome(D), "The active region east is reachable");
    assert_settles_in("east");
}
END_TEST

START_TEST(promotion__overrules_a_commit_that_nobody_has_heard_of_only_by_force)
{
    regions_set_up(_i);
    net_kill(net, "abc");
    begin(F, PROMOTION_PROMOTE);
    step_until(D, "state:prepared");
    step_until(E, "state:prepared");
    regions.apart = "f";
    ck_assert_str_eq(regions_outcome(F), "OK");
    assert_contains(run(D, PROMOTION_PROMOTE, false), "The outcome of an earlier attempt by node f:1 is unknown");
    ck_assert_str_eq(run(D, PROMOTION_PROMOTE, true), "OK");
    regions.apart = "";
    assert_settles_in("west");
    ck_assert(regions_shows(F, "generation:4\r"));
}
END_TEST

START_TEST(promotion__keeps_an_older_activation_out_until_its_own_outcome_is_known)
{
    regions_set_up(_i);
    begin(C, PROMOTION_SWITCHOVER);
    step_until(A, "state:yielded");
    step_until(B, "state:yielded");
    regions.apart = "c";
    ck_assert_str_eq(regions_outcome(C), "OK");
    begin(F, PROMOTION_PROMOTE);
    step_until(F, "attempt_phase:preparing");
    net_kill(net, "f");
    regions.apart = "";
    net_run(net, LONG_MS);
    ck_assert(regions_shows(A, "generation:2\r") && regions_shows(D, "generation:1\r"));
    net_start(net, "f");
    assert_settles_in("west");
    ck_assert(regions_shows(D, "generation:2\r") && !regions.lost_write);
}
END_TEST

START_TEST(promotion__without_a_majority_needs_force)
{
    regions_set_up(LAYOUT_GROUP);
    net_kill(net, "abcef");
    assert_contains(run(D, PROMOTION_PROMOTE, false), "Only 1 of the 3 nodes of region west answer");
    ck_assert_str_eq(run(D, PROMOTION_PROMOTE, true), "OK");
    assert_settles_in("west");
}
END_TEST

START_TEST(promotion__is_refused_even_by_force_if_a_slot_has_no_copy)
{
    regions_set_up(LAYOUT_CLUSTER);
    net_kill(net, "abce");
    assert_contains(run(D, PROMOTION_PROMOTE, true), "complete copy of 8192 slots, beginning with slot 8192");
}
END_TEST

static const struct {
    const char *d, *e, *f;
    bool f_is_damaged;
    unsigned slots[3];
} choices[] = {
    {"1.10.10=0-8191", "1.10.10=8192-16383", "1.20.20=0-8191", false, {0, 8192, 8192}},           /* D has a longer log, on a dead branch */
    {"1.10.10=0-8191", "1.10.10=8192-16383", "1.20.20=0-8191", true, {8192, 8192, 0}},            /* the newer copy is damaged */
    {"1.10.10=0-8191", "1.10.10=8192-16383", "1.10.10=0-8191", false, {8192, 8192, 0}},           /* equal stamps */
    {"1.30.30=1-8191;1.10.10=0", "1.20.20=0,8192-16383", "1.5.5=0-8191", false, {8191, 8193, 0}}, /* slot 0 has arrived */
    {"1.30.30=1-8191;1.10.10=0", "1.9.9=8192-16383", "1.5.5=0-8191", false, {8192, 8192, 0}},     /* it has not */
    {"1.30.30=1-8191", "1.9.9=8192-16383", "1.5.5=0-8191", false, {8191, 8192, 1}},               /* only the older copy still has it */
};

START_TEST(promotion__gives_each_slot_to_its_newest_copy)
{
    regions_set_up(LAYOUT_CLUSTER);
    net_kill(net, "abc");
    hold(D, 900, choices[_i].d);
    hold(E, 100, choices[_i].e);
    hold(F, 100, choices[_i].f);
    regions.data[F].damaged = choices[_i].f_is_damaged;
    ck_assert_str_eq(run(E, PROMOTION_PROMOTE, false), "OK");
    assert_settles_in("west");
    for (unsigned host = D; host <= F; host++)
        ck_assert_uint_eq(slots_of(host), choices[_i].slots[host - D]);
}
END_TEST

START_TEST(plan__shows_the_time_of_the_oldest_slot_of_each_shard)
{
    regions_set_up(LAYOUT_CLUSTER);
    net_kill(net, "abcf");
    hold(D, 1, "1.30.3000=1-8191;1.10.1000=0");
    ck_assert_str_eq(run(E, PROMOTION_PLAN, false), "OK");
    assert_plan(E, "host=d,port=1,tls_port=0,slots=8192,data_time_ms=1000,sync=0,copies=1\r\n");
    assert_plan(E, "Standby nodes that do not answer, and whose data is not considered: 1.");
}
END_TEST

/* ---- Nodes of a group that have missed a replacement. The hosts "g" to "i" are always down. ---- */

#define EAST "east/a:1 east/b:1 east/c:1 "
#define WEST "west/d:1 west/e:1 west/f:1 "

static void set_list(const char *hosts, const char *list)
{
    net_set_list(net, hosts, list, "");
    net_run(net, LONG_MS);
}

static void start(const char *hosts)
{
    net_start(net, hosts);
    net_run(net, LONG_MS);
}

static const char *waiting_for(unsigned host)
{
    return net_report(net, host).waiting_for;
}

static const char *reset(unsigned host, bool force)
{
    const struct sync_event event = {.type = SYNC_EVENT_RESET, .force = force};

    return net_ask(net, host, (struct cluster_event){.type = CLUSTER_EVENT_SYNC, .sync = &event});
}

/* D is down while E and F replace its peers, and returns after the loss of the east. */
static void let_d_miss_its_peers(void)
{
    regions_set_up(LAYOUT_GROUP);
    net_wipe(net, "ef");
    set_list("abcd", EAST "west/d:1 west/g:1 west/h:1");
    net_kill(net, "d");
    set_list("abc", EAST WEST);
    start("ef");
    net_kill(net, "abc");
    start("d");
}

START_TEST(promotion__is_refused_even_by_force_beside_running_nodes_that_the_list_lacks)
{
    let_d_miss_its_peers();
    assert_contains(waiting_for(D), "run cairn-cluster promote there");
    if (_i == 1) {
        ck_assert_str_eq(run(E, PROMOTION_PROMOTE, false), "OK");
        net_run(net, LONG_MS);
        ck_assert_ptr_null(strstr(waiting_for(D), "promote"));
    }
    assert_contains(waiting_for(D), "lacks e:1, f:1");
    assert_contains(run(D, PROMOTION_PROMOTE, true), "lacks e:1, f:1");
    set_list("d", EAST WEST);
    begin(D, PROMOTION_PROMOTE);
    assert_settles_in("west");
    ck_assert(regions_shows(D, "generation:2\r"));
}
END_TEST

START_TEST(promotion__without_a_majority_names_a_running_node_whose_list_is_outdated)
{
    let_d_miss_its_peers();
    net_kill(net, "f");
    net_run(net, LONG_MS);
    assert_contains(run(E, PROMOTION_PROMOTE, false), "d:1 is running, but its group-nodes lacks this node");
    set_list("d", EAST WEST);
    ck_assert_str_eq(run(E, PROMOTION_PROMOTE, false), "OK");
}
END_TEST

START_TEST(promotion__of_a_node_with_an_outdated_list_works_once_the_others_are_gone)
{
    let_d_miss_its_peers();
    if (_i == 0) {
        net_kill(net, "ef");
    } else {
        regions.apart = "d";
        net_run(net, LONG_MS);
    }
    ck_assert_str_eq(run(D, PROMOTION_PROMOTE, true), "OK");
}
END_TEST

START_TEST(promotion__is_refused_beside_active_nodes_that_the_list_lacks)
{
    regions_set_up(LAYOUT_GROUP);
    net_wipe(net, "bc");
    net_run(net, LONG_MS);
    ck_assert_str_eq(reset(A, false), "OK");
    set_list("adef", "east/a:1 east/g:1 east/h:1 " WEST);
    net_kill(net, "def");
    set_list("a", EAST WEST);
    start("bc");
    net_kill(net, "a");
    set_list("bc", "east/b:1 east/c:1 east/i:1 " WEST);
    ck_assert_str_eq(reset(B, false), "OK"); /* the record no longer names a node that the west knows */
    net_run(net, LONG_MS);
    start("def");
    assert_contains(run(D, PROMOTION_PROMOTE, true), "lacks b:1, c:1");
}
END_TEST

START_TEST(promotion__of_a_replaced_node_is_refused_beside_the_present_standby)
{
    regions_set_up(LAYOUT_GROUP);
    net_kill(net, "d");
    set_list("abcef", EAST "west/e:1 west/f:1 west/g:1");
    net_kill(net, "abc");
    start("d");
    assert_contains(run(D, PROMOTION_PROMOTE, true), "has been removed from its group");
    ck_assert_str_eq(run(E, PROMOTION_PROMOTE, false), "OK");
}
END_TEST

START_TEST(promotion__needs_force_beside_a_node_whose_list_has_dropped_the_majority)
{
    regions_set_up(LAYOUT_GROUP);
    net_kill(net, "abcdef");
    set_list("f", EAST "west/f:1 west/g:1 west/h:1");
    start("def");
    assert_contains(run(D, PROMOTION_PROMOTE, false), "the standby node f:1 reports");
    ck_assert_str_eq(run(D, PROMOTION_PROMOTE, true), "OK");
}
END_TEST

START_TEST(promotion__ignores_a_replaced_node_that_still_runs)
{
    regions_set_up(LAYOUT_GROUP);
    set_list("abcde", EAST "west/d:1 west/e:1 west/g:1");
    net_kill(net, "abce");
    ck_assert_str_eq(run(D, PROMOTION_PROMOTE, true), "OK");
}
END_TEST

START_TEST(replaced_node__that_returns_after_the_switch_back_has_no_authority_until_it_is_added)
{
    regions_set_up(LAYOUT_GROUP);
    net_kill(net, "a");
    net_wipe(net, "bc");
    ck_assert_str_eq(run(D, PROMOTION_PROMOTE, false), "OK");
    set_list("bcdef", "east/b:1 east/c:1 east/g:1 " WEST);
    start("bc");
    ck_assert_str_eq(run(D, PROMOTION_SWITCHOVER, false), "OK");
    assert_settles_in("east");
    set_list("a", "east/a:1 east/h:1 east/i:1 " WEST);
    start("a");
    net_run(net, 2 * LONG_MS);
    assert_contains(waiting_for(A), "The active region east works, but does not list this node");
    if (_i == 1) {
        net_kill(net, "bc");
        net_run(net, LONG_MS);
        assert_contains(waiting_for(A), "This node has been removed from the group");
    }
    assert_contains(reset(A, true), "has been removed from its group");
    assert_contains(run(A, PROMOTION_PROMOTE, true), "has been removed from its group");
    ck_assert(!regions_shows(A, "removed_by:\r"));
    start(_i == 1 ? "bc" : "");
    set_list("abcdef", EAST WEST);
    ck_assert_str_eq(waiting_for(A), "");
    ck_assert(regions_shows(A, "removed_by:\r"));
}
END_TEST

#define COUNT(array) (int)(sizeof(array) / sizeof *(array))

int main(void)
{
    TCase *tests = tcase_create("promotion");

    tcase_add_checked_fixture(tests, NULL, regions_tear_down);
    tcase_add_loop_test(tests, switchover__goes_there_and_back_without_a_tick_during_the_pause, 0, LAYOUTS);
    tcase_add_loop_test(tests, switchover__loses_no_write_and_ends_by_itself_after_a_fault_at_any_step, 0,
                        LAYOUTS * COUNT(switchover_faults));
    tcase_add_loop_test(tests, switchover__ends_without_its_coordinator_if_a_node_has_not_yielded, 0, LAYOUTS);
    tcase_add_loop_test(tests, switchover__with_an_unknown_outcome_is_completed_by_a_promotion, 0, LAYOUTS);
    tcase_add_loop_test(tests, switchover__with_an_unknown_outcome_is_aborted_only_by_force, 0, LAYOUTS);
    tcase_add_loop_test(tests, switchover__is_aborted_only_on_its_coordinator_while_that_answers, 0, LAYOUTS);
    tcase_add_loop_test(tests, switchover__pauses_nothing_for_a_standby_that_lags, 0, LAYOUTS);
    tcase_add_loop_test(tests, switchover__waits_for_the_last_write_and_gives_up_at_its_timeout, 0, LAYOUTS);
    tcase_add_loop_test(tests, switchover__leaves_out_a_dead_replica_in_each_region, 0, LAYOUTS);
    tcase_add_loop_test(tests, switchover__is_abandoned_if_a_slot_moves_or_the_log_grows_during_the_pause, 0, 2);
    tcase_add_loop_test(tests, switchover__loses_no_write_if_a_failover_begins_at_any_step, 0, LAYOUTS);
    tcase_add_test(tests, too_few_copies__refuse_a_switchover_and_are_a_warning_before_a_promotion);
    tcase_add_test(tests, switchover__waits_until_the_standby_nodes_know_each_other);
    tcase_add_loop_test(tests, switchover__keeps_a_removal_that_the_standby_has_not_heard_of, 0, LAYOUTS);
    tcase_add_loop_test(tests, two_operators__change_the_region_once_whenever_the_second_begins, 0, 2 * LAYOUTS);
    tcase_add_loop_test(tests, promotion__is_refused_while_any_active_node_answers, 0, LAYOUTS);
    tcase_add_loop_test(tests, promotion__is_refused_while_another_standby_node_hears_the_active_region, 0, LAYOUTS);
    tcase_add_loop_test(tests, promotion__after_a_plan_does_not_wait_for_silence_again, 0, LAYOUTS);
    tcase_add_loop_test(tests, promotion__can_be_repeated_after_a_fault_at_any_step, 0, LAYOUTS * COUNT(promotion_faults));
    tcase_add_loop_test(tests, promotion__is_abandoned_if_the_old_region_appears_before_the_commit, 0, LAYOUTS);
    tcase_add_loop_test(tests, promotion__overrules_a_commit_that_nobody_has_heard_of_only_by_force, 0, LAYOUTS);
    tcase_add_loop_test(tests, promotion__keeps_an_older_activation_out_until_its_own_outcome_is_known, 0, LAYOUTS);
    tcase_add_test(tests, promotion__without_a_majority_needs_force);
    tcase_add_test(tests, promotion__is_refused_even_by_force_if_a_slot_has_no_copy);
    tcase_add_loop_test(tests, promotion__gives_each_slot_to_its_newest_copy, 0, COUNT(choices));
    tcase_add_test(tests, plan__shows_the_time_of_the_oldest_slot_of_each_shard);
    tcase_add_loop_test(tests, promotion__is_refused_even_by_force_beside_running_nodes_that_the_list_lacks, 0, 2);
    tcase_add_test(tests, promotion__without_a_majority_names_a_running_node_whose_list_is_outdated);
    tcase_add_loop_test(tests, promotion__of_a_node_with_an_outdated_list_works_once_the_others_are_gone, 0, 2);
    tcase_add_test(tests, promotion__is_refused_beside_active_nodes_that_the_list_lacks);
    tcase_add_test(tests, promotion__of_a_replaced_node_is_refused_beside_the_present_standby);
    tcase_add_test(tests, promotion__needs_force_beside_a_node_whose_list_has_dropped_the_majority);
    tcase_add_test(tests, promotion__ignores_a_replaced_node_that_still_runs);
    tcase_add_loop_test(tests, replaced_node__that_returns_after_the_switch_back_has_no_authority_until_it_is_added, 0, 2);
    return suite_run("promotion", tests);
}
