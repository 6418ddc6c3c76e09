/*
 * regroup.c - two lists in turn: the first adds the new nodes and drops the dead ones that leave, and the second drops the others.
 *
 * The master gets each list last, so until then nothing has changed for the group. Any node may have missed a change, even the master. So
 * a change keeps every running member, and every node that the master or most running nodes of the active region list. It ignores the
 * lists of nodes that it adds.
 */
#include "cluster/admin/regroup.h"

#include "base/alloc.h"
#include "cluster/admin/info_text.h"
#include "cluster/admin/operation_priv.h"
#include "cluster/admin/provision.h"
#include "cluster/admin/waiter.h"

#include <stdio.h>

enum { NODES_MIN = 3, NODES_MAX = 7, DATA_NODES_MIN = 2 }; /* in each region */
enum { ENTRIES_MAX = 4 * NODES_MAX, LIST_SIZE = ENTRIES_MAX * (NODE_TABLE_REGION_SIZE + NET_ENDPOINT_TEXT_SIZE) };

struct entry {
    struct net_endpoint listed;
    const struct census_node *node;
    bool is_witness, joins, leaves;
    bool is_listed; /* in the list that is being applied */
};

struct change {
    const struct admin *admin;
    const struct regroup *wanted;
    struct census *census;
    const struct census_node *master;
    struct entry entries[ENTRIES_MAX];
    size_t count;
};

/* ---- The present state ---- */

/* The silent member with the ID of a node that is being added at another address, or NULL. */
static const struct census_node *former_place(const struct census *c, const struct census_node *added)
{
    for (const struct census_node *n = c->nodes; n < c->nodes + c->count && added->row.id[0] != '\0'; n++)
        if (n != added && n->is_member && strcmp(n->row.id, added->row.id) == 0)
            return n;
    return NULL;
}

/* Whether the nodes can be changed now. Listing a node of a cloned group would let it replace the data. */
static bool is_ready(struct change *c, char why[NET_CALL_PROBLEM_SIZE])
{
    const struct census *census = c->census;
    struct slice reason = info_text_field(census_info(&census->nodes[census->seed]), "group_waiting_for");
    bool any_moved = false;

    c->master = NULL;
    for (const struct census_node *n = census->nodes; n < census->nodes + census->count && c->master == NULL; n++)
        if (n->is_member && !n->row.is_standby && info_text_is(census_info(n), "group_role", "master"))
            c->master = n;
    for (size_t i = 0; i < c->wanted->joining_count; i++) {
        const struct census_node *n = &census->nodes[census->candidates[i]];

        if (former_place(census, n) == NULL)
            continue;
        any_moved = true;
        if (c->master != NULL &&
            (info_text_is(census_info(n), "node_identity", "checking") ||
             info_text_number(census_info(n), "group_term") != info_text_number(census_info(c->master), "group_term"))) {
            snprintf(why, NET_CALL_PROBLEM_SIZE,
                     "%.64s has the node ID of the member %.64s, but does not follow the group. If it is a clone that has run elsewhere, "
                     "empty its directory",
                     ADDRESS_OF(n), ADDRESS_OF(former_place(census, n)));
            return false;
        }
    }
    if (any_moved)
        reason = slice_str(
            "Start the nodes that are down. Only if most nodes have moved or are gone for good, and none is a clone, give every node the "
            "new list with CONFIG SET group-nodes");
    snprintf(why, NET_CALL_PROBLEM_SIZE, "the group has no master. %.*s", (int)reason.size, (const char *)reason.data);
    return c->master != NULL;
}

/* A master that has moved closes its clients when it steps down, so one failure says little. */
static bool all_added_answer(const struct change *c)
{
    for (size_t i = 0; i < c->wanted->joining_count; i++)
        if (!c->census->nodes[c->census->candidates[i]].answered)
            return false;
    return true;
}

static enum err find_master(struct change *c)
{
    const struct census_options options = {
        .seeds = &c->wanted->seed, .seed_count = 1, .candidates = c->wanted->joining, .candidate_count = c->wanted->joining_count};
    struct waiter w = {.admin = c->admin};
    char why[NET_CALL_PROBLEM_SIZE];

    for (bool is_first = true;; is_first = false) {
        TRY(census_take(c->admin, &options, &c->census));
        if (c->census->kind != CENSUS_GROUP)
            return err_set(ERR_INVALID, "%s is not a node of a group", NET_ENDPOINT_TEXT(&c->wanted->seed));
        TRY(census_require_current(c->census));
        if (is_ready(c, why)) {
            if (!is_first || all_added_answer(c))
                return OK;
            snprintf(why, sizeof why, "a node that is to be added does not answer");
        }
        census_free(c->census);
        c->census = NULL;
        TRY(waiter_pause(&w, "%s", why));
    }
}

static struct slice setting_of(const struct answer *settings, const char *name)
{
    const struct answer *value = answer_field(settings, name);

    return slice_str(value != NULL ? answer_text(value) : "");
}

static bool lists(struct slice list, const struct census_node *n)
{
    struct net_endpoint address;

    while (list.size > 0) {
        struct slice word = slice_take(&list, ' ');

        if (slice_contains(word, "/"))
            (void)slice_take(&word, '/');
        if (net_endpoint_parse(word, &address) && census_node_is_at(n, &address))
            return true;
    }
    return false;
}

/* Such a node may have another secret than the master while the secret is being changed. */
static bool is_connected(const struct census_node *n)
{
    return n->is_member && !n->row.is_failed;
}

static bool is_named_to_leave(const struct change *c, const struct census_node *n)
{
    for (size_t i = 0; i < c->wanted->leaving_count; i++)
        if (census_node_is_at(n, &c->wanted->leaving[i]))
            return true;
    return false;
}

static enum err inspect_new_node(const struct change *c, struct entry *entry)
{
    const struct slice info = census_info(entry->node), group = census_info(c->master), id = info_text_field(info, "group_id");
    const struct census_node *original = former_place(c->census, entry->node);
    struct net_call call = {.to = entry->node->endpoint, .login_is_optional = true};
    enum err e;

    if (!entry->node->answered)
        return err_set(ERR_INVALID, "%s: %s", ADDRESS_OF(entry->node), entry->node->problem);
    if (!slice_equal(info_text_field(info, "group_name"), info_text_field(group, "group_name")))
        return err_set(ERR_INVALID, "%s was not started with the group-name of this group", ADDRESS_OF(entry->node));
    if (id.size > 0 ? !slice_equal(id, info_text_field(group, "group_id")) : slice_contains(info, ":keys="))
        return err_set(ERR_INVALID, "%s has keys or belongs to another group: start it with an empty data directory",
                       ADDRESS_OF(entry->node));
    if (info_text_number(info, "region_generation") > 1 && !entry->node->is_member &&
        info_text_number(info, "region_generation") > info_text_number(group, "region_generation"))
        return err_set(ERR_INVALID, "%s was promoted outside this group: start it with an empty data directory", ADDRESS_OF(entry->node));
    if (!is_connected(entry->node))
        TRY(provision_check_bus(c->admin, &(struct provision){.from = &c->master->endpoint, .to = &entry->node->endpoint}));
    NET_CALL_ADD(&call, "CONFIG", "GET", "group-*");
    c->admin->call(c->admin->context, &call, 1);
    e = net_call_result(&call);
    entry->is_witness |= lists(setting_of(net_call_reply(&call, 0), "group-witnesses"), entry->node);
    if (e == OK && original != NULL && !is_named_to_leave(c, original) &&
        lists(setting_of(net_call_reply(&call, 0), "group-nodes"), original))
        e = err_set(ERR_INVALID,
                    "%s has the ID of %s, and lists that node too. If it is a clone, start it with an empty data directory. If it has "
                    "moved, use replace",
                    ADDRESS_OF(entry->node), ADDRESS_OF(original));
    net_call_fini(&call);
    return e;
}

static bool is_added(const struct change *c, size_t index)
{
    for (size_t i = 0; i < c->wanted->joining_count; i++)
        if (c->census->candidates[i] == index)
            return true;
    return false;
}

/* Whether a member is being added at another address, so that its former one leaves the list. */
static bool has_moved(const struct change *c, const struct census_node *n)
{
    for (size_t i = 0; i < c->wanted->joining_count; i++)
        if (former_place(c->census, &c->census->nodes[c->census->candidates[i]]) == n)
            return true;
    return false;
}

static bool is_running_member(const struct change *c, const struct census_node *n)
{
    return n->is_member && n->answered && n->row.id[0] != '\0' &&
           info_text_lists(info_text_field(census_info(c->master), "sync_witness_ids"), n->row.id);
}

static enum err add_entry(struct change *c, size_t index, const struct answer *usual, const struct answer *of_master)
{
    const struct census_node *n = &c->census->nodes[index];
    const struct answer *settings = lists(setting_of(of_master, "group-nodes"), n) ? of_master : usual;
    struct entry entry = {
        .listed = n->endpoint, .node = n, .is_witness = lists(setting_of(settings, "group-witnesses"), n), .joins = is_added(c, index)};

    if (n->is_member)
        entry.listed.port = n->row.listed_port;
    entry.leaves = !entry.joins && (is_named_to_leave(c, n) || has_moved(c, n));
    entry.is_listed = entry.joins || lists(setting_of(settings, "group-nodes"), n);
    if (!entry.is_listed && !entry.leaves && is_running_member(c, n)) {
        entry.is_listed = true;
        entry.is_witness = n->row.is_witness;
    }
    if (!entry.is_listed && !entry.leaves && n->answered && n->row.is_standby)
        return err_set(ERR_INVALID, "only some nodes have the standby node %s in their group-nodes: name it in add, or remove it first",
                       ADDRESS_OF(n));
    entry.leaves |= !entry.is_listed;
    if (c->count == ENTRIES_MAX)
        return err_set(ERR_INVALID, "a group has at most %d nodes", NODES_MAX);
    if (entry.joins)
        TRY(inspect_new_node(c, &entry));
    c->entries[c->count++] = entry;
    return OK;
}

/* A seed with an older list would make a node drop out unasked. */
static enum err require_all_known(const struct change *c, const struct census_node *source, struct slice list)
{
    while (list.size > 0) {
        const struct slice address = slice_take(&list, ' ');
        bool known = false;

        for (size_t i = 0; i < c->count; i++)
            known |= lists(address, c->entries[i].node);
        if (!known)
            return err_set(ERR_INVALID, "the group-nodes of %s lacks a node that %s. Run the command with %s as its first address",
                           NET_ENDPOINT_TEXT(&c->wanted->seed), source == c->master ? "the master lists" : "most nodes list",
                           ADDRESS_OF(source));
    }
    return OK;
}

static bool has_a_say(const struct change *c, size_t index)
{
    const struct census_node *n = &c->census->nodes[index];

    return is_running_member(c, n) && !n->row.is_standby && !is_added(c, index);
}

/* settings: by node. */
static bool has_usual_list(const struct change *c, const struct answer *settings, size_t node)
{
    size_t asked = 0, same = 0;

    for (size_t i = 0; i < c->census->count; i++) {
        if (!has_a_say(c, i))
            continue;
        asked++;
        same += slice_equal(setting_of(&settings[i], "group-nodes"), setting_of(&settings[node], "group-nodes"));
    }
    return has_a_say(c, node) && 2 * same > asked;
}

static enum err add_entries(struct change *c, struct answer *settings)
{
    const struct census *census = c->census;
    size_t master = (size_t)(c->master - census->nodes), usual = master;

    for (size_t i = 0; i < census->count; i++)
        if (has_a_say(c, i) || i == master)
            TRY(ADMIN_ASK(c->admin, &census->nodes[i].endpoint, &settings[i], "CONFIG", "GET", "group-*"));
    for (size_t i = 0; i < census->count; i++)
        if (has_usual_list(c, settings, i))
            usual = i;
    if (is_added(c, master))
        master = usual;
    for (size_t i = 0; i < census->count; i++)
        TRY(add_entry(c, i, &settings[usual], &settings[master]));
    TRY(require_all_known(c, &census->nodes[master], setting_of(&settings[master], "group-nodes")));
    return require_all_known(c, &census->nodes[usual], setting_of(&settings[usual], "group-nodes"));
}

static enum err read_entries(struct change *c)
{
    struct answer *settings = xcalloc(c->census->count, sizeof *settings);
    const enum err e = add_entries(c, settings);

    for (size_t i = 0; i < c->census->count; i++)
        answer_free(&settings[i]);
    free(settings);
    return e;
}

static bool will_have_copy(const struct entry *e)
{
    return !e->leaves && !e->is_witness && e->node->answered && !e->node->row.is_standby && (e->joins || e->node->row.is_in_sync);
}

/* Whether the standby answers does not matter here, so that a cut link stops no change. */
static enum err require_sound_standby(const struct change *c)
{
    const char *region = NULL;
    unsigned nodes = 0, data_nodes = 0;

    for (const struct entry *e = c->entries; e < c->entries + c->count; e++) {
        const struct node_row *row = &e->node->row;

        if (e->leaves)
            continue;
        if (e->node->answered && c->wanted->joining_count > 0 && (row->region[0] == '\0') != (c->master->row.region[0] == '\0'))
            return err_set(ERR_INVALID, "only one of %s and %s has a region: first set the directive region on all nodes",
                           ADDRESS_OF(e->node), ADDRESS_OF(c->master));
        if (!row->is_standby)
            continue;
        if (region != NULL && strcmp(region, row->region) != 0)
            return err_set(ERR_INVALID, "a group has one standby region, but these nodes name %s and %s", region, row->region);
        region = row->region;
        nodes++;
        data_nodes += !e->is_witness;
    }
    if (nodes > 0 && (nodes < NODES_MIN || nodes > NODES_MAX || data_nodes < DATA_NODES_MIN))
        return err_set(ERR_INVALID, "a standby region needs %d to %d nodes, at least %d of them with data, but %s would have %u and %u",
                       NODES_MIN, NODES_MAX, DATA_NODES_MIN, region, nodes, data_nodes);
    return OK;
}

static enum err require_safe(const struct change *c)
{
    const uint64_t min_copies = info_text_number(census_info(c->master), "sync_min_copies");
    unsigned nodes = 0, data_nodes = 0, running = 0, copies = 0;
    bool loses_copy = false;

    for (const struct entry *e = c->entries; e < c->entries + c->count; e++) {
        if (e->node->row.is_standby)
            continue;
        nodes += !e->leaves;
        data_nodes += !e->leaves && !e->is_witness;
        running += !e->leaves && e->node->answered;
        copies += will_have_copy(e);
        loses_copy |= e->leaves && e->node->row.is_in_sync;
    }
    if (nodes < NODES_MIN || nodes > NODES_MAX || data_nodes < DATA_NODES_MIN)
        return err_set(ERR_INVALID, "a group needs %d to %d nodes, at least %d of them with data, but this one would have %u and %u",
                       NODES_MIN, NODES_MAX, DATA_NODES_MIN, nodes, data_nodes);
    if (running <= nodes / 2)
        return err_set(ERR_INVALID, "only %u of the %u nodes that would remain are running, which is no majority", running, nodes);
    if (loses_copy && (copies < DATA_NODES_MIN || copies < min_copies))
        return err_set(ERR_INVALID, "too few of the nodes that would remain are in sync (%u)", copies);
    return OK;
}

/* A group that has never used a repository has no backups in which a promotion could be discarded. */
static bool may_have_promotion(struct slice info)
{
    if (info_text_is(info, "region_rival", "1"))
        return true;
    return !info_text_is(info, "archive_restorable", "1") &&
           (info_text_is(info, "archive_enabled", "1") || !info_text_is(info, "backup_saved_time", "0"));
}

/* A new list without the standby removes it and discards the backups of its promotion, even if only an old file has left it out. */
static enum err check_dropped_standby(const struct change *c)
{
    const struct slice dropped = census_expected_standby(c->census, ""), info = census_info(c->master);
    char name[NODE_TABLE_REGION_SIZE];

    if (info_text_field(info, "region_expected_standby").data == NULL || c->wanted->removes_standby)
        return OK; /* a node that still expects the standby has missed its removal */
    info_text_copy(name, sizeof name, dropped);
    for (const struct entry *e = c->entries; e < c->entries + c->count; e++)
        if (e->node->row.is_standby && (e->leaves ? is_named_to_leave(c, e->node) : strcmp(e->node->row.region, name) == 0))
            return OK;
    if (may_have_promotion(info))
        return err_set(ERR_INVALID,
                       "group-nodes lacks the standby \"%s\", and no archive rules out that it has been promoted. A new list "
                       "would discard that promotion. Put its nodes back into the files, or confirm its removal with remove --region",
                       name);
    admin_warn(c->admin, "this change confirms the removal of the standby \"%s\", so a promotion of it will not count in the backups",
               name);
    return OK;
}

/* ---- Applying a list ---- */

static bool lists_standby(const struct change *c)
{
    for (const struct entry *e = c->entries; e < c->entries + c->count; e++)
        if (e->is_listed && e->node->row.is_standby)
            return true;
    return false;
}

/* With a standby, each word of group-nodes begins with its region. */
static void print_list(const struct change *c, bool only_witnesses, char out[LIST_SIZE])
{
    const bool with_regions = lists_standby(c) && !only_witnesses;
    size_t size = 0;

    out[0] = '\0';
    for (const struct entry *e = c->entries; e < c->entries + c->count; e++)
        if (e->is_listed && (e->is_witness || !only_witnesses) && size < LIST_SIZE)
            size += (size_t)snprintf(out + size, LIST_SIZE - size, "%s%s%s%s", size > 0 ? " " : "", with_regions ? e->node->row.region : "",
                                     with_regions ? "/" : "", NET_ENDPOINT_TEXT(&e->listed));
}

static enum err set_list(const struct change *c, const struct census_node *n)
{
    char nodes[LIST_SIZE], witnesses[LIST_SIZE];

    print_list(c, false, nodes);
    print_list(c, true, witnesses);
    if (lists_standby(c)) /* a node that has started with an old file has its region, but not the directive that such a list needs */
        return provision_set(
            c->admin, &n->endpoint,
            NET_WORDS("group-nodes", nodes, "group-witnesses", witnesses, "group-bootstrap", "no", "region", n->row.region));
    return provision_set(c->admin, &n->endpoint, NET_WORDS("group-nodes", nodes, "group-witnesses", witnesses, "group-bootstrap", "no"));
}

static enum err send_list(const struct change *c, const struct census_node *n)
{
    enum err e;

    if (!n->answered) {
        admin_warn(c->admin, "%s does not answer and keeps its old group-nodes: run add for it when it is back", ADDRESS_OF(n));
        return OK;
    }
    e = set_list(c, n);
    if (e != OK && e != ERR_INVALID && e != ERR_CLOSED) /* a master closes its clients when the list makes it follow a promoted region */
        e = set_list(c, n);
    return e;
}

static bool has_joined(const struct census *now, const struct census_node *n, struct slice voters)
{
    if (!info_text_is(census_info(n), "group_state", "ok"))
        return false;
    if (n->row.is_standby)
        return !n->row.is_failed && (n->row.is_witness || now->inventory.nodes[n - now->nodes].complete);
    return info_text_lists(voters, n->row.id) && (n->row.is_witness || info_text_is(census_info(n), "sync_is_member", "1"));
}

/* Each node saves the removal for itself. One that has not done so would doubt it after the loss of the master. */
static bool has_yet_to_save_removal(const struct change *c, struct slice info)
{
    return c->wanted->removes_standby && !lists_standby(c) && info_text_field(info, "region_expected_standby").data != NULL;
}

/* Whether the master's record has the new nodes, and none that are unlisted. */
static bool is_applied(const struct change *c, const struct census *now, struct slice info)
{
    const struct slice voters = info_text_field(info, "sync_witness_ids");

    if (has_yet_to_save_removal(c, info))
        return false;
    for (const struct entry *e = c->entries; e < c->entries + c->count; e++) {
        const struct census_node *n = NULL;

        for (size_t i = 0; i < now->count; i++)
            if (census_node_is_at(&now->nodes[i], &e->listed))
                n = &now->nodes[i];
        if (!e->is_listed && (n != NULL || (info_text_lists(voters, e->node->row.id) && !has_moved(c, e->node))))
            return false;
        if (e->joins && (n == NULL || !has_joined(now, n, voters)))
            return false;
        if (e->node->answered && n != NULL && info_text_is(census_info(n), "group_state", "ok") &&
            has_yet_to_save_removal(c, census_info(n)))
            return false;
    }
    return true;
}

static enum err await_list(const struct change *c)
{
    const struct census_options options = {.seeds = &c->master->endpoint, .seed_count = 1, .takes_removed_seed = true};
    struct waiter w = {.admin = c->admin};
    char why[NET_CALL_PROBLEM_SIZE];

    for (;;) {
        struct census *now;
        bool done;

        TRY(census_take(c->admin, &options, &now));
        done = is_applied(c, now, census_info(&now->nodes[now->seed]));
        info_text_copy(why, sizeof why, info_text_field(census_info(&now->nodes[now->seed]), "group_waiting_for"));
        w.done_bytes = w.total_bytes = 0;
        for (size_t i = 0; i < now->count; i++) {
            w.done_bytes += info_text_number(census_info(&now->nodes[i]), "master_sync_read_bytes");
            w.total_bytes += info_text_number(census_info(&now->nodes[i]), "master_sync_total_bytes");
        }
        census_free(now);
        if (done)
            return OK;
        if (w.done_bytes > 0)
            waiter_extend(&w);
        TRY(waiter_pause(&w, "%s",
                         w.done_bytes > 0 ? "the master sends a full sync"
                         : why[0] != '\0' ? why
                                          : "the group changes its nodes"));
    }
}

static void announce(const struct change *c, const char *action, const char *subject)
{
    struct buf text = {0};

    buf_append_format(&text, "%s %s.%c", action, subject, '\0');
    c->wanted->announce(c->wanted->context, (const char *)text.data);
    buf_free(&text);
}

static enum err apply_list(const struct change *c)
{
    char nodes[LIST_SIZE];

    print_list(c, false, nodes);
    announce(c, "Set group-nodes to", nodes);
    if (c->wanted->simulate)
        return OK;
    /* New nodes get their settings before any node gets the list, because a node that they are copied from may then close its clients. */
    for (const struct entry *e = c->entries; e < c->entries + c->count; e++) {
        if (e->joins && !is_connected(e->node))
            TRY(provision_bus(c->admin, &(struct provision){.from = &c->master->endpoint, .to = &e->node->endpoint}));
        if (e->joins && !e->node->row.is_in_sync)
            TRY(operation_provision(&(struct operation){.admin = c->admin, .census = c->census}, c->master, e->node));
    }
    for (const struct entry *e = c->entries; e < c->entries + c->count; e++)
        if (e->is_listed && e->node != c->master)
            TRY(send_list(c, e->node));
    TRY(send_list(c, c->master));
    return await_list(c);
}

static enum err hand_over(struct change *c)
{
    enum err e = err_set(ERR_AGAIN, "no node can take over from the master");

    for (const struct entry *to = c->entries; to < c->entries + c->count && e == ERR_AGAIN; to++) {
        if (!will_have_copy(to))
            continue;
        announce(c, "Fail over to", NET_ENDPOINT_TEXT(&to->listed));
        e = c->wanted->simulate
                ? OK
                : operation_fail_over(&(struct operation){.admin = c->admin, .census = c->census, .node = to->node, .other = c->master});
        if (e == OK)
            c->master = to->node;
    }
    return e;
}

static enum err run(struct change *c)
{
    bool master_leaves = false, some_leave_later = false;
    unsigned listed[2] = {0}; /* in the active region and in the standby */

    TRY(find_master(c));
    TRY(read_entries(c));
    TRY(require_sound_standby(c));
    TRY(require_safe(c));
    TRY(check_dropped_standby(c));
    for (struct entry *e = c->entries; e < c->entries + c->count; e++) {
        e->is_listed &= !e->leaves || e->node->answered;
        listed[e->node->row.is_standby] += e->is_listed;
        some_leave_later |= e->leaves && e->is_listed;
        master_leaves |= e->leaves && e->node == c->master;
    }
    if (listed[0] > NODES_MAX || listed[1] > NODES_MAX)
        return err_set(ERR_INVALID, "a group has at most %d nodes at a time: remove a node first", NODES_MAX);
    if (some_leave_later && c->wanted->joining_count > 0)
        TRY(apply_list(c));
    if (master_leaves)
        TRY(hand_over(c));
    for (struct entry *e = c->entries; e < c->entries + c->count; e++)
        e->is_listed = !e->leaves;
    return apply_list(c);
}

enum err regroup_run(const struct admin *a, const struct regroup *r)
{
    struct change c = {.admin = a, .wanted = r};
    const enum err e = run(&c);

    census_free(c.census);
    return e;
}
