/*
 * commands.h - the commands of cairn-kube, and their options.
 */
#ifndef CAIRN_TOOLS_KUBE_COMMANDS_H
#define CAIRN_TOOLS_KUBE_COMMANDS_H

#include "cluster/admin/census.h"
#include "tools/cli/link_options.h"

/* The strings are borrowed from the command line. */
struct kube_options {
    enum census_kind mode;
    const char *name, *domain;
    struct link_options link;
    bool no_cluster_secret;

    /* configure */
    const char *host, *machine, *zone_label;
    bool no_password;

    /* prepare and apply */
    const char *namespace;
    long pods, shards, copies;
    bool force;
    msec_t timeout_ms;
    char **restore; /* the command that fills a new installation, or NULL */
};

/* Each returns ERR_SYNTAX if an option that it needs is missing. */
enum err configure_run(const struct kube_options *o) WARN_UNUSED;
enum err job_prepare(const struct kube_options *o) WARN_UNUSED;
enum err job_apply(const struct kube_options *o) WARN_UNUSED;

#endif
