/*
 * hyperloglog_sparse.c - one register of the sparse form is raised: its run is split, and equal neighbours are joined.
 */
#include "engine/type/string/hyperloglog_sparse.h"

#include "engine/type/string/hyperloglog.h"

enum { ZEROS_SHORT_MAX = 64, VALUES_MAX = 4, SPLIT_BYTES_MAX = 5, JOIN_RUNS = 5 };

static struct slice runs_of(const struct obj *o)
{
    return slice_of(obj_bytes(o) + HYPERLOGLOG_HEADER_BYTES, o->value_size - HYPERLOGLOG_HEADER_BYTES);
}

static uint8_t values_byte(unsigned value, unsigned registers)
{
    return (uint8_t)(0x80 | (value - 1) << 2 | (registers - 1));
}

/* Appends a run, none if it is empty; returns its bytes. */
static size_t run_write(uint8_t *to, unsigned value, unsigned registers)
{
    if (registers == 0)
        return 0;
    if (value > 0) {
        to[0] = values_byte(value, registers);
        return 1;
    }
    if (registers <= ZEROS_SHORT_MAX) {
        to[0] = (uint8_t)(registers - 1);
        return 1;
    }
    to[0] = (uint8_t)(0x40 | (registers - 1) >> 8);
    to[1] = (uint8_t)(registers - 1);
    return 2;
}

/* Finds the run that has the register; *place is then the run before it. */
static bool find(struct slice runs, unsigned index, struct hyperloglog_place *place, struct hyperloglog_place *found,
                 struct hyperloglog_run *run)
{
    struct hyperloglog_place at = *place, last = *place;

    while (at.at < runs.size) {
        if (!hyperloglog_run_read(runs, at.at, run))
            return false;
        if (index < at.first + run->registers) {
            *place = last;
            *found = at;
            return true;
        }
        last = at;
        at = (struct hyperloglog_place){.at = at.at + run->bytes, .before = at.at, .first = at.first + run->registers};
    }
    return false;
}

/* From a run on, as far as a change may have made equal ones neighbours. */
static void join(struct obj *o, size_t at)
{
    for (int i = 0; i < JOIN_RUNS; i++) {
        struct slice runs = runs_of(o);
        struct hyperloglog_run one, next;

        if (at >= runs.size || !hyperloglog_run_read(runs, at, &one))
            return;
        if (one.value > 0 && at + 1 < runs.size && hyperloglog_run_read(runs, at + 1, &next) && next.value == one.value &&
            one.registers + next.registers <= VALUES_MAX) {
            uint8_t both = values_byte(one.value, one.registers + next.registers);

            obj_value_splice(o, HYPERLOGLOG_HEADER_BYTES + at, 2, slice_of(&both, 1));
        } else {
            at += one.bytes;
        }
    }
}

enum hyperloglog_set hyperloglog_sparse_raise(struct obj *o, unsigned index, unsigned value, size_t bytes_max,
                                              struct hyperloglog_place *place)
{
    uint8_t split[SPLIT_BYTES_MAX];
    struct hyperloglog_place at;
    struct hyperloglog_run run;
    size_t size = 0;

    if (value > HYPERLOGLOG_SPARSE_VALUE_MAX)
        return HYPERLOGLOG_FULL;
    if (!find(runs_of(o), index, place, &at, &run))
        return HYPERLOGLOG_INVALID;
    if (run.value >= value)
        return HYPERLOGLOG_SAME;
    size += run_write(split, run.value, index - at.first);
    size += run_write(split + size, value, 1);
    size += run_write(split + size, run.value, at.first + run.registers - index - 1);
    if (size > run.bytes && o->value_size + size - run.bytes > bytes_max)
        return HYPERLOGLOG_FULL;
    obj_value_splice(o, HYPERLOGLOG_HEADER_BYTES + at.at, run.bytes, slice_of(split, size));
    join(o, at.before);
    if (place->at == at.at) /* which may have moved */
        *place = (struct hyperloglog_place){0};
    return HYPERLOGLOG_RAISED;
}
