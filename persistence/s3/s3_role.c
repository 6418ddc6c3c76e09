/*
 * s3_role.c - see s3_role.h. These requests are not signed: the token is the proof. No redirect is followed.
 */
#include "persistence/s3/s3_role.h"

#include "base/check.h"
#include "base/clock.h"
#include "persistence/s3/s3_priv.h"
#include "persistence/s3/s3_signature.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <stdio.h>

enum { TOKEN_BYTES_MAX = 32 << 10, ANSWER_BYTES_MAX = 64 << 10, TIMEOUT_SECONDS = 15, ATTEMPTS_MAX = 4, BACKOFF_FIRST_MS = 100 };

struct fetch {
    const struct s3_address *address;
    const atomic_bool *cancelled;
    const char *url;
    const char *form;           /* the body of a POST; NULL: a GET from the agent */
    struct curl_slist *headers; /* may be NULL */
    struct buf *answer;
};

/* ---- Tokens ---- */

/* Makes the token a C string without white space at its end. It may go into a header. */
static enum err token_finish(struct buf *token)
{
    if (token->size > TOKEN_BYTES_MAX)
        return err_set(ERR_INVALID, "the token is longer than %d kB", TOKEN_BYTES_MAX >> 10);
    while (token->size > 0 && isspace(token->data[token->size - 1]))
        token->size--;
    for (size_t i = 0; i < token->size; i++)
        if (token->data[i] < ' ')
            return err_set(ERR_INVALID, "the token contains a line break or another control character");
    buf_append_byte(token, '\0');
    return token->size > 1 ? OK : err_set(ERR_INVALID, "the token is empty");
}

static enum err token_read(const char *path, struct buf *out)
{
    FILE *file = fopen(path, "re");
    enum err e;

    if (file == NULL)
        return err_set(ERR_IO, "%s: %s", path, strerror(errno));
    out->size = fread(buf_reserve(out, TOKEN_BYTES_MAX + 1), 1, TOKEN_BYTES_MAX + 1, file);
    e = ferror(file) ? err_set(ERR_IO, "%s", strerror(errno)) : token_finish(out);
    (void)fclose(file);
    return e == OK ? OK : err_context(e, "%s", path);
}

/* ---- Requests ---- */

static size_t on_body(char *from, size_t size, size_t count, void *fetch)
{
    const struct fetch *f = fetch;

    buf_append(f->answer, from, size * count);
    return f->answer->size <= ANSWER_BYTES_MAX ? size * count : 0;
}

static int on_progress(void *fetch, curl_off_t to_get, curl_off_t got, curl_off_t to_put, curl_off_t put)
{
    const struct fetch *f = fetch;

    (void)to_get, (void)got, (void)to_put, (void)put;
    return f->cancelled != NULL && atomic_load(f->cancelled);
}

static CURLcode perform(struct fetch *f, long *status)
{
    CURL *curl = curl_easy_init();
    CURLcode code;

    check(curl != NULL);
    buf_clear(f->answer);
    s3_connection_set(curl, f->address);
    curl_easy_setopt(curl, CURLOPT_URL, f->url);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, (long)TIMEOUT_SECONDS);
    if (f->form != NULL)
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, f->form);
    else
        curl_easy_setopt(curl, CURLOPT_PROXY, ""); /* a proxy cannot reach this machine's agent, and must not see the token */
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, f->headers);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, f);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, f);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    code = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, status);
    curl_easy_cleanup(curl);
    return code;
}

/* Only the error's code is reported, because its message might quote the token. */
static enum err refusal(const struct fetch *f, long status, bool *is_temporary)
{
    struct s3_document d;
    char code[48] = "";

    if (s3_xml_parse_flat(buf_slice(f->answer), &d) == OK) {
        if (d.top.field[S3_CODE] != NULL)
            (void)sscanf(d.top.field[S3_CODE], "%47[A-Za-z]", code);
        s3_document_free(&d);
    }
    *is_temporary = status >= 500 || status == 429 || strcmp(code, "Throttling") == 0 || strcmp(code, "IDPCommunicationError") == 0 ||
                    strcmp(code, "InvalidIdentityToken") == 0; /* also when STS could not fetch the issuer's keys */
    return err_set(ERR_IO, "status %ld %s", status, code);
}

static enum err attempt(struct fetch *f, bool *is_temporary)
{
    long status = 0;
    CURLcode code = perform(f, &status);

    *is_temporary = false;
    if (code == CURLE_OK)
        return status == 200 ? OK : refusal(f, status, is_temporary);
    if (code == CURLE_ABORTED_BY_CALLBACK)
        return err_set(ERR_CLOSED, "the request was cancelled");
    if (f->answer->size > ANSWER_BYTES_MAX)
        return err_set(ERR_PROTOCOL, "the response is larger than %d kB", ANSWER_BYTES_MAX >> 10);
    *is_temporary = true;
    return err_set(ERR_IO, "%s", curl_easy_strerror(code));
}

static enum err fetch(struct fetch *f)
{
    bool is_temporary;
    enum err e;

    for (int made = 1; (e = attempt(f, &is_temporary)) != OK && is_temporary && made < f->address->attempts && made < ATTEMPTS_MAX;
         made++) {
        err_clear();
        clock_nap_ms(BACKOFF_FIRST_MS << (made - 1));
    }
    return e;
}

/* ---- A web identity ---- */

enum err s3_role_assume(const struct s3_web_identity *w, const struct s3_address *a, const atomic_bool *cancelled, struct buf *out)
{
    struct buf token = {0}, form = {0};
    enum err e;

    if (strncasecmp(a->sts, "https://", 8) != 0 && strncasecmp(a->sts, "http://", 7) != 0)
        return err_set(ERR_INVALID, "the endpoint of STS is not a URL like https://host:port: set AWS_ENDPOINT_URL_STS");
    e = token_read(w->token_file, &token);
    if (e == OK) {
        buf_append_str(&form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
        s3_append_escaped(&form, w->role_arn, "");
        buf_append_str(&form, "&RoleSessionName=");
        s3_append_escaped(&form, w->session_name != NULL ? w->session_name : "cairn", "");
        buf_append_str(&form, "&WebIdentityToken=");
        s3_append_escaped(&form, (const char *)token.data, "");
        buf_append_byte(&form, '\0');
        e = fetch(&(struct fetch){.address = a, .cancelled = cancelled, .url = a->sts, .form = (const char *)form.data, .answer = out});
        e = e == OK ? OK : err_context(e, "%s", a->sts);
    }
    buf_free(&token);
    buf_free(&form);
    return e;
}

/* ---- The container's agent ---- */

static bool is_agent_host(const char *host)
{
    static const char *const hosts[] = {"localhost", "[::1]", "169.254.170.23", "[fd00:ec2::23]", "169.254.170.2"};
    struct in_addr address;

    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
        if (strcasecmp(host, hosts[i]) == 0)
            return true;
    return inet_pton(AF_INET, host, &address) == 1 && ntohl(address.s_addr) >> 24 == IN_LOOPBACKNET;
}

bool s3_role_is_agent_url(const char *url)
{
    CURLU *parsed = curl_url();
    char *host = NULL;
    bool is_allowed;

    check(parsed != NULL);
    is_allowed = curl_url_set(parsed, CURLUPART_URL, url, 0) == CURLUE_OK && curl_url_get(parsed, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
                 (strncasecmp(url, "https://", 8) == 0 || (strncasecmp(url, "http://", 7) == 0 && is_agent_host(host)));
    curl_free(host);
    curl_url_cleanup(parsed);
    return is_allowed;
}

/* Leaves *out empty if the agent needs no token. */
static enum err agent_token(struct buf *out)
{
    const char *path = s3_environment("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
               *text = s3_environment("AWS_CONTAINER_AUTHORIZATION_TOKEN");

    if (path != NULL)
        return token_read(path, out);
    if (text == NULL)
        return OK;
    buf_append_str(out, text);
    return token_finish(out);
}

enum err s3_role_ask_agent(const char *url, const struct s3_address *a, const atomic_bool *cancelled, struct buf *out)
{
    struct fetch f = {.address = a, .cancelled = cancelled, .url = url, .answer = out};
    struct buf token = {0};
    enum err e;

    if (!s3_role_is_agent_url(url))
        return err_set(ERR_INVALID, "it must begin with https://, or with http:// and the address of loopback or of Amazon's agent");
    e = agent_token(&token);
    if (e == OK && token.size > 0)
        s3_header_add(&f.headers, "Authorization", (const char *)token.data);
    if (e == OK)
        e = fetch(&f);
    curl_slist_free_all(f.headers);
    buf_free(&token);
    return e;
}
