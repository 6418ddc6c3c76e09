/*
 * run.c - one script from EVAL to its reply. The commands that it calls: run_command.c.
 *
 * The script runs in the transaction of its EVAL: the slots of the declared keys are locked, the log gets one frame.
 *
 * A script that cannot go on here (data on disk, a held lock) and has changed nothing stops: run.stop is set and an error is raised that
 * no pcall keeps. EVAL returns run.stop, and a thread that may wait runs it again from its start.
 */
#include "server/script/script_priv.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/array.h"
#include "server/node/node.h"
#include "server/run/errors.h"

/* ---- Stopping ---- */

int run_stop(lua_State *lua, struct run *run, enum err why)
{
    run->stop = why;
    lua_pushliteral(lua, "the script goes on elsewhere");
    return lua_error(lua);
}

bool run_must_end(lua_State *lua)
{
    const struct run *run = interpreter_from(lua)->run;

    return run != NULL && (run->stop != OK || run->killed);
}

void run_go_on(lua_State *lua)
{
    struct run *run = interpreter_from(lua)->run;

    if (run == NULL)
        return;
    if (run->stop != OK)
        run_stop(lua, run, run->stop);
    if (run->killed) {
        push_error(lua, run->is_function ? "Script killed by user with FUNCTION KILL." : "Script killed by user with SCRIPT KILL...", true);
        lua_error(lua);
    }
}

/* ---- The script's frame ---- */

static void note_place(lua_State *lua, const lua_Debug *where)
{
    lua_pushliteral(lua, "source");
    lua_pushstring(lua, where->source);
    lua_rawset(lua, 1);
    lua_pushliteral(lua, "line");
    lua_pushinteger(lua, where->currentline);
    lua_rawset(lua, 1);
}

static bool find_frame(lua_State *lua, int level, lua_Debug *where)
{
    return lua_getstack(lua, level, where) != 0 && lua_getinfo(lua, "Sl", where) != 0;
}

/* An error gets the place where it happened, or where the C function that raised it was called: {err, source, line}. */
int run_on_error(lua_State *lua)
{
    lua_Debug where;

    if (lua_type(lua, 1) != LUA_TTABLE) {
        if (lua_tostring(lua, 1) == NULL) {
            lua_pushstring(lua, lua_isboolean(lua, 1) ? (lua_toboolean(lua, 1) ? "true" : "false") : luaL_typename(lua, 1));
            lua_replace(lua, 1);
        }
        push_error(lua, lua_tostring(lua, 1), true);
        lua_replace(lua, 1);
    }
    lua_settop(lua, 1);
    if (!vm_is_readonly(lua, 1) && find_frame(lua, 1, &where) && (strcmp(where.what, "C") != 0 || find_frame(lua, 2, &where)))
        note_place(lua, &where);
    return 1;
}

/* "text script: name, on @user_script:1." */
static void write_failure(struct call *c, lua_State *lua, const char *name)
{
    const char *text = NULL, *source = NULL;
    int line = 0;

    if (lua_type(lua, -1) == LUA_TTABLE) {
        push_field(lua, -1, "err");
        text = lua_tostring(lua, -1);
        push_field(lua, -2, "source");
        source = lua_tostring(lua, -1);
        push_field(lua, -3, "line");
        line = (int)lua_tointeger(lua, -1);
        push_field(lua, -4, ERROR_COUNTED);
        c->reply->counted = lua_toboolean(lua, -1);
        lua_pop(lua, 4); /* the table holds them */
    } else {
        text = lua_tostring(lua, -1);
        if (text != NULL)
            text = lua_pushfstring(lua, "ERR %s", text);
    }
    if (text == NULL)
        text = "ERR unknown error";
    if (source != NULL)
        text = lua_pushfstring(lua, "%s script: %s, on %s:%d.", text, name, source, line);
    else
        text = lua_pushfstring(lua, "%s script: %s", text, name);
    script_reply_error(c, slice_str(text));
}

static void write_result(struct call *c, lua_State *lua, struct run *run)
{
    size_t mark = c->reply->out->size;

    run->reply_end = mark + atomic_load_explicit(&run->scripts->memory_max, memory_order_relaxed);
    lua_to_reply(c, lua, run->protocol);
    if (run->too_long) {
        c->reply->out->size = mark;
        (void)reply_error(c, "ERR the reply is too long script: %s", run->name);
    }
}

/* What the call's session and executor are lent for while the script runs. */
struct lent {
    struct slice *keys;
    slot_t *slots;
    size_t key_capacity, slot_capacity, key_count, slot_count;
    unsigned db;
    int protocol;
    bool in_script;
};

enum { KEYS_AT_FIRST = 16 };

static void lend(struct interpreter *it, struct run *run, struct lent *l)
{
    struct executor *x = run->call->executor;
    struct session *s = run->call->session;
    size_t held_count; /* an earlier command of the same EXEC may have locked more than its keys */
    const slot_t *held = txn_slots(x->txn, &held_count);

    *l = (struct lent){.keys = x->keys, .slots = x->slots, .key_capacity = x->key_capacity, .slot_capacity = x->slot_capacity,
                       .key_count = x->key_count, .slot_count = x->slot_count, .db = s->db, .protocol = s->protocol,
                       .in_script = s->in_script};
    run->slots = x->slots;
    run->slot_count = x->slot_count;
    run_note_locked(it, held, held_count);
    if (it->key_capacity == 0) {
        it->key_capacity = it->slot_capacity = KEYS_AT_FIRST;
        it->keys = array_grow(NULL, it->key_capacity, sizeof *it->keys);
        it->slots = xmalloc(it->slot_capacity * sizeof *it->slots);
    }
    x->keys = it->keys;
    x->slots = it->slots;
    x->key_capacity = it->key_capacity;
    x->slot_capacity = it->slot_capacity;
    s->in_script = true;
    x->script_us = 0;
    json_defaults(&it->json);
    it->run = run;
}

static void give_back(struct interpreter *it, struct run *run, const struct lent *l)
{
    struct executor *x = run->call->executor;
    struct session *s = run->call->session;

    it->keys = x->keys;
    it->slots = x->slots;
    it->key_capacity = x->key_capacity;
    it->slot_capacity = x->slot_capacity;
    x->keys = l->keys;
    x->slots = l->slots;
    x->key_capacity = l->key_capacity;
    x->slot_capacity = l->slot_capacity;
    x->key_count = l->key_count;
    x->slot_count = l->slot_count;
    s->db = l->db;
    s->protocol = l->protocol;
    s->in_script = l->in_script;
    txn_select(x->txn, s->db);
    buf_reset(&it->reply);
    it->run = NULL;
}

enum err run_function(struct interpreter *it, struct run *run, int arguments)
{
    lua_State *lua = it->lua;
    struct call *c = run->call;
    int base = lua_gettop(lua) - arguments, failed;
    struct lent lent;

    run->scripts = it->scripts;
    lend(it, run, &lent);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, it->on_error);
    lua_insert(lua, base);
    interpreter_permit_begin(it);
    watch_begin(it);
    it->bounded = true;
    failed = lua_pcall(lua, arguments, 1, base);
    it->bounded = false;
    watch_end(it);
    habits_note(run);
    c->session->protocol = lent.protocol;
    if (run->stop == OK) {
        if (failed != 0)
            write_failure(c, lua, run->name);
        else
            write_result(c, lua, run);
    }
    give_back(it, run, &lent);
    lua_settop(lua, base - 1);
    interpreter_tidy(it);
    c->session->random_scripts += run->has_random && run->stop == OK;
    return run->stop != OK ? run->stop : failed != 0 ? ERR_REPLIED : OK;
}
