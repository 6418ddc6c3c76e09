/*
 * running.c - asks the node that the operator has named, the nodes that the newest backup records, and the masters that they name.
 *
 * A copy of a repository is overdue too. So a master that archives without a fault, to whichever repository, is no reason to refuse,
 * unless it is in another region that has become active since.
 */
#include "tools/snapshot/timeline/running.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/timestamp.h"
#include "persistence/frame.h"
#include "persistence/restored.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/outbid.h"
#include "tools/snapshot/client/group_info.h"
#include "tools/snapshot/client/nodes.h"
#include "tools/snapshot/timeline/recent.h"

#include <stdio.h>
#include <stdlib.h>

enum { REPLY_S_MAX = 2, SEARCH_MS_MAX = 10000 };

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
    bool has_asked_cluster;    /* it has logged in at a node of the owner's cluster, which has named all masters */
    bool has_archiving_master; /* then archiving has not been turned off for the whole owner */
    msec_t deadline_ms;
    struct buf asked;                  /* the addresses, each between two line ends */
    char locked[MANIFEST_ADDRESS_MAX]; /* an address at which a server wants a password; "": none does */
    bool has_found_own;                /* a node of the owner has answered */
    bool is_standby_locked;            /* none has, and only standby nodes want a password */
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

/*
 * A backup after a clean end of the archive is what an operator leaves who has turned archiving off. A locked node of the active region
 * causes only a warning, because the repository may be a copy. A standby that has outlived that region has probably been promoted.
 */
static bool lock_report(const struct search *s, const struct silence *silence)
{
    struct catalog_owner *o = &s->catalog->owners[s->owner];
    const struct archive_run *run = &s->catalog->histories[silence->history].last_run->run;
    char time[TIMESTAMP_TEXT_MAX];

    if (s->locked[0] == '\0' || silence->has_answered || s->has_asked_cluster ||
        (s->accepts_backups && o->newest != NULL && o->newest->manifest.time_ms > run->reached_ms))
        return false;
    if (s->is_standby_locked) {
        o->unrecorded = (struct catalog_promotion){.since_ms = INT64_MAX, .is_suspected = true};
        memcpy(o->unrecorded.at, s->locked, sizeof o->unrecorded.at);
        return true;
    }
    fprintf(stderr,
            "warning: a master of %s has not archived here since %s UTC, and a server that needs a password is running at %s. If it has "
            "gone on with that data, later writes cannot be restored from this repository. To find out, name it with -h and -p in "
            "\"cairn-snapshot verify\"\n",
            o->id, timestamp_format(run->reached_ms, time), s->locked);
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

/* Whether another region than that of the newest backup has become active since this history. */
static bool is_promoted(const struct search *s, const struct answer *info, size_t history)
{
    const struct catalog_backup *newest = s->catalog->owners[s->owner].newest;

    return info_is(info, "region_role", "active") && (newest == NULL || !info_is(info, "region_name", newest->settings.region)) &&
           s->catalog->histories[history].generation.number != 0 &&
           (uint64_t)info_number(info, "region_generation") > s->catalog->histories[history].generation.number;
}

/* A master that has just been promoted, and has no fault, may be about to archive here. */
static void promotion_note(struct search *s, const struct answer *info, const char *address)
{
    struct catalog_promotion *p = &s->catalog->owners[s->owner].unrecorded;
    const msec_t told_ms = info_number(info, "region_active_since_ms"), since_ms = told_ms > 0 ? told_ms : INT64_MAX;
    const bool is_starting = told_ms > clock_ms(CLOCK_REALTIME) - CATALOG_SUCCESSOR_MS && info_is(info, "archive_enabled", "1") &&
                             info_is(info, "archive_last_error", "");

    if (is_starting || (uint64_t)info_number(info, "region_generation") <= generations_newest(s->catalog, s->owner))
        return;
    if (p->at[0] == '\0' || since_ms < p->since_ms) {
        *p = (struct catalog_promotion){.since_ms = since_ms};
        snprintf(p->at, sizeof p->at, "%s", address);
    }
}

/* Returns whether the node is one of the owner's. */
static bool node_judge(struct search *s, const struct answer *info, const char *address)
{
    const struct catalog *c = s->catalog;
    lsn_t end;
    const size_t history = history_of(c, info, &end);

    if (history == CATALOG_NONE || c->histories[history].owner != s->owner || info_is(info, "region_rehearsal", "1"))
        return false;
    if (is_promoted(s, info, history) &&
        ((uint64_t)info_number(info, "region_generation") == c->options.ignored_generation || is_discarded(s, history, end)))
        return false;
    if (!info_is(info, "role", "master") || info_is(info, "region_role", "standby"))
        return true;
    if (is_promoted(s, info, history) && has_more_log(&c->histories[history], end, info))
        promotion_note(s, info, address);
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

/* ---- Finding nodes ---- */

static void node_ask(struct search *s, const struct link_options *o, bool follows);

static void other_ask(struct search *s, const struct link_options *o, const char *host, const char *port, bool follows)
{
    struct link_options other = *o;

    other.socket = NULL;
    other.host = host;
    other.port = port;
    node_ask(s, &other, follows);
}

struct referral {
    struct search *search;
    const struct link_options *options;
};

static enum err cluster_master_ask(void *referral, const struct nodes_row *row)
{
    const struct referral *r = referral;
    struct cluster_master m;

    if (!row->myself && !row->silent && row->slots[0] != '\0' && nodes_address_parse(row->address, r->options, &m))
        other_ask(r->search, r->options, m.host, m.port, false);
    return OK;
}

static void masters_ask(struct search *s, const struct link_options *o, struct link *l, const struct answer *info)
{
    const char *host = answer_info(info, "master_host"), *port = answer_info(info, "master_port");
    struct link_options anonymous = *o;
    struct cluster_master m;
    struct group_info group;

    if (s->catalog->owners[s->owner].cluster && nodes_each(l, &(struct referral){s, o}, cluster_master_ask) == OK)
        return;
    group_info_parse(slice_str(answer_text(info)), &group);
    for (const struct group_info_node *n = group.nodes; n < group.nodes + group.count; n++)
        if (n->is_master)
            other_ask(s, o, n->host, o->tls ? n->tls_port : n->port, false);
    snprintf(m.host, sizeof m.host, "%.*s", (int)strcspn(host, "\r"), host);
    snprintf(m.port, sizeof m.port, "%.*s", (int)strcspn(port, "\r"), port);
    anonymous.no_login = true;
    if (m.host[0] != '\0')
        other_ask(s, &anonymous, m.host, m.port, false);
}

/* False: it has been asked already. */
static bool address_add(struct search *s, const struct link_options *o)
{
    const size_t known = s->asked.size;

    if (o->socket != NULL)
        return true;
    buf_append_format(&s->asked, "\n%s %s\n", o->host, o->port);
    if (memmem(s->asked.data, known, s->asked.data + known, s->asked.size - known) == NULL)
        return true;
    s->asked.size = known;
    return false;
}

/* follows: also the masters that it names. */
static void node_ask(struct search *s, const struct link_options *o, bool follows)
{
    struct answer info;
    struct link *l;

    if (clock_steady_ms() > s->deadline_ms || !address_add(s, o) || link_open(o, &l) != OK)
        return;
    if (link_ask(l, &info, "INFO", "replication", "archive", "backup", "group", "region") == OK) {
        const bool is_own = node_judge(s, &info, link_address(l));

        s->has_found_own |= is_own;
        s->has_asked_cluster |= is_own && !o->no_login && s->catalog->owners[s->owner].cluster;
        if (follows && (is_own || !o->no_login))
            masters_ask(s, o, l, &info);
        answer_free(&info);
    } else if (s->locked[0] == '\0' && strstr(err_text(), "NOAUTH") != NULL) {
        snprintf(s->locked, sizeof s->locked, "%s", link_address(l));
    }
    link_close(l);
}

/* "host:port" or "[host]:port". The path of a socket is skipped. */
static void address_ask(struct search *s, const struct link_options *o, struct slice address)
{
    char text[MANIFEST_ADDRESS_MAX], *colon;
    bool has_brackets;

    snprintf(text, sizeof text, "%.*s", (int)address.size, (const char *)address.data);
    colon = strrchr(text, ':');
    if (colon == NULL || colon == text || strchr(text, '/') != NULL)
        return;
    has_brackets = text[0] == '[' && colon[-1] == ']';
    colon[-has_brackets] = '\0';
    other_ask(s, o, text + has_brackets, colon + 1, true);
}

/* Each region has its own time limit, because the addresses of a lost one may use it up. */
static void recorded_ask(struct search *s, const struct link_options *o, const struct manifest *m, bool standby)
{
    const char *prefix = !standby ? "neighbour " : o->tls ? SETTINGS_STANDBY_NODE_TLS : SETTINGS_STANDBY_NODE;

    if (standby)
        s->deadline_ms = clock_steady_ms() + SEARCH_MS_MAX;
    for (const struct manifest_node *n = m->nodes; n < m->nodes + m->count && clock_steady_ms() <= s->deadline_ms; n++) {
        struct buf settings = {0};

        if (!standby)
            address_ask(s, o, slice_str(n->address));
        if (stored_read_small(s->catalog->stored, n, SETTINGS_PATH, &settings) == OK)
            for (struct slice rest = buf_slice(&settings); rest.size > 0;) {
                struct slice line = slice_take(&rest, '\n');

                if (slice_skip(&line, prefix))
                    address_ask(s, o, line);
            }
        buf_free(&settings);
    }
}

/* ---- All of it ---- */

static void history_mark(struct catalog_history *h, const char *master)
{
    if (h->running_at == NULL)
        h->running_at = xstrdup(master);
}

static void search_run(struct search *s, struct running_access access)
{
    const struct catalog_backup *newest = s->catalog->owners[s->owner].newest;
    struct link_options o = access.link != NULL ? *access.link : (struct link_options){.host = NULL};
    bool is_active_locked;

    if (s->count == 0 && generations_newest(s->catalog, s->owner) == 0)
        return;
    s->deadline_ms = clock_steady_ms() + SEARCH_MS_MAX;
    o.timeout_s = REPLY_S_MAX;
    if (access.logs_in)
        node_ask(s, &o, true);
    o.no_login = true;
    if (s->count > 0 && newest != NULL)
        recorded_ask(s, &o, &newest->manifest, false);
    is_active_locked = s->locked[0] != '\0';
    if (newest != NULL)
        recorded_ask(s, &o, &newest->manifest, true);
    s->is_standby_locked = !is_active_locked && !s->has_found_own && s->locked[0] != '\0';
    err_clear();
    buf_free(&s->asked);
}

void running_ask_standby(struct catalog *c, size_t owner, struct running_access access)
{
    search_run(&(struct search){.catalog = c, .owner = owner}, access);
}

void running_ask(struct catalog *c, size_t owner, struct running_access access)
{
    struct search s = {.catalog = c, .owner = owner, .accepts_backups = access.accepts_backups};
    bool has_warned_of_lock = false;

    silences_find(&s);
    search_run(&s, access);
    for (const struct silence *silence = s.silences; silence != s.silences + s.count; silence++) {
        if (silence->master[0] == '\0' || silence->is_archived_elsewhere || (silence->is_turned_off && !s.has_archiving_master)) {
            has_warned_of_lock = has_warned_of_lock || lock_report(&s, silence);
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
