/*
 * reshape.c - create, add, remove and replace. Each names nodes that join and nodes that leave, and the planner does the rest.
 *
 * Nodes that leave are looked up once and then known by their IDs, because another node may get their address.
 */
#include "tools/cluster/reshape.h"

#include "base/alloc.h"
#include "base/hash.h"
#include "base/num.h"
#include "cluster/admin/info_text.h"
#include "cluster/admin/regroup.h"
#include "tools/cluster/commands.h"
#include "tools/cluster/state_file.h"

#include <netdb.h>
#include <stdio.h>
#include <unistd.h>

enum { ID_PREFIX_MIN = 4 };

struct reshape {
    struct session *session;
    const struct arguments *arguments;
    enum plan_job job;
    struct option_list joining_names, leaving_names;
    bool replaces; /* the one node that joins takes the place of the one that leaves */

    unsigned copies, shards;
    struct net_endpoint *joining, *leaving;
    char (*leaving_ids)[NODE_TABLE_ID_SIZE];
    size_t leaving_count;
    char shard_of[NODE_TABLE_ID_SIZE];
    bool had_steps;
    char marker[PATH_MAX]; /* of remove: a file that exists from its first step to its end */
    bool continues;        /* an earlier run has left its marker */
};

/* ---- Continuing a removal ---- */

/* The cluster keeps no trace of a forgotten node, so only the marker tells its name from a mistyped one. */
static void name_marker(struct reshape *r, const char *member)
{
    const char *region = r->arguments->region;
    uint64_t names = region != NULL ? hash_sum(slice_str(region)) : 0;

    for (size_t i = 0; i < r->leaving_names.count; i++)
        names += hash_sum(slice_str(r->leaving_names.items[i]));
    state_file_path(r->marker, "remove-%016llx-%s", (unsigned long long)names, member);
}

/* Other clusters have the same names, so the marker also has the ID of a member. */
static bool has_marker(struct reshape *r, const struct census *c)
{
    for (size_t i = 0; i < c->count; i++) {
        name_marker(r, c->nodes[i].row.id);
        if (c->nodes[i].is_member && access(r->marker, F_OK) == 0)
            return true;
    }
    r->marker[0] = '\0';
    return false;
}

static void name_new_marker(struct reshape *r, const struct census *c)
{
    for (size_t i = 0; i < c->count && r->marker[0] == '\0'; i++) {
        bool stays = c->nodes[i].is_member && c->nodes[i].row.id[0] != '\0';

        for (size_t j = 0; j < r->leaving_count; j++)
            stays &= strcmp(r->leaving_ids[j], c->nodes[i].row.id) != 0;
        if (stays)
            name_marker(r, c->nodes[i].row.id);
    }
}

/* If the marker cannot be written, a second run asks the operator to leave the forgotten nodes out. */
static void note_step(struct reshape *r)
{
    const int fd = r->marker[0] != '\0' && !r->had_steps && !r->arguments->simulate ? state_file_open(r->marker, true) : -1;

    if (fd >= 0)
        close(fd);
    r->had_steps = true;
}

/* ---- Output ---- */

void reshape_print_step(const struct plan_step *step, const struct pursuit_progress *progress)
{
    printf("[%u/%u] %s", progress->number, progress->total, step->text);
    if (progress->left_ms >= 1000)
        printf(" (about %lld s left)", (long long)(progress->left_ms / 1000));
    putchar('\n');
}

void reshape_print_end(bool simulated, bool had_steps)
{
    puts(!had_steps ? "Nothing to do." : simulated ? "Nothing was changed, because of --simulate." : "Done.");
}

static void announce(void *context, const struct plan_step *step, const struct pursuit_progress *progress)
{
    note_step(context);
    reshape_print_step(step, progress);
}

static void announce_text(void *context, const char *step)
{
    note_step(context);
    puts(step);
}

/* ---- Names ---- */

static bool has_name(const struct census_node *n, const char *name, const struct addrinfo *addresses)
{
    struct net_endpoint at;

    if (!net_endpoint_parse(slice_str(name), &at))
        return strlen(name) >= ID_PREFIX_MIN && slice_starts(slice_str(n->row.id), name);
    if (census_node_is_at(n, &at))
        return true;
    for (const struct addrinfo *a = addresses; a != NULL; a = a->ai_next)
        if (getnameinfo(a->ai_addr, a->ai_addrlen, at.host, sizeof at.host, NULL, 0, NI_NUMERICHOST) == 0 && census_node_is_at(n, &at))
            return true;
    return false;
}

/* Finds a member other than `except` by its address or the beginning of its ID. */
static enum err find_member(const struct census *c, const char *name, size_t except, size_t *out)
{
    struct addrinfo *addresses = NULL;
    struct net_endpoint at;
    size_t found = 0;

    if (net_endpoint_parse(slice_str(name), &at) &&
        getaddrinfo(at.host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &addresses) != 0)
        addresses = NULL;
    for (size_t i = 0; i < c->count; i++) {
        if (i != except && c->nodes[i].is_member && has_name(&c->nodes[i], name, addresses)) {
            *out = i;
            found++;
        }
    }
    if (addresses != NULL)
        freeaddrinfo(addresses);
    if (found == 0)
        return err_set(ERR_NOT_FOUND, "%s: no member has that address or ID", name);
    return found == 1 ? OK : err_set(ERR_INVALID, "%s: several members have that name, so give the whole ID", name);
}

/* The cluster erases the address of a member when an empty node answers there, so that member can only be found by elimination. */
static enum err find_predecessor(const struct census *c, const char *name, size_t *out)
{
    const size_t successor = c->candidates[0], shard = c->inventory.nodes[successor].master;
    const enum err e = find_member(c, name, successor, out);
    size_t found = 0;

    if (e != ERR_NOT_FOUND || strchr(name, ':') == NULL)
        return e;
    for (size_t i = 0; i < c->count; i++) {
        const bool is_free = shard == successor && c->nodes[successor].row.slot_count == 0;

        if (c->nodes[i].row.is_standby != c->nodes[successor].row.is_standby)
            continue;
        if (c->nodes[i].row.has_lost_address && (is_free || c->inventory.nodes[i].master == shard)) {
            *out = i;
            found++;
        }
    }
    if (found > 1 && !c->nodes[successor].row.is_standby) /* standby nodes move to the shards that need them, so any one will do */
        return err_set(ERR_INVALID, "%s: several members have lost their address, so give the ID that check shows", name);
    return found > 0 ? OK : e;
}

static bool is_alone(const struct reshape *r, const char *name)
{
    struct net_endpoint at;
    struct answer info = {0};
    const bool alone = net_endpoint_parse(slice_str(name), &at) && ADMIN_ASK(&r->session->admin, &at, &info, "CLUSTER", "INFO") == OK &&
                       info_text_is(buf_slice(&info.text), "cluster_known_nodes", "1");

    answer_free(&info);
    return alone;
}

/* An earlier run forgets the old node only when its successor has the shard's data. */
static bool has_shard(const struct census *c, size_t node)
{
    return c->nodes[node].is_member &&
           (c->kind == CENSUS_GROUP || c->nodes[node].row.slot_count > 0 || c->inventory.nodes[node].master != node);
}

static bool is_address_or_id(const char *name)
{
    struct net_endpoint at;

    return net_endpoint_parse(slice_str(name), &at) || (strlen(name) >= ID_PREFIX_MIN && name[strspn(name, "0123456789abcdef")] == '\0');
}

static void add_leaving(struct reshape *r, const struct census_node *n)
{
    ALLOC_GROW_BY_COUNT(r->leaving, r->leaving_count);
    ALLOC_GROW_BY_COUNT(r->leaving_ids, r->leaving_count);
    r->leaving[r->leaving_count] = n->endpoint;
    memcpy(r->leaving_ids[r->leaving_count++], n->row.id, NODE_TABLE_ID_SIZE);
}

/* A standby that a group's files lack may have no nodes in the census. Giving the members their list again finishes its removal. */
static enum err require_standby(const struct reshape *r, const struct census *c, const char *region)
{
    const struct slice expected = census_expected_standby(c, region);
    char name[NODE_TABLE_REGION_SIZE];

    info_text_copy(name, sizeof name, expected);
    if (name[0] != '\0' && strcmp(name, region) != 0 && census_require_region(c, region) != OK)
        return err_set(ERR_INVALID, "no member is in the region \"%s\". The standby is \"%s\"", region, name);
    return (expected.data != NULL && region[0] != '\0') || r->continues ? OK : census_require_region(c, region);
}

static enum err find_leaving_region(struct reshape *r, const struct census *c, const char *region)
{
    TRY(require_standby(r, c, region));
    if (strcmp(region, c->active_region) == 0)
        return err_set(ERR_INVALID, "%s is the active region: first make the other one active with switchover or promote", region);
    for (size_t i = 0; i < c->count; i++)
        if (census_node_is_in(&c->nodes[i], region))
            add_leaving(r, &c->nodes[i]);
    return OK;
}

/* An unknown name is a mistake, or a node that an earlier run has removed. */
static enum err find_leaving_nodes(struct reshape *r, const struct census *c)
{
    for (size_t i = 0; i < r->leaving_names.count; i++) {
        const char *name = r->leaving_names.items[i];
        size_t node = 0;
        const enum err e = r->replaces ? find_predecessor(c, name, &node) : find_member(c, name, INVENTORY_NONE, &node);

        if (e == OK) {
            add_leaving(r, &c->nodes[node]);
        } else if (e != ERR_NOT_FOUND || !is_address_or_id(name) || (r->replaces && !has_shard(c, c->candidates[0]))) {
            return e;
        } else if (!r->replaces && !r->continues && !is_alone(r, name)) {
            return err_set(ERR_INVALID, "%s: no member has that address or ID; correct it, or leave it out if it has been removed", name);
        }
    }
    return OK;
}

static enum err find_leaving(struct reshape *r, const struct census *c)
{
    const char *region = r->arguments->region;
    const bool removes = (r->leaving_names.count > 0 || region != NULL) && !r->replaces;

    r->continues = removes && has_marker(r, c);
    TRY(region != NULL ? find_leaving_region(r, c, region) : find_leaving_nodes(r, c));
    if (removes)
        name_new_marker(r, c);
    return OK;
}

/* ---- Clusters ---- */

static enum err aim(void *context, const struct census *c, struct plan_goal *goal)
{
    const struct reshape *r = context;
    const size_t shard_of = r->shard_of[0] != '\0' ? inventory_find(&c->inventory, r->shard_of) : INVENTORY_NONE;

    goal->copies = r->copies;
    goal->shards = r->shards;
    goal->accepts_risk = r->arguments->force;
    for (size_t i = 0; i < r->joining_names.count; i++) {
        goal->wishes[c->candidates[i]].joins = true;
        goal->wishes[c->candidates[i]].shard_of = shard_of == INVENTORY_NONE && r->replaces ? c->candidates[i] : shard_of;
    }
    for (size_t i = 0; i < r->leaving_count; i++) {
        const size_t node = inventory_find(&c->inventory, r->leaving_ids[i]);

        if (node != INVENTORY_NONE)
            goal->wishes[node].leaves = true;
    }
    return OK;
}

/* Create assigns slots that have no owner. In a cluster with other members, that could hide the loss of a shard. */
static enum err check_members(const struct reshape *r, const struct census *c)
{
    bool has_slots = false;

    for (size_t i = 0; i < c->count; i++) {
        const struct census_node *n = &c->nodes[i];
        size_t named = 0;

        for (size_t k = 0; k < r->joining_names.count; k++)
            named += c->candidates[k] == i;
        if (named > 1)
            return err_set(ERR_INVALID, "%s is named twice", NET_ENDPOINT_TEXT(&n->endpoint));
        if (named > 0)
            TRY(census_require_answer(n));
        if (n->answered && census_kind_of(census_info(n)) != CENSUS_CLUSTER)
            return err_set(ERR_INVALID, "%s was not started with cluster-enabled yes", NET_ENDPOINT_TEXT(&n->endpoint));
        if (named == 0 && r->job == PLAN_JOB_CREATE)
            return err_set(ERR_INVALID, "%s already belongs to a cluster with other nodes: use add", NET_ENDPOINT_TEXT(&r->session->first));
        has_slots |= n->is_member && n->row.slot_count > 0;
    }
    if (!has_slots && r->job != PLAN_JOB_CREATE)
        return err_set(ERR_INVALID, "%s belongs to no cluster: the first address must be that of a member",
                       NET_ENDPOINT_TEXT(&r->session->first));
    return OK;
}

/* A standby node that was out of reach during an earlier removal may still list the node. */
static enum err forget_in_standby(struct reshape *r, const struct census *c, const struct census_node *stale)
{
    char step[2 * NODE_TABLE_ID_SIZE + 64];

    snprintf(step, sizeof step, "Make the standby region forget the node %s.", stale->row.id);
    announce_text(r, step);
    for (const struct census_node *n = c->nodes; n != c->nodes + c->count && !r->arguments->simulate; n++)
        if (n != stale && n->is_member && n->row.is_standby && n->answered &&
            ADMIN_ASK(&r->session->admin, &n->endpoint, NULL, "CLUSTER", "FORGET", stale->row.id) != OK &&
            strstr(err_text(), "Unknown node") == NULL)
            return ERR_INVALID;
    return OK;
}

/* The job follows the active region's list of members, so it never sees a node that only a standby seed lists. */
static enum err forget_stale_nodes(struct reshape *r, const struct census *by_standby)
{
    struct net_endpoint *active = xcalloc(by_standby->count, sizeof *active);
    struct census_options options = {.seeds = active};
    struct census *c = NULL;
    enum err e = OK;

    for (const struct census_node *n = by_standby->nodes; n != by_standby->nodes + by_standby->count; n++)
        if (n->is_member && n->answered && !n->row.is_standby)
            active[options.seed_count++] = n->endpoint;
    if (options.seed_count > 0 && (e = census_take(&r->session->admin, &options, &c)) == OK && (e = census_require_current(c)) == OK)
        for (size_t i = 0; i < r->leaving_count && e == OK; i++)
            if (inventory_find(&c->inventory, r->leaving_ids[i]) == INVENTORY_NONE)
                e = forget_in_standby(r, by_standby, &by_standby->nodes[inventory_find(&by_standby->inventory, r->leaving_ids[i])]);
    if (c != NULL)
        census_free(c);
    free(active);
    return e;
}

static enum err change_cluster(struct reshape *r, const struct census *c, const struct census_options *options)
{
    struct pursuit p = {
        .census = *options, .job = r->job, .simulate = r->arguments->simulate, .aim = aim, .announce = announce, .context = r};
    size_t node = 0;

    TRY(check_members(r, c));
    TRY(find_leaving(r, c));
    if (r->arguments->replica_of != NULL) {
        TRY(find_member(c, r->arguments->replica_of, INVENTORY_NONE, &node));
        memcpy(r->shard_of, c->nodes[node].row.id, sizeof r->shard_of);
    } else if (r->replaces && r->leaving_count > 0) {
        memcpy(r->shard_of, r->leaving_ids[0], sizeof r->shard_of);
    }
    if (c->nodes[c->seed].row.is_standby && r->leaving_count > 0 && !r->replaces)
        TRY(forget_stale_nodes(r, c));
    p.census.slot_bytes = true;
    return pursue(&r->session->admin, &p);
}

/* ---- Groups ---- */

static enum err change_group(struct reshape *r, const struct census *c)
{
    if (r->copies != 0 || r->shards != 0 || r->arguments->replica_of != NULL || r->arguments->force)
        return err_set(ERR_SYNTAX, "--copies, --shards, --replica-of and --force do not apply to a group");
    TRY(find_leaving(r, c));
    return regroup_run(&r->session->admin, &(struct regroup){.seed = r->session->first,
                                                             .joining = r->joining,
                                                             .joining_count = r->joining_names.count,
                                                             .leaving = r->leaving,
                                                             .leaving_count = r->leaving_count,
                                                             .removes_standby = r->arguments->region != NULL,
                                                             .simulate = r->arguments->simulate,
                                                             .announce = announce_text,
                                                             .context = r});
}

/* ---- Commands ---- */

static enum err read_count(const char *option, const char *text, unsigned most, unsigned *out)
{
    uint64_t count = 0;

    if (text != NULL && (!num_parse_u64(slice_str(text), &count) || count == 0 || count > most))
        return err_set(ERR_SYNTAX, "%s takes a number from 1 to %u", option, most);
    *out = (unsigned)count;
    return OK;
}

static enum err change(struct reshape *r)
{
    const struct census_options options = {
        .seeds = &r->session->first, .seed_count = 1, .candidates = r->joining, .candidate_count = r->joining_names.count};
    struct census *c;
    enum err e;

    TRY(read_count("--copies", r->arguments->copies, PLAN_COPIES_MAX, &r->copies));
    TRY(read_count("--shards", r->arguments->shards, INVENTORY_MEMBERS_MAX, &r->shards));
    for (size_t i = 0; i < r->joining_names.count; i++)
        if (!net_endpoint_parse(slice_str(r->joining_names.items[i]), &r->joining[i]))
            return err_set(ERR_SYNTAX, "the address of a new node must have the form HOST:PORT");
    TRY(census_take(&r->session->admin, &options, &c));
    e = c->kind == CENSUS_GROUP ? change_group(r, c) : change_cluster(r, c, &options);
    census_free(c);
    return e;
}

static enum err run(struct session *s, const struct arguments *a, struct reshape r)
{
    enum err e;

    s->admin.never_saves = a->no_save;
    r.session = s;
    r.arguments = a;
    r.joining = xcalloc(r.joining_names.count + 1, sizeof *r.joining);
    e = change(&r);
    if (e == OK && r.marker[0] != '\0' && !a->simulate)
        (void)unlink(r.marker);
    if (e == OK)
        reshape_print_end(a->simulate, r.had_steps);
    free(r.joining);
    free(r.leaving);
    free(r.leaving_ids);
    return e;
}

enum err create_command(struct session *s, const struct arguments *a)
{
    struct option_list names = {0};
    enum err e;

    option_list_add(&names, NET_ENDPOINT_TEXT(&s->first));
    for (size_t i = 0; i < a->words.count; i++)
        option_list_add(&names, a->words.items[i]);
    e = run(s, a, (struct reshape){.job = PLAN_JOB_CREATE, .joining_names = names});
    free(names.items);
    return e;
}

enum err add_command(struct session *s, const struct arguments *a)
{
    return run(s, a, (struct reshape){.job = PLAN_JOB_CHANGE, .joining_names = a->words});
}

enum err remove_command(struct session *s, const struct arguments *a)
{
    if (a->region != NULL && a->words.count > 0)
        return err_set(ERR_SYNTAX, "name either nodes or --region");
    return run(s, a, (struct reshape){.job = PLAN_JOB_CHANGE, .leaving_names = a->words});
}

enum err replace_command(struct session *s, const struct arguments *a)
{
    const struct option_list old = {a->words.items, 1}, successor = {a->words.items + 1, 1};

    return run(s, a, (struct reshape){.job = PLAN_JOB_CHANGE, .leaving_names = old, .joining_names = successor, .replaces = true});
}
