/*
 * bus_auth_pair.h - both ends of a bus link in memory, for the unit test and the fuzzer of bus_auth.c.
 */
#ifndef CAIRN_TESTS_UNIT_SERVER_BUS_AUTH_PAIR_H
#define CAIRN_TESTS_UNIT_SERVER_BUS_AUTH_PAIR_H

#include "base/check.h"
#include "cluster/model/codec.h"
#include "server/cluster/bus_auth.h"

#define PAIR_SECRET "the secret of this cluster"

enum { PAIR_MESSAGES = 3, PAIR_SIGNED_BYTES = CODEC_HEADER_SIZE + BUS_TAG_BYTES, PAIR_RECORD_BYTES = 68 };

struct end {
    struct bus_keys keys;
    struct bus_auth *auth;
    struct buf in, sent;
    size_t messages; /* that it has accepted */
    bool is_ready, has_failed;
};

/* Two ends with the same arguments behave alike, so a recording of one link can be played to a fresh end. */
static inline struct end end_make(bool connects, const char *secret, const char *accepted, uint8_t nonce_byte)
{
    const uint8_t nonce[BUS_NONCE_BYTES] = {nonce_byte, connects};
    struct end e = {.keys = {.items = {bus_key_of(secret)}, .count = 1}};

    if (accepted != NULL)
        e.keys.items[e.keys.count++] = bus_key_of(accepted);
    e.auth = connects ? bus_auth_connect(&e.keys, nonce, &e.sent) : bus_auth_accept(&e.keys, nonce);
    return e;
}

static inline void end_fini(struct end *e)
{
    bus_auth_free(e->auth);
    buf_free(&e->in);
    buf_free(&e->sent);
}

static inline void end_receive(struct end *e, struct slice bytes)
{
    struct slice rest, message;
    enum err result;

    if (e->has_failed)
        return;
    buf_append_slice(&e->in, bytes);
    result = bus_auth_handshake(e->auth, &e->keys, &e->in, &e->sent);
    e->is_ready = result == OK;
    rest = buf_slice(&e->in);
    while (result == OK && (result = bus_auth_read(e->auth, &rest, &message)) == OK)
        e->messages++;
    buf_consume(&e->in, e->in.size - rest.size);
    e->has_failed = result != ERR_AGAIN;
}

static inline void end_send_messages(struct end *e)
{
    static const uint8_t bytes[CODEC_HEADER_SIZE] = {'R', 'C', 'm', 'b', 0, 0, CODEC_HEADER_SIZE >> 8, CODEC_HEADER_SIZE & 0xff};

    for (size_t i = 0; i < PAIR_MESSAGES && e->is_ready; i++) {
        struct buf message = {0};

        buf_append(&message, bytes, sizeof bytes);
        bus_auth_sign(e->auth, &message);
        buf_append_slice(&e->sent, buf_slice(&message));
        buf_free(&message);
    }
}

/* Runs the handshake and sends the messages of both ends, one byte at a time. ends[1] connects. */
static inline void pair_talk(struct end ends[2])
{
    size_t passed[2] = {0};

    end_receive(&ends[1], slice_str(""));
    for (size_t turn = 1; turn <= 4; turn++) {
        const size_t from = turn % 2;

        if (turn > 2)
            end_send_messages(&ends[from]);
        while (passed[from] < ends[from].sent.size)
            end_receive(&ends[!from], slice_of(ends[from].sent.data + passed[from]++, 1));
    }
}

/* Appends all that this side receives on a working link whose nonces are made from 0. Returns where its messages begin. */
static inline size_t pair_record(bool connects, struct buf *out)
{
    struct end ends[] = {end_make(false, PAIR_SECRET, NULL, 0), end_make(true, PAIR_SECRET, NULL, 0)};

    pair_talk(ends);
    buf_append_slice(out, buf_slice(&ends[!connects].sent));
    check(out->data != NULL);
    end_fini(&ends[0]);
    end_fini(&ends[1]);
    return out->size - (size_t)PAIR_MESSAGES * PAIR_SIGNED_BYTES;
}

#endif
