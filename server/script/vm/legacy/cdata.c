/*
 * cdata.c - 64-bit integers and imaginary numbers with the results of LuaJIT on x86-64, also where C leaves them undefined.
 *
 * Integers wrap around, and division by zero gives 2^63. LuaJIT has no arithmetic on imaginary numbers.
 */
#include "server/script/vm/legacy/cdata.h"

#include <inttypes.h>
#include <lauxlib.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define METATABLE "cdata"
#define LITERALS "cdata literals"
#define SIGN_BIT (UINT64_C(1) << 63)

enum { HEX_DIGITS = 16 };

static const char box_tag;

struct box {
    const char *tag; /* &box_tag: it is recognized without a slot of the stack */
    struct cdata value;
};

struct cdata cdata_at(lua_State *lua, int index)
{
    const struct box *box = lua_type(lua, index) == LUA_TUSERDATA ? lua_touserdata(lua, index) : NULL;

    return box != NULL && lua_objlen(lua, index) == sizeof *box && box->tag == &box_tag ? box->value : (struct cdata){0};
}

/* ---- Conversions ---- */

static uint64_t truncated(double number)
{
    return fabs(number) < 0x1p63 ? (uint64_t)(int64_t)number : SIGN_BIT;
}

uint64_t cdata_check_bits(lua_State *lua, int index, enum cdata_kind kind)
{
    struct cdata value = cdata_at(lua, index);
    double number;

    if (value.kind != CDATA_NONE)
        return value.kind == CDATA_IMAGINARY ? 0 : value.bits; /* its real part */
    number = luaL_checknumber(lua, index);
    return truncated(kind == CDATA_UNSIGNED && truncated(number) >= SIGN_BIT ? number - 0x1p64 : number);
}

lua_Number cdata_to_number(struct cdata value)
{
    return value.kind == CDATA_SIGNED ? (lua_Number)(int64_t)value.bits : value.kind == CDATA_UNSIGNED ? (lua_Number)value.bits : 0;
}

static double imaginary_part(struct cdata value)
{
    double part;

    memcpy(&part, &value.bits, sizeof part);
    return part;
}

/* The kind of an operation on the two values on top of the stack, or CDATA_NONE if it is none on integers. */
static enum cdata_kind common_kind(lua_State *lua)
{
    enum cdata_kind common = CDATA_NONE;

    for (int index = -2; index < 0; index++) {
        enum cdata_kind kind = cdata_at(lua, index).kind;

        if (kind < CDATA_SIGNED && lua_type(lua, index) != LUA_TNUMBER)
            return CDATA_NONE;
        common = kind > common ? kind : common;
    }
    return common;
}

/* ---- Comparisons ---- */

bool cdata_compare(lua_State *lua, int *order)
{
    enum cdata_kind kind = common_kind(lua);
    uint64_t flip = kind == CDATA_SIGNED ? SIGN_BIT : 0, a, b;

    if (kind == CDATA_NONE)
        return false;
    a = cdata_check_bits(lua, -2, kind) ^ flip;
    b = cdata_check_bits(lua, -1, kind) ^ flip;
    *order = (a > b) - (a < b);
    return true;
}

/* ---- Metamethods ---- */

static int meta_equal(lua_State *lua)
{
    int order;

    lua_pushboolean(lua, cdata_compare(lua, &order) && order == 0);
    return 1;
}

static uint64_t divide(uint64_t a, uint64_t b, bool is_signed, bool remainder)
{
    if (b == 0)
        return SIGN_BIT;
    if (!is_signed)
        return remainder ? a % b : a / b;
    if (b == UINT64_MAX) /* the least integer divided by -1 overflows */
        return remainder ? 0 : -a;
    return (uint64_t)(remainder ? (int64_t)a % (int64_t)b : (int64_t)a / (int64_t)b);
}

static uint64_t power(uint64_t base, uint64_t exponent, bool is_signed)
{
    uint64_t result = 1;

    if (is_signed && exponent >= SIGN_BIT && base != 1 && base != UINT64_MAX)
        return base == 0 ? INT64_MAX : 0;
    for (; exponent != 0; exponent >>= 1, base *= base)
        result *= (exponent & 1) != 0 ? base : 1;
    return result;
}

static uint64_t calculate(char operation, uint64_t a, uint64_t b, bool is_signed)
{
    switch (operation) {
    case '+':
        return a + b;
    case '-':
        return a - b;
    case '*':
        return a * b;
    case '^':
        return power(a, b, is_signed);
    default:
        return divide(a, b, is_signed, operation == '%');
    }
}

static const char *type_name(lua_State *lua, int index)
{
    static const char *const names[] = {[CDATA_IMAGINARY] = "complex", [CDATA_SIGNED] = "int64_t", [CDATA_UNSIGNED] = "uint64_t"};
    enum cdata_kind kind = cdata_at(lua, index).kind;

    return kind != CDATA_NONE ? names[kind] : luaL_typename(lua, index);
}

/* The upvalue is the operator. */
static int meta_arithmetic(lua_State *lua)
{
    enum cdata_kind kind = common_kind(lua);
    char operation = *lua_tostring(lua, lua_upvalueindex(1));

    if (kind == CDATA_NONE)
        return luaL_error(lua, "attempt to perform arithmetic on '%s' and '%s'", type_name(lua, 1), type_name(lua, 2));
    cdata_push(lua, (struct cdata){
                        kind, calculate(operation, cdata_check_bits(lua, 1, kind), cdata_check_bits(lua, 2, kind), kind == CDATA_SIGNED)});
    return 1;
}

static int meta_negate(lua_State *lua)
{
    struct cdata value = cdata_at(lua, 1);

    value.bits = value.kind == CDATA_IMAGINARY ? value.bits ^ SIGN_BIT : -value.bits;
    cdata_push(lua, value);
    return 1;
}

static int meta_tostring(lua_State *lua)
{
    struct cdata value = cdata_at(lua, 1);
    char text[48];

    if (value.kind == CDATA_IMAGINARY)
        snprintf(text, sizeof text, "0%+.14g%c", imaginary_part(value), isinf(imaginary_part(value)) ? 'I' : 'i');
    else if (value.kind == CDATA_SIGNED)
        snprintf(text, sizeof text, "%" PRId64 "LL", (int64_t)value.bits);
    else
        snprintf(text, sizeof text, "%" PRIu64 "ULL", value.bits);
    lua_pushstring(lua, text);
    return 1;
}

/* The parts of an imaginary number are `re` and `im`, or the even and the odd indexes. */
static int meta_index(lua_State *lua)
{
    struct cdata value = cdata_at(lua, 1);
    const char *name = lua_type(lua, 2) == LUA_TSTRING ? lua_tostring(lua, 2) : NULL;
    bool is_imaginary;

    if (value.kind != CDATA_IMAGINARY || (name != NULL && strcmp(name, "re") != 0 && strcmp(name, "im") != 0))
        return luaL_error(lua, "'%s' has no member named '%s'", type_name(lua, 1), name != NULL ? name : type_name(lua, 2));
    is_imaginary = name != NULL ? name[0] == 'i' : (cdata_check_bits(lua, 2, CDATA_SIGNED) & 1) != 0;
    lua_pushnumber(lua, is_imaginary ? imaginary_part(value) : 0);
    return 1;
}

/* The field __metatable keeps scripts from reaching it, and so from changing it. */
static void push_metatable(lua_State *lua)
{
    static const char *const operators[][2] = {{"__add", "+"}, {"__sub", "-"}, {"__mul", "*"},
                                               {"__div", "/"}, {"__mod", "%"}, {"__pow", "^"}};
    static const luaL_Reg others[] = {
        {"__eq", meta_equal}, {"__unm", meta_negate}, {"__tostring", meta_tostring}, {"__index", meta_index}, {NULL, NULL},
    };

    lua_getfield(lua, LUA_REGISTRYINDEX, METATABLE);
    if (!lua_isnil(lua, -1))
        return;
    lua_pop(lua, 1);
    lua_newtable(lua);
    luaL_register(lua, NULL, others);
    for (size_t i = 0; i < sizeof operators / sizeof *operators; i++) {
        lua_pushstring(lua, operators[i][1]);
        lua_pushcclosure(lua, meta_arithmetic, 1);
        lua_setfield(lua, -2, operators[i][0]);
    }
    lua_pushliteral(lua, "ffi");
    lua_setfield(lua, -2, "__metatable");
    lua_pushvalue(lua, -1); /* only now: a script may run out of memory halfway */
    lua_setfield(lua, LUA_REGISTRYINDEX, METATABLE);
}

void cdata_push(lua_State *lua, struct cdata value)
{
    struct box *box = lua_newuserdata(lua, sizeof *box);

    *box = (struct box){.tag = &box_tag, .value = value};
    push_metatable(lua);
    lua_setmetatable(lua, -2);
}

/* ---- Literals ---- */

/* A literal is the same object each time, which shows when it is the key of a table. This table forgets those that nothing else uses. */
static void push_literals(lua_State *lua)
{
    lua_getfield(lua, LUA_REGISTRYINDEX, LITERALS);
    if (!lua_isnil(lua, -1))
        return;
    lua_pop(lua, 1);
    lua_newtable(lua);
    lua_newtable(lua);
    lua_pushliteral(lua, "v");
    lua_setfield(lua, -2, "__mode");
    lua_setmetatable(lua, -2);
    lua_pushvalue(lua, -1);
    lua_setfield(lua, LUA_REGISTRYINDEX, LITERALS);
}

bool cdata_push_global(lua_State *lua, const char *name)
{
    const size_t kind_at = sizeof CDATA_LITERAL_PREFIX - 1;
    char digits[HEX_DIGITS + 1] = "";

    if (strncmp(name, CDATA_LITERAL_PREFIX, kind_at) != 0 || strlen(name) <= kind_at + HEX_DIGITS || name[kind_at] <= '0' + CDATA_NONE ||
        name[kind_at] > '0' + CDATA_UNSIGNED)
        return false;
    push_literals(lua);
    lua_getfield(lua, -1, name);
    if (lua_isnil(lua, -1)) {
        lua_pop(lua, 1);
        memcpy(digits, name + kind_at + 1, HEX_DIGITS);
        cdata_push(lua, (struct cdata){(enum cdata_kind)(name[kind_at] - '0'), strtoull(digits, NULL, 16)});
        lua_pushvalue(lua, -1);
        lua_setfield(lua, -3, name);
    }
    lua_remove(lua, -2);
    return true;
}
