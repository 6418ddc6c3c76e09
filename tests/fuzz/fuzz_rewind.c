/*
 * fuzz_rewind.c - a peer's bytes as the messages of a rewind, and the set of keys that a master builds from them.
 *
 * The input is read twice: as it is, and with the checksum of each message put right, so that mutations reach the fields. A message
 * that is accepted must be encoded to the same bytes again, and no shorter part of it may be accepted.
 */
#include "base/check.h"
#include "base/hash.h"
#include "engine/key/record.h"
#include "server/replication/wire/rewind_keys.h"
#include "server/replication/wire/rewind_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SUM_BYTES = 8, KEYS_MAX = 100 };

static void add_key(struct rewind_keys *keys, const struct rewind_message *m)
{
    const bool known = rewind_keys_has(keys, m->db, m->name);
    const size_t before = keys->count;
    const bool added = rewind_keys_add(keys, m->db, m->name) == OK;

    check(rewind_keys_has(keys, m->db, m->name) == added);
    check(keys->count == before + (added && !known) && keys->count <= KEYS_MAX);
}

static void check_fields(const struct rewind_message *m)
{
    struct slice counts = m->value;
    struct record record;
    uint32_t keys;
    slot_t slot;

    if (m->kind == REWIND_KEY && record_decode(m->value, &record) == OK)
        check(record.value.size < m->value.size);
    if (m->kind == REWIND_EFFECT)
        check(m->effect.slot < SLOTS && m->value.size > 0);
    while (m->kind == REWIND_COUNTS && rewind_count_take(&counts, &slot, &keys))
        check(slot < SLOTS);
}

static void read_messages(struct slice bytes)
{
    struct rewind_message m, shorter;
    struct rewind_keys keys;
    struct buf again = {0};
    struct slice name;
    size_t used, unused, listed = 0;
    unsigned db;

    rewind_keys_init(&keys, KEYS_MAX);
    for (; rewind_message_parse(bytes, &m, &used) == OK; bytes = slice_of(bytes.data + used, bytes.size - used)) {
        buf_clear(&again);
        rewind_message_append(&again, &m);
        check(slice_equal(buf_slice(&again), slice_of(bytes.data, used)));
        check(rewind_message_parse(slice_of(bytes.data, used - 1), &shorter, &unused) == ERR_AGAIN);
        check_fields(&m);
        if (m.kind == REWIND_NAME)
            add_key(&keys, &m);
    }
    for (size_t at = 0; rewind_keys_next(&keys, &at, &db, &name); listed++)
        check(rewind_keys_has(&keys, db, name));
    check(listed == keys.count);
    rewind_keys_fini(&keys);
    buf_free(&again);
}

static void put_sums_right(struct buf *bytes)
{
    uint32_t body;

    for (size_t at = 0; bytes->size - at >= REWIND_HEAD_BYTES; at += REWIND_HEAD_BYTES + (size_t)body) {
        uint64_t sum;

        memcpy(&body, bytes->data + at + SUM_BYTES, sizeof body);
        if (body > bytes->size - at - REWIND_HEAD_BYTES)
            return;
        bytes->data[at + SUM_BYTES + sizeof body] = (uint8_t)(body ^ body >> 8 ^ body >> 16 ^ body >> 24);
        sum = hash_sum(slice_of(bytes->data + at + SUM_BYTES, REWIND_HEAD_BYTES - SUM_BYTES + (size_t)body));
        memcpy(bytes->data + at, &sum, sizeof sum);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf bytes = {0};

    read_messages(slice_of(data, size));
    buf_append(&bytes, data, size);
    put_sums_right(&bytes);
    read_messages(buf_slice(&bytes));
    buf_free(&bytes);
    return 0;
}
