/*
 * run_command.c - the commands that a script calls: their words, whether they may run, the slots that they need.
 *
 * A key of a slot that was not declared is an error in a cluster. Outside of one the slot is locked as soon as it is named (txn_cover),
 * and before its first write a script takes the right to wait for such locks (txn_roam), so that two of them cannot wait for each other.
 */
#include "server/script/script_priv.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/glob.h"
#include "base/hash.h"
#include "base/log.h"
#include "server/acl/acl.h"
#include "server/node/node.h"
#include "server/run/busy.h"
#include "server/run/waiting.h"

/* ---- Slots ---- */

static bool is_covered(const struct interpreter *it, slot_t slot)
{
    return (it->covered[slot / 64] >> (slot % 64) & 1) != 0;
}

void run_note_locked(struct interpreter *it, const slot_t *slots, size_t count)
{
    if (count == SLOTS) {
        memset(it->covered, 0xff, sizeof it->covered);
        return;
    }
    memset(it->covered, 0, sizeof it->covered);
    for (size_t i = 0; i < count; i++)
        it->covered[slots[i] / 64] |= UINT64_C(1) << (slots[i] % 64);
}

/* ---- The words of a call ---- */

static struct slice number_word(struct interpreter *it, double value)
{
    char *text = (char *)it->numbers.data + it->numbers.size;
    size_t size;

    if (value == (double)(int64_t)value && value > -4e18 && value < 4e18)
        size = num_format_i64(text, (int64_t)value);
    else
        size = num_format_double(text, value);
    it->numbers.size += size;
    return slice_of(text, size);
}

/* NULL, or what is wrong. */
static const char *words_take(lua_State *lua, struct interpreter *it, size_t count)
{
    if (count == 0)
        return "Please specify at least one argument for this redis lib call";
    if (count > it->word_capacity) {
        it->word_capacity = 2 * count;
        it->words = realloc(it->words, it->word_capacity * sizeof *it->words);
        check(it->words != NULL);
    }
    buf_clear(&it->numbers);
    buf_reserve(&it->numbers, count * NUM_TEXT_MAX);
    for (size_t i = 0; i < count; i++) {
        size_t size;

        switch (lua_type(lua, (int)i + 1)) {
        case LUA_TNUMBER:
            it->words[i] = number_word(it, lua_tonumber(lua, (int)i + 1));
            break;
        case LUA_TSTRING:
            it->words[i].data = (const uint8_t *)lua_tolstring(lua, (int)i + 1, &size);
            it->words[i].size = size;
            break;
        default:
            return "Lua redis lib command arguments must be strings or integers";
        }
    }
    return NULL;
}

/* ---- Whether the command may run ---- */

static enum err refuse(struct reply *reply, const char *text)
{
    struct call c = {.reply = reply};

    return reply_error(&c, "%s", text);
}

/* "-NOPERM text" becomes "-ERR ACL failure in script: text". */
static enum err check_permitted(struct run *run, const struct command *command, const struct slice *argv, size_t argc, struct reply *reply)
{
    struct buf *out = reply->out;
    size_t mark = out->size, skip = sizeof "-NOPERM " - 1;
    char text[512];

    if (execute_permit(run->call->executor, run->call->session, command, argv, argc, reply) == OK)
        return OK;
    snprintf(text, sizeof text, "ERR ACL failure in script: %.*s", (int)(out->size - mark - skip - 2),
             (const char *)out->data + mark + skip);
    out->size = mark;
    reply->error_at = SIZE_MAX;
    return refuse(reply, text);
}

/* The gates of the server's state: replicas, the disk. Once the script has written they no longer stop it half way. */
static enum err check_state(struct run *run, const struct command *command, const struct slice *argv, size_t argc, struct reply *reply)
{
    size_t mark = reply->out->size;
    struct command as;
    enum err e;

    if (run->wrote && command_may_write(command))
        return OK;
    if ((run->flags & SCRIPT_ALLOW_OOM) != 0) {
        as = *command;
        as.flags &= ~(unsigned)FACT_DENYOOM;
        command = &as;
    }
    e = execute_admit(run->call->executor, run->call->session, command, argv, argc, reply);
    if (e == ERR_REPLIED && memcmp(reply->out->data + mark, "-MASTERDOWN", 11) == 0) {
        reply->out->size = mark;
        reply->error_at = SIZE_MAX;
        return refuse(reply, "ERR Can not execute the command on a stale replica");
    }
    return e;
}

static enum err check_allowed(struct run *run, const struct command *command, const struct slice *argv, size_t argc, struct reply *reply)
{
    if (command == NULL || !command_is_known_as(command, argv[0]))
        return refuse(reply, "ERR Unknown Redis command called from script");
    if ((command->flags & FACT_NOSCRIPT) != 0 && !atomic_load_explicit(&run->scripts->allow_all, memory_order_relaxed))
        return refuse(reply, "ERR This Redis command is not allowed from script");
    if (!command_arity_fits(command, argc) || command->run == NULL)
        return refuse(reply, "ERR Wrong number of args calling Redis command from script");
    TRY(check_permitted(run, command, argv, argc, reply));
    if (run->read_only && command_may_write(command))
        return refuse(reply, "ERR Write commands are not allowed from read-only scripts.");
    return check_state(run, command, argv, argc, reply);
}

/* ---- The keys of a call ---- */

static void note_ready(struct run *run, struct executor *x)
{
    struct waiting *w = node_waiting(run->call->node);

    if (waiting_any(w))
        waiting_note(w, x, x->keys, x->key_count);
}

/* Locks what is not locked yet. OK; ERR_REPLIED; ERR_BUSY: the script must begin anew. */
static enum err cover(struct run *run, struct interpreter *it, struct executor *x, bool writes, struct reply *reply)
{
    if (!node_is_cluster(x->node) && writes)
        TRY(txn_roam(x->txn));
    for (size_t i = 0; i < x->slot_count; i++) {
        if (is_covered(it, x->slots[i]))
            continue;
        if (node_is_cluster(x->node))
            return refuse(reply, run->flags & SCRIPT_PLAIN
                                     ? "ERR Script attempted to access a non local key in a cluster node"
                                     : "ERR Script attempted to access keys that do not hash to the same slot");
        TRY(txn_cover(x->txn, x->slots[i]));
        it->covered[x->slots[i] / 64] |= UINT64_C(1) << (x->slots[i] % 64);
    }
    return OK;
}

/* In a cluster a slot may be on its way to another node, and some of its keys there already. */
static enum err check_here(struct run *run, struct executor *x, const struct command *command, const struct slice *argv, size_t argc,
                           struct reply *reply)
{
    size_t mark = reply->out->size;
    enum err e = execute_route(x, run->call->session, command, argv, argc, x->txn, reply);

    if (e != ERR_REPLIED)
        return e;
    if (memcmp(reply->out->data + mark, "-MOVED", 6) != 0 && memcmp(reply->out->data + mark, "-ASK", 4) != 0)
        return e;
    reply->out->size = mark;
    reply->error_at = SIZE_MAX;
    return refuse(reply, "ERR Script attempted to access a non local key in a cluster node");
}

static enum err prepare_keys(struct run *run, struct interpreter *it, const struct command *command, const struct slice *argv, size_t argc,
                             struct reply *reply)
{
    struct executor *x = run->call->executor;
    bool writes = command_may_write(command);
    uint64_t generation;

    execute_keys_begin(x);
    if (keys_everywhere(command, argv, argc, node_is_cluster(x->node))) {
        execute_slots_all(x);
    } else if (command->single_key > 0) {
        x->keys[0] = argv[command->single_key];
        x->slots[0] = hash_slot(x->keys[0]);
        x->key_count = x->slot_count = 1;
    } else if (command->facts->spec_count > 0) {
        execute_keys_add(x, command, argv, argc);
        execute_keys_end(x);
    }
    if (x->slot_count == 0)
        return OK;
    TRY(cover(run, it, x, writes, reply));
    TRY(check_here(run, x, command, argv, argc, reply));
    if (writes && busy_any(node_busy(x->node)) && execute_meets_busy(x, run->call->session, run->call->session->db, &generation)) {
        if (!txn_may_wait(x->txn))
            return ERR_BUSY;
        return refuse(reply, "TRYAGAIN A key that the script writes is being moved to another server");
    }
    if (writes)
        note_ready(run, x);
    return OK;
}

/* ---- Running it ---- */

static bool needs_unlocked(const struct command *c, const struct slice *argv, size_t argc)
{
    if (strcmp(c->name, "debug") == 0 && argc > 1 && slice_is(argv[1], "SLEEP"))
        return false; /* tests use it to see that time stands still */
    return execute_needs_unlocked(c);
}

/*
 * A command that takes locks itself (FLUSHALL, INFO ...), as inside EXEC: what the script has changed is committed, the command runs
 * with nothing locked, and another frame begins behind it.
 */
static enum err run_unlocked(struct run *run, struct interpreter *it, const struct command *command, const struct slice *argv, size_t argc,
                             struct buf *out)
{
    struct executor *x = run->call->executor;
    struct session *s = run->call->session;
    struct txn_options options = {.now_ms = x->now_ms, .db = s->db, .may_wait = true, .roams = !node_is_cluster(x->node) || run->walks,
                                  .keep_expired = execute_keeps_expired(x), .client = s->client, .no_touch = s->no_touch};
    bool may_wait = x->may_wait;
    size_t locked;
    enum err e;

    if (!txn_may_wait(x->txn))
        return ERR_COLD;
    (void)txn_slots(x->txn, &locked);
    options.all_slots = locked == SLOTS; /* the EXEC around it may need them */
    if (execute_commit(x, s) != OK) {
        log_event(LOG_WARNING, "commit failed: error=\"%s\"", err_text());
        abort();
    }
    x->may_wait = true;
    e = execute_inside(x, s, command, argv, argc, (struct slice){0}, out);
    x->may_wait = may_wait;
    check(e == OK || e == ERR_REPLIED);
    check(txn_begin(x->txn, run->slots, run->slot_count, &options) == OK);
    run_note_locked(it, run->slots, options.all_slots && !node_is_cluster(x->node) ? SLOTS : run->slot_count);
    return e;
}

/*
 * KEYS, SCAN and the like: the script gets every slot, up to its end. That takes the right to roam. Only in a cluster can a script have
 * written without it, if script_may_walk was wrong; while another script has the right, this one is then divided as by FLUSHALL.
 */
static enum err run_walk(struct run *run, struct interpreter *it, const struct command *command, const struct slice *argv, size_t argc)
{
    struct executor *x = run->call->executor;
    bool cluster = node_is_cluster(x->node);

    if (!txn_may_wait(x->txn))
        return ERR_COLD;
    if (!cluster)
        TRY(txn_roam(x->txn));
    if (!txn_cover_all(x->txn))
        return run_unlocked(run, it, command, argv, argc, &it->reply);
    if (!cluster) /* in a cluster the slots of keys that were not declared stay forbidden */
        run_note_locked(it, NULL, SLOTS);
    return execute_inside(x, run->call->session, command, argv, argc, (struct slice){0}, &it->reply);
}

/* False: it was killed before, and ends now. */
static bool may_write(struct run *run, struct interpreter *it)
{
    int fate = FATE_OPEN;

    if (!run->wrote && !run->killed) {
        run->wrote = atomic_compare_exchange_strong(&it->fate, &fate, FATE_WROTE);
        run->killed = !run->wrote;
    }
    return run->wrote;
}

static enum err run_inside(struct run *run, struct interpreter *it, const struct command *command, const struct slice *argv, size_t argc)
{
    struct executor *x = run->call->executor;
    struct session *s = run->call->session;
    struct reply reply = {.out = &it->reply, .protocol = s->protocol, .error_at = SIZE_MAX};
    enum err e = check_allowed(run, command, argv, argc, &reply);

    if (e == OK)
        e = prepare_keys(run, it, command, argv, argc, &reply);
    if (e == ERR_REPLIED)
        execute_count_refusal(x, command, &reply);
    if (e != OK)
        return e;
    if ((command->flags & FACT_WRITE) != 0 && !may_write(run, it))
        return ERR_BUSY;
    if ((command->how & COMMAND_WALKS) != 0)
        return run_walk(run, it, command, argv, argc);
    if (needs_unlocked(command, argv, argc))
        return run_unlocked(run, it, command, argv, argc, &it->reply);
    txn_select(x->txn, s->db);
    e = execute_inside(x, s, command, argv, argc, (struct slice){0}, &it->reply);
    if ((command->how & COMMAND_NO_TXN) != 0 && (command->flags & (FACT_READONLY | FACT_FAST)) == 0 && e != ERR_COLD && e != ERR_BUSY)
        txn_must_finish(x->txn);
    return e;
}

bool script_may_walk(struct slice text)
{
    static const char *const patterns[] = {"*['\"]keys['\"]*", "*['\"]scan['\"]*", "*['\"]randomkey['\"]*", "*keysinslot['\"]*"};

    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        if (glob_match(slice_str(patterns[i]), text, true))
            return true;
    return false;
}

enum err run_prepare(struct run *run)
{
    struct call *c = run->call;

    return run->walks && node_is_cluster(c->node) && !c->session->in_exec && txn_can_restart(c->txn) ? txn_roam(c->txn) : OK;
}

int run_command(lua_State *lua, bool raise)
{
    struct interpreter *it = interpreter_from(lua);
    struct run *run = it->run;
    size_t count = (size_t)lua_gettop(lua);
    const struct command *command;
    const char *wrong;
    enum err e;

    if (run == NULL)
        return luaL_error(lua, "redis.call/pcall can only be called inside a script invocation");
    run_go_on(lua);
    if ((wrong = words_take(lua, it, count)) != NULL) {
        push_error(lua, wrong, true);
        return raise ? lua_error(lua) : 1;
    }
    buf_clear(&it->reply);
    run->call->session->protocol = run->protocol;
    command = registry_resolve(node_registry(run->call->node), it->words, count, NULL);
    e = run_inside(run, it, command, it->words, count);
    if (__builtin_expect(e == ERR_COLD || e == ERR_BUSY, 0)) {
        run_go_on(lua); /* it may have been killed */
        return run_stop(lua, run, e);
    }
    lua_settop(lua, 0); /* thousands of words would leave no place for the reply */
    if (it->reply.size == 0) /* CLIENT REPLY has no say here: every command answers */
        lua_pushnil(lua);
    else
        (void)reply_to_lua(lua, buf_slice(&it->reply));
    if (it->reply.size == 0 || it->reply.data[0] != '-')
        return 1;
    lua_pushboolean(lua, true);
    lua_setfield(lua, -2, ERROR_COUNTED);
    return raise ? lua_error(lua) : 1;
}

int run_check_command(lua_State *lua)
{
    struct interpreter *it = interpreter_from(lua);
    size_t count = (size_t)lua_gettop(lua);
    const struct command *command;
    struct session *s;
    const char *wrong;

    if (it->run == NULL)
        return luaL_error(lua, "redis.acl_check_cmd can only be called inside a script invocation");
    wrong = words_take(lua, it, count);
    if (wrong == NULL && (command = registry_resolve(node_registry(it->run->call->node), it->words, count, NULL)) == NULL)
        wrong = "Invalid command passed to redis.acl_check_cmd()";
    if (wrong != NULL) {
        push_error(lua, wrong, true);
        return lua_error(lua);
    }
    s = it->run->call->session;
    lua_pushboolean(lua, acl_allows(node_acl(s->node), s, command, it->words, count));
    return 1;
}
