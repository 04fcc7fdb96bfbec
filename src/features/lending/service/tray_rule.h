/* Decides when the Windows tray program starts and stops its worker, and what its icon shows. This
   replaces systemd's restart rules, and adds that the worker never starts without the icon. All
   functions are pure. */
#ifndef GM_LENDING_SERVICE_TRAY_RULE_H
#define GM_LENDING_SERVICE_TRAY_RULE_H

#include <jansson.h>

#include "foundations/base/os/tray.h"
#include "foundations/base/status.h"

enum { GM_TRAY_RESTART_MS = 10000, GM_TRAY_NOTICE_KINDS = 3 };

/* These are the commands in the tray icon's menu. */
enum gm_tray_command {
    GM_TRAY_NONE,
    GM_TRAY_PAUSE,
    GM_TRAY_PAUSE_HOUR,
    GM_TRAY_RESUME,
    GM_TRAY_RETRY, /* The worker is started again at once. */
    GM_TRAY_SETTINGS,
    GM_TRAY_LOG,
    GM_TRAY_UNINSTALL,
    GM_TRAY_QUIT,
    GM_TRAY_QUIT_NOW,
};

/* The initial state is all zeros. */
struct gm_tray_state {
    bool runs;         /* The worker's process exists. */
    int exit_code;     /* The last worker ended with this code. */
    bool given_up;     /* The worker is not restarted, since it would only fail in the same way. */
    uint64_t start_ms; /* The next worker does not start before this time. */
    bool quits;
    uint64_t kill_ms; /* While the tray program quits, the worker is killed at this time. */
    char ended[GM_ERROR_TEXT_SIZE]; /* why the last worker has ended, if it could say so */
    char told[GM_TRAY_NOTICE_KINDS][GM_TRAY_TEXT_SIZE]; /* the last notice of each kind */
};

struct gm_tray_event {
    uint64_t now_ms;
    bool icon_is_shown;
    bool worker_ended;
    int exit_code;
    enum gm_tray_command command;
};

enum gm_tray_action {
    GM_TRAY_WAIT,
    GM_TRAY_START,
    GM_TRAY_STOP, /* The worker is asked to submit its work and exit. */
    GM_TRAY_KILL,
    GM_TRAY_WARN, /* The user is told that the worker will not be restarted. */
    GM_TRAY_EXIT,
};

enum gm_tray_action gm_tray_step(struct gm_tray_state *state, const struct gm_tray_event *event);

/* Chooses what the tray icon shows. `glance` is the worker's short status, from the request
   "glance", or NULL if the worker has not answered. */
void gm_tray_appearance_make(const struct gm_tray_state *state, const json_t *glance,
                             struct gm_tray_face *out);
/* Finds a notice of the broker that the owner has not been told yet, and remembers it as told. */
bool gm_tray_news_take(struct gm_tray_state *state, const json_t *glance,
                       char out[static GM_TRAY_TEXT_SIZE]);

#endif
