/*
 * bus_directives.c - the shapes of cluster-secret and cluster-secret-accept. No message quotes a value.
 */
#include "server/conf/bus_directives.h"

#include "cluster/model/bus_secret.h"
#include "server/conf/config_priv.h"
#include "server/conf/shape.h"

enum err bus_directives_shape_secret(struct slice old, char *const *words, size_t count, struct buf *text, int64_t *number)
{
    (void)old;
    (void)count;
    *number = 0;
    if (words[0][0] != '\0')
        TRY(bus_secret_check(words[0]));
    buf_append_str(text, words[0]);
    return OK;
}

enum err bus_directives_shape_accepted(struct slice old, char *const *words, size_t count, struct buf *text, int64_t *number)
{
    (void)old;
    *number = 0;
    if (count == 1 && words[0][0] == '\0')
        return OK;
    if (count > BUS_SECRET_ACCEPTED_MAX)
        return err_set(ERR_INVALID, "at most %d further secrets can be accepted", BUS_SECRET_ACCEPTED_MAX);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(words[i], BUS_SECRET_NONE) != 0)
            TRY(bus_secret_check(words[i]));
        shape_word(text, words[i]);
    }
    return OK;
}

void bus_directives_list_arguments(const struct config *c, struct buf *out)
{
    static const char *const names[] = {"cluster-secret", "cluster-secret-accept", "tls-cluster", "tls-cluster-optional",
                                        "tls-replication"};
    const size_t start = out->size;

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (c->values[config_index(names[i])].is_argument)
            buf_append_format(out, "%s%s", out->size > start ? "," : "", names[i]);
}
