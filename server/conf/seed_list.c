/*
 * seed_list.c - checks only the spelling of seeds, because their names need not resolve yet.
 */
#include "server/conf/seed_list.h"

#include "server/conf/shape.h"

#include <arpa/inet.h>
#include <stdio.h>

bool seed_list_parse(const char *word, uint16_t port, struct net_endpoint *out)
{
    char text[NET_ENDPOINT_TEXT_SIZE + 8];
    const size_t size = strlen(word);
    struct in6_addr address;

    if (size == 0 || size >= NET_ENDPOINT_TEXT_SIZE)
        return false;
    if (inet_pton(AF_INET6, word, &address) == 1)
        snprintf(text, sizeof text, "[%s]:%u", word, port);
    else if (strchr(word, ':') == NULL || word[size - 1] == ']')
        snprintf(text, sizeof text, "%s:%u", word, port);
    else
        snprintf(text, sizeof text, "%s", word);
    return net_endpoint_parse(slice_str(text), out);
}

/* A word may hold several seeds, as it does when the whole list is in quotes. */
enum err seed_list_shape(struct slice old, char *const *words, size_t count, struct buf *text, int64_t *number)
{
    (void)old;
    *number = 0;
    for (size_t i = 0; i < count; i++) {
        for (const char *at = words[i]; *(at += strspn(at, " ")) != '\0'; at += strcspn(at, " ")) {
            char word[NET_ENDPOINT_TEXT_SIZE + 1];
            struct net_endpoint seed;

            snprintf(word, sizeof word, "%.*s", (int)strcspn(at, " "), at);
            if (!seed_list_parse(word, 1, &seed))
                return err_set(ERR_INVALID, "each seed must be HOST or HOST:PORT, with spaces between them");
            if (++*number > SEED_LIST_MAX)
                return err_set(ERR_INVALID, "there may be at most %d seeds", SEED_LIST_MAX);
            shape_word(text, word);
        }
    }
    return OK;
}
