/*
 * convert.c - replies as Lua values, and Lua values as replies: Redis' table of conversions, for RESP2 and RESP3.
 *
 *   reply      Lua                              Lua                     reply
 *   :1         number                           number                  :truncated
 *   $3 abc     string                           string                  bulk string
 *   +OK -ERR   {ok=} {err=}                     {ok=} {err=}            status, error
 *   *2 ..      array                            array                   up to its first nil
 *   null       false (RESP2), nil               true, false, nil        :1, null, null
 *   , % ~ # ( =  {double=} {map=} {set=} bool {big_number=} {verbatim_string=}, and back
 */
#include "server/script/script_priv.h"

#include <math.h>
#include <stdlib.h>

/* ---- A reply as a value ---- */

static struct slice line_of(struct slice reply, size_t *used)
{
    const uint8_t *end = memchr(reply.data, '\r', reply.size);

    *used = (size_t)(end - reply.data) + 2;
    return slice_of(reply.data + 1, *used - 3);
}

static int64_t count_of(struct slice line)
{
    bool negative = line.size > 0 && line.data[0] == '-';
    uint64_t n = 0; /* the least integer has no positive one */

    for (size_t i = negative; i < line.size; i++)
        n = n * 10 + (uint64_t)(line.data[i] - '0');
    return (int64_t)(negative ? -n : n);
}

static void push_slice(lua_State *lua, struct slice s)
{
    lua_pushlstring(lua, (const char *)s.data, s.size);
}

static void push_boxed(lua_State *lua, const char *name, struct slice text)
{
    lua_createtable(lua, 0, 1);
    push_slice(lua, text);
    lua_setfield(lua, -2, name);
}

static void push_double(lua_State *lua, struct slice text)
{
    double value = 0;

    if (slice_is(text, "nan") || slice_is(text, "-nan"))
        value = NAN;
    else if (slice_is(text, "inf"))
        value = INFINITY;
    else if (slice_is(text, "-inf"))
        value = -INFINITY;
    else
        (void)num_parse_double(text, &value);
    lua_createtable(lua, 0, 1);
    lua_pushnumber(lua, value);
    lua_setfield(lua, -2, "double");
}

static size_t push_array(lua_State *lua, struct slice reply, size_t at, int64_t count)
{
    lua_createtable(lua, count < INT32_MAX ? (int)count : 0, 0);
    for (int64_t i = 0; i < count; i++) {
        at += reply_to_lua(lua, slice_of(reply.data + at, reply.size - at));
        lua_rawseti(lua, -2, (int)i + 1);
    }
    return at;
}

/* {map = {key = value}} or {set = {member = true}} */
static size_t push_keyed(lua_State *lua, struct slice reply, size_t at, int64_t count, bool map)
{
    lua_createtable(lua, 0, 1);
    lua_newtable(lua); /* as in Redis: a size given in advance would change the order of pairs() */
    for (int64_t i = 0; i < count; i++) {
        at += reply_to_lua(lua, slice_of(reply.data + at, reply.size - at));
        if (map)
            at += reply_to_lua(lua, slice_of(reply.data + at, reply.size - at));
        else
            lua_pushboolean(lua, true);
        if (lua_isnil(lua, -2)) /* no key for a table */
            lua_pop(lua, 2);
        else
            lua_rawset(lua, -3);
    }
    lua_setfield(lua, -2, map ? "map" : "set");
    return at;
}

static size_t push_bulk(lua_State *lua, struct slice reply, size_t used, int64_t size, char type)
{
    struct slice text;

    if (size < 0) {
        lua_pushboolean(lua, false);
        return used;
    }
    text = slice_of(reply.data + used, (size_t)size);
    if (type == '=') { /* "txt:" and the text */
        lua_createtable(lua, 0, 1);
        push_boxed(lua, "string", slice_of(text.data + 4, text.size - 4));
        push_slice(lua, slice_of(text.data, 3));
        lua_setfield(lua, -2, "format");
        lua_setfield(lua, -2, "verbatim_string");
    } else {
        push_slice(lua, text);
    }
    return used + (size_t)size + 2;
}

size_t reply_to_lua(lua_State *lua, struct slice reply)
{
    size_t used;
    struct slice line = line_of(reply, &used);
    char type = (char)reply.data[0];

    luaL_checkstack(lua, 8, "reply is nested too deeply");
    switch (type) {
    case ':':
        lua_pushnumber(lua, (lua_Number)count_of(line));
        return used;
    case '+':
        push_boxed(lua, "ok", line);
        return used;
    case '-':
        push_boxed(lua, "err", line);
        return used;
    case '$': case '=':
        return push_bulk(lua, reply, used, count_of(line), type);
    case '*': case '>':
        if (count_of(line) < 0) {
            lua_pushboolean(lua, false);
            return used;
        }
        return push_array(lua, reply, used, count_of(line));
    case '%': case '~':
        return push_keyed(lua, reply, used, count_of(line), type == '%');
    case '|': /* of the reply behind them: scripts do not see them */
        used = push_keyed(lua, reply, used, count_of(line), true);
        lua_pop(lua, 1);
        return used + reply_to_lua(lua, slice_of(reply.data + used, reply.size - used));
    case ',':
        push_double(lua, line);
        return used;
    case '(':
        push_boxed(lua, "big_number", line);
        return used;
    case '#':
        lua_pushboolean(lua, line.size > 0 && line.data[0] == 't');
        return used;
    default: /* _ */
        lua_pushnil(lua);
        return used;
    }
}

/* ---- A value as a reply ---- */

static bool has_field(lua_State *lua, const char *name, int type)
{
    lua_pushstring(lua, name);
    lua_rawget(lua, -2);
    if (lua_type(lua, -1) == type)
        return true;
    lua_pop(lua, 1);
    return false;
}

static struct slice text_at(lua_State *lua, int index)
{
    size_t size = 0;
    const char *text = lua_tolstring(lua, index, &size);

    return slice_of(text, size);
}

/* As it may stand in a line: without line breaks. */
static void append_line(struct buf *out, struct slice text)
{
    size_t at = out->size;

    buf_append_slice(out, text);
    for (; at < out->size; at++)
        if (out->data[at] == '\r' || out->data[at] == '\n')
            out->data[at] = ' ';
    buf_append(out, "\r\n", 2);
}

static void write_line(struct call *c, char type, struct slice text)
{
    buf_append_byte(c->reply->out, (uint8_t)type);
    append_line(c->reply->out, text);
}

void script_reply_error(struct call *c, struct slice text)
{
    while (text.size > 0 && (text.data[text.size - 1] == '\n' || text.data[text.size - 1] == '\r'))
        text.size--;
    if (c->reply->error_at == SIZE_MAX)
        c->reply->error_at = c->reply->out->size;
    write_line(c, '-', text);
}

/* {err = text}; the text is on top. */
static void write_error(struct call *c, lua_State *lua)
{
    script_reply_error(c, text_at(lua, -1));
    push_field(lua, -2, ERROR_COUNTED);
    c->reply->counted = lua_toboolean(lua, -1);
    lua_pop(lua, 1);
}

/* {map = ...} or {set = ...}; the inner table is on top. */
static void write_keyed(struct call *c, lua_State *lua, int protocol, bool map)
{
    size_t mark = reply_defer(c), count = 0;

    lua_pushnil(lua);
    while (lua_next(lua, -2) != 0) {
        lua_pushvalue(lua, -2);
        lua_to_reply(c, lua, protocol);
        if (map)
            lua_to_reply(c, lua, protocol);
        else
            lua_pop(lua, 1);
        count++;
    }
    if (map)
        reply_defer_map(c, mark, count);
    else
        reply_defer_set(c, mark, count);
}

static void write_array(struct call *c, lua_State *lua, int protocol)
{
    size_t mark = reply_defer(c), count = 0;

    for (;; count++) {
        lua_rawgeti(lua, -1, (int)count + 1);
        if (lua_isnil(lua, -1))
            break;
        lua_to_reply(c, lua, protocol);
    }
    lua_pop(lua, 1);
    reply_defer_array(c, mark, count);
}

static void write_verbatim(struct call *c, lua_State *lua)
{
    struct slice text, format;

    push_field(lua, -1, "string");
    push_field(lua, -2, "format");
    text = text_at(lua, -2);
    format = text_at(lua, -1);
    if (c->reply->protocol >= 3 && format.size == 3) {
        buf_append_format(c->reply->out, "=%zu\r\n%.3s:", text.size + 4, (const char *)format.data);
        buf_append_slice(c->reply->out, text);
        buf_append(c->reply->out, "\r\n", 2);
    } else {
        (void)reply_bulk(c, text);
    }
    lua_pop(lua, 2);
}

static void write_big_number(struct call *c, struct slice digits)
{
    struct buf *out = c->reply->out;

    if (c->reply->protocol >= 3)
        buf_append_byte(out, '(');
    else
        buf_append_format(out, "$%zu\r\n", digits.size);
    append_line(out, digits);
}

static void write_table(struct call *c, lua_State *lua, int protocol)
{
    if (has_field(lua, "err", LUA_TSTRING))
        write_error(c, lua);
    else if (has_field(lua, "ok", LUA_TSTRING))
        write_line(c, '+', text_at(lua, -1));
    else if (has_field(lua, "double", LUA_TNUMBER))
        (void)reply_double(c, lua_tonumber(lua, -1));
    else if (has_field(lua, "map", LUA_TTABLE))
        write_keyed(c, lua, protocol, true);
    else if (has_field(lua, "set", LUA_TTABLE))
        write_keyed(c, lua, protocol, false);
    else if (has_field(lua, "big_number", LUA_TSTRING))
        write_big_number(c, text_at(lua, -1));
    else if (has_field(lua, "verbatim_string", LUA_TTABLE))
        write_verbatim(c, lua);
    else {
        write_array(c, lua, protocol);
        return;
    }
    lua_pop(lua, 1);
}

/* Whether the value on top would make the reply too long. */
static bool is_full(struct call *c, lua_State *lua)
{
    struct interpreter *it = interpreter_from(lua);
    size_t more = lua_type(lua, -1) == LUA_TSTRING ? lua_objlen(lua, -1) : 0;

    if (c->reply->out->size + more > it->run->reply_end)
        it->run->too_long = true;
    return it->run->too_long;
}

void lua_to_reply(struct call *c, lua_State *lua, int protocol)
{
    double number;

    if (!lua_checkstack(lua, 8)) { /* a table may hold itself, and more than once */
        interpreter_from(lua)->run->too_deep = true;
        (void)reply_error(c, "ERR reached lua stack limit");
        lua_pop(lua, 1);
        return;
    }
    if (is_full(c, lua)) {
        lua_pop(lua, 1);
        return;
    }
    switch (lua_type(lua, -1)) {
    case LUA_TSTRING:
        (void)reply_bulk(c, text_at(lua, -1));
        break;
    case LUA_TNUMBER:
        number = lua_tonumber(lua, -1);
        (void)reply_int(c, number >= -9223372036854775808.0 && number < 9223372036854775808.0 ? (int64_t)number : INT64_MIN);
        break;
    case LUA_TBOOLEAN:
        if (protocol >= 3)
            (void)reply_bool(c, lua_toboolean(lua, -1));
        else if (lua_toboolean(lua, -1))
            (void)reply_int(c, 1);
        else
            (void)reply_null(c);
        break;
    case LUA_TTABLE:
        if (interpreter_from(lua)->run->too_deep)
            (void)reply_null(c);
        else
            write_table(c, lua, protocol);
        break;
    default:
        (void)reply_null(c);
        break;
    }
    lua_pop(lua, 1);
}
