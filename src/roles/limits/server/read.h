/* Detects whether the owner is at the machine, and whether it runs on battery.

   Linux has no single source for idle time. systemd-logind says who sits at the machine, and each
   of those users' desktops reports its own idle time (lending/desktop/report.h). Where one does
   not, the program idle_detect or logind's idle hint may speak for it. Input at terminals counts
   too. Without any source the answer is GM_LIMITS_UNKNOWN, never a guess. All paths begin with
   `root`, which is "" except in tests. */
#ifndef GM_LIMITS_SERVER_READ_H
#define GM_LIMITS_SERVER_READ_H

#include "roles/limits/limits.h"

enum { GM_READ_PATH_SIZE = 320 };

/* Whether the machine runs on battery. The answer is NO for a machine without a battery. */
enum gm_limits_answer gm_battery_read(const char *root);

/* Whether the process runs under WSL, directly or in a container. */
bool gm_wsl_detect(const char *root);

/* Each user's desktop reports its idle time in a file with this folder and prefix. The file's owner
   identifies the user. */
#define GM_IDLE_REPORT_FOLDER "/dev/shm"
#define GM_IDLE_REPORT_PREFIX "gradmill-idle-"

/* The content of a desktop's idle report. The process that writes it keeps running while the worker
   is upgraded, so later versions may only append fields. */
struct gm_idle_report {
    uint64_t version; /* This is 1. */
    uint64_t written_unix_s;
    uint64_t quiet_s;
};

/* Returns whether an idle report written at that time is still valid. Its writer renews it every
   second. */
bool gm_idle_is_fresh(uint64_t written_unix_s, uint64_t unix_s);

enum { GM_LOGIND_SESSIONS_MAX = 64 };

/* A login session at one of the machine's seats, or on a remote desktop. */
struct gm_logind_session {
    uint32_t user;
    bool graphical;
    bool in_use; /* The session is in the foreground, and is neither locked nor a login screen. */
};

/* This connection to systemd-logind starts as zeros, and is opened on demand. */
struct gm_logind {
    void *bus;
    uint64_t asked_unix_s;
    bool idle; /* All sessions have reported being idle since `idle_since_unix_s`. */
    uint64_t idle_since_unix_s;
    struct gm_logind_session sessions[GM_LOGIND_SESSIONS_MAX];
    uint32_t session_count;
    uint64_t input_unix_s; /* gm_idle_read remembers the last input here, for locked sessions. */
};

/* Refreshes the sessions and their idle state from logind, at most once a second. Without logind,
   there are no sessions. */
void gm_logind_state_refresh(struct gm_logind *logind, uint64_t unix_s);
void gm_logind_close(struct gm_logind *logind);

/* Returns YES if the time since the last input is known, however short, and sets `quiet_ms` to it.
   Returns NO if a desktop runs and is not reported idle. `logind` may be NULL to skip that
   source. */
enum gm_limits_answer gm_idle_read(const char *root, struct gm_logind *logind, uint64_t unix_s,
                                   uint64_t *quiet_ms);

#endif
