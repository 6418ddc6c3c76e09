/*
 * cmd_hyperloglog.c - HyperLogLogs. PFADD and PFCOUNT log themselves, PFMERGE the value that came out.
 */
#include <math.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "engine/set/txn/bounds.h"
#include "engine/type/string/hyperloglog.h"
#include "engine/type/string/hyperloglog_sparse.h"
#include "engine/type/string/string.h"
#include "server/cmd/common/args.h"
#include "server/conf/config.h"
#include "server/node/node.h"
#include "server/run/command.h"
#include "server/run/session.h"

/* hll-sparse-max-bytes. The option's place is looked up once. */
static size_t sparse_max(const struct call *c)
{
    static atomic_size_t place = SIZE_MAX;
    size_t option = atomic_load_explicit(&place, memory_order_relaxed);

    if (node_config(c->node) == NULL)
        return 3000;
    if (option == SIZE_MAX) {
        option = option_find(SLICE_LITERAL("hll-sparse-max-bytes"));
        atomic_store_explicit(&place, option, memory_order_relaxed);
    }
    return (size_t)config_int_at(node_config(c->node), option);
}

/* What every source has; *dense: one of them is. */
static enum err merge(struct call *c, size_t first, uint8_t *registers, bool *dense)
{
    for (size_t i = first; i < c->argc; i++) {
        struct obj *o;
        enum err e;

        txn_release_loaded(c->txn);
        e = txn_read(c->txn, c->argv[i], OBJ_STRING, &o);
        if (e == ERR_NOT_FOUND)
            continue;
        TRY(e);
        TRY(hyperloglog_check(c->txn, o));
        TRY(hyperloglog_merge(o, registers));
        *dense |= hyperloglog_is_dense(o);
    }
    return OK;
}

static enum err find_or_make(struct call *c, struct obj **out, bool *created)
{
    enum { FIRST_BYTES = 32 }; /* the header and some registers: in one allocation with the key */
    enum err e = txn_write(c->txn, c->argv[1], OBJ_STRING, out);

    *created = e == ERR_NOT_FOUND;
    if (!*created)
        return e == OK ? hyperloglog_check(c->txn, *out) : e;
    *out = string_create(c->txn, c->argv[1], FIRST_BYTES);
    hyperloglog_make(*out);
    return OK;
}

static enum err pfadd(struct call *c) /* PFADD key [element ...] */
{
    bool created, changed = false;
    struct obj *o;

    TRY(find_or_make(c, &o, &created));
    TRY(hyperloglog_add(o, c->argv + 2, c->argc - 2, sparse_max(c), &changed));
    if (changed)
        txn_changed(c->txn, o);
    return reply_int(c, created || changed);
}

static enum err pfcount(struct call *c) /* PFCOUNT key [key ...] */
{
    uint8_t registers[HYPERLOGLOG_REGISTERS] = {0};
    bool cached, dense = false;
    uint64_t count;
    struct obj *o;
    enum err e;

    if (c->argc > 2) {
        TRY(merge(c, 1, registers, &dense));
        return reply_int(c, (int64_t)hyperloglog_estimate(registers));
    }
    e = txn_read(c->txn, c->argv[1], OBJ_STRING, &o);
    if (e == ERR_NOT_FOUND)
        return reply_int(c, 0);
    TRY(e);
    TRY(hyperloglog_check(c->txn, o));
    TRY(hyperloglog_count(o, &count, &cached));
    /* It is kept in the value, which is a change; on a replica only the master's stream makes those. */
    if (!cached && (c->session->is_primary || !node_is_replica(c->node))) {
        hyperloglog_cache(o, count);
        txn_changed(c->txn, o);
    }
    return reply_int(c, (int64_t)count);
}

static enum err pfmerge(struct call *c) /* PFMERGE destkey [sourcekey ...] */
{
    uint8_t registers[HYPERLOGLOG_REGISTERS] = {0};
    bool created, dense = false;
    struct obj *o;

    TRY(merge(c, 1, registers, &dense));
    TRY(find_or_make(c, &o, &created));
    if (dense)
        TRY(hyperloglog_make_dense(o));
    TRY(hyperloglog_raise(o, registers, sparse_max(c)));
    txn_changed(c->txn, o);
    TXN_EFFECT(c->txn, o, SLICE_LITERAL("SET"), c->argv[1], obj_value(o), SLICE_LITERAL("KEEPTTL"));
    return reply_ok(c);
}

/* ---- For tests ---- */

static enum err debug_registers(struct call *c, struct obj *o)
{
    uint8_t registers[HYPERLOGLOG_REGISTERS] = {0};

    TRY(hyperloglog_merge(o, registers));
    if (!hyperloglog_is_dense(o)) { /* as in Redis */
        TRY(hyperloglog_make_dense(o));
        txn_changed(c->txn, o);
    }
    (void)reply_array(c, HYPERLOGLOG_REGISTERS);
    for (size_t i = 0; i < HYPERLOGLOG_REGISTERS; i++)
        (void)reply_int(c, registers[i]);
    return OK;
}

static enum err debug_decode(struct call *c, const struct obj *o)
{
    struct slice runs = slice_of(obj_bytes(o) + HYPERLOGLOG_HEADER_BYTES, o->value_size - HYPERLOGLOG_HEADER_BYTES);
    struct hyperloglog_run run;

    if (hyperloglog_is_dense(o))
        return reply_error(c, "ERR HLL encoding is not sparse");
    for (size_t at = 0; at < runs.size && hyperloglog_run_read(runs, at, &run); at += run.bytes) {
        const char *space = at > 0 ? " " : "";

        if (run.value > 0)
            buf_append_format(c->scratch, "%sv:%u,%u", space, run.value, run.registers);
        else
            buf_append_format(c->scratch, "%s%c:%u", space, run.bytes == 2 ? 'Z' : 'z', run.registers);
    }
    return reply_bulk(c, buf_slice(c->scratch));
}

static enum err pfdebug(struct call *c) /* PFDEBUG GETREG|DECODE|ENCODING|TODENSE key */
{
    struct slice what = c->argv[1];
    struct obj *o;
    enum err e = txn_write(c->txn, c->argv[2], OBJ_STRING, &o);

    if (e == ERR_NOT_FOUND)
        return reply_error(c, "ERR The specified key does not exist");
    TRY(e);
    TRY(hyperloglog_check(c->txn, o));
    if (keyword_is(what, "GETREG"))
        return debug_registers(c, o);
    if (keyword_is(what, "DECODE"))
        return debug_decode(c, o);
    if (keyword_is(what, "ENCODING"))
        return reply_status(c, hyperloglog_is_dense(o) ? "dense" : "sparse");
    if (!keyword_is(what, "TODENSE"))
        return reply_error(c, "ERR Unknown PFDEBUG subcommand '%.*s'", (int)(what.size < 128 ? what.size : 128), (const char *)what.data);
    if (hyperloglog_is_dense(o))
        return reply_int(c, 0);
    TRY(hyperloglog_make_dense(o));
    txn_changed(c->txn, o);
    return reply_int(c, 1);
}

enum { SELFTEST_ELEMENTS = 1000000 };

/* The same elements to a dense and to a sparse one: they agree, and are right as far as they can be. */
static enum err selftest(struct call *c, struct obj *dense, struct obj *sparse)
{
    const double error = 1.04 / sqrt(HYPERLOGLOG_REGISTERS);
    uint64_t seed = (uint64_t)random() << 32 | (uint64_t)random(), checkpoint = 1, one, two;
    bool changed, cached;

    hyperloglog_make(dense);
    hyperloglog_make(sparse);
    TRY(hyperloglog_make_dense(dense));
    for (uint64_t i = 1; i <= SELFTEST_ELEMENTS; i++) {
        uint64_t element = i ^ seed;
        struct slice word = slice_of(&element, sizeof element);
        double most = i == 10 ? 1 : ceil(error * 6 * (double)i);

        TRY(hyperloglog_add(dense, &word, 1, 0, &changed));
        TRY(hyperloglog_add(sparse, &word, 1, sparse_max(c), &changed));
        if (i != checkpoint)
            continue;
        TRY(hyperloglog_count(dense, &one, &cached));
        TRY(hyperloglog_count(sparse, &two, &cached));
        if (one != two)
            return reply_error(c, "TESTFAILED dense/sparse disagree");
        if (fabs((double)one - (double)i) > most)
            return reply_error(c, "TESTFAILED Too big error. card:%llu estimate:%llu", (unsigned long long)i, (unsigned long long)one);
        checkpoint *= 10;
    }
    return reply_ok(c);
}

static enum err pfselftest(struct call *c) /* PFSELFTEST */
{
    struct obj *dense = obj_new(0, SLICE_LITERAL("dense"), 0), *sparse = obj_new(0, SLICE_LITERAL("sparse"), 0);
    enum err e = selftest(c, dense, sparse);

    obj_free(dense);
    obj_free(sparse);
    return e;
}

static const struct command_binding rows[] = {
    {"pfadd", pfadd, ACCESS_FEW},
    {"pfcount", pfcount, ACCESS_ANY},
    {"pfmerge", pfmerge, ACCESS_ANY},
    {"pfdebug", pfdebug, ACCESS_ANY},
    {"pfselftest", pfselftest, COMMAND_NO_TXN | COMMAND_SLOW | COMMAND_ALONE},
};
const struct command_table cmd_hyperloglog_table = COMMAND_TABLE(rows);
