/*
 * test_sentinel.c - the replies, events and limits of the Sentinel port, without sockets. The system tests compare shapes with Redis.
 */
#include "server/sentinel/session.h"
#include "server/sentinel/subscriptions.h"
#include "server/sentinel/view.h"
#include "tests/unit/server/sentinel_group.h"
#include "tests/unit/suite.h"

static struct group_view group;
static struct sentinel_view view;
static struct sentinel_facts facts;
static struct sentinel_session session;
static struct buf text;

static void set_up(void)
{
    group = sentinel_group();
    view = (struct sentinel_view){0};
    facts = (struct sentinel_facts){.view = &view, .redis_version = "7.4.0"};
    sentinel_view_update(&view, &group);
    sentinel_session_init(&session, &facts, false);
}

static void tear_down(void)
{
    sentinel_session_fini(&session);
    buf_free(&text);
}

/* Takes the session's output, with a space for each line break. */
static const char *output(void)
{
    buf_clear(&text);
    for (size_t i = 0; i + 2 < session.output.size; i++)
        if (session.output.data[i] != '\n')
            buf_append_byte(&text, session.output.data[i] == '\r' ? ' ' : session.output.data[i]);
    buf_append_byte(&text, '\0');
    buf_clear(&session.output);
    return (const char *)text.data;
}

static const char *ask(const char *request)
{
    buf_append_format(&session.input, "%s\r\n", request);
    ck_assert(!sentinel_session_run(&session, &facts));
    return output();
}

static void expect_part(const char *request, const char *part)
{
    const char *reply = ask(request);

    ck_assert_msg(strstr(reply, part) != NULL, "%s: \"%s\" is not in \"%s\"", request, part, reply);
}

static void collect(void *context, const char *channel, struct slice message)
{
    buf_append_format(context, "%s %.*s;", channel, (int)message.size, (const char *)message.data);
}

/* Publishes the group as it is now, and returns the events. */
static const char *update(void)
{
    struct sentinel_view before = view;

    buf_clear(&text);
    sentinel_view_update(&view, &group);
    sentinel_view_events(&before, &view, session.tls, &text, collect);
    buf_append_byte(&text, '\0');
    return (const char *)text.data;
}

static void set_alive(unsigned node, bool alive)
{
    group.nodes[node].reachable = group.nodes[node].connected = group.nodes[node].serves = alive;
}

/* ---- The view ---- */

START_TEST(events__announce_a_failure_the_switch_and_the_return)
{
    ck_assert_str_eq(update(), "");
    set_alive(0, false);
    ck_assert_str_eq(update(), "+sdown master g a 10;+sdown sentinel A a 20 @ g a 10;");
    expect_part("SENTINEL MASTERS", " s_down,master,disconnected ");
    expect_part("INFO sentinel", "status=sdown");
    group.master = 1;
    ck_assert_str_eq(update(),
                     "+switch-master g a 10 b 10;+slave slave a:10 a 10 @ g b 10;+sdown slave a:10 a 10 @ g b 10;"
                     "+slave slave c:10 c 10 @ g b 10;");
    set_alive(0, true);
    ck_assert_str_eq(update(), "-sdown slave a:10 a 10 @ g b 10;-sdown sentinel A a 20 @ g b 10;");
}
END_TEST

START_TEST(view__names_a_new_master_only_when_it_serves)
{
    group.master = 1;
    group.term = 8;
    group.nodes[1].serves = false;
    ck_assert_ptr_null(strstr(update(), "+switch-master"));
    ck_assert_str_eq(ask("SENTINEL GET-MASTER-ADDR-BY-NAME g"), "*2 $1 a $2 10");
    expect_part("SENTINEL MASTER g", " s_down,master ");
    expect_part("SENTINEL MASTER g", "config-epoch $1 7");
    group.nodes[1].serves = true;
    ck_assert_ptr_nonnull(strstr(update(), "+switch-master g a 10 b 10;"));
    ck_assert_str_eq(ask("SENTINEL GET-MASTER-ADDR-BY-NAME g"), "*2 $1 b $2 10");
    expect_part("SENTINEL MASTER g", "config-epoch $1 8");
}
END_TEST

START_TEST(events__have_no_switch_when_the_same_master_returns_in_a_new_term)
{
    group.master = GROUP_VIEW_NOBODY;
    ck_assert_str_eq(update(), "+sdown master g a 10;");
    group.master = 0;
    group.term++;
    ck_assert_str_eq(update(), "-sdown master g a 10;");
}
END_TEST

START_TEST(events__announce_added_and_removed_nodes)
{
    group.node_count = 4;
    strcpy(group.nodes[3].host, "::1");
    ck_assert_str_eq(update(), "+slave slave [::1]:10 ::1 10 @ g a 10;+sentinel sentinel D ::1 20 @ g a 10;");
    group.node_count = 3;
    ck_assert_str_eq(update(), "+sdown slave [::1]:10 ::1 10 @ g a 10;+sdown sentinel D ::1 20 @ g a 10;");
}
END_TEST

START_TEST(view__lists_a_witness_as_a_sentinel_but_not_as_a_replica)
{
    group.node_count = 4;
    group.nodes[3].witness = true;
    ck_assert_str_eq(update(), "+sentinel sentinel D d 20 @ g a 10;");
    expect_part("SENTINEL MASTER g", "num-slaves $1 2 $19 num-other-sentinels $1 3");
}
END_TEST

START_TEST(view__names_tls_ports_over_tls_and_where_there_is_no_other)
{
    session.tls = true;
    group.master = 1;
    ck_assert_ptr_nonnull(strstr(update(), "+switch-master g a 11 b 11;"));
    expect_part("SENTINEL SENTINELS g", "port $2 21");
    session.tls = false;
    group.nodes[1].port = 0;
    (void)update();
    ck_assert_str_eq(ask("SENTINEL GET-MASTER-ADDR-BY-NAME g"), "*2 $1 b $2 11");
}
END_TEST

/* ---- Sessions ---- */

START_TEST(login__accepts_anything_without_a_password)
{
    ck_assert_str_eq(ask("AUTH anything"), "+OK");
    expect_part("HELLO 3 AUTH somebody anything", "%6 ");
}
END_TEST

START_TEST(login__needs_the_exact_password)
{
    static const char *const guarded[] = {"PING", "INFO", "ROLE", "HELLO 3", "PSUBSCRIBE *", "SENTINEL MASTERS", "SENTINEL MASTER x"};

    facts.password = SLICE_LITERAL("a\0b");
    sentinel_session_init(&session, &facts, false);
    expect_part("AUTH a", "-WRONGPASS");
    expect_part("HELLO 3 AUTH default \"\"", "-WRONGPASS");
    for (size_t i = 0; i < sizeof guarded / sizeof guarded[0]; i++)
        expect_part(guarded[i], "-NOAUTH");
    ck_assert_int_eq(session.protocol, 2);
    ck_assert_str_eq(ask("AUTH somebody \"a\\x00b\""), "+OK");
    ck_assert_str_eq(ask("PING"), "+PONG");
}
END_TEST

START_TEST(subscriber__gets_an_event_once_for_each_match)
{
    (void)ask("SUBSCRIBE +sdown +sdown +slave");
    (void)ask("PSUBSCRIBE [-+]sdown sdown");
    sentinel_deliver(&session, "+sdown", SLICE_LITERAL("x"));
    ck_assert_str_eq(output(), "*3 $7 message $6 +sdown $1 x *4 $8 pmessage $9 [-+]sdown $6 +sdown $1 x");
    ck_assert_str_eq(ask("UNSUBSCRIBE"), "*3 $11 unsubscribe $6 +sdown :3 *3 $11 unsubscribe $6 +slave :2");
    sentinel_deliver(&session, "+slave", SLICE_LITERAL("x"));
    ck_assert_str_eq(output(), "");
}
END_TEST

START_TEST(subscriber__is_refused_beyond_the_limits)
{
    char request[512];

    snprintf(request, sizeof request, "SUBSCRIBE short %0*d", SENTINEL_NAME_BYTES_MAX + 1, 0);
    expect_part(request, "at most 255 bytes");
    for (int i = 0; i <= SENTINEL_SUBSCRIPTIONS_MAX; i++) {
        snprintf(request, sizeof request, "SUBSCRIBE %0*d", SENTINEL_NAME_BYTES_MAX, i);
        expect_part(request, i < SENTINEL_SUBSCRIPTIONS_MAX ? "*3 $9 subscribe" : "at most 64 subscriptions");
    }
}
END_TEST

START_TEST(subscriber__that_does_not_read_is_closed)
{
    (void)ask("PSUBSCRIBE *");
    for (int i = 0; i < 10000; i++)
        sentinel_deliver(&session, "+sdown", SLICE_LITERAL("master g a 10"));
    ck_assert_int_eq(session.state, SENTINEL_BROKEN);
    ck_assert_uint_lt(session.output.size, SENTINEL_OUTPUT_BYTES_MAX + 100);
}
END_TEST

START_TEST(pipeline__pauses_while_replies_are_unsent)
{
    size_t reply_bytes = 0, total_bytes = 0;

    buf_append_str(&session.input, "SENTINEL REPLICAS g\r\n");
    (void)sentinel_session_run(&session, &facts);
    reply_bytes = session.output.size;
    for (int i = 1; i < 500; i++)
        buf_append_str(&session.input, "SENTINEL REPLICAS g\r\n");
    for (bool is_paused = true; is_paused; buf_clear(&session.output)) {
        is_paused = sentinel_session_run(&session, &facts);
        ck_assert_uint_lt(session.output.size, SENTINEL_OUTPUT_PAUSE_BYTES + reply_bytes);
        total_bytes += session.output.size;
    }
    ck_assert_uint_eq(total_bytes, 500 * reply_bytes);
    ck_assert_uint_eq(sentinel_session_trim(&session), 0);
}
END_TEST

START_TEST(request__that_is_too_large_ends_the_session)
{
    static const struct {
        const char *start;
        int spaces;
    } requests[] = {{"*129\r\n", 0}, {"*1\r\n$16385\r\n", 0}, {"*1\r\n$16380\r\n", 16380}, {"PING", SENTINEL_REQUEST_BYTES_MAX}};

    buf_append_format(&session.input, "%s%*s", requests[_i].start, requests[_i].spaces, "");
    ck_assert(!sentinel_session_run(&session, &facts));
    ck_assert_ptr_nonnull(strstr(output(), "-ERR Protocol error"));
    ck_assert_int_eq(session.state, SENTINEL_CLOSING);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("sentinel");

    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_test(tests, events__announce_a_failure_the_switch_and_the_return);
    tcase_add_test(tests, view__names_a_new_master_only_when_it_serves);
    tcase_add_test(tests, events__have_no_switch_when_the_same_master_returns_in_a_new_term);
    tcase_add_test(tests, events__announce_added_and_removed_nodes);
    tcase_add_test(tests, view__lists_a_witness_as_a_sentinel_but_not_as_a_replica);
    tcase_add_test(tests, view__names_tls_ports_over_tls_and_where_there_is_no_other);
    tcase_add_test(tests, login__accepts_anything_without_a_password);
    tcase_add_test(tests, login__needs_the_exact_password);
    tcase_add_test(tests, subscriber__gets_an_event_once_for_each_match);
    tcase_add_test(tests, subscriber__is_refused_beyond_the_limits);
    tcase_add_test(tests, subscriber__that_does_not_read_is_closed);
    tcase_add_test(tests, pipeline__pauses_while_replies_are_unsent);
    tcase_add_loop_test(tests, request__that_is_too_large_ends_the_session, 0, 4);
    return suite_run("sentinel", tests);
}
