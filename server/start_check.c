/*
 * start_check.c - commands, users and certificates are loaded by the code that a start uses. Paths and addresses are only probed.
 * tests/system/operations/test_check_config.py compares the verdicts of the check and the start.
 */
#include "server/start_check.h"

#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/folder.h"
#include "server/acl/acl.h"
#include "server/cluster/cluster_service.h"
#include "server/conf/config.h"
#include "server/group/group_folder.h"
#include "server/http/certificates.h"
#include "server/http/http.h"
#include "server/import/import.h"
#include "server/net/tls.h"
#include "server/net/tls_settings.h"
#include "server/run/registry.h"
#include "server/start_settings.h"

/* ---- Paths ---- */

/* The file must be writable, or it must be possible to create it. The start creates up to `new_folders` folders above it. */
static enum err check_writable(const char *directive, const char *path, int new_folders)
{
    char copy[PATH_MAX], *nearest = copy;
    struct stat found;
    int result;

    if (path[0] == '\0' || path[strlen(path) - 1] == '/')
        return err_set(ERR_INVALID, "%s \"%s\" is not the name of a file", directive, path);
    if (stat(path, &found) == 0 && S_ISDIR(found.st_mode))
        return err_set(ERR_IO, "%s %s is a directory", directive, path);
    snprintf(copy, sizeof copy, "%s", path);
    result = access(path, W_OK);
    for (int i = 0; i <= new_folders && result != 0 && errno == ENOENT; i++) {
        nearest = dirname(nearest);
        result = access(nearest, W_OK | X_OK);
    }
    return result == 0 ? OK : err_set(ERR_IO, "cannot write %s %s: %s", directive, path, strerror(errno));
}

static enum err check_unix_socket(const struct options *o)
{
    struct sockaddr_un address;
    struct stat found;

    if (strlen(o->unix_path) >= sizeof address.sun_path)
        return err_set(ERR_IO, "unix socket path is too long: %s", o->unix_path);
    if (o->unix_group[strspn(o->unix_group, "0123456789")] != '\0' && getgrnam(o->unix_group) == NULL)
        return err_set(ERR_INVALID, "unixsocketgroup: there is no group %s", o->unix_group);
    if (lstat(o->unix_path, &found) != 0)
        return check_writable("unixsocket", o->unix_path, 0);
    return S_ISSOCK(found.st_mode) ? OK : err_set(ERR_IO, "unixsocket %s exists and is not a socket", o->unix_path);
}

/* ---- Addresses ---- */

enum { SOCKETS_MAX = 7 * OPTIONS_BIND_MAX + 1 }; /* for the six client ports and the bus on each address, and for the metrics */

struct listening {
    const char *directive;
    int port, family;
    char ip[NI_MAXHOST];
};

struct sockets {
    struct listening all[SOCKETS_MAX];
    size_t count;
};

static bool is_every_address(const struct listening *l)
{
    return strcmp(l->ip, "0.0.0.0") == 0 || strcmp(l->ip, "::") == 0;
}

static enum err add_socket(struct sockets *s, const struct listening *l)
{
    for (const struct listening *other = s->all; other < s->all + s->count; other++)
        if (other->port == l->port && other->family == l->family &&
            (is_every_address(l) || is_every_address(other) || strcmp(l->ip, other->ip) == 0))
            return err_set(ERR_INVALID, "%s on %s and %s on %s both use port %d", other->directive, other->ip, l->directive, l->ip,
                           l->port);
    s->all[s->count++] = *l;
    return OK;
}

/* A socket that is bound but does not listen takes no connections, and does not keep a server from binding. */
static int bind_error(const struct addrinfo *a)
{
    int on = 1, error, fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return errno;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    error = bind(fd, a->ai_addr, a->ai_addrlen) == 0 || errno == EADDRINUSE ? 0 : errno;
    close(fd);
    return error;
}

static enum err check_address(struct sockets *s, struct listening l, const char *address, int resolver_flags)
{
    struct addrinfo hints = {.ai_flags = AI_NUMERICSERV | resolver_flags, .ai_socktype = SOCK_STREAM}, *found = NULL;
    const char *host = strcmp(address, "*") == 0 ? "0.0.0.0" : strcmp(address, "::*") == 0 ? "::" : address;
    char service[16];
    int error;

    snprintf(service, sizeof service, "%d", l.port);
    if ((error = getaddrinfo(host, service, &hints, &found)) != 0)
        return err_set(ERR_IO, "cannot listen on %s for %s: %s", address, l.directive,
                       resolver_flags == AI_NUMERICHOST ? "it is not an IP address" : gai_strerror(error));
    l.family = found->ai_family;
    (void)getnameinfo(found->ai_addr, found->ai_addrlen, l.ip, sizeof l.ip, NULL, 0, NI_NUMERICHOST);
    error = bind_error(found);
    freeaddrinfo(found);
    return error == 0 ? add_socket(s, &l)
                      : err_set(ERR_IO, "cannot listen on %s, %s %d: %s", address, l.directive, l.port, strerror(error));
}

static enum err check_port(struct sockets *s, const struct options *o, const char *directive, int port, bool is_bus)
{
    size_t before = s->count;
    enum err e = OK;

    for (size_t i = 0; i < o->bind_count && port != 0; i++) {
        bool is_optional = o->bind[i][0] == '-';

        e = check_address(s, (struct listening){.directive = directive, .port = port}, o->bind[i] + is_optional,
                          is_bus ? AI_NUMERICHOST : 0);
        if (e != OK && !is_optional)
            return e;
    }
    return s->count > before || is_bus ? OK : e;
}

static enum err check_ports(const struct options *o)
{
    static const char *const group_ports[] = {"proxy-port", "tls-proxy-port", "sentinel-port", "tls-sentinel-port"};
    const struct listening metrics = {.directive = "metrics-port", .port = http_port(o->config)};
    struct cluster_config cluster;
    struct sockets s = {0};
    struct buf address = {0};
    enum err e;

    TRY(check_port(&s, o, "port", o->port, false));
    TRY(check_port(&s, o, "tls-port", o->tls_port, false));
    if (s.count == 0 && o->unix_path[0] == '\0')
        return err_set(ERR_INVALID, "nothing to listen on: set bind with port or tls-port, or set unixsocket");
    for (size_t i = 0; i < sizeof group_ports / sizeof *group_ports; i++)
        TRY(check_port(&s, o, group_ports[i], (int)config_int(o->config, group_ports[i]), false));
    if (o->cluster || o->group_name != NULL) {
        options_cluster(o->config, &cluster);
        if (cluster.tls_cluster && cluster.tls_port == 0)
            return err_set(ERR_INVALID, "tls-cluster needs a tls-port, from which the bus port is derived");
        TRY(cluster_service_check_file(&cluster, o->cluster_config_file));
        TRY(check_port(&s, o, "cluster-port", cluster_bus_port(&cluster), true));
    }
    e = metrics.port != 0 ? check_address(&s, metrics, config_string(o->config, "metrics-bind", &address), 0) : OK;
    buf_free(&address);
    return e;
}

/* ---- Everything ---- */

static enum err check_certificates(const struct options *o)
{
    struct tls_settings *settings = tls_settings_new(o->config);
    struct certificates *for_metrics = NULL;
    struct tls_context *context = NULL;
    enum err e = o->tls_port != 0 ? tls_settings_load_for_port(settings, &context) : OK;

    if (e == OK && http_port(o->config) != 0 && config_bool(o->config, "metrics-tls"))
        e = certificates_new(o->config, &for_metrics);
    certificates_free(for_metrics);
    tls_context_free(context);
    tls_settings_free(settings);
    return e;
}

static enum err check_in_data_folder(const struct options *o)
{
    struct registry *registry = NULL;

    if (chdir(o->dir) != 0 || access(".", W_OK) != 0)
        return err_set(ERR_IO, "cannot use the data folder %s: %s", o->dir, strerror(errno));
    if (o->log_file[0] != '\0')
        TRY(check_writable("logfile", o->log_file, 0));
    if (o->cluster || o->group_name != NULL)
        TRY(check_writable("cluster-config-file", o->cluster_config_file, 1));
    if (o->unix_path[0] != '\0')
        TRY(check_unix_socket(o));
    TRY(options_registry(o->config, &registry));
    registry_free(registry);
    TRY(group_folder_check(o->config, o->dir));
    TRY(acl_check_settings(o->config));
    TRY(import_check_settings(o->config, o->dir));
    TRY(check_certificates(o));
    return check_ports(o);
}

/* Relative paths begin in the data folder, so a missing one exists for the duration of the check. */
enum err start_check(const struct options *o)
{
    struct stat found;
    bool is_missing = folder_stat(o->dir, &found) == ERR_NOT_FOUND;
    enum err e;

    if (is_missing)
        TRY(folder_make(o->dir, 0755));
    e = check_in_data_folder(o);
    if (is_missing)
        (void)rmdir(o->dir);
    return e;
}
