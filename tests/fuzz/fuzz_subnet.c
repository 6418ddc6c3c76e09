/*
 * fuzz_subnet.c - lists of networks. One that is accepted contains the address that its first item begins with.
 */
#include "base/check.h"
#include "base/net/subnet.h"

#include <arpa/inet.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    union {
        struct sockaddr_storage any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } address = {0};
    struct subnet_list list = {0};
    char first[INET6_ADDRSTRLEN] = "";

    if (subnet_list_parse(slice_of(data, size), &list) == OK) {
        memcpy(first, data, size < sizeof first ? size : sizeof first - 1);
        first[strcspn(first, "/,")] = '\0';
        address.any.ss_family = inet_pton(AF_INET, first, &address.v4.sin_addr) == 1 ? AF_INET : AF_INET6;
        check(address.any.ss_family == AF_INET || inet_pton(AF_INET6, first, &address.v6.sin6_addr) == 1);
        check(subnet_list_has(&list, &address.any));
    }
    subnet_list_fini(&list);
    return 0;
}
