/*
 * continuation.h - lets a coroutine yield inside pcall, metamethods and iterators, which LuaJIT allows and Lua 5.1 does not.
 */
#ifndef CAIRN_SERVER_SCRIPT_VM_LEGACY_CONTINUATION_H
#define CAIRN_SERVER_SCRIPT_VM_LEGACY_CONTINUATION_H

#include <lua.h>

/* The part of a C function that follows its call of lua_call or lua_pcall. All of its state must be on Lua's stack. */
struct continuation {
    int (*finish)(lua_State *lua, int status); /* returns the number of results, as the C function does */
    bool catches;                              /* the call is lua_pcall */
    bool has_handler;                          /* its error handler is just below the continuation on the stack */
};

/*
 * A function that is called from the slot just above this value may yield. The C function then never gets control back, and `finish` runs
 * in its place. The value must never reach a script.
 */
void continuation_push(lua_State *lua, const struct continuation *c);

/* Whether a pcall, xpcall or load in this coroutine, or in the script outside of coroutines, would catch an error. */
bool continuation_catches(lua_State *lua);

int continuation_yield(lua_State *lua); /* coroutine.yield */

/* Whether a coroutine must be resumed with continuation_resume, which works like lua_resume. */
bool continuation_is_needed(lua_State *coroutine);
int continuation_resume(lua_State *coroutine, int arguments);

#endif
