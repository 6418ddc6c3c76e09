/*
 * job.c - the two Jobs of a revision. `prepare` runs before Helm changes the StatefulSet, and `apply` runs beside that change.
 */
#include "base/clock.h"
#include "cluster/admin/info_text.h"
#include "cluster/admin/provision.h"
#include "tools/kube/cluster_secret.h"
#include "tools/kube/shape.h"

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---- The masters ---- */

typedef enum err master_visit(const struct release *r, const struct net_endpoint *master, struct slice info);

static enum err visit_masters(const struct release *r, master_visit *visit)
{
    size_t masters = 0;

    for (size_t i = 0; i < r->wanted; i++) {
        struct answer info;
        enum err e = OK;

        TRY(ADMIN_ASK(r->admin, &r->pods[i], &info, "INFO"));
        if (info_text_is(buf_slice(&info.text), "loading", "1")) {
            e = err_set(ERR_AGAIN, "%s is loading", r->pods[i].host);
        } else if (info_text_is(buf_slice(&info.text), "role", "master")) {
            e = visit(r, &r->pods[i], buf_slice(&info.text));
            masters++;
        }
        answer_free(&info);
        TRY(e);
    }
    return masters > 0 ? OK : err_set(ERR_AGAIN, "there is no master");
}

static enum err require_empty(const struct release *r, const struct net_endpoint *master, struct slice info)
{
    (void)r;
    if (slice_contains(info, ":keys="))
        return err_set(ERR_CLOSED,
                       "%s holds keys, so nothing was restored. Remove restore.repository to keep them, or uninstall the release "
                       "and delete its volumes",
                       master->host);
    return OK;
}

static enum err flush(const struct release *r, const struct net_endpoint *master, struct slice info)
{
    (void)info;
    TRY(ADMIN_ASK(r->admin, master, NULL, "FLUSHALL"));
    return ADMIN_ASK(r->admin, master, NULL, "FUNCTION", "FLUSH");
}

static enum err load_users(const struct release *r, const struct net_endpoint *master, struct slice info)
{
    (void)info;
    return ADMIN_ASK(r->admin, master, NULL, "ACL", "LOAD");
}

/* ---- The stages ---- */

static enum err run_program(char **words)
{
    pid_t child;
    int status = posix_spawnp(&child, words[0], NULL, NULL, words, environ);

    if (status != 0)
        return err_set(ERR_CLOSED, "cannot run %s: %s", words[0], strerror(status));
    if (waitpid(child, &status, 0) != child || !WIFEXITED(status) || WEXITSTATUS(status) != 0)
        return err_set(ERR_IO, "%s has failed", words[0]);
    return OK;
}

/* An interrupted restore begins again, because "latest" may mean another backup by now. */
static enum err restore(struct release *r)
{
    if (release_is(r, "installed") || (r->options->restore == NULL && !release_is(r, "restoring")))
        return OK;
    if (r->options->restore == NULL) {
        TRY(release_mark(r, "installed")); /* the pods now become ready, so no later Job may flush them */
        return err_set(ERR_CLOSED, "restore.repository was removed before the restore had ended, so the data may be incomplete");
    }
    TRY(visit_masters(r, release_is(r, "restoring") ? flush : require_empty));
    TRY(release_mark(r, "restoring"));
    return run_program(r->options->restore);
}

static enum err complete_installation(struct release *r)
{
    return release_mark(r, "installed");
}

static enum err await_rollout(struct release *r)
{
    const json_int_t wanted = r->options->pods, existing = release_number(r, "status", "replicas");
    const json_int_t updated = release_number(r, "status", "updatedReplicas"), ready = release_number(r, "status", "readyReplicas");

    if (release_number(r, "status", "observedGeneration") < release_number(r, "metadata", "generation"))
        return err_set(ERR_AGAIN, "Kubernetes has not acted on the StatefulSet yet");
    if (updated + ready > r->most_rolled_out) {
        r->most_rolled_out = updated + ready;
        r->progress_ms = clock_steady_ms();
    }
    if (existing != wanted || updated != wanted || ready != wanted)
        return err_set(ERR_AGAIN, "of %lld pods, %lld are up to date and %lld are ready", existing, updated, ready);
    return OK;
}

/* A pod that joined during the rollout got the users and settings of an outdated pod. The first pod is the last to restart. */
static enum err align_settings(struct release *r)
{
    struct provision p = {.from = &r->pods[0], .archive_from = &r->pods[0], .is_group = r->options->mode == CENSUS_GROUP};

    for (p.to = &r->pods[1]; p.to < r->pods + r->wanted; p.to++)
        TRY(provision_settings(r->admin, &p));
    return OK;
}

/* A group keeps its users with its data, so a restart does not give it those of the Secrets. */
static enum err update_users(struct release *r)
{
    return r->options->mode == CENSUS_GROUP ? visit_masters(r, load_users) : OK;
}

/* ---- The commands ---- */

enum err job_prepare(const struct kube_options *o)
{
    struct release r;
    enum err e = release_init(&r, o);

    if (e == OK)
        e = release_claim(&r);
    if (e == OK)
        e = release_run(&r, shape_prepare);
    release_fini(&r);
    return e;
}

/* A rollout waits for new pods, and these are not ready before they have their roles. So the shape comes first. */
enum err job_apply(const struct kube_options *o)
{
    static release_stage *const stages[] = {shape_apply,    restore,      complete_installation, await_rollout,
                                            align_settings, update_users, cluster_secret_apply};
    struct release r;
    enum err e = release_init(&r, o);

    for (size_t i = 0; i < sizeof stages / sizeof *stages && e == OK; i++)
        e = release_run(&r, stages[i]);
    if (e == OK)
        puts("All pods are up to date and ready.");
    release_fini(&r);
    return e;
}
