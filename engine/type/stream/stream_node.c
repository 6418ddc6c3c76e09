/*
 * stream_node.c - finds the ends of Redis' nodes by packing the oldest entries as Redis does.
 *
 * Redis appends entries to a listpack until it has stream-node-max-entries entries or would reach stream-node-max-bytes. Here entries are
 * rows, so the nodes are computed when a trim needs them. They are Redis' nodes as long as only approximate trims remove entries. After
 * XDEL or an exact trim they can end elsewhere, unless all entries have one size.
 *
 * obj_big.first remembers one boundary, as the number of entries before it in the stream's whole life, so that XADD with MAXLEN ~ reads
 * entries once for each node. It is a hint and is not logged: every trim is logged by its result.
 */
#include "engine/type/stream/stream_node.h"

#include "base/num.h"
#include "engine/type/common/packed.h"

enum {
    NODE_ENTRIES_MAX = 10000,    /* if stream-node-max-entries sets no limit */
    PACKED_ENTRIES_MAX = 20000,  /* beyond them, further nodes are taken to be like the last one */
    LISTPACK_EMPTY_BYTES = 7,
    ENTRY_BYTES_MORE = 8,        /* an entry is seldom more than this larger in a listpack than as a row */
};

/* ---- Sizes in a listpack ---- */

static uint64_t with_back_length(uint64_t bytes)
{
    return bytes + 1 + (bytes > 127) + (bytes >= 16383) + (bytes >= 2097151) + (bytes >= 268435455);
}

static uint64_t number_bytes(int64_t number)
{
    uint64_t magnitude = (uint64_t)(number < 0 ? ~number : number);

    if (number >= 0 && number <= 127)
        return 2;
    return magnitude < 1u << 12 ? 3 : magnitude < 1u << 15 ? 4 : magnitude < 1u << 23 ? 5 : magnitude < 1u << 31 ? 6 : 10;
}

static uint64_t word_bytes(struct slice word)
{
    int64_t number;

    if (num_parse_i64(word, &number))
        return number_bytes(number);
    return with_back_length(word.size + (word.size < 64 ? 1 : word.size < 4096 ? 2 : 5));
}

struct node {
    uint64_t entries, bytes; /* bytes: without the count of entries */
    struct stream_id master;
    struct buf fields; /* of the first entry, packed */
};

struct entry_size {
    uint64_t text;           /* the lengths of its fields and values */
    uint64_t fields, values; /* their bytes in a listpack */
    int64_t pairs;
    bool same_fields;
};

static struct entry_size measure(const struct node *n, struct slice run)
{
    struct packed p = packed_begin(run), master = packed_begin(buf_slice(&n->fields));
    struct entry_size s = {.same_fields = true};

    for (; packed_next(&p); s.pairs++) {
        s.same_fields = s.same_fields && packed_next(&master) && slice_equal(master.entry, p.entry);
        s.fields += word_bytes(p.entry);
        s.text += p.entry.size;
        if (!packed_next(&p))
            break;
        s.values += word_bytes(p.entry);
        s.text += p.entry.size;
    }
    s.same_fields = s.same_fields && !packed_next(&master);
    return s;
}

static void node_begin(struct node *n, struct stream_id id, struct slice run, struct entry_size *s)
{
    buf_clear(&n->fields);
    for (struct packed p = packed_begin(run); packed_next(&p); (void)packed_next(&p))
        packed_write(&n->fields, p.entry);
    n->master = id;
    n->entries = 0;
    n->bytes = LISTPACK_EMPTY_BYTES + 2 * number_bytes(0) + number_bytes(s->pairs) + s->fields;
    s->same_fields = true;
}

static void node_add(struct node *n, struct stream_id id, const struct entry_size *s)
{
    n->entries++;
    n->bytes += number_bytes(0) + number_bytes((int64_t)(id.ms - n->master.ms)) + number_bytes((int64_t)(id.seq - n->master.seq));
    n->bytes += s->values;
    n->bytes += s->same_fields ? number_bytes(s->pairs + 3) : number_bytes(s->pairs) + s->fields + number_bytes(2 * s->pairs + 4);
}

static uint64_t entries_max(const struct stream_node_limits *limits)
{
    return limits->entries != 0 ? limits->entries : NODE_ENTRIES_MAX;
}

static bool node_is_full(const struct node *n, const struct stream_node_limits *limits, const struct entry_size *next)
{
    return n->entries >= entries_max(limits) ||
           (limits->bytes != 0 && n->bytes + number_bytes((int64_t)n->entries) + next->text >= limits->bytes);
}

struct packer {
    struct stream_walk walk;
    struct node node;
};

/* The entries of the walk's next node; 0: it is the last one, which may still grow. */
static enum err next_node(struct packer *p, const struct stream_node_limits *limits, uint64_t *entries)
{
    enum err e = OK;

    *entries = 0;
    while (*entries == 0 && (e = stream_walk_next(&p->walk)) == OK) {
        struct entry_size s = measure(&p->node, p->walk.run);

        if (p->node.entries == 0 || node_is_full(&p->node, limits, &s)) {
            *entries = p->node.entries;
            node_begin(&p->node, p->walk.id, p->walk.run, &s);
        }
        node_add(&p->node, p->walk.id, &s);
    }
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ---- The remembered boundary ---- */

static uint64_t gone_of(const struct obj *o)
{
    return stream_head_get(o).added - obj_count(o);
}

static uint64_t boundary_of(const struct obj *o)
{
    return obj_big_get(o).first - OBJ_BIG_FIRST;
}

/* The entries that are left of the first node; 0: not known. */
static uint64_t first_node(const struct obj *o, const struct stream_node_limits *limits)
{
    uint64_t left = boundary_of(o) - gone_of(o);

    return boundary_of(o) > gone_of(o) && left <= entries_max(limits) && left <= obj_count(o) ? left : 0;
}

void stream_nodes_note(struct obj *o, uint64_t first)
{
    struct obj_big big = obj_big_get(o);

    big.first = OBJ_BIG_FIRST + gone_of(o) + first;
    obj_big_set(o, &big);
}

bool stream_nodes_within(const struct obj *o, const struct stream_node_limits *limits, uint64_t most)
{
    uint64_t first = first_node(o, limits), count = obj_count(o);
    bool one_node = boundary_of(o) == gone_of(o) && count <= entries_max(limits) &&
                    (limits->bytes == 0 || obj_big_get(o).spare + count * ENTRY_BYTES_MORE < limits->bytes);

    return most > 0 && most >= (first != 0 ? first : one_node ? count : 0);
}

/* ---- Counting ---- */

/* The entries that are left of the first node, with the walk after them; 0: it is the only node. */
static enum err pack_first(struct txn *t, struct obj *o, const struct stream_node_limits *limits, struct packer *p, uint64_t *entries)
{
    uint64_t gone = gone_of(o), boundary = boundary_of(o);

    *entries = first_node(o, limits);
    TRY(stream_walk_begin(t, o, (struct stream_id){0}, STREAM_ID_MAX, false, &p->walk));
    if (*entries == 0) {
        uint64_t whole;

        TRY(next_node(p, limits, &whole));
        *entries = whole;
        if (gone <= boundary)
            return OK;
        /* Other removals have passed the boundary. The nodes that they took are assumed to be like this one. */
        whole = whole != 0 ? whole : entries_max(limits);
        *entries = whole - (gone - boundary) % whole;
        if (*entries >= obj_count(o)) {
            *entries = 0;
            return OK;
        }
        stream_walk_end(&p->walk);
        p->node.entries = 0;
        TRY(stream_walk_begin(t, o, (struct stream_id){0}, STREAM_ID_MAX, false, &p->walk));
    }
    for (uint64_t i = 0; i < *entries; i++)
        TRY(stream_walk_next(&p->walk));
    return OK;
}

enum err stream_nodes_count(struct txn *t, struct obj *o, const struct stream_node_limits *limits, uint64_t most, uint64_t *count,
                            uint64_t *first)
{
    struct packer p = {0};
    enum err e;

    *count = *first = 0;
    if (most >= obj_count(o)) {
        *count = obj_count(o);
        return OK;
    }
    e = pack_first(t, o, limits, &p, first);
    while (e == OK && *first != 0 && *count + *first <= most) {
        *count += *first;
        if (*count <= PACKED_ENTRIES_MAX)
            e = next_node(&p, limits, first);
        else
            *count += (most - *count) / *first * *first;
    }
    stream_walk_end(&p.walk);
    buf_free(&p.node.fields);
    return e == ERR_NOT_FOUND ? err_set(ERR_CORRUPT, "a stream has fewer entries than it counts") : e;
}
