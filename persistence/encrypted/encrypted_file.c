/*
 * encrypted_file.c - blocks of one file, each sealed by its number and by whether it is the last.
 *
 * A full block is held back until more comes or the end does: only then is it known which of the two it is.
 */
#include "persistence/encrypted/encrypted_file.h"

#include "base/alloc.h"
#include "base/check.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>

enum { VERSION = 1, SALT_BYTES = 32, NONCE_BYTES = 12 };
#define MAGIC "CAIRNENC"

struct encrypted_run {
    struct key key;
    enum encrypted_way way;
    EVP_CIPHER_CTX *cipher;
    struct buf pending; /* less than a header, or at most a block */
    uint64_t number;    /* of the next block */
    bool begun;         /* the header is over */
    char name[];
};

uint64_t encrypted_size(uint64_t bytes)
{
    uint64_t blocks = bytes == 0 ? 1 : (bytes + ENCRYPTED_BLOCK_BYTES - 1) / ENCRYPTED_BLOCK_BYTES;

    return ENCRYPTED_HEADER_BYTES + bytes + blocks * ENCRYPTED_TAG_BYTES;
}

bool encrypted_has_header(struct slice content)
{
    return content.size >= encrypted_size(0) && memcmp(content.data, MAGIC, sizeof MAGIC - 1) == 0;
}

struct encrypted_run *encrypted_begin(const struct key *key, const char *name, enum encrypted_way way)
{
    size_t size = strlen(name) + 1;
    struct encrypted_run *r = xcalloc(1, sizeof *r + size);

    r->key = *key;
    r->way = way;
    r->cipher = EVP_CIPHER_CTX_new();
    check(r->cipher != NULL);
    memcpy(r->name, name, size);
    return r;
}

void encrypted_free(struct encrypted_run *r)
{
    if (r == NULL)
        return;
    EVP_CIPHER_CTX_free(r->cipher);
    buf_free(&r->pending);
    OPENSSL_cleanse(&r->key, sizeof r->key);
    free(r);
}

/* ---- The header ---- */

static void derive(struct encrypted_run *r, const uint8_t salt[SALT_BYTES])
{
    static const char purpose[] = "cairn file";
    struct buf text = {0};
    uint8_t own[32];
    unsigned size = sizeof own;

    buf_append(&text, purpose, sizeof purpose); /* and the zero */
    buf_append(&text, salt, SALT_BYTES);
    buf_append_str(&text, r->name);
    check(HMAC(EVP_sha256(), r->key.bytes, KEY_BYTES, text.data, text.size, own, &size) != NULL);
    check(EVP_CipherInit_ex(r->cipher, EVP_aes_256_gcm(), NULL, own, NULL, r->way == ENCRYPT) == 1);
    OPENSSL_cleanse(own, sizeof own);
    buf_free(&text);
    r->begun = true;
}

static void header_write(struct encrypted_run *r, struct buf *out)
{
    uint8_t salt[SALT_BYTES];
    const uint32_t words[2] = {VERSION, 0};

    check(RAND_bytes(salt, sizeof salt) == 1);
    buf_append(out, MAGIC, 8);
    buf_append(out, words, sizeof words);
    buf_append(out, salt, sizeof salt);
    derive(r, salt);
}

static enum err header_read(struct encrypted_run *r, const uint8_t *head)
{
    uint32_t words[2];

    memcpy(words, head + 8, sizeof words);
    if (memcmp(head, MAGIC, 8) != 0)
        return err_set(ERR_CORRUPT, "%s is not encrypted, or its header is damaged", r->name);
    if (words[0] > VERSION)
        return err_later_format(r->name, words[0], VERSION);
    if (words[0] != VERSION || words[1] != 0)
        return err_set(ERR_CORRUPT, "%s: its header is damaged", r->name);
    derive(r, head + 16);
    return OK;
}

/* ---- Blocks ---- */

static enum err block(struct encrypted_run *r, struct slice in, bool last, struct buf *out)
{
    uint8_t nonce[NONCE_BYTES] = {0}, tag[ENCRYPTED_TAG_BYTES], *to = buf_reserve(out, in.size + ENCRYPTED_TAG_BYTES);
    int size = 0, rest = 0;

    for (int i = 0; i < 8; i++)
        nonce[i] = (uint8_t)(r->number >> (8 * i));
    nonce[8] = last;
    r->number++;
    if (r->way == DECRYPT) {
        in.size -= ENCRYPTED_TAG_BYTES;
        memcpy(tag, in.data + in.size, sizeof tag);
    }
    check(EVP_CipherInit_ex(r->cipher, NULL, NULL, NULL, nonce, -1) == 1);
    if (r->way == DECRYPT)
        check(EVP_CIPHER_CTX_ctrl(r->cipher, EVP_CTRL_GCM_SET_TAG, sizeof tag, tag) == 1);
    if (in.size > 0)
        check(EVP_CipherUpdate(r->cipher, to, &size, in.data, (int)in.size) == 1 && (size_t)size == in.size);
    if (EVP_CipherFinal_ex(r->cipher, to + size, &rest) != 1)
        return err_set(ERR_CORRUPT, "%s was altered, truncated or renamed", r->name);
    out->size += in.size;
    if (r->way == ENCRYPT) {
        check(EVP_CIPHER_CTX_ctrl(r->cipher, EVP_CTRL_GCM_GET_TAG, sizeof tag, tag) == 1);
        buf_append(out, tag, sizeof tag);
    }
    return OK;
}

static size_t block_size(const struct encrypted_run *r)
{
    return ENCRYPTED_BLOCK_BYTES + (r->way == DECRYPT ? ENCRYPTED_TAG_BYTES : 0);
}

static struct slice take(struct slice *from, size_t most)
{
    struct slice taken = slice_of(from->data, from->size < most ? from->size : most);

    *from = slice_of(from->data + taken.size, from->size - taken.size);
    return taken;
}

static enum err begin(struct encrypted_run *r, struct slice *bytes, struct buf *out)
{
    if (r->way == ENCRYPT) {
        header_write(r, out);
        return OK;
    }
    buf_append_slice(&r->pending, take(bytes, ENCRYPTED_HEADER_BYTES - r->pending.size));
    if (r->pending.size < ENCRYPTED_HEADER_BYTES)
        return OK;
    TRY(header_read(r, r->pending.data));
    buf_clear(&r->pending);
    return OK;
}

enum err encrypted_add(struct encrypted_run *r, struct slice bytes, struct buf *out)
{
    const size_t full = block_size(r);

    if (!r->begun)
        TRY(begin(r, &bytes, out));
    while (bytes.size > 0) {
        if (r->pending.size == full) {
            TRY(block(r, buf_slice(&r->pending), false, out));
            buf_clear(&r->pending);
        }
        while (r->pending.size == 0 && bytes.size > full) /* without a copy */
            TRY(block(r, take(&bytes, full), false, out));
        buf_append_slice(&r->pending, take(&bytes, full - r->pending.size));
    }
    return OK;
}

enum err encrypted_end(struct encrypted_run *r, struct buf *out)
{
    struct slice none = {0};

    if (!r->begun)
        TRY(begin(r, &none, out));
    if (r->way == DECRYPT && (!r->begun || r->pending.size < ENCRYPTED_TAG_BYTES ||
                              (r->pending.size == ENCRYPTED_TAG_BYTES && r->number > 0)))
        return err_set(ERR_CORRUPT, "%s is truncated", r->name);
    return block(r, buf_slice(&r->pending), true, out);
}
