/*
 * repl_state.c - reads the shared state, appends marks to the stream, and draws ids.
 */
#include "server/replication/state/repl_state.h"

#include <string.h>
#include <sys/random.h>

#include "base/check.h"
#include "base/rng.h"
#include "server/client/clients.h"

bool repl_is_stopping(struct repl *r)
{
    return atomic_load(&r->stopping);
}

enum repl_link_state repl_link_state(struct repl *r)
{
    return (enum repl_link_state)atomic_load(&r->link.state);
}

int repl_master_address(struct repl *r, char host[REPL_HOST_MAX])
{
    int port;

    pthread_mutex_lock(&r->link.lock);
    memcpy(host, r->link.host, REPL_HOST_MAX);
    port = r->link.port;
    pthread_mutex_unlock(&r->link.lock);
    return port;
}

bool repl_link_wanted(struct repl *r, unsigned generation)
{
    bool wanted;

    pthread_mutex_lock(&r->link.lock);
    wanted = r->link.generation == generation && !repl_is_stopping(r);
    pthread_mutex_unlock(&r->link.lock);
    return wanted;
}

bool repl_may_mark(struct repl *r)
{
    return !node_is_replica(r->node) && clients_paused(node_clients(r->node)) == CLIENT_PAUSE_NONE;
}

lsn_t repl_append_mark(struct repl *r, struct slice text)
{
    const struct journal_effect effect = {.bytes = (uint32_t)text.size, .slot = SLOT_NODE, .kind = JOURNAL_MARK};

    return wal_append(r->wal, &effect, 1, text);
}

uint64_t repl_read_counter(void *counter)
{
    return atomic_load((_Atomic uint64_t *)counter);
}

uint64_t repl_random(void)
{
    uint64_t random;

    check(getrandom(&random, sizeof random, 0) == sizeof random);
    return random;
}

void repl_random_hex(char *out, size_t digits)
{
    struct rng rng;

    rng_seed(&rng, repl_random());
    rng_hex(&rng, out, digits);
    out[digits] = '\0';
}
