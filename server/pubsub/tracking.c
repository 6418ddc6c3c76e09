/*
 * tracking.c - client side caching: the clients that track, their options and prefixes, and sending them invalidations.
 *
 * A key is remembered with its slot locked, before the reply leaves, and a command's changes are reported with their slots locked, so none
 * is missed. The message is sent when the transaction commits. It goes through the client's own worker and follows the reply that brought
 * the key.
 */
#include "server/pubsub/tracking_priv.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/words.h"
#include "engine/set/txn/events.h"
#include "server/conf/config.h"
#include "server/client/clients.h"
#include "server/node/node.h"
#include "server/run/session.h"
#include "server/stat/watch.h"

/* ---- Trackers ---- */

static struct tracker *tracker_of(const struct session *s)
{
    return s->tracking;
}

void tracker_unref(struct tracking *t, struct tracker *who)
{
    if (atomic_fetch_sub(&who->references, 1) != 1)
        return;
    atomic_fetch_sub_explicit(&t->bytes, ENDED_TRACKER_BYTES, memory_order_relaxed);
    client_unref(who->client);
    client_unref(who->redirect);
    pthread_mutex_destroy(&who->lock);
    free(who);
}

void tracker_tell(struct pubsub *p, struct tracker *who, struct slice keys, const void *client)
{
    struct client *to;
    bool redirected; /* perhaps to itself */

    if (!atomic_load(&who->on))
        return;
    pthread_mutex_lock(&who->lock);
    redirected = who->redirect != NULL;
    to = client_ref(redirected ? who->redirect : who->client);
    pthread_mutex_unlock(&who->lock);
    if (client_is_open(to)) {
        delivery_direct(p, to, redirected ? DIRECT_REDIRECTED : DIRECT_INVALIDATE, keys, to == client);
    } else if (to != who->client) {
        struct buf id = {0};

        buf_append_format(&id, ":%llu\r\n", (unsigned long long)client_id(to));
        atomic_fetch_or(&who->flags, TRACKING_BROKEN);
        client_set_flag(who->client, CLIENT_FLAG_BROKEN_REDIRECT, true);
        delivery_direct(p, who->client, DIRECT_BROKEN, buf_slice(&id), who->client == client);
        buf_free(&id);
    }
    client_unref(to);
}

/* ---- What the node reports ---- */

/* A command that reads has run, and its slots are locked. */
static void on_read(void *context, struct session *s, struct slice key)
{
    struct tracker *who = tracker_of(s);
    unsigned flags = atomic_load_explicit(&who->flags, memory_order_relaxed);

    if ((flags & TRACKING_BCAST) != 0 || ((flags & TRACKING_OPTIN) != 0 && !s->caching) ||
        ((flags & TRACKING_OPTOUT) != 0 && s->caching))
        return;
    if (s->waiter != NULL)
        client_set_flag(s->client, CLIENT_FLAG_SERVED, true);
    tracking_remember(context, who, key);
}

/* What a transaction has changed under a prefix, as an array; its size. */
static size_t keys_under(struct slice prefix, const struct set_changes *changes, struct buf *keys, struct buf *out)
{
    struct slice key;
    size_t count = 0;

    buf_clear(keys);
    buf_clear(out);
    for (size_t at = 0; set_changes_next(changes, &at, &key);)
        if (key.size >= prefix.size && (prefix.size == 0 || memcmp(key.data, prefix.data, prefix.size) == 0)) {
            words_add(keys, key);
            count++;
        }
    words_head(out, count);
    buf_append_slice(out, buf_slice(keys));
    return count;
}

/* BCAST: one message for each prefix. */
static void tell_prefixes(struct pubsub *p, const struct set_changes *changes)
{
    struct tracking *t = p->tracking;
    struct buf keys = {0}, text = {0};

    pthread_rwlock_rdlock(&t->lock);
    for (const struct prefix *prefix = t->first_prefix; prefix != NULL; prefix = prefix->next) {
        if (keys_under(buf_slice(&prefix->name), changes, &keys, &text) == 0)
            continue;
        for (size_t i = 0; i < prefix->count; i++)
            if ((atomic_load(&prefix->who[i]->flags) & TRACKING_NOLOOP) == 0 ||
                prefix->who[i]->client != set_changes_client(changes))
                tracker_tell(p, prefix->who[i], buf_slice(&text), set_changes_client(changes));
    }
    pthread_rwlock_unlock(&t->lock);
    buf_free(&keys);
    buf_free(&text);
}

void tracking_committed(struct pubsub *p, const struct set_changes *changes)
{
    if (atomic_load_explicit(&p->tracking->prefixes, memory_order_relaxed) > 0)
        tell_prefixes(p, changes);
}

void tracking_flushed(struct pubsub *p)
{
    struct tracking *t = p->tracking;

    tracking_forget_all(p);
    pthread_rwlock_rdlock(&t->lock);
    for (struct tracker *who = t->first; who != NULL; who = who->next)
        tracker_tell(p, who, (struct slice){0}, NULL);
    pthread_rwlock_unlock(&t->lock);
}

void tracking_close_of(struct pubsub *p, size_t worker)
{
    struct tracking *t = p->tracking;

    pthread_rwlock_rdlock(&t->lock);
    for (struct tracker *who = t->first; who != NULL; who = who->next) {
        if (client_worker(who->client) == worker)
            client_close(who->client);
        pthread_mutex_lock(&who->lock);
        if (who->redirect != NULL && client_worker(who->redirect) == worker)
            client_close(who->redirect);
        pthread_mutex_unlock(&who->lock);
    }
    pthread_rwlock_unlock(&t->lock);
}

/* ---- Sessions ---- */

static struct prefix *prefix_make(struct tracking *t, struct slice name)
{
    struct prefix *prefix = t->first_prefix;

    while (prefix != NULL && !slice_equal(buf_slice(&prefix->name), name))
        prefix = prefix->next;
    if (prefix != NULL)
        return prefix;
    prefix = xcalloc(1, sizeof *prefix);
    buf_append_slice(&prefix->name, name);
    prefix->next = t->first_prefix;
    t->first_prefix = prefix;
    atomic_fetch_add(&t->prefixes, 1);
    return prefix;
}

static void prefix_join(struct tracking *t, struct tracker *who, struct slice name)
{
    struct prefix *prefix = prefix_make(t, name);
    size_t at = 0;

    while (at < who->prefix_count && slice_compare(buf_slice(&who->prefixes[at]->name), name) < 0)
        at++;
    if (at < who->prefix_count && who->prefixes[at] == prefix)
        return;
    who->prefixes = xrealloc(who->prefixes, (who->prefix_count + 1) * sizeof(struct prefix *));
    prefix->who = xrealloc(prefix->who, (prefix->count + 1) * sizeof(struct tracker *));
    memmove(&who->prefixes[at + 1], &who->prefixes[at], (who->prefix_count - at) * sizeof(struct prefix *));
    who->prefixes[at] = prefix;
    who->prefix_count++;
    prefix->who[prefix->count++] = who;
}

static void prefix_leave(struct tracking *t, struct tracker *who, struct prefix *prefix)
{
    struct prefix **link = &t->first_prefix;

    for (size_t i = 0; i < prefix->count; i++)
        if (prefix->who[i] == who)
            prefix->who[i] = prefix->who[--prefix->count];
    if (prefix->count > 0)
        return;
    while (*link != prefix)
        link = &(*link)->next;
    *link = prefix->next;
    atomic_fetch_sub(&t->prefixes, 1);
    buf_free(&prefix->name);
    free(prefix->who);
    free(prefix);
}

static struct tracker *tracker_add(struct tracking *t, struct client *client)
{
    struct tracker *who = xcalloc(1, sizeof *who);

    atomic_init(&who->references, 1);
    atomic_init(&who->on, true);
    who->client = client_ref(client);
    pthread_mutex_init(&who->lock, NULL);
    who->next = t->first;
    if (who->next != NULL)
        who->next->previous = who;
    t->first = who;
    atomic_fetch_add(&t->trackers, 1);
    return who;
}

void tracking_on(struct pubsub *p, struct session *s, const struct tracking_options *options)
{
    struct tracking *t = p->tracking;
    struct client *before;
    struct tracker *who;

    pthread_rwlock_wrlock(&t->lock);
    if (s->tracking == NULL)
        s->tracking = tracker_add(t, s->client);
    who = tracker_of(s);
    atomic_store(&who->flags, options->flags);
    for (size_t i = 0; i < options->prefix_count; i++)
        prefix_join(t, who, options->prefixes[i]);
    if ((options->flags & TRACKING_BCAST) != 0 && options->prefix_count == 0)
        prefix_join(t, who, SLICE_LITERAL(""));
    pthread_mutex_lock(&who->lock);
    before = who->redirect;
    who->redirect = options->redirect;
    pthread_mutex_unlock(&who->lock);
    pthread_rwlock_unlock(&t->lock);
    client_unref(before);
    client_set_tracking(s->client, true, (options->flags & TRACKING_BCAST) != 0,
                        options->redirect != NULL ? client_id(options->redirect) : 0);
    keyspace_listen(p);
}

void tracking_off(struct pubsub *p, struct session *s)
{
    struct tracking *t = p->tracking;
    struct tracker *who = tracker_of(s);

    if (who == NULL)
        return;
    pthread_rwlock_wrlock(&t->lock);
    *(who->previous != NULL ? &who->previous->next : &t->first) = who->next;
    if (who->next != NULL)
        who->next->previous = who->previous;
    atomic_store(&who->on, false);
    atomic_fetch_sub(&t->trackers, 1);
    for (size_t i = 0; i < who->prefix_count; i++)
        prefix_leave(t, who, who->prefixes[i]);
    free(who->prefixes);
    who->prefixes = NULL;
    who->prefix_count = 0;
    pthread_rwlock_unlock(&t->lock);
    s->tracking = NULL;
    s->caching = false;
    client_set_tracking(s->client, false, false, 0);
    atomic_fetch_add_explicit(&t->bytes, ENDED_TRACKER_BYTES, memory_order_relaxed);
    tracker_unref(t, who); /* keys that it keeps have references until they change */
    keyspace_listen(p);
}

unsigned tracking_flags(const struct session *s)
{
    return atomic_load(&tracker_of(s)->flags);
}

uint64_t tracking_redirect(const struct session *s)
{
    struct tracker *who = tracker_of(s);

    return who->redirect != NULL ? client_id(who->redirect) : 0; /* only its own session changes it */
}

size_t tracking_prefix_count(const struct session *s)
{
    return tracker_of(s)->prefix_count;
}

struct slice tracking_prefix(const struct session *s, size_t i)
{
    return buf_slice(&tracker_of(s)->prefixes[i]->name);
}

bool tracking_any(const struct pubsub *p)
{
    return atomic_load(&p->tracking->trackers) > 0;
}

/* ---- Life ---- */

static void on_session_end(void *context, struct session *s)
{
    tracking_off(context, s);
}

static uint64_t keys_gauge(void *context)
{
    return atomic_load(&((struct tracking *)context)->keys);
}

static uint64_t items_gauge(void *context)
{
    return atomic_load(&((struct tracking *)context)->items);
}

static uint64_t prefixes_gauge(void *context)
{
    return atomic_load(&((struct tracking *)context)->prefixes);
}

void tracking_open(struct pubsub *p)
{
    struct tracking *t = xcalloc(1, sizeof *t);

    p->tracking = t;
    for (int i = 0; i < SHARDS; i++)
        pthread_mutex_init(&t->shards[i].lock, NULL);
    pthread_rwlock_init(&t->lock, NULL);
    node_set_read(p->node, on_read, p);
    node_add_session_end(p->node, on_session_end, p);
    watch_gauge_add(node_watch(p->node), "tracking_total_keys", keys_gauge, t);
    watch_gauge_add(node_watch(p->node), "tracking_total_items", items_gauge, t);
    watch_gauge_add(node_watch(p->node), "tracking_total_prefixes", prefixes_gauge, t);
    if (node_config(p->node) != NULL)
        tracking_keys_max(p, (size_t)config_int(node_config(p->node), "tracking-table-max-keys"));
}

void tracking_close(struct pubsub *p)
{
    struct tracking *t = p->tracking;

    tracking_forget_all(p);
    check(t->first == NULL);
    for (int i = 0; i < SHARDS; i++) {
        pthread_mutex_destroy(&t->shards[i].lock);
        free(t->shards[i].cells);
    }
    pthread_rwlock_destroy(&t->lock);
    free(t);
}
