/*
 * cdata.h - the values of LuaJIT's literals 5LL, 5ULL and 2i, for scripts that were written for Cairn 0.1.0.
 *
 * Only such a literal makes the first of these values, so a script that runs on Redis never meets one. dialect.c turns a literal into a
 * global variable that does not exist, and the sandbox asks cdata_push_global for it. Lua 5.1 calls no metamethod to compare values of
 * different types, so equality.c redirects == and ~=, and also the error of <, <=, > and >=.
 */
#ifndef CAIRN_SERVER_SCRIPT_VM_LEGACY_CDATA_H
#define CAIRN_SERVER_SCRIPT_VM_LEGACY_CDATA_H

#include <lua.h>
#include <stdint.h>

/* The name of a literal: this prefix, its kind as a digit, its bits as 16 hexadecimal digits, and anything that makes it unique. */
#define CDATA_LITERAL_PREFIX "(literal)"

enum cdata_kind { CDATA_NONE, CDATA_IMAGINARY, CDATA_SIGNED, CDATA_UNSIGNED }; /* an operation takes the larger kind of its operands */

struct cdata {
    enum cdata_kind kind;
    uint64_t bits; /* of the integer, or of the double that multiplies i */
};

/* The kind is CDATA_NONE for any other value. */
struct cdata cdata_at(lua_State *lua, int index);
void cdata_push(lua_State *lua, struct cdata value);

/* Converts an argument, which is cdata or a number, to an integer of this kind. Raises an error for anything else. */
uint64_t cdata_check_bits(lua_State *lua, int index, enum cdata_kind kind);
lua_Number cdata_to_number(struct cdata value);

/* Pushes the value of a literal by its name. Returns false for any other name. */
bool cdata_push_global(lua_State *lua, const char *name);

/* Compares the two values on top of the stack without changing it. Returns false if they are not both integers or numbers. */
bool cdata_compare(lua_State *lua, int *order);

#endif
