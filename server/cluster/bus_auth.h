/*
 * bus_auth.h - authenticates one link of the bus with cluster-secret. It works on bytes and has no socket.
 *
 * docs/internals/bus-security.md describes the protocol.
 */
#ifndef CAIRN_SERVER_CLUSTER_BUS_AUTH_H
#define CAIRN_SERVER_CLUSTER_BUS_AUTH_H

#include "base/buf.h"
#include "base/err.h"
#include "cluster/model/bus_secret.h"

enum { BUS_KEY_BYTES = 32, BUS_NONCE_BYTES = 32, BUS_TAG_BYTES = 16 };

/* A zeroed key stands for links without authentication. */
struct bus_key {
    bool is_set;
    uint8_t bytes[BUS_KEY_BYTES];
};

/* A node accepts all of these keys, and connects with the first. */
struct bus_keys {
    struct bus_key items[1 + BUS_SECRET_ACCEPTED_MAX];
    size_t count;
};

/* An empty secret, or BUS_SECRET_NONE, gives the zeroed key. */
struct bus_key bus_key_of(const char *secret);
bool bus_key_equal(const struct bus_key *a, const struct bus_key *b);
bool bus_keys_have(const struct bus_keys *keys, const struct bus_key *key);

struct bus_auth;

/* Each begins one side of a link. The nonce must be random. The connecting side appends its first bytes to `out`. */
struct bus_auth *bus_auth_connect(const struct bus_keys *keys, const uint8_t nonce[BUS_NONCE_BYTES], struct buf *out);
struct bus_auth *bus_auth_accept(const struct bus_keys *keys, const uint8_t nonce[BUS_NONCE_BYTES]);
void bus_auth_free(struct bus_auth *a);

/*
 * Removes the peer's part of the handshake from the front of `in`, and appends the answer to `out`, which must be sent after an error too.
 * Returns OK once the handshake is complete, ERR_AGAIN before that, and ERR_INVALID with a text if the link must be closed.
 */
enum err bus_auth_handshake(struct bus_auth *a, const struct bus_keys *keys, struct buf *in, struct buf *out) WARN_UNUSED;

/* The key of the link. The accepting side knows it only after the handshake. */
const struct bus_key *bus_auth_key(const struct bus_auth *a);

/* Appends the tag to one whole message, if the link has a key. */
void bus_auth_sign(struct bus_auth *a, struct buf *message);

/*
 * Takes the next message from the front of *rest, and verifies it. Returns ERR_AGAIN if it is incomplete, ERR_INVALID with a text if
 * authentication fails, and ERR_PROTOCOL for other bytes than a message on a link without a key. The last two end the link.
 */
enum err bus_auth_read(struct bus_auth *a, struct slice *rest, struct slice *message) WARN_UNUSED;

#endif
