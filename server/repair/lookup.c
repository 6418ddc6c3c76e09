/*
 * lookup.c - getaddrinfo cannot be interrupted, so it runs on a detached thread that shares the lookup with its caller.
 */
#include "server/repair/lookup.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/thread.h"

#include <netdb.h>

enum { POLL_MS = 5, THREADS_MAX = 512 };

struct lookup {
    struct net_endpoint name;
    atomic_int references;
    atomic_bool done; /* publishes the rest */
    int status;
    struct net_endpoint *addresses;
    size_t count;
};

static atomic_int threads; /* limits what a silent name service can pile up */

static int resolve(struct lookup *l, int flags)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = flags};
    struct addrinfo *found;
    const int status = getaddrinfo(l->name.host, NULL, &hints, &found);

    if (status != 0)
        return status;
    for (const struct addrinfo *a = found; a != NULL && l->count < LOOKUP_ADDRESSES_MAX; a = a->ai_next) {
        struct net_endpoint address = {.port = l->name.port};

        if (getnameinfo(a->ai_addr, a->ai_addrlen, address.host, sizeof address.host, NULL, 0, NI_NUMERICHOST) != 0)
            continue;
        l->addresses = xrealloc(l->addresses, (l->count + 1) * sizeof address);
        l->addresses[l->count++] = address;
    }
    freeaddrinfo(found);
    return l->count > 0 ? 0 : EAI_NONAME;
}

static void *run(void *context)
{
    struct lookup *l = context;

    l->status = resolve(l, 0);
    atomic_store(&l->done, true);
    lookup_free(l);
    atomic_fetch_sub(&threads, 1);
    return NULL;
}

struct lookup *lookup_new(const struct net_endpoint *name)
{
    struct lookup *l = xcalloc(1, sizeof *l);
    pthread_t thread;

    l->name = *name;
    if (resolve(l, AI_NUMERICHOST) != 0) {
        atomic_store(&l->references, 2);
        if (atomic_fetch_add(&threads, 1) < THREADS_MAX && thread_start(&thread, "resolver", run, l) == OK) {
            pthread_detach(thread);
            return l;
        }
        atomic_fetch_sub(&threads, 1);
        l->status = EAI_AGAIN;
    }
    atomic_store(&l->references, 1);
    atomic_store(&l->done, true);
    return l;
}

void lookup_free(struct lookup *l)
{
    if (l == NULL || atomic_fetch_sub(&l->references, 1) > 1)
        return;
    free(l->addresses);
    free(l);
}

enum err lookup_wait(struct lookup *l, msec_t until_ms, const atomic_bool *cancelled, const struct net_endpoint **addresses, size_t *count)
{
    while (!atomic_load(&l->done)) {
        if (cancelled != NULL && atomic_load(cancelled))
            return err_set(ERR_CLOSED, "the lookup was cancelled");
        if (clock_steady_ms() >= until_ms)
            return err_set(ERR_AGAIN, "the name service does not answer");
        clock_nap_ms(POLL_MS);
    }
    if (l->status != 0)
        return err_set(ERR_NOT_FOUND, "%s", gai_strerror(l->status));
    *addresses = l->addresses;
    *count = l->count;
    return OK;
}
