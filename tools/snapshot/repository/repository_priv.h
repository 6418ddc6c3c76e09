/*
 * repository_priv.h - a repository from inside, and what differs between the media that it may lie on.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_REPOSITORY_REPOSITORY_PRIV_H
#define CAIRN_TOOLS_SNAPSHOT_REPOSITORY_REPOSITORY_PRIV_H

#include "tools/snapshot/repository/repository.h"

struct repository {
    const struct medium *medium;
    enum repository_use use;
    char path[VFS_PATH_MAX];
    struct key key;
    bool encrypted;   /* and the key is here */
    struct vfs *bare; /* of the medium */
    struct vfs *vfs;  /* the same, or one on it that encrypts */
    struct buf mark;
    struct repository_file *files; /* by id */
    size_t count;
    /* Of a folder */
    int lock;
    /* Of a bucket */
    struct bucket_lock *bucket_lock;
};

/* Names are those below the repository: "files/..". */
struct medium {
    const char *claims_folder;                   /* for claims to the names of backups (naming.c) */
    enum err (*open)(struct repository *r);      /* sets bare */
    enum err (*mark_read)(struct repository *r); /* ERR_NOT_FOUND: no repository is there */
    enum err (*make)(struct repository *r);      /* all of a new one but its mark */
    enum err (*lock)(struct repository *r);
    enum err (*still_locked)(struct repository *r);
    enum err (*index)(struct repository *r); /* repository_index for each file */
    enum err (*sizes)(const struct repository *r, const char *name, repository_size *each, void *context);
    enum err (*read)(const struct repository *r, const char *name, int *fd);
    enum err (*draft)(struct repository *r, struct repository_draft *out);
    enum err (*keep)(struct repository *r, const struct repository_draft *d, const char *name);
    void (*close)(struct repository *r); /* after whatever of the above has run */
};
extern const struct medium medium_folder, medium_bucket;

/* name: "<2>/<id>.<sum>", below files/; others are passed over. */
void repository_index(void *repository, const char *name, uint64_t bytes);

enum err repository_mark_read(struct repository *r);

#endif
