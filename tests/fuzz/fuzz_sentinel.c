/*
 * fuzz_sentinel.c - bytes for the Sentinel port, followed by a failover.
 *
 * The first byte says how the rest is cut, and the second chooses the settings and the state of the group. The output must be complete RESP
 * and must not depend on the cuts. A client that has not logged in must get no event.
 */
#include "base/check.h"
#include "server/run/resp_scan.h"
#include "server/sentinel/session.h"
#include "server/sentinel/subscriptions.h"
#include "server/sentinel/view.h"
#include "tests/unit/server/sentinel_group.h"

enum { WITH_PASSWORD = 1, WITH_TLS = 2, MASTER_DOWN = 4, WITH_WITNESS = 8 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void deliver(void *session, const char *channel, struct slice message)
{
    sentinel_deliver(session, channel, message);
}

static struct buf converse(struct slice bytes, size_t step, unsigned choices)
{
    struct group_view group = sentinel_group();
    struct sentinel_view view = {0}, next;
    struct sentinel_facts facts = {.view = &view, .redis_version = "7.4.0", .password = slice_str(choices & WITH_PASSWORD ? "pw" : "")};
    struct sentinel_session session;
    struct buf sent = {0};

    group.nodes[2].witness = (choices & WITH_WITNESS) != 0;
    sentinel_view_update(&view, &group);
    group.nodes[0].serves = (choices & MASTER_DOWN) == 0;
    sentinel_view_update(&view, &group);
    sentinel_session_init(&session, &facts, (choices & WITH_TLS) != 0);
    for (size_t at = 0; at < bytes.size && session.state == SENTINEL_OPEN; at += step) {
        check(session.input.size < SENTINEL_REQUEST_BYTES_MAX);
        buf_append(&session.input, bytes.data + at, bytes.size - at < step ? bytes.size - at : step);
        for (bool is_paused = true; is_paused; buf_clear(&session.output)) {
            is_paused = sentinel_session_run(&session, &facts);
            check(session.output.size < SENTINEL_OUTPUT_BYTES_MAX && session.subscription_count <= SENTINEL_SUBSCRIPTIONS_MAX);
            buf_append_slice(&sent, buf_slice(&session.output));
        }
        (void)sentinel_session_trim(&session);
    }
    next = view;
    group.master = 1;
    sentinel_view_update(&next, &group);
    sentinel_view_events(&view, &next, session.tls, &session, deliver);
    check(session.authenticated || session.output.size == 0);
    buf_append_slice(&sent, buf_slice(&session.output));
    sentinel_session_fini(&session);
    return sent;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct resp_scan scan = {0};
    struct buf whole, cut;

    if (size < 2)
        return 0;
    whole = converse(slice_of(data + 2, size - 2), size, data[1]);
    cut = converse(slice_of(data + 2, size - 2), (size_t)data[0] + 1, data[1]);
    check(slice_equal(buf_slice(&whole), buf_slice(&cut)));
    check(whole.size == 0 || (resp_scan(&scan, buf_slice(&whole), UINT64_MAX) == OK && scan.at == whole.size && scan.open == 0));
    buf_free(&whole);
    buf_free(&cut);
    return 0;
}
