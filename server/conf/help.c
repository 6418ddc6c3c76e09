/*
 * help.c - the table of options as Markdown, by subject: `cairn-server --help-options`, and with it docs/configuration.md.
 */
#include "server/conf/config.h"

#include <string.h>

static void bounds(struct buf *out, const struct option *o)
{
    if (o->words != NULL && o->type == OPTION_ENUM) {
        for (size_t i = 0; o->words[i] != NULL; i++)
            buf_append_format(out, "%s%s", i > 0 ? ", " : "", o->words[i]);
    } else if (o->type == OPTION_BOOL) {
        buf_append_str(out, "yes, no");
    } else if ((o->type == OPTION_INT || o->type == OPTION_MEMORY) && o->shape == NULL) {
        bool octal = (o->flags & OPTION_OCTAL) != 0;

        buf_append_format(out,
                          octal                  ? "%llo to %llo"
                          : o->most == INT64_MAX ? "at least %lld"
                                                 : "%lld to %lld",
                          (long long)o->least, (long long)o->most);
        if (o->type == OPTION_MEMORY)
            buf_append_str(out, " bytes");
    } else {
        buf_append_str(out, o->type == OPTION_LIST ? "list" : "text");
    }
}

/* The subjects of the table, each with its first option. */
static const struct {
    const char *first, *title;
} subjects[] = {
    {"port", "Network"},
    {"maxclients", "Clients"},
    {"tls-port", "TLS"},
    {"requirepass", "Security"},
    {"daemonize", "Process and server log"},
    {"dir", "Durability and disk"},
    {"maxmemory", "Memory"},
    {"maxdata", "Eviction"},
    {"workers", "Threads"},
    {"databases", "Data types and scripts"},
    {"replicaof", "Replication"},
    {"group-name", "Replica group"},
    {"cluster-enabled", "Cluster"},
    {"archive-repository", "Log archive"},
    {"dbfilename", "RDB files and import"},
    {"metrics-enabled", "Monitoring"},
};

static void title(struct buf *out, const char *text)
{
    buf_append_format(out, "\n## %s\n\n| Directive | Default | Values | CONFIG SET | Description |\n|---|---|---|---|---|\n", text);
}

static void row(struct buf *out, const struct option *o)
{
    buf_append_format(out, "| `%s`", o->name);
    if (o->alias != NULL)
        buf_append_format(out, " (`%s`)", o->alias);
    buf_append_format(out, " | %s | ", o->standard[0] != '\0' ? o->standard : "\"\"");
    bounds(out, o);
    buf_append_format(out, " | %s | %s |\n", (o->flags & OPTION_IMMUTABLE) != 0 ? "no" : "yes", o->help);
}

static void rows(struct buf *out, unsigned flag, const char *heading)
{
    title(out, heading);
    for (size_t i = 0; i < option_count; i++)
        if ((option_table[i].flags & flag) != 0)
            row(out, &option_table[i]);
}

void config_help(struct buf *out)
{
    const char *subject = NULL; /* whose title is still to be printed */

    for (size_t i = 0; i < option_count; i++) {
        for (size_t k = 0; k < sizeof subjects / sizeof subjects[0]; k++)
            if (strcmp(option_table[i].name, subjects[k].first) == 0)
                subject = subjects[k].title;
        if ((option_table[i].flags & (OPTION_ACCEPTED | OPTION_IDLE)) != 0)
            continue;
        if (subject != NULL)
            title(out, subject);
        subject = NULL;
        row(out, &option_table[i]);
    }
    rows(out, OPTION_IDLE, "Ignored with a warning");
    rows(out, OPTION_ACCEPTED, "Ignored silently");
}
