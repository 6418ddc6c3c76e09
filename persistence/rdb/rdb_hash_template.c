/*
 * rdb_hash_template.c - see rdb_hash_template.h. As for any hash, the receiver of the parts checks that the names are distinct.
 */
#include "persistence/rdb/rdb_hash_template.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/array.h"
#include "engine/type/common/packed.h"

enum { NAMES_IN_LISTPACK, NAMES_AS_STRINGS }; /* never renumber */
enum { TEMPLATES_BYTES_MAX = 1 << 30 };

struct hash_template {
    uint64_t id; /* first, for array_compare_u64 */
    uint64_t count;
    size_t at; /* of its first name */
};

void rdb_templates_free(struct rdb_templates *t)
{
    buf_free(&t->list);
    buf_free(&t->names);
}

/* ---- Names ---- */

static enum err add_name(struct rdb_templates *t, struct slice name)
{
    if (t->list.size + t->names.size + name.size > TEMPLATES_BYTES_MAX)
        return err_set(ERR_INVALID, "the templates of compact hashes take more than 1 GB");
    packed_write(&t->names, name);
    return OK;
}

static enum err read_strings(struct rdb_templates *t, struct rdb_input *in, struct buf *scratch, uint64_t *count)
{
    struct slice name = {0};

    TRY(rdb_get_length(in, count));
    for (uint64_t i = 0; i < *count; i++) {
        TRY(rdb_get_string(in, scratch, &name));
        TRY(add_name(t, name));
    }
    return *count > 0 ? OK : rdb_bad(in, "a hash template has no fields");
}

enum err rdb_templates_read(struct rdb_templates *t, struct rdb_input *in)
{
    struct hash_template one = {.at = t->names.size};
    struct buf scratch = {0};
    enum err e;

    TRY(rdb_get_length(in, &one.id));
    e = read_strings(t, in, &scratch, &one.count);
    buf_free(&scratch);
    if (e == OK)
        buf_append(&t->list, &one, sizeof one);
    return e;
}

static enum err open_listpack(struct rdb_decoding *d, struct rdb_blob *b)
{
    struct slice bytes = {0};

    TRY(rdb_get_string(d->in, &d->name, &bytes));
    return rdb_blob_open(b, RDB_BLOB_LISTPACK, bytes);
}

static enum err read_own_names(struct rdb_decoding *d, struct rdb_templates *t, uint64_t *count)
{
    uint64_t form = 0;
    struct rdb_blob b;
    enum err e;

    TRY(rdb_get_length(d->in, &form));
    if (form == NAMES_AS_STRINGS)
        return read_strings(t, d->in, &d->name, count);
    if (form != NAMES_IN_LISTPACK)
        return rdb_bad(d->in, "the field names of a hash have the unknown form %" PRIu64, form);
    TRY(open_listpack(d, &b));
    for (*count = 0; (e = rdb_blob_next(&b)) == OK; ++*count)
        TRY(add_name(t, b.entry));
    if (e != ERR_NOT_FOUND)
        return e;
    return *count > 0 ? OK : rdb_bad(d->in, "a hash template has no fields");
}

/* Redis writes all templates before the keys, so the list is sorted only once. */
static enum err find(const struct rdb_input *in, uint64_t id, struct hash_template *out)
{
    struct rdb_templates *t = in->templates;
    struct hash_template *all = (struct hash_template *)(void *)t->list.data;
    size_t count = t->list.size / sizeof *all;
    const struct hash_template *found;

    if (t->sorted < count) {
        array_sort(all, count, sizeof *all, array_compare_u64);
        for (t->sorted = 1; t->sorted < count; t->sorted++)
            if (all[t->sorted].id == all[t->sorted - 1].id)
                return rdb_bad(in, "hash template %" PRIu64 " is defined twice", all[t->sorted].id);
    }
    found = count > 0 ? bsearch(&id, all, count, sizeof *all, array_compare_u64) : NULL;
    if (found == NULL)
        return rdb_bad(in, "hash template %" PRIu64 " is not defined", id);
    *out = *found;
    return OK;
}

/* ---- Values ---- */

static enum err open_values(struct rdb_decoding *d, struct rdb_blob *b, uint64_t *id)
{
    TRY(open_listpack(d, b));
    if (rdb_blob_next(b) != OK || !b->is_number)
        return rdb_bad(d->in, "the values of a hash do not begin with the id of a template");
    *id = (uint64_t)b->number;
    return OK;
}

/* If `listpack` is NULL, the values are the next strings of the input. */
static enum err give_fields(struct rdb_decoding *d, const struct rdb_templates *t, struct hash_template one, struct rdb_blob *listpack)
{
    struct packed names = packed_begin(slice_of(t->names.data + one.at, t->names.size - one.at));

    TRY(rdb_begin(d, OBJ_HASH, one.count));
    for (uint64_t i = 0; i < one.count && packed_next(&names); i++) {
        struct value_part part = {.name = names.entry};

        if (listpack == NULL)
            TRY(rdb_get_string(d->in, &d->value, &part.value));
        else if (rdb_blob_next(listpack) == OK)
            part.value = listpack->entry;
        else
            return rdb_bad(d->in, "a field has no value");
        TRY(rdb_part(d, &part));
    }
    return listpack == NULL || rdb_blob_next(listpack) == ERR_NOT_FOUND ? OK : rdb_bad(d->in, "a value has no field");
}

enum err rdb_decode_hash_by_id(struct rdb_decoding *d, const struct rdb_format *f)
{
    struct rdb_blob b, *listpack = f == rdb_format(RDB_HASH_TEMPLATE_LISTPACK_ID) ? &b : NULL;
    struct hash_template one = {0};

    if (d->in->templates == NULL)
        return rdb_bad(d->in, "a payload refers to a hash template");
    TRY(listpack != NULL ? open_values(d, listpack, &one.id) : rdb_get_length(d->in, &one.id));
    TRY(find(d->in, one.id, &one));
    return give_fields(d, d->in->templates, one, listpack);
}

enum err rdb_decode_hash_with_names(struct rdb_decoding *d, const struct rdb_format *f)
{
    struct rdb_blob b, *listpack = f == rdb_format(RDB_HASH_TEMPLATE_LISTPACK) ? &b : NULL;
    struct rdb_templates own = {0};
    struct hash_template one = {0};
    enum err e = read_own_names(d, &own, &one.count);

    if (e == OK && listpack != NULL)
        e = open_values(d, listpack, &one.id);
    if (e == OK)
        e = give_fields(d, &own, one, listpack);
    rdb_templates_free(&own);
    return e;
}
