#include "verification/pricing/cautions.h"

#include <string.h>

#include "training/hw/conditions.h"

static enum gm_caution caution_combine(enum gm_caution so_far, bool known, bool found)
{
    const enum gm_caution now = found ? GM_CAUTION_YES : known ? GM_CAUTION_NO : GM_CAUTION_UNKNOWN;
    return now > so_far ? now : so_far;
}

enum gm_caution gm_caution_disturbed(const struct gm_report *report, json_t *sentences)
{
    double share = gm_conditions_others_share(report, GM_CONDITIONS_CPUS);
    enum gm_caution answer =
        caution_combine(GM_CAUTION_NO, share >= 0, share > GM_CONDITIONS_SHARE_MAX);
    if (answer == GM_CAUTION_YES)
        (void)json_array_append_new(sentences,
                                    json_sprintf("other programs used %.0f %% of the CPUs during "
                                                 "the run, so the results are too low",
                                                 100 * share));
    for (uint32_t i = 0; i < report->device_count; i++) {
        const struct gm_report_device *device = &report->devices[i];
        if (device->info.cpu_again || strcmp(device->info.backend, "cpu") == 0)
            continue;
        share = gm_conditions_others_share(report, i);
        answer = caution_combine(answer, share >= 0, share > GM_CONDITIONS_SHARE_MAX);
        if (share > GM_CONDITIONS_SHARE_MAX)
            (void)json_array_append_new(sentences,
                                        json_sprintf("other programs used %s during %.0f %% of its "
                                                     "run, so its results may be too low",
                                                     device->label, 100 * share));
    }
    return answer;
}

enum gm_caution gm_caution_throttled(const struct gm_report *report, json_t *sentences)
{
    enum gm_caution answer = report->device_count > 0 ? GM_CAUTION_NO : GM_CAUTION_UNKNOWN;
    for (uint32_t i = 0; i < report->device_count; i++) {
        char text[GM_THROTTLE_TEXT_SIZE];
        uint64_t reasons;
        const bool known =
            gm_conditions_throttle_reasons_get(&report->devices[i].sustained, &reasons);
        answer = caution_combine(answer, known, reasons != 0);
        if (reasons != 0)
            (void)json_array_append_new(sentences, json_sprintf("%s was throttled (%s)",
                                                                report->devices[i].label,
                                                                gm_throttle_text(text, reasons)));
    }
    return answer;
}
