#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/limits/server/machine_use.h"
#include "roles/limits/server/read.h"

struct gm_machine_use {
    const char *root;
    struct gm_logind logind;
};

struct gm_machine_use *gm_machine_use_open(const char *root)
{
    struct gm_machine_use *use = gm_mem_new(1, sizeof *use);
    if (use != NULL)
        use->root = root;
    return use;
}

void gm_machine_use_close(struct gm_machine_use *use)
{
    if (use != NULL)
        gm_logind_close(&use->logind);
    gm_mem_free(use);
}

void gm_machine_use_input_read(struct gm_machine_use *use, struct gm_limits_readings *readings)
{
    struct gm_logind *logind = use->root[0] == '\0' ? &use->logind : NULL;
    readings->untouched = gm_idle_read(use->root, logind, gm_clock_unix_s(), &readings->quiet_ms);
}

enum gm_limits_answer gm_machine_use_battery_read(struct gm_machine_use *use)
{
    return gm_battery_read(use->root);
}

bool gm_machine_use_is_in_wsl(const struct gm_machine_use *use)
{
    return gm_wsl_detect(use->root);
}
