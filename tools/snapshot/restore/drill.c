/*
 * drill.c - the restore checks every file against its checksum and the log against its end. The server then replays the log, and
 * DEBUG DIGEST makes it read every value, which checks the checksums of the blocks that hold them.
 *
 * The server listens on a private Unix socket and has none of the original's settings, so it cannot reach the cluster or the archive.
 */
#include "tools/snapshot/restore/drill.h"

#include "base/folder.h"
#include "tools/scratch.h"
#include "tools/snapshot/client/functions.h"
#include "tools/snapshot/restore/helper.h"
#include "tools/snapshot/restore/keys.h"
#include "tools/snapshot/restore/place.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static enum err position_of(struct link *l, uint64_t *out)
{
    struct answer r;
    const char *at;

    TRY(link_ask(l, &r, "INFO", "replication"));
    at = strstr(answer_text(&r), "master_repl_offset:");
    *out = at != NULL ? strtoull(strchr(at, ':') + 1, NULL, 10) : 0;
    answer_free(&r);
    return OK;
}

static enum err data_check(struct link *l, const struct plan *plan, size_t node)
{
    const struct manifest_node *n = plan->sources.all[node].node;
    struct functions functions = {.count = 0};
    uint64_t position, keys;
    struct answer digest;
    enum err e;

    TRY(position_of(l, &position));
    if (n != NULL && position < n->position)
        return err_set(ERR_CORRUPT, "the server's log ends at position %" PRIu64 ", before the backup's, %" PRIu64, position, n->position);
    TRY(keys_count(l, &keys));
    TRY(link_ask(l, &digest, "DEBUG", "DIGEST"));
    e = functions_collect(&functions, l);
    if (e == OK)
        printf("restored:%s, node %zu, keys %" PRIu64 ", function libraries %zu, position %" PRIu64 ", digest %s\n", plan->backup->name,
               node + 1, keys, functions.count, position, answer_text(&digest));
    functions_free(&functions);
    answer_free(&digest);
    return e;
}

static enum err node_drill(const struct drill *d, const struct plan *plan, size_t node, const char *dir)
{
    const struct source *s = &plan->sources.all[node];
    const struct helper_options o = {.program = d->program, .dir = dir, .databases = s->databases, .reads_all = true};
    struct progress progress = {.what = "restoring"};
    bool slots[SLOTS];
    const struct place p = {.repository = d->repository, .source = s, .slots = slots, .progress = &progress};
    struct helper *h;
    enum err e;

    progress_start(&progress);
    e = place_node(&p, dir);
    (void)progress_stop(&progress);
    TRY(e);
    TRY(helper_start(&o, &h));
    e = data_check(helper_link(h), plan, node);
    helper_stop(h);
    return e;
}

enum err drill_run(const struct drill *d, const struct plan_options *what)
{
    char dir[VFS_PATH_MAX];
    struct plan plan;
    enum err e = OK;

    TRY(plan_make(d->repository, what, &plan));
    for (size_t i = 0; i < plan.sources.count && e == OK; i++) {
        e = scratch_make(d->scratch != NULL ? d->scratch : scratch_folder(), dir, sizeof dir);
        if (e != OK)
            break;
        e = node_drill(d, &plan, i, dir);
        folder_remove(dir);
        if (e != OK)
            e = err_context(e, "backup %s, node %zu, could not be restored", plan.backup->name, i + 1);
    }
    plan_free(&plan);
    return e;
}
