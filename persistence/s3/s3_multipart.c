/*
 * s3_multipart.c - uploads a large file in parts.
 *
 * The parts of an upload that is neither completed nor aborted stay in the bucket and are billed, so every failure ends with an abort.
 */
#include "persistence/s3/s3_priv.h"

#include <stdio.h>

enum { UPLOADS_MAX = 3 }; /* of one file, if the service says that it does not know the upload */

struct upload {
    struct s3 *s3;
    const char *name;
    const char *id;
    struct buf parts; /* the body of CompleteMultipartUpload */
    bool unknown;     /* the service has answered NoSuchUpload */
};

static enum err check_upload_id(const struct s3_request *r)
{
    const char *id = r->document.top.field[S3_UPLOAD_ID];

    return id != NULL && id[0] != '\0' ? OK : err_set(ERR_PROTOCOL, "the response lacks an <UploadId>");
}

static enum err check_etag(const struct s3_request *r)
{
    return r->etag[0] != '\0' ? OK : err_set(ERR_PROTOCOL, "the response lacks an ETag header");
}

static enum err send_for_upload(struct upload *u, struct s3_request *r)
{
    enum err e;

    s3_query_add(r, "uploadId", u->id);
    e = s3_request_send(u->s3, r);
    u->unknown = e != OK && strcmp(s3_request_code(r), "NoSuchUpload") == 0;
    s3_request_fini(r);
    return e;
}

static enum err put_part(struct upload *u, unsigned number, struct slice bytes)
{
    struct s3_request r = {.method = "PUT", .name = u->name, .body = bytes, .validate = check_etag};
    char text[16];

    snprintf(text, sizeof text, "%u", number);
    s3_query_add(&r, "partNumber", text);
    TRY(send_for_upload(u, &r));
    buf_append_format(&u->parts, "<Part><PartNumber>%u</PartNumber><ETag>", number);
    s3_xml_append_text(&u->parts, r.etag);
    buf_append_str(&u->parts, "</ETag></Part>");
    return OK;
}

static enum err put_parts_and_complete(struct upload *u, int file, uint64_t size)
{
    struct s3_request complete = {.method = "POST", .name = u->name, .root = "CompleteMultipartUploadResult"};
    struct buf part = {0};
    enum err e = OK;

    buf_append_str(&u->parts, "<CompleteMultipartUpload>");
    for (uint64_t from = 0; from < size && e == OK; from += S3_PART_BYTES) {
        e = s3_file_read(u->name, file, from, size - from < S3_PART_BYTES ? (size_t)(size - from) : S3_PART_BYTES, &part);
        if (e == OK)
            e = put_part(u, (unsigned)(from / S3_PART_BYTES) + 1, buf_slice(&part));
    }
    buf_free(&part);
    TRY(e);
    buf_append_str(&u->parts, "</CompleteMultipartUpload>");
    complete.body = buf_slice(&u->parts);
    return send_for_upload(u, &complete);
}

enum err s3_multipart_abort(struct s3 *s, const char *name, const char *upload, long *status)
{
    struct s3_request r = {.method = "DELETE", .name = name, .is_cleanup = true};
    enum err e;

    s3_query_add(&r, "uploadId", upload);
    e = s3_request_send(s, &r);
    *status = r.status;
    s3_request_fini(&r);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* Keeps the text of the error that has ended the upload. If the abort fails too, a later prune aborts the upload. */
static enum err give_up(const struct upload *u, enum err e)
{
    char text[512];
    long status;

    snprintf(text, sizeof text, "%s", err_text());
    if (s3_multipart_abort(u->s3, u->name, u->id, &status) != OK)
        err_clear();
    return err_set(e, "%s", text);
}

static enum err upload_once(struct upload *u, int file, uint64_t size)
{
    /* The request is not dropped at a cancellation, because only its response tells which upload must be aborted. */
    struct s3_request create = {
        .method = "POST", .name = u->name, .root = "InitiateMultipartUploadResult", .validate = check_upload_id, .is_cleanup = true};
    enum err e;

    if (u->s3->options.cancelled != NULL && atomic_load(u->s3->options.cancelled))
        return err_set(ERR_CLOSED, "the upload of %s was cancelled", u->name);
    s3_query_add(&create, "uploads", "");
    e = s3_request_send(u->s3, &create);
    if (e == OK) {
        u->id = create.document.top.field[S3_UPLOAD_ID];
        e = put_parts_and_complete(u, file, size);
        if (e != OK && !u->unknown)
            e = give_up(u, e);
    }
    buf_free(&u->parts);
    s3_request_fini(&create);
    return e;
}

/*
 * If the response to CompleteMultipartUpload is lost, the retry may be answered with NoSuchUpload. That does not tell whether the upload
 * was completed or aborted, so the file is uploaded again.
 */
enum err s3_multipart_put(struct s3 *s, const char *name, int file, uint64_t size)
{
    if (size > (uint64_t)S3_PART_BYTES * S3_PARTS_MAX)
        return err_set(ERR_TOO_BIG, "%s is larger than %d parts of %d MB", name, S3_PARTS_MAX, S3_PART_BYTES >> 20);
    for (int uploads = 1;; uploads++) {
        struct upload u = {.s3 = s, .name = name};
        enum err e = upload_once(&u, file, size);

        if (!u.unknown || uploads == UPLOADS_MAX)
            return e;
    }
}
