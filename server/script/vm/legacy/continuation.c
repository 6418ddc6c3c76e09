/*
 * continuation.c - see continuation.h. The method is that of Lua 5.2.
 *
 * Lua 5.1 calls a metamethod, an iterator or the function of a pcall recursively on the C stack, so it cannot return from there to the
 * caller of lua_resume. Such a yield abandons the C stack with a long jump, and keeps the coroutine's Lua frames. When the coroutine is
 * resumed, these frames are completed one by one: a Lua function gets the rest of its interrupted instruction, and a C function gets
 * its continuation.
 *
 * (1) A yield is refused unless every frame of the coroutine can be completed.
 * (2) All protected calls are entered again before any frame goes on, so errors are caught where they would be without the yield.
 * (3) A coroutine that yields only where Lua 5.1 allows it never uses this code.
 */
#include "server/script/vm/legacy/continuation.h"

#include <stddef.h>

#include "server/script/vm/core/vm_priv.h"
#include "server/script/vm/legacy/depth.h"

/* What is left to do for a resumed coroutine. Frames are named by their numbers, because Lua moves them. */
struct rest {
    ptrdiff_t floor; /* the frames above this one */
    ptrdiff_t yield; /* the frame of coroutine.yield */
    int arguments;   /* of coroutine.resume, on top of the stack */
};

/* ---- Frames that have called the next one ---- */

void continuation_push(lua_State *lua, const struct continuation *c)
{
    lua_pushlightuserdata(lua, (void *)c);
}

static bool is_c(const struct frame *f)
{
    return f->function->closure->is_c;
}

/* The only light userdata that scripts have is cjson.null, which is NULL. */
static const struct continuation *continuation_of(const struct frame *f)
{
    const struct value *below = f[1].function - 1;

    return is_c(f) && below->type == LUA_TLIGHTUSERDATA ? below->pointer : NULL;
}

static bool catches(const struct frame *f)
{
    return continuation_of(f) != NULL && continuation_of(f)->catches;
}

bool continuation_catches(lua_State *lua)
{
    const struct thread *t = thread_of(lua);

    for (const struct frame *f = t->frames + 1; f < t->frame; f++)
        if (catches(f))
            return true;
    return false;
}

/* An error handler needs no test here: builtins.c calls it from a C function that has no continuation. */
static bool can_complete(const struct frame *f)
{
    return !is_c(f) || continuation_of(f) != NULL;
}

/* ---- Concatenation, which may call several metamethods in one instruction ---- */

static const struct continuation used_operand;

/*
 * The linker puts this in place of Lua's search for a metamethod. Lua joins operands pair by pair from the right, and only the C stack
 * knows which pair is next. So the register after the pair, which is no longer in use, gets a mark.
 */
struct value *__real_luaT_gettmbyobj(lua_State *lua, const struct value *object, enum metamethod which);
struct value *__wrap_luaT_gettmbyobj(lua_State *lua, const struct value *object, enum metamethod which);

struct value *__wrap_luaT_gettmbyobj(lua_State *lua, const struct value *object, enum metamethod which)
{
    const struct thread *t = thread_of(lua);

    if (which == META_CONCAT && t->c_calls_base > 0 && !is_c(t->frame)) {
        ptrdiff_t after = object + 2 - t->base; /* Lua asks for the left operand first */

        if (after <= decode(t->next_instruction[-1]).c)
            t->base[after] = (struct value){.pointer = &used_operand, .type = LUA_TLIGHTUSERDATA};
    }
    return __real_luaT_gettmbyobj(lua, object, which);
}

static void complete_concatenation(lua_State *lua, struct instruction i)
{
    struct thread *t = thread_of(lua);
    uint32_t left = i.b;

    while (left + 1 < i.c && !(t->base[left + 2].type == LUA_TLIGHTUSERDATA && t->base[left + 2].pointer == &used_operand))
        left++;
    t->base[left] = t->top[-1];
    t->top = t->frame->top;
    if (left > i.b)
        luaV_concat(lua, (int)(left - i.b + 1), (int)left);
    t->base[i.a] = t->base[i.b];
}

/* ---- Yielding ---- */

int continuation_yield(lua_State *lua)
{
    struct thread *t = thread_of(lua);
    bool interrupts = t->c_calls_base > 0 && t->c_calls > t->c_calls_base;

    for (const struct frame *f = t->frames + 1; interrupts && f < t->frame; f++)
        interrupts = can_complete(f);
    if (!interrupts)
        return lua_yield(lua, lua_gettop(lua)); /* an ordinary yield, or Lua's error */
    while (t->catcher->outer != NULL)
        t->catcher = t->catcher->outer;
    t->handler = 0;
    t->marks |= THREAD_INTERRUPTED;
    t->status = LUA_YIELD;
    luaD_throw(lua, 0); /* to whoever resumed the coroutine, which sees no error */
}

/* ---- Resuming ---- */

/* Without a common metamethod __le, Lua has computed a <= b as not (b < a). */
static bool is_negated(lua_State *lua, struct instruction i)
{
    const struct value *registers = thread_of(lua)->base, *method;

    if (i.opcode != OP_LE)
        return false;
    method = luaT_gettmbyobj(lua, &registers[i.b], META_LE);
    return method->type == LUA_TNIL || !luaO_rawequalObj(method, luaT_gettmbyobj(lua, &registers[i.c], META_LE));
}

/* Does what the interpreter would have done after the call. Comparisons and the step of a loop are followed by a jump. */
static void complete_instruction(lua_State *lua)
{
    struct thread *t = thread_of(lua);
    const struct instruction i = decode(t->next_instruction[-1]);
    const struct value *result = t->top - 1;

    if (i.opcode == OP_TAILCALL || (i.opcode == OP_CALL && i.c == 0))
        return; /* the next instruction takes all results */
    if (i.opcode == OP_EQ || i.opcode == OP_LT || i.opcode == OP_LE) {
        bool is_true = result->type != LUA_TNIL && (result->type != LUA_TBOOLEAN || result->boolean != 0);

        t->next_instruction += (is_true != is_negated(lua, i)) != (i.a & 1); /* equality.c uses the next bit of A */
    } else if (i.opcode == OP_CONCAT) {
        complete_concatenation(lua, i);
    } else if (i.opcode == OP_TFORLOOP) {
        t->base[i.a + 2] = t->base[i.a + 3];
        t->next_instruction += t->base[i.a + 3].type == LUA_TNIL;
    } else if (i.opcode != OP_CALL && i.opcode != OP_SETTABLE && i.opcode != OP_SETGLOBAL) {
        t->base[i.a] = *result;
    }
    t->top = t->frame->top;
}

static void complete_c_function(lua_State *lua, const struct continuation *c, int status)
{
    struct thread *t = thread_of(lua);
    int results;

    if (t->frame->top < t->top)
        t->frame->top = t->top;
    results = c->finish(lua, status);
    (void)luaD_poscall(lua, t->top - results);
}

static ptrdiff_t offset_of(const struct thread *t, const struct value *v)
{
    return (const char *)v - (const char *)t->stack;
}

static void complete_frames(lua_State *lua, void *context);

/* Enters the protected call of this frame again, and completes the frame. */
static void complete_protected(lua_State *lua, const struct rest *rest, ptrdiff_t number)
{
    struct thread *t = thread_of(lua);
    const struct continuation *c = continuation_of(&t->frames[number]);
    const struct value *called = t->frames[number + 1].function;
    struct rest inner = *rest;

    if (!depth_has_stack(lua))
        luaG_runerror(lua, "C stack overflow");
    inner.floor = number;
    t->frame = &t->frames[number]; /* Lua returns to the current frame after an error */
    complete_c_function(lua, c,
                        luaD_pcall(lua, complete_frames, &inner, offset_of(t, called), c->has_handler ? offset_of(t, called - 2) : 0));
}

static void complete_frames(lua_State *lua, void *context)
{
    const struct rest *rest = context;
    struct thread *t = thread_of(lua);
    ptrdiff_t number = rest->floor + 1;

    t->frame = &t->frames[rest->yield];
    while (number < rest->yield && !catches(&t->frames[number]))
        number++;
    if (number < rest->yield)
        complete_protected(lua, rest, number);
    else
        (void)luaD_poscall(lua, t->top - rest->arguments);
    while (t->frame - t->frames > rest->floor) {
        if (is_c(t->frame)) {
            complete_c_function(lua, continuation_of(t->frame), 0); /* the frame that has just returned is still intact */
        } else {
            complete_instruction(lua);
            luaV_execute(lua, 1);
        }
    }
}

bool continuation_is_needed(lua_State *coroutine)
{
    const struct thread *t = thread_of(coroutine);

    return t->status == LUA_YIELD && (t->marks & THREAD_INTERRUPTED) != 0 && t->c_calls < LUAI_MAXCCALLS; /* else lua_resume refuses */
}

int continuation_resume(lua_State *coroutine, int arguments)
{
    struct thread *t = thread_of(coroutine);
    struct rest rest = {.yield = t->frame - t->frames, .arguments = arguments};
    int status;

    t->c_calls_base = t->c_calls + 1;
    t->c_calls = t->c_calls_base + 1; /* so that the next yield jumps too */
    t->status = 0;
    status = luaD_rawrunprotected(coroutine, complete_frames, &rest);
    if (status != 0) {
        t->status = (uint8_t)status;
        luaD_seterrorobj(coroutine, status, t->top);
        t->frame->top = t->top;
    }
    return t->status;
}
