/*
 * s3.c - the client's life, and the operations on one object.
 */
#include "persistence/s3/s3_priv.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- Local files ---- */

enum err s3_file_failed(const char *name)
{
    return err_set(errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : ERR_IO, "the local copy of %s: %s", name, strerror(errno));
}

/* Replaces the content of *out. */
enum err s3_file_read(const char *name, int file, uint64_t offset, size_t size, struct buf *out)
{
    buf_clear(out);
    while (out->size < size) {
        ssize_t n = pread(file, buf_reserve(out, size - out->size), size - out->size, (off_t)(offset + out->size));

        if (n == 0)
            return err_set(ERR_IO, "%s was truncated while it was being read", name);
        if (n < 0 && errno != EINTR)
            return s3_file_failed(name);
        out->size += n > 0 ? (size_t)n : 0;
    }
    return OK;
}

/* ---- Writing ---- */

/* The count rises before the operation looks for a cancellation. So whoever cancels, and then sees 0, knows that no write follows. */
static void count_writing(const struct s3 *s, int change)
{
    if (s->options.writing != NULL)
        atomic_fetch_add(s->options.writing, change);
}

static enum err send_write(struct s3 *s, struct s3_request *r)
{
    enum err e;

    count_writing(s, 1);
    e = s3_request_send(s, r);
    count_writing(s, -1);
    s3_request_fini(r);
    return e;
}

enum err s3_put_bytes(struct s3 *s, const char *name, struct slice bytes)
{
    return send_write(s, &(struct s3_request){.method = "PUT", .name = name, .body = bytes});
}

enum err s3_put(struct s3 *s, const char *name, int file)
{
    struct buf bytes = {0};
    struct stat about;
    enum err e;

    if (fstat(file, &about) != 0)
        return s3_file_failed(name);
    if (about.st_size > S3_PART_BYTES) {
        count_writing(s, 1);
        e = s3_multipart_put(s, name, file, (uint64_t)about.st_size);
        count_writing(s, -1);
        return e;
    }
    e = s3_file_read(name, file, 0, (size_t)about.st_size, &bytes);
    if (e == OK)
        e = s3_put_bytes(s, name, buf_slice(&bytes));
    buf_free(&bytes);
    return e;
}

enum err s3_put_path(struct s3 *s, const char *name, const char *path)
{
    int file = open(path, O_RDONLY | O_CLOEXEC);
    enum err e;

    if (file < 0)
        return s3_file_failed(name);
    e = s3_put(s, name, file);
    close(file);
    return e;
}

enum err s3_delete(struct s3 *s, const char *name)
{
    return send_write(s, &(struct s3_request){.method = "DELETE", .name = name});
}

enum err s3_delete_anyway(struct s3 *s, const char *name)
{
    return send_write(s, &(struct s3_request){.method = "DELETE", .name = name, .is_cleanup = true});
}

/* ---- Reading ---- */

enum err s3_get(struct s3 *s, const char *name, int file, uint64_t *sum)
{
    struct s3_request r = {.method = "GET", .name = name, .file = file, .sum = hash_run_new()};
    enum err e = s3_request_send(s, &r);

    *sum = hash_run_end(r.sum);
    hash_run_free(r.sum);
    s3_request_fini(&r);
    return e;
}

enum err s3_get_bytes(struct s3 *s, const char *name, struct buf *out)
{
    struct s3_request r = {.method = "GET", .name = name};
    enum err e = s3_request_send(s, &r);

    if (e == OK)
        buf_append_slice(out, buf_slice(&r.answer));
    s3_request_fini(&r);
    return e;
}

/* ---- Life ---- */

/* A process opens several clients for the same endpoint, and warns once. */
static void warn_of_plain_http(const struct s3_options *o)
{
    static const char text[] = "the S3 endpoint has no scheme, so the connection is not encrypted. Begin it with https://, "
                               "or with http:// to silence this warning";
    static atomic_bool has_warned;

    if (atomic_exchange(&has_warned, true))
        return;
    if (o->warns_in_log)
        log_event(LOG_WARNING, "archive: %s", text);
    else
        fprintf(stderr, "warning: %s\n", text);
}

static enum err configure(struct s3 *s, const struct s3_options *o)
{
    struct s3_profile profile;
    enum err e;

    if (!s3_is_url(o->url))
        return err_set(ERR_INVALID, "%s: not s3://BUCKET/FOLDER", o->url);
    TRY(s3_profile_load(&profile));
    e = s3_address_resolve(o, &profile, &s->address);
    s3_profile_free(&profile);
    if (e == OK && s->address.lacks_scheme)
        warn_of_plain_http(o);
    s->credentials.address = &s->address;
    s->credentials.cancelled = o->cancelled;
    return e == OK ? s3_credentials_update(&s->credentials) : e;
}

enum err s3_open(const struct s3_options *o, struct s3 **out)
{
    struct s3 *s = xcalloc(1, sizeof *s);
    enum err e;

    e = configure(s, o);
    if (e != OK) {
        free(s);
        return e;
    }
    s->options = (struct s3_options){.cancelled = o->cancelled, .writing = o->writing, .moved = o->moved, .context = o->context};
    s->curl = curl_easy_init();
    check(s->curl != NULL);
    *out = s;
    return OK;
}

void s3_close(struct s3 *s)
{
    if (s == NULL)
        return;
    curl_easy_cleanup(s->curl);
    free(s);
}
