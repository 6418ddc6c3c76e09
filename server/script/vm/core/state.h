/*
 * state.h - what the files below vm keep for each Lua state and each thread, so that they need not know the server's interpreter.
 */
#ifndef CAIRN_SERVER_SCRIPT_VM_CORE_STATE_H
#define CAIRN_SERVER_SCRIPT_VM_CORE_STATE_H

#include <lauxlib.h>
#include <lua.h>

/* Every Lua state must be made with a pointer to one of these as the context of its allocator. It starts as all zeros. */
struct vm {
    /* Set by the owner before a script runs. It is called when a coroutine has yielded or ended, and may raise an error in `caller`. */
    void (*after_resume)(lua_State *caller, lua_State *coroutine);

    struct {
        const char *start; /* where the thread's stack was when the script began */
        size_t peak_bytes; /* the most that the script has used from there */
        size_t library_bytes_max;
        bool is_for_library; /* the text of a library is running */
    } stack;                 /* legacy/depth.c */

    struct {
        lua_State *main;
        struct object *coroutines;
    } looping; /* the stacks that may hold a loop over a table: legacy/traversal.c */
};

/* This thread's script, or the coroutine that it has resumed. It is NULL between scripts. A signal handler may read it. */
extern thread_local lua_State *volatile vm_running;

static inline struct vm *vm_of(lua_State *lua)
{
    void *vm;

    (void)lua_getallocf(lua, &vm);
    return vm;
}

/* Replaces a function in the table on top of the stack with one that may end with vm_call_original. */
void vm_wrap(lua_State *lua, const char *name, lua_CFunction wrapper);
/* The original runs in the wrapper's frame, so that errors have their usual name and line. */
int vm_call_original(lua_State *lua);

#endif
