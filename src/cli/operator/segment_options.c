#include "cli/operator/segment_options.h"

#include <string.h>

enum gm_status gm_segment_options_read(const struct gm_args *args, enum gm_segments_policy *when,
                                       uint64_t *segment_ms, struct gm_error *err)
{
    static const char *const names[] = {[GM_SEGMENTS_AUTO] = "auto",
                                        [GM_SEGMENTS_ALWAYS] = "always",
                                        [GM_SEGMENTS_NEVER] = "never"};
    const char *name = gm_args_value(args, "--segments");
    GM_TRY(gm_args_duration(args, "--segment-time", segment_ms, err));
    if (*segment_ms < 100 || *segment_ms > 3600000)
        return gm_error_set(err, GM_USAGE, "--segment-time: from 100ms to 1h");
    for (*when = GM_SEGMENTS_AUTO; *when <= GM_SEGMENTS_NEVER; ++*when) {
        if (strcmp(name, names[*when]) == 0)
            return GM_OK;
    }
    return gm_error_set(err, GM_USAGE, "--segments: auto, always or never, not \"%s\"", name);
}

enum gm_status gm_draw_option_read(const struct gm_args *args, bool *evenly, struct gm_error *err)
{
    const char *name = gm_args_value(args, "--draw");
    *evenly = name != NULL && strcmp(name, "even") == 0;
    if (name == NULL || *evenly || strcmp(name, "weighted") == 0)
        return GM_OK;
    return gm_error_set(err, GM_USAGE, "--draw: weighted or even, not \"%s\"", name);
}
