/*
 * restore.c - cairn-snapshot restore: one node of a backup becomes a data folder.
 *
 * A cluster's node gets a nodes.conf with a new id and its old slots. Given the addresses of all restored masters, it names them too, by
 * ids that every run of the command finds by itself; so the nodes know each other when they start.
 */
#include "tools/snapshot/parts.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/num.h"
#include "base/rng.h"
#include "tools/snapshot/helper.h"
#include "tools/snapshot/keys.h"
#include "tools/snapshot/masters.h"
#include "tools/snapshot/place.h"

#include <stdlib.h>
#include <sys/random.h>

enum { BUS_PORT_OFFSET = 10000 };

static long node_number;
static const char *node_addresses, *key_pattern, *server_program, *until_text;
static bool key_replace, added_masters;
static uint64_t rate_max;
static struct link_options asked;

/* ---- nodes.conf ---- */

/* Two clusters of one backup have different addresses, and so different ids. */
static void node_id(const struct manifest *m, size_t i, char out[MANIFEST_NODE_ID_BYTES + 1])
{
    struct buf text = {0};
    struct rng rng;
    uint64_t seed;

    buf_append_format(&text, "%s %s %zu", m->name, node_addresses != NULL ? node_addresses : "", i);
    seed = hash_sum(buf_slice(&text));
    if (node_addresses == NULL)
        check(getrandom(&seed, sizeof seed, 0) == sizeof seed);
    rng_seed(&rng, seed);
    rng_hex(&rng, out, MANIFEST_NODE_ID_BYTES);
    out[MANIFEST_NODE_ID_BYTES] = '\0';
    buf_free(&text);
}

/* The i-th of "host:port,host:port,..."; "" if there is no list. */
static enum err address_of(const struct manifest *m, size_t i, struct buf *out)
{
    const char *at = node_addresses, *end, *colon;
    int64_t port;

    if (at == NULL) {
        buf_append_str(out, ":0@0");
        return OK;
    }
    for (size_t k = 0; k < i && at != NULL; k++)
        at = (at = strchr(at, ',')) != NULL ? at + 1 : NULL;
    end = at != NULL ? at + strcspn(at, ",") : NULL;
    colon = at != NULL ? memrchr(at, ':', (size_t)(end - at)) : NULL;
    if (colon == NULL || colon == at || !num_parse_i64(slice_of(colon + 1, (size_t)(end - colon - 1)), &port) || port < 1 || port > 65535 ||
        (i + 1 == m->count && *end != '\0'))
        return err_set(ERR_INVALID, "--nodes takes %zu addresses, as 10.0.0.1:6379,10.0.0.2:6379", m->count);
    buf_append_format(out, "%.*s@%d", (int)(end - at), at, (int)port + BUS_PORT_OFFSET);
    return OK;
}

/* Ranges of all slots that the node had not: keys of them may be there if slots were moving. The node drops those. */
static void other_slots(const struct manifest_node *n, struct buf *out)
{
    bool owned[SLOTS];

    manifest_slots(n, owned);
    for (unsigned i = 0, last; i < SLOTS; i = last) {
        for (last = i; last < SLOTS && !owned[last]; last++)
            continue;
        if (last > i)
            buf_append_format(out, "%s%u-%u", out->size > 0 ? "," : "", i, last - 1);
        last += last == i;
    }
}

static enum err nodes_conf(const struct manifest *m, size_t self, struct buf *out)
{
    struct buf others = {0};

    for (size_t i = 0; i < m->count; i++) {
        char id[MANIFEST_NODE_ID_BYTES + 1];

        if (i != self && node_addresses == NULL)
            continue;
        node_id(m, i, id);
        buf_append_format(out, "%s ", id);
        TRY(address_of(m, i, out));
        buf_append_format(out, " %smaster - 0 0 %zu connected %s\n", i == self ? "myself," : "", i + 1,
                          (const char *)m->nodes[i].slots.data);
    }
    other_slots(&m->nodes[self], &others);
    buf_append_format(out, "vars currentEpoch %zu lastVoteEpoch 0", m->count);
    if (others.size > 0)
        buf_append_format(out, " droppingSlots %.*s", (int)others.size, (const char *)others.data);
    buf_append_str(out, "\n");
    buf_free(&others);
    return OK;
}

/* ---- Keys into a running node ---- */

static enum err restore_keys(const struct repository *r, const struct manifest *m, const struct until *u)
{
    struct helper_data d = {.repository = r, .program = server_program, .until = *u};
    struct progress progress = {.what = "restoring", .unit = "keys"};
    struct keys_copy c = {.pattern = key_pattern, .replace = key_replace, .progress = &progress};
    struct target_figures done;
    enum err e;

    TRY(target_open(&asked, &c.to));
    e = strcmp(key_pattern, "*") == 0 ? target_is_empty(c.to, &c.rows) : OK;
    progress_begin(&progress);
    if (e == OK)
        e = node_number > (long)m->count ? err_set(ERR_INVALID, "backup %s has %zu nodes", m->name, m->count) : OK;
    for (size_t i = 0; i < m->count && e == OK; i++)
        if (node_number == 0 || (size_t)node_number == i + 1) {
            d.node = &m->nodes[i];
            e = keys_copy_node(&c, &d, m->cluster);
        }
    target_figures(c.to, &done);
    printf("%s: %llu keys restored in %.1f s, %llu were there and stay%s\n", m->name, (unsigned long long)done.restored,
           progress_end(&progress), (unsigned long long)done.kept, done.kept > 0 ? " (--replace overwrites them)" : "");
    target_close(c.to);
    return e;
}

/* ---- A data folder ---- */

static void report(const struct manifest *m, size_t i, const char *dir, uint64_t bytes, double seconds)
{
    const struct manifest_node *n = &m->nodes[i];
    char size[PROGRESS_TEXT_MAX], rate[PROGRESS_TEXT_MAX];

    printf("%s: node %zu (%s) restored to %s: %s in %.1f s, %s/s\n", m->name, i + 1, n->address, dir, progress_bytes(bytes, size), seconds,
           progress_bytes((uint64_t)((double)bytes / seconds), rate));
    printf("start it with: cairn-server --dir %s%s", dir, m->cluster ? " --cluster-enabled yes" : "");
    if (n->databases != 16)
        printf(" --databases %llu", (unsigned long long)n->databases);
    printf("\n");
    if (m->cluster && m->count > 1 && node_addresses == NULL)
        printf("then let the restored nodes meet: redis-cli -p PORT CLUSTER MEET HOST PORT-OF-ANOTHER\n");
}

static enum err restore_node(const struct repository *r, const struct manifest *m, const struct until *u, const char *dir)
{
    size_t i = node_number > 0 ? (size_t)node_number - 1 : 0;
    struct progress progress = {.what = "restoring", .rate_max = rate_max};
    struct buf conf = {0};
    bool owned[SLOTS];
    struct place p = {.repository = r, .until = *u, .progress = &progress};
    enum err e = OK;

    if (i >= m->count)
        return err_set(ERR_INVALID, "backup %s has %zu nodes", m->name, m->count);
    if (node_number == 0 && m->count > 1)
        return err_set(ERR_INVALID, "backup %s has %zu nodes: restore each to a folder of its own, with --node 1 to --node %zu", m->name,
                       m->count, m->count);
    p.node = &m->nodes[i];
    for (size_t k = 0; k < p.node->count; k++)
        progress.total += p.node->files[k].bytes;
    if (m->cluster) {
        manifest_slots(p.node, owned);
        p.until.slots = owned;
        e = nodes_conf(m, i, &conf);
    }
    p.nodes_conf = buf_slice(&conf);
    progress_begin(&progress);
    if (e == OK)
        e = place_node(&p, dir);
    if (e == OK)
        report(m, i, dir, progress.done, progress_end(&progress));
    buf_free(&conf);
    return e;
}

static enum err run(const char **words, size_t count)
{
    const struct until_options o = {.name = words[1], .text = until_text, .node = node_number > 0 ? (size_t)node_number - 1 : 0};
    struct repository *r;
    struct manifest m;
    struct until u;
    enum err e;

    if ((key_pattern != NULL) == (count == 3))
        return err_set(ERR_INVALID, "%s", key_pattern != NULL ? "--keys restores into a running node: name no folder" : "name a folder");
    if (added_masters && key_pattern == NULL)
        return err_set(ERR_INVALID, "--added-masters needs --keys: restore with --keys '*' into an empty cluster");
    TRY(repository_open(words[0], REPOSITORY_READ, &r));
    e = until_load(r, &o, &u, &m);
    if (e == OK) {
        if ((e = masters_settle(r, added_masters, &u, &m)) == OK)
            e = key_pattern != NULL ? restore_keys(r, &m, &u) : restore_node(r, &m, &u, words[2]);
        manifest_free(&m);
    }
    repository_close(r);
    return e;
}

int part_restore(int argc, char **argv)
{
    static const struct option_row rows[] = {
        {"--node", NULL, OPTION_NUMBER, &node_number, "N", "which node of a cluster's backup, as \"show\" numbers them"},
        {"--nodes", NULL, OPTION_TEXT, &node_addresses, "LIST",
         "where the restored masters will listen, all of them in their order: IP:PORT,IP:PORT,..."},
        REPOSITORY_ROWS,
        {"--until", NULL, OPTION_TEXT, &until_text, "TIME", "go on from the backup with the archived log: '2026-12-31 23:59:59' (UTC), a "
                                                           "position, latest or all"},
        MASTERS_ROW(&added_masters),
        {"--rate", NULL, OPTION_BYTES, &rate_max, "BYTES", "write at most so much a second, as 20mb (no limit)"},
        {"--keys", NULL, OPTION_TEXT, &key_pattern, "PATTERN", "put the keys that match (as in KEYS) into the node or cluster below"},
        {"--replace", NULL, OPTION_FLAG, &key_replace, NULL, "with --keys: overwrite keys that are there"},
        {"--server", NULL, OPTION_TEXT, &server_program, "FILE", "with --keys: the cairn-server that reads the backup (the one beside)"},
    };
    static const struct command_words c = {
        .usage = "restore [OPTIONS] REPOSITORY NAME DIR, or restore --keys PATTERN [OPTIONS] REPOSITORY NAME",
        .about = "Makes a data folder of the backup NAME (or \"latest\"). DIR is empty or not there; a cairn-server starts with it.\n"
                 "Of a cluster's backup each node is restored by itself. With --nodes, the same for each, the nodes find each other.\n"
                 "--keys '*' restores to a cluster of any shape.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .link = &asked, .least = 2, .most = 3};

    return part_run(&c, argc, argv, run);
}
