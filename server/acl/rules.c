/*
 * rules.c - the rules of one user: on or off, passwords, selectors.
 *
 * Passwords are kept as their SHA-256, as in Redis.
 */
#include "server/acl/rules.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "server/acl/rules_priv.h"
#include "server/conf/config.h"

static_assert(RULES_DIGEST_BYTES == SHA256_DIGEST_LENGTH, "passwords are kept as SHA-256");

/* ---- Life ---- */

struct rules *rules_new(bool all_channels)
{
    struct rules *r = xcalloc(1, sizeof *r);

    atomic_init(&r->references, 1);
    r->selectors = xmalloc(sizeof *r->selectors);
    selector_init(&r->selectors[0], all_channels);
    r->selector_count = 1;
    return r;
}

struct rules *rules_new_default(void)
{
    static const char *const words[] = {"+@all", "~*", "&*"};
    struct rules *r = rules_new(false);

    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        check(selector_change(&r->selectors[0], slice_str(words[i])) == OK);
    r->on = r->nopass = true;
    return r;
}

struct rules *rules_copy(const struct rules *r)
{
    struct rules *copy = xmalloc(sizeof *copy);

    *copy = (struct rules){.on = r->on, .nopass = r->nopass, .skip_sanitize = r->skip_sanitize,
                           .digest_count = r->digest_count, .selector_count = r->selector_count};
    atomic_init(&copy->references, 1);
    copy->digests = xmalloc((r->digest_count + 1) * sizeof *copy->digests);
    copy->selectors = xmalloc(r->selector_count * sizeof *copy->selectors);
    if (r->digest_count > 0)
        memcpy(copy->digests, r->digests, r->digest_count * sizeof *copy->digests);
    for (size_t i = 0; i < r->selector_count; i++)
        selector_copy(&copy->selectors[i], &r->selectors[i]);
    return copy;
}

struct rules *rules_ref(struct rules *r)
{
    atomic_fetch_add_explicit(&r->references, 1, memory_order_relaxed);
    return r;
}

static void selectors_cut(struct rules *r, size_t count)
{
    while (r->selector_count > count)
        selector_fini(&r->selectors[--r->selector_count]);
}

void rules_unref(struct rules *r)
{
    if (r == NULL || atomic_fetch_sub(&r->references, 1) != 1)
        return;
    selectors_cut(r, 0);
    free(r->selectors);
    free(r->digests);
    free(r);
}

/* ---- Passwords ---- */

static int hex_digit(uint8_t c)
{
    return c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* >password and <password in clear, #sum and !sum in hex. */
static enum err digest_of(struct slice word, uint8_t digest[RULES_DIGEST_BYTES])
{
    struct slice rest = slice_of(word.data + 1, word.size - 1);

    if (word.data[0] == '>' || word.data[0] == '<') {
        SHA256(rest.data, rest.size, digest);
        return OK;
    }
    for (size_t i = 0; i < rest.size && rest.size == 2 * RULES_DIGEST_BYTES; i += 2) {
        int high = hex_digit(rest.data[i]), low = hex_digit(rest.data[i + 1]);

        if (high < 0 || low < 0)
            break;
        digest[i / 2] = (uint8_t)(high << 4 | low);
        if (i + 2 == rest.size)
            return OK;
    }
    return err_set(ERR_INVALID, "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters");
}

/* digest_count: there is none. */
static size_t password_find(const struct rules *r, const uint8_t digest[RULES_DIGEST_BYTES])
{
    size_t found = r->digest_count;

    for (size_t i = r->digest_count; i-- > 0;) /* always all of them */
        found = CRYPTO_memcmp(r->digests[i], digest, RULES_DIGEST_BYTES) == 0 ? i : found;
    return found;
}

static enum err password_add(struct rules *r, struct slice word)
{
    uint8_t digest[RULES_DIGEST_BYTES];

    TRY(digest_of(word, digest));
    r->nopass = false;
    if (password_find(r, digest) < r->digest_count)
        return OK;
    if (r->digest_count == RULES_PASSWORDS_MAX)
        return err_set(ERR_INVALID, "More than %d passwords", RULES_PASSWORDS_MAX);
    r->digests = xrealloc(r->digests, (r->digest_count + 1) * sizeof *r->digests);
    memcpy(r->digests[r->digest_count++], digest, sizeof digest);
    return OK;
}

static enum err password_remove(struct rules *r, struct slice word)
{
    uint8_t digest[RULES_DIGEST_BYTES];
    size_t at;

    TRY(digest_of(word, digest));
    if ((at = password_find(r, digest)) == r->digest_count)
        return err_set(ERR_INVALID, "The password you are trying to remove from the user does not exist");
    memmove(r->digests[at], r->digests[at + 1], (--r->digest_count - at) * sizeof *r->digests);
    return OK;
}

bool rules_accept_password(const struct rules *r, struct slice password)
{
    uint8_t digest[RULES_DIGEST_BYTES];

    SHA256(password.data, password.size, digest);
    return r->nopass || password_find(r, digest) < r->digest_count;
}

/* ---- Words ---- */

/* (rules): split as a line of redis.conf is. */
static enum err selector_add(struct rules *r, struct slice word, bool all_channels)
{
    struct selector s;
    char **words = NULL;
    size_t count = 0;
    enum err e = OK;

    if (r->selector_count > RULES_SELECTORS_MAX)
        return err_set(ERR_INVALID, "More than %d selectors", RULES_SELECTORS_MAX);
    if (memchr(word.data, '\0', word.size) != NULL || config_split(slice_of(word.data + 1, word.size - 2), &words, &count) != OK)
        return err_set(ERR_INVALID, "Syntax error");
    selector_init(&s, all_channels);
    for (size_t i = 0; i < count && e == OK; i++)
        e = selector_change(&s, slice_str(words[i]));
    config_words_free(words, count);
    if (e != OK) {
        selector_fini(&s);
        return e;
    }
    r->selectors = xrealloc(r->selectors, (r->selector_count + 1) * sizeof *r->selectors);
    r->selectors[r->selector_count++] = s;
    return OK;
}

static void reset(struct rules *r, bool all_channels)
{
    selectors_cut(r, 0);
    selector_init(&r->selectors[0], all_channels);
    r->selector_count = 1;
    r->digest_count = 0;
    r->on = r->nopass = r->skip_sanitize = false;
}

/* The words without an argument. False: it is none of them. */
static bool flag_change(struct rules *r, struct slice word, bool all_channels)
{
    if (slice_is(word, "on") || slice_is(word, "off")) {
        r->on = word.size == 2;
    } else if (slice_is(word, "skip-sanitize-payload") || slice_is(word, "sanitize-payload")) {
        r->skip_sanitize = slice_is(word, "skip-sanitize-payload");
    } else if (slice_is(word, "nopass") || slice_is(word, "resetpass")) {
        r->nopass = slice_is(word, "nopass");
        r->digest_count = 0;
    } else if (slice_is(word, "clearselectors")) {
        selectors_cut(r, 1);
    } else if (slice_is(word, "reset")) {
        reset(r, all_channels);
    } else {
        return false;
    }
    return true;
}

enum err rules_change(struct rules *r, struct slice word, bool all_channels)
{
    if (word.size == 0 || flag_change(r, word, all_channels))
        return OK;
    switch (word.data[0]) {
    case '>':
    case '#': return password_add(r, word);
    case '<':
    case '!': return password_remove(r, word);
    case '(':
        if (word.size > 1 && word.data[word.size - 1] == ')')
            return selector_add(r, word, all_channels);
        break;
    default: break;
    }
    return selector_change(&r->selectors[0], word);
}

/* The last word of what begins at words[i]: a selector may be spread over several. count: its parenthesis is never closed. */
static size_t word_end(const struct slice *words, size_t count, size_t i)
{
    bool open = words[i].size > 0 && words[i].data[0] == '(' && words[i].data[words[i].size - 1] != ')';

    while (open && ++i < count)
        open = words[i].size == 0 || words[i].data[words[i].size - 1] != ')';
    return i;
}

static enum err parentheses_check(const struct slice *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct slice first = words[i];

        if ((i = word_end(words, count, i)) == count)
            return err_set(ERR_SYNTAX, "Unmatched parenthesis in acl selector starting at '%.*s'.",
                           (int)(first.size < 128 ? first.size : 128), (const char *)first.data);
    }
    return OK;
}

enum err rules_change_all(struct rules *r, const struct slice *words, size_t count, bool all_channels, struct buf *wrong)
{
    struct buf word = {0};
    enum err e;

    TRY(parentheses_check(words, count));
    e = OK;
    for (size_t i = 0; i < count && e == OK; i++) {
        size_t end = word_end(words, count, i);

        buf_clear(&word);
        buf_append_slice(&word, words[i]);
        while (i < end) {
            buf_append_byte(&word, ' ');
            buf_append_slice(&word, words[++i]);
        }
        e = rules_change(r, buf_slice(&word), all_channels);
    }
    if (e != OK && wrong != NULL)
        buf_append_slice(wrong, buf_slice(&word));
    if (word.size > 0)
        explicit_bzero(word.data, word.size); /* it may be a password */
    buf_free(&word);
    return e;
}

/* ---- Flags ---- */

bool rules_is_on(const struct rules *r)
{
    return r->on;
}

bool rules_need_no_password(const struct rules *r)
{
    return r->nopass;
}
