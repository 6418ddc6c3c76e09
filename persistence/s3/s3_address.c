/*
 * s3_address.c - the settings have the names and the order of precedence that they have in the AWS command line interface.
 */
#include "persistence/s3/s3_address.h"

#include "base/num.h"

#include <stdio.h>

#define LOWER_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"

enum { ATTEMPTS_DEFAULT = 8, ATTEMPTS_MAX = 100, LABEL_BYTES_MAX = 63, BUCKET_BYTES_MAX = 255 };

static const char *first_of(const char *const *values, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (values[i] != NULL && values[i][0] != '\0')
            return values[i];
    return NULL;
}

#define FIRST_OF(...) first_of((const char *const[]){__VA_ARGS__}, sizeof((const char *const[]){__VA_ARGS__}) / sizeof(const char *))

static bool consists_of(const char *text, const char *characters)
{
    return text[strspn(text, characters)] == '\0';
}

static bool is_plain(const char *text)
{
    return consists_of(text, LOWER_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ-_./");
}

static enum err url_split(const char *url, char bucket[BUCKET_BYTES_MAX + 1], struct s3_address *a)
{
    const char *name = s3_is_url(url) ? url + strlen("s3://") : "";
    size_t size = strcspn(name, "/");
    const char *prefix = name[size] == '/' ? name + size + 1 : "";

    if (size == 0 || size > BUCKET_BYTES_MAX || !is_plain(name) || strlen(prefix) > sizeof a->prefix - 2)
        return err_set(ERR_INVALID, "%s: not s3://BUCKET/FOLDER with only letters, digits and -_./", url);
    snprintf(bucket, BUCKET_BYTES_MAX + 1, "%.*s", (int)size, name);
    snprintf(a->prefix, sizeof a->prefix, "%s%s", prefix, prefix[0] != '\0' && prefix[strlen(prefix) - 1] != '/' ? "/" : "");
    for (const char *part = a->prefix; *part != '\0'; part = strchr(part, '/') + 1)
        if (strncmp(part, "./", 2) == 0 || strncmp(part, "../", 3) == 0) /* HTTP resolves them in a path, but not in a listing's prefix */
            return err_set(ERR_INVALID, "%s: a folder in object storage cannot be named . or ..", url);
    return OK;
}

static bool fits_in_host_name(const char *bucket)
{
    size_t size = strlen(bucket);

    return size <= LABEL_BYTES_MAX && consists_of(bucket, LOWER_AND_DIGITS "-.") && strchr("-.", bucket[0]) == NULL &&
           strchr("-.", bucket[size - 1]) == NULL;
}

/* `host` is an endpoint without its scheme. */
static bool is_ip_address(const char *host)
{
    return host[0] == '[' || strspn(host, "0123456789.") >= strcspn(host, ":/");
}

static enum err base_format(const char *endpoint, const char *bucket, bool virtual_hosted, struct s3_address *a)
{
    const char *separator = strstr(endpoint, "://"), *host = separator != NULL ? separator + 3 : endpoint;
    const char *scheme = strncasecmp(endpoint, "https://", 8) == 0 ? "https" : "http";
    int host_size = (int)strlen(host), size;

    if (host_size > 0 && host[host_size - 1] == '/')
        host_size--;
    if (host_size == 0 || (separator != NULL && strncasecmp(endpoint, "http://", 7) != 0 && strncasecmp(endpoint, "https://", 8) != 0))
        return err_set(ERR_INVALID, "the endpoint %s is not a URL like https://host:port", endpoint);
    if (virtual_hosted && (!fits_in_host_name(bucket) || is_ip_address(host)))
        return err_set(ERR_INVALID, "virtual-hosted addressing is not possible, because %s.%.*s is not a host name: use path addressing",
                       bucket, (int)strcspn(host, ":/"), host);
    a->lacks_scheme = separator == NULL;
    if (virtual_hosted)
        size = snprintf(a->base, sizeof a->base, "%s://%s.%.*s/", scheme, bucket, host_size, host);
    else
        size = snprintf(a->base, sizeof a->base, "%s://%.*s/%s/", scheme, host_size, host, bucket);
    return size < (int)sizeof a->base ? OK : err_set(ERR_INVALID, "the URL of the endpoint is too long");
}

static const char *amazon_domain(const char *region)
{
    return strncmp(region, "cn-", 3) == 0 ? "amazonaws.com.cn" : "amazonaws.com";
}

static void sts_resolve(const struct s3_profile *p, struct s3_address *a)
{
    const char *endpoint = FIRST_OF(s3_environment("AWS_ENDPOINT_URL_STS"), s3_environment("AWS_ENDPOINT_URL"),
                                    s3_section_get(&p->services, "sts.endpoint_url"), s3_profile_get(p, "endpoint_url"));

    if (endpoint == NULL)
        snprintf(a->sts, sizeof a->sts, "https://sts.%s.%s", a->region, amazon_domain(a->region));
    else if (snprintf(a->sts, sizeof a->sts, "%s", endpoint) >= (int)sizeof a->sts)
        a->sts[0] = '\0';
}

static enum err base_resolve(const struct s3_options *o, const struct s3_profile *p, const char *bucket, struct s3_address *a)
{
    const char *endpoint = FIRST_OF(o->endpoint, s3_environment("AWS_ENDPOINT_URL_S3"), s3_environment("AWS_ENDPOINT_URL"),
                                    s3_section_get(&p->services, "s3.endpoint_url"), s3_profile_get(p, "endpoint_url"),
                                    s3_profile_get(p, "s3.endpoint_url"));
    const char *style =
        FIRST_OF(o->addressing, s3_environment("AWS_S3_ADDRESSING_STYLE"), s3_profile_get(p, "s3.addressing_style"), "auto");
    bool virtual_hosted = strcmp(style, "virtual") == 0;
    char amazon[128];

    if (!virtual_hosted && strcmp(style, "path") != 0 && strcmp(style, "auto") != 0)
        return err_set(ERR_INVALID, "the addressing style is '%s', but must be auto, path or virtual", style);
    if (endpoint != NULL)
        return base_format(endpoint, bucket, virtual_hosted, a);
    if (strcmp(style, "auto") == 0) /* Amazon's wildcard certificate does not match a bucket name with dots */
        virtual_hosted = fits_in_host_name(bucket) && strchr(bucket, '.') == NULL;
    snprintf(amazon, sizeof amazon, "https://s3.%s.%s", a->region, amazon_domain(a->region));
    return base_format(amazon, bucket, virtual_hosted, a);
}

enum err s3_address_resolve(const struct s3_options *o, const struct s3_profile *profile, struct s3_address *out)
{
    const char *region = FIRST_OF(o->region, s3_environment("AWS_REGION"), s3_environment("AWS_DEFAULT_REGION"),
                                  s3_profile_get(profile, "region"), "us-east-1");
    const char *ca_bundle = FIRST_OF(s3_environment("AWS_CA_BUNDLE"), s3_profile_get(profile, "ca_bundle"));
    const char *attempts = FIRST_OF(s3_environment("AWS_MAX_ATTEMPTS"), s3_profile_get(profile, "max_attempts"));
    struct s3_address a = {.attempts = 0};
    char bucket[BUCKET_BYTES_MAX + 1];
    uint64_t number = ATTEMPTS_DEFAULT;

    TRY(url_split(o->url, bucket, &a));
    if (!is_plain(region) || strchr(region, '/') != NULL || snprintf(a.region, sizeof a.region, "%s", region) >= (int)sizeof a.region)
        return err_set(ERR_INVALID, "'%s' is not the name of a region", region);
    if (ca_bundle != NULL && snprintf(a.ca_bundle, sizeof a.ca_bundle, "%s", ca_bundle) >= (int)sizeof a.ca_bundle)
        return err_set(ERR_INVALID, "AWS_CA_BUNDLE: the path is too long");
    if (attempts != NULL && (!num_parse_u64(slice_str(attempts), &number) || number < 1 || number > ATTEMPTS_MAX))
        return err_set(ERR_INVALID, "AWS_MAX_ATTEMPTS or max_attempts is '%s', but must be from 1 to %d", attempts, ATTEMPTS_MAX);
    a.attempts = (int)number;
    TRY(base_resolve(o, profile, bucket, &a));
    sts_resolve(profile, &a);
    *out = a;
    return OK;
}
