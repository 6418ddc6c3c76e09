/*
 * strings.c - guards around the functions of the string library that could overflow the thread's stack, and a faster string.rep.
 *
 * Lua limits nested calls of C functions to 200, but string.gsub and string.format have 8 KB on the stack for each of them. The
 * pattern matcher is recursive and has no limit at all. A thread has at least two megabytes of stack.
 */
#include "server/script/script_priv.h"

#include <stdio.h>

#include "server/script/cdata.h"

enum {
    STACK_BYTES_MAX = 1 << 20, /* of the thread's stack, for one script */
    PATTERN_DEPTH_MAX = 5000,  /* each level takes about 100 bytes */
    SPECIFIER_BYTES_MAX = 16,
};

void strings_check_stack(lua_State *lua)
{
    const char *here = __builtin_frame_address(0), *begin = interpreter_from(lua)->stack;

    if (begin != NULL && begin - here > STACK_BYTES_MAX)
        luaL_error(lua, "C stack overflow");
}

/* ---- Patterns ---- */

/* The matcher goes one level deeper for each repetition and each parenthesis. Escaped ones are counted too, to be safe. */
static void check_pattern(lua_State *lua)
{
    size_t size = 0, depth = 0;
    const char *pattern = lua_type(lua, 2) == LUA_TSTRING ? lua_tolstring(lua, 2, &size) : NULL;

    if (size <= PATTERN_DEPTH_MAX)
        return;
    for (size_t i = 0; i < size; i++)
        depth += strchr("?*+-()", pattern[i]) != NULL;
    if (depth > PATTERN_DEPTH_MAX)
        luaL_error(lua, "pattern too complex");
}

static int string_match(lua_State *lua)
{
    check_pattern(lua);
    return builtins_call_original(lua);
}

static int string_find(lua_State *lua)
{
    return lua_toboolean(lua, 4) ? builtins_call_original(lua) : string_match(lua);
}

static int string_gsub(lua_State *lua)
{
    strings_check_stack(lua);
    return string_match(lua);
}

/* ---- string.format. Cairn 0.1.0 accepted any value for %s and %q, and had %a, %A, %F and %p; Redis raises errors for these. ---- */

static void convert_to_string(lua_State *lua, int index)
{
    if (luaL_callmeta(lua, index, "__tostring") == 0) {
        if (lua_isnil(lua, index) || lua_isboolean(lua, index))
            lua_pushstring(lua, lua_isnil(lua, index) ? "nil" : lua_toboolean(lua, index) ? "true" : "false");
        else
            lua_pushfstring(lua, "%s: %p", luaL_typename(lua, index), lua_topointer(lua, index));
    }
    lua_replace(lua, index);
}

/* Whether Lua's own function would refuse this conversion of the argument, and LuaJIT did not. */
static bool is_extension(lua_State *lua, int index, char conversion)
{
    return strchr("aAFp", conversion) != NULL || (strchr("diouxX", conversion) != NULL && cdata_at(lua, index).kind >= CDATA_SIGNED);
}

/* Replaces the argument with its text. The specifier lacks its conversion, and has room for it. */
static void convert_argument(lua_State *lua, int index, char *specifier, char conversion)
{
    const void *address = lua_type(lua, index) == LUA_TSTRING ? lua_tostring(lua, index) : lua_topointer(lua, index);
    size_t size = strlen(specifier);
    char text[512] = "NULL";

    if (conversion == 'p') { /* LuaJIT ignores the flags and the width */
        if (address != NULL)
            snprintf(text, sizeof text, "%p", address);
    } else if (strchr("aAF", conversion) != NULL) {
        specifier[size] = conversion;
        snprintf(text, sizeof text, specifier, luaL_checknumber(lua, index));
    } else {
        memcpy(specifier + size, (char[]){'l', 'l', conversion}, 3);
        snprintf(text, sizeof text, specifier, (unsigned long long)cdata_at(lua, index).bits);
    }
    lua_pushstring(lua, text);
    lua_replace(lua, index);
}

/* Formats the argument here, and changes the specifier from `at` to `end` into "%s". Returns false if Lua would refuse its flags. */
static bool convert_extension(lua_State *lua, int index, const char *at, const char *end)
{
    char specifier[SPECIFIER_BYTES_MAX + sizeof "ll"] = "";
    size_t size;
    const char *format = lua_tolstring(lua, 1, &size);

    if (end - at >= SPECIFIER_BYTES_MAX)
        return false;
    memcpy(specifier, at, (size_t)(end - 1 - at));
    convert_argument(lua, index, specifier, end[-1]);
    lua_pushlstring(lua, format, (size_t)(at - format));
    lua_pushliteral(lua, "%s");
    lua_pushlstring(lua, end, size - (size_t)(end - format));
    lua_concat(lua, 3);
    lua_replace(lua, 1);
    return true;
}

static const char *skip_digits(const char *at)
{
    for (int i = 0; i < 2 && *at >= '0' && *at <= '9'; i++)
        at++;
    return at;
}

static int string_format(lua_State *lua)
{
    const char *format = luaL_checkstring(lua, 1), *at = format, *end;

    strings_check_stack(lua);
    for (int index = 2; index <= lua_gettop(lua) && (at = strchr(at, '%')) != NULL; at = end) {
        end = skip_digits(at + 1 + strspn(at + 1, "-+ #0"));
        end = *end == '.' ? skip_digits(end + 1) : end;
        if (*end++ == '\0')
            break;
        if ((end[-1] == 's' || end[-1] == 'q') && !lua_isstring(lua, index)) {
            convert_to_string(lua, index);
        } else if (is_extension(lua, index, end[-1])) {
            size_t offset = (size_t)(at - format);

            if (!convert_extension(lua, index, at, end))
                break;
            format = lua_tostring(lua, 1);
            end = format + offset + 2;
        }
        index += end[-1] != '%';
    }
    return builtins_call_original(lua);
}

/* ---- string.rep. Lua's own appends byte by byte, and would notice the memory limit only after reaching it. ---- */

static int string_rep(lua_State *lua)
{
    struct interpreter *it = interpreter_from(lua);
    size_t size;
    const char *text = luaL_checklstring(lua, 1, &size);
    int count = luaL_checkint(lua, 2);
    size_t total = count > 0 ? size * (size_t)count : 0;

    buf_clear(&it->text);
    interpreter_reserve(it, lua, total);
    buf_append(&it->text, text, total > 0 ? size : 0);
    while (it->text.size < total)
        buf_append(&it->text, it->text.data, it->text.size < total - it->text.size ? it->text.size : total - it->text.size);
    lua_pushlstring(lua, total > 0 ? (const char *)it->text.data : "", total);
    return 1;
}

void strings_replace(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"find", string_find}, {"match", string_match},   {"gmatch", string_match},
        {"gsub", string_gsub}, {"format", string_format}, {"rep", string_rep},
    };

    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++)
        builtins_wrap(lua, functions[i].name, functions[i].func);
    lua_getfield(lua, -1, "gmatch");
    lua_setfield(lua, -2, "gfind");
}
