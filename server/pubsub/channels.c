/*
 * channels.c - who listens to what: three tables of names, each with its subscribers.
 *
 * (1) A channel is in its table as long as it has subscribers. One whose slot has gone is taken out first and emptied later,
 *     by the workers that serve its subscribers.
 * (2) Publishers and deliveries share the lock; only a change of subscriptions excludes them.
 */
#include "server/pubsub/pubsub_priv.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/hash.h"
#include "server/acl/acl.h"
#include "server/client/clients.h"
#include "server/node/node.h"
#include "server/run/session.h"
#include "server/stat/watch.h"

enum { BUCKETS_MIN = 64 };

/* ---- Names ---- */

struct channel *channel_find(const struct pubsub *p, enum channel_kind kind, struct slice name)
{
    const struct names *names = &p->names[kind];
    uint32_t hash = hash_name(name);
    struct channel *c = names->capacity != 0 ? names->buckets[hash & (names->capacity - 1)] : NULL;

    while (c != NULL && (c->hash != hash || !slice_equal(channel_name(c), name)))
        c = c->next;
    return c;
}

static void names_grow(struct names *names)
{
    size_t capacity = names->capacity != 0 ? 2 * names->capacity : BUCKETS_MIN;
    struct channel **buckets = xcalloc(capacity, sizeof *buckets), *next;

    for (size_t i = 0; i < names->capacity; i++)
        for (struct channel *c = names->buckets[i]; c != NULL; c = next) {
            struct channel **bucket = &buckets[c->hash & (capacity - 1)];

            next = c->next;
            c->next = *bucket;
            *bucket = c;
        }
    free(names->buckets);
    names->buckets = buckets;
    names->capacity = capacity;
}

static struct channel *channel_add(struct pubsub *p, enum channel_kind kind, struct slice name)
{
    struct names *names = &p->names[kind];
    struct channel *c = xcalloc(1, sizeof *c + name.size), **bucket;

    if (names->count >= names->capacity)
        names_grow(names);
    atomic_init(&c->references, 1);
    c->hash = hash_name(name);
    c->kind = kind;
    c->listed = true;
    c->of_worker = xcalloc(p->workers, sizeof *c->of_worker);
    c->name_size = name.size;
    memcpy(c->name, name.data, name.size);
    bucket = &names->buckets[c->hash & (names->capacity - 1)];
    c->next = *bucket;
    *bucket = c;
    names->count++;
    return c;
}

static void channel_unlist(struct pubsub *p, struct channel *c)
{
    struct names *names = &p->names[c->kind];
    struct channel **at = &names->buckets[c->hash & (names->capacity - 1)];

    while (*at != c)
        at = &(*at)->next;
    *at = c->next;
    c->listed = false;
    names->count--;
}

void channel_unref(struct channel *c)
{
    if (atomic_fetch_sub(&c->references, 1) != 1)
        return;
    free(c->seats);
    free(c->of_worker);
    free(c);
}

/* ---- Seats ---- */

/* By the shorter of the two lists that have it. */
static struct seat *seat_find(const struct subscriber *who, const struct channel *c)
{
    struct seat *seat;

    if (c->count <= who->count[c->kind]) {
        for (size_t i = 0; i < c->count; i++)
            if (c->seats[i]->who == who)
                return c->seats[i];
        return NULL;
    }
    for (seat = who->first[c->kind]; seat != NULL && seat->where != c;)
        seat = seat->next;
    return seat;
}

/* The name, too: its channel may be there for this subscriber alone. */
static size_t seat_bytes(const struct channel *c)
{
    return sizeof(struct seat) + sizeof(struct seat *) + c->name_size;
}

static void seat_take(struct pubsub *p, struct subscriber *who, struct channel *c)
{
    struct seat *seat = xcalloc(1, sizeof *seat);

    ALLOC_GROW(c->seats, c->count, c->capacity, 4);
    *seat = (struct seat){.who = who, .where = c, .at = c->count, .since = p->published, .next = who->first[c->kind]};
    c->seats[c->count++] = seat;
    c->of_worker[who->worker]++;
    if (seat->next != NULL)
        seat->next->previous = seat;
    who->first[c->kind] = seat;
    who->count[c->kind]++;
    who->bytes += seat_bytes(c);
}

void seat_leave(struct pubsub *p, struct seat *seat)
{
    struct subscriber *who = seat->who;
    struct channel *c = seat->where;

    c->seats[seat->at] = c->seats[--c->count];
    c->seats[seat->at]->at = seat->at;
    c->of_worker[who->worker]--;
    *(seat->previous != NULL ? &seat->previous->next : &who->first[c->kind]) = seat->next;
    if (seat->next != NULL)
        seat->next->previous = seat->previous;
    who->count[c->kind]--;
    who->bytes -= seat_bytes(c);
    free(seat);
    if (c->count == 0 && c->listed) {
        channel_unlist(p, c);
        channel_unref(c);
    }
}

void subscriber_note(struct subscriber *who)
{
    const size_t *count = who->count;

    atomic_store(&who->session->subscriptions, (unsigned)(count[CHANNEL_PLAIN] + count[CHANNEL_PATTERN]));
    atomic_store(&who->session->shard_subscriptions, (unsigned)count[CHANNEL_SHARD]);
    client_set_subscriptions(who->client, (unsigned)count[CHANNEL_PLAIN], (unsigned)count[CHANNEL_PATTERN],
                             (unsigned)count[CHANNEL_SHARD]);
    client_set_subscription_bytes(who->client, who->bytes);
}

/* ---- Sessions ---- */

void pubsub_subscribe(struct pubsub *p, struct session *s, enum channel_kind kind, struct slice name)
{
    struct subscriber *who = s->pubsub;
    struct channel *c;

    if (who == NULL) {
        who = s->pubsub = xcalloc(1, sizeof *who);
        *who = (struct subscriber){.session = s, .client = s->client, .worker = client_worker(s->client)};
    }
    pthread_rwlock_wrlock(&p->lock);
    if ((c = channel_find(p, kind, name)) == NULL)
        c = channel_add(p, kind, name);
    if (seat_find(who, c) == NULL)
        seat_take(p, who, c);
    subscriber_note(who);
    pthread_rwlock_unlock(&p->lock);
}

void pubsub_unsubscribe(struct pubsub *p, struct session *s, enum channel_kind kind, struct slice name)
{
    struct subscriber *who = s->pubsub;
    struct channel *c;
    struct seat *seat;

    if (who == NULL)
        return;
    pthread_rwlock_wrlock(&p->lock);
    if ((c = channel_find(p, kind, name)) != NULL && (seat = seat_find(who, c)) != NULL)
        seat_leave(p, seat);
    subscriber_note(who);
    pthread_rwlock_unlock(&p->lock);
}

bool pubsub_first(struct pubsub *p, const struct session *s, enum channel_kind kind, struct buf *name)
{
    const struct subscriber *who = s->pubsub;
    const struct seat *first;

    if (who == NULL)
        return false;
    pthread_rwlock_rdlock(&p->lock);
    buf_clear(name);
    if ((first = who->first[kind]) != NULL)
        buf_append_slice(name, channel_name(first->where));
    pthread_rwlock_unlock(&p->lock);
    return first != NULL;
}

static void on_session_end(void *context, struct session *s)
{
    struct pubsub *p = context;
    struct subscriber *who = s->pubsub;

    if (who == NULL)
        return;
    pthread_rwlock_wrlock(&p->lock);
    for (int kind = 0; kind < CHANNEL_KINDS; kind++)
        while (who->first[kind] != NULL)
            seat_leave(p, who->first[kind]);
    subscriber_note(who);
    pthread_rwlock_unlock(&p->lock);
    free(who);
    s->pubsub = NULL;
}

void pubsub_slots_gone(struct pubsub *p, pubsub_gone *gone, void *context)
{
    struct names *names = &p->names[CHANNEL_SHARD];
    struct channel *next;

    if (names->count == 0)
        return;
    pthread_rwlock_wrlock(&p->lock);
    for (size_t i = 0; i < names->capacity; i++)
        for (struct channel *c = names->buckets[i]; c != NULL; c = next) {
            next = c->next;
            if (!gone(context, hash_slot(channel_name(c))))
                continue;
            channel_unlist(p, c);
            delivery_gone(p, c);
            channel_unref(c);
        }
    pthread_rwlock_unlock(&p->lock);
}

/* With the users' lock held, so that sessions keep their users. What was not allowed before either is left alone. */
static void on_rules_changed(void *context, const struct acl_user *user, const struct rules *before, const struct rules *now,
                             struct session *caller)
{
    struct pubsub *p = context;

    pthread_rwlock_rdlock(&p->lock);
    for (int kind = 0; kind < CHANNEL_KINDS; kind++)
        for (size_t i = 0; i < p->names[kind].capacity; i++)
            for (const struct channel *c = p->names[kind].buckets[i]; c != NULL; c = c->next) {
                bool is_pattern = kind == CHANNEL_PATTERN;

                if (rules_allow_channel(now, channel_name(c), is_pattern) || !rules_allow_channel(before, channel_name(c), is_pattern))
                    continue;
                for (size_t k = 0; k < c->count; k++)
                    if (c->seats[k]->who->session == caller)
                        caller->close_after_reply |= acl_session_has(caller, user);
                    else if (acl_session_has(c->seats[k]->who->session, user))
                        client_close(c->seats[k]->who->client);
            }
    pthread_rwlock_unlock(&p->lock);
}

/* ---- Looking ---- */

size_t pubsub_count(const struct pubsub *p, enum channel_kind kind)
{
    return atomic_load_explicit(&p->names[kind].count, memory_order_relaxed);
}

bool pubsub_has_listeners(const struct pubsub *p, enum channel_kind kind)
{
    return pubsub_count(p, kind) > 0 || (kind == CHANNEL_PLAIN && pubsub_count(p, CHANNEL_PATTERN) > 0);
}

size_t pubsub_subscribers(struct pubsub *p, enum channel_kind kind, struct slice name)
{
    const struct channel *c;
    size_t count;

    pthread_rwlock_rdlock(&p->lock);
    c = channel_find(p, kind, name);
    count = c != NULL ? c->count : 0;
    pthread_rwlock_unlock(&p->lock);
    return count;
}

void pubsub_list(struct pubsub *p, enum channel_kind kind, pubsub_each *each, void *context)
{
    const struct names *names = &p->names[kind];

    pthread_rwlock_rdlock(&p->lock);
    for (size_t i = 0; i < names->capacity; i++)
        for (const struct channel *c = names->buckets[i]; c != NULL; c = c->next)
            each(context, channel_name(c));
    pthread_rwlock_unlock(&p->lock);
}

/* ---- Life ---- */

static uint64_t channels_gauge(void *context)
{
    return pubsub_count(context, CHANNEL_PLAIN);
}

static uint64_t patterns_gauge(void *context)
{
    return pubsub_count(context, CHANNEL_PATTERN);
}

static uint64_t shard_gauge(void *context)
{
    return pubsub_count(context, CHANNEL_SHARD);
}

struct pubsub *pubsub_new(struct node *n)
{
    struct pubsub *p = xcalloc(1, sizeof *p);
    pthread_rwlockattr_t writers_first;

    p->node = n;
    p->workers = node_workers(n);
    pthread_rwlockattr_init(&writers_first);
    pthread_rwlockattr_setkind_np(&writers_first, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&p->lock, &writers_first);
    pthread_rwlockattr_destroy(&writers_first);
    pthread_mutex_init(&p->listen_lock, NULL);
    delivery_open(p);
    received_open(p);
    tracking_open(p);
    keyspace_open(p);
    node_add_session_end(n, on_session_end, p);
    if (node_acl(n) != NULL)
        acl_on_change(node_acl(n), on_rules_changed, p);
    watch_gauge_add(node_watch(n), "pubsub_channels", channels_gauge, p);
    watch_gauge_add(node_watch(n), "pubsub_patterns", patterns_gauge, p);
    watch_gauge_add(node_watch(n), "pubsubshard_channels", shard_gauge, p);
    return p;
}

void pubsub_free(struct pubsub *p)
{
    if (p == NULL)
        return;
    tracking_close(p);
    received_close(p);
    delivery_close(p);
    pthread_mutex_destroy(&p->listen_lock);
    for (int kind = 0; kind < CHANNEL_KINDS; kind++) {
        check(p->names[kind].count == 0);
        free(p->names[kind].buckets);
    }
    pthread_rwlock_destroy(&p->lock);
    free(p);
}
