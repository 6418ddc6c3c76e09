/*
 * holdings.c - comparing, changing, printing and parsing holdings.
 */
#include "cluster/region/holdings.h"

#include <string.h>

#include "base/num.h"
#include "cluster/model/ranges.h"
#include "cluster/model/slots.h"

enum { BITMAP_TEXT_BYTES = 1 + 2 * SLOT_BYTES };

static const char hex_digits[] = "0123456789abcdef";

/* ---- Sets of slots ---- */

static uint64_t word_at(const uint8_t *slots, size_t at)
{
    uint64_t word;

    memcpy(&word, slots + at, sizeof word);
    return word;
}

void slot_mask_add(uint8_t slots[SLOT_BYTES], const uint8_t other[SLOT_BYTES])
{
    for (size_t at = 0; at < SLOT_BYTES; at += sizeof(uint64_t))
        memcpy(slots + at, &(uint64_t){word_at(slots, at) | word_at(other, at)}, sizeof(uint64_t));
}

void slot_mask_remove(uint8_t slots[SLOT_BYTES], const uint8_t other[SLOT_BYTES])
{
    for (size_t at = 0; at < SLOT_BYTES; at += sizeof(uint64_t))
        memcpy(slots + at, &(uint64_t){word_at(slots, at) & ~word_at(other, at)}, sizeof(uint64_t));
}

void slot_mask_keep(uint8_t slots[SLOT_BYTES], const uint8_t other[SLOT_BYTES])
{
    for (size_t at = 0; at < SLOT_BYTES; at += sizeof(uint64_t))
        memcpy(slots + at, &(uint64_t){word_at(slots, at) & word_at(other, at)}, sizeof(uint64_t));
}

bool slot_mask_overlaps(const uint8_t a[SLOT_BYTES], const uint8_t b[SLOT_BYTES])
{
    for (size_t at = 0; at < SLOT_BYTES; at += sizeof(uint64_t))
        if ((word_at(a, at) & word_at(b, at)) != 0)
            return true;
    return false;
}

unsigned slot_mask_count(const uint8_t slots[SLOT_BYTES])
{
    unsigned count = 0;

    for (size_t at = 0; at < SLOT_BYTES; at += sizeof(uint64_t))
        if (word_at(slots, at) != 0)
            count += (unsigned)__builtin_popcountll(word_at(slots, at));
    return count;
}

/* ---- Comparing ---- */

int stamp_compare(struct stamp a, struct stamp b)
{
    if (a.generation != b.generation)
        return a.generation < b.generation ? -1 : 1;
    return (a.clock > b.clock) - (a.clock < b.clock);
}

struct stamp holdings_stamp_of(const struct holdings *h, slot_t slot)
{
    for (size_t i = 0; i <= h->leaving_count; i++)
        if (bit_get(h->parts[i].slots, slot))
            return h->parts[i].stamp;
    return (struct stamp){0};
}

unsigned holdings_slots(const struct holdings *h, uint8_t out[SLOT_BYTES])
{
    memcpy(out, h->parts[0].slots, SLOT_BYTES);
    for (size_t i = 1; i <= h->leaving_count; i++)
        slot_mask_add(out, h->parts[i].slots);
    return slot_mask_count(out);
}

bool holdings_subtract(struct holdings *h, const struct holdings *other, bool if_equal)
{
    bool is_left = false;

    for (size_t i = 0; i <= h->leaving_count; i++) {
        for (size_t k = 0; k <= other->leaving_count; k++) {
            const int order = stamp_compare(other->parts[k].stamp, h->parts[i].stamp);

            if (order > 0 || (order == 0 && if_equal))
                slot_mask_remove(h->parts[i].slots, other->parts[k].slots);
        }
        is_left = is_left || !slots_are_none(h->parts[i].slots);
    }
    return is_left;
}

bool holdings_gives_up(const struct holdings *held, const struct holdings *next)
{
    struct holdings rest = *held;

    return holdings_subtract(&rest, next, true);
}

bool holdings_is_behind(const struct holdings *next, const struct holdings *held)
{
    for (size_t i = 0; i <= held->leaving_count; i++)
        if (stamp_compare(holdings_newest(next), held->parts[i].stamp) < 0 &&
            slot_mask_overlaps(next->parts[0].slots, held->parts[i].slots))
            return true;
    return false;
}

bool holdings_same_slots(const struct holdings *a, const struct holdings *b)
{
    if (a->leaving_count != b->leaving_count)
        return false;
    for (size_t i = 0; i <= a->leaving_count; i++)
        if (memcmp(a->parts[i].slots, b->parts[i].slots, SLOT_BYTES) != 0)
            return false;
    return true;
}

/* ---- Changing ---- */

/* When all parts are in use, the newest one takes the later stamp too. That is safe, because its slots are still complete. */
static void add_leaving(struct holdings *h, struct holdings_part *part)
{
    if (slots_are_none(part->slots))
        return;
    if (h->leaving_count + 1 < HOLDINGS_PARTS_MAX)
        h->leaving_count++;
    else
        slot_mask_add(part->slots, h->parts[h->leaving_count].slots);
    h->parts[h->leaving_count] = *part;
}

void holdings_apply(struct holdings *h, const struct holdings_change *change)
{
    const bool has_stamp = change->stamp.generation != 0;
    const size_t count = h->leaving_count;

    for (size_t i = 0; i <= count; i++) {
        slot_mask_keep(h->parts[i].slots, change->intact);
        if (has_stamp)
            slot_mask_remove(h->parts[i].slots, change->served);
    }
    h->leaving_count = 0;
    for (size_t i = 1; i <= count; i++)
        if (!slots_are_none(h->parts[i].slots) && ++h->leaving_count != i)
            h->parts[h->leaving_count] = h->parts[i];
    if (!has_stamp)
        return;
    add_leaving(h, &h->parts[0]);
    h->parts[0].stamp = change->stamp;
    memcpy(h->parts[0].slots, change->served, SLOT_BYTES);
}

/* ---- Text ---- */

static void print_slots(const uint8_t *slots, struct buf *out)
{
    const size_t start = out->size;

    if (!slots_are_none(slots))
        ranges_print(slots, out);
    if (out->size - start <= BITMAP_TEXT_BYTES)
        return;
    out->size = start;
    buf_append_byte(out, 'x');
    for (size_t i = 0; i < SLOT_BYTES; i++) {
        buf_append_byte(out, (uint8_t)hex_digits[slots[i] & 15]);
        buf_append_byte(out, (uint8_t)hex_digits[slots[i] >> 4]);
    }
}

void holdings_print(const struct holdings *h, struct buf *out)
{
    for (size_t i = 0; i <= h->leaving_count; i++) {
        const struct stamp *s = &h->parts[i].stamp;

        buf_append_format(out, "%s%llu.%llu.%lld=", i > 0 ? ";" : "", (unsigned long long)s->generation, (unsigned long long)s->clock,
                          (long long)s->unix_ms);
        print_slots(h->parts[i].slots, out);
    }
}

static bool parse_slots(struct slice text, uint8_t *slots)
{
    if (text.size != BITMAP_TEXT_BYTES || text.data[0] != 'x')
        return text.size == 0 || ranges_parse(text, slots);
    for (size_t i = 0; i < BITMAP_TEXT_BYTES - 1; i++) {
        const char *digit = memchr(hex_digits, text.data[1 + i], sizeof hex_digits - 1);

        if (digit == NULL)
            return false;
        slots[i / 2] |= (uint8_t)((digit - hex_digits) << (i % 2 * 4));
    }
    return true;
}

static bool parse_part(struct slice text, struct holdings_part *out)
{
    struct stamp *s = &out->stamp;

    return num_parse_u64(slice_take(&text, '.'), &s->generation) && s->generation <= UINT32_MAX &&
           num_parse_u64(slice_take(&text, '.'), &s->clock) && s->clock <= STAMP_CLOCK_MAX &&
           num_parse_i64(slice_take(&text, '='), &s->unix_ms) && s->unix_ms >= 0 && parse_slots(text, out->slots) &&
           (s->generation != 0 || slots_are_none(out->slots));
}

bool holdings_parse(struct slice text, struct holdings *out)
{
    uint8_t seen[SLOT_BYTES] = {0};
    struct holdings h = {0};

    if (text.size == 0 || text.size > HOLDINGS_TEXT_MAX)
        return false;
    for (size_t i = 0; text.size > 0; i++) {
        if (i == HOLDINGS_PARTS_MAX || !parse_part(slice_take(&text, ';'), &h.parts[i]) || slot_mask_overlaps(seen, h.parts[i].slots))
            return false;
        slot_mask_add(seen, h.parts[i].slots);
        h.leaving_count = i;
    }
    *out = h;
    return true;
}
