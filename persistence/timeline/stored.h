/*
 * stored.h - reads the manifests and the small files of the backups in a repository, for cairn-snapshot and for servers.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_STORED_H
#define CAIRN_PERSISTENCE_TIMELINE_STORED_H

#include "persistence/encrypted/key.h"
#include "persistence/timeline/manifest.h"
#include "persistence/timeline/settings.h"

#include <inttypes.h>

/* The name of a stored file. The arguments are its id, its id again, and its checksum. */
#define STORED_FILE_FORMAT "files/%.2s/%s.%016" PRIx64

/* An open repository. All fields are borrowed. */
struct stored {
    const char *path;
    struct vfs *vfs;       /* decrypts manifests and the archived log */
    struct vfs *bare;      /* gives the bytes as they are stored */
    const struct key *key; /* NULL: nothing is decrypted */
};

enum { MANIFEST_BYTES_MAX = 1 << 30 };

struct stored_names {
    char (*names)[MANIFEST_NAME_MAX]; /* the oldest first */
    size_t count;
};
enum err stored_names(struct stored r, struct stored_names *out) WARN_UNUSED;
void stored_names_free(struct stored_names *n);

/* Reads the manifest of a backup. ERR_NOT_FOUND, ERR_CORRUPT. */
enum err stored_load(struct stored r, const char *name, struct manifest *out) WARN_UNUSED;

/* Appends the content of a stored file, decrypted if there is a key. name: as in encrypted_file.h. ERR_CORRUPT: it was altered. */
enum err stored_decrypt(struct stored r, const char *name, struct slice bytes, struct buf *out) WARN_UNUSED;

/* Appends a file of a node that has at most 16 KB, checked and decrypted. ERR_NOT_FOUND: the manifest does not list that path. */
enum err stored_read_small(struct stored r, const struct manifest_node *n, const char *path, struct buf *out) WARN_UNUSED;

/* The settings are zeroed if the backup does not record them. */
enum err stored_read_settings(struct stored r, const struct manifest_node *n, struct settings *out) WARN_UNUSED;

#endif
