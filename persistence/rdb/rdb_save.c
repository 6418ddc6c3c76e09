/*
 * rdb_save.c - the keys of a view one after the other, and the file around them.
 */
#include "persistence/rdb/rdb_save.h"

#include "engine/set/copy/view.h"
#include "engine/type/common/type.h"

enum { PROGRESS_KEYS = 4096 };

/* ---- The file ---- */

static enum err write_head(struct rdb_writer *w, struct set_view *view, const struct rdb_save_options *o)
{
    TRY(rdb_writer_aux(w, SLICE_LITERAL("redis-ver"), slice_str(o->redis_version)));
    TRY(rdb_writer_aux_number(w, SLICE_LITERAL("redis-bits"), 64));
    TRY(rdb_writer_aux_number(w, SLICE_LITERAL("ctime"), o->now_ms / 1000));
    TRY(rdb_writer_aux_number(w, SLICE_LITERAL("used-mem"), (int64_t)o->used_memory));
    if (o->repl_id.size > 0) {
        lsn_t offset = o->repl_offset != 0 ? o->repl_offset : set_view_lsn(view);

        TRY(rdb_writer_aux_number(w, SLICE_LITERAL("repl-stream-db"), o->repl_db));
        TRY(rdb_writer_aux(w, SLICE_LITERAL("repl-id"), o->repl_id));
        TRY(rdb_writer_aux_number(w, SLICE_LITERAL("repl-offset"), (int64_t)offset));
    }
    return rdb_writer_aux_number(w, SLICE_LITERAL("aof-base"), o->aof_base);
}

static enum err write_functions(struct rdb_writer *w, const struct rdb_save_options *o)
{
    struct slice source;
    enum err e = ERR_NOT_FOUND;

    for (size_t i = 0; o->function != NULL && (e = o->function(o->function_context, i, &source)) == OK; i++)
        TRY(rdb_writer_function(w, source));
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err write_db(struct rdb_writer *w, struct set_view *view, unsigned db, const struct rdb_save_options *o,
                         uint64_t *done)
{
    uint64_t keys, expires;
    struct set_view_key key;
    enum err e;

    if (!set_view_size(view, db, &keys, &expires))
        return OK;
    TRY(rdb_writer_db(w, db, keys, expires));
    set_view_seek(view, db, 0, SLOTS - 1);
    while ((e = set_view_next(view, &key)) == OK) {
        struct value_walk walk;
        struct rdb_value value;

        TRY(value_walk_key(view, &key, &walk));
        TRY(rdb_value_of(&walk, o->dialect, &value));
        e = rdb_writer_key(w, key.name, key.expire_ms, &value);
        value_walk_end(&walk);
        TRY(e);
        if (++*done % PROGRESS_KEYS == 0 && o->progress != NULL && o->progress(o->progress_context, *done))
            return err_set(ERR_CLOSED, "stopped");
    }
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err rdb_save(struct set_view *view, const struct rdb_save_options *o, struct rdb_save_figures *figures)
{
    const struct rdb_writer_options options = {.push = o->push, .context = o->context, .compress = o->compress,
                                               .dialect = o->dialect, .no_checksum = o->no_checksum};
    struct rdb_writer *w = NULL;
    uint64_t keys = 0;
    enum err e = rdb_writer_open(&options, &w);

    if (e == OK)
        e = write_head(w, view, o);
    if (e == OK)
        e = write_functions(w, o);
    for (unsigned db = 0; db < set_view_databases(view) && e == OK && !o->no_keys; db++)
        e = write_db(w, view, db, o, &keys);
    if (e == OK)
        e = rdb_writer_end(w);
    if (e == OK && figures != NULL)
        *figures = (struct rdb_save_figures){.keys = keys, .bytes = rdb_writer_bytes(w)};
    rdb_writer_close(w);
    return e;
}
