/*
 * announce.c - checks, stores and encodes what a node announces for clients. Most nodes announce nothing, and then use no memory for it.
 */
#include "cluster/model/announce.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/num.h"
#include "cluster/model/codec.h"
#include "cluster/model/node.h"

const char *announce_ip(const struct cluster_client_address *a, unsigned client, const char *ip)
{
    const char *announced = (client & ANNOUNCE_IPV6) != 0 ? a->ipv6 : a->ipv4;

    return announced[0] != '\0' ? announced : ip;
}

uint16_t announce_port(const struct cluster_client_address *a, unsigned client, uint16_t port, uint16_t tls_port)
{
    return cluster_client_port((client & ANNOUNCE_TLS) != 0, announce_instead(port, a->port), announce_instead(tls_port, a->tls_port));
}

/* ---- Checks ---- */

static bool ipv4_valid(const char *text)
{
    return text[strspn(text, "0123456789.")] == '\0' && strchr(text, '.') != NULL;
}

static bool ipv6_valid(const char *text)
{
    return text[strspn(text, "0123456789abcdefABCDEF:.")] == '\0' && strchr(text, ':') != NULL;
}

bool announce_zone_valid(const char *zone)
{
    for (const char *p = zone; *p != '\0'; p++)
        if ((uint8_t)*p <= ' ' || (uint8_t)*p > '~' || strchr(",='\"\\", *p) != NULL)
            return false;
    return strlen(zone) < CLUSTER_NAME_SIZE;
}

/* Copies the text up to its first zero byte. `out` is left empty if the text is too long or invalid. */
static bool copy_valid(struct slice text, char *out, size_t capacity, bool (*valid)(const char *))
{
    size_t size = text.size > 0 ? strnlen((const char *)text.data, text.size) : 0;

    out[0] = '\0';
    if (size == 0 || size >= capacity)
        return size == 0;
    memcpy(out, text.data, size);
    out[size] = '\0';
    if (!valid(out))
        out[0] = '\0';
    return out[0] != '\0';
}

/* ---- The node's entry ---- */

static const struct cluster_announce nothing;

static bool equal(const struct cluster_announce *a, const struct cluster_announce *b)
{
    return a->address.port == b->address.port && a->address.tls_port == b->address.tls_port && strcmp(a->zone, b->zone) == 0 &&
           strcmp(a->address.ipv4, b->address.ipv4) == 0 && strcmp(a->address.ipv6, b->address.ipv6) == 0;
}

const struct cluster_announce *announce_of(const struct node *n)
{
    return n->announce != NULL ? n->announce : &nothing;
}

static struct cluster_announce *to_change(struct node *n)
{
    if (n->announce == NULL)
        n->announce = xcalloc(1, sizeof *n->announce);
    return n->announce;
}

void announce_set(struct cluster *c, struct node *n, const struct cluster_announce *a)
{
    if (equal(announce_of(n), a))
        return;
    *to_change(n) = *a;
    cluster_changed(c);
    cluster_map_changed(c);
}

/* ---- The bus ---- */

void announce_read(uint16_t type, struct slice body, struct cluster_announce *a)
{
    if (type == CODEC_EXT_CLIENT_IPV4)
        (void)copy_valid(body, a->address.ipv4, sizeof a->address.ipv4, ipv4_valid);
    else if (type == CODEC_EXT_CLIENT_IPV6)
        (void)copy_valid(body, a->address.ipv6, sizeof a->address.ipv6, ipv6_valid);
    else if (type == CODEC_EXT_ZONE)
        (void)copy_valid(body, a->zone, sizeof a->zone, announce_zone_valid);
    else if ((type == CODEC_EXT_CLIENT_PORT || type == CODEC_EXT_CLIENT_TLS_PORT) && body.size >= 2)
        *(type == CODEC_EXT_CLIENT_PORT ? &a->address.port : &a->address.tls_port) = (uint16_t)(body.data[0] << 8 | body.data[1]);
}

static unsigned write_text(struct buf *out, uint16_t type, const char *text)
{
    if (text[0] != '\0')
        codec_write_extension_text(out, type, text);
    return text[0] != '\0';
}

static unsigned write_port(struct buf *out, uint16_t type, uint16_t port)
{
    if (port != 0)
        codec_write_extension_port(out, type, port);
    return port != 0;
}

unsigned announce_write(const struct cluster_announce *a, bool with_ipv4, struct buf *out)
{
    unsigned count = with_ipv4 ? write_text(out, CODEC_EXT_CLIENT_IPV4, a->address.ipv4) : 0;

    count += write_text(out, CODEC_EXT_CLIENT_IPV6, a->address.ipv6);
    count += write_port(out, CODEC_EXT_CLIENT_PORT, a->address.port);
    count += write_port(out, CODEC_EXT_CLIENT_TLS_PORT, a->address.tls_port);
    return count + write_text(out, CODEC_EXT_ZONE, a->zone);
}

/* ---- nodes.conf ---- */

void announce_print(const struct cluster_announce *a, struct buf *out)
{
    if (a->address.ipv4[0] != '\0')
        buf_append_format(out, ",client-ipv4=%s", a->address.ipv4);
    if (a->address.ipv6[0] != '\0')
        buf_append_format(out, ",client-ipv6=%s", a->address.ipv6);
    if (a->address.port != 0)
        buf_append_format(out, ",client-tcp-port=%u", a->address.port);
    if (a->address.tls_port != 0)
        buf_append_format(out, ",client-tls-port=%u", a->address.tls_port);
    if (a->zone[0] != '\0')
        buf_append_format(out, ",availability-zone=%s", a->zone);
}

static bool parse_port(struct slice text, uint16_t *out)
{
    int64_t port;

    if (!num_parse_i64(text, &port) || port < 0 || port > UINT16_MAX)
        return false;
    *out = (uint16_t)port;
    return true;
}

bool announce_parse(struct node *n, struct slice name, struct slice value)
{
    struct cluster_announce *a = to_change(n);

    if (slice_equal(name, SLICE_LITERAL("client-ipv4")))
        return copy_valid(value, a->address.ipv4, sizeof a->address.ipv4, ipv4_valid);
    if (slice_equal(name, SLICE_LITERAL("client-ipv6")))
        return copy_valid(value, a->address.ipv6, sizeof a->address.ipv6, ipv6_valid);
    if (slice_equal(name, SLICE_LITERAL("client-tcp-port")))
        return parse_port(value, &a->address.port);
    if (slice_equal(name, SLICE_LITERAL("client-tls-port")))
        return parse_port(value, &a->address.tls_port);
    if (!slice_equal(name, SLICE_LITERAL("availability-zone")))
        return false;
    (void)copy_valid(value, a->zone, sizeof a->zone, announce_zone_valid); /* Valkey takes any text; the node starts without it */
    return true;
}
