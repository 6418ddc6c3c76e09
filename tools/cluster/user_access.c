/*
 * user_access.c - applies the rules from left to right, as the server does.
 */
#include "tools/cluster/user_access.h"

#include "cluster/admin/info_text.h"

#include <openssl/sha.h>
#include <stdio.h>

#define ADMINISTRATIVE "@admin @slow @dangerous"

static const struct needed {
    const char *name;
    const char *groups; /* the other names by which a rule can refer to it */
    unsigned duties;
} needed[] = {
    {"psync", ADMINISTRATIVE, USER_REPLICATES},
    {"replconf", ADMINISTRATIVE, USER_REPLICATES},
    {"ping", "@fast @connection", USER_REPLICATES},
    {"info", "@slow @dangerous", USER_REPLICATES | USER_ADMINISTERS},
    {"proxy", ADMINISTRATIVE, USER_SERVES_GROUP},
    {"cluster|syncslots", "cluster " ADMINISTRATIVE, USER_SERVES_CLUSTER},
    {"cluster|shards", "cluster @slow", USER_SERVES_CLUSTER | USER_ADMINISTERS},
    {"config|get", "config " ADMINISTRATIVE, USER_ADMINISTERS},
    {"config|rewrite", "config " ADMINISTRATIVE, USER_ADMINISTERS},
    {"acl|list", "acl " ADMINISTRATIVE, USER_ADMINISTERS},
    {"acl|setuser", "acl " ADMINISTRATIVE, USER_ADMINISTERS},
    {"acl|save", "acl " ADMINISTRATIVE, USER_ADMINISTERS},
};

enum { NEEDED = sizeof needed / sizeof *needed };

struct user_access user_access_new(struct slice password)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    struct user_access u = {0};

    (void)SHA256(password.data, password.size, digest);
    for (size_t i = 0; i < sizeof digest; i++)
        snprintf(u.hash + 2 * i, 3, "%02x", digest[i]);
    return u;
}

bool user_access_is_password_rule(struct slice rule)
{
    return slice_starts(rule, ">") || slice_starts(rule, "<") || slice_starts(rule, "#") || slice_starts(rule, "!");
}

struct user_access user_access_for_rule(struct slice rule)
{
    struct user_access u = {0};

    if (slice_skip(&rule, ">") || slice_skip(&rule, "<"))
        return user_access_new(rule);
    if (slice_skip(&rule, "#") || slice_skip(&rule, "!"))
        info_text_copy(u.hash, sizeof u.hash, rule);
    return u;
}

static void apply_password(struct user_access *u, struct slice rule)
{
    const struct user_access named = user_access_for_rule(rule);
    const bool adds = rule.data[0] == '>' || rule.data[0] == '#';

    if (adds)
        u->needs_no_password = false;
    if (strcmp(named.hash, u->hash) == 0)
        u->has_password = adds;
}

static bool covers(struct slice name, const struct needed *command)
{
    for (struct slice rest = slice_str(command->groups); rest.size > 0;) {
        const struct slice group = slice_take(&rest, ' ');

        if (group.size == name.size && strncasecmp((const char *)group.data, (const char *)name.data, name.size) == 0)
            return true;
    }
    return slice_is(name, "@all") || slice_is(name, command->name);
}

static uint32_t commands_of(struct slice name)
{
    uint32_t bits = 0;

    for (size_t i = 0; i < NEEDED; i++)
        bits |= (uint32_t)covers(name, &needed[i]) << i;
    return bits;
}

void user_access_apply(struct user_access *u, struct slice rule)
{
    if (rule.size == 0)
        return;
    if (u->in_selector || rule.data[0] == '(') {
        u->in_selector = rule.data[rule.size - 1] != ')';
    } else if (user_access_is_password_rule(rule)) {
        apply_password(u, rule);
    } else if (slice_is(rule, "on") || slice_is(rule, "off")) {
        u->is_on = slice_is(rule, "on");
    } else if (slice_is(rule, "nopass") || slice_is(rule, "resetpass")) {
        u->needs_no_password = slice_is(rule, "nopass");
        u->has_password = false;
    } else if (slice_is(rule, "reset")) {
        u->is_on = u->needs_no_password = u->has_password = false;
        u->allowed = 0;
    } else if (slice_is(rule, "allcommands") || slice_is(rule, "nocommands")) {
        u->allowed = slice_is(rule, "allcommands") ? commands_of(SLICE_LITERAL("@all")) : 0;
    } else if (slice_skip(&rule, "+")) {
        u->allowed |= commands_of(rule);
    } else if (slice_skip(&rule, "-")) {
        u->allowed &= ~commands_of(rule);
    }
}

void user_access_apply_line(struct user_access *u, struct slice rules)
{
    while (rules.size > 0)
        user_access_apply(u, slice_take(&rules, ' '));
}

const char *user_access_lost_command(const struct user_access *before, const struct user_access *after, unsigned duties)
{
    for (size_t i = 0; i < NEEDED; i++)
        if ((needed[i].duties & duties) != 0 && ((before->allowed & ~after->allowed) >> i & 1) != 0)
            return needed[i].name;
    return NULL;
}
