/*
 * fuzz_ledger.c - a shard's ledger, from its file or its master: any bytes are refused, or are a ledger that prints to the same.
 */
#include "cluster/model/ledger.h"

#include "base/check.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct ledger first, second;
    struct buf text = {0}, again = {0};

    if (!ledger_parse(slice_of(data, size), &first))
        return 0;
    ledger_print(&first, &text);
    check(ledger_parse(buf_slice(&text), &second));
    check(memcmp(first.slots, second.slots, sizeof first.slots) == 0 && first.move_count == second.move_count);
    ledger_print(&second, &again);
    check(slice_equal(buf_slice(&text), buf_slice(&again)));
    buf_free(&text);
    buf_free(&again);
    return 0;
}
