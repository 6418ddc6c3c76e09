/*
 * main.c - the process: options, daemon, signals, pid file, exit code.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/folder.h"
#include "base/log.h"
#include "base/log_queue.h"
#include "base/syslog.h"
#include "base/version.h"
#include "server/allocator.h"
#include "server/cluster/cluster_service.h"
#include "server/conf/config.h"
#include "server/conf/group_directives.h"
#include "server/conf/secret.h"
#include "server/files.h"
#include "server/lifecycle.h"
#include "server/node/node_priv.h"
#include "server/pin_code.h"
#include "server/rehearsal_folder.h"
#include "server/relaunch.h"
#include "server/start_check.h"
#include "server/start_settings.h"
#include "server/supervise.h"

enum { SUPERVISE_EVERY_MS = 10000 };
enum { RELAUNCH = -1 }; /* in place of an exit status */

static void usage(void)
{
    puts("Usage: cairn-server [/path/to/node.conf | -] [--directive value ...]\n"
         "       cairn-server --config /path/to/node.toml [--directive value ...]\n"
         "       cairn-server --check-config /path/to/node.conf [--directive value ...]\n"
         "       cairn-server -v | --version\n"
         "       cairn-server -h | --help\n"
         "       cairn-server --help-options\n"
         "\n"
         "Starts a Cairn node. The configuration file has the format of redis.conf, and - reads it from standard input.\n"
         "A directive on the command line overrides the file. --help-options lists all directives.\n"
         "\n"
         "Examples:\n"
         "       cairn-server --port 7000 --cluster-enabled yes\n"
         "       cairn-server /etc/cairn/node.conf --loglevel verbose");
}

/* The table of settings, which is also their documentation. */
static void help_options(void)
{
    struct buf text = {0};

    config_help(&text);
    fwrite(text.data, 1, text.size, stdout);
    buf_free(&text);
}

/* Detaches from the terminal. The parent leaves here. */
static void daemonize(void)
{
    int null;

    if (fork() != 0)
        exit(0);
    setsid();
    null = open("/dev/null", O_RDWR);
    if (null >= 0) {
        dup2(null, STDIN_FILENO);
        dup2(null, STDOUT_FILENO);
        dup2(null, STDERR_FILENO);
        if (null > STDERR_FILENO)
            close(null);
    }
}

static const char *pid_file_of(const struct options *o)
{
    return o->pid_file[0] != '\0' || !o->daemonize ? o->pid_file : "/var/run/cairn.pid";
}

/* When the folder and the port are this process's: a second start that fails leaves the first one's file alone. */
static void pid_file_write(void *context)
{
    const char *path = pid_file_of(context);
    FILE *file = path[0] != '\0' ? fopen(path, "we") : NULL;

    if (file != NULL) {
        fprintf(file, "%d\n", (int)getpid());
        fclose(file);
    } else if (path[0] != '\0') {
        log_event(LOG_WARNING, "pid file not written: path=%s error=\"%s\"", path, strerror(errno));
    }
}

static void pid_file_remove(const char *path)
{
    FILE *file = path[0] != '\0' ? fopen(path, "re") : NULL;
    int pid = 0;

    if (file == NULL)
        return;
    if (fscanf(file, "%d", &pid) == 1 && pid == (int)getpid())
        unlink(path);
    fclose(file);
}

/* Fewer clients than configured when the system allows few files, as in Redis: the log and the store need theirs. */
static enum err share_files(struct options *o)
{
    uint64_t wanted = o->limits.maxclients;
    char text[24], *words[] = {text};
    struct files_split files = files_split_here(o->config, wanted);

    if (files.clients == 0)
        return err_set(ERR_INVALID, "a limit of %llu open files is too low: raise 'ulimit -n' (or LimitNOFILE=)",
                       (unsigned long long)files.limit);
    o->limits.maxclients = files.clients;
    o->limits.files_last = files.last;
    o->store_files = files.store;
    if (files.clients == wanted)
        return OK;
    log_event(LOG_WARNING, "open files: limit=%llu wanted=%llu", (unsigned long long)files.limit,
              (unsigned long long)(files.limit + files.missing));
    log_event(LOG_WARNING,
              "Current maximum open files is %llu. maxclients has been reduced from %llu to %llu to compensate for low ulimit. If you "
              "need higher maxclients increase 'ulimit -n'.",
              (unsigned long long)files.limit, (unsigned long long)wanted, (unsigned long long)files.clients);
    snprintf(text, sizeof text, "%llu", (unsigned long long)files.clients);
    return config_apply(o->config, slice_str("maxclients"), words, 1);
}

/* supervised systemd or auto (indexes of the table's words), and somebody listens. */
static bool is_supervised(const struct options *o)
{
    int64_t how = config_int(o->config, "supervised");

    return (how == 1 || how == 2) && getenv("NOTIFY_SOCKET") != NULL;
}

static void ready(void *context)
{
    const struct options *o = context;

    log_event(LOG_NOTICE, "Ready to accept connections: port=%d tls_port=%d", o->port, o->tls_port);
    supervise_work_end();
    if (is_supervised(o))
        supervise_notify("STATUS=Ready to accept connections\nREADY=1");
}

/* Names in the configuration that are not absolute (log, pid file, socket, certificates) are below the data folder, as in Redis. */
static bool enter_folder(const char *dir)
{
    enum err e = folder_make(dir, 0755);

    if (e == OK && chdir(dir) == 0)
        return true;
    fprintf(stderr, "cairn-server: cannot change to the data folder %s: %s\n", dir, e == OK ? strerror(errno) : err_text());
    return false;
}

static int fail(const char *what)
{
    supervise_work_end();
    log_event(LOG_WARNING, "%s: %s", what, err_text());
    fprintf(stderr, "cairn-server: %s: %s\n", what, err_text());
    return 1;
}

/* If the step fails, the node starts again as what it was. */
static int close_for_rehearsal(struct node *node, struct rehearsal_folder *rehearsal)
{
    const bool begins = !rehearsal->state.is_on, is_standby = cluster_service_region(node_bus(node)).standby;

    log_event(LOG_WARNING, "rehearsal_restart step=%s", begins ? "begin" : "end");
    (void)node_close(node, begins);
    if (begins && !is_standby)
        log_event(LOG_WARNING, "rehearsal_failed error=\"this node's region has become active\"");
    else if (rehearsal_folder_step(rehearsal) != OK)
        log_event(LOG_WARNING, "rehearsal_failed error=\"%s\"", err_text());
    return RELAUNCH;
}

static int serve(struct options *o, struct rehearsal_folder *rehearsal)
{
    struct node *node = NULL;
    unsigned how;
    bool is_whole;
    enum err e;

    if (o->daemonize)
        daemonize();
    allocator_choose(&o->allocator);
    pin_code();
    log_queue_start();
    log_event(LOG_NOTICE, "Cairn %s is starting: pid=%d dir=%s", CAIRN_VERSION, (int)getpid(), o->dir);
    config_report(o->config);
    if (is_supervised(o))
        supervise_work_begin("Loading the data", SUPERVISE_EVERY_MS);
    if (share_files(o) != OK || rehearsal_folder_enter(rehearsal, o) != OK || node_prepare(o, &node) != OK)
        return fail("cannot start");
    log_event(LOG_NOTICE, "Server initialized");
    e = node_run(node, o, pid_file_write, ready, o);
    if (e != OK) {
        int code = fail("cannot start");

        node_close(node, false);
        pid_file_remove(pid_file_of(o));
        return code;
    }
    if (atomic_load(&rehearsal->state.step) != REHEARSAL_STAY)
        return close_for_rehearsal(node, rehearsal);
    how = atomic_load(&node->shutdown);
    log_event(LOG_NOTICE, "User requested shutdown...");
    supervise_work_end(); /* told to stop while it loaded */
    if (is_supervised(o)) {
        supervise_notify("STOPPING=1");
        supervise_work_begin("Writing changes to the database", SUPERVISE_EVERY_MS);
    }
    is_whole = node_close(node, (how & SHUTDOWN_NOSAVE) == 0);
    supervise_work_end();
    pid_file_remove(pid_file_of(o));
    log_event(LOG_NOTICE, "Cairn is now ready to exit, bye bye...");
    return is_whole ? 0 : 1;
}

static int check_settings(struct config *config)
{
    struct options o;
    enum err e;

    config_report(config);
    options_from(&o, config);
    if ((e = share_files(&o)) != OK || (e = start_check(&o)) != OK)
        fprintf(stderr, "cairn-server: a start would fail: %s\n", err_text());
    options_fini(&o);
    return e == OK ? 0 : 1;
}

static int run(int argc, char **argv, bool can_restart)
{
    struct rehearsal_folder rehearsal = {.state = {.can_restart = can_restart, .is_asked = ATOMIC_FLAG_INIT}};
    struct config *config;
    struct options o;
    bool only_check = argc > 1 && strcmp(argv[1], "--check-config") == 0;
    int code;

    signal(SIGPIPE, SIG_IGN);
    signal(SIGHUP, SIG_IGN);
    if (argc == 2 && (strcmp(argv[1], "-h") == 0 || strcmp(argv[1], "--help") == 0)) {
        usage();
        return 0;
    }
    if (argc == 2 && (strcmp(argv[1], "-v") == 0 || strcmp(argv[1], "--version") == 0)) {
        printf("Cairn server v=%s\n", CAIRN_VERSION);
        return 0;
    }
    if (argc == 2 && strcmp(argv[1], "--help-options") == 0) {
        help_options();
        return 0;
    }
    config = config_new();
    if (config_load(config, argc - only_check, argv + only_check) != OK) {
        fprintf(stderr, "%s\n", err_text());
        config_free(config);
        return 1;
    }
    secret_erase_arguments(argc, argv);
    if (group_directives_settle(config) != OK) {
        fprintf(stderr, "cairn-server: %s: %s\n", only_check ? "a start would fail" : "cannot start", err_text());
        config_free(config);
        return 1;
    }
    if (only_check) {
        code = check_settings(config);
        config_free(config);
        return code;
    }
    options_log(config);
    options_from(&o, config);
    o.daemonize = o.daemonize && !is_supervised(&o); /* the supervisor watches this process, not a child of it */
    if (!enter_folder(o.dir))
        return 1;
    if (o.log_file[0] != '\0' && !log_file_set(o.log_file)) {
        fprintf(stderr, "cairn-server: cannot open log file %s: %s\n", o.log_file, strerror(errno));
        return 1;
    }
    if (config_bool(config, "syslog-enabled")) {
        static struct buf ident;

        syslog_open(config_string(config, "syslog-ident", &ident), (int)config_int(config, "syslog-facility"));
    }
    code = serve(&o, &rehearsal);
    rehearsal_folder_fini(&rehearsal);
    log_queue_stop();
    options_fini(&o);
    config_free(config);
    return code;
}

int main(int argc, char **argv)
{
    struct relaunch relaunch;
    int code;

    allocator_begin();
    relaunch_init(&relaunch, argc, argv);
    code = run(argc, argv, relaunch.is_possible);
    if (code == RELAUNCH && relaunch_run(&relaunch) != OK)
        code = fail("cannot restart");
    relaunch_fini(&relaunch);
    return code;
}
