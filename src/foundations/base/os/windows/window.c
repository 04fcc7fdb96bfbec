#include "foundations/base/os/windows/window.h"

#include <math.h>

static const wchar_t CLASS[] = L"Gradmill";

enum { MESSAGE_END = WM_APP + 0x100, ICON_PIXELS = 32, SUBPIXELS = 4 };

static LRESULT CALLBACK window_procedure(HWND hwnd, UINT message, WPARAM wparam, LPARAM lparam)
{
    struct gm_window *window = (struct gm_window *)GetWindowLongPtrW(hwnd, GWLP_USERDATA);
    if (message == MESSAGE_END) {
        (void)EndMenu();
        PostQuitMessage(0);
        return 0;
    }
    /* WM_CLOSE is swallowed, since by default it would destroy the window while it is still in
       use. */
    if ((window != NULL && window->handle(window->ctx, message, wparam, lparam)) ||
        message == WM_CLOSE)
        return 0;
    return DefWindowProcW(hwnd, message, wparam, lparam);
}

/* This is a top-level window, because a message-only one gets no broadcasts. */
static DWORD WINAPI window_main(void *arg)
{
    struct gm_window *window = arg;
    const WNDCLASSW class = {.lpfnWndProc = window_procedure,
                             .hInstance = GetModuleHandleW(NULL),
                             .lpszClassName = CLASS};
    /* This fails harmlessly for a second window, since the class is already registered. */
    (void)RegisterClassW(&class);
    const HWND hwnd = CreateWindowExW(WS_EX_TOOLWINDOW, CLASS, window->title, WS_POPUP, 0, 0, 0, 0,
                                      NULL, NULL, class.hInstance, NULL);
    window->hwnd = hwnd;
    if (hwnd != NULL)
        (void)SetWindowLongPtrW(hwnd, GWLP_USERDATA, (LONG_PTR)window);
    (void)SetEvent(window->ready);
    if (hwnd == NULL)
        return 1;
    for (MSG message; GetMessageW(&message, NULL, 0, 0) > 0;)
        (void)DispatchMessageW(&message);
    (void)DestroyWindow(hwnd);
    return 0;
}

bool gm_window_open(struct gm_window *window)
{
    window->hwnd = NULL;
    window->ready = CreateEventW(NULL, TRUE, FALSE, NULL);
    if (window->ready == NULL)
        return false;
    window->thread = CreateThread(NULL, 0, window_main, window, 0, NULL);
    if (window->thread != NULL)
        (void)WaitForSingleObject(window->ready, INFINITE);
    if (window->hwnd == NULL)
        gm_window_close(window);
    return window->hwnd != NULL;
}

void gm_window_close(struct gm_window *window)
{
    if (window->hwnd != NULL)
        (void)PostMessageW(window->hwnd, MESSAGE_END, 0, 0);
    if (window->thread != NULL) {
        (void)WaitForSingleObject(window->thread, INFINITE);
        (void)CloseHandle(window->thread);
    }
    (void)CloseHandle(window->ready);
}

/* ---- the icon ---- */

/* Whether the point (x, y) is part of the icon: a mill wheel of radius 1, with a rim, a hub and
   eight paddles. */
static bool is_inside_wheel_icon(double x, double y)
{
    const double radius = sqrt(x * x + y * y);
    const double off_spoke = fmin(fmin(fabs(x), fabs(y)), fabs(fabs(x) - fabs(y)) / sqrt(2));
    return radius < 0.3 || (radius > 0.56 && radius < 0.78) || (radius < 1 && off_spoke < 0.11);
}

HICON gm_window_icon_draw(uint32_t color)
{
    enum { SAMPLES = ICON_PIXELS * SUBPIXELS };
    uint32_t pixels[ICON_PIXELS][ICON_PIXELS];
    const uint8_t mask[ICON_PIXELS * ICON_PIXELS / 8] = {0};
    for (int y = 0; y < ICON_PIXELS; y++) {
        for (int x = 0; x < ICON_PIXELS; x++) {
            uint32_t covered = 0;
            for (int i = 0; i < SUBPIXELS * SUBPIXELS; i++) {
                const int column = x * SUBPIXELS + i % SUBPIXELS,
                          row = y * SUBPIXELS + i / SUBPIXELS;
                covered += is_inside_wheel_icon((2 * column + 1.0) / SAMPLES - 1,
                                                (2 * row + 1.0) / SAMPLES - 1);
            }
            pixels[y][x] = covered * 255 / (SUBPIXELS * SUBPIXELS) << 24 | color;
        }
    }
    ICONINFO info = {.fIcon = TRUE,
                     .hbmMask = CreateBitmap(ICON_PIXELS, ICON_PIXELS, 1, 1, mask),
                     .hbmColor = CreateBitmap(ICON_PIXELS, ICON_PIXELS, 1, 32, pixels)};
    const HICON icon = CreateIconIndirect(&info);
    (void)DeleteObject(info.hbmMask);
    (void)DeleteObject(info.hbmColor);
    return icon;
}
