/*
 * rank_node.c - nodes of rank counts to bytes and back.
 */
#include "engine/key/rank_node.h"

#define MEMBERS_MAX (UINT64_C(1) << 56) /* of one entry, so that no sum overflows */

static void put_varint(struct buf *out, uint64_t number)
{
    for (; number >= 0x80; number >>= 7)
        buf_append_byte(out, (uint8_t)(number | 0x80));
    buf_append_byte(out, (uint8_t)number);
}

static bool take_varint(struct slice *rest, uint64_t *out)
{
    *out = 0;
    for (unsigned shift = 0; shift < 64 && rest->size > 0; shift += 7) {
        uint8_t byte = rest->data[0];

        *rest = slice_of(rest->data + 1, rest->size - 1);
        *out |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return true;
    }
    return false;
}

void rank_node_encode(struct buf *out, const struct rank_node *node)
{
    buf_append_byte(out, (uint8_t)node->level);
    put_varint(out, node->next_node);
    for (size_t i = 0; i < node->count; i++) {
        put_varint(out, node->entries[i].count);
        put_varint(out, node->entries[i].child);
        put_varint(out, node->entries[i].from.size);
        buf_append_slice(out, node->entries[i].from);
    }
}

static bool take_entry(struct slice *rest, unsigned level, struct rank_entry *out)
{
    uint64_t size;

    if (!take_varint(rest, &out->count) || !take_varint(rest, &out->child) || !take_varint(rest, &size) || size > rest->size)
        return false;
    out->from = slice_of(rest->data, size);
    *rest = slice_of(rest->data + size, rest->size - size);
    return out->count > 0 && out->count < MEMBERS_MAX && (out->child == 0) == (level == 0);
}

enum err rank_node_decode(struct slice bytes, struct rank_node *out)
{
    bool sound = bytes.size > 0 && bytes.data[0] < RANK_LEVELS_MAX;
    struct slice rest = sound ? slice_of(bytes.data + 1, bytes.size - 1) : bytes;

    out->level = sound ? bytes.data[0] : 0;
    sound = sound && take_varint(&rest, &out->next_node) && rest.size > 0;
    for (out->count = 0; sound && rest.size > 0; out->count++)
        sound = out->count < RANK_NODE_ENTRIES_MAX && take_entry(&rest, out->level, &out->entries[out->count]);
    return sound ? OK : err_set(ERR_CORRUPT, "rank counts of %zu bytes are malformed", bytes.size);
}

uint64_t rank_node_members(const struct rank_node *node)
{
    uint64_t members = 0;

    for (size_t i = 0; i < node->count; i++)
        members += node->entries[i].count;
    return members;
}
