/*
 * libraries.c - sets of function libraries, their form in FUNCTION DUMP, and the commands that make a new set from the present one.
 */
#include "server/script/library_priv.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/words.h"
#include "engine/set/slot/journal.h"
#include "persistence/rdb/rdb.h"
#include "persistence/rdb/rdb_input.h"
#include "persistence/rdb/rdb_object.h"
#include "persistence/rdb/rdb_output.h"
#include "server/node/node.h"

/* ---- Sets ---- */

static int by_name(const void *a, const void *b)
{
    return strcasecmp((*(const struct function *const *)a)->name, (*(const struct function *const *)b)->name);
}

/* Takes the references in the list. ERR_EXISTS, with the text for the client: two functions of one name. */
static enum err set_new(struct library **take_libraries, size_t count, struct library_set **out)
{
    struct library_set *set = xcalloc(1, sizeof *set);
    size_t at = 0;

    atomic_init(&set->references, 1);
    set->libraries = take_libraries;
    set->count = count;
    for (size_t i = 0; i < count; i++)
        set->function_count += take_libraries[i]->count;
    set->functions = xcalloc(set->function_count + 1, sizeof *set->functions);
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < take_libraries[i]->count; k++)
            set->functions[at++] = &take_libraries[i]->functions[k];
    qsort(set->functions, at, sizeof *set->functions, by_name);
    for (size_t i = 1; i < at; i++)
        if (strcasecmp(set->functions[i - 1]->name, set->functions[i]->name) == 0) {
            enum err e = err_set(ERR_EXISTS, "ERR Function %s already exists", set->functions[i]->name);

            libraries_unref(set);
            return e;
        }
    *out = set;
    return OK;
}

void libraries_unref(struct library_set *set)
{
    if (set == NULL || atomic_fetch_sub(&set->references, 1) != 1)
        return;
    for (size_t i = 0; i < set->count; i++)
        library_unref(set->libraries[i]);
    free(set->libraries);
    free(set->functions);
    free(set);
}

struct libraries *libraries_new(void)
{
    struct libraries *l = xcalloc(1, sizeof *l);

    pthread_mutex_init(&l->lock, NULL);
    atomic_init(&l->generation, 1);
    check(set_new(NULL, 0, &l->set) == OK);
    return l;
}

void libraries_free(struct libraries *l)
{
    libraries_unref(l->set);
    pthread_mutex_destroy(&l->lock);
    free(l);
}

struct library_set *libraries_ref(struct node *n)
{
    struct libraries *l = node_scripts(n)->libraries;
    struct library_set *set;

    pthread_mutex_lock(&l->lock);
    set = l->set;
    atomic_fetch_add(&set->references, 1);
    pthread_mutex_unlock(&l->lock);
    return set;
}

size_t libraries_lua_bytes(const struct library_set *set)
{
    size_t bytes = 0;

    for (size_t i = 0; i < set->count; i++)
        bytes += set->libraries[i]->lua_bytes;
    return bytes;
}

/* A copy of the list, with references, and room for `more`. */
static struct library **list_copy(const struct library_set *set, size_t more)
{
    struct library **list = xcalloc(set->count + more + 1, sizeof *list);

    for (size_t i = 0; i < set->count; i++) {
        list[i] = set->libraries[i];
        atomic_fetch_add(&list[i]->references, 1);
    }
    return list;
}

static void list_free(struct library **list, size_t count)
{
    for (size_t i = 0; i < count; i++)
        library_unref(list[i]);
    free(list);
}

static size_t place_of(struct library *const *list, size_t count, struct slice name)
{
    size_t i = 0;

    while (i < count && !slice_equal(slice_str(list[i]->name), name))
        i++;
    return i;
}

static struct library_set *set_without(const struct library_set *old, size_t at)
{
    struct library **list = list_copy(old, 0);
    struct library_set *set = NULL;

    library_unref(list[at]);
    memmove(list + at, list + at + 1, (old->count - at - 1) * sizeof *list);
    check(set_new(list, old->count - 1, &set) == OK);
    return set;
}

/* ---- The form of FUNCTION DUMP ---- */

enum err libraries_source(void *context, size_t index, struct slice *source)
{
    const struct library_set *set = context;

    if (index >= set->count)
        return ERR_NOT_FOUND;
    *source = buf_slice(&set->libraries[index]->code);
    return OK;
}

void libraries_collect(struct buf *out, struct slice source)
{
    struct rdb_output rdb;

    rdb_output_init(&rdb, NULL, NULL, false);
    rdb_put_byte(&rdb, RDB_FUNCTION2);
    rdb_put_string(&rdb, source);
    buf_append_slice(out, buf_slice(&rdb.buf));
    rdb_output_fini(&rdb);
}

void libraries_list(const struct library_set *set, struct buf *out)
{
    for (size_t i = 0; i < set->count; i++)
        libraries_collect(out, buf_slice(&set->libraries[i]->code));
}

void libraries_dump(const struct library_set *set, struct buf *out)
{
    size_t from = out->size;

    libraries_list(set, out);
    rdb_payload_finish(out, from);
}

/* Reads every library of the payload, which was verified, into a list of its own. */
static enum err undump(struct scripts *s, struct slice payload, bool is_from_client, struct library ***out, size_t *count_out)
{
    struct interpreter *it = interpreter_new(s);
    struct library **list = NULL;
    struct rdb_input in;
    struct buf scratch = {0};
    struct slice source;
    size_t count = 0;
    uint8_t kind;
    enum err e = OK;

    it->has_load_timeout = is_from_client;
    payload.size -= RDB_FOOTER_BYTES;
    rdb_input_memory(&in, payload);
    while (e == OK && rdb_input_offset(&in) < payload.size) {
        e = rdb_get_byte(&in, &kind);
        if (e == OK && kind != RDB_FUNCTION2)
            e = err_set(ERR_INVALID, "ERR given type is not a function");
        if (e == OK && is_from_client && count == LIBRARIES_MAX)
            e = err_set(ERR_INVALID, "ERR Too many libraries");
        if (e == OK && rdb_get_string(&in, &scratch, &source) != OK)
            e = err_set(ERR_INVALID, "ERR Failed loading library data");
        if (e != OK)
            break;
        list = xrealloc(list, (count + 1) * sizeof *list);
        if ((e = library_read(it, source, &list[count])) == OK)
            count++;
    }
    rdb_input_fini(&in);
    buf_free(&scratch);
    interpreter_free(it);
    if (e != OK) {
        list_free(list, count);
        return e;
    }
    *out = list;
    *count_out = count;
    return OK;
}

enum err libraries_parse(struct node *n, struct slice payload, struct library_set **out)
{
    struct library **list = NULL;
    size_t count = 0;

    TRY(undump(node_scripts(n), payload, false, &list, &count));
    return set_new(list, count, out);
}

/* ---- Commands ---- */

static enum err answer(struct call *c, enum err e)
{
    if (e == OK || e == ERR_BUSY || e == ERR_REPLIED || e == ERR_IO || e == ERR_NO_SPACE || e == ERR_CORRUPT)
        return e;
    return reply_error(c, "%s", err_text());
}

/*
 * For a command that may be repeated on a later state. A library that has one of the added functions was loaded after that command, so its
 * own command is going to follow, unless a crash has kept it out of the log.
 */
static void drop_rivals(struct libraries *l, const struct library *added)
{
    for (size_t i = 0; i < added->count && !atomic_load(&l->unconfirmed); i++) {
        const struct function *wanted = &added->functions[i];
        const struct function *const *found = bsearch(&wanted, l->set->functions, l->set->function_count, sizeof wanted, by_name);

        if (found != NULL && strcmp((*found)->library->name, added->name) != 0)
            libraries_install(l, set_without(l->set, place_of(l->set->libraries, l->set->count, slice_str((*found)->library->name))));
    }
}

static enum err put(struct call *c, struct library *take_library, bool replace)
{
    struct libraries *l = node_scripts(c->node)->libraries;
    struct library **list = list_copy(l->set, 1);
    struct library_set *set;
    struct buf text = {0};
    size_t count = l->set->count, at = place_of(list, count, slice_str(take_library->name));
    enum err e = OK;

    if (at < count && !replace) {
        e = err_set(ERR_EXISTS, "ERR Library '%s' already exists", take_library->name);
        library_unref(take_library);
        list_free(list, count);
        return e;
    }
    if (at < count)
        library_unref(list[at]);
    list[at] = take_library;
    TRY(set_new(list, at < count ? count : count + 1, &set));
    WORDS(&text, SLICE_LITERAL("FUNCTION"), SLICE_LITERAL("LOAD"), SLICE_LITERAL("REPLACE"), buf_slice(&take_library->code));
    e = libraries_change(c, set, buf_slice(&text));
    buf_free(&text);
    return e;
}

enum { NAME_ROOM = 512 }; /* of what FUNCTION LOAD answers */

/* Whether a library has this text already, and the log has that; then its name. */
static bool is_there(struct node *n, struct slice code, char name[NAME_ROOM])
{
    struct libraries *l = node_scripts(n)->libraries;
    struct header header;
    bool found;
    size_t at;

    if (header_parse(code, true, &header) != OK)
        return false;
    pthread_mutex_lock(&l->lock);
    at = place_of(l->set->libraries, l->set->count, slice_str(header.name));
    found = !l->is_uncommitted && at < l->set->count && slice_equal(buf_slice(&l->set->libraries[at]->code), code);
    pthread_mutex_unlock(&l->lock);
    snprintf(name, NAME_ROOM, "%s", header.name);
    free(header.name);
    return found;
}

enum err function_load(struct call *c, struct slice code, bool replace)
{
    struct interpreter *it;
    struct library *library = NULL;
    char name[NAME_ROOM];
    enum err e;

    if (replace && is_there(c->node, code, name)) { /* applications load theirs at each start */
        call_wait_for(c, node_journal(c->node)->tail(node_journal(c->node)->context)); /* WAIT covers the earlier load */
        return reply_bulk_str(c, name);
    }
    it = interpreter_new(node_scripts(c->node));
    it->has_load_timeout = !c->session->is_primary;
    e = library_read(it, code, &library);
    interpreter_free(it);
    if (e != OK)
        return answer(c, e);
    snprintf(name, sizeof name, "%s", library->name);
    libraries_lock(c);
    if (c->session->is_primary)
        drop_rivals(node_scripts(c->node)->libraries, library);
    e = put(c, library, replace || c->session->is_primary);
    libraries_unlock(c);
    return e == OK ? reply_bulk_str(c, name) : answer(c, e);
}

enum err function_delete(struct call *c, struct slice name)
{
    struct libraries *l = node_scripts(c->node)->libraries;
    struct buf text = {0};
    size_t at, count;
    enum err e;

    libraries_lock(c);
    count = l->set->count;
    at = place_of(l->set->libraries, count, name);
    if (at == count) {
        libraries_unlock(c);
        return c->session->is_primary ? reply_ok(c) : reply_error(c, "ERR Library not found");
    }
    WORDS(&text, SLICE_LITERAL("FUNCTION"), SLICE_LITERAL("DELETE"), name);
    e = libraries_change(c, set_without(l->set, at), buf_slice(&text));
    libraries_unlock(c);
    buf_free(&text);
    return e == OK ? reply_ok(c) : answer(c, e);
}

enum err function_flush(struct call *c)
{
    struct library_set *set;
    enum err e = set_new(NULL, 0, &set);

    libraries_lock(c);
    if (e == OK)
        e = libraries_change(c, set, SLICE_LITERAL("*2\r\n$8\r\nFUNCTION\r\n$5\r\nFLUSH\r\n"));
    libraries_unlock(c);
    return e == OK ? reply_ok(c) : answer(c, e);
}

enum err function_dump(struct call *c)
{
    struct library_set *set = libraries_ref(c->node);
    struct buf payload = {0};
    enum err e;

    libraries_dump(set, &payload);
    libraries_unref(set);
    e = reply_bulk(c, buf_slice(&payload));
    buf_free(&payload);
    return e;
}

/* The old ones and the new ones in one list; takes `added`. */
static enum err merge(const struct library_set *old, struct library **added, size_t count, enum restore_policy policy,
                      struct library_set **out)
{
    struct library **list = list_copy(old, count);
    size_t kept = old->count;
    enum err e = OK;

    for (size_t i = 0; i < count; i++) {
        size_t at = place_of(list, kept, slice_str(added[i]->name));

        if (at < kept && policy == RESTORE_APPEND && e == OK)
            e = err_set(ERR_EXISTS, "ERR Library %s already exists", added[i]->name);
        if (at < kept)
            library_unref(list[at]);
        else
            kept++;
        list[at] = added[i];
    }
    free(added);
    if (e == OK)
        return set_new(list, kept, out);
    list_free(list, kept);
    return e;
}

enum err function_restore(struct call *c, struct slice payload, enum restore_policy policy)
{
    struct libraries *l = node_scripts(c->node)->libraries;
    struct library **added = NULL;
    struct library_set *set = NULL, none = {0};
    size_t count = 0;
    enum err e;

    if (c->session->is_primary && policy == RESTORE_APPEND)
        policy = RESTORE_REPLACE;
    if (rdb_payload_verify(payload) != OK)
        return reply_error(c, "ERR DUMP payload version or checksum are wrong");
    if ((e = undump(node_scripts(c->node), payload, !c->session->is_primary, &added, &count)) != OK)
        return answer(c, e);
    libraries_lock(c);
    for (size_t i = 0; i < count && c->session->is_primary && policy != RESTORE_FLUSH; i++)
        drop_rivals(l, added[i]);
    e = merge(policy == RESTORE_FLUSH ? &none : l->set, added, count, policy, &set);
    if (e == OK)
        e = libraries_change(c, set, (struct slice){0});
    libraries_unlock(c);
    return e == OK ? reply_ok(c) : answer(c, e);
}
