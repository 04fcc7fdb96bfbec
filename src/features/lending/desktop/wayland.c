/* Measures idle time with Wayland's protocol ext-idle-notify-v1, which KDE and wlroots support. The
   protocol gives no idle time, but says when a seat has been idle for a while and when that ends. A
   seat is never idle while a visible window, such as a video player's, inhibits it. */
#include <string.h>

#include "features/lending/desktop/source.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/library.h"

/* These mirror the types of <wayland-util.h>. */
struct message {
    const char *name, *signature;
    const struct interface *const *types;
};
struct interface {
    const char *name;
    int version, request_count;
    const struct message *requests;
    int event_count;
    const struct message *events;
};

enum { GET_REGISTRY = 1, BIND = 0, GET_IDLE_NOTIFICATION = 1, IDLE_AFTER_MS = 1000, SEATS_MAX = 8 };

static const struct interface *const untyped[3] = {NULL};
static const struct message notifier_requests[] = {{"destroy", "", untyped},
                                                   {"get_idle_notification", "nuo", untyped}};
static const struct message notification_events[] = {{"idled", "", untyped},
                                                     {"resumed", "", untyped}};
static const struct interface notifier = {"ext_idle_notifier_v1", 1, 2, notifier_requests, 0, NULL};
static const struct interface notification = {"ext_idle_notification_v1", 1, 0, NULL, 2,
                                              notification_events};

static struct {
    void *(*connect)(const char *);
    void (*disconnect)(void *);
    int (*roundtrip)(void *);
    void *(*construct)(void *, uint32_t, const struct interface *, uint32_t, ...);
    int (*listen)(void *, const void *, void *);
    void (*destroy)(void *);
    const struct interface *registry, *seat;
} wl;

struct seat {
    void *proxy, *notification;
    bool idle;
    uint64_t input_ms; /* While the seat is idle, this is the time of its last input. */
};

struct wayland {
    void *display, *registry, *notifier;
    struct seat seats[SEATS_MAX];
    uint32_t seat_count;
};

static void seat_idled(void *data, void *proxy)
{
    struct seat *seat = data;
    (void)proxy;
    seat->idle = true;
    seat->input_ms = gm_clock_monotonic_ns() / 1000000 - IDLE_AFTER_MS;
}

static void seat_resumed(void *data, void *proxy)
{
    (void)proxy;
    ((struct seat *)data)->idle = false;
}

static void *global_bind(void *registry, uint32_t name, const struct interface *interface)
{
    return wl.construct(registry, BIND, interface, 1, name, interface->name, (uint32_t)1, NULL);
}

static void global_added(void *data, void *registry, uint32_t name, const char *interface,
                         uint32_t version)
{
    struct wayland *wayland = data;
    (void)version;
    if (strcmp(interface, notifier.name) == 0 && wayland->notifier == NULL)
        wayland->notifier = global_bind(registry, name, &notifier);
    else if (strcmp(interface, wl.seat->name) == 0 && wayland->seat_count < SEATS_MAX &&
             (wayland->seats[wayland->seat_count].proxy = global_bind(registry, name, wl.seat)) !=
                 NULL)
        wayland->seat_count++;
}

static void global_removed(void *data, void *registry, uint32_t name)
{
    (void)data, (void)registry, (void)name;
}

static void seat_watch(struct wayland *wayland, struct seat *seat)
{
    static void (*const listener[])(void *, void *) = {seat_idled, seat_resumed};
    seat->notification = wl.construct(wayland->notifier, GET_IDLE_NOTIFICATION, &notification, 1,
                                      NULL, (uint32_t)IDLE_AFTER_MS, seat->proxy);
    if (seat->notification != NULL)
        (void)wl.listen(seat->notification, listener, seat);
}

/* The round trip delivers pending idle events, and proves that the compositor still runs. */
static enum gm_status wayland_idle_time_read(void *state, uint64_t *quiet_ms)
{
    struct wayland *wayland = state;
    if (wl.roundtrip(wayland->display) < 0)
        return GM_UNAVAILABLE;
    const uint64_t now_ms = gm_clock_monotonic_ns() / 1000000;
    for (uint32_t i = 0; i < wayland->seat_count; i++) {
        struct seat *seat = &wayland->seats[i];
        const uint64_t own_ms = seat->idle ? now_ms - seat->input_ms : 0;
        if (seat->notification == NULL)
            seat_watch(wayland, seat);
        if (i == 0 || own_ms < *quiet_ms)
            *quiet_ms = own_ms;
    }
    return wayland->seat_count > 0 ? GM_OK : GM_BUSY;
}

static void proxy_free(void *proxy)
{
    if (proxy != NULL)
        wl.destroy(proxy);
}

static void wayland_close(void *state)
{
    struct wayland *wayland = state;
    for (uint32_t i = 0; i < wayland->seat_count; i++) {
        proxy_free(wayland->seats[i].notification);
        proxy_free(wayland->seats[i].proxy);
    }
    proxy_free(wayland->notifier);
    proxy_free(wayland->registry);
    if (wayland->display != NULL)
        wl.disconnect(wayland->display);
    gm_mem_free(wayland);
}

bool gm_desktop_wayland_open(struct gm_desktop_source *out)
{
    static const char *const names[] = {"libwayland-client.so.0", NULL};
    static const struct {
        void (*added)(void *, void *, uint32_t, const char *, uint32_t);
        void (*removed)(void *, void *, uint32_t);
    } listener = {global_added, global_removed};
    const struct gm_library_entry entries[] = {
        {"wl_display_connect", &wl.connect},
        {"wl_display_disconnect", &wl.disconnect},
        {"wl_display_roundtrip", &wl.roundtrip},
        {"wl_proxy_marshal_constructor_versioned", &wl.construct},
        {"wl_proxy_add_listener", &wl.listen},
        {"wl_proxy_destroy", &wl.destroy},
        {"wl_registry_interface", &wl.registry},
        {"wl_seat_interface", &wl.seat},
    };
    if (!gm_library_load(names, entries, sizeof entries / sizeof *entries))
        return false;
    struct wayland *wayland = gm_mem_new(1, sizeof *wayland);
    if (wayland == NULL)
        return false;
    wayland->display = wl.connect(NULL);
    if (wayland->display != NULL)
        wayland->registry = wl.construct(wayland->display, GET_REGISTRY, wl.registry, 1, NULL);
    if (wayland->registry == NULL || wl.listen(wayland->registry, &listener, wayland) != 0 ||
        wl.roundtrip(wayland->display) < 0 || wayland->notifier == NULL) {
        wayland_close(wayland);
        return false;
    }
    *out = (struct gm_desktop_source){"Wayland", wayland, wayland_idle_time_read, wayland_close};
    return true;
}
