/*
 * strings.c - guards around the functions of the string library that could overflow the thread's stack, and a faster string.rep.
 *
 * string.gsub and string.format have 8 KB on the stack while they call the script's functions. The pattern matcher is recursive and has no
 * limit of its own.
 */
#include "server/script/script_priv.h"

#include <math.h>
#include <stdio.h>

#include "server/script/vm/legacy/cdata.h"

#define FORMAT_FLAGS "-+ #0"

enum {
    PATTERN_DEPTH_MAX = 5000, /* each level takes about 100 bytes */
    FLAGS_MAX = sizeof FORMAT_FLAGS - 1,
    SPECIFIER_BYTES_MAX = FLAGS_MAX + sizeof "%99.99lld",
};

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
    return builtins_call_original(lua);
}

static int string_find(lua_State *lua)
{
    return lua_toboolean(lua, 4) ? builtins_call_original(lua) : string_match(lua);
}

static int string_gsub(lua_State *lua)
{
    depth_check(lua);
    return string_match(lua);
}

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

    depth_check(lua);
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
    return builtins_call_original(lua);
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

void strings_replace(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"find", string_find},     {"match", string_match}, {"gmatch", string_match}, {"gsub", string_gsub},
        {"format", string_format}, {"rep", string_rep},     {"byte", string_byte},
    };

    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++)
        builtins_wrap(lua, functions[i].name, functions[i].func);
    lua_getfield(lua, -1, "gmatch");
    lua_setfield(lua, -2, "gfind");
}
