/* A window that is never shown, with a thread that serves its messages. Windows sends its news of
   power, shutdown and the taskbar only to windows. */
#ifndef GM_BASE_OS_WINDOWS_WINDOW_H
#define GM_BASE_OS_WINDOWS_WINDOW_H

#include <stdbool.h>

#include <windows.h>

struct gm_window {
    /* The thread calls this, and passes a message on to the system unless it returns true. */
    bool (*handle)(void *ctx, UINT message, WPARAM wparam, LPARAM lparam);
    void *ctx;
    const wchar_t *title;
    /* gm_window_open sets the rest. */
    HWND hwnd;
    HANDLE thread, ready;
};

/* The struct must not move until it is closed. After a failure there is nothing to close. */
bool gm_window_open(struct gm_window *window);
void gm_window_close(struct gm_window *window);

#endif
