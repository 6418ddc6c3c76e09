/*
 * convert.c - cairn-snapshot export and import: backups as RDB files of Redis; RDB and append-only files into running nodes.
 *
 * A cairn-server writes the one and reads the other. Of a cluster's backup the keys of all nodes come together in an empty one.
 */
#include "tools/snapshot/client/parts.h"

#include "base/folder.h"
#include "tools/snapshot/restore/dump_file.h"
#include "tools/snapshot/restore/helper.h"
#include "tools/snapshot/restore/keys.h"
#include "tools/snapshot/timeline/plan.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define DUMP_NAME "dump.rdb"

static const char *server_program, *until_text, *before_text, *owner_name, *format = "redis";
static struct link_options asked;
static bool key_replace, added_masters, abandoned_moves, skip_unknown, allow_incomplete;
static long ignored_generation;

/* ---- export ---- */

static enum err copy_out(int in, int out, const char *path)
{
    uint8_t block[64 << 10];
    ssize_t n;

    while ((n = read(in, block, sizeof block)) > 0)
        for (ssize_t at = 0, put; at < n; at += put)
            if ((put = write(out, block + at, (size_t)(n - at))) < 0)
                return repository_failed(path);
    return n == 0 && fsync(out) == 0 ? OK : repository_failed(path);
}

/* The file that the export is going to replace or create, which is the target if `named` is a symbolic link. */
static enum err resolve_output(const char *repository, const char *named, char out[VFS_PATH_MAX])
{
    char root[VFS_PATH_MAX];
    struct stat about;

    if (lstat(named, &about) != 0)
        return snprintf(out, VFS_PATH_MAX, "%s", named) < VFS_PATH_MAX ? OK : err_set(ERR_INVALID, "the path is too long");
    if (stat(named, &about) != 0 || !S_ISREG(about.st_mode))
        return err_set(ERR_INVALID, "%s is not a regular file", named);
    if (realpath(named, out) == NULL)
        return repository_failed(named);
    if (fnmatch("*.rdb", out, 0) != 0 && realpath(repository, root) != NULL && strncmp(out, root, strlen(root)) == 0 &&
        out[strlen(root)] == '/')
        return err_set(ERR_INVALID, "%s may belong to the repository: name another file", named);
    return OK;
}

/* Empties and locks the temporary file, which an interrupted export may have left. Another export may be writing it, or has renamed it. */
static enum err claim(int fd, const char *part)
{
    struct stat opened, named;

    if ((flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) || fstat(fd, &opened) != 0 || stat(part, &named) != 0 ||
        opened.st_ino != named.st_ino)
        return err_set(ERR_EXISTS, "another export is writing %s", part);
    return ftruncate(fd, 0) == 0 ? OK : repository_failed(part);
}

static enum err fill_and_rename(const char *from, int out, const char *part, const char *to)
{
    int in = open(from, O_RDONLY | O_CLOEXEC);
    enum err e = in < 0 ? repository_failed(from) : copy_out(in, out, part);

    if (in >= 0)
        close(in);
    if (e == OK && rename(part, to) != 0)
        e = repository_failed(to);
    if (e != OK)
        (void)unlink(part);
    return e;
}

/* Under its name when it is whole. */
static enum err place_file(const char *from, const char *to)
{
    char part[VFS_PATH_MAX];
    int out;
    enum err e;

    if (snprintf(part, sizeof part, "%s.unfinished", to) >= (int)sizeof part)
        return err_set(ERR_INVALID, "the path is too long");
    if ((out = open(part, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)) < 0)
        return repository_failed(part);
    if ((e = claim(out, part)) == OK)
        e = fill_and_rename(from, out, part, to);
    if (close(out) != 0 && e == OK)
        e = repository_failed(to);
    return e == OK ? folder_sync_name(to) : e;
}

static enum err gather(const struct repository *r, const struct plan *plan, const struct helper *h)
{
    const struct keys_from from = {.repository = r, .program = server_program, .sources = plan->sources};
    const struct link_options to = helper_options_link(h);
    struct progress progress = {.what = "gathering", .unit = "keys"};
    struct functions functions = {.count = 0};
    struct keys_copy c = {.replace = true, .rows = true, .progress = &progress, .functions = &functions};
    enum err e;

    TRY(target_open(&to, &c.to));
    progress_start(&progress);
    e = keys_copy_sources(&c, &from);
    (void)progress_stop(&progress);
    if (e == OK)
        e = functions_load(&functions, c.to, true);
    target_close(c.to);
    functions_free(&functions);
    return e;
}

static enum err export_all(const struct repository *r, const struct plan *plan, struct helper *h, const char *dir, const char *to)
{
    char path[VFS_PATH_MAX], output[VFS_PATH_MAX];
    struct answer reply;
    uint64_t keys;

    TRY(resolve_output(repository_path(r), to, output));
    if (plan->backup->cluster)
        TRY(gather(r, plan, h));
    TRY(keys_count(helper_link(h), &keys));
    TRY(link_ask(helper_link(h), &reply, "CONFIG", "SET", "rdb-format", format));
    answer_free(&reply);
    TRY(link_ask(helper_link(h), &reply, "SAVE"));
    answer_free(&reply);
    vfs_path(path, dir, DUMP_NAME);
    TRY(place_file(path, output));
    printf("%s: %" PRIu64 " keys in %s\n", plan->backup->name, keys, to);
    return OK;
}

static enum err open_empty(char dir[VFS_PATH_MAX], struct helper **out)
{
    const struct helper_options o = {.program = server_program, .dir = dir};

    TRY(helper_folder(NULL, dir));
    return helper_start(&o, out);
}

static enum err export(const char **words, size_t count)
{
    struct plan_options o = {.name = words[1], .owner = owner_name, .added_masters = added_masters, .abandoned_moves = abandoned_moves};
    struct helper_data d = {.program = server_program};
    char dir[VFS_PATH_MAX];
    struct repository *r;
    struct plan plan;
    struct helper *h;
    enum err e;

    (void)count;
    if (strcmp(format, "redis") != 0 && strcmp(format, "valkey") != 0 && strcmp(format, "redis-8.6") != 0 &&
        strcmp(format, "valkey-9.0") != 0)
        return err_set(ERR_INVALID, "--format %s: the format must be redis, valkey, redis-8.6 or valkey-9.0", format);
    TRY(until_merge(&until_text, before_text));
    o.until = until_text;
    o.allow_incomplete = allow_incomplete;
    o.ignored_generation = (uint64_t)ignored_generation;
    o.access = (struct running_access){.link = &asked, .logs_in = part_names_node(&asked)};
    TRY(repository_open(words[0], REPOSITORY_READ, &r));
    e = plan_make(r, &o, &plan);
    if (e != OK) {
        repository_close(r);
        return e;
    }
    d.repository = r;
    d.source = plan.sources.all;
    e = plan.backup->cluster ? open_empty(dir, &h) : helper_open_node(&d, dir, &h);
    if (e == OK) {
        e = export_all(r, &plan, h, dir, words[2]);
        helper_stop(h);
        folder_remove(dir);
    }
    plan_free(&plan);
    repository_close(r);
    return e;
}

int part_export(int argc, char **argv)
{
    static const struct option_row rows[] = {
        REPOSITORY_ROWS,
        {"--until", NULL, OPTION_TEXT, &until_text, "TIME", "apply the archived log up to this time, as restore does"},
        UNTIL_BEFORE_ROW(&before_text),
        OWNER_ROW(&owner_name),
        PLAN_ADDED_ROW(&added_masters),
        PLAN_ABANDONED_ROW(&abandoned_moves),
        PLAN_INCOMPLETE_ROW(&allow_incomplete),
        PLAN_GENERATION_ROW(&ignored_generation),
        {"--format", NULL, OPTION_TEXT, &format, "WORD",
         "redis (the default) or valkey; redis-8.6 or valkey-9.0 for those and earlier versions"},
        {"--server", NULL, OPTION_TEXT, &server_program, "FILE",
         "the cairn-server that reads the backup (default: the one next to this program)"},
    };
    static const struct command_words c = {
        .usage = "export [OPTIONS] REPOSITORY NAME FILE",
        .about = "Writes the backup NAME (or \"latest\") as an RDB file, for Redis 7.0 and later. A cluster's backup becomes one file.\n"
                 "With --until, the node at --host and --port is asked for writes that the repository lacks.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .link = &asked, .least = 3, .most = 3};

    return part_run(&c, argc, argv, export);
}

/* ---- import ---- */

static enum err import_all(struct helper *h)
{
    struct progress progress = {.what = "importing", .unit = "keys"};
    struct functions functions = {.count = 0};
    struct keys_copy c = {.from = helper_link(h), .replace = key_replace, .progress = &progress, .functions = &functions};
    struct target_figures done;
    enum err e;

    TRY(keys_count(c.from, &progress.total));
    TRY(target_open(&asked, &c.to));
    e = target_is_empty(c.to, &c.rows);
    if (e == OK)
        e = target_watch_evictions(c.to, c.rows);
    progress_start(&progress);
    if (e == OK)
        e = keys_copy(&c);
    target_figures(c.to, &done);
    printf("%" PRIu64 " keys imported in %.1f s, %" PRIu64 " were there and stay%s\n", done.restored, progress_stop(&progress), done.kept,
           done.kept > 0 ? " (--replace overwrites them)" : "");
    if (e == OK)
        e = functions_load(&functions, c.to, key_replace);
    if (e == OK)
        e = target_check_evictions(c.to);
    functions_free(&functions);
    target_close(c.to);
    return e;
}

static enum err import(const char **words, size_t count)
{
    struct findings unknown = {.keys_shown_max = FINDINGS_KEYS_SHOWN};
    struct dump_file dump;
    enum err e;

    (void)count;
    TRY(dump_file_open(&dump, words[0], server_program, &unknown));
    findings_end(&unknown);
    if (unknown.counts[FINDING_KEY] > 0 && !skip_unknown)
        e = err_set(ERR_INVALID, "%" PRIu64 " keys or commands are not supported, so nothing was imported. --skip-unknown leaves them out",
                    unknown.counts[FINDING_KEY]);
    else
        e = import_all(dump.server);
    dump_file_close(&dump);
    return e;
}

int part_import(int argc, char **argv)
{
    static const struct option_row rows[] = {
        {"--replace", NULL, OPTION_FLAG, &key_replace, NULL, "overwrite existing keys and function libraries"},
        {"--skip-unknown", NULL, OPTION_FLAG, &skip_unknown, NULL, "leave out keys and commands that Cairn does not support"},
        {"--server", NULL, OPTION_TEXT, &server_program, "FILE",
         "the cairn-server that reads the file (default: the one next to this program)"},
    };
    static const struct command_words c = {
        .usage = "import [OPTIONS] FILE",
        .about = "Imports the keys and function libraries of an RDB file, an append-only file or an appendonlydir into a running\n"
                 "node or cluster. The data is first unpacked in TMPDIR, which must have enough free space.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .link = &asked, .least = 1, .most = 1};

    return part_run(&c, argc, argv, import);
}
