/* Simulates desktop events for the service's stories that Wine lacks or a script cannot cause:

     desk sleep|wake|shutdown   notifies the worker as Windows would, and waits for its answer
     desk crash                 ends the worker as an access violation would
     desk game                  runs full screen without any input, until it is killed
     desk menu                  prints the middle of the open menu's last row, and a row's height
     desk read                  prints the controls of all dialogs, as a screen reader finds them */
#include <fcntl.h>
#include <io.h>
#include <stdio.h>
#include <string.h>

#include <windows.h>

#include <commctrl.h>

static int fullscreen_window_run(void)
{
    const HWND window = CreateWindowExW(0, L"STATIC", L"game", WS_POPUP | WS_VISIBLE, 0, 0,
                                        GetSystemMetrics(SM_CXSCREEN),
                                        GetSystemMetrics(SM_CYSCREEN), NULL, NULL, NULL, NULL);
    if (window == NULL || !SetForegroundWindow(window))
        return 1;
    for (MSG message; GetMessageW(&message, NULL, 0, 0) > 0;)
        DispatchMessageW(&message);
    return 0;
}

/* Prints a line with the control's middle on the screen, its class, its state and its text. A
   progress bar's text is its position. */
static BOOL CALLBACK control_print(HWND control, LPARAM unused)
{
    static char text[1 << 16];
    char class[64];
    RECT place;
    (void)unused;
    if (!IsWindowVisible(control) || !GetWindowRect(control, &place) ||
        !GetClassNameA(control, class, sizeof class))
        return TRUE;
    text[SendMessageA(control, WM_GETTEXT, sizeof text, (LPARAM)text)] = '\0';
    if (strcmp(class, PROGRESS_CLASSA) == 0)
        (void)snprintf(text, sizeof text, "%d", (int)SendMessageA(control, PBM_GETPOS, 0, 0));
    for (char *at = text; (at = strpbrk(at, "\r\n")) != NULL;)
        *at = ' ';
    printf("%ld %ld %s %s %s\n", (place.left + place.right) / 2, (place.top + place.bottom) / 2,
           class, IsWindowEnabled(control) ? "on" : "off", text);
    return TRUE;
}

static int dialogs_print(void)
{
    for (HWND dialog = NULL; (dialog = FindWindowExA(NULL, dialog, "#32770", NULL)) != NULL;)
        EnumChildWindows(dialog, control_print, 0);
    return 0;
}

static int menu_print(void)
{
    const HWND menu = FindWindowA("#32768", NULL);
    const int row = GetSystemMetrics(SM_CYMENU) - 1;
    RECT place;
    if (!IsWindowVisible(menu) || !GetWindowRect(menu, &place))
        return 1;
    printf("%ld %ld %d\n", (place.left + place.right) / 2, place.bottom - 3 - row / 2, row);
    return 0;
}

int main(int argc, char **argv)
{
    const char *what = argc == 2 ? argv[1] : "";
    const HWND worker = FindWindowW(L"Gradmill", L"Gradmill worker");
    (void)_setmode(_fileno(stdout), _O_BINARY);
    if (strcmp(what, "game") == 0)
        return fullscreen_window_run();
    if (strcmp(what, "menu") == 0)
        return menu_print();
    if (strcmp(what, "read") == 0)
        return dialogs_print();
    if (worker == NULL)
        return 1;
    if (strcmp(what, "crash") == 0) {
        DWORD pid;
        GetWindowThreadProcessId(worker, &pid);
        return !TerminateProcess(OpenProcess(PROCESS_TERMINATE, FALSE, pid),
                                 STATUS_ACCESS_VIOLATION);
    }
    if (strcmp(what, "shutdown") == 0) {
        if (!SendMessageW(worker, WM_QUERYENDSESSION, 0, 0))
            return 1;
        SendMessageW(worker, WM_ENDSESSION, TRUE, 0);
        return 0;
    }
    const WPARAM event = strcmp(what, "sleep") == 0 ? PBT_APMSUSPEND : PBT_APMRESUMEAUTOMATIC;
    SendMessageW(worker, WM_POWERBROADCAST, event, 0);
    return 0;
}
