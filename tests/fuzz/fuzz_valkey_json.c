/*
 * fuzz_valkey_json.c - any bytes as the path of each write of valkey-json. The result is a valid document, and the path of an equivalent
 * command is valid in Cairn's own dialect.
 */
#include "base/check.h"
#include "engine/json/parse.h"
#include "engine/json/print.h"
#include "engine/json/valkey_write.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define DOCUMENT "{\"a\":{\"a\":2,\"b\":[]},\"list\":[1,2.5,\"x\",[3,{\"a\":null}],{\"b\":[1,2]},true],\"s\":\"text\"}"

static void try_request(const struct valkey_request *request)
{
    struct buf document = {0}, text = {0}, again = {0};
    struct json_edits edits = {0};
    struct valkey_equivalent same;
    struct json_path path = {0};

    check(json_parse(SLICE_LITERAL(DOCUMENT), &document) == OK);
    if (valkey_write_plan(request, document.data, document.size, &edits, &same) == OK) {
        check(same.command == NULL || json_path_parse(buf_slice(&same.path), &path) == OK);
        check(json_edits_settle(&edits, document.data) == OK);
        (void)buf_reserve(&document, edits.size);
        if (edits.count > 0)
            json_edits_apply(&edits, document.data);
        json_print(&(struct json_printer){.out = &text}, document.data);
        check(json_parse(buf_slice(&text), &again) == OK && slice_equal(buf_slice(&again), slice_of(document.data, edits.size)));
    }
    json_path_free(&path);
    json_edits_free(&edits);
    buf_free(&same.path);
    buf_free(&same.value);
    buf_free(&document);
    buf_free(&text);
    buf_free(&again);
}

/* The first byte chooses the command. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const writes[][2] = {
        {"json.set", "{\"b\":1}"},   {"json.del", ""},          {"json.clear", ""},      {"json.toggle", ""},
        {"json.strappend", "\"y\""}, {"json.numincrby", "0.5"}, {"json.nummultby", "2"}, {"json.arrappend", "[]"},
        {"json.arrinsert", "-1"},    {"json.arrpop", "0"},      {"json.arrtrim", "1"}};

    if (size > 0) {
        const char *const *chosen = writes[data[0] % (sizeof writes / sizeof *writes)];
        const struct slice words[] = {slice_str(chosen[1]), SLICE_LITERAL("2")};

        try_request(&(struct valkey_request){chosen[0], slice_of(data + 1, size - 1), words, 2});
    }
    return 0;
}
