/*
 * test_pursue.c - when a job waits and when it gives up, with made-up nodes and a simulated clock.
 */
#include "base/alloc.h"
#include "cluster/admin/perform.h"
#include "cluster/admin/pursue.h"
#include "tests/unit/suite.h"

#define MASTER_ID "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define REPLICA_ID "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
#define OTHER_ID "cccccccccccccccccccccccccccccccccccccccc"

enum { MASTER_PORT = 1, REPLICA_PORT, OTHER_PORT, PATIENCE_MS = 2000, GOSSIP_MS = 1000 };

/* Each letter is what the replica does for one second: it is down, sick, loading, frozen while loading, or copying. Then it is well. */
static const struct {
    const char *story;
    enum err result;
} scenes[] = {
    {"d", OK},
    {"dddd", ERR_BUSY},
    {"dccccd", OK},
    {"dllllld", OK},
    {"ffff", ERR_BUSY},
    {"dsdsd", OK},
    {"dsdsdsdsdsdsdsdsdsdsdsdsdsdsds", ERR_BUSY},
};

struct world {
    const char *story;
    msec_t now_ms;
    bool has_failed_over;
};

static void answer_call(const struct world *w, struct net_call *call)
{
    const size_t second = (size_t)w->now_ms / 1000;
    const int state = call->to.port != MASTER_PORT && second < strlen(w->story) ? w->story[second] : 'w';
    struct answer *items = xcalloc(call->count, sizeof *items), *reply = items;

    call->replies = (struct answer){.kind = ANSWER_ARRAY, .items = items, .count = call->count};
    call->error = state == 'd' ? ERR_IO : OK;
    for (size_t i = 0; i < call->count; i++)
        items[i].kind = ANSWER_BULK;
    if (state == 'd')
        return;
    buf_append_format(&reply->text, "group_name:g\r\nrole:%s\r\nmaster_replid:r\r\n", call->to.port == MASTER_PORT ? "master" : "slave");
    buf_append_str(&reply->text, "group_node0:address=127.0.0.1:1,id=" MASTER_ID ",role=master,reachable=1\r\n");
    buf_append_str(&reply->text, "group_node1:address=127.0.0.1:2,id=" REPLICA_ID ",role=replica,reachable=1\r\n");
    buf_append_format(&reply->text, "health_ok:%d\r\nloading:%d\r\nloading_loaded_bytes:%zu\r\n", state != 's',
                      state == 'l' || state == 'f', state == 'l' ? second : 0);
    buf_append_format(&reply->text, "master_link_status:%s\r\nmaster_sync_in_progress:%d\r\n", state == 'c' ? "down" : "up", state == 'c');
}

static void answer_calls(void *context, struct net_call *calls, size_t count)
{
    for (size_t i = 0; i < count; i++)
        answer_call(context, &calls[i]);
}

static msec_t now_ms(void *context)
{
    return ((const struct world *)context)->now_ms;
}

static enum err pass_time(void *context, msec_t duration_ms)
{
    ((struct world *)context)->now_ms += duration_ms;
    return OK;
}

/* A restart of no node only waits until all are well. */
static enum err aim(void *context, const struct census *c, struct plan_goal *goal)
{
    (void)context;
    (void)c;
    (void)goal;
    return OK;
}

START_TEST(pursuit__gives_up_only_without_progress)
{
    const struct net_endpoint seed = {"127.0.0.1", MASTER_PORT};
    struct world world = {.story = scenes[_i].story};
    const struct admin a = {.call = answer_calls, .now_ms = now_ms, .wait = pass_time, .context = &world, .patience_ms = PATIENCE_MS};
    const enum err e = pursue(&a, &(struct pursuit){.census = {.seeds = &seed, .seed_count = 1}, .job = PLAN_JOB_RESTART, .aim = aim});

    ck_assert_msg(e == scenes[_i].result, "%s: %s", world.story, err_text());
    ck_assert_int_eq(world.now_ms / 1000 >= (msec_t)strlen(world.story), e == OK);
}
END_TEST

/* A cluster of two shards, whose new replica hears of the other master only after GOSSIP_MS. */
static void answer_in_cluster(void *context, struct net_call *call, size_t count)
{
    struct world *w = context;
    struct answer *reply = xcalloc(1, sizeof *reply);

    ck_assert_uint_eq(count * call->count, 1);
    call->replies = (struct answer){.kind = ANSWER_ARRAY, .items = reply, .count = 1};
    reply->kind = ANSWER_BULK;
    w->has_failed_over |= slice_contains(buf_slice(&call->requests), "FAILOVER");
    buf_append_format(&reply->text, "%s 127.0.0.1:1@11 master - 0 0 1 connected 0-99\n", w->has_failed_over ? REPLICA_ID : MASTER_ID);
    if (call->to.port != REPLICA_PORT || w->now_ms >= GOSSIP_MS)
        buf_append_str(&reply->text, OTHER_ID " 127.0.0.1:3@13 master - 0 0 2 connected 100-16383\n");
}

START_TEST(failover__waits_until_the_replica_knows_all_masters)
{
    struct census_node nodes[] = {
        {{"127.0.0.1", MASTER_PORT}, {.id = MASTER_ID, .slot_count = 100}, .is_member = true, .answered = true},
        {{"127.0.0.1", REPLICA_PORT}, {.id = REPLICA_ID}, .is_member = true, .answered = true},
        {{"127.0.0.1", OTHER_PORT}, {.id = OTHER_ID, .slot_count = SLOTS - 100}, .is_member = true, .answered = true},
    };
    const struct census census = {.kind = CENSUS_CLUSTER, .nodes = nodes, .count = 3};
    struct world world = {0};
    const struct admin a = {.call = answer_in_cluster, .now_ms = now_ms, .wait = pass_time, .context = &world};
    const enum err e = perform_step(&a, &census, &(struct plan_step){.kind = PLAN_FAILOVER, .node = 1, .other = 0});

    ck_assert_msg(e == OK && world.has_failed_over, "%s", err_text());
    ck_assert_int_ge(world.now_ms, GOSSIP_MS);
}
END_TEST

START_TEST(census__takes_no_lone_master_with_slots_for_reset)
{
    struct census_node nodes[] = {{.is_member = true}, {.row.slot_count = 100, .is_member = true}};

    buf_append_format(&nodes[1].info, "cluster_known_nodes:1\r\ncluster_slots_assigned:%d\r\n", _i * 100);
    ck_assert_int_eq(census_node_has_left(&(struct census){.nodes = nodes, .count = 2}, &nodes[1]), _i == 0);
    buf_free(&nodes[1].info);
}
END_TEST

int main(void)
{
    TCase *t = tcase_create("pursue");

    tcase_add_loop_test(t, pursuit__gives_up_only_without_progress, 0, sizeof scenes / sizeof *scenes);
    tcase_add_test(t, failover__waits_until_the_replica_knows_all_masters);
    tcase_add_loop_test(t, census__takes_no_lone_master_with_slots_for_reset, 0, 2);
    return suite_run("pursue", t);
}
