/*
 * owner_names.c - finds an owner by what an operator has typed, or by the replication ids of a running node.
 */
#include "tools/snapshot/timeline/owner_names.h"

#include "persistence/restored.h"
#include "tools/snapshot/client/master.h"
#include "tools/snapshot/common/progress.h"

#include <stdio.h>

const char *owners_describe(const struct catalog *c, size_t owner, char out[OWNERS_TEXT_MAX])
{
    static const char *const origins[] = {"", ", restored from ", ", split off from ", ", a discarded promotion of "};
    const struct catalog_owner *o = &c->owners[owner];
    const char *relation = origins[o->origin], *other = o->from != CATALOG_NONE ? c->owners[o->from].id : "an earlier one";
    const char *kind = o->group_id != NULL ? "group" : "server";

    if (o->twin != CATALOG_NONE) {
        relation = ", the copy or the original of ";
        other = c->owners[o->twin].id;
    }
    snprintf(out, OWNERS_TEXT_MAX, "%s %s%s%s%s", o->cluster ? "cluster" : kind, o->newest != NULL ? "at " : "without a backup",
             o->newest != NULL ? o->newest->manifest.nodes[0].address : "", relation, relation[0] != '\0' ? other : "");
    return out;
}

void owners_print_choices(const struct catalog *c)
{
    bool has_twins = false;

    for (size_t i = 0; i < c->owner_count; i++) {
        char text[OWNERS_TEXT_MAX], first[PROGRESS_TEXT_MAX], last[PROGRESS_TEXT_MAX];

        if (c->owners[i].newest != NULL || (c->owners[i].origin != CATALOG_ORIGINAL && !c->owners[i].is_redundant))
            fprintf(stderr, "  --owner %s   %s, first seen %s, last seen %s UTC\n", c->owners[i].id, owners_describe(c, i, text),
                    progress_time(c->owners[i].started_ms, first), progress_time(c->owners[i].seen_ms, last));
        has_twins |= c->owners[i].twin != CATALOG_NONE;
    }
    if (has_twins)
        fprintf(stderr,
                "A reboot and a copy of the machines look the same in a repository. When you no longer need one of the two "
                "owners, delete it with prune --all --owner ID\n");
}

static bool has_name(const struct catalog *c, size_t owner, const char *name)
{
    size_t size = strlen(name);

    for (size_t i = 0; i < c->history_count && size >= CATALOG_OWNER_ID_BYTES; i++)
        if (c->histories[i].owner == owner && (strncmp(c->histories[i].replid, name, size) == 0 ||
                                               strncmp(c->histories[catalog_root_since_reset(c, i)].replid, name, size) == 0))
            return true;
    if (size >= CATALOG_OWNER_ID_BYTES && c->owners[owner].group_id != NULL && strncmp(c->owners[owner].group_id, name, size) == 0)
        return true;
    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++)
        for (size_t i = 0; b->owner == owner && i < b->manifest.count; i++)
            if (strcmp(b->manifest.nodes[i].address, name) == 0 || (size > 0 && strcmp(b->settings.group_name, name) == 0))
                return true;
    return false;
}

enum err owners_find(const struct catalog *c, const char *name, size_t *out)
{
    size_t found = 0;

    for (*out = 0; *out < c->owner_count; ++*out)
        if (strcmp(c->owners[*out].id, name) == 0)
            return OK;
    for (size_t i = 0; i < c->owner_count; i++)
        if (c->owners[i].origin != CATALOG_DISCARDED && !c->owners[i].is_redundant && has_name(c, i, name)) {
            *out = i;
            found++;
        }
    if (found == 1)
        return OK;
    owners_print_choices(c);
    return err_set(ERR_NOT_FOUND, "--owner %.100s names %s: use one of the ids above", name,
                   found == 0 ? "no server or cluster of this repository" : "more than one server or cluster");
}

/* Takes the replication id at `text`. False: the search is over, because the id is known or begins with a restore or a reset. */
static bool is_unknown(const struct catalog *c, const char *text, size_t *owner)
{
    char replid[HISTORY_ID_BYTES + 1];
    size_t history;

    snprintf(replid, sizeof replid, "%s", text);
    if (!history_id_valid(replid))
        return false;
    history = catalog_history_find(c, replid);
    *owner = history != CATALOG_NONE ? c->histories[history].owner : CATALOG_NONE;
    return *owner == CATALOG_NONE && !restored_is_marked(replid) && !restored_is_marked_reset(replid);
}

enum err owners_of_link(const struct catalog *c, struct link *l, size_t *out)
{
    const char *at;
    struct answer r;

    TRY(link_ask(l, &r, "INFO", "replication"));
    *out = CATALOG_NONE;
    at = strstr(answer_text(&r), "master_replid:");
    if (at != NULL && is_unknown(c, strchr(at, ':') + 1, out)) { /* "master_ancestors:ID=END,ID=END", the newest first */
        at = strstr(answer_text(&r), "master_ancestors:");
        if (at == NULL) /* there is at most one */
            at = strstr(answer_text(&r), "master_replid2:");
        for (at = at != NULL ? strchr(at, ':') : NULL; at != NULL && *at != '\r' && is_unknown(c, at + 1, out);)
            at = strpbrk(at + 1, ",\r");
    }
    answer_free(&r);
    return OK;
}

enum err owners_of_node(const struct catalog *c, const struct link_options *node, size_t *out)
{
    struct link *l;
    enum err e;

    TRY(master_connect(node, &l));
    e = owners_of_link(c, l, out);
    link_close(l);
    return e;
}
