/*
 * cluster_cursor.c - cursors as text. The tag of a slot is the smallest number that hashes to it.
 */
#include "server/cmd/cluster/cluster_cursor.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/num.h"

#define FINGERPRINT "cairn1" /* of the order inside a slot */

static uint32_t tags[SLOTS];
static pthread_once_t tags_once = PTHREAD_ONCE_INIT;

static void tags_find(void)
{
    for (uint32_t number = 1, found = 0; found < SLOTS; number++) {
        char text[NUM_TEXT_MAX];
        slot_t slot = hash_slot(slice_of(text, num_format_u64(text, number)));

        if (tags[slot] == 0) {
            tags[slot] = number;
            found++;
        }
    }
}

struct slice cluster_cursor_format(struct cluster_cursor cursor, char text[CLUSTER_CURSOR_TEXT_MAX])
{
    if (cursor.slot >= SLOTS)
        return SLICE_LITERAL("0");
    pthread_once(&tags_once, tags_find);
    snprintf(text, CLUSTER_CURSOR_TEXT_MAX, FINGERPRINT "-{%" PRIu32 "}-%" PRIu64, tags[cursor.slot], cursor.position);
    return slice_str(text);
}

bool cluster_cursor_parse(struct slice text, struct cluster_cursor *out)
{
    const uint8_t *open = text.size > 0 ? memmem(text.data, text.size, "-{", 2) : NULL, *close, *end;
    uint64_t position;

    if (open == NULL)
        return false;
    end = text.data + text.size;
    close = memmem(open, (size_t)(end - open), "}-", 2);
    if (close == NULL || !num_parse_u64(slice_of(close + 2, (size_t)(end - close) - 2), &position))
        return false;
    if (!slice_equal(slice_of(text.data, (size_t)(open - text.data)), SLICE_LITERAL(FINGERPRINT)))
        position = 0;
    if (position > UINT32_MAX)
        return false;
    *out = (struct cluster_cursor){hash_slot(text), position};
    return true;
}
