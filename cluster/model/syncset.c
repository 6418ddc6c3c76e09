/*
 * syncset.c - records as values.
 *
 * (1) Whatever parses is valid: it has a master and a witness, no node twice in a list, and numbers that leave room to count on.
 * (2) What is printed parses to the same record.
 */
#include "cluster/model/syncset.h"

#include "base/check.h"
#include "base/num.h"

#include <string.h>

static bool parse_id(struct slice text, char out[SYNC_ID_SIZE + 1])
{
    if (text.size != SYNC_ID_SIZE)
        return false;
    for (size_t i = 0; i < SYNC_ID_SIZE; i++)
        if ((text.data[i] < '0' || text.data[i] > '9') && (text.data[i] < 'a' || text.data[i] > 'z'))
            return false;
    memcpy(out, text.data, SYNC_ID_SIZE);
    out[SYNC_ID_SIZE] = '\0';
    return true;
}

bool sync_member_set(struct sync_member *m, struct slice node, uint64_t copy)
{
    if (!parse_id(node, m->node))
        return false;
    m->copy = copy;
    return true;
}

bool sync_member_equal(const struct sync_member *a, const struct sync_member *b)
{
    return a->copy == b->copy && strcmp(a->node, b->node) == 0;
}

const char *sync_state_name(enum sync_state state)
{
    static const char *const names[] = {[SYNC_OFF] = "off", [SYNC_STARTING] = "starting", [SYNC_ON] = "on", [SYNC_STOPPING] = "stopping"};

    return names[state];
}

/* ---- Questions ---- */

bool sync_record_same_set(const struct sync_record *a, const struct sync_record *b)
{
    return a->origin == b->origin && strcmp(a->shard, b->shard) == 0;
}

int sync_record_compare(const struct sync_record *a, const struct sync_record *b)
{
    if (a->term != b->term)
        return a->term < b->term ? -1 : 1;
    return a->serial < b->serial ? -1 : a->serial > b->serial;
}

/* The place of a node in a list, or the length of the list. */
static unsigned member_index(const struct sync_record *r, const char *node)
{
    unsigned at = 0;

    while (at < r->member_count && strcmp(r->members[at].node, node) != 0)
        at++;
    return at;
}

static unsigned witness_index(const struct sync_record *r, const char *node)
{
    unsigned at = 0;

    while (at < r->witness_count && strcmp(r->witnesses[at], node) != 0)
        at++;
    return at;
}

const struct sync_member *sync_record_find(const struct sync_record *r, const char *node)
{
    unsigned at = member_index(r, node);

    return at < r->member_count ? &r->members[at] : NULL;
}

bool sync_record_has(const struct sync_record *r, const struct sync_member *m)
{
    const struct sync_member *found = sync_record_find(r, m->node);

    return found != NULL && found->copy == m->copy;
}

bool sync_record_has_witness(const struct sync_record *r, const char *node)
{
    return witness_index(r, node) < r->witness_count;
}

/* ---- Changes ---- */

void sync_record_init(struct sync_record *r, const char *shard, uint64_t origin, const struct sync_member *master)
{
    *r = (struct sync_record){.origin = origin, .term = 1, .mark = SYNC_STARTING, .member_count = 1, .witness_count = 1};
    memcpy(r->shard, shard, SYNC_ID_SIZE);
    r->members[0] = *master;
    memcpy(r->witnesses[0], master->node, SYNC_ID_SIZE);
}

bool sync_record_add(struct sync_record *r, const struct sync_member *m)
{
    unsigned at = member_index(r, m->node);

    if (at == SYNC_MEMBERS_MAX)
        return false;
    r->members[at] = *m;
    r->member_count += at == r->member_count;
    return true;
}

void sync_record_remove(struct sync_record *r, const char *node)
{
    unsigned at = member_index(r, node);

    if (at == r->member_count)
        return;
    r->member_count--;
    memmove(r->members + at, r->members + at + 1, (r->member_count - at) * sizeof *r->members);
    r->members[r->member_count] = (struct sync_member){0};
}

bool sync_record_add_witness(struct sync_record *r, const char *node)
{
    unsigned at = witness_index(r, node);

    if (at == SYNC_WITNESSES_MAX)
        return false;
    if (at == r->witness_count)
        memcpy(r->witnesses[r->witness_count++], node, SYNC_ID_SIZE + 1);
    return true;
}

void sync_record_remove_witness(struct sync_record *r, const char *node)
{
    unsigned at = witness_index(r, node);

    if (at == r->witness_count)
        return;
    r->witness_count--;
    memmove(r->witnesses + at, r->witnesses + at + 1, (r->witness_count - at) * sizeof *r->witnesses);
    memset(r->witnesses[r->witness_count], 0, sizeof *r->witnesses);
}

void sync_record_begin_term(struct sync_record *r, uint64_t term, const char *master)
{
    unsigned at = member_index(r, master);
    struct sync_member first = r->members[0];

    check(at < r->member_count);
    r->members[0] = r->members[at];
    r->members[at] = first;
    r->term = term;
    r->serial = 0;
}

/* ---- Text ---- */

void sync_record_print(const struct sync_record *r, struct buf *out)
{
    buf_append_format(out, "%s:%llu:%llu:%llu:%s", r->shard, (unsigned long long)r->origin, (unsigned long long)r->term,
                      (unsigned long long)r->serial, sync_state_name(r->mark));
    for (unsigned i = 0; i < r->member_count; i++)
        buf_append_format(out, "%c%s.%llu", i == 0 ? ':' : '+', r->members[i].node, (unsigned long long)r->members[i].copy);
    for (unsigned i = 0; i < r->witness_count; i++)
        buf_append_format(out, "%c%s", i == 0 ? ':' : '+', r->witnesses[i]);
}

/* Splits the text into at most `max` parts. Returns their number, or 0 if there are more. */
static unsigned split(struct slice text, char separator, struct slice *parts, unsigned max)
{
    unsigned count = 0;
    size_t start = 0;

    for (size_t i = 0; i <= text.size; i++) {
        if (i < text.size && text.data[i] != (uint8_t)separator)
            continue;
        if (count == max)
            return 0;
        parts[count++] = slice_of(text.data + start, i - start);
        start = i + 1;
    }
    return count;
}

static bool parse_mark(struct slice text, enum sync_state *out)
{
    for (enum sync_state state = SYNC_OFF; state <= SYNC_STOPPING; state++)
        if (slice_equal(text, slice_str(sync_state_name(state)))) {
            *out = state;
            return true;
        }
    return false;
}

static bool parse_members(struct slice text, struct sync_record *r)
{
    struct slice parts[SYNC_MEMBERS_MAX], pair[2];
    unsigned count = split(text, '+', parts, SYNC_MEMBERS_MAX);

    for (unsigned i = 0; i < count; i++) {
        struct sync_member m = {0};

        if (split(parts[i], '.', pair, 2) != 2 || !parse_id(pair[0], m.node) || !num_parse_u64(pair[1], &m.copy))
            return false;
        sync_record_add(r, &m);
    }
    return count > 0 && r->member_count == count;
}

static bool parse_witnesses(struct slice text, struct sync_record *r)
{
    struct slice parts[SYNC_WITNESSES_MAX];
    unsigned count = split(text, '+', parts, SYNC_WITNESSES_MAX);
    char id[SYNC_ID_SIZE + 1];

    for (unsigned i = 0; i < count; i++) {
        if (!parse_id(parts[i], id))
            return false;
        sync_record_add_witness(r, id);
    }
    return count > 0 && r->witness_count == count;
}

bool sync_record_parse(struct slice text, struct sync_record *out)
{
    enum { SHARD, ORIGIN, TERM, SERIAL, MARK, MEMBERS, WITNESSES, FIELDS };
    struct slice field[FIELDS];
    struct sync_record r = {0};

    if (text.size == 0 || text.size >= SYNC_TEXT_MAX || split(text, ':', field, FIELDS) != FIELDS)
        return false;
    if (!parse_id(field[SHARD], r.shard) || !num_parse_u64(field[ORIGIN], &r.origin) || !num_parse_u64(field[TERM], &r.term) ||
        !num_parse_u64(field[SERIAL], &r.serial) || r.term == 0 || r.term > SYNC_TERM_MAX || r.serial > SYNC_TERM_MAX)
        return false;
    if (!parse_mark(field[MARK], &r.mark) || !parse_members(field[MEMBERS], &r) || !parse_witnesses(field[WITNESSES], &r))
        return false;
    *out = r;
    return true;
}
