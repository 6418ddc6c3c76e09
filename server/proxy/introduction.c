/*
 * introduction.c - only the reply to PROXY CLIENT can accept a client. AUTH may fail before it, as when the master needs no password.
 */
#include "server/proxy/introduction.h"

#include "base/net/net_line.h"
#include "server/net/listener.h"

static bool begins_with(struct slice line, const char *prefix)
{
    return line.size >= strlen(prefix) && memcmp(line.data, prefix, strlen(prefix)) == 0;
}

enum introduction introduction_judge(const struct buf *replies, bool logs_in, struct slice *error)
{
    struct slice line = {0}, first_error = {0};
    size_t at = 0;

    *error = SLICE_LITERAL("unexpected reply");
    for (int left = logs_in ? 2 : 1; left > 0; left--) {
        if (!net_line_take(replies, &at, &line))
            return replies->size < INTRODUCTION_BYTES_MAX ? INTRODUCTION_INCOMPLETE : INTRODUCTION_NODE_REFUSED;
        if (slice_equal(line, SLICE_LITERAL("+OK")))
            continue;
        if (!begins_with(line, "-"))
            return INTRODUCTION_NODE_REFUSED;
        *error = slice_of(line.data + 1, line.size - 1);
        if (begins_with(*error, LISTENER_FULL) || begins_with(*error, "DENIED "))
            return INTRODUCTION_CLIENT_REFUSED;
        if (begins_with(*error, "TRYAGAIN "))
            return INTRODUCTION_NOT_MASTER;
        if (left == 1 && begins_with(*error, "ERR syntax error"))
            return INTRODUCTION_OLDER_MASTER;
        if (first_error.data == NULL)
            first_error = *error;
        *error = first_error;
    }
    return begins_with(line, "+") && at == replies->size ? INTRODUCTION_ACCEPTED : INTRODUCTION_NODE_REFUSED;
}
