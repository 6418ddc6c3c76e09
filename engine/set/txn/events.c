/*
 * events.c - events of a transaction: collected while its commands run, handed on when it is in the log.
 *
 * t->listens is 0 while nobody listens: then the list holds only outputs.
 *
 * (1) A transaction that has anything to release appends its frame and releases under one lock. So all listeners hear of transactions in
 *     the order of the log, never before the frame is there, and nothing falls between two events of one transaction.
 * (2) A transaction with nothing to release does not take that lock.
 */
#include "engine/set/txn/txn_priv.h"

#include "base/array.h"
#include "base/check.h"

enum { RELEASE_SPINS = 200 };
enum { SEARCHED_MAX = 64, SEARCHED_NEAR = 8 }; /* entries of a large command: its keys' changes stand side by side */

struct key_event {
    struct txn_output *output; /* not NULL: the entry is this output and nothing else */
    enum event_class class;
    unsigned db;
    const char *name;
    size_t key_at, key_size; /* in event_keys */
};

static void append(struct txn_events *e, struct key_event event)
{
    if (e->count == e->capacity) {
        e->capacity = e->capacity != 0 ? 2 * e->capacity : 8;
        e->list = array_grow(e->list, e->capacity, sizeof *e->list);
    }
    e->list[e->count++] = event;
}

static void add(struct txn *t, unsigned db, struct slice key, enum event_class class, const char *name)
{
    struct txn_events *e = &t->events;

    if ((t->listens & class) == 0)
        return;
    append(e, (struct key_event){.class = class, .db = db, .name = name, .key_at = e->keys.size, .key_size = key.size});
    buf_append_slice(&e->keys, key);
}

void txn_add_output(struct txn *t, struct txn_output *output)
{
    check(t->open || t->locks.lent);
    append(&t->events, (struct key_event){.output = output});
}

void events_clear(struct txn *t)
{
    for (size_t i = 0; i < t->events.count; i++)
        if (t->events.list[i].output != NULL)
            t->events.list[i].output->discard(t->events.list[i].output);
    t->events.count = 0;
    buf_reset(&t->events.keys);
    if (t->events.capacity > ARRAY_KEPT_ITEMS_MAX) {
        array_free(t->events.list);
        t->events.list = NULL;
        t->events.capacity = 0;
    }
}

void events_free(struct txn *t)
{
    array_free(t->events.list);
    buf_free(&t->events.keys);
}

void events_listen(struct txn *t)
{
    if (t->options.replay || t->command_changed)
        return;
    if (t->listens == 0)
        t->events.touched = t->changes.touched_count;
    t->listens = atomic_load_explicit(&txns_of(t->set)->listens, memory_order_relaxed);
    if ((t->listens & EVENTS_LOST) != 0)
        t->listens |= LOST_CLASSES;
}

/* ---- While a command runs ---- */

void txn_reports(struct txn *t, const struct event_rule *rule)
{
    t->events.rule = rule;
}

void txn_event_moved(struct txn *t, unsigned db, struct slice key, enum event_class class, const char *name)
{
    if (__builtin_expect(t->listens == 0, 1))
        return;
    add(t, db, key, class, name);
    for (size_t i = t->events.touched; i < t->changes.touched_count; i++)
        if (t->changes.touched[i].db == db && slice_equal(obj_key(t->changes.touched[i].o), key))
            t->changes.touched[i].told = true;
}

void txn_event(struct txn *t, struct slice key, enum event_class class, const char *name)
{
    bool gone = false;

    if (__builtin_expect(t->listens == 0, 1))
        return;
    for (size_t i = t->events.touched; i < t->changes.touched_count; i++) {
        const struct touched *entry = &t->changes.touched[i];

        if (!entry->told && entry->db == t->db && slice_equal(obj_key(entry->o), key))
            gone = (entry->o->state & STATE_TOMB) != 0;
    }
    txn_event_moved(t, t->db, key, class, name);
    if (gone)
        add(t, t->db, key, EVENT_GENERIC, "del");
}

void events_new(struct txn *t)
{
    unsigned how = t->events.rule != NULL ? t->events.rule->how : 0;
    struct touched *entry = &t->changes.touched[t->changes.touched_count - 1];

    for (size_t i = t->events.touched; (how & EVENT_REPLACES) != 0 && i + 1 < t->changes.touched_count; i++)
        if (t->changes.touched[i].o == entry->o && !t->changes.touched[i].told)
            return;
    if ((how & EVENT_EACH) != 0)
        entry->fresh = true;
    else
        add(t, entry->db, obj_key(entry->o), EVENT_NEW, "new");
}

void events_miss(struct txn *t, struct slice key, unsigned how)
{
    if (t->events.rule != NULL && (t->events.rule->how & how) != 0)
        add(t, t->db, key, EVENT_MISS, "keymiss");
}

void events_expired(struct txn *t, struct obj *o)
{
    add(t, o->db, obj_key(o), EVENT_EXPIRED, "expired");
    t->changes.touched[t->changes.touched_count - 1].told = true; /* its deletion */
}

/* ---- The keys that were changed ---- */

struct set_changes {
    struct set *set;
    struct txn *txn;             /* NULL: slots were dropped, and `names` has the keys */
    const struct touched *first;
    const struct slice *names;
    size_t count;
};

bool set_changes_next(const struct set_changes *c, size_t *at, struct slice *key)
{
    if (c->txn == NULL) {
        if (*at >= c->count)
            return false;
        *key = c->names[(*at)++];
        return true;
    }
    while (*at < c->count && *at > 0 && c->first[*at].o == c->first[*at - 1].o)
        ++*at;
    if (*at >= c->count)
        return false;
    *key = obj_key(c->first[(*at)++].o);
    return true;
}

const void *set_changes_client(const struct set_changes *c)
{
    return c->txn != NULL ? c->txn->options.client : NULL;
}

void set_changes_add_output(const struct set_changes *c, struct txn_output *output)
{
    if (c->txn != NULL)
        txn_add_output(c->txn, output);
    else
        set_release_output(c->set, output);
}

/* ---- The end of a command ---- */

/* Whether an earlier entry of the command has spoken for the object. */
static bool is_again(const struct txn *t, size_t i)
{
    size_t from = t->events.touched;

    if (i - from > SEARCHED_MAX)
        from = i - SEARCHED_NEAR;
    for (size_t k = from; k < i; k++)
        if (t->changes.touched[k].o == t->changes.touched[i].o && !t->changes.touched[k].told)
            return true;
    return false;
}

static void report(struct txn *t, const struct event_rule *rule, const struct touched *entry)
{
    struct slice key = obj_key(entry->o);
    bool gone = (entry->o->state & STATE_TOMB) != 0;

    if (entry->fresh)
        add(t, entry->db, key, EVENT_NEW, "new");
    if (rule->name != NULL && (!gone || (rule->how & EVENT_THEN_DEL) != 0)) {
        if (!entry->timed || (rule->how & EVENT_OR_EXPIRE) == 0)
            add(t, entry->db, key, rule->class, rule->name);
        if (entry->timed && (rule->how & (EVENT_OR_EXPIRE | EVENT_AND_EXPIRE)) != 0)
            add(t, entry->db, key, EVENT_GENERIC, "expire");
    }
    if (gone)
        add(t, entry->db, key, EVENT_GENERIC, "del");
}

void events_command(struct txn *t)
{
    const struct event_rule *rule = t->events.rule;
    bool removes = t->account.role == ACCOUNT_KEEPER || t->account.role == ACCOUNT_EVICTOR;
    bool only_lost = (t->listens & ~(unsigned)(EVENTS_LOST | LOST_CLASSES)) == 0; /* events_expired has reported them */

    for (size_t i = t->events.touched; i < t->changes.touched_count && (removes || !only_lost); i++) {
        const struct touched *entry = &t->changes.touched[i];

        if (entry->told)
            continue;
        if (t->account.role == ACCOUNT_KEEPER) /* whatever it removes has expired */
            add(t, entry->db, obj_key(entry->o), EVENT_EXPIRED, "expired");
        else if (t->account.role == ACCOUNT_EVICTOR)
            add(t, entry->db, obj_key(entry->o), EVENT_EVICTED, "evicted");
        else if (rule != NULL && ((rule->how & EVENT_EACH) != 0 || !is_again(t, i)))
            report(t, rule, entry);
    }
    if ((t->listens & EVENTS_CHANGES) != 0 && t->changes.touched_count > t->events.touched) {
        const struct set_changes changes = {.txn = t, .first = t->changes.touched + t->events.touched,
                                            .count = t->changes.touched_count - t->events.touched};

        txns_of(t->set)->listener.changed(txns_of(t->set)->listener.context, &changes);
    }
    t->events.touched = t->changes.touched_count;
    t->events.rule = NULL;
}

/* ---- The end of the transaction ---- */

static bool reports_changes(const struct txn *t, const struct events_part *part)
{
    return (t->listens & EVENTS_CHANGES) != 0 && part->touched_end > part->touched;
}

bool events_any(const struct txn *t, const struct events_part *part)
{
    return part->events_end > part->events || reports_changes(t, part);
}

void events_lock(struct set *s)
{
    if (!lock_try(&txns_of(s)->release, RELEASE_SPINS))
        pthread_mutex_lock(&txns_of(s)->release);
}

void events_release(struct txn *t, const struct events_part *part, bool logged)
{
    const struct set_listener *listener = &txns_of(t->set)->listener;

    for (size_t i = part->events; i < part->events_end; i++) {
        struct key_event *e = &t->events.list[i];

        if (e->output != NULL)
            e->output->release(e->output, logged);
        else
            listener->event(listener->context, e->db, e->class, e->name, slice_of(t->events.keys.data + e->key_at, e->key_size));
        e->output = NULL;
    }
    if (reports_changes(t, part))
        listener->committed(listener->context, &(struct set_changes){.txn = t, .first = t->changes.touched + part->touched,
                                                                     .count = part->touched_end - part->touched});
    pthread_mutex_unlock(&txns_of(t->set)->release);
}

/* ---- Without a transaction ---- */

void set_release_output(struct set *s, struct txn_output *output)
{
    events_lock(s);
    output->release(output, false);
    pthread_mutex_unlock(&txns_of(s)->release);
}

void set_report_dropped(struct set *s, const struct slice *keys, size_t count)
{
    const struct set_changes changes = {.set = s, .names = keys, .count = count};

    if ((atomic_load(&txns_of(s)->listens) & EVENTS_CHANGES) == 0 || count == 0)
        return;
    txns_of(s)->listener.changed(txns_of(s)->listener.context, &changes);
    events_lock(s);
    txns_of(s)->listener.committed(txns_of(s)->listener.context, &changes);
    pthread_mutex_unlock(&txns_of(s)->release);
}

/* ---- Listeners ---- */

void set_listen(struct set *s, const struct set_listener *listener)
{
    txns_of(s)->listener = *listener;
}

static void listens_replace(struct set *s, unsigned mask, unsigned bits)
{
    unsigned old = atomic_load(&txns_of(s)->listens);

    while (!atomic_compare_exchange_weak(&txns_of(s)->listens, &old, (old & ~mask) | bits))
        ;
}

void set_listen_for(struct set *s, unsigned classes, bool changes)
{
    listens_replace(s, ~(unsigned)EVENTS_LOST, classes | (changes ? EVENTS_CHANGES : 0));
}

void set_listen_for_lost(struct set *s, bool on)
{
    listens_replace(s, EVENTS_LOST, on ? EVENTS_LOST : 0);
}
