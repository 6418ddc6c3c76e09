/*
 * access.c - who may ask.
 *
 * Health checks answer everybody. The other pages answer who sends metrics-token; without one, who connects from this machine or
 * shows a certificate that tls-ca-cert-file vouches for; anybody only if protected-mode is off.
 * Commands also need a password, or one of the node's own names in the Host header.
 */
#include "server/http/access.h"

#include <gnutls/gnutls.h>
#include <microhttpd.h>
#include <openssl/crypto.h>
#include <string.h>

#include "server/acl/acl.h"
#include "server/client/peer.h"
#include "server/conf/config.h"
#include "server/http/answer.h"
#include "server/http/host.h"
#include "server/node/node.h"

static bool has_token(struct MHD_Connection *c, struct slice token)
{
    static const char scheme[] = "Bearer ";
    const char *header = MHD_lookup_connection_value(c, MHD_HEADER_KIND, MHD_HTTP_HEADER_AUTHORIZATION);

    return header != NULL && strncasecmp(header, scheme, sizeof scheme - 1) == 0 &&
           strlen(header + sizeof scheme - 1) == token.size &&
           CRYPTO_memcmp(header + sizeof scheme - 1, token.data, token.size) == 0;
}

/* False if the port did not ask for one, which it does only while it has an authority to check it with. */
static bool has_certificate(struct MHD_Connection *c)
{
    const union MHD_ConnectionInfo *tls = MHD_get_connection_info(c, MHD_CONNECTION_INFO_GNUTLS_SESSION);
    unsigned wrong = 1;

    return tls != NULL && tls->tls_session != NULL &&
           gnutls_certificate_verify_peers2(tls->tls_session, &wrong) == 0 && wrong == 0;
}

int http_socket(const struct http_request *r)
{
    const union MHD_ConnectionInfo *socket = MHD_get_connection_info(r->connection, MHD_CONNECTION_INFO_CONNECTION_FD);

    return socket != NULL ? (int)socket->connect_fd : -1;
}

unsigned access_refusal(const struct http_request *r)
{
    struct MHD_Connection *c = r->connection;
    struct buf token = {0};
    unsigned status = 0;

    (void)config_string(node_config(r->node), "metrics-token", &token);
    if (token.size > 0) {
        if (!has_token(c, slice_str((char *)token.data)))
            status = MHD_HTTP_UNAUTHORIZED;
    } else if (!peer_is_local(http_socket(r)) && config_bool(node_config(r->node), "protected-mode") && !has_certificate(c)) {
        status = MHD_HTTP_FORBIDDEN;
    }
    buf_free(&token);
    return status;
}

const char *access_refusal_text(unsigned status)
{
    return status == MHD_HTTP_UNAUTHORIZED
               ? "This page requires the header 'Authorization: Bearer TOKEN' with the node's metrics-token."
               : "This page answers connections from this machine only. Set metrics-token, or metrics-tls with tls-ca-cert-file, "
                 "or, in a trusted network, protected-mode no.";
}

/* Whether a password stands between the request and its commands. A request without a user is judged as the default user's. */
static bool needs_password(const struct http_request *r)
{
    struct acl *acl = node_acl(r->node);
    struct rules *user = acl != NULL ? acl_find(acl, slice_str(r->user != NULL ? r->user : "default")) : NULL;
    bool needs = user == NULL || !rules_is_on(user) || !rules_need_no_password(user);
    struct slice other;

    /* Another node may know the same user without a password, so the password must be right here. */
    if (needs && r->user != NULL && http_argument(r, "node", &other))
        needs = user != NULL && rules_is_on(user) && rules_accept_password(user, slice_str(r->password));
    rules_unref(user);
    return acl != NULL && needs;
}

bool access_is_foreign(const struct http_request *r)
{
    struct MHD_Connection *c = r->connection;
    struct buf token = {0};
    bool sent_token;

    if (host_is_own(r->node, MHD_lookup_connection_value(c, MHD_HEADER_KIND, MHD_HTTP_HEADER_HOST)))
        return false;
    sent_token = config_string(node_config(r->node), "metrics-token", &token)[0] != '\0' && has_token(c, slice_str((char *)token.data));
    buf_free(&token);
    return !sent_token && !has_certificate(c) && !needs_password(r);
}

const char access_foreign_text[] = "Without a valid password, commands are accepted only under an IP address, localhost or a name that the "
                                   "node announces. To use this host name, add it to metrics-allowed-hosts.";
