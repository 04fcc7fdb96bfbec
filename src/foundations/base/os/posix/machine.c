#include "foundations/base/os/machine.h"

#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/ioctl.h>
#include <sys/utsname.h>
#include <unistd.h>

void gm_machine_names_read(struct gm_machine_names *out)
{
    struct utsname name;
    *out = (struct gm_machine_names){0};
    if (uname(&name) != 0)
        return;
    (void)snprintf(out->system, sizeof out->system, "%s", name.sysname);
    (void)snprintf(out->release, sizeof out->release, "%s", name.release);
    (void)snprintf(out->architecture, sizeof out->architecture, "%s", name.machine);
    (void)snprintf(out->host, sizeof out->host, "%s", name.nodename);
}

static uint64_t sysconf_or_zero(int name)
{
    const long value = sysconf(name);
    return value > 0 ? (uint64_t)value : 0;
}

uint64_t gm_machine_memory_bytes(void)
{
    return sysconf_or_zero(_SC_PHYS_PAGES) * sysconf_or_zero(_SC_PAGESIZE);
}

uint32_t gm_machine_cpu_count(void)
{
    return (uint32_t)sysconf_or_zero(_SC_NPROCESSORS_ONLN);
}

uint32_t gm_machine_tick_rate(void)
{
    return (uint32_t)sysconf_or_zero(_SC_CLK_TCK);
}

bool gm_machine_has_arm_dot(void)
{
    enum { ARM_DOT = 1 << 20 }; /* This is HWCAP_ASIMDDP, which only Arm's headers define. */
    return (getauxval(AT_HWCAP) & ARM_DOT) != 0;
}

/* ---- stubs, since callers on Linux read these facts from /proc and /sys ---- */

bool gm_machine_cpu_name(char out[static GM_MACHINE_TEXT_SIZE])
{
    out[0] = '\0';
    return false;
}

bool gm_machine_memory_available(uint64_t *out_bytes)
{
    *out_bytes = 0;
    return false;
}

bool gm_machine_cpu_times(double *all_s, double *idle_s)
{
    *all_s = *idle_s = 0;
    return false;
}

bool gm_machine_has_gpu(unsigned pci_vendor)
{
    (void)pci_vendor;
    return false;
}

/* ---- the user's folders ---- */

/* The XDG specification says to ignore a relative path. */
enum gm_status gm_user_folder(enum gm_user_folder which, char out[static GM_PATH_MAX])
{
    static const struct {
        const char *variable, *below_home;
    } places[] = {
        [GM_USER_CONFIG] = {"XDG_CONFIG_HOME", "/.config"},
        [GM_USER_CACHE] = {"XDG_CACHE_HOME", "/.cache"},
        [GM_USER_STATE] = {"XDG_STATE_HOME", "/.local/state"},
    };
    const char *folder = getenv(places[which].variable);
    const char *below = "";
    if (folder == NULL || !gm_path_is_absolute(folder)) {
        folder = gm_user_home();
        below = places[which].below_home;
    }
    if (folder == NULL || !gm_path_is_absolute(folder))
        return GM_NOT_FOUND;
    return snprintf(out, GM_PATH_MAX, "%s%s", folder, below) < GM_PATH_MAX ? GM_OK : GM_LIMIT;
}

const char *gm_user_home(void)
{
    return getenv("HOME");
}

const char *gm_user_temporary(void)
{
    const char *folder = getenv("TMPDIR");
    return folder != NULL && folder[0] != '\0' ? folder : "/tmp";
}

/* ---- terminals ---- */

bool gm_terminal_is(FILE *stream)
{
    return isatty(fileno(stream)) == 1;
}

unsigned gm_terminal_columns(FILE *stream)
{
    struct winsize size;
    return ioctl(fileno(stream), TIOCGWINSZ, &size) == 0 ? size.ws_col : 0;
}
