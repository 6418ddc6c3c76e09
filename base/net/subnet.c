/*
 * subnet.c - IPv4 addresses are kept in their IPv6 form, ::ffff:a.b.c.d, so one comparison serves both families.
 */
#include "base/net/subnet.h"

#include "base/num.h"

#include <arpa/inet.h>

enum { ADDRESS_BYTES = 16, IPV4_AT = 12, SHOWN_MAX = 64 };

struct subnet {
    uint8_t address[ADDRESS_BYTES];
    uint8_t bits;
};

static const struct subnet ipv4 = {.address = {[IPV4_AT - 2] = 0xff, 0xff}, .bits = 8 * IPV4_AT};

static bool parse(struct slice item, struct subnet *out)
{
    const uint8_t *slash = memchr(item.data, '/', item.size);
    const size_t size = slash != NULL ? (size_t)(slash - item.data) : item.size;
    char text[INET6_ADDRSTRLEN] = "";
    uint64_t bits, bits_max;

    if (size >= sizeof text || memchr(item.data, '\0', size) != NULL)
        return false;
    memcpy(text, item.data, size);
    *out = strchr(text, ':') == NULL ? ipv4 : (struct subnet){0};
    if (inet_pton(out->bits > 0 ? AF_INET : AF_INET6, text, out->address + out->bits / 8) != 1)
        return false;
    bits = bits_max = 8 * ADDRESS_BYTES - out->bits;
    if (slash != NULL && (!num_parse_u64(slice_of(slash + 1, item.size - size - 1), &bits) || bits > bits_max))
        return false;
    out->bits += (uint8_t)bits;
    return true;
}

enum err subnet_list_parse(struct slice text, struct subnet_list *list)
{
    if (text.size == 0 || text.size > SUBNET_LIST_BYTES_MAX)
        return err_set(ERR_INVALID, "a list of addresses must have 1 to %d bytes", SUBNET_LIST_BYTES_MAX);
    for (size_t at = 0; at <= text.size;) {
        const uint8_t *first = text.data + at, *comma = memchr(first, ',', text.size - at);
        const size_t size = comma != NULL ? (size_t)(comma - first) : text.size - at;
        struct subnet subnet;

        if (!parse(slice_of(first, size), &subnet))
            return err_set(ERR_INVALID, "\"%.*s\" is neither an IP address nor a network such as 10.1.0.0/16",
                           (int)(size < SHOWN_MAX ? size : SHOWN_MAX), (const char *)first);
        buf_append(&list->items, &subnet, sizeof subnet);
        at += size + 1;
    }
    return OK;
}

enum err subnet_list_check(struct slice text)
{
    struct subnet_list list = {0};
    const enum err e = subnet_list_parse(text, &list);

    subnet_list_fini(&list);
    return e;
}

void subnet_list_fini(struct subnet_list *list)
{
    buf_free(&list->items);
}

static bool contains(const struct subnet *s, const uint8_t address[ADDRESS_BYTES])
{
    const unsigned whole = s->bits / 8, rest = s->bits % 8;

    return memcmp(s->address, address, whole) == 0 && (rest == 0 || (s->address[whole] ^ address[whole]) >> (8 - rest) == 0);
}

bool subnet_list_has(const struct subnet_list *list, const struct sockaddr_storage *address)
{
    const struct subnet *all = (const void *)list->items.data;
    struct subnet peer = ipv4;

    if (address->ss_family == AF_INET)
        memcpy(peer.address + IPV4_AT, &((const struct sockaddr_in *)address)->sin_addr, ADDRESS_BYTES - IPV4_AT);
    else if (address->ss_family == AF_INET6)
        memcpy(peer.address, &((const struct sockaddr_in6 *)address)->sin6_addr, ADDRESS_BYTES);
    else
        return false;
    for (size_t i = 0; i < list->items.size / sizeof *all; i++)
        if (contains(&all[i], peer.address))
            return true;
    return false;
}
