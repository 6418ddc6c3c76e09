/*
 * test_net_client.c - the blocking client against sockets of the same thread. Its may_wait callback plays the peer.
 */
#include "base/net/net_client.h"
#include "base/net/net_line.h"
#include "tests/unit/suite.h"

#include <arpa/inet.h>
#include <errno.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

enum { READ_BYTES = 64 << 10, LARGE_BYTES = 1 << 20, SLOW_BYTES = 10, SLOW_TIMEOUT_MS = 200 };

static struct net_client client;
static struct buf in;
static int listener, peer, published;
static char port[8];

static void set_up(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;

    signal(SIGPIPE, SIG_IGN);
    client = (struct net_client){.fd = -1};
    peer = published = -1;
    listener = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert(bind(listener, (struct sockaddr *)&address, size) == 0 && getsockname(listener, (struct sockaddr *)&address, &size) == 0);
    snprintf(port, sizeof port, "%d", ntohs(address.sin_port));
}

static void tear_down(void)
{
    net_client_close(&client);
    buf_free(&in);
    close(listener);
    close(peer);
}

static enum err dial(const char *source)
{
    return net_client_connect(&client, &(struct net_address){.host = "127.0.0.1", .port = port, .source = source}, NET_FOREVER);
}

/* Returns the address that the peer sees. */
static const char *connect_from(const char *source)
{
    struct sockaddr_in address = {0};

    ck_assert_int_eq(listen(listener, 1), 0);
    ck_assert_int_eq(dial(source), OK);
    peer = accept(listener, (struct sockaddr *)&address, &(socklen_t){sizeof address});
    return inet_ntoa(address.sin_addr);
}

/* The bytes in a socket pair count as queued until the peer reads them. */
static void connect_pair(void)
{
    int pair[2];

    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    client.fd = pair[0];
    peer = pair[1];
}

static void expect(enum err e, enum err wanted, enum net_failure failure)
{
    ck_assert_int_eq(e, wanted);
    ck_assert_int_eq(client.failure, failure);
}

static enum err receive_all(void *into)
{
    struct buf *b = into;

    for (ssize_t n; (n = read(peer, buf_reserve(b, READ_BYTES), READ_BYTES)) > 0;)
        b->size += (size_t)n;
    return OK;
}

static enum err receive_one_byte_or_answer(void *unused)
{
    char byte;

    (void)unused;
    ck_assert(read(peer, &byte, 1) == 1 || write(peer, "+", 1) == 1);
    return OK;
}

static enum err cancel_at_zero(void *countdown)
{
    return --*(int *)countdown > 0 ? OK : ERR_CLOSED;
}

static enum err accept_one(void *fd)
{
    close(accept(*(int *)fd, NULL, NULL));
    return OK;
}

static void publish(void *unused, int fd)
{
    (void)unused;
    published = fd;
}

START_TEST(client__connects_from_the_source_address)
{
    ck_assert_str_eq(connect_from("127.0.0.7"), "127.0.0.7");
}
END_TEST

START_TEST(client__ignores_a_source_address_of_the_other_family)
{
    ck_assert_str_eq(connect_from("::1"), "127.0.0.1");
}
END_TEST

START_TEST(client__names_the_step_at_which_connecting_has_failed)
{
    expect(dial("no address"), ERR_IO, NET_SOURCE);
    expect(dial(NULL), ERR_IO, NET_SYSTEM);
    ck_assert_str_eq(err_text(), strerror(ECONNREFUSED));
    strcpy(port, "no port");
    expect(dial(NULL), ERR_AGAIN, NET_UNRESOLVED);
}
END_TEST

START_TEST(client__waits_for_room_in_the_backlog_of_a_unix_socket)
{
    char folder[] = "/tmp/cairn-net-XXXXXX";
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const struct net_address to = {.path = address.sun_path};

    ck_assert(mkdtemp(folder) != NULL);
    snprintf(address.sun_path, sizeof address.sun_path, "%s/socket", folder);
    peer = socket(AF_UNIX, SOCK_STREAM, 0);
    ck_assert(bind(peer, (struct sockaddr *)&address, sizeof address) == 0 && listen(peer, 0) == 0);
    ck_assert_int_eq(net_client_connect(&client, &to, 0), OK);
    expect(net_client_connect(&client, &to, 0), ERR_AGAIN, NET_TIMEOUT);
    client.may_wait = accept_one;
    client.context = &peer;
    ck_assert_int_eq(net_client_connect(&client, &to, NET_FOREVER), OK);
    ck_assert(unlink(to.path) == 0 && rmdir(folder) == 0);
}
END_TEST

START_TEST(client__writes_more_than_the_kernel_takes_at_once)
{
    static uint8_t bytes[LARGE_BYTES];

    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(i % 251);
    connect_pair();
    client.may_wait = receive_all;
    client.context = &in;
    ck_assert_int_eq(net_client_write(&client, slice_of(bytes, sizeof bytes), NET_FOREVER), OK);
    ck_assert(receive_all(&in) == OK && slice_equal(buf_slice(&in), slice_of(bytes, sizeof bytes)));
}
END_TEST

START_TEST(client__times_out_if_the_queue_stands_still_and_can_read_later)
{
    connect_pair();
    ck_assert_int_eq(net_client_write(&client, SLICE_LITERAL("x"), 0), OK);
    expect(net_client_read(&client, &in, READ_BYTES, 10), ERR_AGAIN, NET_TIMEOUT);
    ck_assert_int_eq(write(peer, "late", 4), 4);
    ck_assert(net_client_read(&client, &in, READ_BYTES, 0) == OK && slice_is(buf_slice(&in), "late"));
}
END_TEST

START_TEST(client__does_not_time_out_while_the_queue_drains)
{
    connect_pair();
    for (int i = 0; i < SLOW_BYTES; i++)
        ck_assert_int_eq(net_client_write(&client, SLICE_LITERAL("x"), 0), OK);
    client.may_wait = receive_one_byte_or_answer;
    ck_assert_int_eq(net_client_read(&client, &in, READ_BYTES, SLOW_TIMEOUT_MS), OK);
    ck_assert_int_gt(client.delivered_ms, 0);
}
END_TEST

START_TEST(client__ends_a_wait_when_its_owner_cancels)
{
    static int countdown = 2;

    connect_pair();
    client.may_wait = cancel_at_zero;
    client.context = &countdown;
    expect(net_client_read(&client, &in, READ_BYTES, NET_FOREVER), ERR_CLOSED, NET_CANCELLED);
}
END_TEST

START_TEST(client__offers_its_socket_for_a_shutdown_until_it_closes)
{
    client.on_socket = publish;
    (void)connect_from(NULL);
    ck_assert_int_eq(shutdown(published, SHUT_RDWR), 0);
    expect(net_client_read(&client, &in, READ_BYTES, NET_FOREVER), ERR_IO, NET_CLOSED);
    net_client_close(&client);
    ck_assert_int_eq(published, -1);
}
END_TEST

START_TEST(client__can_end_with_a_reset)
{
    char byte;

    (void)connect_from(NULL);
    net_client_reset(&client);
    ck_assert(read(peer, &byte, 1) < 0 && errno == ECONNRESET);
}
END_TEST

START_TEST(client__fails_the_handshake_with_a_server_without_tls)
{
    struct ssl_ctx_st *context = NULL;

    connect_pair();
    ck_assert_int_eq(write(peer, "-ERR unknown\r\n", 14), 14);
    ck_assert_int_eq(tls_client_context_new(&(struct tls_client_options){.ca_dir = "."}, &context), OK);
    expect(net_client_start_tls(&client, context, NULL, NET_FOREVER), ERR_PROTOCOL, NET_TLS);
    tls_client_context_free(context);
    ck_assert(tls_failure() != NULL && tls_rejection(client.tls) == NULL);
}
END_TEST

START_TEST(line__is_taken_only_when_it_is_complete)
{
    struct slice line;
    size_t at = 0;

    ck_assert(!net_line_take(&in, &at, &line));
    buf_append_str(&in, "\n+ok\r");
    ck_assert(net_line_take(&in, &at, &line) && line.size == 0);
    ck_assert(!net_line_take(&in, &at, &line) && at == 1);
    buf_append_str(&in, "\n");
    ck_assert(net_line_take(&in, &at, &line) && slice_is(line, "+ok") && at == in.size);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("net_client");

    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_test(tests, client__connects_from_the_source_address);
    tcase_add_test(tests, client__ignores_a_source_address_of_the_other_family);
    tcase_add_test(tests, client__names_the_step_at_which_connecting_has_failed);
    tcase_add_test(tests, client__waits_for_room_in_the_backlog_of_a_unix_socket);
    tcase_add_test(tests, client__writes_more_than_the_kernel_takes_at_once);
    tcase_add_test(tests, client__times_out_if_the_queue_stands_still_and_can_read_later);
    tcase_add_test(tests, client__does_not_time_out_while_the_queue_drains);
    tcase_add_test(tests, client__ends_a_wait_when_its_owner_cancels);
    tcase_add_test(tests, client__offers_its_socket_for_a_shutdown_until_it_closes);
    tcase_add_test(tests, client__can_end_with_a_reset);
    tcase_add_test(tests, client__fails_the_handshake_with_a_server_without_tls);
    tcase_add_test(tests, line__is_taken_only_when_it_is_complete);
    return suite_run("net_client", tests);
}
