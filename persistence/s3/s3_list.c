/*
 * s3_list.c - listings of objects and of unfinished uploads, page by page.
 *
 * An entry is used only after its whole page was parsed and checked. A listing is complete only when a page says that it is the last.
 */
#include "persistence/s3/s3_priv.h"

#include "base/check.h"
#include "base/timestamp.h"

#include <stdio.h>
#include <stdlib.h>

enum { PAGES_MAX = 100000, PREFIX_BYTES = 2048 };

/* The name of an entry below `prefix`; NULL if it is elsewhere. */
static const char *name_below(const struct s3_record *entry, const char *prefix)
{
    const char *key = entry->field[S3_KEY];

    return strncmp(key, prefix, strlen(prefix)) == 0 ? key + strlen(prefix) : NULL;
}

static bool is_same_text(const char *a, const char *b)
{
    return strcmp(a != NULL ? a : "", b != NULL ? b : "") == 0;
}

/* Makes the response of *r the last page, unless it continues where that one did: such a listing would never end. */
static enum err turn_page(const struct s3 *s, struct s3_request *r, int pages, struct s3_document *last)
{
    static const enum s3_field markers[] = {S3_NEXT_CONTINUATION_TOKEN, S3_NEXT_KEY_MARKER, S3_NEXT_UPLOAD_ID_MARKER};
    bool advances = false;

    for (size_t i = 0; i < sizeof markers / sizeof *markers; i++)
        advances = advances || !is_same_text(r->document.top.field[markers[i]], last->top.field[markers[i]]);
    if (s3_xml_is_truncated(&r->document) && (!advances || pages == PAGES_MAX))
        return err_set(ERR_PROTOCOL, "%s%s: the listing does not end after %d pages", s->address.base, s->address.prefix, pages);
    s3_document_free(last);
    *last = r->document;
    r->document = (struct s3_document){.count = 0};
    return OK;
}

/* ---- Objects ---- */

static enum err check_objects(const struct s3_request *r)
{
    return s3_xml_check_objects(&r->document);
}

static enum err next_objects(struct s3 *s, const char *prefix, bool deep, int pages, struct s3_document *page)
{
    struct s3_request r = {.method = "GET", .root = "ListBucketResult", .validate = check_objects};
    enum err e;

    if (pages > 1)
        s3_query_add(&r, "continuation-token", page->top.field[S3_NEXT_CONTINUATION_TOKEN]);
    if (!deep)
        s3_query_add(&r, "delimiter", "/");
    s3_query_add(&r, "list-type", "2");
    s3_query_add(&r, "prefix", prefix);
    e = s3_request_send(s, &r);
    if (e == OK)
        e = turn_page(s, &r, pages, page);
    s3_request_fini(&r);
    return e;
}

enum err s3_list(struct s3 *s, const char *folder, bool deep, s3_each *each, void *context)
{
    struct s3_document page = {.count = 0};
    char prefix[PREFIX_BYTES];
    int pages = 0;
    enum err e;

    if (snprintf(prefix, sizeof prefix, "%s%s", s->address.prefix, folder) >= (int)sizeof prefix)
        return err_set(ERR_INVALID, "the name of the folder is too long");
    do {
        e = next_objects(s, prefix, deep, ++pages, &page);
        for (size_t i = 0; e == OK && i < page.count; i++) {
            const char *name = name_below(&page.entries[i], prefix);

            if (name != NULL)
                each(context, name, strtoull(page.entries[i].field[S3_SIZE], NULL, 10));
        }
    } while (e == OK && s3_xml_is_truncated(&page));
    s3_document_free(&page);
    return e;
}

/* ---- Unfinished uploads ---- */

static enum err check_uploads(const struct s3_request *r)
{
    return s3_xml_check_uploads(&r->document);
}

static bool means_unavailable(long status)
{
    return status == 403 || status == 405 || status == 501;
}

static enum err next_uploads(struct s3 *s, struct s3_abort *a, int pages, struct s3_document *page)
{
    struct s3_request r = {.method = "GET", .root = "ListMultipartUploadsResult", .validate = check_uploads};
    const char *upload_marker = page->top.field[S3_NEXT_UPLOAD_ID_MARKER];
    enum err e;

    if (pages > 1)
        s3_query_add(&r, "key-marker", page->top.field[S3_NEXT_KEY_MARKER]);
    s3_query_add(&r, "prefix", s->address.prefix);
    if (upload_marker != NULL)
        s3_query_add(&r, "upload-id-marker", upload_marker);
    s3_query_add(&r, "uploads", "");
    e = s3_request_send(s, &r);
    /* A service that does not know the operation may also find the request invalid, or list the objects instead. */
    a->unavailable = e != OK && (means_unavailable(r.status) || strcmp(s3_request_code(&r), "InvalidArgument") == 0 ||
                                 strcmp(r.document.root, "ListBucketResult") == 0);
    if (e == OK)
        e = turn_page(s, &r, pages, page);
    s3_request_fini(&r);
    return e;
}

static enum err abort_if_old(struct s3 *s, struct s3_abort *a, const struct s3_record *upload)
{
    const char *name = name_below(upload, s->address.prefix);
    msec_t begun_ms;
    long status = 0;
    enum err e;

    check(timestamp_parse(upload->field[S3_INITIATED], &begun_ms));
    if (name == NULL || !a->is_ours(name) || begun_ms >= a->begun_before_ms)
        return OK;
    e = a->dry_run ? OK : s3_multipart_abort(s, name, upload->field[S3_UPLOAD_ID], &status);
    a->unavailable = e != OK && means_unavailable(status);
    a->count += e == OK;
    return e;
}

enum err s3_abort_uploads(struct s3 *s, struct s3_abort *a)
{
    struct s3_document page = {.count = 0};
    int pages = 0;
    enum err e;

    do {
        e = next_uploads(s, a, ++pages, &page);
        for (size_t i = 0; e == OK && i < page.count; i++)
            e = abort_if_old(s, a, &page.entries[i]);
    } while (e == OK && s3_xml_is_truncated(&page));
    s3_document_free(&page);
    return e;
}
