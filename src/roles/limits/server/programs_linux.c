#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/os/link.h"
#include "roles/limits/server/programs.h"
#include "training/hw/sensors.h"

enum { PATH_SIZE = 2 * GM_SENSORS_PATH_SIZE };

/* systemd and systemd-logind are listed because they hold the GPU open on behalf of the
   compositor. */
const char gm_programs_of_desktop[] =
    "systemd,systemd-logind,Xorg,X,Xwayland,gnome-shell,mutter,mutter-x11-frames,kwin,kwin_x11,"
    "kwin_wayland,plasmashell,kscreenlocker_greet,sddm-greeter,sddm-greeter-qt6,sway,Hyprland,niri,"
    "river,labwc,wayfire,weston,cosmic-comp,cinnamon,muffin,marco,xfwm4,gala,budgie-wm,picom,"
    "compiz,gamescope,gamescope-wl";

/* Reads the beginning of /proc/PID/NAME into `out`, and fills the rest with at least two zeros. */
static bool proc_file_head_read(const char *proc, uint32_t pid, const char *name, char *out,
                                size_t size)
{
    char path[PATH_SIZE];
    struct gm_file *file;
    size_t got = 0;
    memset(out, 0, size);
    (void)snprintf(path, sizeof path, "%.400s/%u/%s", proc, pid, name);
    const bool done = gm_file_open(path, GM_FILE_READ, &file, NULL) == GM_OK &&
                      gm_file_read_some(file, out, size - 2, &got, NULL) == GM_OK;
    gm_file_close(&file);
    return done && got > 0;
}

/* This fails for zombies and kernel threads, whose cmdline is empty. */
bool gm_program_names_read(const char *proc, uint32_t pid, struct gm_program_names *out)
{
    if (!proc_file_head_read(proc, pid, "cmdline", out->arguments, sizeof out->arguments) ||
        !proc_file_head_read(proc, pid, "comm", out->comm, sizeof out->comm))
        return false;
    out->comm[strcspn(out->comm, "\n")] = '\0';
    out->file = gm_program_file_name(out->arguments);
    out->second = out->arguments + strlen(out->arguments) + 1;
    out->cut = strlen(out->comm) == GM_PROGRAM_COMM_MAX;
    /* If `comm` was truncated, recover the full name from the program's path, or from that of the
       script that an interpreter runs. */
    const char *const wholes[] = {out->file, gm_program_file_name(out->second)};
    for (size_t i = 0; i < 2 && out->cut; i++) {
        out->cut = strncmp(wholes[i], out->comm, GM_PROGRAM_COMM_MAX) != 0 ||
                   strstr(wholes[i], " -") != NULL;
        if (!out->cut)
            (void)snprintf(out->comm, sizeof out->comm, "%s", wholes[i]);
    }
    return true;
}

enum gm_limits_answer gm_programs_search(
    const char *root, bool (*matches)(void *ctx, const struct gm_program_names *), void *ctx)
{
    char proc[PATH_SIZE], self[GM_LIMITS_NAME_SIZE];
    struct gm_names pids;
    struct gm_program_names names;
    enum gm_limits_answer answer = GM_LIMITS_UNKNOWN;
    (void)snprintf(proc, sizeof proc, "%s/proc/self", root);
    (void)gm_link_read(proc, self, sizeof self);
    (void)snprintf(proc, sizeof proc, "%s/proc", root);
    (void)gm_dir_list(proc, &pids, NULL);
    for (size_t i = 0; i < pids.count && answer != GM_LIMITS_YES; i++) {
        const char *pid = pids.names[i];
        if (!isdigit((unsigned char)pid[0]))
            continue;
        const bool runs = strcmp(pid, self) != 0 &&
                          gm_program_names_read(proc, (uint32_t)strtoul(pid, NULL, 10), &names) &&
                          matches(ctx, &names);
        answer = runs ? GM_LIMITS_YES : GM_LIMITS_NO;
    }
    gm_names_fini(&pids);
    return answer;
}
