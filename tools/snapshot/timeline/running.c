/*
 * running.c - judges what the nodes say (node_search.h) about archives that have stopped. promoted.c judges the standby.
 *
 * A copy of a repository is overdue too. So a master that archives without a fault, to whichever repository, is no reason to refuse,
 * unless it is in another region that has become active since.
 */
#include "tools/snapshot/timeline/running.h"

#include "base/alloc.h"
#include "base/timestamp.h"
#include "persistence/frame.h"
#include "persistence/restored.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/outbid.h"
#include "tools/snapshot/timeline/promoted.h"
#include "tools/snapshot/timeline/recent.h"

#include <stdio.h>
#include <stdlib.h>

/* A history at which the archive of a server, group or shard has stopped. */
struct silence {
    size_t history;
    bool is_archived_elsewhere, has_answered; /* a master of its shard */
    bool is_turned_off;                       /* that master says that the operator has chosen backups alone */
    char master[MANIFEST_ADDRESS_MAX];        /* has gone on from it without an archive; "": none is known */
    size_t master_history;                    /* the newest one of that master that the catalog has */
};

struct search {
    struct catalog *catalog;
    size_t owner;
    struct silence *silences;
    size_t count;
    bool accepts_backups;
    bool has_archiving_master; /* then archiving has not been turned off for the whole owner */
    struct standby_contact contact;
    struct promoted_evidence evidence;
    struct node_search nodes;
};

/* ---- Overdue archives ---- */

static bool has_archived_successor(const struct catalog *c, size_t history)
{
    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++)
        if (r->history != history && c->histories[r->history].owner == c->histories[history].owner &&
            catalog_descends(c, r->history, history, &(lsn_t){0}))
            return true;
    return false;
}

static void silences_find(struct search *s)
{
    const struct catalog *c = s->catalog;

    for (size_t i = 0; i < c->history_count; i++) {
        const struct catalog_history *h = &c->histories[i];

        if (h->owner != s->owner || !catalog_ends_in_service(h) || recent_round_of(h) != 0 || has_archived_successor(c, i))
            continue;
        if (catalog_is_end(c, i) && (h->last_run->notes.stepped_down || h->last_run->replaced)) /* the verdict knows that already */
            continue;
        if (outbid_by_predecessor(c, i, INT64_MAX))
            continue;
        ALLOC_GROW_BY_COUNT(s->silences, s->count);
        s->silences[s->count++] = (struct silence){.history = i};
    }
}

static void silence_warn(const struct catalog *c, size_t history)
{
    const struct catalog_history *h = &c->histories[history];
    char time[TIMESTAMP_TEXT_MAX];
    bool has_stopped;

    if (!catalog_is_end(c, history) || !catalog_run_has_data(h->last_run))
        return;
    if (archive_has_stopped(c->vfs, c->log_dir, &h->last_run->run, &has_stopped) != OK || !has_stopped) /* verify reports damage */
        fprintf(stderr,
                "warning: a master of %s has not archived here since %s UTC, and has not stopped cleanly. If it or a successor is "
                "running, later writes cannot be restored from this repository\n",
                c->owners[h->owner].id, timestamp_format(h->last_run->run.reached_ms, time));
}

/* A backup after a clean end of the archive is what an operator leaves who has turned archiving off. */
static bool is_unexplained(const struct search *s, const struct silence *silence)
{
    const struct catalog_backup *newest = s->catalog->owners[s->owner].newest;
    const struct archive_run *run = &s->catalog->histories[silence->history].last_run->run;

    return !silence->has_answered && !s->nodes.has_asked_cluster &&
           !(s->accepts_backups && newest != NULL && newest->manifest.time_ms > run->reached_ms);
}

/* A locked node of the active region causes only a warning, because the repository may be a copy. */
static bool lock_warn(const struct search *s, const struct silence *silence)
{
    const bool is_active = s->nodes.locked_active[0] != '\0' || s->evidence.knows_all || s->evidence.knows_most;
    const char *locked = is_active ? s->nodes.locked_active : s->nodes.locked_standby;
    const struct catalog_owner *o = &s->catalog->owners[s->owner];
    char time[TIMESTAMP_TEXT_MAX];

    if (locked[0] == '\0' || !is_unexplained(s, silence))
        return false;
    if (o->unrecorded.reason[0] == '\0')
        fprintf(stderr,
                "warning: a master of %s has not archived here since %s UTC, and a server that needs a password is running at %s. If it "
                "has gone on with that data, later writes cannot be restored from this repository. To find out, " NODE_SEARCH_ADVICE "\n",
                o->id, timestamp_format(s->catalog->histories[silence->history].last_run->run.reached_ms, time), locked);
    return true;
}

/* ---- What a node says ---- */

/* The newest of the node's histories that the catalog has, and up to where the node's log is that one's. CATALOG_NONE: there is none. */
static size_t history_of(const struct catalog *c, const struct answer *info, lsn_t *end)
{
    const char *id = answer_info(info, "master_replid"), *ancestors = answer_info(info, "master_ancestors"); /* "ID=END,ID=END" */
    char only[HISTORY_ID_BYTES + 32];

    if (ancestors[0] == '\0' && answer_info_number(info, "second_repl_offset") > 0) { /* a single one is not listed */
        snprintf(only, sizeof only, "%.40s=%lld", answer_info(info, "master_replid2"), answer_info_number(info, "second_repl_offset") - 1);
        ancestors = only;
    }
    *end = UINT64_MAX;
    for (;;) {
        char replid[HISTORY_ID_BYTES + 1], *rest;
        size_t history;

        snprintf(replid, sizeof replid, "%.40s", id);
        if (!history_id_valid(replid))
            return CATALOG_NONE;
        history = catalog_history_find(c, replid);
        if (history != CATALOG_NONE && c->histories[history].seen_ms != 0)
            return history;
        if (restored_is_marked(replid) || restored_is_marked_reset(replid) || strcspn(ancestors, "=\r") != HISTORY_ID_BYTES ||
            ancestors[HISTORY_ID_BYTES] != '=')
            return CATALOG_NONE;
        id = ancestors;
        *end = strtoull(id + HISTORY_ID_BYTES + 1, &rest, 10);
        ancestors = rest + (*rest == ',');
    }
}

static bool archives_well(const struct answer *info, const struct catalog_run *last)
{
    const long long told_s = answer_info_number(info, "archive_interval_seconds"); /* older versions do not tell it */

    return answer_info_is(info, "archive_enabled", "1") && answer_info_is(info, "archive_last_error", "") &&
           !answer_info_is(info, "archive_restorable", "0") &&
           answer_info_number(info, "archive_lag_seconds") <= (told_s > 0 ? told_s : last->notes.interval_s) + RECENT_OVERDUE_MS / 1000;
}

/* The operator has turned archiving off, and has gone on with backups alone. INFO has the time of a backup in whole seconds. */
static bool needs_no_archive(const struct search *s, const struct answer *info, const struct catalog_run *last)
{
    const struct catalog_backup *newest = s->catalog->owners[s->owner].newest;
    const bool has_later_backup = newest != NULL && newest->manifest.time_ms >= last->run.reached_ms;

    return answer_info_is(info, "archive_enabled", "0") && !answer_info_is(info, "archive_restorable", "0") &&
           answer_info_number(info, "backup_saved_time") >= last->run.reached_ms / 1000 + !has_later_backup;
}

static bool has_more_log(const struct catalog_history *h, lsn_t end, const struct answer *info)
{
    const lsn_t kept = h->last_run != NULL && h->last_run->run.reached > h->backed_up ? h->last_run->run.reached : h->backed_up;

    return (lsn_t)answer_info_number(info, "master_repl_offset") > (kept < end ? kept : end);
}

/* A shard has one master at a time, which may never have heard of a brief predecessor. Outside one, that would be another server. */
static bool is_same_shard(const struct search *s, size_t running, size_t silent)
{
    const struct catalog_owner *o = &s->catalog->owners[s->owner];

    return catalog_descends(s->catalog, running, silent, &(lsn_t){0}) ||
           ((o->cluster || o->group_id != NULL) && catalog_descends(s->catalog, silent, running, &(lsn_t){0}));
}

static bool time_take(void *time_ms, const struct frame *f)
{
    *(msec_t *)time_ms = f->head.time_ms;
    return false;
}

/* Whether the owner has removed its standby, or has found a promotion undone, after a node had left its log at `end`. */
static bool is_discarded(const struct search *s, size_t history, lsn_t end)
{
    const struct catalog *c = s->catalog;
    msec_t confirmed_ms = 0;

    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++)
        if (c->histories[r->history].owner == s->owner && r->notes.generation.confirmed_ms > confirmed_ms)
            confirmed_ms = r->notes.generation.confirmed_ms;
    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count && confirmed_ms > ARCHIVE_CONFIRMED_NEVER; r++) {
        msec_t lacked_ms = INT64_MAX;

        if (catalog_descends(c, r->history, history, &(lsn_t){0}) && catalog_frames(c, r, end, time_take, &lacked_ms) == OK &&
            lacked_ms < confirmed_ms)
            return true;
    }
    return false;
}

/* Whether another region than the last one in the repository has become active since this history. */
static bool is_promoted(const struct search *s, const struct answer *info, size_t history)
{
    const struct catalog_backup *newest = s->catalog->owners[s->owner].newest;
    const char *last_region = s->contact.region[0] != '\0' ? s->contact.region : newest != NULL ? newest->settings.region : "";
    const uint64_t generation = s->catalog->histories[history].generation.number;

    return answer_info_is(info, "region_role", "active") && !answer_info_is(info, "region_name", last_region) && generation != 0 &&
           (uint64_t)answer_info_number(info, "region_generation") > generation;
}

/* A backup of a region that has become active ends the old region's archive. It does not show that the operator wants no archive. */
static bool has_only_backups(const struct search *s, size_t history)
{
    const struct catalog_history *h = &s->catalog->histories[history];

    return h->last_run == NULL && h->generation.number > 1 && catalog_archives(s->catalog, s->owner);
}

static void history_mark(struct catalog_history *h, const char *master)
{
    if (h->running_at == NULL)
        h->running_at = xstrdup(master);
}

/* Returns whether the node is one of the owner's. */
static bool node_judge(void *search, const struct answer *info, const char *address)
{
    struct search *s = search;
    const struct catalog *c = s->catalog;
    const uint64_t newest = generations_newest(c, s->owner);
    lsn_t end;
    const size_t history = history_of(c, info, &end);

    if (history == CATALOG_NONE || c->histories[history].owner != s->owner)
        return false;
    promoted_note_node(&s->evidence, info, newest);
    if (answer_info_is(info, "region_rehearsal", "1"))
        return false;
    if (is_promoted(s, info, history) &&
        ((uint64_t)answer_info_number(info, "region_generation") == c->options.ignored_generation || is_discarded(s, history, end)))
        return false;
    if (!answer_info_is(info, "role", "master") || answer_info_is(info, "region_role", "standby"))
        return true;
    if (c->histories[history].generation.number != 0 && (uint64_t)answer_info_number(info, "region_generation") > newest) {
        if (!is_promoted(s, info, history))
            promoted_note_return(&s->evidence, address, standby_contact_received_ms(c, history, end));
        else if (has_more_log(&c->histories[history], end, info))
            promoted_note_master(&s->evidence, info, address, standby_contact_received_ms(c, history, end));
    }
    if (has_only_backups(s, history) && answer_info_is(info, "archive_enabled", "0") && answer_info_is(info, "archive_restorable", "0"))
        history_mark(&s->catalog->histories[history], address);
    s->has_archiving_master |= answer_info_is(info, "archive_enabled", "1");
    for (struct silence *silence = s->silences; silence < s->silences + s->count; silence++) {
        const struct catalog_run *last = c->histories[silence->history].last_run;

        if (!is_same_shard(s, history, silence->history))
            continue;
        silence->has_answered = true;
        if (archives_well(info, last) && !is_promoted(s, info, silence->history)) {
            silence->is_archived_elsewhere = true;
        } else if (has_more_log(&c->histories[history], end, info) && (silence->master[0] == '\0' || !needs_no_archive(s, info, last))) {
            silence->is_turned_off = s->accepts_backups && needs_no_archive(s, info, last);
            snprintf(silence->master, sizeof silence->master, "%s", address);
            silence->master_history = history;
        }
    }
    return true;
}

/* ---- All of it ---- */

static void search_run(struct search *s, struct running_access access, msec_t until_ms)
{
    const uint64_t newest = generations_newest(s->catalog, s->owner);
    const struct catalog_backup *backup = s->catalog->owners[s->owner].newest;
    const bool lacks_archive = until_ms == INT64_MAX && backup != NULL && has_only_backups(s, backup->histories[0]);
    struct promoted_question q = {.until_ms = until_ms};

    if (s->count == 0 && newest == 0)
        return;
    standby_contact_find(s->catalog, s->owner, newest, &s->contact);
    s->nodes = (struct node_search){.catalog = s->catalog,
                                    .owner = s->owner,
                                    .link = access.link,
                                    .contact = &s->contact,
                                    .expects_own = !access.is_target,
                                    .context = s,
                                    .judge = node_judge};
    node_search_run(&s->nodes, access.logs_in, s->count > 0 || lacks_archive);
    for (size_t i = 0; i < s->count; i++)
        q.is_active_missing |= is_unexplained(s, &s->silences[i]);
    promoted_judge(s->catalog, &s->nodes, &s->evidence, q);
    node_search_fini(&s->nodes);
    standby_contact_fini(&s->contact);
    err_clear();
}

void running_ask_standby(struct catalog *c, size_t owner, struct running_access access, msec_t until_ms)
{
    search_run(&(struct search){.catalog = c, .owner = owner}, access, until_ms);
}

void running_ask(struct catalog *c, size_t owner, struct running_access access)
{
    struct search s = {.catalog = c, .owner = owner, .accepts_backups = access.accepts_backups};
    bool has_warned_of_lock = false;

    silences_find(&s);
    search_run(&s, access, INT64_MAX);
    for (const struct silence *silence = s.silences; silence != s.silences + s.count; silence++) {
        if (silence->master[0] == '\0' || silence->is_archived_elsewhere || (silence->is_turned_off && !s.has_archiving_master)) {
            has_warned_of_lock = has_warned_of_lock || lock_warn(&s, silence);
            if (!has_warned_of_lock)
                silence_warn(c, silence->history);
            continue;
        }
        history_mark(&c->histories[silence->history], silence->master);
        history_mark(&c->histories[silence->master_history], silence->master);
    }
    err_clear();
    free(s.silences);
}
