/*
 * link_options.h - how a tool reaches a node and logs in. The options have the names that redis-cli gives them.
 */
#ifndef CAIRN_TOOLS_CLI_LINK_OPTIONS_H
#define CAIRN_TOOLS_CLI_LINK_OPTIONS_H

#include "base/net/tls_socket.h"
#include "tools/cli/option.h"

enum { LINK_OPTION_ROWS = 11, LINK_PASSWORD_MAX = 4096 };

/* The strings are borrowed and may be NULL. */
struct link_options {
    const char *host, *port, *socket;
    const char *user, *password, *password_file; /* without the last two, the password comes from the environment */
    bool tls, insecure;
    bool no_login; /* do not log in, even if the environment has a password */
    const char *cacert, *cacertdir, *cert, *key, *sni, *ciphers, *ciphersuites;
    long timeout_s;
};

/* Fills in the rows of the options for the login and for TLS, which store their values in *l. */
void link_options_rows(struct link_options *l, struct option_row rows[LINK_OPTION_ROWS]);

/* Reads the first line of a file, which may begin with a byte-order mark. */
enum err link_options_read_password(const char *path, char out[LINK_PASSWORD_MAX]) WARN_UNUSED;

/* The caller frees the context with tls_client_context_free. Without a key file, the key is read from the certificate's file. */
enum err link_options_tls(const struct link_options *l, struct ssl_ctx_st **out) WARN_UNUSED;

#endif
