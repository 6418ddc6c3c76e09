/*
 * fuzz_json.c - any bytes as JSON text and as CBOR. What is accepted prints as text that gives the same value again.
 */
#include "base/check.h"
#include "engine/json/edit.h"
#include "engine/json/parse.h"
#include "engine/json/print.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void round_trip(const struct buf *value)
{
    struct buf text = {0}, again = {0};

    check(json_size(value->data) == value->size && json_depth(value->data) <= JSON_DEPTH_MAX);
    json_print(&(struct json_printer){.out = &text}, value->data);
    check(json_parse(buf_slice(&text), &again) == OK && slice_equal(buf_slice(&again), buf_slice(value)));
    check(json_is_same(value->data, again.data));
    buf_clear(&again);
    json_merge(value->data, value->data, &again);
    check(json_size(again.data) == again.size && again.size <= value->size);
    buf_free(&text);
    buf_free(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf value = {0};

    if (json_parse(slice_of(data, size), &value) == OK)
        round_trip(&value);
    buf_clear(&value);
    if (json_parse_cbor(slice_of(data, size), &value) == OK)
        round_trip(&value);
    buf_free(&value);
    return 0;
}
