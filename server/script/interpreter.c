/*
 * interpreter.c - one LuaJIT state, with its compiler off: made, bounded in memory, and what it has compiled.
 *
 * LuaJIT's interpreter takes 0.54 of the processor time of Lua 5.1 for BullMQ's scripts (1.5 us against 2.8 us a script, commands not
 * counted) and 0.6 for a rate limiter's (0.24 us against 0.40 us): bench/micro/micro_lua.c.
 * Machine code is never made: it could not be interrupted.
 */
#include "server/script/library_priv.h"

#include <luajit.h>
#include <lualib.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/embedded.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/rng.h"
#include "server/node/node.h"

extern const struct embedded sandbox[]; /* sandbox.lua */

enum { COMPILED_MAX = 4096 }; /* of one interpreter: then it begins anew */

/* ---- Memory ---- */

static size_t memory_max(const struct interpreter *it)
{
    return atomic_load_explicit(&it->scripts->memory_max, memory_order_relaxed);
}

void interpreter_reserve(struct interpreter *it, lua_State *lua, size_t more)
{
    if (more > memory_max(it) || it->text.size + more > memory_max(it))
        luaL_error(lua, "not enough memory");
    (void)buf_reserve(&it->text, more);
}

static void *allocate(void *context, void *old, size_t old_size, size_t size)
{
    struct interpreter *it = context;
    void *p;

    if (size == 0) {
        free(old);
        it->bytes -= old_size;
        return NULL;
    }
    if (size > old_size && it->bounded && it->bytes + size - old_size > memory_max(it))
        return NULL; /* an error in the script: not enough memory */
    p = realloc(old, size);
    check(p != NULL);
    it->bytes += size - old_size;
    return p;
}

/* ---- Making one ---- */

static int native_load(lua_State *lua) /* text, name */
{
    struct buf *changed = &interpreter_from(lua)->text;
    const char *name = luaL_checkstring(lua, 2);
    size_t size;
    const char *text = luaL_checklstring(lua, 1, &size);

    buf_clear(changed);
    if (dialect_escapes(slice_of(text, size), changed)) {
        text = (const char *)changed->data;
        size = changed->size;
    }
    if (luaL_loadbufferx(lua, text, size, name, "t") != 0) {
        lua_pushnil(lua);
        lua_insert(lua, -2);
        return 2;
    }
    return 1;
}

static int native_go_on(lua_State *lua)
{
    run_go_on(lua);
    return 0;
}

static void open_library(lua_State *lua, const char *name, lua_CFunction open)
{
    lua_pushcfunction(lua, open);
    lua_pushstring(lua, name);
    lua_call(lua, 1, 0);
}

static void push_natives(lua_State *lua)
{
    static const struct {
        const char *name;
        lua_CFunction open;
    } libraries[] = {{"redis", api_open}, {"cjson", json_open}, {"cmsgpack", msgpack_open}, {"struct", pack_open}};

    lua_newtable(lua);
    lua_pushcfunction(lua, native_load);
    lua_setfield(lua, -2, "load");
    lua_pushcfunction(lua, native_go_on);
    lua_setfield(lua, -2, "go_on");
    lua_pushcfunction(lua, depth_check);
    lua_setfield(lua, -2, "check_depth");
    lua_pushcfunction(lua, depth_guard);
    lua_setfield(lua, -2, "guard");
    lua_newtable(lua);
    for (size_t i = 0; i < sizeof libraries / sizeof *libraries; i++) {
        lua_pushcfunction(lua, libraries[i].open);
        lua_call(lua, 0, 1);
        lua_setfield(lua, -2, libraries[i].name);
    }
    lua_setfield(lua, -2, "libraries");
}

/* Runs sandbox.lua, which gives the environment of all scripts and the function that compiles them. */
static int open_all(lua_State *lua)
{
    struct interpreter *it = interpreter_from(lua);

    open_library(lua, "", luaopen_base);
    open_library(lua, LUA_TABLIBNAME, luaopen_table);
    open_library(lua, LUA_STRLIBNAME, luaopen_string);
    open_library(lua, LUA_MATHLIBNAME, luaopen_math);
    open_library(lua, LUA_BITLIBNAME, luaopen_bit);
    open_library(lua, LUA_JITLIBNAME, luaopen_jit);
    check(luaJIT_setmode(lua, 0, LUAJIT_MODE_ENGINE | LUAJIT_MODE_OFF) == 1);
    if (luaL_loadbufferx(lua, (const char *)sandbox[0].data, sandbox[0].size, "=sandbox", "t") != 0)
        return lua_error(lua);
    push_natives(lua);
    lua_getfield(lua, LUA_REGISTRYINDEX, "_PRELOAD");
    lua_getfield(lua, -1, "jit.util");
    lua_remove(lua, -2);
    lua_call(lua, 0, 1);
    lua_getglobal(lua, "bit");
    lua_call(lua, 3, 3);
    it->load_mode = luaL_ref(lua, LUA_REGISTRYINDEX);
    it->compile = luaL_ref(lua, LUA_REGISTRYINDEX);
    it->globals = luaL_ref(lua, LUA_REGISTRYINDEX);
    lua_pushcfunction(lua, run_on_error);
    it->on_error = luaL_ref(lua, LUA_REGISTRYINDEX);
    return 0;
}

static void seed(struct interpreter *it, struct rng *rng)
{
    lua_State *lua = it->lua;

    lua_getglobal(lua, "math");
    lua_getfield(lua, -1, "randomseed");
    lua_pushnumber(lua, (lua_Number)(rng_next(rng) >> 11));
    lua_call(lua, 1, 0);
    lua_pop(lua, 1);
}

static void list_clear(struct interpreter *it);

static void close_interpreter(struct interpreter *it)
{
    functions_forget(it);
    list_clear(it);
    lua_close(it->lua);
    buf_free(&it->reply);
    buf_free(&it->numbers);
    buf_free(&it->text);
    buf_free(&it->shown);
    free(it->words);
    free(it->keys);
    free(it->slots);
    free(it);
}

void interpreter_free(struct interpreter *it)
{
    struct interpreter **at = &it->scripts->interpreters;

    pthread_mutex_lock(&it->scripts->lock);
    while (*at != it)
        at = &(*at)->next;
    *at = it->next;
    pthread_mutex_unlock(&it->scripts->lock);
    close_interpreter(it);
}

static void forget(struct prepared *base)
{
    interpreter_free((struct interpreter *)base);
}

/* An error outside of every lua_pcall. */
static int on_panic(lua_State *lua)
{
    log_event(LOG_WARNING, "scripts: an error that nobody catches: error=\"%s\"", lua_tostring(lua, -1));
    abort();
}

static struct interpreter *open_interpreter(struct scripts *s, struct rng *rng)
{
    struct interpreter *it = calloc(1, sizeof *it);

    check(it != NULL);
    it->base.free = forget;
    it->scripts = s;
    it->lua = lua_newstate(allocate, it);
    check(it->lua != NULL);
    lua_atpanic(it->lua, on_panic);
    if (lua_cpcall(it->lua, open_all, NULL) != 0) {
        log_event(LOG_WARNING, "scripts: the interpreter does not start: error=\"%s\"", lua_tostring(it->lua, -1));
        abort();
    }
    seed(it, rng);
    lua_gc(it->lua, LUA_GCCOLLECT, 0); /* what compiling the sandbox left */
    pthread_mutex_lock(&s->lock);
    it->next = s->interpreters;
    s->interpreters = it;
    pthread_mutex_unlock(&s->lock);
    return it;
}

struct interpreter *interpreter_new(struct scripts *s)
{
    struct rng rng;

    rng_seed(&rng, (uint64_t)clock_us(CLOCK_MONOTONIC));
    return open_interpreter(s, &rng);
}

struct interpreter *interpreter_of(struct executor *x)
{
    if (x->interpreter == NULL)
        x->interpreter = &open_interpreter(node_scripts(x->node), txn_rng(x->txn))->base;
    return (struct interpreter *)x->interpreter;
}

/* ---- Compiling ---- */

bool interpreter_compile(struct interpreter *it, struct slice text, const char *name)
{
    lua_State *lua = it->lua;
    int failed;

    lua_rawgeti(lua, LUA_REGISTRYINDEX, it->compile);
    lua_pushlstring(lua, (const char *)text.data, text.size);
    lua_pushstring(lua, name);
    it->bounded = true;
    failed = lua_pcall(lua, 2, 3, 0);
    it->bounded = false;
    if (failed != 0)
        return false;
    it->loops = lua_toboolean(lua, -1);
    lua_pop(lua, 1);
    if (lua_isnil(lua, -2)) {
        lua_remove(lua, -2);
        return false;
    }
    lua_pop(lua, 1);
    return true;
}

/* ---- What is compiled: a list, and two tables of places in it ---- */

static uint32_t sha_hash(const uint8_t *sha)
{
    uint32_t hash = 0;

    for (int i = 0; i < 8; i++)
        hash = hash << 4 | ((sha[i] & 15) + (sha[i] >> 6) * 9);
    return hash;
}

/* The place in an index where an entry's number plus one stands, or 0. */
static uint32_t *index_place(const struct compiled_list *l, uint32_t *index, uint64_t hash)
{
    return &index[hash & (2 * l->capacity - 1)];
}

static uint32_t *index_next(const struct compiled_list *l, uint32_t *index, uint32_t *place)
{
    return place + 1 == index + 2 * l->capacity ? index : place + 1;
}

static void index_add(struct compiled_list *l, uint32_t *index, uint64_t hash, uint32_t number)
{
    uint32_t *place = index_place(l, index, hash);

    while (*place != 0)
        place = index_next(l, index, place);
    *place = number + 1;
}

static void list_grow(struct compiled_list *l)
{
    l->capacity = l->capacity != 0 ? 2 * l->capacity : 64;
    l->entries = realloc(l->entries, l->capacity * sizeof *l->entries);
    free(l->by_sha);
    free(l->by_body);
    l->by_sha = calloc(2 * l->capacity, sizeof *l->by_sha);
    l->by_body = calloc(2 * l->capacity, sizeof *l->by_body);
    check(l->entries != NULL && l->by_sha != NULL && l->by_body != NULL);
    for (uint32_t i = 0; i < l->count; i++) {
        index_add(l, l->by_sha, sha_hash((const uint8_t *)l->entries[i].script->sha), i);
        index_add(l, l->by_body, l->entries[i].body_hash, i);
    }
}

static void list_clear(struct interpreter *it)
{
    struct compiled_list *l = &it->compiled;

    for (size_t i = 0; i < l->count; i++) {
        luaL_unref(it->lua, LUA_REGISTRYINDEX, l->entries[i].function);
        script_unref(l->entries[i].script);
    }
    free(l->entries);
    free(l->by_sha);
    free(l->by_body);
    *l = (struct compiled_list){0};
}

/* What was compiled before the last SCRIPT FLUSH is gone. */
static struct compiled_list *current_list(struct interpreter *it)
{
    uint64_t generation = cache_generation(it->scripts->cache);

    if (it->generation != generation) {
        list_clear(it);
        it->generation = generation;
    }
    return &it->compiled;
}

const struct compiled *compiled_by_sha(struct interpreter *it, struct slice sha)
{
    struct compiled_list *l = current_list(it);

    if (l->count == 0 || sha.size != SCRIPT_SHA)
        return NULL;
    for (uint32_t *at = index_place(l, l->by_sha, sha_hash(sha.data)); *at != 0; at = index_next(l, l->by_sha, at))
        if (strncasecmp(l->entries[*at - 1].script->sha, (const char *)sha.data, SCRIPT_SHA) == 0)
            return &l->entries[*at - 1];
    return NULL;
}

const struct compiled *compiled_by_body(struct interpreter *it, struct slice body)
{
    struct compiled_list *l = current_list(it);

    if (l->count == 0)
        return NULL;
    for (uint32_t *at = index_place(l, l->by_body, hash_sum(body)); *at != 0; at = index_next(l, l->by_body, at)) {
        const struct compiled *c = &l->entries[*at - 1];

        if (slice_equal(slice_of(c->script->body, c->script->size), body))
            return c;
    }
    return NULL;
}

static bool compile_script(struct interpreter *it, struct slice text)
{
    struct buf kept = {0};
    bool compiled = interpreter_compile(it, text, "@user_script");

    if (compiled && dialect_frames(text, &kept)) {
        if (interpreter_compile(it, buf_slice(&kept), "@user_script"))
            lua_remove(it->lua, -2);
        else
            lua_pop(it->lua, 1);
    }
    buf_free(&kept);
    return compiled;
}

enum err compiled_add(struct interpreter *it, struct script *take_script, const struct compiled **out)
{
    struct compiled_list *l = current_list(it);
    struct slice body = slice_of(take_script->body, take_script->size);
    struct header header;
    enum err e = header_parse(body, false, &header);

    if (e == OK && !compile_script(it, slice_of(body.data + header.size, body.size - header.size))) {
        e = err_set(ERR_INVALID, "ERR Error compiling script (new function): %s", lua_tostring(it->lua, -1));
        lua_pop(it->lua, 1);
    }
    if (e != OK) {
        script_unref(take_script);
        return e;
    }
    if (l->count == COMPILED_MAX)
        list_clear(it);
    if (l->count == l->capacity)
        list_grow(l);
    l->entries[l->count] = (struct compiled){.script = take_script, .body_hash = hash_sum(body), .flags = header.flags, .loops = it->loops,
                                             .reach = reach_of_text(it->scripts->node, body),
                                             .function = luaL_ref(it->lua, LUA_REGISTRYINDEX)};
    index_add(l, l->by_sha, sha_hash((const uint8_t *)take_script->sha), (uint32_t)l->count);
    index_add(l, l->by_body, l->entries[l->count].body_hash, (uint32_t)l->count);
    *out = &l->entries[l->count++];
    return OK;
}
