/*
 * bus_state.h - the state of the bus, c->bus: links, forgotten nodes and counters.
 */
#ifndef CAIRN_CLUSTER_BUS_BUS_STATE_H
#define CAIRN_CLUSTER_BUS_BUS_STATE_H

#include "cluster/model/node.h"

enum {
    LINK_BUCKETS = 2048,
    BLACKLIST_TTL_MS = 60000,
};

/* The published bytes that a node of the other region has not confirmed, before and after the PING with that number. */
struct link_window {
    uint64_t ping;
    size_t bytes_before, bytes_after;
};

/* identity/admission.c: the process at the other end of a link. */
struct link_identity {
    bool is_capable;                /* it has shown CODEC_FEATURE_IDENTITY */
    char node[CLUSTER_ID_SIZE + 1]; /* the known node that it claims to be, or "" */
    uint64_t run;                   /* 0: it has sent no note on this link */
    uint64_t remembered_version;    /* of this node, in its last note on this link */
    enum identity_verdict verdict;  /* on its last message */
    bool has_sent_records;          /* see witness_recovery.h */
};

struct link {
    link_t id;
    struct node *node; /* outbound: always; inbound: once the sender is known */
    bool connected;
    bool extensions, takes_ipv4;   /* as in struct node */
    bool seeks_witnesses;          /* inbound: its last PING had CODEC_MFLAG_WITNESS, so the PONG has it too */
    bool from_cairn;               /* its last PING or MEET has shown features; the sender may be unknown */
    bool precedes_meet;            /* outbound: its PING only finds out whether the peer belongs to another cluster */
    msec_t created, data_received; /* on this link */
    uint64_t messages;             /* inbound: how many have come */
    uint64_t pings, pongs;         /* outbound: PINGs and MEETs sent, PONGs that came */
    uint64_t claim_mark;           /* of them, PINGs from before this node's open claim: claim.h */
    msec_t asked;                  /* the first PING since the last PONG on it; 0: all are answered */
    unsigned unanswered;           /* outbound: PINGs and MEETs without their PONG, which come in order */
    struct link_window window;
    struct link_identity identity;
    uint64_t removals_sent;         /* region/removal.c: the state of the list when it was last sent here */
    struct buf published;           /* while it connects: whole messages, sent when it is up */
    char peer_ip[CLUSTER_IP_SIZE];  /* inbound only */
    char local_ip[CLUSTER_IP_SIZE]; /* inbound only */
    struct link *next;              /* in its bucket */
};

static inline bool link_is_inbound(const struct link *l)
{
    return (l->id & CLUSTER_LINK_INBOUND) != 0;
}

struct blacklist_entry {
    char id[CLUSTER_ID_SIZE + 1];
    msec_t until;
};

/* handshake.c: whether a replica and its master know each other. */
struct master_contact {
    uint64_t probe; /* as last reported */
    msec_t probe_at;
    msec_t one_way_since; /* the master answers, but has no link of its own to this node; 0: it has one, or does not answer */
    bool is_unknown;      /* that has lasted so long that the master evidently does not know this node */
};

/* placement/repair_pause.c */
struct repair_pause {
    uint64_t pause_version, hold_version;
    msec_t hold_end;
};

struct bus_state {
    struct link *link_buckets[LINK_BUCKETS];
    link_t next_link;

    struct blacklist_entry *blacklist;
    size_t blacklist_count;
    struct master_contact contact;
    struct repair_pause repair;
    uint64_t resets;        /* how often CLUSTER RESET has run since the start */
    msec_t last_joined;     /* the greatest node.joined */
    msec_t elsewhere_since; /* its peers reach this node at another address than its own; 0: they do not */

    msec_t suspected_ping; /* the master's ping_sent for which SUSPECT was last sent */
    unsigned strangers;    /* ticks for which one more node is asked who has joined */
    uint64_t gossip_stamp;

    uint64_t sent[CODEC_COUNTERS], received[CODEC_COUNTERS]; /* by codec_counter */
    uint64_t links_overflowed;
};

#endif
