/*
 * options.c - rows of options, found, read and described. Options of connections are called as redis-cli calls them.
 */
#include "tools/snapshot/client/options.h"

#include "base/num.h"
#include "tools/snapshot/client/link_url.h"

enum { LINK_ROWS = 17, HELP_COLUMN = 28, WORDS_MAX = 64 };

static void link_rows(struct link_options *l, struct option_row rows[LINK_ROWS])
{
    static bool ignored;
    const struct option_row all[LINK_ROWS] = {
        {"--host", "-h", OPTION_TEXT, &l->host, "HOST", "the host of the node (default: 127.0.0.1)"},
        {"--port", "-p", OPTION_TEXT, &l->port, "PORT", "the port of the node (default: 6379)"},
        {"--socket", "-s", OPTION_TEXT, &l->socket, "PATH", "the node's Unix socket, instead of host and port"},
        {"--uri", "-u", OPTION_URL, l, "URL", "the node as redis://[[USER]:PASSWORD@]HOST[:PORT], or rediss://... for TLS"},
        {"--user", NULL, OPTION_TEXT, &l->user, "NAME", "log in as this user (default: the user \"default\")"},
        {"--password-file", NULL, OPTION_TEXT, &l->password_file, "FILE",
         "read the password from the first line of this file (default: REDISCLI_AUTH)"},
        {"--pass", "-a", OPTION_TEXT, &l->password, "TEXT", "the password; other users can see it in the process list"},
        {"--no-auth-warning", NULL, OPTION_FLAG, &ignored, NULL, "has no effect"},
        {"--timeout", NULL, OPTION_NUMBER, &l->timeout_s, "SECONDS", "how long to wait for a reply (default: 600)"},
        {"--tls", NULL, OPTION_FLAG, &l->tls, NULL, "connect with TLS"},
        {"--cacert", NULL, OPTION_TEXT, &l->cacert, "FILE", "the CA certificates to trust (default: the system's)"},
        {"--cacertdir", NULL, OPTION_TEXT, &l->cacertdir, "DIR", "a directory of CA certificates to trust"},
        {"--cert", NULL, OPTION_TEXT, &l->cert, "FILE", "the client certificate"},
        {"--key", NULL, OPTION_TEXT, &l->key, "FILE", "the private key of the client certificate"},
        {"--sni", NULL, OPTION_TEXT, &l->sni, "NAME", "the server name to send in the TLS handshake"},
        {"--insecure", NULL, OPTION_FLAG, &l->insecure, NULL, "do not verify the server's certificate"},
        {NULL, NULL, OPTION_FLAG, NULL, NULL, NULL},
    };

    memcpy(rows, all, sizeof all);
}

/* ---- Help ---- */

static void row_print(const struct option_row *r)
{
    int n = printf("  %s%s%s%s%s", r->alias != NULL ? r->alias : "", r->alias != NULL ? ", " : "", r->name, r->word != NULL ? " " : "",
                   r->word != NULL ? r->word : "");

    printf("%*s%s\n", n < HELP_COLUMN ? HELP_COLUMN - n : 2, "", r->help);
}

static void help_print(const struct command_words *c, const struct option_row *link)
{
    printf("usage: cairn-snapshot %s\n\n%s\n", c->usage, c->about);
    if (c->count > 0)
        printf("Options:\n");
    for (size_t i = 0; i < c->count; i++)
        row_print(&c->rows[i]);
    if (c->link == NULL)
        return;
    printf("%sConnection options, as in redis-cli:\n", c->count > 0 ? "\n" : "");
    for (; link->name != NULL; link++)
        row_print(link);
}

/* ---- Values ---- */

static bool bytes_parse(const char *text, uint64_t *out)
{
    static const struct {
        const char *name;
        uint64_t bytes;
    } units[] = {{"", 1}, {"b", 1}, {"k", 1000}, {"kb", 1 << 10}, {"m", 1000000}, {"mb", 1 << 20}, {"g", 1000000000}, {"gb", 1 << 30}};
    size_t digits = strspn(text, "0123456789");
    uint64_t number;

    if (!num_parse_u64(slice_of(text, digits), &number))
        return false;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (slice_is(slice_str(text + digits), units[i].name))
            return !__builtin_mul_overflow(number, units[i].bytes, out);
    return false;
}

static enum err value_set(const struct option_row *r, const char *text)
{
    static char url_strings[LINK_URL_BYTES_MAX];
    int64_t number;

    switch (r->kind) {
    case OPTION_FLAG:
        *(bool *)r->value = true;
        return OK;
    case OPTION_TEXT:
        *(const char **)r->value = text;
        return OK;
    case OPTION_NUMBER:
        if (!num_parse_i64(slice_str(text), &number) || number < 0)
            return err_set(ERR_SYNTAX, "%s %s: not a number of 0 or more", r->name, text);
        *(long *)r->value = (long)number;
        return OK;
    case OPTION_BYTES:
        return bytes_parse(text, r->value) ? OK : err_set(ERR_SYNTAX, "%s %s: not a size such as 500kb or 20mb", r->name, text);
    case OPTION_URL:
        return link_url_parse(text, url_strings, r->value);
    }
    return ERR_SYNTAX;
}

/* ---- Words ---- */

static bool names(const struct option_row *r, const char *word, size_t size)
{
    return (strlen(r->name) == size && memcmp(r->name, word, size) == 0) ||
           (r->alias != NULL && strlen(r->alias) == size && memcmp(r->alias, word, size) == 0);
}

static const struct option_row *find(const struct command_words *c, const struct option_row *link, const char *word, size_t size)
{
    for (size_t i = 0; i < c->count; i++)
        if (names(&c->rows[i], word, size))
            return &c->rows[i];
    for (; c->link != NULL && link->name != NULL; link++)
        if (names(link, word, size))
            return link;
    return NULL;
}

/* "--name value" or "--name=value"; *i moves to the last word that was used. */
static enum err option_take(const struct command_words *c, const struct option_row *link, int argc, char **argv, int *i)
{
    const char *word = argv[*i], *equals = strncmp(word, "--", 2) == 0 ? strchr(word, '=') : NULL;
    const struct option_row *r = find(c, link, word, equals != NULL ? (size_t)(equals - word) : strlen(word));

    if (r == NULL)
        return err_set(ERR_SYNTAX, "unknown option %s", word);
    if (r->kind == OPTION_FLAG)
        return equals == NULL ? value_set(r, NULL) : err_set(ERR_SYNTAX, "%s takes no value", r->name);
    if (equals != NULL)
        return value_set(r, equals + 1);
    if (*i + 1 == argc)
        return err_set(ERR_SYNTAX, "%s needs a value", word);
    return value_set(r, argv[++*i]);
}

/* `words` has room for c->most. ERR_CLOSED: --help was printed. ERR_SYNTAX: the text says what is wrong. */
static enum err options_parse(const struct command_words *c, int argc, char **argv, const char **words, size_t *found)
{
    struct option_row link[LINK_ROWS] = {{0}};
    bool only_words = false;

    if (c->link != NULL) {
        *c->link = (struct link_options){.host = "127.0.0.1", .port = "6379", .timeout_s = 600};
        link_rows(c->link, link);
    }
    *found = 0;
    for (int i = 1; i < argc; i++) {
        if (!only_words && strcmp(argv[i], "--help") == 0) {
            help_print(c, link);
            return ERR_CLOSED;
        }
        if (!only_words && strcmp(argv[i], "--") == 0) {
            only_words = true;
        } else if (!only_words && argv[i][0] == '-' && argv[i][1] != '\0') {
            TRY(option_take(c, link, argc, argv, &i));
        } else if (*found == c->most) {
            return err_set(ERR_SYNTAX, "too many arguments: %s", argv[i]);
        } else {
            words[(*found)++] = argv[i];
        }
    }
    return *found >= c->least ? OK : err_set(ERR_SYNTAX, "arguments are missing");
}

int part_run(const struct command_words *c, int argc, char **argv, enum err (*run)(const char **words, size_t count))
{
    const char *words[WORDS_MAX];
    size_t count;
    enum err e = options_parse(c, argc, argv, words, &count);

    if (e == ERR_CLOSED)
        return 0;
    if (e != OK) {
        fprintf(stderr, "cairn-snapshot %s: %s\nusage: cairn-snapshot %s\n", argv[0], err_text(), c->usage);
        return 2;
    }
    e = run(words, count);
    if (e != OK)
        fprintf(stderr, "cairn-snapshot %s: %s\n", argv[0], err_text());
    return e == OK ? 0 : 1;
}
