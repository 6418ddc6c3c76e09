/*
 * identity.c - a node names itself in CLUSTER NODES, which every user who takes backups may run.
 *
 * A user who restores keys may be limited to CLUSTER SLOTS. That shows only whether the peer is in the right cluster, which is enough for
 * a restore, because a node redirects the keys that it does not own.
 */
#include "tools/snapshot/client/identity.h"

#include <stdio.h>

static enum err take_own_id(void *id, const struct nodes_row *row)
{
    if (row->myself)
        memcpy(id, row->id, MANIFEST_NODE_ID_BYTES + 1);
    return OK;
}

static bool is_forbidden(enum err e)
{
    return e == ERR_INVALID && strstr(err_text(), "NOPERM") != NULL;
}

/* The ID of the master of a range in CLUSTER SLOTS: [first, last, [host, port, id], ...]. */
static const char *master_of(const struct answer *range)
{
    return range->count > 2 && range->items[2].count > 2 ? answer_text(&range->items[2].items[2]) : "";
}

static bool slots_name(const struct answer *slots, const char *id)
{
    for (const struct answer *range = slots->items; range != NULL && range < slots->items + slots->count; range++)
        for (size_t i = 2; i < range->count; i++)
            if (range->items[i].count > 2 && strcmp(answer_text(&range->items[i].items[2]), id) == 0)
                return true;
    return false;
}

static enum err of_another_cluster(const struct link *l)
{
    return err_set(ERR_INVALID, "the node at %s belongs to another cluster", link_address(l));
}

static enum err confirm_by_slots(struct link *l, const char *id)
{
    struct answer slots;
    bool named;

    TRY(link_ask(l, &slots, "CLUSTER", "SLOTS"));
    named = slots_name(&slots, id);
    answer_free(&slots);
    return named ? OK : of_another_cluster(l);
}

static enum err confirm(struct link *l, const char *id)
{
    char own[MANIFEST_NODE_ID_BYTES + 1] = "";
    enum err e = nodes_each(l, own, take_own_id);

    if (is_forbidden(e))
        e = confirm_by_slots(l, id);
    else if (e == OK && strcmp(own, id) != 0)
        e = err_set(ERR_INVALID, "node %s answers at %s. Run the command again when the cluster has noticed that", own, link_address(l));
    return e == OK ? OK : err_context(e, "expected node %s", id);
}

enum err identity_connect(const struct link_options *o, const struct cluster_master *node, struct link **out)
{
    struct link *l;
    enum err e;

    TRY(link_open_other(o, node->host, node->port, &l));
    e = node->id[0] != '\0' ? confirm(l, node->id) : OK;
    if (e == OK)
        *out = l;
    else
        link_close(l);
    return e;
}

/* Finds a master that the slot maps of both nodes name. Node IDs are random, so two clusters have none in common. */
static enum err common_master(struct link *l, struct link *referrer, char id[MANIFEST_NODE_ID_BYTES + 1])
{
    struct answer own = {0}, other = {0};
    enum err e = link_ask(l, &own, "CLUSTER", "SLOTS");

    if (e == OK)
        e = link_ask(referrer, &other, "CLUSTER", "SLOTS");
    id[0] = '\0';
    for (size_t i = 0; i < other.count && id[0] == '\0'; i++)
        if (slots_name(&own, master_of(&other.items[i])))
            snprintf(id, MANIFEST_NODE_ID_BYTES + 1, "%s", master_of(&other.items[i]));
    answer_free(&own);
    answer_free(&other);
    return e == OK && id[0] == '\0' ? of_another_cluster(l) : e;
}

static enum err stop_at_id(void *id, const struct nodes_row *row)
{
    return strcmp(row->id, id) == 0 ? ERR_EXISTS : OK;
}

static enum err check_known(struct link *l, struct link *referrer, char id[MANIFEST_NODE_ID_BYTES + 1])
{
    enum err e = nodes_each(l, id, take_own_id);

    if (is_forbidden(e))
        return common_master(l, referrer, id);
    TRY(e);
    e = nodes_each(referrer, id, stop_at_id);
    if (e == OK)
        return of_another_cluster(l);
    return e == ERR_EXISTS ? OK : e;
}

enum err identity_follow(const struct link_options *o, struct link *referrer, struct cluster_master *node, struct link **out)
{
    struct link *l;
    enum err e;

    TRY(link_open_other(o, node->host, node->port, &l));
    e = check_known(l, referrer, node->id);
    if (e == OK)
        *out = l;
    else
        link_close(l);
    return e;
}

/* Replaces `id` by a field of INFO. Sets *found if the section still names the former value, as it does for an ancestor's history. */
static enum err id_update(struct link *l, const char *section, const char *field, char id[MANIFEST_NODE_ID_BYTES + 1], bool *found)
{
    struct answer info;

    TRY(link_ask(l, &info, "INFO", section));
    *found = *found || strstr(answer_text(&info), id) != NULL;
    snprintf(id, MANIFEST_NODE_ID_BYTES + 1, "%s", answer_info(&info, field));
    answer_free(&info);
    return OK;
}

enum err identity_confirm_server(struct link *l, struct server_identity *known)
{
    bool same = false;

    TRY(id_update(l, "server", "run_id", known->run_id, &same));
    TRY(id_update(l, "replication", "master_replid", known->replid, &same));
    return same ? OK : err_set(ERR_INVALID, "another server answers at %s now, or the server has lost its data", link_address(l));
}
