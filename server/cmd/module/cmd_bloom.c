/*
 * cmd_bloom.c - Bloom filters (docs/filters.md). Options, replies and errors are those of RedisBloom.
 */
#include "engine/type/filter/bloom.h"
#include "server/cmd/common/args.h"
#include "server/cmd/module/filter_call.h"
#include "server/conf/modules.h"
#include "server/run/command.h"
#include "server/run/session.h"

#include <inttypes.h>

enum {
    CAPACITY_MAX = 1 << 30,
    EXPANSION_MAX = 32768,
    SIZE_BASE = 32, /* BF.INFO SIZE counts these beside the bits, as RedisBloom does */
    SIZE_PER_LAYER = 64,
};

static struct bloom_shape shape_of(const struct dialect *defaults)
{
    return (struct bloom_shape){.capacity = (uint64_t)defaults->filters[BF_INITIAL_SIZE], .error_rate = defaults->filters[BF_ERROR_RATE],
                                .expansion = (uint32_t)defaults->filters[BF_EXPANSION_FACTOR],
                                .scales = defaults->filters[BF_EXPANSION_FACTOR] > 0};
}

static enum err create(struct call *c, const struct bloom_shape *shape, struct obj **out)
{
    enum err e = bloom_create(c->txn, c->argv[1], shape, out);

    return e == ERR_TOO_BIG ? reply_error(c, "ERR could not create filter") : e;
}

static enum err find(struct call *c, struct obj **out)
{
    enum err e = txn_read(c->txn, c->argv[1], OBJ_BLOOM, out);

    return e == ERR_NOT_FOUND ? reply_error(c, "ERR not found") : e;
}

/* ---- Creating and adding ---- */

static enum err reserve_options(struct call *c, struct bloom_shape *shape)
{
    bool expands = false;
    int64_t expansion;

    for (size_t i = 4; i < c->argc; i++) {
        if (slice_is(c->argv[i], "NONSCALING")) {
            shape->scales = false;
            continue;
        }
        if (!slice_is(c->argv[i], "EXPANSION") && session_rebuilds(c->session))
            continue; /* RedisBloom ignores unknown words, and replicates them */
        if (!slice_is(c->argv[i], "EXPANSION"))
            return reply_syntax(c);
        if (++i == c->argc)
            return reply_error(c, "ERR no expansion");
        if (!num_parse_i64(c->argv[i], &expansion))
            return reply_error(c, "ERR bad expansion");
        if (expansion < 0 || expansion > EXPANSION_MAX)
            return reply_error(c, "ERR expansion must be in the range [0, %d]", EXPANSION_MAX);
        shape->expansion = (uint32_t)expansion;
        expands = expansion > 0;
    }
    if (expands && !shape->scales)
        return reply_error(c, "Nonscaling filters cannot expand");
    shape->scales &= shape->expansion > 0;
    return OK;
}

static enum err reserve(struct call *c) /* BF.RESERVE key error_rate capacity [EXPANSION expansion] [NONSCALING] */
{
    const struct dialect defaults = filter_call_defaults(c);
    struct bloom_shape shape = shape_of(&defaults);
    int64_t capacity;
    struct obj *o;
    enum err e;

    if (c->argc > 7)
        return reply_arity(c);
    if (!num_parse_double(c->argv[2], &shape.error_rate))
        return reply_error(c, "ERR bad error rate");
    if (!modules_parse_error_rate(c->argv[2], &shape.error_rate))
        return reply_error(c, "ERR error rate must be in the range (0.000000, 1.000000)");
    if (!num_parse_i64(c->argv[3], &capacity))
        return reply_error(c, "ERR bad capacity");
    if (capacity < 1 || capacity > CAPACITY_MAX)
        return reply_error(c, "ERR capacity must be in the range [1, %d]", CAPACITY_MAX);
    shape.capacity = (uint64_t)capacity;
    TRY(reserve_options(c, &shape));
    e = txn_write(c->txn, c->argv[1], OBJ_BLOOM, &o);
    if (e != ERR_NOT_FOUND)
        return e == OK ? reply_error(c, "ERR item exists") : e;
    TRY(create(c, &shape, &o));
    (void)filter_call_created(c, o, &defaults);
    return reply_ok(c);
}

/* The reply ends with the first item that finds no room. *end: the word of that item, or argc. */
static enum err add_each(struct call *c, struct obj *o, size_t first, size_t *end)
{
    for (*end = first; *end < c->argc; ++*end) {
        enum bloom_added result;

        TRY(bloom_add(c->txn, o, c->argv[*end], &result));
        if (result == BLOOM_IS_FULL || result == BLOOM_CANNOT_GROW)
            return reply_error(c, result == BLOOM_IS_FULL ? "ERR non scaling filter is full" : "ERR problem inserting into filter");
        (void)reply_bool(c, result == BLOOM_ADDED);
    }
    return OK;
}

/* shape: of the filter that is made if there is none; NULL: that is an error. */
static enum err add_items(struct call *c, const struct dialect *defaults, const struct bloom_shape *shape, size_t first, bool several)
{
    size_t mark = reply_mark(c), header = 0, end;
    struct obj *o = NULL;
    enum err e = txn_write(c->txn, c->argv[1], OBJ_BLOOM, &o);
    bool has_effect = false;

    if (e == ERR_NOT_FOUND) {
        e = shape != NULL ? create(c, shape, &o) : reply_error(c, "ERR not found");
        has_effect = e == OK && filter_call_created(c, o, defaults);
    }
    for (size_t i = first; e == OK && i < c->argc; i++)
        e = bloom_warm(c->txn, o, c->argv[i]);
    TRY(e);
    several |= session_rebuilds(c->session); /* RedisBloom also replicates a BF.ADD that has found the filter full, so it must not fail */
    if (several)
        header = reply_defer(c);
    e = add_each(c, o, first, &end);
    if (e != OK && e != ERR_REPLIED)
        return reply_take_back(c, mark, e);
    if (several)
        reply_defer_array(c, header, end - first + (e != OK));
    if (end > first && (has_effect || (e != OK && txn_has_changes(c->txn)))) /* the log gets no command that fails */
        call_log_first_words(c, o, end);
    return several ? OK : e;
}

static enum err add_with_defaults(struct call *c, bool several)
{
    const struct dialect defaults = filter_call_defaults(c);
    const struct bloom_shape shape = shape_of(&defaults);

    return add_items(c, &defaults, &shape, 2, several);
}

static enum err add(struct call *c) /* BF.ADD key item */
{
    return add_with_defaults(c, false);
}

static enum err madd(struct call *c) /* BF.MADD key item [item ...] */
{
    return add_with_defaults(c, true);
}

static enum err insert_number(struct call *c, size_t option, struct bloom_shape *shape)
{
    bool is_error = filter_call_is_option(c, option, "ERROR", 2), is_capacity = filter_call_is_option(c, option, "CAPACITY", 1);
    int64_t n = -1;

    if (!is_error && !is_capacity && !filter_call_is_option(c, option, "EXPANSION", 1))
        return reply_error(c, "Unknown argument received");
    if (option + 1 == c->argc)
        return reply_arity(c);
    if (is_error) {
        if (!modules_parse_error_rate(c->argv[option + 1], &shape->error_rate))
            return reply_error(c, "Bad error rate");
    } else if (is_capacity) {
        if (!num_parse_i64(c->argv[option + 1], &n) || n < 1 || n > CAPACITY_MAX)
            return reply_error(c, "Bad capacity");
        shape->capacity = (uint64_t)n;
    } else {
        if (!num_parse_i64(c->argv[option + 1], &n) || n < 0 || n > EXPANSION_MAX)
            return reply_error(c, "Bad expansion");
        shape->expansion = (uint32_t)n;
    }
    return OK;
}

static enum err insert(struct call *c) /* BF.INSERT key [CAPACITY n] [ERROR rate] [EXPANSION n] [NOCREATE] [NONSCALING] ITEMS item ... */
{
    const struct dialect defaults = filter_call_defaults(c);
    struct bloom_shape shape = shape_of(&defaults);
    bool creates = true;
    size_t i = 2;

    for (; i < c->argc && !filter_call_is_option(c, i, "ITEMS", 1); i++) {
        if (filter_call_is_option(c, i, "NOCREATE", 3))
            creates = false;
        else if (filter_call_is_option(c, i, "NONSCALING", 1))
            shape.scales = false;
        else
            TRY(insert_number(c, i++, &shape));
    }
    shape.scales &= shape.expansion > 0;
    return i + 1 < c->argc ? add_items(c, &defaults, creates ? &shape : NULL, i + 1, true) : reply_arity(c);
}

/* ---- Reading ---- */

/* As in RedisBloom, a key of another type contains nothing. */
static enum err exists_each(struct call *c, bool several)
{
    size_t mark = reply_mark(c);
    struct obj *o = NULL;
    enum err e = txn_read(c->txn, c->argv[1], OBJ_BLOOM, &o);

    if (e != OK && e != ERR_NOT_FOUND && e != ERR_WRONG_TYPE)
        return e;
    if (several)
        (void)reply_array(c, c->argc - 2);
    for (size_t i = 2; i < c->argc; i++) {
        bool contains = false;

        if (o != NULL && (e = bloom_contains(c->txn, o, c->argv[i], &contains)) != OK)
            return reply_take_back(c, mark, e);
        (void)reply_bool(c, contains);
    }
    return OK;
}

static enum err exists(struct call *c) /* BF.EXISTS key item */
{
    return exists_each(c, false);
}

static enum err mexists(struct call *c) /* BF.MEXISTS key item [item ...] */
{
    return exists_each(c, true);
}

static enum err card(struct call *c) /* BF.CARD key */
{
    struct obj *o;
    enum err e = txn_read(c->txn, c->argv[1], OBJ_BLOOM, &o);

    return e == OK ? reply_int(c, (int64_t)bloom_head_of(filter_head(o)).items) : e == ERR_NOT_FOUND ? reply_int(c, 0) : e;
}

static enum err info(struct call *c) /* BF.INFO key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION] */
{
    enum { CAPACITY, SIZE, FILTERS, ITEMS, EXPANSION, FIELDS };
    static const char *const options[FIELDS] = {"capacity", "size", "filters", "items", "expansion"};
    static const char *const titles[FIELDS] = {"Capacity", "Size", "Number of filters", "Number of items inserted", "Expansion rate"};
    uint64_t values[FIELDS] = {0};
    size_t first = 0, count = c->argc == 2 ? FIELDS : 1;
    bool titled = c->argc == 2 || reply_protocol(c) == 3;
    struct bloom_head h;
    struct obj *o = NULL;

    if (c->argc > 3)
        return reply_arity(c);
    TRY(find(c, &o));
    while (c->argc == 3 && !slice_is(c->argv[2], options[first]))
        if (++first == FIELDS)
            return reply_error(c, "Invalid information value");
    h = bloom_head_of(filter_head(o));
    for (size_t layer = 0; layer < h.layers; layer++)
        values[CAPACITY] += bloom_layer_of(filter_head(o), layer).capacity;
    values[SIZE] = SIZE_BASE + (uint64_t)SIZE_PER_LAYER * h.layers + filter_bytes(o);
    values[FILTERS] = h.layers;
    values[ITEMS] = h.items;
    values[EXPANSION] = h.expansion;
    (void)(titled ? reply_map(c, count) : reply_array(c, count));
    for (size_t i = first; i < first + count; i++) {
        if (titled)
            (void)reply_status(c, titles[i]);
        (void)(i == EXPANSION && (h.options & BLOOM_NO_SCALING) != 0 ? reply_null(c) : reply_int(c, (int64_t)values[i]));
    }
    return OK;
}

static enum err debug(struct call *c) /* BF.DEBUG key */
{
    struct bloom_head h;
    struct obj *o = NULL;

    TRY(find(c, &o));
    h = bloom_head_of(filter_head(o));
    (void)reply_array(c, 1 + (size_t)h.layers);
    buf_append_format(c->scratch, "size:%" PRIu64, h.items);
    (void)reply_bulk(c, buf_slice(c->scratch));
    for (size_t layer = 0; layer < h.layers; layer++) {
        struct bloom_layer l = bloom_layer_of(filter_head(o), layer);

        buf_clear(c->scratch);
        buf_append_format(c->scratch, "bytes:%" PRIu64 " bits:%" PRIu64 " hashes:%u hashwidth:64 capacity:%" PRIu64 " size:%" PRIu64
                          " ratio:%g", l.bytes, l.bits, l.hashes, l.capacity, l.items, l.error_rate);
        (void)reply_bulk(c, buf_slice(c->scratch));
    }
    return OK;
}

static const struct command_binding rows[] = {
    {"bf.add", add, ACCESS_ANY},
    {"bf.card", card, ACCESS_FEW},
    {"bf.debug", debug, ACCESS_FEW},
    {"bf.exists", exists, ACCESS_FEW},
    {"bf.info", info, ACCESS_FEW},
    {"bf.insert", insert, ACCESS_ANY},
    {"bf.madd", madd, ACCESS_ANY},
    {"bf.mexists", mexists, ACCESS_FEW},
    {"bf.reserve", reserve, ACCESS_FEW},
};

const struct command_table cmd_bloom_table = COMMAND_TABLE(rows);
