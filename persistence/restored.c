/*
 * restored.c - the marks in a replication id. One random id in 2^40 has each by chance.
 */
#include "persistence/restored.h"

#include "base/hash.h"

#include <inttypes.h>
#include <stdio.h>

enum { MARK_DIGITS = 10, RANDOM_DIGITS = HISTORY_ID_BYTES - MARK_DIGITS };

static void mark(char replid[HISTORY_ID_BYTES + 1], bool reset)
{
    uint64_t sum = hash_sum(slice_of(replid, RANDOM_DIGITS));
    char digits[17];

    snprintf(digits, sizeof digits, "%016" PRIx64, reset ? ~sum : sum);
    memcpy(replid + RANDOM_DIGITS, digits, MARK_DIGITS);
}

static bool is_marked(const char replid[HISTORY_ID_BYTES + 1], bool reset)
{
    char marked[HISTORY_ID_BYTES + 1];

    memcpy(marked, replid, sizeof marked);
    mark(marked, reset);
    return memcmp(marked, replid, HISTORY_ID_BYTES) == 0;
}

void restored_mark(char replid[HISTORY_ID_BYTES + 1])
{
    mark(replid, false);
}

bool restored_is_marked(const char replid[HISTORY_ID_BYTES + 1])
{
    return is_marked(replid, false);
}

void restored_mark_reset(char replid[HISTORY_ID_BYTES + 1])
{
    mark(replid, true);
}

bool restored_is_marked_reset(const char replid[HISTORY_ID_BYTES + 1])
{
    return is_marked(replid, true);
}
