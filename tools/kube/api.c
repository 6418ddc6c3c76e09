/*
 * api.c - one HTTPS request for each call. The token is read each time, because Kubernetes replaces it.
 */
#include "tools/kube/api.h"

#include "persistence/atomic_file.h"
#include "persistence/vfs.h"

#include <curl/curl.h>

#define API_FOLDER "/cairn/api"

enum { TOKEN_BYTES_MAX = 32 << 10, HTTP_OK = 200 };

struct request {
    char url[2 * API_PATH_SIZE];
    char *patch;
    struct buf token, reply;
    long status;
};

static size_t receive(char *data, size_t size, size_t count, void *context)
{
    struct buf *reply = context;

    if (reply->size + size * count > API_REPLY_BYTES_MAX)
        return 0;
    buf_append(reply, data, size * count);
    return size * count;
}

static enum err send_request(struct request *r)
{
    CURL *curl = curl_easy_init();
    struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/merge-patch+json");
    CURLcode code;

    curl_easy_setopt(curl, CURLOPT_URL, r->url);
    curl_easy_setopt(curl, CURLOPT_PROXY, ""); /* a proxy in the environment is meant for the backups */
    curl_easy_setopt(curl, CURLOPT_CAINFO, API_FOLDER "/ca.crt");
    curl_easy_setopt(curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    curl_easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, (const char *)r->token.data);
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "cairn-kube");
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, (long)API_TIMEOUT_S);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, receive);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, &r->reply);
    if (r->patch != NULL) {
        curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, "PATCH");
        curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, r->patch);
    }
    code = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &r->status);
    curl_easy_cleanup(curl);
    curl_slist_free_all(headers);
    return code == CURLE_OK ? OK : err_set(ERR_IO, "%s: %s", r->url, curl_easy_strerror(code));
}

static enum err parse_reply(const struct request *r, json_t **out)
{
    json_t *object = json_loadb((const char *)r->reply.data, r->reply.size, 0, NULL);
    const char *message = json_string_value(json_object_get(object, "message"));

    if (r->status == HTTP_OK && json_is_object(json_object_get(object, "metadata"))) {
        *out = object;
        return OK;
    }
    (void)err_set(ERR_IO, "%s: status %ld: %s", r->url, r->status, message != NULL ? message : "the reply is not a Kubernetes object");
    json_decref(object);
    return ERR_IO;
}

enum err api_call(const char *path, const json_t *patch, json_t **out)
{
    const char *host = getenv("KUBERNETES_SERVICE_HOST"), *port = getenv("KUBERNETES_SERVICE_PORT");
    struct request r = {0};
    enum err e;

    if (host == NULL || port == NULL)
        return err_set(ERR_CLOSED, "this program must run in a pod of the Helm chart");
    snprintf(r.url, sizeof r.url, strchr(host, ':') != NULL ? "https://[%s]:%s%s" : "https://%s:%s%s", host, port, path);
    r.patch = patch != NULL ? json_dumps(patch, JSON_COMPACT) : NULL;
    e = atomic_file_read(vfs_posix(), API_FOLDER, "token", TOKEN_BYTES_MAX, &r.token);
    buf_append_byte(&r.token, '\0');
    e = e == OK ? send_request(&r) : err_context(e, "cannot read the token in " API_FOLDER);
    if (e == OK)
        e = parse_reply(&r, out);
    free(r.patch);
    buf_free(&r.token);
    buf_free(&r.reply);
    return e;
}
