/*
 * rdb_json.c - a JSON document is one string: text in version 3, which every Redis 8 and valkey-json read, and CBOR in version 4.
 */
#include "engine/json/parse.h"
#include "engine/json/print.h"
#include "persistence/rdb/rdb_module.h"

enum err rdb_decode_json(struct rdb_decoding *d, const struct rdb_format *f)
{
    struct slice bytes = {0};

    TRY(rdb_module_get_id(d->in, f));
    TRY(rdb_module_get_tag(d->in, RDB_MODULE_STRING));
    TRY(rdb_get_string(d->in, &d->name, &bytes));
    buf_clear(&d->value);
    if ((f == rdb_format(RDB_JSON_CBOR) ? json_parse_cbor(bytes, &d->value) : json_parse(bytes, &d->value)) != OK)
        return rdb_bad(d->in, "a JSON document: %s", err_text());
    TRY(rdb_module_get_tag(d->in, RDB_MODULE_END));
    TRY(rdb_begin(d, f->type, 1));
    return rdb_part(d, &(struct value_part){.name = buf_slice(&d->value)});
}

enum err rdb_encode_json(const struct rdb_value *v, const struct rdb_format *f, struct rdb_output *out)
{
    struct value_part document = {0};
    struct buf text = {0};

    TRY(v->next(v->context, &document));
    json_print(&(struct json_printer){.out = &text}, document.name.data);
    rdb_module_put_id(out, f);
    rdb_put_length(out, RDB_MODULE_STRING);
    rdb_put_string(out, buf_slice(&text));
    rdb_put_length(out, RDB_MODULE_END);
    buf_free(&text);
    return OK;
}
