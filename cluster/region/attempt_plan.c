/*
 * attempt_plan.c - computes an activation from the reports of the standby nodes (rule A4).
 *
 * Each slot goes to the copy that holds it with the greatest stamp, and every node that gets a slot becomes a master. Offsets only break
 * ties, because those of different branches of history cannot be compared.
 */
#include <stdlib.h>

#include "base/alloc.h"
#include "cluster/model/slots.h"
#include "cluster/region/promotion_priv.h"

struct choice {
    const struct attempt_peer *peer;
    struct stamp stamp;
};

/* Equal copies are ordered in the same way for every slot, so that they do not divide a shard between them. */
static bool is_ahead(const struct attempt_peer *a, const struct attempt_peer *b)
{
    const int order = stamp_compare(holdings_newest(&a->report.holdings), holdings_newest(&b->report.holdings));

    if (order != 0)
        return order > 0;
    if (a->report.offset != b->report.offset)
        return a->report.offset > b->report.offset;
    if (((a->report.flags ^ b->report.flags) & ATTEMPT_OUTDATED_LIST) != 0)
        return (a->report.flags & ATTEMPT_OUTDATED_LIST) == 0;
    return strcmp(a->id, b->id) < 0;
}

static bool is_better(const struct cluster *c, struct choice a, struct choice b)
{
    const int order = stamp_compare(a.stamp, b.stamp);

    if (b.peer == NULL)
        return true;
    if (((a.peer->report.flags ^ b.peer->report.flags) & ATTEMPT_DAMAGED) != 0)
        return (a.peer->report.flags & ATTEMPT_DAMAGED) == 0;
    return order != 0 ? (order > 0) != region_has_bug(c, REGION_BUG_OLDEST_COPY) : is_ahead(a.peer, b.peer);
}

static void offer_slots(const struct cluster *c, const struct attempt_peer *p, struct choice *best)
{
    const struct holdings *h = &p->report.holdings;

    for (const struct holdings_part *part = h->parts; part <= h->parts + h->leaving_count; part++) {
        const struct choice offer = {p, part->stamp};
        unsigned next = 0;
        slot_t first, last;

        while (slots_next_range(part->slots, &next, &first, &last))
            for (unsigned s = first; s <= last; s++)
                if (is_better(c, offer, best[s]))
                    best[s] = offer;
    }
}

/* Two copies of one shard can each have the newest state of some slots. The second then founds a new shard. */
static struct activation_shard *add_shard(struct cluster *c, struct attempt *a, const struct attempt_peer *master)
{
    const bool is_new = activation_find_shard(&a->activation, master->report.shard) != NULL;
    struct activation_shard *shard;
    char id[CLUSTER_ID_SIZE + 1];

    memcpy(id, master->report.shard, sizeof id);
    if (is_new)
        rng_hex(&c->rng, id, CLUSTER_ID_SIZE);
    shard = activation_add(&a->activation, id, master->id);
    shard->origin = is_new && master->report.origin != 0 ? rng_next(&c->rng) >> 1 | 1 : master->report.origin;
    shard->copy = master->report.copy;
    return shard;
}

struct share {
    const struct attempt_peer *peer;
    unsigned count;
    uint8_t slots[SLOT_BYTES];
};

static int largest_first(const void *left, const void *right)
{
    const struct share *a = left, *b = right;

    if (a->count != b->count)
        return a->count > b->count ? -1 : 1;
    return (int)is_ahead(b->peer, a->peer) - (int)is_ahead(a->peer, b->peer);
}

/* A shard without slots gets a master too, so that its former nodes have one to follow. */
static void add_shards(struct cluster *c, struct attempt *a, struct share *shares)
{
    qsort(shares, a->peer_count, sizeof *shares, largest_first);
    for (const struct share *s = shares; s < shares + a->peer_count && a->activation.shard_count < ACTIVATION_SHARDS_MAX; s++) {
        const struct attempt_peer *p = s->peer;
        const bool is_copy = p->is_standby && p->is_member && p->report.master[0] != '\0';

        if (s->count > 0 || (is_copy && activation_find_shard(&a->activation, p->report.shard) == NULL))
            memcpy(add_shard(c, a, p)->slots, s->slots, SLOT_BYTES);
    }
}

void attempt_plan(struct cluster *c, struct attempt *a)
{
    struct choice *best = xcalloc(SLOTS, sizeof *best);
    struct share *shares = xcalloc(a->peer_count, sizeof *shares);

    activation_fini(&a->activation);
    a->activation.generation = a->id.generation;
    a->activation.epoch = c->current_epoch;
    memcpy(a->activation.region, a->region, sizeof a->region);
    for (size_t i = 0; i < a->peer_count; i++) {
        const struct attempt_peer *p = &a->peers[i];

        shares[i].peer = p;
        if (p->is_candidate)
            offer_slots(c, p, best);
        if (p->report.epoch > a->activation.epoch)
            a->activation.epoch = p->report.epoch;
    }
    a->missing_count = 0;
    for (unsigned s = 0; s < SLOTS; s++) {
        if (best[s].peer != NULL) {
            bit_set(shares[best[s].peer - a->peers].slots, s);
            shares[best[s].peer - a->peers].count++;
        } else if (a->missing_count++ == 0) {
            a->first_missing = (slot_t)s;
        }
    }
    add_shards(c, a, shares);
    free(shares);
    free(best);
}

unsigned attempt_plan_copies(const struct attempt *a, const struct activation_shard *shard)
{
    unsigned copies = 1;

    for (const struct attempt_peer *p = a->peers; p < a->peers + a->peer_count; p++)
        copies += p->is_standby && p->is_member && p->report.master[0] != '\0' && strcmp(p->report.shard, shard->id) == 0 &&
                  activation_find_master(&a->activation, p->id) == NULL;
    return copies;
}

/* ---- The reply to CLUSTER REGION PLAN ---- */

/* The oldest stamp of the slots that the shard gets. */
static struct stamp oldest_stamp(const struct activation_shard *shard, const struct holdings *h)
{
    struct stamp oldest = holdings_newest(h);

    for (size_t i = 1; i <= h->leaving_count; i++)
        if (slot_mask_overlaps(h->parts[i].slots, shard->slots) && stamp_compare(h->parts[i].stamp, oldest) < 0)
            oldest = h->parts[i].stamp;
    return oldest;
}

static void warn(struct buf *out, unsigned count, const char *text)
{
    if (count > 0)
        buf_append_format(out, "%s%s: %u.", out->data[out->size - 1] == ':' ? "" : " ", text, count);
}

static void print_warnings(const struct attempt *a, struct buf *out)
{
    unsigned blocked = 0, alone = 0, damaged = 0, outdated = 0, silent = 0;

    for (size_t i = 0; i < a->activation.shard_count; i++) {
        const struct activation_shard *shard = &a->activation.shards[i];
        const struct attempt_report *r = &attempt_find_peer(a, shard->master)->report;
        const unsigned copies = attempt_plan_copies(a, shard);

        if (slot_mask_count(shard->slots) == 0)
            continue;
        blocked += shard->origin != 0 && copies < r->min_copies;
        alone += copies == 1;
        damaged += (r->flags & ATTEMPT_DAMAGED) != 0;
        outdated += (r->flags & ATTEMPT_OUTDATED_LIST) != 0;
    }
    for (size_t i = 0; i < a->peer_count; i++)
        silent += a->peers[i].is_standby && !a->peers[i].is_member;
    buf_append_str(out, "warning:");
    if (a->force && attempt_may_promote_clones(a))
        buf_append_str(out, "These nodes may be clones of the standby, whose promotion stops production when they reach it.");
    warn(out, blocked, "Shards that will not serve until you add a replica or lower sync-min-copies");
    warn(out, damaged, "Shards whose only copy is damaged");
    warn(out, outdated, "New masters whose group-nodes lacks a member, which stays out until you run cairn-cluster add");
    warn(out, alone, "Shards that will have no replica to fail over to");
    warn(out, silent, "Standby nodes that do not answer, and whose data is not considered");
    buf_append_str(out, "\r\n");
}

static void print_shard(const struct cluster *c, const struct attempt *a, const struct activation_shard *shard, struct buf *out)
{
    const struct stamp stamp = oldest_stamp(shard, &attempt_find_peer(a, shard->master)->report.holdings);
    const struct node *n = node_find(c, shard->master);

    buf_append_format(out, "id=%s,node=%s,host=%s,port=%u,tls_port=%u,", shard->id, shard->master, n != NULL ? node_host(c, n) : "",
                      n != NULL ? n->port : 0U, n != NULL ? n->tls_port : 0U);
    buf_append_format(out, "slots=%u,data_time_ms=%lld,sync=%d,copies=%u\r\n", slot_mask_count(shard->slots), (long long)stamp.unix_ms,
                      shard->origin != 0, attempt_plan_copies(a, shard));
}

void attempt_plan_print(const struct cluster *c, const struct attempt *a, struct buf *out)
{
    const char *after_code = strchr(a->error, ' ');

    buf_append_format(out, "kind:%s\r\nregion:%s\r\npossible:%d\r\nrefusal:%s\r\n", a->is_switchover ? "switchover" : "promotion",
                      a->region, after_code == NULL, after_code != NULL ? after_code + 1 : "");
    print_warnings(a, out);
    buf_append_format(out, "missing_slots:%u\r\nshards:%zu\r\n", a->missing_count, a->activation.shard_count);
    for (size_t i = 0; i < a->activation.shard_count; i++) {
        buf_append_format(out, "shard%zu:", i);
        print_shard(c, a, &a->activation.shards[i], out);
    }
}
