/*
 * encrypted_file.h - a file's bytes with and without encryption, as a stream. The format is drawn in the README.
 *
 *     TRY(encrypted_begin(key, name, ENCRYPT, &run));
 *     TRY(encrypted_add(run, bytes, &out));            any number of times, pieces of any size
 *     TRY(encrypted_end(run, &out));                   else the last block is missing, and when reading: nobody knows that it was whole
 *     encrypted_free(run);
 *
 * What has come out of DECRYPT is what somebody with the key once wrote at that place of a file of that name.
 */
#ifndef CAIRN_PERSISTENCE_ENCRYPTED_FILE_H
#define CAIRN_PERSISTENCE_ENCRYPTED_FILE_H

#include "base/buf.h"
#include "base/err.h"
#include "persistence/encrypted/key.h"

enum { ENCRYPTED_HEADER_BYTES = 48, ENCRYPTED_BLOCK_BYTES = 1 << 16, ENCRYPTED_TAG_BYTES = 16 };
enum encrypted_way { ENCRYPT, DECRYPT };

/* How large a file of so many bytes becomes. */
uint64_t encrypted_size(uint64_t bytes);

/* Whether the content begins as an encrypted file does, and is long enough for one. Without the key, no more can be checked. */
bool encrypted_has_header(struct slice content);

struct encrypted_run;

/* The key is copied. */
struct encrypted_run *encrypted_begin(const struct key *key, const char *name, enum encrypted_way way);
/* Adds to *out what is ready. ERR_CORRUPT, only of DECRYPT: other bytes than were written, another key or another name. */
enum err encrypted_add(struct encrypted_run *r, struct slice bytes, struct buf *out) WARN_UNUSED;
enum err encrypted_end(struct encrypted_run *r, struct buf *out) WARN_UNUSED;
void encrypted_free(struct encrypted_run *r); /* accepts NULL */

#endif
