#include "features/call/time_limit.h"

#include "foundations/base/week.h"
#include "roles/limits/hours.h"

enum gm_status gm_time_limit_read(const struct gm_args *args, uint64_t now_ms, uint64_t unix_s,
                                  struct gm_time_limit *out, struct gm_error *err)
{
    const char *until = gm_args_value(args, "--until");
    const bool has_for = gm_args_has(args, "--for"), has_grace = gm_args_has(args, "--grace");
    uint64_t left_ms = 0;
    *out =
        (struct gm_time_limit){.given = until != NULL || has_for || has_grace, .begin_ms = now_ms};
    if (has_for)
        GM_TRY(gm_args_duration(args, "--for", &left_ms, err));
    if (until != NULL) {
        uint32_t day_s;
        GM_TRY(gm_hours_time_parse("--until", until, &day_s, err));
        const uint64_t until_ms = gm_hours_until_s(day_s, unix_s, gm_week_local_offset_s) * 1000;
        left_ms = left_ms != 0 && left_ms < until_ms ? left_ms : until_ms;
    }
    if (left_ms != 0 && left_ms <= UINT64_MAX - out->begin_ms)
        out->end_ms = out->begin_ms + left_ms;
    return has_grace ? gm_args_duration(args, "--grace", &out->grace_ms, err) : GM_OK;
}
