/*
 * s3_credentials.c - the sources, in their order: keys in the environment, the profile (its web identity, the credentials file,
 * credential_process, the config file), a web identity in the environment, and the container's agent.
 *
 * The instance metadata service is never asked.
 */
#include "persistence/s3/s3_credentials.h"

#include "base/clock.h"
#include "base/timestamp.h"
#include "persistence/s3/s3_process.h"
#include "persistence/s3/s3_profile.h"
#include "persistence/s3/s3_role.h"
#include "persistence/s3/s3_xml.h"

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

static enum err expiry_set(const char *text, struct s3_keys *out)
{
    if (text == NULL || !timestamp_parse(text, &out->expires_ms) || out->expires_ms <= 0)
        return err_set(ERR_INVALID, "\"Expiration\" is not a time like 2026-12-31T23:59:59Z");
    return OK;
}

static enum err keys_from_json(const json_t *root, bool is_agent, struct s3_keys *out)
{
    const json_t *expiration = json_object_get(root, "Expiration");

    if (!is_agent && json_integer_value(json_object_get(root, "Version")) != 1)
        return err_set(ERR_INVALID, "the output lacks \"Version\": 1");
    TRY(keys_set(text_of(root, "AccessKeyId"), text_of(root, "SecretAccessKey"), text_of(root, is_agent ? "Token" : "SessionToken"), out));
    return expiration == NULL || json_is_null(expiration) ? OK : expiry_set(json_string_value(expiration), out);
}

static enum err parse_json(struct slice json, bool is_agent, struct s3_keys *out)
{
    json_error_t problem;
    json_t *root = json_loadb(json.size > 0 ? (const char *)json.data : "", json.size, 0, &problem);
    enum err e;

    if (root == NULL) /* Jansson's own message quotes the input */
        return err_set(ERR_INVALID, "the output is not JSON (line %d, column %d)", problem.line, problem.column);
    e = keys_from_json(root, is_agent, out);
    json_decref(root);
    return e;
}

enum err s3_keys_parse(struct slice json, struct s3_keys *out)
{
    return parse_json(json, false, out);
}

enum err s3_keys_parse_agent(struct slice json, struct s3_keys *out)
{
    return parse_json(json, true, out);
}

enum err s3_keys_parse_sts(struct slice xml, struct s3_keys *out)
{
    struct s3_document d;
    enum err e;

    TRY(s3_xml_parse_flat(xml, &d));
    e = keys_set(d.top.field[S3_ACCESS_KEY_ID], d.top.field[S3_SECRET_ACCESS_KEY], d.top.field[S3_SESSION_TOKEN], out);
    if (e == OK)
        e = expiry_set(d.top.field[S3_EXPIRATION], out);
    s3_document_free(&d);
    return e;
}

/* ---- Sources ---- */

/* The last step of a source that has delivered `take_text`, or has failed with `e`. */
static enum err conclude(const char *source, enum err e, struct buf *take_text, const struct s3_keys *keys)
{
    if (e == OK && keys->expires_ms != 0 && keys->expires_ms <= clock_ms(CLOCK_REALTIME))
        e = err_set(ERR_INVALID, "its credentials have already expired");
    buf_free(take_text);
    return e == OK ? OK : err_context(e, "%s", source);
}

static enum err from_process(const char *command, const atomic_bool *cancelled, struct s3_keys *out)
{
    struct buf output = {0};
    enum err e = s3_process_run(command, cancelled, &output);

    if (e == OK)
        e = s3_keys_parse(buf_slice(&output), out);
    return conclude("credential_process", e, &output, out);
}

static enum err from_web_identity(const struct s3_credentials *c, const struct s3_web_identity *identity, struct s3_keys *out)
{
    struct buf answer = {0};
    enum err e = s3_role_assume(identity, c->address, c->cancelled, &answer);

    if (e == OK)
        e = s3_keys_parse_sts(buf_slice(&answer), out);
    return conclude("web identity", e, &answer, out);
}

static enum err from_agent(const struct s3_credentials *c, const char *url, struct s3_keys *out)
{
    struct buf answer = {0};
    enum err e = s3_role_ask_agent(url, c->address, c->cancelled, &answer);

    if (e == OK)
        e = s3_keys_parse_agent(buf_slice(&answer), out);
    return conclude("AWS_CONTAINER_CREDENTIALS_FULL_URI", e, &answer, out);
}

static enum err from_section(const struct s3_section *s, struct s3_keys *out)
{
    return keys_set(s3_section_get(s, "aws_access_key_id"), s3_section_get(s, "aws_secret_access_key"),
                    s3_section_get(s, "aws_session_token"), out);
}

/* ERR_NOT_FOUND: the profile says nothing about credentials. */
static enum err from_profile(const struct s3_credentials *c, const struct s3_profile *p, struct s3_keys *out)
{
    static const char *const unsupported[] = {"role_arn", "sso_account_id"};
    const char *command = s3_profile_get(p, "credential_process");
    const struct s3_web_identity identity = {.role_arn = s3_profile_get(p, "role_arn"),
                                             .token_file = s3_profile_get(p, "web_identity_token_file"),
                                             .session_name = s3_profile_get(p, "role_session_name")};

    if (command == NULL && identity.role_arn != NULL && identity.token_file != NULL)
        return from_web_identity(c, &identity, out);
    /* Any keys in such a profile belong to another identity than the one that is meant. */
    for (size_t i = 0; i < sizeof unsupported / sizeof *unsupported && command == NULL; i++)
        if (s3_profile_get(p, unsupported[i]) != NULL)
            return err_set(ERR_INVALID, "%s is not supported: use another profile with \"credential_process = aws configure "
                                        "export-credentials --profile %s\"", unsupported[i], p->name);
    if (s3_section_get(&p->credentials, "aws_access_key_id") != NULL)
        return from_section(&p->credentials, out);
    if (command != NULL)
        return from_process(command, c->cancelled, out);
    if (s3_section_get(&p->config, "aws_access_key_id") != NULL)
        return from_section(&p->config, out);
    return ERR_NOT_FOUND;
}

/* These come last, so that a pod whose profile has credentials keeps using them. */
static enum err from_pod(const struct s3_credentials *c, struct s3_keys *out)
{
    const struct s3_web_identity identity = {.role_arn = s3_environment("AWS_ROLE_ARN"),
                                             .token_file = s3_environment("AWS_WEB_IDENTITY_TOKEN_FILE"),
                                             .session_name = s3_environment("AWS_ROLE_SESSION_NAME")};
    const char *agent = s3_environment("AWS_CONTAINER_CREDENTIALS_FULL_URI");

    if (identity.token_file != NULL && identity.role_arn == NULL)
        return err_set(ERR_INVALID, "AWS_WEB_IDENTITY_TOKEN_FILE is set, but AWS_ROLE_ARN is not");
    if (identity.token_file != NULL)
        return from_web_identity(c, &identity, out);
    if (agent != NULL)
        return from_agent(c, agent, out);
    return ERR_NOT_FOUND;
}

static enum err keys_load(const struct s3_credentials *c, struct s3_keys *out)
{
    const char *id = s3_environment("AWS_ACCESS_KEY_ID"), *secret = s3_environment("AWS_SECRET_ACCESS_KEY");
    struct s3_profile profile;
    enum err e;

    if (id != NULL || secret != NULL) {
        e = keys_set(id, secret, s3_environment("AWS_SESSION_TOKEN"), out);
        return e == OK ? OK : err_context(e, "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN");
    }
    TRY(s3_profile_load(&profile));
    e = from_profile(c, &profile, out);
    if (e == ERR_NOT_FOUND)
        e = from_pod(c, out);
    else if (e != OK)
        e = err_context(e, "AWS profile '%s'", profile.name);
    if (e == ERR_NOT_FOUND)
        e = err_set(ERR_INVALID, "AWS profile '%s': no credentials were found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put "
                                 "keys or a credential_process into ~/.aws/credentials (AWS_SHARED_CREDENTIALS_FILE)", profile.name);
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

enum err s3_credentials_update(struct s3_credentials *c)
{
    struct s3_keys keys = {.expires_ms = 0};
    msec_t now_ms = clock_ms(CLOCK_REALTIME), expires_ms = c->keys.expires_ms != 0 ? c->keys.expires_ms : INT64_MAX;
    enum err e;

    if (now_ms < c->renew_ms)
        return OK;
    e = keys_load(c, &keys);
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

enum err s3_credentials_replace(struct s3_credentials *c)
{
    struct s3_keys keys = {.expires_ms = 0};
    bool same;

    TRY(keys_load(c, &keys));
    same = strcmp(keys.id, c->keys.id) == 0 && strcmp(keys.secret, c->keys.secret) == 0 && strcmp(keys.token, c->keys.token) == 0;
    adopt(c, &keys);
    return same ? ERR_EXISTS : OK;
}
