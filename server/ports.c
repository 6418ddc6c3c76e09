/*
 * ports.c - CONFIG SET runs on a pool thread, and the listener belongs to the main loop: the one asks, and waits for the other.
 *
 * The old sockets are closed before the new ones are bound, as they may share an address. If binding fails, CONFIG SET takes the
 * change back, which asks once more.
 */
#include "server/ports.h"

#include <pthread.h>
#include <stdlib.h>
#include <uv.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "server/conf/config.h"
#include "server/net/listener.h"
#include "server/net/loop.h"
#include "server/net/tls.h"
#include "server/net/tls_settings.h"
#include "server/node/node_priv.h"
#include "server/start_settings.h"
#include "server/stat/watch.h"

struct ports {
    /* The main thread's */
    struct node *node;
    struct workers *workers;
    struct listener *listener; /* NULL: binding has failed */
    struct buf bind;           /* the setting that it was made for */
    /* Under lock */
    pthread_mutex_t lock;
    pthread_cond_t answered;
    uv_async_t ask;
    bool asked, closed;
    const char *refusal; /* NULL: the change was made */
};

/* INFO tls, with the fields of Valkey 9.1. A certificate that has expired shows 0 seconds. */
static void info_tls(void *ports, struct buf *out)
{
    static const char *const roles[TLS_ROLES] = {"server", "client", "ca"};
    struct ports *p = ports;
    struct tls_context *tls = tls_settings_of_ports(node_tls(p->node));

    for (enum tls_role role = TLS_SERVER; role < TLS_ROLES; role++) {
        const struct tls_certificate certificate = tls != NULL ? *tls_context_certificate(tls, role) : (struct tls_certificate){0};
        int64_t left_s = certificate.expires_s - node_now(p->node) / 1000;

        buf_append_format(out, "tls_%s_cert_serial:%s\r\n", roles[role], certificate.serial[0] != '\0' ? certificate.serial : "none");
        buf_append_format(out, "tls_%s_cert_expires_in_seconds:%lld\r\n", roles[role], (long long)(left_s > 0 ? left_s : 0));
    }
    tls_context_free(tls);
}

static void adopt(void *workers, int fd, unsigned flags, void *tls)
{
    workers_adopt(workers, fd, flags, tls);
}

static enum err listen_as_set(struct ports *p)
{
    struct listener_options options;
    struct options o;
    enum err e;

    options_from(&o, p->node->config);
    options = (struct listener_options){
        .node = p->node, .loop = p->ask.loop, .bind = o.bind, .bind_count = o.bind_count, .port = o.port,
        .tls_port = o.tls_port, .backlog = o.backlog, .unix_path = o.unix_path, .unix_group = o.unix_group,
        .unix_permissions = o.unix_permissions, .obeys_fence = true, .accept = adopt, .context = p->workers};
    e = listener_open(&options, &p->listener);
    if (e == OK) {
        atomic_store(&p->node->port, o.port);
        (void)config_string(p->node->config, "bind", &p->bind);
    }
    options_fini(&o);
    return e;
}

/* ---- Changes ---- */

/* Returns why not, or NULL. */
static const char *change(struct ports *p)
{
    struct buf bind = {0};
    bool same_port = config_int(p->node->config, "port") == node_port(p->node);
    bool same_bind = strcmp(config_string(p->node->config, "bind", &bind), (const char *)p->bind.data) == 0;

    buf_free(&bind);
    if (same_port && same_bind && p->listener != NULL)
        return NULL;
    if (node_has_bus(p->node)) /* the bus has its address by them, and other nodes know it there */
        return node_is_group(p->node) ? "a node of a replica group must be restarted to change this directive"
                                      : "a cluster node must be restarted to change this directive";
    listener_close(p->listener);
    p->listener = NULL;
    if (listen_as_set(p) == OK)
        return NULL;
    log_event(LOG_WARNING, "listening failed: error=\"%s\"", err_text());
    return same_port ? "Failed to bind to specified addresses." : "Unable to listen on this port. Check server logs.";
}

static void on_asked(uv_async_t *async)
{
    struct ports *p = async->data;

    pthread_mutex_lock(&p->lock);
    if (p->asked)
        p->refusal = change(p);
    p->asked = false;
    pthread_cond_signal(&p->answered);
    pthread_mutex_unlock(&p->lock);
}

/* One CONFIG SET runs at a time. */
static enum err setting_changed(void *ports, struct config *c)
{
    struct ports *p = ports;
    const char *refusal;

    (void)c;
    pthread_mutex_lock(&p->lock);
    p->asked = true;
    p->refusal = "the server is shutting down";
    if (!p->closed)
        uv_async_send(&p->ask);
    while (p->asked && !p->closed)
        pthread_cond_wait(&p->answered, &p->lock);
    refusal = p->refusal;
    pthread_mutex_unlock(&p->lock);
    return refusal == NULL ? OK : err_set(ERR_INVALID, "%s", refusal);
}

/* ---- Life ---- */

struct ports *ports_new(struct node *n, struct uv_loop_s *loop)
{
    struct ports *p = xcalloc(1, sizeof *p);

    check(uv_async_init(loop, &p->ask, on_asked) == 0);
    p->ask.data = p;
    p->node = n;
    pthread_mutex_init(&p->lock, NULL);
    pthread_cond_init(&p->answered, NULL);
    watch_section_add(n->watch, "tls", info_tls, p);
    config_on_change(n->config, "port", CONFIG_TRY, setting_changed, p);
    config_on_change(n->config, "bind", CONFIG_TRY, setting_changed, p);
    return p;
}

enum err ports_open(struct ports *p, struct workers *workers)
{
    struct tls_context *tls;

    p->workers = workers;
    if (node_tls_port(p->node) != 0) {
        TRY(tls_settings_load_for_port(node_tls(p->node), &tls));
        tls_settings_use_for_ports(node_tls(p->node), tls);
    }
    return listen_as_set(p);
}

void ports_close(struct ports *p)
{
    pthread_mutex_lock(&p->lock);
    p->closed = true;
    pthread_cond_signal(&p->answered);
    pthread_mutex_unlock(&p->lock);
    uv_close((uv_handle_t *)&p->ask, NULL);
    listener_close(p->listener);
    p->listener = NULL;
}

void ports_free(struct ports *p)
{
    buf_free(&p->bind);
    pthread_cond_destroy(&p->answered);
    pthread_mutex_destroy(&p->lock);
    free(p);
}
