/*
 * host.c - checks the Host header of a request.
 *
 * The owner of a web page can point the page's name at 127.0.0.1. The browser then treats this port as the page's own origin, and only
 * the Host header shows that the request was meant for another name.
 *
 * (1) Names are compared, never resolved: what DNS says about a foreign name is up to its owner.
 * (2) A header that is not "host" or "host:port" is foreign.
 */
#include "server/http/host.h"

#include <arpa/inet.h>
#include <string.h>

#include "base/buf.h"
#include "base/slice.h"
#include "server/conf/config.h"
#include "server/node/group_view.h"
#include "server/node/node.h"

static bool is_address(int family, struct slice text)
{
    char terminated[INET6_ADDRSTRLEN] = {0};
    struct in6_addr address;

    if (text.size >= sizeof terminated)
        return false;
    memcpy(terminated, text.data, text.size);
    return inet_pton(family, terminated, &address) == 1;
}

/* "db.example." and "db.example" are the same name. */
static struct slice without_root(const char *name, size_t size)
{
    return slice_of(name, size > 0 && name[size - 1] == '.' ? size - 1 : size);
}

/* Whether the name is one of the directive's words. */
static bool is_listed(struct node *n, const char *directive, struct slice name)
{
    struct buf value = {0};
    const char *word = config_string(node_config(n), directive, &value);
    bool found = false;

    while (*word != '\0' && !found) {
        size_t size = strcspn(word, " ");

        found = without_root(word, size).size == name.size && strncasecmp(word, (const char *)name.data, name.size) == 0;
        word += size + strspn(word + size, " ");
    }
    buf_free(&value);
    return found;
}

static bool is_own_name_in_group(struct node *n, struct slice name)
{
    struct group_view group;

    group_view_get(n, &group);
    return group.myself != GROUP_VIEW_NOBODY && slice_is(name, group.nodes[group.myself].host);
}

bool host_is_own(struct node *n, const char *header)
{
    static const char *const directives[] = {"metrics-allowed-hosts", "cluster-announce-hostname", "cluster-announce-ip",
                                             "replica-announce-ip"};
    const char *end;
    struct slice name;

    if (header == NULL || is_listed(n, "metrics-allowed-hosts", SLICE_LITERAL("*")))
        return true;
    end = header[0] == '[' && strchr(header, ']') != NULL ? strchr(header, ']') + 1 : header + strcspn(header, ":");
    if (end == header || (*end != '\0' && (*end != ':' || end[1 + strspn(end + 1, "0123456789")] != '\0')))
        return false;
    if (header[0] == '[')
        return end[-1] == ']' && is_address(AF_INET6, slice_of(header + 1, (size_t)(end - header) - 2));
    name = without_root(header, (size_t)(end - header));
    if (is_address(AF_INET, name) || slice_is(name, "localhost") || (node_is_group(n) && is_own_name_in_group(n, name)))
        return true;
    for (size_t i = 0; i < sizeof directives / sizeof directives[0]; i++)
        if (is_listed(n, directives[i], name))
            return true;
    return false;
}
