/* Plain log lines on a stream: "2026-01-31T12:00:00Z warn  worker: text". One line, one write, so
   lines of several threads and processes do not mix; control characters in a text are written as
   '?'. A log is a value that is passed; none is global. A warning that comes again is counted, and
   written more and more seldom, with its count. */
#ifndef GM_BASE_LOG_H
#define GM_BASE_LOG_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "foundations/base/status.h"

enum gm_log_level { GM_LOG_DEBUG, GM_LOG_INFO, GM_LOG_WARN, GM_LOG_ERROR, GM_LOG_NONE };

/* A warning, and how often it came since it was written. */
struct gm_log_said {
    char text[256]; /* the beginning tells it from others */
    unsigned more;
    int64_t wait_s, due_unix_s; /* when it is written again at the earliest */
};

enum { GM_LOG_SAID = 16, GM_LOG_RECENT = 100, GM_LOG_RECENT_SIZE = 256 };

/* The newest lines, for people who look at a page and not at a stream. */
struct gm_log_recent {
    char lines[GM_LOG_RECENT][GM_LOG_RECENT_SIZE];
    unsigned count; /* ever */
};

struct gm_log {
    FILE *stream;                 /* not owned; NULL: nothing is written */
    const char *part;             /* who speaks: "broker", "worker"; not owned */
    enum gm_log_level level;      /* what is below is dropped */
    struct gm_log_said *said;     /* GM_LOG_SAID of them, zeroed; not owned; NULL: all is written */
    struct gm_log_recent *recent; /* zeroed; not owned; NULL: none are kept */
    /* Gets each line's text instead of the stream, from any thread; it must not log. */
    void (*take)(void *ctx, enum gm_log_level level, const char *text);
    void *take_ctx;
};

/* `log` may be NULL. */
void gm_log(const struct gm_log *log, enum gm_log_level level, const char *format, ...)
    GM_PRINTF(3, 4);
/* The newest line for 0, the one before it for 1...; false: there is none. */
bool gm_log_recent(const struct gm_log *log, unsigned age, char out[static GM_LOG_RECENT_SIZE]);

#endif
