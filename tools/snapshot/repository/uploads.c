/*
 * uploads.c - archiving servers and `push` take no lock, so an upload counts as abandoned only after a day.
 */
#include "tools/snapshot/repository/uploads.h"

#include "base/clock.h"
#include "persistence/archive.h"
#include "persistence/s3/s3_vfs.h"
#include "tools/snapshot/repository/repository_priv.h"

#include <inttypes.h>
#include <stdio.h>

enum { ABANDONED_MS = 24 * 3600 * 1000 };

/* Other programs may upload below the same prefix, above all if the repository is at the root of its bucket. */
static bool is_ours(const char *name)
{
    struct repository_file file;

    if (strncmp(name, ARCHIVE_FOLDER "/", sizeof ARCHIVE_FOLDER) == 0)
        return strspn(name + sizeof ARCHIVE_FOLDER, "0123456789abcdef-") >= ARCHIVE_NAME_BYTES;
    return repository_file_parse(name, &file) || (strncmp(name, "snapshots/", 10) == 0 && manifest_name_valid(name + 10));
}

enum err uploads_prune(const struct repository *r, bool dry_run)
{
    struct s3_abort a = {.begun_before_ms = clock_ms(CLOCK_REALTIME) - ABANDONED_MS, .is_ours = is_ours, .dry_run = dry_run};
    enum err e;

    if (r->medium != &medium_bucket)
        return OK;
    e = s3_abort_uploads(s3_vfs_service(r->bare), &a);
    if (a.count > 0)
        printf("%s %" PRIu64 " unfinished %s\n", dry_run ? "would abort" : "aborted", a.count, a.count == 1 ? "upload" : "uploads");
    if (e == OK || !a.unavailable)
        return e == OK ? OK : err_context(e, "unfinished uploads were not aborted");
    fprintf(stderr, "warning: unfinished uploads were not aborted: %s. Allow s3:ListBucketMultipartUploads and s3:AbortMultipartUpload, "
                    "or let a lifecycle rule of the bucket abort them\n", err_text());
    err_clear();
    return OK;
}
