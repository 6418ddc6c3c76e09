/*
 * fuzz_attempt.c - a message of a promotion or switchover: any bytes are refused, or survive printing and parsing unchanged.
 */
#include "cluster/region/attempt_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct attempt_report report;
    struct attempt_message message;
    struct buf text = {0}, again = {0};

    if (!attempt_message_parse(slice_of(data, size), &message, &report))
        return 0;
    attempt_message_print(&message, &report, &text);
    check(attempt_message_parse(buf_slice(&text), &message, &report));
    attempt_message_print(&message, &report, &again);
    check(slice_equal(buf_slice(&text), buf_slice(&again)));
    buf_free(&text);
    buf_free(&again);
    return 0;
}
