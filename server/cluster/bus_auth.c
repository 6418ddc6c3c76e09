/*
 * bus_auth.c - a handshake with HMAC-SHA-256, and then an AES-256-GMAC tag after each message.
 *
 *  offset size  a record of the handshake
 *       0    3  "CA1", where 1 is the version
 *       3    1  the kind: H (hello), W (welcome), C (confirmation) or R (refusal)
 *       4   32  the sender's nonce; zeros in a refusal
 *      36   32  HMAC(key, kind + the connecting side's nonce + the accepting side's nonce); zeros in a refusal
 *
 * (1) Neither side is ready before it has seen a proof that covers its own nonce. A hello can be replayed, so it only selects the key.
 * (2) The accepting side sends nothing that depends on a secret before it has seen a valid hello.
 * (3) Each direction of each link has its own key, and numbers its messages. A message is therefore valid in only one place.
 */
#include "server/cluster/bus_auth.h"

#include "base/alloc.h"
#include "base/check.h"
#include "cluster/cluster.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/modes.h>

#define MAGIC "CA1"

enum { AT_KIND = 3, AT_NONCE = 4, AT_PROOF = AT_NONCE + BUS_NONCE_BYTES, RECORD_BYTES = AT_PROOF + BUS_KEY_BYTES, IV_BYTES = 12 };

/* On the wire, or part of what is signed: never renumber. */
enum label { HELLO = 'H', WELCOME = 'W', CONFIRMATION = 'C', REFUSAL = 'R', CONNECTOR_KEY = 'c', ACCEPTOR_KEY = 'a' };

enum side { CONNECTOR, ACCEPTOR, SIDES };

struct direction {
    EVP_CIPHER_CTX *aes;
    GCM128_CONTEXT *gcm;
    uint64_t sequence;
};

struct bus_auth {
    enum side side;
    enum label expected;
    bool is_ready;
    struct bus_key key;
    uint8_t nonces[SIDES][BUS_NONCE_BYTES];
    struct direction sending, receiving;
};

/* ---- Keys ---- */

struct bus_key bus_key_of(const char *secret)
{
    static const char salt[] = "cairn cluster bus 1";
    struct bus_key key = {.is_set = secret[0] != '\0' && strcmp(secret, BUS_SECRET_NONE) != 0};

    if (key.is_set)
        check(HMAC(EVP_sha256(), salt, sizeof salt - 1, (const uint8_t *)secret, strlen(secret), key.bytes, NULL) != NULL);
    return key;
}

bool bus_key_equal(const struct bus_key *a, const struct bus_key *b)
{
    return a->is_set == b->is_set && CRYPTO_memcmp(a->bytes, b->bytes, BUS_KEY_BYTES) == 0;
}

bool bus_keys_have(const struct bus_keys *keys, const struct bus_key *key)
{
    for (size_t i = 0; i < keys->count; i++)
        if (bus_key_equal(&keys->items[i], key))
            return true;
    return false;
}

/* A hello is sent before the second nonce is known. */
static void derive(const struct bus_auth *a, enum label label, uint8_t out[BUS_KEY_BYTES])
{
    uint8_t input[1 + sizeof a->nonces] = {(uint8_t)label};

    memcpy(input + 1, a->nonces, label == HELLO ? BUS_NONCE_BYTES : sizeof a->nonces);
    check(HMAC(EVP_sha256(), a->key.bytes, BUS_KEY_BYTES, input, sizeof input, out, NULL) != NULL);
}

static void encrypt_block(const unsigned char in[16], unsigned char out[16], const void *direction)
{
    int size;

    check(EVP_EncryptUpdate(((const struct direction *)direction)->aes, out, &size, in, 16) == 1 && size == 16);
}

/* OpenSSL's GCM is called directly, because EVP looks up parameters by name for every message, which an idle node would notice. */
static void direction_init(struct direction *d, const struct bus_auth *a, enum label label)
{
    uint8_t key[BUS_KEY_BYTES];

    derive(a, label, key);
    d->aes = EVP_CIPHER_CTX_new();
    check(d->aes != NULL && EVP_EncryptInit_ex(d->aes, EVP_aes_256_ecb(), NULL, key, NULL) == 1);
    OPENSSL_cleanse(key, sizeof key);
    d->gcm = CRYPTO_gcm128_new(d, encrypt_block);
    check(d->gcm != NULL);
}

static void direction_fini(struct direction *d)
{
    CRYPTO_gcm128_release(d->gcm);
    EVP_CIPHER_CTX_free(d->aes);
}

/* ---- The handshake ---- */

static void write_record(const struct bus_auth *a, enum label kind, struct buf *out)
{
    uint8_t record[RECORD_BYTES] = MAGIC;

    record[AT_KIND] = (uint8_t)kind;
    if (kind != REFUSAL) {
        memcpy(record + AT_NONCE, a->nonces[a->side], BUS_NONCE_BYTES);
        derive(a, kind, record + AT_PROOF);
    }
    buf_append(out, record, sizeof record);
}

static bool is_record(struct slice bytes, enum label kind)
{
    return bytes.size > AT_KIND && slice_starts(bytes, MAGIC) && bytes.data[AT_KIND] == kind;
}

static bool has_proof(const struct bus_auth *a, const uint8_t *record)
{
    uint8_t proof[BUS_KEY_BYTES];

    derive(a, a->expected, proof);
    return a->key.is_set && CRYPTO_memcmp(proof, record + AT_PROOF, sizeof proof) == 0;
}

struct bus_auth *bus_auth_connect(const struct bus_keys *keys, const uint8_t nonce[BUS_NONCE_BYTES], struct buf *out)
{
    struct bus_auth *a = xmalloc(sizeof *a);

    *a = (struct bus_auth){.side = CONNECTOR, .expected = WELCOME, .key = keys->items[0], .is_ready = !keys->items[0].is_set};
    memcpy(a->nonces[CONNECTOR], nonce, BUS_NONCE_BYTES);
    if (a->key.is_set)
        write_record(a, HELLO, out);
    return a;
}

struct bus_auth *bus_auth_accept(const struct bus_keys *keys, const uint8_t nonce[BUS_NONCE_BYTES])
{
    struct bus_auth *a = xmalloc(sizeof *a);

    *a = (struct bus_auth){.side = ACCEPTOR, .expected = HELLO, .is_ready = keys->count == 1 && !keys->items[0].is_set};
    memcpy(a->nonces[ACCEPTOR], nonce, BUS_NONCE_BYTES);
    return a;
}

void bus_auth_free(struct bus_auth *a)
{
    if (a == NULL)
        return;
    direction_fini(&a->sending);
    direction_fini(&a->receiving);
    OPENSSL_cleanse(a, sizeof *a);
    free(a);
}

static enum err answer_hello(struct bus_auth *a, const struct bus_keys *keys, const uint8_t *record, struct buf *out)
{
    for (size_t i = 0; i < keys->count; i++) {
        a->key = keys->items[i];
        if (has_proof(a, record)) {
            write_record(a, WELCOME, out);
            a->expected = CONFIRMATION;
            return OK;
        }
    }
    write_record(a, REFUSAL, out);
    return err_set(ERR_INVALID, "the peer has another cluster-secret");
}

static enum err read_record(struct bus_auth *a, const struct bus_keys *keys, const uint8_t *record, struct buf *out)
{
    const bool connects = a->side == CONNECTOR;

    memcpy(a->nonces[connects ? ACCEPTOR : CONNECTOR], record + AT_NONCE, BUS_NONCE_BYTES);
    if (a->expected == HELLO)
        return answer_hello(a, keys, record, out);
    if (!has_proof(a, record))
        return err_set(ERR_INVALID, "the peer has not proved that it knows the cluster-secret");
    if (connects)
        write_record(a, CONFIRMATION, out);
    direction_init(&a->sending, a, connects ? CONNECTOR_KEY : ACCEPTOR_KEY);
    direction_init(&a->receiving, a, connects ? ACCEPTOR_KEY : CONNECTOR_KEY);
    a->is_ready = true;
    return OK;
}

static enum err read_unexpected(struct bus_auth *a, const struct bus_keys *keys, struct slice bytes, struct buf *out)
{
    if (is_record(bytes, REFUSAL))
        return err_set(ERR_INVALID, "the peer has another cluster-secret");
    if (a->expected != HELLO || !slice_starts(bytes, "RCmb"))
        return err_set(ERR_INVALID, "the peer does not follow the handshake of cluster-secret; check that tls-cluster is the same there");
    a->is_ready = bus_keys_have(keys, &(struct bus_key){0});
    if (a->is_ready)
        return OK;
    write_record(a, REFUSAL, out);
    return err_set(ERR_INVALID, "the peer has no cluster-secret");
}

enum err bus_auth_handshake(struct bus_auth *a, const struct bus_keys *keys, struct buf *in, struct buf *out)
{
    while (!a->is_ready) {
        if (in->size > AT_KIND && !is_record(buf_slice(in), a->expected))
            return read_unexpected(a, keys, buf_slice(in), out);
        if (in->size < RECORD_BYTES)
            return ERR_AGAIN;
        TRY(read_record(a, keys, in->data, out));
        buf_consume(in, RECORD_BYTES);
    }
    return OK;
}

const struct bus_key *bus_auth_key(const struct bus_auth *a)
{
    return &a->key;
}

/* ---- Messages ---- */

/* GMAC is GCM with the whole message as its associated data. The IV is the message's number, in little-endian order. */
static void next_tag(struct direction *d, struct slice message, uint8_t tag[BUS_TAG_BYTES])
{
    uint8_t iv[IV_BYTES] = {0};

    for (size_t i = 0; i < sizeof d->sequence; i++)
        iv[i] = (uint8_t)(d->sequence >> (8 * i));
    d->sequence++;
    CRYPTO_gcm128_setiv(d->gcm, iv, sizeof iv);
    check(CRYPTO_gcm128_aad(d->gcm, message.data, message.size) == 0);
    CRYPTO_gcm128_tag(d->gcm, tag, BUS_TAG_BYTES);
}

void bus_auth_sign(struct bus_auth *a, struct buf *message)
{
    uint8_t tag[BUS_TAG_BYTES];

    check(a->is_ready);
    if (!a->key.is_set)
        return;
    next_tag(&a->sending, buf_slice(message), tag);
    buf_append(message, tag, sizeof tag);
}

static bool has_tag(struct bus_auth *a, struct slice message)
{
    uint8_t tag[BUS_TAG_BYTES];

    next_tag(&a->receiving, message, tag);
    return CRYPTO_memcmp(tag, message.data + message.size, sizeof tag) == 0;
}

enum err bus_auth_read(struct bus_auth *a, struct slice *rest, struct slice *message)
{
    const size_t tag_bytes = a->key.is_set ? BUS_TAG_BYTES : 0;
    size_t size = 0;
    const enum err e = cluster_frame(*rest, &size);

    check(a->is_ready);
    if (e == ERR_AGAIN || (e == OK && rest->size < size + tag_bytes))
        return ERR_AGAIN;
    if (a->key.is_set && (e != OK || !has_tag(a, slice_of(rest->data, size))))
        return err_set(ERR_INVALID, "a message was changed, repeated or lost on its way");
    if (e != OK)
        return slice_starts(*rest, MAGIC) ? err_set(ERR_INVALID, "the peer has a cluster-secret, and this node has none") : e;
    *message = slice_of(rest->data, size);
    *rest = slice_of(rest->data + size + tag_bytes, rest->size - size - tag_bytes);
    return OK;
}
