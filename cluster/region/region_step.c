/*
 * region_step.c - passes events and messages to the parts of this folder, and reports the status to the driver.
 */
#include "cluster/region/region_step.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "cluster/bus/message.h"
#include "cluster/model/action.h"
#include "cluster/region/adoption.h"
#include "cluster/region/coverage.h"
#include "cluster/region/holder.h"
#include "cluster/region/promotion_step.h"
#include "cluster/region/removal.h"
#include "cluster/region/standby.h"
#include "cluster/region/provisional.h"

enum { ACTIVATION_DELAY_MS_MAX = 1000 }; /* a master that hears of its generation later cannot tell when that began */

struct region_state *region_state_new(const struct cluster_options *options)
{
    struct region_state *r = xcalloc(1, sizeof *r);

    r->bugs = options->region_bugs;
    r->promotion = promotion_state_new();
    return r;
}

void region_state_free(struct region_state *r)
{
    buf_free(&r->deferred);
    free(r->holdings);
    free(r->removals.entries);
    promotion_state_free(r->promotion);
    activation_fini(&r->activation);
    free(r);
}

/* ---- nodes.conf ---- */

#define EXPECTED_STANDBY "expectedStandby-" /* the region is part of the name, because older versions skip only numbers */

/* The activation is no number, so versions without regions refuse the file. */
void region_print(const struct cluster *c, struct buf *out)
{
    removal_print(c, out);
    if (c->generation == 0)
        return;
    buf_append_str(out, " activation ");
    activation_print(&c->region->activation, out);
    if (c->region->displaced)
        buf_append_str(out, " displaced 1");
    if (c->region->adoption != ADOPTION_FINAL)
        buf_append_str(out, " provisional 1");
    if (c->region->adoption == ADOPTION_PROVISIONAL && c->region->joined_empty)
        buf_append_str(out, " joinedEmpty 1");
    if (c->region->standby_fate != STANDBY_UNDECIDED)
        buf_append_format(out, " unlistedStandby %d", c->region->standby_fate);
    if (!removal_has_any_standby(c))
        buf_append_str(out, " noStandbyRemoved 1");
    if (c->region->expected.exists)
        buf_append_format(out, " " EXPECTED_STANDBY "%s 1", c->region->expected.name);
    promotion_print(c, out);
}

static bool parse_expected_standby(struct cluster *c, struct slice region)
{
    struct expected_standby *expected = &c->region->expected;

    if (!cluster_is_group(c) || region.size >= sizeof expected->name)
        return false;
    *expected = (struct expected_standby){.exists = true};
    memcpy(expected->name, region.data, region.size);
    return codec_region_valid(expected->name);
}

bool region_parse(struct cluster *c, struct slice name, struct slice text, bool *good)
{
    if (slice_equal(name, SLICE_LITERAL("activation"))) {
        *good = c->generation == 0 && activation_parse(text, &c->region->activation);
        c->generation = c->region->activation.generation;
        c->region->may_have_removed_standby = true;
    } else if (slice_equal(name, SLICE_LITERAL("noStandbyRemoved"))) {
        c->region->may_have_removed_standby = false;
        *good = c->generation > 0;
    } else if (slice_equal(name, SLICE_LITERAL("displaced"))) {
        *good = c->region->displaced = c->generation > 1 && slice_equal(text, SLICE_LITERAL("1"));
    } else if (slice_equal(name, SLICE_LITERAL("provisional"))) {
        c->region->adoption = ADOPTION_PROVISIONAL;
        *good = c->generation > 1;
    } else if (slice_equal(name, SLICE_LITERAL("joinedEmpty"))) {
        *good = c->region->joined_empty = cluster_is_group(c);
    } else if (slice_equal(name, SLICE_LITERAL("unlistedStandby"))) {
        c->region->standby_fate = slice_equal(text, SLICE_LITERAL("2")) ? STANDBY_PROMOTED : STANDBY_KEPT;
        *good = cluster_is_group(c) && c->generation > 0;
    } else if (slice_skip(&name, EXPECTED_STANDBY)) {
        *good = parse_expected_standby(c, name);
    } else if (slice_equal(name, SLICE_LITERAL("attempts"))) {
        *good = promotion_parse(c, text);
    } else {
        *good = true;
        return removal_load(c, name, text);
    }
    return true;
}

/* ---- Events and messages ---- */

void region_on_event(struct cluster *c, const struct region_event *event)
{
    if (event->holdings != NULL)
        holder_on_event(c, event->holdings);
    if (event->promotion != NULL)
        promotion_on_event(c, event->promotion);
}

bool region_accepts(const struct cluster *c, const struct codec_header *h)
{
    return region_generations_match(h->generation, c->generation) || region_has_bug(c, REGION_BUG_OLD_GENERATION_COUNTS);
}

void region_on_header(struct cluster *c, struct node *sender, const struct codec_header *h)
{
    bool has_arrived = c->generation > 1 && h->generation == c->generation && sender->generation != c->generation;

    sender->generation = h->generation;
    standby_set_region(c, sender, h->region);
    if (region_generations_match(h->generation, c->generation))
        removal_on_heard(c, sender);
    if (has_arrived && sender->out != NULL) /* its answers have not counted so far */
        message_send_ping(c, sender->out, CODEC_PING);
}

void region_on_message(struct cluster *c, struct node *sender, const struct link *l, const struct codec_header *h,
                       const struct codec_region *message)
{
    if (message->kind == REGION_MESSAGE_ACTIVATION)
        adoption_on_message(c, h, message->bytes);
    if (sender == NULL || removal_has(c, sender->id))
        return;
    if (message->kind == REGION_MESSAGE_HOLDINGS)
        holder_on_message(c, sender, l->id, message->bytes);
    if (message->kind == REGION_MESSAGE_REMOVALS && region_accepts(c, h))
        removal_on_message(c, sender, message->bytes);
    if (message->kind == REGION_MESSAGE_REFUSAL)
        provisional_on_refusal(c, sender, h);
    if (message->kind == REGION_MESSAGE_PROMOTION)
        promotion_on_message(c, sender, l, message->bytes);
}

void region_on_generation(struct cluster *c)
{
    promotion_on_generation(c);
    holder_on_generation(c);
    removal_on_generation(c);
    c->region->move_at = 0;
}

/* ---- The step ---- */

void region_run(struct cluster *c, enum cluster_event_type type)
{
    if (type == CLUSTER_EVENT_START && (c->generation > 0 || c->myself->region[0] != '\0'))
        c->region->reported.generation = UINT64_MAX; /* the driver may have read a status that the start changes */
    adoption_run(c);
    provisional_review(c);
    if (type == CLUSTER_EVENT_TICK || c->map_due)
        standby_review(c, type == CLUSTER_EVENT_START || type == CLUSTER_EVENT_CONFIG);
    if (c->map_due)
        coverage_on_map(c);
    if (type == CLUSTER_EVENT_TICK) {
        removal_tick(c);
        coverage_tick(c);
    }
    promotion_run(c, type);
    holder_run(c, type);
}

void region_send(struct cluster *c)
{
    promotion_send(c);
    adoption_send(c);
    holder_send(c);
}

/* ---- The driver ---- */

void region_add_action(struct cluster *c, struct region_action action)
{
    struct region_action *copy = action_take(c, sizeof *copy);

    *copy = action;
    action_persist(c, false);
    action_add(c, CLUSTER_REGION)->region = copy;
}

struct region_status region_status(const struct cluster *c)
{
    const bool is_pending = c->region->deferred.size > 0 && !adoption_needs_list(c, c->region->deferred_header.sender);
    struct region_status status = {
        .generation = c->generation,
        .standby = node_is_standby(c->myself),
        .adoption = c->region->adoption == ADOPTION_FINAL && is_pending ? ADOPTION_PENDING : c->region->adoption,
        .standby_nodes = c->standby_count,
        .standby_copies = standby_copies(c),
        .has_removed_standby = removal_has_any_standby(c),
        .expects_standby = c->region->expected.exists,
        .removal_is_unconfirmed = c->region->expected.exists && !c->region->expected.is_listed && c->standby_count == 0,
    };

    status.has_rival =
        status.removal_is_unconfirmed && c->region->refused_at != 0 && c->now - c->region->refused_at <= 2 * c->config.node_timeout_ms;
    status.saw_activation = c->region->committed_at != 0 && c->region->entered_at - c->region->committed_at <= ACTIVATION_DELAY_MS_MAX &&
                            activation_find_master(&c->region->activation, c->myself->id) != NULL;
    memcpy(status.name, c->myself->region, sizeof status.name);
    memcpy(status.active, region_active(c), sizeof status.active);
    if (c->region->standby_is_dormant)
        snprintf(status.dormant, sizeof status.dormant, "%s", standby_name(c));
    memcpy(status.expected, c->region->expected.name, sizeof status.expected);
    return status;
}

static bool is_same_role(const struct region_status *a, const struct region_status *b)
{
    return a->generation == b->generation && a->standby == b->standby && strcmp(a->name, b->name) == 0 && strcmp(a->active, b->active) == 0;
}

void region_report(struct cluster *c)
{
    struct region_status status = region_status(c), *last = &c->region->reported, *copy;

    if (is_same_role(&status, last) && status.standby_nodes == last->standby_nodes && status.standby_copies == last->standby_copies &&
        strcmp(status.dormant, last->dormant) == 0 && status.expects_standby == last->expects_standby &&
        status.removal_is_unconfirmed == last->removal_is_unconfirmed && strcmp(status.expected, last->expected) == 0 &&
        status.has_removed_standby == last->has_removed_standby && status.adoption == last->adoption && status.has_rival == last->has_rival)
        return;
    if (!is_same_role(&status, last) && status.generation > 0)
        action_log(c, LOG_NOTICE, "Region %s is active in generation %" PRIu64 ". This node is %s", status.active, status.generation,
                   status.standby ? "a standby node" : "active");
    copy = action_take(c, sizeof *copy);
    *copy = *last = status;
    region_add_action(c, (struct region_action){.status = copy});
}

void region_print_removed(const struct cluster *c, struct buf *out)
{
    buf_append_format(out, "removed_by_region:%s\r\n", region_active(c));
    removal_print_status(c, out);
}

void region_held_slots(const struct cluster *c, uint8_t out[SLOT_BYTES])
{
    holder_readable_slots(c, out);
}
