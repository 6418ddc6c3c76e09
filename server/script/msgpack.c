/*
 * msgpack.c - the library cmsgpack: MessagePack texts and Lua values.
 *
 * A table is an array if its keys are 1 .. n, else a map. What is nested deeper than 16 tables is packed as nil, as Redis does
 * it. Bytes to be unpacked are any client's: lengths are checked against what is there before anything is made of them.
 */
#include "server/script/script_priv.h"

#include <math.h>

enum { PACK_DEPTH_MAX = 16 };

/* ---- Packing ---- */

static void put_be(struct buf *out, uint64_t value, int bytes)
{
    uint8_t *to = buf_reserve(out, (size_t)bytes);

    for (int i = 0; i < bytes; i++)
        to[i] = (uint8_t)(value >> (8 * (bytes - 1 - i)));
    out->size += (size_t)bytes;
}

static void put_type(struct buf *out, int type, uint64_t value, int bytes)
{
    buf_append_byte(out, (uint8_t)type);
    put_be(out, value, bytes);
}

static void pack_integer(struct buf *out, int64_t n)
{
    if (n >= 0) {
        if (n < 128)
            buf_append_byte(out, (uint8_t)n);
        else if (n <= UINT8_MAX)
            put_type(out, 0xcc, (uint64_t)n, 1);
        else if (n <= UINT16_MAX)
            put_type(out, 0xcd, (uint64_t)n, 2);
        else if (n <= UINT32_MAX)
            put_type(out, 0xce, (uint64_t)n, 4);
        else
            put_type(out, 0xcf, (uint64_t)n, 8);
    } else if (n >= -32) {
        buf_append_byte(out, (uint8_t)n);
    } else if (n >= INT8_MIN) {
        put_type(out, 0xd0, (uint64_t)n, 1);
    } else if (n >= INT16_MIN) {
        put_type(out, 0xd1, (uint64_t)n, 2);
    } else if (n >= INT32_MIN) {
        put_type(out, 0xd2, (uint64_t)n, 4);
    } else {
        put_type(out, 0xd3, (uint64_t)n, 8);
    }
}

static void pack_number(struct buf *out, double value)
{
    float small = (float)value;
    uint32_t bits;
    uint64_t wide;

    if (value >= -9223372036854775808.0 && value < 9223372036854775808.0 && value == (double)(int64_t)value) {
        pack_integer(out, (int64_t)value);
    } else if ((double)small == value) {
        memcpy(&bits, &small, sizeof bits);
        put_type(out, 0xca, bits, 4);
    } else {
        memcpy(&wide, &value, sizeof wide);
        put_type(out, 0xcb, wide, 8);
    }
}

static void pack_string(struct buf *out, lua_State *lua)
{
    size_t size;
    const char *text = lua_tolstring(lua, -1, &size);

    if (size < 32)
        buf_append_byte(out, (uint8_t)(0xa0 | size));
    else if (size <= UINT8_MAX)
        put_type(out, 0xd9, size, 1);
    else if (size <= UINT16_MAX)
        put_type(out, 0xda, size, 2);
    else
        put_type(out, 0xdb, size, 4);
    buf_append(out, text, size);
}

static void put_count(struct buf *out, size_t count, int few, int type16, int type32)
{
    if (count < 16)
        buf_append_byte(out, (uint8_t)(few | (int)count));
    else if (count <= UINT16_MAX)
        put_type(out, type16, count, 2);
    else
        put_type(out, type32, count, 4);
}

/* How many entries the table on top has, and whether their keys are 1 .. n. */
static size_t count_entries(lua_State *lua, bool *is_array)
{
    size_t count = 0;
    lua_Number highest = 0;

    *is_array = true;
    lua_pushnil(lua);
    while (lua_next(lua, -2) != 0) {
        lua_Number key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;

        *is_array = *is_array && key >= 1 && key == floor(key);
        highest = key > highest ? key : highest;
        count++;
        lua_pop(lua, 1);
    }
    *is_array = *is_array && count > 0 && highest == (lua_Number)count;
    return count;
}

static void pack_value(struct buf *out, lua_State *lua, int depth);

static void pack_table(struct buf *out, lua_State *lua, int depth)
{
    bool is_array;
    size_t count;

    luaL_checkstack(lua, 8, "in function mp_encode_lua_table");
    count = count_entries(lua, &is_array);
    if (is_array) {
        put_count(out, count, 0x90, 0xdc, 0xdd);
        for (size_t i = 1; i <= count; i++) {
            lua_rawgeti(lua, -1, (int)i);
            pack_value(out, lua, depth + 1);
        }
        return;
    }
    put_count(out, count, count == 0 ? 0x90 : 0x80, 0xde, 0xdf);
    lua_pushnil(lua);
    while (lua_next(lua, -2) != 0) {
        lua_pushvalue(lua, -2);
        pack_value(out, lua, depth + 1); /* the key, then the value */
        pack_value(out, lua, depth + 1);
    }
}

/* The value on top of the stack, which goes. */
static void pack_value(struct buf *out, lua_State *lua, int depth)
{
    int type = lua_type(lua, -1);

    interpreter_reserve(interpreter_from(lua), lua, type == LUA_TSTRING ? lua_objlen(lua, -1) : 1);
    if (type == LUA_TTABLE && depth == PACK_DEPTH_MAX)
        type = LUA_TNIL;
    switch (type) {
    case LUA_TSTRING:
        pack_string(out, lua);
        break;
    case LUA_TBOOLEAN:
        buf_append_byte(out, lua_toboolean(lua, -1) ? 0xc3 : 0xc2);
        break;
    case LUA_TNUMBER:
        pack_number(out, lua_tonumber(lua, -1));
        break;
    case LUA_TTABLE:
        pack_table(out, lua, depth);
        break;
    default:
        buf_append_byte(out, 0xc0);
        break;
    }
    lua_pop(lua, 1);
}

static int msgpack_pack(lua_State *lua)
{
    struct interpreter *it = interpreter_from(lua);
    int count = lua_gettop(lua);

    if (count == 0)
        return luaL_argerror(lua, 0, "MessagePack pack needs input.");
    luaL_checkstack(lua, 2, "Too many arguments for MessagePack pack.");
    buf_clear(&it->text);
    for (int i = 1; i <= count; i++) {
        lua_pushvalue(lua, i);
        pack_value(&it->text, lua, 0);
    }
    lua_pushlstring(lua, (const char *)it->text.data, it->text.size);
    return 1;
}

/* ---- Unpacking ---- */

struct unpacker {
    lua_State *lua;
    const uint8_t *at, *end;
    int depth;
};

static const uint8_t *take(struct unpacker *u, size_t size)
{
    const uint8_t *at = u->at;

    if ((size_t)(u->end - at) < size)
        luaL_error(u->lua, "Missing bytes in input.");
    u->at += size;
    return at;
}

static uint64_t take_be(struct unpacker *u, int bytes)
{
    const uint8_t *from = take(u, (size_t)bytes);
    uint64_t value = 0;

    for (int i = 0; i < bytes; i++)
        value = value << 8 | from[i];
    return value;
}

static void unpack_value(struct unpacker *u);

static void unpack_string(struct unpacker *u, size_t size)
{
    lua_pushlstring(u->lua, (const char *)take(u, size), size);
}

static void enter(struct unpacker *u)
{
    if (++u->depth > SCRIPT_DEPTH_MAX)
        luaL_error(u->lua, "MessagePack: nested too deeply");
    luaL_checkstack(u->lua, 4, "in function mp_decode_to_lua_type");
    lua_newtable(u->lua);
}

static void unpack_array(struct unpacker *u, uint64_t count)
{
    enter(u);
    for (uint64_t i = 1; i <= count; i++) { /* one byte each at least: it ends with the input */
        unpack_value(u);
        lua_rawseti(u->lua, -2, (int)i);
    }
    u->depth--;
}

static void unpack_map(struct unpacker *u, uint64_t count)
{
    enter(u);
    for (uint64_t i = 0; i < count; i++) {
        unpack_value(u);
        unpack_value(u);
        lua_settable(u->lua, -3); /* a key that is nil or NaN is an error there */
    }
    u->depth--;
}

static void unpack_float(struct unpacker *u, int bytes)
{
    uint64_t wide = take_be(u, bytes);
    uint32_t bits = (uint32_t)wide;
    float small;
    double value;

    if (bytes == 4) {
        memcpy(&small, &bits, sizeof small);
        value = small;
    } else {
        memcpy(&value, &wide, sizeof value);
    }
    lua_pushnumber(u->lua, value);
}

static void unpack_long(struct unpacker *u, uint8_t type)
{
    switch (type) {
    case 0xc0:
        lua_pushnil(u->lua);
        return;
    case 0xc2: case 0xc3:
        lua_pushboolean(u->lua, type == 0xc3);
        return;
    case 0xc4: case 0xc5: case 0xc6: /* bytes */
        unpack_string(u, take_be(u, 1 << (type - 0xc4)));
        return;
    case 0xca: case 0xcb:
        unpack_float(u, type == 0xca ? 4 : 8);
        return;
    case 0xcc: case 0xcd: case 0xce: case 0xcf:
        lua_pushnumber(u->lua, (lua_Number)take_be(u, 1 << (type - 0xcc)));
        return;
    case 0xd0:
        lua_pushnumber(u->lua, (int8_t)take_be(u, 1));
        return;
    case 0xd1:
        lua_pushnumber(u->lua, (int16_t)take_be(u, 2));
        return;
    case 0xd2:
        lua_pushnumber(u->lua, (int32_t)take_be(u, 4));
        return;
    case 0xd3:
        lua_pushnumber(u->lua, (lua_Number)(int64_t)take_be(u, 8));
        return;
    case 0xd9: case 0xda: case 0xdb:
        unpack_string(u, take_be(u, 1 << (type - 0xd9)));
        return;
    case 0xdc: case 0xdd:
        unpack_array(u, take_be(u, type == 0xdc ? 2 : 4));
        return;
    case 0xde: case 0xdf:
        unpack_map(u, take_be(u, type == 0xde ? 2 : 4));
        return;
    default:
        luaL_error(u->lua, "Bad data format in input.");
    }
}

static void unpack_value(struct unpacker *u)
{
    uint8_t type = *take(u, 1);

    if (type < 0x80 || type >= 0xe0)
        lua_pushnumber(u->lua, (int8_t)type);
    else if (type >= 0xc0)
        unpack_long(u, type);
    else if (type >= 0xa0)
        unpack_string(u, type & 31u);
    else if (type >= 0x90)
        unpack_array(u, type & 15u);
    else
        unpack_map(u, type & 15u);
}

/* Values from `offset` on, `limit` of them at most (0: all). with_place: first comes where the next one begins, or -1 at the end. */
static int unpack(lua_State *lua, int64_t limit, int64_t offset, bool with_place)
{
    size_t size;
    const uint8_t *text = (const uint8_t *)luaL_checklstring(lua, 1, &size);
    struct unpacker u = {.lua = lua, .end = text + size};
    int count = 0;

    if (offset < 0 || limit < 0)
        return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.", (int)offset, (int)size);
    if ((uint64_t)offset > size)
        return luaL_error(lua, "Start offset %d greater than input length %d.", (int)offset, (int)size);
    with_place = with_place && (limit != 0 || offset != 0);
    lua_settop(lua, 1); /* it keeps the bytes */
    if (with_place)
        lua_pushnil(lua);
    for (u.at = text + offset; u.at < u.end && (limit == 0 || count < limit); count++) {
        luaL_checkstack(lua, 4, "in function mp_unpack_full");
        unpack_value(&u);
    }
    if (!with_place)
        return count;
    lua_pushinteger(lua, u.at == u.end ? -1 : (lua_Integer)(u.at - text));
    lua_replace(lua, 2);
    return count + 1;
}

static int msgpack_unpack(lua_State *lua)
{
    return unpack(lua, 0, 0, false);
}

static int msgpack_unpack_one(lua_State *lua)
{
    return unpack(lua, 1, luaL_optinteger(lua, 2, 0), true);
}

static int msgpack_unpack_limit(lua_State *lua)
{
    return unpack(lua, luaL_checkinteger(lua, 2), luaL_optinteger(lua, 3, 0), true);
}

int msgpack_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"pack", msgpack_pack},
        {"unpack", msgpack_unpack},
        {"unpack_one", msgpack_unpack_one},
        {"unpack_limit", msgpack_unpack_limit},
    };

    lua_newtable(lua);
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        lua_pushcfunction(lua, functions[i].func);
        lua_setfield(lua, -2, functions[i].name);
    }
    lua_pushliteral(lua, "cmsgpack");
    lua_setfield(lua, -2, "_NAME");
    lua_pushliteral(lua, "lua-cmsgpack 0.4.0");
    lua_setfield(lua, -2, "_VERSION");
    return 1;
}
