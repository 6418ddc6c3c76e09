/*
 * steps.c - the commands can be pasted into a shell. The user and the configuration file in them are those of the package.
 *
 * Scripts read the lines that begin with "cairn-server --dir" or "start it with:", so these keep their form.
 */
#include "tools/snapshot/restore/steps.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#define USER "cairn"
#define CONFIGURATION "/etc/cairn/node.conf"

enum { DEFAULT_DATABASES = 16 };

static void word_print(const char *word)
{
    const char *at = word;

    while (*at != '\0' && (isalnum((unsigned char)*at) || strchr("/._-:,@+=", *at) != NULL))
        at++;
    if (*at == '\0') {
        printf(" %s", word);
        return;
    }
    printf(" '");
    for (at = word; *at != '\0'; at++)
        if (*at == '\'')
            printf("'\\''");
        else
            putchar(*at);
    putchar('\'');
}

static const struct source *source_of(const struct restore_folders *f, size_t node)
{
    return &f->plan->sources.all[node % f->plan->sources.count];
}

static bool is_of_group(const struct source *s)
{
    return s->settings.group_id[0] != '\0';
}

/* ---- Starting a node ---- */

static void options_print(const struct restore_folders *f, const struct layout *l, size_t node, const char *dir, bool is_tls)
{
    const struct source *s = source_of(f, node);
    struct buf line = {0};

    printf(" --dir");
    word_print(dir);
    if (l->count > 0)
        layout_server_options(l, node, is_tls, &line);
    if (s->databases != DEFAULT_DATABASES)
        buf_append_format(&line, " --databases %" PRIu64, s->databases);
    if (s->settings.synchronous && !is_of_group(s))
        buf_append_str(&line, " --sync-replication yes");
    if (s->settings.synchronous && !is_of_group(s) && s->settings.min_copies > 1)
        buf_append_format(&line, " --sync-min-copies %" PRIu64, s->settings.min_copies);
    buf_append_byte(&line, '\0');
    printf("%s", (const char *)line.data);
    buf_free(&line);
}

static void start_print(const struct restore_folders *f, const struct layout *l, size_t node, const char *dir)
{
    printf("    chown -R " USER ":" USER);
    word_print(dir);
    printf("\n    runuser -u " USER " -- cairn-server " CONFIGURATION);
    options_print(f, l, node, dir, source_of(f, 0)->settings.has_tls_bus);
    printf("%s\n", l->count > 0 ? " --cluster-config-file nodes.conf" : "");
}

static void trial_print(const struct restore_folders *f, const struct layout *l, size_t node, const char *dir)
{
    printf("cairn-server");
    options_print(f, l, node, dir, false);
    putchar('\n');
}

/* For the masters from `first` up to but not including `end`. */
static void configuration_print(const struct restore_folders *f, size_t first, size_t end)
{
    bool synchronous = false, unsure = false;
    uint64_t copies = 1;

    for (size_t i = first; i < end; i++) {
        const struct settings *s = &source_of(f, i)->settings;

        synchronous = synchronous || s->synchronous;
        unsure = unsure || !s->known || (!s->synchronous && f->plan->until.wanted);
        copies = s->synchronous && s->min_copies > copies ? s->min_copies : copies;
    }
    printf(
        "With the systemd service, move the files to /var/lib/cairn, put the other options into the configuration file, and run\n"
        "\"systemctl start cairn-server\" in place of runuser.\n");
    if (synchronous)
        printf("Replication was synchronous. It is so again only with sync-replication yes: check that INFO shows sync_state:on.\n");
    if (copies > f->replicas + 1)
        printf("With sync-min-copies %" PRIu64 ", a shard needs that many nodes: add replicas, or lower the number.\n", copies);
    if (unsure)
        printf("The backup does not show whether replication was synchronous at that moment. If it was, set sync-replication yes.\n");
    printf("For a trial without the configuration file, and so without passwords, users, TLS and archiving,\n");
}

/* ---- One shard of a cluster ---- */

/* The cluster keeps the slots with the lost master for as long as any node knows it, because its epoch is greater. */
static void forget_print(const struct restore_folders *f, size_t node)
{
    const struct manifest_node *backed_up = source_of(f, node)->node;
    const struct rejoin *r = f->rejoin;

    printf(
        "To replace a lost shard of a running cluster, first make sure that its nodes cannot start again, and that the cluster has\n"
        "forgotten them%s\n",
        r != NULL && r->lost_ids.size == 0 ? "." : ":");
    for (size_t at = 0; r != NULL && at < r->lost_ids.size; at += MANIFEST_NODE_ID_BYTES)
        printf("    redis-cli --cluster call %s:%s CLUSTER FORGET %.*s\n", r->host, r->port, MANIFEST_NODE_ID_BYTES,
               (const char *)r->lost_ids.data + at);
    if (r != NULL)
        return;
    printf(
        "    redis-cli --cluster call HOST:PORT CLUSTER FORGET %s\n"
        "Repeat that for every other failed node of the shard in CLUSTER NODES. If slots have moved since the backup, restore with\n"
        "--rejoin instead, which asks the cluster.\n",
        backed_up != NULL ? backed_up->id : "ID-OF-THE-LOST-MASTER");
}

static void meet_print(const struct rejoin *r)
{
    printf("Then let it meet %s, check that all slots are covered, add replicas, and take a backup:\n",
           r != NULL ? "the cluster" : "a node of the running cluster or another restored node");
    if (r != NULL)
        printf("    redis-cli -h NEW-HOST -p NEW-PORT CLUSTER MEET %s %s %s\n    redis-cli --cluster check %s:%s\n", r->host, r->port,
               r->bus_port, r->host, r->port);
    else
        printf("    redis-cli -h NEW-HOST -p NEW-PORT CLUSTER MEET IP PORT CLUSTER-PORT\n    redis-cli --cluster check IP:PORT\n");
    printf("Add your options for TLS and for the password to each redis-cli command.\n");
}

/* The folder has the data but not the group's id, so it founds a new group and never joins the old one. */
static void group_print(const struct restore_folders *f, const struct layout *l)
{
    printf(
        "This is the data of the group %s. To found a new group with it, stop all nodes of the old one, and empty the data folders of\n"
        "all other nodes, including witnesses. Start every node with the group's configuration file and group-bootstrap yes, and this\n"
        "folder on a node that is not a witness:\n",
        source_of(f, 0)->settings.group_name);
    start_print(f, l, 0, f->dir);
    printf("A start as a single server deletes the group's users from the folder.\n");
    printf("For such a trial, without passwords, users, TLS and archiving,\nstart it with: ");
    trial_print(f, l, 0, f->dir);
}

void steps_print_node(const struct restore_folders *f, const struct layout *l, size_t node)
{
    bool is_shard = l->count > 0 && memchr(source_of(f, node)->slots, false, SLOTS) != NULL;
    bool must_meet = f->rejoin != NULL || (is_shard && (f->addresses == NULL || f->plan->sources.count == 1));

    if (is_of_group(source_of(f, node))) {
        group_print(f, l);
        return;
    }
    if (must_meet)
        forget_print(f, node);
    else if (l->count > 1)
        printf(
            "This node has the ID %s. It forms a cluster only with nodes that were restored from\n"
            "backup %s with the same --nodes. If they are running, their CLUSTER NODES must list that ID. If its shard has\n"
            "taken writes since, do not start it, because it lacks them: add an empty replica instead.\n"
            "To replace a lost shard of any other cluster, use --rejoin in place of --nodes.\n",
            l->nodes[node].id, f->plan->backup->name);
    printf("Make the server's user the owner of the files, and start the node with its configuration file:\n");
    start_print(f, l, node, f->dir);
    configuration_print(f, node, node + 1);
    printf("start it with: ");
    trial_print(f, l, node, f->dir);
    if (must_meet)
        meet_print(f->rejoin);
}

/* ---- A whole cluster ---- */

void steps_print_cluster(const struct restore_folders *f, const struct layout *l)
{
    char dir[VFS_PATH_MAX];

    printf(
        "Stop all servers at these addresses before you start any restored node. Move each folder to the machine that it is named\n"
        "after. There, make the server's user the owner of the files, and start the node with its configuration file:\n");
    for (size_t i = 0; i < l->count; i++) {
        layout_folder(l, i, f->dir, dir);
        start_print(f, l, i, dir);
    }
    printf("To make one folder again, repeat this command with --node N, the backup %s and the same moment.\n", f->plan->backup->name);
    configuration_print(f, 0, f->plan->sources.count);
    printf("start each on the machine that its folder is named after:\n");
    for (size_t i = 0; i < l->count; i++) {
        layout_folder(l, i, f->dir, dir);
        trial_print(f, l, i, dir);
    }
}
