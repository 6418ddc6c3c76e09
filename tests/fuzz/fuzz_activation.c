/*
 * fuzz_activation.c - any body of an activation message is ignored, or is adopted and then survives in nodes.conf.
 */
#include "cluster/cluster.h"
#include "cluster/nodes_conf.h"
#include "cluster/region/region_state.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define A "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define B "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

static const char conf[] = A " 127.0.0.1:7000@17000,,shard-id=" A ",region=east myself,master - 0 0 1 connected 0-16383\n" B
                             " 127.0.0.1:7001@17001,,region=west slave,standby " A
                             " 0 0 1 connected\n"
                             "vars currentEpoch 1 lastVoteEpoch 0 activation 1:east:0\n";

static void step(struct cluster *c, enum cluster_event_type type, struct slice bytes)
{
    (void)cluster_step(c, &(struct cluster_event){.type = type, .link = CLUSTER_LINK_INBOUND | 1, .bytes = bytes}, 1700000000000);
}

static struct cluster *load(struct slice text)
{
    struct cluster_options options = {.seed = 1, .nodes_conf = text, .replication = true};
    struct cluster *c = NULL;

    cluster_config_default(&options.config);
    check(cluster_new(&options, &c) == OK);
    return c;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t no_slots[SLOT_BYTES];
    const struct codec_header header = {
        .type = CODEC_REGION, .features = CODEC_FEATURES, .sender = B, .slots = no_slots, .generation = 2, .region = "west"};
    struct cluster *c = load(SLICE_LITERAL(conf)), *again;
    struct buf bytes = {0};

    codec_write_header(&bytes, &header);
    codec_write_region(&bytes, &(struct codec_region){REGION_MESSAGE_ACTIVATION, slice_of(data, size)});
    codec_finish(&bytes, 0, 0);
    step(c, CLUSTER_EVENT_START, (struct slice){0});
    step(c, CLUSTER_EVENT_LINK_ACCEPTED, (struct slice){0});
    step(c, CLUSTER_EVENT_MESSAGE, buf_slice(&bytes));
    check(c->generation == 2 || (c->generation == 1 && c->myself->slot_count == SLOTS));
    check(!node_is_standby(c->myself) || c->myself->slot_count == 0);
    buf_clear(&bytes);
    nodes_conf_print(c, &bytes);
    again = load(buf_slice(&bytes));
    check(again->generation == c->generation && again->standby_count == c->standby_count && again->assigned_count == c->assigned_count);
    cluster_free(again);
    cluster_free(c);
    buf_free(&bytes);
    return 0;
}
