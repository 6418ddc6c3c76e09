/*
 * depth.c - how deeply a script may nest calls. Both of Lua's limits are lower than those of LuaJIT, which Cairn 0.1.0 used.
 *
 * Calls through pcall, metamethods, coroutines and the callbacks of libraries use the thread's stack. Lua allows 200 of them whatever
 * their size. Here Lua counts only the first few, and those that come after the script has used its share of the stack. It then reaches
 * its own limit and raises its own error. The rest of the stack is for these last calls, the pattern matcher, and the script's commands.
 *
 * Every call also needs a frame in an array, which Lua refuses to double beyond LUAI_MAXCALLS. Here it grows once more.
 */
#include "server/script/vm/legacy/depth.h"

#include <pthread.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/check.h"
#include "server/script/vm/core/vm_priv.h"

enum {
    COUNTED_CALLS = 32,
    THREAD_STACK_BYTES_MIN = 16 << 20,
    SCRIPT_STACK_BYTES = 10 << 20,
    LIBRARY_STACK_BYTES_MAX = 4 << 20,
    STACK_BYTES_KEEP = 512 << 10, /* pages beyond this are released after the script */
    FRAMES_MAX = 50000,
    FRAMES_ALLOCATED = FRAMES_MAX + 16384, /* the others are for the handler of the error */
    FRAMES_KEEP = 64,
};

/* ---- The thread's stack ---- */

void depth_open(void)
{
    pthread_attr_t defaults;
    size_t size = 0;

    check(pthread_getattr_default_np(&defaults) == 0 && pthread_attr_getstacksize(&defaults, &size) == 0);
    if (size < THREAD_STACK_BYTES_MIN)
        check(pthread_attr_setstacksize(&defaults, THREAD_STACK_BYTES_MIN) == 0 && pthread_setattr_default_np(&defaults) == 0);
    (void)pthread_attr_destroy(&defaults);
}

/* The text of a library must also load at the next start, on the main thread, whose stack cannot be chosen. */
void depth_init(struct vm *vm)
{
    struct rlimit limit;

    check(getrlimit(RLIMIT_STACK, &limit) == 0);
    vm->stack.library_bytes_max = limit.rlim_cur / 2 < LIBRARY_STACK_BYTES_MAX ? limit.rlim_cur / 2 : LIBRARY_STACK_BYTES_MAX;
}

bool depth_has_stack(lua_State *lua)
{
    struct vm *vm = vm_of(lua);
    uintptr_t start = (uintptr_t)vm->stack.start, here = (uintptr_t)__builtin_frame_address(0);
    size_t used = start > here ? start - here : 0;

    if (used > vm->stack.peak_bytes)
        vm->stack.peak_bytes = used;
    return used < (vm->stack.is_for_library ? vm->stack.library_bytes_max : SCRIPT_STACK_BYTES);
}

static void release_stack(const struct vm *vm)
{
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    const char *deepest = vm->stack.start - vm->stack.peak_bytes;

    deepest += page - (uintptr_t)deepest % page;
    (void)madvise((void *)deepest, (vm->stack.peak_bytes - STACK_BYTES_KEEP) / page * page, MADV_DONTNEED);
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

/* ---- Lua's frames ---- */

/* Lua enlarges the array, or fails, when a call finds the current frame to be `last_frame`. This keeps that from happening too early. */
static __attribute__((noinline)) void prepare_deep_frame(lua_State *lua)
{
    struct thread *t = thread_of(lua);
    ptrdiff_t depth = t->frame - t->frames;

    if (t->frame_count < FRAMES_ALLOCATED) {
        if (t->frame == t->last_frame)
            luaD_reallocCI(lua, FRAMES_ALLOCATED);
    } else if (depth < FRAMES_MAX) {
        t->last_frame = t->frames + FRAMES_MAX;
    } else if (depth == FRAMES_MAX && t->frame == t->last_frame) {
        t->last_frame = t->frames + FRAMES_ALLOCATED - 1;
        luaG_runerror(lua, "stack overflow");
    }
}

static void prepare_frame(lua_State *lua)
{
    if (__builtin_expect(thread_of(lua)->frame_count > LUAI_MAXCALLS / 2, 0))
        prepare_deep_frame(lua);
}

void depth_tidy(struct vm *vm, lua_State *lua)
{
    const struct thread *t = thread_of(lua);

    if (t->frame_count > LUAI_MAXCALLS / 2 && t->frame == t->frames) /* the collector would shrink neither the array nor Lua's stack */
        luaD_reallocCI(lua, FRAMES_KEEP);
    if (vm->stack.peak_bytes > STACK_BYTES_KEEP)
        release_stack(vm);
    vm->stack.peak_bytes = 0;
}

/* ---- Calls ---- */

/* The linker puts these in place of the functions through which the interpreter and C code call a value. */
int __real_luaD_precall(lua_State *lua, struct value *function, int results);
int __wrap_luaD_precall(lua_State *lua, struct value *function, int results);
void __real_luaD_call(lua_State *lua, struct value *function, int results);
void __wrap_luaD_call(lua_State *lua, struct value *function, int results);

int __wrap_luaD_precall(lua_State *lua, struct value *function, int results)
{
    prepare_frame(lua);
    return __real_luaD_precall(lua, function, results);
}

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
    prepare_frame(lua);
    if (thread_of(lua)->c_calls < COUNTED_CALLS)
        __real_luaD_call(lua, function, results);
    else
        call_deep(lua, function, results);
}
