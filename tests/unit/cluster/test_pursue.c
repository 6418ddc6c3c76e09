/*
 * test_pursue.c - when a job gives up for lack of progress, with a made-up master and replica and a simulated clock.
 */
#include "base/alloc.h"
#include "cluster/admin/pursue.h"
#include "tests/unit/suite.h"

#define MASTER_ID "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define REPLICA_ID "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

enum { MASTER_PORT = 1, PATIENCE_MS = 2000 };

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

int main(void)
{
    TCase *t = tcase_create("pursue");

    tcase_add_loop_test(t, pursuit__gives_up_only_without_progress, 0, sizeof scenes / sizeof *scenes);
    return suite_run("pursue", t);
}
