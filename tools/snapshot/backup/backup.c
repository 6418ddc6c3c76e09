/*
 * backup.c - cairn-snapshot backup: snapshots of all nodes, one moment for all, then their files, then the manifest.
 *
 *   BEGIN on every node        each links its files; clients go on
 *   PAUSE, CUT, PAUSE 0        a cluster only: for a round trip no master takes a write
 *   FILES, READ ...            node by node, into the repository
 *   the manifest               from here on there is a backup
 *
 * With --from-replicas the masters are only paused, until their replicas have all their writes and are cut.
 *
 * Slots that change their owner between the nodes' snapshots would be in two of them or in none: then the backup fails.
 */
#include "tools/snapshot/client/parts.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "tools/snapshot/backup/currency.h"
#include "tools/snapshot/backup/fetch.h"
#include "tools/snapshot/backup/pause.h"
#include "tools/snapshot/backup/replicas.h"
#include "tools/snapshot/backup/report.h"
#include "tools/snapshot/client/identity.h"
#include "tools/snapshot/client/master.h"
#include "tools/snapshot/repository/naming.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>

enum { KEEP_ALIVE_MS = 10000, CATCH_UP_MS_MAX = 60000, PAUSED_CATCH_UP_MS_MAX = 2000, EMPTY_MASTER_S_MAX = 5, NICE = 10 };

struct backup {
    struct fetch fetch;
    struct manifest manifest;
    struct link **links;   /* by node: from where its files are copied */
    struct link **masters; /* by node: the same links, or with --from-replicas those to their masters */
    size_t count, copied; /* nodes */
    msec_t spoken_ms;
    int64_t paused_us;
};

static struct link_options asked;
static uint64_t rate_max = 50 << 20; /* what two cores do beside clients that want all of them */
static bool one_node, no_pause, from_replicas, allow_uncommitted;

/* ---- Nodes ---- */

static enum err add_node(struct backup *b, struct link *take_l)
{
    struct manifest_node *n;

    b->links = xrealloc(b->links, (b->count + 1) * sizeof *b->links);
    b->masters = xrealloc(b->masters, (b->count + 1) * sizeof *b->masters);
    b->masters[b->count] = take_l;
    b->links[b->count++] = take_l;
    n = manifest_add_node(&b->manifest);
    snprintf(n->address, sizeof n->address, "%s", link_address(take_l));
    return b->manifest.cluster ? nodes_self(take_l, n->id, &n->slots) : OK;
}

/* A master without slots is not backed up and need not be reachable. But it has keys if it is importing its first slot. */
static enum err check_not_importing(const struct cluster_master *m)
{
    char id[MANIFEST_NODE_ID_BYTES + 1];
    struct buf slots = {0};
    struct link_options brief = asked;
    struct link *l = NULL;
    enum err e;

    if (brief.timeout_s <= 0 || brief.timeout_s > EMPTY_MASTER_S_MAX)
        brief.timeout_s = EMPTY_MASTER_S_MAX;
    if ((e = identity_connect(&brief, m, &l)) == OK)
        e = nodes_self(l, id, &slots);
    if (e != OK && e != ERR_BUSY)
        fprintf(stderr, "cairn-snapshot backup: warning: cannot check whether a master without slots has keys: %s\n", err_text());
    buf_free(&slots);
    link_close(l);
    return e == ERR_BUSY ? e : OK;
}

static enum err connect_masters(struct backup *b, struct link *seed)
{
    struct cluster_masters m;
    enum err e = OK;

    TRY(nodes_refuse_copy(seed));
    TRY(nodes_all_masters(seed, &asked, &m));
    for (size_t i = 0; i < m.count && e == OK; i++)
        e = m.masters[i].has_slots ? OK : check_not_importing(&m.masters[i]);
    nodes_free(&m);
    TRY(e);
    TRY(nodes_masters(seed, &asked, &m));
    for (size_t i = 0; i < m.count && e == OK; i++) {
        struct link *l;

        e = identity_connect(&asked, &m.masters[i], &l);
        if (e == OK)
            e = add_node(b, l);
        if (e == OK && strcmp(b->manifest.nodes[i].id, m.masters[i].id) != 0)
            e = err_set(ERR_BUSY, "%s is no longer a master: run the backup again", link_address(l));
        if (e == OK && from_replicas)
            e = replicas_choose(l, m.masters[i].id, &asked, &b->links[i]);
    }
    nodes_free(&m);
    return e;
}

static enum err connect_all(struct backup *b)
{
    struct group_info group = {.is_group = false};
    struct link *seed;
    enum err e = one_node ? link_open(&asked, &seed) : master_connect(&asked, &seed);

    if (e == ERR_BUSY)
        return err_context(e, "only --one-node can take a backup now");
    TRY(e);
    e = nodes_in_cluster(seed, &b->manifest.cluster);
    if (e == OK && b->manifest.cluster && !one_node) {
        e = connect_masters(b, seed);
        link_close(seed);
        return e;
    }
    if (e == OK && from_replicas && !one_node)
        e = master_ask_group(seed, &group);
    if (e == OK && from_replicas && !group.is_group)
        e = err_set(ERR_INVALID, "--from-replicas is for a whole cluster or group: to back up one replica, connect to it without that "
                                 "option");
    if (e == OK)
        e = replicas_check(seed);
    if (e != OK) {
        link_close(seed);
        return e;
    }
    TRY(add_node(b, seed));
    return from_replicas ? master_connect_replica(&asked, &group, &b->links[0]) : OK;
}

/* ---- The moment ---- */

/* The same of every node, at the same time. */
static enum err all_ask(struct backup *b, struct link **links, const char *const *words, size_t count)
{
    struct buf request = {0};
    enum err e = OK;

    words_append_str(&request, words, count);
    for (size_t i = 0; i < b->count && e == OK; i++)
        e = link_send(links[i], &request);
    buf_free(&request);
    for (size_t i = 0; i < b->count && e == OK; i++) {
        struct answer r;

        e = link_read(links[i], &r);
        if (e == OK)
            answer_free(&r);
    }
    return e;
}

#define ALL(b, links, ...) \
    all_ask((b), (b)->links, (const char *const[]){__VA_ARGS__}, sizeof((const char *const[]){__VA_ARGS__}) / sizeof(const char *))

static enum err catch_up(struct backup *b, msec_t most_ms)
{
    msec_t deadline_ms = clock_steady_ms() + most_ms;

    for (size_t i = 0; i < b->count && from_replicas; i++)
        TRY(replicas_await(b->masters[i], b->links[i], deadline_ms));
    return OK;
}

static enum err cut_paused(void *backup)
{
    struct backup *b = backup;

    TRY(catch_up(b, PAUSED_CATCH_UP_MS_MAX));
    return ALL(b, links, "SNAPSHOT", "CUT");
}

static enum err cut(struct backup *b)
{
    TRY(catch_up(b, CATCH_UP_MS_MAX));
    if (b->count == 1 || no_pause)
        return ALL(b, links, "SNAPSHOT", "CUT");
    return pause_during(b->masters, b->count, &b->paused_us, cut_paused, b);
}

static enum err slots_check(struct backup *b)
{
    for (size_t i = 0; i < b->count && b->manifest.cluster; i++) {
        const struct manifest_node *n = &b->manifest.nodes[i];
        char id[MANIFEST_NODE_ID_BYTES + 1];
        struct buf slots = {0};
        enum err e = nodes_self(b->masters[i], id, &slots);

        if (e == OK && (strcmp(id, n->id) != 0 || !slice_equal(buf_slice(&slots), buf_slice(&n->slots))))
            e = err_set(ERR_BUSY, "%s: slots have moved while the snapshot was taken: run the backup again", n->address);
        buf_free(&slots);
        TRY(e);
    }
    return OK;
}

/* A slot may have moved between the looks at its two nodes, or to a master that had none when the masters were listed. */
static enum err coverage_check(struct backup *b)
{
    bool missing[SLOTS], seen[SLOTS] = {false}, owned[SLOTS], twice = false;

    TRY(nodes_assigned(b->masters[0], missing));
    for (size_t i = 0; i < b->count; i++) {
        manifest_slots(&b->manifest.nodes[i], owned);
        for (unsigned slot = 0; slot < SLOTS; slot++) {
            twice |= owned[slot] && seen[slot];
            seen[slot] |= owned[slot];
            missing[slot] &= !owned[slot];
        }
    }
    if (twice || memchr(missing, true, sizeof missing) != NULL)
        return err_set(ERR_BUSY, "slots have moved while the snapshot was taken: run the backup again");
    return OK;
}

/* The greatest configuration epoch with which each slot is claimed, according to any of the masters. */
struct slot_epochs {
    const struct manifest *manifest;
    uint64_t of_backup[SLOTS], of_others[SLOTS];
};

static enum err epochs_add(void *slot_epochs, const struct nodes_row *row)
{
    struct slot_epochs *all = slot_epochs;
    uint64_t *epochs = row->myself ? all->of_backup : all->of_others;
    bool owned[SLOTS];

    if (row->slots[0] == '\0')
        return OK;
    for (size_t i = 0; i < all->manifest->count && !row->myself; i++)
        if (strcmp(all->manifest->nodes[i].id, row->id) == 0)
            return OK; /* it speaks for itself */
    memset(owned, 0, sizeof owned);
    manifest_slots_add(row->slots, owned);
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (owned[slot] && row->epoch > epochs[slot])
            epochs[slot] = row->epoch;
    return OK;
}

/* A master that is cut off from its cluster does not know that it has been replaced, but the other masters do. */
static enum err successors_check(struct backup *b)
{
    struct slot_epochs epochs = {.manifest = &b->manifest};

    for (size_t i = 0; i < b->count; i++)
        TRY(nodes_each(b->masters[i], &epochs, epochs_add));
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (epochs.of_others[slot] > epochs.of_backup[slot])
            return err_set(ERR_BUSY, "the master of slot %u has been replaced: run the backup again, through another node", slot);
    return OK;
}

/* For each node of the backup: how many of the others list it as a master with slots. */
struct recognition {
    const struct manifest *manifest;
    size_t *counts;
};

static enum err recognition_add(void *recognition, const struct nodes_row *row)
{
    const struct recognition *r = recognition;

    for (size_t i = 0; i < r->manifest->count && !row->myself && row->slots[0] != '\0'; i++)
        r->counts[i] += strcmp(r->manifest->nodes[i].id, row->id) == 0;
    return OK;
}

/* A replica that was removed or cut off can make itself a master with the greatest epoch, and still lists the others. */
static enum err membership_check(struct backup *b)
{
    struct recognition r = {.manifest = &b->manifest, .counts = xcalloc(b->count, sizeof *r.counts)};
    enum err e = OK;

    for (size_t i = 0; i < b->count && e == OK; i++)
        e = nodes_each(b->masters[i], &r, recognition_add);
    for (size_t i = 0; i < b->count && e == OK; i++)
        if (2 * r.counts[i] < b->count - 1)
            e = err_set(ERR_BUSY, "most other masters do not know %s as a master: run the backup again, through another node",
                        b->manifest.nodes[i].address);
    free(r.counts);
    return e;
}

static enum err take(struct backup *b)
{
    TRY(ALL(b, links, "SNAPSHOT", "BEGIN"));
    TRY(cut(b));
    b->manifest.time_ms = clock_ms(CLOCK_REALTIME);
    TRY(slots_check(b));
    if (!b->manifest.cluster || one_node)
        return OK;
    TRY(coverage_check(b));
    TRY(successors_check(b));
    return membership_check(b);
}

/* ---- The files ---- */

/* Firewalls and nodes of earlier versions close connections that are silent for long, and that would end their snapshots. */
static enum err keep_alive(void *context)
{
    struct backup *b = context;
    msec_t now = clock_steady_ms();

    if (now - b->spoken_ms < KEEP_ALIVE_MS)
        return OK;
    b->spoken_ms = now;
    for (size_t i = 0; i < b->count; i++) {
        struct answer r;

        if (i >= b->copied) {
            TRY(link_ask(b->links[i], &r, "PING"));
            answer_free(&r);
        }
        if ((i < b->copied || b->masters[i] != b->links[i]) && link_ask(b->masters[i], &r, "PING") == OK)
            answer_free(&r); /* this connection is only needed for the report at the end */
    }
    return OK;
}

static enum err end(struct link *l)
{
    struct answer r;

    TRY(link_ask(l, &r, "SNAPSHOT", "END"));
    answer_free(&r);
    return OK;
}

static enum err copy(struct backup *b)
{
    struct fetch *f = &b->fetch;

    for (size_t i = 0; i < b->count; i++) {
        TRY(fetch_list(b->links[i], allow_uncommitted, &b->manifest.nodes[i]));
        f->progress.total += fetch_missing(f, &b->manifest.nodes[i]);
    }
    f->progress.what = "copying";
    f->progress.rate_max = rate_max;
    f->between = keep_alive;
    f->context = b;
    progress_start(&f->progress);
    for (size_t i = 0; i < b->count; i++) {
        TRY(fetch_files(f, b->links[i], &b->manifest.nodes[i]));
        TRY(end(b->links[i]));
        b->copied++;
    }
    return OK;
}

/* ---- All of it ---- */

static void report(struct backup *b, double seconds)
{
    const struct fetch *f = &b->fetch;
    char copied[PROGRESS_TEXT_MAX], there[PROGRESS_TEXT_MAX];

    printf("%s: %zu %s, copied %" PRIu64 " files (%s) in %.1f s, %" PRIu64 " (%s) were there already\n", b->manifest.name, b->count,
           b->count == 1 ? "node" : "nodes", f->copied, progress_bytes(f->copied_bytes, copied), seconds, f->there,
           progress_bytes(f->there_bytes, there));
    if (b->paused_us > 0)
        printf("writes were paused for %.1f ms\n", (double)b->paused_us / 1000);
}

static enum err archives(struct link *master, bool *out)
{
    struct answer info;

    TRY(link_ask(master, &info, "INFO", "archive"));
    *out = answer_info(&info, "archive_enabled")[0] == '1';
    answer_free(&info);
    return OK;
}

static enum err warn_of_missing_archives(const struct backup *b)
{
    bool any = false, own;

    for (size_t i = 0; i < b->count && b->count > 1 && !any; i++)
        TRY(archives(b->masters[i], &any));
    for (size_t i = 0; i < b->count && any; i++) {
        TRY(archives(b->masters[i], &own));
        if (!own)
            fprintf(stderr, "cairn-snapshot backup: warning: %s has no archive-repository, unlike other masters, so the cluster has no "
                            "point-in-time recovery\n", link_address(b->masters[i]));
    }
    return OK;
}

static enum err run(const char **words, size_t count)
{
    struct backup b = {.count = 0};
    double seconds = 0;
    enum err e;

    (void)count;
    (void)setpriority(PRIO_PROCESS, 0, NICE); /* it may run beside a node */
    TRY(repository_open(words[0], REPOSITORY_ADD, &b.fetch.repository));
    e = connect_all(&b);
    if (e == OK)
        e = warn_of_missing_archives(&b);
    if (e == OK)
        e = take(&b);
    if (e == OK) {
        e = copy(&b);
        seconds = progress_stop(&b.fetch.progress);
    }
    if (e == OK)
        e = naming_save(b.fetch.repository, &b.manifest);
    if (e == OK) {
        report(&b, seconds);
        e = currency_check(repository_stored(b.fetch.repository), &b.manifest, one_node || allow_uncommitted);
    }
    for (size_t i = 0; i < b.count; i++) {
        if (e == OK)
            report_to(b.masters[i], "SAVED", b.manifest.time_ms);
        if (b.links[i] != b.masters[i])
            link_close(b.links[i]);
        link_close(b.masters[i]);
    }
    free(b.links);
    free(b.masters);
    manifest_free(&b.manifest);
    repository_close(b.fetch.repository);
    return e;
}

int part_backup(int argc, char **argv)
{
    static const struct option_row rows[] = {
        REPOSITORY_ROWS,
        {"--rate", NULL, OPTION_BYTES, &rate_max, "BYTES",
         "limit the bytes copied per second, for example 20mb (default: 50mb; 0: no limit)"},
        {"--one-node", NULL, OPTION_FLAG, &one_node, NULL,
         "in a cluster or group, back up only the node that you connect to, which may be a replica"},
        {"--from-replicas", NULL, OPTION_FLAG, &from_replicas, NULL,
         "in a cluster or group, back up a replica of each master instead of the master"},
        {"--no-pause", NULL, OPTION_FLAG, &no_pause, NULL,
         "do not pause writes; the nodes' snapshots may then differ by some milliseconds"},
        {"--allow-uncommitted", NULL, OPTION_FLAG, &allow_uncommitted, NULL,
         "back up a stalled synchronous shard, including writes that may never be committed"},
    };
    static const struct command_words c = {
        .usage = "backup [OPTIONS] REPOSITORY",
        .about = "Backs up a running node, the master of its group, or all masters of its cluster, into REPOSITORY.\n"
                 "This is a directory or s3://BUCKET/FOLDER, and is created if necessary.\n"
                 "Only files that the repository lacks are copied.\n"
                 "Clients are served during the backup, but in a cluster writes are paused for one network round trip.\n"
                 "The user needs the permissions +snapshot +info +ping, and in a cluster also +cluster|nodes.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .link = &asked, .least = 1, .most = 1,
    };

    return part_run(&c, argc, argv, run);
}
