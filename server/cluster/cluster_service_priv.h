/*
 * cluster_service_priv.h - the service from inside, for cluster_service.c, cluster_service_open.c and cluster_obey.c.
 */
#ifndef CAIRN_SERVER_CLUSTER_CLUSTER_SERVICE_PRIV_H
#define CAIRN_SERVER_CLUSTER_CLUSTER_SERVICE_PRIV_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/background.h"
#include "cluster/model/syncset.h"
#include "server/cluster/claim_log.h"
#include "server/cluster/cluster_service.h"
#include "server/cluster/region_info.h"

struct cluster_service {
    /* Set once */
    struct node *node;
    struct bus *bus;
    struct map_board *board;
    struct slot_drop *drop;
    struct write_hold *hold;
    struct cluster_holdings *holdings;
    struct cluster_migration migration;
    cluster_service_reader *observer; /* may be NULL */
    void *observer_context;
    struct repl *repl; /* NULL: this node cannot replicate */
    char *dir, *config_file;
    struct state_file *file; /* nodes.conf */
    struct background watermark_saver;
    int lock_fd;
    msec_t wall_start_ms, monotonic_start_ms;

    _Atomic msec_t writes_until_ms; /* monotonic; see cluster_writes_until */
    _Atomic enum sync_state sync_state;
    atomic_bool started;
    atomic_bool look_again; /* the map has changed since the last tick */

    pthread_mutex_t region_lock; /* no other lock is taken under it */
    struct region_status region;
    struct region_lag region_lag;

    pthread_mutex_t lock;           /* recursive: EXEC holds it around its commands */
    pthread_mutex_t core_lock;      /* taken after lock and slots */
    struct cluster *core;           /* Changed under both locks, read under either */
    struct cluster_config *put_off; /* Under core_lock: settings for the next tick; NULL: none */
    bool tls_first;                 /* Under lock: tls-cluster as the core knows it, which gives the order of ports in its messages */
    bool stepping;                  /* Under lock: core_lock is held too */
    lsn_t found_end;                /* identity_found_end at the start */
    bool is_unproven;               /* Under lock: since the start, this master has not served, fed a replica, or begun a history */
    bool is_unconfirmed;            /* Under lock: likewise, but it may have served before its peers have admitted it */
    lsn_t reported;                 /* Under lock: the log's end as the core knows it */
    struct buf unsaved;             /* Under lock: nodes.conf that may wait; empty: nothing waits */
    bool saves_next;                /* Under lock: this step ends with a save, a note is not needed */
    bool hides;                     /* Under lock: a bit of hidden is set */
    uint8_t hidden[SLOTS / 8];      /* Under lock: slots whose keys are not listed, as another shard's */
    struct claim_log claim_log;     /* Under lock */
    bool held;                      /* Under lock: the hold on writes is complete, the log's end is final */
    bool recalls;                   /* Under lock: it has begun a recall, so that this replica can catch up */
    bool leaving;                   /* Under lock: cluster_service_step_down */
    uint64_t promise;               /* Under lock: of the last view of synchronous replication */
    bool frozen;                    /* Under lock: the core has promised this node's data to a promotion or switchover */
    bool frozen_changed;            /* Under lock: since the last report */
    bool awaits_attempt;            /* Under lock: a client waits for the outcome of CLUSTER REGION */
    bool promise_rose;              /* Under lock: since the last report; a candidate waits for the next one */
};

/* ---- cluster_obey.c; under lock, unless the service has not started or has stopped ---- */

void cluster_obey(struct cluster_service *s, const struct cluster_actions *todo);
void cluster_obey_save(struct cluster_service *s, struct slice text); /* nodes.conf, durably */
void cluster_obey_contact(struct cluster_service *s);                 /* tells the archiver whether the others hear this node */
void cluster_obey_shard(struct cluster_service *s);                   /* tells backups whether the shard agrees on its master */
void cluster_obey_publish(struct cluster_service *s);                 /* the routing map */

/* These two need no lock. The first notifies the subscribers and tracking clients of slots that are served elsewhere now. */
void cluster_obey_subscribers(struct cluster_service *s);
bool cluster_obey_is_elsewhere(void *map_of_now, slot_t slot);

/* ---- cluster_holdings.c; under lock ---- */

void cluster_holdings_open(struct cluster_service *s);
const struct region_event *cluster_holdings_news(struct cluster_service *s); /* for the next step; NULL if there is none */
void cluster_holdings_mark(struct cluster_service *s);                       /* before the actions of a step, and after a promotion */
void cluster_holdings_answer(struct cluster_service *s);                     /* after the actions */
void cluster_holdings_forget(struct cluster_service *s);

/* ---- cluster_service.c; the context is the service ---- */

void cluster_service_on_event(void *context, const struct cluster_event *event); /* from the bus */
void cluster_service_on_message(void *context, link_t link, uint8_t *bytes, size_t size, bool over_tls);
void cluster_service_on_held(void *context); /* from write_hold.h */
void cluster_service_report(void *context);  /* tells the core where the data stands */

#endif
