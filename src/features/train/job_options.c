#include "features/train/job_options.h"

#include <string.h>

#include "backends/registry.h"
#include "foundations/base/text.h"

static_assert((int)GM_JOB_SETTINGS_MAX >= (int)GM_ARGS_VALUES_MAX, "no setting is left out");

/* Returns the --threads option, or else the CPU's thread count. A malformed value is ignored here,
   and refused when the device is opened. */
static uint32_t threads_count(const struct gm_args *args)
{
    struct gm_device_list host = {0};
    const char *given = gm_args_given(args, "--threads");
    const uint32_t most =
        gm_backend_probe("cpu", &host, NULL) == GM_OK ? host.devices[0].thread_count : 1;
    uint64_t count;
    return given != NULL && gm_text_u64("--threads", given, 1, most, &count, NULL) == GM_OK
               ? (uint32_t)count
               : most;
}

struct gm_job_source gm_args_job(const struct gm_args *args, const char *path)
{
    struct gm_job_source source = {.path = path, .thread_count = threads_count(args)};
    for (size_t i = 0; i < args->repeat_count; i++) {
        if (strcmp(args->repeats[i].name, "--set") == 0)
            source.settings[source.setting_count++] = args->repeats[i].value;
    }
    return source;
}
