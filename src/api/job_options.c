#include "api/job_options.h"

#include <string.h>

_Static_assert((int)GM_JOB_SETTINGS_MAX >= (int)GM_ARGS_VALUES_MAX, "no setting is left out");

struct gm_job_source gm_args_job(const struct gm_args *args, const char *path)
{
    struct gm_job_source source = {.path = path};
    for (size_t i = 0; i < args->repeat_count; i++) {
        if (strcmp(args->repeats[i].name, "--set") == 0)
            source.settings[source.setting_count++] = args->repeats[i].value;
    }
    return source;
}
