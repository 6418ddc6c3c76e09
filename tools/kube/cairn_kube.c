/*
 * cairn_kube.c - the command line and the exit status.
 */
#include "base/version.h"
#include "tools/kube/commands.h"
#include "tools/output.h"

#include <signal.h>
#include <unistd.h>

enum { EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_SIGNAL = 128 };

static const struct {
    const char *name, *about;
    enum err (*run)(const struct kube_options *o);
} commands[] = {
    {"configure", "Write the configuration of this pod's server.", configure_run},
    {"prepare", "Empty and remove the nodes whose pods an upgrade will delete.", job_prepare},
    {"apply", "Give every pod its role, and wait until all are ready.", job_apply},
};

static struct kube_options options = {.timeout_ms = ADMIN_PATIENCE_MS};
static const char *mode = "";
static bool wants_help, wants_version;
static struct option_row link_rows[LINK_OPTION_ROWS];

static const struct option_row rows[] = {
    {"--mode", NULL, OPTION_TEXT, &mode, "MODE", "single, group or cluster"},
    {"--host", NULL, OPTION_TEXT, &options.host, "NAME", "configure: the DNS name of this pod"},
    {"--machine", NULL, OPTION_TEXT, &options.machine, "NAME", "configure: the Kubernetes node of this pod"},
    {"--zone-label", NULL, OPTION_TEXT, &options.zone_label, "LABEL", "configure: the label of that node which names its zone"},
    {"--no-password", NULL, OPTION_FLAG, &options.no_password, NULL, "configure: the default user needs no password"},
    {"--no-cluster-secret", NULL, OPTION_FLAG, &options.no_cluster_secret, NULL, "do not protect the bus with a cluster-secret"},
    {"--name", NULL, OPTION_TEXT, &options.name, "NAME", "the name of the StatefulSet"},
    {"--namespace", NULL, OPTION_TEXT, &options.namespace, "NAME", "its namespace"},
    {"--domain", NULL, OPTION_TEXT, &options.domain, "NAME", "the DNS name of its headless service"},
    {"--pods", NULL, OPTION_NUMBER, &options.pods, "N", "the wanted number of pods"},
    {"--shards", NULL, OPTION_NUMBER, &options.shards, "N", "the wanted number of shards of a cluster"},
    {"--copies", NULL, OPTION_NUMBER, &options.copies, "N", "the wanted number of copies of each shard"},
    {"--force", NULL, OPTION_FLAG, &options.force, NULL, "accept steps that leave fewer zones or stop a shard, but lose no data"},
    {"--timeout", NULL, OPTION_SECONDS, &options.timeout_ms, "SECONDS", "fail after this long without progress"},
    {"--help", NULL, OPTION_FLAG, &wants_help, NULL, "print this help"},
    {"--version", NULL, OPTION_FLAG, &wants_version, NULL, "print the version"},
};

static const struct option_table tables[] = {{.rows = rows, .count = sizeof rows / sizeof *rows},
                                             {.rows = link_rows, .count = LINK_OPTION_ROWS}};

static void print_help(void)
{
    puts("usage: cairn-kube COMMAND OPTIONS [-- RESTORE-COMMAND...]\n\nThe pods of Cairn's Helm chart run this program.\n");
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++)
        printf("  %-11s %s\n", commands[i].name, commands[i].about);
    putchar('\n');
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++)
        option_print_help(&tables[i]);
}

static enum err read_words(char **words, const char **command)
{
    struct option_parser parser = {.tables = tables, .table_count = sizeof tables / sizeof *tables, .rest = words};
    struct option_item item;

    link_options_rows(&options.link, link_rows);
    do {
        TRY(option_next(&parser, &item));
        if (item.argument == NULL)
            continue;
        if (parser.options_ended)
            options.restore = parser.rest - 1;
        else if (**command == '\0')
            *command = item.argument;
        else
            return err_set(ERR_SYNTAX, "unexpected argument: %s", item.argument);
    } while (options.restore == NULL && (item.row != NULL || item.argument != NULL));
    return OK;
}

static enum err read_mode(void)
{
    static const char *const names[] = {[CENSUS_SINGLE] = "single", [CENSUS_GROUP] = "group", [CENSUS_CLUSTER] = "cluster"};

    for (options.mode = CENSUS_SINGLE; options.mode <= CENSUS_CLUSTER; options.mode++)
        if (strcmp(mode, names[options.mode]) == 0)
            return OK;
    return err_set(ERR_SYNTAX, "--mode must be single, group or cluster");
}

static enum err run(char **words)
{
    const char *command = "";

    TRY(read_words(words, &command));
    if (wants_help)
        print_help();
    if (wants_version)
        puts("cairn-kube " CAIRN_VERSION);
    if (wants_help || wants_version)
        return OK;
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        if (strcmp(command, commands[i].name) == 0) {
            TRY(read_mode());
            return commands[i].run(&options);
        }
    }
    return err_set(ERR_SYNTAX, "name one of the commands that --help lists");
}

/* Process 1 of a container ignores a signal that has no handler. */
static void on_terminate(int number)
{
    _exit(EXIT_SIGNAL + number);
}

int main(int argc, char **argv)
{
    enum err e;

    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGTERM, on_terminate);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    e = run(argv + (argc > 0));
    if (e != OK)
        fprintf(stderr, "cairn-kube: %s\n", err_text());
    return output_finish("cairn-kube", e == OK ? 0 : e == ERR_SYNTAX ? EXIT_USAGE : EXIT_FAILED);
}
