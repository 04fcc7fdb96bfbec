#include "foundations/base/os/session.h"

#include <stdio.h>
#include <string.h>

#include <windows.h>

#include <powrprof.h>
#include <shellapi.h>
#include <tlhelp32.h>
#include <winternl.h>
#include <wtsapi32.h>

/* ---- whether somebody is using the machine ---- */

/* Whether a user is logged in and active in another session. A session at the logon screen is
   merely connected, and does not count. */
static bool other_session_is_active(void)
{
    WTS_SESSION_INFOW *sessions;
    DWORD count, own;
    bool active = false;
    if (!ProcessIdToSessionId(GetCurrentProcessId(), &own) ||
        !WTSEnumerateSessionsW(WTS_CURRENT_SERVER_HANDLE, 0, 1, &sessions, &count))
        return false;
    for (DWORD i = 0; i < count; i++)
        active = active || (sessions[i].State == WTSActive && sessions[i].SessionId != own);
    WTSFreeMemory(sessions);
    return active;
}

/* Whether the foreground window is full-screen. A maximized window is excluded by its caption, and
   the desktop's wallpaper because it belongs to the shell. */
static bool foreground_fills_screen(void)
{
    const HWND window = GetForegroundWindow();
    MONITORINFO screen = {.cbSize = sizeof screen};
    DWORD owner = 0, shell = 0;
    RECT place;
    if (window == NULL || window == GetDesktopWindow() || !IsWindowVisible(window) ||
        (GetWindowLongPtrW(window, GWL_STYLE) & WS_CAPTION) == WS_CAPTION ||
        !GetWindowRect(window, &place) ||
        !GetMonitorInfoW(MonitorFromWindow(window, MONITOR_DEFAULTTONEAREST), &screen))
        return false;
    (void)GetWindowThreadProcessId(window, &owner);
    (void)GetWindowThreadProcessId(GetShellWindow(), &shell);
    return owner != shell && place.left <= screen.rcMonitor.left &&
           place.top <= screen.rcMonitor.top && place.right >= screen.rcMonitor.right &&
           place.bottom >= screen.rcMonitor.bottom;
}

/* The state QUNS_BUSY is not taken to mean full-screen, because an invisible overlay, such as that
   of NVIDIA's own app, causes it all day. */
bool gm_session_read(struct gm_session *out)
{
    LASTINPUTINFO input = {.cbSize = sizeof input};
    QUERY_USER_NOTIFICATION_STATE state;
    ULONG needs;
    if (!GetLastInputInfo(&input))
        return false;
    if (FAILED(SHQueryUserNotificationState(&state)))
        state = QUNS_ACCEPTS_NOTIFICATIONS;
    if (CallNtPowerInformation(SystemExecutionState, NULL, 0, &needs, sizeof needs) != 0)
        needs = 0;
    /* The tick count wraps after 49 days, and injected input may carry a timestamp in the
       future. */
    const DWORD ago_ms = GetTickCount() - input.dwTime;
    const bool locked = state == QUNS_NOT_PRESENT;
    *out = (struct gm_session){
        .input_ago_ms = ago_ms > MAXDWORD - 60000 ? 0 : ago_ms,
        .other_is_active = other_session_is_active(),
        .is_full_screen = !locked && (state == QUNS_RUNNING_D3D_FULL_SCREEN ||
                                      state == QUNS_PRESENTATION_MODE || foreground_fills_screen()),
        .display_is_needed = !locked && (needs & ES_DISPLAY_REQUIRED) != 0};
    return true;
}

/* ---- running processes ---- */

bool gm_processes_visit(bool (*visit)(void *ctx, uint32_t pid, const char *file), void *ctx)
{
    const HANDLE snapshot = CreateToolhelp32Snapshot(TH32CS_SNAPPROCESS, 0);
    PROCESSENTRY32W entry = {.dwSize = sizeof entry};
    if (snapshot == INVALID_HANDLE_VALUE)
        return false;
    for (BOOL more = Process32FirstW(snapshot, &entry); more;
         more = Process32NextW(snapshot, &entry)) {
        char file[3 * MAX_PATH];
        if (entry.th32ProcessID != GetCurrentProcessId() &&
            WideCharToMultiByte(CP_UTF8, 0, entry.szExeFile, -1, file, sizeof file, NULL, NULL) &&
            visit(ctx, entry.th32ProcessID, file))
            break;
    }
    (void)CloseHandle(snapshot);
    return true;
}

/* This needs only the weakest access right to the process, and reads none of its memory, which
   would alarm the anti-cheat software of games. */
void gm_process_arguments_read(uint32_t pid, char *out, size_t size_bytes)
{
    enum { COMMAND_LINE_INFORMATION = 60, LINE_CHARS = 8192 };
    struct {
        UNICODE_STRING line;
        wchar_t room[LINE_CHARS];
    } answer;
    char line[3 * LINE_CHARS + 1];
    const HANDLE process = OpenProcess(PROCESS_QUERY_LIMITED_INFORMATION, FALSE, pid);
    int length = 0;
    if (process != NULL &&
        NtQueryInformationProcess(process, (PROCESSINFOCLASS)COMMAND_LINE_INFORMATION, &answer,
                                  sizeof answer, NULL) == 0)
        length = WideCharToMultiByte(CP_UTF8, 0, answer.line.Buffer, answer.line.Length / 2, line,
                                     sizeof line - 1, NULL, NULL);
    if (process != NULL)
        (void)CloseHandle(process);
    line[length] = '\0';
    const char *rest = line;
    for (bool quoted = false; *rest != '\0' && (quoted || *rest != ' '); rest++)
        quoted = quoted != (*rest == '"');
    (void)snprintf(out, size_bytes, "%s", rest + strspn(rest, " "));
}
