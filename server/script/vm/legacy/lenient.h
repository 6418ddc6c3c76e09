/*
 * lenient.h - operations and standard functions that accept what Cairn 0.1.0 accepted, where Redis raises an error.
 */
#ifndef CAIRN_SERVER_SCRIPT_VM_LEGACY_LENIENT_H
#define CAIRN_SERVER_SCRIPT_VM_LEGACY_LENIENT_H

#include "server/script/vm/core/state.h"

struct object;
struct value;

/* These replace functions in the state's own global variables and standard libraries. */
void lenient_replace(lua_State *lua);
void lenient_string_replace(lua_State *lua);
void traversal_replace(lua_State *lua);

/* Whether an assignment with the key nil or NaN goes to the table's __newindex, as in LuaJIT. Lua refuses such a key first. */
bool lenient_accepts_invalid_key(lua_State *lua, const struct object *table);

/* vm.c calls this before it assigns to a table that may have loops. The key is neither nil nor NaN. */
void traversal_before_set(lua_State *lua, struct object *table, const struct value *key);

#endif
