/*
 * bus_priv.h - the bus from inside: bus.c has the loop, what it listens on and its requests, bus_link.c one link.
 */
#ifndef CAIRN_SERVER_CLUSTER_BUS_PRIV_H
#define CAIRN_SERVER_CLUSTER_BUS_PRIV_H

#include "base/buf.h"
#include "base/spool_queue.h"
#include "server/cluster/bus.h"

#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

struct request;
struct resolver;
struct tls_pipe;

enum { BUS_READ_BYTES = 64 << 10, BUS_LISTENERS_MAX = 16, BUS_LINK_BUCKETS = 1024 };

#define BUS_LINK_TRIAL (CLUSTER_LINK_INBOUND >> 1) /* in the ID of a link that the core has not asked for */

struct link {
    uv_tcp_t tcp;
    uv_connect_t connect;
    struct bus *bus;
    struct link *next; /* in its bucket */
    link_t id;
    bool up, closing;
    bool was_refused;     /* TLS or the secret has failed */
    bool resets_on_close; /* closing the socket discards what the peer has not received */
    bool tcp_only;               /* a check of a client port: a TLS handshake would fail on a node that is merely busy */
    char *name;                  /* outbound: the host name that it goes to; NULL: an address was given */
    uint16_t port;
    bool resolving;              /* it waits for the name's address */
    struct tls_pipe *tls;        /* NULL: plain */
    bool detects_tls;            /* inbound: the first byte will show whether the peer uses TLS */
    struct bus_auth *auth;       /* NULL until TCP is connected */
    struct buf handshake;        /* bytes of `auth` that wait for the end of the TLS handshake */
    uint64_t since_ms;           /* of the loop's clock */
    char local[CLUSTER_IP_SIZE], peer[CLUSTER_IP_SIZE];
    struct buf in;
    struct spool_queue out;      /* what the socket has not taken yet */
    uv_write_t write;
    size_t writing;              /* bytes at the front of `out` that libuv has */
    atomic_uint_fast64_t queued; /* out.bytes, for other threads */

    /* See bus_renew.c */
    link_t trial_for;       /* of a trial: the link that is to be replaced */
    uint64_t next_trial_ms;
    uint64_t proven_policy; /* the number of the policy with which a trial has succeeded */
    bool draining, held;
};

struct bus {
    /* Set once */
    bus_event *event;
    bus_message *message;
    void *context;
    uv_tcp_t listeners[BUS_LISTENERS_MAX];
    size_t listener_count;

    /* Bus thread */
    uv_loop_t loop;
    uv_timer_t timer;
    uv_prepare_t before_sleep;
    link_t next_id; /* of inbound links and trials */
    struct bus_policy policy;
    uint64_t policy_number;
    struct resolver *resolver;
    bool any_resolving;
    uint8_t read_buffer[BUS_READ_BYTES];
    struct tls_context *tls;     /* NULL: plain */
    bool any_handshake;
    uint64_t looked_ms, logged_ms; /* for old handshakes; of the last failure in the log */

    _Atomic(struct tls_context *) tls_next; /* replaces tls */
    atomic_uint_fast64_t send_buffer_max;
    uv_async_t wake;
    pthread_t thread;
    bool started;
    atomic_bool stopping;

    pthread_mutex_t publish_lock;    /* its holder may wait for the disk, so the bus thread only tries it */
    struct spool_queue publications; /* Under publish_lock */
    struct spool_queue publishing;   /* Bus thread: the older ones, which it has taken */
    atomic_size_t publish_bytes;     /* of both */

    pthread_mutex_t lock;
    struct request *first, **last;        /* Under lock */
    char source[CLUSTER_IP_SIZE];         /* Under lock: bind-source-addr */
    struct bus_policy next_policy;        /* Under lock: the latest that was set */
    atomic_bool has_next_policy;          /* changed under lock */
    struct bus_status status;             /* Under lock; only the bus thread changes is_renewing */
    struct link *buckets[BUS_LINK_BUCKETS];   /* changed by the bus thread under lock */
};

/* All of these: bus thread only, but for bus_link_find, which others call under the lock. */
struct link *bus_link_new(struct bus *b, link_t id);
struct link *bus_link_find(struct bus *b, link_t id); /* NULL: unknown */

static inline bool bus_link_is_inbound(const struct link *l)
{
    return (l->id & CLUSTER_LINK_INBOUND) != 0;
}

void bus_link_connect(struct link *l, const char *host, uint16_t port);

/* TCP is connected. This starts the handshakes, after which the link is announced to the core. */
void bus_link_open(struct link *l);
void bus_link_announce(struct link *l);
void bus_link_send(struct link *l, struct buf *message, bool tls_first); /* changes the message */
void bus_link_close(struct link *l);                /* says nothing; more than once is fine */
void bus_link_down(struct link *l, bool overflow);  /* and says so */

/* Once a second: handshakes that do not end. */
void bus_links_look(struct bus *b);

void bus_tell(struct bus *b, struct cluster_event event);

/* ---- bus_renew.c ---- */

void bus_adopt_policy(struct bus *b);
void bus_links_renew(struct bus *b); /* just before a tick, when no request is waiting */
bool bus_link_is_accepted(const struct link *l);
void bus_link_drain(struct link *l);
void bus_link_drained(struct link *l);
bool bus_link_must_wait(const struct link *l);
void bus_link_release_successors(const struct link *old); /* after a draining link was closed */

#endif
