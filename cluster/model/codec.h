/*
 * codec.h - bus messages of Redis 7, byte for byte: check, read, write. Knows layouts, not meanings.
 *
 * All integers are big endian. A read view borrows from the message's bytes.
 */
#ifndef CAIRN_CLUSTER_MODEL_CODEC_H
#define CAIRN_CLUSTER_MODEL_CODEC_H

#include "base/buf.h"
#include "cluster/model/step.h"
#include "cluster/model/syncset.h"

/* On the wire: never renumber. */
enum codec_type {
    CODEC_PING = 0,
    CODEC_PONG = 1,
    CODEC_MEET = 2,
    CODEC_FAIL = 3,
    CODEC_PUBLISH = 4,
    CODEC_AUTH_REQUEST = 5,
    CODEC_AUTH_ACK = 6,
    CODEC_UPDATE = 7,
    CODEC_MFSTART = 8,
    CODEC_MODULE = 9,
    CODEC_PUBLISH_SHARD = 10,
    CODEC_AUTH_DENIED = 0x60, /* Cairn's own, for nodes with CODEC_FEATURE_TURNS: no vote in this epoch, but in a new one */
    CODEC_SUSPECT = 0x61,     /* Cairn's own, for nodes with CODEC_FEATURE_SUSPECT: ping this node now. The body is FAIL's */
    CODEC_SYNC_ASK = 0x6361,  /* Cairn's own, for nodes with CODEC_MFLAG_WITNESS. These three have a struct codec_sync */
    CODEC_SYNC_STORE = 0x6362,
    CODEC_SYNC_ANSWER = 0x6363,
    CODEC_REGION = 0x6364, /* Cairn's own, in a cluster with regions: a struct codec_region */
};

/* Messages are counted by type, in an array without the gap before SYNC_ASK. */
enum { CODEC_SYNC_COUNTER = CODEC_SUSPECT + 1, CODEC_COUNTERS = CODEC_SYNC_COUNTER + 4 };

static inline unsigned codec_counter(unsigned type)
{
    return type < CODEC_SYNC_ASK ? type : type - CODEC_SYNC_ASK + CODEC_SYNC_COUNTER;
}

/* An epoch beyond this is damage: nobody counts that far, and whoever believed it could not count on. */
#define CODEC_EPOCH_MAX (UINT64_MAX / 4)
#define CODEC_GENERATION_MAX 1000000

enum {
    CODEC_HEADER_SIZE = 2256,
    CODEC_GOSSIP_SIZE = 104,
    CODEC_SLOTS_SIZE = SLOTS / 8,
    CODEC_MFLAG_PAUSED = 1,
    CODEC_MFLAG_FORCE_ACK = 2,
    CODEC_MFLAG_EXTENSIONS = 4,
    CODEC_MFLAG_REFUSED = 0x20, /* Cairn's own, PONG: the slots that were claimed are another's here (claim.h) */
    CODEC_MFLAG_REPEAT = 0x20,  /* Cairn's own, MEET: the sender repeats an unfinished one by itself (handshake.c) */
    CODEC_MFLAG_WITNESS = 0x40, /* Cairn's own, PING, PONG and MEET: the sender can be a witness, and asks if the receiver can */
    CODEC_MFLAG_BALLOTS = 0x80, /* Cairn's own, AUTH_ACK: `slots` is a list of ballots (ballot.h). Redis looks at neither */
    CODEC_FLAG_MASTER_FAILED = 0x2000, /* header flags of a replica: it holds its master as FAIL (newer Valkey) */
    CODEC_EXT_HOSTNAME = 0,
    CODEC_EXT_NODENAME = 1,
    CODEC_EXT_FORGOTTEN = 2,
    CODEC_EXT_SHARD_ID = 3,
    CODEC_EXT_CLIENT_IPV4 = 4, /* 4 to 8 are Valkey's (announce.h). Redis 8 uses type 4 for its internal secret */
    CODEC_EXT_CLIENT_IPV6 = 5,
    CODEC_EXT_CLIENT_PORT = 6,
    CODEC_EXT_CLIENT_TLS_PORT = 7,
    CODEC_EXT_ZONE = 8,
    CODEC_EXT_CLAIM = 0x6361, /* Cairn's own: an open claim (claim.h). Redis skips what it does not know */
    CODEC_EXT_LOST_SINCE = 0x6362, /* Cairn's own: the sender has won no election since this epoch (ballot.h) */
    CODEC_EXT_GROUP = 0x6367,      /* Cairn's own: the hello of a node of a replica group (group/hello.h) */
    CODEC_EXT_HEALTH = 0x6363,     /* Cairn's own, for nodes with CODEC_FEATURE_HEALTH: a struct health_note */
    CODEC_EXT_PLACEMENT = 0x6365,  /* Cairn's own: struct codec_placement */
    CODEC_EXT_ELECTIONS = 0x6366,  /* Cairn's own: struct codec_elections */
    CODEC_EXT_IDENTITY = 0x6369,   /* Cairn's own: struct identity_note */
    CODEC_EXT_STANDBY = 0x636a,    /* Cairn's own: the name of the standby region, which gossip has no room for */
    CODEC_EXT_LEAPS = 0x636b,      /* Cairn's own: the sender's earlier starts, each a struct version_leap */
    CODEC_EXT_CLUSTER = 0x636c,    /* Cairn's own: the sender's cluster identity */
};

/* What the sender of a message can do beyond Redis 7; the last byte of the message flags, which Redis leaves zero. Never renumber. */
enum codec_feature {
    CODEC_FEATURE_TURNS = 1, /* it stands for election in turn, knows AUTH_DENIED, and votes again for a candidate that lost */
    CODEC_FEATURE_SUSPECT = 2, /* it knows SUSPECT */
    CODEC_FEATURE_HEALTH = 4,  /* it exchanges health notes; set only while health-timeout is on */
    CODEC_FEATURE_PLACEMENT = 8, /* it knows CODEC_EXT_PLACEMENT and CODEC_EXT_ELECTIONS, and votes in re-elections */
    CODEC_FEATURE_IDENTITY = 16, /* it knows CODEC_EXT_IDENTITY, and keeps a list of removed nodes */
    CODEC_FEATURES = CODEC_FEATURE_TURNS | CODEC_FEATURE_SUSPECT | CODEC_FEATURE_PLACEMENT | CODEC_FEATURE_IDENTITY,
};

struct codec_header {
    uint16_t type;
    uint16_t count;      /* gossip entries */
    uint16_t extensions; /* their number */
    uint16_t port;       /* base client port */
    uint16_t second_port; /* the other of plain and TLS; 0: none */
    uint16_t bus_port;
    uint16_t flags;
    uint8_t state; /* 0 ok, 1 fail */
    uint8_t mflags;
    uint8_t features;
    uint64_t current_epoch, config_epoch, offset;
    char sender[CLUSTER_ID_SIZE + 1];
    char master[CLUSTER_ID_SIZE + 1]; /* "": the sender is a master */
    char ip[CLUSTER_IP_SIZE];         /* "": use the address on the socket */
    const uint8_t *slots;             /* CODEC_SLOTS_SIZE bytes; borrowed */
    uint64_t generation;
    char region[CLUSTER_REGION_SIZE]; /* of the sender; "": none */
};

struct codec_gossip {
    char id[CLUSTER_ID_SIZE + 1];
    uint32_t ping_sent_s, pong_received_s; /* unix seconds */
    char ip[CLUSTER_IP_SIZE];
    uint16_t port, bus_port, flags, second_port;
};

struct codec_update {
    uint64_t config_epoch;
    char id[CLUSTER_ID_SIZE + 1];
    const uint8_t *slots; /* borrowed */
};

struct codec_publish {
    struct slice channel, message; /* borrowed */
};

/* On the wire: never renumber. */
enum codec_verdict {
    CODEC_VERDICT_REFUSED = 0,
    CODEC_VERDICT_ACCEPTED = 1, /* to a SYNC_ASK with term 0: the asker's master has failed, or is not known */
    CODEC_VERDICT_ADOPTED = 2,  /* SYNC_STORE: accepted, and the record is that of the receiver's own shard */
};

struct codec_sync {
    uint64_t request;           /* chosen by the sender of a request, and repeated in the answer */
    uint64_t term;              /* SYNC_ASK: the term, or 0 to ask for the record only. SYNC_ANSWER: the promise */
    enum codec_verdict verdict; /* SYNC_ANSWER */
    struct sync_record record;  /* term 0: none */
};

struct codec_region {
    uint32_t kind;      /* enum region_message_kind, or that of a later version */
    struct slice bytes; /* borrowed */
};

/* On the wire: never renumber. */
enum codec_placement_flag {
    CODEC_PLACEMENT_READY = 1,   /* the sender is a replica that would take over if its master failed */
    CODEC_PLACEMENT_MOVABLE = 2, /* its role may be changed in order to spread the masters */
    CODEC_PLACEMENT_REPAIRS = 4, /* it has cluster-repair on */
    CODEC_PLACEMENT_AVAILABLE = 8, /* it is a standby node that would move to another shard */
};

/* The optional end of CODEC_EXT_PLACEMENT, which older versions skip. See repair_pause.h. */
struct codec_repair {
    uint64_t pause_version, hold_version;
    uint32_t hold_left_ms;
};

struct codec_placement {
    uint32_t flags;
    uint32_t pause_ms; /* no master should be moved for so long */
    struct codec_repair repair;
};

/* Epochs of elections that have left ballots behind (ballot.h); 0 stands for none. */
struct codec_elections {
    uint64_t abandoned;             /* the sender holds an abandoned ballot against the receiver */
    uint64_t lost_first, lost_last; /* the sender has won none of the elections in this range, and has changed shards since */
};

/* What the extensions of one message say; absent ones stay empty. */
struct codec_extensions {
    const uint8_t *claimed; /* CODEC_SLOTS_SIZE bytes; borrowed. NULL: no claim is open */
    uint64_t claim_basis;
    uint64_t lost_since; /* 0: not sent */
    struct codec_elections elections;
    bool has_placement;
    struct codec_placement placement;
    struct health_note health;
    struct slice hello;  /* the body of CODEC_EXT_GROUP; borrowed */
    struct slice identity; /* the body of CODEC_EXT_IDENTITY; borrowed */
    struct slice leaps;    /* the body of CODEC_EXT_LEAPS; borrowed */
    struct slice cluster;  /* the body of CODEC_EXT_CLUSTER; borrowed */
    bool has_shard_id;
    char shard_id[CLUSTER_ID_SIZE + 1];
    char hostname[CLUSTER_NAME_SIZE];
    char nodename[CLUSTER_NAME_SIZE];
    char standby_region[CLUSTER_NAME_SIZE];
    struct cluster_announce announce;
    bool has_secret;    /* an extension of type 4 holds no address, so the sender is Redis 8 */
    unsigned forgotten; /* how many nodes it says are to be forgotten */
};

struct codec_forgotten {
    char id[CLUSTER_ID_SIZE + 1];
    uint64_t ttl_s;
};

/* ---- Reading ---- */

/*
 * Whether a whole message (as cut by cluster_frame) may be read: version, a length that is exactly what its content
 * needs, ids that are ids. ERR_PROTOCOL: drop this message, keep the link. ERR_NOT_FOUND: well formed, type unknown.
 * Everything below may be called only after OK.
 */
enum err codec_check(struct slice message) WARN_UNUSED;

/* Gives a message a type and a sender that no version knows, so that it is ignored. A second call restores it. Any bytes are accepted. */
void codec_toggle_disguise(uint8_t *message, size_t size);
void codec_read_header(struct slice message, struct codec_header *out);

/* Entry `at` < header.count. False if the entry is unusable (no valid id) and must be skipped. */
bool codec_read_gossip(struct slice message, unsigned at, struct codec_gossip *out);

/* What is no name reads as "". */
void codec_read_extensions(struct slice message, struct codec_extensions *out);

/* The at-th of the nodes to be forgotten. False if there is none, or it has no valid id and must be skipped. */
bool codec_read_forgotten(struct slice message, unsigned at, struct codec_forgotten *out);

bool codec_read_fail(struct slice message, char id[CLUSTER_ID_SIZE + 1]); /* false: no valid id */
bool codec_read_update(struct slice message, struct codec_update *out);   /* false: no valid id or epoch */
uint64_t codec_read_denial(struct slice message);                         /* the epoch of the request */
void codec_read_publish(struct slice message, struct codec_publish *out);
void codec_read_region(struct slice message, struct codec_region *out);
bool codec_read_sync(struct slice message, struct codec_sync *out);       /* false: no valid term, verdict or record */

/* ---- Writing: header first, then the body's parts in order, then codec_finish ---- */

/* Appends the header; count, extensions and length are filled in by codec_finish. */
void codec_write_header(struct buf *b, const struct codec_header *h);
void codec_write_gossip(struct buf *b, const struct codec_gossip *g);
void codec_write_extension_text(struct buf *b, uint16_t type, const char *text);
void codec_write_extension_bytes(struct buf *b, uint16_t type, struct slice bytes);
void codec_write_extension_port(struct buf *b, uint16_t type, uint16_t port);
void codec_write_extension_shard_id(struct buf *b, const char *id);
void codec_write_extension_lost_since(struct buf *b, uint64_t epoch);
void codec_write_extension_health(struct buf *b, const struct health_note *note);
void codec_write_extension_claim(struct buf *b, uint64_t basis, const uint8_t *slots);
void codec_write_extension_placement(struct buf *b, const struct codec_placement *note);
void codec_write_extension_elections(struct buf *b, const struct codec_elections *note);
void codec_write_extension_forgotten(struct buf *b, const struct codec_forgotten *f);
void codec_write_fail(struct buf *b, const char *id);
void codec_write_denial(struct buf *b, uint64_t epoch);
void codec_write_update(struct buf *b, const struct codec_update *u);
void codec_write_publish(struct buf *b, const struct codec_publish *p);
void codec_write_sync(struct buf *b, const struct codec_sync *s);
void codec_write_region(struct buf *b, const struct codec_region *r);
void codec_finish(struct buf *b, uint16_t gossip_count, uint16_t extension_count);

/* Exchanges the plain and the TLS port of the sender and of each gossip entry. It leaves a message alone that codec_check refuses. */
void codec_swap_ports(uint8_t *message, size_t size);

/* "ping", "auth-req": as in CLUSTER INFO. */
const char *codec_counter_name(unsigned counter);

/* ---- Texts that may enter the table (and so nodes.conf) ---- */
bool codec_id_valid(const char *id);       /* 40 of [a-z0-9] and a terminator */
bool codec_ip_valid(const char *ip);       /* an address or a name, no separators; "" is not valid */
bool codec_hostname_valid(const char *name); /* letters, digits, '-', '.'; "" is valid */
bool codec_region_valid(const char *name);   /* letters, digits, '-', '_', '.', and it fits CLUSTER_REGION_SIZE; "" is valid */
bool codec_nodename_valid(const char *name); /* printable, none of the separators of nodes.conf; "" is valid */

#endif
