/*
 * topology.c - groups nodes into failure domains.
 */
#include "cluster/placement/topology.h"

#include "base/alloc.h"
#include "base/hash.h"

#include <stdlib.h>
#include <string.h>

/* The greatest level up to the given one at which the node's location is known. */
static enum topology_level known_level(const struct topology_node *n, enum topology_level level)
{
    if (level == TOPOLOGY_ZONE && n->zone[0] != '\0')
        return TOPOLOGY_ZONE;
    return level != TOPOLOGY_NODE && n->address[0] != '\0' ? TOPOLOGY_MACHINE : TOPOLOGY_NODE;
}

static const char *domain_name(const struct topology_node *n, enum topology_level level)
{
    const char *names[] = {[TOPOLOGY_NODE] = n->id, [TOPOLOGY_MACHINE] = n->address, [TOPOLOGY_ZONE] = n->zone};

    return names[known_level(n, level)];
}

bool topology_same_domain(const struct topology_node *a, const struct topology_node *b, enum topology_level level)
{
    return strcmp(a->zone, b->zone) == 0 && strcmp(domain_name(a, level), domain_name(b, level)) == 0;
}

size_t *topology_domains(const struct topology *t, enum topology_level level)
{
    size_t capacity = 2 * t->count + 1;
    size_t *domains = xcalloc(t->count + 1, sizeof *domains);
    size_t *table = xcalloc(capacity, sizeof *table); /* open addressing; an entry is the index of a node plus one */

    for (size_t i = 0; i < t->count; i++) {
        size_t at = hash_sum(slice_str(domain_name(&t->nodes[i], level))) % capacity;

        while (table[at] != 0 && !topology_same_domain(&t->nodes[table[at] - 1], &t->nodes[i], level))
            at = (at + 1) % capacity;
        if (table[at] == 0)
            table[at] = i + 1;
        domains[i] = table[at] - 1;
    }
    free(table);
    return domains;
}

void topology_print_domain(const struct topology_node *n, enum topology_level level, struct buf *out)
{
    static const char *const kinds[] = {[TOPOLOGY_NODE] = "node", [TOPOLOGY_MACHINE] = "machine", [TOPOLOGY_ZONE] = "zone"};

    if (level == TOPOLOGY_NODE && n->address[0] != '\0')
        buf_append_format(out, "node %s:%u", n->address, n->port);
    else
        buf_append_format(out, "%s %s", kinds[known_level(n, level)], domain_name(n, level));
    if (level == TOPOLOGY_MACHINE && n->zone[0] != '\0')
        buf_append_format(out, " in zone %s", n->zone);
}
