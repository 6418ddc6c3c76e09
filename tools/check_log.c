/*
 * check_log.c - reads a log directory from its beginning (or a position) to its end, and says what it is.
 *
 * Only reads, except with --fix, which does what a start does and additionally accepts the loss of whatever lies behind
 * the first damage.
 */
#include "tools/check_log.h"

#include "base/check.h"
#include "base/folder.h"
#include "base/num.h"
#include "base/words.h"
#include "persistence/control.h"
#include "persistence/history.h"
#include "persistence/newest_segment.h"
#include "persistence/segment_dir.h"
#include "persistence/vfs.h"
#include "persistence/wal.h"
#include "persistence/wal_reader.h"
#include "tools/check_lock.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

enum { WORD_PRINTED_MAX = 128, COMMANDS_MAX = 256, COMMAND_MAX = 24, KINDS = JOURNAL_KIND_LAST + 1 };

const char *const check_log_usage =
    "  log [--stats] DIR                          verify all log segments, and print a summary or statistics\n"
    "  log --print [--from LSN] [--limit N] DIR   print one line for each logged change\n"
    "  log --fix DIR                              truncate the log at the first damage; all later writes are lost\n";

struct arguments {
    bool print, stats, fix;
    uint64_t from, limit;
    const char *dir;
};

struct command {
    char name[COMMAND_MAX];
    uint64_t effects, bytes;
};

struct totals {
    uint64_t segments, sealed, file_bytes, raw_bytes;
    uint64_t frames, effects, text_bytes, frame_bytes_max;
    uint64_t kinds[KINDS];
    int64_t keys;
    lsn_t begin, end;
    msec_t time_first, time_last;
    struct command commands[COMMANDS_MAX];
    size_t commands_count;
};

static const char *const kind_names[KINDS] = {"key", "mark", "flush", "swap", "4", "5", "6"};

static bool arguments_parse(int argc, char **argv, struct arguments *a)
{
    *a = (struct arguments){.limit = UINT64_MAX};
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--print") == 0)
            a->print = true;
        else if (strcmp(argv[i], "--stats") == 0)
            a->stats = true;
        else if (strcmp(argv[i], "--fix") == 0)
            a->fix = true;
        else if (strcmp(argv[i], "--from") == 0 && i + 1 < argc && num_parse_u64(slice_str(argv[i + 1]), &a->from))
            i++;
        else if (strcmp(argv[i], "--limit") == 0 && i + 1 < argc && num_parse_u64(slice_str(argv[i + 1]), &a->limit))
            i++;
        else if (argv[i][0] != '-' && a->dir == NULL)
            a->dir = argv[i];
        else
            return false;
    }
    return a->dir != NULL && a->print + a->stats + a->fix <= 1;
}

/* ---- RESP, only to be looked at ---- */

static void print_quoted(struct slice word)
{
    size_t n = word.size < WORD_PRINTED_MAX ? word.size : WORD_PRINTED_MAX;

    putchar('"');
    for (size_t i = 0; i < n; i++) {
        if (word.data[i] == '"' || word.data[i] == '\\')
            printf("\\%c", word.data[i]);
        else if (isprint(word.data[i]))
            putchar(word.data[i]);
        else
            printf("\\x%02x", word.data[i]);
    }
    putchar('"');
    if (n < word.size)
        printf("...(%zu bytes)", word.size);
}

static void print_text(struct slice text)
{
    struct slice rest = text, word;
    uint64_t count;

    if (!words_take_head(&rest, &count)) {
        print_quoted(text);
        return;
    }
    for (uint64_t i = 0; i < count && words_take(&rest, &word); i++) {
        if (i > 0)
            putchar(' ');
        print_quoted(word);
    }
}

/* ---- Walking ---- */

static void print_effect(const struct frame *f, const struct journal_effect *effect, lsn_t lsn, struct slice text)
{
    printf("%" PRIu64 " time=%" PRId64 " db=%u slot=", lsn, f->head.time_ms, effect->db);
    if (effect->slot == SLOT_NODE)
        printf("-");
    else
        printf("%u", effect->slot);
    printf(" kind=%s%s keys=%+d expires=%+d ", journal_is_local(effect) ? "local-" : "",
           kind_names[journal_kind_of(effect)], effect->keys, effect->expires);
    print_text(text);
    putchar('\n');
}

static void count_command(struct totals *t, struct slice text)
{
    struct slice rest = text, word = {0};
    char name[COMMAND_MAX] = "?";
    uint64_t count;
    size_t i = 0;

    if (words_take_head(&rest, &count) && words_take(&rest, &word) && word.size < COMMAND_MAX) {
        for (size_t k = 0; k < word.size; k++)
            name[k] = (char)(isprint(word.data[k]) ? toupper(word.data[k]) : '?');
        name[word.size] = '\0';
    }
    while (i < t->commands_count && strcmp(t->commands[i].name, name) != 0)
        i++;
    if (i == COMMANDS_MAX)
        return;
    if (i == t->commands_count)
        memcpy(t->commands[t->commands_count++].name, name, sizeof name);
    t->commands[i].effects++;
    t->commands[i].bytes += text.size;
}

/* False: the limit is reached. */
static bool frame_take(const struct arguments *a, const struct frame *f, struct totals *t)
{
    struct frame_walk at = frame_walk_begin(f);
    struct journal_effect effect;

    if (t->frames == 0) {
        t->begin = f->head.start;
        t->time_first = f->head.time_ms;
    }
    while (frame_walk_next(&at, &effect)) {
        struct slice words = at.text;
        lsn_t lsn = at.lsn;

        t->keys += effect.keys;
        t->kinds[journal_kind_of(&effect)]++;
        if (a->stats)
            count_command(t, words);
        if (a->print && lsn > a->from) {
            if (t->effects >= a->limit)
                return false;
            print_effect(f, &effect, lsn, words);
            t->effects++;
        } else if (!a->print) {
            t->effects++;
        }
    }
    t->frames++;
    t->text_bytes += f->text.size;
    t->raw_bytes += f->bytes.size;
    if (f->bytes.size > t->frame_bytes_max)
        t->frame_bytes_max = f->bytes.size;
    t->end = f->end;
    t->time_last = f->head.time_ms;
    return true;
}

static void segment_take(struct wal_reader *r, struct wal_reader_place *last, struct totals *t)
{
    struct wal_reader_place place;

    wal_reader_place(r, &place);
    if (strcmp(place.file, last->file) != 0) {
        t->segments++;
        t->sealed += place.sealed;
        t->file_bytes += place.file_bytes;
    }
    *last = place;
}

static enum err walk(const struct arguments *a, struct wal_reader *r, struct totals *t)
{
    struct wal_reader_place last = {.file = ""};
    struct frame f;
    enum err e;

    wal_reader_place(r, &last);
    t->begin = t->end = last.position;
    last.file[0] = '\0';
    segment_take(r, &last, t);
    while ((e = wal_reader_next(r, &f)) == OK) {
        segment_take(r, &last, t);
        if (!frame_take(a, &f, t))
            return OK;
    }
    segment_take(r, &last, t);
    return e;
}

/* Whether a walk that has ended at `end` has reached the segment at `newest`. That one may have no frames yet. */
static enum err check_newest(const char *dir, uint32_t generation, lsn_t newest, lsn_t end)
{
    char name[SEGMENT_NAME_MAX];
    struct segment segment;
    enum err e;

    if (end != newest)
        return end > newest ? OK : newest_segment_lost(dir, generation, newest);
    segment_name(name, generation, newest);
    if ((e = segment_open(vfs_posix(), dir, name, &segment)) == OK)
        segment_close(&segment);
    return e == ERR_NOT_FOUND || e == ERR_CORRUPT ? newest_segment_lost(dir, generation, newest) : e;
}

static enum err check_end(const char *dir, uint32_t generation, const struct newest_segment *newest, lsn_t end)
{
    if (newest->is_known)
        TRY(check_newest(dir, generation, newest->first, end));
    if (end < newest->synced)
        return err_set(ERR_CORRUPT, "the log ends at position %" PRIu64 ", but it was synced up to %" PRIu64, end, newest->synced);
    return OK;
}

/* ---- Reporting ---- */

static void print_stats(const struct totals *t)
{
    for (int i = 0; i < KINDS; i++)
        if (t->kinds[i] > 0)
            printf("kind_%s:%" PRIu64 "\n", kind_names[i], t->kinds[i]);
    for (size_t i = 0; i < t->commands_count; i++)
        printf("command_%s:effects=%" PRIu64 ",bytes=%" PRIu64 "\n", t->commands[i].name, t->commands[i].effects,
               t->commands[i].bytes);
    printf("keys_added:%" PRId64 "\n", t->keys);
    printf("frame_bytes_average:%.1f\nframe_bytes_max:%" PRIu64 "\n",
           t->frames == 0 ? 0 : (double)t->raw_bytes / (double)t->frames, t->frame_bytes_max);
    printf("text_share:%.3f\n", t->raw_bytes == 0 ? 0 : (double)t->text_bytes / (double)t->raw_bytes);
    printf("disk_share:%.3f\n", t->raw_bytes == 0 ? 0 : (double)t->file_bytes / (double)t->raw_bytes);
    printf("time_first_ms:%" PRId64 "\ntime_last_ms:%" PRId64 "\n", t->time_first, t->time_last);
}

static void print_summary(const struct history *h, const struct totals *t)
{
    printf("segments:%" PRIu64 "\nsealed_segments:%" PRIu64 "\nfile_bytes:%" PRIu64 "\n", t->segments, t->sealed,
           t->file_bytes);
    printf("frames:%" PRIu64 "\neffects:%" PRIu64 "\ntext_bytes:%" PRIu64 "\n", t->frames, t->effects, t->text_bytes);
    printf("begin:%" PRIu64 "\nend:%" PRIu64 "\n", t->begin, t->end);
    if (h->replid[0] != '\0')
        printf("replid:%s\nclosed_cleanly:%d\n", h->replid, h->clean);
    for (uint32_t i = 0; i < h->ancestors_count; i++)
        printf("ancestor:%s,end=%" PRIu64 "\n", h->ancestors[i].replid, h->ancestors[i].end);
}

/* How the walk ended, in words and as the exit status. */
static int verdict(enum err e, const struct history *h, const struct totals *t)
{
    if (e != OK && e != ERR_NOT_FOUND && e != ERR_AGAIN) {
        printf("status:damaged\n");
        fprintf(stderr, "cairn-check: %s\n", err_text());
        return 1;
    }
    if (h->clean && t->end < h->clean_end) {
        printf("status:damaged\n");
        fprintf(stderr, "cairn-check: the log ends at position %" PRIu64 ", but it was closed at %" PRIu64 "\n", t->end,
                h->clean_end);
        return 1;
    }
    printf(e == ERR_AGAIN ? "status:torn\n" : "status:ok\n");
    if (e == ERR_AGAIN)
        fprintf(stderr, "cairn-check: the log ends with an incomplete write, which the next start removes: %s\n", err_text());
    return 0;
}

static int failed(void)
{
    fprintf(stderr, "cairn-check: %s\n", err_text());
    return 1;
}

static enum err give_file(void *context, const char *path, const char *name)
{
    const struct stat *owner = context;
    struct stat about;

    (void)name;
    if (lstat(path, &about) != 0 || !S_ISREG(about.st_mode) || about.st_uid != 0 || about.st_nlink > 1)
        return OK;
    return lchown(path, owner->st_uid, owner->st_gid) == 0 ? OK : err_set(ERR_IO, "%s: %s", path, strerror(errno));
}

/* The server could not write to a segment that root has created. */
static enum err give_files_to_owner(const char *dir)
{
    struct stat owner;

    TRY(folder_stat(dir, &owner));
    return geteuid() == 0 && owner.st_uid != 0 ? folder_list(dir, &owner, give_file) : OK;
}

static int fix(const struct arguments *a)
{
    struct wal_options options = wal_options_default();
    struct wal_found found;
    struct history before = {.clean = false}, after;
    struct segment_dir there;
    struct wal *wal;

    if (check_lock_log(a->dir) != OK)
        return failed();
    options.accept_damage = options.accept_lost_start = options.foreground = true;
    check(getrandom(&options.seed, sizeof options.seed, 0) == sizeof options.seed);
    (void)!history_load(vfs_posix(), a->dir, &before); /* wal_open reports damage of that file */
    if (segment_dir_read(vfs_posix(), a->dir, 0, false, &there) != OK)
        return failed();
    if (there.count == 0 && !before.clean) { /* nothing says where it ended */
        fprintf(stderr, "cairn-check: %s: there is no log\n", a->dir);
        return 1;
    }
    segment_dir_free(&there);
    if (wal_open(vfs_posix(), a->dir, &options, &found, &wal) != OK)
        return failed();
    printf("end:%" PRIu64 "\ncut_bytes:%" PRIu64 "\n", wal_tail(wal), found.torn_bytes);
    wal_history(wal, &after);
    if (strcmp(before.replid, after.replid) != 0)
        fprintf(stderr, "cairn-check: the log has a new replication ID, and earlier backups cannot be continued with it: take a backup\n");
    wal_close(wal);
    return give_files_to_owner(a->dir) == OK ? 0 : failed();
}

/* Returns `end`, with its text, if the control file is intact. */
static enum err check_control_file(const char *dir, enum err end)
{
    struct control_state state;
    char text[512];
    enum err e;

    snprintf(text, sizeof text, "%s", err_text());
    if ((e = control_read(vfs_posix(), dir, &state)) == OK)
        return err_set(end, "%s", text);
    return e == ERR_NOT_FOUND ? ERR_CORRUPT : e;
}

int check_log(int argc, char **argv)
{
    struct totals *t = calloc(1, sizeof *t);
    struct history h = {.generation = 0};
    struct arguments a;
    struct wal_reader *r;
    struct newest_segment newest = {0};
    enum err e;
    int status;

    if (!arguments_parse(argc, argv, &a) || t == NULL) {
        free(t);
        fprintf(stderr, "usage: cairn-check\n%s", check_log_usage);
        return 2;
    }
    if (a.fix) {
        free(t);
        return fix(&a);
    }
    e = history_load(vfs_posix(), a.dir, &h);
    if (e == OK) /* before the segments are listed, because a server may be adding one */
        e = newest_segment_read(vfs_posix(), a.dir, &h, &newest);
    if ((e != OK && e != ERR_NOT_FOUND) || wal_reader_open_dir(vfs_posix(), a.dir, a.from, &r) != OK) {
        free(t);
        return failed();
    }
    e = walk(&a, r, t);
    if ((e == ERR_NOT_FOUND || e == ERR_AGAIN) && check_end(a.dir, h.generation, &newest, t->end) != OK)
        e = ERR_CORRUPT;
    if ((e == ERR_NOT_FOUND || e == ERR_AGAIN) && !a.print && h.has_control)
        e = check_control_file(a.dir, e);
    if (a.print && (e == OK || e == ERR_NOT_FOUND)) {
        status = 0;
    } else {
        if (!a.print)
            print_summary(&h, t);
        if (a.stats)
            print_stats(t);
        status = verdict(e, &h, t);
    }
    wal_reader_close(r);
    free(t);
    return status;
}
