/*
 * bus.h - the sockets of the cluster bus: one thread with a loop of its own, so that a long command never stops it.
 *
 * It carries out what the cluster core asks (CONNECT, CLOSE, SEND) and reports what happens as cluster events. It knows
 * frames (cluster_frame) but not what is in them. Events are delivered on the bus thread, one at a time; bus_obey may be
 * called from any thread, also from inside an event.
 */
#ifndef CAIRN_SERVER_CLUSTER_BUS_H
#define CAIRN_SERVER_CLUSTER_BUS_H

#include "base/err.h"
#include "cluster/cluster.h"
#include "server/cluster/bus_auth.h"

struct bus;
struct tls_context;

typedef void bus_event(void *context, const struct cluster_event *event);

/* The callee may change the bytes. On a link with TLS, a message names the TLS port of each node first, and otherwise the plain port. */
typedef void bus_message(void *context, link_t link, uint8_t *bytes, size_t size, bool over_tls);

/* How links are protected. */
struct bus_policy {
    struct bus_keys keys;
    bool tls;             /* outbound links use TLS */
    bool tls_is_optional; /* links are accepted with and without TLS */
};

struct bus_status {
    bool is_renewing;  /* not all links follow the latest policy yet */
    uint64_t failures; /* links that were closed because of TLS or the secret */
    char last_failure[256];
};

struct bus_options {
    const char *const *addresses; /* to listen on, numeric; "-" in front: no error if it cannot be had; "*": all */
    size_t address_count;
    uint16_t port;
    uint64_t send_buffer_max; /* bytes queued on a link beyond which it is closed; 0: no limit */
    struct bus_policy policy;
    struct tls_context *take_tls; /* may be NULL if the policy allows no TLS. Taken, also on failure */
    bus_event *event;
    bus_message *message;
    void *context;
};

/* Binds and listens; nothing is accepted before bus_start. ERR_IO with a text when a port is taken. */
enum err bus_open(const struct bus_options *options, struct bus **out) WARN_UNUSED;

/* Starts the thread: accepts, and a TICK event every CLUSTER_TICK_MS. */
void bus_start(struct bus *b);

/* Stops the thread, so no event comes after it. What is asked of the bus from then on is not carried out. */
void bus_stop(struct bus *b);

/* Stops the thread if it runs, and closes every link. NULL is fine. */
void bus_close(struct bus *b);

/* CLUSTER_CONNECT, CLUSTER_CLOSE or CLUSTER_SEND; bytes are copied. Order is kept. tls_first: the message names TLS ports first. */
void bus_obey(struct bus *b, const struct cluster_action *action, bool tls_first);

/*
 * A message of this node's clients becomes a PUBLISH event, on the bus thread: no lock of the core is waited for here. False: more than
 * BUS_PUBLISH_BYTES_MAX wait already, and it is dropped.
 */
enum { BUS_PUBLISH_BYTES_MAX = 256 << 20 };
bool bus_publish(struct bus *b, struct slice channel, struct slice text, bool sharded);

void bus_set_send_buffer_max(struct bus *b, uint64_t bytes);

/* The numeric address that links to come leave from; "": the system chooses. */
void bus_set_source(struct bus *b, const char *address);

/* New links follow the policy at once, and existing ones are renewed. Call bus_set_tls before the first policy that allows TLS. */
void bus_set_policy(struct bus *b, const struct bus_policy *policy);
void bus_report(struct bus *b, struct bus_policy *policy, struct bus_status *status);

/* New links use these certificates. */
void bus_set_tls(struct bus *b, struct tls_context *take_tls);

/* Bytes that wait to be sent on a link, and bytes allocated for them; zeros for an unknown link. */
void bus_link_buffers(struct bus *b, link_t link, uint64_t *used, uint64_t *allocated);

#endif
