/*
 * compile.c - the only way from a client's text to a Lua function.
 *
 * (1) A client's bytes are never loaded as bytecode, which Lua does not check well enough.
 * (2) The name of the chunk is on the stack while the parser runs. The parser does not protect it from the collector (CVE-2025-49844).
 * (3) The text is too short to overflow the lexer's counters of lines and of "=" in long brackets (CVE-2025-46819).
 */
#include "server/script/script_priv.h"

#include <stdlib.h>

#include "base/check.h"
#include "server/script/dialect.h"

enum { SOURCE_BYTES_MAX = 512 << 20 };

struct source {
    struct slice text;
    int calls;
};

/* Lua takes a chunk for bytecode if its first byte says so. Here the first byte is always a space. */
static const char *read_source(lua_State *lua, void *context, size_t *size)
{
    struct source *source = context;
    int call = source->calls++;

    (void)lua;
    *size = call == 0 ? 1 : call == 1 ? source->text.size : 0;
    return call == 0 ? " " : (const char *)source->text.data;
}

static int load_source(lua_State *lua, struct slice text, const char *name)
{
    return lua_load(lua, read_source, &(struct source){.text = text}, name);
}

static int write_dump(lua_State *lua, const void *data, size_t size, void *dump)
{
    (void)lua;
    buf_append(dump, data, size);
    return 0;
}

/* Pushes the function and returns true, or pushes nothing. None of these calls of Lua raises an error. */
static bool load_dialect(lua_State *lua, struct slice text, const char *name, bool renames_arg)
{
    struct dialect *d = calloc(1, sizeof *d);
    struct buf dump = {0}, completed = {0};
    int top = lua_gettop(lua);
    bool loaded;

    check(d != NULL);
    d->renames_arg = renames_arg;
    loaded = dialect_translate(text, d) && load_source(lua, buf_slice(&d->text), name) == 0 && lua_dump(lua, write_dump, &dump) == 0;
    lua_settop(lua, top);
    loaded = loaded && bytecode_complete(d, buf_slice(&dump), &completed) &&
             luaL_loadbuffer(lua, (const char *)completed.data, completed.size, name) == 0;
    lua_settop(lua, top + loaded);
    buf_free(&completed);
    buf_free(&dump);
    buf_free(&d->text);
    free(d);
    return loaded;
}

bool compile_text(lua_State *lua, struct slice text, const char *name)
{
    bool hides_arg;
    int status;

    if (text.size > SOURCE_BYTES_MAX) {
        lua_pushfstring(lua, "the text is longer than %d bytes", SOURCE_BYTES_MAX);
        return false;
    }
    lua_pushstring(lua, name);
    status = load_source(lua, text, name);
    hides_arg = status != LUA_ERRMEM && hidden_arg_find(text);
    if ((hides_arg && load_dialect(lua, text, name, true)) || (status == LUA_ERRSYNTAX && load_dialect(lua, text, name, false))) {
        lua_remove(lua, -2);
        status = 0;
    }
    lua_remove(lua, -2);
    return status == 0;
}
