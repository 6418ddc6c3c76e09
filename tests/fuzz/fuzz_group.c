/*
 * fuzz_group.c - any bytes as the hello of a replica group, and as the values of group-nodes and group-witnesses.
 *
 * The first byte chooses whether the receiver has joined, and who sends the hello. A hello that is accepted must survive encoding, and must
 * leave the receiver with a nodes.conf that loads. For the directives, a zero byte separates the two values.
 */
#include "cluster/cluster.h"
#include "cluster/group/group_state.h"
#include "cluster/nodes_conf.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define A "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define B "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
#define C "cccccccccccccccccccccccccccccccccccccccc"
#define GROUP "eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee"

static const char joined[] = A " a:7000@17000,,shard-id=" GROUP
                               " myself,master - 0 0 0 connected 0-16383\n"
                               "vars syncRecords *1/" GROUP ":7:1:0:on:" A ".1+" B ".1:" A "+" B "+" C " groupKind data\n";

static void parse_lists(struct slice bytes)
{
    struct group_config config = {0};
    struct buf text = {0};
    const char *nodes;

    buf_append_slice(&text, bytes);
    buf_append(&text, "\0", 2);
    nodes = (const char *)text.data;
    if (group_config_parse(nodes, nodes + strlen(nodes) + 1, &config) == OK)
        check(config.node_count >= GROUP_NODES_MIN && config.node_count <= GROUP_LIST_MAX);
    for (unsigned i = 0; i < config.node_count; i++)
        check(group_host_valid(config.nodes[i].host) && config.nodes[i].port != 0);
    buf_free(&text);
}

static struct cluster *load(struct slice nodes_conf)
{
    struct cluster_options options = {.seed = 1, .nodes_conf = nodes_conf, .replication = true, .copy_id = 1};
    struct cluster *c = NULL;

    cluster_config_default(&options.config);
    options.config.group = (struct group_config){.name = "fuzz", .bootstrap = true, .server.databases = 16};
    check(group_config_parse("a:7000 b:7000 c:7000", "", &options.config.group) == OK);
    check(cluster_new(&options, &c) == OK);
    return c;
}

static void step(struct cluster *c, struct cluster_event event)
{
    struct cluster_actions todo = cluster_step(c, &event, c->now + CLUSTER_TICK_MS);

    for (size_t i = 0; i < todo.count; i++)
        check(todo.list[i].type != CLUSTER_SEND || codec_check(todo.list[i].bytes) == OK);
}

static void deliver(struct cluster *c, link_t link, char sender, struct slice hello)
{
    static const uint8_t no_slots[CODEC_SLOTS_SIZE];
    struct codec_header h = {
        .type = link & CLUSTER_LINK_INBOUND ? CODEC_PING : CODEC_PONG, .mflags = CODEC_MFLAG_EXTENSIONS, .slots = no_slots};
    struct buf b = {0};

    memset(h.sender, sender, CLUSTER_ID_SIZE);
    codec_write_header(&b, &h);
    codec_write_extension_bytes(&b, CODEC_EXT_GROUP, hello);
    codec_finish(&b, 0, 1);
    step(c, (struct cluster_event){.type = CLUSTER_EVENT_MESSAGE, .link = link, .bytes = buf_slice(&b)});
    buf_free(&b);
}

static void receive(uint8_t choice, struct slice hello)
{
    struct cluster *c = load(slice_str(choice % 2 != 0 ? joined : ""));
    char sender = "bcad"[choice / 2 % 4];
    struct buf text = {0};

    step(c, (struct cluster_event){.type = CLUSTER_EVENT_START});
    step(c, (struct cluster_event){.type = CLUSTER_EVENT_TICK});
    step(c, (struct cluster_event){.type = CLUSTER_EVENT_LINK_ACCEPTED, .link = CLUSTER_LINK_INBOUND | 1});
    deliver(c, CLUSTER_LINK_INBOUND | 1, sender, hello);
    for (unsigned i = choice / 8 % GROUP_NODES_MIN; i < GROUP_NODES_MIN; i++) {
        step(c, (struct cluster_event){.type = CLUSTER_EVENT_LINK_UP, .link = c->group->contacts[i].link});
        deliver(c, c->group->contacts[i].link, sender, hello);
    }
    step(c, (struct cluster_event){.type = CLUSTER_EVENT_TICK});
    check(strpbrk(c->group->waiting_for, "\r\n") == NULL);
    nodes_conf_print(c, &text);
    cluster_free(load(buf_slice(&text)));
    buf_free(&text);
    cluster_free(c);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf first = {0}, second = {0};
    struct slice bytes;
    struct hello h;

    if (size < 2)
        return 0;
    bytes = slice_of(data + 1, size - 1);
    parse_lists(bytes);
    if (!hello_read(bytes, &h))
        return 0;
    hello_write(&h, &first);
    check(hello_read(buf_slice(&first), &h));
    hello_write(&h, &second);
    check(slice_equal(buf_slice(&first), buf_slice(&second)));
    buf_free(&first);
    buf_free(&second);
    receive(data[0], bytes);
    return 0;
}
