/*
 * key.c - key files and marks: small texts.
 */
#include "persistence/encrypted/key.h"

#include "base/bom.h"
#include "base/check.h"
#include "base/folder.h"
#include "base/num.h"
#include "persistence/vfs.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define MARK_TEXT "cairn-repository 1\n"
#define CIPHER "encrypted aes-256-gcm "

enum { FILE_BYTES_MAX = 1 << 10 };

/* ---- Key files ---- */

static void identify(struct key *k)
{
    static const char purpose[] = "cairn key id";
    uint8_t sum[32];
    unsigned size = sizeof sum;

    check(HMAC(EVP_sha256(), k->bytes, KEY_BYTES, (const uint8_t *)purpose, sizeof purpose, sum, &size) != NULL);
    for (int i = 0; i < KEY_ID_CHARS / 2; i++)
        snprintf(k->id + (ptrdiff_t)2 * i, 3, "%02x", sum[i]);
}

bool key_parse(struct slice text, struct key *out)
{
    struct key k;

    while (text.size > 0 && isspace(text.data[text.size - 1]))
        text.size--;
    while (text.size > 0 && isspace(text.data[0]))
        text = slice_of(text.data + 1, text.size - 1);
    if (text.size != (size_t)2 * KEY_BYTES)
        return false;
    for (int i = 0; i < KEY_BYTES; i++) {
        int high = num_hex_digit(text.data[2 * i]), low = num_hex_digit(text.data[2 * i + 1]);

        if (high < 0 || low < 0)
            return false;
        k.bytes[i] = (uint8_t)(high << 4 | low);
    }
    identify(&k);
    *out = k;
    OPENSSL_cleanse(&k, sizeof k);
    return true;
}

static enum err failed(const char *path)
{
    return err_set(errno == ENOENT ? ERR_NOT_FOUND : errno == EEXIST ? ERR_EXISTS : ERR_IO, "the key file %s: %s", path, strerror(errno));
}

enum err key_load(const char *path, struct key *out)
{
    uint8_t text[FILE_BYTES_MAX];
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct buf decoded = {0};
    ssize_t n;
    bool good;

    if (fd < 0)
        return failed(path);
    n = read(fd, text, sizeof text);
    if (n < 0) {
        enum err e = failed(path);

        close(fd);
        return e;
    }
    close(fd);
    good = bom_decode(slice_of(text, (size_t)n), &decoded) && key_parse(buf_slice(&decoded), out);
    OPENSSL_cleanse(decoded.data, decoded.size);
    buf_free(&decoded);
    OPENSSL_cleanse(text, sizeof text);
    if (good)
        return OK;
    return err_set(ERR_INVALID,
                   "the key file %s holds no key: it must contain 64 hexadecimal digits, as \"openssl rand -hex 32\" prints them", path);
}

enum err key_make(const char *path, struct key *out)
{
    char text[2 * KEY_BYTES + 2];
    struct key k;
    enum err e = OK;
    int fd;

    check(RAND_bytes(k.bytes, KEY_BYTES) == 1);
    for (int i = 0; i < KEY_BYTES; i++)
        snprintf(text + (ptrdiff_t)2 * i, 3, "%02x", k.bytes[i]);
    text[2 * KEY_BYTES] = '\n';
    fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0400);
    if (fd < 0)
        return failed(path);
    if (write(fd, text, 2 * KEY_BYTES + 1) != 2 * KEY_BYTES + 1 || fsync(fd) != 0)
        e = failed(path);
    if (close(fd) != 0 && e == OK)
        e = failed(path);
    if (e == OK)
        e = folder_sync_name(path);
    identify(&k);
    if (e == OK)
        *out = k;
    else
        (void)unlink(path);
    OPENSSL_cleanse(&k, sizeof k);
    OPENSSL_cleanse(text, sizeof text);
    return e;
}

/* ---- Marks ---- */

void mark_format(const struct key *key, struct buf *out)
{
    buf_append_str(out, MARK_TEXT);
    if (key != NULL)
        buf_append_format(out, CIPHER "%s\n", key->id);
}

enum err mark_parse(const char *path, struct slice mark, char key_id[KEY_ID_CHARS + 1])
{
    char text[REPOSITORY_MARK_BYTES_MAX + 1], id[KEY_ID_CHARS + 1] = "";
    const size_t head = sizeof MARK_TEXT - 1, cipher = sizeof CIPHER - 1;
    unsigned version = 0;

    if (mark.size > REPOSITORY_MARK_BYTES_MAX)
        return err_set(ERR_CORRUPT, "%s/" REPOSITORY_MARK " was altered", path);
    memcpy(text, mark.data, mark.size);
    text[mark.size] = '\0';
    if (sscanf(text, REPOSITORY_MARK " %u\n", &version) == 1 && version > 1)
        return err_later_format(path, version, 1);
    if (strncmp(text, MARK_TEXT, head) == 0 && mark.size == head + cipher + KEY_ID_CHARS + 1 && strncmp(text + head, CIPHER, cipher) == 0 &&
        strspn(text + head + cipher, "0123456789abcdef") == KEY_ID_CHARS && text[mark.size - 1] == '\n')
        memcpy(id, text + head + cipher, KEY_ID_CHARS);
    else if (mark.size != head || strcmp(text, MARK_TEXT) != 0)
        return err_set(ERR_CORRUPT, "%s/" REPOSITORY_MARK " was altered", path);
    memcpy(key_id, id, sizeof id);
    return OK;
}

enum err mark_check(const char *path, struct slice mark, const struct key *key)
{
    char id[KEY_ID_CHARS + 1] = "";

    TRY(mark_parse(path, mark, id));
    if (id[0] != '\0' && key == NULL)
        return err_set(ERR_INVALID, "%s is encrypted: specify its key file (key ID %.8s)", path, id);
    if (id[0] == '\0' && key != NULL)
        return err_set(ERR_INVALID,
                       "%s is not encrypted, and encryption cannot be added later: omit the key file, or use a new repository", path);
    if (key != NULL && strcmp(id, key->id) != 0)
        return err_set(ERR_INVALID, "%s is encrypted with another key (%.8s, not %.8s)", path, id, key->id);
    return OK;
}
