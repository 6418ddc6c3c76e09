/*
 * cluster_secret.c - a starting pod takes the secret of the running pods, and only the Job changes it, after the rollout.
 *
 * A new pod can therefore join pods that have an older secret, or a version without any. The Secret decides only if no pod answers.
 */
#include "tools/kube/cluster_secret.h"

#include "cluster/admin/bus_change.h"
#include "cluster/model/bus_secret.h"
#include "tools/cluster/session.h"

#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <unistd.h>

#define SECRET_FILE "/cairn/auth/cluster-secret"

enum { PEERS_ASKED = 7, PEER_TIMEOUT_MS = 3000 };

/* A Secret of the operator's own may lack the key. Whoever knows the operator's password can read the secret from a node anyway. */
static enum err derive_from_password(char out[LINK_PASSWORD_MAX])
{
    static const uint8_t purpose[] = "cluster-secret";
    uint8_t digest[SHA256_DIGEST_LENGTH];

    TRY(link_options_read_password("/cairn/auth/operator-password", out));
    if (HMAC(EVP_sha256(), out, (int)strlen(out), purpose, sizeof purpose - 1, digest, NULL) == NULL)
        return err_set(ERR_IO, "cannot derive the cluster secret");
    for (size_t i = 0; i < sizeof digest; i++)
        snprintf(out + 2 * i, 3, "%02x", digest[i]);
    return OK;
}

static enum err read_wanted(const struct kube_options *o, char out[LINK_PASSWORD_MAX])
{
    out[0] = '\0';
    if (o->no_cluster_secret)
        return OK;
    if (access(SECRET_FILE, F_OK) != 0)
        return derive_from_password(out);
    if (link_options_read_password(SECRET_FILE, out) != OK || bus_secret_check(out) != OK)
        return err_context(ERR_CLOSED, "the key cluster-secret of the Secret");
    return OK;
}

static void append_setting(const struct answer *settings, const char *name, struct buf *out)
{
    const struct answer *value = answer_field(settings, name);

    if (value != NULL)
        buf_append_slice(out, buf_slice(&value->text));
}

/* The pods with the lowest numbers restart last. Returns false if none of them answers. */
static bool ask_peers(const struct release *r, struct buf *secret, struct buf *accepted)
{
    struct net_call calls[PEERS_ASKED];
    bool has_answer = false;

    for (size_t i = 0; i < PEERS_ASKED; i++) {
        calls[i] = (struct net_call){.to = r->pods[i], .timeout_ms = PEER_TIMEOUT_MS};
        NET_CALL_ADD(&calls[i], "CONFIG", "GET", "cluster-secret*");
    }
    r->admin->call(r->admin->context, calls, PEERS_ASKED);
    for (size_t i = 0; i < PEERS_ASKED; i++) {
        if (!has_answer && net_call_result(&calls[i]) == OK) {
            append_setting(net_call_reply(&calls[i], 0), "cluster-secret", secret);
            append_setting(net_call_reply(&calls[i], 0), "cluster-secret-accept", accepted);
            has_answer = true;
        }
        net_call_fini(&calls[i]);
    }
    return has_answer;
}

enum err cluster_secret_for_pod(const struct kube_options *o, struct buf *secret, struct buf *accepted)
{
    char wanted[LINK_PASSWORD_MAX];
    struct release r;
    enum err e;

    if (o->mode == CENSUS_SINGLE || o->name == NULL || o->domain == NULL) /* an older chart does not name the other pods */
        return OK;
    e = release_connect(&r, o);
    if (e == OK && !ask_peers(&r, secret, accepted) && (e = read_wanted(o, wanted)) == OK)
        buf_append_str(secret, wanted);
    release_fini(&r);
    return e;
}

static void print_step(const char *step)
{
    puts(step);
}

enum err cluster_secret_apply(struct release *r)
{
    const json_t *annotations = api_field(r->set, "metadata", "annotations");
    char wanted[LINK_PASSWORD_MAX];

    if (json_object_get(annotations, "cairn/cluster-secret") == NULL) /* with an older chart, a new pod would start without the secret */
        return OK;
    TRY(read_wanted(r->options, wanted));
    return bus_change_secret(&(struct bus_change){.admin = r->admin, .nodes = r->pods, .count = r->wanted, .announce = print_step}, wanted);
}
