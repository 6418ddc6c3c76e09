/*
 * hyperloglog.c - the whole value, its dense form, and the estimate.
 *
 * An element's hash (MurmurHash64A, as Redis has it) names a register by its low 14 bits; the register keeps the longest
 * run of zeros, plus one, that the other 50 have begun with. The estimate is Otmar Ertl's (arXiv:1702.01284).
 */
#include "engine/type/string/hyperloglog.h"

#include <math.h>

#include "base/buf.h"
#include "base/murmur.h"
#include "engine/type/string/hyperloglog_sparse.h"
#include "engine/type/string/string.h"

enum {
    INDEX_BITS = 14,
    ZEROS_MAX = 64 - INDEX_BITS,
    VALUES = 64, /* of a register */
    FORM_AT = 4,
    COUNT_AT = 8,
    COUNT_OLD_AT = 15, /* its highest bit: not valid */
    FORM_DENSE = 0,
    FORM_SPARSE = 1,
    /* Every run has a register or more, so longer ones hold more than there are. */
    SPARSE_BYTES_MAX = HYPERLOGLOG_HEADER_BYTES + 2 * HYPERLOGLOG_REGISTERS,
};

static const uint8_t magic[4] = {'H', 'Y', 'L', 'L'};

static enum err invalid(void)
{
    return err_set(ERR_INVALID, "INVALIDOBJ Corrupted HLL object detected");
}

/* ---- The value ---- */

enum err hyperloglog_check(struct txn *t, struct obj *o)
{
    uint64_t length = string_length(o);
    uint8_t header[HYPERLOGLOG_HEADER_BYTES];

    if (length >= sizeof header) {
        TRY(string_read(t, o, 0, header, sizeof header));
        if (memcmp(header, magic, sizeof magic) == 0) {
            if (header[FORM_AT] == FORM_DENSE && length == HYPERLOGLOG_DENSE_BYTES)
                return OK;
            if (header[FORM_AT] == FORM_SPARSE)
                return o->form == OBJ_PLAIN && length <= SPARSE_BYTES_MAX ? OK : invalid();
        }
    }
    return err_set(ERR_INVALID, "WRONGTYPE Key is not a valid HyperLogLog string value.");
}

void hyperloglog_make(struct obj *o)
{
    static const uint8_t empty[] = {'H', 'Y', 'L', 'L', FORM_SPARSE, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x80, 0x7f, 0xff};

    obj_value_set(o, slice_of(empty, sizeof empty));
    o->marks |= OBJ_MARK_RAW;
}

bool hyperloglog_is_dense(const struct obj *o)
{
    return obj_bytes(o)[FORM_AT] == FORM_DENSE;
}

static struct slice registers_of(const struct obj *o)
{
    return slice_of(obj_bytes(o) + HYPERLOGLOG_HEADER_BYTES, o->value_size - HYPERLOGLOG_HEADER_BYTES);
}

void hyperloglog_cache(struct obj *o, uint64_t count)
{
    for (int i = 0; i < 8; i++)
        obj_bytes(o)[COUNT_AT + i] = (uint8_t)(count >> 8 * i);
}

static void forget_count(struct obj *o)
{
    obj_bytes(o)[COUNT_OLD_AT] |= 0x80;
}

/* ---- Elements ---- */

static unsigned element_register(struct slice element, unsigned *index)
{
    uint64_t hash = murmur64(element, 0xadc83b19);

    *index = (unsigned)(hash % HYPERLOGLOG_REGISTERS);
    return (unsigned)__builtin_ctzll(hash >> INDEX_BITS | (uint64_t)1 << ZEROS_MAX) + 1;
}

/* ---- Dense: register i at bit 6 * i, from the lowest bit of a byte on ---- */

static bool dense_raise(uint8_t *registers, unsigned index, unsigned value)
{
    unsigned at = index * 6 / 8, shift = index * 6 % 8, two = registers[at];

    if (shift > 2) /* it ends in the next byte */
        two |= (unsigned)registers[at + 1] << 8;
    if ((two >> shift & 63) >= value)
        return false;
    two = (two & ~(63u << shift)) | value << shift;
    registers[at] = (uint8_t)two;
    if (shift > 2)
        registers[at + 1] = (uint8_t)(two >> 8);
    return true;
}

/* Four registers are three bytes. */
static inline void dense_four(const uint8_t *p, uint8_t out[4])
{
    unsigned bits = p[0] | (unsigned)p[1] << 8 | (unsigned)p[2] << 16;

    out[0] = bits & 63;
    out[1] = bits >> 6 & 63;
    out[2] = bits >> 12 & 63;
    out[3] = bits >> 18 & 63;
}

enum err hyperloglog_make_dense(struct obj *o)
{
    uint8_t dense[HYPERLOGLOG_DENSE_BYTES] = {0};
    struct slice runs = registers_of(o);
    struct hyperloglog_run run;
    unsigned index = 0;

    if (hyperloglog_is_dense(o))
        return OK;
    memcpy(dense, obj_bytes(o), HYPERLOGLOG_HEADER_BYTES);
    dense[FORM_AT] = FORM_DENSE;
    for (size_t at = 0; at < runs.size; at += run.bytes, index += run.registers) {
        if (!hyperloglog_run_read(runs, at, &run) || index + run.registers > HYPERLOGLOG_REGISTERS)
            return invalid();
        for (unsigned i = 0; run.value > 0 && i < run.registers; i++)
            (void)dense_raise(dense + HYPERLOGLOG_HEADER_BYTES, index + i, run.value);
    }
    if (index != HYPERLOGLOG_REGISTERS)
        return invalid();
    obj_value_set(o, slice_of(dense, sizeof dense));
    return OK;
}

/* ---- Changes ---- */

static enum err raise(struct obj *o, unsigned index, unsigned value, size_t sparse_max, struct hyperloglog_place *place, bool *changed)
{
    if (!hyperloglog_is_dense(o)) {
        switch (hyperloglog_sparse_raise(o, index, value, sparse_max, place)) {
        case HYPERLOGLOG_SAME: return OK;
        case HYPERLOGLOG_RAISED: *changed = true; return OK;
        case HYPERLOGLOG_INVALID: return invalid();
        case HYPERLOGLOG_FULL: TRY(hyperloglog_make_dense(o)); break;
        }
    }
    if (dense_raise(obj_bytes(o) + HYPERLOGLOG_HEADER_BYTES, index, value))
        *changed = true;
    return OK;
}

static enum err add_each(struct obj *o, const struct slice *elements, size_t count, size_t sparse_max, bool *changed)
{
    for (size_t i = 0; i < count; i++) {
        struct hyperloglog_place start = {0};
        unsigned index, value = element_register(elements[i], &index);

        TRY(raise(o, index, value, sparse_max, &start, changed));
    }
    return OK;
}

enum err hyperloglog_add(struct obj *o, const struct slice *elements, size_t count, size_t sparse_max, bool *changed)
{
    struct buf before = {0};
    bool any = false;
    enum err e;

    if (count > 1 && !hyperloglog_is_dense(o)) /* a later element may find it corrupt */
        buf_append_slice(&before, obj_value(o));
    e = add_each(o, elements, count, sparse_max, &any);
    if (e != OK && any)
        obj_value_set(o, buf_slice(&before));
    buf_free(&before);
    TRY(e);
    if (any)
        forget_count(o);
    *changed = any;
    return OK;
}

enum err hyperloglog_raise(struct obj *o, const uint8_t *registers, size_t sparse_max)
{
    struct hyperloglog_place place = {0};
    bool changed;

    for (unsigned i = 0; i < HYPERLOGLOG_REGISTERS; i++)
        if (registers[i] > 0)
            TRY(raise(o, i, registers[i], sparse_max, &place, &changed));
    forget_count(o);
    return OK;
}

/* ---- The estimate ---- */

static double sigma(double x)
{
    double y = 1, z = x, before;

    if (x == 1)
        return INFINITY;
    do {
        x *= x;
        before = z;
        z += x * y;
        y += y;
    } while (z != before);
    return z;
}

static double tau(double x)
{
    double y = 1, z = 1 - x, before;

    if (x == 0 || x == 1)
        return 0;
    do {
        x = sqrt(x);
        before = z;
        y *= 0.5;
        z -= (1 - x) * (1 - x) * y;
    } while (z != before);
    return z / 3;
}

/* From how many registers have each value. */
static uint64_t estimate(const unsigned *with)
{
    const double m = HYPERLOGLOG_REGISTERS, half_by_ln2 = 0.721347520444481703680;
    double z = m * tau((m - with[ZEROS_MAX + 1]) / m);

    for (int i = ZEROS_MAX; i >= 1; i--)
        z = (z + with[i]) * 0.5;
    z += m * sigma(with[0] / m);
    return (uint64_t)llroundl(half_by_ln2 * m * m / z);
}

uint64_t hyperloglog_estimate(const uint8_t *registers)
{
    unsigned with[VALUES] = {0};

    for (size_t i = 0; i < HYPERLOGLOG_REGISTERS; i++)
        with[registers[i] % VALUES]++;
    return estimate(with);
}

static uint64_t dense_estimate(struct slice registers)
{
    unsigned with[4][VALUES] = {{0}}; /* apart, because neighbours are often equal */
    uint8_t four[4];

    for (size_t i = 0; i < registers.size; i += 3) {
        dense_four(registers.data + i, four);
        for (int j = 0; j < 4; j++)
            with[j][four[j]]++;
    }
    for (int i = 0; i < VALUES; i++)
        with[0][i] += with[1][i] + with[2][i] + with[3][i];
    return estimate(with[0]);
}

enum err hyperloglog_count(const struct obj *o, uint64_t *count, bool *cached)
{
    struct slice runs = registers_of(o);
    unsigned with[VALUES] = {0}, registers = 0;
    struct hyperloglog_run run;

    *cached = (obj_bytes(o)[COUNT_OLD_AT] & 0x80) == 0;
    if (*cached) {
        *count = 0;
        for (int i = 8; i-- > 0;)
            *count = *count << 8 | obj_bytes(o)[COUNT_AT + i];
        return OK;
    }
    if (hyperloglog_is_dense(o)) {
        *count = dense_estimate(runs);
        return OK;
    }
    for (size_t at = 0; at < runs.size; at += run.bytes) {
        if (!hyperloglog_run_read(runs, at, &run))
            return invalid();
        with[run.value] += run.registers;
        registers += run.registers;
    }
    if (registers != HYPERLOGLOG_REGISTERS)
        return invalid();
    *count = estimate(with);
    return OK;
}

static void raise_to(uint8_t *to, uint8_t value)
{
    if (value > *to)
        *to = value;
}

enum err hyperloglog_merge(const struct obj *o, uint8_t *registers)
{
    struct slice runs = registers_of(o);
    struct hyperloglog_run run;
    unsigned index = 0;
    uint8_t four[4];

    if (hyperloglog_is_dense(o)) {
        for (size_t i = 0; i < runs.size; i += 3, registers += 4) {
            dense_four(runs.data + i, four);
            for (int j = 0; j < 4; j++)
                raise_to(registers + j, four[j]);
        }
        return OK;
    }
    for (size_t at = 0; at < runs.size; at += run.bytes, index += run.registers) {
        if (!hyperloglog_run_read(runs, at, &run) || index + run.registers > HYPERLOGLOG_REGISTERS)
            return invalid();
        for (unsigned i = 0; run.value > 0 && i < run.registers; i++)
            raise_to(registers + index + i, (uint8_t)run.value);
    }
    return index == HYPERLOGLOG_REGISTERS ? OK : invalid();
}
