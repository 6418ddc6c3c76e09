/*
 * json.c - the library cjson: JSON text and Lua values, with the answers and error texts that Redis' scripts know.
 *
 * Recursion is bounded by the settings (json_settings.c), and they by SCRIPT_DEPTH_MAX.
 *
 * Cairn 0.1.0 decoded "tRUE" and zero bytes in strings. They are still accepted, except inside pcall, which scripts use to ask whether a
 * text is JSON.
 */
#include "server/script/script_priv.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/script/vm/legacy/continuation.h"

/* ---- Encoding ---- */

struct encoder {
    lua_State *lua;
    struct buf *out; /* the interpreter's: an error leaves it there */
    const struct json_settings *settings;
};

static void encode_value(struct encoder *e, int depth);

static bool needs_escape(uint8_t c)
{
    return c < ' ' || c == '"' || c == '/' || c == '\\' || c == 127;
}

static void encode_string(struct encoder *e, int index)
{
    static const char digits[] = "0123456789abcdef";
    static const char short_form[128] = {['\b'] = 'b', ['\t'] = 't', ['\n'] = 'n', ['\f'] = 'f', ['\r'] = 'r',
                                         ['"'] = '"', ['/'] = '/', ['\\'] = '\\'};
    size_t size, encoded = 2;
    const uint8_t *text = (const uint8_t *)lua_tolstring(e->lua, index, &size);
    uint8_t *to;

    for (size_t i = 0; i < size; i++)
        encoded += !needs_escape(text[i]) ? 1 : short_form[text[i]] != 0 ? 2 : 6;
    interpreter_reserve(interpreter_from(e->lua), e->lua, encoded);
    to = buf_reserve(e->out, encoded);
    *to++ = '"';
    for (size_t i = 0; i < size; i++) {
        uint8_t c = text[i];

        if (!needs_escape(c)) {
            *to++ = c;
        } else if (short_form[c] != 0) {
            *to++ = '\\';
            *to++ = (uint8_t)short_form[c];
        } else {
            memcpy(to, "\\u00", 4);
            to[4] = (uint8_t)digits[c >> 4];
            to[5] = (uint8_t)digits[c & 15];
            to += 6;
        }
    }
    *to = '"';
    e->out->size += encoded;
}

static void encode_number(struct encoder *e, double value)
{
    bool whole = fabs(value) < 1e14 && value == (double)(int64_t)value && (value != 0 || !signbit(value));
    char text[NUM_TEXT_MAX];

    if (whole && e->settings->precision == JSON_PRECISION_MAX) {
        buf_append(e->out, text, num_format_i64(text, (int64_t)value));
        return;
    }
    if (!isfinite(value) && e->settings->encode_invalid == JSON_OFF)
        luaL_error(e->lua, "Cannot serialise number: must not be NaN or Inf");
    if (isnan(value) || (isinf(value) && e->settings->encode_invalid == JSON_NULL)) {
        buf_append_str(e->out, e->settings->encode_invalid == JSON_NULL ? "null" : "nan");
        return;
    }
    buf_append(e->out, text, (size_t)snprintf(text, sizeof text, "%.*g", e->settings->precision, value));
}

/* The length if the table on top is an array, else -1. */
static int64_t array_length(struct encoder *e)
{
    const struct json_settings *s = e->settings;
    int64_t highest = 0, count = 0;

    if (luaL_getmetafield(e->lua, -1, JSON_ARRAY_MARK) != 0) {
        bool marked = lua_toboolean(e->lua, -1);

        lua_pop(e->lua, 1);
        if (marked)
            return (int64_t)lua_objlen(e->lua, -1);
    }
    lua_pushnil(e->lua);
    while (lua_next(e->lua, -2) != 0) {
        lua_Number key = lua_type(e->lua, -2) == LUA_TNUMBER ? lua_tonumber(e->lua, -2) : 0;

        if (!(key >= 1 && key <= INT32_MAX) || key != floor(key)) {
            lua_pop(e->lua, 2);
            return -1;
        }
        highest = key > (lua_Number)highest ? (int64_t)key : highest;
        count++;
        lua_pop(e->lua, 1);
    }
    if (s->sparse_ratio > 0 && highest > count * s->sparse_ratio && highest > s->sparse_safe) {
        if (!s->sparse_convert)
            luaL_error(e->lua, "Cannot serialise table: excessively sparse array");
        return -1;
    }
    return highest > 0 ? highest : -1;
}

static void encode_object(struct encoder *e, int depth)
{
    const char *between = "";

    buf_append_byte(e->out, '{');
    lua_pushnil(e->lua);
    while (lua_next(e->lua, -2) != 0) {
        buf_append_str(e->out, between);
        if (lua_type(e->lua, -2) == LUA_TNUMBER) {
            buf_append_byte(e->out, '"');
            encode_number(e, lua_tonumber(e->lua, -2));
            buf_append_byte(e->out, '"');
        } else if (lua_type(e->lua, -2) == LUA_TSTRING) {
            encode_string(e, -2);
        } else {
            luaL_error(e->lua, "Cannot serialise %s: table key must be a number or string", luaL_typename(e->lua, -2));
        }
        buf_append_byte(e->out, ':');
        encode_value(e, depth);
        lua_pop(e->lua, 1);
        between = ",";
    }
    buf_append_byte(e->out, '}');
}

static void encode_table(struct encoder *e, int depth)
{
    int64_t length;

    if (depth > e->settings->encode_depth || lua_checkstack(e->lua, 8) == 0)
        luaL_error(e->lua, "Cannot serialise, excessive nesting (%d)", depth);
    length = array_length(e);
    if (length < 0) {
        encode_object(e, depth);
        return;
    }
    buf_append_byte(e->out, '[');
    for (int64_t i = 1; i <= length; i++) {
        if (i > 1)
            buf_append_byte(e->out, ',');
        lua_rawgeti(e->lua, -1, (int)i);
        encode_value(e, depth);
        lua_pop(e->lua, 1);
    }
    buf_append_byte(e->out, ']');
}

static void encode_value(struct encoder *e, int depth)
{
    interpreter_reserve(interpreter_from(e->lua), e->lua, 1);
    switch (lua_type(e->lua, -1)) {
    case LUA_TSTRING:
        encode_string(e, -1);
        return;
    case LUA_TNUMBER:
        encode_number(e, lua_tonumber(e->lua, -1));
        return;
    case LUA_TBOOLEAN:
        buf_append_str(e->out, lua_toboolean(e->lua, -1) ? "true" : "false");
        return;
    case LUA_TTABLE:
        encode_table(e, depth + 1);
        return;
    case LUA_TNIL:
        buf_append_str(e->out, "null");
        return;
    case LUA_TLIGHTUSERDATA:
        if (lua_touserdata(e->lua, -1) == NULL) {
            buf_append_str(e->out, "null");
            return;
        }
        break;
    default:
        break;
    }
    luaL_error(e->lua, "Cannot serialise %s: type not supported", luaL_typename(e->lua, -1));
}

int json_encode(lua_State *lua)
{
    struct interpreter *it = interpreter_from(lua);
    struct encoder e = {lua, &it->text, json_settings_of(lua)};

    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    buf_clear(&it->text);
    encode_value(&e, 0);
    lua_pushlstring(lua, (const char *)it->text.data, it->text.size);
    return 1;
}

/* ---- Decoding ---- */

struct decoder {
    lua_State *lua;
    struct buf *unescaped;
    const struct json_settings *settings;
    const char *begin, *end, *at;
    int depth;
};

static void skip_space(struct decoder *d)
{
    while (d->at < d->end && (*d->at == ' ' || *d->at == '\t' || *d->at == '\n' || *d->at == '\r'))
        d->at++;
}

static bool is_word(const struct decoder *d, const char *word)
{
    return strncmp(d->at, word, strlen(word)) == 0; /* a Lua string ends with a zero */
}

static bool skip_word(struct decoder *d, const char *word)
{
    if (!is_word(d, word) && (strncasecmp(d->at, word, strlen(word)) != 0 || continuation_catches(d->lua)))
        return false;
    d->at += strlen(word);
    return true;
}

/* Whether a number that strtod reads and JSON does not allow begins here. */
static bool is_invalid_number(const char *at)
{
    if (*at == '+')
        return true;
    at += *at == '-';
    if (*at == '0')
        return at[1] == 'x' || at[1] == 'X' || (at[1] >= '0' && at[1] <= '9');
    return strncasecmp(at, "inf", 3) == 0 || strncasecmp(at, "nan", 3) == 0;
}

static bool begins_number(const struct decoder *d)
{
    return (*d->at >= '0' && *d->at <= '9') || *d->at == '-' || (d->settings->decode_invalid && is_invalid_number(d->at));
}

/* The name of what stands there, for errors. */
static const char *token_name(const struct decoder *d)
{
    static const struct {
        char c;
        const char *name;
    } names[] = {{'{', "T_OBJ_BEGIN"}, {'}', "T_OBJ_END"}, {'[', "T_ARR_BEGIN"}, {']', "T_ARR_END"},
                 {',', "T_COMMA"},     {':', "T_COLON"},   {'"', "T_STRING"},    {'\0', "T_END"}};

    if (d->at == d->end)
        return "T_END";
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (*d->at == names[i].c)
            return names[i].name;
    if (begins_number(d))
        return "T_NUMBER";
    if (is_word(d, "true") || is_word(d, "false"))
        return "T_BOOLEAN";
    return is_word(d, "null") ? "T_NULL" : "invalid token";
}

static void unexpected(const struct decoder *d, const char *wanted, const char *found, const char *at)
{
    luaL_error(d->lua, "Expected %s but found %s at character %d", wanted, found != NULL ? found : token_name(d),
               (int)(at - d->begin) + 1);
}

static int hex4(const char *text, const char *end)
{
    int value = 0;

    if (end - text < 4)
        return -1;
    for (int i = 0; i < 4; i++) {
        char c = text[i];

        if (c >= '0' && c <= '9')
            value = value << 4 | (c - '0');
        else if ((c | 0x20) >= 'a' && (c | 0x20) <= 'f')
            value = value << 4 | ((c | 0x20) - 'a' + 10);
        else
            return -1;
    }
    return value;
}

static void append_utf8(struct buf *out, int code)
{
    if (code < 0x80) {
        buf_append_byte(out, (uint8_t)code);
    } else if (code < 0x800) {
        buf_append_byte(out, (uint8_t)(0xc0 | code >> 6));
        buf_append_byte(out, (uint8_t)(0x80 | (code & 63)));
    } else if (code < 0x10000) {
        buf_append_byte(out, (uint8_t)(0xe0 | code >> 12));
        buf_append_byte(out, (uint8_t)(0x80 | (code >> 6 & 63)));
        buf_append_byte(out, (uint8_t)(0x80 | (code & 63)));
    } else {
        buf_append_byte(out, (uint8_t)(0xf0 | code >> 18));
        buf_append_byte(out, (uint8_t)(0x80 | (code >> 12 & 63)));
        buf_append_byte(out, (uint8_t)(0x80 | (code >> 6 & 63)));
        buf_append_byte(out, (uint8_t)(0x80 | (code & 63)));
    }
}

/* d->at is behind "\u". */
static void decode_unicode(struct decoder *d, const char *wanted)
{
    const char *escape = d->at - 2;
    int code = hex4(d->at, d->end), low;

    if (code < 0 || (code >= 0xdc00 && code < 0xe000))
        unexpected(d, wanted, "invalid unicode escape code", escape);
    d->at += 4;
    if (code >= 0xd800 && code < 0xdc00) {
        low = d->end - d->at >= 6 && d->at[0] == '\\' && d->at[1] == 'u' ? hex4(d->at + 2, d->end) : -1;
        if (low < 0xdc00 || low >= 0xe000)
            unexpected(d, wanted, "invalid unicode escape code", escape);
        d->at += 6;
        code = 0x10000 + ((code & 0x3ff) << 10 | (low & 0x3ff));
    }
    append_utf8(d->unescaped, code);
}

/* d->at is at the quote. */
static void decode_string(struct decoder *d, const char *wanted)
{
    static const char from[] = "\"\\/bfnrt", to[] = "\"\\/\b\f\n\r\t";
    const char *begin = ++d->at, *found;

    while (d->at < d->end && *d->at != '"' && *d->at != '\\')
        d->at++;
    if (d->at < d->end && *d->at == '"') {
        lua_pushlstring(d->lua, begin, (size_t)(d->at++ - begin));
        return;
    }
    buf_clear(d->unescaped);
    buf_append(d->unescaped, begin, (size_t)(d->at - begin));
    while (d->at < d->end && *d->at != '"') {
        if (*d->at != '\\') {
            buf_append_byte(d->unescaped, (uint8_t)*d->at++);
            continue;
        }
        d->at += 2;
        if (d->at <= d->end && d->at[-1] == 'u') {
            decode_unicode(d, wanted);
            continue;
        }
        found = d->at <= d->end && d->at[-1] != '\0' ? strchr(from, d->at[-1]) : NULL;
        if (found == NULL)
            unexpected(d, wanted, "invalid escape code", d->at - 2);
        buf_append_byte(d->unescaped, (uint8_t)to[found - from]);
    }
    if (d->at >= d->end)
        unexpected(d, wanted, "unexpected end of string", d->end);
    d->at++;
    lua_pushlstring(d->lua, (const char *)d->unescaped->data, d->unescaped->size);
}

static void decode_number(struct decoder *d)
{
    const char *at = d->at;
    int64_t whole = 0;
    char *end;
    double value;

    if (!d->settings->decode_invalid && is_invalid_number(at))
        unexpected(d, "value", "invalid number", at);
    while (at < d->end && at - d->at < 15 && *at >= '0' && *at <= '9')
        whole = whole * 10 + (*at++ - '0');
    if (at > d->at && (at == d->end || strchr(",]} \t\r\n", *at) != NULL) && *at != '\0') { /* the usual case */
        lua_pushnumber(d->lua, (lua_Number)whole);
        d->at = at;
        return;
    }
    value = strtod(d->at, &end); /* a Lua string ends with a zero */
    if (end == d->at)
        unexpected(d, "value", "invalid number", d->at);
    lua_pushnumber(d->lua, value);
    d->at = end;
}

static void decode_value(struct decoder *d);

static void enter(struct decoder *d)
{
    if (++d->depth > d->settings->decode_depth || lua_checkstack(d->lua, 4) == 0)
        luaL_error(d->lua, "Found too many nested data structures (%d) at character %d", d->depth, (int)(d->at - d->begin) + 1);
    d->at++;
    skip_space(d);
}

/* Behind an element: true if another one follows. */
static bool goes_on(struct decoder *d, char end, const char *wanted)
{
    skip_space(d);
    if (d->at < d->end && *d->at == ',') {
        d->at++;
        skip_space(d);
        return true;
    }
    if (d->at == d->end || *d->at != end)
        unexpected(d, wanted, NULL, d->at);
    return false;
}

static void decode_array(struct decoder *d)
{
    int count = 0;

    enter(d);
    lua_newtable(d->lua);
    if (d->settings->mark_arrays) {
        lua_pushvalue(d->lua, lua_upvalueindex(2));
        lua_setmetatable(d->lua, -2);
    }
    if (d->at == d->end || *d->at != ']') {
        do {
            decode_value(d);
            lua_rawseti(d->lua, -2, ++count);
        } while (goes_on(d, ']', "comma or array end"));
    }
    d->at++;
    d->depth--;
}

static void decode_object(struct decoder *d)
{
    enter(d);
    lua_newtable(d->lua);
    if (d->at == d->end || *d->at != '}') {
        do {
            if (d->at == d->end || *d->at != '"')
                unexpected(d, "object key string", NULL, d->at);
            decode_string(d, "object key string");
            skip_space(d);
            if (d->at == d->end || *d->at != ':')
                unexpected(d, "colon", NULL, d->at);
            d->at++;
            skip_space(d);
            decode_value(d);
            lua_rawset(d->lua, -3);
        } while (goes_on(d, '}', "comma or object end"));
    }
    d->at++;
    d->depth--;
}

static void decode_value(struct decoder *d)
{
    char c = d->at < d->end ? *d->at : '\0';

    if (c == '"') {
        decode_string(d, "value");
    } else if (c == '{') {
        decode_object(d);
    } else if (c == '[') {
        decode_array(d);
    } else if (begins_number(d)) {
        decode_number(d);
    } else if (c == 't' && skip_word(d, "true")) {
        lua_pushboolean(d->lua, 1);
    } else if (c == 'f' && skip_word(d, "false")) {
        lua_pushboolean(d->lua, 0);
    } else if (c == 'n' && skip_word(d, "null")) {
        lua_pushlightuserdata(d->lua, NULL);
    } else {
        unexpected(d, "value", NULL, d->at);
    }
}

int json_decode(lua_State *lua)
{
    struct interpreter *it = interpreter_from(lua);
    struct decoder d = {.lua = lua, .unescaped = &it->text, .settings = json_settings_of(lua)};
    const char *zero;
    size_t size;
    bool allows_zeros;

    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    d.begin = d.at = luaL_checklstring(lua, 1, &size);
    zero = d.begin + strlen(d.begin); /* as in Redis, it ends the text, unless it is in a string */
    allows_zeros = zero < d.begin + size && memchr(d.begin, '"', (size_t)(zero - d.begin)) != NULL && !continuation_catches(lua);
    if (size >= 2 && zero < d.begin + 2 && !allows_zeros)
        return luaL_error(lua, "JSON parser does not support UTF-16 or UTF-32");
    d.end = allows_zeros ? d.begin + size : zero;
    skip_space(&d);
    decode_value(&d);
    skip_space(&d);
    if (d.at != d.end && d.at != zero)
        unexpected(&d, "the end", NULL, d.at);
    return 1;
}
