#include "foundations/base/mem.h"
#include "foundations/base/os/power.h"
#include "foundations/base/os/session.h"
#include "roles/limits/server/machine_use.h"

struct gm_machine_use {
    /* Somebody was last detected by other means than input at this time, or never if it is 0. */
    uint64_t seen_ms;
};

struct gm_machine_use *gm_machine_use_open(const char *root)
{
    (void)root;
    return gm_mem_new(1, sizeof(struct gm_machine_use));
}

void gm_machine_use_close(struct gm_machine_use *use)
{
    gm_mem_free(use);
}

/* Windows counts neither a gamepad nor another user's keyboard as this session's input, and people
   who watch a film give none. All of these are treated here as continuous input. */
void gm_machine_use_input_read(struct gm_machine_use *use, struct gm_limits_readings *readings)
{
    struct gm_session session;
    readings->untouched = gm_session_read(&session) ? GM_LIMITS_YES : GM_LIMITS_UNKNOWN;
    if (readings->untouched != GM_LIMITS_YES)
        return;
    if (session.other_is_active || session.is_full_screen || session.display_is_needed)
        use->seen_ms = readings->now_ms;
    readings->quiet_ms = session.input_ago_ms;
    if (use->seen_ms != 0)
        readings->quiet_ms = gm_u64_min(readings->quiet_ms, readings->now_ms - use->seen_ms);
}

enum gm_limits_answer gm_machine_use_battery_read(struct gm_machine_use *use)
{
    bool on_battery;
    (void)use;
    if (!gm_power_battery_read(&on_battery))
        return GM_LIMITS_UNKNOWN;
    return on_battery ? GM_LIMITS_YES : GM_LIMITS_NO;
}

bool gm_machine_use_is_in_wsl(const struct gm_machine_use *use)
{
    (void)use;
    return false;
}
