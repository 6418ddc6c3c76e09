/*
 * link_url.c - cuts a copy of the URL into its parts. As in redis-cli, a single word before the "@" is the password.
 */
#include "tools/cli/link_url.h"

#include "base/num.h"

#include <ctype.h>
#include <stdlib.h>

static enum err malformed(const char *why)
{
    return err_set(ERR_SYNTAX, "-u takes redis://[[USER]:PASSWORD@]HOST[:PORT] or rediss://...: %s", why);
}

static enum err percent_decode(char *text)
{
    char *to = text;

    for (const char *from = text; *from != '\0'; from++, to++) {
        *to = *from;
        if (*from != '%')
            continue;
        if (!isxdigit((unsigned char)from[1]) || !isxdigit((unsigned char)from[2]) || (from[1] == '0' && from[2] == '0'))
            return malformed("write a % in the user or password as %25");
        *to = (char)strtol((char[]){from[1], from[2], '\0'}, NULL, 16);
        from += 2;
    }
    *to = '\0';
    return OK;
}

static enum err login_take(char *text, struct link_options *o)
{
    char *colon = strchr(text, ':'), *password = colon != NULL ? colon + 1 : text;

    if (colon != NULL) {
        *colon = '\0';
        TRY(percent_decode(text));
        o->user = text[0] != '\0' ? text : o->user;
    }
    TRY(percent_decode(password));
    o->password = password[0] != '\0' ? password : o->password;
    return OK;
}

static enum err address_take(char *text, struct link_options *o)
{
    bool bracketed = text[0] == '[';
    char *host = text + bracketed, *end = host + strcspn(host, bracketed ? "]" : ":"), *rest = end + (bracketed && *end != '\0');
    uint64_t port;

    if (bracketed && *end == '\0')
        return malformed("the ] of the IPv6 address is missing");
    if (*rest != '\0' && (*rest != ':' || !num_parse_u64(slice_str(rest + 1), &port) || port < 1 || port > 65535))
        return malformed("the port is not a number from 1 to 65535");
    if (*rest != '\0')
        o->port = rest + 1;
    *end = '\0';
    if (host[0] != '\0')
        o->host = host;
    return OK;
}

enum err link_url_parse(const char *url, char strings[LINK_URL_BYTES_MAX], struct link_options *io)
{
    const char *separator = strstr(url, "://");
    struct slice scheme = slice_of(url, separator != NULL ? (size_t)(separator - url) : 0);
    bool tls = slice_is(scheme, "rediss") || slice_is(scheme, "valkeys");
    struct link_options o = *io;
    char *at, *address, *path;

    if (separator == NULL || (!tls && !slice_is(scheme, "redis") && !slice_is(scheme, "valkey")))
        return malformed("the scheme is missing or unknown");
    if (strlen(separator + 3) >= LINK_URL_BYTES_MAX)
        return malformed("the URL is too long");
    memcpy(strings, separator + 3, strlen(separator + 3) + 1);
    at = strrchr(strings, '@');
    address = at != NULL ? at + 1 : strings;
    path = address + strcspn(address, "/?#");
    if (strcmp(path, "") != 0 && strcmp(path, "/") != 0 && strcmp(path, "/0") != 0)
        return malformed("leave out the database number and any parameters, because the commands work on all databases");
    *path = '\0';
    if (at != NULL) {
        *at = '\0';
        TRY(login_take(strings, &o));
    }
    TRY(address_take(address, &o));
    o.tls = o.tls || tls;
    *io = o;
    return OK;
}
