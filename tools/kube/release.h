/*
 * release.h - one installation of the chart, as its Jobs see it. README.md describes the saved state.
 */
#ifndef CAIRN_TOOLS_KUBE_RELEASE_H
#define CAIRN_TOOLS_KUBE_RELEASE_H

#include "tools/kube/api.h"
#include "tools/kube/commands.h"

enum { RELEASE_PODS_MAX = 1000 };

struct release {
    const struct kube_options *options;
    struct session *session;
    const struct admin *admin;
    struct net_endpoint *pods; /* all RELEASE_PODS_MAX possible ones, by their ordinals */
    size_t wanted;             /* the number of pods */
    json_t *state, *set;       /* the ConfigMap and the StatefulSet, as of the start of the attempt */
    msec_t progress_ms;        /* when the Job last got further */
    json_int_t most_rolled_out;
};

enum err release_init(struct release *r, const struct kube_options *o) WARN_UNUSED;
enum err release_connect(struct release *r, const struct kube_options *o) WARN_UNUSED; /* only for calls to the pods */
void release_fini(struct release *r);

/*
 * Repeats a stage until it returns OK, or until nothing has made progress for the timeout. Pods come and go, so every error is taken as
 * temporary, except for ERR_CLOSED. It fails as soon as another revision has claimed the release.
 */
typedef enum err release_stage(struct release *r);
enum err release_run(struct release *r, release_stage *stage) WARN_UNUSED;

/* Stops the Jobs that want another shape. */
enum err release_claim(struct release *r) WARN_UNUSED;

/* Reads the state again. ERR_CLOSED: another revision has claimed the release. */
enum err release_refresh(struct release *r) WARN_UNUSED;

bool release_is(const struct release *r, const char *key);
enum err release_mark(struct release *r, const char *key) WARN_UNUSED;

/* A number of the StatefulSet, such as spec.replicas. It is 0 if it is missing. */
json_int_t release_number(const struct release *r, const char *part, const char *name);

/* Sends a command to the first `count` pods, and returns the first error. */
enum err release_send(const struct release *r, size_t count, const char *const *words, size_t word_count) WARN_UNUSED;

#endif
