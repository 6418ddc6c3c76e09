/*
 * resume.c - keeps track of the running coroutine, and protects the steps before and after it runs.
 *
 * What Lua does to a coroutine from outside must not raise an error in that coroutine, because none of its protected calls is active then.
 * Lua assumes that memory does not run out there, and would end the process.
 */
#include "server/script/vm/vm.h"

#include "server/script/vm/core/vm_priv.h"
#include "server/script/vm/legacy/continuation.h"
#include "server/script/vm/legacy/depth.h"

struct growth {
    int slots;
    int is_allowed;
};

/* The linker puts this in place of lua_checkstack, with which coroutine.resume makes room for its arguments. */
int __real_lua_checkstack(lua_State *lua, int slots);
int __wrap_lua_checkstack(lua_State *lua, int slots);

static void grow(lua_State *coroutine, void *context)
{
    struct growth *g = context;

    g->is_allowed = __real_lua_checkstack(coroutine, g->slots);
}

static __attribute__((noinline)) int grow_other(lua_State *running, lua_State *coroutine, int slots)
{
    struct growth g = {.slots = slots};

    if (luaD_rawrunprotected(coroutine, grow, &g) != 0)
        luaD_throw(running, LUA_ERRMEM);
    return g.is_allowed;
}

int __wrap_lua_checkstack(lua_State *lua, int slots)
{
    const struct thread *t = thread_of(lua);
    lua_State *running = t->stack_end - t->top <= slots ? vm_running : NULL;

    return running != NULL && running != lua ? grow_other(running, lua, slots) : __real_lua_checkstack(lua, slots);
}

/* The linker puts this in place of lua_resume for the coroutine library. */
int __real_lua_resume(lua_State *coroutine, int arguments);
int __wrap_lua_resume(lua_State *coroutine, int arguments);

int __wrap_lua_resume(lua_State *coroutine, int arguments)
{
    lua_State *caller = vm_running;
    const struct vm *vm = thread_of(coroutine)->shared->context;
    int status;

    vm_running = coroutine;
    depth_before_resume(coroutine);
    status = continuation_is_needed(coroutine) ? continuation_resume(coroutine, arguments) : __real_lua_resume(coroutine, arguments);
    vm_running = caller;
    vm->after_resume(caller, coroutine);
    return status;
}

void resume_keep_messages(lua_State *lua)
{
    static const char *const messages[] = {"C stack overflow", "cannot resume non-suspended coroutine", "error in error handling"};

    for (size_t i = 0; i < sizeof messages / sizeof *messages; i++) {
        lua_pushstring(lua, messages[i]);
        (void)luaL_ref(lua, LUA_REGISTRYINDEX);
    }
}
