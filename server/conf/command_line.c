/*
 * command_line.c - the command line, which is a redis.conf in disguise, and what is settled when all has been read.
 */
#include "server/conf/config_priv.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"

static void file_remember(struct config *c, const char *path)
{
    char *here = path[0] != '/' ? getcwd(NULL, 0) : NULL;

    free(c->file);
    free(c->named);
    c->file = realpath(path, NULL);
    check(asprintf(&c->named, "%s%s%s", here != NULL ? here : "", here != NULL ? "/" : "", path) >= 0);
    free(here);
}

/* A value that begins with -- as well, because no option has that name: --masterauth --x7 */
static bool is_value(const char *option, const char *word)
{
    size_t i = option_find(slice_str(option));

    return i != SIZE_MAX && option_table[i].type != OPTION_LIST && option_find(slice_str(word + 2)) == SIZE_MAX &&
           strpbrk(word, " =") == NULL;
}

/*
 * "--port 7000 --bind 127.0.0.1 ::1": each --word begins a line. "--port 7000" and --port=7000 as one argument are the same:
 * lists of arguments in compose files and manifests have that.
 */
static enum err read_option(struct config *c, int argc, char **argv, int *used)
{
    char **words = NULL, *equals;
    struct buf line = {0};
    size_t count = 0, option;
    enum err e;
    int end = 1;

    TRY(config_split(slice_str(argv[0] + 2), &words, &count));
    if (count == 1 && (equals = strchr(words[0], '=')) != NULL) {
        *equals = '\0';
        words = xrealloc(words, 2 * sizeof *words);
        check((words[1] = strdup(equals + 1)) != NULL);
        count = 2;
    }
    if (count == 1 && argc > 1 && strncmp(argv[1], "--", 2) == 0 && is_value(words[0], argv[1]))
        end = 2;
    while (end < argc && strncmp(argv[end], "--", 2) != 0 && strcmp(argv[end], "-") != 0)
        end++;
    *used = end;
    words = xrealloc(words, (count + (size_t)end) * sizeof *words);
    for (int i = 1; i < end; i++)
        words[count++] = xstrdup(argv[i]);
    if (count == 2 && strcasecmp(words[0], "include") == 0)
        e = config_include(c, words[1], 0);
    else
        e = config_apply(c, slice_str(count > 0 ? words[0] : ""), words + 1, count > 0 ? count - 1 : 0);
    if (e == OK && count > 0 && (option = option_find(slice_str(words[0]))) != SIZE_MAX) {
        atomic_store(&c->values[option].changed, true);
        c->values[option].is_argument = true;
    }
    if (e == ERR_INVALID && strncmp(err_text(), "***", 3) != 0) {
        buf_append_str(&line, count > 0 ? words[0] : "--");
        for (size_t i = 1; i < count; i++)
            buf_append_format(&line, " \"%s\"", words[i]);
        e = config_fatal("the command line", buf_slice(&line));
    }
    config_words_free(words, count);
    buf_free(&line);
    return e;
}

static enum err read_arguments(struct config *c, int argc, char **argv)
{
    for (int i = 1, used; i < argc; i += used) {
        bool is_file = strcmp(argv[i], "--config") == 0 && i + 1 < argc;

        used = 1;
        if (is_file || (i == 1 && strncmp(argv[i], "-", 1) != 0)) {
            const char *path = argv[is_file ? i + 1 : i];

            used = is_file ? 2 : 1;
            TRY(config_read_path(c, path, 0));
            file_remember(c, path);
        } else if (strcmp(argv[i], "-") == 0) {
            TRY(config_read_path(c, "-", 0));
        } else if (strncmp(argv[i], "--", 2) == 0) {
            TRY(read_option(c, argc - i, argv + i, &used));
        } else {
            (void)err_set(ERR_INVALID, "Options begin with --, and the configuration file must be the first argument");
            return config_fatal("the command line", slice_str(argv[i]));
        }
    }
    return OK;
}

/* A path is seen from where the process was started, whatever folder it changes to later. */
static void make_absolute(struct config *c, const char *name)
{
    size_t option = config_index(name);
    struct buf text = {0}, out = {0};
    const char *dir = config_string(c, name, &text);
    char *resolved = realpath(dir, NULL), *here = getcwd(NULL, 0);

    check(here != NULL);
    if (resolved != NULL)
        buf_append_str(&out, resolved);
    else if (dir[0] == '/' || dir[0] == '\0')
        buf_append_str(&out, dir);
    else
        buf_append_format(&out, "%s/%s", here, dir);
    pthread_mutex_lock(&c->lock);
    value_store(c, option, buf_slice(&out), 0);
    pthread_mutex_unlock(&c->lock);
    free(resolved);
    free(here);
    buf_free(&text);
    buf_free(&out);
}

/* What TOML says about ports depends on values that may come later, from another file or the command line. */
static enum err ports_settle(struct config *c)
{
    char text[32], *words[1] = {text};

    if (c->bus_port_offset != 0 && config_int(c, "cluster-port") == c->bus_port) {
        snprintf(text, sizeof text, "%lld", (long long)(config_int(c, "port") + c->bus_port_offset));
        TRY(config_apply(c, slice_str("cluster-port"), words, 1));
    }
    if (c->tls_enabled && config_int(c, "tls-port") == 0) {
        (void)err_set(ERR_INVALID, "TLS has no port: set tls.port, and also server.port = 0 to allow only TLS connections");
        return config_fatal("the configuration file", slice_str("[tls] enabled = true"));
    }
    return OK;
}

enum err config_load(struct config *c, int argc, char **argv)
{
    TRY(read_arguments(c, argc, argv));
    TRY(ports_settle(c));
    make_absolute(c, "dir");
    if (config_is_set(c, "import"))
        make_absolute(c, "import");
    return OK;
}
