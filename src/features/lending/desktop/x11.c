/* Reads the idle time from X11's extension MIT-SCREEN-SAVER. The request is sent through libxcb,
   which every X11 desktop has. The extension's own library is often missing, and Xlib would end
   this process when the X server exits. */
#include <stdlib.h>

#include "features/lending/desktop/source.h"
#include "foundations/base/os/library.h"

/* These mirror the types of <xcb/xcb.h>, <xcb/xcbext.h> and <sys/uio.h>. */
struct extension {
    const char *name;
    int id;
};
struct request {
    size_t part_count;
    struct extension *extension;
    uint8_t opcode, is_void;
};
struct part {
    void *data;
    size_t size_bytes;
};
struct screens {
    const uint32_t *root; /* The first member of xcb_screen_t is the root window. */
    int left, index;
};

enum {
    REQUEST_CHECKED = 1,
    QUERY_INFO = 1,
    PRESENT_BYTE = 8, /* The offset of `present` in the reply to QueryExtension. */
    /* This word of the reply to QueryInfo has the milliseconds since the last input. */
    QUIET_WORD = 4,
};

static struct {
    void *(*connect)(const char *, int *);
    void (*disconnect)(void *);
    int (*has_error)(void *);
    const void *(*setup)(void *);
    struct screens (*screens)(const void *);
    const uint8_t *(*extension)(void *, struct extension *);
    unsigned (*send)(void *, int, struct part *, const struct request *);
    uint32_t *(*wait)(void *, unsigned, void **);
} xcb;

static struct extension saver = {"MIT-SCREEN-SAVER", 0}, xwayland = {"XWAYLAND", 0};

static bool has_extension(void *connection, struct extension *extension)
{
    const uint8_t *reply = xcb.extension(connection, extension);
    return reply != NULL && reply[PRESENT_BYTE] != 0;
}

static enum gm_status x11_idle_time_read(void *connection, uint64_t *quiet_ms)
{
    if (xcb.has_error(connection) != 0)
        return GM_UNAVAILABLE;
    const struct request request = {.part_count = 1, .extension = &saver, .opcode = QUERY_INFO};
    /* libxcb fills in the request's first word, and needs two spare iovecs before ours. */
    uint32_t words[2] = {0, *xcb.screens(xcb.setup(connection)).root};
    struct part parts[3] = {[2] = {words, sizeof words}};
    const unsigned sequence = xcb.send(connection, REQUEST_CHECKED, &parts[2], &request);
    uint32_t *reply = sequence != 0 ? xcb.wait(connection, sequence, NULL) : NULL;
    if (reply == NULL)
        return GM_UNAVAILABLE;
    *quiet_ms = reply[QUIET_WORD];
    free(reply);
    return GM_OK;
}

bool gm_desktop_x11_open(struct gm_desktop_source *out)
{
    static const char *const names[] = {"libxcb.so.1", NULL};
    const struct gm_library_entry entries[] = {
        {"xcb_connect", &xcb.connect},
        {"xcb_disconnect", &xcb.disconnect},
        {"xcb_connection_has_error", &xcb.has_error},
        {"xcb_get_setup", &xcb.setup},
        {"xcb_setup_roots_iterator", &xcb.screens},
        {"xcb_get_extension_data", &xcb.extension},
        {"xcb_send_request", &xcb.send},
        {"xcb_wait_for_reply", &xcb.wait},
    };
    if (!gm_library_load(names, entries, sizeof entries / sizeof *entries))
        return false;
    void *connection = xcb.connect(NULL, NULL);
    /* XWayland sees only the input that goes to X11's windows. */
    if (!has_extension(connection, &saver) || has_extension(connection, &xwayland)) {
        xcb.disconnect(connection);
        return false;
    }
    *out = (struct gm_desktop_source){"X11", connection, x11_idle_time_read, xcb.disconnect};
    return true;
}
