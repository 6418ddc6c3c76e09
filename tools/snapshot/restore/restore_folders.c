/*
 * restore_folders.c - masters get their data and a nodes.conf. Replicas get only the nodes.conf, and copy their master when they start.
 *
 * The folders of a whole cluster are filled under a temporary name and renamed at the end, so an interrupted command can be run again.
 */
#include "tools/snapshot/restore/restore_folders.h"

#include "base/folder.h"
#include "persistence/atomic_file.h"
#include "tools/snapshot/common/destination.h"
#include "tools/snapshot/restore/layout.h"
#include "tools/snapshot/restore/place.h"
#include "tools/snapshot/restore/steps.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <unistd.h>

#define UNFINISHED "restore.unfinished"

enum { NODES_CONF_BYTES_MAX = 16 << 20 };

struct restoring {
    const struct restore_folders *f;
    struct layout layout; /* zeroed: no cluster */
    struct progress progress;
};

/* ---- One folder ---- */

static enum err replica_place(const char *dir, struct slice nodes_conf)
{
    struct stat owner;

    TRY(folder_make(dir, 0755));
    TRY(destination_check_empty(dir));
    if (stat(dir, &owner) != 0)
        return repository_failed(dir);
    TRY(atomic_file_write(vfs_posix(), dir, "nodes.conf", nodes_conf));
    return geteuid() == 0 ? destination_give(dir, &owner) : OK;
}

static enum err node_place(struct restoring *r, size_t node, const char *dir)
{
    const struct sources *masters = &r->f->plan->sources;
    struct place p = {.repository = r->f->repository, .progress = &r->progress};
    struct buf conf = {0};
    enum err e;

    if (r->layout.count > 0)
        layout_nodes_conf(&r->layout, node, &conf);
    if (node < masters->count) {
        p.source = &masters->all[node];
        p.nodes_conf = buf_slice(&conf);
        e = place_node(&p, dir);
    } else {
        e = replica_place(dir, buf_slice(&conf));
    }
    buf_free(&conf);
    return e;
}

static void figures_print(struct restoring *r)
{
    char size[PROGRESS_TEXT_MAX], rate[PROGRESS_TEXT_MAX];
    double seconds = progress_stop(&r->progress);

    printf("restored to %s: %s in %.1f s, %s/s\n", r->f->dir, progress_bytes(r->progress.done, size), seconds,
           progress_bytes((uint64_t)((double)r->progress.done / seconds), rate));
}

static void total_add(struct restoring *r, const struct source *s)
{
    for (size_t i = 0; s->node != NULL && i < s->node->count; i++)
        r->progress.total += s->node->files[i].bytes;
}

static enum err moment_check(const struct source *own, const char *neighbour)
{
    char ours[UNTIL_TEXT_MAX], theirs[UNTIL_TEXT_MAX];

    if (!place_read_moment(neighbour, theirs))
        fprintf(stderr, "warning: cannot check that %s holds the same moment. It may have been started since its restore\n", neighbour);
    else if (strcmp(until_describe(&own->until, ours), theirs) != 0)
        return err_set(ERR_INVALID, "%s was restored %s, so the two nodes would hold different moments: restore this one in the same "
                                    "way, or restore all nodes", neighbour, theirs);
    return OK;
}

/* If the folders of the other nodes are beside this one, they must know its id. Otherwise they would form two clusters. */
static enum err neighbours_check(const struct restoring *r, size_t node)
{
    char copy[VFS_PATH_MAX - 512], path[VFS_PATH_MAX];
    const struct sources *masters = &r->f->plan->sources;
    const char *parent;

    if (snprintf(copy, sizeof copy, "%s", r->f->dir) >= (int)sizeof copy)
        return err_set(ERR_INVALID, "the path is too long");
    parent = dirname(copy);
    for (size_t i = 0; i < r->layout.count; i++) {
        struct buf conf = {0};
        bool is_there, is_stranger;

        layout_folder(&r->layout, i, parent, path);
        is_there = i != node && atomic_file_read(vfs_posix(), path, "nodes.conf", NODES_CONF_BYTES_MAX, &conf) == OK;
        is_stranger = is_there && !slice_contains(buf_slice(&conf), r->layout.nodes[node].id);
        buf_free(&conf);
        if (is_stranger)
            return err_set(ERR_INVALID, "%s was restored from another backup, with other --nodes or by an earlier version, so the two "
                                        "nodes would not form one cluster: use the same backup and addresses, or restore all nodes", path);
        if (is_there && i < masters->count && node < masters->count) /* the folder of a replica has no data */
            TRY(moment_check(&masters->all[node], path));
    }
    return OK;
}

static enum err one_restore(struct restoring *r, size_t node)
{
    const struct plan *plan = r->f->plan;
    const struct source *s = &plan->sources.all[node % plan->sources.count];

    if (r->f->addresses != NULL)
        TRY(neighbours_check(r, node));
    total_add(r, s);
    TRY(node_place(r, node, r->f->dir));
    (void)progress_stop(&r->progress);
    printf("%s: node %zu (%s) ", plan->backup->name, node + 1,
           node >= plan->sources.count ? "a replica" : s->node != NULL ? s->node->address : "added after the backup");
    figures_print(r);
    steps_print_node(r->f, &r->layout, node);
    return OK;
}

/* ---- A whole cluster ---- */

static enum err all_fill(struct restoring *r, const char *inside)
{
    char from[VFS_PATH_MAX], to[VFS_PATH_MAX];
    struct stat owner;

    if (stat(r->f->dir, &owner) != 0 || mkdir(inside, 0755) != 0)
        return repository_failed(inside);
    for (size_t i = 0; i < r->layout.count; i++) {
        layout_folder(&r->layout, i, inside, from);
        if (mkdir(from, 0755) != 0 || (geteuid() == 0 && chown(from, owner.st_uid, owner.st_gid) != 0))
            return repository_failed(from);
        TRY(node_place(r, i, from));
    }
    for (size_t i = 0; i < r->layout.count; i++) {
        layout_folder(&r->layout, i, inside, from);
        layout_folder(&r->layout, i, r->f->dir, to);
        if (rename(from, to) != 0)
            return repository_failed(to);
    }
    return destination_finish(inside);
}

static enum err all_restore(struct restoring *r)
{
    const struct sources *masters = &r->f->plan->sources;
    char inside[VFS_PATH_MAX];
    enum err e;

    if (strlen(r->f->dir) >= VFS_PATH_MAX - 512)
        return err_set(ERR_INVALID, "the path is too long");
    TRY(folder_make(r->f->dir, 0755));
    vfs_path(inside, r->f->dir, UNFINISHED);
    folder_remove(inside);
    TRY(destination_check_empty(r->f->dir));
    for (size_t i = 0; i < masters->count; i++)
        total_add(r, &masters->all[i]);
    e = all_fill(r, inside);
    folder_remove(inside);
    TRY(e);
    (void)progress_stop(&r->progress);
    printf("%s: %zu masters and %zu replicas ", r->f->plan->backup->name, masters->count, r->layout.count - masters->count);
    figures_print(r);
    steps_print_cluster(r->f, &r->layout);
    return OK;
}

/* ---- Which ---- */

/* Every command for the same backup and addresses arrives at the same ids, whether it restores all nodes or one. */
static enum err cluster_lay_out(struct restoring *r)
{
    const struct restore_folders *f = r->f;
    const struct layout_options o = {.addresses = f->addresses, .replicas = f->replicas, .seed = f->plan->backup->name};

    for (size_t i = 0; i < f->plan->sources.count; i++)
        if (f->plan->sources.all[i].importing)
            return err_set(ERR_INVALID, "a slot was being moved key by key at that moment, so its keys were on two nodes: restore into a "
                                        "running cluster with --into-empty, or name another moment");
    return layout_make(&f->plan->sources, &o, &r->layout);
}

enum err restore_folders(const struct restore_folders *f)
{
    struct restoring r = {.f = f, .progress = {.what = "restoring", .rate_max = f->rate_max}};
    size_t count = 1;
    enum err e;

    if (f->plan->backup->cluster) {
        TRY(cluster_lay_out(&r));
        count = r.layout.count;
    } else if (f->replicas > 0) {
        return err_set(ERR_INVALID, "--replicas is for a cluster, and backup %s is of a single server or a group", f->plan->backup->name);
    }
    progress_start(&r.progress);
    if (f->node > count)
        e = err_set(ERR_INVALID, "backup %s has %zu nodes", f->plan->backup->name, count);
    else if (f->node > 0 || count == 1)
        e = one_restore(&r, f->node > 0 ? f->node - 1 : 0);
    else if (f->addresses != NULL)
        e = all_restore(&r);
    else
        e = err_set(ERR_INVALID, "backup %s has %zu nodes: give their new addresses with --nodes to restore them all, or restore one "
                                 "with --node", f->plan->backup->name, count);
    layout_free(&r.layout);
    return e;
}
