/*
 * repository.h - the folder, or the place in object storage, where backups are kept; drawn in the README.
 *
 * (1) What has its name in files/ is whole and durable; so is a manifest.
 * (2) A manifest is there only after all its files, and goes before any of them.
 * (3) Whoever deletes has it alone.
 * (4) Of an encrypted one all but the mark is encrypted (persistence/encrypted), and sums are of what is on the disk: whoever copies the
 *     repository needs no key.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_REPOSITORY_REPOSITORY_H
#define CAIRN_TOOLS_SNAPSHOT_REPOSITORY_REPOSITORY_H

#include "persistence/encrypted/encrypted_file.h"
#include "persistence/s3/s3.h"
#include "persistence/timeline/stored.h"
#include "persistence/vfs.h"

enum repository_use {
    REPOSITORY_READ,
    REPOSITORY_ADD,    /* made if it is not there */
    REPOSITORY_DELETE, /* waits for nobody: ERR_BUSY while others use it */
};

struct repository;

/* The options of every command that looks into a repository. */
extern const char *repository_key_file;
extern struct s3_options repository_s3;
#define REPOSITORY_S3_ROWS                                                                                                                \
    {"--endpoint", NULL, OPTION_TEXT, &repository_s3.endpoint, "URL", "the service of s3://, as https://host:port (AWS_ENDPOINT_URL)"}, \
    {"--addressing", NULL, OPTION_TEXT, &repository_s3.addressing, "STYLE", "auto, path or virtual (the bucket in the host name)"},     \
    {"--region", NULL, OPTION_TEXT, &repository_s3.region, "NAME", "its region (AWS_REGION; us-east-1)"}
#define REPOSITORY_ROWS                                                                                                        \
    {"--key-file", NULL, OPTION_TEXT, &repository_key_file, "FILE", "the key of an encrypted repository: 64 hexadecimal digits"}, \
    REPOSITORY_S3_ROWS

/*
 * ERR_NOT_FOUND: the folder is none. ERR_INVALID: its key is another one. The text says what to do. A new repository is encrypted if a key
 * file is named; one that is not there is made.
 */
enum err repository_open(const char *path, enum repository_use use, struct repository **out) WARN_UNUSED;

/*
 * For a command that only copies files, so the key is optional. mark: of the other copy, which this one must have, too; empty: anything,
 * and nothing is made.
 */
enum err repository_open_sealed(const char *path, enum repository_use use, struct slice mark, struct repository **out) WARN_UNUSED;
void repository_close(struct repository *r); /* accepts NULL */
const char *repository_path(const struct repository *r);
const struct key *repository_key(const struct repository *r); /* NULL: it is not encrypted, or no key was named */
struct vfs *repository_vfs(const struct repository *r);       /* for its manifests and the archived log */
struct stored repository_stored(const struct repository *r);  /* valid until the repository is closed */
struct slice repository_mark(const struct repository *r);
bool repository_is_plain_folder(const struct repository *r); /* a server can open its files where they are */

/* Calls `each` with a relative path and the stored size of every file in or below a folder, whose path begins with the repository's. */
typedef void repository_size(void *context, const char *name, uint64_t bytes);
enum err repository_sizes(const struct repository *r, const char *folder, repository_size *each, void *context) WARN_UNUSED;

/* ---- Files ---- */

struct repository_file {
    char id[MANIFEST_ID_BYTES + 1];
    uint64_t sum, bytes;
};

/* Those that were there at the opening, by id. */
const struct repository_file *repository_files(const struct repository *r, size_t *count);
/* NULL: it is not there. */
const struct repository_file *repository_find(const struct repository *r, const char *id);
/* The copy that a manifest lists. Backups that run at the same time each encrypt a file anew, so one id can have several checksums. */
const struct repository_file *repository_find_listed(const struct repository *r, const struct manifest_file *listed);
/* The same, but it also finds the files of a backup that has ended since the opening. False: it is not there. */
bool repository_locate(const struct repository *r, const struct manifest_file *listed, struct repository_file *out);
/* What a file of so many bytes takes in this repository. */
uint64_t repository_file_bytes(const struct repository *r, uint64_t bytes);
void repository_file_path(const struct repository *r, const struct repository_file *f, char out[VFS_PATH_MAX]);
/* For reading, from its beginning; the caller closes it. */
enum err repository_file_open(const struct repository *r, const struct repository_file *f, int *fd) WARN_UNUSED;

/* "files/<2>/<id>.<sum>", below the repository, and back. */
enum { REPOSITORY_NAME_MAX = 80 };
const char *repository_file_name(const struct repository_file *f, char out[REPOSITORY_NAME_MAX]);
bool repository_file_parse(const char *name, struct repository_file *out);

/* A file that is being written. _keep makes it durable under a name, and replaces what was there; _end follows in any case. */
struct repository_draft {
    int fd;
    char path[VFS_PATH_MAX];
    bool lasts; /* this very file is kept, not a copy of it */
};
enum err repository_draft_begin(struct repository *r, struct repository_draft *out) WARN_UNUSED;
enum err repository_draft_keep(struct repository *r, const struct repository_draft *d, const char *name) WARN_UNUSED;
void repository_draft_end(const struct repository_draft *d);

enum err repository_file_remove(struct repository *r, const struct repository_file *f) WARN_UNUSED;

/* ---- Manifests ---- */

#define REPOSITORY_CLAIM_PREFIX "name-"

/* ERR_EXISTS: the name is taken. A new backup is saved by naming_save. */
enum err repository_save(struct repository *r, const struct manifest *m) WARN_UNUSED;
enum err repository_remove(struct repository *r, const char *name) WARN_UNUSED;

/* Errors of the system, with what to do about a full disk. */
enum err repository_failed(const char *path);

#endif
