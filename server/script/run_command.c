/*
 * run_command.c - the commands that a script calls: their words, whether they may run, the slots that they need.
 *
 * The slot of a key that was not declared is locked as soon as it is named (txn_cover). Before its first write a script takes the right
 * to wait for such locks (txn_roam), so that two of them cannot wait for each other. In a cluster, scripts that stay within their slot by
 * their flags or plainly by their text (reach.c) do without, and so write side by side.
 */
#include "server/script/script_priv.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/hash.h"
#include "engine/set/set.h"
#include "engine/set/txn/work_budget.h"
#include "server/acl/acl.h"
#include "server/node/node.h"
#include "server/run/busy.h"
#include "server/run/inside.h"
#include "server/run/waiting.h"

/* ---- Slots ---- */

static bool has_bit(const uint64_t *bits, unsigned number)
{
    return (bits[number / 64] >> (number % 64) & 1) != 0;
}

static void set_bit(uint64_t *bits, unsigned number)
{
    bits[number / 64] |= UINT64_C(1) << (number % 64);
}

static bool is_covered(const struct interpreter *it, slot_t slot)
{
    return has_bit(it->covered_words, slot / 64) && has_bit(it->covered, slot);
}

static void note_covered(struct interpreter *it, slot_t slot)
{
    if (!has_bit(it->covered_words, slot / 64))
        it->covered[slot / 64] = 0;
    set_bit(it->covered_words, slot / 64);
    set_bit(it->covered, slot);
}

void run_note_locked(struct interpreter *it, const slot_t *slots, size_t count)
{
    if (count == SLOTS) {
        memset(it->covered, 0xff, sizeof it->covered);
        memset(it->covered_words, 0xff, sizeof it->covered_words);
        return;
    }
    memset(it->covered_words, 0, sizeof it->covered_words);
    for (size_t i = 0; i < count; i++)
        note_covered(it, slots[i]);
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
        it->words = xrealloc(it->words, it->word_capacity * sizeof *it->words);
    }
    if (vm_read_words(lua, it->words))
        return NULL;
    buf_clear(&it->numbers);
    buf_reserve(&it->numbers, count * NUM_TEXT_MAX);
    for (size_t i = 0; i < count; i++) {
        if (it->words[i].data != NULL)
            continue;
        if (lua_type(lua, (int)i + 1) != LUA_TNUMBER)
            return "Lua redis lib command arguments must be strings or integers";
        it->words[i] = number_word(it, lua_tonumber(lua, (int)i + 1));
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

    if (run->wrote)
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

/* The result of txn_roam and its like, for a script that may have changed something. */
static enum err locked(enum err e, struct reply *reply)
{
    if (e != ERR_AGAIN)
        return e;
    return refuse(reply, "TRYAGAIN The script has already written, and this command needs a lock that is in use. Write the command's name "
                         "in quotes in the script's text, so that the lock is taken in advance");
}

/* Locks what is not locked yet. OK; ERR_REPLIED; ERR_BUSY: the script must begin anew. */
static enum err cover(struct run *run, struct interpreter *it, struct executor *x, bool writes, struct reply *reply)
{
    if (run->roams && writes)
        TRY(locked(txn_roam(x->txn), reply));
    for (size_t i = 0; i < x->slot_count; i++) {
        if (is_covered(it, x->slots[i]))
            continue;
        TRY(locked(txn_cover(x->txn, x->slots[i]), reply));
        note_covered(it, x->slots[i]);
    }
    return OK;
}

static bool begins_with(const struct buf *out, size_t mark, const char *prefix)
{
    return out->size - mark >= strlen(prefix) && memcmp(out->data + mark, prefix, strlen(prefix)) == 0;
}

/* In a cluster the slot may belong to another node, or be on its way there with some of its keys gone already. */
static enum err check_here(struct run *run, struct txn *txn, const struct command *command, const struct slice *argv, size_t argc,
                           struct reply *reply)
{
    size_t mark = reply->out->size;
    enum err e = execute_route(run->call->executor, run->call->session, command, argv, argc, txn, reply);
    bool crosses = e == ERR_REPLIED && begins_with(reply->out, mark, "-CROSSSLOT");

    if (!crosses && (e != ERR_REPLIED || (!begins_with(reply->out, mark, "-MOVED") && !begins_with(reply->out, mark, "-ASK"))))
        return e;
    reply->out->size = mark;
    reply->error_at = SIZE_MAX;
    if (crosses)
        return reply_error(&(struct call){.reply = reply},
                           "ERR Command '%s' in script attempted to access keys that don't hash to the same slot", command->name);
    return refuse(reply, "ERR Script attempted to access a non local key in a cluster node");
}

/* A script with a header stays in one slot unless it has the flag allow-cross-slot-keys. */
static enum err check_own_slot(struct run *run, struct executor *x, const struct command *command, const struct slice *argv, size_t argc,
                               struct reply *reply)
{
    if (!node_is_cluster(x->node) || (run->flags & (SCRIPT_PLAIN | SCRIPT_CROSS_SLOTS)) != 0 || x->key_count == 0)
        return OK;
    if (run->own_slot == SLOTS && x->slot_count == 1)
        run->own_slot = x->slots[0];
    if (x->slot_count == 1 && x->slots[0] == run->own_slot)
        return OK;
    if (check_here(run, NULL, command, argv, argc, reply) == ERR_REPLIED)
        return ERR_REPLIED;
    return refuse(reply, "ERR Script attempted to access keys that do not hash to the same slot");
}

static enum err prepare_keys(struct run *run, struct interpreter *it, const struct command *command, const struct slice *argv, size_t argc,
                             struct reply *reply)
{
    struct executor *x = run->call->executor;
    bool writes = command_may_write(command);
    uint64_t generation;

    execute_keys_begin(x);
    if (keys_everywhere(command, argv, argc, node_is_cluster(x->node))) {
        execute_keys_add(x, command, argv, argc);
        execute_slots_all(x);
    } else if (command->single_key > 0) {
        x->keys[0] = argv[command->single_key];
        x->slots[0] = hash_slot(argv[command->single_key]);
        x->key_count = x->slot_count = 1;
    } else if (command->facts->spec_count > 0) {
        execute_keys_add(x, command, argv, argc);
        execute_keys_end(x);
    }
    if (x->slot_count == 0)
        return OK;
    TRY(check_own_slot(run, x, command, argv, argc, reply));
    TRY(cover(run, it, x, writes, reply));
    TRY(check_here(run, x->txn, command, argv, argc, reply));
    if (busy_any(node_busy(x->node)) && execute_meets_busy(x, run->call->session, command, writes, &generation)) {
        if (!txn_may_wait(x->txn))
            return ERR_BUSY;
        return refuse(reply, writes ? "TRYAGAIN A key that the script writes is being moved to another server"
                                    : "TRYAGAIN A key that the script reads is being moved to another server");
    }
    if (writes)
        note_ready(run, x);
    return OK;
}

/* ---- Running it ---- */

/* Until it uses data, a script may let go of its slots and take them again: nobody can tell. It then takes all that it may need. */
static enum err run_apart(struct run *run, struct interpreter *it, const struct command *command, const struct slice *argv, size_t argc,
                          struct reply *reply)
{
    struct executor *x = run->call->executor;
    struct session *s = run->call->session;
    struct txn_options options = execute_options(x, s);
    struct call c = {.reply = reply};

    if (run->used_data || s->in_exec)
        return reply_error(&c, "ERR '%s' cannot be part of a transaction: a script outside of MULTI may call it before it uses any key",
                           command->name);
    if (!x->may_wait)
        return ERR_COLD;
    execute_abandon(x);
    inside_run_apart(x, s, command, argv, argc, reply->out);
    options.roams = true;
    options.stops_writer = (run->reach & REACH_FLUSH) != 0;
    check(txn_begin(x->txn, run->slots, run->slot_count, &options) == OK);
    run_note_locked(it, run->slots, run->slot_count);
    return OK;
}

/* Takes what a command without a transaction of its own needs. */
static enum err prepare_node(struct interpreter *it, struct executor *x, const struct command *command, enum inside needs,
                             struct reply *reply)
{
    if ((command->how & COMMAND_SLOW) != 0 || needs != INSIDE_KEYS)
        TRY(work_charge_unbounded(x->txn));
    TRY(locked(inside_prepare(x, needs), reply));
    if (needs != INSIDE_KEYS)
        run_note_locked(it, NULL, SLOTS);
    return OK;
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

/* The node has begun to become a replica during this EXEC. That change waits for a transaction that holds a slot. */
static enum err check_demoted(struct executor *x, struct reply *reply)
{
    size_t held;

    (void)txn_slots(x->txn, &held);
    return held > 0 && !set_is_following(node_set(x->node)) ? OK : refuse(reply, "READONLY You can't write against a read only replica.");
}

/* A failover does not wait for a script that holds no slot yet. A write without keys, such as FLUSHALL, passes no gate of the cluster. */
static enum err check_first_write(struct run *run, const struct command *command, const struct slice *argv, size_t argc,
                                  struct reply *reply)
{
    struct executor *x = run->call->executor;

    if (node_is_replica(x->node) && execute_was_admitted(run->call->session, ADMITTED_WRITES) && !run->call->session->is_primary)
        return check_demoted(x, reply);
    if (node_is_replica(x->node))
        return check_state(run, command, argv, argc, reply);
    return x->key_count == 0 && txn_can_restart(x->txn) && call_is_overtaken(run->call) ? ERR_BUSY : OK;
}

static enum err run_inside(struct run *run, struct interpreter *it, const struct command *command, const struct slice *argv, size_t argc)
{
    struct executor *x = run->call->executor;
    struct session *s = run->call->session;
    struct reply reply = {.out = &it->reply, .protocol = s->protocol, .error_at = SIZE_MAX};
    enum err e = check_allowed(run, command, argv, argc, &reply);
    enum inside needs = e == OK ? inside_needs(command, argv, argc) : INSIDE_KEYS;

    if (e == OK && needs != INSIDE_APART && (command->flags & FACT_WRITE) != 0 && !run->wrote)
        TRY(habits_check_first_write(run)); /* before it takes the right to roam, for which other scripts would wait meanwhile */
    if (needs == INSIDE_APART)
        e = run_apart(run, it, command, argv, argc, &reply);
    else if (e == OK && (e = prepare_keys(run, it, command, argv, argc, &reply)) == OK && (command->how & COMMAND_NO_TXN) != 0)
        e = prepare_node(it, x, command, needs, &reply);
    if (e == OK && needs != INSIDE_APART && (command->flags & FACT_WRITE) != 0 && !run->wrote)
        e = check_first_write(run, command, argv, argc, &reply);
    if (e == ERR_REPLIED)
        execute_count_refusal(x, command, &reply);
    if (e != OK || needs == INSIDE_APART)
        return e;
    if ((command->flags & FACT_WRITE) != 0 && !may_write(run, it))
        return ERR_BUSY;
    if ((command->how & (COMMAND_NO_TXN | COMMAND_SLOW)) != 0) /* MIGRATE with COPY, for example */
        txn_permit_run_once(x->txn);
    run->used_data |= inside_uses_data(command, needs);
    txn_select(x->txn, s->db);
    return execute_inside(x, s, command, argv, argc, (struct slice){0}, &it->reply);
}

enum err run_prepare(struct run *run, size_t keys)
{
    struct call *c = run->call;
    bool cluster = node_is_cluster(c->node), one_slot = cluster && (run->flags & (SCRIPT_PLAIN | SCRIPT_CROSS_SLOTS)) == 0;

    (void)txn_now(c->txn); /* time stands still from here on */
    run->key_count = keys;
    run->reach |= reach_of_arguments(c->node, c->argv, c->argc);
    run->roams = !cluster || (run->reach & REACH_ALL_SLOTS) != 0 || (!one_slot && (run->reach & REACH_OTHER_KEYS) != 0);
    run->own_slot = one_slot && keys > 0 ? hash_slot(c->argv[3]) : SLOTS;
    if ((run->reach & REACH_FLUSH) == 0 || c->session->in_exec || (c->command->flags & FACT_READONLY) != 0 || !txn_can_restart(c->txn))
        return OK;
    if (!c->executor->may_wait)
        return ERR_COLD;
    c->executor->stops_writer = true;
    TRY(txn_roam(c->txn));
    return txn_stop_writer(c->txn);
}

/* A script holds a reply in memory, as Lua values. */
static void refuse_large_reply(struct run *run, struct interpreter *it, uint64_t most)
{
    struct reply reply = {.out = &it->reply, .protocol = run->protocol, .error_at = SIZE_MAX};
    struct call c = {.reply = &reply};
    size_t size = it->reply.size;

    buf_reset(&it->reply);
    (void)reply_error(&c, "ERR the reply of %zu bytes does not fit into the %llu bytes of memory that a script may use. "
                          "Read the key in parts, for example with HSCAN or LRANGE", size, (unsigned long long)most);
}

int run_command(lua_State *lua, bool raise)
{
    struct interpreter *it = interpreter_from(lua);
    struct run *run = it->run;
    size_t count = (size_t)lua_gettop(lua);
    const struct command *command;
    const char *wrong;
    size_t most;
    enum err e;

    if (run == NULL)
        return luaL_error(lua, "redis.call/pcall can only be called inside a script invocation");
    run_go_on(lua);
    if ((wrong = words_take(lua, it, count)) != NULL) {
        push_error(lua, wrong, true);
        return raise ? lua_error(lua) : 1;
    }
    buf_reset(&it->reply);
    run->call->session->protocol = run->protocol;
    command = execute_resolve(run->call->executor, it->words, count);
    e = run_inside(run, it, command, it->words, count);
    if (__builtin_expect(e == ERR_COLD || e == ERR_BUSY, 0)) {
        run_go_on(lua); /* it may have been killed */
        return run_stop(lua, run, e);
    }
    lua_settop(lua, 0); /* thousands of words would leave no place for the reply */
    most = atomic_load_explicit(&run->scripts->memory_max, memory_order_relaxed);
    if (it->reply.size > most)
        refuse_large_reply(run, it, most);
    if (!vm_is_result_used(lua) && (it->reply.size == 0 || it->reply.data[0] != '-'))
        return 0;
    interpreter_permit(it, lua, it->reply.size);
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
