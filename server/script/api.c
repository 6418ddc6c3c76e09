/*
 * api.c - the functions of `redis`, but for call and pcall (run.c).
 */
#include "server/script/library_priv.h"

#include <stdio.h>

#include "base/log.h"

enum { VERSION_NUMBER = 0x070400 };

void push_error(lua_State *lua, const char *text, bool code)
{
    lua_createtable(lua, 0, 1);
    lua_pushfstring(lua, "%s%s", code ? "ERR " : "", text);
    lua_setfield(lua, -2, "err");
}

static int refuse(lua_State *lua, const char *text)
{
    push_error(lua, text, true);
    return lua_error(lua);
}

static int api_sha1hex(lua_State *lua)
{
    char sha[SCRIPT_SHA + 1];
    size_t size;
    const char *text;

    if (lua_gettop(lua) != 1)
        return refuse(lua, "wrong number of arguments");
    text = lua_tolstring(lua, 1, &size);
    script_sha(slice_of(text != NULL ? text : "", text != NULL ? size : 0), sha);
    lua_pushstring(lua, sha);
    return 1;
}

/* error_reply gives its text a code, if it has none: "My-Error text" has one, "text" not. */
static int api_error_reply(lua_State *lua)
{
    const char *text;

    if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING) {
        push_error(lua, "wrong number or type of arguments", true);
        return 1;
    }
    text = lua_tostring(lua, 1);
    if (text[0] == '-')
        text++;
    push_error(lua, text, strchr(text, ' ') == NULL);
    return 1;
}

static int api_status_reply(lua_State *lua)
{
    if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING) {
        push_error(lua, "wrong number or type of arguments", true);
        return 1;
    }
    lua_createtable(lua, 0, 1);
    lua_pushvalue(lua, 1);
    lua_setfield(lua, -2, "ok");
    return 1;
}

static int api_log(lua_State *lua)
{
    static const enum log_level levels[] = {LOG_DEBUG_, LOG_VERBOSE, LOG_NOTICE, LOG_WARNING};
    int count = lua_gettop(lua);
    lua_Number level;
    luaL_Buffer text;

    if (count < 2)
        return refuse(lua, "redis.log() requires two arguments or more.");
    if (lua_type(lua, 1) != LUA_TNUMBER)
        return refuse(lua, "First argument must be a number (log level).");
    level = lua_tonumber(lua, 1);
    if (!(level >= 0 && level <= 3))
        return refuse(lua, "Invalid debug level.");
    luaL_buffinit(lua, &text);
    for (int i = 2; i <= count; i++) {
        if (lua_tostring(lua, i) == NULL)
            continue;
        if (i > 2)
            luaL_addchar(&text, ' ');
        lua_pushvalue(lua, i);
        luaL_addvalue(&text);
    }
    luaL_pushresult(&text);
    log_event(levels[(int)level], "script: %s", lua_tostring(lua, -1));
    return 0;
}

static int api_setresp(lua_State *lua)
{
    const struct interpreter *it = interpreter_from(lua);
    lua_Number version;

    if (lua_gettop(lua) != 1)
        return refuse(lua, "redis.setresp() requires one argument.");
    version = lua_tonumber(lua, 1);
    if (version != 2 && version != 3)
        return refuse(lua, "RESP version must be 2 or 3.");
    if (it->run != NULL)
        it->run->protocol = (int)version;
    return 0;
}

static int api_replicate_commands(lua_State *lua)
{
    lua_pushboolean(lua, 1);
    return 1;
}

static int api_set_repl(lua_State *lua)
{
    lua_Number flags;

    if (lua_gettop(lua) != 1)
        return refuse(lua, "redis.set_repl() requires one argument.");
    flags = lua_tonumber(lua, 1);
    if (!(flags >= 0 && flags <= 3))
        return refuse(lua, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
    return 0; /* what a script changes is in the log in any case, and so with the replicas */
}

static int api_nothing(lua_State *lua) /* breakpoint, debug: there is no debugger */
{
    (void)lua;
    return 0;
}

static int api_breakpoint(lua_State *lua)
{
    lua_pushboolean(lua, 0);
    return 1;
}

static int api_call(lua_State *lua)
{
    return run_command(lua, true);
}

static int api_pcall(lua_State *lua)
{
    return run_command(lua, false);
}

static int api_acl_check_cmd(lua_State *lua)
{
    return run_check_command(lua);
}

int api_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"call", api_call},
        {"pcall", api_pcall},
        {"log", api_log},
        {"sha1hex", api_sha1hex},
        {"error_reply", api_error_reply},
        {"status_reply", api_status_reply},
        {"setresp", api_setresp},
        {"replicate_commands", api_replicate_commands},
        {"set_repl", api_set_repl},
        {"breakpoint", api_breakpoint},
        {"debug", api_nothing},
        {"acl_check_cmd", api_acl_check_cmd},
        {"register_function", library_register},
    };
    static const struct {
        const char *name;
        int value;
    } numbers[] = {
        {"LOG_DEBUG", 0}, {"LOG_VERBOSE", 1}, {"LOG_NOTICE", 2}, {"LOG_WARNING", 3}, {"REPL_NONE", 0}, {"REPL_AOF", 1},
        {"REPL_SLAVE", 2}, {"REPL_REPLICA", 2}, {"REPL_ALL", 3}, {"REDIS_VERSION_NUM", VERSION_NUMBER},
    };

    lua_newtable(lua);
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        lua_pushcfunction(lua, functions[i].func);
        lua_setfield(lua, -2, functions[i].name);
    }
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        lua_pushinteger(lua, numbers[i].value);
        lua_setfield(lua, -2, numbers[i].name);
    }
    lua_pushstring(lua, "7.4.0");
    lua_setfield(lua, -2, "REDIS_VERSION");
    return 1;
}
