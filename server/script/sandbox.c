/*
 * sandbox.c - what scripts and function libraries see of Lua. It is made once in each interpreter and is the same in all of them.
 *
 * (1) A global variable exists only if this file names it.
 * (2) Every table that can be reached from the global variables, or as the metatable of strings, is read-only. A script therefore
 *     leaves nothing behind for the next one (CVE-2022-24735, CVE-2025-46818).
 * (3) Without getfenv, setfenv, newproxy and the debug library, no script reaches another one's environment or runs as a finalizer.
 */
#include "server/script/script_priv.h"

#include <lualib.h>

#include "base/log.h"
#include "server/script/vm/legacy/cdata.h"
#include "server/script/vm/legacy/lenient.h"

static const char *const kept_builtins[] = {
    "_VERSION", "assert", "coroutine", "error",  "gcinfo",       "getmetatable", "ipairs", "math",     "next",     "pairs",
    "rawequal", "rawget", "rawset",    "select", "setmetatable", "string",       "table",  "tonumber", "tostring", "type",
};

static const luaL_Reg own_libraries[] = {
    {"bit", bit_open}, {"cjson", json_open}, {"cmsgpack", msgpack_open}, {"os", os_open}, {"struct", pack_open},
};

/* Makes the table on top of the stack read-only, with its metatable and all tables in them. */
static void freeze(lua_State *lua)
{
    if (vm_is_readonly(lua, -1))
        return;
    vm_set_readonly(lua, -1, true);
    luaL_checkstack(lua, 4, "the sandbox is nested too deeply");
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1))
        if (lua_istable(lua, -1))
            freeze(lua);
    if (lua_getmetatable(lua, -1) != 0) {
        freeze(lua);
        lua_pop(lua, 1);
    }
}

static int refuse_missing(lua_State *lua)
{
    const char *name = lua_tostring(lua, 2);

    if (name != NULL && cdata_push_global(lua, name))
        return 1;
    return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'", name != NULL ? name : luaL_typename(lua, 2));
}

/* Reading a missing field of the table on top of the stack becomes an error. */
static void make_strict(lua_State *lua)
{
    lua_createtable(lua, 0, 1);
    lua_pushcfunction(lua, refuse_missing);
    lua_setfield(lua, -2, "__index");
    lua_setmetatable(lua, -2);
}

/* As in Redis, a base is ignored. Cairn 0.1.0 used it, and nothing else would tell the operator that the results have changed. */
static int math_log(lua_State *lua)
{
    const struct run *run = lua_isnumber(lua, 2) ? interpreter_from(lua)->run : NULL;

    if (run != NULL && !atomic_exchange(&run->scripts->warned_of_base, true))
        log_event(LOG_WARNING, "scripts: math.log ignores its second argument, as in Redis: script=%s", run->name);
    return vm_call_original(lua);
}

/* Lua's libraries go into the state's own table of globals, which no script gets. */
static void open_standard_libraries(lua_State *lua)
{
    static const lua_CFunction openers[] = {luaopen_base, luaopen_table, luaopen_string, luaopen_math};

    for (size_t i = 0; i < sizeof openers / sizeof *openers; i++) {
        lua_pushcfunction(lua, openers[i]);
        lua_call(lua, 0, 0);
    }
    lenient_replace(lua);
    lenient_string_replace(lua);
    traversal_replace(lua);
    lua_getglobal(lua, "math");
    vm_wrap(lua, "log", math_log);
    random_replace(lua);
    lua_getglobal(lua, "string");
    strings_replace(lua);
    lua_pushliteral(lua, "");
    lua_getmetatable(lua, -1);
    freeze(lua);
    lua_pop(lua, 4);
}

/* Pops the table of the server's functions, and gives it Redis' and Valkey's name in the table below it. */
static void set_api(lua_State *lua)
{
    lua_pushvalue(lua, -1);
    lua_setfield(lua, -3, "redis");
    lua_setfield(lua, -2, "server");
}

/* Pushes a table of global variables. */
static void push_globals(lua_State *lua)
{
    lua_newtable(lua);
    for (size_t i = 0; i < sizeof kept_builtins / sizeof *kept_builtins; i++) {
        lua_getglobal(lua, kept_builtins[i]);
        lua_setfield(lua, -2, kept_builtins[i]);
    }
    builtins_replace(lua);
    for (size_t i = 0; i < sizeof own_libraries / sizeof *own_libraries; i++) {
        (void)own_libraries[i].func(lua);
        lua_setfield(lua, -2, own_libraries[i].name);
    }
    (void)api_open(lua);
    lua_pushnil(lua);
    lua_setfield(lua, -2, "register_function");
    set_api(lua);
    lua_pushvalue(lua, -1);
    lua_setfield(lua, -2, "_G");
    make_strict(lua);
    freeze(lua);
}

static bool is_for_loading(const char *name)
{
    return strcmp(name, "register_function") == 0 || strcmp(name, "log") == 0 || strncmp(name, "LOG_", 4) == 0 ||
           strncmp(name, "REDIS_", 6) == 0;
}

/* Pushes the global variables that the text of a library sees while it is loaded. */
static void push_loading_globals(lua_State *lua)
{
    lua_newtable(lua);
    (void)api_open(lua);
    for (lua_pushnil(lua); lua_next(lua, -2) != 0;) {
        lua_pop(lua, 1);
        if (is_for_loading(lua_tostring(lua, -1)))
            continue;
        lua_pushvalue(lua, -1);
        lua_pushnil(lua);
        lua_rawset(lua, -4);
    }
    make_strict(lua);
    set_api(lua);
    make_strict(lua);
    freeze(lua);
}

void sandbox_set_loading(struct interpreter *it, bool loading)
{
    lua_rawgeti(it->lua, LUA_REGISTRYINDEX, it->library_environment);
    lua_getmetatable(it->lua, -1);
    vm_set_readonly(it->lua, -1, false);
    lua_rawgeti(it->lua, LUA_REGISTRYINDEX, loading ? it->loading_globals : it->library_globals);
    lua_setfield(it->lua, -2, "__index");
    vm_set_readonly(it->lua, -1, true);
    lua_pop(it->lua, 2);
}

void sandbox_set_arguments(struct interpreter *it, const struct slice *words, size_t count, size_t key_count)
{
    lua_State *lua = it->lua;

    lua_rawgeti(lua, LUA_REGISTRYINDEX, it->globals);
    vm_set_readonly(lua, -1, false);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, it->keys_name);
    vm_push_words(lua, words, key_count);
    lua_rawset(lua, -3);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, it->argv_name);
    vm_push_words(lua, count > 0 ? words + key_count : NULL, count - key_count);
    lua_rawset(lua, -3);
    vm_set_readonly(lua, -1, true);
    lua_pop(lua, 1);
}

void sandbox_open(struct interpreter *it)
{
    lua_State *lua = it->lua;

    open_standard_libraries(lua);
    push_globals(lua);
    it->globals = luaL_ref(lua, LUA_REGISTRYINDEX);
    push_globals(lua); /* functions get their keys as arguments, and must not see the KEYS and ARGV of the last script */
    it->library_globals = luaL_ref(lua, LUA_REGISTRYINDEX);
    push_loading_globals(lua);
    it->loading_globals = luaL_ref(lua, LUA_REGISTRYINDEX);
    lua_newtable(lua);
    make_strict(lua);
    freeze(lua);
    it->library_environment = luaL_ref(lua, LUA_REGISTRYINDEX);
    sandbox_set_loading(it, false);
    lua_pushliteral(lua, "KEYS");
    it->keys_name = luaL_ref(lua, LUA_REGISTRYINDEX);
    lua_pushliteral(lua, "ARGV");
    it->argv_name = luaL_ref(lua, LUA_REGISTRYINDEX);
}
