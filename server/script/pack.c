/*
 * pack.c - the library struct: numbers and strings as packed bytes, by a format.
 *
 *   > < big, little endian    ! !N alignment, a power of 2     x a zero byte       (space) nothing
 *   b B h H l L T  signed, unsigned char, short, long, size_t   i I iN IN  int, or N bytes (1 to 32)
 *   f d  float, double         s  ends with a zero              cN  N bytes; c0: as many as the number before it says
 */
#include "server/script/script_priv.h"

#include <ctype.h>
#include <stddef.h>

enum { INTEGER_BYTES_MAX = 32, NATIVE_ALIGN = 8 };

struct format {
    lua_State *lua;
    const char *at;
    int align;   /* at most */
    bool big;
    char option; /* the current one */
    size_t size; /* of its value; s, c0: not known yet */
    size_t pad;  /* zero bytes before it */
};

/* A decimal number, or `otherwise` if there is none. */
static size_t take_number(struct format *f, size_t otherwise)
{
    size_t n = 0;

    if (!isdigit((unsigned char)*f->at))
        return otherwise;
    while (isdigit((unsigned char)*f->at)) {
        if (n > (INT32_MAX - (size_t)(*f->at - '0')) / 10)
            luaL_error(f->lua, "integral size overflow");
        n = n * 10 + (size_t)(*f->at++ - '0');
    }
    return n;
}

static size_t size_of_option(struct format *f)
{
    size_t size;

    switch (f->option) {
    case 'b': case 'B': case 'x':
        return 1;
    case 'h': case 'H':
        return sizeof(short);
    case 'l': case 'L': case 'T':
        return sizeof(long);
    case 'f':
        return sizeof(float);
    case 'd':
        return sizeof(double);
    case 'c':
        return take_number(f, 1);
    case 'i': case 'I':
        size = take_number(f, sizeof(int));
        if (size > INTEGER_BYTES_MAX)
            luaL_error(f->lua, "integral size %d is larger than limit of %d", (int)size, INTEGER_BYTES_MAX);
        return size;
    default:
        return 0;
    }
}

/* Reads the next option that stands for a value, or x; false at the end. `total`: bytes so far, for the alignment. */
static bool format_next(struct format *f, size_t total)
{
    while (*f->at != '\0') {
        f->option = *f->at++;
        f->size = size_of_option(f);
        f->pad = 0;
        switch (f->option) {
        case ' ':
            continue;
        case '<': case '>':
            f->big = f->option == '>';
            continue;
        case '!': {
            size_t align = take_number(f, NATIVE_ALIGN);

            if (align == 0 || (align & (align - 1)) != 0)
                luaL_error(f->lua, "alignment %d is not a power of 2", (int)align);
            f->align = (int)align;
            continue;
        }
        case 'x': case 'c': case 's':
            return true;
        case 'b': case 'B': case 'h': case 'H': case 'l': case 'L': case 'T': case 'i': case 'I': case 'f': case 'd': {
            size_t align = f->size < (size_t)f->align ? f->size : (size_t)f->align;

            if (align > 1)
                f->pad = (align - (total & (align - 1))) & (align - 1);
            return true;
        }
        default:
            luaL_argerror(f->lua, 1, lua_pushfstring(f->lua, "invalid format option '%c'", f->option));
        }
    }
    return false;
}

/* ---- Packing ---- */

/* C does not define the conversion of a number that does not fit 64 bits. These are the results of Redis on x86-64. */
static uint64_t integer_bits(double number)
{
    if (number >= 0x1p64)
        return 0;
    if (number >= 0)
        return (uint64_t)number;
    return number >= -0x1p63 ? (uint64_t)(int64_t)number : UINT64_C(1) << 63; /* NaN too */
}

static void put_integer(struct buf *out, const struct format *f, double number)
{
    uint64_t value = integer_bits(number);
    uint8_t *to = buf_reserve(out, f->size);

    for (size_t i = 0; i < f->size; i++) {
        uint8_t byte = i < 8 ? (uint8_t)(value >> (8 * i)) : 0;

        to[f->big ? f->size - 1 - i : i] = byte;
    }
    out->size += f->size;
}

static void put_float(struct buf *out, const struct format *f, double number)
{
    float small = (float)number;
    uint8_t bytes[sizeof number];

    memcpy(bytes, f->option == 'f' ? (const void *)&small : (const void *)&number, f->size);
    for (size_t i = 0; i < f->size; i++)
        buf_append_byte(out, bytes[f->big ? f->size - 1 - i : i]);
}

static void put_string(struct buf *out, const struct format *f, int argument)
{
    size_t size, wanted = f->size;
    const char *text = luaL_checklstring(f->lua, argument, &size);

    if (f->option == 's' || wanted == 0)
        wanted = size;
    luaL_argcheck(f->lua, size >= wanted, argument + 1, "string too short");
    buf_append(out, text, wanted);
    if (f->option == 's')
        buf_append_byte(out, 0);
}

static int pack_pack(lua_State *lua)
{
    struct interpreter *it = interpreter_from(lua);
    struct format f = {.lua = lua, .at = luaL_checkstring(lua, 1), .align = 1};
    int argument = 2;

    buf_clear(&it->text);
    while (format_next(&f, it->text.size)) {
        interpreter_reserve(it, lua, f.option == 's' || f.option == 'c' ? lua_objlen(lua, argument) : 1);
        for (size_t i = 0; i < f.pad; i++)
            buf_append_byte(&it->text, 0);
        if (f.option == 'x')
            buf_append_byte(&it->text, 0);
        else if (f.option == 'f' || f.option == 'd')
            put_float(&it->text, &f, luaL_checknumber(lua, argument++));
        else if (f.option == 's' || f.option == 'c')
            put_string(&it->text, &f, argument++);
        else
            put_integer(&it->text, &f, luaL_checknumber(lua, argument++));
    }
    lua_pushlstring(lua, (const char *)it->text.data, it->text.size);
    return 1;
}

/* ---- Unpacking ---- */

static void push_integer(const struct format *f, const uint8_t *from)
{
    uint64_t value = 0;
    size_t size = f->size < 8 ? f->size : 8;

    for (size_t i = 0; i < size; i++)
        value |= (uint64_t)from[f->big ? f->size - 1 - i : i] << (8 * i);
    if (isupper((unsigned char)f->option)) {
        lua_pushnumber(f->lua, (lua_Number)value);
        return;
    }
    if (size > 0 && size < 8 && (value >> (8 * size - 1) & 1) != 0)
        value |= ~UINT64_C(0) << (8 * size);
    lua_pushnumber(f->lua, (lua_Number)(int64_t)value);
}

static void push_float(const struct format *f, const uint8_t *from)
{
    uint8_t bytes[sizeof(double)];
    float small = 0;
    double number = 0;

    for (size_t i = 0; i < f->size; i++)
        bytes[f->big ? f->size - 1 - i : i] = from[i];
    memcpy(f->option == 'f' ? (void *)&small : (void *)&number, bytes, f->size);
    lua_pushnumber(f->lua, f->option == 'f' ? (lua_Number)small : number);
}

/* c0 and s find their size in the data. first: how many values there are already. Returns the bytes used. */
static size_t push_string(struct format *f, const uint8_t *from, size_t rest, int first)
{
    size_t size = f->size;

    if (f->option == 's') {
        const uint8_t *end = memchr(from, 0, rest);

        if (end == NULL)
            luaL_error(f->lua, "unfinished string in data");
        lua_pushlstring(f->lua, (const char *)from, (size_t)(end - from));
        return (size_t)(end - from) + 1;
    }
    if (size == 0) {
        if (first == 0 || !lua_isnumber(f->lua, -1))
            luaL_error(f->lua, "format 'c0' needs a previous size");
        luaL_argcheck(f->lua, lua_tonumber(f->lua, -1) >= 0 && lua_tonumber(f->lua, -1) <= (lua_Number)rest, 2, "data string too short");
        size = (size_t)lua_tonumber(f->lua, -1);
        lua_pop(f->lua, 1);
    }
    lua_pushlstring(f->lua, (const char *)from, size);
    return size;
}

static int pack_unpack(lua_State *lua)
{
    struct format f = {.lua = lua, .at = luaL_checkstring(lua, 1), .align = 1};
    size_t size, at;
    const uint8_t *data = (const uint8_t *)luaL_checklstring(lua, 2, &size);
    lua_Number offset = luaL_optnumber(lua, 3, 1);

    luaL_argcheck(lua, offset >= 1, 3, "offset must be 1 or greater");
    luaL_argcheck(lua, offset <= (lua_Number)size + 1, 2, "data string too short");
    at = (size_t)offset - 1;
    lua_settop(lua, 2);
    while (format_next(&f, at)) {
        luaL_checkstack(lua, 3, "too many results");
        luaL_argcheck(lua, f.pad <= size - at && f.size <= size - at - f.pad, 2, "data string too short");
        at += f.pad;
        if (f.option == 's' || f.option == 'c') {
            at += push_string(&f, data + at, size - at, lua_gettop(lua) - 2);
            continue;
        }
        if (f.option == 'f' || f.option == 'd')
            push_float(&f, data + at);
        else if (f.option != 'x')
            push_integer(&f, data + at);
        at += f.size;
    }
    lua_pushinteger(lua, (lua_Integer)at + 1);
    return lua_gettop(lua) - 2;
}

static int pack_size(lua_State *lua)
{
    struct format f = {.lua = lua, .at = luaL_checkstring(lua, 1), .align = 1};
    size_t total = 0;

    while (format_next(&f, total)) {
        luaL_argcheck(lua, f.option != 's', 1, "option 's' has no fixed size");
        luaL_argcheck(lua, f.option != 'c' || f.size > 0, 1, "option 'c0' has no fixed size");
        total += f.pad + f.size;
    }
    lua_pushnumber(lua, (lua_Number)total);
    return 1;
}

int pack_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"pack", pack_pack}, {"unpack", pack_unpack}, {"size", pack_size}};

    lua_newtable(lua);
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        lua_pushcfunction(lua, functions[i].func);
        lua_setfield(lua, -2, functions[i].name);
    }
    return 1;
}
