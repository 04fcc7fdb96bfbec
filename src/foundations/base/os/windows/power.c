#include "foundations/base/os/power.h"

#include "foundations/base/mem.h"
#include "foundations/base/os/windows/window.h"

enum { REASON_CHARS = 128, MESSAGE_HOLD = WM_APP };

struct gm_power {
    struct gm_window window;
    void (*heard)(void *ctx, enum gm_power_event event);
    void *ctx;
    wchar_t reason[REASON_CHARS];
    HANDLE request;
    HPOWERNOTIFY notification;
    bool holds, blocks_sleep;
};

bool gm_power_battery_read(bool *on_battery)
{
    enum { OFFLINE = 0, ONLINE = 1, NO_BATTERY = 128 };
    SYSTEM_POWER_STATUS status;
    if (!GetSystemPowerStatus(&status))
        return false;
    *on_battery = status.ACLineStatus == OFFLINE && status.BatteryFlag != NO_BATTERY;
    return status.ACLineStatus <= ONLINE || status.BatteryFlag == NO_BATTERY;
}

/* Only the window's own thread may set the reason for delaying a shutdown, so other threads ask for
   that with MESSAGE_HOLD. */
static bool message_handle(void *ctx, UINT message, WPARAM wparam, LPARAM lparam)
{
    struct gm_power *power = ctx;
    (void)lparam;
    if (message == MESSAGE_HOLD && wparam)
        (void)ShutdownBlockReasonCreate(power->window.hwnd, power->reason);
    else if (message == MESSAGE_HOLD)
        (void)ShutdownBlockReasonDestroy(power->window.hwnd);
    else if (message == WM_ENDSESSION && wparam)
        power->heard(power->ctx, GM_POWER_SESSION_ENDS);
    else if (message == WM_POWERBROADCAST && wparam == PBT_APMSUSPEND)
        power->heard(power->ctx, GM_POWER_SLEEPS);
    else if (message == WM_POWERBROADCAST &&
             (wparam == PBT_APMRESUMEAUTOMATIC || wparam == PBT_APMRESUMESUSPEND))
        power->heard(power->ctx, GM_POWER_WAKES);
    return message == MESSAGE_HOLD;
}

struct gm_power *gm_power_open(const char *reason, void (*heard)(void *ctx, enum gm_power_event),
                               void *ctx)
{
    struct gm_power *power = gm_mem_new(1, sizeof *power);
    if (power == NULL)
        return NULL;
    power->heard = heard;
    power->ctx = ctx;
    power->window =
        (struct gm_window){.handle = message_handle, .ctx = power, .title = L"Gradmill worker"};
    if (MultiByteToWideChar(CP_UTF8, 0, reason, -1, power->reason, REASON_CHARS) == 0 ||
        !gm_window_open(&power->window)) {
        gm_mem_free(power);
        return NULL;
    }
    REASON_CONTEXT context = {.Version = POWER_REQUEST_CONTEXT_VERSION,
                              .Flags = POWER_REQUEST_CONTEXT_SIMPLE_STRING,
                              .Reason.SimpleReasonString = power->reason};
    power->request = PowerCreateRequest(&context);
    /* A laptop with Modern Standby announces its sleep only to windows that have registered. */
    power->notification =
        RegisterSuspendResumeNotification(power->window.hwnd, DEVICE_NOTIFY_WINDOW_HANDLE);
    /* A higher shutdown level makes Windows notify the worker before the tray program, whose exit
       would kill the worker. */
    (void)SetProcessShutdownParameters(0x300, 0);
    /* Windows would otherwise confine a process without a visible window to its slowest cores. */
    PROCESS_POWER_THROTTLING_STATE throttling = {
        .Version = PROCESS_POWER_THROTTLING_CURRENT_VERSION,
        .ControlMask = PROCESS_POWER_THROTTLING_EXECUTION_SPEED};
    (void)SetProcessInformation(GetCurrentProcess(), ProcessPowerThrottling, &throttling,
                                sizeof throttling);
    return power;
}

void gm_power_close(struct gm_power *power)
{
    if (power == NULL)
        return;
    if (power->notification != NULL)
        (void)UnregisterSuspendResumeNotification(power->notification);
    gm_window_close(&power->window);
    if (power->request != INVALID_HANDLE_VALUE)
        (void)CloseHandle(power->request);
    gm_mem_free(power);
}

static bool request_set(const struct gm_power *power, POWER_REQUEST_TYPE type, bool wanted)
{
    return wanted ? PowerSetRequest(power->request, type) : PowerClearRequest(power->request, type);
}

/* Power requests are reference-counted, so each call is made only when the state changes. */
bool gm_power_inhibit(struct gm_power *power, bool holds, bool blocks_sleep)
{
    if (holds != power->holds && PostMessageW(power->window.hwnd, MESSAGE_HOLD, holds, 0))
        power->holds = holds;
    if (blocks_sleep != power->blocks_sleep &&
        request_set(power, PowerRequestSystemRequired, blocks_sleep)) {
        /* Without this, Modern Standby freezes the process when the screen goes dark. */
        (void)request_set(power, PowerRequestExecutionRequired, blocks_sleep);
        power->blocks_sleep = blocks_sleep;
    }
    return blocks_sleep == power->blocks_sleep;
}
