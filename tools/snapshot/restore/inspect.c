/*
 * inspect.c - cairn-snapshot inspect: what Cairn would not take of a running Redis or Valkey, or of a dump.
 *
 * (1) The inspected server only gets commands that read.
 * (2) A temporary cairn-server answers what Cairn supports, so the report cannot differ from what the server does.
 * (3) A part that could not be inspected is reported, and fails the run like a finding.
 */
#include "tools/snapshot/client/parts.h"

#include "base/folder.h"
#include "tools/snapshot/client/identity.h"
#include "tools/snapshot/restore/dump_file.h"
#include "tools/snapshot/restore/inspect_settings.h"

#include <inttypes.h>
#include <stdlib.h>

enum { KEY_SHOWN_MAX = 1024, NAME_BYTES_MAX = 128 };

static const char *server_program;
static struct link_options asked;
static long keys_shown = FINDINGS_KEYS_SHOWN;

struct inspection {
    struct findings *findings;
    struct link *source; /* the server that is inspected */
    struct link *cairn;
    const char *dir;     /* temporary */
    bool is_cluster;
};

/* The text after the next line break that `prefix` follows, or NULL. */
static const char *next_line(const char *text, const char *prefix)
{
    while ((text = strchr(text, '\n')) != NULL)
        if (strncmp(++text, prefix, strlen(prefix)) == 0)
            return text + strlen(prefix);
    return NULL;
}

/* ---- Keys ---- */

static bool is_supported_type(const char *type)
{
    static const char *const types[] = {
        "none", /* deleted since the SCAN */
        "string", "list", "set", "zset", "hash", "stream", "ReJSON-RL", "MBbloom--", "MBbloomCF",
    };

    for (size_t i = 0; i < sizeof types / sizeof *types; i++)
        if (strcmp(type, types[i]) == 0)
            return true;
    return false;
}

static void report_key(struct inspection *i, unsigned long db, const char *what, struct slice key)
{
    struct buf name = {0};

    findings_quote(&name, slice_of(key.data, key.size < KEY_SHOWN_MAX ? key.size : KEY_SHOWN_MAX));
    findings_add(i->findings, FINDING_KEY, "db %lu %s %.*s%s", db, what, (int)name.size, (const char *)name.data,
                 key.size > KEY_SHOWN_MAX ? "..." : "");
    buf_free(&name);
}

/* All replies are read, also after a refusal, so that the connection stays usable. */
static enum err inspect_page(struct inspection *i, unsigned long db, const struct answer *keys)
{
    struct buf requests = {0};
    enum err e, refused = OK;

    for (size_t k = 0; k < keys->count; k++)
        WORDS(&requests, SLICE_LITERAL("TYPE"), buf_slice(&keys->items[k].text));
    e = link_send(i->source, &requests);
    buf_free(&requests);
    for (size_t k = 0; k < keys->count && e == OK; k++) {
        struct answer type;

        TRY(link_read_any(i->source, &type));
        if (type.kind == ANSWER_ERROR)
            refused = err_set(ERR_INVALID, "TYPE: %s", answer_text(&type));
        else if (!is_supported_type(answer_text(&type)))
            report_key(i, db, answer_text(&type), buf_slice(&keys->items[k].text));
        else if (i->is_cluster && db > 0)
            report_key(i, db, "key outside database 0", buf_slice(&keys->items[k].text));
        answer_free(&type);
    }
    return e != OK ? e : refused;
}

static enum err inspect_database(struct inspection *i, unsigned long db)
{
    char number[32], cursor[NAME_BYTES_MAX] = "0";
    struct answer reply;
    enum err e;

    snprintf(number, sizeof number, "%lu", db);
    if (db > 0) { /* they come in ascending order */
        TRY(link_ask(i->source, &reply, "SELECT", number));
        answer_free(&reply);
    }
    do {
        TRY(link_ask(i->source, &reply, "SCAN", cursor, "COUNT", "500"));
        e = reply.count == 2 ? inspect_page(i, db, &reply.items[1]) : err_set(ERR_PROTOCOL, "SCAN returned no cursor and keys");
        if (e == OK)
            snprintf(cursor, sizeof cursor, "%s", answer_text(&reply.items[0]));
        answer_free(&reply);
    } while (e == OK && strcmp(cursor, "0") != 0);
    return e;
}

/* scans: false for a dump, whose keys the import has checked. */
static enum err inspect_databases(struct inspection *i, bool scans)
{
    struct answer info;
    enum err e = OK;

    TRY(link_ask(i->source, &info, "INFO", "keyspace"));
    for (const char *line = answer_text(&info); e == OK && (line = next_line(line, "db")) != NULL;) {
        unsigned long db = strtoul(line, NULL, 10);

        if (db > 0 && !i->is_cluster)
            findings_add(i->findings, FINDING_NOTE, "database %lu has keys. A single Cairn server can hold them, but a cluster cannot", db);
        if (scans)
            e = inspect_database(i, db);
    }
    answer_free(&info);
    return e;
}

static enum err inspect_keys(struct inspection *i)
{
    return inspect_databases(i, true);
}

/* ---- Commands, directives, functions ---- */

/* line: "name:calls=N,...", where the name of a subcommand is "config|get". */
static enum err inspect_command(struct inspection *i, const char *line)
{
    static const char calls_are[] = ":calls=";
    size_t size = strcspn(line, ":\r\n");
    char name[NAME_BYTES_MAX];
    unsigned long long calls;
    struct answer known;

    if (strncmp(line + size, calls_are, strlen(calls_are)) != 0)
        return err_set(ERR_PROTOCOL, "INFO commandstats has a line without a number of calls");
    calls = strtoull(line + size + strlen(calls_are), NULL, 10);
    snprintf(name, sizeof name, "%.*s", (int)size, line);
    TRY(link_ask(i->cairn, &known, "COMMAND", "INFO", name));
    if (calls > 0 && (known.count == 0 || known.items[0].kind == ANSWER_NULL))
        findings_add(i->findings, FINDING_COMMAND, "%s (calls: %llu)", name, calls);
    answer_free(&known);
    return OK;
}

static enum err inspect_commands(struct inspection *i)
{
    struct answer info;
    enum err e = OK;

    TRY(link_ask(i->source, &info, "INFO", "commandstats"));
    for (const char *line = answer_text(&info); e == OK && (line = next_line(line, "cmdstat_")) != NULL;)
        e = inspect_command(i, line);
    answer_free(&info);
    return e;
}

static enum err inspect_directives(struct inspection *i)
{
    struct answer settings;
    enum err e;

    TRY(link_ask(i->source, &settings, "CONFIG", "GET", "*"));
    e = inspect_settings(&settings, server_program, i->dir, i->findings);
    answer_free(&settings);
    return e;
}

static enum err inspect_library(struct inspection *i, const struct answer *library)
{
    const struct answer *name = answer_field(library, "library_name"), *code = answer_field(library, "library_code");
    struct buf request = {0};
    struct answer reply;
    enum err e;

    if (name == NULL || code == NULL)
        return err_set(ERR_PROTOCOL, "FUNCTION LIST returned a library without its name or code");
    WORDS(&request, SLICE_LITERAL("FUNCTION"), SLICE_LITERAL("LOAD"), SLICE_LITERAL("REPLACE"), buf_slice(&code->text));
    e = link_send(i->cairn, &request);
    buf_free(&request);
    TRY(e);
    TRY(link_read_any(i->cairn, &reply));
    if (reply.kind == ANSWER_ERROR)
        findings_add(i->findings, FINDING_FUNCTION, "%s: %s", answer_text(name), answer_text(&reply));
    answer_free(&reply);
    return OK;
}

static enum err inspect_functions(struct inspection *i)
{
    struct answer libraries;
    enum err e = link_ask(i->source, &libraries, "FUNCTION", "LIST", "WITHCODE");

    if (e != OK)
        return e == ERR_INVALID && strstr(err_text(), "unknown command") != NULL ? OK : e; /* Redis 6 has none */
    for (size_t k = 0; k < libraries.count && e == OK; k++)
        e = inspect_library(i, &libraries.items[k]);
    answer_free(&libraries);
    return e;
}

/* ---- Servers ---- */

static enum err inspect_node(struct inspection *i)
{
    static const struct {
        const char *name;
        enum err (*run)(struct inspection *i);
    } parts[] = {
        {"commands", inspect_commands}, {"directives", inspect_directives}, {"functions", inspect_functions}, {"keys", inspect_keys},
    };

    printf("Inspecting %s\n", link_address(i->source));
    for (size_t k = 0; k < sizeof parts / sizeof *parts; k++) {
        enum err e = parts[k].run(i);

        if (e != OK && e != ERR_INVALID) /* ERR_INVALID is an error reply */
            return e;
        if (e != OK)
            findings_add(i->findings, FINDING_NOT_INSPECTED, "%s: %s", parts[k].name, err_text());
    }
    return OK;
}

static enum err inspect_masters(const struct inspection *seed)
{
    struct inspection i = *seed;
    struct cluster_masters all;
    enum err e = OK;

    TRY(nodes_all_masters(seed->source, &asked, &all));
    for (size_t k = 0; k < all.count && e == OK; k++) {
        e = identity_connect(&asked, &all.masters[k], &i.source);
        if (e != OK)
            break;
        e = inspect_node(&i);
        link_close(i.source);
    }
    nodes_free(&all);
    return e;
}

static enum err inspect_server(struct findings *f)
{
    char dir[VFS_PATH_MAX];
    struct inspection i = {.findings = f, .dir = dir};
    struct helper *cairn = NULL;
    enum err e;

    TRY(helper_folder(NULL, dir));
    e = link_open(&asked, &i.source);
    if (e == OK)
        e = nodes_in_cluster(i.source, &i.is_cluster);
    if (e == OK)
        e = helper_start(&(struct helper_options){.program = server_program, .dir = dir}, &cairn);
    if (e == OK) {
        i.cairn = helper_link(cairn);
        e = i.is_cluster ? inspect_masters(&i) : inspect_node(&i);
    }
    helper_stop(cairn);
    link_close(i.source);
    folder_remove(dir);
    return e;
}

static enum err inspect_dump(const char *path, struct findings *f)
{
    struct dump_file dump;
    enum err e;

    printf("Inspecting %s\n", path);
    TRY(dump_file_open(&dump, path, server_program, f));
    e = inspect_databases(&(struct inspection){.findings = f, .source = helper_link(dump.server)}, false);
    dump_file_close(&dump);
    return e;
}

static enum err inspect(const char **words, size_t count)
{
    struct findings f = {.keys_shown_max = (uint64_t)keys_shown};
    const uint64_t *n = f.counts;
    enum err e = count > 0 ? inspect_dump(words[0], &f) : inspect_server(&f);

    findings_end(&f);
    TRY(e);
    if (n[FINDING_KEY] + n[FINDING_COMMAND] + n[FINDING_DIRECTIVE] + n[FINDING_FUNCTION] > 0)
        return err_set(ERR_INVALID,
                       "not supported by Cairn: keys=%" PRIu64 " commands=%" PRIu64 " directives=%" PRIu64 " functions=%" PRIu64,
                       n[FINDING_KEY], n[FINDING_COMMAND], n[FINDING_DIRECTIVE], n[FINDING_FUNCTION]);
    if (n[FINDING_NOT_INSPECTED] > 0)
        return err_set(ERR_INVALID, "the inspection is incomplete, because the server refused commands");
    printf("Cairn supports everything that was found.\n");
    return OK;
}

int part_inspect(int argc, char **argv)
{
    static const struct option_row rows[] = {
        {"--limit", NULL, OPTION_NUMBER, &keys_shown, "N", "print at most this many keys; all are counted (default: 100)"},
        {"--server", NULL, OPTION_TEXT, &server_program, "FILE", "the cairn-server to check against (default: next to this program)"},
    };
    static const struct command_words c = {
        .usage = "inspect [OPTIONS] [FILE]",
        .about = "Reports what Cairn does not support in a running Redis or Valkey: keys, the commands in INFO commandstats, directives\n"
                 "and function libraries. In a cluster it visits every master. With FILE, it inspects an RDB file, an append-only file\n"
                 "or an append-only directory instead, which it unpacks in TMPDIR. The exit status is 1 if anything is unsupported.\n",
        .rows = rows, .count = sizeof rows / sizeof *rows, .link = &asked, .least = 0, .most = 1};

    return part_run(&c, argc, argv, inspect);
}
