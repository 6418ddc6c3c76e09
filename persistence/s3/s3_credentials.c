/*
 * s3_credentials.c - the sources, in the order of the AWS command line interface: the environment, the credentials file,
 * credential_process, the config file. No source is reached over the network, and the instance metadata service is never asked.
 */
#include "persistence/s3/s3_credentials.h"

#include "base/clock.h"
#include "base/timestamp.h"
#include "persistence/s3/s3_process.h"
#include "persistence/s3/s3_profile.h"

#include <jansson.h>
#include <stdio.h>

enum {
    RENEW_AHEAD_MS = 15 * 60 * 1000, /* before keys expire, but at most half of the time that they had left */
    REREAD_MS = 5 * 60 * 1000,       /* for keys without an expiry time, which somebody may have replaced */
    RETRY_MS = 10 * 1000,            /* after the source has failed */
};

/* ---- Keys ---- */

/* Values go into HTTP headers, so they must not contain control characters. */
static enum err value_copy(const char *what, const char *value, char *out, size_t size)
{
    if (value == NULL || value[0] == '\0')
        return err_set(ERR_INVALID, "the %s is missing", what);
    for (const char *at = value; *at != '\0'; at++)
        if ((unsigned char)*at < ' ')
            return err_set(ERR_INVALID, "the %s contains a line break or another control character", what);
    return (size_t)snprintf(out, size, "%s", value) < size ? OK : err_set(ERR_INVALID, "the %s is longer than %zu bytes", what, size - 1);
}

static enum err keys_set(const char *id, const char *secret, const char *token, struct s3_keys *out)
{
    out->token[0] = '\0';
    out->expires_ms = 0;
    TRY(value_copy("access key ID", id, out->id, sizeof out->id));
    TRY(value_copy("secret access key", secret, out->secret, sizeof out->secret));
    return token != NULL && token[0] != '\0' ? value_copy("session token", token, out->token, sizeof out->token) : OK;
}

static const char *text_of(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

static enum err keys_from_json(const json_t *root, struct s3_keys *out)
{
    const json_t *expiration = json_object_get(root, "Expiration");

    if (json_integer_value(json_object_get(root, "Version")) != 1)
        return err_set(ERR_INVALID, "the output lacks \"Version\": 1");
    TRY(keys_set(text_of(root, "AccessKeyId"), text_of(root, "SecretAccessKey"), text_of(root, "SessionToken"), out));
    if (expiration == NULL || json_is_null(expiration))
        return OK;
    if (!json_is_string(expiration) || !timestamp_parse(json_string_value(expiration), &out->expires_ms) || out->expires_ms <= 0)
        return err_set(ERR_INVALID, "\"Expiration\" is not a time like 2026-12-31T23:59:59Z");
    return OK;
}

enum err s3_keys_parse(struct slice json, struct s3_keys *out)
{
    json_error_t problem;
    json_t *root = json_loadb(json.size > 0 ? (const char *)json.data : "", json.size, 0, &problem);
    enum err e;

    if (root == NULL) /* Jansson's own message quotes the input */
        return err_set(ERR_INVALID, "the output is not JSON (line %d, column %d)", problem.line, problem.column);
    e = keys_from_json(root, out);
    json_decref(root);
    return e;
}

/* ---- Sources ---- */

static enum err from_process(const char *command, const atomic_bool *cancelled, struct s3_keys *out)
{
    struct buf output = {0};
    enum err e = s3_process_run(command, cancelled, &output);

    if (e == OK)
        e = s3_keys_parse(buf_slice(&output), out);
    if (e == OK && out->expires_ms != 0 && out->expires_ms <= clock_ms(CLOCK_REALTIME))
        e = err_set(ERR_INVALID, "the credentials that it printed have already expired");
    buf_free(&output);
    return e == OK ? OK : err_context(e, "credential_process");
}

static enum err from_section(const struct s3_section *s, struct s3_keys *out)
{
    return keys_set(s3_section_get(s, "aws_access_key_id"), s3_section_get(s, "aws_secret_access_key"),
                    s3_section_get(s, "aws_session_token"), out);
}

static enum err from_profile(const struct s3_profile *p, const atomic_bool *cancelled, struct s3_keys *out)
{
    static const char *const unsupported[] = {"role_arn", "sso_account_id"};
    const char *command = s3_profile_get(p, "credential_process");

    /* Any keys in such a profile belong to another identity than the one that is meant. */
    for (size_t i = 0; i < sizeof unsupported / sizeof *unsupported && command == NULL; i++)
        if (s3_profile_get(p, unsupported[i]) != NULL)
            return err_set(ERR_INVALID, "%s is not supported: use another profile with \"credential_process = aws configure "
                                        "export-credentials --profile %s\"", unsupported[i], p->name);
    if (s3_section_get(&p->credentials, "aws_access_key_id") != NULL)
        return from_section(&p->credentials, out);
    if (command != NULL)
        return from_process(command, cancelled, out);
    if (s3_section_get(&p->config, "aws_access_key_id") != NULL)
        return from_section(&p->config, out);
    return err_set(ERR_INVALID, "no credentials were found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put keys or a "
                                "credential_process into ~/.aws/credentials (AWS_SHARED_CREDENTIALS_FILE)");
}

static enum err keys_load(const atomic_bool *cancelled, struct s3_keys *out)
{
    const char *id = s3_environment("AWS_ACCESS_KEY_ID"), *secret = s3_environment("AWS_SECRET_ACCESS_KEY");
    struct s3_profile profile;
    enum err e;

    if (id != NULL || secret != NULL) {
        e = keys_set(id, secret, s3_environment("AWS_SESSION_TOKEN"), out);
        return e == OK ? OK : err_context(e, "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN");
    }
    TRY(s3_profile_load(&profile));
    e = from_profile(&profile, cancelled, out);
    if (e != OK)
        e = err_context(e, "AWS profile '%s'", profile.name);
    s3_profile_free(&profile);
    return e;
}

/* ---- Renewal ---- */

static void adopt(struct s3_credentials *c, const struct s3_keys *keys)
{
    msec_t now_ms = clock_ms(CLOCK_REALTIME), half_ms = (keys->expires_ms - now_ms) / 2;

    c->keys = *keys;
    c->renew_ms = keys->expires_ms == 0 ? now_ms + REREAD_MS : keys->expires_ms - (half_ms < RENEW_AHEAD_MS ? half_ms : RENEW_AHEAD_MS);
}

enum err s3_credentials_update(struct s3_credentials *c, const atomic_bool *cancelled)
{
    struct s3_keys keys = {.expires_ms = 0};
    msec_t now_ms = clock_ms(CLOCK_REALTIME), expires_ms = c->keys.expires_ms != 0 ? c->keys.expires_ms : INT64_MAX;
    enum err e;

    if (now_ms < c->renew_ms)
        return OK;
    e = keys_load(cancelled, &keys);
    if (e == OK) {
        adopt(c, &keys);
        return OK;
    }
    now_ms = clock_ms(CLOCK_REALTIME);
    if (c->keys.id[0] == '\0' || now_ms >= expires_ms)
        return e;
    c->renew_ms = now_ms + RETRY_MS < expires_ms ? now_ms + RETRY_MS : expires_ms;
    err_clear();
    return OK;
}

enum err s3_credentials_replace(struct s3_credentials *c, const atomic_bool *cancelled)
{
    struct s3_keys keys = {.expires_ms = 0};
    bool same;

    TRY(keys_load(cancelled, &keys));
    same = strcmp(keys.id, c->keys.id) == 0 && strcmp(keys.secret, c->keys.secret) == 0 && strcmp(keys.token, c->keys.token) == 0;
    adopt(c, &keys);
    return same ? ERR_EXISTS : OK;
}
