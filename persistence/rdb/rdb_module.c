/*
 * rdb_module.c - the id of a module's type, and tagged numbers.
 */
#include "persistence/rdb/rdb_module.h"

enum { ID_FORM = 0x81 /* a length of 8 bytes follows, most significant first */, ID_BYTES = 9, VERSION_BITS = 10 };

static const struct module {
    const char *name;
    unsigned version, type;
} known[] = {{"ReJSON-RL", 3, RDB_JSON}, {"ReJSON-RL", 4, RDB_JSON_CBOR}, {"MBbloom--", 4, RDB_BLOOM}, {"MBbloomCF", 4, RDB_CUCKOO}};

enum { KNOWN = sizeof known / sizeof *known };

static uint64_t id_of(const struct rdb_format *f)
{
    static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    const struct module *m = known;
    uint64_t id = 0;

    while (m + 1 < known + KNOWN && rdb_format(m->type) != f)
        m++;
    for (const char *letter = m->name; *letter != '\0'; letter++)
        id = id << 6 | (uint64_t)(strchr(alphabet, *letter) - alphabet);
    return id << VERSION_BITS | m->version;
}

enum err rdb_module_type(struct rdb_input *in, unsigned *type)
{
    struct slice bytes = {0};
    uint64_t id = 0;

    if (*type != RDB_MODULE_2)
        return OK;
    TRY(rdb_peek(in, ID_BYTES, &bytes));
    for (size_t i = 1; i < bytes.size && bytes.data[0] == ID_FORM; i++)
        id = id << 8 | bytes.data[i];
    for (size_t i = 0; i < KNOWN; i++)
        if (id == id_of(rdb_format(known[i].type)))
            *type = known[i].type;
    return OK;
}

enum err rdb_module_get_id(struct rdb_input *in, const struct rdb_format *f)
{
    uint64_t id = 0;

    TRY(rdb_get_length(in, &id));
    return id == id_of(f) ? OK : rdb_bad(in, "the value is no %s", f->name);
}

enum err rdb_module_get_tag(struct rdb_input *in, enum rdb_module_tag wanted)
{
    uint64_t tag = 0;

    TRY(rdb_get_length(in, &tag));
    return tag == wanted ? OK : rdb_bad(in, "a module's data of kind %llu instead of %u", (unsigned long long)tag, (unsigned)wanted);
}

enum err rdb_module_get_unsigned(struct rdb_input *in, uint64_t most, uint64_t *out)
{
    TRY(rdb_module_get_tag(in, RDB_MODULE_UNSIGNED));
    TRY(rdb_get_length(in, out));
    return *out <= most ? OK : rdb_bad(in, "a module's number is above %llu", (unsigned long long)most);
}

void rdb_module_put_id(struct rdb_output *out, const struct rdb_format *f)
{
    rdb_put_length(out, id_of(f));
}

void rdb_module_put_unsigned(struct rdb_output *out, uint64_t n)
{
    rdb_put_length(out, RDB_MODULE_UNSIGNED);
    rdb_put_length(out, n);
}
