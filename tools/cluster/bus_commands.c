/*
 * bus_commands.c - the commands secret and tls. cluster/admin/bus_change.c has their steps.
 */
#include "tools/cluster/bus_commands.h"

#include "base/alloc.h"
#include "cluster/admin/bus_change.h"
#include "cluster/admin/info_text.h"
#include "cluster/model/bus_secret.h"
#include "tools/cluster/commands.h"

#include <openssl/rand.h>
#include <stdio.h>

enum { GENERATED_BYTES = 32 };

static enum err read_nodes(struct rollout *r)
{
    TRY(settings_read(r->session, NULL, &(struct option_list){0}, &r->settings));
    if (r->settings.census->kind == CENSUS_SINGLE)
        return err_set(ERR_INVALID, "%s is in no cluster or group, so it has no bus", NET_ENDPOINT_TEXT(&r->session->first));
    if (!settings_are_complete(&r->settings))
        return err_set(ERR_IO, "every node must take part: bring the missing nodes back, or replace or remove them");
    return OK;
}

static void print_step(const char *step)
{
    puts(step);
}

/* A node may have joined since the first census. */
static enum err require_everywhere(struct rollout *r, const char *directive, const char *value)
{
    settings_fini(&r->settings);
    TRY(read_nodes(r));
    for (size_t i = 0; i < r->settings.count; i++)
        if (!slice_equal(settings_directive(&r->settings.nodes[i], directive), slice_str(value)))
            return err_set(ERR_AGAIN, "%s has another %s", NET_ENDPOINT_TEXT(&r->settings.nodes[i].node->endpoint), directive);
    return OK;
}

struct subject {
    const char *directive;
    const char *prefix; /* of all directives that the steps set */
    enum err (*steps)(struct bus_change *c, const char *value);
};

/* The command line overrides the saved file, so the node would be shut out after its next restart. */
static enum err require_lasting(const struct rollout *r, const struct subject *subject)
{
    for (size_t i = 0; i < r->settings.count && !r->arguments->no_save; i++) {
        const struct census_node *n = r->settings.nodes[i].node;

        for (struct slice rest = info_text_field(census_info(n), "bus_command_line"); rest.size > 0;) {
            const struct slice name = slice_take(&rest, ',');

            if (slice_starts(name, subject->prefix))
                return err_set(ERR_INVALID, "%s has %.*s on its command line: pass --no-save, and then change the command lines too",
                               NET_ENDPOINT_TEXT(&n->endpoint), (int)name.size, (const char *)name.data);
        }
    }
    return OK;
}

static enum err change(struct rollout *r, const struct subject *subject, const char *value)
{
    struct session *s = r->session;
    struct bus_change c = {
        .admin = &s->admin, .simulate = r->arguments->simulate, .announce = print_step, .is_undoing = &s->is_cleaning_up};
    struct net_endpoint *nodes;
    enum err e;

    r->changes[SETTING_DIRECTIVE] = true;
    s->admin.never_saves = r->arguments->no_save;
    TRY(read_nodes(r));
    TRY(require_lasting(r, subject));
    TRY(rollout_prepare(r));
    c.is_group = r->settings.census->kind == CENSUS_GROUP;
    c.nodes = nodes = xcalloc(r->settings.count, sizeof *nodes);
    for (; c.count < r->settings.count; c.count++)
        nodes[c.count] = r->settings.nodes[c.count].node->endpoint;
    e = subject->steps(&c, value);
    free(nodes);
    r->has_begun = c.has_begun;
    TRY(e);
    if (!c.simulate)
        TRY(require_everywhere(r, subject->directive, value));
    rollout_print_result(r);
    if (r->arguments->no_save && c.has_begun)
        session_complain("warning: update the configuration of every node now, because a node that starts with the old one cannot rejoin");
    return OK;
}

/* ---- secret ---- */

enum err bus_commands_set_secret(struct rollout *r, const char *secret)
{
    if (secret[0] != '\0')
        TRY(bus_secret_check(secret));
    return change(r, &(struct subject){"cluster-secret", "cluster-secret", bus_change_secret}, secret);
}

static enum err generate_secret(struct rollout *r)
{
    uint8_t bytes[GENERATED_BYTES];
    char secret[2 * GENERATED_BYTES + 1];

    if (RAND_bytes(bytes, sizeof bytes) != 1)
        return err_set(ERR_IO, "the system provides no random numbers");
    for (size_t i = 0; i < sizeof bytes; i++)
        snprintf(secret + 2 * i, 3, "%02x", bytes[i]);
    return bus_commands_set_secret(r, secret);
}

static enum err run_secret(struct rollout *r)
{
    if (slice_is(r->verb, "set") && r->words.count == 1) {
        TRY(bus_secret_check(r->words.items[0])); /* an unset shell variable must not turn the secret off */
        return bus_commands_set_secret(r, r->words.items[0]);
    }
    if (slice_is(r->verb, "generate") && r->words.count == 0)
        return generate_secret(r);
    if (slice_is(r->verb, "off") && r->words.count == 0)
        return bus_commands_set_secret(r, "");
    return err_set(ERR_SYNTAX, "expected generate, off, or set with one secret, which may be the only line of --file");
}

enum err secret_command(struct session *s, const struct arguments *a)
{
    return rollout_run(s, a, run_secret);
}

/* ---- tls ---- */

static enum err change_tls(struct bus_change *c, const char *value)
{
    return bus_change_tls(c, strcmp(value, "yes") == 0);
}

static enum err run_tls(struct rollout *r)
{
    if (!slice_is(r->verb, "on") && !slice_is(r->verb, "off"))
        return err_set(ERR_SYNTAX, "expected on or off");
    return change(r, &(struct subject){"tls-cluster", "tls-", change_tls}, slice_is(r->verb, "on") ? "yes" : "no");
}

enum err tls_command(struct session *s, const struct arguments *a)
{
    return rollout_run(s, a, run_tls);
}
