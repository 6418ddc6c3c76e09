/*
 * tls_reload.h - tls-auto-reload-interval: loads the certificates again when their files have changed.
 */
#ifndef CAIRN_SERVER_TLS_RELOAD_H
#define CAIRN_SERVER_TLS_RELOAD_H

#include "base/background.h"

struct node;

/* It begins zeroed, and its fields are private. */
struct tls_reload {
    struct node *node;
    struct background thread;
    uint64_t loaded; /* the fingerprint of the files as of the last reload; 0 before the first */
};

/* A node without a TLS port needs no thread, because its outgoing connections read the files each time. */
enum err tls_reload_start(struct tls_reload *r, struct node *n) WARN_UNUSED;
void tls_reload_stop(struct tls_reload *r);

#endif
