/*
 * script_library.c - the part of an interpreter that the libraries need: a Lua state, a text buffer and the JSON settings.
 *
 * Lua's memory comes from malloc, as in the server, so that the address sanitizer sees a read past the end of a string.
 */
#include "tests/fuzz/script_library.h"

#include <lualib.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "server/script/script_priv.h"

enum { TEXT_BYTES_MAX = 16 << 20 };

/* Stands in for the function of interpreter.c, which takes the limit from the server's configuration. */
void interpreter_reserve(struct interpreter *it, lua_State *lua, size_t more)
{
    if (more > TEXT_BYTES_MAX || it->text.size + more > TEXT_BYTES_MAX)
        luaL_error(lua, "not enough memory");
    (void)buf_reserve(&it->text, more);
}

static void *allocate(void *context, void *old, size_t old_size, size_t size)
{
    (void)context;
    (void)old_size;
    if (size > 0)
        return realloc(old, size);
    free(old);
    return NULL;
}

static void open_libraries(lua_State *lua)
{
    static const luaL_Reg libraries[] = {
        {"_G", luaopen_base}, {"string", luaopen_string}, {"cjson", json_open}, {"cmsgpack", msgpack_open}, {"struct", pack_open},
    };

    for (size_t i = 0; i < sizeof libraries / sizeof *libraries; i++) {
        lua_pushcfunction(lua, libraries[i].func);
        lua_call(lua, 0, 1);
        lua_setglobal(lua, libraries[i].name);
    }
}

void script_library_run(const char *program, struct slice input)
{
    struct interpreter it = {0};
    lua_State *lua = lua_newstate(allocate, &it.vm);

    check(lua != NULL);
    it.lua = lua;
    json_defaults(&it.json);
    open_libraries(lua);
    check(luaL_loadbuffer(lua, program, strlen(program), "=program") == 0);
    lua_pushlstring(lua, (const char *)input.data, input.size);
    if (lua_pcall(lua, 1, 0, 0) != 0) {
        fprintf(stderr, "ERROR: %s\n", lua_tostring(lua, -1));
        abort();
    }
    lua_close(lua);
    buf_free(&it.text);
}
