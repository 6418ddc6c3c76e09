/*
 * test_proxy.c - a pump between two small socket pairs, and the replies that let a client through.
 */
#include "base/rng.h"
#include "server/proxy/introduction.h"
#include "server/proxy/pump_batch.h"
#include "tests/unit/suite.h"

#include <check.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { STREAM_BYTES = 1 << 20, PIECE_BYTES = 30000, STEPS_MAX = 100000 };

static _Atomic uint64_t buffered;
static struct pump_space space = {.buffered = &buffered};
static struct pump pump;
static struct pump_batch *batch;
static enum pump_state state;
static int client, master, events;

static int attach(struct pump_end *end)
{
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, .data.ptr = end};
    int pair[2];

    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    ck_assert_int_eq(setsockopt(pair[0], SOL_SOCKET, SO_SNDBUF, &(int){8192}, sizeof(int)), 0);
    ck_assert_int_eq(epoll_ctl(events, EPOLL_CTL_ADD, pair[0], &event), 0);
    *end = (struct pump_end){.fd = pair[0]};
    return pair[1];
}

static void set_up(void)
{
    events = epoll_create1(0);
    client = attach(&pump.client);
    master = attach(&pump.master);
    state = PUMP_WAITS;
    batch = NULL;
}

static void tear_down(void)
{
    pump_end_close(&pump.client, &space);
    pump_end_close(&pump.master, &space);
    ck_assert_uint_eq(buffered, 0);
    pump_batch_free(batch);
    close(client);
    close(master);
    close(events);
}

/* The pump runs only when a forwarder would run it, so a missed edge stops the test. */
static void turn(void)
{
    struct epoll_event ready[2];
    int count = epoll_wait(events, ready, 2, 0);

    for (int i = 0; i < count; i++) {
        pump_end_notice(ready[i].data.ptr, ready[i].events);
        pump_batch_add(batch, &pump, ready[i].data.ptr);
    }
    pump_batch_run(batch);
    if (count > 0 || state == PUMP_BUSY)
        state = pump_run(&pump, &space);
}

struct stream {
    int from, to;
    size_t sent, received;
};

static void stream_step(struct stream *s, struct rng *rng, const uint8_t *bytes)
{
    uint8_t piece[PIECE_BYTES];
    size_t size = 1 + rng_below(rng, PIECE_BYTES);
    ssize_t done;

    if (rng_below(rng, 2) == 0) {
        done = send(s->from, bytes + s->sent, size < STREAM_BYTES - s->sent ? size : STREAM_BYTES - s->sent, 0);
        s->sent += done > 0 ? (size_t)done : 0;
    } else if ((done = recv(s->to, piece, size, 0)) > 0) {
        ck_assert_uint_le(s->received + (size_t)done, s->sent);
        ck_assert_int_eq(memcmp(piece, bytes + s->received, (size_t)done), 0);
        s->received += (size_t)done;
    }
}

/* In odd rounds other pumps have used up the budget. The last two rounds use a batch. */
START_TEST(pump__passes_each_byte_once_and_holds_one_read_at_most)
{
    static uint8_t bytes[STREAM_BYTES];
    struct stream up = {.from = client, .to = master}, down = {.from = master, .to = client};
    uint64_t of_others = _i % 2 == 0 ? 0 : PUMP_BUDGET_BYTES + 1, peak = 0;
    struct rng rng;

    batch = _i >= 2 ? pump_batch_new(&space) : NULL;
    rng_seed(&rng, suite_seed(1));
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)rng_below(&rng, 256);
    buffered += of_others;
    for (int step = 0; step < STEPS_MAX && (up.received < STREAM_BYTES || down.received < STREAM_BYTES); step++) {
        stream_step(&up, &rng, bytes);
        stream_step(&down, &rng, bytes);
        turn();
        peak = buffered - of_others > peak ? buffered - of_others : peak;
    }
    buffered -= of_others;
    ck_assert_uint_eq(up.received, STREAM_BYTES);
    ck_assert_uint_eq(down.received, STREAM_BYTES);
    ck_assert_uint_gt(peak, 0);
    ck_assert_uint_le(peak, of_others == 0 ? 2 * PUMP_READ_BYTES : 2 * PUMP_SHORT_READ_BYTES);
    ck_assert_uint_eq(buffered, 0);
}
END_TEST

START_TEST(pump__passes_a_half_close_on_and_ends_after_the_last_reply)
{
    static uint8_t bytes[100000];
    size_t received = 0;

    ck_assert_int_eq(send(client, "ask", 3, 0), 3);
    shutdown(client, SHUT_WR);
    turn();
    ck_assert_int_eq(recv(master, bytes, sizeof bytes, 0), 3);
    ck_assert_int_eq(recv(master, bytes, sizeof bytes, 0), 0);
    ck_assert_int_eq(send(master, bytes, sizeof bytes, 0), sizeof bytes);
    shutdown(master, SHUT_WR);
    for (int step = 0; step < STEPS_MAX && state != PUMP_ENDED; step++) {
        turn();
        for (ssize_t got; (got = recv(client, bytes, sizeof bytes, 0)) > 0;)
            received += (size_t)got;
    }
    ck_assert_int_eq(state, PUMP_ENDED);
    ck_assert_uint_eq(received, sizeof bytes);
}
END_TEST

START_TEST(pump__delivers_the_error_of_a_master_that_no_longer_reads)
{
    char reply[8];

    ck_assert_int_eq(send(master, "-ERR", 4, 0), 4);
    shutdown(master, SHUT_RDWR);
    ck_assert_int_eq(send(client, "more", 4, 0), 4);
    turn();
    ck_assert_int_eq(recv(client, reply, sizeof reply, 0), 4);
    ck_assert_int_eq(state, PUMP_ENDED);
}
END_TEST

START_TEST(introduction__is_accepted_only_by_the_reply_to_proxy_client)
{
    static const struct {
        const char *replies;
        bool logs_in;
        enum introduction wanted;
    } cases[] = {
        {"+OK\r\n", false, INTRODUCTION_ACCEPTED},
        {"+OK\r\n", true, INTRODUCTION_INCOMPLETE},
        {"+OK\r\n+OK\r", true, INTRODUCTION_INCOMPLETE},
        {"+OK\r\n+OK\r\n", true, INTRODUCTION_ACCEPTED},
        {"-ERR no password is set\r\n+OK\r\n", true, INTRODUCTION_ACCEPTED},
        {"+OK\r\n-NOPERM no\r\n", true, INTRODUCTION_NODE_REFUSED},
        {"+OK\r\n+QUEUED\r\n", true, INTRODUCTION_NODE_REFUSED},
        {"+OK\r\n+OK\r\n", false, INTRODUCTION_NODE_REFUSED},
        {"+OK\r\n-TRYAGAIN later\r\n", true, INTRODUCTION_NOT_MASTER},
        {"+OK\r\n-ERR syntax error\r\n", true, INTRODUCTION_OLDER_MASTER},
        {"-ERR max number of clients reached\r\n", true, INTRODUCTION_CLIENT_REFUSED},
        {"+OK\r\n-DENIED protected\r\n", true, INTRODUCTION_CLIENT_REFUSED},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct buf replies = {0};
        struct slice error;

        buf_append_str(&replies, cases[i].replies);
        ck_assert_msg(introduction_judge(&replies, cases[i].logs_in, &error) == cases[i].wanted, "case %zu", i);
        buf_free(&replies);
    }
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("proxy");

    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_loop_test(tests, pump__passes_each_byte_once_and_holds_one_read_at_most, 0, 4);
    tcase_add_test(tests, pump__passes_a_half_close_on_and_ends_after_the_last_reply);
    tcase_add_test(tests, pump__delivers_the_error_of_a_master_that_no_longer_reads);
    tcase_add_test(tests, introduction__is_accepted_only_by_the_reply_to_proxy_client);
    return suite_run("proxy", tests);
}
