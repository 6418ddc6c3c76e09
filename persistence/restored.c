/*
 * restored.c - the mark in a replication id. One random id in 2^40 has it by chance.
 */
#include "persistence/restored.h"

#include "base/hash.h"

#include <inttypes.h>
#include <stdio.h>

enum { MARK_DIGITS = 10, RANDOM_DIGITS = HISTORY_ID_BYTES - MARK_DIGITS };

void restored_mark(char replid[HISTORY_ID_BYTES + 1])
{
    char sum[17];

    snprintf(sum, sizeof sum, "%016" PRIx64, hash_sum(slice_of(replid, RANDOM_DIGITS)));
    memcpy(replid + RANDOM_DIGITS, sum, MARK_DIGITS);
}

bool restored_is_marked(const char replid[HISTORY_ID_BYTES + 1])
{
    char marked[HISTORY_ID_BYTES + 1];

    memcpy(marked, replid, sizeof marked);
    restored_mark(marked);
    return memcmp(marked, replid, HISTORY_ID_BYTES) == 0;
}
