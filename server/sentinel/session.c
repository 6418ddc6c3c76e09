/*
 * session.c - splits a connection's input into requests, and enforces the limits on them.
 *
 * The limits keep every buffer far below the size at which it could move to a file, so a session never touches the disk.
 */
#include "server/sentinel/session.h"

#include "server/run/call.h"
#include "server/run/reply.h"
#include "server/sentinel/commands.h"

void sentinel_session_init(struct sentinel_session *s, const struct sentinel_facts *facts, bool tls)
{
    *s = (struct sentinel_session){.id = facts->accepted, .tls = tls, .protocol = 2, .authenticated = facts->password.size == 0};
    resp_init(&s->parser, SENTINEL_REQUEST_BYTES_MAX);
    s->parser.authenticated = true; /* the limits here are already as low as the data port's are before a login */
}

void sentinel_session_fini(struct sentinel_session *s)
{
    resp_fini(&s->parser);
    buf_free(&s->input);
    buf_free(&s->output);
    buf_free(&s->name);
    buf_free(&s->subscriptions);
}

/* Answers the request at this offset of the input. Returns its size, or 0 if it is incomplete or invalid. */
static size_t run_request(struct sentinel_session *s, const struct sentinel_facts *facts, size_t offset, struct resp_words *words)
{
    size_t size = s->input.size - offset < SENTINEL_REQUEST_BYTES_MAX ? s->input.size - offset : SENTINEL_REQUEST_BYTES_MAX;
    struct reply reply = {.out = &s->output, .protocol = s->protocol};
    struct call call = {.reply = &reply};
    struct resp_request parsed = {0};
    const char *error = NULL;
    enum resp_status status = resp_parse(&s->parser, s->input.data + offset, size, words, &parsed, &error);

    if ((status == RESP_REQUEST ? parsed.argc : s->parser.words) > SENTINEL_REQUEST_WORDS_MAX)
        error = "ERR Protocol error: too many arguments for the Sentinel port";
    else if (status == RESP_MORE && size == SENTINEL_REQUEST_BYTES_MAX)
        error = "ERR Protocol error: the request is too long for the Sentinel port";
    if (error != NULL) {
        (void)reply_error(&call, "%s", error);
        s->state = SENTINEL_CLOSING;
        return 0;
    }
    if (status == RESP_MORE)
        return 0;
    if (parsed.argc > 0) {
        call.argc = parsed.argc;
        call.argv = words->words + parsed.first;
        (void)sentinel_execute(&call, s, facts);
    }
    words->count = 0;
    return parsed.used;
}

bool sentinel_session_run(struct sentinel_session *s, const struct sentinel_facts *facts)
{
    struct resp_words words = {0};
    size_t offset = 0;

    while (s->state == SENTINEL_OPEN && offset < s->input.size && s->output.size < SENTINEL_OUTPUT_PAUSE_BYTES) {
        size_t used = run_request(s, facts, offset, &words);

        if (used == 0)
            break;
        offset += used;
    }
    resp_words_free(&words);
    if (offset > 0)
        buf_consume(&s->input, offset);
    return s->state == SENTINEL_OPEN && s->input.size > 0 && s->output.size >= SENTINEL_OUTPUT_PAUSE_BYTES;
}

size_t sentinel_session_trim(struct sentinel_session *s)
{
    struct buf *buffers[] = {&s->input, &s->output, &s->name, &s->subscriptions};
    size_t bytes = s->parser.capacity * sizeof *s->parser.places;

    for (size_t i = 0; i < sizeof buffers / sizeof buffers[0]; i++) {
        if (buffers[i]->size == 0)
            buf_free(buffers[i]);
        bytes += buffers[i]->capacity;
    }
    return bytes;
}
