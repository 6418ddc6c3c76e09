/*
 * session.c - finds the login, and makes the calls through one pool of connections for each password.
 */
#include "tools/cluster/session.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/net/net_pool.h"
#include "tools/cli/link_url.h"

#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

enum { NAP_MS = 50, PROGRESS_MS = 1000, WAITING_MS = 5000 };

struct login {
    char *password;
    struct net_pool *pool;
};

struct session_state {
    struct session session; /* the first member, so that one pointer stands for both */
    struct link_options link;
    char url_strings[LINK_URL_BYTES_MAX], password[LINK_PASSWORD_MAX];
    struct ssl_ctx_st *tls;
    struct login *logins;
    size_t login_count;
    msec_t progress_printed_ms;
};

static atomic_bool interrupted;

/* ---- Output ---- */

void session_complain(const char *format, ...)
{
    va_list values;

    va_start(values, format);
    fputs("cairn-cluster: ", stderr);
    vfprintf(stderr, format, values);
    fputc('\n', stderr);
    va_end(values);
}

void session_print_quoted(struct slice bytes)
{
    putchar('"');
    for (size_t i = 0; i < bytes.size; i++) {
        const uint8_t c = bytes.data[i];

        if (c < ' ' || c > '~')
            printf("\\x%02x", c);
        else
            printf("%s%c", c == '"' || c == '\\' ? "\\" : "", c);
    }
    putchar('"');
}

const char *session_print_size(double bytes, char out[SESSION_SIZE_TEXT_MAX])
{
    static const char *const units[] = {"B", "kB", "MB", "GB", "TB"};
    size_t unit = 0;

    for (; bytes >= 10000 && unit + 1 < sizeof units / sizeof *units; unit++)
        bytes /= 1000;
    snprintf(out, SESSION_SIZE_TEXT_MAX, "%.0f %s", bytes, units[unit]);
    return out;
}

static void print_progress(void *context, const struct admin_progress *p)
{
    struct session_state *s = context;

    if (clock_steady_ms() - s->progress_printed_ms < (p->total_bytes > 0 ? PROGRESS_MS : WAITING_MS))
        return;
    s->progress_printed_ms = clock_steady_ms();
    printf("  %s", p->what);
    if (p->total_bytes > 0)
        printf("  %s of %s", SESSION_SIZE_TEXT(p->done_bytes), SESSION_SIZE_TEXT(p->total_bytes));
    if (p->left_ms >= 0)
        printf("  ETA %.1f s", (double)p->left_ms / 1000);
    putchar('\n');
}

static void print_warning(void *context, const char *text)
{
    (void)context;
    session_complain("warning: %s", text);
}

/* ---- Waiting ---- */

static void on_interrupt(int number)
{
    (void)number;
    atomic_store(&interrupted, true);
}

static void catch_interrupt(void)
{
    struct sigaction before, action = {.sa_handler = on_interrupt, .sa_flags = SA_RESETHAND};

    check(sigaction(SIGINT, NULL, &before) == 0);
    if (before.sa_handler != SIG_IGN) /* a shell ignores it for a background job */
        check(sigaction(SIGINT, &action, NULL) == 0);
}

bool session_is_interrupted(void)
{
    return atomic_load(&interrupted);
}

static enum err check_interrupt(const struct session *s)
{
    return session_is_interrupted() && !s->is_cleaning_up ? err_set(ERR_CLOSED, "interrupted") : OK;
}

static enum err may_wait(void *context)
{
    const struct session *s = context;

    if (s->meanwhile != NULL)
        s->meanwhile(s->meanwhile_context);
    return check_interrupt(s);
}

static msec_t now_ms(void *context)
{
    (void)context;
    return clock_steady_ms();
}

static enum err sleep_for(void *context, msec_t duration_ms)
{
    for (; duration_ms > 0 && check_interrupt(context) == OK; duration_ms -= NAP_MS)
        clock_nap_ms(duration_ms < NAP_MS ? duration_ms : NAP_MS);
    return check_interrupt(context);
}

/* ---- Calls ---- */

static enum err connect_to(void *context, struct net_client *c, const struct net_endpoint *to, msec_t timeout_ms)
{
    const struct session_state *s = context;
    char port[8];

    timeout_ms = timeout_ms < SESSION_TIMEOUT_MS ? timeout_ms : SESSION_TIMEOUT_MS;
    snprintf(port, sizeof port, "%u", to->port);
    TRY(net_client_connect(c, &(struct net_address){.host = to->host, .port = port}, timeout_ms));
    if (s->tls == NULL || net_client_start_tls(c, s->tls, s->link.sni, timeout_ms) == OK)
        return OK;
    if (c->failure != NET_TLS)
        return err_context(ERR_IO, "TLS");
    if (tls_rejection(c->tls) != NULL)
        return err_set(ERR_IO, "TLS: %s (--cacert names the certificates to trust)", tls_rejection(c->tls));
    return err_set(ERR_IO, "TLS: %s", tls_failure() != NULL ? tls_failure() : "the connection was closed");
}

/* The node has then run none of the commands, so they may be sent again. */
static bool login_was_refused(const struct net_call *c)
{
    const struct answer *reply = net_call_reply(c, 0);

    return c->error == ERR_INVALID || (reply->kind == ANSWER_ERROR && slice_starts(buf_slice(&reply->text), "NOAUTH"));
}

static void call(void *context, struct net_call *calls, size_t count)
{
    const struct session_state *s = context;

    if (check_interrupt(&s->session) != OK) {
        for (size_t i = 0; i < count; i++) {
            answer_free(&calls[i].replies);
            calls[i].error = ERR_CLOSED;
            snprintf(calls[i].problem, sizeof calls[i].problem, "%s", err_text());
        }
        return;
    }
    net_pool_call(s->logins[0].pool, calls, count);
    for (size_t i = 0; i < count; i++)
        for (size_t next = 1; next < s->login_count && login_was_refused(&calls[i]); next++)
            net_pool_call(s->logins[next].pool, &calls[i], 1);
}

static struct net_pool *new_pool(struct session_state *s, const char *password)
{
    const struct net_pool_options options = {
        .user = s->session.user,
        .password = password,
        .timeout_ms = SESSION_TIMEOUT_MS,
        .tls_hint = s->tls != NULL ? "does the node require --cert and --key?" : "does the node require --tls?",
        .dial = connect_to,
        .may_wait = may_wait,
        .context = s,
    };

    return net_pool_new(&options);
}

enum err session_probe(struct session *session, const struct net_endpoint *node)
{
    struct session_state *s = (struct session_state *)session;
    struct net_call probe = {.to = *node};
    enum err e;

    NET_CALL_ADD(&probe, "INFO", "server");
    for (size_t i = 0; i < s->login_count && (i == 0 || login_was_refused(&probe)); i++) {
        struct net_pool *pool = new_pool(s, s->logins[i].password);

        net_pool_call(pool, &probe, 1);
        net_pool_free(pool);
    }
    e = net_call_result(&probe);
    net_call_fini(&probe);
    return e;
}

void session_add_password(struct session *session, struct slice password)
{
    struct session_state *s = (struct session_state *)session;
    char *copy = xcalloc(password.size + 1, 1);

    memcpy(copy, password.data, password.size);
    ALLOC_GROW_BY_COUNT(s->logins, s->login_count);
    s->logins[s->login_count++] = (struct login){.password = copy, .pool = new_pool(s, copy)};
}

/* ---- The options ---- */

static bool is_set(const char *text)
{
    return text != NULL && text[0] != '\0';
}

static const char *variable_or(const char *name, const char *otherwise)
{
    const char *value = getenv(name);

    return is_set(value) ? value : otherwise;
}

static enum err ask_password(char out[LINK_PASSWORD_MAX])
{
    char line[LINK_PASSWORD_MAX + 1];
    const char *typed = isatty(STDIN_FILENO) ? getpass("Please input password: ") : fgets(line, sizeof line, stdin);
    const size_t size = typed != NULL ? strcspn(typed, "\r\n") : 0;

    if (size >= LINK_PASSWORD_MAX)
        return err_set(ERR_INVALID, "the password is longer than %d bytes", LINK_PASSWORD_MAX - 1);
    snprintf(out, LINK_PASSWORD_MAX, "%.*s", (int)size, typed != NULL ? typed : "");
    return OK;
}

/* The options take precedence over a URL. */
static enum err read_address(struct session_state *s, const char *node)
{
    struct link_options url = {.port = "6379"};
    char address[LINK_URL_BYTES_MAX + 8];

    if (strstr(node, "://") != NULL) {
        if (link_url_parse(node, s->url_strings, &url) != OK || url.host == NULL)
            return err_set(ERR_INVALID, "the URL is not redis://[[USER]:PASSWORD@]HOST[:PORT] or rediss://...");
        s->link.user = is_set(s->link.user) ? s->link.user : url.user;
        s->link.password = is_set(s->link.password) ? s->link.password : url.password;
        s->link.tls = s->link.tls || url.tls;
        snprintf(address, sizeof address, "%s:%s", url.host, url.port);
        node = address;
    }
    return net_endpoint_parse(slice_str(node), &s->session.first) ? OK : err_set(ERR_INVALID, "%s: not HOST:PORT", node);
}

static enum err read_login(struct session_state *s, const struct arguments *a)
{
    struct link_options *l = &s->link;

    if (a->ask_password) {
        TRY(ask_password(s->password));
        l->password = s->password;
    } else if (l->password == NULL && is_set(l->password_file)) {
        TRY(link_options_read_password(l->password_file, s->password));
        l->password = s->password;
    }
    TRY(read_address(s, a->node));
    s->session.user = l->user != NULL ? l->user : variable_or("CAIRN_USER", "");
    s->session.password = l->password != NULL ? l->password : variable_or("CAIRN_PASSWORD", variable_or("REDISCLI_AUTH", ""));
    return OK;
}

static enum err read_certificates(struct session_state *s)
{
    struct link_options *l = &s->link;
    const char **texts[] = {&l->cacert, &l->cacertdir, &l->cert, &l->key, &l->sni, &l->ciphers, &l->ciphersuites};

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) /* a script may pass an empty variable */
        *texts[i] = is_set(*texts[i]) ? *texts[i] : NULL;
    if (!l->tls && (l->cacert != NULL || l->cacertdir != NULL || l->cert != NULL || l->key != NULL))
        return err_set(ERR_INVALID, "certificates are only used with --tls");
    if (l->key != NULL && l->cert == NULL)
        return err_set(ERR_INVALID, "--key needs --cert");
    return l->tls ? link_options_tls(l, &s->tls) : OK;
}

enum err session_open(const struct arguments *a, struct session **out)
{
    struct session_state *s = xcalloc(1, sizeof *s);
    enum err e;

    s->link = a->link;
    e = read_login(s, a);
    if (e == OK)
        e = read_certificates(s);
    if (e != OK) {
        free(s);
        return e;
    }
    s->session.admin = (struct admin){
        .call = call,
        .now_ms = now_ms,
        .wait = sleep_for,
        .progress = print_progress,
        .warn = print_warning,
        .context = s,
        .tls = s->tls != NULL,
        .patience_ms = a->timeout_ms > 0 ? a->timeout_ms : 0,
    };
    s->progress_printed_ms = clock_steady_ms();
    session_add_password(&s->session, slice_str(s->session.password));
    catch_interrupt();
    *out = &s->session;
    return OK;
}

void session_close(struct session *session)
{
    struct session_state *s = (struct session_state *)session;

    if (s == NULL)
        return;
    for (size_t i = 0; i < s->login_count; i++) {
        net_pool_free(s->logins[i].pool);
        free(s->logins[i].password);
    }
    free(s->logins);
    tls_client_context_free(s->tls);
    free(s);
}
