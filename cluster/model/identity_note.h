/*
 * identity_note.h - which process speaks for a node, and how far its directory has come: the bus extension CODEC_EXT_IDENTITY.
 *
 * docs/internals/identity.md has the rules and the layout.
 */
#ifndef CAIRN_CLUSTER_MODEL_IDENTITY_NOTE_H
#define CAIRN_CLUSTER_MODEL_IDENTITY_NOTE_H

#include "base/buf.h"
#include "base/err.h"
#include "base/types.h"
#include "cluster/model/syncset.h"

/* A greater version is damage: there must be room to go on counting. */
#define WATERMARK_VERSION_MAX (UINT64_MAX / 4)

/* Stands for the version of a nodes.conf that an older release has written. Only the log can be compared then. */
enum { WATERMARK_UNVERSIONED = 1 };

/* The durable state of a directory, ordered by these fields in turn. It falls only if an older copy of the directory is put back. */
struct watermark {
    uint64_t version; /* of nodes.conf; 0: unknown */
    uint32_t log_generation;
    uint64_t log_position;
};

/* A confirmed start of a node: the state in which it found its directory, and the version with which it went on. */
struct version_leap {
    struct watermark from;
    uint64_t to;
};

enum { VERSION_LEAPS_MAX = 16 };

/* On the wire: never renumber. */
enum identity_flag {
    IDENTITY_PROBE = 1 << 0,         /* the sender only asks who is at this address */
    IDENTITY_CHECKED = 1 << 1,       /* it has finished its check */
    IDENTITY_CONFIRMED = 1 << 2,     /* its peers have accepted it, and are to remember its watermark */
    IDENTITY_WANTS_RECORDS = 1 << 3, /* it has forgotten promises, and asks for the receiver's */
    IDENTITY_SENT_RECORDS = 1 << 4,  /* these have come before this PONG */
};

/* What the sender of a PONG makes of the process that has sent the PING. On the wire: never renumber. */
enum identity_verdict {
    IDENTITY_ADMITTED = 0,
    IDENTITY_UNDECIDED = 1, /* another process with that node ID may still be running */
    IDENTITY_DUPLICATE = 2, /* it is running */
    IDENTITY_OUTDATED = 3,  /* the process has missed what the node has done since */
};

/* A cluster identity must fit a signed number in nodes.conf. */
#define CLUSTER_IDENTITY_MAX (UINT64_MAX / 2)

struct identity_note {
    uint64_t run; /* a random number that identifies the sender's process; 0: there is no note */
    unsigned flags;
    enum identity_verdict verdict;
    struct watermark own;

    uint32_t addressee;          /* a digest of the node ID to which `remembered` belongs */
    struct watermark remembered; /* the greatest that the sender has heard from that node */

    uint64_t rival;            /* the run of another process that claims the receiver's node ID */
    uint64_t rival_echo;       /* `rival` of the receiver's last note */
    uint64_t history, log_end; /* from a replica to its master; the history is 0 unless it could take over */
    struct sync_commit commit; /* likewise: the last that a master has announced to the replica */

    /* From other extensions of the same message. The first two are borrowed, and not kept with the note. */
    struct slice leaps;   /* the body of CODEC_EXT_LEAPS */
    const char *shard_id; /* NULL: none */
    uint64_t cluster;     /* the cluster identity; 0: none */
};

enum peer_cluster { PEER_CLUSTER_UNKNOWN, PEER_CLUSTER_SAME, PEER_CLUSTER_OTHER };

/* What identity/ knows about one node. */
struct identity_contact {
    struct identity_note note; /* the last one of the process that speaks for the node */
    struct watermark highest;  /* in nodes.conf */
    uint64_t rival;            /* the last process that was refused in its favour */
    uint64_t dialled;          /* the last process that has answered at the node's present address */
    bool was_introduced;       /* by gossip or a handshake, and not by an older release's nodes.conf; saved until there is a watermark */

    enum peer_cluster cluster; /* by its last note since this node's start */

    msec_t answered_at;            /* its last PONG since this node's check began; 0: none */
    enum identity_verdict verdict; /* in that PONG */
    bool has_sent_records;
};

/* Negative if a is older than b, 0 if they are equal, and positive if a is newer. */
int watermark_compare(const struct watermark *a, const struct watermark *b);

/* Whether a directory in the state `own` must be an old copy of the one whose watermark a peer remembers. */
bool watermark_is_behind(const struct watermark *own, const struct watermark *remembered);

/* Sets the fields of the log from the text "GENERATION-POSITION". False if it is malformed. */
bool watermark_parse_log(struct slice text, struct watermark *out);

uint32_t identity_note_addressee(const char *node_id);

/* Appends the extension to a message. */
void identity_note_write(const struct identity_note *note, struct buf *message);

/* Reads outside bytes, and ignores what follows the known fields. The result is all zero if they are not a valid note. */
struct identity_note identity_note_read(struct slice body);

/* Appends the extension CODEC_EXT_LEAPS to a message. */
void identity_leaps_write(const struct version_leap *leaps, unsigned count, struct buf *message);

/* Reads outside bytes. Returns the number of leaps. */
unsigned identity_leaps_read(struct slice body, struct version_leap out[VERSION_LEAPS_MAX]);

/* Appends the extension CODEC_EXT_CLUSTER to a message, unless the identity is 0. Returns the number of extensions written. */
unsigned identity_cluster_write(uint64_t identity, struct buf *message);

/* Reads outside bytes. Returns 0 if they are not a valid identity. */
uint64_t identity_cluster_read(struct slice body);

#endif
