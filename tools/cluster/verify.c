/*
 * verify.c - compares each master with its replicas, through views of their data at one position of the log (INTEGRITY VIEW).
 *
 * It compares the checksums of slots first, and lists keys only for slots that differ. A view closes after a minute without use, so the
 * other views of the shard are touched while one node works.
 */
#include "base/alloc.h"
#include "base/clock.h"
#include "base/num.h"
#include "cluster/admin/info_text.h"
#include "tools/cluster/commands.h"
#include "tools/cluster/slot_map.h"

#include <inttypes.h>
#include <search.h>
#include <stdio.h>

enum {
    REPLY_MS = 3600 * 1000, /* one reply covers at least one whole key, which may be larger than memory */
    LAG_MS = 60000,
    TOUCH_MS = 500,
    POLL_MS = 50,
};

enum side { MASTER, REPLICA, SIDES };

struct shard {
    const struct slot_map *map;
    char view[NUM_TEXT_MAX];
    const struct node_row **nodes; /* those that have the view, beginning with the master */
    size_t count;
    const struct node_row *busy;
    msec_t touched_ms;
    bool failed;
};

struct slot_sum {
    int64_t db, slot;
    uint64_t keys, checksum;
};

struct sums {
    struct slot_sum *items;
    size_t count;
};

/* A key that only one side has listed so far, or whose checksums differ. */
struct key {
    const struct slot_sum *place;
    bool is_on[SIDES];
    int64_t checksum;
    size_t size;
    uint8_t name[];
};

/* ---- Views ---- */

static void send_to_idle_views(const struct shard *s, const char *verb)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->nodes[i] != s->busy && ADMIN_ASK(s->map->admin, &s->nodes[i]->endpoint, NULL, "INTEGRITY", "VIEW", verb, s->view) != OK)
            err_clear(); /* a node's failure is reported when it is compared */
}

static void touch_views(void *context)
{
    struct shard *s = context;

    if (clock_steady_ms() - s->touched_ms < TOUCH_MS)
        return;
    s->map->session->meanwhile = NULL;
    send_to_idle_views(s, "EXISTS");
    s->map->session->meanwhile = touch_views;
    s->touched_ms = clock_steady_ms();
}

static enum err ask(struct shard *s, const struct node_row *node, struct answer *out, const char *const *words, size_t count)
{
    struct session *session = s->map->session;
    struct net_call call = {.to = node->endpoint, .timeout_ms = REPLY_MS};
    enum err e;

    net_call_add_str(&call, words, count);
    s->busy = node;
    session->meanwhile = touch_views;
    session->meanwhile_context = s;
    touch_views(s);
    session->admin.call(session->admin.context, &call, 1);
    session->meanwhile = NULL;
    s->busy = NULL;
    e = net_call_result(&call);
    if (e == OK) {
        *out = call.replies.items[0];
        call.replies.items[0] = (struct answer){.kind = ANSWER_NULL};
    }
    net_call_fini(&call);
    return e;
}

#define ASK_VIEW(s, node, out, ...) ask((s), (node), (out), NET_WORDS("INTEGRITY", "VIEW", __VA_ARGS__))

/* A page is a flag for further pages and an array of rows. A reply of another shape is freed. */
static enum err check_page(const struct node_row *node, struct answer *page, size_t columns)
{
    bool is_valid = page->count == 2 && page->items[0].kind == ANSWER_NUMBER && page->items[1].kind == ANSWER_ARRAY;

    for (size_t i = 0; is_valid && i < page->items[1].count; i++)
        is_valid = page->items[1].items[i].count == columns;
    if (is_valid)
        return OK;
    answer_free(page);
    (void)err_set(ERR_PROTOCOL, "%s: the reply to INTEGRITY VIEW is malformed", SLOT_MAP_ADDRESS(node));
    return ERR_PROTOCOL;
}

static enum err await_view(struct shard *s, const struct node_row *replica, msec_t until_ms)
{
    for (;;) {
        struct answer reply;
        bool exists;

        TRY(ASK_VIEW(s, replica, &reply, "EXISTS", s->view));
        exists = reply.kind == ANSWER_NUMBER && reply.number != 0;
        answer_free(&reply);
        if (exists)
            break;
        if (clock_steady_ms() > until_ms)
            return err_set(ERR_IO, "it has not reached the master's position in time: check its replication link, or raise --timeout");
        TRY(s->map->admin->wait(s->map->admin->context, POLL_MS));
    }
    s->nodes[s->count++] = replica;
    return OK;
}

/* ---- Slots ---- */

static void sums_add(struct sums *sums, struct slot_sum sum)
{
    ALLOC_GROW_BY_COUNT(sums->items, sums->count);
    sums->items[sums->count++] = sum;
}

static enum err read_sums(struct shard *s, const struct node_row *node, struct sums *out)
{
    for (bool more = true; more;) {
        struct answer page;

        TRY(ASK_VIEW(s, node, &page, "SUMS", s->view));
        TRY(check_page(node, &page, 4));
        for (size_t i = 0; i < page.items[1].count; i++) {
            const struct answer *row = page.items[1].items[i].items;

            sums_add(out, (struct slot_sum){row[0].number, row[1].number, (uint64_t)row[2].number, (uint64_t)row[3].number});
        }
        more = page.items[0].number != 0;
        answer_free(&page);
    }
    return OK;
}

static int compare_places(const void *left, const void *right)
{
    const struct slot_sum *a = left, *b = right;

    return a->db != b->db ? (a->db > b->db) - (a->db < b->db) : (a->slot > b->slot) - (a->slot < b->slot);
}

/* Leaves the slots that differ, in order. A slot may have several items, whose keys and checksums add up. */
static void subtract(struct sums *sums, const struct sums *other)
{
    size_t kept = 0;

    for (size_t i = 0; i < other->count; i++)
        sums_add(sums, (struct slot_sum){other->items[i].db, other->items[i].slot, -other->items[i].keys, -other->items[i].checksum});
    if (sums->count > 0)
        qsort(sums->items, sums->count, sizeof *sums->items, compare_places);
    for (size_t i = 0; i < sums->count;) {
        struct slot_sum total = sums->items[i++];

        for (; i < sums->count && compare_places(&total, &sums->items[i]) == 0; i++) {
            total.keys += sums->items[i].keys;
            total.checksum += sums->items[i].checksum;
        }
        if (total.keys != 0 || total.checksum != 0)
            sums->items[kept++] = total;
    }
    sums->count = kept;
}

/* ---- Keys ---- */

static int compare_keys(const void *left, const void *right)
{
    const struct key *a = left, *b = right;

    return slice_compare(slice_of(a->name, a->size), slice_of(b->name, b->size));
}

static void note_key(void **tree, const struct slot_sum *place, enum side side, const struct answer row[2])
{
    struct key *key = xmalloc(sizeof *key + row[0].text.size), *known;

    *key = (struct key){.place = place, .checksum = row[1].number, .size = row[0].text.size};
    memcpy(key->name, answer_text(&row[0]), key->size);
    known = *(struct key **)alloc_checked(tsearch(key, tree, compare_keys), __FILE__, __LINE__);
    known->is_on[side] = true;
    if (known == key)
        return;
    if (known->checksum == key->checksum) {
        (void)tdelete(known, tree, compare_keys);
        free(known);
    }
    free(key);
}

static void print_key(const void *tree_node, VISIT visit, int depth)
{
    const struct key *key = *(const struct key *const *)tree_node;

    (void)depth;
    if (visit != postorder && visit != leaf)
        return;
    printf("    ");
    if (key->place->db != 0)
        printf("db %" PRId64 " ", key->place->db);
    printf("slot %" PRId64 " ", key->place->slot);
    session_print_quoted(slice_of(key->name, key->size));
    puts(!key->is_on[REPLICA] ? " is missing on the replica" : !key->is_on[MASTER] ? " is only on the replica" : " differs");
}

/* Both nodes list their keys in the same order, and the one that is behind is asked next. So the tree holds little but the differences. */
static enum err collect_keys(struct shard *s, const struct node_row *replica, const struct slot_sum *place, void **tree)
{
    const struct node_row *nodes[SIDES] = {s->nodes[0], replica};
    char db[NUM_TEXT_MAX], slot[NUM_TEXT_MAX];
    bool more[SIDES] = {true, true};
    size_t listed[SIDES] = {0};

    snprintf(db, sizeof db, "%" PRId64, place->db);
    snprintf(slot, sizeof slot, "%" PRId64, place->slot);
    while (more[MASTER] || more[REPLICA]) {
        const enum side side = !more[REPLICA] || (more[MASTER] && listed[MASTER] <= listed[REPLICA]) ? MASTER : REPLICA;
        struct answer page;

        TRY(ASK_VIEW(s, nodes[side], &page, "NAMES", s->view, db, slot));
        TRY(check_page(nodes[side], &page, 2));
        for (size_t i = 0; i < page.items[1].count; i++)
            note_key(tree, place, side, page.items[1].items[i].items);
        listed[side] += page.items[1].count;
        more[side] = page.items[0].number != 0;
        answer_free(&page);
    }
    return OK;
}

/* ---- Shards ---- */

/* It returns false if the user may not ask. */
static bool read_version(const struct shard *s, const struct node_row *node, char out[NUM_TEXT_MAX])
{
    struct answer info;

    if (ADMIN_ASK(s->map->admin, &node->endpoint, &info, "INFO", "server") != OK)
        return false;
    info_text_copy(out, NUM_TEXT_MAX, info_text_field(buf_slice(&info.text), "cairn_version"));
    answer_free(&info);
    return out[0] != '\0';
}

static enum err print_differences(struct shard *s, const struct node_row *replica, const struct sums *places)
{
    char versions[SIDES][NUM_TEXT_MAX];
    enum err e = OK;

    if (places->count == 0) {
        printf("  replica %s is the same\n", SLOT_MAP_ADDRESS(replica));
        return OK;
    }
    s->failed = true;
    printf("  replica %s DIFFERS in %zu slots\n", SLOT_MAP_ADDRESS(replica), places->count);
    if (read_version(s, s->nodes[0], versions[MASTER]) && read_version(s, replica, versions[REPLICA]) &&
        strcmp(versions[MASTER], versions[REPLICA]) != 0)
        puts("    It runs another version than its master, and may compute other checksums. Verify again after the upgrade.");
    for (size_t i = 0; i < places->count && e == OK; i++) {
        void *tree = NULL;

        e = collect_keys(s, replica, &places->items[i], &tree);
        if (e == OK)
            twalk(tree, print_key);
        tdestroy(tree, free);
    }
    return e;
}

/* Only Ctrl-C keeps the other replicas from being compared. */
static enum err note_outcome(struct shard *s, const struct node_row *replica, enum err e)
{
    if (e == OK || e == ERR_CLOSED)
        return e;
    printf("  replica %s was NOT compared: %s\n", SLOT_MAP_ADDRESS(replica), err_text());
    s->failed = true;
    return OK;
}

static enum err compare_views(struct shard *s, int64_t position)
{
    struct sums ours = {0};
    enum err e = read_sums(s, s->nodes[0], &ours);
    uint64_t keys = 0;

    for (size_t i = 0; i < ours.count; i++)
        keys += ours.items[i].keys;
    if (e == OK)
        printf("  %" PRIu64 " keys at position %" PRId64 "\n", keys, position);
    for (size_t i = 1; i < s->count && e == OK; i++) {
        struct sums theirs = {0};

        e = read_sums(s, s->nodes[i], &theirs);
        if (e == OK) {
            subtract(&theirs, &ours);
            e = print_differences(s, s->nodes[i], &theirs);
        }
        e = note_outcome(s, s->nodes[i], e);
        free(theirs.items);
    }
    free(ours.items);
    return e;
}

static bool follows(const struct node_row *node, const struct node_row *master)
{
    return strcmp(node->master, master->id) == 0;
}

static enum err compare_shard(struct shard *s, const struct node_row *master, msec_t lag_ms)
{
    const struct node_table *t = &s->map->table;
    struct answer begun;
    msec_t until_ms;
    enum err e = OK;

    TRY(ASK_VIEW(s, master, &begun, "BEGIN"));
    if (begun.count != 2) {
        answer_free(&begun);
        return err_set(ERR_PROTOCOL, "the reply to INTEGRITY VIEW is malformed");
    }
    snprintf(s->view, sizeof s->view, "%" PRId64, begun.items[0].number);
    s->nodes[s->count++] = master;
    until_ms = clock_steady_ms() + lag_ms;
    for (size_t i = 0; i < t->count && e == OK; i++)
        if (follows(&t->rows[i], master) && slot_map_has_address(&t->rows[i]))
            e = note_outcome(s, &t->rows[i], await_view(s, &t->rows[i], until_ms));
    if (e == OK)
        e = compare_views(s, begun.items[1].number);
    answer_free(&begun);
    return e;
}

/* Returns whether all replicas were compared and are the same. */
static bool verify_shard(const struct slot_map *m, const struct node_row *master, msec_t lag_ms)
{
    struct shard s = {.map = m};
    size_t replicas = 0;
    enum err e;

    for (size_t i = 0; i < m->table.count; i++)
        replicas += follows(&m->table.rows[i], master);
    if (master->slot_count == 0 && replicas == 0)
        return true;
    printf("master %s %.8s%s\n", SLOT_MAP_ADDRESS(master), master->id, replicas > 0 ? "" : " has no replica");
    for (size_t i = 0; i < m->table.count; i++) {
        if (!follows(&m->table.rows[i], master) || slot_map_has_address(&m->table.rows[i]))
            continue;
        printf("  replica %.8s was NOT compared: it has no address. If it is gone for good, use CLUSTER FORGET\n", m->table.rows[i].id);
        s.failed = true;
        replicas--;
    }
    s.nodes = xcalloc(m->table.count + 1, sizeof(const struct node_row *));
    e = master->is_failed ? err_set(ERR_IO, "it is down") : replicas > 0 ? compare_shard(&s, master, lag_ms) : OK;
    if (e != OK && e != ERR_CLOSED)
        printf("  the master was NOT compared: %s\n", err_text());
    m->session->is_cleaning_up = true;
    send_to_idle_views(&s, "END");
    m->session->is_cleaning_up = false;
    free(s.nodes);
    return e == OK && !s.failed;
}

static enum err verify(const struct slot_map *m, const struct arguments *a)
{
    bool same = true;

    TRY(slot_map_check_has_slots(m));
    for (size_t i = 0; i < m->table.count; i++) {
        if (m->table.rows[i].is_master && !verify_shard(m, &m->table.rows[i], a->timeout_ms >= 0 ? a->timeout_ms : LAG_MS))
            same = false;
        if (session_is_interrupted())
            return ERR_CLOSED;
    }
    TRY(slot_map_check_masters(m));
    return same ? OK : ERR_REPLIED;
}

enum err verify_command(struct session *s, const struct arguments *a)
{
    return slot_map_run(s, a, verify);
}
