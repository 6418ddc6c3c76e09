/*
 * sweep.c - clean objects leave memory when it is full, by a clock: what was used since the hand last passed gets another round.
 *
 * (1) Only clean objects are evicted: everything in them is in the store, expiry hint included.
 * (2) The set's hand goes through the slots. It stays at each for a quarter of its table, so an object is passed as often in a large
 *     slot as in a small one.
 * (3) A slot's hand goes through the lines of its table in the order of their reversed bits. In their own order it would empty one
 *     end while new keys fill the other, until a look-up there has to probe most of the table.
 * (4) A command evicts about as much as it adds. When the budget falls, the background thread evicts too: there may be no commands.
 * (5) The clock leaves some objects in nearly every page. When pages are needed, each revolution of the hand instead takes all clean
 *     objects in a random part of the regions of memory, and no others.
 * (6) The hand leaves a big collection only when it has passed all its elements, so an element stays no longer than a key that is used as
 *     often. If the slot's lock is taken, the hand goes on, and later evictions return to the collection first.
 * Keys are never deleted here: that is evictor.c.
 */
#include "engine/set/cache/cache.h"

#include "base/clock.h"
#include "base/hash.h"
#include "engine/set/cache/key_index.h"
#include "engine/set/object/region.h"

enum {
    CLEAN_LEAST_PART = 16,
    VISITS_MAX = 128, /* of slots, after one command, and one more for each VISIT_BYTES that it has added */
    VISIT_BYTES = 64,
    TURNS_MAX = 256, /* databases looked at for the next slot */
    LINE_CELLS = 8,  /* a line of the processor's cache */
    QUARTERS = 4,
    VISIT_LINES = 8, /* while the slot is locked */
    VISIT_CELLS = VISIT_LINES * LINE_CELLS,
    TRIM_BYTES_MAX = 64 << 10,
    FEW_ELEMENTS = 2048,
    FREED_LEAST = 4096,
    FREED_ENOUGH = 64 << 10,
    VAIN_CYCLES_MAX = 200, /* then the background thread leaves the rest to commands */
};

/* What a visit leaves to do in its slot. */
enum rest { REST_NONE, REST_OF_QUARTER, REST_OF_COLLECTION };

/* ---- Regions of memory ---- */

void set_evict_by_region(struct set *s, bool on)
{
    if (on == atomic_load(&cache_of(s)->sweep.by_region))
        return;
    atomic_store(&cache_of(s)->sweep.by_region_since, atomic_load(&cache_of(s)->sweep.hand));
    atomic_store(&cache_of(s)->sweep.by_region, on);
}

/* An odd number that chooses the regions, and stays the same while the hand passes each object once. Or BY_CLOCK. */
static uint64_t choice_at(struct set *s, unsigned place)
{
    unsigned revolution[2];

    if (!atomic_load_explicit(&cache_of(s)->sweep.by_region, memory_order_relaxed))
        return BY_CLOCK;
    revolution[0] = atomic_load_explicit(&cache_of(s)->sweep.by_region_since, memory_order_relaxed);
    revolution[1] = (place - revolution[0]) / SLOTS / QUARTERS / atomic_load(&s->databases.made_count);
    return hash_sum(slice_of(revolution, sizeof revolution)) | 1;
}

/* ---- In a slot ---- */

/* Counts up with the bits reversed, as the cursor of Redis' SCAN does: the position keeps its meaning when the table is resized. */
static uint32_t line_after(uint32_t line, uint32_t lines)
{
    uint32_t bit = lines / 2;

    for (; (line & bit) != 0; bit /= 2)
        line ^= bit;
    return line | bit;
}

/*
 * The objects of the next lines. *more: the quarter is not finished. A small table counts as four lines, the last ones empty; each
 * slot begins at another line, or three rounds in four would find nothing in any of them.
 */
static size_t next_objects(struct slot *slot, slot_t number, struct obj *objects[VISIT_CELLS], bool *more)
{
    const struct table *table = &slot->table;
    uint32_t lines = table->capacity > QUARTERS * LINE_CELLS ? table->capacity / LINE_CELLS : QUARTERS;
    size_t count = 0;

    *more = true;
    for (int i = 0; i < VISIT_LINES && *more; i++) {
        uint32_t hand = slot->hand & (lines - 1), first = (hand ^ number % QUARTERS) * LINE_CELLS;

        for (uint32_t at = first; at < first + LINE_CELLS && at < table->capacity; at++)
            if ((objects[count] = table_at(table, at)) != NULL)
                prefetch_bytes(objects[count++], sizeof(struct obj));
        slot->hand = line_after(hand, lines);
        *more = slot->hand % QUARTERS == hand % QUARTERS;
    }
    return count;
}

/* The elements took `before` bytes before they were trimmed. Subtracts the freed bytes from the set's total, and returns them. */
static size_t uncharge(struct set *s, struct elements *e, size_t before)
{
    size_t trimmed = before - e->bytes;

    e->charged -= trimmed;
    atomic_fetch_sub_explicit(&cache_of(s)->bytes, (int64_t)trimmed, memory_order_relaxed);
    return trimmed;
}

/* Goes on through the elements of the collections among the objects. Returns whether all of them have been passed. */
static bool pass_collections(struct set *s, struct obj *const *objects, size_t count, uint64_t choice, size_t *freed)
{
    for (size_t i = 0; i < count; i++) {
        struct elements *e = obj_elements(objects[i]);
        size_t before;

        if (e == NULL || e->pass.has_ended)
            continue;
        if (*freed >= TRIM_BYTES_MAX)
            return false;
        before = e->bytes;
        e->pass.has_ended = elements_trim_step(e, choice, TRIM_BYTES_MAX, atomic_load(&cache_of(s)->budget_bytes) / 4);
        *freed += uncharge(s, e, before);
        if (!e->pass.has_ended)
            return false;
    }
    return true;
}

/* Whether to evict a clean object. Eviction by region spares a large collection, because its elements lie in many other regions. */
static bool is_given_up(struct obj *o, uint64_t choice)
{
    bool was_used = (o->state & STATE_REFERENCED) != 0;

    if (choice != BY_CLOCK)
        return region_is_chosen(o, choice) && (obj_elements(o) == NULL || obj_elements(o)->count <= FEW_ELEMENTS);
    o->state &= ~STATE_REFERENCED;
    return !was_used;
}

static void evict(struct set *s, struct space *space, struct slot *slot, struct obj *o)
{
    if (obj_due_ms(o) != 0)
        slot_expires(space, &slot->cold_expire_ms, obj_due_ms(o));
    if ((o->state & STATE_TOMB) == 0)
        key_index_remember(s, space, o);
    obj_forget(s, slot, o);
}

void sweep_object(struct set *s, struct obj *o)
{
    struct space *space = set_space(s, o->db);

    if ((o->state & (STATE_DIRTY | STATE_FLYING)) == 0)
        evict(s, space, &space->slots[o->slot], o);
}

/* Returns the bytes freed. */
static size_t visit(struct set *s, struct space *space, slot_t number, uint64_t choice, enum rest *rest)
{
    struct slot *slot = &space->slots[number];
    struct obj *objects[VISIT_CELLS];
    uint32_t hand = slot->hand;
    bool more;
    size_t count = next_objects(slot, number, objects, &more), evicted = 0, freed = 0;

    if (!pass_collections(s, objects, count, choice, &freed)) {
        slot->hand = hand;
        *rest = REST_OF_COLLECTION;
        return freed;
    }
    *rest = more ? REST_OF_QUARTER : REST_NONE;
    for (size_t i = 0; i < count; i++) {
        struct obj *o = objects[i];

        if (obj_elements(o) != NULL)
            obj_elements(o)->pass.has_ended = false;
        if ((o->state & (STATE_DIRTY | STATE_FLYING)) == 0 && is_given_up(o, choice))
            objects[evicted++] = o;
    }
    for (size_t i = 0; i < evicted; i++) {
        freed += obj_charged(objects[i]);
        evict(s, space, slot, objects[i]);
    }
    if (slot->table.used == 0 && slot->hints == NULL)
        slot_bits_clear(&space->loaded, number);
    atomic_fetch_add_explicit(&cache_of(s)->evictions, evicted, memory_order_relaxed);
    return freed;
}

/* ---- From slot to slot ---- */

static struct space *space_at(struct set *s, unsigned place)
{
    return set_space(s, s->databases.made[place / SLOTS % atomic_load(&s->databases.made_count)]);
}

/* Moves the hand past the next slot that has something in memory, through one database after the other. *place: the slot's. */
static struct space *next_slot(struct set *s, unsigned *place)
{
    for (int turns = 0; turns < TURNS_MAX; turns++) {
        unsigned hand = atomic_load_explicit(&cache_of(s)->sweep.hand, memory_order_relaxed), from = hand % SLOTS;
        struct space *space = space_at(s, hand);
        unsigned at = space != NULL ? slot_bits_next(&space->loaded, from) : SLOTS;

        if (!atomic_compare_exchange_strong(&cache_of(s)->sweep.hand, &hand, hand - from + (at < SLOTS ? at + 1 : SLOTS)) || at == SLOTS)
            continue;
        *place = hand - from + at;
        return space;
    }
    return NULL;
}

/* Moves the hand back to the slot. If another thread has moved it on, the next round finishes the slot's quarter. */
static void stay_at(struct set *s, unsigned place)
{
    unsigned next = place + 1;

    (void)atomic_compare_exchange_strong(&cache_of(s)->sweep.hand, &next, place);
}

/* Visits the hand's next slot, unless its lock is taken. Returns false if no slot has anything in memory. */
static bool visit_next(struct set *s, size_t *freed)
{
    unsigned place = 0, none = 0;
    struct space *space = next_slot(s, &place);
    slot_t number = (slot_t)(place % SLOTS);
    enum rest rest;

    if (space == NULL)
        return false;
    if (!lock_table_try(&s->locks, number))
        return true;
    *freed += visit(s, space, number, choice_at(s, place), &rest);
    lock_table_unlock(&s->locks, number);
    if (rest != REST_NONE)
        stay_at(s, place);
    if (rest == REST_OF_COLLECTION)
        (void)atomic_compare_exchange_strong(&cache_of(s)->sweep.unfinished_at, &none, place + 1);
    return true;
}

/* Goes on with the collection whose pass is under way. Returns false if there is none, or if its slot's lock is taken. */
static bool visit_unfinished(struct set *s, size_t *freed)
{
    unsigned at = atomic_load_explicit(&cache_of(s)->sweep.unfinished_at, memory_order_relaxed), place = at - 1;
    slot_t number = (slot_t)(place % SLOTS);
    enum rest rest = REST_NONE;
    struct space *space;

    if (at == 0 || !lock_table_try(&s->locks, number))
        return false;
    if ((space = space_at(s, place)) != NULL)
        *freed += visit(s, space, number, choice_at(s, atomic_load(&cache_of(s)->sweep.hand)), &rest);
    lock_table_unlock(&s->locks, number);
    if (rest != REST_OF_COLLECTION)
        (void)atomic_compare_exchange_strong(&cache_of(s)->sweep.unfinished_at, &at, 0);
    if (rest == REST_NONE)
        (void)atomic_compare_exchange_strong(&cache_of(s)->sweep.hand, &place, place + 1); /* if it has stayed here */
    return true;
}

/* Else a look through many slots would find next to nothing. */
static bool has_enough_clean(struct set *s, int64_t budget)
{
    return atomic_load_explicit(&cache_of(s)->bytes, memory_order_relaxed) -
               atomic_load_explicit(&cache_of(s)->dirty_bytes, memory_order_relaxed) >=
           budget / CLEAN_LEAST_PART;
}

bool evict_some(struct account *a)
{
    struct set *s = a->set;
    int64_t budget = (int64_t)atomic_load_explicit(&cache_of(s)->budget_bytes, memory_order_relaxed);
    size_t freed = 0, grown;

    if (atomic_load_explicit(&cache_of(s)->bytes, memory_order_relaxed) + a->bytes_delta <= budget) {
        a->grown_bytes = 0;
        return true;
    }
    delta_pass_on(a, true);
    if (a->role == ACCOUNT_EVICTOR && a->grown_bytes < FREED_ENOUGH) /* else each tiny tombstone would search among all the others */
        return true;
    grown = a->grown_bytes;
    a->grown_bytes = 0;
    if (!has_enough_clean(s, budget))
        return false;
    for (size_t visits = 0; visits < VISITS_MAX + grown / VISIT_BYTES; visits++) {
        if (visits >= VISITS_MAX && !has_enough_clean(s, budget))
            return true;
        if (!visit_unfinished(s, &freed) && !visit_next(s, &freed))
            return true;
        if (freed > FREED_ENOUGH + 2 * grown ||
            (freed > FREED_LEAST && atomic_load_explicit(&cache_of(s)->bytes, memory_order_relaxed) <= budget))
            return true;
    }
    return freed > 0;
}

/* ---- A smaller budget ---- */

/* Objects keep half of a share that has fallen, whatever the indexes take. */
static uint64_t budget_now(struct set *s)
{
    uint64_t share = atomic_load(&cache_of(s)->share_bytes), indexes = (uint64_t)atomic_load(&cache_of(s)->key_index.bytes);

    return share - (indexes < share / 2 ? indexes : share / 2);
}

void budget_refresh(struct set *s)
{
    uint64_t budget;

    do {
        budget = budget_now(s);
        atomic_store(&cache_of(s)->budget_bytes, budget);
    } while (budget != budget_now(s)); /* another thread's newer figure may just have been overwritten */
}

void set_budget(struct set *s, uint64_t budget_bytes)
{
    bool fell = atomic_exchange(&cache_of(s)->share_bytes, budget_bytes) > budget_bytes;

    budget_refresh(s);
    if (fell)
        sweep_wake(s);
}

void sweep_wake(struct set *s)
{
    atomic_store(&cache_of(s)->sweep.cycles, VAIN_CYCLES_MAX);
}

bool sweep_cycle(struct account *a, int64_t until_us)
{
    struct set *s = a->set;
    bool found = true;
    int64_t budget = (int64_t)atomic_load(&cache_of(s)->budget_bytes), before = atomic_load(&cache_of(s)->bytes);

    if (atomic_load(&cache_of(s)->sweep.cycles) == 0)
        return true;
    while (atomic_load(&cache_of(s)->bytes) > budget && has_enough_clean(s, budget) && clock_us(CLOCK_MONOTONIC) < until_us)
        found &= evict_some(a);
    if (atomic_load(&cache_of(s)->bytes) >= before)
        atomic_fetch_sub(&cache_of(s)->sweep.cycles, 1);
    return found;
}

/* ---- Everything ---- */

static void evict_slot(struct set *s, struct space *space, struct slot *slot)
{
    for (uint32_t i = 0; i < slot->table.capacity;) {
        struct obj *o = table_at(&slot->table, i);
        uint32_t capacity = slot->table.capacity;

        if (o != NULL && obj_elements(o) != NULL) {
            size_t before = obj_elements(o)->bytes;

            elements_trim_all(obj_elements(o));
            (void)uncharge(s, obj_elements(o), before);
        }
        if (o == NULL || o->state & (STATE_DIRTY | STATE_FLYING)) {
            i++;
            continue;
        }
        evict(s, space, slot, o); /* a later object may move into its cell */
        if (slot->table.capacity != capacity)
            i = 0;
    }
}

void set_evict_all(struct set *s)
{
    struct space *space;

    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL;) {
        for (unsigned number = 0; (number = slot_bits_next(&space->loaded, number)) < SLOTS; number++) {
            lock_table_lock(&s->locks, number);
            evict_slot(s, space, &space->slots[number]);
            lock_table_unlock(&s->locks, number);
        }
    }
}
