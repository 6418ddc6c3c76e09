/*
 * rewind_message.c - see rewind_message.h.
 */
#include "server/replication/wire/rewind_message.h"

#include "base/check.h"
#include "base/hash.h"
#include "engine/key/row.h"
#include "engine/set/set.h"
#include "persistence/history.h"

struct head {
    uint64_t sum;
    uint32_t body_bytes;
    uint8_t size_check, kind;
    uint16_t db;
};
static_assert(sizeof(struct head) == REWIND_HEAD_BYTES, "the head is as drawn");

static const struct shape {
    size_t numbers;
    bool name, value;
} shapes[] = {
    [REWIND_ASK] = {5, true, false},    [REWIND_NAME] = {0, true, false}, [REWIND_BEGIN] = {3, false, false},
    [REWIND_KEY] = {0, true, true},     [REWIND_ROW] = {1, true, true},   [REWIND_EFFECT] = {5, false, true},
    [REWIND_COUNTS] = {1, false, true}, [REWIND_END] = {1, false, false}, [REWIND_WAIT] = {0, false, false},
};

static size_t fixed_bytes(unsigned kind)
{
    return shapes[kind].numbers * sizeof(uint64_t) + sizeof(uint32_t);
}

static uint8_t size_check(uint32_t size)
{
    return (uint8_t)(size ^ size >> 8 ^ size >> 16 ^ size >> 24);
}

void rewind_message_append(struct buf *out, const struct rewind_message *m)
{
    const size_t at = out->size, payload = m->name.size + m->value.size;
    const uint32_t name_bytes = (uint32_t)m->name.size;
    struct head h = {.body_bytes = (uint32_t)(fixed_bytes(m->kind) + payload), .kind = (uint8_t)m->kind, .db = (uint16_t)m->db};

    check(payload <= REWIND_PAYLOAD_BYTES_MAX);
    h.size_check = size_check(h.body_bytes);
    buf_append(out, &h, sizeof h);
    buf_append(out, m->numbers, shapes[m->kind].numbers * sizeof *m->numbers);
    buf_append(out, &name_bytes, sizeof name_bytes);
    buf_append_slice(out, m->name);
    buf_append_slice(out, m->value);
    h.sum = hash_sum(slice_of(out->data + at + sizeof h.sum, out->size - at - sizeof h.sum));
    memcpy(out->data + at, &h.sum, sizeof h.sum);
}

void rewind_count_append(struct buf *out, slot_t slot, uint32_t keys)
{
    buf_append(out, &slot, sizeof slot);
    buf_append(out, &keys, sizeof keys);
}

bool rewind_count_take(struct slice *value, slot_t *slot, uint32_t *keys)
{
    if (value->size < REWIND_COUNT_BYTES)
        return false;
    memcpy(slot, value->data, sizeof *slot);
    memcpy(keys, value->data + sizeof *slot, sizeof *keys);
    *value = slice_of(value->data + REWIND_COUNT_BYTES, value->size - REWIND_COUNT_BYTES);
    return true;
}

static bool counts_are_valid(struct slice value)
{
    uint32_t keys;
    slot_t slot;

    for (unsigned next = 0; rewind_count_take(&value, &slot, &keys); next = slot + 1u)
        if (slot < next || slot >= SLOTS)
            return false;
    return value.size == 0;
}

static bool fits_32_bits(int64_t number)
{
    return number >= INT32_MIN && number <= INT32_MAX;
}

static bool is_valid(const struct rewind_message *m)
{
    if (m->db >= SET_DATABASES_MAX || (m->name.size > 0 && !shapes[m->kind].name) || (m->value.size > 0 && !shapes[m->kind].value))
        return false;
    switch (m->kind) {
    case REWIND_ASK:
        return m->name.size == HISTORY_ID_BYTES;
    case REWIND_BEGIN:
        return m->begin.selected <= SET_DATABASES_MAX;
    case REWIND_ROW:
        return m->row_kind == ROW_ELEMENT || m->row_kind == ROW_SCORE || m->row_kind == ROW_RANKS;
    case REWIND_EFFECT:
        return m->effect.slot < SLOTS && m->effect.time_ms <= INT64_MAX && fits_32_bits(m->effect.keys) &&
               fits_32_bits(m->effect.expires) && m->value.size > 0;
    case REWIND_COUNTS:
        return counts_are_valid(m->value);
    default:
        return true;
    }
}

enum err rewind_message_parse(struct slice bytes, struct rewind_message *out, size_t *used)
{
    struct rewind_message m = {0};
    const uint8_t *payload;
    size_t payload_bytes;
    uint32_t name_bytes;
    struct head h;

    if (bytes.size < sizeof h)
        return ERR_AGAIN;
    memcpy(&h, bytes.data, sizeof h);
    if (h.size_check != size_check(h.body_bytes))
        return err_set(ERR_CORRUPT, "a message of the rewind was altered in transit");
    if (h.kind < REWIND_ASK || h.kind > REWIND_WAIT || h.body_bytes < fixed_bytes(h.kind) ||
        h.body_bytes - fixed_bytes(h.kind) > REWIND_PAYLOAD_BYTES_MAX)
        return err_set(ERR_CORRUPT, "a message of the rewind has kind %u and %u bytes", h.kind, h.body_bytes);
    if (bytes.size - sizeof h < h.body_bytes)
        return ERR_AGAIN;
    if (h.sum != hash_sum(slice_of(bytes.data + sizeof h.sum, sizeof h - sizeof h.sum + h.body_bytes)))
        return err_set(ERR_CORRUPT, "a message of the rewind was altered in transit");
    payload = bytes.data + sizeof h + fixed_bytes(h.kind);
    payload_bytes = h.body_bytes - fixed_bytes(h.kind);
    memcpy(m.numbers, bytes.data + sizeof h, shapes[h.kind].numbers * sizeof *m.numbers);
    memcpy(&name_bytes, payload - sizeof name_bytes, sizeof name_bytes);
    if (name_bytes > payload_bytes)
        return err_set(ERR_CORRUPT, "a name in a message of the rewind is longer than the message");
    m.kind = (enum rewind_kind)h.kind;
    m.db = h.db;
    m.name = slice_of(payload, name_bytes);
    m.value = slice_of(payload + name_bytes, payload_bytes - name_bytes);
    if (!is_valid(&m))
        return err_set(ERR_CORRUPT, "a message of the rewind of kind %u has an invalid field", h.kind);
    *out = m;
    *used = sizeof h + h.body_bytes;
    return OK;
}
