/*
 * fuzz_json_path.c - any bytes as a path into one document. Deleting or replacing what it selects leaves a valid document.
 */
#include "base/check.h"
#include "engine/json/edit.h"
#include "engine/json/parse.h"
#include "engine/json/print.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define DOCUMENT "{\"a\":{\"a\":2,\"b\":[]},\"list\":[1,2.5,\"x\",[3,{\"a\":null}],true],\"s\":\"text\"}"

static void change(const struct buf *original, const struct buf *matches, bool deletes)
{
    struct buf document = {0}, text = {0}, again = {0};
    struct json_edits edits = {0};
    const uint8_t *root = original->data;

    json_put_integer(&edits.bytes, 7);
    for (size_t i = 0; i < json_matches_count(matches); i++) {
        const struct json_match *m = json_matches_at(matches, i);

        if (deletes && m->depth > 0)
            json_edit_splice(&edits, root, root + m->parent, root + m->start, json_end(root + m->value), (struct json_run){0}, -1);
        else
            json_edit_replace(&edits, root, root + m->value, json_edits_since(&edits, 0));
    }
    check(json_edits_settle(&edits, root) == OK);
    buf_append_slice(&document, buf_slice(original));
    (void)buf_reserve(&document, edits.size);
    json_edits_apply(&edits, document.data);
    json_print(&(struct json_printer){.out = &text}, document.data);
    check(json_parse(buf_slice(&text), &again) == OK && slice_equal(buf_slice(&again), slice_of(document.data, edits.size)));
    json_edits_free(&edits);
    buf_free(&document);
    buf_free(&text);
    buf_free(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf document = {0}, matches = {0};
    struct json_path path;
    const uint8_t *name;

    check(json_parse(SLICE_LITERAL(DOCUMENT), &document) == OK);
    if (json_path_parse(slice_of(data, size), &path) == OK &&
        json_path_find(&path, document.data, (struct json_path_limit){.document_bytes = document.size}, &matches) == OK) {
        change(&document, &matches, true);
        change(&document, &matches, false);
        if (json_path_cut(&path, &name) == JSON_PATH_ENDS_IN_NAME)
            check(json_kind(name) == JSON_STRING);
    }
    json_path_free(&path);
    buf_free(&document);
    buf_free(&matches);
    return 0;
}
