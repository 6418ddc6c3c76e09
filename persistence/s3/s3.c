/*
 * s3.c - requests of S3's REST interface by libcurl, which signs them (Signature Version 4).
 *
 * Each body is sent with its SHA-256, so a store refuses what was damaged on the way. Libcurl signs the query as it stands: its
 * parameters are written in the order of the alphabet, each with a "=". No header is switched off ("Expect:"): version 7.88 would
 * sign it and not send it.
 */
#include "persistence/s3/s3.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "persistence/s3/s3_xml.h"

#include <curl/curl.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    PART_BYTES = 16 << 20, /* at least 5 MB, at most 10,000 of them: 160 GB, far more than a sorted file */
    TRIES = 8,
    PAUSE_MS = 100, /* then twice as long each time */
    ANSWER_MAX = 64 << 20,
    STALL_SECONDS = 60,
    URL_BYTES = 4096,
};

struct s3 {
    CURL *curl;
    char base[1024];   /* "https://host/bucket/" */
    char prefix[512];  /* "" or "some/folder/" */
    char login[1024], sign[128], token[4096];
    struct s3_options options; /* without its strings */
};

struct request {
    const char *method, *name; /* NULL name: the bucket */
    const char *query;         /* "" or "a=1&b=2" */
    struct slice body;
    int file;                  /* the answer goes there; -1: into `answer` */
    struct hash_run *sum;      /* of what went to the file */
    struct buf answer;
    char etag[128];
    /* While it runs */
    struct s3 *s3;
    size_t sent;
    uint64_t written;
    enum err failed;
    long status;
};

/* ---- Bytes ---- */

static enum err file_failed(const char *name)
{
    return err_set(errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : ERR_IO, "the local copy of %s: %s", name, strerror(errno));
}

static void report_moved(const struct s3 *s, size_t bytes)
{
    if (s->options.moved != NULL)
        s->options.moved(s->options.context, bytes);
}

static bool is_cancelled(const struct s3 *s)
{
    return s->options.cancelled != NULL && atomic_load(s->options.cancelled);
}

/* Libcurl calls it about once a second, also while nothing moves. */
static int on_progress(void *s3, curl_off_t to_get, curl_off_t got, curl_off_t to_put, curl_off_t put)
{
    (void)to_get, (void)got, (void)to_put, (void)put;
    return is_cancelled(s3);
}

static size_t on_send(char *to, size_t size, size_t count, void *context)
{
    struct request *r = context;
    size_t n = r->body.size - r->sent < size * count ? r->body.size - r->sent : size * count;

    memcpy(to, r->body.data + r->sent, n);
    r->sent += n;
    report_moved(r->s3, n);
    return n;
}

static size_t on_answer(char *from, size_t size, size_t count, void *context)
{
    struct request *r = context;
    size_t n = size * count;
    long status = 0;

    curl_easy_getinfo(r->s3->curl, CURLINFO_RESPONSE_CODE, &status);
    if (r->file < 0 || status >= 300) {
        if (r->answer.size + n > ANSWER_MAX)
            return 0;
        buf_append(&r->answer, from, n);
        return n;
    }
    for (size_t at = 0; at < n;) {
        ssize_t put = write(r->file, from + at, n - at);

        if (put < 0 && errno != EINTR) {
            r->failed = file_failed(r->name);
            return 0;
        }
        at += put > 0 ? (size_t)put : 0;
    }
    hash_run_add(r->sum, slice_of((uint8_t *)from, n));
    r->written += n;
    report_moved(r->s3, n);
    return n;
}

static size_t on_header(char *line, size_t size, size_t count, void *context)
{
    struct request *r = context;
    size_t n = size * count;

    if (n > 6 && strncasecmp(line, "etag:", 5) == 0 && n < sizeof r->etag) {
        const char *at = line + 5;

        while (*at == ' ')
            at++;
        snprintf(r->etag, sizeof r->etag, "%.*s", (int)(line + n - at), at);
        r->etag[strcspn(r->etag, "\r\n")] = '\0';
    }
    return n;
}

/* ---- What an answer says ---- */

static const char *answer_of(struct request *r)
{
    buf_append_byte(&r->answer, '\0');
    r->answer.size--;
    return (const char *)r->answer.data;
}

/* An element's text, escaped. False if there is none, or it does not fit. */
static bool element_for_query(struct request *r, const char *name, char *out, size_t size)
{
    const char *at = answer_of(r);
    char *escaped = s3_xml_element(&at, name, out, size) ? curl_easy_escape(r->s3->curl, out, 0) : NULL;
    bool found = escaped != NULL && (size_t)snprintf(out, size, "%s", escaped) < size;

    curl_free(escaped);
    return found;
}

static enum err refused(struct request *r)
{
    const char *text = answer_of(r), *at = text;
    char code[100] = "", message[300] = "";

    (void)s3_xml_element(&at, "Code", code, sizeof code);
    at = text;
    (void)s3_xml_element(&at, "Message", message, sizeof message);
    code[strcspn(code, "\r\n")] = message[strcspn(message, "\r\n")] = '\0'; /* it becomes a line of the log and of INFO */
    return err_set(r->status == 404 && strcmp(code, "NoSuchBucket") != 0 ? ERR_NOT_FOUND : ERR_IO, "%s%s%s: status %ld %s %s",
                   r->s3->base, r->s3->prefix, r->name != NULL ? r->name : "", r->status, code, message);
}

/* ---- Requests ---- */

static struct curl_slist *headers(const struct s3 *s, const struct request *r)
{
    struct curl_slist *list = NULL;
    uint8_t sum[SHA256_DIGEST_LENGTH];
    char line[sizeof s->token + 64];
    int n = snprintf(line, sizeof line, "x-amz-content-sha256: ");

    SHA256(r->body.data, r->body.size, sum);
    for (size_t i = 0; i < sizeof sum; i++)
        n += snprintf(line + n, sizeof line - (size_t)n, "%02x", sum[i]);
    list = curl_slist_append(list, line);
    if (s->token[0] != '\0') {
        snprintf(line, sizeof line, "x-amz-security-token: %s", s->token);
        list = curl_slist_append(list, line);
    }
    return curl_slist_append(list, "Content-Type: application/octet-stream");
}

static CURLcode send_once(struct s3 *s, struct request *r)
{
    struct curl_slist *list = headers(s, r);
    char url[URL_BYTES];
    CURLcode code;

    snprintf(url, sizeof url, "%s%s%s%s%s", s->base, r->name != NULL ? s->prefix : "", r->name != NULL ? r->name : "",
             r->query[0] != '\0' ? "?" : "", r->query);
    curl_easy_reset(s->curl);
    curl_easy_setopt(s->curl, CURLOPT_URL, url);
    curl_easy_setopt(s->curl, CURLOPT_CUSTOMREQUEST, r->method);
    if (strcmp(r->method, "PUT") == 0) {
        curl_easy_setopt(s->curl, CURLOPT_UPLOAD, 1L);
        curl_easy_setopt(s->curl, CURLOPT_INFILESIZE_LARGE, (curl_off_t)r->body.size);
        curl_easy_setopt(s->curl, CURLOPT_READFUNCTION, on_send);
        curl_easy_setopt(s->curl, CURLOPT_READDATA, r);
    } else if (strcmp(r->method, "POST") == 0) {
        curl_easy_setopt(s->curl, CURLOPT_POSTFIELDS, r->body.size > 0 ? (const char *)r->body.data : "");
        curl_easy_setopt(s->curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)r->body.size);
    }
    curl_easy_setopt(s->curl, CURLOPT_HTTPHEADER, list);
    curl_easy_setopt(s->curl, CURLOPT_WRITEFUNCTION, on_answer);
    curl_easy_setopt(s->curl, CURLOPT_WRITEDATA, r);
    curl_easy_setopt(s->curl, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(s->curl, CURLOPT_HEADERDATA, r);
    curl_easy_setopt(s->curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(s->curl, CURLOPT_XFERINFODATA, s);
    curl_easy_setopt(s->curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(s->curl, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(s->curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(s->curl, CURLOPT_CONNECTTIMEOUT, (long)STALL_SECONDS);
    curl_easy_setopt(s->curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(s->curl, CURLOPT_LOW_SPEED_TIME, (long)STALL_SECONDS);
    curl_easy_setopt(s->curl, CURLOPT_USERPWD, s->login);
    curl_easy_setopt(s->curl, CURLOPT_AWS_SIGV4, s->sign);
    code = curl_easy_perform(s->curl);
    curl_easy_getinfo(s->curl, CURLINFO_RESPONSE_CODE, &r->status);
    curl_slist_free_all(list);
    return code;
}

/* For another try. */
static enum err rewind_request(struct request *r)
{
    buf_clear(&r->answer);
    r->sent = 0;
    r->written = 0;
    r->failed = OK;
    if (r->file < 0)
        return OK;
    (void)hash_run_end(r->sum);
    return ftruncate(r->file, 0) == 0 && lseek(r->file, 0, SEEK_SET) == 0 ? OK : file_failed(r->name);
}

static bool is_passing(CURLcode code, long status)
{
    return code != CURLE_OK ? code != CURLE_URL_MALFORMAT && code != CURLE_UNSUPPORTED_PROTOCOL && code != CURLE_PEER_FAILED_VERIFICATION
                            : status >= 500 || status == 429 || status == 408;
}

static enum err request(struct s3 *s, struct request *r)
{
    CURLcode code = CURLE_OK;

    r->s3 = s;
    for (int i = 0; i < TRIES; i++) {
        for (int naps = (1 << i) / 2; naps > 0 && !is_cancelled(s); naps--)
            clock_nap_ms(PAUSE_MS);
        if (is_cancelled(s))
            return err_set(ERR_CLOSED, "%s: the request was cancelled", s->base);
        TRY(rewind_request(r));
        code = send_once(s, r);
        if (r->failed != OK)
            return r->failed;
        if (code == CURLE_OK && r->status < 300)
            return OK;
        if (!is_passing(code, r->status))
            break;
    }
    return code != CURLE_OK ? err_set(ERR_IO, "%s: %s", s->base, curl_easy_strerror(code)) : refused(r);
}

/* ---- Objects ---- */

static enum err read_part(int fd, uint8_t *to, size_t size, uint64_t offset, const char *path)
{
    for (size_t at = 0; at < size;) {
        ssize_t n = pread(fd, to + at, size - at, (off_t)(offset + at));

        if (n == 0)
            return err_set(ERR_IO, "%s became shorter", path);
        if (n < 0 && errno != EINTR)
            return file_failed(path);
        at += n > 0 ? (size_t)n : 0;
    }
    return OK;
}

static enum err put_part(struct s3 *s, const char *name, const char *query, struct slice body, struct buf *parts, unsigned number)
{
    struct request r = {.method = "PUT", .name = name, .query = query, .body = body, .file = -1};
    enum err e = request(s, &r);

    buf_free(&r.answer);
    if (e == OK && parts != NULL)
        buf_append_format(parts, "<Part><PartNumber>%u</PartNumber><ETag>%s</ETag></Part>", number, r.etag);
    return e;
}

/* The end of a large object, or of the attempt. */
static enum err finish(struct s3 *s, const char *name, const char *upload, const struct buf *parts)
{
    char query[1100];
    struct request r = {.method = parts != NULL ? "POST" : "DELETE", .name = name, .query = query, .file = -1};
    enum err e;

    snprintf(query, sizeof query, "uploadId=%s", upload);
    if (parts != NULL)
        r.body = buf_slice(parts);
    e = request(s, &r);
    if (e == OK && parts != NULL && strstr(answer_of(&r), "<Error>") != NULL) /* with status 200, says the manual */
        e = refused(&r);
    buf_free(&r.answer);
    return e;
}

static enum err put_parts(struct s3 *s, const char *name, int fd, uint64_t size, uint8_t *block)
{
    struct request begin = {.method = "POST", .name = name, .query = "uploads=", .file = -1};
    struct buf parts = {0};
    char upload[1024], text[512];
    enum err e = request(s, &begin);

    if (e == OK && !element_for_query(&begin, "UploadId", upload, sizeof upload))
        e = err_set(ERR_PROTOCOL, "%s begins no upload", s->base);
    buf_free(&begin.answer);
    TRY(e);
    buf_append_str(&parts, "<CompleteMultipartUpload>");
    for (uint64_t from = 0; from < size && e == OK; from += PART_BYTES) {
        size_t n = size - from < PART_BYTES ? (size_t)(size - from) : PART_BYTES;
        unsigned number = (unsigned)(from / PART_BYTES) + 1;
        char query[1200];

        snprintf(query, sizeof query, "partNumber=%u&uploadId=%s", number, upload);
        e = read_part(fd, block, n, from, name);
        if (e == OK)
            e = put_part(s, name, query, slice_of(block, n), &parts, number);
    }
    buf_append_str(&parts, "</CompleteMultipartUpload>");
    if (e == OK)
        e = finish(s, name, upload, &parts);
    buf_free(&parts);
    if (e == OK)
        return OK;
    snprintf(text, sizeof text, "%s", err_text());
    if (finish(s, name, upload, NULL) != OK) /* parts cost money */
        err_clear();
    return err_set(e, "%s", text);
}

enum err s3_put(struct s3 *s, const char *name, int file)
{
    uint8_t *block;
    struct stat about;
    enum err e;

    if (fstat(file, &about) != 0)
        return file_failed(name);
    block = malloc(about.st_size < PART_BYTES ? (size_t)about.st_size + 1 : PART_BYTES);
    check(block != NULL);
    if (about.st_size > PART_BYTES) {
        e = put_parts(s, name, file, (uint64_t)about.st_size, block);
    } else {
        e = read_part(file, block, (size_t)about.st_size, 0, name);
        if (e == OK)
            e = s3_put_bytes(s, name, slice_of(block, (size_t)about.st_size));
    }
    free(block);
    return e;
}

enum err s3_put_path(struct s3 *s, const char *name, const char *path)
{
    int file = open(path, O_RDONLY | O_CLOEXEC);
    enum err e;

    if (file < 0)
        return file_failed(name);
    e = s3_put(s, name, file);
    close(file);
    return e;
}

enum err s3_put_bytes(struct s3 *s, const char *name, struct slice bytes)
{
    return put_part(s, name, "", bytes, NULL, 0);
}

enum err s3_get(struct s3 *s, const char *name, int file, uint64_t *sum)
{
    struct request r = {.method = "GET", .name = name, .query = "", .file = file, .sum = hash_run_new()};
    enum err e = request(s, &r);

    *sum = hash_run_end(r.sum);
    hash_run_free(r.sum);
    buf_free(&r.answer);
    return e;
}

enum err s3_get_bytes(struct s3 *s, const char *name, struct buf *out)
{
    struct request r = {.method = "GET", .name = name, .query = "", .file = -1};
    enum err e = request(s, &r);

    if (e == OK)
        buf_append_slice(out, buf_slice(&r.answer));
    buf_free(&r.answer);
    return e;
}

enum err s3_delete(struct s3 *s, const char *name)
{
    struct request r = {.method = "DELETE", .name = name, .query = "", .file = -1};
    enum err e = request(s, &r);

    buf_free(&r.answer);
    return e;
}

/* ---- Listing ---- */

enum err s3_list(struct s3 *s, const char *folder, bool deep, s3_each *each, void *context)
{
    char token[1100] = "", more[8] = "true", whole[2 * sizeof s->prefix];

    snprintf(whole, sizeof whole, "%s%s", s->prefix, folder);
    while (strcmp(more, "true") == 0) {
        char query[URL_BYTES / 2], *prefix = curl_easy_escape(s->curl, whole, 0);
        struct request r = {.method = "GET", .query = query, .file = -1};
        const char *text, *at;
        enum err e;

        snprintf(query, sizeof query, "%s%s%s%slist-type=2&prefix=%s", token[0] != '\0' ? "continuation-token=" : "", token,
                 token[0] != '\0' ? "&" : "", deep ? "" : "delimiter=%2F&", prefix);
        curl_free(prefix);
        e = request(s, &r);
        if (e == OK) {
            text = at = answer_of(&r);
            s3_xml_objects(text, whole, each, context);
            if (!s3_xml_element(&at, "IsTruncated", more, sizeof more))
                more[0] = '\0';
            if (strcmp(more, "true") == 0 && !element_for_query(&r, "NextContinuationToken", token, sizeof token))
                e = err_set(ERR_PROTOCOL, "%s does not say how its list goes on", s->base);
        }
        buf_free(&r.answer);
        TRY(e);
    }
    return OK;
}

/* ---- Life ---- */

static const char *of_environment(const char *given, const char *first, const char *second, const char *standard)
{
    const char *value = given;

    if (value == NULL)
        value = getenv(first);
    if ((value == NULL || value[0] == '\0') && second != NULL)
        value = getenv(second);
    return value != NULL && value[0] != '\0' ? value : standard;
}

static bool is_plain(const char *text)
{
    return strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./") == strlen(text);
}

static enum err address(struct s3 *s, const struct s3_options *o)
{
    const char *bucket = o->url + strlen("s3://"), *slash = strchr(bucket, '/'), *prefix = slash != NULL ? slash + 1 : "";
    const char *region = of_environment(o->region, "AWS_REGION", "AWS_DEFAULT_REGION", "us-east-1");
    const char *endpoint = of_environment(o->endpoint, "AWS_ENDPOINT_URL", NULL, "");
    int size = slash != NULL ? (int)(slash - bucket) : (int)strlen(bucket);

    if (size == 0 || !is_plain(bucket) || strlen(prefix) > sizeof s->prefix - 2 || !is_plain(region))
        return err_set(ERR_INVALID, "%s: not s3://BUCKET/FOLDER of plain letters, digits and -_./", o->url);
    snprintf(s->prefix, sizeof s->prefix, "%s%s", prefix, prefix[0] != '\0' && prefix[strlen(prefix) - 1] != '/' ? "/" : "");
    snprintf(s->sign, sizeof s->sign, "aws:amz:%s:s3", region);
    if (endpoint[0] != '\0')
        size = snprintf(s->base, sizeof s->base, "%.*s/%.*s/", (int)strlen(endpoint) - (endpoint[strlen(endpoint) - 1] == '/'), endpoint,
                        size, bucket);
    else
        size = snprintf(s->base, sizeof s->base, "https://s3.%s.amazonaws.com/%.*s/", region, size, bucket);
    return size < (int)sizeof s->base ? OK : err_set(ERR_INVALID, "the address is too long");
}

enum err s3_open(const struct s3_options *o, struct s3 **out)
{
    const char *key = getenv("AWS_ACCESS_KEY_ID"), *secret = getenv("AWS_SECRET_ACCESS_KEY"), *token = getenv("AWS_SESSION_TOKEN");
    struct s3 *s;
    enum err e;

    if (!s3_is_url(o->url))
        return err_set(ERR_INVALID, "%s: not s3://BUCKET/FOLDER", o->url);
    if (key == NULL || secret == NULL)
        return err_set(ERR_INVALID, "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    s = calloc(1, sizeof *s);
    check(s != NULL);
    e = address(s, o);
    if (e == OK && (snprintf(s->login, sizeof s->login, "%s:%s", key, secret) >= (int)sizeof s->login ||
                    snprintf(s->token, sizeof s->token, "%s", token != NULL ? token : "") >= (int)sizeof s->token))
        e = err_set(ERR_INVALID, "the keys of the environment are too long");
    if (e != OK) {
        free(s);
        return e;
    }
    s->options = (struct s3_options){.cancelled = o->cancelled, .moved = o->moved, .context = o->context};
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
