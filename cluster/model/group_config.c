/*
 * group_config.c - parses and checks the values of group-nodes and group-witnesses.
 */
#include "cluster/model/group_config.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <strings.h>

#include "base/num.h"
#include "cluster/model/codec.h"

enum { QUOTED_MAX = 100 };

static_assert((int)GROUP_REGION_SIZE == (int)CLUSTER_REGION_SIZE, "the list can name every region");

/* The table of nodes keeps a short host as the node's address, and a long one as its host name. */
bool group_host_valid(const char *host)
{
    return strlen(host) < CLUSTER_IP_SIZE ? codec_ip_valid(host) : codec_hostname_valid(host);
}

const char *group_address_text(const struct group_address *address, char out[GROUP_ADDRESS_TEXT_SIZE])
{
    snprintf(out, GROUP_ADDRESS_TEXT_SIZE, strchr(address->host, ':') != NULL ? "[%s]:%u" : "%s:%u", address->host, address->port);
    return out;
}

bool group_address_is_in(const struct group_address *address, const char *region)
{
    return address->region[0] == '\0' || strcmp(address->region, region) == 0;
}

struct group_size group_config_size(const struct group_config *config, const char *region)
{
    struct group_size size = {0};

    for (const struct group_address *a = config->nodes; a < config->nodes + config->node_count; a++) {
        size.nodes += group_address_is_in(a, region);
        size.data_nodes += group_address_is_in(a, region) && !a->witness;
    }
    return size;
}

/* Removes the region and its slash from the word, if it has them. `out` is all zero. */
static bool cut_region(struct slice *word, char out[GROUP_REGION_SIZE])
{
    const uint8_t *slash = memchr(word->data, '/', word->size);
    size_t size;

    if (slash == NULL)
        return true;
    size = (size_t)(slash - word->data);
    if (size == 0 || size >= GROUP_REGION_SIZE)
        return false;
    memcpy(out, word->data, size);
    *word = slice_of(slash + 1, word->size - size - 1);
    return codec_region_valid(out);
}

/* Removes the last separator and the port after it from the word. */
static bool cut_port(struct slice *word, char separator, uint16_t *out)
{
    const uint8_t *at = memrchr(word->data, separator, word->size);
    uint64_t port;

    if (at == NULL || !num_parse_u64(slice_of(at + 1, (size_t)(word->data + word->size - at - 1)), &port) || port == 0 || port > UINT16_MAX)
        return false;
    word->size = (size_t)(at - word->data);
    *out = (uint16_t)port;
    return true;
}

/* Returns NULL, or what is wrong with the word. */
static const char *parse_address(struct slice word, struct group_address *out)
{
    uint8_t bytes[16];
    bool bracketed;

    *out = (struct group_address){0};
    if (!cut_region(&word, out->region))
        return "has no valid region name before its slash";
    if ((memchr(word.data, '@', word.size) != NULL && !cut_port(&word, '@', &out->bus_port)) || !cut_port(&word, ':', &out->port))
        return "is not HOST:PORT or HOST:PORT@BUS-PORT with ports from 1 to 65535";
    bracketed = word.size >= 2 && word.data[0] == '[' && word.data[word.size - 1] == ']';
    if (bracketed)
        word = slice_of(word.data + 1, word.size - 2);
    if (word.size >= GROUP_HOST_SIZE)
        return "has a host name of more than 255 characters";
    memcpy(out->host, word.data, word.size);
    if (!bracketed && strchr(out->host, ':') != NULL)
        return "needs brackets around its IPv6 address";
    if (bracketed && (inet_pton(AF_INET6, out->host, bytes) != 1 || inet_ntop(AF_INET6, bytes, out->host, sizeof out->host) == NULL))
        return "has no valid IPv6 address in its brackets";
    if (strcmp(out->host, "0.0.0.0") == 0 || strcmp(out->host, "::") == 0)
        return "is a wildcard address, at which other nodes cannot reach a node";
    return group_host_valid(out->host) ? NULL : "has no valid host name or IP address";
}

static bool next_word(const char **text, struct slice *word)
{
    *text += strspn(*text, " \t");
    *word = slice_of(*text, strcspn(*text, " \t"));
    *text += word->size;
    return word->size > 0;
}

static enum err refuse(const char *directive, struct slice word, const char *why)
{
    return err_set(ERR_INVALID, "%s: '%.*s' %s", directive, (int)(word.size < QUOTED_MAX ? word.size : QUOTED_MAX), (const char *)word.data,
                   why);
}

static struct group_address *find(struct group_config *config, const struct group_address *address)
{
    for (unsigned i = 0; i < config->node_count; i++)
        if (config->nodes[i].port == address->port && strcasecmp(config->nodes[i].host, address->host) == 0)
            return &config->nodes[i];
    return NULL;
}

/* Returns NULL, or why the address cannot be added to the list. */
static const char *conflict(struct group_config *config, const struct group_address *address)
{
    const char *first = config->nodes[0].region;

    if (find(config, address) != NULL)
        return "is listed twice";
    if (config->node_count == 0 || strcmp(address->region, first) == 0)
        return NULL;
    if (first[0] == '\0' || address->region[0] == '\0')
        return "does not match the first entry: either all entries begin with REGION/, or none does";
    if (group_config_size(config, first).nodes + group_config_size(config, address->region).nodes < config->node_count)
        return "names a third region, but a group can have only two";
    return NULL;
}

static enum err parse_nodes(const char *text, struct group_config *config)
{
    unsigned count = 0;
    struct slice word;

    config->node_count = 0;
    while (next_word(&text, &word)) {
        struct group_address address;
        const char *why = parse_address(word, &address);

        if (why != NULL || (why = conflict(config, &address)) != NULL)
            return refuse("group-nodes", word, why);
        if (++count <= GROUP_LIST_MAX)
            config->nodes[config->node_count++] = address;
    }
    if (count < GROUP_NODES_MIN || (count > GROUP_NODES_MAX && config->nodes[0].region[0] == '\0'))
        return err_set(ERR_INVALID, "group-nodes must list %d to %d nodes, but it lists %u", GROUP_NODES_MIN, GROUP_NODES_MAX, count);
    for (unsigned i = 0; i < config->node_count; i++) {
        unsigned size = group_config_size(config, config->nodes[i].region).nodes;

        if (size < GROUP_NODES_MIN || size > GROUP_NODES_MAX || count > GROUP_LIST_MAX)
            return err_set(ERR_INVALID, "group-nodes must list %d to %d nodes in each region", GROUP_NODES_MIN, GROUP_NODES_MAX);
    }
    return OK;
}

static enum err parse_witnesses(const char *text, struct group_config *config)
{
    struct slice word;

    while (next_word(&text, &word)) {
        struct group_address address, *listed;
        const char *why = parse_address(word, &address);

        if (why != NULL)
            return refuse("group-witnesses", word, why);
        listed = find(config, &address);
        if (listed == NULL || listed->witness)
            return refuse("group-witnesses", word, listed == NULL ? "is not in group-nodes" : "is listed twice");
        if (!group_address_is_in(&address, listed->region))
            return refuse("group-witnesses", word, "does not have that region in group-nodes");
        listed->witness = true;
    }
    for (const struct group_address *a = config->nodes; a < config->nodes + config->node_count; a++)
        if (group_config_size(config, a->region).data_nodes < GROUP_DATA_NODES_MIN)
            return err_set(ERR_INVALID, "group-witnesses must leave at least %d nodes that hold data%s%s", GROUP_DATA_NODES_MIN,
                           a->region[0] != '\0' ? " in region " : "", a->region);
    return OK;
}

enum err group_config_parse(const char *nodes, const char *witnesses, struct group_config *config)
{
    struct group_config parsed = *config;

    TRY(parse_nodes(nodes, &parsed));
    TRY(parse_witnesses(witnesses, &parsed));
    *config = parsed;
    return OK;
}
