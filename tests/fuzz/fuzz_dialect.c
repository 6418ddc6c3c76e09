/*
 * fuzz_dialect.c - any bytes as a master's reply about its modules, and as the text of a span. What is accepted can be saved and read back.
 */
#include "base/check.h"
#include "server/replication/wire/dialect_span.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dialect_span span = {.dialect = dialect_standard};
    struct dialect again;
    struct buf text = {0};

    check(!dialect_span_parse(slice_of(data, size), &span) || history_id_valid(span.replid));
    check(dialect_read_modules(slice_of(data, size)).json <= JSON_DIALECT_VALKEY);
    dialect_read_filters(slice_of(data, size), &span.dialect);
    dialect_format(&span.dialect, &text);
    check(dialect_parse(buf_slice(&text), &again) && dialect_same(&again, &span.dialect));
    buf_free(&text);
    return 0;
}
