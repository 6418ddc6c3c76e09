/*
 * configure.c - writes node.conf and users.acl into a volume in memory, so that no password is on a command line or in a ConfigMap.
 *
 * The server may rewrite both files. They last as long as the pod, so a container can restart while the Kubernetes API is down.
 */
#include "base/folder.h"
#include "persistence/atomic_file.h"
#include "persistence/vfs.h"
#include "tools/kube/api.h"
#include "tools/kube/cluster_secret.h"

#include <ctype.h>
#include <openssl/sha.h>

#define RUN_FOLDER "/cairn/run"

enum { FILE_BYTES_MAX = 1 << 20 }; /* the limit of a ConfigMap or a Secret */

static enum err read_secret(const char *key, char out[LINK_PASSWORD_MAX])
{
    char path[VFS_PATH_MAX];

    vfs_path(path, "/cairn/auth", key);
    if (link_options_read_password(path, out) != OK)
        return err_context(ERR_INVALID, "the Secret needs the key %s", key);
    return out[0] != '\0' ? OK : err_set(ERR_INVALID, "the key %s of the Secret is empty", key);
}

/* ---- node.conf ---- */

static void add_directive(struct buf *out, const char *name, const char *value)
{
    buf_append_format(out, "%s \"", name);
    for (const uint8_t *at = (const uint8_t *)value; *at != '\0'; at++)
        buf_append_format(out, isprint(*at) && *at != '"' && *at != '\\' ? "%c" : "\\x%02x", *at);
    buf_append_str(out, "\"\n");
}

/* A machine without the label counts as a zone of its own. */
static enum err add_zone(struct buf *out, const struct kube_options *o)
{
    char path[API_PATH_SIZE];
    json_t *node = NULL;
    const char *zone;

    snprintf(path, sizeof path, "/api/v1/nodes/%s", o->machine);
    if (strcmp(o->zone_label, "kubernetes.io/hostname") != 0)
        TRY(api_call(path, NULL, &node));
    zone = json_string_value(json_object_get(api_field(node, "metadata", "labels"), o->zone_label));
    add_directive(out, "availability-zone", zone != NULL && zone[0] != '\0' ? zone : o->machine);
    json_decref(node);
    return OK;
}

static enum err add_cluster_secret(struct buf *out, const struct kube_options *o)
{
    struct buf secret = {0}, accepted = {0};
    const enum err e = cluster_secret_for_pod(o, &secret, &accepted);

    if (secret.size > 0) {
        buf_append_byte(&secret, '\0');
        add_directive(out, "cluster-secret", (const char *)secret.data);
    }
    if (accepted.size > 0) /* the server has quoted the words of this list */
        buf_append_format(out, "cluster-secret-accept %.*s\n", (int)accepted.size, (const char *)accepted.data);
    buf_free(&secret);
    buf_free(&accepted);
    return e;
}

static enum err write_directives(struct buf *out, const struct kube_options *o)
{
    char secret[LINK_PASSWORD_MAX];

    TRY(atomic_file_read(vfs_posix(), "/cairn/config", "node.conf", FILE_BYTES_MAX, out));
    buf_append_str(out, "\naclfile " RUN_FOLDER "/users.acl\nmasteruser operator\n");
    TRY(read_secret("operator-password", secret));
    add_directive(out, "masterauth", secret);
    TRY(read_secret("metrics-token", secret));
    add_directive(out, "metrics-token", secret);
    if (o->mode == CENSUS_CLUSTER)
        add_directive(out, "cluster-announce-hostname", o->host);
    TRY(add_zone(out, o));
    TRY(add_cluster_secret(out, o));
    return atomic_file_write(vfs_posix(), RUN_FOLDER, "node.conf", buf_slice(out));
}

/* ---- users.acl ---- */

/* The file has no quoting, so it gets the password's hash. */
static enum err add_password(struct buf *out, const char *key)
{
    char password[LINK_PASSWORD_MAX];
    uint8_t hash[SHA256_DIGEST_LENGTH];

    TRY(read_secret(key, password));
    SHA256((const uint8_t *)password, strlen(password), hash);
    buf_append_byte(out, '#');
    for (size_t i = 0; i < sizeof hash; i++)
        buf_append_format(out, "%02x", hash[i]);
    return OK;
}

/* The further users come first, so that the server's messages have the line numbers of their Secret. */
static enum err write_users(struct buf *out, const struct kube_options *o)
{
    const enum err e = atomic_file_read(vfs_posix(), "/cairn/users", "users.acl", FILE_BYTES_MAX, out);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    buf_append_str(out, "\nuser operator on ~* &* +@all ");
    TRY(add_password(out, "operator-password"));
    buf_append_str(out, "\nuser default on ~* &* +@all ");
    if (o->no_password)
        buf_append_str(out, "nopass");
    else
        TRY(add_password(out, "password"));
    buf_append_byte(out, '\n');
    return atomic_file_write(vfs_posix(), RUN_FOLDER, "users.acl", buf_slice(out));
}

/* ---- The command ---- */

/* A single server has no peer that would notice the loss, and its empty backups would push out the good ones. */
static enum err refuse_lost_volume(void)
{
    bool is_installed, has_log, has_store;

    TRY(folder_has("/cairn/state", "installed", &is_installed));
    TRY(folder_has("/data", "log", &has_log));
    TRY(folder_has("/data", "store", &has_store));
    if (is_installed && !has_log && !has_store)
        return err_set(ERR_INVALID, "the volume has lost its data. Bring the volume back, or uninstall the release and install it again");
    return OK;
}

enum err configure_run(const struct kube_options *o)
{
    struct buf directives = {0}, users = {0};
    enum err e;

    if (o->host == NULL || o->machine == NULL || o->zone_label == NULL)
        return err_set(ERR_SYNTAX, "configure needs --host, --machine and --zone-label");
    if (o->mode == CENSUS_SINGLE)
        TRY(refuse_lost_volume());
    e = write_directives(&directives, o);
    if (e == OK)
        e = write_users(&users, o);
    buf_free(&directives);
    buf_free(&users);
    return e;
}
