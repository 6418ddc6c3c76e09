/*
 * import_aof.c - the commands of an append-only file, one after the other, as a client that no gate stops would send them.
 *
 * Nothing expires by the clock meanwhile: what had expired for Redis was deleted there by a command. A command that is answered by an
 * error is not what Redis wrote: the import ends there.
 */
#include <stdio.h>
#include <sys/random.h>

#include "base/check.h"
#include "base/log.h"
#include "engine/set/set.h"
#include "persistence/wal.h"
#include "server/conf/config.h"
#include "server/import/import_priv.h"
#include "server/node/node_priv.h"
#include "server/replication/state/slot_keys.h"
#include "server/run/execute.h"
#include "server/run/registry.h"
#include "server/run/resp.h"
#include "server/run/resp_scan.h"

enum {
    READ_BYTES = 1 << 20,
    PROGRESS_COMMANDS = 16384,
    CLOCK_MS = 1, /* when no time has come yet */
};

struct player {
    struct import *import;
    struct node *node;
    struct executor x;
    struct session session;
    struct dialect dialect;
    struct resp_parser parser;
    struct resp_words words;
    struct buf text, out;
    uint64_t offset; /* of text.data[0] in the file */
    uint64_t multi_offset;
    bool torn;
    bool multi_split; /* a part of the open transaction has been applied */
};

static enum err bad(const struct player *p, size_t at, const char *what, struct slice detail)
{
    return err_set(ERR_CORRUPT, "offset %llu: %s%.*s", (unsigned long long)(p->offset + at), what,
                   (int)(detail.size < 300 ? detail.size : 300), (const char *)detail.data);
}

/*
 * Commands that this version does not have. Scripts and functions are code and no data: passed over. A transaction goes on without the
 * others.
 */
static bool is_unknown(struct player *p, size_t at, const struct slice *argv, size_t argc)
{
    char what[64];

    if (registry_find(p->node->registry, argv[0]) != NULL)
        return false;
    if (slice_is(argv[0], "SCRIPT") || slice_is(argv[0], "FUNCTION"))
        return true;
    snprintf(what, sizeof what, "command %.*s", (int)(argv[0].size < 40 ? argv[0].size : 40), (const char *)argv[0].data);
    import_unknown(p->import, p->session.db, argc > 1 ? argv[1] : (struct slice){0}, what, p->offset + at);
    return true;
}

/* ---- Replies ---- */

/* The size of the first line, or 0 if it is not whole. */
static size_t line_bytes(struct slice text)
{
    const uint8_t *end = memchr(text.data, '\n', text.size);

    return end == NULL ? 0 : (size_t)(end - text.data) + 1;
}

/* A command may need a key that was left out. But after a failed SELECT, the next commands would change another database. */
static enum err judge_error(struct player *p, size_t at, const struct slice *argv, size_t argc, struct slice error)
{
    char what[80];

    if (p->import->unknown.count > 0 && !slice_contains(error, "DB index") && !slice_contains(error, "in cluster mode")) {
        import_unknown(p->import, p->session.db, argc > 1 ? argv[1] : (struct slice){0}, "command without its key", p->offset + at);
        return OK;
    }
    snprintf(what, sizeof what, "the command %.*s was answered: ", (int)(argv[0].size < 40 ? argv[0].size : 40),
             (const char *)argv[0].data);
    return bad(p, at, what, slice_of(error.data, error.size - 2));
}

/* The errors of a transaction's commands are elements of the reply to EXEC. */
static enum err judge_reply(struct player *p, size_t at, const struct slice *argv, size_t argc)
{
    const struct slice reply = buf_slice(&p->out);
    struct resp_scan scan = {0};

    if (reply.size > 2 && reply.data[0] == '-')
        return judge_error(p, at, argv, argc, reply);
    if (!slice_is(argv[0], "EXEC"))
        return OK;
    scan.at = line_bytes(reply);
    while (scan.at < reply.size) {
        size_t first = scan.at;

        TRY(resp_scan(&scan, reply, scan.replies + 1));
        check(scan.at > first);
        if (reply.data[first] == '-')
            TRY(judge_error(p, at, argv, argc, slice_of(reply.data + first, scan.at - first)));
    }
    return OK;
}

/* ---- Commands about whole slots (server/replication/wire/slot_command.h) ---- */

/* Runs a command that is not in the file. */
static enum err run_own(struct player *p, const struct slice *argv, size_t argc)
{
    buf_clear(&p->out);
    p->x.now_ms = CLOCK_MS;
    if (execute(&p->x, &p->session, argv, argc, (struct slice){0}, NULL, &p->out) != EXECUTE_DONE || p->out.data[0] == '-')
        return err_set(ERR_IO, "cannot delete the keys of a slot: %.*s", (int)p->out.size, (const char *)p->out.data);
    return wal_write_if_long(p->node->wal);
}

static enum err delete_key(void *context, struct slice key)
{
    return run_own(context, (const struct slice[]){SLICE_LITERAL("DEL"), key}, 2);
}

static enum err delete_slots(struct player *p, const uint8_t slots[SLOTS / 8])
{
    unsigned selected = p->session.db;
    enum err e = OK;

    for (p->session.db = 0; p->session.db < p->node->databases && e == OK; p->session.db++)
        if (set_keys(p->node->set, p->session.db) > 0)
            e = slot_keys_each(p->node->set, p->session.db, slots, delete_key, p);
    p->session.db = selected;
    return e;
}

static enum err run_slot_command(struct player *p, size_t at, const struct slice *argv, size_t argc)
{
    struct slot_command c;

    slot_command_parse(argv, argc, &c);
    if (slot_imports_apply(&p->import->slot_imports, &c) != OK)
        return err_context(ERR_CORRUPT, "offset %llu", (unsigned long long)(p->offset + at));
    if (c.action != SLOT_DELETE_KEYS)
        return OK;
    if (!p->session.multi.open)
        return delete_slots(p, c.slots);
    p->multi_split = true; /* the commands that are queued come first */
    TRY(run_own(p, &SLICE_LITERAL("EXEC"), 1));
    TRY(judge_reply(p, at, &SLICE_LITERAL("EXEC"), 1));
    TRY(delete_slots(p, c.slots));
    return run_own(p, &SLICE_LITERAL("MULTI"), 1);
}

/* ---- The file ---- */

static enum err run(struct player *p, size_t at, const struct resp_request *request)
{
    const struct slice *argv = p->words.words + request->first;

    if (request->argc == 0)
        return bad(p, at, "an empty command", SLICE_LITERAL(""));
    if (slot_command_is(argv, request->argc))
        return run_slot_command(p, at, argv, request->argc);
    if (is_unknown(p, at, argv, request->argc))
        return OK;
    if (p->import->unknown.count > 0 && !p->import->skip_unknown && !slice_is(argv[0], "SELECT"))
        return OK; /* the data are refused anyway: only the list is wanted */
    if (slice_is(argv[0], "MULTI")) {
        p->multi_offset = p->offset + at;
        p->multi_split = false;
    }
    buf_clear(&p->out);
    p->x.now_ms = CLOCK_MS;
    if (execute(&p->x, &p->session, argv, request->argc, (struct slice){0}, NULL, &p->out) != EXECUTE_DONE)
        return bad(p, at, "a command that waits: ", argv[0]);
    TRY(judge_reply(p, at, argv, request->argc));
    TRY(wal_write_if_long(p->node->wal));
    if (++p->import->commands % PROGRESS_COMMANDS == 0)
        return import_progress(p->import, p->import->keys, p->offset + at);
    return OK;
}

/* Runs what is whole; *used: bytes of it. */
static enum err run_whole(struct player *p, size_t *used)
{
    size_t at = 0;

    for (;;) {
        struct slice left = slice_of(p->text.data + at, p->text.size - at);
        struct resp_request request;
        const char *error = NULL;
        enum resp_status status;

        *used = at;
        if (left.size == 0)
            return OK;
        if (!p->parser.in_array && left.data[0] == '#') {
            size_t n = line_bytes(left); /* an annotation such as "#TS:..." */

            if (n == 0)
                return OK;
            at += n;
            continue;
        }
        if (left.data[0] != '*')
            return bad(p, at, "not a command", SLICE_LITERAL(""));
        p->words.count = 0;
        status = resp_parse(&p->parser, p->text.data + at, left.size, &p->words, &request, &error);
        if (status == RESP_MORE) {
            resp_rewind(&p->parser);
            return OK;
        }
        if (status == RESP_ERROR)
            return bad(p, at, error, SLICE_LITERAL(""));
        TRY(run(p, at, &request));
        at += request.used;
    }
}

static enum err read_all(struct player *p)
{
    size_t want = READ_BYTES;
    bool ended = false;

    for (;;) {
        size_t used, got = 0;

        TRY(run_whole(p, &used));
        buf_consume(&p->text, used);
        p->offset += used;
        if (ended) {
            p->torn = p->text.size > 0;
            return OK;
        }
        /* A long command is looked at again only when there is twice as much of it. */
        want = p->text.size > READ_BYTES ? p->text.size : READ_BYTES;
        for (size_t more = 0; more < want && !ended; more += got) {
            buf_reserve(&p->text, want - more);
            TRY(import_pull(p->import, p->text.data + p->text.size, want - more, &got));
            p->text.size += got;
            ended = got == 0;
        }
    }
}

/* The end of the last file may be torn: a command that is not whole, a transaction without its EXEC. */
static enum err settle_end(struct player *p, bool last)
{
    uint64_t end = p->session.multi.open ? p->multi_offset : p->offset;

    if ((!p->torn && !p->session.multi.open) || (p->import->unknown.count > 0 && !p->import->skip_unknown))
        return OK;
    if (!last || (p->session.multi.open && p->multi_split) || !config_bool(p->node->config, "aof-load-truncated"))
        return err_set(ERR_CORRUPT, "offset %llu: the file ends within a %s", (unsigned long long)end,
                       p->session.multi.open ? "transaction" : "command");
    log_event(LOG_WARNING, "import: skipped the truncated end of the file: position=%llu of file=%s", (unsigned long long)end,
              p->import->files[p->import->current].path);
    return OK;
}

static void player_init(struct player *p, struct import *i, struct node *n)
{
    uint64_t seed;

    *p = (struct player){.import = i, .node = n, .offset = i->taken};
    check(getrandom(&seed, sizeof seed, 0) == sizeof seed);
    executor_init(&p->x, n, seed, true);
    session_init(&p->session, n, NULL);
    p->session.is_primary = p->session.is_loader = p->session.authenticated = true;
    p->dialect = dialect_configured(n->config, i->json);
    p->session.dialect = &p->dialect;
    resp_init(&p->parser, UINT32_MAX);
    p->parser.authenticated = true;
}

/* Makes what was run durable, unless e is an error. Returns the outcome. */
static enum err player_fini(struct player *p, enum err e)
{
    if (e == OK)
        e = wal_sync_to(p->node->wal, wal_tail(p->node->wal));
    session_fini(&p->session);
    executor_fini(&p->x);
    resp_fini(&p->parser);
    resp_words_free(&p->words);
    buf_free(&p->text);
    buf_free(&p->out);
    return e;
}

static void report_assumptions(const struct player *p)
{
    if ((p->session.dialect_notes & DIALECT_USED_JSON) != 0 && p->import->json == JSON_DIALECT_AUTO &&
        config_int(p->node->config, "json-source-dialect") == JSON_DIALECT_AUTO)
        log_event(LOG_WARNING, "import_assumes_json_dialect: the files do not name their server, so JSON commands were applied as in "
                               "Redis 8. For files of Valkey or Redis Stack, import again with json-source-dialect");
    if ((p->session.dialect_notes & DIALECT_USED_FILTER_DEFAULTS) != 0)
        log_event(LOG_WARNING, "import_assumes_filter_defaults: filters were created with this node's bf-* and cf-* directives, which must "
                               "be the same as on the server that wrote the files");
}

enum err import_aof(struct import *i, struct node *n, bool last)
{
    struct player p;
    enum err e;

    player_init(&p, i, n);
    buf_append_slice(&p.text, buf_slice(&i->rest));
    e = read_all(&p);
    report_assumptions(&p);
    return player_fini(&p, e == OK ? settle_end(&p, last) : e);
}

enum err import_drop_unfinished_slots(struct import *i, struct node *n)
{
    uint8_t slots[SLOTS / 8];
    struct player p;

    if (i->slot_imports.jobs.size == 0)
        return OK;
    log_event(LOG_WARNING, "import: leaving out the keys of slots that the node had not finished importing; their source has them");
    slot_imports_slots(&i->slot_imports, slots);
    player_init(&p, i, n);
    return player_fini(&p, delete_slots(&p, slots));
}
