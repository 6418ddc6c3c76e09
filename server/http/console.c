/*
 * console.c - the console: its files, and the commands that it sends.
 *
 * Who signs in (HTTP's Basic scheme, a user of the ACL) may send what that user may; the node that runs a command checks it. Who does not
 * may send what the page needs to show the cluster: no keys are in it, and it changes nothing.
 *
 * No other site's page can send commands through a visitor's browser: the body's type makes the browser ask first, and nobody says yes.
 * A page whose own name points at this node is stopped by the check of the Host header (host.h).
 */
#include <stdlib.h>
#include <string.h>

#include "base/embedded.h"
#include "base/num.h"
#include "server/http/answer.h"
#include "server/http/relay.h"
#include "server/run/resp.h"

enum { COMMANDS_MAX = 4096, BULK_BYTES_MAX = 1 << 20, STEP_MS = 8000 };

extern const struct embedded console_files[];

/* ---- The page ---- */

static enum http_type type_of(const char *name)
{
    const char *end = strrchr(name, '.');

    return strcmp(end, ".js") == 0 ? HTTP_SCRIPT : strcmp(end, ".css") == 0 ? HTTP_STYLE : HTTP_PAGE;
}

void http_console(const struct http_request *r, struct http_answer *a)
{
    bool whole = r->below.size == 0 || slice_equal(r->below, SLICE_LITERAL("/"));
    struct slice name = whole ? SLICE_LITERAL("index.html") : slice_of(r->below.data + 1, r->below.size - 1);

    for (const struct embedded *f = console_files; f->name != NULL; f++)
        if ((whole || r->below.data[0] == '/') && slice_equal(name, slice_str(f->name))) {
            a->type = type_of(f->name);
            buf_append(&a->body, f->data, f->size);
            return;
        }
    http_refuse(a, 404, "The console has no such file.");
}

/* ---- Commands ---- */

/* What everybody may send who may see the metrics. */
static bool shows_the_cluster(const struct slice *words, size_t count)
{
    static const char *const of_cluster[] = {"SHARDS", "SLOTS", "INFO", "KEYSLOT", "SLOT-STATS", "GETSLOTMIGRATIONS"};

    if (count > 0 && slice_is(words[0], "INFO"))
        return true;
    for (size_t i = 0; count > 1 && slice_is(words[0], "CLUSTER") && i < sizeof of_cluster / sizeof of_cluster[0]; i++)
        if (slice_is(words[1], of_cluster[i]))
            return true;
    return false;
}

/* Reads the body as requests. NULL, or what is wrong with it. */
static const char *read_commands(struct buf *body, bool signed_in, size_t *count)
{
    struct resp_parser parser;
    struct resp_words words = {0};
    struct resp_request request;
    const char *error = NULL;

    resp_init(&parser, BULK_BYTES_MAX);
    parser.authenticated = true;
    *count = 0;
    for (size_t at = 0; at < body->size && error == NULL; at += request.used) {
        enum resp_status status = resp_parse(&parser, body->data + at, body->size - at, &words, &request, &error);

        if (status == RESP_MORE)
            error = "The last command is cut short.";
        else if (status == RESP_REQUEST && request.raw.size == 0)
            error = "Commands are arrays of strings in RESP.";
        else if (status == RESP_REQUEST && !signed_in && !shows_the_cluster(words.words + request.first, request.argc))
            error = "This command needs a user: sign in.";
        else if (status == RESP_REQUEST && ++*count > COMMANDS_MAX)
            error = "These are too many commands for one request.";
        words.count = 0;
        if (status != RESP_REQUEST)
            break;
    }
    resp_fini(&parser);
    resp_words_free(&words);
    return *count == 0 && error == NULL ? "There is no command." : error;
}

static unsigned status_of(enum err e)
{
    switch (e) {
    case ERR_NOT_FOUND:
        return 404;
    case ERR_INVALID:
        return 403;
    case ERR_TOO_BIG:
        return 413;
    case ERR_AGAIN:
        return 504;
    default:
        return 502;
    }
}

/* A request may lower a limit with ?name=NUMBER. False if the number is not between 1 and the limit. */
static bool lower_limit(const struct http_request *r, const char *name, uint64_t *limit)
{
    struct slice text;
    uint64_t wanted;

    if (!http_argument(r, name, &text))
        return true;
    if (!num_parse_u64(text, &wanted) || wanted == 0 || wanted > *limit)
        return false;
    *limit = wanted;
    return true;
}

void http_commands(const struct http_request *r, struct http_answer *a)
{
    struct relay relay = {.node = r->node, .workers = r->workers, .signed_in = r->user != NULL};
    uint64_t timeout_ms = STEP_MS, bytes_max = RELAY_BYTES_MAX;
    const char *wrong;
    enum err e;

    if (!lower_limit(r, "timeout_ms", &timeout_ms) || !lower_limit(r, "max_bytes", &bytes_max)) {
        http_refuse(a, 400, "timeout_ms must be between 1 and 8000, and max_bytes between 1 and 67108864.");
        return;
    }
    relay.timeout_ms = (msec_t)timeout_ms;
    relay.reply_bytes_max = (size_t)bytes_max;
    if (relay.signed_in) {
        relay.user = slice_str(r->user);
        relay.password = slice_str(r->password);
    }
    (void)http_argument(r, "node", &relay.to);
    wrong = read_commands(r->body, relay.signed_in, &relay.count);
    if (wrong != NULL) {
        http_refuse(a, 400, wrong);
        return;
    }
    relay.commands = buf_slice(r->body);
    a->type = HTTP_RESP;
    if ((e = relay_run(&relay, &a->body)) != OK)
        http_refuse(a, status_of(e), err_text()[0] != '\0' ? err_text() : "The node does not answer.");
}
