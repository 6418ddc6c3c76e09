/*
 * fuzz_rank_node.c - a node of a sorted set's rank counts as the store returns it. What decodes must survive encoding and decoding again.
 */
#include "base/check.h"
#include "engine/key/rank_node.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct rank_node node, again;
    struct buf encoded = {0};

    if (rank_node_decode(slice_of(data, size), &node) != OK)
        return 0;
    rank_node_encode(&encoded, &node);
    check(rank_node_decode(buf_slice(&encoded), &again) == OK);
    check(again.count == node.count && again.level == node.level && rank_node_members(&again) == rank_node_members(&node));
    for (size_t i = 0; i < node.count; i++)
        check(again.entries[i].child == node.entries[i].child && slice_equal(again.entries[i].from, node.entries[i].from));
    buf_free(&encoded);
    return 0;
}
