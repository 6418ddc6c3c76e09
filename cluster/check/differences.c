/*
 * differences.c - compares versions, users, function libraries and settings. The nodes that differ from the most common value are reported.
 */
#include "base/alloc.h"
#include "base/glob.h"
#include "base/hash.h"
#include "cluster/admin/directive.h"
#include "cluster/check/inspection_priv.h"

enum { SHOWN_BYTES_MAX = 128 };

/* Expands to the two arguments of "%.*s". */
#define SHOWN(s) (int)((s).size < SHOWN_BYTES_MAX ? (s).size : SHOWN_BYTES_MAX), (s).size > 0 ? (const char *)(s).data : ""

/* One node's value for one name. */
struct item {
    const struct inspected *node;
    struct slice name;
    uint64_t digest;
    struct slice shown; /* its data is NULL if the value must not be printed */
};

struct comparison {
    const char *noun;
    struct advice advice;
    bool *must_have; /* by node, or NULL if a node may lack a name */
    struct item *items;
    size_t count;
};

static void add(struct comparison *c, struct item item)
{
    ALLOC_GROW_BY_COUNT(c->items, c->count);
    c->items[c->count++] = item;
}

static int order_items(const void *left, const void *right)
{
    const struct item *a = left, *b = right;
    const int order = slice_compare(a->name, b->name);

    if (order != 0)
        return order;
    if (a->digest != b->digest)
        return a->digest < b->digest ? -1 : 1;
    return (a->node > b->node) - (a->node < b->node);
}

/* Here and below, the items have the same name and are sorted. In a tie, the node that is listed first wins. */
static const struct item *most_common(const struct item *items, size_t count)
{
    const struct item *best = items;
    size_t best_length = 0;

    for (size_t start = 0, end = 0; start < count; start = end) {
        while (end < count && items[end].digest == items[start].digest)
            end++;
        if (end - start > best_length || (end - start == best_length && items[start].node < best->node)) {
            best = &items[start];
            best_length = end - start;
        }
    }
    return best;
}

static void report_values(struct inspection *in, const struct comparison *c, const struct item *items, size_t count)
{
    const struct item *usual = most_common(items, count);
    const char *there = NET_ENDPOINT_TEXT(&usual->node->seen->endpoint);

    for (const struct item *i = items; i < items + count; i++) {
        if (i->digest == usual->digest)
            continue;
        if (i->shown.data == NULL)
            inspection_report(in, i->node, c->advice, "The %s %.*s is not the same as on %s.", c->noun, SHOWN(i->name), there);
        else
            inspection_report(in, i->node, c->advice, "The %s %.*s is \"%.*s\", but \"%.*s\" on %s.", c->noun, SHOWN(i->name),
                              SHOWN(i->shown), SHOWN(usual->shown), there);
    }
}

static void report_absence(struct inspection *in, const struct comparison *c, const struct item *items, size_t count)
{
    bool *has = xcalloc(in->census->count, sizeof *has);

    for (size_t i = 0; i < count; i++)
        has[items[i].node - in->nodes] = true;
    for (size_t i = 0; i < in->census->count; i++)
        if (c->must_have[i] && !has[i])
            inspection_report(in, &in->nodes[i], c->advice, "The %s %.*s is missing, but exists on %s.", c->noun, SHOWN(items->name),
                              NET_ENDPOINT_TEXT(&items->node->seen->endpoint));
    free(has);
}

/* Reports the differences, and frees the comparison's arrays. */
static void finish(struct inspection *in, struct comparison *c)
{
    if (c->count > 0)
        qsort(c->items, c->count, sizeof *c->items, order_items);
    for (size_t start = 0, end = 0; start < c->count; start = end) {
        while (end < c->count && slice_equal(c->items[end].name, c->items[start].name))
            end++;
        report_values(in, c, &c->items[start], end - start);
        if (c->must_have != NULL)
            report_absence(in, c, &c->items[start], end - start);
    }
    free(c->items);
    free(c->must_have);
}

static struct slice text_of(const struct answer *a)
{
    return a != NULL ? slice_of(answer_text(a), a->text.size) : SLICE_LITERAL("");
}

/* ---- What is compared ---- */

void check_versions(struct inspection *in)
{
    static const struct advice foreign = {FINDING_WARNING, "Finish the migration to Cairn. See docs/redis.md."};
    struct comparison c = {.noun = "Cairn", .advice = {FINDING_WARNING, "Finish the upgrade with `cairn-cluster restart`."}};

    for (const struct inspected *n = in->nodes; n < in->end; n++) {
        const struct slice version = info_text_field(n->info, "cairn_version");

        if (version.data != NULL)
            add(&c, (struct item){n, SLICE_LITERAL("version"), hash_sum(version), version});
        else if (n->seen->answered)
            inspection_report(in, n, foreign, "The node runs Redis or Valkey.");
    }
    finish(in, &c);
}

/* The order of passwords and patterns does not matter, but that of command rules and selectors does. */
static uint64_t digest_rules(struct slice rules)
{
    uint64_t digest = 0;

    while (rules.size > 0 && strchr("+-(", rules.data[0]) == NULL) {
        const struct slice word = slice_take(&rules, ' ');

        if (!slice_is(word, "sanitize-payload") && !slice_is(word, "alldbs")) /* not every server prints these defaults */
            digest += hash_sum(word);
    }
    return digest + hash_sum(rules);
}

void check_users(struct inspection *in)
{
    struct comparison c = {.noun = "user", .advice = {FINDING_WARNING, "Set or delete the user on all nodes with `cairn-cluster acl`."}};

    c.must_have = xcalloc(in->census->count, sizeof *c.must_have);
    for (const struct inspected *n = in->nodes; n < in->end; n++) {
        const struct answer *users = inspection_reply(in, n, ASK_USERS);

        c.must_have[n - in->nodes] = users != NULL;
        for (size_t i = 0; users != NULL && i < users->count; i++) {
            struct slice line = text_of(&users->items[i]), name;

            (void)slice_take(&line, ' ');
            name = slice_take(&line, ' ');
            add(&c, (struct item){.node = n, .name = name, .digest = digest_rules(line)});
        }
    }
    finish(in, &c);
}

void check_functions(struct inspection *in)
{
    struct comparison c = {.noun = "function library",
                           .advice = {FINDING_WARNING, "Send `FUNCTION LOAD REPLACE` or `FUNCTION DELETE` to every master."}};

    c.must_have = xcalloc(in->census->count, sizeof *c.must_have);
    for (const struct inspected *n = in->nodes; n < in->end; n++) {
        const struct answer *libraries = n->master == n ? inspection_reply(in, n, ASK_FUNCTIONS) : NULL;

        c.must_have[n - in->nodes] = libraries != NULL;
        for (size_t i = 0; libraries != NULL && i < libraries->count; i++)
            add(&c, (struct item){.node = n,
                                  .name = text_of(answer_field(&libraries->items[i], "library_name")),
                                  .digest = hash_sum(text_of(answer_field(&libraries->items[i], "library_code")))});
    }
    finish(in, &c);
}

/*
 * These directives may differ because they suit a machine, set one replica apart, or list nodes in any order. Aliases would repeat a
 * finding, and check_users sees the effect of requirepass.
 */
static bool is_compared(struct slice name)
{
    struct slice exempt = SLICE_LITERAL(
        "maxmemory maxmemory-clients maxclients set-dirty-bytes-max workers *-threads io-engine disk-free-min daemonize supervised "
        "loglevel archive-key-file metrics-enabled metrics-allowed-hosts replica-priority replica-announced cluster-replica-no-failover "
        "cluster-seeds group-nodes group-witnesses *slave* primary* *ziplist* requirepass user");

    while (exempt.size > 0)
        if (glob_match(slice_take(&exempt, ' '), name, true))
            return false;
    return !directive_is_local(name);
}

void check_settings(struct inspection *in)
{
    struct comparison c = {.noun = "setting", .advice = {FINDING_WARNING, "Give all nodes the same value with `cairn-cluster config`."}};
    struct comparison standby = c; /* of the directives in which the regions may differ */

    for (const struct inspected *n = in->nodes; n < in->end; n++) {
        const struct answer *pairs = inspection_reply(in, n, ASK_SETTINGS);

        for (size_t i = 0; pairs != NULL && i + 1 < pairs->count; i += 2) {
            const struct slice name = text_of(&pairs->items[i]), value = text_of(&pairs->items[i + 1]);
            const bool is_secret = directive_is_secret(name) || slice_is(name, "archive-repository"); /* a URL may have a password */

            if (is_compared(name))
                add(n->seen->row.is_standby && directive_is_regional(name) ? &standby : &c,
                    (struct item){n, name, hash_sum(value), is_secret ? (struct slice){0} : value});
        }
    }
    finish(in, &c);
    finish(in, &standby);
    if (in->result->status >= FINDING_WARNING)
        return;
    for (const struct inspected *n = in->nodes; n < in->end; n++) /* a group also compares the settings of its witnesses */
        if (n->master == n && info_text_number(n->info, "group_differing_settings") > 0)
            inspection_report(in, n, c.advice, "Other nodes differ in the settings that INFO group names after \"differs\".");
}
