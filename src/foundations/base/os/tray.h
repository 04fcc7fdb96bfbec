/* An icon with a menu in the notification area of Windows' taskbar. A thread of its own serves it,
   so the menu opens at once whatever the caller is waiting for. Only Windows has these functions.
 */
#ifndef GM_BASE_OS_TRAY_H
#define GM_BASE_OS_TRAY_H

#include <stdint.h>

enum { GM_TRAY_TEXT_SIZE = 256, GM_TRAY_ITEMS_MAX = 40 };

struct gm_tray_item {
    char text[GM_TRAY_TEXT_SIZE]; /* An empty text makes a separator. */
    int command;                  /* With 0, the item is a label and cannot be chosen. */
};

struct gm_tray_face {
    uint32_t color;              /* The icon has this colour, written as 0xRRGGBB. */
    char tip[GM_TRAY_TEXT_SIZE]; /* The tooltip, of which Windows shows 127 characters. */
    unsigned item_count;
    struct gm_tray_item items[GM_TRAY_ITEMS_MAX];
};

struct gm_tray;

/* Returns NULL on failure. */
struct gm_tray *gm_tray_open(void);
void gm_tray_close(struct gm_tray *tray); /* `tray` may be NULL. */
/* Shows or updates the icon, and returns whether it is visible. It cannot be shown before the
   taskbar has started. */
bool gm_tray_show(struct gm_tray *tray, const struct gm_tray_face *face);
/* Shows a notification beside the icon. */
void gm_tray_notify(struct gm_tray *tray, const char *text);
/* Returns the command that the user has chosen, or 0 if there was none within `wait_ms`. */
int gm_tray_wait(struct gm_tray *tray, unsigned wait_ms);

/* Shows a message box, and returns when the user has closed it. */
void gm_tray_alert(const char *text);
/* Opens a text file in Notepad. */
void gm_tray_file_show(const char *path);

#endif
