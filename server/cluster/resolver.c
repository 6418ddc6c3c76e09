/*
 * resolver.c - a small cache in front of getaddrinfo.
 *
 * (1) An answer, good or bad, is used for FRESH_MS. Whoever asks after that starts a new lookup, so a peer that is unreachable is looked
 *     up about once a second, and one that is connected never.
 * (2) If the name service is slow or fails, the addresses of the last good answer are used.
 * (3) A lookup may block for many seconds and cannot be cancelled. It is therefore shared by reference count between its thread and the
 *     cache, and neither waits for the other. The thread writes the result and then sets `done`; nothing else is shared.
 */
#include "server/cluster/resolver.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/thread.h"
#include "cluster/cluster.h"

#include <netdb.h>
#include <netinet/in.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    FRESH_MS = 1000,
    PATIENCE_MS = 200, /* after that an old answer is better than none */
    ADDRESSES_MAX = 8,
    LOOKUPS_MAX = 32, /* at the same time */
    ENTRIES_MAX = 4096,
};

struct addresses {
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } list[ADDRESSES_MAX];
    unsigned count;
};

struct lookup {
    char name[CLUSTER_NAME_SIZE], port[8];
    struct addresses found;
    int error; /* of getaddrinfo */
    atomic_bool done;
    atomic_int references;
};

struct entry {
    struct entry *next;
    char name[CLUSTER_NAME_SIZE];
    uint16_t port;
    struct addresses known;
    unsigned turn;         /* the next of them */
    struct lookup *lookup; /* NULL: none is running */
    msec_t answered, asked;
    bool failing; /* the last lookup failed */
};

struct resolver {
    struct entry *entries;
    unsigned entry_count;
};

/* ---- Lookups ---- */

static void lookup_unref(struct lookup *l)
{
    if (l != NULL && atomic_fetch_sub(&l->references, 1) == 1)
        free(l);
}

static void *look_up(void *context)
{
    struct lookup *l = context;
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV}, *found = NULL;

    l->error = getaddrinfo(l->name, l->port, &hints, &found);
    if (l->error == 0) {
        for (const struct addrinfo *a = found; a != NULL && l->found.count < ADDRESSES_MAX; a = a->ai_next)
            if (a->ai_addrlen <= sizeof l->found.list[0])
                memcpy(&l->found.list[l->found.count++], a->ai_addr, a->ai_addrlen);
        freeaddrinfo(found);
    }
    atomic_store(&l->done, true);
    lookup_unref(l);
    return NULL;
}

static unsigned running(const struct resolver *r)
{
    unsigned count = 0;

    for (const struct entry *e = r->entries; e != NULL; e = e->next)
        count += e->lookup != NULL && !atomic_load(&e->lookup->done);
    return count;
}

/* Without a thread nothing starts, and the next question tries again. */
static void start_lookup(struct entry *e)
{
    struct lookup *l = xcalloc(1, sizeof *l);
    pthread_t thread;

    memcpy(l->name, e->name, sizeof l->name);
    snprintf(l->port, sizeof l->port, "%u", e->port);
    atomic_init(&l->references, 2);
    if (thread_start(&thread, "resolver", look_up, l) != OK) {
        free(l);
        return;
    }
    pthread_detach(thread);
    e->lookup = l;
}

static void take_answer(struct entry *e, msec_t now)
{
    struct lookup *l = e->lookup;

    if (l->error != 0 && !e->failing)
        log_event(LOG_WARNING, "bus_resolve_failed name=%s error=\"%s\"", e->name, gai_strerror(l->error));
    else if (l->error == 0 && e->failing)
        log_event(LOG_NOTICE, "bus_resolved name=%s", e->name);
    e->failing = l->error != 0;
    if (!e->failing)
        e->known = l->found;
    e->answered = now;
    e->lookup = NULL;
    lookup_unref(l);
}

/* ---- The cache ---- */

static void drop(struct resolver *r, struct entry **at)
{
    struct entry *e = *at;

    *at = e->next;
    lookup_unref(e->lookup);
    free(e);
    r->entry_count--;
}

static struct entry *find(const struct resolver *r, const char *name, uint16_t port)
{
    struct entry *e = r->entries;

    while (e != NULL && (e->port != port || strcmp(e->name, name) != 0))
        e = e->next;
    return e;
}

/* A full cache drops the entry that was asked for longest ago. */
static struct entry *add(struct resolver *r, const char *name, uint16_t port)
{
    struct entry *e = xcalloc(1, sizeof *e), **oldest = &r->entries;

    if (r->entries != NULL && r->entry_count == ENTRIES_MAX) {
        for (struct entry **at = &r->entries; *at != NULL; at = &(*at)->next)
            if ((*at)->asked < (*oldest)->asked)
                oldest = at;
        drop(r, oldest);
    }
    snprintf(e->name, sizeof e->name, "%s", name);
    e->port = port;
    e->next = r->entries;
    r->entries = e;
    r->entry_count++;
    return e;
}

struct resolver *resolver_new(void)
{
    return xcalloc(1, sizeof(struct resolver));
}

void resolver_free(struct resolver *r)
{
    while (r != NULL && r->entries != NULL)
        drop(r, &r->entries);
    free(r);
}

enum err resolver_ask(struct resolver *r, const struct resolver_question *q, struct sockaddr_storage *out)
{
    struct entry *e = find(r, q->name, q->port);
    msec_t now = clock_steady_ms();
    bool fresh;

    if (e == NULL)
        e = add(r, q->name, q->port);
    e->asked = now;
    if (e->lookup != NULL && atomic_load(&e->lookup->done))
        take_answer(e, now);
    fresh = e->answered != 0 && now - e->answered < FRESH_MS;
    if (!fresh && e->lookup == NULL && running(r) < LOOKUPS_MAX)
        start_lookup(e);
    if (!fresh && (e->known.count == 0 || q->waited_ms < PATIENCE_MS))
        return ERR_AGAIN;
    if (e->known.count == 0)
        return ERR_NOT_FOUND;
    memset(out, 0, sizeof *out);
    memcpy(out, &e->known.list[e->turn++ % e->known.count], sizeof e->known.list[0]);
    return OK;
}

void resolver_confirm(struct resolver *r, const char *name, uint16_t port)
{
    struct entry *e = find(r, name, port);

    if (e != NULL && e->turn > 0)
        e->turn--;
}
