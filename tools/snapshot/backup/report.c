/*
 * report.c - SNAPSHOT REPORT; whose backup a manifest is: a cluster's or a group's by ids, a single node's by its address
 * or its history.
 */
#include "tools/snapshot/backup/report.h"

#include "base/alloc.h"
#include "tools/snapshot/client/identity.h"
#include "tools/snapshot/client/master.h"
#include "tools/snapshot/timeline/owner_names.h"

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

/* After failovers, none of the present masters may be in the last backup, but their histories continue it. */
static enum err newest_of(const struct catalog *c, const struct known *k, int64_t *time_ms)
{
    size_t owner = CATALOG_NONE;

    for (size_t i = 0; i < k->count && owner == CATALOG_NONE; i++)
        TRY(owners_of_link(c, k->links[i], &owner));
    for (size_t i = c->backup_count; i-- > 0;) {
        const struct catalog_backup *b = &c->backups[i];

        if (b->damage != NULL || b->superseded || c->owners[b->owner].origin == CATALOG_DISCARDED)
            continue;
        if (owner != CATALOG_NONE && c->owners[owner].newest != NULL && b->owner != owner)
            continue; /* copies of the machines have the same ids and addresses */
        if (k->group.id[0] != '\0' ? strcmp(b->settings.group_id, k->group.id) == 0 : b->owner == owner || is_of(&b->manifest, k)) {
            *time_ms = b->manifest.time_ms;
            return OK;
        }
    }
    if (k->group.id[0] != '\0')
        return err_set(ERR_NOT_FOUND, "%s has no backup of the group %.8s", c->stored.path, k->group.id);
    return err_set(ERR_NOT_FOUND,
                   "%s has no backup of %s: take one if it is new or was restored, or else use the same address as for the backup "
                   "(cairn-snapshot show prints it)",
                   c->stored.path, link_address(k->links[0]));
}

enum err report_verified(const struct catalog *c, const struct link_options *asked)
{
    struct known *k = xcalloc(1, sizeof *k);
    int64_t time_ms = 0;
    enum err e;

    e = connect_all(k, asked);
    if (e == OK)
        e = newest_of(c, k, &time_ms);
    for (size_t i = 0; i < k->count; i++) {
        if (e == OK)
            e = report_send(k->links[i], "VERIFIED", time_ms);
        link_close(k->links[i]);
    }
    free(k);
    return e;
}
