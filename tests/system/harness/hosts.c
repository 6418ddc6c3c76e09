/*
 * hosts.c - a name service that a test controls: preloaded, it answers getaddrinfo for names that end in ".test" from the folder
 * $HOSTS_FOLDER. A file with the name holds its addresses, one per line. While a file "stalled" exists, such lookups block.
 */
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

typedef int getaddrinfo_fn(const char *, const char *, const struct addrinfo *, struct addrinfo **);

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **out)
{
    getaddrinfo_fn *real = (getaddrinfo_fn *)dlsym(RTLD_NEXT, "getaddrinfo");
    const char *folder = getenv("HOSTS_FOLDER"), *ending = name != NULL ? strrchr(name, '.') : NULL;
    struct addrinfo **end = out;
    char path[4096], address[64];
    FILE *file;

    if (folder == NULL || ending == NULL || strcmp(ending, ".test") != 0 || (hints != NULL && (hints->ai_flags & AI_NUMERICHOST) != 0))
        return real(name, service, hints, out);
    snprintf(path, sizeof path, "%s/stalled", folder);
    while (access(path, F_OK) == 0)
        usleep(10000);
    snprintf(path, sizeof path, "%s/%s", folder, name);
    file = fopen(path, "re");
    if (file == NULL)
        return EAI_NONAME;
    *out = NULL;
    while (fscanf(file, "%63s", address) == 1 && real(address, service, hints, end) == 0)
        while (*end != NULL)
            end = &(*end)->ai_next;
    fclose(file);
    return *out != NULL ? 0 : EAI_NONAME;
}
