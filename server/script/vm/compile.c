/*
 * compile.c - the only way from a client's text to a Lua function.
 *
 * (1) A client's bytes are never loaded as bytecode, which Lua does not check well enough.
 * (2) The name of the chunk is on the stack while the parser runs. The parser does not protect it from the collector (CVE-2025-49844).
 * (3) The text is too short to overflow the lexer's counters of lines and of "=" in long brackets (CVE-2025-46819).
 */
#include "server/script/vm/vm.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "server/script/vm/legacy/dialect.h"
#include "server/script/vm/legacy/equality.h"
#include "server/script/vm/legacy/lexer.h"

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
static bool load_dialect(lua_State *lua, struct slice text, const char *name, bool renames_arg, bool *has_literals)
{
    struct dialect *d = xcalloc(1, sizeof *d);
    struct buf dump = {0}, completed = {0};
    int top = lua_gettop(lua);
    bool loaded;

    d->renames_arg = renames_arg;
    loaded = dialect_translate(text, d) && load_source(lua, buf_slice(&d->text), name) == 0 && lua_dump(lua, write_dump, &dump) == 0;
    lua_settop(lua, top);
    loaded = loaded && bytecode_complete(d, buf_slice(&dump), &completed) &&
             luaL_loadbuffer(lua, (const char *)completed.data, completed.size, name) == 0;
    lua_settop(lua, top + loaded);
    *has_literals = loaded && d->literal_count > 0;
    buf_free(&completed);
    buf_free(&dump);
    buf_free(&d->text);
    free(d);
    return loaded;
}

/* Whether a script can reach the functions that compile another text, which may have 64-bit integers. */
static bool may_load(struct slice text)
{
    bool has_words = text.size > 0 && (memmem(text.data, text.size, "load", 4) != NULL || memmem(text.data, text.size, "_G", 2) != NULL);

    return has_words && lexer_finds_any(text, " load loadstring _G ");
}

bool compile_text(lua_State *lua, struct slice text, const char *name, bool is_loaded_by_script)
{
    bool hides_arg, has_literals = false;
    int top = lua_gettop(lua), status;

    if (text.size > SOURCE_BYTES_MAX) {
        lua_pushfstring(lua, "the text is longer than %d bytes", SOURCE_BYTES_MAX);
        return false;
    }
    lua_pushstring(lua, name);
    status = load_source(lua, text, name);
    hides_arg = status != LUA_ERRMEM && hidden_arg_find(text);
    if ((hides_arg && load_dialect(lua, text, name, true, &has_literals)) ||
        (status == LUA_ERRSYNTAX && load_dialect(lua, text, name, false, &has_literals)))
        status = 0;
    if (status == 0 && (has_literals || is_loaded_by_script || may_load(text)))
        status = equality_redirect(lua, has_literals);
    lua_replace(lua, top + 1);
    lua_settop(lua, top + 1);
    return status == 0;
}
