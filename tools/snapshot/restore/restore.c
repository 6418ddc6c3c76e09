/*
 * restore.c - cairn-snapshot restore: a backup, or a moment after it, as data folders or as keys in a running node or cluster.
 */
#include "tools/snapshot/client/parts.h"

#include "tools/cli/link_url.h"
#include "tools/snapshot/restore/keys.h"
#include "tools/snapshot/restore/restore_folders.h"

static long node_number, replicas;
static const char *node_addresses, *key_pattern, *server_program, *until_text, *before_text, *owner_name, *source_url;
static bool key_replace, added_masters, abandoned_moves, into_empty, rejoins, allow_incomplete;
static long ignored_generation;
static uint64_t rate_max;
static struct link_options asked;

static enum err warn_if_asynchronous(void *context, struct link *master)
{
    struct answer info;
    const char *state;

    (void)context;
    TRY(link_ask(master, &info, "INFO", "replication"));
    state = answer_info(&info, "sync_state");
    if (state[0] == '\0' || strncmp(state, "off", 3) == 0)
        fprintf(stderr, "warning: the backup was taken with sync-replication yes, but %s replicates asynchronously\n",
                link_address(master));
    answer_free(&info);
    return OK;
}

static void modes_compare(const struct sources *sources, struct target *to)
{
    bool synchronous = false;

    for (size_t i = 0; i < sources->count; i++)
        synchronous = synchronous || sources->all[i].settings.synchronous;
    if (synchronous && target_each_master(to, NULL, warn_if_asynchronous) != OK)
        fprintf(stderr, "warning: the backup was taken with sync-replication yes, and the target's mode is not known: %s\n", err_text());
}

static enum err restore_keys(const struct repository *r, const struct plan *plan)
{
    struct progress progress = {.what = "restoring", .unit = "keys"};
    struct functions functions = {.count = 0};
    struct keys_copy c = {.pattern = key_pattern, .replace = key_replace, .progress = &progress};
    struct keys_from from = {.repository = r, .program = server_program, .sources = plan->sources};
    struct target_figures done;
    bool is_empty;
    enum err e;

    if (node_number > (long)plan->sources.count)
        return err_set(ERR_INVALID, "backup %s has %zu nodes", plan->backup->name, plan->sources.count);
    if (node_number > 0)
        from.only = &plan->sources.all[node_number - 1];
    TRY(target_open(&asked, &c.to));
    e = target_is_empty(c.to, &is_empty);
    if (strcmp(key_pattern, "*") == 0) {
        c.functions = &functions;
        c.rows = is_empty;
    }
    if (e == OK && into_empty && !is_empty) {
        target_close(c.to);
        return err_set(ERR_EXISTS, "the target holds keys, so nothing was restored: empty it, or use --keys '*' to add to them");
    }
    if (e == OK)
        e = target_watch_evictions(c.to, is_empty);
    progress_start(&progress);
    if (e == OK)
        e = keys_copy_sources(&c, &from);
    target_figures(c.to, &done);
    printf("%s: %llu keys restored in %.1f s, %llu were there and stay%s\n", plan->backup->name, (unsigned long long)done.restored,
           progress_stop(&progress), (unsigned long long)done.kept, done.kept > 0 ? " (--replace overwrites them)" : "");
    if (e == OK)
        e = functions_load(&functions, c.to, key_replace || into_empty);
    if (e == OK)
        e = target_check_evictions(c.to);
    if (e == OK && c.functions != NULL)
        modes_compare(&plan->sources, c.to);
    functions_free(&functions);
    target_close(c.to);
    return e;
}

static enum err words_check(size_t count)
{
    if (into_empty && (key_pattern != NULL || node_number > 0))
        return err_set(ERR_INVALID, "--into-empty restores everything: leave out --keys and --node");
    if (into_empty)
        key_pattern = "*";
    if (key_pattern != NULL && (count == 3 || replicas > 0))
        return err_set(ERR_INVALID, "%s restores into a running node: omit the directory and --replicas",
                       into_empty ? "--into-empty" : "--keys");
    if (key_pattern == NULL && count < 3)
        return err_set(ERR_INVALID, "specify a directory, or restore into a running node with --into-empty or --keys");
    if (rejoins && (key_pattern != NULL || node_addresses != NULL))
        return err_set(ERR_INVALID, "--rejoin makes the data directory of one master: leave out --keys, --into-empty and --nodes");
    if (added_masters && key_pattern == NULL)
        return err_set(ERR_INVALID, "--added-masters needs --keys: restore with --keys '*' into an empty cluster");
    return OK;
}

static enum err restore_plan(const struct repository *r, struct plan *plan, const char *dir)
{
    struct restore_folders folders = {.repository = r, .plan = plan, .dir = dir, .node = (size_t)node_number, .addresses = node_addresses,
                                      .replicas = (size_t)replicas, .rate_max = rate_max};
    struct rejoin rejoin;
    enum err e;

    TRY(plan_read_settings(r, plan));
    if (key_pattern != NULL)
        return restore_keys(r, plan);
    if (!rejoins)
        return restore_folders(&folders);
    if (owner_name == NULL && plan->backup->cluster)
        TRY(rejoin_check_cluster(&asked, r, plan));
    e = rejoin_plan(&asked, &plan->sources, folders.node, &rejoin);
    folders.node = rejoin.source + 1;
    folders.rejoin = &rejoin;
    if (e == OK)
        e = restore_folders(&folders);
    rejoin_fini(&rejoin);
    return e;
}

/* The source gets the certificates of the target, and its login unless the URL has one. */
static enum err access_choose(struct running_access *out)
{
    static char strings[LINK_URL_BYTES_MAX];
    static struct link_options source;

    source = asked;
    *out = (struct running_access){.link = &source, .logs_in = source_url != NULL || key_pattern != NULL || part_names_node(&asked)};
    out->is_target = source_url == NULL;
    if (source_url == NULL)
        return OK;
    source.socket = NULL;
    source.port = "6379";
    source.tls = false;
    if (link_url_parse(source_url, strings, &source) != OK)
        return err_set(ERR_SYNTAX, "--source takes redis://[[USER]:PASSWORD@]HOST[:PORT] or rediss://...");
    return OK;
}

static enum err run(const char **words, size_t count)
{
    struct plan_options o = {.name = words[1], .owner = owner_name, .node = (size_t)node_number,
                             .added_masters = added_masters, .abandoned_moves = abandoned_moves};
    struct repository *r;
    struct plan plan;
    enum err e;

    TRY(words_check(count));
    TRY(until_merge(&until_text, before_text));
    o.until = until_text;
    o.allow_incomplete = allow_incomplete;
    o.ignored_generation = (uint64_t)ignored_generation;
    o.target = key_pattern != NULL || rejoins ? &asked : NULL;
    TRY(access_choose(&o.access));
    TRY(repository_open(words[0], REPOSITORY_READ, &r));
    e = plan_make(r, &o, &plan);
    if (e == OK) {
        e = restore_plan(r, &plan, count == 3 ? words[2] : NULL);
        plan_free(&plan);
    }
    repository_close(r);
    return e;
}

int part_restore(int argc, char **argv)
{
    static const struct option_row rows[] = {
        {"--nodes", NULL, OPTION_TEXT, &node_addresses, "LIST", "where the restored cluster will listen, masters first: "
                                                                "IP:PORT[@CLUSTER-PORT],..."},
        {"--replicas", NULL, OPTION_NUMBER, &replicas, "N", "the number of replicas for each master in --nodes (default: 0)"},
        {"--node", NULL, OPTION_NUMBER, &node_number, "N", "restore only this node of a cluster, as numbered by \"show\""},
        {"--rejoin", NULL, OPTION_FLAG, &rejoins, NULL, "restore the shard that the running cluster at --host and --port has lost"},
        OWNER_ROW(&owner_name),
        REPOSITORY_ROWS,
        {"--until", NULL, OPTION_TEXT, &until_text, "TIME", "apply the archived log up to this point: '2026-12-31 23:59:59' (UTC), "
                                                            "'2026-12-31T23:59+02:00', '10 minutes ago', now, a log position, latest or "
                                                            "all"},
        UNTIL_BEFORE_ROW(&before_text),
        PLAN_ADDED_ROW(&added_masters),
        PLAN_ABANDONED_ROW(&abandoned_moves),
        PLAN_INCOMPLETE_ROW(&allow_incomplete),
        PLAN_GENERATION_ROW(&ignored_generation),
        {"--source", NULL, OPTION_TEXT, &source_url, "URL",
         "a running node to ask for writes that the repository lacks, as redis://HOST:PORT (default: that of --host and --port)"},
        {"--rate", NULL, OPTION_BYTES, &rate_max, "BYTES", "limit the bytes written per second, for example 20mb (default: no limit)"},
        {"--into-empty", NULL, OPTION_FLAG, &into_empty, NULL, "restore everything into a running node or cluster, which must be empty"},
        {"--keys", NULL, OPTION_TEXT, &key_pattern, "PATTERN",
         "restore the keys that match this pattern (as in KEYS) into a running node or cluster"},
        {"--replace", NULL, OPTION_FLAG, &key_replace, NULL, "with --keys: overwrite existing keys and function libraries"},
        {"--server", NULL, OPTION_TEXT, &server_program, "FILE",
         "with --keys: the cairn-server that reads the backup (default: the one next to this program)"},
    };
    static const struct command_words c = {
        .usage = "restore [OPTIONS] REPOSITORY NAME DIR, or restore --into-empty|--keys PATTERN [OPTIONS] REPOSITORY NAME",
        .about = "Restores the backup NAME (or \"latest\") into the data directory DIR, which must be empty or not exist yet.\n"
                 "For a cluster, --nodes creates a directory in DIR for each master and replica; you only need to start them.\n"
                 "--into-empty and --keys restore into a running node, or into a running cluster with any number of nodes.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .link = &asked, .least = 2, .most = 3};

    return part_run(&c, argc, argv, run);
}
