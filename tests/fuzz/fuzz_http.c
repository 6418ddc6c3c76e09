/*
 * fuzz_http.c - another node's INFO, and texts of others in JSON and in labels: nothing gets out of its quotes.
 */
#include <stdlib.h>

#include "base/check.h"
#include "base/text.h"
#include "server/http/fields.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Quotes at both ends, and inside none without its backslash; no line ends in it. */
static void check_quoted(const struct buf *out)
{
    check(out->size >= 2 && out->data[0] == '"' && out->data[out->size - 1] == '"');
    for (size_t i = 1; i + 1 < out->size; i++) {
        check(out->data[i] != '"' && out->data[i] != '\n');
        if (out->data[i] == '\\')
            check(++i + 1 < out->size);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf out = {0}, text = {0};
    struct fields f;

    text_json(&out, slice_of(data, size));
    check_quoted(&out);
    buf_clear(&out);
    text_label(&out, slice_of(data, size));
    check_quoted(&out);
    buf_free(&out);

    buf_append(&text, data, size);
    fields_parse(&f, &text);
    for (size_t i = 0; i < f.count; i++) {
        struct slice part = field_part(f.list[i].value, "keys");
        double number;

        check(part.size <= f.list[i].value.size);
        (void)field_number(f.list[i].value, &number);
    }
    fields_free(&f);
    return 0;
}
