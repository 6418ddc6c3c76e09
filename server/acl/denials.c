/*
 * denials.c - a list of entries, newest first. One that happens again moves to the front.
 */
#include "server/acl/denials.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/alloc.h"

enum { ALIKE_WITHIN_MS = 60000, ALIKE_LOOKED_AT = 10 };

struct link {
    struct link *next;
    struct denial_entry entry; /* client points to the copy below, if there is one */
    struct client_snapshot client;
    uint8_t bytes[]; /* object and user */
};

struct denials {
    pthread_mutex_t lock; /* a leaf; guards what is not atomic */
    struct link *first;
    size_t count;
    uint64_t next_id;
    _Atomic uint64_t counters[DENIED_CHANNEL + 1];
};

struct denials *denials_new(void)
{
    struct denials *d = xcalloc(1, sizeof *d);

    pthread_mutex_init(&d->lock, NULL);
    return d;
}

static void link_free(struct link *l)
{
    client_snapshot_free(&l->client);
    free(l);
}

/* Under the lock, as all that follows. */
static void shorten(struct denials *d, size_t keep)
{
    struct link **at = &d->first;

    if (d->count <= keep)
        return;
    for (size_t i = 0; i < keep; i++)
        at = &(*at)->next;
    while (*at != NULL) {
        struct link *last = *at;

        *at = last->next;
        link_free(last);
    }
    d->count = keep;
}

void denials_free(struct denials *d)
{
    if (d == NULL)
        return;
    shorten(d, 0);
    pthread_mutex_destroy(&d->lock);
    free(d);
}

static struct slice cut(struct slice s)
{
    return slice_of(s.data, s.size < DENIAL_OBJECT_BYTES_MAX ? s.size : DENIAL_OBJECT_BYTES_MAX);
}

static struct link *link_new(const struct denial_entry *e, int64_t now_ms)
{
    struct slice object = cut(e->object);
    struct link *l = xcalloc(1, sizeof *l + object.size + e->user.size);

    l->entry = *e;
    l->entry.count = 1;
    l->entry.created_ms = l->entry.updated_ms = now_ms;
    memcpy(l->bytes, object.data, object.size);
    memcpy(l->bytes + object.size, e->user.data, e->user.size);
    l->entry.object = slice_of(l->bytes, object.size);
    l->entry.user = slice_of(l->bytes + object.size, e->user.size);
    return l;
}

/* Takes the client's snapshot over from e. */
static void client_take(struct link *l, const struct denial_entry *e)
{
    client_snapshot_free(&l->client);
    l->entry.client = e->client != NULL ? &l->client : NULL;
    if (e->client != NULL)
        l->client = *e->client;
}

static bool alike(const struct denial_entry *a, const struct denial_entry *b, int64_t now_ms)
{
    return a->reason == b->reason && a->context == b->context && now_ms - a->updated_ms <= ALIKE_WITHIN_MS &&
           slice_equal(a->object, cut(b->object)) && slice_equal(a->user, b->user);
}

/* Taken out of the list; NULL: there is none. */
static struct link *alike_take(struct denials *d, const struct denial_entry *e, int64_t now_ms)
{
    struct link **at = &d->first;

    for (int i = 0; i < ALIKE_LOOKED_AT && *at != NULL; i++, at = &(*at)->next)
        if (alike(&(*at)->entry, e, now_ms)) {
            struct link *found = *at;

            *at = found->next;
            d->count--;
            return found;
        }
    return NULL;
}

void denials_add(struct denials *d, const struct denial_entry *e, int64_t now_ms, size_t keep)
{
    struct link *l;

    atomic_fetch_add_explicit(&d->counters[e->reason], 1, memory_order_relaxed);
    pthread_mutex_lock(&d->lock);
    if ((l = alike_take(d, e, now_ms)) != NULL) {
        l->entry.count++;
        l->entry.updated_ms = now_ms;
    } else {
        l = link_new(e, now_ms);
        l->entry.id = d->next_id++;
    }
    client_take(l, e);
    l->next = d->first;
    d->first = l;
    d->count++;
    shorten(d, keep);
    pthread_mutex_unlock(&d->lock);
}

void denials_reset(struct denials *d)
{
    pthread_mutex_lock(&d->lock);
    shorten(d, 0);
    pthread_mutex_unlock(&d->lock);
}

size_t denials_each(struct denials *d, size_t most, denials_each_entry *each, void *context)
{
    size_t done = 0;

    pthread_mutex_lock(&d->lock);
    for (const struct link *l = d->first; l != NULL && done < most; l = l->next, done++)
        each(context, &l->entry);
    pthread_mutex_unlock(&d->lock);
    return done;
}

uint64_t denials_count(const struct denials *d, enum denial reason)
{
    return atomic_load_explicit(&d->counters[reason], memory_order_relaxed);
}
