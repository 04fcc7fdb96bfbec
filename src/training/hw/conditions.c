#include "training/hw/conditions.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#define PREFIX "conditions: "

enum { SECOND_NS = 1000000000, DESKTOP_PERCENT_MAX = 10 };

/* Returns the name under which a share is stored. Reports hold these names, so they must never
   change. */
static char *share_name_write(char out[static GM_FIGURE_NAME_SIZE], uint32_t subject)
{
    if (subject == GM_CONDITIONS_CPUS)
        (void)snprintf(out, GM_FIGURE_NAME_SIZE, PREFIX "others on the CPUs, per s");
    else
        (void)snprintf(out, GM_FIGURE_NAME_SIZE, PREFIX "others on device %" PRIu32 ", per s",
                       subject);
    return out;
}

void gm_conditions_share_figure_add(struct gm_report *report, uint32_t subject, double share)
{
    struct gm_figure *figure = gm_report_figure_add(&report->figures);
    if (figure == NULL)
        return;
    *figure = (struct gm_figure){
        .kind = GM_FIGURE_LAUNCH,
        .profile = GM_PROFILE_END,
        .work = 1,
        .sample_count = 1,
        .samples_ns = {(uint64_t)fmax(1, share * SECOND_NS)}, /* The report format forbids 0. */
    };
    (void)share_name_write(figure->name, subject);
}

bool gm_conditions_is_share_figure(const struct gm_figure *figure)
{
    return figure->kind == GM_FIGURE_LAUNCH && strncmp(figure->name, PREFIX, strlen(PREFIX)) == 0;
}

double gm_conditions_others_share(const struct gm_report *report, uint32_t subject)
{
    char name[GM_FIGURE_NAME_SIZE];
    (void)share_name_write(name, subject);
    for (uint32_t i = 0; i < report->figures.count; i++) {
        const struct gm_figure *figure = &report->figures.list[i];
        if (gm_conditions_is_share_figure(figure) && strcmp(figure->name, name) == 0)
            return figure->samples_ns[0] > 1 ? fmin(1, (double)figure->samples_ns[0] / SECOND_NS)
                                             : 0;
    }
    return -1;
}

bool gm_conditions_throttle_reasons_get(const struct gm_report_sustained *run, uint64_t *reasons)
{
    bool known = false;
    *reasons = 0;
    for (uint32_t i = 0; i < run->reading_count; i++) {
        known = known || run->readings[i].has_throttle;
        *reasons |= run->readings[i].has_throttle ? run->readings[i].throttle : 0;
    }
    return known;
}

void gm_conditions_watch_add(struct gm_conditions_watch *watch,
                             const struct gm_sensors_reading *reading,
                             const struct gm_sensors_programs *programs, uint64_t now_ns)
{
    const uint64_t passed_ns = now_ns - watch->last_ns;
    /* The load that no program accounts for is left out, because the benchmark's own bursts show
       in the whole GPU's load earlier than in its process's. */
    uint32_t percent = 0;
    for (uint32_t i = 0; i < programs->count; i++)
        percent += programs->list[i].own ? 0 : programs->list[i].percent;
    watch->last_ns = now_ns;
    if (reading->has_others || programs->count > 0)
        watch->known_ns += passed_ns;
    if ((reading->has_others && reading->others > 0) || percent > DESKTOP_PERCENT_MAX)
        watch->shared_ns += passed_ns;
}
