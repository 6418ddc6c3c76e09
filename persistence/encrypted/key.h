/*
 * key.h - the key of an encrypted repository: a file with 64 hexadecimal digits, and the id by which a repository knows it.
 *
 * A repository's mark (its file cairn-repository) is "cairn-repository 1", and of an encrypted one a second line:
 *
 *     encrypted aes-256-gcm <id of the key, 32 hex>
 */
#ifndef CAIRN_PERSISTENCE_ENCRYPTED_KEY_H
#define CAIRN_PERSISTENCE_ENCRYPTED_KEY_H

#include "base/buf.h"
#include "base/err.h"

enum { KEY_BYTES = 32, KEY_ID_CHARS = 32, REPOSITORY_MARK_BYTES_MAX = 1 << 10 };
#define REPOSITORY_MARK "cairn-repository"

struct key {
    uint8_t bytes[KEY_BYTES];
    char id[KEY_ID_CHARS + 1]; /* tells nothing about the bytes */
};

/* ERR_NOT_FOUND, ERR_INVALID: the text names the file. */
enum err key_load(const char *path, struct key *out) WARN_UNUSED;

/* A new key in a new file, which only its owner can read. ERR_EXISTS. */
enum err key_make(const char *path, struct key *out) WARN_UNUSED;

/* From text as it stands in the file; white space at its end is fine. */
bool key_parse(struct slice text, struct key *out);

/* ---- A repository's mark ---- */

/* key NULL: of a repository that is not encrypted. */
void mark_format(const struct key *key, struct buf *out);

/*
 * Whether the key is that of the repository at `path`, whose mark this is; both may have none. ERR_INVALID: the text says which key is
 * missing, wrong or not needed. ERR_CORRUPT: no mark of this version.
 */
enum err mark_check(const char *path, struct slice mark, const struct key *key) WARN_UNUSED;

/* The same without a key at hand: only whether it is a mark, and of what. */
enum err mark_parse(const char *path, struct slice mark, char key_id[KEY_ID_CHARS + 1]) WARN_UNUSED; /* "": not encrypted */

#endif
