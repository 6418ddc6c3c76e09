/*
 * bus_settings.c - turns cluster-secret, tls-cluster and their companions into a policy.
 */
#include "server/cluster/bus_settings.h"

#include "server/conf/bus_directives.h"

void bus_settings_read(struct config *c, struct bus_policy *out)
{
    struct buf secret = {0};
    char **accepted;
    const size_t count = config_words(c, "cluster-secret-accept", &accepted);

    *out = (struct bus_policy){.tls = config_bool(c, "tls-cluster"), .tls_is_optional = config_bool(c, "tls-cluster-optional")};
    out->keys.items[out->keys.count++] = bus_key_of(config_string(c, "cluster-secret", &secret));
    for (size_t i = 0; i < count; i++) {
        const struct bus_key key = bus_key_of(accepted[i]);

        if (!bus_keys_have(&out->keys, &key))
            out->keys.items[out->keys.count++] = key;
    }
    config_words_free(accepted, count);
    buf_free(&secret);
}

static bool has_ca(struct config *c)
{
    struct buf text = {0};
    const bool has = config_string(c, "tls-ca-cert-file", &text)[0] != '\0' || config_string(c, "tls-ca-cert-dir", &text)[0] != '\0';

    buf_free(&text);
    return has;
}

static const char *state_word(bool is_on, bool is_changing)
{
    return is_changing ? "changing" : is_on ? "on" : "off";
}

void bus_settings_print_info(struct config *c, struct bus *b, struct buf *out)
{
    struct bus_policy p;
    struct bus_status status;

    bus_report(b, &p, &status);
    buf_append_format(out, "bus_open:%d\r\n", bus_keys_have(&p.keys, &(struct bus_key){0}) && !(p.tls && !p.tls_is_optional && has_ca(c)));
    buf_append_format(out, "bus_secret:%s\r\n", state_word(p.keys.items[0].is_set, p.keys.count > 1));
    buf_append_format(out, "bus_tls:%s\r\n", state_word(p.tls, p.tls_is_optional));
    buf_append_format(out, "bus_renewing_links:%d\r\n", status.is_renewing);
    buf_append_format(out, "bus_auth_failures:%llu\r\n", (unsigned long long)status.failures);
    buf_append_format(out, "bus_last_auth_failure:%s\r\n", status.last_failure);
    buf_append_str(out, "bus_command_line:");
    bus_directives_list_arguments(c, out);
    buf_append_str(out, "\r\n");
}
