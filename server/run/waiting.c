/*
 * waiting.c - a table of queues, one per awaited key.
 *
 *   WAITING --claim--> SERVED --blocked again--> WAITING
 *      |                  |--done--> delivered
 *      `--cancel--> gone  `--cancelled meanwhile--> delivered with the cancel's reply
 *
 * One thread at a time serves a queue; who comes meanwhile sets `again`, so that no wake-up is lost.
 */
#include "server/run/waiting.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/hash.h"
#include "engine/set/txn/events.h"
#include "server/client/clients.h"
#include "server/node/node_priv.h"
#include "server/run/execute_priv.h"
#include "server/run/parked.h"
#include "server/run/pool.h"
#include "server/run/registry.h"
#include "server/run/stats.h"

enum { BUCKETS = 4096 };

struct waiter;

struct entry { /* one waiter in one queue */
    struct waiter *waiter;
    struct queue *queue;
    struct entry *previous, *next;
};

struct queue {
    struct queue *next; /* in its bucket */
    struct entry *first, *last;
    bool serving, again;
    uint32_t hash;
    size_t key_size;
    uint8_t key[];
};

struct waiter { /* Under the lock, except for what is set once */
    struct session *session; /* Set once, as are request and argv */
    struct buf request;
    struct slice *argv;
    size_t argc;
    struct slice group; /* call.h: struct wait_request */
    bool alone;
    msec_t retry_ms;
    bool served;
    bool missed; /* a key became ready while it was served for another one */
    enum waiting_end cancelled;
    size_t entry_count;
    struct entry entries[];
};

struct waiting {
    _Atomic size_t count; /* first: see waiting_any */
    struct node *node;
    waiting_deliver *deliver;
    pthread_mutex_t lock;
    size_t grouped; /* waiters with a group; the set reports keys that expire meanwhile */
    msec_t retry_ms; /* no waiter has an earlier one; 0: none has any */
    struct queue *buckets[BUCKETS];
};

struct serve_job { /* a key to be served by a thread that may wait */
    struct pool_job job;
    struct waiting *waiting;
    size_t key_size;
    uint8_t key[];
};

static void tick(void *waiting, msec_t steady_ms);

struct waiting *waiting_new(struct node *n, waiting_deliver *deliver)
{
    struct waiting *w = xcalloc(1, sizeof *w);

    w->node = n;
    w->deliver = deliver;
    pthread_mutex_init(&w->lock, NULL);
    node_add_tick(n, tick, w);
    return w;
}

void waiting_free(struct waiting *w)
{
    if (w == NULL)
        return;
    check(w->count == 0);
    pthread_mutex_destroy(&w->lock);
    free(w);
}

/* ---- Queues; under the lock ---- */

static struct queue *queue_find(struct waiting *w, struct slice key)
{
    uint32_t hash = hash_name(key);
    struct queue *q = w->buckets[hash % BUCKETS];

    while (q != NULL && (q->hash != hash || !slice_equal(slice_of(q->key, q->key_size), key)))
        q = q->next;
    return q;
}

static struct queue *queue_get(struct waiting *w, struct slice key)
{
    struct queue *q = queue_find(w, key);

    if (q != NULL)
        return q;
    q = xcalloc(1, sizeof *q + key.size);
    q->hash = hash_name(key);
    q->key_size = key.size;
    memcpy(q->key, key.data, key.size);
    q->next = w->buckets[q->hash % BUCKETS];
    w->buckets[q->hash % BUCKETS] = q;
    return q;
}

static void queue_drop_if_idle(struct waiting *w, struct queue *q)
{
    struct queue **at = &w->buckets[q->hash % BUCKETS];

    if (q->first != NULL || q->serving)
        return;
    while (*at != q)
        at = &(*at)->next;
    *at = q->next;
    free(q);
}

static void count_grouped(struct waiting *w, const struct waiter *waiter, int more)
{
    if (waiter->group.size == 0)
        return;
    w->grouped += (size_t)more;
    if (w->grouped == (more > 0 ? 1 : 0))
        set_listen_for_lost(node_set(w->node), more > 0);
}

static void waiter_unlink(struct waiting *w, struct waiter *waiter)
{
    count_grouped(w, waiter, -1);
    for (size_t i = 0; i < waiter->entry_count; i++) {
        struct entry *e = &waiter->entries[i];
        struct queue *q = e->queue;

        *(e->previous != NULL ? &e->previous->next : &q->first) = e->next;
        *(e->next != NULL ? &e->next->previous : &q->last) = e->previous;
        queue_drop_if_idle(w, q);
    }
    waiter->entry_count = 0;
    waiter->session->waiter = NULL;
    atomic_fetch_sub(&w->count, 1);
}

static void waiter_free(struct waiter *waiter)
{
    buf_free(&waiter->request);
    free(waiter->argv);
    free(waiter);
}

/* ---- Beginning and end of a wait ---- */

/* Under the lock. */
static void retry_at(struct waiting *w, struct waiter *waiter, msec_t retry_ms)
{
    waiter->retry_ms = retry_ms;
    if (retry_ms != 0 && (w->retry_ms == 0 || retry_ms < w->retry_ms))
        w->retry_ms = retry_ms;
}

void waiting_add(struct waiting *w, struct session *s, const struct slice *argv, size_t argc, const struct wait_request *how,
                 const struct slice *keys, size_t key_count)
{
    struct waiter *waiter = s->waiter;
    size_t at = 0;

    if (waiter != NULL) { /* it was served in vain: it kept its places */
        pthread_mutex_lock(&w->lock);
        retry_at(w, waiter, how->retry_ms);
        pthread_mutex_unlock(&w->lock);
        return;
    }
    if (how->first_key_only)
        key_count = 1;
    waiter = xcalloc(1, sizeof *waiter + key_count * sizeof waiter->entries[0]);
    waiter->session = s;
    waiter->argc = argc;
    waiter->request.numerous = true;
    waiter->argv = xcalloc(argc, sizeof *waiter->argv);
    for (size_t i = 0; i < argc; i++)
        buf_append_slice(&waiter->request, argv[i]);
    buf_append_slice(&waiter->request, how->group);
    for (size_t i = 0; i < argc; at += argv[i++].size)
        waiter->argv[i] = slice_of(waiter->request.data + at, argv[i].size);
    waiter->group = slice_of(waiter->request.data + at, how->group.size);
    waiter->alone = how->alone;
    pthread_mutex_lock(&w->lock);
    for (size_t i = 0; i < key_count; i++) {
        struct queue *q = queue_get(w, keys[i]);
        struct entry *e;

        if (q->last != NULL && q->last->waiter == waiter) /* the command repeats the key */
            continue;
        e = &waiter->entries[waiter->entry_count++];
        *e = (struct entry){.waiter = waiter, .queue = q, .previous = q->last};
        *(q->last != NULL ? &q->last->next : &q->first) = e;
        q->last = e;
    }
    s->waiter = waiter;
    retry_at(w, waiter, how->retry_ms);
    count_grouped(w, waiter, 1);
    atomic_fetch_add(&w->count, 1);
    pthread_mutex_unlock(&w->lock);
}

void waiting_refuse(struct session *s, enum waiting_end how, struct buf *out)
{
    struct reply reply = {.out = out, .protocol = s->protocol, .error_at = SIZE_MAX};

    s->era = 0;
    switch (how) {
    case WAITING_TIMEOUT: /* it says that the keys are empty, which is a read */
        if (execute_take_ticket(s, &reply) == OK)
            buf_append_str(out, s->protocol >= 3 ? "_\r\n" : "*-1\r\n");
        break;
    case WAITING_ERROR:
        buf_append_str(out, "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
        break;
    case WAITING_DEMOTED:
        buf_append_str(out, "-UNBLOCKED force unblock from blocking operation, instance state changed (master -> "
                            "replica?)\r\n");
        s->close_after_reply = true;
        break;
    case WAITING_CLOSED:
    case WAITING_LOOK:
        break;
    }
}

/* The command was called once, with this end. */
static void account(struct executor *x, const struct waiter *waiter, enum waiting_end how)
{
    const struct command *command = registry_resolve(x->node->registry, waiter->argv, waiter->argc, NULL);
    bool failed = how != WAITING_TIMEOUT;

    if (command == NULL || how == WAITING_CLOSED)
        return;
    stats_record(x->stats, command->index, 0, failed ? STATS_FAILED : STATS_DONE);
    if (failed)
        stats_error(x->node->stats, SLICE_LITERAL("UNBLOCKED"));
}

bool waiting_cancel(struct waiting *w, struct executor *x, struct session *s, enum waiting_end how, struct buf *out)
{
    struct waiter *waiter;

    if (s->parked != NULL)
        return parked_end(x, s, how, out);
    if (how == WAITING_LOOK) /* too late: it waits for keys now */
        return false;
    pthread_mutex_lock(&w->lock);
    waiter = s->waiter;
    if (waiter == NULL) { /* served: deliver is on its way */
        pthread_mutex_unlock(&w->lock);
        return false;
    }
    if (waiter->served) {
        waiter->cancelled = how;
        pthread_mutex_unlock(&w->lock);
        return false;
    }
    waiter_unlink(w, waiter);
    pthread_mutex_unlock(&w->lock);
    account(x, waiter, how);
    waiter_free(waiter);
    waiting_refuse(s, how, out);
    return true;
}

/* ---- Serving ---- */

static void serve_later(struct waiting *w, struct slice key);

/*
 * Runs the waiter's request; the lock is held on entry and on return. True if it has been served, or cancelled.
 * *away: the request needs a thread that may wait.
 */
static bool serve_waiter(struct waiting *w, struct executor *x, struct waiter *waiter, bool *away)
{
    struct session *s = waiter->session;
    struct buf reply = {.numerous = true};
    enum executed result;

    do {
        waiter->served = true;
        waiter->missed = false;
        pthread_mutex_unlock(&w->lock);
        result = execute(x, s, waiter->argv, waiter->argc, (struct slice){0}, NULL, &reply);
        pthread_mutex_lock(&w->lock);
        waiter->served = false;
    } while (result == EXECUTE_BLOCKED && waiter->missed && !waiter->cancelled);
    if (result != EXECUTE_DONE && !waiter->cancelled) {
        *away = result == EXECUTE_AWAY;
        buf_free(&reply);
        return false;
    }
    if (result != EXECUTE_DONE) {
        account(x, waiter, waiter->cancelled);
        waiting_refuse(s, waiter->cancelled, &reply);
    }
    waiter_unlink(w, waiter);
    pthread_mutex_unlock(&w->lock);
    waiter_free(waiter);
    if (s->client != NULL)
        client_set_flag(s->client, CLIENT_FLAG_BLOCKED, false); /* who asks after the write's reply hears that it is served */
    w->deliver(s, &reply);
    pthread_mutex_lock(&w->lock);
    return true;
}

static bool has_left(const struct waiter *waiter)
{
    const struct client *client = waiter->session->client;

    return client != NULL && (client_was_unblocked(client) || client_has_left(client));
}

struct tried { /* a request that found nothing: a copy, the waiter may end while others are served */
    char command[32];
    struct buf group;
    unsigned db; /* a queue holds waiters of all databases */
};

static void tried_set(struct tried *t, const struct waiter *waiter)
{
    t->command[0] = '\0';
    if (waiter->alone)
        return;
    snprintf(t->command, sizeof t->command, "%.*s", (int)waiter->argv[0].size, (const char *)waiter->argv[0].data);
    buf_clear(&t->group);
    buf_append_slice(&t->group, waiter->group);
    t->db = waiter->session->db;
}

static bool is_like(const struct tried *t, const struct waiter *waiter)
{
    return !waiter->alone && waiter->session->db == t->db && slice_is(waiter->argv[0], t->command) &&
           slice_equal(waiter->group, buf_slice(&t->group));
}

/*
 * The first waiter that is not being served and whose request is not one that was just tried in vain. Who has left, or was unblocked, is
 * passed over, and what he waited for stays: his worker ends the wait, which may take a moment.
 */
static struct waiter *next_waiter(const struct queue *q, const struct tried *tried, struct entry *after)
{
    for (struct entry *e = after != NULL ? after->next : q->first; e != NULL; e = e->next) {
        if (e->waiter->served)
            e->waiter->missed = true;
        else if (!is_like(tried, e->waiter) && !has_left(e->waiter))
            return e->waiter;
    }
    return NULL;
}

static struct entry *entry_of(struct waiter *waiter, const struct queue *q)
{
    for (size_t i = 0; i < waiter->entry_count; i++)
        if (waiter->entries[i].queue == q)
            return &waiter->entries[i];
    return NULL;
}

static void serve_key(struct waiting *w, struct executor *x, struct slice key)
{
    struct tried tried = {0};
    struct queue *q;
    bool away = false;

    pthread_mutex_lock(&w->lock);
    q = queue_find(w, key);
    if (q == NULL) {
        pthread_mutex_unlock(&w->lock);
        return;
    }
    if (q->serving) {
        q->again = true;
        pthread_mutex_unlock(&w->lock);
        return;
    }
    q->serving = true;
    do {
        struct waiter *waiter;

        tried.command[0] = '\0';
        waiter = next_waiter(q, &tried, NULL);
        q->again = false;
        while (waiter != NULL && !away) {
            struct entry *at = NULL;

            if (!serve_waiter(w, x, waiter, &away) && !away) {
                /* The key is there, but not for this command, or it is gone again: those who ask the same ask in vain. */
                tried_set(&tried, waiter);
                at = entry_of(waiter, q);
            }
            waiter = next_waiter(q, &tried, at);
        }
    } while (q->again && !away);
    q->serving = false;
    queue_drop_if_idle(w, q);
    pthread_mutex_unlock(&w->lock);
    buf_free(&tried.group);
    if (away)
        serve_later(w, key);
}

static void run_serve_job(struct pool_job *job, struct executor *x)
{
    struct serve_job *serve = (struct serve_job *)job;
    struct slice key = slice_of(serve->key, serve->key_size);

    waiting_serve(serve->waiting, x, &key, 1);
    free(serve);
}

static void serve_later(struct waiting *w, struct slice key)
{
    struct serve_job *serve = xcalloc(1, sizeof *serve + key.size);

    serve->job.run = run_serve_job;
    serve->waiting = w;
    serve->key_size = key.size;
    memcpy(serve->key, key.data, key.size);
    pool_submit(w->node->pool, &serve->job, POOL_QUICK);
}

void waiting_keys(struct waiting *w, uint64_t *all, uint64_t *with_group)
{
    *all = *with_group = 0;
    pthread_mutex_lock(&w->lock);
    for (size_t i = 0; i < BUCKETS; i++)
        for (const struct queue *q = w->buckets[i]; q != NULL; q = q->next) {
            const struct entry *e = q->first;

            *all += e != NULL;
            while (e != NULL && e->waiter->group.size == 0)
                e = e->next;
            *with_group += e != NULL;
        }
    pthread_mutex_unlock(&w->lock);
}

void waiting_reroute(struct waiting *w, waiting_gone *gone, void *context)
{
    pthread_mutex_lock(&w->lock);
    for (size_t i = 0; i < BUCKETS; i++)
        for (const struct queue *q = w->buckets[i]; q != NULL; q = q->next)
            if (gone(context, hash_slot(slice_of(q->key, q->key_size))))
                serve_later(w, slice_of(q->key, q->key_size));
    pthread_mutex_unlock(&w->lock);
}

/* Under the lock: serves the queue if the time of one of its waiters has come. Each waiter states its time anew when it blocks again. */
static void retry_due(struct waiting *w, const struct queue *q, msec_t now_ms)
{
    bool due = false;

    for (const struct entry *e = q->first; e != NULL; e = e->next) {
        msec_t retry_ms = e->waiter->retry_ms;

        due |= retry_ms != 0 && retry_ms <= now_ms;
        retry_at(w, e->waiter, retry_ms > now_ms ? retry_ms : 0);
    }
    if (due)
        serve_later(w, slice_of(q->key, q->key_size));
}

/* Runs the requests again whose wait_request.retry_ms has come, on pool threads. */
static void tick(void *waiting, msec_t steady_ms)
{
    struct waiting *w = waiting;
    msec_t now_ms = node_now(w->node);

    (void)steady_ms;
    if (!waiting_any(w))
        return;
    pthread_mutex_lock(&w->lock);
    if (w->retry_ms != 0 && w->retry_ms <= now_ms) {
        w->retry_ms = 0;
        for (size_t i = 0; i < BUCKETS; i++)
            for (const struct queue *q = w->buckets[i]; q != NULL; q = q->next)
                retry_due(w, q, now_ms);
    }
    pthread_mutex_unlock(&w->lock);
}

void waiting_lost(struct waiting *w, struct slice key)
{
    const struct queue *q;
    const struct entry *e;

    if (!waiting_any(w))
        return;
    pthread_mutex_lock(&w->lock);
    q = queue_find(w, key);
    e = q != NULL ? q->first : NULL;
    while (e != NULL && e->waiter->group.size == 0)
        e = e->next;
    if (e != NULL)
        serve_later(w, key);
    pthread_mutex_unlock(&w->lock);
}

void waiting_wake(struct waiting *w, struct slice key)
{
    pthread_mutex_lock(&w->lock);
    if (queue_find(w, key) != NULL)
        serve_later(w, key);
    pthread_mutex_unlock(&w->lock);
}

static void ready_add(struct executor *x, struct slice key)
{
    buf_append(&x->ready, &key.size, sizeof key.size);
    buf_append_slice(&x->ready, key);
}

static void serve_ready(struct waiting *w, struct executor *x)
{
    size_t at = 0;

    if (x->serving || x->ready.size == 0)
        return;
    x->serving = true;
    x->now_ms = node_now(w->node); /* the command may have taken long, and the key's time have come meanwhile */
    while (at < x->ready.size) {
        size_t size;
        struct buf key = {0};

        memcpy(&size, x->ready.data + at, sizeof size);
        buf_append(&key, x->ready.data + at + sizeof size, size);
        at += sizeof size + size;
        serve_key(w, x, buf_slice(&key));
        buf_free(&key);
    }
    buf_clear(&x->ready);
    x->serving = false;
}

void waiting_note(struct waiting *w, struct executor *x, const struct slice *keys, size_t key_count)
{
    /* The keys are copied: requests that are served use the executor's lists, and make further keys ready. */
    pthread_mutex_lock(&w->lock);
    for (size_t i = 0; i < key_count; i++)
        if (queue_find(w, keys[i]) != NULL)
            ready_add(x, keys[i]);
    pthread_mutex_unlock(&w->lock);
}

void waiting_serve(struct waiting *w, struct executor *x, const struct slice *keys, size_t key_count)
{
    waiting_note(w, x, keys, key_count);
    serve_ready(w, x);
}

void waiting_serve_all(struct waiting *w, struct executor *x, bool later)
{
    pthread_mutex_lock(&w->lock);
    for (size_t i = 0; i < BUCKETS; i++)
        for (const struct queue *q = w->buckets[i]; q != NULL; q = q->next)
            ready_add(x, slice_of(q->key, q->key_size));
    pthread_mutex_unlock(&w->lock);
    if (!later)
        serve_ready(w, x);
}
