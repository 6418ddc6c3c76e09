/*
 * bit.c - the library bit: operations on numbers as 32-bit integers. Results are signed.
 *
 * As in LuaJIT, an operation has 64 bits if one of its operands is a 64-bit integer (cdata.h). The count of a shift is not an operand.
 */
#include "server/script/script_priv.h"

#include "server/script/vm/legacy/cdata.h"

enum { HEX_DIGITS_MAX = 254 };

/* The kind of an operation on the first so many arguments. CDATA_NONE means 32 bits. */
static enum cdata_kind kind_of(lua_State *lua, int count)
{
    enum cdata_kind common = CDATA_NONE;

    for (int i = 1; i <= count; i++) {
        enum cdata_kind kind = cdata_at(lua, i).kind;

        common = kind > common ? kind : common;
    }
    return common == CDATA_IMAGINARY ? CDATA_SIGNED : common;
}

static unsigned width_of(enum cdata_kind kind)
{
    return kind == CDATA_NONE ? 32 : 64;
}

/* With 32 bits, it rounds to the nearest integer and takes that modulo 2^32: after the addition, it is in the low bits of the mantissa. */
static uint64_t bits_at(lua_State *lua, int index, enum cdata_kind kind)
{
    double shifted;
    uint64_t bits;

    if (kind != CDATA_NONE)
        return cdata_check_bits(lua, index, kind);
    if (lua_type(lua, index) == LUA_TUSERDATA)
        return (uint32_t)cdata_check_bits(lua, index, CDATA_SIGNED);
    shifted = luaL_checknumber(lua, index) + 0x1.8p52;
    memcpy(&bits, &shifted, sizeof bits);
    return (uint32_t)bits;
}

static int result(lua_State *lua, uint64_t bits, enum cdata_kind kind)
{
    if (kind == CDATA_NONE)
        lua_pushnumber(lua, (int32_t)(uint32_t)bits);
    else
        cdata_push(lua, (struct cdata){kind, bits});
    return 1;
}

static int bit_tobit(lua_State *lua)
{
    return result(lua, bits_at(lua, 1, CDATA_NONE), CDATA_NONE);
}

static int bit_bnot(lua_State *lua)
{
    enum cdata_kind kind = kind_of(lua, 1);

    return result(lua, ~bits_at(lua, 1, kind), kind);
}

static int bit_bswap(lua_State *lua)
{
    enum cdata_kind kind = kind_of(lua, 1);

    return result(lua, __builtin_bswap64(bits_at(lua, 1, kind)) >> (64 - width_of(kind)), kind);
}

static int combine(lua_State *lua, char operation)
{
    enum cdata_kind kind = kind_of(lua, lua_gettop(lua));
    uint64_t bits = bits_at(lua, 1, kind);

    for (int i = lua_gettop(lua); i > 1; i--) {
        uint64_t other = bits_at(lua, i, kind);

        bits = operation == '&' ? bits & other : operation == '|' ? bits | other : bits ^ other;
    }
    return result(lua, bits, kind);
}

static int bit_band(lua_State *lua)
{
    return combine(lua, '&');
}

static int bit_bor(lua_State *lua)
{
    return combine(lua, '|');
}

static int bit_bxor(lua_State *lua)
{
    return combine(lua, '^');
}

enum shift { SHIFT_LEFT, SHIFT_RIGHT, SHIFT_ARITHMETIC, ROTATE_LEFT, ROTATE_RIGHT };

static int shift(lua_State *lua, enum shift how)
{
    enum cdata_kind kind = kind_of(lua, 1);
    uint64_t bits = bits_at(lua, 1, kind), last = width_of(kind) - 1, count = bits_at(lua, 2, CDATA_NONE) & last;

    switch (how) {
    case SHIFT_LEFT: return result(lua, bits << count, kind);
    case SHIFT_RIGHT: return result(lua, bits >> count, kind);
    case SHIFT_ARITHMETIC: return result(lua, (uint64_t)((kind == CDATA_NONE ? (int32_t)(uint32_t)bits : (int64_t)bits) >> count), kind);
    case ROTATE_LEFT: return result(lua, bits << count | bits >> (-count & last), kind);
    default: return result(lua, bits >> count | bits << (-count & last), kind);
    }
}

static int bit_lshift(lua_State *lua)
{
    return shift(lua, SHIFT_LEFT);
}

static int bit_rshift(lua_State *lua)
{
    return shift(lua, SHIFT_RIGHT);
}

static int bit_arshift(lua_State *lua)
{
    return shift(lua, SHIFT_ARITHMETIC);
}

static int bit_rol(lua_State *lua)
{
    return shift(lua, ROTATE_LEFT);
}

static int bit_ror(lua_State *lua)
{
    return shift(lua, ROTATE_RIGHT);
}

/* A negative number of digits asks for upper case. An ordinary number asks for at most 8, as in Redis. */
static int bit_tohex(lua_State *lua)
{
    enum cdata_kind kind = kind_of(lua, 1);
    uint64_t bits = bits_at(lua, 1, kind);
    int32_t wanted = lua_isnoneornil(lua, 2) ? (int32_t)width_of(kind) / 4 : (int32_t)(uint32_t)bits_at(lua, 2, CDATA_NONE);
    int most = lua_type(lua, 2) != LUA_TNUMBER && kind_of(lua, 2) != CDATA_NONE ? HEX_DIGITS_MAX : 8;
    int count = wanted > most || wanted < -most ? most : wanted < 0 ? -wanted : wanted;
    const char *digits = wanted < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
    char text[HEX_DIGITS_MAX];

    for (int i = count - 1; i >= 0; i--, bits >>= 4)
        text[i] = digits[bits & 15];
    lua_pushlstring(lua, text, (size_t)count);
    return 1;
}

int bit_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"tobit", bit_tobit}, {"bnot", bit_bnot},     {"band", bit_band},     {"bor", bit_bor},
        {"bxor", bit_bxor},   {"lshift", bit_lshift}, {"rshift", bit_rshift}, {"arshift", bit_arshift},
        {"rol", bit_rol},     {"ror", bit_ror},       {"bswap", bit_bswap},   {"tohex", bit_tohex},
        {NULL, NULL},
    };

    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
    return 1;
}
