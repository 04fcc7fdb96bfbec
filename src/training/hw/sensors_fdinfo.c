#include "training/hw/sensors_fdinfo.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/link.h"
#include "foundations/base/text.h"
#include "foundations/base/text_view.h"

/* A desktop has too many descriptors to search them all every second. So only young processes are
   searched every time, and the others take turns. */
enum { YOUNG_S = 60, TURNS = 8, FILE_MAX_BYTES = 16384, PATH_SIZE = 2 * GM_SENSORS_PATH_SIZE };

struct search {
    struct gm_fdinfo *fdinfo;
    const char *proc, *folder;
    uint64_t now_ns;
};

/* Returns whether a GPU engine is left out of the load: the video engines, which a film uses but
   the worker does not, and AMD's copy engine. */
static bool is_video_or_copy_engine(const char *engine)
{
    static const char *const starts[] = {"dec",   "enc", "jpeg", "vpe",
                                         "video", "vcs", "vecs", "dma"};
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        if (gm_text_starts_with(engine, starts[i]))
            return true;
    }
    return false;
}

/* Parses one line of an fdinfo file, and returns whether it held the client's id. */
static bool fdinfo_line_parse(char *line, struct gm_fdinfo_client *client, uint64_t *legacy_bytes)
{
    const char *key = gm_text_cut(&line, ':');
    char *unit;
    if (line == NULL)
        return false;
    const uint64_t value = strtoull(line, &unit, 10);
    const uint64_t bytes = value << (strstr(unit, "MiB") ? 20 : strstr(unit, "KiB") ? 10 : 0);
    if (gm_text_starts_with(key, "drm-resident-vram") ||
        gm_text_starts_with(key, "drm-resident-local"))
        client->memory_bytes += bytes;
    else if (strcmp(key, "drm-memory-vram") == 0)
        *legacy_bytes = bytes;
    else if (gm_text_starts_with(key, "drm-total-cycles-"))
        client->clock = value;
    else if ((gm_text_starts_with(key, "drm-engine-") || gm_text_starts_with(key, "drm-cycles-")) &&
             !gm_text_starts_with(key, "drm-engine-capacity-") &&
             !is_video_or_copy_engine(key + strlen("drm-engine-")))
        client->busy += value;
    if (strcmp(key, "drm-client-id") != 0)
        return false;
    client->id = value;
    return true;
}

/* Reads a descriptor's fdinfo if it belongs to this GPU. The link is checked first, because reading
   the fdinfo of another GPU would wake that one. */
static bool client_read(const struct search *search, uint32_t pid, uint32_t fd,
                        struct gm_fdinfo_client *out)
{
    char path[PATH_SIZE], target[GM_SENSORS_TEXT_SIZE];
    (void)snprintf(path, sizeof path, "%s/%u/fd/%u", search->proc, pid, fd);
    if (!gm_link_read(path, target, sizeof target) || !gm_text_starts_with(target, "/dev/dri/"))
        return false;
    (void)snprintf(path, sizeof path, "%s/drm/%s", search->folder, gm_path_name(target));
    if (!gm_path_exists(path))
        return false;
    (void)snprintf(path, sizeof path, "%s/%u/fdinfo/%u", search->proc, pid, fd);
    *out = (struct gm_fdinfo_client){.pid = pid, .fd = fd, .clock = search->now_ns};
    struct gm_buf text;
    uint64_t legacy_bytes = 0;
    bool found = false;
    gm_buf_init(&text, FILE_MAX_BYTES);
    const bool readable = gm_file_read(path, &text, NULL) == GM_OK;
    gm_buf_append(&text, "", 1);
    for (char *rest = readable && text.status == GM_OK ? (char *)text.data : NULL; rest != NULL;)
        found = fdinfo_line_parse(gm_text_cut(&rest, '\n'), out, &legacy_bytes) || found;
    gm_buf_fini(&text);
    out->memory_bytes = gm_u64_max(out->memory_bytes, legacy_bytes);
    return found;
}

static void process_search(const struct search *search, uint32_t pid)
{
    struct gm_fdinfo *fdinfo = search->fdinfo;
    char path[PATH_SIZE];
    struct gm_names fds;
    (void)snprintf(path, sizeof path, "%s/%u/fd", search->proc, pid);
    (void)gm_dir_list(path, &fds, NULL);
    for (size_t i = 0; i < fds.count && fdinfo->count < GM_FDINFO_CLIENTS_MAX; i++) {
        struct gm_fdinfo_client *client = &fdinfo->clients[fdinfo->count];
        bool is_new = client_read(search, pid, (uint32_t)strtoul(fds.names[i], NULL, 10), client);
        for (uint32_t known = 0; known < fdinfo->count && is_new; known++)
            is_new = fdinfo->clients[known].id != client->id;
        fdinfo->count += is_new;
    }
    gm_names_fini(&fds);
}

/* Searches processes for GPU clients. The timestamp of /proc/PID is that of its first access, which
   is soon after the process started, so it serves as the age. */
static void processes_search(const struct search *search, bool all)
{
    const uint32_t turn = search->fdinfo->turn++ % TURNS;
    const uint64_t unix_s = gm_clock_unix_s();
    struct gm_names names;
    (void)gm_dir_list(search->proc, &names, NULL);
    for (size_t i = 0; i < names.count; i++) {
        const uint32_t pid = (uint32_t)strtoul(names.names[i], NULL, 10);
        char path[PATH_SIZE];
        struct gm_file_info info;
        (void)snprintf(path, sizeof path, "%s/%u", search->proc, pid);
        if (pid != 0 &&
            (all || pid % TURNS == turn ||
             (gm_path_info(path, &info, NULL) == GM_OK && info.written_unix_s + YOUNG_S >= unix_s)))
            process_search(search, pid);
    }
    gm_names_fini(&names);
}

/* Reads a known client again, and returns false if it is gone. Its busy counter may briefly go
   backwards, in which case the larger value is kept. */
static bool client_update(const struct search *search, struct gm_fdinfo_client *client,
                          uint32_t *percent)
{
    struct gm_fdinfo_client now;
    if (!client_read(search, client->pid, client->fd, &now) || now.id != client->id)
        return false;
    now.busy = gm_u64_max(now.busy, client->busy);
    if (now.clock > client->clock)
        *percent = (uint32_t)gm_u64_min(
            (now.busy - client->busy) * 100 / (now.clock - client->clock), 100);
    *client = now;
    return true;
}

bool gm_fdinfo_read(struct gm_fdinfo *fdinfo, const struct gm_sensors *sensors, const char *folder,
                    uint64_t now_ns, struct gm_sensors_programs *out)
{
    const struct search search = {fdinfo, sensors->proc, folder, now_ns};
    const bool first = fdinfo->read_ns == 0 || now_ns - fdinfo->read_ns > GM_SENSORS_RETRY_NS;
    uint32_t percents[GM_FDINFO_CLIENTS_MAX] = {0}, kept = 0;
    bool timed = false;
    for (uint32_t i = 0; i < fdinfo->count && !first; i++) {
        if (client_update(&search, &fdinfo->clients[i], &percents[kept]))
            fdinfo->clients[kept++] = fdinfo->clients[i];
    }
    fdinfo->count = kept;
    fdinfo->read_ns = now_ns;
    process_search(&search, sensors->own_pid);
    processes_search(&search, first);
    for (uint32_t i = 0; i < fdinfo->count; i++) {
        const struct gm_fdinfo_client *client = &fdinfo->clients[i];
        struct gm_sensors_program *program = gm_sensors_program_of(out, client->pid);
        if (program == NULL)
            continue;
        program->own = client->pid == sensors->own_pid;
        program->memory_bytes += client->memory_bytes;
        program->percent += percents[i];
        timed = timed || (program->own && i < kept && client->busy > 0);
    }
    out->known = out->count > 0;
    return timed;
}
