/*
 * test_findings.c - the findings whose causes are slow or hard to produce with real nodes, on a made-up shard of two nodes.
 */
#include "base/alloc.h"
#include "cluster/check/findings_print.h"
#include "tests/unit/suite.h"

#define HEALTHY                                                                                                                            \
    "cairn_version:1.0.0\r\nserver_time_usec:1800000000000000\r\nbackup_saved_time:1799999000\r\nhealth_status:ok\r\n"                     \
    "cluster_state:ok\r\ncluster_slots_assigned:16384\r\ncluster_known_nodes:2\r\nslots_open:0\r\nsingle_point_of_failure:0\r\n"           \
    "disk_free_bytes:900\r\ndisk_total_bytes:1000\r\narchive_enabled:1\r\n"

/* All lists are empty, except that the first node may have some users. */
static void reply(void *context, struct net_call *calls, size_t count)
{
    const size_t users = *(const size_t *)context;

    for (size_t i = 0; i < count; i++) {
        struct answer *items = xcalloc(calls[i].count, sizeof *items);

        calls[i].replies = (struct answer){.kind = ANSWER_ARRAY, .items = items, .count = calls[i].count};
        for (size_t k = 0; k < calls[i].count; k++)
            items[k] = (struct answer){.kind = ANSWER_ARRAY, .items = xcalloc(users + 1, sizeof *items)};
        for (size_t k = 0; i == 0 && k < users; k++)
            buf_append_format(&items[1].items[items[1].count++].text, "user u%zu on", k);
    }
}

struct scene {
    const char *master, *replica; /* INFO fields that replace the healthy ones */
    const char *expected;
};

static void expect_in(const struct census *census, const char *expected, size_t users)
{
    struct findings *findings;
    struct buf text = {0};

    ck_assert_int_eq(findings_collect(&(struct admin){.call = reply, .context = &users}, census, &FINDINGS_DEFAULTS, &findings), OK);
    findings_print(findings, &text);
    buf_append_byte(&text, 0);
    ck_assert_msg(slice_contains(buf_slice(&text), expected), "no \"%s\" in: %.2000s", expected, (const char *)text.data);
    findings_free(findings);
    buf_free(&text);
    for (size_t i = 0; i < census->count; i++)
        buf_free(&census->nodes[i].info);
}

static void expect(struct scene scene, size_t users)
{
    struct census_node nodes[] = {
        {.endpoint = {"10.0.0.1", 6379}, .answered = true, .row = {.id = "a", .is_master = true, .slot_count = SLOTS}},
        {.endpoint = {"10.0.0.2", 6379}, .answered = true, .row = {.id = "b", .master = "a"}},
    };

    buf_append_format(&nodes[0].info, "%s\r\nrole:master\r\n" HEALTHY, scene.master);
    buf_append_format(&nodes[1].info, "%s\r\nrole:slave\r\nmaster_link_status:up\r\n" HEALTHY, scene.replica);
    expect_in(&(struct census){.kind = CENSUS_CLUSTER, .nodes = nodes, .count = 2}, scene.expected, users);
}

static const struct scene scenes[] = {
    {"", "", "2 nodes, no findings."},
    {"", "cairn_version:1.1.0", "version is \"1.1.0\", but \"1.0.0\" on 10.0.0.1:6379.\n  Nodes:  10.0.0.2:6379\n"},
    {"", "cluster_known_nodes:3", "WARNING nodes: The node counts 3 nodes"},
    {"", "role:master", "disagree about its role"},
    {"", "loading:1", "WARNING health: The node is loading"},
    {"", "damaged:1", "The shard has 1 copy"},
    {"damaged:1", "damaged:1", "CRITICAL health: The node has a damaged file.\n  Nodes:  10.0.0.1:6379, 10.0.0.2:6379\n"},
    {"data_loss_detected:1", "", "has lost data"},
    {"store_background_errors:2", "", "could not write"},
    {"", "slave_commands_not_applied:1", "could not apply"},
    {"", "master_sync_in_progress:1", "receiving a full sync"},
    {"master_repl_offset:99000000\r\nslave0:ip=10.0.0.2,state=online,offset=5,lag=0", "", "more than 64 MB behind"},
    {"master_repl_offset:99000000\r\nslave0:ip=10.0.0.2,state=online,offset=98000000,lag=0", "", "no findings"},
    {"sync_state:stalled", "", "CRITICAL copies: The shard cannot commit"},
    {"sync_state:starting", "", "is still starting"},
    {"sync_state:on", "sync_state:on\r\nsync_is_member:0", "The shard has 1 copy"},
    {"sync_state:on\r\nsync_witnesses:1\r\nsync_witnesses_reachable:1", "", "fewer than three witnesses"},
    {"sync_state:on\r\nsync_witnesses:4\r\nsync_witnesses_reachable:2", "", "CRITICAL witnesses"},
    {"self_repair_state:blocked\r\nself_repair_reason:No copy is left.", "", "Self-repair is blocked. No copy is left."},
    {"archive_lag_seconds:1200", "", "The archive is 20 minutes behind."},
    {"archive_lag_seconds:1200\r\narchive_interval_seconds:3600", "archive_lag_seconds:-1", "no findings"},
    {"archive_gaps:1", "", "UNKNOWN archive"},
    {"archive_gaps:1\r\narchive_restorable:1", "", "no findings"},
    {"archive_restorable:0\r\narchive_restore_problem:no log", "", "cannot be restored: no log."},
    {"archive_enabled:0\r\narchive_restorable:0", "archive_enabled:0", "although its data had one"},
    {"archive_enabled:0\r\narchive_restorable:-1", "archive_enabled:0", "no findings"},
    {"archive_last_error:\033[2J", "", "cannot be archived: ?[2J"},
    {"backup_saved_time:0", "", "no findings"},
    {"backup_saved_time:0\r\nuptime_in_seconds:200000", "", "this one has none"},
};

START_TEST(findings__follow_from_what_the_nodes_report)
{
    expect(scenes[_i], 0);
}
END_TEST

/* Here `replica` describes the standby nodes. Each letter is one of them: the zone of a copy, "-" for a spare, or "!" for a dead copy. */
static const struct {
    const char *standby;
    struct scene scene;
} standby_scenes[] = {
    {"xyz", {"", "", "5 nodes, no findings."}},
    {"xyx", {"", "", "only two zones"}},
    {"xy", {"region_lag_seconds:0.2", "", "  10.0.0.1:6379  lag 0.2 s  standby 10.0.0.3:6379, 10.0.0.4:6379\n"}},
    {"xy", {"region_lag_seconds:-1", "region_lag_seconds:61", "WARNING standby: The shard's standby is more than 60 s behind."}},
    {"-", {"", "", "The shard has no standby copy, so"}},
    {"xy", {"", "region_data_time_ms:0", "no standby copy that is known to be complete"}},
    {"xy", {"", "data_loss_detected:1", "CRITICAL standby: The shard's master has lost data, but the standby still has"}},
    {"xy", {"data_loss_detected:1", "", "CRITICAL standby: The shard's master has lost data, but the standby still has"}},
    {"xy", {"", "master_link_status:down", "WARNING standby: The replica has no link"}},
    {"-", {"", "role:master\r\ndb0:keys=1", "has keys of a shard that"}},
    {"x!", {"", "", "a majority of the 2 standby nodes"}},
    {"x", {"", "", "WARNING promotion: After a promotion the shard would have no replica"}},
    {"xx", {"", "", "would be in one zone"}},
    {"x", {"sync_state:on", "sync_min_copies:2", "would not serve"}},
    {"xy", {"sync_state:on", "", "too few witnesses to fail over"}},
    {"xy-", {"sync_state:on", "sync_min_copies:2", "the loss of one copy"}},
    {"xy", {"region_generation:1", "region_role:active\r\nregion_generation:2", "Both regions are active. The region east is the older"}},
    {"xy", {"region_generation:3", "region_role:active\r\nregion_generation:2", "Both regions are active. The region west is the older"}},
    {"xy", {"region_generation:2", "group_standby_unlisted:1\r\ngroup_state:waiting", "The region west has stopped serving"}},
};

START_TEST(findings__tell_whether_a_standby_region_could_take_over)
{
    const char *standby = standby_scenes[_i].standby;
    const struct scene scene = standby_scenes[_i].scene;
    struct census_node nodes[5] = {
        {.row = {.id = "a", .zone = "a", .region = "east", .is_master = true, .slot_count = SLOTS}},
        {.row = {.id = "b", .zone = "b", .region = "east", .master = "a"}},
    };
    const struct census census = {
        .kind = CENSUS_CLUSTER, .nodes = nodes, .count = 2 + strlen(standby), .active_region = "east", .standby_region = "west"};

    buf_append_format(&nodes[0].info, "%s\r\nrole:master\r\n", scene.master);
    for (size_t i = 2; i < census.count; i++) {
        nodes[i].row = (struct node_row){.id = {(char)('a' + i)}, .zone = {standby[i - 2]}, .region = "west", .is_standby = true};
        nodes[i].row.master[0] = standby[i - 2] != '-' ? 'a' : '\0';
        buf_append_format(&nodes[i].info, "%s\r\nregion_data_time_ms:1\r\ncluster_known_nodes:%zu\r\n", scene.replica, census.count);
    }
    for (size_t i = 0; i < census.count; i++) {
        snprintf(nodes[i].endpoint.host, sizeof nodes[i].endpoint.host, "10.0.0.%zu", i + 1);
        nodes[i].endpoint.port = 6379;
        nodes[i].is_member = true;
        nodes[i].answered = nodes[i].row.zone[0] != '!';
        buf_append_str(&nodes[i].info, "role:slave\r\nmaster_link_status:up\r\n" HEALTHY);
    }
    expect_in(&census, scene.expected, 0);
}
END_TEST

START_TEST(findings__of_one_check_are_limited_and_say_so)
{
    expect((struct scene){"", "", "The check users has more findings than these 100."}, FINDINGS_PER_CHECK_MAX + 1);
}
END_TEST

int main(void)
{
    TCase *t = tcase_create("findings");

    tcase_add_loop_test(t, findings__follow_from_what_the_nodes_report, 0, sizeof scenes / sizeof *scenes);
    tcase_add_loop_test(t, findings__tell_whether_a_standby_region_could_take_over, 0, sizeof standby_scenes / sizeof *standby_scenes);
    tcase_add_test(t, findings__of_one_check_are_limited_and_say_so);
    return suite_run("findings", t);
}
