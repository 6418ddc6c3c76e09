/*
 * secret.c - see secret.h.
 */
#include "server/conf/secret.h"

#include <ctype.h>

#include "server/conf/config.h"

bool secret_is_directive(struct slice name)
{
    size_t option = option_find(name);

    return option != SIZE_MAX && (option_table[option].flags & OPTION_SECRET) != 0;
}

static struct slice first_name(struct slice line)
{
    size_t from = 0, to;

    while (from < line.size && !isalnum(line.data[from]))
        from++;
    for (to = from; to < line.size && (isalnum(line.data[to]) || line.data[to] == '-' || line.data[to] == '_' || line.data[to] == '.');)
        to++;
    return slice_of(line.data + from, to - from);
}

/* The table cannot tell for a misspelled name, or for a TOML key without its table. */
static bool looks_secret(struct slice line)
{
    static const char *const signs[] = {"pas", "auth", "token", "secret", " >"};

    for (size_t i = 0; i < sizeof signs / sizeof *signs; i++)
        if (slice_contains(line, signs[i]))
            return true;
    return false;
}

size_t secret_visible_bytes(struct slice line)
{
    struct slice name = line.size > 0 ? first_name(line) : line;
    bool is_secret = name.size > 0 && (option_find(name) != SIZE_MAX ? secret_is_directive(name) : looks_secret(line));

    return is_secret ? (size_t)(name.data - line.data) + name.size : line.size;
}

void secret_erase_arguments(int argc, char **argv)
{
    bool is_secret = false;

    for (int i = 1; i < argc; i++) {
        struct slice name = first_name(slice_str(argv[i]));
        char *value = argv[i];

        if (strncmp(argv[i], "--", 2) == 0 && option_find(name) != SIZE_MAX) {
            is_secret = secret_is_directive(name);
            value += 2 + name.size;
            value += *value != '\0'; /* the value may follow in the same argument, after a space or = */
        }
        if (is_secret)
            memset(value, '*', strlen(value));
    }
}
