/*
 * toml.c - the second dialect: which option a key of a TOML file means. Its syntax is in toml_syntax.c.
 *
 * A key of [server], or of no table, is an option with _ for -. One of another table is looked up below, then as TABLE-KEY.
 */
#include "server/conf/config_priv.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/num.h"
#include "server/conf/toml_syntax.h"

static const struct {
    const char *path, *option;
} names[] = {
    {"tls.ca_file", "tls-ca-cert-file"},
    {"tls.require_client_cert", "tls-auth-clients"},
};

static enum err set_text(struct config *c, const char *option, const char *text)
{
    char *words[1] = {(char *)text};

    return config_apply(c, slice_str(option), words, 1);
}

/* "ip", "ip:port", "[ip6]", "[ip6]:port", "ip6", "name:port" */
static enum err node_addr(struct config *c, char *address)
{
    char *last = strrchr(address, ':'), *port = NULL, *close = strchr(address, ']');

    if (address[0] == '[' && close != NULL) {
        *close = '\0';
        address++;
        if (close[1] == ':')
            port = close + 2;
        else if (close[1] != '\0')
            return err_set(ERR_INVALID, "an address must be IP, IP:PORT or [IP6]:PORT");
    } else if (last != NULL && strchr(address, ':') == last) {
        *last = '\0';
        port = last + 1;
    }
    if (port != NULL)
        TRY(set_text(c, "cluster-announce-port", port));
    return set_text(c, "cluster-announce-ip", address);
}

/* Keys that are no option of their own. ERR_NOT_FOUND: another one. */
static enum err special(struct config *c, const char *path, char **words, size_t count)
{
    if (strcmp(path, "cluster.bus_port_offset") == 0 || strcmp(path, "cluster.bus-port-offset") == 0) {
        if (count != 1 || !num_parse_i64(slice_str(words[0]), &c->bus_port_offset) || c->bus_port_offset < -65535 ||
            c->bus_port_offset > 65535)
            return err_set(ERR_INVALID, "bus_port_offset must be a number, which is added to the client port");
        return OK;
    }
    if (strcmp(path, "cluster.node_addr") == 0 || strcmp(path, "cluster.node-addr") == 0)
        return count == 1 ? node_addr(c, words[0]) : err_set(ERR_INVALID, "node_addr must be a single address");
    if (strcmp(path, "tls.enabled") == 0) {
        if (count != 1 || (strcmp(words[0], "yes") != 0 && strcmp(words[0], "no") != 0))
            return err_set(ERR_INVALID, "tls.enabled must be true or false");
        c->tls_enabled = words[0][0] == 'y';
        c->tls_disabled = !c->tls_enabled;
        return OK;
    }
    return ERR_NOT_FOUND;
}

static size_t option_of(const char *path)
{
    char name[TOML_PATH_BYTES];
    size_t found;

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(names[i].path, path) == 0)
            return option_find(slice_str(names[i].option));
    if (strncmp(path, "server.", 7) == 0)
        path += 7;
    if ((found = option_find(slice_str(path))) != SIZE_MAX) /* server_cpulist */
        return found;
    snprintf(name, sizeof name, "%s", path);
    for (char *p = name; *p != '\0'; p++)
        if (*p == '_' || *p == '.')
            *p = '-';
    return option_find(slice_str(name));
}

static enum err take(void *context, const char *path, char **words, size_t count)
{
    struct config *c = context;
    const char *dot = strrchr(path, '.');
    enum err e = special(c, path, words, count);
    size_t option;

    if (e != ERR_NOT_FOUND)
        return e;
    option = option_of(path);
    if (option == SIZE_MAX)
        return err_set(ERR_INVALID, "unknown key '%s' in [%.*s]", dot != NULL ? dot + 1 : path, dot != NULL ? (int)(dot - path) : 0,
                       path);
    return config_apply(c, slice_str(option_table[option].name), words, count);
}

/* What depends on several keys. The rest is settled when the command line has been read. */
static enum err finish(struct config *c)
{
    char text[32];

    if (c->bus_port_offset != 0) {
        c->bus_port = config_int(c, "port") + c->bus_port_offset;
        snprintf(text, sizeof text, "%lld", (long long)c->bus_port);
        TRY(set_text(c, "cluster-port", text));
    }
    if (c->tls_disabled)
        TRY(set_text(c, "tls-port", "0"));
    c->tls_disabled = false;
    return OK;
}

static enum err fatal(const char *name, struct slice text, const char *line)
{
    const char *end = (const char *)text.data + text.size, *p = line;
    char where[PATH_MAX];
    size_t number = 1;

    for (const char *q = (const char *)text.data; q < line; q++)
        number += *q == '\n';
    while (p < end && *p != '\n' && *p != '\r')
        p++;
    snprintf(where, sizeof where, "the configuration file %s, at line %zu", name, number);
    return config_fatal(where, slice_of(line, (size_t)(p - line)));
}

enum err config_read_toml(struct config *c, const char *name, struct slice bytes)
{
    struct buf text = {0};
    const char *line = NULL;
    enum err e = config_text_of(c, name, bytes, &text);

    if (e == OK && text.size > 0) {
        e = toml_read(buf_slice(&text), take, c, &line);
        if (e == OK)
            e = finish(c);
        if (e == ERR_INVALID)
            e = fatal(name, buf_slice(&text), line);
    }
    buf_free(&text);
    return e;
}
