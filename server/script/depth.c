/*
 * depth.c - how deeply a script may nest calls on the thread's stack: pcall, metamethods, coroutines and the callbacks of libraries.
 *
 * Lua allows 200 such calls whatever their size, and LuaJIT allowed thousands. Here Lua counts only the first few, and those that come
 * after the script has used half of the stack. It then reaches its own limit and raises its own error. The other half of the stack is for
 * these last calls, the pattern matcher, and the commands of the script.
 */
#include "server/script/script_priv.h"

#include "base/check.h"
#include "server/script/vm_priv.h"

enum {
    COUNTED_CALLS = 32,
    STACK_BYTES_MAX = 4 << 20, /* also if threads have more than twice that */
};

size_t depth_stack_bytes(void)
{
    pthread_attr_t defaults;
    size_t size = 0;

    check(pthread_attr_init(&defaults) == 0 && pthread_attr_getstacksize(&defaults, &size) == 0);
    (void)pthread_attr_destroy(&defaults);
    return size / 2 < STACK_BYTES_MAX ? size / 2 : STACK_BYTES_MAX;
}

bool depth_has_stack(lua_State *lua)
{
    const struct interpreter *it = interpreter_from(lua);

    return it->stack == NULL || (uintptr_t)it->stack < (uintptr_t)__builtin_frame_address(0) + it->stack_bytes_max;
}

void depth_check(lua_State *lua)
{
    if (!depth_has_stack(lua))
        luaL_error(lua, "C stack overflow");
}

void depth_before_resume(lua_State *coroutine)
{
    if (thread_of(coroutine)->c_calls > COUNTED_CALLS && depth_has_stack(coroutine))
        thread_of(coroutine)->c_calls = COUNTED_CALLS;
}

/* The linker puts this in place of the function through which C code calls a value. */
void __real_luaD_call(lua_State *lua, struct value *function, int results);
void __wrap_luaD_call(lua_State *lua, struct value *function, int results);

static __attribute__((noinline)) void call_deep(lua_State *lua, struct value *function, int results)
{
    struct thread *t = thread_of(lua);
    bool is_free = t->c_calls > t->c_calls_base && depth_has_stack(lua); /* a coroutine's first call counts, for a yield to notice it */

    t->c_calls -= is_free;
    __real_luaD_call(lua, function, results);
    t->c_calls += is_free;
}

void __wrap_luaD_call(lua_State *lua, struct value *function, int results)
{
    if (thread_of(lua)->c_calls < COUNTED_CALLS)
        __real_luaD_call(lua, function, results);
    else
        call_deep(lua, function, results);
}
