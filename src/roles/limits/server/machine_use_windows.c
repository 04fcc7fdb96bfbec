#include "foundations/base/mem.h"
#include "foundations/base/os/power.h"
#include "foundations/base/os/session.h"
#include "roles/limits/server/machine_use.h"

struct gm_presence {
    /* Somebody was last detected by other means than input at this time, or never if it is 0. */
    uint64_t seen_ms;
};

struct gm_presence *gm_presence_open(const char *root)
{
    (void)root;
    return gm_mem_new(1, sizeof(struct gm_presence));
}

void gm_presence_close(struct gm_presence *presence)
{
    gm_mem_free(presence);
}

/* Windows counts neither a gamepad nor another user's keyboard as this session's input, and people
   who watch a film give none. All of these are treated here as continuous input. */
void gm_presence_input_read(struct gm_presence *presence, struct gm_limits_readings *readings)
{
    struct gm_session session;
    readings->untouched = gm_session_read(&session) ? GM_LIMITS_YES : GM_LIMITS_UNKNOWN;
    if (readings->untouched != GM_LIMITS_YES)
        return;
    if (session.other_is_active || session.is_full_screen || session.display_is_needed)
        presence->seen_ms = readings->now_ms;
    readings->quiet_ms = session.input_ago_ms;
    if (presence->seen_ms != 0)
        readings->quiet_ms = gm_u64_min(readings->quiet_ms, readings->now_ms - presence->seen_ms);
}

enum gm_limits_answer gm_presence_battery_read(struct gm_presence *presence)
{
    bool on_battery;
    (void)presence;
    if (!gm_power_battery_read(&on_battery))
        return GM_LIMITS_UNKNOWN;
    return on_battery ? GM_LIMITS_YES : GM_LIMITS_NO;
}

bool gm_presence_is_in_wsl(const struct gm_presence *presence)
{
    (void)presence;
    return false;
}
