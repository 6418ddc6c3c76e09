/*
 * nodes.c - CLUSTER NODES: "<id> <host:port@bus[,name]> <flags> <master> <ping> <pong> <epoch> <link> <slot> ..."
 */
#include "tools/snapshot/client/nodes.h"

#include "base/alloc.h"
#include "persistence/history.h"

#include <stdio.h>
#include <stdlib.h>

enum { FIELDS = 8 };

struct line {
    char *fields[FIELDS]; /* id, address, flags, ... */
    char *slots;          /* "" : none */
};

/* Cuts the next line of the text into its fields. False at the end. */
static bool line_next(char **text, struct line *out)
{
    char *line = strsep(text, "\n");

    if (line == NULL || *line == '\0')
        return false;
    for (int i = 0; i < FIELDS; i++) {
        out->fields[i] = strsep(&line, " ");
        if (out->fields[i] == NULL)
            return false;
    }
    out->slots = line != NULL ? line : out->fields[FIELDS - 1] + strlen(out->fields[FIELDS - 1]);
    return true;
}

static bool has_flag(const char *flags, const char *flag)
{
    size_t size = strlen(flag);

    for (const char *at = flags; (at = strstr(at, flag)) != NULL; at += size)
        if ((at == flags || at[-1] == ',') && (at[size] == ',' || at[size] == '\0'))
            return true;
    return false;
}

bool nodes_address_parse(const char *text, const struct link_options *asked, struct cluster_master *out)
{
    const char *at = strchr(text, '@'), *colon = at;

    while (colon != NULL && colon > text && *colon != ':')
        colon--;
    if (colon == NULL || *colon != ':' || (size_t)(at - colon - 1) >= sizeof out->port || (size_t)(colon - text) >= sizeof out->host)
        return false;
    snprintf(out->port, sizeof out->port, "%.*s", (int)(at - colon - 1), colon + 1);
    if (colon == text)
        snprintf(out->host, sizeof out->host, "%s", asked->host);
    else
        snprintf(out->host, sizeof out->host, "%.*s", (int)(colon - text), text);
    return true;
}

/* Which nodes are wanted. */
struct choice {
    const struct link_options *asked;
    const char *replicas_of; /* NULL: masters */
    bool without_slots;
};

static enum err node_take(const struct line *line, const struct choice *c, struct cluster_masters *m)
{
    const char *flags = line->fields[2];
    bool has_slots = line->slots[0] != '\0' && line->slots[0] != '[', failed = has_flag(flags, "fail") || has_flag(flags, "noaddr");

    if (c->replicas_of != NULL ? strcmp(line->fields[3], c->replicas_of) != 0 || failed
                               : !has_flag(flags, "master") || (!has_slots && (!c->without_slots || failed)))
        return OK;
    if (failed)
        return err_set(ERR_INVALID, "node %s has failed and owns the slots %.80s: a backup would miss them", line->fields[1], line->slots);
    m->masters = xrealloc(m->masters, (m->count + 1) * sizeof *m->masters);
    if (m->count == MANIFEST_NODES_MAX || !nodes_address_parse(line->fields[1], c->asked, &m->masters[m->count]))
        return err_set(ERR_PROTOCOL, "CLUSTER NODES contains an invalid address: %.100s", line->fields[1]);
    snprintf(m->masters[m->count].id, sizeof m->masters->id, "%s", line->fields[0]);
    m->masters[m->count].first_slot = has_slots ? (unsigned)strtoul(line->slots, NULL, 10) : SLOTS;
    m->masters[m->count++].has_slots = has_slots;
    return OK;
}

enum err nodes_in_cluster(struct link *l, bool *out)
{
    struct answer r;

    TRY(link_ask(l, &r, "INFO", "cluster"));
    *out = strstr(answer_text(&r), "cluster_enabled:1") != NULL;
    answer_free(&r);
    return OK;
}

enum err nodes_refuse_copy(struct link *l)
{
    struct answer r;
    bool is_copy;

    TRY(link_ask(l, &r, "INFO", "replication"));
    is_copy = strstr(answer_text(&r), "\nnode_identity:copy\r") != NULL;
    answer_free(&r);
    return is_copy ? err_set(ERR_INVALID, "the data directory of %s is a copy of another node's: name a member", link_address(l)) : OK;
}

static enum err nodes_choose(struct link *l, const struct choice *c, struct cluster_masters *out)
{
    struct cluster_masters m = {.count = 0};
    struct line line;
    struct answer r;
    enum err e = OK;
    char *text;

    TRY(link_ask(l, &r, "CLUSTER", "NODES"));
    text = (char *)r.text.data;
    while (e == OK && text != NULL && line_next(&text, &line))
        e = node_take(&line, c, &m);
    if (e == OK && m.count == 0 && c->replicas_of == NULL)
        e = err_set(ERR_INVALID, "%s: no node of the cluster has slots", link_address(l));
    answer_free(&r);
    if (e != OK)
        nodes_free(&m);
    else
        *out = m;
    return e;
}

static int by_first_slot(const void *a, const void *b)
{
    const struct cluster_master *left = a, *right = b;

    return (left->first_slot > right->first_slot) - (left->first_slot < right->first_slot);
}

enum err nodes_masters(struct link *l, const struct link_options *asked, struct cluster_masters *out)
{
    TRY(nodes_choose(l, &(struct choice){.asked = asked}, out));
    if (out->count > 1)
        qsort(out->masters, out->count, sizeof *out->masters, by_first_slot);
    return OK;
}

enum err nodes_all_masters(struct link *l, const struct link_options *asked, struct cluster_masters *out)
{
    return nodes_choose(l, &(struct choice){.asked = asked, .without_slots = true}, out);
}

enum err nodes_replicas(struct link *l, const struct link_options *asked, const char *master, struct cluster_masters *out)
{
    return nodes_choose(l, &(struct choice){.asked = asked, .replicas_of = master}, out);
}

void nodes_free(struct cluster_masters *m)
{
    free(m->masters);
    *m = (struct cluster_masters){.count = 0};
}

/* Finds the line of a node in a copy of the text, which the caller frees. id: NULL for the node that answered. */
static char *line_find(const struct answer *r, const char *id, struct line *out, bool *found)
{
    char *copy = xstrdup(answer_text(r)), *text = copy;

    *found = false;
    while (!*found && text != NULL && line_next(&text, out))
        *found = strlen(out->fields[0]) == MANIFEST_NODE_ID_BYTES &&
                 (id != NULL ? strcmp(out->fields[0], id) == 0 : has_flag(out->fields[2], "myself"));
    return copy;
}

enum err nodes_self(struct link *l, char id[MANIFEST_NODE_ID_BYTES + 1], struct buf *slots)
{
    char *own, *of_master = NULL;
    struct line line;
    struct answer r;
    enum err e = OK;
    bool found;

    TRY(link_ask(l, &r, "CLUSTER", "NODES"));
    own = line_find(&r, NULL, &line, &found);
    if (found && has_flag(line.fields[2], "slave"))
        of_master = line_find(&r, line.fields[3], &line, &found);
    if (!found) {
        e = err_set(ERR_PROTOCOL, "%s: CLUSTER NODES does not name the node itself, or its master", link_address(l));
    } else if (strchr(line.slots, '[') != NULL) {
        e = err_set(ERR_BUSY, "%s: slots are being moved key by key: back up when that has ended (redis-cli --cluster check)",
                    link_address(l));
    } else {
        memcpy(id, line.fields[0], MANIFEST_NODE_ID_BYTES + 1);
        buf_append(slots, line.slots, strlen(line.slots) + 1);
    }
    free(own);
    free(of_master);
    answer_free(&r);
    return e;
}

static enum err add_slots(void *assigned, const struct nodes_row *row)
{
    manifest_slots_add(row->slots, assigned);
    return OK;
}

enum err nodes_assigned(struct link *l, bool assigned[SLOTS])
{
    memset(assigned, 0, SLOTS * sizeof *assigned);
    return nodes_each(l, assigned, add_slots);
}

enum err nodes_each(struct link *l, void *context, enum err (*visit)(void *context, const struct nodes_row *row))
{
    struct line line;
    struct answer r;
    enum err e = OK;
    char *text;

    TRY(link_ask(l, &r, "CLUSTER", "NODES"));
    text = (char *)r.text.data;
    while (e == OK && text != NULL && line_next(&text, &line)) {
        const char *flags = line.fields[2];
        const struct nodes_row row = {.id = line.fields[0], .address = line.fields[1], .master = line.fields[3], .slots = line.slots,
                                      .epoch = strtoull(line.fields[6], NULL, 10), .myself = has_flag(flags, "myself"),
                                      .silent = has_flag(flags, "fail") || has_flag(flags, "fail?") || has_flag(flags, "noaddr")};

        e = history_id_valid(row.id) ? visit(context, &row)
                                     : err_set(ERR_PROTOCOL, "%s: CLUSTER NODES contains an invalid node ID", link_address(l));
    }
    answer_free(&r);
    return e;
}
