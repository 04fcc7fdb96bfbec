#include "foundations/base/os/tray.h"

#include <stdio.h>
#include <string.h>

#include <windows.h>

#include <shellapi.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/path.h"
#include "foundations/base/os/windows/window.h"

enum { MESSAGE_ICON = WM_APP };

struct gm_tray {
    struct gm_window window;
    UINT taskbar_created; /* Explorer sends this message when it has restarted. */
    HANDLE chosen;
    volatile LONG command;
    volatile LONG is_lost; /* The taskbar has restarted since the icon was added. */
    SRWLOCK lock;          /* protects `face`, which the window's thread reads */
    struct gm_tray_face face;
    /* Only the caller's thread uses the fields from here on. */
    NOTIFYICONDATAW icon;
    bool is_added;
};

/* Converts UTF-8 to UTF-16, and truncates a text that does not fit. */
static void text_widen(const char *text, wchar_t *out, size_t chars)
{
    wchar_t whole[2 * GM_PATH_MAX];
    if (MultiByteToWideChar(CP_UTF8, 0, text, -1, whole, ARRAYSIZE(whole)) == 0)
        whole[0] = L'\0';
    (void)lstrcpynW(out, whole, (int)chars);
}

/* ---- the menu ---- */

/* Ampersands are doubled, since in a menu a single one would vanish and underline the next
   letter. */
static void item_append(HMENU menu, const struct gm_tray_item *item)
{
    char escaped[2 * GM_TRAY_TEXT_SIZE], *end = escaped;
    wchar_t text[2 * GM_TRAY_TEXT_SIZE];
    for (const char *at = item->text; *at != '\0'; *end++ = *at++) {
        if (*at == '&')
            *end++ = '&';
    }
    *end = '\0';
    text_widen(escaped, text, ARRAYSIZE(text));
    const UINT kind = text[0] == L'\0' ? MF_SEPARATOR : item->command == 0 ? MF_GRAYED : MF_STRING;
    (void)AppendMenuW(menu, kind, (UINT_PTR)item->command, text);
}

static void command_post(struct gm_tray *tray, int command)
{
    (void)InterlockedExchange(&tray->command, command);
    (void)SetEvent(tray->chosen);
}

/* The window is brought to the foreground, or the menu would not close on a click outside it. */
static void menu_show(struct gm_tray *tray)
{
    const HMENU menu = CreatePopupMenu();
    const HWND hwnd = tray->window.hwnd;
    POINT at = {0, 0};
    AcquireSRWLockShared(&tray->lock);
    for (unsigned i = 0; i < tray->face.item_count; i++)
        item_append(menu, &tray->face.items[i]);
    ReleaseSRWLockShared(&tray->lock);
    (void)GetCursorPos(&at);
    (void)SetForegroundWindow(hwnd);
    const int command = TrackPopupMenu(menu, TPM_RETURNCMD | TPM_NONOTIFY | TPM_RIGHTBUTTON, at.x,
                                       at.y, 0, hwnd, NULL);
    (void)PostMessageW(hwnd, WM_NULL, 0, 0);
    (void)DestroyMenu(menu);
    if (command != 0)
        command_post(tray, command);
}

static bool message_handle(void *ctx, UINT message, WPARAM wparam, LPARAM lparam)
{
    struct gm_tray *tray = ctx;
    (void)wparam;
    if (message == tray->taskbar_created)
        (void)InterlockedExchange(&tray->is_lost, TRUE);
    if (message == MESSAGE_ICON && (lparam == WM_LBUTTONUP || lparam == WM_RBUTTONUP))
        menu_show(tray);
    return message == MESSAGE_ICON;
}

/* ---- the functions of tray.h, which run in the caller's thread ---- */

struct gm_tray *gm_tray_open(void)
{
    struct gm_tray *tray = gm_mem_new(1, sizeof *tray);
    if (tray == NULL)
        return NULL;
    InitializeSRWLock(&tray->lock);
    tray->taskbar_created = RegisterWindowMessageW(L"TaskbarCreated");
    tray->chosen = CreateEventW(NULL, FALSE, FALSE, NULL);
    tray->window = (struct gm_window){.handle = message_handle, .ctx = tray, .title = L"Gradmill"};
    if (tray->chosen == NULL || !gm_window_open(&tray->window)) {
        if (tray->chosen != NULL)
            (void)CloseHandle(tray->chosen);
        gm_mem_free(tray);
        return NULL;
    }
    /* Without this filter, a program running as administrator would not get Explorer's message. */
    (void)ChangeWindowMessageFilterEx(tray->window.hwnd, tray->taskbar_created, MSGFLT_ALLOW, NULL);
    tray->icon = (NOTIFYICONDATAW){.cbSize = sizeof tray->icon,
                                   .hWnd = tray->window.hwnd,
                                   .uFlags = NIF_MESSAGE | NIF_ICON | NIF_TIP,
                                   .uCallbackMessage = MESSAGE_ICON};
    return tray;
}

void gm_tray_close(struct gm_tray *tray)
{
    if (tray == NULL)
        return;
    (void)Shell_NotifyIconW(NIM_DELETE, &tray->icon);
    gm_window_close(&tray->window);
    (void)DestroyIcon(tray->icon.hIcon);
    (void)CloseHandle(tray->chosen);
    gm_mem_free(tray);
}

/* A busy taskbar may report a failure although it has added the icon, so both calls are tried. */
bool gm_tray_show(struct gm_tray *tray, const struct gm_tray_face *face)
{
    const HICON old = tray->icon.hIcon;
    const bool recolors = old == NULL || face->color != tray->face.color;
    const bool changes = recolors || strcmp(face->tip, tray->face.tip) != 0;
    AcquireSRWLockExclusive(&tray->lock);
    tray->face = *face;
    ReleaseSRWLockExclusive(&tray->lock);
    if (recolors)
        tray->icon.hIcon = gm_window_icon_draw(face->color);
    text_widen(face->tip, tray->icon.szTip, ARRAYSIZE(tray->icon.szTip));
    if (InterlockedExchange(&tray->is_lost, FALSE) || changes || !tray->is_added)
        tray->is_added =
            Shell_NotifyIconW(NIM_MODIFY, &tray->icon) || Shell_NotifyIconW(NIM_ADD, &tray->icon);
    if (recolors && old != NULL)
        (void)DestroyIcon(old);
    return tray->is_added;
}

void gm_tray_notify(struct gm_tray *tray, const char *text)
{
    NOTIFYICONDATAW note = tray->icon;
    note.uFlags = NIF_INFO;
    note.dwInfoFlags = NIIF_WARNING;
    text_widen("Gradmill", note.szInfoTitle, ARRAYSIZE(note.szInfoTitle));
    text_widen(text, note.szInfo, ARRAYSIZE(note.szInfo));
    (void)Shell_NotifyIconW(NIM_MODIFY, &note);
}

int gm_tray_wait(struct gm_tray *tray, unsigned wait_ms)
{
    (void)WaitForSingleObject(tray->chosen, wait_ms);
    return InterlockedExchange(&tray->command, 0);
}

void gm_tray_alert(const char *text)
{
    wchar_t wide[1024];
    text_widen(text, wide, ARRAYSIZE(wide));
    (void)MessageBoxW(NULL, wide, L"Gradmill", MB_ICONWARNING | MB_SETFOREGROUND);
}

void gm_tray_file_show(const char *path)
{
    char quoted[GM_PATH_MAX + 2];
    wchar_t argument[GM_PATH_MAX + 2], notepad[MAX_PATH + 16];
    (void)snprintf(quoted, sizeof quoted, "\"%s\"", path);
    for (char *at = quoted; (at = strchr(at, '/')) != NULL;)
        *at = '\\';
    text_widen(quoted, argument, ARRAYSIZE(argument));
    const UINT length = GetSystemDirectoryW(notepad, MAX_PATH);
    if (length > 0 && length < MAX_PATH)
        (void)ShellExecuteW(NULL, NULL, lstrcatW(notepad, L"\\notepad.exe"), argument, NULL,
                            SW_SHOWNORMAL);
}
