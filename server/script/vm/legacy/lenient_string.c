/*
 * lenient_string.c - string.format and string.byte, with the arguments that only LuaJIT accepted.
 */
#include "server/script/vm/legacy/lenient.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "server/script/vm/legacy/cdata.h"
#include "server/script/vm/legacy/depth.h"

#define FORMAT_FLAGS "-+ #0"

enum { FLAGS_MAX = sizeof FORMAT_FLAGS - 1, SPECIFIER_BYTES_MAX = FLAGS_MAX + sizeof "%99.99lld" };

/* ---- string.format. Cairn 0.1.0 accepted any value for %s and %q, repeated flags, and %a, %A, %F and %p; Redis raises errors. ---- */

static void convert_to_string(lua_State *lua, int index)
{
    if (luaL_callmeta(lua, index, "__tostring") != 0)
        lua_replace(lua, index);
    if (lua_isstring(lua, index))
        return;
    if (lua_isnil(lua, index) || lua_isboolean(lua, index))
        lua_pushstring(lua, lua_isnil(lua, index) ? "nil" : lua_toboolean(lua, index) ? "true" : "false");
    else if (lua_topointer(lua, index) == NULL)
        lua_pushliteral(lua, "userdata: NULL"); /* cjson.null */
    else
        lua_pushfstring(lua, "%s: %p", luaL_typename(lua, index), lua_topointer(lua, index));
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
        lua_Number number = luaL_checknumber(lua, index);

        specifier[size] = conversion;
        snprintf(text, sizeof text, specifier, isnan(number) ? fabs(number) : number);
    } else {
        memcpy(specifier + size, (char[]){'l', 'l', conversion}, 3);
        snprintf(text, sizeof text, specifier, (unsigned long long)cdata_at(lua, index).bits);
    }
    lua_pushstring(lua, text);
    lua_replace(lua, index);
}

/* Replaces the part of the format from `at` to `end`, and returns the end of the replacement in the new format. */
static const char *replace_in_format(lua_State *lua, const char *at, const char *end, const char *replacement)
{
    size_t size;
    const char *format = lua_tolstring(lua, 1, &size);
    size_t before = (size_t)(at - format);

    lua_pushlstring(lua, format, before);
    lua_pushstring(lua, replacement);
    lua_pushlstring(lua, end, size - (size_t)(end - format));
    lua_concat(lua, 3);
    lua_replace(lua, 1);
    return lua_tostring(lua, 1) + before + strlen(replacement);
}

/* Formats the argument here, and changes the specifier from `at` to `end` into "%s". */
static const char *convert_extension(lua_State *lua, int index, const char *at, const char *end)
{
    char specifier[SPECIFIER_BYTES_MAX] = "";

    memcpy(specifier, at, (size_t)(end - 1 - at));
    convert_argument(lua, index, specifier, end[-1]);
    return replace_in_format(lua, at, end, "%s");
}

/* Keeps one of each flag in the specifier, and returns where it begins in the new format. */
static const char *remove_repeated_flags(lua_State *lua, const char *at, size_t flag_count)
{
    char kept[1 + FLAGS_MAX + 1] = "%";

    for (const char *flag = FORMAT_FLAGS; *flag != '\0'; flag++)
        if (memchr(at + 1, *flag, flag_count) != NULL)
            kept[strlen(kept)] = *flag;
    return replace_in_format(lua, at, at + 1 + flag_count, kept) - strlen(kept);
}

static const char *next_specifier(lua_State *lua, const char *from)
{
    size_t size;
    const char *format = lua_tolstring(lua, 1, &size);

    return memchr(from, '%', size - (size_t)(from - format));
}

static const char *skip_digits(const char *at)
{
    for (int i = 0; i < 2 && *at >= '0' && *at <= '9'; i++)
        at++;
    return at;
}

static int string_format(lua_State *lua)
{
    const char *at = luaL_checkstring(lua, 1), *end;

    depth_check(lua); /* Lua's own function has 8 KB on the stack, and __tostring may call this one again */
    for (int index = 2; index <= lua_gettop(lua) && (at = next_specifier(lua, at)) != NULL; at = end) {
        size_t flag_count = strspn(at + 1, FORMAT_FLAGS);

        if (flag_count > FLAGS_MAX) {
            end = remove_repeated_flags(lua, at, flag_count);
            continue;
        }
        end = skip_digits(at + 1 + flag_count);
        end = *end == '.' ? skip_digits(end + 1) : end;
        if (*end++ == '\0')
            break;
        if ((end[-1] == 's' || end[-1] == 'q') && !lua_isstring(lua, index))
            convert_to_string(lua, index);
        else if (is_extension(lua, index, end[-1]))
            end = convert_extension(lua, index, at, end);
        index += end[-1] != '%';
    }
    return vm_call_original(lua);
}

/* ---- string.byte. Lua's own counts its arguments against the limit for its results, and LuaJIT did not. ---- */

static lua_Integer position_in(size_t size, lua_Integer position)
{
    position += position < 0 ? (lua_Integer)size + 1 : 0;
    return position < 0 ? 0 : position;
}

static int string_byte(lua_State *lua)
{
    size_t size;
    const char *text = luaL_checklstring(lua, 1, &size);
    lua_Integer first = position_in(size, luaL_optinteger(lua, 2, 1)), last = position_in(size, luaL_optinteger(lua, 3, first));
    int count;

    first = first < 1 ? 1 : first;
    last = (size_t)last > size ? (lua_Integer)size : last;
    if (first > last)
        return 0;
    count = last - first < LUAI_MAXCSTACK ? (int)(last - first) + 1 : LUAI_MAXCSTACK + 1;
    lua_settop(lua, 0); /* the collector does not run below, so the text stays */
    luaL_checkstack(lua, count, "string slice too long");
    for (int i = 0; i < count; i++)
        lua_pushinteger(lua, (unsigned char)text[first - 1 + i]);
    return count;
}

void lenient_string_replace(lua_State *lua)
{
    lua_getglobal(lua, "string");
    vm_wrap(lua, "format", string_format);
    vm_wrap(lua, "byte", string_byte);
    lua_pop(lua, 1);
}
