/*
 * running.c - judges what the nodes say (node_search.h), and what it means that some of them cannot be asked.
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
#include "persistence/timeline/standby_contact.h"
#include "tools/snapshot/timeline/node_search.h"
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
    bool knows_standby;        /* a node has told whether the standby has been promoted */
    bool knows_promotion_time; /* `unrecorded` has the exact time */
    bool sees_standby_cut_off; /* an active node has told that it does not reach its standby */
    msec_t received_ms;        /* without a record: until when the promoted masters had all received the archived log */
    bool has_record;
    struct standby_record record;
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
    const bool is_active = s->nodes.locked[NODE_SEARCH_ACTIVE][0] != '\0' || s->knows_standby;
    const char *locked = s->nodes.locked[is_active ? NODE_SEARCH_ACTIVE : NODE_SEARCH_STANDBY];
    const struct catalog_owner *o = &s->catalog->owners[s->owner];
    char time[TIMESTAMP_TEXT_MAX];

    if (locked[0] == '\0' || !is_unexplained(s, silence))
        return false;
    if (o->unrecorded.suspicion == CATALOG_PROMOTION_CERTAIN)
        fprintf(stderr,
                "warning: a master of %s has not archived here since %s UTC, and a server that needs a password is running at %s. If it "
                "has gone on with that data, later writes cannot be restored from this repository. To find out, " CATALOG_NAME_THAT_NODE
                "\n",
                o->id, timestamp_format(s->catalog->histories[silence->history].last_run->run.reached_ms, time), locked);
    return true;
}

/* ---- What a node says ---- */

static bool info_is(const struct answer *info, const char *name, const char *value)
{
    const char *text = answer_info(info, name);

    return strcspn(text, "\r") == strlen(value) && strncmp(text, value, strlen(value)) == 0;
}

static long long info_number(const struct answer *info, const char *name)
{
    return strtoll(answer_info(info, name), NULL, 10);
}

/* The newest of the node's histories that the catalog has, and up to where the node's log is that one's. CATALOG_NONE: there is none. */
static size_t history_of(const struct catalog *c, const struct answer *info, lsn_t *end)
{
    const char *id = answer_info(info, "master_replid"), *ancestors = answer_info(info, "master_ancestors"); /* "ID=END,ID=END" */
    char only[HISTORY_ID_BYTES + 32];

    if (ancestors[0] == '\0' && info_number(info, "second_repl_offset") > 0) { /* a single one is not listed */
        snprintf(only, sizeof only, "%.40s=%lld", answer_info(info, "master_replid2"), info_number(info, "second_repl_offset") - 1);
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
    const long long told_s = info_number(info, "archive_interval_seconds"); /* older versions do not tell it */

    return info_is(info, "archive_enabled", "1") && info_is(info, "archive_last_error", "") && !info_is(info, "archive_restorable", "0") &&
           info_number(info, "archive_lag_seconds") <= (told_s > 0 ? told_s : last->notes.interval_s) + RECENT_OVERDUE_MS / 1000;
}

/* The operator has turned archiving off, and has gone on with backups alone. INFO has the time of a backup in whole seconds. */
static bool needs_no_archive(const struct search *s, const struct answer *info, const struct catalog_run *last)
{
    const struct catalog_backup *newest = s->catalog->owners[s->owner].newest;
    const bool has_later_backup = newest != NULL && newest->manifest.time_ms >= last->run.reached_ms;

    return info_is(info, "archive_enabled", "0") && !info_is(info, "archive_restorable", "0") &&
           info_number(info, "backup_saved_time") >= last->run.reached_ms / 1000 + !has_later_backup;
}

static bool has_more_log(const struct catalog_history *h, lsn_t end, const struct answer *info)
{
    const lsn_t kept = h->last_run != NULL && h->last_run->run.reached > h->backed_up ? h->last_run->run.reached : h->backed_up;

    return (lsn_t)info_number(info, "master_repl_offset") > (kept < end ? kept : end);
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
    const char *last_region = s->has_record ? s->record.region : newest != NULL ? newest->settings.region : "";
    const uint64_t generation = s->catalog->histories[history].generation.number;

    return info_is(info, "region_role", "active") && !info_is(info, "region_name", last_region) && generation != 0 &&
           (uint64_t)info_number(info, "region_generation") > generation;
}

/* The time of the last archived frame that a node has received before it left a log at `end`. INT64_MAX: the archive ends earlier. */
static msec_t received_until_ms(const struct catalog *c, size_t history, lsn_t end)
{
    msec_t received_ms = INT64_MAX;

    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++) {
        msec_t time_ms = INT64_MAX;

        if (!catalog_descends(c, r->history, history, &(lsn_t){0}))
            continue;
        if (catalog_frames(c, r, end > 0 ? end - 1 : 0, time_take, &time_ms) != OK)
            time_ms = r->run.begun_ms;
        received_ms = time_ms < received_ms ? time_ms : received_ms;
    }
    return received_ms;
}

/* Only the first masters of a generation know when it began, and only until they restart. The others tell a later time. */
static void promotion_note(struct search *s, const struct answer *info, const char *address, size_t history, lsn_t end)
{
    struct catalog_promotion *p = &s->catalog->owners[s->owner].unrecorded;
    const msec_t told_ms = info_number(info, "region_active_since_ms"), since_ms = told_ms > 0 ? told_ms : INT64_MAX;

    if ((uint64_t)info_number(info, "region_generation") <= generations_newest(s->catalog, s->owner))
        return;
    s->knows_promotion_time |= info_is(info, "region_active_since_exact", "1");
    if (!s->has_record) {
        const msec_t received_ms = received_until_ms(s->catalog, history, end);

        s->received_ms = received_ms < s->received_ms ? received_ms : s->received_ms;
    }
    if (p->at[0] == '\0' || since_ms < p->since_ms) {
        *p = (struct catalog_promotion){.since_ms = since_ms};
        snprintf(p->at, sizeof p->at, "%s", address);
    }
}

/* A node of the newest generation knows it if it reaches most of the standby, because a promotion needs a majority. */
static bool knows_standby(const struct search *s, const struct answer *info)
{
    const uint64_t generation = (uint64_t)info_number(info, "region_generation"), newest = generations_newest(s->catalog, s->owner);
    const long long reachable = info_number(info, "region_standby_nodes_reachable");

    if (generation != newest)
        return generation < newest || info_is(info, "role", "master");
    return 2 * reachable > info_number(info, "region_standby_nodes");
}

/* Returns whether the node is one of the owner's. */
static bool node_judge(void *search, const struct answer *info, const char *address)
{
    struct search *s = search;
    const struct catalog *c = s->catalog;
    lsn_t end;
    const size_t history = history_of(c, info, &end);

    if (history == CATALOG_NONE || c->histories[history].owner != s->owner)
        return false;
    s->knows_standby |= knows_standby(s, info) || info_is(info, "region_rehearsal", "1");
    s->sees_standby_cut_off |= !knows_standby(s, info) && info_number(info, "region_standby_nodes") > 0;
    if (info_is(info, "region_rehearsal", "1"))
        return false;
    if (is_promoted(s, info, history) &&
        ((uint64_t)info_number(info, "region_generation") == c->options.ignored_generation || is_discarded(s, history, end)))
        return false;
    if (!info_is(info, "role", "master") || info_is(info, "region_role", "standby"))
        return true;
    if (is_promoted(s, info, history) && has_more_log(&c->histories[history], end, info))
        promotion_note(s, info, address, history, end);
    s->has_archiving_master |= info_is(info, "archive_enabled", "1");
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

/* ---- A standby that has not told whether it was promoted ---- */

/* A standby that has outlived the active region has probably been promoted. */
static bool has_lost_active_region(const struct search *s)
{
    if (s->nodes.has_found_own || s->nodes.locked[NODE_SEARCH_ACTIVE][0] != '\0')
        return false;
    for (const struct silence *silence = s->silences; silence != s->silences + s->count; silence++)
        if (is_unexplained(s, silence))
            return true;
    return false;
}

/* If nothing runs at the standby's addresses, it is taken for lost. Otherwise an outage of the standby would prevent every restore. */
static void standby_suspect(struct search *s, msec_t until_ms)
{
    const uint64_t generation = generations_newest(s->catalog, s->owner);
    const msec_t heard_ms = standby_contact_until(s->catalog, s->owner, generation);
    const bool is_cut_off = heard_ms < until_ms || (!s->has_record && s->sees_standby_cut_off && until_ms == INT64_MAX);
    struct catalog_owner *o = &s->catalog->owners[s->owner];
    struct catalog_promotion p = {.since_ms = heard_ms, .suspicion = is_cut_off ? CATALOG_STANDBY_CUT_OFF : CATALOG_ACTIVE_REGION_GONE};
    char time[TIMESTAMP_TEXT_MAX];

    if ((is_cut_off || has_lost_active_region(s)) && node_search_find_locked(&s->nodes, NODE_SEARCH_STANDBY, p.at) &&
        (is_cut_off || !node_search_find_locked(&s->nodes, NODE_SEARCH_ACTIVE, (char[MANIFEST_ADDRESS_MAX]){})))
        o->unrecorded = p;
    else if (heard_ms < until_ms)
        fprintf(stderr,
                "warning: the masters of %s have not heard their standby region since %s UTC, and most of it does not answer here either. "
                "If it has been promoted since, its writes cannot be restored from this repository\n",
                o->id, timestamp_format(heard_ms, time));
    else if (s->nodes.finds_standby && (s->sees_standby_cut_off || !s->nodes.has_found_own))
        fprintf(stderr,
                "warning: the masters of %s are older than version 0.9, and do not record whether they hear a standby region. If "
                "one has been promoted, its writes cannot be restored from this repository. To find out, choose one of its nodes, "
                "and " CATALOG_NAME_THAT_NODE "\n",
                o->id);
}

/* A promotion of unknown time may have directly followed the last contact between the regions. */
static void standby_judge(struct search *s, msec_t until_ms)
{
    struct catalog_promotion *p = &s->catalog->owners[s->owner].unrecorded;

    if (p->at[0] == '\0' && !s->knows_standby)
        node_search_log_in_at_standby(&s->nodes);
    if (p->at[0] != '\0' && !s->knows_promotion_time) {
        const msec_t heard_ms =
            s->has_record ? standby_contact_until(s->catalog, s->owner, generations_newest(s->catalog, s->owner)) : s->received_ms;

        p->since_ms = heard_ms < p->since_ms ? heard_ms : p->since_ms;
    } else if (p->at[0] == '\0' && !s->knows_standby && !s->nodes.has_found_rehearsal) {
        standby_suspect(s, until_ms);
    }
    if (p->suspicion != CATALOG_PROMOTION_CERTAIN && s->nodes.named_problem[0] != '\0')
        fprintf(stderr, "warning: the named node cannot be asked: %s\n", s->nodes.named_problem);
    standby_contact_find_doubts(s->catalog, s->owner, p->at[0] != '\0' && p->suspicion == CATALOG_PROMOTION_CERTAIN);
}

/* ---- All of it ---- */

static void history_mark(struct catalog_history *h, const char *master)
{
    if (h->running_at == NULL)
        h->running_at = xstrdup(master);
}

static void search_run(struct search *s, struct running_access access, msec_t until_ms)
{
    if (s->count == 0 && generations_newest(s->catalog, s->owner) == 0)
        return;
    s->received_ms = INT64_MAX;
    s->has_record = standby_contact_last_record(s->catalog, s->owner, &s->record);
    s->nodes = (struct node_search){.catalog = s->catalog,
                                    .owner = s->owner,
                                    .link = access.link,
                                    .standby_nodes = buf_slice(&s->record.nodes),
                                    .context = s,
                                    .judge = node_judge};
    s->nodes.finds_standby = !s->has_record && standby_contact_is_unrecorded(s->catalog, s->owner);
    node_search_run(&s->nodes, access.logs_in, s->count > 0);
    standby_judge(s, until_ms);
    node_search_fini(&s->nodes);
    standby_record_fini(&s->record);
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
