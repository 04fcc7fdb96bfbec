#include "foundations/base/os/form.h"

#include <string.h>

#include <windows.h>

#include <commctrl.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/windows/native.h"
#include "foundations/base/os/windows/window.h"

/* Lengths are in dialog units, which grow with the font and so with the screen's scale. */
enum { WIDTH = 400, HEIGHT = 296, MARGIN = 8, INNER = WIDTH - 2 * MARGIN, BUTTON_WIDTH = 68 };
enum { ID_BUTTON = 100, ICON_COLOR = 0x57606A };
enum { CLOSING_MS = 1000 }; /* Another dialog that is just closing gets this long. */

struct gm_form {
    HANDLE only; /* The process that has the dialog open holds this mutex. */
    HWND hwnd, fields[GM_FORM_FIELDS], buttons[GM_FORM_BUTTONS], status, summary, bar, output;
    struct gm_form_view view;
    int pressed;
};

static INT_PTR CALLBACK dialog_procedure(HWND hwnd, UINT message, WPARAM wparam, LPARAM lparam)
{
    struct gm_form *form = (struct gm_form *)GetWindowLongPtrW(hwnd, DWLP_USER);
    const int id = LOWORD(wparam);
    const int button = id == IDCANCEL ? GM_FORM_BUTTONS - 1 : id == IDOK ? 0 : id - ID_BUTTON;
    (void)lparam;
    if (message != WM_COMMAND || form == NULL || button < 0 || button >= GM_FORM_BUTTONS)
        return FALSE;
    if (form->view.buttons[button].is_enabled)
        form->pressed = button;
    return TRUE;
}

/* Sets a control's text, with the line ends that Windows expects. */
static void text_set(HWND hwnd, const char *text)
{
    const size_t chars = strlen(text) + 1;
    wchar_t *wide = gm_mem_new(3 * chars, sizeof *wide);
    if (wide == NULL)
        return;
    const wchar_t *from = wide + 2 * chars;
    (void)MultiByteToWideChar(CP_UTF8, 0, text, -1, wide + 2 * chars, (int)chars);
    for (wchar_t *to = wide; *from != L'\0'; *to++ = *from++) {
        if (*from == L'\n')
            *to++ = L'\r';
    }
    (void)SetWindowTextW(hwnd, wide);
    gm_mem_free(wide);
}

/* `place` has the left, the top, the width and the height. */
static HWND control_add(const struct gm_form *form, const wchar_t *class, DWORD style, RECT place,
                        INT_PTR id)
{
    (void)MapDialogRect(form->hwnd, &place);
    const HWND hwnd = CreateWindowExW(wcscmp(class, WC_EDITW) == 0 ? WS_EX_CLIENTEDGE : 0, class,
                                      L"", WS_CHILD | WS_VISIBLE | style, place.left, place.top,
                                      place.right, place.bottom, form->hwnd, (HMENU)id, NULL, NULL);
    (void)SendMessageW(hwnd, WM_SETFONT, (WPARAM)SendMessageW(form->hwnd, WM_GETFONT, 0, 0), 0);
    return hwnd;
}

/* Each label comes just before its field, which is how a screen reader finds the field's name. */
static void controls_add(struct gm_form *form, const char *const labels[static GM_FORM_FIELDS])
{
    enum { LABEL_WIDTH = 256, FIELD_WIDTH = INNER - LABEL_WIDTH };
    const DWORD lines = ES_MULTILINE | ES_AUTOVSCROLL | WS_TABSTOP;
    for (int i = 0; i < GM_FORM_FIELDS; i++) {
        const LONG y = 39 + 17 * i;
        const RECT label = {MARGIN, i == 0 ? MARGIN : y + 2, i == 0 ? INNER : LABEL_WIDTH, 10};
        text_set(control_add(form, WC_STATICW, 0, label, 0), labels[i]);
        form->fields[i] = i == 0
                              ? control_add(form, WC_EDITW, lines, (RECT){MARGIN, 19, INNER, 31}, 0)
                              : control_add(form, WC_EDITW, ES_AUTOHSCROLL | WS_TABSTOP,
                                            (RECT){MARGIN + LABEL_WIDTH, y, FIELD_WIDTH, 13}, 0);
        /* One UTF-16 unit takes at most three bytes of UTF-8. */
        (void)SendMessageW(form->fields[i], EM_SETLIMITTEXT, GM_FORM_TEXT_SIZE / 3, 0);
    }
    form->status = control_add(form, WC_STATICW, SS_NOPREFIX, (RECT){MARGIN, 110, INNER, 18}, 0);
    form->summary = control_add(form, WC_STATICW, SS_NOPREFIX, (RECT){MARGIN, 140, INNER, 34}, 0);
    form->bar = control_add(form, PROGRESS_CLASSW, 0, (RECT){MARGIN, 130, INNER, 7}, 0);
    for (int i = 0; i < GM_FORM_BUTTONS; i++) {
        const LONG x = WIDTH - MARGIN + 4 - (GM_FORM_BUTTONS - i) * (BUTTON_WIDTH + 4);
        form->buttons[i] = control_add(
            form, WC_BUTTONW, WS_TABSTOP | (i == 0 ? BS_DEFPUSHBUTTON : 0),
            (RECT){x, HEIGHT - MARGIN - 14, BUTTON_WIDTH, 14}, i == 0 ? IDOK : ID_BUTTON + i);
    }
    form->output = control_add(form, WC_EDITW, lines | ES_READONLY | WS_VSCROLL,
                               (RECT){MARGIN, 176, INNER, 92}, 0);
}

struct gm_form *gm_form_open(const char *title, const char *const labels[static GM_FORM_FIELDS])
{
    static const wchar_t NAME[] = L"Local\\gradmill-dialog";
    /* An empty template gives the window a font, and the keyboard's usual behaviour. */
    static const alignas(DWORD) struct {
        DLGTEMPLATE head;
        WORD menu, class, title, points;
        wchar_t font[sizeof "Segoe UI"];
    } layout = {.head = {.style = WS_CAPTION | WS_SYSMENU | WS_MINIMIZEBOX | DS_CENTER | DS_SETFONT,
                         .dwExtendedStyle = WS_EX_APPWINDOW,
                         .cx = WIDTH,
                         .cy = HEIGHT},
                .points = 9,
                .font = L"Segoe UI"};
    struct gm_form *form = gm_mem_new(1, sizeof *form);
    if (form == NULL)
        return NULL;
    form->only = CreateMutexW(NULL, FALSE, NAME);
    if (WaitForSingleObject(form->only, CLOSING_MS) == WAIT_TIMEOUT) {
        SwitchToThisWindow(FindWindowA("#32770", title), TRUE);
    } else {
        (void)InitCommonControlsEx(
            &(INITCOMMONCONTROLSEX){sizeof(INITCOMMONCONTROLSEX), ICC_PROGRESS_CLASS});
        form->hwnd =
            CreateDialogIndirectW(GetModuleHandleW(NULL), &layout.head, NULL, dialog_procedure);
    }
    if (form->hwnd == NULL) {
        gm_form_close(form);
        return NULL;
    }
    (void)SetWindowLongPtrW(form->hwnd, DWLP_USER, (LONG_PTR)form);
    (void)SendMessageW(form->hwnd, WM_SETICON, ICON_BIG, (LPARAM)gm_window_icon_draw(ICON_COLOR));
    text_set(form->hwnd, title);
    controls_add(form, labels);
    (void)ShowWindow(form->hwnd, SW_SHOW);
    (void)SetForegroundWindow(form->hwnd);
    (void)SetFocus(form->fields[0]);
    return form;
}

void gm_form_close(struct gm_form *form)
{
    (void)ReleaseMutex(form->only);
    (void)DestroyWindow(form->hwnd);
    (void)CloseHandle(form->only);
    gm_mem_free(form);
}

static void progress_show(HWND bar, int percent)
{
    const bool sweeps = percent == GM_FORM_UNKNOWN_PROGRESS;
    const LONG_PTR style = GetWindowLongPtrW(bar, GWL_STYLE) & ~(LONG_PTR)PBS_MARQUEE;
    (void)SetWindowLongPtrW(bar, GWL_STYLE, style | (sweeps ? PBS_MARQUEE : 0));
    (void)SendMessageW(bar, PBM_SETMARQUEE, sweeps, 0);
    if (percent >= 0)
        (void)SendMessageW(bar, PBM_SETPOS, (WPARAM)percent, 0);
    (void)ShowWindow(bar, percent == GM_FORM_NO_PROGRESS ? SW_HIDE : SW_SHOW);
}

/* Only what has changed is set, since the rest would flicker. */
void gm_form_show(struct gm_form *form, const struct gm_form_view *view)
{
    if (strcmp(view->status, form->view.status) != 0)
        text_set(form->status, view->status);
    if (strcmp(view->summary, form->view.summary) != 0)
        text_set(form->summary, view->summary);
    if (view->percent != form->view.percent)
        progress_show(form->bar, view->percent);
    for (int i = 0; i < GM_FORM_FIELDS; i++)
        (void)EnableWindow(form->fields[i], view->is_editable);
    for (int i = 0; i < GM_FORM_BUTTONS; i++) {
        if (view->buttons[i].text != form->view.buttons[i].text)
            text_set(form->buttons[i], view->buttons[i].text);
        (void)EnableWindow(form->buttons[i], view->buttons[i].is_enabled);
    }
    /* A control that is disabled loses the focus, and the keyboard would then be dead. */
    if (GetActiveWindow() == form->hwnd && GetFocus() == NULL)
        (void)SetFocus(form->output);
    form->view = *view;
}

void gm_form_output_show(struct gm_form *form, const char *text)
{
    text_set(form->output, text);
    (void)SendMessageW(form->output, WM_VSCROLL, SB_BOTTOM, 0);
}

void gm_form_values_write(struct gm_form *form, const struct gm_form_values *values)
{
    for (int i = 0; i < GM_FORM_FIELDS; i++)
        text_set(form->fields[i], values->texts[i]);
}

/* The program's code page is UTF-8, so the narrow function returns that. */
void gm_form_values_read(struct gm_form *form, struct gm_form_values *out)
{
    for (int i = 0; i < GM_FORM_FIELDS; i++) {
        out->texts[i][0] = '\0';
        (void)GetWindowTextA(form->fields[i], out->texts[i], GM_FORM_TEXT_SIZE);
    }
}

int gm_form_wait(struct gm_form *form, unsigned wait_ms)
{
    form->pressed = GM_FORM_NO_BUTTON;
    (void)MsgWaitForMultipleObjectsEx(0, NULL, wait_ms, QS_ALLINPUT, MWMO_INPUTAVAILABLE);
    for (MSG message;
         form->pressed == GM_FORM_NO_BUTTON && PeekMessageW(&message, NULL, 0, 0, PM_REMOVE);) {
        if (!IsDialogMessageW(form->hwnd, &message)) {
            (void)TranslateMessage(&message);
            (void)DispatchMessageW(&message);
        }
    }
    return form->pressed;
}

bool gm_form_confirm(struct gm_form *form, const char *question)
{
    return MessageBoxA(form->hwnd, question, "Gradmill",
                       MB_YESNO | MB_DEFBUTTON2 | MB_ICONWARNING) == IDYES;
}
