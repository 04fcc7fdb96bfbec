#include "foundations/base/os/process.h"

#include <stdlib.h>

#include "foundations/base/os/windows/native.h"

enum { KILLED_CODE = 128 + 9, STREAMS_MAX = 2048 };

/* By default, the C library ends the process on an invalid argument, such as a year that strftime
   cannot write. With this empty handler the call fails with EINVAL, as on other systems. */
static void invalid_parameter_ignore(const wchar_t *expression, const wchar_t *function,
                                     const wchar_t *file, unsigned line, uintptr_t reserved)
{
    (void)expression, (void)function, (void)file, (void)line, (void)reserved;
}

/* The program's manifest selects the UTF-8 code page, which main's arguments, getenv and all
   libraries then use. */
enum gm_status gm_process_start(struct gm_error *err)
{
    /* Load DLLs only from the program's folder, the system's, and any that a driver adds for its
       own parts. */
    (void)SetDefaultDllDirectories(LOAD_LIBRARY_SEARCH_DEFAULT_DIRS);
    /* Suppress dialogs about an empty drive or a failed assertion, as nobody may be there to close
       them. */
    (void)SetErrorMode(SEM_FAILCRITICALERRORS | SEM_NOOPENFILEERRORBOX);
    (void)_set_error_mode(_OUT_TO_STDERR);
    (void)_set_invalid_parameter_handler(invalid_parameter_ignore);
    (void)_setmaxstdio(STREAMS_MAX);
    gm_console_prepare();
    return GetACP() == CP_UTF8
               ? GM_OK
               : gm_error_set(err, GM_UNSUPPORTED, "Windows 10 version 1903 or later is needed");
}

uint32_t gm_process_id(void)
{
    return GetCurrentProcessId();
}

void gm_process_crash(void)
{
    (void)TerminateProcess(GetCurrentProcess(), KILLED_CODE);
}

double gm_filetime_s(FILETIME time)
{
    return (double)((uint64_t)time.dwHighDateTime << 32 | time.dwLowDateTime) * 1e-7;
}

double gm_process_cpu_s(void)
{
    FILETIME began, ended, kernel, user;
    return GetProcessTimes(GetCurrentProcess(), &began, &ended, &kernel, &user)
               ? gm_filetime_s(kernel) + gm_filetime_s(user)
               : -1;
}

enum gm_status gm_process_program(char out[static GM_PATH_MAX], struct gm_error *err)
{
    wchar_t wide[GM_PATH_MAX];
    const DWORD length = GetModuleFileNameW(NULL, wide, ARRAYSIZE(wide));
    return gm_error_win32(
        err, length > 0 && length < ARRAYSIZE(wide) ? gm_path_from_wide(wide, out) : GetLastError(),
        "gradmill", "cannot find the running program");
}

static BOOL CALLBACK program_path_cache(INIT_ONCE *once, void *path, void **context)
{
    (void)once, (void)context;
    return gm_process_program(path, NULL) == GM_OK;
}

/* On Windows, the library is always linked statically into the program. */
const char *gm_process_module_path(void)
{
    static INIT_ONCE once = INIT_ONCE_STATIC_INIT;
    static char path[GM_PATH_MAX];
    return InitOnceExecuteOnce(&once, program_path_cache, path, NULL) ? path : NULL;
}

/* A running program's file cannot be overwritten on Windows. If an upgrade has moved it aside, this
   path starts the new version. */
const char *gm_process_reexec_path(void)
{
    const char *path = gm_process_module_path();
    return path != NULL ? path : "gradmill";
}

/* There is nothing to do, since the Task Scheduler expects no readiness or watchdog messages. */
void gm_process_systemd_notify(const char *message)
{
    (void)message;
}
