/*
 * release.c - the saved state, and the loop that repeats a stage.
 */
#include "tools/kube/release.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "tools/cluster/session.h"

enum { CLIENT_PORT = 6379, RETRY_MS = 1000, SHAPE_SIZE = 128 };

static void print_warning(void *context, const char *text)
{
    (void)context;
    printf("warning: %s\n", text);
}

enum err release_init(struct release *r, const struct kube_options *o)
{
    *r = (struct release){0};
    if (o->name == NULL || o->namespace == NULL || o->domain == NULL || o->pods < 1 || o->pods > RELEASE_PODS_MAX)
        return err_set(ERR_SYNTAX, "this command needs --name, --namespace, --domain, and 1 to %d --pods", RELEASE_PODS_MAX);
    if (o->mode == CENSUS_CLUSTER && (o->shards < 1 || o->copies < 1 || o->shards > o->pods / o->copies))
        return err_set(ERR_SYNTAX, "a cluster needs --shards and --copies, and enough --pods for them");
    return release_connect(r, o);
}

enum err release_connect(struct release *r, const struct kube_options *o)
{
    char first[NET_ENDPOINT_TEXT_SIZE];

    *r = (struct release){.options = o, .wanted = (size_t)o->pods};
    r->pods = xcalloc(RELEASE_PODS_MAX, sizeof *r->pods);
    for (size_t i = 0; i < RELEASE_PODS_MAX; i++) {
        r->pods[i].port = CLIENT_PORT;
        if (snprintf(r->pods[i].host, NET_HOST_SIZE, "%s-%zu.%s", o->name, i, o->domain) >= NET_HOST_SIZE)
            return err_set(ERR_SYNTAX, "the names of the pods are longer than %d characters", NET_HOST_SIZE - 1);
    }
    net_endpoint_print(&r->pods[0], first);
    TRY(session_open(&(struct arguments){.node = first, .link = o->link, .timeout_ms = o->timeout_ms}, &r->session));
    r->session->admin.warn = print_warning;
    r->admin = &r->session->admin;
    return OK;
}

void release_fini(struct release *r)
{
    session_close(r->session);
    json_decref(r->state);
    json_decref(r->set);
    free(r->pods);
}

enum err release_send(const struct release *r, size_t count, const char *const *words, size_t word_count)
{
    struct net_call *calls = xcalloc(count + 1, sizeof *calls);
    enum err e = OK;

    for (size_t i = 0; i < count; i++) {
        calls[i] = (struct net_call){.to = r->pods[i], .timeout_ms = CENSUS_TIMEOUT_MS};
        net_call_add_str(&calls[i], words, word_count);
    }
    r->admin->call(r->admin->context, calls, count);
    for (size_t i = 0; i < count; i++) {
        e = e != OK ? e : net_call_result(&calls[i]);
        net_call_fini(&calls[i]);
    }
    free(calls);
    return e;
}

/* ---- The state ---- */

static enum err update(json_t **object, const char *path, json_t *take_patch)
{
    json_t *old = *object;
    const enum err e = api_call(path, take_patch, object);

    if (e == OK)
        json_decref(old);
    json_decref(take_patch);
    return e;
}

static enum err update_state(struct release *r, json_t *take_patch)
{
    char path[API_PATH_SIZE];

    snprintf(path, sizeof path, "/api/v1/namespaces/%s/configmaps/%s-state", r->options->namespace, r->options->name);
    return update(&r->state, path, take_patch);
}

static const char *print_shape(const struct kube_options *o, char out[SHAPE_SIZE])
{
    snprintf(out, SHAPE_SIZE, "pods=%ld,shards=%ld,copies=%ld", o->pods, o->shards, o->copies);
    return out;
}

enum err release_refresh(struct release *r)
{
    char path[API_PATH_SIZE], own[SHAPE_SIZE];
    const char *claimed;

    TRY(update_state(r, NULL));
    claimed = json_string_value(api_field(r->state, "data", "shape"));
    if (claimed != NULL && strcmp(claimed, print_shape(r->options, own)) != 0)
        return err_set(ERR_CLOSED, "the release was prepared for %s, so this Job is outdated or its hook has not run", claimed);
    snprintf(path, sizeof path, "/apis/apps/v1/namespaces/%s/statefulsets/%s", r->options->namespace, r->options->name);
    return update(&r->set, path, NULL);
}

bool release_is(const struct release *r, const char *key)
{
    return api_field(r->state, "data", key) != NULL;
}

enum err release_mark(struct release *r, const char *key)
{
    return release_is(r, key) ? OK : update_state(r, json_pack("{s{ss}}", "data", key, "yes"));
}

json_int_t release_number(const struct release *r, const char *part, const char *name)
{
    return json_integer_value(api_field(r->set, part, name));
}

/* ---- Retrying ---- */

static enum err retry(struct release *r, release_stage *first, release_stage *second)
{
    char reported[NET_CALL_PROBLEM_SIZE] = "";

    r->progress_ms = clock_steady_ms();
    for (;;) {
        enum err e = first(r);

        if (e == OK)
            e = second(r);
        if (e == OK || e == ERR_CLOSED)
            return e;
        if (clock_steady_ms() - r->progress_ms > r->options->timeout_ms)
            return err_context(e, "no progress for %lld seconds", (long long)r->options->timeout_ms / 1000);
        if (strcmp(reported, err_text()) != 0)
            printf("waiting: %s\n", err_text());
        snprintf(reported, sizeof reported, "%s", err_text());
        TRY(r->admin->wait(r->admin->context, RETRY_MS));
    }
}

enum err release_run(struct release *r, release_stage *stage)
{
    return retry(r, release_refresh, stage);
}

static enum err save_shape(struct release *r)
{
    char shape[SHAPE_SIZE];

    return update_state(r, json_pack("{s{ss}}", "data", "shape", print_shape(r->options, shape)));
}

enum err release_claim(struct release *r)
{
    return retry(r, save_shape, release_refresh);
}
