/*
 * libraries_load.c - replaces all function libraries at once: at a start, in an import and in a full sync.
 *
 * The libraries of a full sync must change together with its keys. They wait in a row of their own, which is copied to the real row after
 * the stage's decision (engine/set/copy/stage.h). A start that completes the stage copies it too.
 */
#include "server/script/library_priv.h"

#include "engine/store/store.h"
#include "persistence/rdb/rdb_object.h"
#include "server/node/node.h"
#include "server/script/pin.h"

#define STAGED_ROW SLICE_LITERAL("stage-functions")

enum err libraries_compile(struct node *n, struct buf *list, struct library_set **out)
{
    rdb_payload_finish(list, 0);
    return libraries_parse(n, buf_slice(list), out);
}

/* The usual case, in which nothing has to be written. */
static bool stays_empty(struct node *n, const struct library_set *set)
{
    size_t libraries, functions;

    function_counts(n, &libraries, &functions);
    return libraries == 0 && set->count == 0 && !libraries_are_unconfirmed(n);
}

enum err libraries_replace(struct node *n, struct buf *list)
{
    struct library_set *set = NULL;
    enum err e;

    TRY(libraries_compile(n, list, &set));
    e = stays_empty(n, set) ? OK : libraries_save(n, LIBRARIES_ROW, set, true);
    if (e == OK)
        libraries_adopt(n, set, true);
    else
        libraries_unref(set);
    return e;
}

/* ---- A full sync ---- */

static enum err empty_stage(struct store *store, bool commit)
{
    struct store_value value = {0};
    enum err e = store_meta_get(store, STAGED_ROW, &value);

    if (e == OK && value.bytes.size > 0 && commit)
        e = store_meta_put(store, LIBRARIES_ROW, value.bytes);
    if (e == OK && value.bytes.size > 0)
        e = store_meta_put(store, STAGED_ROW, (struct slice){0});
    store_value_free(&value);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err libraries_stage(struct node *n, const struct library_set *set)
{
    return set == NULL || stays_empty(n, set) ? empty_stage(node_store(n), false) : libraries_save(n, STAGED_ROW, set, true);
}

enum err libraries_recall_stage(struct node *n, struct library_set **out)
{
    struct store_value value = {0};
    enum err e = store_meta_get(node_store(n), STAGED_ROW, &value);

    if (e == OK && value.bytes.size > RDB_FOOTER_BYTES)
        e = libraries_parse(n, slice_of(value.bytes.data + 1, value.bytes.size - 1), out);
    store_value_free(&value);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err libraries_commit_stage(struct store *store)
{
    return empty_stage(store, true);
}

/* ---- The start ---- */

static void *open_set(struct node *n)
{
    return libraries_ref(n);
}

static void close_set(void *set)
{
    libraries_unref(set);
}

enum err libraries_open(struct node *n)
{
    static const struct node_functions functions = {
        open_set, libraries_source, close_set, script_may_write, script_may_flush, pin_begin, pin_end,
    };
    struct store_value value = {0};
    struct library_set *set = NULL;
    enum err e = store_meta_get(node_store(n), LIBRARIES_ROW, &value);

    node_set_functions(n, &functions);
    if (e == ERR_NOT_FOUND)
        return OK;
    TRY(e);
    if (value.bytes.size < 1 + RDB_FOOTER_BYTES)
        e = err_set(ERR_CORRUPT, "the store's row of functions has %zu bytes", value.bytes.size);
    if (e == OK)
        e = libraries_parse(n, slice_of(value.bytes.data + 1, value.bytes.size - 1), &set);
    if (e == OK)
        libraries_adopt(n, set, value.bytes.data[0] != 0);
    store_value_free(&value);
    return e == OK ? OK : err_context(e, "functions");
}
