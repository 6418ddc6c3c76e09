/*
 * interpreter.c - one Lua 5.1 state: how it is made, its memory limit, and the scripts that it has compiled.
 *
 * Lua cannot collect garbage inside its allocator. So when a script passes scripts->memory_max, the allocator asks for a full collection
 * before the script's next instruction (watch.c), and refuses memory only at twice that limit.
 */
#include "server/script/library_priv.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/array.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/log.h"
#include "server/node/node.h"
#include "server/script/vm/legacy/depth.h"
#include "server/script/vm/legacy/lexer.h"

enum {
    COMPILED_MAX = 4096, /* of one interpreter: then it begins anew */
    PERMIT_PART = 4,     /* of a script's memory counts towards a permit, because the work of a command exists in so many copies */
};

/* ---- Memory ---- */

static size_t memory_max(const struct interpreter *it)
{
    return atomic_load_explicit(&it->scripts->memory_max, memory_order_relaxed);
}

void interpreter_reserve(struct interpreter *it, lua_State *lua, size_t more)
{
    if (more > memory_max(it) || it->text.size + more > memory_max(it))
        luaL_error(lua, "not enough memory");
    (void)buf_reserve(&it->text, more);
}

static bool needs_collection(const struct interpreter *it, size_t bytes)
{
    return bytes > it->library_bytes + memory_max(it) && bytes > it->collect_at;
}

void interpreter_collect(struct interpreter *it, lua_State *lua)
{
    bool bounded = it->bounded;

    if (!needs_collection(it, it->bytes))
        return;
    it->bounded = false;
    lua_gc(lua, LUA_GCCOLLECT, 0);
    it->bounded = bounded;
    it->collect_at = it->bytes + memory_max(it) / 8; /* a script that stays near the limit must not collect after every allocation */
}

void interpreter_permit_begin(struct interpreter *it)
{
    it->began_bytes = it->bytes;
    it->permit_at = it->bytes + (size_t)PERMIT_PART * PERMIT_FROM_BYTES;
}

void interpreter_permit(struct interpreter *it, lua_State *lua, size_t more)
{
    size_t bytes = it->bytes + more;

    if (bytes <= it->permit_at)
        return;
    it->permit_at = bytes + (bytes - it->began_bytes) / 4;
    if (txn_permit(it->run->call->executor->txn, (bytes - it->began_bytes) / PERMIT_PART) != OK)
        run_stop(lua, it->run, ERR_BUSY);
}

static void release_if_large(struct buf *b, size_t spare)
{
    if (b->capacity > spare || b->place != BUF_PLAIN)
        buf_free(b);
}

static void collect_all(struct interpreter *it, size_t spare)
{
    sandbox_set_arguments(it, NULL, 0, 0);
    for (size_t before = SIZE_MAX; it->bytes + spare < before;) { /* each collection only halves Lua's own buffers */
        before = it->bytes;
        lua_gc(it->lua, LUA_GCCOLLECT, 0);
    }
    it->live_bytes = it->bytes;
}

void interpreter_drop_libraries(struct interpreter *it)
{
    if (it->library_bytes > it->bytes / 16) {
        lua_gc(it->lua, LUA_GCCOLLECT, 0);
        it->live_bytes = it->bytes;
    }
    it->library_bytes = 0;
}

/* Lua's collector works only while a script runs, and lets the memory double between two cycles. */
void interpreter_tidy(struct interpreter *it)
{
    size_t spare = atomic_load_explicit(&it->scripts->spare_max, memory_order_relaxed);

    it->permit_at = SIZE_MAX;
    depth_tidy(&it->vm, it->lua);
    if (it->bytes < it->live_bytes)
        it->live_bytes = it->bytes;
    if (it->bytes > 2 * it->live_bytes + spare)
        collect_all(it, spare);
    it->collect_at = 0;
    release_if_large(&it->text, spare);
    release_if_large(&it->reply, spare);
    atomic_store_explicit(&it->bytes_shown, it->bytes, memory_order_relaxed);
}

/* Whether the running script may have so many more bytes. */
static bool may_grow(const struct interpreter *it, size_t more)
{
    if (more > 2 * memory_max(it) || it->bytes + more > it->library_bytes + 2 * memory_max(it))
        return false;
    if (needs_collection(it, it->bytes + more) || it->bytes + more > it->permit_at)
        watch_interrupt();
    return true;
}

static void *allocate(void *context, void *old, size_t old_size, size_t size)
{
    struct interpreter *it = interpreter_around(context);
    void *p;

    if (size == 0) {
        it->bytes -= old_size;
        if (old != NULL)
            blocks_release(&it->blocks, old, old_size);
        return NULL;
    }
    if (size > old_size && it->bounded && !may_grow(it, size - old_size))
        return NULL; /* an error in the script: not enough memory */
    it->bytes += size - old_size;
    if (old == NULL && (p = blocks_take(&it->blocks, size)) != NULL)
        return p;
    p = xrealloc(old, blocks_round(size));
    return p;
}

/* ---- Making one ---- */

static int open_all(lua_State *lua)
{
    struct interpreter *it = interpreter_from(lua);

    if (!vm_is_patched(lua))
        return luaL_error(lua, "the program was not linked with the static library of Lua 5.1.5");
    sandbox_open(it);
    resume_keep_messages(lua);
    lua_pushcfunction(lua, run_on_error);
    it->on_error = luaL_ref(lua, LUA_REGISTRYINDEX);
    return 0;
}

static void list_clear(struct interpreter *it);

static void close_interpreter(struct interpreter *it)
{
    functions_forget(it);
    list_clear(it);
    lua_close(it->lua);
    blocks_clear(&it->blocks);
    buf_free(&it->reply);
    buf_free(&it->numbers);
    buf_free(&it->text);
    buf_free(&it->shown);
    free(it->words);
    array_free(it->keys);
    free(it->slots);
    free(it);
}

void interpreter_free(struct interpreter *it)
{
    struct interpreter **at = &it->scripts->interpreters;

    pthread_mutex_lock(&it->scripts->lock);
    while (*at != it)
        at = &(*at)->next;
    *at = it->next;
    pthread_mutex_unlock(&it->scripts->lock);
    close_interpreter(it);
}

static void forget(struct prepared *base)
{
    interpreter_free((struct interpreter *)base);
}

/* An error outside of every lua_pcall. */
static int on_panic(lua_State *lua)
{
    log_event(LOG_WARNING, "scripts: an error that nobody catches: error=\"%s\"", lua_tostring(lua, -1));
    abort();
}

struct interpreter *interpreter_new(struct scripts *s)
{
    struct interpreter *it = xcalloc(1, sizeof *it);

    it->base.free = forget;
    it->scripts = s;
    it->permit_at = SIZE_MAX;
    it->vm.after_resume = watch_after_resume;
    depth_init(&it->vm);
    it->lua = lua_newstate(allocate, &it->vm);
    check(it->lua != NULL);
    lua_atpanic(it->lua, on_panic);
    if (lua_cpcall(it->lua, open_all, NULL) != 0) {
        log_event(LOG_WARNING, "scripts: the interpreter does not start: error=\"%s\"", lua_tostring(it->lua, -1));
        abort();
    }
    pthread_mutex_lock(&s->lock);
    it->next = s->interpreters;
    s->interpreters = it;
    pthread_mutex_unlock(&s->lock);
    return it;
}

struct interpreter *interpreter_of(struct executor *x)
{
    if (x->interpreter == NULL)
        x->interpreter = &interpreter_new(node_scripts(x->node))->base;
    return (struct interpreter *)x->interpreter;
}

/* ---- Compiling ---- */

struct compilation {
    struct slice text;
    bool is_library;
    int function; /* in the registry */
};

static int compile(lua_State *lua)
{
    struct interpreter *it = interpreter_from(lua);
    struct compilation *c = lua_touserdata(lua, 1);

    it->bounded = true;
    if (!compile_text(lua, c->text, c->is_library ? "@user_function" : "@user_script", false))
        return lua_error(lua);
    it->bounded = false;
    lua_rawgeti(lua, LUA_REGISTRYINDEX, c->is_library ? it->library_environment : it->globals);
    lua_setfenv(lua, -2);
    c->function = luaL_ref(lua, LUA_REGISTRYINDEX);
    return 0;
}

bool interpreter_compile(struct interpreter *it, struct slice text, bool is_library)
{
    struct compilation c = {.text = text, .is_library = is_library};
    int failed = lua_cpcall(it->lua, compile, &c);

    it->bounded = false;
    if (failed != 0) {
        interpreter_tidy(it);
        return false;
    }
    lua_rawgeti(it->lua, LUA_REGISTRYINDEX, c.function);
    luaL_unref(it->lua, LUA_REGISTRYINDEX, c.function);
    it->loops = lexer_finds_any(text, " for while repeat goto ");
    return true;
}

/* ---- What is compiled: a list, and two tables of places in it ---- */

static uint32_t sha_hash(const uint8_t *sha)
{
    uint32_t hash = 0;

    for (int i = 0; i < 8; i++)
        hash = hash << 4 | ((sha[i] & 15) + (sha[i] >> 6) * 9);
    return hash;
}

/* The place in an index where an entry's number plus one stands, or 0. */
static uint32_t *index_place(const struct compiled_list *l, uint32_t *index, uint64_t hash)
{
    return &index[hash & (2 * l->capacity - 1)];
}

static uint32_t *index_next(const struct compiled_list *l, uint32_t *index, uint32_t *place)
{
    return place + 1 == index + 2 * l->capacity ? index : place + 1;
}

static void index_add(struct compiled_list *l, uint32_t *index, uint64_t hash, uint32_t number)
{
    uint32_t *place = index_place(l, index, hash);

    while (*place != 0)
        place = index_next(l, index, place);
    *place = number + 1;
}

static void list_grow(struct compiled_list *l)
{
    l->capacity = l->capacity != 0 ? 2 * l->capacity : 64;
    l->entries = xrealloc(l->entries, l->capacity * sizeof *l->entries);
    free(l->by_sha);
    free(l->by_body);
    l->by_sha = xcalloc(2 * l->capacity, sizeof *l->by_sha);
    l->by_body = xcalloc(2 * l->capacity, sizeof *l->by_body);
    for (uint32_t i = 0; i < l->count; i++) {
        index_add(l, l->by_sha, sha_hash((const uint8_t *)l->entries[i].script->sha), i);
        index_add(l, l->by_body, l->entries[i].body_hash, i);
    }
}

static void list_clear(struct interpreter *it)
{
    struct compiled_list *l = &it->compiled;

    for (size_t i = 0; i < l->count; i++) {
        luaL_unref(it->lua, LUA_REGISTRYINDEX, l->entries[i].function);
        script_unref(l->entries[i].script);
    }
    free(l->entries);
    free(l->by_sha);
    free(l->by_body);
    *l = (struct compiled_list){0};
}

void compiled_refresh(struct interpreter *it)
{
    uint64_t generation = cache_generation(it->scripts->cache);

    if (it->generation != generation || it->compiled.count > COMPILED_MAX) {
        list_clear(it);
        it->generation = generation;
    }
}

/* A running script still uses its entry. DEBUG can allow it to flush and load scripts. */
static struct compiled_list *current_list(struct interpreter *it)
{
    if (!it->pins_scripts && it->run == NULL)
        compiled_refresh(it);
    return &it->compiled;
}

const struct compiled *compiled_by_sha(struct interpreter *it, struct slice sha)
{
    struct compiled_list *l = current_list(it);

    if (l->count == 0 || sha.size != SCRIPT_SHA)
        return NULL;
    for (uint32_t *at = index_place(l, l->by_sha, sha_hash(sha.data)); *at != 0; at = index_next(l, l->by_sha, at)) {
        const char *own = l->entries[*at - 1].script->sha;

        if (memcmp(own, sha.data, SCRIPT_SHA) == 0 || strncasecmp(own, (const char *)sha.data, SCRIPT_SHA) == 0)
            return &l->entries[*at - 1];
    }
    return NULL;
}

const struct compiled *compiled_by_body(struct interpreter *it, struct slice body)
{
    struct compiled_list *l = current_list(it);

    if (l->count == 0)
        return NULL;
    for (uint32_t *at = index_place(l, l->by_body, hash_sum(body)); *at != 0; at = index_next(l, l->by_body, at)) {
        const struct compiled *c = &l->entries[*at - 1];

        if (slice_equal(slice_of(c->script->body, c->script->size), body))
            return c;
    }
    return NULL;
}

enum err compiled_add(struct interpreter *it, struct script *take_script, const struct compiled **out)
{
    struct compiled_list *l = current_list(it);
    struct slice body = slice_of(take_script->body, take_script->size);
    struct header header;
    enum err e = header_parse(body, false, &header);

    if (e == OK && !interpreter_compile(it, slice_of(body.data + header.size, body.size - header.size), false)) {
        e = err_set(ERR_INVALID, "ERR Error compiling script (new function): %s", lua_tostring(it->lua, -1));
        lua_pop(it->lua, 1);
    }
    if (e != OK) {
        script_unref(take_script);
        return e;
    }
    if (it->run == NULL && l->count >= (it->pins_scripts ? 2 * COMPILED_MAX : COMPILED_MAX))
        list_clear(it);
    if (l->count == l->capacity)
        list_grow(l);
    l->entries[l->count] = (struct compiled){.script = take_script, .body_hash = hash_sum(body), .flags = header.flags, .loops = it->loops,
                                             .reach = reach_of_text(it->scripts->node, body),
                                             .function = luaL_ref(it->lua, LUA_REGISTRYINDEX)};
    index_add(l, l->by_sha, sha_hash((const uint8_t *)take_script->sha), (uint32_t)l->count);
    index_add(l, l->by_body, l->entries[l->count].body_hash, (uint32_t)l->count);
    *out = &l->entries[l->count++];
    return OK;
}
