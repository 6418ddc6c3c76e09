/*
 * restored.c - the marks in a replication id. One random id in 2^40 has each by chance.
 */
#include "persistence/restored.h"

#include "base/hash.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { MARK_DIGITS = 10, RANDOM_DIGITS = HISTORY_ID_BYTES - MARK_DIGITS };

/* Before the marks UNSURE and MOVED_AT, these digits are a Unix time in milliseconds. The 72 bits before them stay random. */
enum { TIME_DIGITS = 12, TIME_AT = RANDOM_DIGITS - TIME_DIGITS };
#define TIME_MS_MAX ((INT64_C(1) << (4 * TIME_DIGITS)) - 1)

/* Each mark is the checksum XOR one of these masks; never change them. */
#define RESTORE UINT64_C(0)
#define RESET UINT64_MAX
#define LOSS UINT64_C(0x5555555555555555)
#define LOSS_ACCEPTED UINT64_C(0xAAAAAAAAAAAAAAAA)
#define UNSURE UINT64_C(0x3333333333333333)
#define MOVED UINT64_C(0xCCCCCCCCCCCCCCCC) /* only read */
#define MOVED_AT UINT64_C(0x6666666666666666)

static void mark(char replid[HISTORY_ID_BYTES + 1], uint64_t mask)
{
    uint64_t sum = hash_sum(slice_of(replid, RANDOM_DIGITS));
    char digits[17];

    snprintf(digits, sizeof digits, "%016" PRIx64, sum ^ mask);
    memcpy(replid + RANDOM_DIGITS, digits, MARK_DIGITS);
}

static bool is_marked(const char replid[HISTORY_ID_BYTES + 1], uint64_t mask)
{
    char marked[HISTORY_ID_BYTES + 1];

    memcpy(marked, replid, sizeof marked);
    mark(marked, mask);
    return memcmp(marked, replid, HISTORY_ID_BYTES) == 0;
}

static void mark_with_time(char replid[HISTORY_ID_BYTES + 1], uint64_t mask, msec_t time_ms)
{
    char digits[17];

    snprintf(digits, sizeof digits, "%0*" PRIx64, TIME_DIGITS, (uint64_t)(time_ms > 0 && time_ms <= TIME_MS_MAX ? time_ms : 0));
    memcpy(replid + TIME_AT, digits, TIME_DIGITS);
    mark(replid, mask);
}

static msec_t time_of_mark(const char replid[HISTORY_ID_BYTES + 1], uint64_t mask)
{
    char digits[TIME_DIGITS + 1] = "";

    memcpy(digits, replid + TIME_AT, TIME_DIGITS);
    return is_marked(replid, mask) ? (msec_t)strtoull(digits, NULL, 16) : 0;
}

void restored_mark(char replid[HISTORY_ID_BYTES + 1])
{
    mark(replid, RESTORE);
}

bool restored_is_marked(const char replid[HISTORY_ID_BYTES + 1])
{
    return is_marked(replid, RESTORE);
}

void restored_mark_reset(char replid[HISTORY_ID_BYTES + 1])
{
    mark(replid, RESET);
}

bool restored_is_marked_reset(const char replid[HISTORY_ID_BYTES + 1])
{
    return is_marked(replid, RESET);
}

void restored_mark_moved(char replid[HISTORY_ID_BYTES + 1], msec_t time_ms)
{
    mark_with_time(replid, MOVED_AT, time_ms);
}

msec_t restored_moved_at(const char replid[HISTORY_ID_BYTES + 1])
{
    return time_of_mark(replid, MOVED_AT);
}

bool restored_is_marked_moved(const char replid[HISTORY_ID_BYTES + 1])
{
    return is_marked(replid, MOVED_AT) || is_marked(replid, MOVED);
}

void restored_mark_loss(char replid[HISTORY_ID_BYTES + 1])
{
    mark(replid, LOSS);
}

void restored_mark_loss_accepted(char replid[HISTORY_ID_BYTES + 1])
{
    mark(replid, LOSS_ACCEPTED);
}

void restored_mark_unsure_after(char replid[HISTORY_ID_BYTES + 1], msec_t time_ms)
{
    mark_with_time(replid, UNSURE, time_ms);
}

msec_t restored_sure_until(const char replid[HISTORY_ID_BYTES + 1])
{
    return time_of_mark(replid, UNSURE);
}

void restored_mark_unsure(char replid[HISTORY_ID_BYTES + 1])
{
    restored_mark_unsure_after(replid, 0);
}

bool restored_may_lack_writes(const char replid[HISTORY_ID_BYTES + 1])
{
    return is_marked(replid, UNSURE) || is_marked(replid, LOSS) || is_marked(replid, LOSS_ACCEPTED) || is_marked(replid, RESTORE);
}

enum restored_loss restored_last_loss(const struct history *h)
{
    for (uint32_t i = 0; i <= h->ancestors_count; i++) {
        const char *replid = i == 0 ? h->replid : h->ancestors[i - 1].replid;

        if (is_marked(replid, LOSS))
            return RESTORED_LOSS;
        if (is_marked(replid, LOSS_ACCEPTED) || is_marked(replid, RESTORE))
            return RESTORED_LOSS_ACCEPTED;
    }
    return RESTORED_NO_LOSS;
}
