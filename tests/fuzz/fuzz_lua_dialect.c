/*
 * fuzz_lua_dialect.c - any bytes as the text of a script, which includes the translation of goto and LuaJIT's other syntax.
 *
 * What compiles is run for a while, with no global variables but 64-bit literals. A jump to a wrong place would make the interpreter read
 * wrong memory.
 */
#include <stdlib.h>

#include "base/check.h"
#include "server/script/vm/legacy/cdata.h"
#include "server/script/vm/vm.h"

enum { INSTRUCTIONS_MAX = 10000, MEMORY_BYTES_MAX = 16 << 20 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct state {
    struct vm vm;
    size_t used;
};

static void *allocate(void *context, void *old, size_t old_size, size_t size)
{
    size_t *used = &((struct state *)context)->used;

    if (size > old_size && *used + size - old_size > MEMORY_BYTES_MAX)
        return NULL;
    *used += size - old_size;
    if (size > 0)
        return realloc(old, size);
    free(old);
    return NULL;
}

static void stop(lua_State *lua, lua_Debug *where)
{
    (void)where;
    luaL_error(lua, "it has run for long enough");
}

static int find_global(lua_State *lua)
{
    return lua_isstring(lua, 2) && cdata_push_global(lua, lua_tostring(lua, 2));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct state state = {0};
    lua_State *lua = lua_newstate(allocate, &state.vm);
    bool compiled;

    check(lua != NULL && vm_is_patched(lua));
    lua_newtable(lua);
    lua_pushcfunction(lua, find_global);
    lua_setfield(lua, -2, "__index");
    lua_setmetatable(lua, LUA_GLOBALSINDEX);
    compiled = compile_text(lua, slice_of(data, size), "=input", true);
    check(lua_gettop(lua) == 1 && lua_type(lua, 1) == (compiled ? LUA_TFUNCTION : LUA_TSTRING));
    if (compiled) {
        lua_sethook(lua, stop, LUA_MASKCOUNT, INSTRUCTIONS_MAX);
        (void)lua_pcall(lua, 0, 0, 0);
    }
    lua_close(lua);
    check(state.used == 0);
    return 0;
}
