/*
 * registering.c - the text of a library becomes its functions: it is run once in each interpreter, and calls redis.register_function.
 */
#include "server/script/library_priv.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/alloc.h"

enum { FUNCTIONS_MAX = 10000 }; /* of one library */

static char *text_copy(struct slice s)
{
    char *text = xmalloc(s.size + 1);

    memcpy(text, s.data, s.size);
    text[s.size] = '\0';
    return text;
}

void library_unref(struct library *l)
{
    if (l == NULL || atomic_fetch_sub(&l->references, 1) != 1)
        return;
    for (size_t i = 0; i < l->count; i++) {
        free(l->functions[i].name);
        free(l->functions[i].description);
    }
    free(l->functions);
    free(l->name);
    buf_free(&l->code);
    free(l);
}

static struct slice text_at(lua_State *lua, int index)
{
    size_t size = 0;
    const char *text = lua_tolstring(lua, index, &size);

    return slice_of(text, size);
}

static bool is_name(struct slice name)
{
    for (size_t i = 0; i < name.size; i++)
        if (!isalnum(name.data[i]) && name.data[i] != '_')
            return false;
    return name.size > 0;
}

static const char names_text[] =
    "Library names can only contain letters, numbers, or underscores(_) and must be at least one character long";

/* ---- redis.register_function ---- */

static int refuse(lua_State *lua, const char *text)
{
    push_error(lua, text, true);
    return lua_error(lua);
}

/* {'no-writes', ...} at the index. */
static unsigned read_flags(lua_State *lua, int index)
{
    unsigned flags = 0;

    if (!lua_istable(lua, index))
        refuse(lua, "flags argument to redis.register_function must be a table representing function flags");
    for (int i = 1;; i++) {
        unsigned flag;

        lua_rawgeti(lua, index, i);
        if (lua_isnil(lua, -1))
            break;
        flag = lua_type(lua, -1) == LUA_TSTRING ? header_flag(text_at(lua, -1)) : 0;
        if (flag == 0)
            refuse(lua, "unknown flag given");
        flags |= flag;
        lua_pop(lua, 1);
    }
    lua_pop(lua, 1);
    return flags;
}

/* The fields of the one table argument go to places 2 (name), 3 (callback), 4 (description); flags are read. */
static unsigned read_table(lua_State *lua)
{
    unsigned flags = 0;

    lua_settop(lua, 4);
    lua_pushnil(lua);
    while (lua_next(lua, 1) != 0) {
        struct slice key = lua_type(lua, -2) == LUA_TSTRING ? text_at(lua, -2) : (struct slice){0};

        if (slice_is(key, "function_name")) {
            if (!lua_isstring(lua, -1))
                refuse(lua, "function_name argument given to redis.register_function must be a string");
            lua_replace(lua, 2);
        } else if (slice_is(key, "description")) {
            if (!lua_isstring(lua, -1))
                refuse(lua, "description argument given to redis.register_function must be a string");
            lua_replace(lua, 4);
        } else if (slice_is(key, "callback")) {
            if (!lua_isfunction(lua, -1))
                refuse(lua, "callback argument given to redis.register_function must be a function");
            lua_replace(lua, 3);
        } else if (slice_is(key, "flags")) {
            flags = read_flags(lua, lua_gettop(lua));
            lua_pop(lua, 1);
        } else {
            refuse(lua, "unknown argument given to redis.register_function");
        }
    }
    if (lua_isnil(lua, 2))
        refuse(lua, "redis.register_function must get a function name argument");
    if (lua_isnil(lua, 3))
        refuse(lua, "redis.register_function must get a callback argument");
    return flags;
}

/* Name, callback, description or nil stand in places 2 to 4. */
static void add(lua_State *lua, struct library *l, unsigned flags)
{
    struct slice name = text_at(lua, 2);

    if (!is_name(name))
        refuse(lua, names_text);
    if (l->count == FUNCTIONS_MAX)
        refuse(lua, "too many functions in the library");
    for (size_t i = 0; i < l->count; i++)
        if (slice_is(name, l->functions[i].name))
            refuse(lua, "Function already exists in the library");
    l->functions = xrealloc(l->functions, (l->count + 1) * sizeof *l->functions);
    l->functions[l->count] = (struct function){.name = text_copy(name), .flags = flags, .library = l,
                                               .description = lua_isnil(lua, 4) ? NULL : text_copy(text_at(lua, 4))};
    l->count++;
    lua_pushvalue(lua, 3);
    l->functions[l->count - 1].callback = luaL_ref(lua, LUA_REGISTRYINDEX);
}

int library_register(lua_State *lua)
{
    struct library *l = interpreter_from(lua)->registering;
    unsigned flags = 0;
    int count = lua_gettop(lua);

    if (l == NULL)
        return refuse(lua, "redis.register_function can only be called on FUNCTION LOAD command");
    if (count == 1) {
        if (!lua_istable(lua, 1))
            return refuse(lua, "calling redis.register_function with a single argument is only applicable to Lua table (representing "
                               "named arguments).");
        flags = read_table(lua);
    } else if (count == 2) {
        if (!lua_isstring(lua, 1))
            return refuse(lua, "first argument to redis.register_function must be a string");
        if (!lua_isfunction(lua, 2))
            return refuse(lua, "second argument to redis.register_function must be a function");
        lua_insert(lua, 1);       /* callback, name */
        lua_pushvalue(lua, 1);    /* callback, name, callback */
        lua_pushnil(lua);
    } else {
        return refuse(lua, "wrong number of arguments to redis.register_function");
    }
    add(lua, l, flags);
    return 0;
}

/* ---- A library's text ---- */

/* The function is on the stack. */
static enum err run_text(struct interpreter *it, struct library *l)
{
    lua_State *lua = it->lua;
    const char *text;
    enum err e = OK;

    lua_rawgeti(lua, LUA_REGISTRYINDEX, it->on_error);
    lua_insert(lua, -2);
    it->registering = l;
    sandbox_set_loading(it, true);
    watch_begin(it);
    it->bounded = true;
    if (lua_pcall(lua, 0, 0, -2) != 0) {
        if (lua_istable(lua, -1))
            push_field(lua, -1, "err");
        text = lua_tostring(lua, -1);
        e = err_set(ERR_INVALID, "ERR Error registering functions: %s", text != NULL ? text : "unknown error");
    }
    it->bounded = false;
    watch_end(it);
    sandbox_set_loading(it, false);
    it->registering = NULL;
    lua_settop(lua, 0);
    interpreter_tidy(it);
    if (e == OK && l->count == 0)
        e = err_set(ERR_INVALID, "ERR No functions registered");
    return e;
}

/* A collection takes time for all libraries so far, so garbage is counted if it is little beside them. */
static size_t bytes_kept(struct interpreter *it, size_t before)
{
    if (it->bytes > before + before / 16)
        lua_gc(it->lua, LUA_GCCOLLECT, 0);
    return it->bytes > before ? it->bytes - before : 0;
}

enum err library_read(struct interpreter *it, struct slice code, struct library **out)
{
    struct header header;
    struct library *l;
    size_t before = it->bytes;
    enum err e;

    if (!it->has_load_timeout) /* it was accepted, so the other libraries must not keep it from loading */
        it->library_bytes = before;
    if (code.size > LIBRARY_BYTES_MAX)
        return err_set(ERR_INVALID, "ERR The library is longer than %d bytes", LIBRARY_BYTES_MAX);
    TRY(header_parse(code, true, &header));
    if (!is_name(slice_str(header.name))) {
        free(header.name);
        return err_set(ERR_INVALID, "ERR %s", names_text);
    }
    if (!interpreter_compile(it, slice_of(code.data + header.size, code.size - header.size), true)) {
        free(header.name);
        e = err_set(ERR_INVALID, "ERR Error compiling function: %s", lua_tostring(it->lua, -1));
        lua_settop(it->lua, 0);
        return e;
    }
    l = xcalloc(1, sizeof *l);
    atomic_init(&l->references, 1);
    l->name = header.name;
    l->loops = it->loops;
    l->reach = reach_of_text(it->scripts->node, code);
    buf_append_slice(&l->code, code);
    if ((e = run_text(it, l)) != OK) {
        library_unref(l);
        return e;
    }
    l->lua_bytes = bytes_kept(it, before);
    *out = l;
    return OK;
}
