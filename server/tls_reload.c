/*
 * tls_reload.c - a reload is a CONFIG SET of tls-cert-file to its present value, so it has the same checks and reaches the same ports.
 *
 * It has its own thread, because the disk with the certificates may hang.
 */
#include "server/tls_reload.h"

#include "base/hash.h"
#include "base/log.h"
#include "server/conf/config.h"
#include "server/node/node.h"

#include <sys/stat.h>

static uint64_t fingerprint(struct config *c)
{
    static const char *const directives[] = {
        "tls-cert-file", "tls-key-file", "tls-client-cert-file", "tls-client-key-file", "tls-ca-cert-file", "tls-ca-cert-dir",
    };
    struct buf path = {0}, facts = {0};
    struct stat file;
    uint64_t sum;

    for (size_t i = 0; i < sizeof directives / sizeof *directives; i++) {
        if (stat(config_string(c, directives[i], &path), &file) != 0)
            file = (struct stat){0};
        buf_append(&facts, &file.st_ino, sizeof file.st_ino);
        buf_append(&facts, &file.st_size, sizeof file.st_size);
        buf_append(&facts, &file.st_ctim, sizeof file.st_ctim);
    }
    sum = hash_sum(buf_slice(&facts));
    buf_free(&path);
    buf_free(&facts);
    return sum;
}

/* Files that are refused, as in the middle of a renewal, are logged by config_set and tried again in the next round. */
static void reload_if_changed(struct tls_reload *r, struct config *c)
{
    const uint64_t present = fingerprint(c);
    struct config_change change = {.name = SLICE_LITERAL("tls-cert-file")};
    struct buf path = {0};
    size_t failed;

    if (present == r->loaded)
        return;
    config_hold(c);
    change.option = option_find(change.name);
    change.value = slice_str(config_string(c, "tls-cert-file", &path));
    if (config_set(c, &change, 1, true, &failed) == OK) {
        log_event(LOG_NOTICE, "Loaded the TLS certificates again");
        r->loaded = present;
    }
    config_release(c);
    buf_free(&path);
}

static void run(void *context)
{
    struct tls_reload *r = context;
    struct config *c = node_config(r->node);

    for (int64_t waited_s = 1; background_sleep(&r->thread, 1000); waited_s++) {
        const int64_t interval_s = config_int(c, "tls-auto-reload-interval");

        if (interval_s > 0 && waited_s >= interval_s && !node_loading(r->node, NULL)) {
            reload_if_changed(r, c);
            waited_s = 0;
        }
    }
}

enum err tls_reload_start(struct tls_reload *r, struct node *n)
{
    const bool listens = node_tls_port(n) != 0 || config_bool(node_config(n), "metrics-tls") || config_bool(node_config(n), "tls-cluster");

    r->node = n;
    return listens ? background_start(&r->thread, "tls-reload", run, r) : OK;
}

void tls_reload_stop(struct tls_reload *r)
{
    background_stop(&r->thread);
}
