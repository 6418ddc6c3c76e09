/*
 * fuzz_hyperloglog.c - any string that begins like a HyperLogLog: counted, merged, added to, made dense.
 *
 * What is accepted is whole: its sparse and dense forms give the same count, and stay acceptable under changes. After a refusal the
 * value is as it was.
 */
#include "base/buf.h"
#include "base/check.h"
#include "engine/type/string/hyperloglog.h"
#include "engine/type/string/hyperloglog_sparse.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The value in memory of exactly its size, so that a read past its end is seen. */
static void fill(struct obj *o, struct slice value)
{
    free(o->body);
    *o = (struct obj){.type = OBJ_STRING, .form = OBJ_PLAIN, .has_body = true, .body = calloc(1, sizeof *o->body + value.size)};
    check(o->body != NULL);
    memcpy(o->body->value, value.data, value.size);
    o->value_size = o->body->capacity = (uint32_t)value.size;
}

/* The estimate of its registers; false: it is corrupt. */
static bool estimate(const struct obj *o, uint64_t *out)
{
    uint8_t registers[HYPERLOGLOG_REGISTERS] = {0};

    if (hyperloglog_merge(o, registers) != OK)
        return false;
    *out = hyperloglog_estimate(registers);
    return true;
}

static void change(struct obj *o, struct slice value, struct slice words)
{
    uint64_t before, after, count;
    bool sound = estimate(o, &before), changed, cached;
    struct slice elements[8];
    size_t max = 16 + words.size * 5, i = 0;

    for (; i < 8 && words.size > 0; i++) {
        size_t length = words.data[0] % words.size;

        elements[i] = slice_of(words.data + 1, length);
        words = slice_of(words.data + 1 + length, words.size - 1 - length);
    }
    if (hyperloglog_add(o, elements, i, max, &changed) != OK) {
        check(!sound && slice_equal(obj_value(o), value));
        return;
    }
    check(changed || slice_equal(obj_value(o), value));
    if (!sound)
        return;
    check(estimate(o, &after) && (changed || after == before));
    if (changed)
        check(hyperloglog_count(o, &count, &cached) == OK && !cached && count == after);
    check(hyperloglog_make_dense(o) == OK && o->value_size == HYPERLOGLOG_DENSE_BYTES);
    check(estimate(o, &count) && count == after);
}

/* Zeros for the registers that the runs leave out: by chance they hardly ever have all. */
static void complete(struct buf *value)
{
    struct slice runs = slice_of(value->data + HYPERLOGLOG_HEADER_BYTES, value->size - HYPERLOGLOG_HEADER_BYTES);
    struct hyperloglog_run run;
    unsigned registers = 0;

    for (size_t at = 0; at < runs.size && hyperloglog_run_read(runs, at, &run); at += run.bytes)
        registers += run.registers;
    if (registers < HYPERLOGLOG_REGISTERS) {
        unsigned more = HYPERLOGLOG_REGISTERS - registers - 1;

        buf_append_byte(value, (uint8_t)(0x40 | more >> 8));
        buf_append_byte(value, (uint8_t)more);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    size_t words = size > 0 ? data[0] % size : 0;
    uint8_t registers[HYPERLOGLOG_REGISTERS] = {0};
    struct buf value = {0};
    struct obj o = {0};
    uint64_t count;
    bool cached;

    if (size == 0)
        return 0;
    buf_append(&value, "HYLL\1\0\0\0\0\0\0\0\0\0\0\x80", 16);
    buf_append(&value, data + 1 + words, size - 1 - words);
    if (size % 7 == 0) /* dense */
        value.data[4] = 0;
    else if (size % 2 == 0)
        complete(&value);
    fill(&o, buf_slice(&value));
    if (hyperloglog_check(NULL, &o) == OK) {
        check((hyperloglog_count(&o, &count, &cached) == OK) == (hyperloglog_merge(&o, registers) == OK));
        change(&o, buf_slice(&value), slice_of(data + 1, words));
        fill(&o, buf_slice(&value));
        if (hyperloglog_make_dense(&o) != OK)
            check(slice_equal(obj_value(&o), buf_slice(&value)));
        else
            check(hyperloglog_raise(&o, registers, 0) == OK);
    }
    free(o.body);
    buf_free(&value);
    return 0;
}
