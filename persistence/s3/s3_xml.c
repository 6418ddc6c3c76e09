/*
 * s3_xml.c - Expat's callbacks, and the checks of listings.
 *
 * A document type declaration is refused, so no entity can be defined. Unknown elements are ignored.
 */
#include "persistence/s3/s3_xml.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/num.h"
#include "base/timestamp.h"

#include <expat.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

enum { DEPTH_MAX = 32 };

static const char *const field_names[S3_FIELDS] = {
    [S3_CODE] = "Code",
    [S3_MESSAGE] = "Message",
    [S3_IS_TRUNCATED] = "IsTruncated",
    [S3_KEY_COUNT] = "KeyCount",
    [S3_NEXT_CONTINUATION_TOKEN] = "NextContinuationToken",
    [S3_NEXT_KEY_MARKER] = "NextKeyMarker",
    [S3_NEXT_UPLOAD_ID_MARKER] = "NextUploadIdMarker",
    [S3_KEY] = "Key",
    [S3_SIZE] = "Size",
    [S3_UPLOAD_ID] = "UploadId",
    [S3_INITIATED] = "Initiated",
    [S3_ACCESS_KEY_ID] = "AccessKeyId",
    [S3_SECRET_ACCESS_KEY] = "SecretAccessKey",
    [S3_SESSION_TOKEN] = "SessionToken",
    [S3_EXPIRATION] = "Expiration",
};

struct parser {
    XML_Parser expat;
    struct s3_document document;
    int depth;     /* 1 inside the root element */
    bool is_flat;  /* see s3_xml_parse_flat */
    bool in_entry; /* the open element at depth 2 is an entry */
    char **field;  /* where the text of the open element goes; NULL: nowhere */
    struct buf text;
    const char *problem;
};

/* ---- Parsing ---- */

static void refuse(struct parser *p, const char *problem)
{
    if (p->problem == NULL)
        p->problem = problem;
    (void)XML_StopParser(p->expat, XML_FALSE);
}

static void entry_begin(struct parser *p)
{
    struct s3_document *d = &p->document;

    if (d->count == S3_ENTRIES_MAX) {
        refuse(p, "too many entries");
        return;
    }
    ALLOC_GROW_BY_COUNT(d->entries, d->count);
    d->entries[d->count++] = (struct s3_record){{NULL}};
    p->in_entry = true;
}

static void field_begin(struct parser *p, struct s3_record *record, const char *name)
{
    buf_clear(&p->text);
    for (int i = 0; i < S3_FIELDS; i++)
        if (strcmp(name, field_names[i]) == 0)
            p->field = &record->field[i];
    if (p->field != NULL && *p->field != NULL)
        refuse(p, "a field appears twice");
}

static void on_start(void *parser, const char *qualified, const char **attributes)
{
    struct parser *p = parser;
    struct s3_document *d = &p->document;
    const char *colon = strrchr(qualified, ':'), *name = colon != NULL ? colon + 1 : qualified;

    (void)attributes;
    if (++p->depth > DEPTH_MAX || p->field != NULL)
        refuse(p, "elements are nested too deeply");
    else if (p->depth == 1)
        snprintf(d->root, sizeof d->root, "%s", name);
    else if (p->depth == 2 && !p->is_flat && strcmp(name, "Error") == 0)
        refuse(p, "it contains an <Error> element");
    else if (p->depth == 2 && (strcmp(name, "Contents") == 0 || strcmp(name, "Upload") == 0))
        entry_begin(p);
    else if (p->depth == 2 && strcmp(name, "CommonPrefixes") == 0)
        d->common_prefixes++;
    else if (p->depth == 2 || p->is_flat)
        field_begin(p, &d->top, name);
    else if (p->depth == 3 && p->in_entry)
        field_begin(p, &d->entries[d->count - 1], name);
}

static void on_text(void *parser, const char *text, int size)
{
    struct parser *p = parser;

    if (p->field != NULL && p->text.size + (size_t)size > S3_FIELD_BYTES_MAX)
        refuse(p, "a field is too long");
    else if (p->field != NULL)
        buf_append(&p->text, text, (size_t)size);
}

static void on_end(void *parser, const char *name)
{
    struct parser *p = parser;

    (void)name;
    if (p->field != NULL && p->problem == NULL) {
        buf_append_byte(&p->text, '\0');
        *p->field = xstrdup((const char *)p->text.data);
    }
    p->field = NULL;
    if (p->depth-- == 2)
        p->in_entry = false;
}

static void on_doctype(void *parser, const char *name, const char *system_id, const char *public_id, int has_subset)
{
    (void)name, (void)system_id, (void)public_id, (void)has_subset;
    refuse(parser, "it has a document type declaration");
}

static enum err parse(struct slice text, bool is_flat, struct s3_document *out)
{
    struct parser p = {.expat = XML_ParserCreate(NULL), .is_flat = is_flat};
    enum err e = OK;

    check(p.expat != NULL && text.size <= INT_MAX);
    /* Services send white space to keep the connection open during a long operation, some of them before the XML declaration. */
    while (text.size > 0 && memchr(" \t\r\n", text.data[0], 4) != NULL)
        text = slice_of(text.data + 1, text.size - 1);
    XML_SetUserData(p.expat, &p);
    XML_SetElementHandler(p.expat, on_start, on_end);
    XML_SetCharacterDataHandler(p.expat, on_text);
    XML_SetStartDoctypeDeclHandler(p.expat, on_doctype);
    if (XML_Parse(p.expat, text.size > 0 ? (const char *)text.data : "", (int)text.size, XML_TRUE) != XML_STATUS_OK || p.problem != NULL)
        e = err_set(ERR_PROTOCOL, "the response is incomplete or not valid XML (%s)",
                    p.problem != NULL ? p.problem : XML_ErrorString(XML_GetErrorCode(p.expat)));
    XML_ParserFree(p.expat);
    buf_free(&p.text);
    if (e == OK)
        *out = p.document;
    else
        s3_document_free(&p.document);
    return e;
}

enum err s3_xml_parse(struct slice text, struct s3_document *out)
{
    return parse(text, false, out);
}

enum err s3_xml_parse_flat(struct slice text, struct s3_document *out)
{
    return parse(text, true, out);
}

static void record_free(struct s3_record *r)
{
    for (int i = 0; i < S3_FIELDS; i++)
        free(r->field[i]);
}

void s3_document_free(struct s3_document *d)
{
    record_free(&d->top);
    for (size_t i = 0; i < d->count; i++)
        record_free(&d->entries[i]);
    free(d->entries);
    *d = (struct s3_document){.count = 0};
}

/* ---- Listings ---- */

static enum err lacks(enum s3_field field)
{
    return err_set(ERR_PROTOCOL, "the listing lacks a valid <%s>", field_names[field]);
}

static enum err require(const struct s3_record *r, enum s3_field field)
{
    return r->field[field] != NULL && r->field[field][0] != '\0' ? OK : lacks(field);
}

bool s3_xml_is_truncated(const struct s3_document *d)
{
    return strcasecmp(d->top.field[S3_IS_TRUNCATED], "true") == 0;
}

/* A page must say whether it is the last one, and otherwise where the next one begins. */
static enum err check_continuation(const struct s3_document *d, enum s3_field marker)
{
    TRY(require(&d->top, S3_IS_TRUNCATED));
    if (s3_xml_is_truncated(d))
        return require(&d->top, marker);
    return strcasecmp(d->top.field[S3_IS_TRUNCATED], "false") == 0 ? OK : lacks(S3_IS_TRUNCATED);
}

enum err s3_xml_check_objects(const struct s3_document *d)
{
    const char *key_count = d->top.field[S3_KEY_COUNT];
    uint64_t number;

    TRY(check_continuation(d, S3_NEXT_CONTINUATION_TOKEN));
    for (size_t i = 0; i < d->count; i++) {
        TRY(require(&d->entries[i], S3_KEY));
        TRY(require(&d->entries[i], S3_SIZE));
        if (!num_parse_u64(slice_str(d->entries[i].field[S3_SIZE]), &number))
            return lacks(S3_SIZE);
    }
    /* Amazon counts the common prefixes too, but not every service does. */
    if (key_count != NULL && (!num_parse_u64(slice_str(key_count), &number) || number > d->count + d->common_prefixes))
        return err_set(ERR_PROTOCOL, "the listing has fewer entries than its <KeyCount> says");
    return OK;
}

enum err s3_xml_check_uploads(const struct s3_document *d)
{
    msec_t initiated_ms;

    TRY(check_continuation(d, S3_NEXT_KEY_MARKER));
    for (size_t i = 0; i < d->count; i++) {
        TRY(require(&d->entries[i], S3_KEY));
        TRY(require(&d->entries[i], S3_UPLOAD_ID));
        TRY(require(&d->entries[i], S3_INITIATED));
        if (!timestamp_parse(d->entries[i].field[S3_INITIATED], &initiated_ms))
            return lacks(S3_INITIATED);
    }
    return OK;
}

/* ---- Writing ---- */

void s3_xml_append_text(struct buf *out, const char *text)
{
    for (; *text != '\0'; text++)
        if (*text == '<' || *text == '>' || *text == '&')
            buf_append_format(out, "&#%d;", *text);
        else
            buf_append_byte(out, (uint8_t)*text);
}
