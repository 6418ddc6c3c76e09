/*
 * inspection.c - gathers the facts for the checks in one round of calls, and records their findings.
 */
#include "base/alloc.h"
#include "base/array.h"
#include "cluster/check/inspection_priv.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

static const struct {
    const char *const *words;
    size_t count;
    enum answer_kind reply;
} questions[QUESTIONS] = {
    [ASK_SETTINGS] = {NET_WORDS("CONFIG", "GET", "*"), ANSWER_ARRAY},
    [ASK_USERS] = {NET_WORDS("ACL", "LIST"), ANSWER_ARRAY},
    [ASK_FUNCTIONS] = {NET_WORDS("FUNCTION", "LIST", "WITHCODE"), ANSWER_ARRAY},
    [ASK_NODES] = {NET_WORDS("CLUSTER", "NODES"), ANSWER_BULK},
};

/* ---- Facts ---- */

static bool is_turned_on(const struct inspected *n, const char *field)
{
    return info_text_field(n->info, field).size > 0 && !info_text_is(n->info, field, "off");
}

bool inspected_is_synchronous(const struct inspected *n)
{
    return is_turned_on(n, "sync_state");
}

bool inspection_has_self_repair(const struct inspection *in)
{
    for (const struct inspected *n = in->nodes; n < in->end; n++)
        if (is_turned_on(n, "self_repair_state"))
            return true;
    return false;
}

bool inspection_has_witnesses(const struct inspection *in)
{
    for (const struct inspected *n = in->nodes; n < in->end; n++)
        if (inspected_is_synchronous(n))
            return in->census->kind != CENSUS_SINGLE;
    return false;
}

bool inspection_has_standby(const struct inspection *in)
{
    return in->standby_count > 0;
}

bool inspection_has_tls(const struct inspection *in)
{
    for (const struct inspected *n = in->nodes; n < in->end; n++)
        if (slice_contains(n->info, ":name=tls,"))
            return true;
    return in->uses_tls;
}

bool inspection_has_archive(const struct inspection *in)
{
    for (const struct inspected *n = in->nodes; n < in->end; n++)
        if (info_text_is(n->info, "archive_enabled", "1") || info_text_is(n->info, "archive_restorable", "0"))
            return true;
    return false;
}

/* A replica that may not fail over never joins the in-sync set, but is a copy all the same. */
bool inspected_is_complete(const struct inspected *n)
{
    if (!n->seen->answered || info_text_is(n->info, "loading", "1") || info_text_is(n->info, "damaged", "1"))
        return false;
    if (n->seen->row.is_standby && n->master != n) /* it could be promoted without a link, and if its master has lost data */
        return info_text_number(n->info, "region_data_time_ms") > 0;
    if (info_text_is(n->info, "data_loss_detected", "1"))
        return false;
    if (n->master == n)
        return true;
    if (inspected_is_synchronous(n) && !n->seen->row.never_fails_over && !info_text_is(n->info, "sync_is_member", "1"))
        return false;
    return info_text_is(n->info, "master_link_status", "up");
}

static void find_shard(struct inspection *in, struct inspected *n)
{
    for (struct inspected *m = in->nodes; m < in->end && n->master == NULL && !n->seen->row.is_standby; m++) {
        if (m->seen->row.slot_count == 0 && in->census->kind != CENSUS_SINGLE)
            continue;
        if (m != n && (n->seen->row.master[0] == '\0' || strcmp(n->seen->row.master, m->seen->row.id) != 0))
            continue;
        n->master = m;
        m->copies++;
        m->complete += inspected_is_complete(n);
    }
}

/* A shard should have as many copies as most shards have, and at least two. */
static unsigned usual_copies(const struct inspection *in)
{
    uint64_t *copies = xcalloc(in->census->count, sizeof *copies), median;
    size_t shards = 0;

    for (const struct inspected *n = in->nodes; n < in->end; n++)
        if (n->master == n)
            copies[shards++] = n->copies;
    qsort(copies, shards, sizeof *copies, array_compare_u64);
    median = shards > 0 ? copies[(shards - 1) / 2] : 0;
    free(copies);
    return median >= 2 || in->census->kind == CENSUS_SINGLE ? (unsigned)median : 2;
}

static void ask(struct inspected *n, struct net_call *call, enum question question)
{
    n->replies[question] = call->count;
    net_call_add_str(call, questions[question].words, questions[question].count);
}

static enum err ask_all(struct inspection *in, const struct admin *a)
{
    const bool is_cluster = in->census->kind == CENSUS_CLUSTER;
    size_t count = 0;

    for (struct inspected *n = in->nodes; n < in->end; n++) {
        struct net_call *call = &in->calls[count];

        if (!n->seen->answered || n->seen->row.is_witness)
            continue;
        count++;
        n->call = call;
        *call = (struct net_call){.to = n->seen->endpoint, .timeout_ms = CENSUS_TIMEOUT_MS};
        ask(n, call, ASK_SETTINGS);
        ask(n, call, ASK_USERS);
        if (is_cluster && n->master == n)
            ask(n, call, ASK_FUNCTIONS);
        if (is_cluster && n->seen->row.is_master && info_text_field(n->info, "slots_open").data == NULL)
            ask(n, call, ASK_NODES);
    }
    a->call(a->context, in->calls, count);
    for (size_t i = 0; i < count; i++)
        if (in->calls[i].error == ERR_CLOSED)
            return net_call_result(&in->calls[i]);
    return OK;
}

static void raise_to(uint64_t *value, uint64_t other)
{
    if (other > *value)
        *value = other;
}

enum err inspection_init(struct inspection *in, const struct admin *a, const struct census *census, const struct findings_options *options)
{
    enum err e;

    *in = (struct inspection){.census = census, .options = options, .uses_tls = a->tls};
    in->calls = xcalloc(census->count, sizeof *in->calls);
    in->nodes = in->end = xcalloc(census->count, sizeof *in->nodes);
    for (size_t i = 0; i < census->count; i++)
        *in->end++ = (struct inspected){.seen = &census->nodes[i], .info = census_info(&census->nodes[i])};
    for (struct inspected *n = in->nodes; n < in->end; n++) {
        find_shard(in, n);
        in->standby_count += n->seen->row.is_standby;
        in->has_silent_nodes |= !n->seen->answered;
        raise_to(&in->saved_s, info_text_number(n->info, "backup_saved_time"));
        raise_to(&in->verified_s, info_text_number(n->info, "backup_verified_time"));
    }
    raise_to(&in->saved_s, in->verified_s);
    in->wanted_copies = options->copies != 0 ? (unsigned)options->copies : usual_copies(in);
    e = options->is_anonymous || census->kind == CENSUS_SINGLE ? OK : ask_all(in, a);
    if (e != OK)
        inspection_fini(in);
    return e;
}

void inspection_fini(struct inspection *in)
{
    for (size_t i = 0; i < in->census->count; i++)
        net_call_fini(&in->calls[i]);
    free(in->calls);
    free(in->nodes);
}

/* ---- Findings ---- */

/* Returns NULL if the check has too many findings. */
static struct finding *find_or_add(struct check_result *r, const struct finding *wanted)
{
    for (size_t i = 0; i < r->count; i++)
        if (r->findings[i].status == wanted->status && strcmp(r->findings[i].problem, wanted->problem) == 0)
            return &r->findings[i];
    if (r->count == FINDINGS_PER_CHECK_MAX) {
        r->is_truncated = true;
        return NULL;
    }
    ALLOC_GROW_BY_COUNT(r->findings, r->count);
    r->findings[r->count] = *wanted;
    return &r->findings[r->count++];
}

void inspection_report(struct inspection *in, const struct inspected *n, struct advice advice, const char *format, ...)
{
    struct finding wanted = {.status = advice.status, .remedy = advice.remedy}, *f;
    char text[FINDING_TEXT_SIZE];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    info_text_copy(wanted.problem, sizeof wanted.problem, slice_str(text));
    if (advice.status > in->result->status)
        in->result->status = advice.status;
    f = find_or_add(in->result, &wanted);
    if (f == NULL || n == NULL || (f->node_count > 0 && &in->nodes[f->nodes[f->node_count - 1]] == n))
        return;
    ALLOC_GROW_BY_COUNT(f->nodes, f->node_count);
    f->nodes[f->node_count++] = (size_t)(n - in->nodes);
}

bool inspection_require(struct inspection *in, const struct inspected *n, const char *field)
{
    static const struct advice upgrade = {FINDING_UNKNOWN, "Upgrade the node to this version of Cairn, or check this by other means."};
    static const struct advice wait = {FINDING_UNKNOWN, "Check again when the node has loaded its data."};

    if (info_text_field(n->info, field).data != NULL)
        return true;
    if (n->seen->answered)
        inspection_report(in, n, info_text_is(n->info, "loading", "1") ? wait : upgrade, "The node does not report %s.", field);
    return false;
}

const struct answer *inspection_reply(struct inspection *in, const struct inspected *n, enum question question)
{
    static const struct advice sign_in = {FINDING_UNKNOWN, "Sign in."};
    static const struct advice retry = {FINDING_UNKNOWN, "Check again when the node serves, as a user who may run this command."};
    const char *const *words = questions[question].words;
    const struct answer *reply;
    const char *why;

    if (in->options->is_anonymous)
        inspection_report(in, NULL, sign_in, "Only a user who has signed in can run this check.");
    if (n->call == NULL)
        return NULL;
    reply = net_call_reply(n->call, n->replies[question]);
    if (reply->kind == questions[question].reply)
        return reply;
    why = reply->kind == ANSWER_ERROR ? answer_text(reply) : "the reply is malformed";
    inspection_report(in, n, retry, "%s %s has failed: %s", words[0], words[1], n->call->error != OK ? n->call->problem : why);
    return NULL;
}

const char *inspection_print_duration(uint64_t seconds, char out[INSPECTION_DURATION_SIZE])
{
    if (seconds / DAY_S >= 3)
        snprintf(out, INSPECTION_DURATION_SIZE, "%" PRIu64 " days", seconds / DAY_S);
    else if (seconds / HOUR_S >= 2)
        snprintf(out, INSPECTION_DURATION_SIZE, "%" PRIu64 " hours", seconds / HOUR_S);
    else
        snprintf(out, INSPECTION_DURATION_SIZE, "%" PRIu64 " minute%s", seconds / 60, seconds / 60 == 1 ? "" : "s");
    return out;
}

const char *inspection_print_field(const struct inspected *n, const char *field, char out[FINDING_TEXT_SIZE])
{
    info_text_copy(out, FINDING_TEXT_SIZE, info_text_field(n->info, field));
    return out;
}
