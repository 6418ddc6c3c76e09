/*
 * sync_scene.h - one core of a synchronous shard, with its witnesses and the other member played by the test.
 *
 * The shard has the nodes a and b and the slots 0-5000. The masters c and d have the other slots, and e is a replica of c. A node's id
 * is its letter forty times, and its copy id is 7. Records are written as in sync_scene_record.
 */
#ifndef CAIRN_TESTS_UNIT_CLUSTER_SYNC_SCENE_H
#define CAIRN_TESTS_UNIT_CLUSTER_SYNC_SCENE_H

#include "cluster/sync/sync.h"
#include "lab.h"

enum { SCENE_NODES = 5, SCENE_COPY = 7 };
#define SCENE_SHARD "5555555555555555555555555555555555555555"

struct sync_setup {
    char me;
    const char *record; /* of this node's own shard; NULL: none */
    uint64_t copy_id;   /* 0: SCENE_COPY */
    int min_copies;     /* 0: 1 */
    bool directive;
    const char *old_peers; /* letters of the nodes that cannot be witnesses */
    char silent_peer;      /* it does not answer the first PING */
};

struct sync_scene {
    struct lab l;
    struct sync_setup setup;
    struct sync_view view;                   /* the last one */
    struct codec_sync requests[SCENE_NODES]; /* the last SYNC_ASK with a term, or SYNC_STORE, that each peer got */
    struct codec_sync probes[SCENE_NODES];   /* the last SYNC_ASK with term 0 */
};

/* Starts the node and connects it to all peers. */
void sync_scene_open(struct sync_scene *s, struct sync_setup setup);

/* Starts it again from the nodes.conf that it last wrote. */
void sync_scene_restart(struct sync_scene *s);

/* a, restarted with the record "1.0 on ab acd", has won term 2 and stored its first record. */
void sync_scene_open_leader(struct sync_scene *s, int min_copies);

struct peer *sync_scene_peer(struct sync_scene *s, char letter);
struct sync_member sync_scene_member(char letter);

/* "2.1 on ab acd": term, serial, mark, members and witnesses. */
struct sync_record sync_scene_record(const char *text);
const char *sync_scene_text(const struct sync_record *record);

/* The letters of the view's `waits`. */
const char *sync_scene_waits(const struct sync_scene *s);

/* Time passes. The listed peers answer PINGs, and the driver reports before each tick that it has granted no lease. */
void sync_scene_run(struct sync_scene *s, msec_t ms, const char *alive);

/* The driver's report, with the last view's promise. lease_to 0: nobody. */
void sync_scene_report(struct sync_scene *s, msec_t lease_ms, char lease_to);

/* "OK" or the error. */
const char *sync_scene_event(struct sync_scene *s, struct sync_event event);

/* The listed peers accept their last request, or answer their last probe. */
void sync_scene_accept(struct sync_scene *s, const char *letters);
void sync_scene_answer_probe(struct sync_scene *s, const char *letters);
void sync_scene_accept_probe(struct sync_scene *s, const char *letters); /* they hold this node's master as gone */
void sync_scene_refuse(struct sync_scene *s, char letter, uint64_t promise, const char *record);

/* A peer's request, and this node's answer. */
struct codec_sync sync_scene_ask(struct sync_scene *s, char letter, uint64_t term, const char *record);
struct codec_sync sync_scene_store(struct sync_scene *s, char letter, const char *record);

/* The listed masters vote for this replica's running election. */
void sync_scene_vote(struct sync_scene *s, const char *letters);

/* The place of the first action of that type in the last step. The test fails if there is none. */
size_t sync_scene_place(const struct sync_scene *s, enum cluster_action_type type);

#endif
