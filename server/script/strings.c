/*
 * strings.c - guards around the functions of the string library that could overflow the thread's stack, and a faster string.rep.
 *
 * string.gsub has 8 KB on the stack while it calls the script's functions. The pattern matcher is recursive and has no limit of its own.
 */
#include "server/script/script_priv.h"

#include "server/script/vm/legacy/depth.h"

enum { PATTERN_DEPTH_MAX = 5000 }; /* each level takes about 100 bytes */

/* ---- Patterns ---- */

/* Skips one character, class, set or %b of a pattern, which ends at a zero byte. */
static const char *skip_item(const char *at)
{
    if (*at == '%')
        return at + strnlen(at, at[1] == 'b' ? 4 : 2);
    if (*at++ != '[')
        return at;
    at += *at == '^';
    do
        at += strnlen(at, *at == '%' ? 2 : 1);
    while (*at != ']' && *at != '\0');
    return at + (*at == ']');
}

/* The matcher goes one level deeper for each repetition and each parenthesis. */
static void check_pattern(lua_State *lua)
{
    size_t size = 0, depth = 0;
    const char *pattern = lua_type(lua, 2) == LUA_TSTRING ? lua_tolstring(lua, 2, &size) : NULL;

    if (size <= PATTERN_DEPTH_MAX)
        return;
    for (const char *at = pattern; *at != '\0'; at = skip_item(at))
        depth += strchr("?*+-()", *at) != NULL;
    if (depth > PATTERN_DEPTH_MAX)
        luaL_error(lua, "pattern too complex");
}

static int string_match(lua_State *lua)
{
    check_pattern(lua);
    return vm_call_original(lua);
}

static int string_find(lua_State *lua)
{
    return lua_toboolean(lua, 4) ? vm_call_original(lua) : string_match(lua);
}

static int string_gsub(lua_State *lua)
{
    depth_check(lua);
    return string_match(lua);
}

/* ---- string.rep. Lua's own appends byte by byte, and would notice the memory limit only after reaching it. ---- */

/* Redis ignores a separator. A number there is more likely the second result of a call such as math.modf, and is ignored here too. */
static int string_rep(lua_State *lua)
{
    struct interpreter *it = interpreter_from(lua);
    size_t size, separator_size = 0;
    const char *text = luaL_checklstring(lua, 1, &size);
    int count = luaL_checkint(lua, 2);
    const char *separator = count > 1 && lua_type(lua, 3) == LUA_TSTRING ? lua_tolstring(lua, 3, &separator_size) : "";
    size_t total = count > 0 ? (size + separator_size) * (size_t)count - separator_size : 0;

    buf_clear(&it->text);
    interpreter_reserve(it, lua, total);
    buf_append(&it->text, text, total > 0 ? size : 0);
    buf_append(&it->text, separator, separator_size);
    while (it->text.size < total)
        buf_append(&it->text, it->text.data, it->text.size < total - it->text.size ? it->text.size : total - it->text.size);
    lua_pushlstring(lua, total > 0 ? (const char *)it->text.data : "", total);
    return 1;
}

void strings_replace(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"find", string_find}, {"match", string_match}, {"gmatch", string_match}, {"gsub", string_gsub}, {"rep", string_rep},
    };

    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++)
        vm_wrap(lua, functions[i].name, functions[i].func);
    lua_getfield(lua, -1, "gmatch");
    lua_setfield(lua, -2, "gfind");
}
