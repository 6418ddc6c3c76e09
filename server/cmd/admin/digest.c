/*
 * digest.c - SHA1 over values as Redis' DEBUG DIGEST takes it: what has an order is mixed (the sum so far and the next piece are digested
 * together), what has none is added by xor.
 */
#include "server/cmd/admin/digest.h"

#include <arpa/inet.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <stdio.h>

#include "base/check.h"
#include "engine/type/common/type.h"

static EVP_MD *algorithm; /* with EVP_sha1(), OpenSSL would look it up for each piece, which takes longer than the digest */

static void algorithm_fetch(void)
{
    algorithm = EVP_MD_fetch(NULL, "SHA1", NULL);
}

static struct digest sha1(struct slice bytes)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct digest d;

    pthread_once(&once, algorithm_fetch);
    check(EVP_Digest(bytes.data != NULL ? bytes.data : (const uint8_t *)"", bytes.size, d.bytes, NULL, algorithm, NULL) == 1);
    return d;
}

void digest_add(struct digest *sum, struct slice bytes)
{
    struct digest more = sha1(bytes);

    for (size_t i = 0; i < DIGEST_BYTES; i++)
        sum->bytes[i] ^= more.bytes[i];
}

void digest_mix(struct digest *sum, struct slice bytes)
{
    digest_add(sum, bytes);
    *sum = sha1(slice_of(sum->bytes, DIGEST_BYTES));
}

void digest_mix_number(struct digest *sum, uint32_t number)
{
    uint32_t bytes = htonl(number);

    digest_mix(sum, slice_of(&bytes, sizeof bytes));
}

/* ---- A value: engine/type says in which order ---- */

static void value_mix(void *sum, struct slice bytes)
{
    digest_mix(sum, bytes);
}

static void value_add(void *sum, struct slice bytes)
{
    digest_add(sum, bytes);
}

static void value_add_pair(void *sum, struct slice left, struct slice right)
{
    struct digest pair = {{0}};

    digest_mix(&pair, left);
    digest_mix(&pair, right);
    digest_add(sum, slice_of(pair.bytes, DIGEST_BYTES));
}

static void value_add_timed_pair(void *sum, struct slice left, struct slice right)
{
    struct digest pair = {{0}};

    digest_mix(&pair, left);
    digest_mix(&pair, right);
    digest_add(&pair, SLICE_LITERAL("!!hexpire!!"));
    digest_add(sum, slice_of(pair.bytes, DIGEST_BYTES));
}

enum err digest_value(struct txn *t, struct obj *o, struct buf *scratch, struct digest *out)
{
    const struct value_digest sink = {
        .sum = out, .mix = value_mix, .add = value_add, .add_pair = value_add_pair, .add_timed_pair = value_add_timed_pair};

    digest_mix_number(out, o->type == OBJ_HASH_TIMED ? OBJ_HASH : o->type); /* Redis' type numbers */
    TRY(value_digest(t, o, scratch, &sink));
    if (o->expire_ms != 0)
        digest_add(out, SLICE_LITERAL("!!expire!!"));
    return OK;
}

void digest_text(const struct digest *d, struct buf *out)
{
    for (size_t i = 0; i < DIGEST_BYTES; i++)
        buf_append_format(out, "%02x", d->bytes[i]);
}
