/*
 * vm.c - read-only tables, and a string hash that covers every byte.
 *
 * Redis has both as patches to its copy of Lua. Here the linker redirects some functions of the static library (--wrap, in
 * server/script/CMakeLists.txt).
 *
 * Stock Lua hashes only a sample of the bytes of a long string. Keys that differ in a few digits then collide, which takes quadratic
 * time, and pairs() returns them in another order than on Redis. Redis' hash covers all bytes, but takes four cycles for each. So a long
 * string is interned by a fast hash, and gets Redis' hash only when it first becomes the key of a table. Until then no table contains
 * it, so a look-up correctly finds nothing with either hash.
 */
#include "server/script/vm/vm.h"

#include <lauxlib.h>
#include <limits.h>
#include <math.h>
#include <stdint.h>
#include <string.h>

#include "base/hash.h"
#include "server/script/vm/core/vm_priv.h"
#include "server/script/vm/legacy/lenient.h"

enum {
    WHITES = 0x03,        /* the collector's two colours for objects that it has not reached */
    SWEEPING_STRINGS = 2, /* a phase of the collector */
    LONG_BYTES_MIN = 16,
    SPARE_SLOTS = 6, /* at the end of a stack */
};

struct object *__real_luaH_new(lua_State *lua, int array_size, int node_count);
struct object *__wrap_luaH_new(lua_State *lua, int array_size, int node_count);
void *__real_luaH_set(lua_State *lua, struct object *table, const struct value *key);
void *__wrap_luaH_set(lua_State *lua, struct object *table, const struct value *key);
void *__real_luaH_setstr(lua_State *lua, struct object *table, struct string *key);
void *__wrap_luaH_setstr(lua_State *lua, struct object *table, struct string *key);
void *__real_luaH_setnum(lua_State *lua, struct object *table, int key);
void *__wrap_luaH_setnum(lua_State *lua, struct object *table, int key);
int __real_lua_setmetatable(lua_State *lua, int index);
int __wrap_lua_setmetatable(lua_State *lua, int index);
void __wrap_luaS_resize(lua_State *lua, int bucket_count);
struct string *__wrap_luaS_newlstr(lua_State *lua, const char *bytes, size_t size);

/* ---- Strings ---- */

static unsigned redis_hash(const char *bytes, size_t size)
{
    unsigned hash = (unsigned)size;

    while (size > 0)
        hash ^= (hash << 5) + (hash >> 2) + (unsigned char)bytes[--size];
    return hash;
}

static unsigned interning_hash(const char *bytes, size_t size)
{
    return size < LONG_BYTES_MIN ? redis_hash(bytes, size) : (unsigned)hash_sum(slice_of(bytes, size));
}

/* Whether s->hash is no longer the hash by which the string is interned. */
static bool is_rehashed(const struct string *s)
{
    return s->size >= LONG_BYTES_MIN && !s->has_fast_hash;
}

static void prepare_key(struct string *s)
{
    if (__builtin_expect(s->has_fast_hash, 0)) {
        s->hash = redis_hash(s->bytes, s->size);
        s->has_fast_hash = false;
    }
}

/* The lexer adds its strings to a table with this function. All other keys pass through luaH_set. */
void *__wrap_luaH_setstr(lua_State *lua, struct object *table, struct string *key)
{
    prepare_key(key);
    return __real_luaH_setstr(lua, table, key);
}

static struct string **bucket_of(const struct shared *shared, unsigned hash)
{
    return &shared->buckets[hash & (unsigned)(shared->bucket_count - 1)];
}

void __wrap_luaS_resize(lua_State *lua, int bucket_count)
{
    struct shared *shared = thread_of(lua)->shared;
    struct string **old = shared->buckets;
    size_t old_count = (size_t)shared->bucket_count, bytes = (size_t)bucket_count * sizeof(void *);

    if (shared->phase == SWEEPING_STRINGS)
        return;
    shared->buckets = memset(luaM_realloc_(lua, NULL, 0, bytes), 0, bytes);
    shared->bucket_count = bucket_count;
    for (size_t i = 0; i < old_count; i++) {
        for (struct string *s = old[i], *next; s != NULL; s = next) {
            struct string **bucket = bucket_of(shared, is_rehashed(s) ? interning_hash(s->bytes, s->size) : s->hash);

            next = s->next;
            s->next = *bucket;
            *bucket = s;
        }
    }
    (void)luaM_realloc_(lua, (void *)old, old_count * sizeof(void *), 0);
}

/* Returns the one string object with these bytes. */
struct string *__wrap_luaS_newlstr(lua_State *lua, const char *bytes, size_t size)
{
    struct shared *shared = thread_of(lua)->shared;
    unsigned hash = interning_hash(bytes, size);
    struct string **bucket = bucket_of(shared, hash), *s;

    for (s = *bucket; s != NULL; s = s->next) {
        if (s->size != size || (s->hash != hash && !is_rehashed(s)) || (size > 0 && memcmp(s->bytes, bytes, size) != 0))
            continue;
        if ((s->marks & ~shared->white & WHITES) != 0) /* it is garbage that has not been swept yet, and lives again */
            s->marks ^= WHITES;
        return s;
    }
    s = luaM_realloc_(lua, NULL, 0, sizeof *s + size + 1);
    *s = (struct string){.next = *bucket, .type = LUA_TSTRING, .marks = shared->white & WHITES, .has_fast_hash = size >= LONG_BYTES_MIN,
                         .hash = hash, .size = size};
    if (size > 0)
        memcpy(s->bytes, bytes, size);
    s->bytes[size] = '\0';
    *bucket = s;
    if (++shared->string_count > (uint32_t)shared->bucket_count && shared->bucket_count <= INT_MAX / 2)
        __wrap_luaS_resize(lua, 2 * shared->bucket_count);
    return s;
}

/* ---- Tables ---- */

struct object *__wrap_luaH_new(lua_State *lua, int array_size, int node_count)
{
    struct object *table = __real_luaH_new(lua, array_size, node_count);

    table->loops = 0;
    return table;
}

static struct object *table_at(lua_State *lua, int index)
{
    return (struct object *)lua_topointer(lua, index);
}

void vm_set_readonly(lua_State *lua, int index, bool readonly)
{
    struct object *table = table_at(lua, index);

    table->marks = readonly ? table->marks | TABLE_READONLY : table->marks & ~TABLE_READONLY;
}

bool vm_is_readonly(lua_State *lua, int index)
{
    return (table_at(lua, index)->marks & TABLE_READONLY) != 0;
}

static void check_writable(lua_State *lua, const struct object *table)
{
    if (__builtin_expect((table->marks & TABLE_READONLY) != 0, 0))
        luaG_runerror(lua, "Attempt to modify a readonly table");
}

static __attribute__((noinline)) void *set_invalid_key(lua_State *lua, struct object *table, const struct value *key)
{
    static const struct value absent = {.type = LUA_TNIL}; /* nothing is stored there, because the metamethod exists */

    return lenient_accepts_invalid_key(lua, table) ? (void *)&absent : __real_luaH_set(lua, table, key);
}

/* Assignments, rawset and the table library all get the place of a value from one of these two. */
void *__wrap_luaH_set(lua_State *lua, struct object *table, const struct value *key)
{
    check_writable(lua, table);
    if (key->type == LUA_TSTRING)
        prepare_key(key->string);
    else if (key->type == LUA_TNUMBER ? isnan(key->number) : key->type == LUA_TNIL)
        return set_invalid_key(lua, table, key);
    if (__builtin_expect(table->loops > 0, 0))
        traversal_before_set(lua, table, key);
    return __real_luaH_set(lua, table, key);
}

void *__wrap_luaH_setnum(lua_State *lua, struct object *table, int key)
{
    check_writable(lua, table);
    if (__builtin_expect(table->loops > 0, 0))
        traversal_before_set(lua, table, &(struct value){.number = key, .type = LUA_TNUMBER});
    return __real_luaH_setnum(lua, table, key);
}

int __wrap_lua_setmetatable(lua_State *lua, int index)
{
    if (lua_istable(lua, index))
        check_writable(lua, table_at(lua, index));
    return __real_lua_setmetatable(lua, index);
}

/* ---- The words of a command, without a call of Lua's API for each ---- */

void vm_push_words(lua_State *lua, const struct slice *words, size_t count)
{
    struct value *array;

    lua_createtable(lua, (int)count, 0);
    array = table_at(lua, -1)->array;
    for (size_t i = 0; i < count; i++) /* the collector does not run here and has not seen the table, so it needs no write barrier */
        array[i] = (struct value){.string = __wrap_luaS_newlstr(lua, (const char *)words[i].data, words[i].size), .type = LUA_TSTRING};
}

bool vm_read_words(lua_State *lua, struct slice *out)
{
    const struct thread *thread = thread_of(lua);
    bool all = true;

    for (const struct value *v = thread->base; v < thread->top; v++) {
        *out++ = v->type == LUA_TSTRING ? slice_of(v->string->bytes, v->string->size) : (struct slice){0};
        all &= v->type == LUA_TSTRING;
    }
    return all;
}

bool vm_is_result_used(lua_State *lua)
{
    return thread_of(lua)->frame->results != 0;
}

#ifdef CAIRN_WRAP_LONGJMP
/* Lua raises errors with __longjmp_chk. The thread sanitizer of gcc 12 does not see that one, and its record of the stack overflows. */
[[noreturn]] void plain_longjmp(void *place, int value) __asm__("longjmp");
[[noreturn]] void __wrap___longjmp_chk(void *place, int value);

void __wrap___longjmp_chk(void *place, int value)
{
    plain_longjmp(place, value);
}
#endif

/* ---- The check at the start ---- */

static bool has_full_hash(lua_State *lua, const char *text)
{
    const struct string *s;

    lua_newtable(lua);
    lua_pushstring(lua, text);
    s = (const struct string *)(lua_tostring(lua, -1) - sizeof *s);
    lua_pushboolean(lua, true);
    lua_rawset(lua, -3);
    return s->type == LUA_TSTRING && s->size == strlen(text) && s->hash == redis_hash(text, s->size);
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

static bool has_known_layout(lua_State *lua)
{
    const struct thread *t = thread_of(lua);

    return t->stack_end - t->stack == t->stack_size - SPARE_SLOTS && t->frame == t->frames + t->c_calls && t->c_calls_base == 0 &&
           t->globals.pointer == lua_topointer(lua, LUA_GLOBALSINDEX) && (t->catcher != NULL) == (t->c_calls > 0) && t->handler == 0;
}

bool vm_is_patched(lua_State *lua)
{
    const struct shared *shared = thread_of(lua)->shared;
    int top = lua_gettop(lua);
    void *context;
    bool patched = shared->allocate == lua_getallocf(lua, &context) && shared->context == context && has_known_layout(lua);

    patched = patched && has_full_hash(lua, "short") && has_full_hash(lua, "a string that is long enough for stock Lua to skip bytes");
    patched = patched && luaL_loadstring(lua, "(...).field = true") == 0 && is_refused(lua);
    lua_pushcfunction(lua, set_index);
    patched = patched && is_refused(lua);
    lua_settop(lua, top);
    return patched;
}
