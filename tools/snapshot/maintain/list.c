/*
 * list.c - cairn-snapshot list: the backups of a repository, and for each server or cluster the times that can be restored.
 */
#include "tools/snapshot/client/parts.h"

#include "base/timestamp.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/ranges.h"
#include "persistence/timeline/unarchived.h"
#include "persistence/timeline/stale.h"
#include "persistence/timeline/standby_contact.h"
#include "tools/snapshot/common/progress.h"
#include "tools/snapshot/repository/repository.h"
#include "tools/snapshot/timeline/owner_names.h"
#include "tools/snapshot/timeline/plan.h"

#include <inttypes.h>

static bool as_json;
static const char *owner_name;
static long ignored_generation;

struct listing {
    const struct catalog *c;
    size_t only; /* CATALOG_NONE: all owners */
};

static bool shows_backup(const struct listing *l, const struct catalog_backup *b)
{
    return l->only == CATALOG_NONE || b->owner == l->only || b->damage != NULL;
}

/* A node that archived only while it waited to join a cluster is of no interest. */
static bool shows_owner(const struct listing *l, size_t owner)
{
    bool any = l->c->owners[owner].newest != NULL;

    if (l->only != CATALOG_NONE)
        return owner == l->only;
    for (const struct catalog_run *r = l->c->runs; r != l->c->runs + l->c->run_count; r++)
        any |= l->c->histories[r->history].owner == owner && catalog_run_has_data(r);
    return any && !l->c->owners[owner].is_redundant;
}

/* After this time, only the running nodes can tell whether the archive is that of the active region. 0: there is no such time. */
static msec_t standby_silent_ms(const struct catalog *c, size_t owner)
{
    struct standby_contact contact;

    standby_contact_find(c, owner, generations_newest(c, owner), &contact);
    standby_contact_fini(&contact);
    return contact.until_ms != STANDBY_IN_CONTACT && generations_doubt_at(c, owner, INT64_MAX) == NULL ? contact.until_ms : 0;
}

/* ---- Text ---- */

static void owner_print(const struct catalog *c, size_t owner)
{
    char text[OWNERS_TEXT_MAX], from[PROGRESS_TEXT_MAX], to[PROGRESS_TEXT_MAX];
    const msec_t silent_ms = standby_silent_ms(c, owner);
    struct ranges ranges;

    printf("\nOwner %s: %s\n", c->owners[owner].id, owners_describe(c, owner, text));
    if (!catalog_archives(c, owner)) {
        printf("  no log is archived: only the backups themselves can be restored\n");
        return;
    }
    ranges_find(c, owner, &ranges);
    if (ranges.count == 0)
        printf("  nothing can be restored: take a backup\n");
    for (const struct range *r = ranges.all; r != NULL && r < ranges.all + ranges.count; r++) {
        bool pending = r->gap != NULL && lack_is_early_end(r->lack) && r + 1 == ranges.all + ranges.count && !unarchived_exists(c, owner);

        printf("  %-12s%s to %s UTC%s%s\n", r->gap == NULL ? "restorable" : pending ? "incomplete" : "gap",
               timestamp_format(r->from_ms, from), timestamp_format(r->to_ms, to), r->gap != NULL ? ": " : "",
               r->gap != NULL ? r->gap : "");
    }
    if (silent_ms != 0)
        printf("  no answer of the standby is on record since %s UTC: later moments are complete only if it has not been promoted\n",
               timestamp_format(silent_ms, from));
    ranges_free(&ranges);
}

static void runs_print(const struct listing *l)
{
    const struct catalog *c = l->c;

    if (c->run_count > 0)
        printf("\n%-22s%-22s%-10s%s\n", "LOG FROM (UTC)", "TO", "HISTORY", "OWNER");
    for (const struct catalog_run *r = c->runs; r != NULL && r < c->runs + c->run_count; r++) {
        size_t owner = c->histories[r->history].owner;
        char from[PROGRESS_TEXT_MAX], to[PROGRESS_TEXT_MAX];

        if (l->only == CATALOG_NONE || owner == l->only)
            printf("%-22s%-22s%-10.8s%s\n", progress_time(r->run.begun_ms, from), progress_time(r->run.reached_ms, to), r->run.replid,
                   c->owners[owner].id);
    }
}

static const char *remark_on(const struct catalog *c, const struct catalog_backup *b)
{
    if (b->superseded)
        return b->outdated ? " (outdated)" : " (replaced region)";
    if (c->histories[b->histories[0]].discarded)
        return " (discarded promotion)";
    if (b->is_doubtful)
        return " (possibly replaced region)";
    return stale_replaced_ms(c, b) != 0 ? " (replaced master)" : "";
}

static void text_print(const struct listing *l)
{
    const struct catalog *c = l->c;

    if (c->backup_count > 0)
        printf("%-22s%-22s%6s%8s%12s  %s\n", "NAME", "TIME (UTC)", "NODES", "FILES", "SIZE", "OWNER");
    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++) {
        char time[PROGRESS_TEXT_MAX], size[PROGRESS_TEXT_MAX];
        const struct manifest *m = &b->manifest;

        if (b->damage != NULL)
            printf("%-22sdamaged: %s\n", b->name, b->damage);
        else if (shows_backup(l, b))
            printf("%-22s%-22s%6zu%8zu%12s  %s %s%s%s\n", m->name, progress_time(m->time_ms, time), m->count, manifest_files(m),
                   progress_bytes(manifest_bytes(m), size), c->owners[b->owner].id, m->nodes[0].address, b->partial ? " (one shard)" : "",
                   remark_on(c, b));
    }
    for (size_t i = 0; i < c->owner_count && c->log_damage == NULL; i++)
        if (shows_owner(l, i))
            owner_print(c, i);
    runs_print(l);
}

/* ---- JSON ---- */

/* Messages may quote paths and damaged files, so bytes outside ASCII are escaped one by one. */
static void json_string(const char *text)
{
    if (text == NULL) {
        printf("null");
        return;
    }
    putchar('"');
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++)
        if (*at < ' ' || *at > '~' || *at == '"' || *at == '\\')
            printf("\\u%04x", *at);
        else
            putchar(*at);
    putchar('"');
}

static void json_time(const char *name, msec_t time_ms)
{
    char text[PROGRESS_TEXT_MAX];

    (void)timestamp_format(time_ms, text);
    text[strcspn(text, " ")] = 'T';
    printf("\"%s\": \"%sZ\", \"%s_ms\": %lld", name, text, name, (long long)time_ms);
}

static void json_backup(const struct catalog *c, const struct catalog_backup *b)
{
    const struct manifest *m = &b->manifest;

    printf("    {\"name\": \"%s\", \"damage\": ", b->name);
    json_string(b->damage);
    if (b->damage == NULL) {
        printf(", \"owner\": \"%s\", ", c->owners[b->owner].id);
        json_time("time", m->time_ms);
        if (b->superseded)
            printf(", \"%s\": true", b->outdated ? "outdated" : "replaced_region");
        if (b->is_doubtful)
            printf(", \"possibly_replaced_region\": true");
        if (stale_replaced_ms(c, b) != 0)
            printf(", \"replaced_master\": true");
        printf(", \"nodes\": %zu, \"partial\": %s, \"files\": %zu, \"bytes\": %" PRIu64, m->count, b->partial ? "true" : "false",
               manifest_files(m), manifest_bytes(m));
    }
    putchar('}');
}

static void json_ranges(const struct ranges *ranges, bool gaps)
{
    const char *separator = "";

    printf(",\n     \"%s\": [", gaps ? "gaps" : "restorable");
    for (size_t i = 0; i < ranges->count; i++) {
        if ((ranges->all[i].gap != NULL) != gaps)
            continue;
        printf("%s\n       {", separator);
        json_time("from", ranges->all[i].from_ms);
        printf(", ");
        json_time("to", ranges->all[i].to_ms);
        if (gaps) {
            printf(", \"reason\": ");
            json_string(ranges->all[i].gap);
        }
        putchar('}');
        separator = ",";
    }
    putchar(']');
}

static void json_owner(const struct catalog *c, size_t owner)
{
    static const char *const origins[] = {"original", "restored", "split", "discarded"};
    const struct catalog_owner *o = &c->owners[owner];
    const size_t from = o->twin != CATALOG_NONE ? o->twin : o->from;
    const msec_t silent_ms = standby_silent_ms(c, owner);
    struct ranges ranges;

    printf("    {\"id\": \"%s\", \"cluster\": %s, \"origin\": \"%s\", \"from\": ", o->id, o->cluster ? "true" : "false",
           origins[o->twin != CATALOG_NONE ? CATALOG_SPLIT : o->origin]);
    json_string(from != CATALOG_NONE ? c->owners[from].id : NULL);
    printf(", \"group_id\": ");
    json_string(o->group_id);
    printf(", \"address\": ");
    json_string(o->newest != NULL ? o->newest->manifest.nodes[0].address : NULL);
    if (silent_ms != 0) {
        printf(", ");
        json_time("standby_silent_since", silent_ms);
    }
    ranges_find(c, owner, &ranges);
    json_ranges(&ranges, false);
    json_ranges(&ranges, true);
    ranges_free(&ranges);
    putchar('}');
}

static void json_print(const struct listing *l)
{
    const struct catalog *c = l->c;
    size_t printed = 0;

    printf("{\n  \"backups\": [");
    for (size_t i = 0; i < c->backup_count; i++)
        if (shows_backup(l, &c->backups[i])) {
            printf("%s\n", printed++ > 0 ? "," : "");
            json_backup(c, &c->backups[i]);
        }
    printf("\n  ],\n  \"owners\": [");
    printed = 0;
    for (size_t i = 0; i < c->owner_count && c->log_damage == NULL; i++)
        if (shows_owner(l, i)) {
            printf("%s\n", printed++ > 0 ? "," : "");
            json_owner(c, i);
        }
    printf("\n  ],\n  \"log_damage\": ");
    json_string(c->log_damage);
    printf("\n}\n");
}

/* ---- The command ---- */

static enum err list(const char **words, size_t count)
{
    struct listing l = {.only = CATALOG_NONE};
    struct catalog *c = NULL;
    struct repository *r;
    enum err e;

    (void)count;
    TRY(repository_open(words[0], REPOSITORY_READ, &r));
    e = catalog_read_with(repository_stored(r), (struct catalog_options){.ignored_generation = (uint64_t)ignored_generation}, &c);
    if (e == OK && owner_name != NULL)
        e = owners_find(c, owner_name, &l.only);
    if (e == OK) {
        l.c = c;
        (as_json ? json_print : text_print)(&l);
        e = catalog_check_whole(c);
    }
    catalog_free(c);
    repository_close(r);
    return e;
}

int part_list(int argc, char **argv)
{
    static const struct option_row rows[] = {
        {"--json", NULL, OPTION_FLAG, &as_json, NULL, "print JSON"},
        OWNER_ROW(&owner_name),
        PLAN_GENERATION_ROW(&ignored_generation),
        REPOSITORY_ROWS,
    };
    static const struct command_words c = {
        .usage = "list [OPTIONS] REPOSITORY",
        .about = "Lists the backups in REPOSITORY, oldest first, and the times that can be restored for each server or cluster.\n"
                 "Backups share files, so their sizes add up to more than the size of the repository.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .least = 1, .most = 1};

    return part_run(&c, argc, argv, list);
}
