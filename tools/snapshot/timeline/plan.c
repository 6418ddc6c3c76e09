/*
 * plan.c - chooses the owner, then the backup, then the moment, and asks verdict.h for the rest.
 */
#include "tools/snapshot/timeline/plan.h"

#include "base/clock.h"
#include "base/timestamp.h"
#include "persistence/frame.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/stale.h"
#include "persistence/timeline/standby_contact.h"
#include "persistence/timeline/verdict.h"
#include "persistence/timeline/way.h"
#include "tools/snapshot/common/progress.h"
#include "tools/snapshot/repository/repository.h"
#include "tools/snapshot/timeline/incomplete.h"
#include "tools/snapshot/timeline/lost_run.h"
#include "tools/snapshot/timeline/originals.h"
#include "tools/snapshot/timeline/owner_choice.h"
#include "tools/snapshot/timeline/recent.h"

#include <stdio.h>
#include <stdlib.h>

struct planning {
    const struct repository *repository;
    const struct plan_options *o;
    struct plan *plan;
    const struct catalog *c;
    struct owner_request request;
    size_t owner;
    size_t entry_owner; /* of the entry that --before names */
    const struct catalog_backup *backup;
    struct judge *judge;
    size_t node;        /* of the last question */
    struct lacks lacks; /* of the last verdict */
};

/* ---- The backup ---- */

/* Both regions have acknowledged writes then, and only those of the promoted one are restored. */
static void warn_of_replaced_region(const struct planning *p)
{
    const msec_t time_ms = p->plan->until.wanted ? p->plan->until.time_ms : INT64_MAX;
    char time[TIMESTAMP_TEXT_MAX];

    for (const struct catalog_history *h = p->c->histories; h < p->c->histories + p->c->history_count; h++)
        if (h->owner == p->owner && generations_superseded(h, time_ms) && h->seen_ms > h->superseded_ms &&
            h->seen_ms >= p->backup->manifest.time_ms && (h->last_run == NULL || !h->last_run->notes.stepped_down)) {
            fprintf(stderr, "warning: the replaced region went on after the promotion at %s UTC, and its later writes are not restored. "
                            "If that promotion was only a test, add --ignore-generation %" PRIu64 "\n",
                    timestamp_format(h->superseded_ms, time), generations_newest(p->c, p->owner));
            return;
        }
}

/* The backup of a replaced master lacks writes of its own moment, so the operator has to name it. */
static enum err replaced_check(const struct planning *p)
{
    const struct catalog_backup *b = p->backup;
    char time[TIMESTAMP_TEXT_MAX];

    if (p->plan->until.wanted || stale_replaced_ms(p->c, b) == 0)
        return OK;
    return err_set(ERR_INVALID,
                   "the latest backup lacks the writes of the master that had taken over by %s UTC: add --until latest%s%s for those that "
                   "are archived, or name %s to restore it as it is",
                   timestamp_format(stale_replaced_ms(p->c, b), time), b->replaced_ms == 0 ? " --owner " : "",
                   b->replaced_ms == 0 ? p->c->owners[b->rival].id : "", b->name);
}

/* A damaged backup may be a newer one of the same owner, and backups of other shards may be what is wanted. */
static enum err latest_check(const struct planning *p)
{
    const struct catalog *c = p->c;
    const struct catalog_backup *witness = p->plan->until.wanted ? NULL : stale_unreadable_witness(c, p->backup);

    if (witness != NULL)
        return err_set(ERR_CORRUPT, "the latest backup is of a node that was out of touch, and the damaged backup %s (%s) may have newer "
                                    "data: name %s to restore it anyway", witness->name, witness->damage, p->backup->name);
    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++) {
        if (b->damage != NULL && b > p->backup && !p->plan->until.wanted)
            return err_set(ERR_CORRUPT, "the newer backup %s is damaged (%s): name %s to restore that one", b->name, b->damage,
                           p->backup->name);
        if (b->damage != NULL)
            fprintf(stderr, "warning: backup %s is damaged and is not considered\n", b->name);
        if (p->backup->partial && b->owner == p->owner && b->partial &&
            catalog_root(c, b->histories[0]) != catalog_root(c, p->backup->histories[0]))
            return err_set(ERR_INVALID, "this cluster has only backups of single shards: name the backup to use");
        if (p->backup->partial && b->owner == p->owner && !b->partial)
            return err_set(ERR_INVALID, "there is no backup of the whole cluster from before that moment: name %s to restore only its "
                                        "shard", p->backup->name);
    }
    if (owner_choice_is_leftover(c, p->owner))
        return err_set(ERR_INVALID, "owner %s is only a shard that its cluster may have removed: name %s to restore it, or leave out "
                                    "--owner", c->owners[p->owner].id, p->backup->name);
    if (p->backup->partial)
        fprintf(stderr, "warning: backup %s is of one shard, and lacks the other slots of its cluster\n", p->backup->name);
    return replaced_check(p);
}

static enum err backup_choose(struct planning *p)
{
    const struct catalog *c = p->c;
    size_t node = p->o->node > 0 ? p->o->node - 1 : 0;

    if (p->o->owner != NULL)
        TRY(owners_find(c, p->o->owner, &p->owner));
    if (strcmp(p->o->name, "latest") == 0) {
        if (p->o->owner == NULL && p->plan->until.before_entry)
            p->owner = p->entry_owner;
        else if (p->o->owner == NULL)
            TRY(owner_choice_make(&p->request, &p->owner));
        p->backup = sources_backup_before(c, p->owner, &p->plan->until, node);
        if (p->backup != NULL)
            return latest_check(p);
        TRY(catalog_check_whole(c));
        return err_set(ERR_NOT_FOUND, "%s holds no backup %s", c->stored.path,
                       p->plan->until.wanted ? "from before that moment" : "of that owner: add --until to restore from its archived log");
    }
    for (p->backup = c->backups; p->backup < c->backups + c->backup_count && strcmp(p->backup->name, p->o->name) != 0;)
        p->backup++;
    if (p->backup == c->backups + c->backup_count)
        return err_set(ERR_NOT_FOUND, "%s holds no backup %s (cairn-snapshot list)", c->stored.path, p->o->name);
    if (p->backup->damage != NULL)
        return err_set(ERR_CORRUPT, "backup %s is damaged: %s", p->backup->name, p->backup->damage);
    if (p->plan->until.wanted && p->backup->outdated)
        return err_set(ERR_INVALID, "backup %s has older data than its master had: restore it without --until, or name another",
                       p->backup->name);
    if (p->plan->until.wanted && (p->backup->superseded || generations_left_behind(c, p->backup, p->plan->until.time_ms)))
        return err_set(ERR_INVALID, "backup %s has writes of a region that was replaced: restore it without --until, or name another",
                       p->backup->name);
    if (p->o->owner == NULL)
        p->owner = p->backup->owner;
    if (p->owner != p->backup->owner && (!p->plan->until.wanted || !catalog_is_continued_by(c, p->backup, p->owner)))
        return err_set(ERR_INVALID, "backup %s belongs to %s", p->backup->name, c->owners[p->backup->owner].id);
    if (!sources_backup_is_before(&p->backup->manifest, &p->plan->until, node))
        return err_set(ERR_INVALID, "backup %s is later than that moment", p->o->name);
    return OK;
}

static void as_it_is(struct plan *plan)
{
    plan->until = (struct until){.wanted = false};
    for (size_t i = 0; i < plan->backup->count; i++)
        (void)sources_add(&plan->sources, plan->backup, &plan->backup->nodes[i]);
}

/* ---- Masters that joined a cluster whose archive has no notes ---- */

struct key_search {
    msec_t until_ms;
    bool found;
};

static bool until_key(void *context, const struct frame *f)
{
    struct key_search *s = context;

    for (uint32_t i = 0; i < f->effects && f->head.time_ms <= s->until_ms; i++)
        s->found |= frame_effect(f, i).keys > 0;
    return !s->found && f->head.time_ms <= s->until_ms;
}

/* *out: the last history of an owner that has no backup and no notes, and that had keys between the backup and the moment. */
static enum err stranger_find(const struct planning *p, size_t owner, size_t *out)
{
    struct key_search s = {.until_ms = p->plan->until.time_ms};
    const struct catalog *c = p->c;

    *out = CATALOG_NONE;
    if (c->owners[owner].newest != NULL || c->owners[owner].origin != CATALOG_ORIGINAL ||
        c->owners[owner].seen_ms < p->backup->manifest.time_ms)
        return OK;
    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++) {
        if (c->histories[r->history].owner != owner || r->noted || r->run.begun_ms > s.until_ms)
            continue;
        if (!s.found)
            TRY(catalog_frames(c, r, r->first, until_key, &s));
        if (s.found)
            *out = r->history;
    }
    return OK;
}

/* During an upgrade, only some masters of a cluster keep notes. Such a master is known to belong to it, but not which slots it had. */
static enum err newcomers_check(const struct planning *p, const struct until *u, const struct sources *sources)
{
    for (const struct catalog_run *r = p->c->runs; r < p->c->runs + p->c->run_count; r++) {
        bool known = p->c->histories[r->history].owner != p->owner || r->notes.changes.count == 0 ||
                     r->notes.changes.all[0].from_ms > u->time_ms || r->run.reached_ms < p->backup->manifest.time_ms;
        lsn_t end;

        for (size_t i = 0; i < sources->count && !known; i++)
            known = catalog_descends(p->c, sources->all[i].history, r->history, &end) ||
                    catalog_descends(p->c, r->history, sources->all[i].history, &end);
        if (!known)
            return err_set(ERR_INVALID, "a master joined the cluster while an older version was still archiving, so the owners of its "
                                        "slots are not known: name an earlier moment, or restore from a later backup");
    }
    return OK;
}

/* Only the operator knows whether such a log is of this cluster. */
static enum err strangers_add(struct planning *p, const struct until *u, struct sources *sources)
{
    for (size_t i = 0; i < p->c->owner_count; i++) {
        struct source *s;
        size_t history;
        bool gap;

        TRY(stranger_find(p, i, &history));
        if (history == CATALOG_NONE || (!p->o->added_masters && p->o->owner != NULL))
            continue;
        if (!p->o->added_masters)
            return err_set(ERR_INVALID, "the archive has the log of a master that the backup lacks. If it joined this cluster, use "
                                        "restore --keys or export with --added-masters; if not, add --owner %s", p->c->owners[p->owner].id);
        s = sources_add(sources, &p->backup->manifest, NULL);
        s->catalog = p->c;
        s->history = history;
        s->until = *u;
        TRY(way_check(s, &gap));
    }
    return OK;
}

/* ---- The moment ---- */

/* Adds the sources of a moment to *out. node: as in struct question. ERR_NOT_FOUND: p->lacks says what is missing. */
static enum err ask(struct planning *p, const struct until *u, size_t node, struct sources *out)
{
    const struct question q = {.backup = p->backup, .until = *u, .node = node, .ignores_doubts = true}; /* until handover_check */
    struct verdict v;
    bool complete = verdict_at(p->judge, &q, &v);

    for (size_t i = 0; complete && i < v.sources.count; i++)
        *sources_add(out, &p->backup->manifest, NULL) = v.sources.all[i];
    sources_free(&v.sources);
    p->node = node;
    p->lacks = v.lacks;
    return complete ? OK : err_set(ERR_NOT_FOUND, "%s", v.lacks.reason);
}

static enum err find_all(struct planning *p, const struct until *u, struct sources *out)
{
    enum err e;

    TRY(ask(p, u, 0, out));
    if (!p->backup->manifest.cluster || p->backup->partial || verdict_knows_slots(p->judge, p->backup))
        return OK;
    e = newcomers_check(p, u, out);
    if (e == OK)
        e = strangers_add(p, u, out);
    if (e != OK)
        sources_free(out);
    return e;
}

/* The log of a new master may be archived only up to a time before its promotion. Its predecessor's then counts until that promotion. */
static msec_t last_end_before(const struct catalog *c, msec_t time_ms)
{
    msec_t last_ms = 0;

    for (size_t i = 0; i < c->run_count; i++) {
        const struct archive_changes *changes = &c->runs[i].notes.changes;
        msec_t end_ms = c->runs[i].run.reached_ms;

        if (changes->count > 0 && changes->all[0].time_ms > end_ms && changes->all[0].time_ms <= time_ms)
            end_ms = changes->all[0].time_ms - 1;
        if (end_ms < time_ms && end_ms > last_ms)
            last_ms = end_ms;
    }
    return last_ms;
}

static void latest_print(const struct plan *plan)
{
    const struct source *slowest = NULL;
    char time[PROGRESS_TEXT_MAX];

    for (size_t i = 0; i < plan->sources.count; i++)
        if (plan->catalog->histories[plan->sources.all[i].history].last_run->run.reached_ms == plan->until.time_ms)
            slowest = &plan->sources.all[i];
    printf("the last moment that all nodes have archived is %s UTC", timestamp_format(plan->until.time_ms, time));
    if (slowest != NULL && slowest->node != NULL)
        printf(", where the log of node %zu (%s) ends", (size_t)(slowest - plan->sources.all) + 1, slowest->node->address);
    printf("\n"
           "--until all restores everything that each node has archived, which is not a consistent point in time\n");
}

/* Goes back only past logs that end early. Going back past a gap would drop writes without the operator having asked for it. */
static enum err latest_of_cluster(struct planning *p)
{
    struct plan *plan = p->plan;
    struct until u = plan->until;

    for (u.time_ms = last_end_before(p->c, INT64_MAX); u.time_ms > stale_first_ms(p->backup);
         u.time_ms = last_end_before(p->c, u.time_ms)) {
        enum err e = find_all(p, &u, &plan->sources);

        if (e == OK) {
            plan->until = u;
            latest_print(plan);
        }
        if (e != ERR_NOT_FOUND || !lack_is_early_end(p->lacks.first))
            return e;
    }
    for (size_t node = 0; node < plan->backup->count; node++) { /* each must have an archive, or "latest" promises too much */
        enum err e = ask(p, &plan->until, node + 1, &plan->sources);

        sources_free(&plan->sources);
        TRY(e);
    }
    if (p->backup->replaced_ms != 0)
        return err_set(ERR_INVALID, "backup %s is of a master that had been replaced, and not all nodes have archived a later moment: "
                                    "name an earlier backup", plan->backup->name);
    printf("backup %s is newer than the last moment that all nodes have archived, and is restored as it is\n", plan->backup->name);
    as_it_is(plan);
    return OK;
}

static bool slots_were_given_up(const struct planning *p)
{
    for (const struct catalog_run *r = p->c->runs; r < p->c->runs + p->c->run_count; r++)
        for (size_t i = 0; p->c->histories[r->history].owner == p->owner && i < r->notes.changes.count; i++) {
            const struct archive_change *change = &r->notes.changes.all[i];

            if (change->state != ARCHIVE_SLOT_OWNED && change->time_ms > p->plan->backup->time_ms &&
                change->from_ms <= p->plan->until.time_ms)
                return true;
        }
    return false;
}

/* Whether the node of --node has kept its slots, and none of them lacks anything. */
static bool concerns_only_others(const struct planning *p)
{
    const bool by_slots = verdict_knows_slots(p->judge, p->backup);
    bool own[SLOTS];

    manifest_slots(&p->plan->backup->nodes[p->o->node - 1], own);
    for (unsigned slot = 0; by_slots && slot < SLOTS; slot++)
        if (own[slot] && p->lacks.of_slot[slot] != LACK_NONE)
            return false;
    return !slots_were_given_up(p);
}

/* Only one node goes on from the backup. The others keep their place in the list, for their slots. */
static enum err one_node_find(struct planning *p)
{
    const struct manifest *m = p->plan->backup;

    if (m->count > 1 && p->o->node == 0)
        return err_set(ERR_INVALID, "a position belongs to the log of one node: name it with --node, or use a time");
    for (size_t node = 0; node < m->count; node++)
        if (m->count == 1 || node + 1 == p->o->node)
            TRY(ask(p, &p->plan->until, node + 1, &p->plan->sources));
        else
            (void)sources_add(&p->plan->sources, m, &m->nodes[node]);
    return OK;
}

static enum err moment_find(struct planning *p)
{
    struct plan *plan = p->plan;
    char time[PROGRESS_TEXT_MAX];
    enum err e;

    if (plan->until.position != UINT64_MAX)
        return one_node_find(p);
    if (plan->until.latest && plan->backup->cluster && !p->backup->partial)
        return latest_of_cluster(p);
    if (stale_is_exact(p->backup, plan->until.time_ms) && p->backup->owner == p->owner && !plan->until.before_entry) {
        as_it_is(plan);
        return OK;
    }
    e = find_all(p, &plan->until, &plan->sources);
    if (e == ERR_NOT_FOUND && p->o->node > 0 && p->o->node <= plan->backup->count && concerns_only_others(p))
        return one_node_find(p);
    for (size_t i = 0; e == OK && plan->until.time_ms == INT64_MAX && i < plan->sources.count; i++) {
        const struct source *s = &plan->sources.all[i];

        if (s->ends_early)
            printf("slots that were being moved key by key are restored as of %s UTC\n", timestamp_format(s->until.time_ms, time));
        else if (p->c->histories[s->history].last_run->run.reached_ms < plan->backup->time_ms)
            printf("node %zu: nothing was archived after the backup of %s UTC\n", i + 1, timestamp_format(plan->backup->time_ms, time));
        else
            printf("node %zu: the log was archived until %s UTC\n", i + 1,
                   timestamp_format(p->c->histories[s->history].last_run->run.reached_ms, time));
    }
    return e;
}

/* The archive holds the moment. The repository or a running node may know that it is not the last one, or that of a replaced region. */
static enum err handover_check(const struct planning *p, bool is_last)
{
    struct question q = {.backup = p->backup, .until = p->plan->until, .node = p->node, .is_last = is_last};
    struct verdict v;
    enum err e;

    if (!q.until.wanted) /* the backup is newer than the archive */
        q = (struct question){.backup = p->backup, .until = until_time(p->backup->manifest.time_ms), .is_last = is_last};
    if (!p->o->is_inspection && is_last)
        running_ask(p->plan->catalog, p->owner, p->o->access);
    else if (!p->o->is_inspection)
        running_ask_standby(p->plan->catalog, p->owner, p->o->access, q.until.time_ms);
    if (!is_last && generations_newest(p->c, p->owner) == 0)
        return OK;
    (void)verdict_at(p->judge, &q, &v);
    sources_free(&v.sources);
    if (v.lacks.first != LACK_HANDOVER)
        return OK;
    e = err_set(ERR_INVALID, "%s", v.lacks.reason);
    if (!p->o->allow_incomplete && !p->o->is_inspection)
        return err_context(e, "name %s time, or add --allow-incomplete", is_last ? "a" : "an earlier");
    fprintf(stderr, "warning: %s\n", err_text());
    return OK;
}

/*
 * A region that is cut off goes on taking backups after a promotion. The nodes are asked only if the standby may have been silent at that
 * time, or if the operator has named one.
 */
static enum err latest_backup_check(const struct planning *p)
{
    const msec_t time_ms = p->backup->manifest.time_ms;
    const bool names_source = p->o->access.logs_in && !p->o->access.is_target;
    struct standby_contact contact;
    struct judge *judge;
    struct lacks lacks;

    if (p->o->is_inspection)
        return OK;
    standby_contact_find(p->c, p->owner, generations_newest(p->c, p->owner), &contact);
    standby_contact_fini(&contact);
    if (names_source || p->backup->is_doubtful || contact.until_ms < time_ms || contact.is_unrecorded)
        running_ask_standby(p->plan->catalog, p->owner, p->o->access, time_ms);
    judge = judge_new(p->c, p->owner);
    verdict_of_region(judge, time_ms, &lacks);
    judge_free(judge);
    if (lacks.first == LACK_NONE)
        return OK;
    if (!p->o->allow_incomplete)
        return err_set(ERR_INVALID, "backup %s may be of a replaced region, so name an earlier one, or add --allow-incomplete: %s",
                       p->backup->name, lacks.reason);
    fprintf(stderr, "warning: backup %s may be of a replaced region: %s\n", p->backup->name, lacks.reason);
    return OK;
}

/* ---- All of it ---- */

static enum err entry_check(const struct planning *p)
{
    if (!p->plan->until.before_entry)
        return OK;
    if (p->owner != p->entry_owner)
        return err_set(ERR_INVALID, "that entry belongs to %s, not to %s", p->c->owners[p->entry_owner].id, p->c->owners[p->owner].id);
    if (recent_entry_is_in(p->c, p->backup, p->plan->until.entry))
        return err_set(ERR_INVALID, "backup %s contains that change already: name an earlier backup", p->backup->name);
    return OK;
}

static enum err copy_check(const struct planning *p)
{
    enum err e = originals_check(p->c, p->owner, &p->plan->until);

    if (e != OK && !p->o->allow_incomplete && !p->o->is_inspection)
        return err_context(e, "run the command again later, or add --allow-incomplete");
    if (e != OK)
        fprintf(stderr, "warning: %s\n", err_text());
    if (!p->o->is_inspection && strcmp(p->o->name, "latest") == 0)
        originals_warn(p->c, p->backup);
    return OK;
}

static enum err choose(struct planning *p)
{
    const bool wants_last = (p->plan->until.latest || p->plan->until.time_ms == INT64_MAX) && p->plan->until.position == UINT64_MAX;
    enum err e;

    p->request = (struct owner_request){.catalog = p->c, .options = p->o, .until = &p->plan->until};
    TRY(backup_choose(p));
    TRY(copy_check(p));
    if (p->plan->until.wanted ? p->plan->until.time_ms == INT64_MAX : strcmp(p->o->name, "latest") == 0)
        TRY(owner_choice_check_regions(&p->request, p->owner));
    if (p->plan->until.wanted || strcmp(p->o->name, "latest") == 0) {
        TRY(owner_choice_check_promotions(&p->request, p->owner));
        TRY(owner_choice_check_unrelated(&p->request, p->owner));
    }
    warn_of_replaced_region(p);
    p->plan->backup = &p->backup->manifest;
    p->plan->owner = p->owner;
    if (!p->plan->until.wanted) {
        as_it_is(p->plan);
        return strcmp(p->o->name, "latest") == 0 ? latest_backup_check(p) : OK;
    }
    if (p->c->log_damage != NULL)
        return err_set(ERR_CORRUPT, "the archived log is damaged (%s): restore a backup without --until", p->c->log_damage);
    if (p->plan->until.time_ms == INT64_MAX && p->plan->until.position == UINT64_MAX &&
        (e = lost_run_check(p->repository, p->c, p->owner)) != OK)
        return err_context(e, "name a time that \"cairn-snapshot list\" shows");
    TRY(entry_check(p));
    TRY(owner_choice_check_rivals(&p->request, p->owner));
    p->judge = judge_new(p->c, p->owner);
    e = moment_find(p);
    if (e == OK && (wants_last || (p->plan->until.wanted && p->plan->until.position == UINT64_MAX)))
        e = handover_check(p, wants_last);
    judge_free(p->judge);
    if (e == OK && p->plan->until.before_flush && p->plan->backup->cluster)
        recent_warn_of_flushes(p->c, p->owner, &p->plan->until);
    return e;
}

/* The verdict has found that something is missing. */
static enum err refuse_or_salvage(struct planning *p)
{
    const struct question q = {.backup = p->backup, .until = p->plan->until};
    const bool by_time = q.until.position == UINT64_MAX;

    sources_free(&p->plan->sources);
    if (p->o->allow_incomplete && by_time)
        return incomplete_salvage(p->c, p->owner, &q, p->o->node > 0, &p->plan->sources);
    if (by_time)
        incomplete_explain(p->c, p->owner, &q);
    return err_set(ERR_NOT_FOUND, "%s%s. \"cairn-snapshot list\" shows the times that can be restored",
                   q.until.may_wait && p->lacks.first == LACK_NOT_YET
                       ? "that moment is not archived (--until latest restores everything that is archived): " : "", p->lacks.reason);
}

static enum err read_and_choose(const struct repository *r, struct planning *p)
{
    TRY(originals_read_catalog(repository_stored(r), (struct catalog_options){.ignored_generation = p->o->ignored_generation},
                               &p->plan->until, &p->plan->catalog));
    p->c = p->plan->catalog;
    if (p->plan->until.before_entry)
        TRY(recent_entry_find(p->c, &p->plan->until, &p->entry_owner));
    return choose(p);
}

/* Running masters archive only every so often, so "now" is never there at once. */
static enum err choose_patiently(const struct repository *r, const struct plan_options *o, struct plan *plan)
{
    msec_t last_ms = clock_ms(CLOCK_REALTIME) + RECENT_WAIT_MS_MAX;

    for (bool first = true;; first = false) {
        struct planning p = {.repository = r, .o = o, .plan = plan};
        enum err e = read_and_choose(r, &p);

        if (e != ERR_NOT_FOUND || p.lacks.first == LACK_NONE)
            return e;
        if (!plan->until.may_wait || p.lacks.first != LACK_NOT_YET ||
            !recent_wait(recent_next_round(p.c, p.owner, plan->until.time_ms), last_ms, first))
            return refuse_or_salvage(&p);
        plan_free(plan);
        *plan = (struct plan){.until = plan->until};
    }
}

static enum err make(const struct repository *r, const struct plan_options *o, struct plan *plan)
{
    if (o->added_masters && o->until == NULL)
        return err_set(ERR_INVALID, "--added-masters needs the backup of a cluster, and --until with a time, latest or all");
    if (o->until == NULL && o->owner == NULL && strcmp(o->name, "latest") != 0) { /* this needs nothing else of the repository */
        TRY(stored_load(repository_stored(r), o->name, &plan->named));
        plan->backup = &plan->named;
        as_it_is(plan);
        return OK;
    }
    if (o->until != NULL)
        TRY(until_parse(o->until, &plan->until));
    return choose_patiently(r, o, plan);
}

/* Clients could not see these keys, and may have deleted them on the owner since. So the operator decides whether they come back. */
static void abandoned_leave_out(struct sources *s)
{
    for (; s->count > 0 && s->all[s->count - 1].abandoned; s->count--) {
        const bool *slots = s->all[s->count - 1].slots;

        fprintf(stderr, "cairn-snapshot: warning: a key-by-key move of slot %td had been abandoned. Keys that it had left on its target "
                        "are included only with --abandoned-moves\n", (const bool *)memchr(slots, true, SLOTS) - slots);
    }
}

enum err plan_make(const struct repository *r, const struct plan_options *o, struct plan *out)
{
    enum err e;

    *out = (struct plan){.owner = CATALOG_NONE};
    e = make(r, o, out);
    if (e != OK)
        plan_free(out);
    else if (!o->abandoned_moves)
        abandoned_leave_out(&out->sources);
    return e;
}

enum err plan_is_of_node(const struct repository *r, struct plan *p, const struct link_options *node, bool *out)
{
    size_t owner;

    if (p->catalog == NULL) {
        TRY(catalog_read(repository_stored(r), &p->catalog));
        for (const struct catalog_backup *b = p->catalog->backups; b < p->catalog->backups + p->catalog->backup_count; b++)
            if (b->damage == NULL && strcmp(b->name, p->backup->name) == 0)
                p->owner = b->owner;
    }
    TRY(owners_of_node(p->catalog, node, &owner));
    *out = owner != CATALOG_NONE && owner == p->owner;
    return OK;
}

void plan_free(struct plan *p)
{
    sources_free(&p->sources);
    manifest_free(&p->named);
    catalog_free(p->catalog);
}

enum err plan_read_settings(const struct repository *r, struct plan *p)
{
    struct sources *s = &p->sources;
    struct settings of_added = {.known = false};

    for (size_t i = 0; i < s->count; i++) {
        if (s->all[i].node != NULL)
            TRY(stored_read_settings(repository_stored(r), s->all[i].node, &s->all[i].settings));
        if (s->all[i].settings.synchronous)
            of_added = s->all[i].settings;
    }
    for (size_t i = 0; i < s->count; i++)
        if (s->all[i].node == NULL)
            s->all[i].settings = of_added;
    return OK;
}
