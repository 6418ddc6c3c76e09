/*
 * fuzz_arriving.c - what a primary says of its slots in its stream: any bytes are ranges, or are refused.
 */
#include "server/cluster/slot_ranges.h"

#include "base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t bits[SLOTS / 8] = {0};
    struct slot_change change;
    bool any = false;

    for (struct slice lines = slice_of(data, size); lines.size > 0;)
        if (slot_ranges_next_change(&lines, &change))
            check(change.is_gain || change.epoch == 0);
    if (!slot_ranges_parse(slice_of(data, size), bits))
        return 0;
    for (size_t i = 0; i < sizeof bits; i++)
        any |= bits[i] != 0;
    check(!any || size >= 3);
    return 0;
}
