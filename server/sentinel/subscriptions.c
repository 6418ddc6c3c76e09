/*
 * subscriptions.c - keeps a session's few subscriptions in one buffer. Each is a byte for its kind, a byte for its length, and its name.
 */
#include "server/sentinel/subscriptions.h"

#include "base/glob.h"
#include "server/run/call.h"
#include "server/run/reply.h"
#include "server/sentinel/session.h"

enum { HEADER_BYTES = 2 };
static_assert(SENTINEL_NAME_BYTES_MAX <= UINT8_MAX, "the length of a name is kept in one byte");

static const struct {
    const char *subscribe, *unsubscribe, *message;
} words[] = {
    [SENTINEL_CHANNEL] = {"subscribe", "unsubscribe", "message"},
    [SENTINEL_PATTERN] = {"psubscribe", "punsubscribe", "pmessage"},
};

/* Finds the next subscription of this kind from *offset on, and moves the offset past it. */
static bool next(const struct sentinel_session *s, enum sentinel_subscription kind, size_t *offset, struct slice *name)
{
    while (*offset < s->subscriptions.size) {
        const uint8_t *entry = s->subscriptions.data + *offset;

        *offset += HEADER_BYTES + entry[1];
        if (entry[0] == kind) {
            *name = slice_of(entry + HEADER_BYTES, entry[1]);
            return true;
        }
    }
    return false;
}

/* Returns the offset at which the subscription ends, or 0 if there is none. */
static size_t find(const struct sentinel_session *s, enum sentinel_subscription kind, struct slice wanted)
{
    struct slice name;

    for (size_t offset = 0; next(s, kind, &offset, &name);)
        if (slice_equal(name, wanted))
            return offset;
    return 0;
}

static enum err confirm(struct call *c, const char *word, const struct slice *name, size_t count)
{
    (void)reply_push(c, 3);
    (void)reply_bulk_str(c, word);
    (void)(name != NULL ? reply_bulk(c, *name) : reply_null(c));
    return reply_int(c, (int64_t)count);
}

enum err sentinel_subscribe(struct call *c, struct sentinel_session *s, enum sentinel_subscription kind)
{
    size_t count = s->subscription_count;

    for (size_t i = 1; i < c->argc; i++) {
        if (c->argv[i].size > SENTINEL_NAME_BYTES_MAX)
            return reply_error(c, "ERR A channel or pattern on the Sentinel port has at most %d bytes", SENTINEL_NAME_BYTES_MAX);
        count += find(s, kind, c->argv[i]) == 0;
    }
    if (count > SENTINEL_SUBSCRIPTIONS_MAX)
        return reply_error(c, "ERR A connection to the Sentinel port has at most %d subscriptions", SENTINEL_SUBSCRIPTIONS_MAX);
    for (size_t i = 1; i < c->argc; i++) {
        if (find(s, kind, c->argv[i]) == 0) {
            buf_append_byte(&s->subscriptions, (uint8_t)kind);
            buf_append_byte(&s->subscriptions, (uint8_t)c->argv[i].size);
            buf_append_slice(&s->subscriptions, c->argv[i]);
            s->subscription_count++;
        }
        (void)confirm(c, words[kind].subscribe, &c->argv[i], s->subscription_count);
    }
    return OK;
}

/* The name may point into the session's buffer, so the reply is written before the entry is removed. */
static void unsubscribe_one(struct call *c, struct sentinel_session *s, enum sentinel_subscription kind, struct slice name)
{
    size_t end = find(s, kind, name), bytes = HEADER_BYTES + name.size;

    s->subscription_count -= end != 0;
    (void)confirm(c, words[kind].unsubscribe, &name, s->subscription_count);
    if (end == 0)
        return;
    memmove(s->subscriptions.data + end - bytes, s->subscriptions.data + end, s->subscriptions.size - end);
    s->subscriptions.size -= bytes;
}

enum err sentinel_unsubscribe(struct call *c, struct sentinel_session *s, enum sentinel_subscription kind)
{
    size_t before = s->subscription_count;
    struct slice name;

    for (size_t i = 1; i < c->argc; i++)
        unsubscribe_one(c, s, kind, c->argv[i]);
    if (c->argc > 1)
        return OK;
    for (size_t offset = 0; next(s, kind, &offset, &name); offset = 0)
        unsubscribe_one(c, s, kind, name);
    return s->subscription_count == before ? confirm(c, words[kind].unsubscribe, NULL, before) : OK;
}

static void push(struct sentinel_session *s, const struct slice *pattern, const char *channel, struct slice message)
{
    struct reply reply = {.out = &s->output, .protocol = s->protocol};
    struct call c = {.reply = &reply};

    if (s->output.size >= SENTINEL_OUTPUT_BYTES_MAX)
        s->state = SENTINEL_BROKEN;
    if (s->state != SENTINEL_OPEN)
        return;
    (void)reply_push(&c, pattern != NULL ? 4 : 3);
    (void)reply_bulk_str(&c, words[pattern != NULL ? SENTINEL_PATTERN : SENTINEL_CHANNEL].message);
    if (pattern != NULL)
        (void)reply_bulk(&c, *pattern);
    (void)reply_bulk_str(&c, channel);
    (void)reply_bulk(&c, message);
}

void sentinel_deliver(struct sentinel_session *s, const char *channel, struct slice message)
{
    struct slice pattern;

    if (find(s, SENTINEL_CHANNEL, slice_str(channel)) != 0)
        push(s, NULL, channel, message);
    for (size_t offset = 0; next(s, SENTINEL_PATTERN, &offset, &pattern);)
        if (glob_match(pattern, slice_str(channel), false))
            push(s, &pattern, channel, message);
}
