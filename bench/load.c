/*
 * load.c - a load generator that costs less than the servers it measures. One thread; epoll says who has replies, and
 * io_uring reads and writes for all of them in two system calls.
 *
 *   load -p PORT [-h ADDRESS] [-c CLIENTS] [-P PIPELINE] [-r KEYS] [-S SEED] [-s SECONDS | -n REQUESTS] COMMAND ARGUMENT...
 *   load -p PORT ... [-d VALUE_BYTES] GET|SET          short for GET key:__rand_int__ and SET key:__rand_int__ VALUE
 *
 * Each __rand_int__ becomes a random number below KEYS in twelve digits, as in redis-benchmark; __next_int__ counts the
 * requests, modulo KEYS; __same_int__ repeats the last of these numbers. __wide_int__ is any random number of twelve digits.
 * Each connection sends PIPELINE requests, reads all their replies and sends the next ones.
 * A request may be several commands, with the word ";" between them. The word __value__ becomes VALUE_BYTES bytes, of which the first half
 * is random in each request, so that it compresses to about half. Further options:
 *
 *   -z            __rand_int__ follows Zipf's law with the exponent 0.99. The smallest numbers are the most popular ones
 *   -Z            the same, but the popular numbers are scattered by a hash, as in YCSB
 *   -f FIRST      __next_int__ begins at this number
 *   -m PERCENT    there are two requests with the word "|" between them, and the second is sent PERCENT times in a hundred
 *
 * Prints one line, latencies from the write to the whole of the replies:
 *
 *   rate=98765.4 requests=1000000 seconds=10.125 p50_us=480 p90_us=610 p99_us=900 p999_us=1500 max_us=4000
 *
 * An error reply or a closed connection ends it with a message and status 1.
 */
#include "base/check.h"
#include "base/rng.h"
#include "base/words.h"
#include "server/net/ring.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum {
    CLIENTS_MAX = 60000,
    PIPELINE_MAX = 1000,
    VALUE_BYTES_MAX = 1 << 20,
    KEY_DIGITS = 12,
    WORDS_MAX = 1024,
    PLACES_MAX = 1024, /* in one request */
    INPUT_BYTES = 256 << 10,
    SLOT_BYTES = (4 << 10) + 192, /* not a power of two: they would share a set of the processor's cache */
    STEPS = 32,                   /* of a doubling of the latency: each bucket is 3 % wide */
    BUCKETS = 64 * STEPS,
};

struct client {
    int fd;
    unsigned awaited;         /* replies, and elements of the arrays that have begun */
    char *requests;           /* PIPELINE of them */
    size_t size, to_write;    /* bytes of the requests: all, and those not yet written */
    size_t to_skip;           /* bytes of a value that is being read */
    char line[64];            /* the beginning of a reply that came in two reads */
    size_t line_size;
    uint64_t sent_ns;
};

static struct {
    const char *address;
    unsigned port, clients, pipeline, second_percent;
    bool zipf, scattered;
    uint64_t keys, first, value_bytes, requests, seconds, seed;
} options = {.address = "127.0.0.1", .clients = 50, .pipeline = 1, .keys = 1000000, .value_bytes = 128, .seconds = 5, .seed = 1};

enum place_kind { PLACE_RANDOM, PLACE_NEXT, PLACE_SAME, PLACE_WIDE, PLACE_VALUE };

static const char *const number_names[PLACE_VALUE] = {"__rand_int__", "__next_int__", "__same_int__", "__wide_int__"};

struct pattern { /* Each request is a copy of a pattern, with its places filled in. */
    struct buf text;
    struct {
        size_t at;
        enum place_kind kind;
    } places[PLACES_MAX];
    size_t place_count;
    unsigned commands;
};

static struct rng rng;
static struct pattern patterns[2];
static uint64_t latencies[BUCKETS], sent, done, longest_ns;
static int poller;

[[noreturn]] static void fail(const char *what, const char *why)
{
    fprintf(stderr, "load: %s: %s\n", what, why);
    exit(1);
}

static uint64_t now_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

/* ---- Latencies ---- */

static unsigned bucket_of(uint64_t ns)
{
    unsigned doublings = 63 - (unsigned)__builtin_clzll(ns | STEPS);

    return (doublings - 5) * STEPS + (unsigned)(ns >> (doublings - 5)) % STEPS;
}

/* In microseconds: the middle of the bucket that the part is in. */
static double latency_at(double part)
{
    uint64_t seen = 0;
    unsigned i = 0;

    while (i < BUCKETS - 1 && (double)(seen += latencies[i]) < part * (double)done)
        i++;
    return ((double)(i % STEPS) + STEPS + 0.5) * (double)(1ull << (i / STEPS)) / 1000;
}

/* ---- Requests ---- */

/* What the turn's one system call has not taken, or everything where there is none. */
static void write_rest(struct client *c)
{
    while (c->to_write > 0) {
        ssize_t written = write(c->fd, c->requests + c->size - c->to_write, c->to_write);

        if (written < 0 && errno == EAGAIN)
            return; /* an event will say when there is room */
        if (written < 0)
            fail("write", strerror(errno));
        c->to_write -= (size_t)written;
    }
}

/* Inverts the continuous form of the distribution, in which key k has the mass between k + 0.5 and k + 1.5. */
static uint64_t zipf_key(void)
{
    const double power = 1 - 0.99, low = pow(0.5, power);
    static double high;
    struct rng hash;
    uint64_t rank;

    if (high == 0)
        high = pow((double)options.keys + 0.5, power);
    rank = (uint64_t)(pow(low + (high - low) * (double)(rng_next(&rng) >> 11) * 0x1p-53, 1 / power) + 0.5);
    rank = rank < 1 ? 0 : (rank - 1) % options.keys;
    if (!options.scattered)
        return rank;
    rng_seed(&hash, rank);
    return rng_below(&hash, options.keys);
}

static uint64_t number_for(enum place_kind kind)
{
    static uint64_t last;

    if (kind == PLACE_NEXT)
        last = (options.first + sent) % options.keys;
    else if (kind == PLACE_RANDOM)
        last = options.zipf ? zipf_key() : rng_below(&rng, options.keys);
    return kind == PLACE_WIDE ? rng_next(&rng) : last;
}

static void fill_place(char *to, enum place_kind kind)
{
    uint64_t key;

    if (kind == PLACE_VALUE) {
        for (size_t at = 0, end = options.value_bytes / 2; at < end; at += sizeof key) {
            key = rng_next(&rng);
            memcpy(to + at, &key, end - at < sizeof key ? end - at : sizeof key);
        }
        return;
    }
    key = number_for(kind);
    for (int d = KEY_DIGITS - 1; d >= 0; d--, key /= 10)
        to[d] = (char)('0' + key % 10);
}

static void next_requests(struct client *c, uint64_t now)
{
    bool copies = c->size == 0 || options.second_percent > 0; /* else the same pattern is there already */

    check(c->requests != NULL);
    if (options.requests > 0 && sent >= options.requests)
        return;
    c->size = c->awaited = 0;
    for (unsigned i = 0; i < options.pipeline; i++, sent++) {
        const struct pattern *p = &patterns[options.second_percent > 0 && rng_below(&rng, 100) < options.second_percent];

        if (copies)
            memcpy(c->requests + c->size, p->text.data, p->text.size);
        for (size_t k = 0; k < p->place_count; k++)
            fill_place(c->requests + c->size + p->places[k].at, p->places[k].kind);
        c->size += p->text.size;
        c->awaited += p->commands;
    }
    c->to_write = c->size;
    c->sent_ns = now;
}

/* ---- Replies, in RESP2 ---- */

/* `line` ends with CR LF, or with a zero byte where it was cut. */
static void end_line(struct client *c, const char *line)
{
    size_t count = 0;

    for (const char *digit = line + 1; *digit >= '0' && *digit <= '9'; digit++)
        count = count * 10 + (size_t)(*digit - '0');
    if (line[0] == '-')
        fail("reply", strndup(line, strcspn(line, "\r")));
    if (line[0] == '*')
        c->awaited += (unsigned)count;
    if (line[0] == '$' && line[1] != '-')
        c->to_skip = count + 2;
    else
        c->awaited--;
}

/* Takes a line or the beginning of one; returns the bytes used. */
static size_t take_line(struct client *c, const char *data, size_t size)
{
    size_t used = 1;

    while (used < size && data[used - 1] != '\n')
        used++;
    if (c->line_size == 0 && data[used - 1] == '\n') {
        end_line(c, data);
        return used;
    }
    for (size_t i = 0; i < used && c->line_size < sizeof c->line - 1; i++)
        c->line[c->line_size++] = data[i];
    if (data[used - 1] == '\n') {
        c->line[c->line_size] = '\0';
        c->line_size = 0;
        end_line(c, c->line);
    }
    return used;
}

static void take_replies(struct client *c, const char *data, size_t size)
{
    while (size > 0) {
        size_t used;

        if (c->awaited == 0)
            fail("reply", "more than was asked for");
        if (c->to_skip > 0) {
            used = size < c->to_skip ? size : c->to_skip;
            c->to_skip -= used;
            c->awaited -= c->to_skip == 0;
        } else {
            used = take_line(c, data, size);
        }
        data += used;
        size -= used;
    }
}

/* Until all is there, or the socket is empty: events come once for each change. */
static void read_rest(struct client *c)
{
    static char input[INPUT_BYTES];

    while (c->awaited > 0) {
        ssize_t got = read(c->fd, input, sizeof input);

        if (got < 0 && errno == EAGAIN)
            return;
        if (got <= 0)
            fail("read", got == 0 ? "the server has closed the connection" : strerror(errno));
        take_replies(c, input, (size_t)got);
    }
}

/* ---- A turn: what has come to many clients, and their next requests ---- */

static void note_latency(uint64_t ns)
{
    latencies[bucket_of(ns)] += options.pipeline;
    done += options.pipeline;
    if (ns > longest_ns)
        longest_ns = ns;
}

static uint64_t turn(struct ring *ring, const struct epoll_event *events, size_t count)
{
    static char slots[RING_MAX][SLOT_BYTES];
    struct ring_part in[RING_MAX], out[RING_MAX];
    struct client *answered[RING_MAX];
    size_t n = 0;
    uint64_t now;

    for (size_t i = 0; i < count; i++)
        in[i] = (struct ring_part){((struct client *)events[i].data.ptr)->fd, slots[i], SLOT_BYTES, -1};
    if (ring != NULL)
        ring_receive(ring, in, count);
    now = now_ns();
    for (size_t i = 0; i < count; i++) {
        struct client *c = events[i].data.ptr;

        if (c->awaited == 0) /* all requests have been sent */
            continue;
        write_rest(c);
        if (in[i].done > 0)
            take_replies(c, slots[i], (size_t)in[i].done);
        read_rest(c);
        if (c->awaited > 0)
            continue;
        note_latency(now - c->sent_ns);
        next_requests(c, now);
        out[n] = (struct ring_part){c->fd, c->requests, c->to_write, -1};
        answered[n++] = c;
    }
    if (ring != NULL)
        ring_send(ring, out, n);
    for (size_t i = 0; i < n; i++) {
        answered[i]->to_write -= out[i].done > 0 ? (size_t)out[i].done : 0;
        write_rest(answered[i]);
    }
    return now;
}

/* ---- Beginning and end ---- */

static void add_place(struct pattern *p, size_t at, enum place_kind kind)
{
    if (p->place_count == PLACES_MAX)
        fail("usage", "more than 256 numbers and values in a request");
    p->places[p->place_count].at = at;
    p->places[p->place_count++].kind = kind;
}

static void add_word(struct pattern *p, struct slice word, struct slice value)
{
    bool is_value = slice_is(word, "__value__");
    size_t at;

    words_add(&p->text, is_value ? value : word);
    at = p->text.size - 2 - (is_value ? value : word).size;
    if (is_value)
        add_place(p, at, PLACE_VALUE);
    for (size_t i = 0; i + KEY_DIGITS <= word.size; i++)
        for (enum place_kind kind = 0; kind < PLACE_VALUE; kind++)
            if (memcmp(word.data + i, number_names[kind], KEY_DIGITS) == 0)
                add_place(p, at + i, kind);
}

static void make_pattern(struct pattern *p, char **argv, size_t argc)
{
    static char bytes[VALUE_BYTES_MAX];
    const struct slice value = slice_of(bytes, options.value_bytes);
    struct slice words[WORDS_MAX] = {[1] = SLICE_LITERAL("key:__rand_int__"), [2] = value};

    if (argc == 0)
        fail("usage", "a request is empty");
    memset(bytes, '0', options.value_bytes);
    for (size_t i = 0; i < argc; i++)
        words[i] = slice_of(argv[i], strlen(argv[i]));
    if (argc == 1)
        argc = slice_is(words[0], "get") ? 2 : slice_is(words[0], "set") ? 3 : 1;
    for (size_t first = 0, end = 1; end <= argc; end++)
        if (end > first && (end == argc || slice_is(words[end], ";"))) {
            words_head(&p->text, end - first);
            for (; first < end; first++)
                add_word(p, words[first], value);
            p->commands++;
            first = end + 1;
        }
}

static void make_patterns(char **argv, size_t argc)
{
    size_t bar = 0;

    while (bar < argc && (options.second_percent == 0 || strcmp(argv[bar], "|") != 0))
        bar++;
    make_pattern(&patterns[0], argv, bar);
    if (options.second_percent > 0)
        make_pattern(&patterns[1], argv + bar + 1, bar < argc ? argc - bar - 1 : 0);
}

static void connect_client(struct client *c)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons((uint16_t)options.port)};
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLET, .data.ptr = c};
    int on = 1;

    if (inet_pton(AF_INET, options.address, &to.sin_addr) != 1)
        fail("an IPv4 address is needed", options.address);
    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (c->fd < 0 || connect(c->fd, (struct sockaddr *)&to, sizeof to) != 0)
        fail("connect", strerror(errno));
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    check(fcntl(c->fd, F_SETFL, O_NONBLOCK) == 0 && epoll_ctl(poller, EPOLL_CTL_ADD, c->fd, &event) == 0);
    c->requests = malloc((patterns[0].text.size + patterns[1].text.size) * options.pipeline);
    check(c->requests != NULL);
}

static uint64_t number_from(const char *text, uint64_t least, uint64_t most)
{
    char *end;
    unsigned long long value = strtoull(text, &end, 10);

    if (*end != '\0' || end == text || value < least || value > most)
        fail("not a number, or out of range", text);
    return value;
}

static uint64_t number(const char *text, uint64_t most)
{
    return number_from(text, 1, most);
}

static void read_options(int argc, char **argv)
{
    int letter;

    while ((letter = getopt(argc, argv, "+h:p:c:P:r:f:d:s:n:S:m:zZ")) != -1)
        switch (letter) {
        case 'h': options.address = optarg; break;
        case 'p': options.port = (unsigned)number(optarg, 65535); break;
        case 'c': options.clients = (unsigned)number(optarg, CLIENTS_MAX); break;
        case 'P': options.pipeline = (unsigned)number(optarg, PIPELINE_MAX); break;
        case 'r': options.keys = number(optarg, 1000000000000); break;
        case 'f': options.first = number_from(optarg, 0, 1000000000000); break;
        case 'd': options.value_bytes = number(optarg, VALUE_BYTES_MAX); break;
        case 's': options.seconds = number(optarg, 86400); break;
        case 'n': options.requests = number(optarg, UINT64_MAX); break;
        case 'S': options.seed = number(optarg, UINT64_MAX); break;
        case 'm': options.second_percent = (unsigned)number(optarg, 100); break;
        case 'z': options.zipf = true; break;
        case 'Z': options.zipf = options.scattered = true; break;
        default: exit(2);
        }
    if (options.port == 0 || optind == argc || argc - optind > WORDS_MAX)
        fail("usage", "load -p PORT [options] COMMAND ARGUMENT...; bench/load.c has the options");
}

int main(int argc, char **argv)
{
    struct epoll_event events[RING_MAX];
    struct client *clients;
    struct ring *ring = NULL;
    uint64_t began, now;
    double seconds;

    read_options(argc, argv);
    rng_seed(&rng, options.seed);
    make_patterns(argv + optind, (size_t)(argc - optind));
    poller = epoll_create1(0);
    clients = calloc(options.clients, sizeof *clients);
    check(poller >= 0 && clients != NULL);
    for (unsigned i = 0; i < options.clients; i++)
        connect_client(&clients[i]);
    if (ring_open(&ring) != OK)
        fprintf(stderr, "load: no io_uring, which makes this program the limit: %s\n", err_text());
    began = now = now_ns();
    for (unsigned i = 0; i < options.clients; i++) {
        next_requests(&clients[i], now);
        write_rest(&clients[i]);
    }
    while (options.requests > 0 ? done < options.requests : now - began < options.seconds * 1000000000) {
        int count = epoll_wait(poller, events, RING_MAX, 1000);

        check(count >= 0 || errno == EINTR);
        now = turn(ring, events, count > 0 ? (size_t)count : 0);
    }
    seconds = (double)(now - began) / 1e9;
    printf("rate=%.1f requests=%llu seconds=%.3f p50_us=%.0f p90_us=%.0f p99_us=%.0f p999_us=%.0f max_us=%.0f\n",
           (double)done / seconds, (unsigned long long)done, seconds, latency_at(0.5), latency_at(0.9),
           latency_at(0.99), latency_at(0.999), (double)longest_ns / 1000);
    return 0;
}
