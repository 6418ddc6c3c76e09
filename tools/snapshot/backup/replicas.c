/*
 * replicas.c - reads INFO replication. A replica has its master's data if it has the same replication id and has reached the same offset.
 */
#include "tools/snapshot/backup/replicas.h"

#include "base/clock.h"
#include "tools/snapshot/client/identity.h"

#include <stdio.h>
#include <stdlib.h>

enum { LOOK_MS = 1 };

struct replication {
    char replid[MANIFEST_NODE_ID_BYTES + 1];
    uint64_t offset;
    bool replica, link_up, syncing, stalled;
};

static enum err replication_read(struct link *l, struct replication *out)
{
    struct answer r;

    TRY(link_ask(l, &r, "INFO", "replication"));
    snprintf(out->replid, sizeof out->replid, "%s", answer_info(&r, "master_replid"));
    out->offset = strtoull(answer_info(&r, "master_repl_offset"), NULL, 10);
    out->replica = strstr(answer_text(&r), "\nrole:slave") != NULL;
    out->link_up = strstr(answer_text(&r), "\nmaster_link_status:up") != NULL;
    out->syncing = answer_info(&r, "master_sync_in_progress")[0] == '1';
    out->stalled = strstr(answer_text(&r), "\nsync_state:stalled") != NULL;
    answer_free(&r);
    return OK;
}

/* A standby node names the slots that its master has now, which need not be those of its data. */
static enum err standby_check(struct link *node)
{
    bool is_standby, in_cluster;
    struct answer r;

    TRY(link_ask(node, &r, "INFO", "region"));
    is_standby = strstr(answer_text(&r), "\nregion_role:standby") != NULL;
    answer_free(&r);
    if (!is_standby)
        return OK;
    TRY(nodes_in_cluster(node, &in_cluster));
    if (in_cluster)
        return err_set(ERR_INVALID, "%s is a standby node, and may lack slots of its shard: back up the active region", link_address(node));
    fprintf(stderr, "warning: %s is a standby node: the backup lacks the writes that have not reached its region\n", link_address(node));
    return OK;
}

enum err replicas_check(struct link *node)
{
    struct replication state;

    TRY(standby_check(node));
    TRY(replication_read(node, &state));
    if (state.stalled)
        fprintf(stderr, "warning: %s has stalled: if a replica has taken over, the backup lacks the writes since then\n",
                link_address(node));
    if (!state.replica || state.link_up)
        return OK;
    if (state.syncing || state.offset == 0)
        return err_set(ERR_BUSY, "%s is a replica that has not received its master's data yet: wait for master_link_status:up, or back up "
                                 "the master", link_address(node));
    fprintf(stderr, "warning: %s is a replica that has lost its master: the backup lacks the writes since then\n", link_address(node));
    return OK;
}

enum err replicas_choose(struct link *master, const char *master_id, const struct link_options *asked, struct link **out)
{
    struct replication own, state;
    struct cluster_masters all;
    struct link *best = NULL;
    uint64_t best_offset = 0;

    TRY(replication_read(master, &own));
    TRY(nodes_replicas(master, asked, master_id, &all));
    for (size_t i = 0; i < all.count; i++) {
        struct link *l = NULL;

        if (identity_connect(asked, &all.masters[i], &l) != OK || replication_read(l, &state) != OK) {
            fprintf(stderr, "warning: %s\n", err_text());
        } else if (state.link_up && strcmp(state.replid, own.replid) == 0 && (best == NULL || state.offset > best_offset)) {
            struct link *worse = best;

            best = l;
            best_offset = state.offset;
            l = worse;
        }
        link_close(l);
    }
    nodes_free(&all);
    if (best == NULL)
        return err_set(ERR_NOT_FOUND, "%s has no replica that is in sync: back up without --from-replicas", link_address(master));
    *out = best;
    return OK;
}

enum err replicas_await(struct link *master, struct link *replica, msec_t deadline_ms)
{
    struct replication wanted, state;

    TRY(replication_read(master, &wanted));
    for (;; clock_nap_ms(LOOK_MS)) {
        TRY(replication_read(replica, &state));
        if (wanted.replica || !state.replica || strcmp(state.replid, wanted.replid) != 0)
            return err_set(ERR_BUSY, "%s no longer replicates %s: run the backup again", link_address(replica), link_address(master));
        if (state.offset >= wanted.offset)
            return OK;
        if (clock_steady_ms() >= deadline_ms)
            return err_set(ERR_BUSY, "%s lags behind its master: try again later, or back up without --from-replicas",
                           link_address(replica));
    }
}
