#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/limits/server/machine_use.h"
#include "roles/limits/server/read.h"

struct gm_presence {
    const char *root;
    struct gm_logind logind;
};

struct gm_presence *gm_presence_open(const char *root)
{
    struct gm_presence *presence = gm_mem_new(1, sizeof *presence);
    if (presence != NULL)
        presence->root = root;
    return presence;
}

void gm_presence_close(struct gm_presence *presence)
{
    if (presence != NULL)
        gm_logind_close(&presence->logind);
    gm_mem_free(presence);
}

void gm_presence_input_read(struct gm_presence *presence, struct gm_limits_readings *readings)
{
    struct gm_logind *logind = presence->root[0] == '\0' ? &presence->logind : NULL;
    readings->untouched =
        gm_idle_read(presence->root, logind, gm_clock_unix_s(), &readings->quiet_ms);
}

enum gm_limits_answer gm_presence_battery_read(struct gm_presence *presence)
{
    return gm_battery_read(presence->root);
}

bool gm_presence_is_in_wsl(const struct gm_presence *presence)
{
    return gm_wsl_detect(presence->root);
}
