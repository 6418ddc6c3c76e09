/*
 * cmd_cuckoo.c - cuckoo filters (docs/filters.md). Options, replies and errors are those of RedisBloom.
 */
#include "engine/type/filter/cuckoo.h"
#include "server/cmd/common/args.h"
#include "server/cmd/module/filter_call.h"
#include "server/conf/config.h"
#include "server/node/node.h"
#include "server/run/command.h"
#include "server/run/session.h"

#include <inttypes.h>

enum {
    CAPACITY_MAX = 1 << 30,
    SIZE_BASE = 40, /* the size in CF.INFO counts these beside the buckets, as RedisBloom does */
    SIZE_PER_LAYER = 16,
};

static struct cuckoo_shape shape_of(const struct dialect *defaults)
{
    const double *d = defaults->filters;

    return (struct cuckoo_shape){.capacity = (uint64_t)d[CF_INITIAL_SIZE], .bucket_size = (uint16_t)d[CF_BUCKET_SIZE],
                                 .iterations = (uint16_t)d[CF_MAX_ITERATIONS], .expansion = (uint16_t)d[CF_EXPANSION_FACTOR]};
}

/* A command from a master or from a log has passed the limit that applied to it then. */
static enum err check_expansions(struct call *c, uint64_t layers)
{
    static thread_local size_t option = SIZE_MAX;

    if (option == SIZE_MAX)
        option = option_find(SLICE_LITERAL("cf-max-expansions"));
    if (session_rebuilds(c->session) || layers < (uint64_t)config_int_at(node_config(c->node), option))
        return OK;
    return reply_error(c, "Maximum expansions reached");
}

static enum err create(struct call *c, const struct cuckoo_shape *shape, struct obj **out)
{
    enum err e = shape->capacity / 2 < shape->bucket_size ? ERR_TOO_BIG : cuckoo_create(c->txn, c->argv[1], shape, out);

    return e == ERR_TOO_BIG ? reply_error(c, "ERR Could not create filter") : e;
}

/* ---- Creating and adding ---- */

static enum err reserve_option(struct call *c, size_t option, struct cuckoo_shape *shape)
{
    const struct {
        const char *name;
        int least, most;
        uint16_t *field;
    } options[] = {{"MAXITERATIONS", 1, UINT16_MAX, &shape->iterations},
                   {"BUCKETSIZE", 1, CUCKOO_BUCKET_MAX, &shape->bucket_size},
                   {"EXPANSION", 0, CUCKOO_EXPANSION_MAX, &shape->expansion}};
    int64_t n;

    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        if (!slice_is(c->argv[option], options[i].name))
            continue;
        if (!num_parse_i64(c->argv[option + 1], &n))
            return reply_error(c, "Couldn't parse %s", options[i].name);
        if (n < options[i].least || n > options[i].most)
            return reply_error(c, "%s: value must be in the range [%d, %d]", options[i].name, options[i].least, options[i].most);
        *options[i].field = (uint16_t)n;
        return OK;
    }
    return session_rebuilds(c->session) ? OK : reply_syntax(c); /* RedisBloom ignores unknown words, and replicates them */
}

static enum err reserve(struct call *c) /* CF.RESERVE key capacity [BUCKETSIZE n] [MAXITERATIONS n] [EXPANSION n] */
{
    const struct dialect defaults = filter_call_defaults(c);
    struct cuckoo_shape shape = shape_of(&defaults);
    int64_t capacity;
    struct obj *o;
    enum err e;

    if (c->argc % 2 == 0)
        return reply_arity(c);
    if (!num_parse_i64(c->argv[2], &capacity))
        return reply_error(c, "Bad capacity");
    for (size_t i = 3; i < c->argc; i += 2)
        TRY(reserve_option(c, i, &shape));
    if (capacity / 2 < shape.bucket_size || capacity > CAPACITY_MAX)
        return reply_error(c, "Capacity must be in the range [2 * BUCKETSIZE, %d]", CAPACITY_MAX);
    shape.capacity = (uint64_t)capacity;
    e = txn_write(c->txn, c->argv[1], OBJ_CUCKOO, &o);
    if (e != ERR_NOT_FOUND)
        return e == OK ? reply_error(c, "ERR item exists") : e;
    TRY(create(c, &shape, &o));
    (void)filter_call_created(c, o, &defaults);
    return reply_ok(c);
}

struct adding {
    uint64_t capacity; /* of the filter that is made if there is none; 0: the default */
    size_t first;      /* the word of the first item */
    bool several, only_new, must_exist;
};

/* added: as for cuckoo_add. */
static enum err add_one(struct call *c, struct obj *o, const struct adding *a, struct slice item, bool *added)
{
    uint64_t count = 0;

    *added = false;
    if (a->only_new)
        TRY(cuckoo_count(c->txn, o, item, &count));
    if (count == 0)
        TRY(cuckoo_add(c->txn, o, item, added));
    if (!a->several)
        return *added || count > 0 ? reply_bool(c, *added) : reply_error(c, "Filter is full");
    if (!a->only_new && reply_protocol(c) == 3)
        return reply_bool(c, *added);
    return reply_int(c, *added ? 1 : count > 0 ? 0 : -1);
}

static enum err add_each(struct call *c, struct obj *o, const struct adding *a)
{
    size_t mark = reply_mark(c);
    uint64_t count;
    bool added;
    enum err e;

    if (!a->several)
        return add_one(c, o, a, c->argv[a->first], &added);
    for (size_t i = a->first; i < c->argc && !txn_in_memory(o) && !txn_may_wait(c->txn); i++)
        TRY(cuckoo_count(c->txn, o, c->argv[i], &count));
    (void)reply_array(c, c->argc - a->first);
    for (size_t i = a->first; i < c->argc; i++) {
        if ((e = add_one(c, o, a, c->argv[i], &added)) == OK)
            continue;
        /* The items before a read error stay added. Half an item must not count as logged: see server/run/interrupted.h. */
        if (i > a->first && txn_has_changes(c->txn) && !added)
            call_log_first_words(c, o, i);
        return reply_take_back(c, mark, e);
    }
    return OK;
}

static enum err create_and_add(struct call *c, const struct adding *a)
{
    const struct dialect defaults = filter_call_defaults(c);
    struct cuckoo_shape shape = shape_of(&defaults);
    struct obj *o = NULL;
    bool has_effect;

    if (a->capacity != 0)
        shape.capacity = a->capacity;
    TRY(check_expansions(c, 1));
    TRY(create(c, &shape, &o));
    has_effect = filter_call_created(c, o, &defaults);
    TRY(add_each(c, o, a));
    if (has_effect)
        call_log_first_words(c, o, c->argc);
    return OK;
}

static enum err add_items(struct call *c, const struct adding *a)
{
    struct obj *o = NULL;
    enum err e = txn_write(c->txn, c->argv[1], OBJ_CUCKOO, &o);

    if (e == ERR_NOT_FOUND)
        return a->must_exist ? reply_error(c, "ERR not found") : create_and_add(c, a);
    TRY(e);
    TRY(check_expansions(c, cuckoo_head_of(filter_head(o)).layers));
    return add_each(c, o, a);
}

static enum err add(struct call *c) /* CF.ADD key item */
{
    return add_items(c, &(struct adding){.first = 2});
}

static enum err addnx(struct call *c) /* CF.ADDNX key item */
{
    return add_items(c, &(struct adding){.first = 2, .only_new = true});
}

static enum err insert_items(struct call *c, bool only_new)
{
    int64_t bucket_size = session_rebuilds(c->session) ? 1 : (int64_t)filter_call_defaults(c).filters[CF_BUCKET_SIZE];
    struct adding a = {.several = true, .only_new = only_new};
    int64_t capacity;
    size_t i = 2;

    for (; i < c->argc && !filter_call_is_option(c, i, "ITEMS", 1); i++) {
        if (filter_call_is_option(c, i, "NOCREATE", 1)) {
            a.must_exist = true;
            continue;
        }
        if (!filter_call_is_option(c, i, "CAPACITY", 1))
            return reply_error(c, "Unknown argument received");
        if (++i == c->argc)
            return reply_arity(c);
        if (!num_parse_i64(c->argv[i], &capacity))
            return reply_error(c, "Bad capacity");
        if (capacity / 2 < bucket_size || capacity > CAPACITY_MAX)
            return reply_error(c, "Capacity must be in the range [cf-bucket-size * 2, %d]", CAPACITY_MAX);
        a.capacity = (uint64_t)capacity;
    }
    a.first = i + 1;
    return a.first < c->argc ? add_items(c, &a) : reply_arity(c);
}

static enum err insert(struct call *c) /* CF.INSERT key [CAPACITY capacity] [NOCREATE] ITEMS item [item ...] */
{
    return insert_items(c, false);
}

static enum err insertnx(struct call *c) /* CF.INSERTNX key [CAPACITY capacity] [NOCREATE] ITEMS item [item ...] */
{
    return insert_items(c, true);
}

/* ---- Deleting ---- */

static enum err find_to_change(struct call *c, const char *complaint, struct obj **out)
{
    enum err e = txn_write(c->txn, c->argv[1], OBJ_CUCKOO, out);

    return e == ERR_NOT_FOUND || e == ERR_WRONG_TYPE ? reply_error(c, "%s", complaint) : e;
}

static enum err del(struct call *c) /* CF.DEL key item */
{
    struct obj *o = NULL;
    bool deleted;

    TRY(find_to_change(c, "Not found", &o));
    TRY(cuckoo_delete(c->txn, o, c->argv[2], &deleted));
    return reply_bool(c, deleted);
}

static enum err compact(struct call *c) /* CF.COMPACT key */
{
    struct obj *o = NULL;

    TRY(find_to_change(c, "Cuckoo filter was not found", &o));
    TRY(cuckoo_compact(c->txn, o));
    return reply_ok(c);
}

/* ---- Reading ---- */

/* As in RedisBloom, a key of another type contains nothing. */
static enum err count_each(struct call *c, bool several, bool as_number)
{
    size_t mark = reply_mark(c);
    struct obj *o = NULL;
    enum err e = txn_read(c->txn, c->argv[1], OBJ_CUCKOO, &o);

    if (e != OK && e != ERR_NOT_FOUND && e != ERR_WRONG_TYPE)
        return e;
    if (several)
        (void)reply_array(c, c->argc - 2);
    for (size_t i = 2; i < c->argc; i++) {
        uint64_t count = 0;

        if (o != NULL && (e = cuckoo_count(c->txn, o, c->argv[i], &count)) != OK)
            return reply_take_back(c, mark, e);
        (void)(as_number ? reply_int(c, (int64_t)count) : reply_bool(c, count > 0));
    }
    return OK;
}

static enum err exists(struct call *c) /* CF.EXISTS key item */
{
    return count_each(c, false, false);
}

static enum err mexists(struct call *c) /* CF.MEXISTS key item [item ...] */
{
    return count_each(c, true, false);
}

static enum err count(struct call *c) /* CF.COUNT key item */
{
    return count_each(c, false, true);
}

static enum err find(struct call *c, struct obj **out)
{
    enum err e = txn_read(c->txn, c->argv[1], OBJ_CUCKOO, out);

    return e == ERR_NOT_FOUND ? reply_error(c, "ERR not found") : e;
}

static void put_field(struct call *c, const char *title, uint64_t value)
{
    (void)reply_status(c, title);
    (void)reply_int(c, (int64_t)value);
}

static enum err info(struct call *c) /* CF.INFO key */
{
    struct cuckoo_head h;
    struct obj *o = NULL;

    TRY(find(c, &o));
    h = cuckoo_head_of(filter_head(o));
    (void)reply_map(c, 8);
    put_field(c, "Size", SIZE_BASE + SIZE_PER_LAYER * h.layers + filter_bytes(o));
    put_field(c, "Number of buckets", h.buckets);
    put_field(c, "Number of filters", h.layers);
    put_field(c, "Number of items inserted", h.items);
    put_field(c, "Number of items deleted", h.deletes);
    put_field(c, "Bucket size", h.bucket_size);
    put_field(c, "Expansion rate", h.expansion);
    put_field(c, "Max iterations", h.iterations);
    return OK;
}

static enum err debug(struct call *c) /* CF.DEBUG key */
{
    struct cuckoo_head h;
    struct obj *o = NULL;

    TRY(find(c, &o));
    h = cuckoo_head_of(filter_head(o));
    buf_append_format(c->scratch, "bktsize:%u buckets:%" PRIu64 " items:%" PRIu64 " deletes:%" PRIu64 " filters:%" PRIu64
                      " max_iterations:%u expansion:%u", h.bucket_size, h.buckets, h.items, h.deletes, h.layers, h.iterations, h.expansion);
    return reply_bulk(c, buf_slice(c->scratch));
}

static const struct command_binding rows[] = {
    {"cf.add", add, ACCESS_ANY},
    {"cf.addnx", addnx, ACCESS_ANY},
    {"cf.compact", compact, ACCESS_ANY},
    {"cf.count", count, ACCESS_FEW},
    {"cf.debug", debug, ACCESS_FEW},
    {"cf.del", del, ACCESS_FEW},
    {"cf.exists", exists, ACCESS_FEW},
    {"cf.info", info, ACCESS_FEW},
    {"cf.insert", insert, ACCESS_ANY | COMMAND_STEPWISE},
    {"cf.insertnx", insertnx, ACCESS_ANY | COMMAND_STEPWISE},
    {"cf.mexists", mexists, ACCESS_FEW},
    {"cf.reserve", reserve, ACCESS_FEW},
};

const struct command_table cmd_cuckoo_table = COMMAND_TABLE(rows);
