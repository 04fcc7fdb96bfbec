#include "foundations/base/log.h"

#include <pthread.h>
#include <stdbool.h>
#include <string.h>
#include <time.h>

#include "foundations/base/os/clock.h"
#include "foundations/base/plain_text.h"

enum { WAIT_FIRST_S = 60, WAIT_MOST_S = 3600 };

/* Guards what every log said. A stream's own lock would do, but sanitizers do not know it. */
static pthread_mutex_t saying = PTHREAD_MUTEX_INITIALIZER;

/* The place of a text among those that were said, or of the one that comes again last. */
static struct gm_log_said *said_find(struct gm_log_said *said, const char *text)
{
    struct gm_log_said *oldest = said;
    for (size_t i = 0; i < GM_LOG_SAID; i++) {
        if (strncmp(said[i].text, text, sizeof said[i].text - 1) == 0)
            return &said[i];
        if (said[i].due_unix_s < oldest->due_unix_s)
            oldest = &said[i];
    }
    *oldest = (struct gm_log_said){.wait_s = WAIT_FIRST_S};
    memcpy(oldest->text, text, strnlen(text, sizeof oldest->text - 1));
    return oldest;
}

/* False: it was said not long ago. Else *more says how often it came since. */
static bool is_due(struct gm_log_said *said, const char *text, time_t now, unsigned *more)
{
    struct gm_log_said *line = said_find(said, text);
    if (now < line->due_unix_s) {
        line->more++;
        return false;
    }
    *more = line->more;
    line->more = 0;
    line->due_unix_s = now + line->wait_s;
    line->wait_s = 2 * line->wait_s < WAIT_MOST_S ? 2 * line->wait_s : WAIT_MOST_S;
    return true;
}

void gm_log(const struct gm_log *log, enum gm_log_level level, const char *format, ...)
{
    static const char *const names[] = {"debug", "info ", "warn ", "error"};
    if (log == NULL || (log->stream == NULL && log->take == NULL) || level < log->level ||
        level >= GM_LOG_NONE)
        return;
    char stamp[32];
    char times[48] = "";
    unsigned more = 0;
    const time_t now = (time_t)gm_clock_unix_s();
    struct tm utc = {0};
    (void)gm_calendar_utc(now, &utc);
    (void)strftime(stamp, sizeof stamp, "%Y-%m-%dT%H:%M:%SZ", &utc);

    char text[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    gm_plain_text(text); /* messages quote what peers and files said */
    (void)pthread_mutex_lock(&saying);
    if (level != GM_LOG_WARN || log->said == NULL || is_due(log->said, text, now, &more)) {
        if (more > 0)
            (void)snprintf(times, sizeof times, " (repeated %u times)", more);
        if (log->take != NULL) {
            char line[sizeof text + sizeof times];
            (void)snprintf(line, sizeof line, "%s%s", text, times);
            log->take(log->take_ctx, level, line);
        } else {
            (void)fprintf(log->stream, "%s %s %s: %s%s\n", stamp, names[level], log->part, text,
                          times);
            (void)fflush(log->stream);
        }
        if (log->recent != NULL)
            (void)snprintf(log->recent->lines[log->recent->count++ % GM_LOG_RECENT],
                           GM_LOG_RECENT_SIZE, "%s %s %.200s", stamp, names[level], text);
    }
    (void)pthread_mutex_unlock(&saying);
}

bool gm_log_recent(const struct gm_log *log, unsigned age, char out[static GM_LOG_RECENT_SIZE])
{
    if (log == NULL || log->stream == NULL || log->recent == NULL)
        return false;
    (void)pthread_mutex_lock(&saying);
    const unsigned count = log->recent->count;
    const bool there = age < count && age < GM_LOG_RECENT;
    if (there)
        memcpy(out, log->recent->lines[(count - 1 - age) % GM_LOG_RECENT], GM_LOG_RECENT_SIZE);
    (void)pthread_mutex_unlock(&saying);
    return there;
}
