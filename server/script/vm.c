/*
 * vm.c - read-only tables, and a string hash that covers every byte.
 *
 * Redis has both as patches to its copy of Lua. Here the linker redirects four functions of the static library (--wrap, in
 * cmake/libraries.cmake). This is the only file that knows Lua's internal structures. They have not changed since 5.1.5, the last
 * release of Lua 5.1, and vm_is_patched checks them before any script runs.
 *
 * Stock Lua hashes only a sample of the bytes of a long string. Keys that differ in a few digits then collide, which takes quadratic
 * time, and pairs() returns them in another order than on Redis.
 */
#include "server/script/vm.h"

#include <lauxlib.h>
#include <limits.h>
#include <stdint.h>
#include <string.h>

_Static_assert(LUA_VERSION_NUM == 501, "the structures below are those of Lua 5.1");

enum {
    WHITES = 0x03,          /* the collector's two colours for objects that it has not reached */
    READONLY = 0x80,        /* the only bit of `marks` that the collector does not use */
    SAMPLED_BYTES_MIN = 32, /* stock Lua hashes all bytes of shorter strings */
};

/* The first fields of Lua's GCheader, TString, global_State and lua_State. */
struct object {
    void *next;
    uint8_t type, marks;
};

struct string {
    struct string *next;
    uint8_t type, marks, keyword;
    unsigned hash;
    size_t size;
    char bytes[];
};

struct shared {
    struct string **buckets;
    uint32_t string_count;
    int bucket_count;
    lua_Alloc allocate;
    void *context;
    uint8_t white;
};

struct thread {
    void *next;
    uint8_t type, marks, status;
    void *top, *base;
    struct shared *shared;
};

void luaG_runerror(lua_State *lua, const char *format, ...);
void *luaM_realloc_(lua_State *lua, void *old, size_t old_size, size_t size);
void luaS_resize(lua_State *lua, int bucket_count);

void *__real_luaH_set(lua_State *lua, struct object *table, const void *key);
void *__wrap_luaH_set(lua_State *lua, struct object *table, const void *key);
void *__real_luaH_setnum(lua_State *lua, struct object *table, int key);
void *__wrap_luaH_setnum(lua_State *lua, struct object *table, int key);
int __real_lua_setmetatable(lua_State *lua, int index);
int __wrap_lua_setmetatable(lua_State *lua, int index);
struct string *__real_luaS_newlstr(lua_State *lua, const char *bytes, size_t size);
struct string *__wrap_luaS_newlstr(lua_State *lua, const char *bytes, size_t size);

/* ---- Read-only tables ---- */

static struct object *table_at(lua_State *lua, int index)
{
    return (struct object *)lua_topointer(lua, index);
}

void vm_set_readonly(lua_State *lua, int index, bool readonly)
{
    struct object *table = table_at(lua, index);

    table->marks = readonly ? table->marks | READONLY : table->marks & ~READONLY;
}

bool vm_is_readonly(lua_State *lua, int index)
{
    return (table_at(lua, index)->marks & READONLY) != 0;
}

static void check_writable(lua_State *lua, const struct object *table)
{
    if (__builtin_expect((table->marks & READONLY) != 0, 0))
        luaG_runerror(lua, "Attempt to modify a readonly table");
}

/* Assignments, rawset and the table library all get the place of a value from one of these two. */
void *__wrap_luaH_set(lua_State *lua, struct object *table, const void *key)
{
    check_writable(lua, table);
    return __real_luaH_set(lua, table, key);
}

void *__wrap_luaH_setnum(lua_State *lua, struct object *table, int key)
{
    check_writable(lua, table);
    return __real_luaH_setnum(lua, table, key);
}

int __wrap_lua_setmetatable(lua_State *lua, int index)
{
    if (lua_istable(lua, index))
        check_writable(lua, table_at(lua, index));
    return __real_lua_setmetatable(lua, index);
}

/* ---- Strings ---- */

static unsigned hash_of(const char *bytes, size_t size)
{
    unsigned hash = (unsigned)size;

    while (size > 0)
        hash ^= (hash << 5) + (hash >> 2) + (unsigned char)bytes[--size];
    return hash;
}

static struct string **bucket_of(const struct shared *shared, unsigned hash)
{
    return &shared->buckets[hash & (unsigned)(shared->bucket_count - 1)];
}

/* Returns the one string object with these bytes. */
struct string *__wrap_luaS_newlstr(lua_State *lua, const char *bytes, size_t size)
{
    struct shared *shared = ((struct thread *)lua)->shared;
    struct string *s;
    unsigned hash;

    if (size < SAMPLED_BYTES_MIN)
        return __real_luaS_newlstr(lua, bytes, size);
    hash = hash_of(bytes, size);
    for (s = *bucket_of(shared, hash); s != NULL; s = s->next) {
        if (s->hash != hash || s->size != size || memcmp(s->bytes, bytes, size) != 0)
            continue;
        if ((s->marks & ~shared->white & WHITES) != 0) /* it is garbage that has not been swept yet, and lives again */
            s->marks ^= WHITES;
        return s;
    }
    s = luaM_realloc_(lua, NULL, 0, sizeof *s + size + 1);
    *s =
        (struct string){.next = *bucket_of(shared, hash), .type = LUA_TSTRING, .marks = shared->white & WHITES, .hash = hash, .size = size};
    memcpy(s->bytes, bytes, size);
    s->bytes[size] = '\0';
    *bucket_of(shared, hash) = s;
    if (++shared->string_count > (uint32_t)shared->bucket_count && shared->bucket_count <= INT_MAX / 2)
        luaS_resize(lua, 2 * shared->bucket_count);
    return s;
}

#ifdef CAIRN_WRAP_LONGJMP
/* Lua raises errors with __longjmp_chk. The thread sanitizer of gcc 12 does not see that one, and its record of the stack overflows. */
_Noreturn void plain_longjmp(void *place, int value) __asm__("longjmp");
_Noreturn void __wrap___longjmp_chk(void *place, int value);

void __wrap___longjmp_chk(void *place, int value)
{
    plain_longjmp(place, value);
}
#endif

/* ---- The check at the start ---- */

static bool has_full_hash(lua_State *lua, const char *text)
{
    const struct string *s;

    lua_pushstring(lua, text);
    s = (const struct string *)(lua_tostring(lua, -1) - sizeof *s);
    return s->type == LUA_TSTRING && s->size == strlen(text) && s->hash == hash_of(text, s->size);
}

static int set_index(lua_State *lua)
{
    lua_pushboolean(lua, true);
    lua_rawseti(lua, 1, 1);
    return 0;
}

/* Whether the function on top of the stack fails for a read-only table. */
static bool is_refused(lua_State *lua)
{
    lua_newtable(lua);
    vm_set_readonly(lua, -1, true);
    lua_gc(lua, LUA_GCCOLLECT, 0);
    return lua_pcall(lua, 1, 0, 0) == LUA_ERRRUN;
}

bool vm_is_patched(lua_State *lua)
{
    const struct shared *shared = ((struct thread *)lua)->shared;
    int top = lua_gettop(lua);
    void *context;
    bool patched = shared->allocate == lua_getallocf(lua, &context) && shared->context == context;

    patched = patched && has_full_hash(lua, "short") && has_full_hash(lua, "a string that is long enough for stock Lua to skip bytes");
    patched = patched && luaL_loadstring(lua, "(...).field = true") == 0 && is_refused(lua);
    lua_pushcfunction(lua, set_index);
    patched = patched && is_refused(lua);
    lua_settop(lua, top);
    return patched;
}
