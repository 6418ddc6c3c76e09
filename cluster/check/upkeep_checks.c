/*
 * upkeep_checks.c - whether self-repair, the archive and the backups do their work. Ages are measured by the nodes' clocks.
 */
#include "cluster/check/inspection_priv.h"

enum { ARCHIVE_LAG_MAX_S = 900, VERIFIED_AGE_MIN_S = 2 * DAY_S };

void check_self_repair(struct inspection *in, const struct inspected *n)
{
    static const struct advice blocked = {FINDING_WARNING, "Remove the cause. Self-repair then continues. See docs/self-repair.md."};
    static const struct advice paused = {FINDING_WARNING, "Send `CLUSTER REPAIR RESUME` to any node when your maintenance has ended."};

    if (info_text_is(n->info, "self_repair_state", "blocked"))
        inspection_report(in, n, blocked, "Self-repair is blocked. %s", FIELD_TEXT(n, "self_repair_reason"));
    else if (info_text_is(n->info, "self_repair_state", "paused"))
        inspection_report(in, NULL, paused, "Self-repair is paused.");
}

static bool has_archiving_node(const struct inspection *in)
{
    for (const struct inspected *n = in->nodes; n < in->end; n++)
        if (info_text_is(n->info, "archive_enabled", "1"))
            return true;
    return false;
}

void check_archive(struct inspection *in, const struct inspected *n)
{
    static const struct advice missing = {FINDING_WARNING,
                                          "Set archive-repository on all nodes with `cairn-cluster config`, and then take a backup."};
    static const struct advice regional = {FINDING_WARNING, "Set archive-repository with `cairn-cluster config --region NAME`."};
    static const struct advice failing = {FINDING_WARNING, "Make the repository reachable and writable. The node retries by itself."};
    static const struct advice late = {FINDING_WARNING,
                                       "Check that the node reaches the other nodes, and that the repository keeps up with its writes."};
    static const struct advice gap = {FINDING_WARNING, "Remove the cause, and take a new backup with `cairn-snapshot backup`."};
    static const struct advice ended = {FINDING_WARNING,
                                        "Set archive-repository on all nodes with `cairn-cluster config`, and then take a backup. If you "
                                        "want no archive, set it to \"\" in the same way."};
    const bool is_enabled = info_text_is(n->info, "archive_enabled", "1");
    const uint64_t lag_s = info_text_number(n->info, "archive_lag_seconds");

    if (n->seen->row.is_witness)
        return;
    if (!is_enabled && !has_archiving_node(in)) {
        if (info_text_is(n->info, "archive_restorable", "0"))
            inspection_report(in, n, ended, "The master has no archive, although its data had one. The latest writes cannot be restored.");
        return;
    }
    if (!is_enabled)
        inspection_report(in, n, inspection_has_standby(in) ? regional : missing,
                          "The node has no archive, although other nodes have one.");
    else if (info_text_is(n->info, "role", "master") && info_text_field(n->info, "archive_last_error").size > 0)
        inspection_report(in, n, failing, "The log cannot be archived: %s", FIELD_TEXT(n, "archive_last_error"));
    else if (lag_s > ARCHIVE_LAG_MAX_S + info_text_number(n->info, "archive_interval_seconds"))
        inspection_report(in, n, late, "The archive is %s behind.", DURATION_TEXT(lag_s));
    if (is_enabled && info_text_is(n->info, "archive_restorable", "0"))
        inspection_report(in, n, gap, "The archive has a gap, so the latest writes cannot be restored: %s.",
                          FIELD_TEXT(n, "archive_restore_problem"));
    if (info_text_is(n->info, "archive_restorable", "0") || info_text_is(n->info, "archive_restorable", "1"))
        return;
    /* Earlier versions have no verdict, and later ones need a moment for it. */
    if (info_text_number(n->info, "archive_gaps") > 0 && inspection_require(in, n, "archive_last_gap_time") &&
        info_text_number(n->info, "archive_last_gap_time") >= in->saved_s)
        inspection_report(in, n, gap, "The archive has a gap after the newest backup, so later moments cannot be restored.");
}

/* A backup may be of one node only. A new shard has time for its first backup, because its keys are in the previous one. */
void check_shard_backup(struct inspection *in, const struct inspected *n)
{
    static const struct advice partial = {FINDING_WARNING, "Run `cairn-snapshot backup` for the whole cluster."};
    const uint64_t age_max_s = in->options->backup_hours * HOUR_S, now_s = info_text_number(n->info, "server_time_usec") / 1000000;
    const uint64_t saved_s = info_text_number(n->info, "backup_saved_time");
    const bool is_due = saved_s != 0 ? saved_s + age_max_s < now_s : info_text_number(n->info, "uptime_in_seconds") > age_max_s;

    if (in->census->kind == CENSUS_CLUSTER && is_due && in->saved_s + age_max_s >= now_s)
        inspection_report(in, n, partial, "Other shards have a recent backup, but this one has none.");
}

void check_backups(struct inspection *in)
{
    static const struct advice none = {FINDING_WARNING, "Run `cairn-snapshot backup`, and schedule it. See docs/backup.md."};
    static const struct advice old = {FINDING_WARNING, "Run `cairn-snapshot backup`, and find out why its schedule has not done so."};
    static const struct advice unverified = {FINDING_WARNING, "Run `cairn-snapshot verify --report`, and act on its result."};
    static const struct advice future = {FINDING_UNKNOWN, "Correct the clocks of the nodes and of the backup job, and take a backup."};
    const uint64_t age_max_s = in->options->backup_hours * HOUR_S;
    const struct inspected *n = in->nodes;
    uint64_t now_s;

    while (n < in->end && !n->seen->answered)
        n++;
    if (n == in->end || !inspection_require(in, n, "server_time_usec"))
        return;
    now_s = info_text_number(n->info, "server_time_usec") / 1000000;
    if (in->saved_s == 0)
        inspection_report(in, NULL, none, "No backup has been reported.");
    else if (in->saved_s > now_s + HOUR_S)
        inspection_report(in, NULL, future, "The time of the newest backup is %s in the future.", DURATION_TEXT(in->saved_s - now_s));
    else if (in->saved_s + age_max_s < now_s)
        inspection_report(in, NULL, old, "The newest backup is %s old.", DURATION_TEXT(now_s - in->saved_s));
    else if (in->verified_s != 0 && in->verified_s + age_max_s < now_s && in->verified_s + VERIFIED_AGE_MIN_S < now_s)
        inspection_report(in, NULL, unverified, "The newest verified backup is %s old.", DURATION_TEXT(now_s - in->verified_s));
}
