/*
 * rejoin.c - the lost master is found by its slots, because a failover since the backup may have given them to another node.
 *
 * Nothing in the cluster is changed here. Only the operator knows that a silent node is gone for good.
 */
#include "tools/snapshot/restore/rejoin.h"

#include "tools/snapshot/client/nodes.h"

#include <stdio.h>

/* ---- Whether it is the backup's cluster ---- */

struct comparison {
    const struct manifest *backup;
    bool is_same;
};

static enum err note_shared_node(void *comparison, const struct nodes_row *row)
{
    struct comparison *c = comparison;

    for (size_t i = 0; i < c->backup->count; i++)
        c->is_same = c->is_same || strcmp(c->backup->nodes[i].id, row->id) == 0;
    return OK;
}

enum err rejoin_check_cluster(const struct link_options *cluster, const struct repository *r, struct plan *plan)
{
    struct comparison c = {.backup = plan->backup};
    struct link *l;
    enum err e;

    TRY(link_open(cluster, &l));
    e = nodes_each(l, &c, note_shared_node);
    link_close(l);
    TRY(e);
    if (!c.is_same)
        TRY(plan_is_of_node(r, plan, cluster, &c.is_same));
    if (c.is_same)
        return OK;
    return err_set(ERR_INVALID,
                   "backup %s is of another cluster, so nothing was restored. To use it anyway, add --owner with the ID that "
                   "\"cairn-snapshot list\" shows",
                   plan->backup->name);
}

/* ---- Which master is lost ---- */

struct survey {
    struct rejoin *out;
    const struct link_options *asked;
    const struct sources *sources;
    bool served[SLOTS];   /* a working master owns the slot */
    bool restored[SLOTS]; /* the restored master gets it */
};

static enum err note_served(void *survey, const struct nodes_row *row)
{
    struct survey *s = survey;
    struct cluster_master self;

    if (!row->silent)
        manifest_slots_add(row->slots, s->served);
    if (!row->myself)
        return OK;
    if (!nodes_address_parse(row->address, s->asked, &self) || sscanf(strchr(row->address, '@'), "@%7[0-9]", s->out->bus_port) != 1)
        return err_set(ERR_PROTOCOL, "CLUSTER NODES contains an invalid address: %.100s", row->address);
    memcpy(s->out->host, self.host, sizeof s->out->host);
    memcpy(s->out->port, self.port, sizeof s->out->port);
    return OK;
}

static bool has_lost_slots(const struct survey *s, const struct source *source)
{
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (source->slots[slot] && !s->served[slot])
            return true;
    return false;
}

static enum err source_choose(struct survey *s, size_t node)
{
    bool found = false;

    for (size_t i = 0; i < s->sources->count; i++) {
        if ((node > 0 && node != i + 1) || !has_lost_slots(s, &s->sources->all[i]))
            continue;
        if (found)
            return err_set(ERR_INVALID,
                           "the cluster has lost slots of the nodes %zu and %zu of the backup: restore each with --node. If "
                           "slots have moved since the backup, add --until all",
                           s->out->source + 1, i + 1);
        found = true;
        s->out->source = i;
    }
    if (!found)
        return err_set(ERR_INVALID,
                       "the cluster has a working master for all slots of %s, so nothing was restored. To bring back keys, "
                       "use --keys",
                       node > 0 ? "that node" : "the backup");
    return OK;
}

static enum err note_lost_master(void *survey, const struct nodes_row *row)
{
    bool owned[SLOTS] = {false}, is_replaced = false;
    struct survey *s = survey;
    unsigned others = 0;

    manifest_slots_add(row->slots, owned);
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        is_replaced = is_replaced || (owned[slot] && s->restored[slot]);
        others += owned[slot] && !s->restored[slot];
    }
    if (!is_replaced)
        return OK;
    if (!row->silent)
        return err_set(ERR_BUSY, "node %s has just begun to serve the lost slots, so nothing was restored", row->id);
    if (others > 0)
        fprintf(stderr,
                "warning: the lost master %s had %u more slots than this node of the backup. The cluster stays incomplete until "
                "you restore the node that had them too\n",
                row->id, others);
    buf_append(&s->out->lost_ids, row->id, MANIFEST_NODE_ID_BYTES);
    return OK;
}

static bool is_lost(const struct buf *lost, const char *id)
{
    for (size_t at = 0; at < lost->size; at += MANIFEST_NODE_ID_BYTES)
        if (slice_equal(slice_of(lost->data + at, MANIFEST_NODE_ID_BYTES), slice_str(id)))
            return true;
    return false;
}

static enum err note_lost_replica(void *rejoin, const struct nodes_row *row)
{
    struct buf *lost = &((struct rejoin *)rejoin)->lost_ids;
    const bool follows = is_lost(lost, row->master);

    if (follows && !row->silent)
        return err_set(ERR_INVALID,
                       "the replica %.100s of the lost master is running, and may have newer data than the backup: let it "
                       "take over, or stop it",
                       row->address);
    if (follows)
        buf_append(lost, row->id, MANIFEST_NODE_ID_BYTES);
    return OK;
}

/* CLUSTER NODES omits the standby region. Its copies of the shard count like the replicas. */
static enum err note_lost_standby(struct link *l, struct buf *lost)
{
    struct answer r;
    enum err e = OK;
    char *text;

    TRY(link_ask(l, &r, "INFO", "standby"));
    text = (char *)r.text.data;
    while (e == OK && text != NULL) {
        const char *line = strsep(&text, "\n"), *part = strstr(line, ",master=");
        char id[MANIFEST_NODE_ID_BYTES + 1] = "", master[MANIFEST_NODE_ID_BYTES + 1];

        if (part == NULL || sscanf(part, ",master=%40[0-9a-f]", master) != 1 || !is_lost(lost, master))
            continue;
        if (sscanf(line, "%*[^:]:id=%40[0-9a-f]", id) != 1 || strlen(id) != MANIFEST_NODE_ID_BYTES)
            e = err_set(ERR_PROTOCOL, "INFO standby contains an invalid node ID");
        else if (strstr(line, ",state=reachable") != NULL)
            e = err_set(ERR_INVALID,
                        "the standby node %s of the lost master is running, and may have newer data than the backup: stop the "
                        "active region and promote the standby, or stop that node",
                        id);
        else
            buf_append(lost, id, MANIFEST_NODE_ID_BYTES);
    }
    answer_free(&r);
    return e;
}

static enum err survey_run(struct survey *s, struct link *l, size_t node)
{
    unsigned moved = 0;
    bool *slots;

    TRY(nodes_each(l, s, note_served));
    TRY(source_choose(s, node));
    slots = s->sources->all[s->out->source].slots;
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        moved += slots[slot] && s->served[slot];
        s->restored[slot] = slots[slot] && !s->served[slot];
    }
    TRY(nodes_each(l, s, note_lost_master));
    TRY(note_lost_standby(l, &s->out->lost_ids));
    TRY(nodes_each(l, s->out, note_lost_replica));
    if (moved > 0)
        printf("%u slots of node %zu belong to working masters now, and are left out\n", moved, s->out->source + 1);
    memcpy(slots, s->restored, sizeof s->restored);
    return OK;
}

enum err rejoin_plan(const struct link_options *cluster, struct sources *sources, size_t node, struct rejoin *out)
{
    struct survey s = {.out = out, .asked = cluster, .sources = sources};
    struct link *l;
    enum err e;

    *out = (struct rejoin){.source = 0};
    if (sources->count == 0 || !sources->all[0].cluster)
        return err_set(ERR_INVALID, "--rejoin needs the backup of a cluster");
    if (node > sources->count)
        return err_set(ERR_INVALID, "the backup has %zu nodes", sources->count);
    TRY(link_open(cluster, &l));
    e = survey_run(&s, l, node);
    link_close(l);
    return e;
}

void rejoin_fini(struct rejoin *r)
{
    buf_free(&r->lost_ids);
}
