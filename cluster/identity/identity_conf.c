/*
 * identity_conf.c - all values are numbers, so Redis and older versions skip them.
 *
 *     confVersion N [isCopy 1] [rolledBack 1 [mayHaveRival 1]] [recovering 1] [unseenAddress 1] [gapHistory N gapStart N] [foundEnd N]
 *     [clusterIdentity N] [leap-VERSION-GENERATION-POSITION TO]... [ranUntil MS] [introduced-ID 1]...
 *     [seen-ID-GENERATION-POSITION VERSION]...
 */
#include "cluster/identity/identity_conf.h"

#include "base/num.h"
#include "cluster/identity/version_leaps.h"
#include "cluster/model/variables.h"

#define SEEN "seen-"
#define INTRODUCED "introduced-"

/* Without printf, because every vote prints the whole file. */
static void print_number(char separator, uint64_t number, struct buf *out)
{
    char digits[NUM_TEXT_MAX];

    buf_append_byte(out, (uint8_t)separator);
    buf_append(out, digits, num_format_u64(digits, number));
}

void identity_conf_print(const struct cluster *c, struct buf *out)
{
    if (c->conf_version != 0)
        buf_append_format(out, " confVersion %llu", (unsigned long long)c->conf_version);
    if (c->identity->is_copy)
        buf_append_str(out, " isCopy 1");
    if (c->identity->is_rolled_back)
        buf_append_str(out, c->identity->may_have_rival ? " rolledBack 1 mayHaveRival 1" : " rolledBack 1");
    if (c->identity->is_recovering)
        buf_append_str(out, " recovering 1");
    if (identity_has_unseen_address(c))
        buf_append_str(out, " unseenAddress 1");
    if (c->identity->gap.history != 0)
        buf_append_format(out, " gapHistory %llu gapStart %llu", (unsigned long long)c->identity->gap.history,
                          (unsigned long long)c->identity->gap.start);
    if (c->identity->keeps_found)
        buf_append_format(out, " foundEnd %llu", (unsigned long long)c->identity->found.log_position);
    if (c->identity->cluster != 0)
        buf_append_format(out, " clusterIdentity %llu", (unsigned long long)c->identity->cluster);
    version_leaps_print(c, out);
    for (size_t i = 1; i < c->node_count; i++)
        if (c->nodes[i]->identity.was_introduced && c->nodes[i]->identity.highest.version == 0)
            buf_append_format(out, " " INTRODUCED "%s 1", c->nodes[i]->id);
    identity_print_watermarks(c, out);
}

void identity_print_watermarks(const struct cluster *c, struct buf *out)
{
    for (size_t i = 1; i < c->node_count; i++) {
        const struct watermark *w = &c->nodes[i]->identity.highest;

        if (w->version == 0)
            continue;
        buf_append_str(out, " " SEEN);
        buf_append_str(out, c->nodes[i]->id);
        print_number('-', w->log_generation, out);
        print_number('-', w->log_position, out);
        print_number(' ', w->version, out);
    }
}

static bool load_watermark(struct cluster *c, struct slice name, uint64_t version)
{
    struct node *n = slice_skip(&name, SEEN) ? node_find_slice(c, slice_take(&name, '-')) : NULL;
    struct watermark loaded = {.version = version};

    if (n == NULL || version > WATERMARK_VERSION_MAX || !watermark_parse_log(name, &loaded))
        return false;
    if (watermark_compare(&loaded, &n->identity.highest) > 0)
        n->identity.highest = loaded;
    n->extensions = n->takes_ipv4 = true; /* it runs Cairn, so the first PING can carry a note */
    return true;
}

/* A nodes.conf without a version comes from a restore or an older release, and has nothing to do with the text. */
void identity_merge_watermarks(struct cluster *c, struct slice text)
{
    struct slice name, value;
    uint64_t version;

    while (c->conf_version > WATERMARK_UNVERSIONED && variables_next(&text, &name, &value))
        if (num_parse_u64(value, &version))
            (void)(version_leaps_load_time(c, name, version) || load_watermark(c, name, version));
}

static bool load_introduced(struct cluster *c, struct slice name)
{
    struct node *n = slice_skip(&name, INTRODUCED) ? node_find_slice(c, name) : NULL;

    if (n != NULL)
        n->identity.was_introduced = true;
    return n != NULL;
}

static void load_found_end(struct identity_state *s, uint64_t position)
{
    s->keeps_found = true;
    s->found.log_position = position;
}

bool identity_conf_load(struct cluster *c, struct slice name, uint64_t value)
{
    if (slice_equal(name, SLICE_LITERAL("confVersion")))
        c->conf_version = value <= WATERMARK_VERSION_MAX ? value : 0;
    else if (slice_equal(name, SLICE_LITERAL("isCopy")))
        c->identity->is_copy = value != 0 && !cluster_is_group(c);
    else if (slice_equal(name, SLICE_LITERAL("rolledBack")))
        c->identity->is_rolled_back = value != 0;
    else if (slice_equal(name, SLICE_LITERAL("mayHaveRival")))
        c->identity->may_have_rival = value != 0;
    else if (slice_equal(name, SLICE_LITERAL("recovering")))
        c->identity->is_recovering = value != 0;
    else if (slice_equal(name, SLICE_LITERAL("unseenAddress")))
        c->identity->has_unseen_address = value != 0;
    else if (slice_equal(name, SLICE_LITERAL("gapHistory")))
        c->identity->gap.history = value;
    else if (slice_equal(name, SLICE_LITERAL("gapStart")))
        c->identity->gap.start = value;
    else if (slice_equal(name, SLICE_LITERAL("foundEnd")))
        load_found_end(c->identity, value);
    else if (slice_equal(name, SLICE_LITERAL("clusterIdentity")))
        c->identity->cluster = value <= CLUSTER_IDENTITY_MAX && !cluster_is_group(c) ? value : 0;
    else
        return version_leaps_load(c, name, value) || load_watermark(c, name, value) || load_introduced(c, name);
    return true;
}
