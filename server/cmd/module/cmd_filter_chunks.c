/*
 * cmd_filter_chunks.c - a filter goes out and comes in piece by piece, in RedisBloom's form.
 *
 * The head has the iterator 1. A piece of a layer has 1 more than the position behind it, among the bytes of all layers. 0 is the end.
 */
#include "engine/set/txn/work_budget.h"
#include "engine/type/filter/cuckoo.h"
#include "server/cmd/common/args.h"
#include "server/run/command.h"

enum { HEAD_ITERATOR = 1, PIECE_BYTES = 2 << 20 };

static enum err reply_piece(struct call *c, uint64_t iterator, struct slice bytes)
{
    (void)reply_array(c, 2);
    (void)reply_int(c, (int64_t)iterator);
    return reply_bulk(c, bytes);
}

static enum err reply_end(struct call *c, enum obj_type type)
{
    (void)reply_array(c, 2);
    (void)reply_int(c, 0);
    return type == OBJ_BLOOM ? reply_bulk(c, SLICE_LITERAL("")) : reply_null(c);
}

static enum err scandump(struct call *c, enum obj_type type)
{
    struct filter_place place;
    struct obj *o = NULL;
    enum err e = txn_read(c->txn, c->argv[1], type, &o);
    int64_t iterator = 0;
    bool numeric = num_parse_i64(c->argv[2], &iterator);
    uint64_t size;

    if (type == OBJ_CUCKOO && (!numeric || iterator < 0))
        return reply_error(c, "Invalid position");
    if (e != OK)
        return e == ERR_NOT_FOUND ? reply_error(c, "ERR not found") : e;
    if (!numeric)
        return reply_error(c, "Second argument must be numeric");
    if (type == OBJ_CUCKOO && cuckoo_head_of(filter_head(o)).items == 0)
        return reply_end(c, type);
    if (iterator == 0)
        return reply_piece(c, HEAD_ITERATOR, filter_head(o));
    if (iterator < 0 || !filter_locate(o, (uint64_t)iterator - 1, &place, &size))
        return reply_end(c, type);
    size = size < PIECE_BYTES ? size : PIECE_BYTES;
    TRY(work_charge(c->txn, WORK_READ, size / FILTER_CHUNK_BYTES));
    TRY(filter_read(c->txn, o, place.layer, place.offset, buf_reserve(c->scratch, size), size));
    return reply_piece(c, (uint64_t)iterator + size, slice_of(c->scratch->data, size));
}

static enum err load_head(struct call *c, const struct filter_kind *kind)
{
    struct obj *o;

    if (kind->type == OBJ_CUCKOO && c->argv[3].size != sizeof(struct cuckoo_head))
        return reply_error(c, "Invalid header");
    if (!kind->is_sound(c->argv[3]))
        return reply_error(c, kind->type == OBJ_BLOOM ? "ERR received bad data" : "Couldn't create filter!");
    TRY(filter_create(c->txn, c->argv[1], kind->type, c->argv[3], &o));
    return reply_ok(c);
}

static enum err load_piece(struct call *c, struct obj *o, int64_t iterator)
{
    struct slice bytes = c->argv[3];
    struct filter_place place;
    uint64_t room = 0;

    if (iterator <= (int64_t)bytes.size || !filter_locate(o, (uint64_t)iterator - 1 - bytes.size, &place, &room) || bytes.size > room)
        return reply_error(c, "%s", o->type == OBJ_CUCKOO              ? "Couldn't load chunk!"
                                    : iterator < (int64_t)bytes.size ? "ERR received bad data"
                                    : room == 0                      ? "ERR invalid offset - no link found"
                                                                     : "ERR invalid chunk - Too big for current filter");
    TRY(work_charge(c->txn, WORK_READ, txn_in_memory(o) ? bytes.size / FILTER_CHUNK_BYTES : WORK_UNBOUNDED));
    TRY(filter_write(c->txn, o, place.layer, place.offset, bytes));
    return reply_ok(c);
}

static enum err loadchunk(struct call *c, const struct filter_kind *kind)
{
    struct obj *o = NULL;
    int64_t iterator;
    enum err e;

    if (!num_parse_i64(c->argv[2], &iterator) || (kind->type == OBJ_CUCKOO && iterator == 0))
        return reply_error(c, kind->type == OBJ_BLOOM ? "ERR Second argument must be numeric" : "Invalid position");
    e = txn_write(c->txn, c->argv[1], kind->type, &o);
    if (e == ERR_NOT_FOUND)
        return iterator == HEAD_ITERATOR ? load_head(c, kind) : reply_error(c, "ERR not found");
    TRY(e);
    return iterator == HEAD_ITERATOR && kind->type == OBJ_CUCKOO ? reply_error(c, "ERR item exists") : load_piece(c, o, iterator);
}

static enum err bf_scandump(struct call *c) /* BF.SCANDUMP key iterator */
{
    return scandump(c, OBJ_BLOOM);
}

static enum err cf_scandump(struct call *c) /* CF.SCANDUMP key iterator */
{
    return scandump(c, OBJ_CUCKOO);
}

static enum err bf_loadchunk(struct call *c) /* BF.LOADCHUNK key iterator data */
{
    return loadchunk(c, &bloom_kind);
}

static enum err cf_loadchunk(struct call *c) /* CF.LOADCHUNK key iterator data */
{
    return loadchunk(c, &cuckoo_kind);
}

static const struct command_binding rows[] = {
    {"bf.loadchunk", bf_loadchunk, ACCESS_ANY},
    {"bf.scandump", bf_scandump, ACCESS_ANY},
    {"cf.loadchunk", cf_loadchunk, ACCESS_ANY},
    {"cf.scandump", cf_scandump, ACCESS_ANY},
};

const struct command_table cmd_filter_chunks_table = COMMAND_TABLE(rows);
