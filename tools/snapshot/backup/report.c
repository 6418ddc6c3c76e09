/*
 * report.c - SNAPSHOT REPORT; whose backup a manifest is: a cluster's or a group's by ids, a single node's by its address.
 */
#include "tools/snapshot/backup/report.h"

#include "base/alloc.h"
#include "tools/snapshot/client/identity.h"
#include "tools/snapshot/client/master.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { REPORTED_MAX = MANIFEST_NODES_MAX };

struct known { /* nodes that answer, and how manifests name them */
    struct link *links[REPORTED_MAX];
    char ids[REPORTED_MAX][MANIFEST_NODE_ID_BYTES + 1]; /* "": in no cluster */
    size_t count;
    struct group_info group;
};

static enum err report_send(struct link *l, const char *what, int64_t time_ms)
{
    char text[24];
    struct answer r;

    snprintf(text, sizeof text, "%" PRId64, time_ms);
    TRY(link_ask(l, &r, "SNAPSHOT", "REPORT", what, text));
    answer_free(&r);
    return OK;
}

void report_to(struct link *l, const char *what, int64_t time_ms)
{
    if (report_send(l, what, time_ms) != OK)
        err_clear();
}

static enum err add(struct known *k, struct link *take_l, bool cluster)
{
    struct buf slots = {0};
    enum err e;

    k->links[k->count++] = take_l;
    if (!cluster)
        return master_ask_group(take_l, &k->group);
    e = nodes_self(take_l, k->ids[k->count - 1], &slots); /* the user who takes backups may not run CLUSTER MYID */
    buf_free(&slots);
    return e == ERR_BUSY ? OK : e; /* slots that are moving do not matter here */
}

static enum err add_masters(struct known *k, struct link *seed, const struct link_options *asked)
{
    struct cluster_masters m;
    enum err e;

    TRY(nodes_masters(seed, asked, &m));
    e = OK;
    for (size_t i = 0; i < m.count && e == OK && k->count < REPORTED_MAX; i++) {
        struct link *l;

        e = identity_connect(asked, &m.masters[i], &l);
        if (e == OK)
            e = add(k, l, true);
    }
    nodes_free(&m);
    return e;
}

static enum err connect_all(struct known *k, const struct link_options *asked)
{
    struct link *seed;
    bool cluster;
    enum err e;

    TRY(master_connect(asked, &seed));
    e = nodes_in_cluster(seed, &cluster);
    if (e != OK) {
        link_close(seed);
        return e;
    }
    if (!cluster)
        return add(k, seed, false);
    e = add_masters(k, seed, asked);
    link_close(seed);
    return e;
}

static bool is_of(const struct manifest *m, const struct known *k)
{
    for (size_t i = 0; i < m->count; i++)
        for (size_t n = 0; n < k->count; n++)
            if (k->ids[n][0] != '\0' ? strcmp(m->nodes[i].id, k->ids[n]) == 0
                                     : !m->cluster && strcmp(m->nodes[i].address, link_address(k->links[n])) == 0)
                return true;
    return false;
}

static enum err newest_of(const struct repository *r, const struct known *k, int64_t *time_ms)
{
    struct repository_names names;
    enum err e = OK;

    *time_ms = 0;
    TRY(repository_names(r, &names));
    for (size_t i = names.count; i-- > 0 && *time_ms == 0 && e == OK;) {
        struct settings settings = {.known = false};
        struct manifest m;

        e = repository_load(r, names.names[i], &m);
        if (e != OK)
            break;
        if (k->group.id[0] != '\0')
            e = repository_read_settings(r, &m.nodes[0], &settings);
        if (k->group.id[0] != '\0' ? strcmp(settings.group_id, k->group.id) == 0 : is_of(&m, k))
            *time_ms = m.time_ms;
        manifest_free(&m);
    }
    repository_names_free(&names);
    if (e == OK && *time_ms == 0 && k->group.id[0] != '\0')
        e = err_set(ERR_NOT_FOUND, "%s has no backup of the group %.8s", repository_path(r), k->group.id);
    if (e == OK && *time_ms == 0)
        e = err_set(ERR_NOT_FOUND, "%s has no backup of %s: use the same address as for the backup (cairn-snapshot show prints it)",
                    repository_path(r),
                    link_address(k->links[0]));
    return e;
}

enum err report_verified(const struct repository *r, const struct link_options *asked)
{
    struct known *k = xcalloc(1, sizeof *k);
    int64_t time_ms = 0;
    enum err e;

    e = connect_all(k, asked);
    if (e == OK)
        e = newest_of(r, k, &time_ms);
    for (size_t i = 0; i < k->count; i++) {
        if (e == OK)
            e = report_send(k->links[i], "VERIFIED", time_ms);
        link_close(k->links[i]);
    }
    free(k);
    return e;
}
