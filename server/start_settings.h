/*
 * start_settings.h - what the composition needs to know to start, whatever dialect it was written in.
 */
#ifndef CAIRN_SERVER_START_SETTINGS_H
#define CAIRN_SERVER_START_SETTINGS_H

#include "cluster/cluster.h"
#include "persistence/wal.h"
#include "server/allocator.h"
#include "server/client/clients.h"

struct config;
struct registry;

enum { OPTIONS_BIND_MAX = 16, OPTIONS_TEXTS_MAX = 64 };

struct options {
    struct config *config;
    const char *config_file; /* "" without one */
    const char *dir;
    const char *bind[OPTIONS_BIND_MAX];
    size_t bind_count;       /* 0: no TCP port */
    int port, tls_port, backlog;
    const char *unix_path, *unix_group;
    unsigned unix_permissions;
    unsigned databases;
    size_t workers;          /* 0: one per core */
    size_t pool_threads;
    int store_files;         /* sorted files that stay open; 0 or -1: all */
    uint64_t maxmemory;      /* 0: half of the machine's */
    struct allocator_wishes allocator;
    uint64_t dirty_bytes_max;
    uint64_t log_bytes_max;  /* of log behind the floor: bounds the time of recovery */
    uint64_t segment_bytes, retain_bytes, disk_free_min;
    msec_t retain_ms;
    enum wal_fsync fsync;
    struct client_limits limits;
    bool daemonize;
    const char *pid_file;    /* "": none unless daemonized */
    const char *log_file;
    bool cluster;
    const char *group_name; /* NULL outside a replica group */
    const char *cluster_config_file;
    struct rehearsal *rehearsal; /* not a setting; may be NULL */
    char *owned[OPTIONS_TEXTS_MAX]; /* what the texts above point to */
    size_t owned_count;
};

/* Everything from the settings. Options and config outlive the node. */
void options_from(struct options *o, struct config *c);
void options_fini(struct options *o);

/* The parts that CONFIG SET may change later. */
struct client_limits options_limits(struct config *c);
void options_cluster(struct config *c, struct cluster_config *out);
enum wal_fsync options_fsync(struct config *c);
/* Bytes of log that are kept for replicas: Cairn's own setting, or a repl-backlog-size that somebody has made larger. */
uint64_t options_retention(struct config *c);

/* All commands, with the names that rename-command gives them. The caller frees the registry. */
enum err options_registry(struct config *c, struct registry **out) WARN_UNUSED;

/* Applies loglevel, log-format and log-timestamp-format. */
void options_log(struct config *c);

#endif
