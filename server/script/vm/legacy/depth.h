/*
 * depth.h - lets scripts nest calls as deeply as LuaJIT did, within the thread's stack.
 */
#ifndef CAIRN_SERVER_SCRIPT_VM_LEGACY_DEPTH_H
#define CAIRN_SERVER_SCRIPT_VM_LEGACY_DEPTH_H

#include "server/script/vm/core/state.h"

/* Gives all threads that start later a stack that is large enough for scripts. */
void depth_open(void);
void depth_init(struct vm *vm);

/* These enclose a script, or the text of a library, on its thread. The second releases the memory of deep calls. */
static inline void depth_begin(struct vm *vm, bool is_for_library)
{
    vm->stack.start = __builtin_frame_address(0);
    vm->stack.is_for_library = is_for_library;
}
void depth_tidy(struct vm *vm, lua_State *lua);

bool depth_has_stack(lua_State *lua); /* whether the script has used less than its share of the thread's stack */
void depth_check(lua_State *lua);     /* raises an error otherwise */
void depth_before_resume(lua_State *coroutine);

#endif
