/*
 * rdb_skip.c - where values end that are not taken: a module's value says what it consists of; for other types a text says it.
 *
 * A row goes away when rdb_format.c takes its type.
 */
#include "persistence/rdb/rdb_skip.h"

#include "base/check.h"
#include "persistence/rdb/rdb.h"
#include "persistence/rdb/rdb_module.h"

enum array_kind { ARRAY_STRING, ARRAY_INTEGER, ARRAY_DOUBLE, ARRAY_SHORT_STRING }; /* never renumber */

/* l: a length or number. s: a string. 8: 8 bytes. (...): a number, and so many times what stands inside. */
static const struct {
    unsigned type;
    const char *parts;
} layouts[] = {
    {22, "(lss)"}, /* hashes whose fields expire: release candidates of Redis 7.4 */
    {23, "s"},
};

static enum err skip_string(struct rdb_input *in)
{
    struct buf scratch = {0};
    struct slice text;
    uint64_t rest;
    enum err e = rdb_get_string_head(in, RDB_WINDOW_BYTES / 2, &scratch, &text, &rest);

    while (e == OK && rest > 0) {
        e = rdb_get_run(in, rest, &text);
        rest -= e == OK ? text.size : 0;
    }
    buf_free(&scratch);
    return e;
}

enum err rdb_skip_module(struct rdb_input *in)
{
    uint64_t kind, value;
    uint8_t bytes[8];

    for (;;) {
        TRY(rdb_get_length(in, &kind));
        switch (kind) {
        case RDB_MODULE_END: return OK;
        case RDB_MODULE_SIGNED:
        case RDB_MODULE_UNSIGNED: TRY(rdb_get_length(in, &value)); break;
        case RDB_MODULE_FLOAT: TRY(rdb_get_bytes(in, bytes, 4)); break;
        case RDB_MODULE_DOUBLE: TRY(rdb_get_bytes(in, bytes, 8)); break;
        case RDB_MODULE_STRING: TRY(skip_string(in)); break;
        default: return rdb_bad(in, "a module's data of unknown kind %llu", (unsigned long long)kind);
        }
    }
}

static enum err skip_array_element(struct rdb_input *in)
{
    uint64_t number, kind;

    TRY(rdb_get_length(in, &number)); /* its index */
    TRY(rdb_get_length(in, &kind));
    switch (kind) {
    case ARRAY_STRING:
    case ARRAY_SHORT_STRING: return skip_string(in);
    case ARRAY_INTEGER:
    case ARRAY_DOUBLE: return rdb_get_u64(in, &number);
    default: return rdb_bad(in, "an array's element of unknown kind %llu", (unsigned long long)kind);
    }
}

/* count, 1 if the index of the last insertion follows or else 0, [that index], elements */
static enum err skip_array(struct rdb_input *in)
{
    uint64_t count, has_index, index;

    TRY(rdb_get_length(in, &count));
    TRY(rdb_get_length(in, &has_index));
    if (has_index != 0)
        TRY(rdb_get_length(in, &index));
    while (count-- > 0)
        TRY(skip_array_element(in));
    return OK;
}

/* Behind the bracket that closes the one before `parts`. */
static const char *behind(const char *parts)
{
    for (int depth = 1; depth > 0; parts++) {
        check(*parts != '\0');
        depth += *parts == '(' ? 1 : *parts == ')' ? -1 : 0;
    }
    return parts;
}

/* Up to the end, or to the closing bracket. The depth is that of the table's texts. */
static enum err skip_parts(struct rdb_input *in, const char *parts) /* NOLINT(misc-no-recursion) */
{
    uint64_t number;
    uint8_t bytes[8];

    for (; *parts != '\0' && *parts != ')'; parts++) {
        switch (*parts) {
        case 'l': TRY(rdb_get_length(in, &number)); break;
        case 's': TRY(skip_string(in)); break;
        case '8': TRY(rdb_get_bytes(in, bytes, 8)); break;
        default:
            TRY(rdb_get_length(in, &number));
            while (number-- > 0) /* each takes a byte at least: a false number ends with the file */
                TRY(skip_parts(in, parts + 1));
            parts = behind(parts + 1) - 1;
        }
    }
    return OK;
}

enum err rdb_skip(struct rdb_input *in, unsigned type)
{
    uint64_t id;

    if (type == RDB_ARRAY)
        return skip_array(in);
    if ((uint8_t)type == RDB_MODULE_2) {
        TRY(rdb_get_length(in, &id));
        return rdb_skip_module(in);
    }
    for (size_t i = 0; i < sizeof layouts / sizeof *layouts; i++)
        if (layouts[i].type == type)
            return skip_parts(in, layouts[i].parts);
    return err_set(ERR_INVALID, "values of type %s (%u) are not supported, and the rest of the file cannot be read",
                   rdb_type_name(type), type);
}
