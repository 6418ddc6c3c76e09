/*
 * s3_request.c - one request to S3's REST interface: signed, sent by libcurl, judged, and retried.
 *
 * (1) Status 200 alone proves nothing. S3 sends it before it has done the work, and then may send an error or drop the connection.
 * (2) Every request is idempotent or harmless to repeat, so whatever may be temporary is retried.
 */
#include "persistence/s3/s3_priv.h"

#include "base/clock.h"
#include "persistence/s3/s3_signature.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

enum {
    BACKOFF_FIRST_MS = 100, /* doubled for each further attempt */
    BACKOFF_MAX_MS = 20000,
    NAP_MS = 20,
    STALL_SECONDS = 60,
    CLEANUP_MS = 3000,      /* the time that a clean-up request has after a cancellation */
    REPLACEMENTS_MAX = 2,   /* of rejected credentials, in one request */
    ANSWER_MAX = 64 << 20,
    ERROR_BYTES_MAX = 4096, /* a longer object is not mistaken for an error */
};

/* A request while it is being sent. */
struct transfer {
    struct s3 *s3;
    struct s3_request *request;
    msec_t cancelled_ms; /* when a cancellation was first seen; 0: not yet */
    /* Of one attempt */
    size_t sent;
    uint64_t received;
    bool framed;         /* the response announces its length or is chunked, so libcurl notices if it is cut off */
    enum err failed;     /* on this machine */
    char region[64];     /* of the bucket, if the response names it */
    char curl_text[CURL_ERROR_SIZE];
};

enum verdict { VERDICT_FINAL, VERDICT_RETRY, VERDICT_REJECTED_KEYS };

/* ---- Libcurl's callbacks ---- */

static void report_moved(const struct s3 *s, size_t bytes)
{
    if (s->options.moved != NULL)
        s->options.moved(s->options.context, bytes);
}

static bool must_stop(struct transfer *t)
{
    if (t->s3->options.cancelled == NULL || !atomic_load(t->s3->options.cancelled))
        return false;
    if (t->cancelled_ms == 0)
        t->cancelled_ms = clock_steady_ms();
    return !t->request->is_cleanup || clock_steady_ms() - t->cancelled_ms >= CLEANUP_MS;
}

/* Libcurl calls it about once a second, also while nothing moves. */
static int on_progress(void *transfer, curl_off_t to_get, curl_off_t got, curl_off_t to_put, curl_off_t put)
{
    (void)to_get, (void)got, (void)to_put, (void)put;
    return must_stop(transfer);
}

static size_t on_send(char *to, size_t size, size_t count, void *transfer)
{
    struct transfer *t = transfer;
    struct slice body = t->request->body;
    size_t n = body.size - t->sent < size * count ? body.size - t->sent : size * count;

    if (n == 0)
        return 0;
    memcpy(to, body.data + t->sent, n);
    t->sent += n;
    report_moved(t->s3, n);
    return n;
}

/* Libcurl sends a request again if a reused connection turns out to be closed. Version 8.14 fails all later uploads if it cannot. */
static int on_seek(void *transfer, curl_off_t offset, int origin)
{
    struct transfer *t = transfer;

    if (origin != SEEK_SET || (uint64_t)offset > t->request->body.size)
        return CURL_SEEKFUNC_FAIL;
    t->sent = (size_t)offset;
    return CURL_SEEKFUNC_OK;
}

static size_t on_body(char *from, size_t size, size_t count, void *transfer)
{
    struct transfer *t = transfer;
    struct s3_request *r = t->request;
    size_t n = size * count;

    curl_easy_getinfo(t->s3->curl, CURLINFO_RESPONSE_CODE, &r->status);
    t->received += n;
    if (r->sum == NULL || r->status != 200) {
        if (t->received > ANSWER_MAX) {
            t->failed = err_set(ERR_PROTOCOL, "the response is larger than %d MB", ANSWER_MAX >> 20);
            return 0;
        }
        buf_append(&r->answer, from, n);
        return n;
    }
    if (t->received <= ERROR_BYTES_MAX)
        buf_append(&r->answer, from, n);
    for (size_t at = 0; at < n;) {
        ssize_t put = write(r->file, from + at, n - at);

        if (put < 0 && errno != EINTR) {
            t->failed = s3_file_failed(r->name);
            return 0;
        }
        at += put > 0 ? (size_t)put : 0;
    }
    hash_run_add(r->sum, slice_of(from, n));
    report_moved(t->s3, n);
    return n;
}

static bool has_prefix(struct slice text, const char *prefix)
{
    return text.size >= strlen(prefix) && slice_is(slice_of(text.data, strlen(prefix)), prefix);
}

/* Copies the value if the line is the header `name`, which ends with a colon, and if the value fits. */
static void header_copy(struct slice line, const char *name, char *out, size_t size)
{
    size_t from = strlen(name), to = line.size;

    if (!has_prefix(line, name))
        return;
    while (from < to && isspace(line.data[from]))
        from++;
    while (from < to && isspace(line.data[to - 1]))
        to--;
    if (to - from < size)
        snprintf(out, size, "%.*s", (int)(to - from), (const char *)line.data + from);
}

static size_t on_header(char *text, size_t size, size_t count, void *transfer)
{
    struct transfer *t = transfer;
    struct slice line = slice_of(text, size * count);

    if (has_prefix(line, "HTTP/")) /* the final response may follow one of a proxy, or "100 Continue" */
        t->framed = !has_prefix(line, "HTTP/1");
    if (has_prefix(line, "content-length:") || has_prefix(line, "transfer-encoding:"))
        t->framed = true;
    header_copy(line, "etag:", t->request->etag, sizeof t->request->etag);
    header_copy(line, "x-amz-bucket-region:", t->region, sizeof t->region);
    return line.size;
}

/* ---- One attempt ---- */

/* Sets the URL, and returns the headers that are signed for it. */
static enum err url_set(struct s3 *s, const struct s3_request *r, struct curl_slist **headers)
{
    struct s3_signing signing = {
        .method = r->method, .body = r->body, .region = s->address.region, .keys = &s->credentials.keys, .now = time(NULL)};
    struct buf url = {0};
    enum err e;

    buf_append_format(&url, "%s%s", s->address.base, r->name != NULL ? s->address.prefix : "");
    s3_append_escaped(&url, r->name != NULL ? r->name : "", "/");
    buf_append_slice(&url, buf_slice(&r->query));
    buf_append_byte(&url, '\0');
    signing.url = (const char *)url.data;
    curl_easy_setopt(s->curl, CURLOPT_URL, signing.url);
    e = s3_signature_headers(&signing, headers);
    buf_free(&url);
    return e;
}

void s3_connection_set(CURL *curl, const struct s3_address *a)
{
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, (long)STALL_SECONDS);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, (long)STALL_SECONDS);
    if (a->ca_bundle[0] != '\0') { /* it replaces the system's certificates */
        curl_easy_setopt(curl, CURLOPT_CAINFO, a->ca_bundle);
        curl_easy_setopt(curl, CURLOPT_CAPATH, (const char *)NULL);
    }
}

static CURLcode perform(struct transfer *t, struct curl_slist *take_headers)
{
    struct s3_request *r = t->request;
    CURL *curl = t->s3->curl;
    CURLcode code;

    s3_connection_set(curl, &t->s3->address);
    curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, r->method);
    if (strcmp(r->method, "PUT") == 0) {
        curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
        curl_easy_setopt(curl, CURLOPT_INFILESIZE_LARGE, (curl_off_t)r->body.size);
        curl_easy_setopt(curl, CURLOPT_READFUNCTION, on_send);
        curl_easy_setopt(curl, CURLOPT_READDATA, t);
        curl_easy_setopt(curl, CURLOPT_SEEKFUNCTION, on_seek);
        curl_easy_setopt(curl, CURLOPT_SEEKDATA, t);
    } else if (strcmp(r->method, "POST") == 0) {
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, r->body.size > 0 ? (const char *)r->body.data : "");
        curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)r->body.size);
    }
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, take_headers);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, t);
    curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(curl, CURLOPT_HEADERDATA, t);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, t);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, t->curl_text);
    code = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &r->status);
    curl_easy_reset(curl); /* keeps the connection, and forgets the pointers to this transfer */
    curl_slist_free_all(take_headers);
    return code;
}

static enum err rewind_transfer(struct transfer *t)
{
    struct s3_request *r = t->request;

    *t = (struct transfer){.s3 = t->s3, .request = r, .cancelled_ms = t->cancelled_ms};
    buf_clear(&r->answer);
    s3_document_free(&r->document);
    r->etag[0] = '\0';
    r->status = 0;
    if (r->sum == NULL)
        return OK;
    (void)hash_run_end(r->sum);
    return ftruncate(r->file, 0) == 0 && lseek(r->file, 0, SEEK_SET) == 0 ? OK : s3_file_failed(r->name);
}

/* ---- Judging the response ---- */

const char *s3_request_code(const struct s3_request *r)
{
    return r->document.top.field[S3_CODE] != NULL ? r->document.top.field[S3_CODE] : "";
}

/* What each error code needs, where its status does not tell. */
static const struct known_error {
    const char *code;
    enum verdict verdict;
    const char *advice;
} known_errors[] = {
    {"RequestTimeout", VERDICT_RETRY, ""},
    {"InternalError", VERDICT_RETRY, ""},
    {"SlowDown", VERDICT_RETRY, ""},
    {"OperationAborted", VERDICT_RETRY, ""},
    {"IncompleteBody", VERDICT_RETRY, ""},
    {"BadDigest", VERDICT_RETRY, ""},
    {"XAmzContentSHA256Mismatch", VERDICT_RETRY, ""},
    {"ExpiredToken", VERDICT_REJECTED_KEYS, " (renew the credentials; a credential_process does that automatically)"},
    {"TokenRefreshRequired", VERDICT_REJECTED_KEYS, " (renew the credentials)"},
    {"InvalidToken", VERDICT_REJECTED_KEYS, ""},
    {"RequestTimeTooSkewed", VERDICT_FINAL, " (correct this machine's clock)"},
    {"NoSuchBucket", VERDICT_FINAL, " (create the bucket first)"},
};

static enum verdict verdict_of_status(long status)
{
    if (status == 401 || status == 403)
        return VERDICT_REJECTED_KEYS;
    return status < 300 || status == 408 || status == 429 || (status >= 500 && status != 501) ? VERDICT_RETRY : VERDICT_FINAL;
}

/* The service's words become part of a line of the log and of INFO. */
static void make_printable(char *text)
{
    for (; *text != '\0'; text++)
        if ((unsigned char)*text < ' ' || *text == 0x7f)
            *text = ' ';
}

static enum err service_error(const struct transfer *t, enum verdict *verdict)
{
    const struct s3_request *r = t->request;
    const char *code = s3_request_code(r), *message = r->document.top.field[S3_MESSAGE], *advice = "";
    bool missing = r->status == 404 && r->name != NULL && (strcmp(r->method, "GET") == 0 || strcmp(r->method, "DELETE") == 0) &&
                   strcmp(code, "NoSuchBucket") != 0;
    char text[384], region[128] = "";

    *verdict = verdict_of_status(r->status);
    for (size_t i = 0; i < sizeof known_errors / sizeof *known_errors; i++)
        if (strcmp(code, known_errors[i].code) == 0) {
            *verdict = known_errors[i].verdict;
            advice = known_errors[i].advice;
        }
    if (t->region[0] != '\0' && strcmp(t->region, t->s3->address.region) != 0 && (r->status / 100 == 3 || r->status == 400)) {
        snprintf(region, sizeof region, " (the bucket is in another region: set AWS_REGION=%s)", t->region);
        advice = region;
    }
    snprintf(text, sizeof text, "status %ld %.60s %.160s%s", r->status, code, message != NULL ? message : "", advice);
    make_printable(text);
    return err_set(missing && *verdict == VERDICT_FINAL ? ERR_NOT_FOUND : ERR_IO, "%s", text);
}

static enum err connection_error(const struct transfer *t, CURLcode code, enum verdict *verdict)
{
    bool certificates = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;

    *verdict = certificates || code == CURLE_URL_MALFORMAT || code == CURLE_UNSUPPORTED_PROTOCOL ? VERDICT_FINAL : VERDICT_RETRY;
    if (certificates)
        return err_set(ERR_IO, "%s (AWS_CA_BUNDLE names the file of certificates to trust)",
                       t->curl_text[0] != '\0' ? t->curl_text : curl_easy_strerror(code));
    return err_set(ERR_IO, "%s", curl_easy_strerror(code));
}

/* None of Cairn's objects begins like XML, and the response to a PUT or DELETE has no XML unless it is an error. */
static bool looks_like_xml(const struct transfer *t)
{
    struct slice text = buf_slice(&t->request->answer);

    while (text.size > 0 && isspace(text.data[0]))
        text = slice_of(text.data + 1, text.size - 1);
    if (strcmp(t->request->method, "GET") != 0)
        return has_prefix(text, "<");
    return t->received <= ERROR_BYTES_MAX && (has_prefix(text, "<?xml") || has_prefix(text, "<Error"));
}

static enum err judge(struct transfer *t, enum verdict *verdict)
{
    struct s3_request *r = t->request;
    bool is_get = strcmp(r->method, "GET") == 0;

    if (is_get ? r->status != 200 : r->status / 100 != 2) {
        if (s3_xml_parse(buf_slice(&r->answer), &r->document) != OK) /* a proxy's page of HTML, for example */
            err_clear();
        return service_error(t, verdict);
    }
    *verdict = VERDICT_RETRY;
    if (r->root != NULL || looks_like_xml(t)) {
        TRY(s3_xml_parse(buf_slice(&r->answer), &r->document));
        if (strcmp(r->document.root, "Error") == 0)
            return service_error(t, verdict);
        if (r->root == NULL || strcmp(r->document.root, r->root) != 0)
            return err_set(ERR_PROTOCOL, "the response is an unexpected <%s>", r->document.root);
    } else if (is_get && !t->framed) {
        return err_set(ERR_PROTOCOL, "the response has no Content-Length, so it may be incomplete");
    }
    return r->validate != NULL ? r->validate(r) : OK;
}

/* ---- Retries ---- */

static enum err attempt(struct transfer *t, enum verdict *verdict)
{
    struct curl_slist *headers = NULL;
    CURLcode code;

    *verdict = VERDICT_FINAL;
    TRY(rewind_transfer(t));
    if (must_stop(t))
        return err_set(ERR_CLOSED, "the request was cancelled");
    TRY(s3_credentials_update(&t->s3->credentials));
    TRY(url_set(t->s3, t->request, &headers));
    code = perform(t, headers);
    TRY(t->failed);
    if (code == CURLE_ABORTED_BY_CALLBACK)
        return err_set(ERR_CLOSED, "the request was cancelled");
    return code == CURLE_OK ? judge(t, verdict) : connection_error(t, code, verdict);
}

/* Exponential backoff. The clock's microseconds are the jitter, so that the nodes of a cluster do not retry in step. */
static void back_off(struct transfer *t, int failures)
{
    msec_t most_ms = BACKOFF_FIRST_MS, until_ms;

    for (int i = 1; i < failures; i++)
        most_ms = 2 * most_ms < BACKOFF_MAX_MS ? 2 * most_ms : BACKOFF_MAX_MS;
    until_ms = clock_steady_ms() + most_ms - clock_us(CLOCK_MONOTONIC) % (most_ms / 4);
    while (clock_steady_ms() < until_ms && !must_stop(t))
        clock_nap_ms(NAP_MS);
}

/* After the service has rejected the keys with `rejection`: OK if the source has other ones. */
static enum err replace_keys(struct s3 *s, enum err rejection)
{
    char text[256];
    enum err e;

    snprintf(text, sizeof text, "%s", err_text());
    e = s3_credentials_replace(&s->credentials);
    if (e == OK)
        return OK;
    return e == ERR_EXISTS ? err_set(rejection, "%s", text) : err_context(rejection, "%s; renewal failed", text);
}

enum err s3_request_send(struct s3 *s, struct s3_request *r)
{
    struct transfer t = {.s3 = s, .request = r};
    int failures = 0, replacements = 0;
    enum verdict verdict;
    enum err e;

    while ((e = attempt(&t, &verdict)) != OK && verdict != VERDICT_FINAL) {
        if (verdict == VERDICT_REJECTED_KEYS) {
            if (replacements++ == REPLACEMENTS_MAX || replace_keys(s, e) != OK)
                break;
        } else if (++failures < s->address.attempts) {
            back_off(&t, failures);
        } else {
            e = err_context(e, "failed %d %s", failures, failures == 1 ? "time" : "times");
            break;
        }
        err_clear();
    }
    return e == OK ? OK : err_context(e, "%s %s%s%s", r->method, s->address.base, s->address.prefix, r->name != NULL ? r->name : "");
}

void s3_request_fini(struct s3_request *r)
{
    buf_free(&r->query);
    buf_free(&r->answer);
    s3_document_free(&r->document);
}

void s3_query_add(struct s3_request *r, const char *name, const char *value)
{
    buf_append_format(&r->query, "%c%s=", r->query.size == 0 ? '?' : '&', name);
    s3_append_escaped(&r->query, value, "");
}
