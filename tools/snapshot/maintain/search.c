/*
 * search.c - cairn-snapshot log: reads all archived runs side by side, and prints the effects that match in the order of their times.
 *
 * A run is opened only when the search reaches its beginning, so about one segment for each master is in memory. A run that cannot be read
 * does not end the search of the others, but makes the command fail.
 */
#include "tools/snapshot/client/parts.h"

#include "base/check.h"
#include "base/clock.h"
#include "engine/set/slot/cause.h"
#include "persistence/restored.h"
#include "persistence/wal_reader.h"
#include "tools/snapshot/common/moment.h"
#include "tools/snapshot/repository/repository.h"
#include "tools/snapshot/timeline/coverage.h"
#include "tools/snapshot/timeline/entry.h"
#include "tools/snapshot/timeline/lost_run.h"
#include "tools/snapshot/timeline/owner_names.h"
#include "tools/snapshot/timeline/recent.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>

/* A run that is being read. */
struct cursor {
    const struct catalog_run *run;
    struct wal_reader *reader;
    struct frame frame; /* the next one to look at */
};

/* A run that has changes in or after the searched time. */
struct start {
    const struct catalog_run *run;
    msec_t time_ms; /* none of its frames that matter is earlier */
};

struct search {
    const struct repository *repository;
    const struct catalog *catalog;
    size_t owner; /* CATALOG_NONE: all */
    struct entry_filter filter;
    msec_t since_ms, until_ms;
    struct start *starts;           /* by time */
    size_t start_count, next_start; /* the next one has not been opened yet */
    struct cursor *open;
    size_t open_count;
    struct buf line;
    uint64_t found, unreadable;
    int output_error; /* errno of a failed write; 0: none */
};

static const char *commands, *key_pattern, *since_text, *until_text, *owner_name;
static long database = -1, limit;
static bool whole, waits;

/* ---- Runs ---- */

static void unreadable(struct search *s, const struct catalog_run *r, enum err e)
{
    char path[VFS_PATH_MAX];

    archive_path(&r->run, s->catalog->log_dir, path);
    fprintf(stderr, "cairn-snapshot log: %s: %s\n", path, e == ERR_NOT_FOUND ? "segments of the archived log are missing" : err_text());
    s->unreadable++;
}

static bool is_wanted(const struct search *s, const struct catalog_run *r)
{
    return s->owner == CATALOG_NONE || s->catalog->histories[r->history].owner == s->owner;
}

static bool lower_to_first_time(void *time_ms, const struct frame *f)
{
    if (f->head.time_ms < *(msec_t *)time_ms)
        *(msec_t *)time_ms = f->head.time_ms;
    return false;
}

static int by_time(const void *a, const void *b)
{
    const struct start *left = a, *right = b;

    if (left->time_ms != right->time_ms)
        return left->time_ms < right->time_ms ? -1 : 1;
    return (left->run > right->run) - (left->run < right->run);
}

/* A new master's run says that it begins when the old master's ends. It has earlier frames if the two ran side by side for a while. */
static void starts_find(struct search *s)
{
    const struct catalog *c = s->catalog;

    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++) {
        struct start start = {r, r->run.begun_ms};
        enum err e = OK;

        if (!is_wanted(s, r) || r->first >= r->run.reached || r->run.reached_ms < s->since_ms)
            continue;
        if (start.time_ms > s->since_ms && c->histories[r->history].parent != CATALOG_NONE)
            e = catalog_frames(c, r, r->first, lower_to_first_time, &start.time_ms);
        if (e == OK)
            s->starts[s->start_count++] = start;
        else
            unreadable(s, r, e);
    }
    qsort(s->starts, s->start_count, sizeof *s->starts, by_time);
}

static enum err run_open(struct search *s, const struct catalog_run *r)
{
    struct cursor c = {.run = r};
    char path[VFS_PATH_MAX], time[MOMENT_TEXT_MAX];
    lsn_t start;
    enum err e;

    archive_path(&r->run, s->catalog->log_dir, path);
    TRY(catalog_position_at(s->catalog, r, s->since_ms, &start));
    if (start >= r->run.reached)
        return OK;
    TRY(wal_reader_open_dir(s->catalog->vfs, path, start, &c.reader));
    e = wal_reader_next(c.reader, &c.frame);
    if (e == OK && start == r->first && start > r->run.begun && c.frame.head.time_ms > s->since_ms)
        fprintf(stderr, "changes of history %.8s before %s are no longer in the archive\n", r->run.replid,
                moment_format(c.frame.head.time_ms, time));
    if (e == OK)
        s->open[s->open_count++] = c;
    else
        wal_reader_close(c.reader);
    return e;
}

static void cursor_close(struct search *s, struct cursor *c)
{
    wal_reader_close(c->reader);
    *c = s->open[--s->open_count];
}

static void cursor_advance(struct search *s, struct cursor *c)
{
    bool over = c->frame.end >= c->run->run.reached;
    enum err e = over ? OK : wal_reader_next(c->reader, &c->frame);

    if (e != OK)
        unreadable(s, c->run, e);
    if (over || e != OK)
        cursor_close(s, c);
}

/* The cursor with the earliest frame, after opening every run that may have an earlier one; NULL at the end. */
static struct cursor *earliest(struct search *s)
{
    for (;;) {
        const struct start *next = s->next_start < s->start_count ? &s->starts[s->next_start] : NULL;
        struct cursor *best = NULL;
        enum err e;

        for (struct cursor *c = s->open; c < s->open + s->open_count; c++)
            if (best == NULL || c->frame.head.time_ms < best->frame.head.time_ms)
                best = c;
        if (next == NULL || next->time_ms > s->until_ms || (best != NULL && next->time_ms > best->frame.head.time_ms))
            return best;
        s->next_start++;
        e = run_open(s, next->run);
        if (e != OK)
            unreadable(s, next->run, e);
    }
}

/* ---- Frames ---- */

/* After a failover or a restore, a run may begin with frames that the run of their own master has too. */
static bool is_repeated(const struct search *s, const struct cursor *c)
{
    bool own = history_number(c->run->run.replid) == c->frame.head.history;

    for (const struct catalog_run *r = s->catalog->runs; r < s->catalog->runs + s->catalog->run_count; r++)
        if (r != c->run && (!own || r < c->run) && r->first <= c->frame.head.start && c->frame.end <= r->run.reached &&
            history_number(r->run.replid) == c->frame.head.history && is_wanted(s, r))
            return true;
    return false;
}

/* A node that leaves its cluster flushes its own copy, and may then archive the log from before. None of that is the cluster's. */
static bool precedes_reset(const struct search *s, const struct cursor *c)
{
    const struct catalog_history *root = &s->catalog->histories[catalog_root_since_reset(s->catalog, c->run->history)];

    return restored_is_marked_reset(root->replid) && c->frame.end <= root->fork;
}

static bool has_enough(const struct search *s)
{
    return limit > 0 && s->found >= (uint64_t)limit;
}

static void effect_print(struct search *s, const struct cursor *c, const struct journal_effect *effect, struct slice text, enum cause cause)
{
    const struct catalog *catalog = s->catalog;
    char time[MOMENT_TEXT_MAX], entry[MOMENT_TEXT_MAX];

    if (s->found++ == 0)
        printf("%-26s%-22s%-10s%-4s%s\n", "TIME", "ENTRY", "OWNER", "DB", "COMMAND");
    if (has_enough(s))
        s->until_ms = c->frame.head.time_ms;
    buf_clear(&s->line);
    entry_format(text, whole, &s->line);
    printf("%-25s %-21s %-9s %-3u ", moment_format(c->frame.head.time_ms, time),
           moment_entry_format(moment_entry_of(c->frame.head.history, c->frame.head.start), entry),
           catalog->owners[catalog->histories[c->run->history].owner].id, effect->db);
    buf_append_str(&s->line, cause == CAUSE_CLIENT ? "\n" : "  # slot move\n");
    if (fwrite(s->line.data, 1, s->line.size, stdout) != s->line.size)
        s->output_error = errno;
}

static void frame_search(struct search *s, const struct cursor *c)
{
    struct frame_walk walk = frame_walk_begin(&c->frame);
    struct journal_effect effect;
    enum cause cause = CAUSE_CLIENT;
    bool checked = false;

    while (!has_enough(s) && frame_walk_next(&walk, &effect)) {
        if (cause_parse(walk.text, &cause) || !entry_matches(&s->filter, &effect, walk.text))
            continue;
        if (!checked && (is_repeated(s, c) || precedes_reset(s, c)))
            return;
        checked = true;
        effect_print(s, c, &effect, walk.text, cause);
    }
}

static struct coverage coverage_of(const struct search *s)
{
    return (struct coverage){.catalog = s->catalog, .owner = s->owner, .since_ms = s->since_ms, .until_ms = s->until_ms};
}

static enum err search_all(struct search *s)
{
    struct coverage searched;

    for (struct cursor *c; !has_enough(s) && s->output_error == 0 && (c = earliest(s)) != NULL;) {
        if (c->frame.head.time_ms > s->until_ms) {
            cursor_close(s, c);
            continue;
        }
        if (c->frame.head.time_ms >= s->since_ms)
            frame_search(s, c);
        cursor_advance(s, c);
    }
    if (fflush(stdout) != 0)
        s->output_error = errno;
    if (s->output_error == EPIPE && signal(SIGPIPE, SIG_DFL) != SIG_ERR) /* as in "log | head": end silently, like other filters */
        (void)raise(SIGPIPE);
    if (s->output_error != 0)
        return err_set(ERR_IO, "the output could not be written: %s", strerror(s->output_error));
    if (s->catalog->log_damage != NULL)
        return err_set(ERR_CORRUPT, "entries may be missing, because the archived log is damaged (%s)", s->catalog->log_damage);
    if (s->unreadable > 0)
        return err_set(ERR_CORRUPT, "entries may be missing, because parts of the archived log could not be read");
    TRY(lost_run_check(s->repository, s->catalog, s->owner));
    if (s->found == 0)
        fprintf(stderr, "no entry matches. \"cairn-snapshot list\" shows which times are archived\n");
    if (has_enough(s))
        fprintf(stderr, "the search has stopped at --limit %ld\n", limit);
    searched = coverage_of(s);
    coverage_print(&searched);
    return waits ? coverage_check(&searched) : OK;
}

/* ---- The command ---- */

static enum err time_read(const char *option, const char *text, msec_t *out)
{
    char time[MOMENT_TEXT_MAX];
    struct moment m;

    if (text == NULL)
        return OK;
    if (!moment_parse(text, clock_ms(CLOCK_REALTIME), &m))
        return err_set(ERR_INVALID, "%s takes a time, as " MOMENT_EXAMPLES "; not '%s'", option, text);
    fprintf(stderr, "%s '%s' is %s\n", option, text, moment_format(m.time_ms, time));
    *out = m.time_ms;
    return OK;
}

static enum err search_catalog(struct search *s)
{
    struct buf effects = {0}, notes = {0};
    enum err e;

    if (commands != NULL) {
        entry_filter_expand(commands, &effects, &notes);
        s->filter.commands = (const char *)effects.data;
        if (notes.size > 0)
            (void)fwrite(notes.data, 1, notes.size, stderr);
    }
    s->open = reallocarray(NULL, s->catalog->run_count + 1, sizeof *s->open);
    s->starts = reallocarray(NULL, s->catalog->run_count + 1, sizeof *s->starts);
    check(s->open != NULL && s->starts != NULL);
    starts_find(s);
    e = search_all(s);
    while (s->open_count > 0)
        cursor_close(s, s->open);
    free(s->open);
    free(s->starts);
    buf_free(&s->line);
    buf_free(&effects);
    buf_free(&notes);
    return e;
}

/* With --wait, reads the catalog again until the running masters have archived the searched time. The caller frees it in any case. */
static enum err catalog_await(const struct repository *r, struct search *s, struct catalog **catalog)
{
    msec_t now_ms = clock_ms(CLOCK_REALTIME);

    if (waits && s->until_ms > now_ms)
        s->until_ms = now_ms;
    for (bool first = true;; first = false) {
        struct coverage wanted;

        TRY(catalog_read(repository_stored(r), catalog));
        s->repository = r;
        s->catalog = *catalog;
        if (s->catalog->run_count == 0 && s->catalog->log_damage == NULL)
            return err_set(ERR_NOT_FOUND, "the repository holds no archived log: set archive-repository on the nodes");
        if (owner_name != NULL)
            TRY(owners_find(s->catalog, owner_name, &s->owner));
        wanted = coverage_of(s);
        if (!waits || !recent_wait(coverage_next_round(&wanted), now_ms + RECENT_WAIT_MS_MAX, first))
            return OK;
        catalog_free(*catalog);
        *catalog = NULL;
    }
}

static enum err run(const char **words, size_t count)
{
    struct search s = {.owner = CATALOG_NONE, .filter = {.keys = key_pattern, .db = database}, .until_ms = INT64_MAX};
    struct catalog *catalog = NULL;
    struct repository *r;
    enum err e;

    (void)count;
    TRY(time_read("--since", since_text, &s.since_ms));
    TRY(time_read("--until", until_text, &s.until_ms));
    if (s.since_ms > s.until_ms)
        return err_set(ERR_INVALID, "--since is later than --until");
    TRY(repository_open(words[0], REPOSITORY_READ, &r));
    e = catalog_await(r, &s, &catalog);
    if (e == OK)
        e = search_catalog(&s);
    catalog_free(catalog);
    repository_close(r);
    return e;
}

int part_log(int argc, char **argv)
{
    static const struct option_row rows[] = {
        {"--command", NULL, OPTION_TEXT, &commands, "NAMES", "show only these commands, for example FLUSHALL or DEL,HDEL"},
        {"--keys", "--key", OPTION_TEXT, &key_pattern, "PATTERN", "show only keys that match (as in KEYS), and changes of whole databases"},
        {"--db", NULL, OPTION_NUMBER, &database, "N", "show only this database"},
        {"--since", "--from", OPTION_TEXT, &since_text, "TIME", "start at this time, for example '2026-12-31 23:00' (UTC) or '1 hour ago'"},
        {"--until", "--to", OPTION_TEXT, &until_text, "TIME", "stop at this time"},
        OWNER_ROW(&owner_name),
        {"--limit", NULL, OPTION_NUMBER, &limit, "N", "stop after N lines"},
        {"--wait", NULL, OPTION_FLAG, &waits, NULL, "wait until all masters have archived the searched time, and fail if they do not"},
        {"--full", NULL, OPTION_FLAG, &whole, NULL, "do not shorten long commands"},
        REPOSITORY_ROWS,
    };
    static const struct command_words c = {
        .usage = "log [OPTIONS] REPOSITORY",
        .about = "Searches the archived log, and prints the changes that match, the oldest first.\n"
                 "Give an ENTRY to \"restore --before\" to restore to just before that change, or a TIME to \"restore --until\".\n"
                 "The log holds the effects of commands: FLUSHALL appears as FLUSHDB, and UNLINK or an expiry as DEL.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .least = 1, .most = 1};

    return part_run(&c, argc, argv, run);
}
