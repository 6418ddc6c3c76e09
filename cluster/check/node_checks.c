/*
 * node_checks.c - whether each node answers, is healthy, and has enough disk space and valid certificates.
 */
#include "cluster/check/inspection_priv.h"

#include <inttypes.h>

/* ---- Nodes ---- */

static bool refuses_user(const struct census_node *n)
{
    static const char *const codes[] = {"NOAUTH", "WRONGPASS", "NOPERM", "DENIED", "ERR AUTH"};

    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        if (strstr(n->problem, codes[i]) != NULL)
            return true;
    return false;
}

void check_silent_nodes(struct inspection *in)
{
    static const struct advice dead = {FINDING_CRITICAL, "Start the node. If it is gone for good, run `cairn-cluster replace`."};
    static const struct advice silent = {FINDING_CRITICAL, "Start the node, or repair the network to its client port."};
    static const struct advice refused = {FINDING_UNKNOWN, "Use a user who has the same password on all nodes, and may run `INFO`."};
    static const struct advice foreign = {FINDING_CRITICAL,
                                          "Keep the two clusters apart, and run `cairn-cluster remove` for the node here."};

    for (const struct inspected *n = in->nodes; n < in->end; n++) {
        if (n->seen->answered || (n->seen->row.is_standby && !refuses_user(n->seen)))
            continue;
        if (n->seen->is_in_other_cluster)
            inspection_report(in, n, foreign, "The node is out of reach: %s", n->seen->problem);
        else if (n->seen->row.is_failed)
            inspection_report(in, n, dead, "The node is down: %s", n->seen->problem);
        else if (refuses_user(n->seen))
            inspection_report(in, n, refused, "The node refuses this user: %s", n->seen->problem);
        else
            inspection_report(in, n, silent, "The node does not answer: %s", n->seen->problem);
    }
}

static void check_group_member(struct inspection *in, const struct inspected *n)
{
    static const char remedy[] = "Start or reconfigure the nodes that are named. See \"When a group waits\" in docs/groups.md.";
    static const struct advice rival = {FINDING_CRITICAL,
                                        "Stop the region that the clients do not use. Then put the standby back into "
                                        "the files to follow it, or remove it with `cairn-cluster remove --region`."};
    const char *reason = FIELD_TEXT(n, "group_waiting_for");

    if (info_text_is(n->info, "region_rival", "1"))
        inspection_report(in, n, rival, "Both regions are active: a standby that group-nodes lacks has been promoted, and is running.");
    if (!info_text_is(n->info, "group_state", "ok"))
        inspection_report(in, n, (struct advice){FINDING_CRITICAL, remedy}, "The node sees no serving master. %s", reason);
    else if (reason[0] != '\0')
        inspection_report(in, n, (struct advice){FINDING_WARNING, remedy}, "The group is incomplete. %s", reason);
}

static void report_adoption(struct inspection *in, const struct inspected *n)
{
    static const struct advice pending = {FINDING_WARNING, "Start the other nodes of its region, and check again in ten seconds."};
    static const struct advice provisional = {FINDING_WARNING,
                                              "Start the other nodes of its region, or `replace` or `remove` those that are gone for good. "
                                              "If a group has replaced them already, name this node in `cairn-cluster add`."};
    static const struct advice disowned = {FINDING_CRITICAL, "See \"Remove a standby or a lost region\" in docs/regions.md."};

    if (info_text_is(n->info, "region_adoption", "pending"))
        inspection_report(in, n, pending, "The node has heard of a promotion, and serves no clients while it asks its own region.");
    else if (info_text_is(n->info, "region_adoption", "provisional"))
        inspection_report(in, n, provisional, "The standby node serves no clients until most nodes of its region follow the promotion.");
    else
        inspection_report(in, n, disowned, "The node serves nothing, because it has followed promoted nodes that its region has removed.");
}

void check_membership(struct inspection *in, const struct inspected *n)
{
    static const struct advice cut_off = {FINDING_CRITICAL, "Repair the network between the bus ports of the nodes."};
    static const struct advice other_view = {FINDING_WARNING,
                                             "If this lasts, compare `CLUSTER NODES` on both nodes, and repair the network between their "
                                             "bus ports. `CLUSTER FORGET` removes a node that no longer exists."};
    const char *seed = NET_ENDPOINT_TEXT(&in->census->nodes[in->census->seed].endpoint);
    const uint64_t known = info_text_number(n->info, "cluster_known_nodes");
    const size_t members = in->census->count - (n->seen->row.is_standby ? 0 : in->standby_count);

    if (census_doubts_promotion(n->info)) {
        report_adoption(in, n);
        return;
    }
    if (info_text_is(n->info, "loading", "1") || (n->seen->row.is_standby && n->seen->row.is_failed))
        return;
    if (in->census->kind == CENSUS_GROUP)
        check_group_member(in, n);
    if (in->census->kind != CENSUS_CLUSTER)
        return;
    if (n->seen->row.is_failed || n->seen->row.is_suspected)
        inspection_report(in, n, cut_off, "The node is running, but %s does not reach it.", seed);
    else if (known != 0 && known != members)
        inspection_report(in, n, other_view, "The node counts %" PRIu64 " nodes, but %s lists %zu members.", known, seed, members);
    else if (n->seen->row.is_master != info_text_is(n->info, "role", "master"))
        inspection_report(in, n, other_view, "The node and %s disagree about its role.", seed);
}

/* ---- Health ---- */

/* Each of these fields is 0 on a healthy node. */
static const struct {
    const char *field, *problem;
    struct advice advice;
} symptoms[] = {
    {"loading", "The node is loading its data.", {FINDING_WARNING, "Wait. `INFO persistence` shows the progress."}},
    {"damaged", "The node has a damaged file.", {FINDING_CRITICAL, "Read `INFO integrity`, and see \"Damaged files\" in docs/repair.md."}},
    {"node_rollback_accepted",
     "This master was rolled back to a snapshot, and no other copy had the later writes.",
     {FINDING_WARNING, "If you need those writes, restore a backup. A restart clears this finding. See docs/clones.md."}},
    {"store_background_errors",
     "The node could not write a database file.",
     {FINDING_CRITICAL, "Remove the cause that store/LOG in its data directory names, and restart the node."}},
    {"slave_commands_not_applied",
     "The replica could not apply a write of its master.",
     {FINDING_CRITICAL, "See \"A write that a replica cannot apply\" in docs/replication.md."}},
};

void check_health(struct inspection *in, const struct inspected *n)
{
    static const struct advice sick = {FINDING_CRITICAL, "Look up the cause in docs/health.md, and remove it. No restart is needed."};
    static const struct advice loss = {FINDING_CRITICAL, "Do not empty any node. See \"A master that lost data\" in docs/repair.md."};
    static const struct advice copy = {FINDING_CRITICAL, "See \"A clone\" in docs/clones.md."};
    static const struct advice old = {
        FINDING_CRITICAL,
        "Start the other nodes of its shard. If a replica has the later writes and does not take over, promote it, which needs "
        "`SYNCSET RESET` on that replica if it had left the in-sync set. If none has them, restore a backup or accept the loss. See "
        "\"A rollback\" in docs/clones.md."};
    static const struct advice waiting = {FINDING_CRITICAL,
                                          "Start or repair the replica that the master's log names, so that it can take "
                                          "over. See \"A master that waits for its replica\" in docs/clones.md."};

    if (info_text_is(n->info, "node_identity", "checking") && info_text_is(n->info, "role", "master") &&
        info_text_is(n->info, "data_loss_detected", "1"))
        inspection_report(in, n, waiting, "The master lacks the end of its log, and waits for a replica that has it.");
    if (info_text_is(n->info, "node_identity", "copy"))
        inspection_report(in, n, copy, "The node's directory is a copy of another node's.");
    if (info_text_is(n->info, "node_identity", "rolled_back"))
        inspection_report(in, n, old, "The node has been rolled back to a snapshot, and has not caught up.");
    if (info_text_is(n->info, "data_loss_detected", "1") && info_text_is(n->info, "role", "slave"))
        inspection_report(in, n, loss, "The replica has kept its data, but its master has lost data.");
    else if (info_text_is(n->info, "data_loss_detected", "1"))
        inspection_report(in, n, loss, "The master of this shard has lost data.");
    for (size_t i = 0; i < sizeof symptoms / sizeof *symptoms; i++)
        if (info_text_number(n->info, symptoms[i].field) != 0)
            inspection_report(in, n, symptoms[i].advice, "%s", symptoms[i].problem);
    if (inspection_require(in, n, "health_status") && !info_text_is(n->info, "health_status", "ok"))
        inspection_report(in, n, sick, "The node is sick: %s.", FIELD_TEXT(n, "health_status"));
}

/* ---- Resources that run out ---- */

void check_disk(struct inspection *in, const struct inspected *n)
{
    static const char remedy[] = "Enlarge the volume, delete keys, or add a shard. Never delete files in log/ or store/.";
    static const struct advice full = {FINDING_CRITICAL, remedy}, filling = {FINDING_WARNING, remedy};
    const uint64_t free_bytes = info_text_number(n->info, "disk_free_bytes"), total_bytes = info_text_number(n->info, "disk_total_bytes");

    if (info_text_is(n->info, "wal_space_low", "1"))
        inspection_report(in, n, full, "Less than disk-free-min is free, so the node refuses writes.");
    else if (!inspection_require(in, n, "disk_free_bytes"))
        return;
    else if (free_bytes < total_bytes / 100 * in->options->disk_free_percent)
        inspection_report(in, n, filling, "Only %" PRIu64 " %% of the disk is free.", free_bytes / (total_bytes / 100));
    else if (free_bytes / 2 < info_text_number(n->info, "disk_free_min_bytes"))
        inspection_report(in, n, filling, "Less than twice disk-free-min is free.");
}

void check_certificates(struct inspection *in, const struct inspected *n)
{
    static const char remedy[] = "Install a new certificate, and make the node load it. See \"Replace a certificate\" in docs/tls.md.";
    static const struct advice expired = {FINDING_CRITICAL, remedy}, expiring = {FINDING_WARNING, remedy};
    static const struct {
        const char *name, *serial, *seconds;
    } certificates[] = {
        {"server", "tls_server_cert_serial", "tls_server_cert_expires_in_seconds"},
        {"client", "tls_client_cert_serial", "tls_client_cert_expires_in_seconds"},
        {"CA", "tls_ca_cert_serial", "tls_ca_cert_expires_in_seconds"},
    };

    for (size_t i = 0; i < sizeof certificates / sizeof *certificates && inspection_require(in, n, certificates[i].seconds); i++) {
        const uint64_t left_s = info_text_number(n->info, certificates[i].seconds);

        if (info_text_is(n->info, certificates[i].serial, "none"))
            continue;
        if (left_s == 0)
            inspection_report(in, n, expired, "The %s certificate has expired.", certificates[i].name);
        else if (left_s / DAY_S < in->options->certificate_days)
            inspection_report(in, n, expiring, "The %s certificate expires in %s.", certificates[i].name, DURATION_TEXT(left_s));
    }
}
