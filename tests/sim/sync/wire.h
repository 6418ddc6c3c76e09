/*
 * wire.h - the replication links between simulated servers.
 *
 * Like TCP, a link delivers in order, and a partition delays its packets without losing them. Each packet carries the number of its link,
 * by which the receiver recognises packets of a link that it has closed or that belonged to an earlier process.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_WIRE_H
#define CAIRN_TESTS_SIM_SYNC_WIRE_H

#include "../world.h"
#include "cluster/model/syncset.h"
#include "journal.h"

enum { SCENE_NODES_MAX = 14, SCENE_REGION_NODES_MAX = 10, PACKET_WRITES_MAX = 6 };

enum packet_type {
    /* From a replica. */
    PACKET_ANNOUNCE, /* announce; a copy id of 0 stands for an asynchronous replica, which announces nothing */
    PACKET_PSYNC,    /* position, history */
    PACKET_ACK,      /* position: synced; beat: the last one that was received, or 0 */
    PACKET_HANG_UP,

    /* From a master. */
    PACKET_RECORD,   /* record, which is NULL if the master has none */
    PACKET_CONTINUE, /* slot. The replica's log is a prefix of the master's */
    PACKET_SNAPSHOT, /* slot; snapshot: the result of a rewind or a full sync */
    PACKET_WRITES,   /* stream */
    PACKET_COMMIT,   /* position; beat: the master's clock */
    PACKET_CLOSE,    /* data_lost: the master refuses because it has lost data (cluster.md H5) */
};

struct packet {
    enum packet_type type;
    unsigned link;
    msec_t arrival;
    size_t position;
    struct sync_record *record; /* owned */
    struct journal *snapshot;   /* owned */
    union {
        struct {
            struct sync_member self;
            uint64_t promise, generation;
            bool standby;
        } announce;
        struct {
            unsigned count;
            struct journal_write writes[PACKET_WRITES_MAX];
        } stream;
        uint32_t history;
        msec_t beat;
        slot_t slot;
        bool data_lost;
    };
};

struct channel {
    struct packet *packets;
    size_t first, end, capacity;
    msec_t blocked_until; /* only this channel is interrupted, and the cluster bus is not */
};

struct wire {
    struct channel channels[SCENE_NODES_MAX][SCENE_NODES_MAX]; /* to, from */
    unsigned waiting[SCENE_NODES_MAX];                         /* for each receiver, one bit for each channel that is not empty */
};

void wire_fini(struct wire *w);

/* Takes what the packet owns. */
void wire_send(struct wire *w, struct world *world, unsigned from, unsigned to, struct packet packet);

/* The next packet that has arrived at `to`; false if there is none. The caller ends it with packet_fini. */
bool wire_receive(struct wire *w, struct world *world, unsigned to, unsigned *from, struct packet *out);

void packet_fini(struct packet *p);

#endif
