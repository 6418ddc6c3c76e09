/*
 * fuzz_proxy.c - the address in PROXY CLIENT, and the master's replies to it. Only a final OK may let a client's bytes pass.
 */
#include "base/check.h"
#include "server/client/peer.h"
#include "server/proxy/introduction.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void judge(struct slice bytes, bool logs_in)
{
    struct buf replies = {0};
    struct slice error;
    enum introduction result;
    size_t lines = 0;

    buf_append_slice(&replies, bytes);
    result = introduction_judge(&replies, logs_in, &error);
    for (size_t i = 0; i < bytes.size; i++)
        lines += bytes.data[i] == '\n';
    check(result != INTRODUCTION_INCOMPLETE || bytes.size < INTRODUCTION_BYTES_MAX);
    check(result != INTRODUCTION_ACCEPTED || (lines == 1u + logs_in && slice_contains(bytes, "+OK")));
    check(memchr(error.data, '\n', error.size) == NULL);
    buf_free(&replies);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char address[64], again[64];
    bool is_loopback, is_still;

    judge(slice_of(data, size), false);
    judge(slice_of(data, size), true);
    if (peer_parse(slice_of(data, size), address, &is_loopback))
        check(peer_parse(slice_str(address), again, &is_still) && strcmp(address, again) == 0 && is_still == is_loopback);
    return 0;
}
