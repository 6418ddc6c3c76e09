/*
 * replay.c - effects as commands on a transaction that does not log. docs/internals/log-and-recovery.md, R1 to R3 and R15.
 */
#include "server/run/replay.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/num.h"
#include "engine/set/set.h"
#include "engine/set/txn/incomplete.h"
#include "engine/set/txn/move.h"
#include "engine/set/txn/rename.h"
#include "engine/set/txn/txn.h"
#include "engine/store/damage.h"
#include "persistence/recovery.h"
#include "persistence/wal.h"
#include "server/node/node_priv.h"
#include "server/run/execute.h"
#include "server/run/redo.h"
#include "server/run/resp.h"

struct suspect {
    struct suspect *next;
    unsigned db;
    lsn_t lsn;
    size_t key_size;
    uint8_t key[];
};

struct replay {
    struct node *node;
    struct executor x;
    struct session session;
    struct resp_parser parser;
    struct resp_words words;
    struct buf text, out;
    struct suspect *suspects;
};

struct replay *replay_new(struct node *n)
{
    struct replay *r = xcalloc(1, sizeof *r);

    r->node = n;
    executor_init(&r->x, n, 1, true);
    session_init(&r->session, n, NULL);
    r->session.is_primary = r->session.authenticated = true;
    resp_init(&r->parser, UINT32_MAX);
    r->parser.authenticated = true;
    return r;
}

static void suspects_clear(struct replay *r, unsigned db, struct slice key)
{
    struct suspect **at = &r->suspects;

    while (*at != NULL) {
        struct suspect *s = *at;

        if (s->db == db && (key.data == NULL || slice_equal(slice_of(s->key, s->key_size), key))) {
            *at = s->next;
            free(s);
        } else {
            at = &s->next;
        }
    }
}

static void suspect_add(struct replay *r, unsigned db, struct slice key, lsn_t lsn)
{
    struct suspect *s = xmalloc(sizeof *s + key.size);

    *s = (struct suspect){.next = r->suspects, .db = db, .lsn = lsn, .key_size = key.size};
    memcpy(s->key, key.data, key.size);
    r->suspects = s;
    log_event(LOG_WARNING, "replay: effect does not apply: position=%llu db=%u key=\"%.*s\" reply=\"%.*s\"",
              (unsigned long long)lsn, db, (int)(key.size < 128 ? key.size : 128), (const char *)key.data,
              (int)(r->out.size > 2 ? r->out.size - 2 : 0), (const char *)r->out.data);
}

static enum err parse(struct replay *r, const struct recovery_effect *effect, struct resp_request *request)
{
    const char *error = NULL;

    buf_reset(&r->text);
    buf_append_slice(&r->text, effect->text);
    r->words.count = 0;
    if (resp_parse(&r->parser, r->text.data, r->text.size, &r->words, request, &error) != RESP_REQUEST ||
        request->used != r->text.size || request->argc == 0)
        return err_set(ERR_CORRUPT, "no RESP array");
    return OK;
}

enum err replay_apply_range(struct replay *const *all, size_t count, const struct recovery_effect *effect)
{
    struct replay *first = all[0];
    int64_t a = effect->db, b = 0;
    struct resp_request request;
    const struct slice *argv;

    if (effect->kind == JOURNAL_SWAP) {
        TRY(parse(first, effect, &request));
        argv = first->words.words + request.first;
        if (request.argc != 3 || !num_parse_i64(argv[1], &a) || !num_parse_i64(argv[2], &b) || a < 0 || b < 0 ||
            a >= SET_DATABASES_MAX || b >= SET_DATABASES_MAX)
            return err_set(ERR_CORRUPT, "not two databases");
    } else if (effect->kind != JOURNAL_FLUSH) {
        return err_set(ERR_CORRUPT, "effect of kind %u is not known", (unsigned)effect->kind);
    }
    for (size_t i = 0; i < count; i++) {
        if (effect->kind == JOURNAL_FLUSH)
            suspects_clear(all[i], (unsigned)a, (struct slice){0});
        for (struct suspect *s = all[i]->suspects; effect->kind == JOURNAL_SWAP && s != NULL; s = s->next)
            s->db = s->db == a ? (unsigned)b : s->db == b ? (unsigned)a : s->db;
    }
    return set_replay_range(first->node->set, effect->kind, (unsigned)a, (unsigned)b, effect->lsn);
}

/* SET k v, SET k v PXAT ms and RESTORE ... REPLACE give the key its whole state; with other options it depends on what was there. */
static bool overwrites(const struct command *c, const struct slice *argv, size_t argc)
{
    return strcmp(c->name, "del") == 0 ||
           (strcmp(c->name, "set") == 0 && (argc == 3 || (argc == 5 && slice_is(argv[3], "pxat")))) ||
           (strcmp(c->name, "restore") == 0 && argc >= 5 && slice_is(argv[4], "replace"));
}

static bool replaces(const struct command *c)
{
    return strcmp(c->name, "del") == 0 || strcmp(c->name, "set") == 0 || strcmp(c->name, "restore") == 0;
}

/* Rule 13: of the two names of a rename one is already there; the other one is older and must go. */
static enum err drop_key(struct txn *t, struct slice key)
{
    struct obj *o = NULL;
    enum err e = txn_write(t, key, OBJ_ANY, &o);

    if (e == OK)
        txn_delete(t, o);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* R15: whether the effect keeps its meaning when the key's value is unknown. */
static bool ignores_value(const struct command *c, const struct slice *argv, size_t argc)
{
    static const char *const names[] = {"pexpireat", "persist", "rename", "move", "touch"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(c->name, names[i]) == 0)
            return true;
    return overwrites(c, argv, argc);
}

static bool is_damage(enum err e)
{
    return e == ERR_CORRUPT && store_take_failed_read();
}

/* R15: this key is not served from now on, so that the others can be. */
static enum err give_up(struct replay *r, const struct recovery_effect *effect, struct slice key, const char *cause)
{
    incomplete_log(effect->db, key, effect->lsn, cause);
    TRY(store_set_incomplete(r->node->store, true));
    incomplete_mark(r->x.txn, key);
    return OK;
}

static enum err key_needed(struct replay *r, const struct recovery_effect *effect, struct slice key, bool whole, bool *out)
{
    enum err e = whole ? set_replay_overwrite(r->x.txn, key, effect->lsn, out) : set_replay_needed(r->x.txn, key, effect->lsn, out);

    if (!is_damage(e))
        return e;
    *out = true;
    return give_up(r, effect, key, err_text());
}

/* OK: go on with running it; ERR_EXISTS: nothing is left to run. */
static enum err needed(struct replay *r, const struct recovery_effect *effect, bool whole)
{
    bool first = true, second = true;
    struct txn *t = r->x.txn;

    if (r->x.key_count == 0)
        return err_set(ERR_CORRUPT, "effect without a key");
    TRY(key_needed(r, effect, r->x.keys[0], whole && r->x.key_count == 1, &first));
    if (r->x.key_count == 1 || slice_equal(r->x.keys[0], r->x.keys[1])) /* a rotation is logged as an LMOVE */
        return first ? OK : ERR_EXISTS;
    TRY(key_needed(r, effect, r->x.keys[1], false, &second));
    if (second && store_is_incomplete(r->node->store) && (!first || txn_rename_is_stored(t, r->x.keys[1]))) {
        TRY(give_up(r, effect, r->x.keys[1], "the record of the renamed key may have been in a damaged block"));
        second = false;
    }
    if (first && second)
        return OK;
    if (first)
        TRY(drop_key(t, r->x.keys[0]));
    if (second)
        TRY(drop_key(t, r->x.keys[1]));
    return ERR_EXISTS;
}

static enum err run(struct replay *r, const struct command *command, const struct slice *argv, size_t argc)
{
    struct reply reply = {.out = &r->out, .protocol = 2, .error_at = SIZE_MAX};
    struct call c = {.command = command, .argc = argc, .argv = argv, .txn = r->x.txn, .reply = &reply,
                     .session = &r->session, .node = r->node, .scratch = &r->x.scratch, .executor = &r->x};

    buf_clear(&r->out);
    buf_clear(&r->x.scratch);
    if (strcmp(command->name, "move") == 0) /* R14: these two effects are the halves of one command */
        return txn_replay_move_out(c.txn, argv[1]);
    if (strcmp(command->name, "touch") == 0)
        return txn_replay_move_in(c.txn, argv[1]);
    return redo_command(&c);
}

static bool is_trouble(enum err e)
{
    return e == ERR_IO || e == ERR_CORRUPT || e == ERR_NO_MEMORY || e == ERR_NO_SPACE || e == ERR_CLOSED ||
           e == ERR_COLD || e == ERR_BUSY;
}

/* An effect's words, and their command; they last until the next call. */
struct words_of {
    const struct command *command;
    const struct slice *argv;
    size_t argc;
};

static enum err words_read(struct replay *r, const struct recovery_effect *effect, struct words_of *out)
{
    struct resp_request request;

    TRY(parse(r, effect, &request));
    out->argv = r->words.words + request.first;
    out->argc = request.argc;
    out->command = registry_resolve(r->node->registry, out->argv, out->argc, NULL);
    if (out->command == NULL || out->command->run == NULL || !command_arity_fits(out->command, out->argc))
        return err_set(ERR_CORRUPT, "not a command: \"%.*s\"", (int)out->argv[0].size, (const char *)out->argv[0].data);
    return OK;
}

/* Runs an effect that the key lacks. `key` is the one that it changes: of a rename, the target. */
static enum err apply(struct replay *r, const struct recovery_effect *effect, const struct words_of *w, struct slice key)
{
    bool after_damage = store_is_incomplete(r->node->store);
    enum err e;

    if (after_damage && incomplete_is_marked(r->x.txn, key) && !ignores_value(w->command, w->argv, w->argc))
        return OK;
    e = run(r, w->command, w->argv, w->argc);
    if (is_damage(e))
        return give_up(r, effect, key, err_text());
    if (is_trouble(e))
        return e;
    if (e != OK && after_damage)
        return give_up(r, effect, key, "the change may depend on one that was skipped");
    if (e != OK)
        suspect_add(r, effect->db, key, effect->lsn);
    else if (replaces(w->command) && r->suspects != NULL)
        suspects_clear(r, effect->db, key);
    return OK;
}

/* Inside the transaction, its keys in the executor's list. */
static enum err redo(struct replay *r, const struct recovery_effect *effect, const struct words_of *w)
{
    enum err e = needed(r, effect, overwrites(w->command, w->argv, w->argc));
    struct slice key;

    if (e != OK && e != ERR_EXISTS)
        return e;
    key = r->x.keys[r->x.key_count - 1];
    if (e == OK)
        TRY(apply(r, effect, w, key));
    if (effect->expires > 0 && !effect->local && store_is_incomplete(r->node->store))
        incomplete_count_expiry(r->x.txn, key);
    txn_command_end(r->x.txn, (struct slice){0}, w->argv, w->argc);
    return OK;
}

static enum err begin(struct replay *r, const struct recovery_effect *effect)
{
    const struct txn_options options = {.now_ms = effect->time_ms, .db = effect->db, .may_wait = true, .replay = true};

    execute_keys_end(&r->x);
    TRY(txn_begin(r->x.txn, r->x.slots, r->x.slot_count, &options));
    txn_replay_at(r->x.txn, effect->lsn);
    return OK;
}

static enum err finish(struct replay *r, enum err e)
{
    lsn_t end = 0;

    if (e == OK)
        e = txn_commit(r->x.txn, &end);
    txn_end(r->x.txn);
    return e;
}

enum err replay_apply_key(struct replay *r, const struct recovery_effect *effect)
{
    struct words_of w;

    TRY(words_read(r, effect, &w));
    execute_keys_begin(&r->x);
    execute_keys_add(&r->x, w.command, w.argv, w.argc);
    TRY(begin(r, effect));
    return finish(r, redo(r, effect, &w));
}

enum err replay_apply_local(struct replay *r, const struct recovery_effect *effects, size_t count)
{
    struct words_of w;
    enum err e = OK;

    execute_keys_begin(&r->x);
    for (size_t i = 0; i < count; i++) {
        TRY(words_read(r, &effects[i], &w));
        execute_keys_add(&r->x, w.command, w.argv, w.argc);
    }
    TRY(begin(r, effects));
    for (size_t i = 0; i < count && e == OK; i++) {
        txn_select(r->x.txn, effects[i].db);
        if ((e = words_read(r, &effects[i], &w)) != OK)
            break;
        execute_keys_begin(&r->x);
        execute_keys_add(&r->x, w.command, w.argv, w.argc);
        e = redo(r, &effects[i], &w);
    }
    return finish(r, e);
}

static bool begins_with(const struct recovery_effect *effect, struct slice head)
{
    return effect->text.size > head.size && memcmp(effect->text.data, head.data, head.size) == 0;
}

bool replay_is_rename(const struct recovery_effect *effect)
{
    return begins_with(effect, SLICE_LITERAL("*3\r\n$6\r\nRENAME\r\n"));
}

bool replay_is_move(const struct recovery_effect *effect)
{
    return begins_with(effect, SLICE_LITERAL("*3\r\n$4\r\nMOVE\r\n")) || begins_with(effect, SLICE_LITERAL("*2\r\n$5\r\nTOUCH\r\n"));
}

/* The marks of a replica of Redis hold its whole stream, so most must be ruled out without parsing them. */
static bool mentions_function(struct slice text)
{
    static const char head[] = "\n$8\r\n", name[] = "function";

    for (const uint8_t *at = text.data, *end = at + text.size; (at = memmem(at, (size_t)(end - at), head, strlen(head))) != NULL;) {
        at += strlen(head);
        if ((size_t)(end - at) > strlen(name) && slice_is(slice_of(at, strlen(name)), name))
            return true;
    }
    return false;
}

static enum err redo_functions(struct replay *r)
{
    struct resp_request request;
    const char *error = NULL;

    for (size_t at = 0; at < r->text.size; at += request.used) {
        const struct command *command;
        const struct slice *argv;
        enum err e;

        r->words.count = 0;
        if (resp_parse(&r->parser, r->text.data + at, r->text.size - at, &r->words, &request, &error) != RESP_REQUEST)
            return err_set(ERR_CORRUPT, "no RESP array");
        if (request.argc == 0 || !slice_is(r->words.words[request.first], "function"))
            continue;
        argv = r->words.words + request.first;
        command = registry_resolve(r->node->registry, argv, request.argc, NULL);
        if (command == NULL || (command->flags & FACT_WRITE) == 0 || !command_arity_fits(command, request.argc))
            continue;
        if (is_trouble(e = run(r, command, argv, request.argc))) /* the replica has reported any other error when it logged the command */
            return e;
    }
    return OK;
}

enum err replay_apply_mark(struct node *n, const struct recovery_effect *effect)
{
    struct replay *r;
    enum err e;

    if (n->replay_mark != NULL)
        TRY(n->replay_mark(n, effect->lsn, effect->text));
    if (!mentions_function(effect->text))
        return OK;
    r = replay_new(n);
    buf_append_slice(&r->text, effect->text);
    e = redo_functions(r);
    check(replay_end(r) == OK); /* it has met no key */
    return e;
}

/* Gives each suspect to the one of the first `owners` that redoes its slot. */
static void suspects_share(struct replay *const *all, size_t count, size_t owners)
{
    for (size_t i = 0; i < count; i++) {
        struct suspect *s = all[i]->suspects, *next;

        for (all[i]->suspects = NULL; s != NULL; s = next) {
            struct replay *owner = all[hash_slot(slice_of(s->key, s->key_size)) % owners];

            next = s->next;
            s->next = owner->suspects;
            owner->suspects = s;
        }
    }
}

enum err replay_apply_together(struct replay *const *all, size_t count, const struct recovery_effect *effects, size_t effect_count)
{
    enum err e;

    suspects_share(all, count, 1);
    e = replay_apply_local(all[0], effects, effect_count);
    suspects_share(all, count, count);
    return e;
}

enum err replay_end(struct replay *r)
{
    enum err e = OK;

    if (r->suspects != NULL)
        e = err_set(ERR_CORRUPT, "the replay could not determine the state of key \"%.*s\" in database %u from position %llu on",
                    (int)(r->suspects->key_size < 128 ? r->suspects->key_size : 128), (const char *)r->suspects->key,
                    r->suspects->db, (unsigned long long)r->suspects->lsn);
    while (r->suspects != NULL)
        suspects_clear(r, r->suspects->db, (struct slice){0});
    session_fini(&r->session);
    executor_fini(&r->x);
    resp_fini(&r->parser);
    resp_words_free(&r->words);
    buf_free(&r->text);
    buf_free(&r->out);
    free(r);
    return e;
}
