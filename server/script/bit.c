/*
 * bit.c - the library bit: operations on numbers as 32-bit integers. Results are signed.
 */
#include "server/script/script_priv.h"

/* Rounds to the nearest integer and takes it modulo 2^32: after this addition, it is in the low bits of the mantissa. */
static uint32_t bits_at(lua_State *lua, int index)
{
    double shifted = luaL_checknumber(lua, index) + 0x1.8p52;
    uint64_t bits;

    memcpy(&bits, &shifted, sizeof bits);
    return (uint32_t)bits;
}

static int result(lua_State *lua, uint32_t bits)
{
    lua_pushnumber(lua, (int32_t)bits);
    return 1;
}

static int bit_tobit(lua_State *lua)
{
    return result(lua, bits_at(lua, 1));
}

static int bit_bnot(lua_State *lua)
{
    return result(lua, ~bits_at(lua, 1));
}

static int bit_bswap(lua_State *lua)
{
    return result(lua, __builtin_bswap32(bits_at(lua, 1)));
}

static int combine(lua_State *lua, char operation)
{
    uint32_t bits = bits_at(lua, 1);

    for (int i = lua_gettop(lua); i > 1; i--) {
        uint32_t other = bits_at(lua, i);

        bits = operation == '&' ? bits & other : operation == '|' ? bits | other : bits ^ other;
    }
    return result(lua, bits);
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

static int bit_lshift(lua_State *lua)
{
    uint32_t bits = bits_at(lua, 1);

    return result(lua, bits << (bits_at(lua, 2) & 31));
}

static int bit_rshift(lua_State *lua)
{
    uint32_t bits = bits_at(lua, 1);

    return result(lua, bits >> (bits_at(lua, 2) & 31));
}

static int bit_arshift(lua_State *lua)
{
    int32_t bits = (int32_t)bits_at(lua, 1);

    return result(lua, (uint32_t)(bits >> (bits_at(lua, 2) & 31)));
}

static int bit_rol(lua_State *lua)
{
    uint32_t bits = bits_at(lua, 1), count = bits_at(lua, 2);

    return result(lua, bits << (count & 31) | bits >> (-count & 31));
}

static int bit_ror(lua_State *lua)
{
    uint32_t bits = bits_at(lua, 1), count = bits_at(lua, 2);

    return result(lua, bits >> (count & 31) | bits << (-count & 31));
}

/* A negative number of digits asks for upper case. */
static int bit_tohex(lua_State *lua)
{
    uint32_t bits = bits_at(lua, 1);
    int32_t wanted = lua_isnoneornil(lua, 2) ? 8 : (int32_t)bits_at(lua, 2);
    const char *digits = wanted < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
    int count = wanted > 8 || wanted < -8 ? 8 : wanted < 0 ? -wanted : wanted;
    char text[8];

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
