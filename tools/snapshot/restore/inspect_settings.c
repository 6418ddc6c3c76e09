/*
 * inspect_settings.c - writes the settings as a configuration file and lets `cairn-server --check-config` read it. The server stops at the
 * first line that it refuses, so that line is left out and the check is repeated. Nothing is started with these settings.
 */
#include "tools/snapshot/restore/inspect_settings.h"

#include "base/check.h"
#include "persistence/atomic_file.h"
#include "tools/snapshot/restore/helper.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define SETTINGS_FILE "inspected.conf"
#define OUTPUT_FILE "inspected.txt"

enum { SETTINGS_MAX = 4096, OUTPUT_BYTES_MAX = 1 << 20 };

static bool ends_with(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

/* Passwords are neither written nor printed. A name that is no plain word, or "include", could make the line mean something else. */
static bool is_checked(const char *name)
{
    return name[strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.")] == '\0' &&
           strcasecmp(name, "include") != 0 && !ends_with(name, "pass") && !ends_with(name, "password") && !ends_with(name, "auth") &&
           !ends_with(name, "token");
}

/* Line i + 1 has setting i, or is empty. */
static enum err write_settings(const struct answer *settings, const bool *refused, const char *dir)
{
    struct buf text = {0};
    enum err e;

    for (size_t i = 0; i < settings->count / 2; i++) {
        const char *name = answer_text(&settings->items[2 * i]);
        const struct answer *value = &settings->items[2 * i + 1];

        if (!refused[i] && value->text.size > 0 && is_checked(name)) {
            buf_append_format(&text, "%s ", name);
            findings_quote(&text, buf_slice(&value->text));
        }
        buf_append_byte(&text, '\n');
    }
    e = atomic_file_write(vfs_posix(), dir, SETTINGS_FILE, buf_slice(&text));
    buf_free(&text);
    return e;
}

static const char *text_of(struct buf *b)
{
    buf_append_byte(b, '\0');
    check(b->data != NULL);
    return (const char *)b->data;
}

/* *output: what the server printed. The files, addresses and limits of the inspected machine are parsed, and then overridden. */
static enum err run_check(const char *program, const char *dir, bool *accepted, struct buf *output)
{
    char found[VFS_PATH_MAX], settings[VFS_PATH_MAX], printed[VFS_PATH_MAX];
    int status = 0;
    pid_t child;

    helper_program(program, found);
    vfs_path(settings, dir, SETTINGS_FILE);
    vfs_path(printed, dir, OUTPUT_FILE);
    child = fork();
    if (child == 0) {
        int out = open(printed, O_WRONLY | O_CREAT | O_TRUNC, 0600);

        if (out >= 0 && dup2(out, STDOUT_FILENO) >= 0 && dup2(out, STDERR_FILENO) >= 0)
            execlp(found, found, "--check-config", settings, "--dir", dir, "--logfile", "", "--aclfile", "", "--import", "", "--bind", "",
                   "--unixsocket", "inspected.sock", "--unixsocketgroup", "", "--tls-port", "0", "--cluster-enabled", "no",
                   "--metrics-enabled", "no", "--maxclients", "1", (char *)NULL);
        _exit(1);
    }
    if (child < 0 || waitpid(child, &status, 0) != child)
        return repository_failed(found);
    *accepted = WIFEXITED(status) && WEXITSTATUS(status) == 0;
    buf_clear(output);
    return atomic_file_read(vfs_posix(), dir, OUTPUT_FILE, OUTPUT_BYTES_MAX, output);
}

/* The refusal reads "... at line N\n>>> 'the line'\nthe reason\n". Returns N, or 0 if it is about no single line. */
static size_t report_refusal(const char *output, struct findings *f)
{
    static const char at_line[] = ", at line ", quoted[] = "\n>>> '";
    const char *number = strstr(output, at_line), *line = strstr(output, quoted);
    const char *end = line != NULL ? strstr(line, "'\n") : NULL;

    if (number == NULL || end == NULL) {
        findings_add(f, FINDING_DIRECTIVE, "%s", output[0] != '\0' ? output : "cairn-server --check-config failed");
        return 0;
    }
    line += strlen(quoted);
    findings_add(f, FINDING_DIRECTIVE, "%.*s: %.*s", (int)(end - line), line, (int)strcspn(end + 2, "\n"), end + 2);
    return strtoul(number + strlen(at_line), NULL, 10);
}

/* Warnings are lines of the server's log, in which " # " ends the prefix. */
static void report_warnings(const char *output, struct findings *f)
{
    for (const char *at = strstr(output, " # "); at != NULL; at = strstr(at, " # ")) {
        size_t size = strcspn(at += 3, "\n");

        findings_add(f, FINDING_NOTE, "%.*s", (int)size, at);
        at += size;
    }
}

enum err inspect_settings(const struct answer *settings, const char *program, const char *dir, struct findings *f)
{
    bool refused[SETTINGS_MAX] = {false}, accepted = false;
    size_t count = settings->count / 2;
    struct buf output = {0};
    enum err e;

    if (count == 0 || count > SETTINGS_MAX)
        return err_set(ERR_PROTOCOL, "CONFIG GET * returned %zu settings; 1 to %d are expected", count, SETTINGS_MAX);
    while ((e = write_settings(settings, refused, dir)) == OK && (e = run_check(program, dir, &accepted, &output)) == OK && !accepted) {
        size_t line = report_refusal(text_of(&output), f);

        if (line == 0 || line > count || refused[line - 1])
            break;
        refused[line - 1] = true;
    }
    if (e == OK && accepted)
        report_warnings(text_of(&output), f);
    buf_free(&output);
    return e;
}
