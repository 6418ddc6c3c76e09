/*
 * function.c - FCALL, and what FUNCTION LIST shows.
 *
 * An interpreter runs the text of all libraries when it first needs one of them, and again when the set has changed.
 */
#include "server/script/library_priv.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/glob.h"
#include "base/log.h"
#include "server/node/node.h"

/* ---- The libraries in an interpreter ---- */

static void forget(struct interpreter *it)
{
    for (size_t i = 0; it->libraries != NULL && i < it->libraries->function_count; i++)
        luaL_unref(it->lua, LUA_REGISTRYINDEX, it->callbacks[i]);
    free(it->callbacks);
    it->callbacks = NULL;
    libraries_unref(it->libraries);
    it->libraries = NULL;
}

void functions_forget(struct interpreter *it)
{
    forget(it);
}

static int order(const void *name, const void *function)
{
    const struct slice *n = name;
    const char *other = (*(const struct function *const *)function)->name;
    size_t size = strlen(other);
    int first = strncasecmp((const char *)n->data, other, n->size < size ? n->size : size);

    return first != 0 ? first : (n->size > size) - (n->size < size);
}

static size_t place_of(const struct library_set *set, struct slice name)
{
    const struct function **found = set->function_count == 0 ? NULL : bsearch(&name, set->functions, set->function_count,
                                                                              sizeof *set->functions, order);

    return found != NULL ? (size_t)(found - set->functions) : set->function_count;
}

static void read_all(struct interpreter *it)
{
    struct library_set *set = it->libraries;
    size_t memory_max = atomic_load(&it->scripts->memory_max);

    it->library_failed_under = 0;
    it->callbacks = xcalloc(set->function_count + 1, sizeof *it->callbacks);
    for (size_t i = 0; i < set->function_count; i++)
        it->callbacks[i] = LUA_NOREF;
    for (size_t i = 0; i < set->count; i++) {
        struct library *l;

        if (library_read(it, buf_slice(&set->libraries[i]->code), &l) != OK) { /* it could be read when it was loaded */
            log_event(LOG_WARNING, "functions: cannot load a library: library=%s error=\"%s\"", set->libraries[i]->name, err_text());
            it->library_failed_under = memory_max;
            continue;
        }
        for (size_t k = 0; k < l->count; k++) {
            size_t at = place_of(set, slice_str(l->functions[k].name));

            if (at < set->function_count)
                it->callbacks[at] = l->functions[k].callback;
            else
                luaL_unref(it->lua, LUA_REGISTRYINDEX, l->functions[k].callback);
        }
        library_unref(l);
    }
    it->library_bytes = libraries_lua_bytes(set);
}

void functions_refresh(struct interpreter *it)
{
    uint64_t generation = atomic_load_explicit(&it->scripts->libraries->generation, memory_order_acquire);
    bool has_more_memory = it->library_failed_under != 0 && it->library_failed_under < atomic_load(&it->scripts->memory_max);

    if (it->libraries == NULL || it->library_generation != generation || has_more_memory) {
        forget(it);
        interpreter_drop_libraries(it);
        it->library_generation = generation;
        it->libraries = libraries_ref(it->scripts->node);
        read_all(it);
    }
}

const struct function *function_find(struct interpreter *it, struct slice name, int *callback)
{
    size_t at;

    if (!it->pins_functions)
        functions_refresh(it);
    at = place_of(it->libraries, name);
    if (at == it->libraries->function_count)
        return NULL;
    *callback = it->callbacks[at];
    return it->libraries->functions[at];
}

unsigned function_flags(struct node *n, struct slice name)
{
    struct library_set *set = libraries_ref(n);
    size_t at = place_of(set, name);
    unsigned flags = at < set->function_count ? set->functions[at]->flags : SCRIPT_PLAIN;

    libraries_unref(set);
    return flags;
}

unsigned function_reach(struct node *n, struct slice name)
{
    struct library_set *set = libraries_ref(n);
    size_t at = place_of(set, name);
    unsigned reach = at < set->function_count ? set->functions[at]->library->reach : 0;

    libraries_unref(set);
    return reach;
}

/* ---- FCALL ---- */

static enum err count_keys(struct call *c, size_t *out)
{
    int64_t count;

    if (!num_parse_i64(c->argv[2], &count))
        return reply_error(c, "ERR Bad number of keys provided");
    if (count > (int64_t)c->argc - 3)
        return reply_error(c, "ERR Number of keys can't be greater than number of args");
    if (count < 0)
        return reply_error(c, "ERR Number of keys can't be negative");
    *out = (size_t)count;
    return OK;
}

/* Sets hand out their functions as constants, but the habits change. */
static struct habits *habits_of(const struct function *f)
{
    return &f->library->functions[f - f->library->functions].habits;
}

enum err function_call(struct call *c, bool read_only)
{
    struct interpreter *it = interpreter_of(c->executor);
    struct run run = {.call = c, .protocol = 2, .is_function = true};
    const struct function *f;
    size_t keys = 0;
    int callback = 0;

    TRY(script_monitor(c));
    if ((f = function_find(it, c->argv[1], &callback)) == NULL)
        return reply_error(c, "ERR Function not found");
    if (callback == LUA_NOREF)
        return reply_error(c, "ERR not enough memory to load the library of this function: raise maxmemory, and check the server log");
    TRY(count_keys(c, &keys));
    TRY(script_check_flags(c, f->flags, read_only));
    TRY(habits_check_start(&run, habits_of(f), f->library->loops));
    run.reach = f->library->reach;
    run.flags = f->flags;
    TRY(run_prepare(&run, keys));
    run.name = f->name;
    run.read_only = read_only || (f->flags & SCRIPT_NO_WRITES) != 0;
    lua_rawgeti(it->lua, LUA_REGISTRYINDEX, callback);
    vm_push_words(it->lua, c->argv + 3, keys);
    vm_push_words(it->lua, c->argv + 3 + keys, c->argc - 3 - keys);
    return run_function(it, &run, 2);
}

/* ---- FUNCTION LIST ---- */

static void list_function(struct call *c, const struct function *f)
{
    size_t count = 0;

    (void)reply_map(c, 3);
    (void)reply_bulk_str(c, "name");
    (void)reply_bulk_str(c, f->name);
    (void)reply_bulk_str(c, "description");
    if (f->description != NULL)
        (void)reply_bulk_str(c, f->description);
    else
        (void)reply_null(c);
    (void)reply_bulk_str(c, "flags");
    for (unsigned flag = 1; flag < SCRIPT_PLAIN; flag <<= 1)
        count += (f->flags & flag) != 0;
    (void)reply_set(c, count);
    for (unsigned flag = 1; flag < SCRIPT_PLAIN; flag <<= 1)
        if ((f->flags & flag) != 0)
            (void)reply_status(c, header_flag_name(flag));
}

enum err function_list(struct call *c, struct slice pattern, bool with_code)
{
    struct library_set *set = libraries_ref(c->node);
    size_t mark = reply_defer(c), count = 0;

    for (size_t i = 0; i < set->count; i++) {
        const struct library *l = set->libraries[i];

        if (pattern.data != NULL && !glob_match(pattern, slice_str(l->name), true))
            continue;
        count++;
        (void)reply_map(c, with_code ? 4 : 3);
        (void)reply_bulk_str(c, "library_name");
        (void)reply_bulk_str(c, l->name);
        (void)reply_bulk_str(c, "engine");
        (void)reply_bulk_str(c, "LUA");
        (void)reply_bulk_str(c, "functions");
        (void)reply_array(c, l->count);
        for (size_t k = 0; k < l->count; k++)
            list_function(c, &l->functions[k]);
        if (with_code) {
            (void)reply_bulk_str(c, "library_code");
            (void)reply_bulk(c, buf_slice(&l->code));
        }
    }
    reply_defer_array(c, mark, count);
    libraries_unref(set);
    return OK;
}

void function_counts(struct node *n, size_t *libraries, size_t *functions)
{
    struct library_set *set = libraries_ref(n);

    *libraries = set->count;
    *functions = set->function_count;
    libraries_unref(set);
}
