/* A hidden window, with a thread that handles its messages. It is needed because Windows sends
   notifications about power, shutdown and the taskbar only to windows. */
#ifndef GM_BASE_OS_WINDOWS_WINDOW_H
#define GM_BASE_OS_WINDOWS_WINDOW_H

#include <stdint.h>

#include <windows.h>

struct gm_window {
    /* The window's thread calls this for each message. Unless it returns true, the message goes on
       to the system's default handler. */
    bool (*handle)(void *ctx, UINT message, WPARAM wparam, LPARAM lparam);
    void *ctx;
    const wchar_t *title;
    /* gm_window_open sets the fields from here on. */
    HWND hwnd;
    HANDLE thread, ready;
};

/* The struct must not move until it is closed. After a failure there is nothing to close. */
bool gm_window_open(struct gm_window *window);
void gm_window_close(struct gm_window *window);

/* Draws Gradmill's icon in a colour that is written as 0xRRGGBB. */
HICON gm_window_icon_draw(uint32_t color);

#endif
