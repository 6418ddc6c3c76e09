/*
 * shares.c - how much each shard should hold, and the slots that have to move for that.
 *
 * A slot's load is 1 when balancing by slots. Otherwise it is the slot's size plus a constant, so that empty slots count too.
 *
 * (1) No shard both gives and takes in one step.
 * (2) When shards are added, only they take slots. When shards dissolve, only they give slots.
 * (3) By load, a slot leaves a remaining shard only if that lowers the sum of load * load / weight. Slots therefore never move in circles.
 */
#include "base/alloc.h"
#include "cluster/plan/plan_priv.h"

enum {
    SIZED_BYTES_MIN = 4 << 20,    /* less data than this says nothing about the future, and is balanced by slots */
    UNSIZED_BYTES_MAX = 64 << 20, /* a shard that reports no sizes of slots counts as empty up to this size */
    EMPTY_SLOT_DIVISOR = 4,       /* the constant is this part of the mean size of a slot */
    HEAVY_FACTOR = 4,             /* a heavy slot has this many times the mean load of its shard's slots */
    TOLERANCE_PERCENT = 5,
    REPAIR_TOLERANCE_PERCENT = 25,
};

struct share {
    struct draft_shard *shard;
    double weight, remainder;
    int64_t load, wanted;
    slot_t *slots; /* that it has not given away, in ascending order */
    unsigned slot_count, fair_slots, taken_slots;
    uint64_t taken_bytes;
    bool is_new, is_fixed;
};

struct shares {
    struct draft *d;
    struct share *of, *end;
    bool by_load;
    int64_t total;
    struct plan_move *moves;
    size_t move_count;
    int64_t load[SLOTS];
    slot_t slots[SLOTS];
    bool chosen[SLOTS];
};

static uint64_t bytes_of(const struct draft *d, unsigned slot)
{
    const struct draft_shard *s = draft_owner(d, slot);

    return s == NULL ? 0 : s->has_slot_bytes ? d->inventory->slot_bytes[slot] : s->bytes / s->slot_count;
}

/* A slot cannot be divided, so it counts for half a share at most. Its shard would otherwise give away all its other slots. */
static void weigh_slots(struct shares *all)
{
    const struct draft *d = all->d;
    uint64_t bytes = 0, bytes_max;

    all->by_load = d->goal->balance == PLAN_BALANCE_LOAD && d->goal->job != PLAN_JOB_CREATE;
    EACH_SHARD (s, d) {
        bytes += s->has_slot_bytes ? s->bytes : 0;
        all->by_load &= s->has_slot_bytes || s->bytes <= UNSIZED_BYTES_MAX;
    }
    all->by_load &= bytes >= SIZED_BYTES_MIN && bytes < INT64_MAX / SLOTS;
    bytes_max = bytes / (2 * d->shard_count);
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        const struct draft_shard *owner = draft_owner(d, slot);
        uint64_t own = d->inventory->slot_bytes[slot];
        struct share *s;

        if (owner == NULL)
            continue;
        all->load[slot] = all->by_load ? (int64_t)((own < bytes_max ? own : bytes_max) + bytes / SLOTS / EMPTY_SLOT_DIVISOR) : 1;
        s = &all->of[owner - d->shards];
        check(s->slots != NULL);
        s->slots[s->slot_count++] = (slot_t)slot;
        s->load += all->load[slot];
        all->total += all->load[slot];
    }
}

/* Returns NULL if no shard may hold slots. */
static struct shares *shares_new(struct draft *d)
{
    struct shares *all;
    double greatest = 0;
    size_t used = 0;

    EACH_SHARD (s, d)
        if (!s->dissolves && s->master->wish->weight > greatest)
            greatest = s->master->wish->weight;
    if (greatest == 0) {
        draft_hold(d, PLAN_REFUSED, NULL, "The weights are all 0.");
        return NULL;
    }
    all = xcalloc(1, sizeof *all);
    all->d = d;
    all->of = all->end = xcalloc(d->shard_count, sizeof *all->of);
    EACH_SHARD (s, d) {
        double weight = s->dissolves ? 0 : s->master->wish->weight / greatest;

        *all->end++ = (struct share){.shard = s, .weight = weight, .slots = all->slots + used};
        used += s->slot_count;
    }
    weigh_slots(all);
    return all;
}

static void shares_free(struct shares *all)
{
    for (size_t i = 0; i < all->move_count; i++)
        free(all->moves[i].slots);
    free(all->moves);
    free(all->of);
    free(all);
}

/* Divides what the fixed shards do not hold, by largest remainder. A tie goes to the shard that has more, which saves a move. */
static void divide(struct shares *all)
{
    int64_t amount = all->total, left;
    double weights = 0;

    for (const struct share *s = all->of; s < all->end; s++) {
        amount -= s->is_fixed ? s->load : 0;
        weights += s->is_fixed ? 0 : s->weight;
    }
    left = all->total;
    for (struct share *s = all->of; s < all->end; s++) {
        double exact = s->is_fixed ? (double)s->load : s->weight > 0 ? (double)amount * s->weight / weights : 0;

        s->wanted = (int64_t)exact;
        s->remainder = s->is_fixed || s->weight == 0 ? -1 : exact - (double)s->wanted;
        left -= s->wanted;
    }
    for (; left > 0 && !all->by_load; left--) {
        struct share *best = all->of;

        for (struct share *s = all->of; s < all->end; s++)
            if (s->remainder > best->remainder + 1e-9 ||
                (s->remainder > best->remainder - 1e-9 && s->load - s->wanted > best->load - best->wanted))
                best = s;
        best->wanted++;
        best->remainder = -1;
    }
}

static bool is_below(int64_t value, int64_t wanted, int percent)
{
    return value < wanted - wanted * percent / 100;
}

/* An interrupted job may have filled a new shard in part. A repair has no list of new nodes, and knows such a shard by its size alone. */
static bool is_unfilled(const struct shares *all, const struct share *s)
{
    bool is_repair = all->d->goal->job == PLAN_JOB_REPAIR;
    int tolerance = is_repair ? REPAIR_TOLERANCE_PERCENT : all->by_load ? TOLERANCE_PERCENT : 0;
    bool has_newcomer = false;

    for (const struct draft_node *n = s->shard->nodes; n != NULL && !is_repair; n = n->next) {
        bool is_newcomer = n->wish->joins && n->wish->shard_of == INVENTORY_NONE;

        if (!is_newcomer && all->d->goal->shards == 0)
            return false;
        has_newcomer |= is_newcomer;
    }
    if (!is_repair && !has_newcomer && s->slot_count > 0)
        return false;
    return is_below(s->load, s->wanted, tolerance) && is_below(s->slot_count, s->fair_slots, tolerance);
}

/* Sets what each shard should hold. Returns false if nothing needs to move. */
static bool set_targets(struct shares *all)
{
    bool grows = false, shrinks = false, is_uneven = false, has_changed = true;

    divide(all);
    for (struct share *s = all->of; s < all->end; s++) {
        s->fair_slots = (unsigned)(s->wanted * SLOTS / all->total);
        s->is_new = is_unfilled(all, s);
        grows |= s->is_new;
        shrinks |= s->weight == 0 && s->slot_count > 0;
        is_uneven |= is_below(s->load, s->wanted, TOLERANCE_PERCENT) || is_below(s->wanted, s->load, TOLERANCE_PERCENT);
    }
    if (all->d->goal->job == PLAN_JOB_REBALANCE)
        return is_uneven || !all->by_load;
    while (grows != shrinks && has_changed) {
        has_changed = false;
        for (struct share *s = all->of; s < all->end; s++)
            if (grows ? !s->is_new && s->wanted > s->load : s->weight > 0 && s->wanted < s->load)
                s->is_fixed = has_changed = true;
        divide(all);
    }
    return grows || shrinks;
}

static struct plan_move *add_move(struct shares *all, size_t source, const struct share *target, unsigned slot_count)
{
    ALLOC_GROW_BY_COUNT(all->moves, all->move_count);
    all->moves[all->move_count] =
        (struct plan_move){.source = source, .target = target->shard->master->index, .slots = xcalloc(slot_count, sizeof(slot_t))};
    return &all->moves[all->move_count++];
}

struct transfer {
    struct share *from, *to;
    int64_t left; /* of the load to move */
    unsigned count;
};

static bool improves(const struct shares *all, const struct transfer *t, int64_t load)
{
    if (!all->by_load || t->from->weight == 0)
        return true;
    return load < t->from->load && (double)(2 * t->to->load + load) * t->from->weight < (double)(2 * t->from->load - load) * t->to->weight;
}

/* Chooses among the slots above a given load, from the highest slot down, until only `reserve` is left to move. */
static void choose_slots(struct shares *all, struct transfer *t, int64_t load_above, int64_t reserve)
{
    for (unsigned i = t->from->slot_count; i-- > 0 && t->left > reserve;) {
        slot_t slot = t->from->slots[i];
        int64_t load = all->load[slot];

        if (all->chosen[slot] || load <= load_above || load / 2 > t->left - reserve || !improves(all, t, load))
            continue;
        all->chosen[slot] = true;
        t->left -= load;
        t->from->load -= load;
        t->to->load += load;
        t->count++;
    }
}

/* Heavy slots carry as much of the load as lets the light ones even out the numbers of slots too. */
static void choose_heavy_slots(struct shares *all, struct transfer *t)
{
    const struct share *from = t->from, *to = t->to;
    int64_t heavy = HEAVY_FACTOR * from->load / from->slot_count, light_load = 0, light_count = 0;
    int64_t lacking = (int64_t)to->fair_slots - to->slot_count - to->taken_slots, spare = (int64_t)from->slot_count - from->fair_slots;
    int64_t count = lacking < spare ? lacking : spare;

    for (unsigned i = 0; i < from->slot_count; i++) {
        if (all->load[from->slots[i]] <= heavy) {
            light_load += all->load[from->slots[i]];
            light_count++;
        }
    }
    choose_slots(all, t, heavy, count > 0 && light_count > 0 ? count * light_load / light_count : 0);
}

/* Moves about `amount` of load, and returns how much it was. */
static int64_t transfer(struct shares *all, struct share *from, struct share *to, int64_t amount)
{
    struct transfer t = {.from = from, .to = to, .left = amount};
    struct plan_move *move;
    unsigned kept = 0;

    choose_heavy_slots(all, &t);
    choose_slots(all, &t, 0, 0);
    if (t.count == 0)
        return 0;
    move = add_move(all, from->shard->master->index, to, t.count);
    for (unsigned i = 0; i < from->slot_count; i++) {
        slot_t slot = from->slots[i];

        if (all->chosen[slot])
            move->slots[move->slot_count++] = slot;
        else
            from->slots[kept++] = slot;
    }
    from->slot_count = kept;
    to->taken_slots += t.count;
    return amount - t.left;
}

/* The shard that lacks most among those that have given nothing. */
static struct share *emptiest(const struct shares *all)
{
    struct share *best = NULL;

    for (struct share *s = all->of; s < all->end; s++)
        if (s->weight > 0 && s->slot_count == s->shard->slot_count && (best == NULL || s->wanted - s->load > best->wanted - best->load))
            best = s;
    return best;
}

/* Slots of equal load are interchangeable, so the first taker gets the lowest of those that a shard gives. */
static void order_slots(struct shares *all, size_t first_move, slot_t *given)
{
    size_t count = 0;

    for (size_t i = all->move_count; i-- > first_move; count += all->moves[i].slot_count)
        memcpy(given + count, all->moves[i].slots, all->moves[i].slot_count * sizeof *given);
    for (size_t i = first_move; i < all->move_count; given += all->moves[i++].slot_count)
        memcpy(all->moves[i].slots, given, all->moves[i].slot_count * sizeof *given);
}

/* What one shard cannot give, because its slots are too coarse, is carried over to the next. */
static void make_moves(struct shares *all)
{
    int64_t due = 0;

    for (struct share *from = all->of; from < all->end; from++) {
        size_t first_move = all->move_count;
        struct share *rest;

        if (from->load <= from->wanted || from->taken_slots > 0)
            continue;
        due += from->load - from->wanted;
        for (struct share *to = all->of; to < all->end && due > 0 && from->slot_count > 0; to++)
            if (to->load < to->wanted && to->slot_count == to->shard->slot_count)
                due -= transfer(all, from, to, due < to->wanted - to->load ? due : to->wanted - to->load);
        while (from->weight == 0 && from->slot_count > 0 && (rest = emptiest(all)) != NULL)
            due -= transfer(all, from, rest, all->load[from->slots[from->slot_count - 1]]);
        if (!all->by_load)
            order_slots(all, first_move, from->slots + from->slot_count);
    }
}

/* The slots must have the wanted number of copies from the moment they arrive, unless the operator moves them by hand. */
static bool can_take(struct draft *d, const struct share *share)
{
    struct draft_shard *s = share->shard;
    unsigned copies = 0;

    EACH_NODE (n, d) {
        if (n->is->master != s->master->index)
            continue;
        if (n->is->up && !safety_has_space(d, n, share->taken_bytes))
            return false;
        copies += n->has_copy;
    }
    if (copies >= d->copies || d->goal->job == PLAN_JOB_REBALANCE || (d->goal->accepts_risk && s->slot_count > 0))
        return true;
    EACH_NODE (n, d)
        if ((n->target == s || n->shard == s) && !safety_is_ready(d, n))
            return false;
    return draft_hold(d, d->goal->job == PLAN_JOB_REPAIR || s->placed_count >= d->copies ? PLAN_WAIT : PLAN_REFUSED, s->master,
                      "The shard of %s cannot take slots while it has only %u of %u copies.", draft_name(d, s->master), copies, d->copies);
}

static bool moves_are_safe(struct shares *all)
{
    struct draft *d = all->d;

    for (struct share *s = all->of; s < all->end; s++) {
        struct draft_node *master = s->shard->master;

        for (struct plan_move *move = all->moves; move < all->moves + all->move_count; move++) {
            if (move->target != master->index)
                continue;
            for (unsigned i = 0; i < move->slot_count; i++)
                move->bytes += bytes_of(d, move->slots[i]);
            s->taken_bytes += move->bytes;
        }
        if (master->is->cannot_migrate && (s->taken_slots > 0 || s->slot_count < s->shard->slot_count))
            return draft_hold(d, PLAN_REFUSED, master, "Master %s does not support atomic slot migration.", draft_name(d, master));
        if (s->taken_slots > 0 && !can_take(d, s))
            return false;
    }
    return true;
}

static bool give_step(struct shares *all, enum plan_kind kind)
{
    struct draft *d = all->d;
    const char *verb = kind == PLAN_MOVE ? "Move" : "Assign";
    unsigned slots = 0, takers = 0;

    for (const struct share *s = all->of; s < all->end; s++) {
        slots += s->taken_slots;
        takers += s->taken_slots > 0;
    }
    if (takers == 1)
        draft_act(d, kind, NULL, NULL, "%s %u slot%s to %s.", verb, slots, slots == 1 ? "" : "s",
                  draft_name(d, d->by_index[all->moves[0].target]));
    else
        draft_act(d, kind, NULL, NULL, "%s %u slots to %u masters.", verb, slots, takers);
    for (const struct share *s = all->of; s < all->end; s++)
        d->step->bytes += s->taken_bytes;
    d->step->moves = all->moves;
    d->step->move_count = all->move_count;
    all->moves = NULL;
    all->move_count = 0;
    return true;
}

bool shares_move(struct draft *d)
{
    struct shares *all = shares_new(d);
    bool moves;

    if (all == NULL)
        return false;
    if (set_targets(all))
        make_moves(all);
    moves = all->move_count > 0 && moves_are_safe(all) && give_step(all, PLAN_MOVE);
    shares_free(all);
    return moves;
}

bool shares_assign(struct draft *d)
{
    struct shares *all = shares_new(d);
    unsigned slot = 0, left = d->unowned_slots;

    if (all == NULL)
        return false;
    all->total = SLOTS;
    divide(all);
    for (struct share *s = all->of; s < all->end && left > 0; s++) {
        struct plan_move *move;

        if (s->wanted <= s->load)
            continue;
        s->taken_slots = s->wanted - s->load < left ? (unsigned)(s->wanted - s->load) : left;
        left -= s->taken_slots;
        for (move = add_move(all, INVENTORY_NONE, s, s->taken_slots); move->slot_count < s->taken_slots; slot++)
            if (draft_owner(d, slot) == NULL)
                move->slots[move->slot_count++] = (slot_t)slot;
    }
    give_step(all, PLAN_ASSIGN);
    shares_free(all);
    return true;
}
