/*
 * link_options.c - the rows of the connection options, and the files that they name.
 */
#include "tools/cli/link_options.h"

#include "base/bom.h"

#include <errno.h>
#include <stdio.h>

void link_options_rows(struct link_options *l, struct option_row rows[LINK_OPTION_ROWS])
{
    static bool ignored;
    const struct option_row all[LINK_OPTION_ROWS] = {
        {"--user", NULL, OPTION_TEXT, &l->user, "NAME", "log in as this user (default: the user \"default\")"},
        {"--password-file", NULL, OPTION_TEXT, &l->password_file, "FILE",
         "read the password from the first line of this file (default: REDISCLI_AUTH)"},
        {"--pass", "-a", OPTION_TEXT, &l->password, "TEXT", "the password; other users can see it in the process list"},
        {"--no-auth-warning", NULL, OPTION_FLAG, &ignored, NULL, "has no effect"},
        {"--tls", NULL, OPTION_FLAG, &l->tls, NULL, "connect with TLS"},
        {"--cacert", NULL, OPTION_TEXT, &l->cacert, "FILE", "the CA certificates to trust (default: the system's)"},
        {"--cacertdir", NULL, OPTION_TEXT, &l->cacertdir, "DIR", "a directory of CA certificates to trust"},
        {"--cert", NULL, OPTION_TEXT, &l->cert, "FILE", "the client certificate"},
        {"--key", NULL, OPTION_TEXT, &l->key, "FILE", "the private key of the client certificate"},
        {"--sni", NULL, OPTION_TEXT, &l->sni, "NAME", "the server name to send in the TLS handshake"},
        {"--insecure", NULL, OPTION_FLAG, &l->insecure, NULL, "do not verify the server's certificate"},
    };

    memcpy(rows, all, sizeof all);
}

enum err link_options_read_password(const char *path, char out[LINK_PASSWORD_MAX])
{
    uint8_t file[4 * LINK_PASSWORD_MAX];
    FILE *f = fopen(path, "re");
    struct buf text = {0};
    size_t n, line = 0;
    enum err e = OK;

    if (f == NULL)
        return err_set(ERR_INVALID, "%s: %s", path, strerror(errno));
    n = fread(file, 1, sizeof file, f);
    if (ferror(f))
        e = err_set(ERR_INVALID, "%s: %s", path, strerror(errno));
    else if (!bom_decode(slice_of(file, n), &text))
        e = err_set(ERR_INVALID, "%s is not valid UTF-16: save it as UTF-8", path);
    fclose(f);
    while (line < text.size && text.data[line] != '\r' && text.data[line] != '\n')
        line++;
    if (e == OK && (line == 0 || line >= LINK_PASSWORD_MAX || memchr(text.data, '\0', line) != NULL))
        e = err_set(ERR_INVALID, "%s: the first line holds no password (it must be text of 1 to %d bytes)", path, LINK_PASSWORD_MAX - 1);
    if (e == OK)
        snprintf(out, LINK_PASSWORD_MAX, "%.*s", (int)line, (const char *)text.data);
    buf_free(&text);
    return e;
}

enum err link_options_tls(const struct link_options *l, struct ssl_ctx_st **out)
{
    const struct tls_client_options options = {
        .ca_file = l->cacert,
        .ca_dir = l->cacertdir,
        .cert_file = l->cert,
        .key_file = l->key != NULL ? l->key : l->cert,
        .ciphers = l->ciphers,
        .ciphersuites = l->ciphersuites,
        .insecure = l->insecure,
    };

    return tls_client_context_new(&options, out);
}
