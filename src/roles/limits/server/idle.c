#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/os/posted.h"
#include "roles/limits/server/read.h"

enum {
    STALE_S = 10, /* An idle report that has not been renewed for this long is ignored. */
    /* Linux records a terminal's last input only to a multiple of this many seconds. */
    TTY_GRAIN_S = 8,
    SOCKETS_BYTES = 4 << 20,
};

bool gm_idle_is_fresh(uint64_t written_unix_s, uint64_t unix_s)
{
    return written_unix_s <= unix_s + STALE_S && written_unix_s + STALE_S >= unix_s;
}

static void latest_time_update(uint64_t *last_s, uint64_t at_s)
{
    if (at_s > *last_s)
        *last_s = at_s;
}

/* Reads the file in which the service of idle_detect, a program that watches desktops, posts when
   it last wrote and when somebody was last active. Any user could post that file, so its owner is
   checked. */
static bool idle_detect_read(const char *root, uint64_t unix_s, uint64_t *last_s)
{
    char path[GM_READ_PATH_SIZE];
    struct gm_poster poster;
    int64_t times[2];
    (void)snprintf(path, sizeof path, "%s/dev/shm/idle_detect_shmem", root);
    if (!gm_posted_file_read(path, times, sizeof times, &poster) ||
        !(poster.is_us || poster.is_system) || times[1] <= 0 ||
        !gm_idle_is_fresh((uint64_t)times[0], unix_s))
        return false;
    latest_time_update(last_s, (uint64_t)times[1]);
    return true;
}

/* Returns whether a user's idle report counts, and marks that user's sessions in `reported`. It
   counts if one of them is in use. If the user has no session, it counts only for the worker's own
   user. */
static bool idle_report_applies(const struct gm_logind *logind, const struct gm_poster *poster,
                                bool *reported)
{
    bool listed = false, in_use = false;
    for (uint32_t i = 0; i < logind->session_count; i++) {
        if (logind->sessions[i].user != poster->user)
            continue;
        reported[i] = listed = true;
        in_use = in_use || logind->sessions[i].in_use;
    }
    return listed ? in_use : poster->is_us;
}

/* Reads the desktops' idle reports, and returns whether they cover every session that is in use. */
static bool reports_read(const char *root, const struct gm_logind *logind, uint64_t unix_s,
                         uint64_t *last_s)
{
    char path[GM_READ_PATH_SIZE];
    bool reported[GM_LOGIND_SESSIONS_MAX] = {false}, whole = logind->session_count > 0;
    struct gm_names entries;
    (void)snprintf(path, sizeof path, "%s" GM_IDLE_REPORT_FOLDER, root);
    (void)gm_dir_list(path, &entries, NULL);
    for (size_t i = 0; i < entries.count; i++) {
        struct gm_idle_report report;
        struct gm_poster poster;
        if (strncmp(entries.names[i], GM_IDLE_REPORT_PREFIX, strlen(GM_IDLE_REPORT_PREFIX)) != 0)
            continue;
        (void)snprintf(path, sizeof path, "%s" GM_IDLE_REPORT_FOLDER "/%s", root, entries.names[i]);
        if (!gm_posted_file_read(path, &report, sizeof report, &poster) || report.version == 0 ||
            !gm_idle_is_fresh(report.written_unix_s, unix_s) ||
            !idle_report_applies(logind, &poster, reported))
            continue;
        whole = true;
        latest_time_update(last_s, unix_s > report.quiet_s ? unix_s - report.quiet_s : 0);
    }
    gm_names_fini(&entries);
    for (uint32_t i = 0; i < logind->session_count; i++)
        whole = whole && (reported[i] || !logind->sessions[i].in_use);
    return whole;
}

/* Raises `*last_s` to the time of the newest input on the terminals NAME0, NAME1... in a folder.
   Output does not count. */
static void terminals_read(const char *root, const char *folder, const char *name, bool *found,
                           uint64_t *last_s)
{
    char path[GM_READ_PATH_SIZE];
    const size_t length = strlen(name);
    (void)snprintf(path, sizeof path, "%s%s", root, folder);
    struct gm_names entries;
    (void)gm_dir_list(path, &entries, NULL);
    for (size_t i = 0; i < entries.count; i++) {
        const char *entry = entries.names[i];
        struct gm_file_info info;
        if (strncmp(entry, name, length) != 0 || !isdigit((unsigned char)entry[length]))
            continue;
        (void)snprintf(path, sizeof path, "%s%s/%s", root, folder, entry);
        if (gm_path_info(path, &info, NULL) != GM_OK)
            continue;
        *found = true;
        latest_time_update(last_s, info.accessed_unix_s | (TTY_GRAIN_S - 1));
    }
    gm_names_fini(&entries);
}

/* Reads a file into `text`, and terminates it with a NUL. */
static bool text_read(const char *path, struct gm_buf *text)
{
    if (gm_file_read(path, text, NULL) != GM_OK || gm_buf_extend(text, 1) == NULL)
        return false;
    text->data[text->size_bytes - 1] = '\0';
    return true;
}

/* Returns whether an X11 or Wayland server is listening. Its keyboard input does not show in the
   terminals' access times. */
static bool has_desktop(const char *root)
{
    static const char *const names[] = {"/.X11-unix/X", "/wayland-"};
    char path[GM_READ_PATH_SIZE];
    struct gm_buf sockets;
    bool found = false;
    (void)snprintf(path, sizeof path, "%s/proc/net/unix", root);
    gm_buf_init(&sockets, SOCKETS_BYTES);
    if (text_read(path, &sockets)) {
        for (size_t i = 0; i < sizeof names / sizeof *names; i++)
            found = found || strstr((const char *)sockets.data, names[i]) != NULL;
    }
    gm_buf_fini(&sockets);
    return found;
}

/* WSL's kernels have "Microsoft" in their release name. A custom kernel is recognized by /dev/dxg,
   the device through which WSL reaches the GPU. */
bool gm_wsl_detect(const char *root)
{
    char path[GM_READ_PATH_SIZE];
    struct gm_buf release;
    bool found = false;
    (void)snprintf(path, sizeof path, "%s/proc/sys/kernel/osrelease", root);
    gm_buf_init(&release, 256);
    if (text_read(path, &release))
        found = strstr((const char *)release.data, "microsoft") != NULL ||
                strstr((const char *)release.data, "Microsoft") != NULL;
    gm_buf_fini(&release);
    (void)snprintf(path, sizeof path, "%s/dev/dxg", root);
    return found || gm_path_exists(path);
}

static enum gm_limits_answer last_input_find(const char *root, const struct gm_logind *logind,
                                             uint64_t unix_s, uint64_t *last_s)
{
    bool terminals = false;
    const bool reported = reports_read(root, logind, unix_s, last_s);
    if (idle_detect_read(root, unix_s, last_s))
        return GM_LIMITS_YES;
    terminals_read(root, "/dev/pts", "", &terminals, last_s);
    terminals_read(root, "/dev", "tty", &terminals, last_s);
    if (reported)
        return GM_LIMITS_YES;
    /* logind's idle hint is trusted only when it says idle, since some desktops never set it. */
    if (logind->idle) {
        latest_time_update(last_s, logind->idle_since_unix_s);
        return GM_LIMITS_YES;
    }
    for (uint32_t i = 0; i < logind->session_count; i++) {
        if (logind->sessions[i].graphical && logind->sessions[i].in_use)
            return GM_LIMITS_NO;
    }
    return has_desktop(root) ? GM_LIMITS_NO : terminals ? GM_LIMITS_YES : GM_LIMITS_UNKNOWN;
}

enum gm_limits_answer gm_idle_read(const char *root, struct gm_logind *logind, uint64_t unix_s,
                                   uint64_t *quiet_ms)
{
    struct gm_logind none = {.bus = NULL};
    uint64_t last_s = 0;
    if (logind != NULL)
        gm_logind_state_refresh(logind, unix_s);
    else
        logind = &none;
    const enum gm_limits_answer answer = last_input_find(root, logind, unix_s, &last_s);
    /* A locked session or a login screen counts as idle since the last input that was seen before
       it, or else since the first check. */
    for (uint32_t i = 0; i < logind->session_count; i++) {
        if (!logind->sessions[i].in_use)
            latest_time_update(&last_s, logind->input_unix_s != 0 ? logind->input_unix_s : unix_s);
    }
    logind->input_unix_s = answer == GM_LIMITS_YES && last_s < unix_s ? last_s : unix_s;
    if (answer == GM_LIMITS_YES)
        *quiet_ms = (unix_s - logind->input_unix_s) * 1000;
    return answer;
}
