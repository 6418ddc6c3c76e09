/*
 * s3_signature.c - see s3_signature.h. Every header that is made here is both signed and sent, so libcurl chooses none of their values.
 *
 * Every body is sent with its SHA-256. That of a PUT also has its MD5, which buckets with Object Lock require.
 */
#include "persistence/s3/s3_signature.h"

#include "base/check.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>

#define ALGORITHM "AWS4-HMAC-SHA256"

enum { HEX_BYTES = 2 * SHA256_DIGEST_LENGTH + 1 };

struct draft {
    struct curl_slist *headers;
    struct buf canonical; /* the canonical request */
    struct buf names;     /* of the signed headers */
    char time[sizeof "20261231T235959Z"];
};

void s3_append_escaped(struct buf *out, const char *text, const char *kept)
{
    static const char unreserved[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~";

    for (; *text != '\0'; text++)
        if (strchr(unreserved, *text) != NULL || strchr(kept, *text) != NULL)
            buf_append_byte(out, (uint8_t)*text);
        else
            buf_append_format(out, "%%%02X", (uint8_t)*text);
}

void s3_header_add(struct curl_slist **list, const char *name, const char *value)
{
    struct buf line = {0};

    buf_append_format(&line, "%s: %s%c", name, value, '\0');
    *list = curl_slist_append(*list, (const char *)line.data);
    check(*list != NULL);
    buf_free(&line);
}

static void hex_format(const uint8_t sum[SHA256_DIGEST_LENGTH], char out[HEX_BYTES])
{
    for (size_t i = 0; i < SHA256_DIGEST_LENGTH; i++)
        snprintf(out + 2 * i, 3, "%02x", sum[i]);
}

static void sha256_format(struct slice bytes, char out[HEX_BYTES])
{
    uint8_t sum[SHA256_DIGEST_LENGTH];

    SHA256(bytes.data, bytes.size, sum);
    hex_format(sum, out);
}

/* ---- The canonical request ---- */

static bool part_append(struct buf *out, const char *before, CURLU *url, CURLUPart part)
{
    char *text = NULL;

    if (curl_url_get(url, part, &text, CURLU_NO_DEFAULT_PORT | CURLU_PUNYCODE) != CURLUE_OK)
        return false;
    buf_append_format(out, "%s%s", before, text);
    curl_free(text);
    return true;
}

/* Adds the method, the path and the query, and returns the value of the Host header as a C string. */
static bool target_add(struct draft *d, const struct s3_signing *s, struct buf *host)
{
    CURLU *url = curl_url();
    const char *query = strchr(s->url, '?');
    bool is_valid;

    check(url != NULL);
    buf_append_str(&d->canonical, s->method);
    is_valid = curl_url_set(url, CURLUPART_URL, s->url, 0) == CURLUE_OK && part_append(&d->canonical, "\n", url, CURLUPART_PATH) &&
               part_append(host, "", url, CURLUPART_HOST);
    buf_append_format(&d->canonical, "\n%s\n", query != NULL ? query + 1 : "");
    (void)part_append(host, ":", url, CURLUPART_PORT);
    buf_append_byte(host, '\0');
    curl_url_cleanup(url);
    return is_valid;
}

/* Names are in lower case, and come in alphabetical order. A canonical value has spaces only between words, one each. */
static void signed_add(struct draft *d, const char *name, const char *value)
{
    s3_header_add(&d->headers, name, value);
    buf_append_format(&d->names, "%s%s", d->names.size > 0 ? ";" : "", name);
    buf_append_format(&d->canonical, "%s:", name);
    for (const char *at = value + strspn(value, " "); *at != '\0'; at++)
        if (*at != ' ' || (at[1] != ' ' && at[1] != '\0'))
            buf_append_byte(&d->canonical, (uint8_t)*at);
    buf_append_byte(&d->canonical, '\n');
}

static void headers_add(struct draft *d, const struct s3_signing *s, const char *host)
{
    uint8_t md5[EVP_MAX_MD_SIZE];
    char sum[HEX_BYTES];
    unsigned size;

    if (strcmp(s->method, "PUT") == 0 && EVP_Digest(s->body.data, s->body.size, md5, &size, EVP_md5(), NULL) == 1) { /* not in FIPS mode */
        EVP_EncodeBlock((uint8_t *)sum, md5, (int)size);
        signed_add(d, "content-md5", sum);
    }
    if (s->method[0] == 'P') /* PUT and POST have a body */
        signed_add(d, "content-type", "application/octet-stream");
    signed_add(d, "host", host);
    sha256_format(s->body, sum);
    signed_add(d, "x-amz-content-sha256", sum);
    signed_add(d, "x-amz-date", d->time);
    if (s->keys->token[0] != '\0')
        signed_add(d, "x-amz-security-token", s->keys->token);
    buf_append_byte(&d->names, '\0');
    buf_append_format(&d->canonical, "\n%s\n%s", (const char *)d->names.data, sum);
}

/* ---- The signature ---- */

/* Replaces the key with the HMAC of the text under that key. */
static void key_derive(struct buf *key, struct slice text)
{
    uint8_t sum[SHA256_DIGEST_LENGTH];

    check(HMAC(EVP_sha256(), key->data, (int)key->size, text.data, text.size, sum, NULL) != NULL);
    buf_clear(key);
    buf_append(key, sum, sizeof sum);
}

static void authorization_add(struct draft *d, const struct s3_signing *s)
{
    struct buf key = {0}, text = {0};
    char scope[128], hex[HEX_BYTES];

    check(snprintf(scope, sizeof scope, "%.8s/%s/s3/aws4_request", d->time, s->region) < (int)sizeof scope);
    buf_append_format(&key, "AWS4%s", s->keys->secret);
    key_derive(&key, slice_of(d->time, 8));
    key_derive(&key, slice_str(s->region));
    key_derive(&key, slice_str("s3"));
    key_derive(&key, slice_str("aws4_request"));
    sha256_format(buf_slice(&d->canonical), hex);
    buf_append_format(&text, ALGORITHM "\n%s\n%s\n%s", d->time, scope, hex);
    key_derive(&key, buf_slice(&text));
    hex_format(key.data, hex);
    buf_clear(&text);
    buf_append_format(&text, ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s%c", s->keys->id, scope,
                      (const char *)d->names.data, hex, '\0');
    s3_header_add(&d->headers, "Authorization", (const char *)text.data);
    buf_free(&key);
    buf_free(&text);
}

enum err s3_signature_headers(const struct s3_signing *s, struct curl_slist **out)
{
    struct draft d = {.headers = NULL};
    struct buf host = {0};
    bool is_valid = target_add(&d, s, &host);
    struct tm now;

    if (is_valid) {
        check(gmtime_r(&s->now, &now) != NULL && strftime(d.time, sizeof d.time, "%Y%m%dT%H%M%SZ", &now) > 0);
        headers_add(&d, s, (const char *)host.data);
        authorization_add(&d, s);
        *out = d.headers;
    }
    buf_free(&host);
    buf_free(&d.canonical);
    buf_free(&d.names);
    return is_valid ? OK : err_set(ERR_INVALID, "the URL is malformed: check the endpoint");
}
