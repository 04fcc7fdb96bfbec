/* Lets a script use a worker's view of the machine. It answers each line of its input with one:

     idle SECONDS     what gm_idle_read says so much later: the quiet seconds, "no" or "unknown"
     want BLOCK DELAY gm_awake_inhibitors_set with 0 or 1 for each; the answer is "awake" or
   "sleeps" gap              gm_awake_failure_text

   With the argument "--allow-sleep" it may not block, and with "desktop" it is the reporter. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/lending/desktop/report.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/stop.h"
#include "roles/limits/server/awake.h"
#include "roles/limits/server/read.h"

static int desktop_run(const struct gm_log *log)
{
    static struct gm_stop stop;
    struct gm_error err = {0};
    if (gm_stop_start(&stop, (struct gm_stop_calls){0}, &err) != GM_OK)
        return 1;
    const enum gm_status status = gm_desktop_idle_reporter_run(&stop.asked, log, &err);
    gm_stop_end(&stop);
    if (status != GM_OK)
        (void)fprintf(stderr, "%s\n", err.text);
    return status == GM_OK ? 0 : status == GM_UNAVAILABLE ? 6 : 1;
}

static void idle_print(struct gm_logind *logind, uint64_t later_s)
{
    uint64_t quiet_ms = 0;
    /* Expire the cached sessions, since the script has just changed them. */
    logind->asked_unix_s = 0;
    const enum gm_limits_answer answer =
        gm_idle_read("", logind, gm_clock_unix_s() + later_s, &quiet_ms);
    if (answer == GM_LIMITS_YES)
        (void)printf("%" PRIu64 "\n", quiet_ms / 1000);
    else
        (void)puts(answer == GM_LIMITS_NO ? "no" : "unknown");
}

int main(int argc, char **argv)
{
    const struct gm_log log = {.stream = stderr, .part = "probe", .level = GM_LOG_INFO};
    struct gm_logind logind = {.bus = NULL};
    char line[64], gap[GM_AWAKE_GAP_SIZE];
    gm_write_signals_ignore();
    if (argc > 1 && strcmp(argv[1], "desktop") == 0)
        return desktop_run(&log);
    struct gm_awake *awake = gm_awake_open(argc == 1, &log);
    while (awake != NULL && fgets(line, sizeof line, stdin) != NULL) {
        if (strncmp(line, "idle ", 5) == 0) {
            idle_print(&logind, strtoull(line + 5, NULL, 10));
        } else if (strncmp(line, "want ", 5) == 0) {
            gm_awake_inhibitors_set(awake, line[5] == '1', line[7] == '1');
            (void)puts(gm_awake_sleep_is_announced(awake) ? "sleeps" : "awake");
        } else {
            gm_awake_failure_text(awake, gap);
            (void)puts(gap);
        }
        (void)fflush(stdout);
    }
    gm_awake_close(awake);
    gm_logind_close(&logind);
    return 0;
}
