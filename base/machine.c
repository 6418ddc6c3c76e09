/*
 * machine.c - control groups, read from /proc/self/cgroup and /sys/fs/cgroup.
 *
 * A group is bound by its own limit and by those of the groups around it. Inside a container the path that /proc names may not
 * exist below /sys: what is seen there begins with the container's own group, so every part of the path is tried up to the top.
 */
#include "base/machine.h"

#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysinfo.h>
#include <unistd.h>

enum { CORES_MAX = 8192, LINE_BYTES = 512 };

/* The first line of a group's file; false: there is none. */
static bool read_line(const char *folder, const char *group, const char *name, char line[LINE_BYTES])
{
    char path[PATH_MAX];
    FILE *file;
    bool read;

    if (snprintf(path, sizeof path, "%s%s/%s", folder, group, name) >= (int)sizeof path || (file = fopen(path, "re")) == NULL)
        return false;
    read = fgets(line, LINE_BYTES, file) != NULL;
    fclose(file);
    return read;
}

/* Bytes; `max` and the huge number of version 1 are no limit. */
static void limit_memory(const char *folder, const char *group, const char *name, struct machine *m)
{
    char line[LINE_BYTES], *end;

    if (read_line(folder, group, name, line)) {
        unsigned long long bytes = strtoull(line, &end, 10);

        if (end != line && bytes > 0 && bytes < m->memory_bytes)
            m->memory_bytes = bytes;
    }
}

/* Microseconds of processor time in each period; a started core counts. */
static void limit_cores(long long quota_us, long long period_us, struct machine *m)
{
    if (quota_us > 0 && period_us > 0 && (unsigned long long)((quota_us - 1) / period_us + 1) < m->cores)
        m->cores = (size_t)((quota_us - 1) / period_us + 1);
}

static void limit_by(const char *folder, const char *group, struct machine *m)
{
    char line[LINE_BYTES];
    long long quota_us, period_us;

    limit_memory(folder, group, "memory.max", m);
    limit_memory(folder, group, "memory.high", m);
    limit_memory(folder, group, "memory.limit_in_bytes", m);
    if (read_line(folder, group, "cpu.max", line) && sscanf(line, "%lld %lld", &quota_us, &period_us) == 2)
        limit_cores(quota_us, period_us, m);
    if (read_line(folder, group, "cpu.cfs_quota_us", line) && sscanf(line, "%lld", &quota_us) == 1 &&
        read_line(folder, group, "cpu.cfs_period_us", line) && sscanf(line, "%lld", &period_us) == 1)
        limit_cores(quota_us, period_us, m);
}

/* The group and all around it, in the folder where a hierarchy is mounted. */
static void limit_by_all(const char *root, const char *hierarchy, const char *path, struct machine *m)
{
    char folder[PATH_MAX], group[PATH_MAX];
    char *cut;

    if (snprintf(folder, sizeof folder, "%s/sys/fs/cgroup%s", root, hierarchy) >= (int)sizeof folder)
        return;
    snprintf(group, sizeof group, "%s", strcmp(path, "/") == 0 ? "" : path);
    limit_by(folder, group, m);
    while ((cut = strrchr(group, '/')) != NULL) {
        *cut = '\0';
        limit_by(folder, group, m);
    }
}

void machine_limit(const char *root, struct machine *m)
{
    char path[PATH_MAX], line[PATH_MAX];
    FILE *file;

    if (snprintf(path, sizeof path, "%s/proc/self/cgroup", root) >= (int)sizeof path || (file = fopen(path, "re")) == NULL)
        return;
    while (fgets(line, sizeof line, file) != NULL) { /* number:controllers:path */
        char *controllers = strchr(line, ':'), *group = controllers != NULL ? strchr(controllers + 1, ':') : NULL, *word, *rest;

        if (group == NULL)
            continue;
        *controllers++ = *group++ = '\0';
        group[strcspn(group, "\n")] = '\0';
        if (*controllers == '\0') { /* version 2, alone or beside version 1 */
            limit_by_all(root, "", group, m);
            limit_by_all(root, "/unified", group, m);
            continue;
        }
        for (word = strtok_r(controllers, ",", &rest); word != NULL; word = strtok_r(NULL, ",", &rest)) {
            char hierarchy[64];

            if (strcmp(word, "memory") == 0 || strcmp(word, "cpu") == 0) {
                snprintf(hierarchy, sizeof hierarchy, "/%s", word);
                limit_by_all(root, hierarchy, group, m);
            }
        }
    }
    fclose(file);
}

static size_t cores_allowed(void)
{
    size_t size = CPU_ALLOC_SIZE(CORES_MAX), count = 0;
    cpu_set_t *set = CPU_ALLOC(CORES_MAX);
    long online = sysconf(_SC_NPROCESSORS_ONLN);

    if (set != NULL && sched_getaffinity(0, size, set) == 0)
        count = (size_t)CPU_COUNT_S(size, set);
    CPU_FREE(set);
    return count > 0 ? count : online > 0 ? (size_t)online : 1;
}

struct machine machine_here(void)
{
    struct machine m = {.cores = cores_allowed()};
    struct sysinfo all;

    sysinfo(&all);
    m.memory_bytes = (uint64_t)all.totalram * all.mem_unit;
    machine_limit("", &m);
    return m;
}

int machine_resident_open(void)
{
    return open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
}

struct machine_resident machine_resident_read(int fd)
{
    uint64_t page_bytes = (uint64_t)sysconf(_SC_PAGESIZE);
    unsigned long pages, resident, of_files;
    char text[128] = "";

    if (fd < 0 || pread(fd, text, sizeof text - 1, 0) <= 0 || sscanf(text, "%lu %lu %lu", &pages, &resident, &of_files) != 3)
        return (struct machine_resident){0};
    return (struct machine_resident){.bytes = resident * page_bytes, .anonymous_bytes = (resident - of_files) * page_bytes};
}

struct machine_resident machine_resident(void)
{
    int fd = machine_resident_open();
    struct machine_resident resident = machine_resident_read(fd);

    if (fd >= 0)
        close(fd);
    return resident;
}
