/*
 * findings.c - the table of checks, and their options.
 */
#include "cluster/check/findings.h"

#include "base/alloc.h"
#include "base/num.h"
#include "cluster/check/inspection_priv.h"

enum { COPIES_MAX = 64, DAYS_MAX = 3650 };

static bool is_cluster(const struct inspection *in)
{
    return in->census->kind == CENSUS_CLUSTER;
}

static bool has_peers(const struct inspection *in)
{
    return in->census->kind != CENSUS_SINGLE;
}

/* Scripts use these names, so they never change. Each function is optional. */
static const struct check {
    const char *name;
    bool (*applies)(const struct inspection *in);
    check_of_node *each_node;  /* for the nodes that have answered */
    check_of_node *each_shard; /* for the masters that have data, whether they have answered or not */
    void (*once)(struct inspection *in);
} checks[] = {
    {"nodes", NULL, .each_node = check_membership, .once = check_silent_nodes},
    {"health", NULL, .each_node = check_health},
    {"slots", is_cluster, .each_node = check_slots, .each_shard = check_slot_owner},
    {"copies", NULL, .each_node = check_replication, .each_shard = check_copies},
    {"zones", has_peers, .each_shard = check_zones, .once = check_missing_zones},
    {"witnesses", inspection_has_witnesses, .each_shard = check_witnesses},
    {"failover", has_peers, .each_shard = check_failover},
    {"standby", inspection_has_standby, .each_shard = check_standby_copy, .once = check_standby_nodes},
    {"promotion", inspection_has_standby, .each_shard = check_promoted_shard, .once = check_standby_majority},
    {"self-repair", inspection_has_self_repair, .each_node = check_self_repair},
    {"versions", has_peers, .once = check_versions},
    {"users", has_peers, .once = check_users},
    {"functions", is_cluster, .once = check_functions},
    {"settings", has_peers, .once = check_settings},
    {"disk", NULL, .each_node = check_disk},
    {"certificates", inspection_has_tls, .each_node = check_certificates},
    {"archive", inspection_has_archive, .each_node = check_archive},
    {"backup", NULL, .each_shard = check_shard_backup, .once = check_backups},
};
static_assert(sizeof checks / sizeof *checks == FINDINGS_CHECKS, "each check has a result");

/* ---- Options ---- */

const char *const findings_option_names[] = {"accept", "copies", "backup-age", "certificate-days", "disk-free", "standby-lag", NULL};

static enum err accept_check(struct findings_options *o, struct slice name)
{
    struct buf names = {0};
    enum err e;

    for (size_t i = 0; i < FINDINGS_CHECKS; i++) {
        if (slice_is(name, checks[i].name)) {
            o->accepted[i] = true;
            return OK;
        }
    }
    for (size_t i = 0; i < FINDINGS_CHECKS; i++)
        buf_append_format(&names, "%s%s", i > 0 ? ", " : "", checks[i].name);
    e = err_set(ERR_SYNTAX, "accept takes the names of checks, separated by commas: %.*s", (int)names.size, (const char *)names.data);
    buf_free(&names);
    return e;
}

enum err findings_option_set(struct findings_options *o, const char *name, struct slice value)
{
    const struct {
        const char *name, *unit;
        unsigned min, max;
        uint64_t *value;
    } limits[] = {
        {"copies", "a number", 1, COPIES_MAX, &o->copies},
        {"backup-age", "a number of hours", 1, 24 * DAYS_MAX, &o->backup_hours},
        {"certificate-days", "a number of days", 0, DAYS_MAX, &o->certificate_days},
        {"disk-free", "a percentage", 0, 100, &o->disk_free_percent},
        {"standby-lag", "a number of seconds", 1, DAY_S, &o->standby_lag_s},
    };
    uint64_t number;

    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
        if (strcmp(name, limits[i].name) != 0)
            continue;
        if (!num_parse_u64(value, &number) || number < limits[i].min || number > limits[i].max)
            return err_set(ERR_SYNTAX, "%s takes %s from %u to %u", name, limits[i].unit, limits[i].min, limits[i].max);
        *limits[i].value = number;
        return OK;
    }
    check(strcmp(name, "accept") == 0);
    while (value.size > 0)
        TRY(accept_check(o, slice_take(&value, ',')));
    return OK;
}

/* ---- The run ---- */

static void run_check(struct inspection *in, const struct check *c)
{
    if (c->applies != NULL && !c->applies(in))
        return;
    in->result->status = in->has_silent_nodes ? FINDING_UNKNOWN : FINDING_OK;
    if (c->once != NULL)
        c->once(in);
    for (const struct inspected *n = in->nodes; n < in->end; n++) {
        if (c->each_shard != NULL && n->master == n)
            c->each_shard(in, n);
        if (c->each_node != NULL && n->seen->answered)
            c->each_node(in, n);
    }
}

enum err findings_collect(const struct admin *a, const struct census *census, const struct findings_options *options, struct findings **out)
{
    struct inspection in;
    struct findings *f;

    TRY(inspection_init(&in, a, census, options));
    f = xcalloc(1, sizeof *f);
    f->census = census;
    for (size_t i = 0; i < FINDINGS_CHECKS; i++) {
        f->checks[i] = (struct check_result){.name = checks[i].name, .is_accepted = options->accepted[i]};
        in.result = &f->checks[i];
        run_check(&in, &checks[i]);
    }
    inspection_fini(&in);
    *out = f;
    return OK;
}

size_t findings_count(const struct findings *f, bool accepted)
{
    size_t count = 0;

    for (size_t i = 0; i < FINDINGS_CHECKS; i++)
        if (f->checks[i].is_accepted == accepted)
            count += f->checks[i].count;
    return count;
}

void findings_free(struct findings *f)
{
    if (f == NULL)
        return;
    for (size_t i = 0; i < FINDINGS_CHECKS; i++) {
        for (size_t k = 0; k < f->checks[i].count; k++)
            free(f->checks[i].findings[k].nodes);
        free(f->checks[i].findings);
    }
    free(f);
}
