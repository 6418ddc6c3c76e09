/*
 * traversal.c - next, pairs and table.foreach, with loops that go on when the table has forgotten their key.
 *
 * Lua finds the place of a loop by its last key. If the loop has deleted that key, an assignment to a missing key may reuse its node or
 * rebuild the table, and the next step fails with "invalid key to 'next'". LuaJIT kept a position instead, and never failed.
 *
 * Just before such an assignment, the loop's generator is replaced with one that has a list of the keys still to come.
 *
 * (1) The table changes exactly as in Redis, and the list is used only where Redis would fail.
 * (2) A list is made only when a loop is about to lose its key, so other scripts pay nothing for it.
 * (3) The collector does not run and no stack moves during an assignment, because the interpreter has pointers into the stack.
 */
#include "server/script/vm/legacy/lenient.h"

#include <string.h>

#include "server/script/vm/core/vm_priv.h"
#include "server/script/vm/legacy/continuation.h"

/* In the registry: for each table, the set of the coroutines that have begun a loop over it. All keys are weak. */
#define LOOPING_COROUTINES "looping coroutines"

enum { LOOP_GENERATOR, LOOP_TABLE, LOOP_KEY }; /* the slots of a loop on the stack */
enum { LIST_KEYS, LIST_POSITION };             /* the upvalues of next_listed; the position is 0 until the list is used */

/* The stack of table.foreach has the slots of a loop. table.foreachi has its length in place of a generator. */
enum { EACH_FUNCTION = 1, EACH_GENERATOR, EACH_TABLE, EACH_KEY, EACH_VALUE };

static int table_foreach(lua_State *lua);

/* ---- The nodes of a table ---- */

/* Where Lua begins to search for the key. */
static const struct table_node *home_of(const struct object *table, const struct value *key)
{
    uint32_t mask = (UINT32_C(1) << table->node_bits) - 1;
    uint64_t bits = (uintptr_t)key->pointer;

    if (key->type == LUA_TSTRING)
        return &table->nodes[key->string->hash & mask];
    if (key->type == LUA_TBOOLEAN)
        return &table->nodes[(uint32_t)key->boolean & mask];
    if (key->type == LUA_TNUMBER)
        bits = key->number == 0 ? 0 : bits + (bits >> 32);
    return &table->nodes[(uint32_t)bits % (mask | 1)];
}

/* The place of the key's value, which may be nil, or NULL if Lua's `next` would refuse the key. */
static const struct value *find(const struct object *table, const struct value *key)
{
    const struct value *value = luaH_get(table, key);

    if (value != &luaO_nilobject_)
        return value;
    if (key->type < LUA_TSTRING)
        return NULL;
    for (const struct table_node *node = home_of(table, key); node != NULL; node = node->next)
        if (node->key.type == TYPE_DEAD_KEY && node->key.pointer == key->pointer)
            return &node->value;
    return NULL;
}

/* Skips the used nodes, as Lua's own search for a free one would. */
static bool is_full(struct object *table)
{
    while (table->free_end > table->nodes && table->free_end[-1].key.type != LUA_TNIL)
        table->free_end--;
    return table->free_end <= table->nodes;
}

/* ---- Generators ---- */

static bool is_c_function(const struct value *v, lua_CFunction function)
{
    return v->type == LUA_TFUNCTION && v->closure->is_c && v->closure->function == function;
}

static bool is_called_by_loop(lua_State *lua)
{
    const struct thread *t = thread_of(lua);
    const struct frame *caller = t->frame - 1;

    if (caller == t->frames)
        return false;
    if (caller->function->closure->is_c)
        return caller->function->closure->function == table_foreach;
    return (caller->next_instruction[-1] & 63) == OP_TFORLOOP;
}

/* The table is the first value on the stack. */
static void note_coroutine(lua_State *lua)
{
    lua_getfield(lua, LUA_REGISTRYINDEX, LOOPING_COROUTINES);
    lua_pushvalue(lua, 1);
    lua_rawget(lua, -2);
    if (lua_isnil(lua, -1)) {
        lua_pop(lua, 1);
        lua_createtable(lua, 0, 1);
        (void)lua_getmetatable(lua, -2);
        lua_setmetatable(lua, -2);
        lua_pushvalue(lua, 1);
        lua_pushvalue(lua, -2);
        lua_rawset(lua, -4);
    }
    lua_pushthread(lua);
    lua_pushboolean(lua, true);
    lua_rawset(lua, -3);
    lua_pop(lua, 2);
}

/* Removes a key without allocating anything. */
static void forget(struct object *table, const struct value *key)
{
    struct value *value = (struct value *)luaH_get(table, key);

    if (value->type != LUA_TNIL)
        value->type = LUA_TNIL;
}

static int builtin_next(lua_State *lua)
{
    const struct thread *t = thread_of(lua);
    struct object *table;
    struct value *key;

    luaL_checktype(lua, 1, LUA_TTABLE);
    lua_settop(lua, 2);
    table = t->base[0].table;
    key = &t->base[1];
    if (key->type == LUA_TNUMBER && key->number == 0 && find(table, key) == NULL) /* LuaJIT's arrays begin at 0 */
        key->type = LUA_TNIL;
    if (key->type == LUA_TNIL && is_called_by_loop(lua)) {
        table->loops += table->loops < UINT32_MAX;
        if (t->c_calls_base > 0)
            note_coroutine(lua);
    }
    if (lua_next(lua, 1) != 0)
        return 2;
    table->loops -= table->loops > 0 && is_called_by_loop(lua);
    if (table->loops == 0 && t->c_calls_base > 0)
        forget(vm_of(lua)->looping.coroutines, &t->base[0]);
    lua_pushnil(lua);
    return 1;
}

/* Returns the next listed key that still has a value. If the script has assigned the lost key again, the loop goes on as in Redis. */
static int next_listed(lua_State *lua)
{
    const struct thread *t = thread_of(lua);
    const int keys = lua_upvalueindex(1 + LIST_KEYS);
    int position = (int)lua_tointeger(lua, lua_upvalueindex(1 + LIST_POSITION));

    if (position == 0 && find(t->base[0].table, &t->base[1]) != NULL)
        return builtin_next(lua);
    do {
        lua_settop(lua, 1);
        lua_rawgeti(lua, keys, ++position);
        lua_pushvalue(lua, 2);
        lua_rawget(lua, 1);
    } while (!lua_isnil(lua, 2) && lua_isnil(lua, 3));
    lua_pushinteger(lua, position);
    lua_replace(lua, lua_upvalueindex(1 + LIST_POSITION));
    return 2;
}

/* ---- Assignments to missing keys ---- */

struct loss {
    lua_State *lua; /* that assigns */
    struct object *table;
    const struct value *reused; /* the place that the new key takes; NULL: the table is rebuilt */
    uint32_t loops;             /* that have been found */
};

static void list_remaining_keys(const struct loss *loss, struct value *loop)
{
    struct object *keys = luaH_new(loss->lua, 0, 0);
    struct value pair[2] = {loop[LOOP_KEY]};
    struct closure *generator;

    for (int count = 1; luaH_next(loss->lua, loss->table, pair) != 0; count++)
        *luaH_setnum(loss->lua, keys, count) = pair[0];
    generator = luaF_newCclosure(loss->lua, 2, loop[LOOP_GENERATOR].closure->environment);
    generator->function = next_listed;
    generator->upvalues[LIST_KEYS] = (struct value){.table = keys, .type = LUA_TTABLE};
    generator->upvalues[LIST_POSITION] = (struct value){.number = 0, .type = LUA_TNUMBER};
    loop[LOOP_GENERATOR].closure = generator;
}

static bool follows_table(const struct value *generator)
{
    return is_c_function(generator, builtin_next) ||
           (is_c_function(generator, next_listed) && generator->closure->upvalues[LIST_POSITION].number == 0);
}

/* A script can have the same three values in variables of its own, and must never get hold of next_listed. */
static bool is_loop(lua_State *lua, const struct frame *f, const struct value *slot)
{
    const char *name;

    if (f->function->closure->is_c)
        return f->function->closure->function == table_foreach && slot == &f->base[EACH_GENERATOR - 1];
    name = lua_getlocal(lua, &(lua_Debug){.i_ci = (int)(f - thread_of(lua)->frames)}, (int)(slot - f->base) + 1);
    thread_of(lua)->top -= name != NULL;
    return name != NULL && strcmp(name, "(for generator)") == 0;
}

static void protect_loops(struct loss *loss, lua_State *lua)
{
    const struct thread *t = thread_of(lua);

    for (const struct frame *f = t->frames + 1; f <= t->frame; f++) {
        const struct value *end = f < t->frame ? f[1].function : t->top;

        for (struct value *loop = f->base; loop + LOOP_KEY < end; loop++) {
            const struct value *value;

            if (loop[LOOP_TABLE].type != LUA_TTABLE || loop[LOOP_TABLE].table != loss->table || !follows_table(loop) ||
                !is_loop(lua, f, loop))
                continue;
            loss->loops++;
            value = find(loss->table, &loop[LOOP_KEY]);
            if (value != NULL && value->type == LUA_TNIL && (loss->reused == NULL || loss->reused == value))
                list_remaining_keys(loss, loop);
        }
    }
}

/* Coroutines that have left their loops over the table are not looked at again. */
static void protect_coroutines(struct loss *loss, struct object *by_table)
{
    const struct value table = {.table = loss->table, .type = LUA_TTABLE}, *set = luaH_get(by_table, &table);
    struct value pair[2] = {{.type = LUA_TNIL}};
    uint32_t of_main = loss->loops;

    while (set->type == LUA_TTABLE && luaH_next(loss->lua, set->table, pair) != 0) {
        uint32_t before = loss->loops;

        protect_loops(loss, pair[0].thread);
        if (loss->loops == before)
            forget(set->table, &pair[0]);
    }
    if (loss->loops == of_main)
        forget(by_table, &table);
}

void traversal_before_set(lua_State *lua, struct object *table, const struct value *key)
{
    const struct vm *vm = vm_of(lua);
    struct loss loss = {.lua = lua, .table = table};
    const struct table_node *home;

    if (luaH_get(table, key) != &luaO_nilobject_)
        return;
    home = home_of(table, key);
    if (home->value.type == LUA_TNIL && home->key.type != LUA_TNIL)
        loss.reused = &home->value;
    else if (!is_full(table))
        return;
    protect_loops(&loss, vm->looping.main);
    protect_coroutines(&loss, vm->looping.coroutines);
    table->loops = loss.loops; /* without those that ended with break, return or an error */
}

/* ---- table.foreach and table.foreachi, whose function may yield ---- */

/* Replaces the key with the next one, and pushes its value. */
static bool next_element(lua_State *lua)
{
    int index;

    lua_settop(lua, EACH_KEY);
    if (lua_isfunction(lua, EACH_GENERATOR)) {
        for (int i = EACH_GENERATOR; i <= EACH_KEY; i++)
            lua_pushvalue(lua, i);
        lua_call(lua, 2, 2);
        lua_remove(lua, EACH_KEY);
        return !lua_isnil(lua, EACH_KEY);
    }
    index = (int)lua_tointeger(lua, EACH_KEY);
    if (index >= lua_tointeger(lua, EACH_GENERATOR))
        return false;
    lua_pop(lua, 1);
    lua_pushinteger(lua, index + 1);
    lua_rawgeti(lua, EACH_TABLE, index + 1);
    return true;
}

/* The last result of the function is on top of the stack. */
static int finish_each(lua_State *lua, int status)
{
    static const struct continuation after = {.finish = finish_each};

    (void)status;
    while (lua_isnil(lua, -1)) {
        if (!next_element(lua))
            return 0;
        continuation_push(lua, &after);
        lua_pushvalue(lua, EACH_FUNCTION);
        lua_pushvalue(lua, EACH_KEY);
        lua_pushvalue(lua, EACH_VALUE);
        lua_call(lua, 2, 1);
    }
    return 1;
}

static int begin_each(lua_State *lua, bool by_index)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    luaL_checktype(lua, 2, LUA_TFUNCTION);
    lua_settop(lua, 2);
    if (by_index)
        lua_pushinteger(lua, (int)lua_objlen(lua, 1));
    else
        lua_pushcfunction(lua, builtin_next);
    lua_pushvalue(lua, 1);
    lua_remove(lua, 1);
    lua_pushnil(lua);
    return finish_each(lua, 0);
}

static int table_foreach(lua_State *lua)
{
    return begin_each(lua, false);
}

static int table_foreachi(lua_State *lua)
{
    return begin_each(lua, true);
}

void traversal_replace(lua_State *lua)
{
    lua_register(lua, "next", builtin_next);
    lua_getglobal(lua, "pairs");
    lua_pushcfunction(lua, builtin_next);
    (void)lua_setupvalue(lua, -2, 1);
    lua_getglobal(lua, "table");
    luaL_register(lua, NULL, (const luaL_Reg[]){{"foreach", table_foreach}, {"foreachi", table_foreachi}, {NULL, NULL}});
    lua_pop(lua, 2);

    lua_newtable(lua);
    lua_newtable(lua);
    lua_pushliteral(lua, "k");
    lua_setfield(lua, -2, "__mode");
    lua_setmetatable(lua, -2);
    vm_of(lua)->looping.main = lua;
    vm_of(lua)->looping.coroutines = thread_of(lua)->top[-1].table;
    lua_setfield(lua, LUA_REGISTRYINDEX, LOOPING_COROUTINES);
}
