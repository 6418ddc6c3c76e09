/*
 * equality.h - == and ~= between a 64-bit integer and an ordinary number, for which Lua 5.1 calls no metamethod.
 */
#ifndef CAIRN_SERVER_SCRIPT_VM_LEGACY_EQUALITY_H
#define CAIRN_SERVER_SCRIPT_VM_LEGACY_EQUALITY_H

#include <lua.h>

/*
 * Changes the comparisons in the function on top of the stack, which has not run yet, and in the functions inside it. Returns 0, or
 * Lua's status with the error pushed. A function whose jumps would become too long is an error if `is_required`. Otherwise it stays
 * as it is.
 */
int equality_redirect(lua_State *lua, bool is_required);

#endif
