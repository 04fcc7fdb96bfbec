#include "features/lending/desktop/report.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/lending/desktop/source.h"
#include "foundations/base/file.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/posted.h"
#include "roles/limits/server/read.h"

enum { LOOK_MS = 250, BUSES_EVERY_MS = 2000 };

#define REPORT_PATH GM_IDLE_REPORT_FOLDER "/" GM_IDLE_REPORT_PREFIX

/* The file that holds the idle report. Its name is random, so no other user can take it first. */
struct posting {
    char path[sizeof REPORT_PATH "XXXXXX"];
    struct gm_file *file;
};

static const char *env_or_empty(const char *name)
{
    const char *value = getenv(name);
    return value != NULL ? value : "";
}

/* Under Wayland, X11 is not tried, because DISPLAY leads to XWayland, which misses most input. */
static bool source_open(struct gm_desktop_source *out)
{
    if (env_or_empty("WAYLAND_DISPLAY")[0] != '\0' ||
        strcmp(env_or_empty("XDG_SESSION_TYPE"), "wayland") == 0)
        return gm_desktop_wayland_open(out) || gm_desktop_mutter_open(out);
    return gm_desktop_x11_open(out) || gm_desktop_mutter_open(out);
}

/* Returns whether another reporter holds this session's lock file in XDG_RUNTIME_DIR. A session
   without that folder may get a second reporter, which does no harm. */
static bool session_is_locked(struct gm_file **lock)
{
    char path[GM_PATH_MAX];
    const char *folder = env_or_empty("XDG_RUNTIME_DIR"),
               *wayland = env_or_empty("WAYLAND_DISPLAY");
    (void)snprintf(path, sizeof path, "%s/gradmill-desktop-%s.lock", folder,
                   gm_path_name(wayland[0] != '\0' ? wayland : env_or_empty("DISPLAY")));
    return folder[0] != '\0' &&
           gm_file_open(path, GM_FILE_WRITE | GM_FILE_CREATE | GM_FILE_PRIVATE, lock, NULL) ==
               GM_OK &&
           gm_file_try_lock(*lock, NULL) == GM_BUSY;
}

/* Removes stale report files that this user's killed reporter processes have left behind. */
static void leftovers_remove(void)
{
    struct gm_names paths = {0};
    (void)gm_pattern_find(REPORT_PATH "*", &paths);
    for (size_t i = 0; i < paths.count; i++) {
        struct gm_idle_report report;
        struct gm_poster poster;
        if (gm_posted_file_read(paths.names[i], &report, sizeof report, &poster) && poster.is_us &&
            !gm_idle_is_fresh(report.written_unix_s, gm_clock_unix_s()))
            gm_path_discard(paths.names[i]);
    }
    gm_names_fini(&paths);
}

/* Writes the idle report, and recreates its file if logind or another reporter has removed it. */
static enum gm_status report_post(struct posting *posting, uint64_t quiet_ms, struct gm_error *err)
{
    const struct gm_idle_report report = {
        .version = 1, .written_unix_s = gm_clock_unix_s(), .quiet_s = quiet_ms / 1000};
    struct gm_file_info info;
    if (posting->file == NULL || gm_file_info(posting->file, &info, NULL) != GM_OK ||
        info.name_count == 0) {
        gm_file_close(&posting->file);
        memcpy(posting->path, REPORT_PATH "XXXXXX", sizeof posting->path);
        GM_TRY(gm_file_open_unique(posting->path, GM_IDLE_REPORT_FOLDER, &posting->file, err));
        gm_file_mode_set(posting->file, 0644);
    }
    return gm_file_write_at(posting->file, 0, &report, sizeof report, err);
}

/* Keeps writing the idle report. A failed write is retried, since /dev/shm may be full only for a
   while. */
static void reports_post(const struct gm_desktop_source *source, const atomic_bool *stop,
                         const struct gm_log *log)
{
    struct posting posting = {.file = NULL};
    struct gm_desktop_buses buses = {.session = NULL};
    uint64_t asked_ms = 0, watched_ms = 0, quiet_ms = 0;
    bool failed = false;
    for (; !atomic_load(stop); gm_clock_wait_ms(LOOK_MS)) {
        struct gm_error err = {0};
        const uint64_t now_ms = gm_clock_monotonic_ns() / 1000000;
        if (now_ms - asked_ms >= BUSES_EVERY_MS) {
            asked_ms = now_ms;
            watched_ms = gm_desktop_screen_is_kept_on(&buses) ? now_ms : watched_ms;
            gm_desktop_sleep_lock_relay(&buses);
        }
        const enum gm_status status = source->read(source->state, &quiet_ms);
        if (status == GM_UNAVAILABLE)
            break;
        if (status != GM_OK)
            continue;
        if (watched_ms == asked_ms)
            quiet_ms = 0;
        else if (watched_ms != 0 && now_ms - watched_ms < quiet_ms)
            quiet_ms = now_ms - watched_ms;
        const bool fails = report_post(&posting, quiet_ms, &err) != GM_OK;
        if (fails && !failed)
            gm_log(log, GM_LOG_WARN, "cannot report the idle time: %s", err.text);
        failed = fails;
    }
    if (posting.file != NULL)
        gm_path_discard(posting.path);
    gm_file_close(&posting.file);
    gm_desktop_buses_close(&buses);
}

enum gm_status gm_desktop_idle_reporter_run(const atomic_bool *stop, const struct gm_log *log,
                                            struct gm_error *err)
{
    struct gm_desktop_source source;
    struct gm_file *lock = NULL;
    if (!source_open(&source))
        return gm_error_set(err, GM_UNAVAILABLE,
                            "no desktop here tells its idle time: that needs X11, GNOME, or a "
                            "Wayland compositor with ext-idle-notify-v1");
    if (!session_is_locked(&lock)) {
        gm_log(log, GM_LOG_INFO, "reports the idle time of %s to this machine's workers",
               source.name);
        leftovers_remove();
        reports_post(&source, stop, log);
    }
    gm_file_close(&lock);
    source.close(source.state);
    return GM_OK;
}
