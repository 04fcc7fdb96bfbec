/* Simulates desktop events for service.sh that Wine lacks or a script cannot cause:

     desk sleep|wake|shutdown   notifies the worker as Windows would, and waits for its answer
     desk crash                 ends the worker as an access violation would
     desk game                  runs full screen without any input, until it is killed */
#include <string.h>

#include <windows.h>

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

int main(int argc, char **argv)
{
    const char *what = argc == 2 ? argv[1] : "";
    const HWND worker = FindWindowW(L"Gradmill", L"Gradmill worker");
    if (strcmp(what, "game") == 0)
        return fullscreen_window_run();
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
