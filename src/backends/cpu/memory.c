#include "backends/cpu/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/file.h"
#include "foundations/base/os/machine.h"

enum { PATH_SIZE = 1024, FILE_SIZE = 32, LINE_SIZE = 96 };

/* Returns the number after `key` at the start of a line, or `otherwise`, as for "max". */
static uint64_t number_read(const char *folder, const char *file_name, const char *key,
                            uint64_t otherwise)
{
    char path[PATH_SIZE + FILE_SIZE];
    char line[LINE_SIZE];
    snprintf(path, sizeof path, "%s/%s", folder, file_name);
    struct gm_file *file;
    if (gm_file_open(path, GM_FILE_READ | GM_FILE_STDIO, &file, NULL) != GM_OK)
        return otherwise;
    bool found = false;
    while (!found && fgets(line, sizeof line, gm_file_stdio(file)) != NULL)
        found = strncmp(line, key, strlen(key)) == 0;
    gm_file_close(&file);
    if (!found)
        return otherwise;
    char *end;
    unsigned long long number = strtoull(line + strlen(key), &end, 10);
    return end == line + strlen(key) ? otherwise : number;
}

/* Measures the group in one folder. UINT64_MAX means that it has no limit. */
typedef uint64_t group_measure(const char *folder, bool version_1);

static uint64_t group_limit(const char *folder, bool version_1)
{
    return number_read(folder, version_1 ? "memory.limit_in_bytes" : "memory.max", "", UINT64_MAX);
}

/* The lists of file pages leave out shared memory and tmpfs, which cannot be reclaimed. */
static uint64_t group_free(const char *folder, bool version_1)
{
    const uint64_t limit = gm_u64_min(group_limit(folder, version_1),
                                      number_read(folder, "memory.high", "", UINT64_MAX));
    if (limit == UINT64_MAX)
        return limit;
    const char *const stat = "memory.stat";
    const uint64_t cache =
        number_read(folder, stat, version_1 ? "total_active_file " : "active_file ", 0) +
        number_read(folder, stat, version_1 ? "total_inactive_file " : "inactive_file ", 0) +
        number_read(folder, stat, "slab_reclaimable ", 0);
    uint64_t used =
        number_read(folder, version_1 ? "memory.usage_in_bytes" : "memory.current", "", 0);
    used -= gm_u64_min(used, cache);
    return limit - gm_u64_min(limit, used);
}

/* From root/mount/group up to root/mount, which in a container is often its own group. */
static uint64_t limit_upwards(const char *root, const char *mount, const char *group,
                              group_measure *measure)
{
    char folder[PATH_SIZE];
    int length = snprintf(folder, sizeof folder, "%s%s%s", root, mount, group);
    uint64_t least = UINT64_MAX;
    if (length < 0 || (size_t)length >= sizeof folder)
        return least;
    while (strlen(folder) >= strlen(root) + strlen(mount)) {
        uint64_t limit = measure(folder, strcmp(mount, "/memory") == 0);
        least = limit < least ? limit : least;
        char *slash = strrchr(folder, '/');
        if (slash == NULL)
            break;
        *slash = '\0';
    }
    return least;
}

/* A line of /proc/self/cgroup, "number:controllers:/group". Version 2 has no controllers there, and
   is mounted at the root or, beside version 1, below it. */
static uint64_t limit_of_line(char *line, const char *root, group_measure *measure)
{
    char *controllers = strchr(line, ':');
    char *group = controllers == NULL ? NULL : strchr(controllers + 1, ':');
    if (group == NULL)
        return UINT64_MAX;
    *group++ = '\0';
    controllers++;
    if (strcmp(controllers, "memory") == 0)
        return limit_upwards(root, "/memory", group, measure);
    if (controllers[0] != '\0')
        return UINT64_MAX;
    uint64_t alone = limit_upwards(root, "", group, measure);
    uint64_t beside = limit_upwards(root, "/unified", group, measure);
    return alone < beside ? alone : beside;
}

static uint64_t groups_least(const char *proc_cgroup, const char *root, group_measure *measure)
{
    uint64_t least = UINT64_MAX;
    struct gm_file *file;
    const bool opened =
        gm_file_open(proc_cgroup, GM_FILE_READ | GM_FILE_STDIO, &file, NULL) == GM_OK;
    char line[PATH_SIZE];
    while (opened && fgets(line, sizeof line, gm_file_stdio(file)) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        uint64_t limit = limit_of_line(line, root, measure);
        least = limit < least ? limit : least;
    }
    gm_file_close(&file);
    return least;
}

uint64_t gm_cpu_memory_groups_bytes(const char *proc_cgroup, const char *root)
{
    return groups_least(proc_cgroup, root, group_limit);
}

uint64_t gm_cpu_memory_groups_free_bytes(const char *proc_cgroup, const char *root)
{
    return groups_least(proc_cgroup, root, group_free);
}

uint64_t gm_cpu_memory_limit_bytes(void)
{
    uint64_t machine = gm_machine_memory_bytes();
    uint64_t groups = gm_cpu_memory_groups_bytes("/proc/self/cgroup", "/sys/fs/cgroup");
    return machine == 0 || groups < machine ? groups : machine;
}
