/*
 * equality.c - see equality.h.
 *
 * The only comparison that leaves the interpreter for any operands is one that fails. So each EQ that may compare numbers becomes three
 * instructions, which use one new register R:
 *
 *   LOADBOOL R, skip the next     R = false
 *   ADD R B C                     never runs, and only holds the operands of the EQ
 *   LT A+2 R R                    cannot order two booleans and calls luaG_ordererror, which the linker redirects to equality_evaluate
 *
 * Like EQ, LT takes the jump after it if its result equals its first operand. Lua's compiler puts only 0 or 1 there.
 */
#include "server/script/vm/legacy/equality.h"

#include <lauxlib.h>
#include <stdlib.h>

#include "server/script/vm/core/vm_priv.h"
#include "server/script/vm/legacy/cdata.h"

enum {
    REDIRECTED = 2, /* is added to the operand A, and to the result */
    ADDED_INSTRUCTIONS = 2,
    REGISTERS_MIN = REDIRECTED + 2, /* Lua checks A as if it were a register when it looks for the name of a variable */
};

/* ---- Changing a function ---- */

static bool may_be_number(const struct prototype *p, uint32_t operand)
{
    return (operand & IS_CONSTANT) == 0 || p->constants[operand - IS_CONSTANT].type == LUA_TNUMBER;
}

static bool is_jump(struct instruction i)
{
    return i.opcode == OP_JMP || i.opcode == OP_FORLOOP || i.opcode == OP_FORPREP;
}

struct move {
    int place; /* in the new code */
    bool is_jump, is_redirected;
};

/* Fills in one move for each instruction, and one for the end of the code. */
static void plan_moves(const struct prototype *p, struct move *moves)
{
    bool is_number = false; /* the word after a SETLIST, and not an instruction */
    int place = 0;

    for (int pc = 0; pc < p->code_size; pc++) {
        const struct instruction i = decode(is_number ? OP_MOVE : p->code[pc]);

        moves[pc] = (struct move){place, is_jump(i), i.opcode == OP_EQ && may_be_number(p, i.b) && may_be_number(p, i.c)};
        place += 1 + (moves[pc].is_redirected ? ADDED_INSTRUCTIONS : 0);
        is_number = i.opcode == OP_SETLIST && i.c == 0;
    }
    moves[p->code_size] = (struct move){.place = place};
}

static int new_distance(const struct prototype *p, const struct move *moves, int pc)
{
    return moves[pc + 1 + (int)(p->code[pc] >> 14) - JUMP_MAX].place - (moves[pc].place + 1);
}

static bool do_jumps_fit(const struct prototype *p, const struct move *moves)
{
    for (int pc = 0; pc < p->code_size; pc++)
        if (moves[pc].is_jump && abs(new_distance(p, moves, pc)) > JUMP_MAX)
            return false;
    return true;
}

static void move_instruction(struct prototype *p, const struct move *moves, int pc)
{
    const uint32_t word = p->code[pc], r = p->registers;
    uint32_t *out = &p->code[moves[pc].place];

    for (int place = moves[pc + 1].place - 1; place >= moves[pc].place; place--)
        p->lines[place] = p->lines[pc];
    if (moves[pc].is_redirected) {
        out[0] = OP_LOADBOOL | r << 6 | 1 << 14;
        out[1] = OP_ADD | r << 6 | word >> 14 << 14;
        out[2] = OP_LT | (decode(word).a + REDIRECTED) << 6 | r << 14 | r << 23;
    } else {
        out[0] = moves[pc].is_jump ? (word & 0x3fff) | (uint32_t)(new_distance(p, moves, pc) + JUMP_MAX) << 14 : word;
    }
}

static void move_code(lua_State *lua, struct prototype *p, const struct move *moves)
{
    const int old_size = p->code_size, size = moves[old_size].place;

    p->code = luaM_realloc_(lua, p->code, (size_t)old_size * sizeof *p->code, (size_t)size * sizeof *p->code);
    p->code_size = size; /* the next allocation may fail, and the collector frees by these sizes */
    p->lines = luaM_realloc_(lua, p->lines, (size_t)old_size * sizeof *p->lines, (size_t)size * sizeof *p->lines);
    p->line_count = size;
    for (int pc = old_size - 1; pc >= 0; pc--)
        move_instruction(p, moves, pc);
    for (struct local *v = p->locals; v < p->locals + p->local_count; v++) {
        v->start = moves[v->start].place;
        v->end = moves[v->end].place;
    }
    p->registers = p->registers < REGISTERS_MIN ? REGISTERS_MIN : p->registers + 1;
}

static void redirect(lua_State *lua, struct prototype *p, bool is_required)
{
    struct move *moves = lua_newuserdata(lua, ((size_t)p->code_size + 1) * sizeof *moves);

    plan_moves(p, moves);
    if (moves[p->code_size].place > p->code_size) {
        if (do_jumps_fit(p, moves))
            move_code(lua, p, moves);
        else if (is_required)
            luaL_error(lua, "control structure too long");
    }
    lua_pop(lua, 1);
    for (int i = 0; i < p->function_count; i++)
        redirect(lua, p->functions[i], is_required);
}

struct request {
    struct prototype *prototype;
    bool is_required;
};

static int redirect_protected(lua_State *lua)
{
    const struct request *request = lua_touserdata(lua, 1);

    redirect(lua, request->prototype, request->is_required);
    return 0;
}

int equality_redirect(lua_State *lua, bool is_required)
{
    return lua_cpcall(lua, redirect_protected, &(struct request){thread_of(lua)->top[-1].closure->prototype, is_required});
}

/* ---- Comparing ---- */

static const struct value *operand_of(const struct thread *t, uint32_t operand)
{
    return (operand & IS_CONSTANT) != 0 ? &t->frame->function->closure->prototype->constants[operand - IS_CONSTANT] : &t->base[operand];
}

/* Like cdata_compare, for two values anywhere. */
static bool compare_cdata(lua_State *lua, const struct value *a, const struct value *b, int *order)
{
    struct thread *thread = thread_of(lua);
    bool ordered;

    *thread->top++ = *a; /* the stack has spare slots for the arguments of metamethods */
    *thread->top++ = *b;
    ordered = cdata_compare(lua, order);
    thread->top -= 2;
    return ordered;
}

static bool are_equal(lua_State *lua, const struct value *a, const struct value *b)
{
    int order;

    if (a->type == b->type)
        return luaV_equalval(lua, a, b) != 0;
    return (a->type == LUA_TUSERDATA || b->type == LUA_TUSERDATA) && compare_cdata(lua, a, b, &order) && order == 0;
}

/* If a redirected comparison is running, does it and returns what the interpreter expects. Otherwise returns 0. */
static int equality_evaluate(lua_State *lua)
{
    const struct thread *t = thread_of(lua);
    struct instruction operands;

    if (t->frame->function->closure->is_c || decode(t->next_instruction[-1]).a < REDIRECTED)
        return 0;
    operands = decode(t->next_instruction[-2]);
    return REDIRECTED + are_equal(lua, operand_of(t, operands.b), operand_of(t, operands.c));
}

int __real_luaG_ordererror(lua_State *lua, const struct value *a, const struct value *b);
int __wrap_luaG_ordererror(lua_State *lua, const struct value *a, const struct value *b);

/* Lua calls this for two values that it cannot order, and would take its result for that of the comparison. */
int __wrap_luaG_ordererror(lua_State *lua, const struct value *a, const struct value *b)
{
    const struct thread *thread = thread_of(lua);
    int equality = equality_evaluate(lua), order;

    if (equality != 0)
        return equality;
    if (!compare_cdata(lua, a, b, &order))
        return __real_luaG_ordererror(lua, a, b);
    return order < 0 || (order == 0 && !thread->frame->function->closure->is_c && decode(thread->next_instruction[-1]).opcode == OP_LE);
}
