/*
 * stream_refs.c - which groups still need an entry.
 */
#include "engine/type/stream/stream_refs.h"

#include "base/array.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/type/common/packed.h"

static enum err read_names(struct txn *t, struct obj *o, struct stream_refs *r)
{
    struct stream_names w;
    enum err e;

    TRY(stream_groups_begin(t, o, &w));
    while ((e = stream_names_next(&w)) == OK)
        packed_write(&r->names, w.name);
    stream_names_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err stream_refs_begin(struct txn *t, struct obj *o, struct stream_refs *r)
{
    size_t groups = stream_head_get(o).groups;
    struct packed name;

    *r = (struct stream_refs){0};
    if (groups == 0)
        return OK;
    TRY(read_names(t, o, r));
    r->groups = array_grow(NULL, groups, sizeof *r->groups);
    name = packed_begin(buf_slice(&r->names));
    for (; r->count < groups && packed_next(&name); r->count++)
        TRY(stream_group_find(t, o, name.entry, &r->groups[r->count]));
    return OK;
}

void stream_refs_end(struct stream_refs *r)
{
    array_free(r->groups);
    buf_free(&r->names);
}

enum err stream_refs_needed(struct txn *t, struct obj *o, const struct stream_refs *r, struct stream_id id, bool *out)
{
    struct stream_pending_row row;

    *out = true;
    if (stream_id_compare(stream_refs_delivered(r), id) < 0)
        return OK;
    for (size_t i = 0; i < r->count; i++) {
        enum err e = stream_pending_get(t, o, &r->groups[i], id, &row);

        if (e != ERR_NOT_FOUND)
            return e;
    }
    *out = false;
    return OK;
}

struct stream_id stream_refs_delivered(const struct stream_refs *r)
{
    struct stream_id least = STREAM_ID_MAX;

    for (size_t i = 0; i < r->count; i++)
        if (stream_id_compare(r->groups[i].row.last, least) < 0)
            least = r->groups[i].row.last;
    return least;
}

uint64_t stream_refs_pending(const struct stream_refs *r)
{
    uint64_t pending = 0;

    for (size_t i = 0; i < r->count; i++)
        pending += r->groups[i].row.pending;
    return pending;
}

static enum err pass_pending_of(struct txn *t, struct obj *o, const struct stream_group *g, struct stream_id to, struct stream_id *last)
{
    struct stream_id from = *last;
    struct stream_pending_walk pending;
    struct stream_walk entries;
    enum err e;

    if (g->row.pending == 0 || !stream_id_next(&from))
        return OK;
    TRY(stream_walk_begin(t, o, from, to, false, &entries));
    if ((e = stream_pending_begin(t, o, g, NULL, from, false, &pending)) == OK) {
        while ((e = stream_walk_next(&entries)) == OK && (e = stream_pending_next(&pending)) == OK &&
               stream_id_compare(entries.id, pending.id) == 0)
            *last = entries.id;
        stream_pending_end(&pending);
    }
    stream_walk_end(&entries);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err stream_refs_pass_pending(struct txn *t, struct obj *o, const struct stream_refs *r, struct stream_id to, struct stream_id *last)
{
    for (size_t i = 0; i < r->count; i++)
        TRY(pass_pending_of(t, o, &r->groups[i], to, last));
    return OK;
}

uint64_t stream_refs_log_bytes(const struct obj *o, const struct stream_refs *r, uint64_t entries)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < r->count && bytes <= FRAME_LIMIT_BYTES; i++) {
        const struct stream_group *g = &r->groups[i];

        bytes += frame_limit_effects(entries < g->row.pending ? entries : g->row.pending, o->key_size + g->name.size);
    }
    return bytes;
}

enum err stream_refs_ack(struct txn *t, struct obj *o, struct stream_group *g, struct stream_id id, bool *removed)
{
    struct stream_pending_row row;
    char text[STREAM_ID_TEXT];
    enum err e = stream_pending_get(t, o, g, id, &row);

    *removed = false;
    if (e != OK)
        return e == ERR_NOT_FOUND ? OK : e;
    TRY(stream_pending_remove(t, o, g, id, &row));
    stream_group_save(t, o, g);
    TXN_EFFECT(t, o, SLICE_LITERAL("XACK"), obj_key(o), g->name, stream_id_format(text, id));
    *removed = true;
    return OK;
}

enum err stream_refs_remove(struct txn *t, struct obj *o, struct stream_refs *r, struct stream_id id)
{
    bool removed;

    for (size_t i = 0; i < r->count; i++)
        TRY(stream_refs_ack(t, o, &r->groups[i], id, &removed));
    return OK;
}
