#include "foundations/base/os/machine.h"

#include <stdlib.h>
#include <string.h>

#include "foundations/base/os/windows/native.h"

NTSYSAPI LONG NTAPI RtlGetVersion(OSVERSIONINFOW *version);

static bool wide_to_utf8_or_empty(const wchar_t *wide, char out[static GM_MACHINE_TEXT_SIZE])
{
    const bool fits = gm_text_from_wide(wide, out, GM_MACHINE_TEXT_SIZE) == ERROR_SUCCESS;
    if (!fits)
        out[0] = '\0';
    return fits;
}

/* RtlGetVersion is used because GetVersionEx reports only versions that the program's manifest
   lists. */
void gm_machine_names_read(struct gm_machine_names *out)
{
    OSVERSIONINFOW version = {.dwOSVersionInfoSize = sizeof version};
    wchar_t host[GM_MACHINE_TEXT_SIZE];
    *out = (struct gm_machine_names){.system = "Windows", .architecture = "x86_64"};
    if (RtlGetVersion(&version) == 0)
        (void)snprintf(out->release, sizeof out->release, "%lu.%lu.%lu", version.dwMajorVersion,
                       version.dwMinorVersion, version.dwBuildNumber);
    if (GetComputerNameExW(ComputerNameDnsHostname, host, &(DWORD){ARRAYSIZE(host)}))
        (void)wide_to_utf8_or_empty(host, out->host);
}

uint64_t gm_machine_memory_bytes(void)
{
    MEMORYSTATUSEX memory = {.dwLength = sizeof memory};
    return GlobalMemoryStatusEx(&memory) ? memory.ullTotalPhys : 0;
}

uint32_t gm_machine_cpu_count(void)
{
    return GetActiveProcessorCount(ALL_PROCESSOR_GROUPS);
}

uint32_t gm_machine_tick_rate(void)
{
    return 0;
}

bool gm_machine_has_arm_dot(void)
{
    return false;
}

/* ---- facts that Linux provides in /proc and /sys ---- */

bool gm_machine_cpu_name(char out[static GM_MACHINE_TEXT_SIZE])
{
    wchar_t name[GM_MACHINE_TEXT_SIZE];
    out[0] = '\0';
    if (RegGetValueW(HKEY_LOCAL_MACHINE, L"HARDWARE\\DESCRIPTION\\System\\CentralProcessor\\0",
                     L"ProcessorNameString", RRF_RT_REG_SZ, NULL, name,
                     &(DWORD){sizeof name}) != ERROR_SUCCESS)
        return false;
    for (size_t length = wcslen(name); length > 0 && name[length - 1] == L' ';)
        name[--length] = L'\0';
    return wide_to_utf8_or_empty(name + wcsspn(name, L" "), out) && out[0] != '\0';
}

/* Windows never commits more memory than RAM and the page file can hold, so the remaining commit
   limit also caps what is available. */
bool gm_machine_memory_available(uint64_t *out_bytes)
{
    MEMORYSTATUSEX memory = {.dwLength = sizeof memory};
    const bool known = GlobalMemoryStatusEx(&memory);
    *out_bytes = memory.ullAvailPhys < memory.ullAvailPageFile ? memory.ullAvailPhys
                                                               : memory.ullAvailPageFile;
    return known;
}

/* The kernel time that GetSystemTimes reports includes the idle time. */
bool gm_machine_cpu_times(double *all_s, double *idle_s)
{
    FILETIME idle = {0}, kernel = {0}, user = {0};
    const bool known = GetSystemTimes(&idle, &kernel, &user);
    *all_s = gm_filetime_s(kernel) + gm_filetime_s(user);
    *idle_s = gm_filetime_s(idle);
    return known;
}

/* This also finds a card that lacks its vendor's driver and runs on Windows' basic display
   driver. */
bool gm_machine_has_gpu(unsigned pci_vendor)
{
    DISPLAY_DEVICEW adapter = {.cb = sizeof adapter};
    char wanted[16], id[GM_MACHINE_TEXT_SIZE];
    (void)snprintf(wanted, sizeof wanted, "PCI\\VEN_%04X", pci_vendor);
    for (DWORD i = 0; EnumDisplayDevicesW(NULL, i, &adapter, 0); i++) {
        if (wide_to_utf8_or_empty(adapter.DeviceID, id) &&
            _strnicmp(id, wanted, strlen(wanted)) == 0)
            return true;
    }
    return false;
}

/* ---- the user's folders ---- */

/* The XDG variables are honoured on Windows too. Caches get a separate folder, so that a user who
   empties it does not delete a signing key. */
enum gm_status gm_user_folder(enum gm_user_folder which, char out[static GM_PATH_MAX])
{
    static const struct {
        const char *xdg_variable, *variable, *below;
    } places[] = {
        [GM_USER_CONFIG] = {"XDG_CONFIG_HOME", "APPDATA", ""},
        [GM_USER_CACHE] = {"XDG_CACHE_HOME", "LOCALAPPDATA", "/cache"},
        [GM_USER_STATE] = {"XDG_STATE_HOME", "LOCALAPPDATA", ""},
    };
    const char *folder = getenv(places[which].xdg_variable);
    const char *below = "";
    if (folder == NULL || !gm_path_is_absolute(folder)) {
        folder = getenv(places[which].variable);
        below = places[which].below;
    }
    if (folder == NULL || !gm_path_is_absolute(folder))
        return GM_NOT_FOUND;
    const bool fits = snprintf(out, GM_PATH_MAX, "%s%s", folder, below) < GM_PATH_MAX;
    gm_path_import(out);
    return fits ? GM_OK : GM_LIMIT;
}

static struct {
    INIT_ONCE once;
    char home[GM_PATH_MAX], temporary[GM_PATH_MAX];
} folders = {.once = INIT_ONCE_STATIC_INIT};

/* The home folder is USERPROFILE, as in Python, because the Hugging Face cache is shared with
   Python programs. */
static BOOL CALLBACK folders_find(INIT_ONCE *once, void *parameter, void **context)
{
    wchar_t wide[MAX_PATH + 2];
    const char *home = getenv("USERPROFILE");
    (void)once, (void)parameter, (void)context;
    (void)snprintf(folders.home, sizeof folders.home, "%s", home != NULL ? home : "");
    gm_path_import(folders.home);
    const DWORD length = GetTempPathW(ARRAYSIZE(wide), wide);
    if (length == 0 || length >= ARRAYSIZE(wide) ||
        gm_path_from_wide(wide, folders.temporary) != ERROR_SUCCESS)
        memcpy(folders.temporary, "./", 3);
    if (folders.temporary[gm_path_root_length(folders.temporary)] != '\0')
        /* Drop the separator that GetTempPathW puts at the end. */
        folders.temporary[strlen(folders.temporary) - 1] = '\0';
    return TRUE;
}

const char *gm_user_home(void)
{
    (void)InitOnceExecuteOnce(&folders.once, folders_find, NULL, NULL);
    return folders.home[0] != '\0' ? folders.home : NULL;
}

const char *gm_user_temporary(void)
{
    (void)InitOnceExecuteOnce(&folders.once, folders_find, NULL, NULL);
    return folders.temporary;
}
