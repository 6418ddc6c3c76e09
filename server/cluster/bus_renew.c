/*
 * bus_renew.c - brings the links in line with a changed secret or TLS setting, while the cluster keeps working.
 *
 * A link that the policy no longer accepts is closed at once. An outbound link that is accepted, but outdated, is replaced in three steps:
 *
 * (1) A trial link, of which the core knows nothing, shows that the peer accepts the new settings. Until then the old link stays in use.
 * (2) The old link is reported down just before a tick. The core dials again in that tick, and keeps published messages for the new link.
 * (3) The old link drains: it stays open until the peer has read everything. The new link is held back until then, which keeps the order.
 */
#include "server/cluster/bus_priv.h"

#include <sys/socket.h>

enum { TRIALS_PER_TICK_MAX = 16, TRIAL_PAUSE_MS = 1000, DRAIN_MS = 500 };

void bus_adopt_policy(struct bus *b)
{
    if (!atomic_load(&b->has_next_policy))
        return;
    pthread_mutex_lock(&b->lock);
    b->policy = b->next_policy;
    b->status.is_renewing = true;
    atomic_store(&b->has_next_policy, false);
    pthread_mutex_unlock(&b->lock);
    b->policy_number++;
}

bool bus_link_is_accepted(const struct link *l)
{
    const struct bus_policy *p = &l->bus->policy;

    return (p->tls_is_optional || (l->tls != NULL) == p->tls) && bus_keys_have(&p->keys, bus_auth_key(l->auth));
}

static bool is_outdated(const struct link *l)
{
    const struct bus_policy *p = &l->bus->policy;

    return !bus_link_is_inbound(l) && ((l->tls != NULL) != p->tls || !bus_key_equal(&p->keys.items[0], bus_auth_key(l->auth)));
}

/* The peer closes the connection when it reads the end. */
void bus_link_drain(struct link *l)
{
    uv_os_fd_t fd;

    l->up = false;
    l->draining = true;
    l->since_ms = uv_now(&l->bus->loop);
    if (uv_fileno((uv_handle_t *)&l->tcp, &fd) == 0)
        (void)shutdown(fd, SHUT_WR);
}

/* With TLS 1.3, a peer refuses a certificate only after our handshake has ended. So a trial counts only when it has drained. */
void bus_link_drained(struct link *l)
{
    struct link *old = l->trial_for != CLUSTER_LINK_NONE ? bus_link_find(l->bus, l->trial_for) : NULL;

    if (old != NULL && !is_outdated(l))
        old->proven_policy = l->bus->policy_number;
}

static bool has_same_peer(const struct link *a, const struct link *b)
{
    return a->port == b->port && strcmp(a->peer, b->peer) == 0;
}

bool bus_link_must_wait(const struct link *l)
{
    for (size_t i = 0; i < BUS_LINK_BUCKETS && l->bus->status.is_renewing; i++)
        for (const struct link *old = l->bus->buckets[i]; old != NULL; old = old->next)
            if (old->draining && old->trial_for == CLUSTER_LINK_NONE && has_same_peer(l, old))
                return true;
    return false;
}

void bus_link_release_successors(const struct link *old)
{
    for (size_t i = 0; i < BUS_LINK_BUCKETS; i++)
        for (struct link *l = old->bus->buckets[i]; l != NULL; l = l->next)
            if (l->held && has_same_peer(l, old))
                bus_link_announce(l);
}

static void start_trial(struct link *old)
{
    struct bus *b = old->bus;
    struct link *trial = bus_link_new(b, BUS_LINK_TRIAL | b->next_id++);

    old->next_trial_ms = uv_now(&b->loop) + TRIAL_PAUSE_MS;
    trial->trial_for = old->id;
    bus_link_connect(trial, old->name != NULL ? old->name : old->peer, old->port);
}

/* Returns whether the link needs another look at the next tick. */
static bool renew(struct link *l, unsigned *trials)
{
    struct bus *b = l->bus;
    const uint64_t now = uv_now(&b->loop);

    if (l->auth == NULL || l->trial_for != CLUSTER_LINK_NONE)
        return false;
    if (l->draining ? now - l->since_ms > DRAIN_MS : (l->up || l->held) && !bus_link_is_accepted(l)) {
        bus_link_down(l, false);
        return false;
    }
    if (!l->up || !is_outdated(l))
        return l->draining || is_outdated(l);
    if (l->proven_policy == b->policy_number && l->out.bytes == 0) {
        bus_link_drain(l);
        bus_tell(b, (struct cluster_event){.type = CLUSTER_EVENT_LINK_DOWN, .link = l->id});
    } else if (l->proven_policy != b->policy_number && now >= l->next_trial_ms && *trials < TRIALS_PER_TICK_MAX) {
        ++*trials;
        start_trial(l);
    }
    return true;
}

void bus_links_renew(struct bus *b)
{
    unsigned trials = 0;
    bool is_renewing = false;

    for (size_t i = 0; i < BUS_LINK_BUCKETS; i++) {
        for (struct link *l = b->buckets[i], *next; l != NULL; l = next) {
            next = l->next;
            is_renewing |= renew(l, &trials);
        }
    }
    pthread_mutex_lock(&b->lock);
    b->status.is_renewing = is_renewing;
    pthread_mutex_unlock(&b->lock);
}
