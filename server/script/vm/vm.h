/*
 * vm.h - what scripts need beyond the public interface of Lua 5.1. The system's library is changed only when the program is linked.
 */
#ifndef CAIRN_SERVER_SCRIPT_VM_VM_H
#define CAIRN_SERVER_SCRIPT_VM_VM_H

#include <lua.h>

#include "base/slice.h"
#include "server/script/vm/core/state.h"

/* Pushes the function, whose environment the caller must set; or pushes the error message and returns false. */
bool compile_text(lua_State *lua, struct slice text, const char *name, bool is_loaded_by_script);

/* Keeps the texts of the errors of lua_resume in the state, so that raising one needs no memory. Call it once. */
void resume_keep_messages(lua_State *lua);

/* Any change to a read-only table, also of its metatable, raises an error. The value at the index must be a table. */
void vm_set_readonly(lua_State *lua, int index, bool readonly);
bool vm_is_readonly(lua_State *lua, int index);

/* Pushes an array of strings. */
void vm_push_words(lua_State *lua, const struct slice *words, size_t count);
/* Borrows all arguments of the running C function. Returns false if some are not strings; their slices have no data. */
bool vm_read_words(lua_State *lua, struct slice *out);

/* False if the running C function was called as a statement, so that nothing will see what it returns. */
bool vm_is_result_used(lua_State *lua);

/* Whether the library has the layout that vm.c expects, and its functions have been replaced. Call it on a new state. */
bool vm_is_patched(lua_State *lua);

#endif
