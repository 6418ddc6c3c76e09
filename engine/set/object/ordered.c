/*
 * ordered.c - the rows of a stream in memory, in the order of their names, and what is known of the gaps between them.
 *
 *     memory      a   b       .   f   g
 *     joined      -   yes         -   yes      end_joined: yes
 *     the store   a   b   d   e   f   g        d and e are not in memory: f is not joined to b
 *
 * (1) An element that is `joined` has no row between itself and the element before it in memory (or the very beginning), as
 *     commands see them: a tomb counts as nothing, whatever the store still has. end_joined says the same of the end.
 * (2) So a walk needs the store in the other gaps alone. Appending closes none and opens none: the newest entries are read from memory.
 * (3) Everything that is no tomb stands in the order.
 */
#include "engine/set/object/elements.h"

#include "base/check.h"
#include "base/hash.h"

enum {
    NEAR_BITS = 3, /* neighbours whose cells share a line of the cache */
    SEQ_FEW = 4,
};

/*
 * A number has to tell names apart in the 53 bits of a double. A name is
 *
 *     0 | id                                  the number is that of the id
 *     byte | u32 | byte | id                  small numbers in few bits, so that most of the id finds room
 *     byte | u32 | 2    | u32 | byte | id
 *
 * most significant byte first: entries, what is pending of a group, what is pending of its consumers.
 */
struct squeeze {
    struct slice name;
    size_t at;
    uint64_t number;
    unsigned bits; /* that are still free */
};

static uint64_t part(struct squeeze *s, size_t size)
{
    uint64_t value = 0;

    if (s->at + sizeof value <= s->name.size) {
        memcpy(&value, s->name.data + s->at, sizeof value);
        s->at += size;
        return __builtin_bswap64(value) >> (64 - 8 * size);
    }
    for (size_t end = s->at + size; s->at < end; s->at++)
        value = value << 8 | (s->at < s->name.size ? s->name.data[s->at] : 0);
    return value;
}

/* The upper bits of it, if not all find room. */
static void squeeze(struct squeeze *s, uint64_t value, unsigned bits)
{
    unsigned fit = bits < s->bits ? bits : s->bits;

    s->bits -= fit;
    if (fit > 0)
        s->number |= value >> (bits - fit) << s->bits;
}

/* As many ones as it has digits, a zero, and its digits behind the first: larger numbers are larger as bits, too. */
static void squeeze_u32(struct squeeze *s, uint64_t value)
{
    unsigned digits = value == 0 ? 0 : (64 - (unsigned)__builtin_clzll(value)) % 64; /* at most 32 */

    squeeze(s, ((UINT64_C(1) << digits) - 1) << 1, digits + 1);
    if (digits > 1)
        squeeze(s, value - (UINT64_C(1) << (digits - 1)), digits - 1);
}

/* An id in ID_BITS: its time, until the year 2109, and the first thousand numbers of a millisecond. A later time gives more bits. */
enum { SEQ_BITS = 10, ID_BITS = 42 + SEQ_BITS };

static uint64_t id_number(struct squeeze *s)
{
    const uint64_t seq_max = (1 << SEQ_BITS) - 1;
    uint64_t ms = part(s, 8), seq = part(s, 8);

    if (ms >> (ID_BITS - SEQ_BITS) != 0)
        return (UINT64_C(1) << ID_BITS) + (ms >> 2);
    return ms << SEQ_BITS | (seq < seq_max ? seq : seq_max);
}

uint64_t ordered_number(struct slice name)
{
    enum { FREE_BITS = 63, KIND_OWN = 2, KIND_BITS = 2 };
    const uint64_t id_max = (UINT64_C(1) << ID_BITS) - 1;
    struct squeeze s = {.name = name, .at = 1, .number = UINT64_C(1) << FREE_BITS, .bits = FREE_BITS};
    uint64_t kind, id;

    if (name.size == 0 || name.data[0] == 0)
        return id_number(&s);
    if (name.data[0] > 1)
        return UINT64_MAX;
    squeeze_u32(&s, part(&s, 4));
    kind = part(&s, 1);
    if (kind >> KIND_BITS != 0)
        return s.number | ((UINT64_C(1) << s.bits) - 1);
    squeeze(&s, kind, KIND_BITS);
    if (kind == KIND_OWN) {
        squeeze_u32(&s, part(&s, 4));
        kind = part(&s, 1);
        if (kind > 1)
            return s.number | ((UINT64_C(1) << s.bits) - 1);
        squeeze(&s, kind, 1);
    }
    id = id_number(&s);
    squeeze(&s, id < id_max ? id : id_max, ID_BITS);
    return s.number;
}

/*
 * Names end with an id: milliseconds and a number, 8 bytes each. Entries are written and read in order, so neighbours meet in one
 * segment, in cells side by side: neighbours in time where a millisecond has few entries, in number where it has many.
 */
uint32_t ordered_hash(struct slice name)
{
    const uint32_t near = (1u << NEAR_BITS) - 1;
    uint64_t ms, seq, along, far;

    if (name.size <= sizeof ms + sizeof seq)
        return hash_name(name);
    memcpy(&ms, name.data + name.size - 16, sizeof ms);
    memcpy(&seq, name.data + name.size - 8, sizeof seq);
    ms = __builtin_bswap64(ms);
    seq = __builtin_bswap64(seq);
    along = seq < SEQ_FEW ? ms : seq;
    far = (along >> NEAR_BITS ^ (uint64_t)hash_name(slice_of(name.data, name.size - 16)) << 32) * UINT64_C(0x9E3779B97F4A7C15);
    far = (far ^ far >> 32 ^ (seq < SEQ_FEW ? seq : ms)) * UINT64_C(0xD6E8FEB86659FD93);
    return (uint32_t)(far >> 32) ^ ((uint32_t)along & near) << ELEMENTS_PLACE_BIT;
}

static double number_of(struct slice name)
{
    return (double)ordered_number(name);
}

static struct element *element_behind(const struct elements *e, struct order_place place)
{
    const struct order_entry *entry = order_next(e->order, &place, false);

    return entry != NULL ? entry->element : NULL;
}

struct order_place ordered_find(const struct elements *e, struct slice name)
{
    return order_find(e->order, number_of(name), name);
}

bool ordered_joined(const struct elements *e, struct order_place place)
{
    const struct element *el = element_behind(e, place);

    return el != NULL ? el->joined : e->end_joined;
}

static void joined_set(struct elements *e, struct order_place place, bool joined)
{
    struct element *el = element_behind(e, place);

    if (el != NULL)
        el->joined = joined;
    else
        e->end_joined = joined;
}

void ordered_join(struct elements *e, struct order_place place)
{
    joined_set(e, place, true);
}

static struct order_place insert(struct elements *e, struct element *el)
{
    struct order_place place = order_insert(e->order, number_of(element_name(el)), el), behind = place;

    (void)order_next(e->order, &behind, false);
    el->joined = ordered_joined(e, behind);
    elements_order_weigh(e);
    return place;
}

/* Its row goes: what is known of the gaps on both sides stays known. */
static void take_out(struct elements *e, const struct element *el)
{
    struct order_place place = order_remove(e->order, number_of(element_name(el)), el);

    joined_set(e, place, el->joined && ordered_joined(e, place));
    elements_order_weigh(e);
}

void ordered_replace(struct elements *e, const struct element *before, struct element *el)
{
    bool was = before != NULL && !before->tomb, is = el != NULL && !el->tomb;
    struct order_place place;

    if (was && is) {
        place = ordered_find(e, element_name(el));
        check(element_behind(e, place) == before);
        e->order->blocks[place.block][place.at].element = el;
        el->joined = before->joined;
    } else if (was) {
        take_out(e, before);
    } else if (is) {
        (void)insert(e, el);
    }
}

struct order_place ordered_remember(struct elements *e, struct slice name, struct slice value)
{
    return insert(e, elements_remember(e, ordered_hash(name), name, value));
}

void ordered_drop(struct elements *e, struct slice from, struct slice to)
{
    for (;;) { /* from the last one down: nothing moves inside a block */
        struct order_place place = ordered_find(e, to);
        const struct order_entry *entry = order_next(e->order, &place, true);
        struct element *el = entry != NULL ? entry->element : NULL;

        if (el == NULL || slice_compare(element_name(el), from) < 0)
            return;
        if (el->generation > e->landed) {
            elements_remove(e, el->hash, element_name(el), NULL);
        } else {
            e->changed++;
            take_out(e, el);
            elements_forget(e, el);
        }
    }
}

/* In order, so that what is forgotten leaves few gaps: the oldest entries first, those in use one round later. */
uint64_t ordered_trim(struct elements *e, enum elements_victims victims, uint64_t most, size_t enough)
{
    uint64_t looks = 0;
    size_t before = e->bytes;
    struct order_place place;

    if (e->order_hand >= e->order->count)
        e->order_hand = 0;
    place = order_at(e->order, e->order_hand);
    for (; looks < most && before - e->bytes < enough; looks++) {
        struct order_place next = place;
        const struct order_entry *entry = order_next(e->order, &next, false);
        struct element *el;

        if (entry == NULL)
            break;
        if (looks % ORDER_AHEAD == 0)
            order_prefetch(e->order, next, false);
        el = entry->element;
        if (!element_is_given_up(e, el, victims)) {
            e->order_hand++;
            place = next;
            continue;
        }
        place = order_remove_at(e->order, (struct order_place){next.block, next.at - 1});
        joined_set(e, place, false);
        elements_order_weigh(e);
        elements_forget(e, el);
        e->complete = false;
    }
    return looks;
}
