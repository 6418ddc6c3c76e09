/*
 * owner_choice.c - see owner_choice.h.
 */
#include "tools/snapshot/timeline/owner_choice.h"

#include "persistence/frame.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/rivals.h"

#include <stdio.h>

/* The backup of a server that was never written to, taken only to create the repository, is not what anybody means by "latest". */
static bool has_data(const struct catalog *c, size_t owner)
{
    const struct catalog_backup *b = c->owners[owner].newest;

    return b != NULL && (b->manifest.cluster || b->manifest.nodes[0].position > 0 || catalog_archives(c, owner));
}

bool owner_choice_is_leftover(const struct catalog *c, size_t owner)
{
    if (c->owners[owner].newest == NULL)
        return false;
    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++)
        if (b->damage == NULL && !b->partial)
            return b->manifest.cluster && b->manifest.time_ms > c->owners[owner].seen_ms;
    return false;
}

static void warn_of_leftover_shards(const struct catalog *c)
{
    for (size_t i = 0; i < c->owner_count; i++)
        if (owner_choice_is_leftover(c, i))
            fprintf(stderr, "warning: owner %s has only older backups of a single shard, and is not considered\n", c->owners[i].id);
}

enum err owner_choice_make(const struct owner_request *q, size_t *out)
{
    const struct catalog *c = q->catalog;
    size_t with_backups = 0, with_data = 0, last_with_data = CATALOG_NONE;

    for (size_t i = 0; i < c->owner_count; i++)
        if (c->owners[i].newest != NULL && c->owners[i].origin != CATALOG_DISCARDED) {
            *out = i;
            with_backups++;
            if (has_data(c, i) && !owner_choice_is_leftover(c, i)) {
                with_data++;
                last_with_data = i;
            }
        }
    if (with_backups == 0) {
        TRY(catalog_check_whole(c));
        return err_set(ERR_NOT_FOUND, "%s holds no backup", c->stored.path);
    }
    if (with_backups == 1)
        return OK;
    *out = CATALOG_NONE;
    if (q->options->target != NULL)
        TRY(owners_of_node(c, q->options->target, out));
    if (*out != CATALOG_NONE && c->owners[*out].newest != NULL)
        return OK;
    *out = last_with_data;
    if (with_data == 1) {
        warn_of_leftover_shards(c);
        return OK;
    }
    owners_print_choices(c);
    return err_set(ERR_INVALID, "the repository holds backups of %zu servers or clusters: choose one with --owner, or name a backup",
                   with_backups);
}

struct frame_search {
    msec_t after_ms, found_ms;
};

static bool until_later_frame(void *context, const struct frame *f)
{
    struct frame_search *s = context;

    if (f->head.time_ms > s->after_ms && f->head.time_ms < s->found_ms)
        s->found_ms = f->head.time_ms;
    return f->head.time_ms <= s->after_ms;
}

/* A discarded promotion was no mere test while the other region was down. A running master with a standby logs a mark every second. */
static enum err discarded_check(const struct owner_request *q, size_t owner, const struct catalog_owner *other)
{
    enum { SILENCE_MS_MAX = 2000 };
    struct frame_search s = {.after_ms = other->started_ms, .found_ms = INT64_MAX};
    const struct catalog *c = q->catalog;

    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++) {
        lsn_t from;

        if (c->histories[r->history].owner != owner || r->run.reached_ms <= s.after_ms || r->run.begun_ms >= s.found_ms)
            continue;
        TRY(catalog_position_at(c, r, s.after_ms, &from));
        TRY(catalog_frames(c, r, from, until_later_frame, &s));
    }
    if (s.found_ms <= q->until->time_ms || s.found_ms - s.after_ms <= SILENCE_MS_MAX)
        return OK;
    owners_print_choices(c);
    return err_set(ERR_INVALID, "%s was down at that time, and the promoted region %s served instead: choose one with --owner",
                   c->owners[owner].id, other->id);
}

static bool is_same_node(const struct manifest_node *a, const struct manifest_node *b)
{
    return strcmp(a->address, b->address) == 0 || (a->id[0] != '\0' && strcmp(a->id, b->id) == 0);
}

/* Whether a node of the earlier backup is in the later one, or is the master or a replica of one that is. In doubt it is. */
static bool have_common_node(const struct catalog *c, const struct manifest *earlier, const struct manifest *later)
{
    struct buf settings = {0};
    bool found = false;

    for (const struct manifest_node *n = later->nodes; n < later->nodes + later->count && !found; n++) {
        enum err e;

        buf_clear(&settings);
        e = stored_read_small(c->stored, n, SETTINGS_PATH, &settings);
        found = e != OK && e != ERR_NOT_FOUND;
        for (size_t i = 0; i < earlier->count && !found; i++)
            found = is_same_node(n, &earlier->nodes[i]) || settings_have_neighbour(buf_slice(&settings), earlier->nodes[i].address);
    }
    buf_free(&settings);
    return found;
}

/*
 * The latest backup promises no writes that are only in an archive. Any old server has an unknown past once prune has deleted its first
 * backups, so an operator who names another owner is believed, unless the two share a node: that name may be from before the split.
 */
static bool is_only_warned(const struct owner_request *q, const struct catalog_owner *own, const struct catalog_owner *later)
{
    if (later->newest == NULL)
        return !q->until->wanted;
    if (!q->options->is_inspection && own->newest != NULL && have_common_node(q->catalog, &own->newest->manifest, &later->newest->manifest))
        return false;
    return q->options->owner != NULL || !q->until->wanted;
}

enum err owner_choice_check_unrelated(const struct owner_request *q, size_t owner)
{
    const struct catalog *c = q->catalog;
    const struct until latest = until_time(INT64_MAX);
    const size_t later = rivals_find_unrelated(c, owner, q->until->wanted ? q->until : &latest);
    enum err e;

    if (later == CATALOG_NONE)
        return OK;
    e = err_set(ERR_INVALID,
                "owner %s may be the same %s as %s and have its later writes. It has had too many replication IDs, from reboots or "
                "failovers, for the repository to know where it comes from",
                c->owners[later].id, c->owners[owner].cluster ? "cluster" : "server", c->owners[owner].id);
    if (q->options->allow_incomplete || is_only_warned(q, &c->owners[owner], &c->owners[later])) {
        fprintf(stderr, "warning: %s\n", err_text());
        return OK;
    }
    if (c->owners[later].newest != NULL) {
        owners_print_choices(c);
        return err_context(e, "choose the later owner with --owner, or add --allow-incomplete for the earlier data");
    }
    return err_context(e, "take a backup%s", q->options->is_inspection ? "" : ", or add --allow-incomplete for the earlier data");
}

/* The other names are addresses and the names of groups. */
static bool is_id(const char *name)
{
    return strlen(name) >= CATALOG_OWNER_ID_BYTES && name[strspn(name, "0123456789abcdef")] == '\0';
}

enum err owner_choice_check_rivals(const struct owner_request *q, size_t owner)
{
    const struct catalog *c = q->catalog;
    const char *name = q->options->owner;
    const size_t rival = name == NULL   ? rivals_find(c, owner, q->until)
                         : !is_id(name) ? rivals_find_at_address(c, owner, q->until)
                                        : CATALOG_NONE;

    if (rival != CATALOG_NONE) {
        owners_print_choices(c);
        return err_set(ERR_INVALID, "two histories may continue from that data, %s and %s: choose one with --owner and its id",
                       c->owners[owner].id, c->owners[rival].id);
    }
    if (name != NULL)
        return OK;
    for (const struct catalog_owner *other = c->owners; other < c->owners + c->owner_count; other++)
        if (other->origin == CATALOG_DISCARDED && other->from == owner && other->wrote && other->started_ms <= q->until->time_ms &&
            q->options->ignored_generation == 0 && q->until->time_ms != INT64_MAX)
            TRY(discarded_check(q, owner, other));
    return OK;
}

static bool has_backups_of_two_regions(const struct catalog *c, size_t owner)
{
    const struct catalog_backup *newest = c->owners[owner].newest;

    for (const struct catalog_backup *b = c->backups; newest != NULL && b < c->backups + c->backup_count; b++)
        if (b->owner == owner && generations_differ(&c->histories[b->histories[0]], &c->histories[newest->histories[0]]))
            return true;
    return false;
}

enum err owner_choice_check_promotions(const struct owner_request *q, size_t owner)
{
    enum err e;

    if (q->options->owner != NULL || q->options->ignored_generation != 0)
        return OK;
    if (q->catalog->log_damage != NULL && !q->until->wanted && has_backups_of_two_regions(q->catalog, owner))
        return err_set(ERR_CORRUPT, "the archived log is damaged (%s), and may be needed to tell which region counts: name the backup",
                       q->catalog->log_damage);
    e = rivals_check_promotions(q->catalog, owner, q->until);
    if (e == OK)
        return OK;
    owners_print_choices(q->catalog);
    return err_context(e, "choose one with --owner");
}

enum err owner_choice_check_regions(const struct owner_request *q, size_t owner)
{
    if (q->options->allow_incomplete || generations_check_undisputed(q->catalog, owner) == OK)
        return OK;
    fprintf(stderr, "--ignore-generation %" PRIu64 " restores the replaced region, and --allow-incomplete the promoted one\n",
            generations_newest(q->catalog, owner));
    return ERR_INVALID;
}
