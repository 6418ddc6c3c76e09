/*
 * group_settings.c - each compared setting travels on the bus as a short digest. Secrets are left out, because the bus may be unencrypted.
 */
#include "server/group/group_settings.h"

#include <stdio.h>

#include "base/check.h"
#include "base/hash.h"
#include "server/conf/group_directives.h"

/* The index is on the wire: only append. A version that does not know a setting sends 0 for it. */
static const char *const compared[] = {
    "databases",
    "group-bootstrap",
    "cluster-node-timeout",
    "sync-min-copies",
    "sync-replica-timeout",
    "min-replicas-to-write",
    "tls-replication",
    "tls-auth-clients",
    "protected-mode",
    "maxdata",
    "maxmemory-policy",
    "notify-keyspace-events",
    "timeout",
    "proto-max-bulk-len",
    "client-query-buffer-limit",
    "client-output-buffer-limit",
    "lua-time-limit",
    "announce-redis-version",
    "archive-repository",
};

enum { COMPARED = sizeof compared / sizeof *compared };
static_assert((int)COMPARED <= (int)GROUP_SETTINGS, "the bus carries a digest of each");

void group_settings_read(struct config *c, struct group_config *out)
{
    struct buf text = {0};

    if (!group_directives_enabled(c))
        return;
    check(group_directives_parse(c, out) == OK);
    snprintf(out->name, sizeof out->name, "%s", config_string(c, "group-name", &text));
    out->bootstrap = config_bool(c, "group-bootstrap");
    out->live_sets = config_live_sets(c, "group-nodes");
    out->server = (struct group_server){
        .databases = (uint32_t)config_int(c, "databases"),
        .proxy_port = (uint16_t)config_int(c, "proxy-port"),
        .tls_proxy_port = (uint16_t)config_int(c, "tls-proxy-port"),
        .sentinel_port = (uint16_t)config_int(c, "sentinel-port"),
        .tls_sentinel_port = (uint16_t)config_int(c, "tls-sentinel-port"),
    };
    for (size_t i = 0; i < COMPARED; i++)
        out->server.settings[i] = (uint16_t)(hash_sum(slice_str(config_string(c, compared[i], &text))) % UINT16_MAX + 1);
    buf_free(&text);
}

void group_settings_watch(struct config *c, config_changed *changed, void *context)
{
    if (!group_directives_enabled(c))
        return;
    config_on_change(c, "group-nodes", CONFIG_APPLY, changed, context);
    config_on_change(c, "group-witnesses", CONFIG_APPLY, changed, context);
    for (size_t i = 0; i < COMPARED; i++)
        config_on_change(c, compared[i], CONFIG_APPLY, changed, context);
}

static bool is_regional(const char *directive)
{
    return strcmp(directive, "sync-min-copies") == 0 || strcmp(directive, "archive-repository") == 0;
}

uint32_t group_settings_compare(const struct group_server *a, const struct group_server *b, bool same_region)
{
    uint32_t bits = 0;

    for (size_t i = 0; i < COMPARED; i++)
        if (a->settings[i] != 0 && b->settings[i] != 0 && a->settings[i] != b->settings[i] && (same_region || !is_regional(compared[i])))
            bits |= UINT32_C(1) << i;
    return bits;
}

void group_settings_print(uint32_t bits, struct buf *out)
{
    const size_t start = out->size;

    for (size_t i = 0; i < COMPARED; i++)
        if ((bits >> i & 1) != 0)
            buf_append_format(out, "%s%s", out->size > start ? "+" : "", compared[i]);
}
