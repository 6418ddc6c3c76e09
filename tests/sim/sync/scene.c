/*
 * scene.c - see scene.h.
 */
#include "scene.h"

#include "cluster/model/core.h"
#include "cluster/model/node.h"

#include <stdarg.h>
#include <stdio.h>

uint64_t scene_copy_id(struct scene *scene)
{
    return 1 + rng_next(&scene->rng) / 4;
}

int scene_node_named(const struct scene *scene, const char *id)
{
    for (unsigned i = 0; i < scene->layout.nodes; i++)
        if (strcmp(world_node(scene->world, i)->id, id) == 0)
            return (int)i;
    return NOBODY;
}

int scene_shard_of(const struct scene *scene, unsigned node)
{
    const struct cluster *core = world_node(scene->world, node)->core;
    const struct node *master = core == NULL ? NULL : node_is_master(core->myself) ? core->myself : core->myself->master;

    for (unsigned shard = 0; shard < scene->layout.masters && master != NULL; shard++)
        if (core->owner[layout_boundary(&scene->layout, shard)] == master)
            return (int)shard;
    return NOBODY;
}

int scene_master_of(const struct scene *scene, unsigned shard)
{
    int best = NOBODY;
    uint64_t best_epoch = 0;

    for (unsigned i = 0; i < scene->layout.nodes; i++) {
        const struct cluster *core = world_node(scene->world, i)->core;

        if (core != NULL && core->owner[layout_boundary(&scene->layout, shard)] == core->myself &&
            core->myself->config_epoch >= best_epoch) {
            best = (int)i;
            best_epoch = core->myself->config_epoch;
        }
    }
    return best;
}

/* '?' stands for a node that no longer exists. */
static char digit_of(const struct scene *scene, const char *id)
{
    int node = scene_node_named(scene, id);

    return node == NOBODY ? '?' : "0123456789abcdef"[node];
}

void scene_describe(const struct scene *scene, const struct sync_record *record, char out[SCENE_TEXT_MAX])
{
    char members[2 * SYNC_MEMBERS_MAX + 1] = "", witnesses[SYNC_WITNESSES_MAX + 1] = "";
    size_t size = 0;

    for (unsigned i = 0; i < record->member_count; i++) {
        members[size++] = digit_of(scene, record->members[i].node);
        if (ledger_holder(scene, &record->members[i]) == NULL)
            members[size++] = '\''; /* another copy than the node had in its last view */
    }
    for (unsigned i = 0; i < record->witness_count; i++)
        witnesses[i] = digit_of(scene, record->witnesses[i]);
    snprintf(out, SCENE_TEXT_MAX, "[%04x %llu.%llu %s, members %s, witnesses %s]", (unsigned)(record->origin & 0xFFFF),
             (unsigned long long)record->term, (unsigned long long)record->serial, sync_state_name(record->mark), members, witnesses);
}

void scene_log(const struct scene *scene, unsigned node, const char *format, ...)
{
    va_list arguments;

    if (!scene->verbose)
        return;
    printf("%8lld node %u: ", (long long)world_now(scene->world), node);
    va_start(arguments, format);
    vprintf(format, arguments);
    va_end(arguments);
    putchar('\n');
}
