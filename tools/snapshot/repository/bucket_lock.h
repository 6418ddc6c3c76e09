/*
 * bucket_lock.h - the lock of a repository in object storage: shared by those who add, exclusive for who deletes.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_REPOSITORY_BUCKET_LOCK_H
#define CAIRN_TOOLS_SNAPSHOT_REPOSITORY_BUCKET_LOCK_H

#include "persistence/s3/s3.h"

struct bucket_lock;

/* Waits for nobody. ERR_BUSY: the text names the lock that is in the way. */
enum err bucket_lock_take(const struct s3_options *where, bool exclusive, struct bucket_lock **out) WARN_UNUSED;

/* Call it before a step that relies on the lock. ERR_BUSY: it could not be renewed, and others may have passed over it. */
enum err bucket_lock_check(struct bucket_lock *l) WARN_UNUSED;

/* Accepts NULL, and leaves err_text as it is. */
void bucket_lock_release(struct bucket_lock *l);

#endif
