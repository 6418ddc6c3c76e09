/*
 * fuzz_cluster_cursor.c - a cursor that is accepted means the same when written again; a pattern's slot has the keys that it matches.
 */
#include "server/cmd/cluster/cluster_cursor.h"

#include "base/check.h"
#include "base/glob.h"
#include "base/hash.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice pattern = slice_of(data, size / 2), key = slice_of(data + size / 2, size - size / 2);
    unsigned slot = glob_slot(pattern);
    char text[CLUSTER_CURSOR_TEXT_MAX];
    struct cluster_cursor cursor, again;

    if (cluster_cursor_parse(slice_of(data, size), &cursor)) {
        check(cluster_cursor_parse(cluster_cursor_format(cursor, text), &again));
        check(again.slot == cursor.slot && again.position == cursor.position);
    }
    check(slot == SLOTS || slot == hash_slot(key) || !glob_match(pattern, key, false));
    return 0;
}
