/* What gradmill selftest prints, as lines and as JSON. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/hardware/selftest.h"
#include "cli/json_print.h"
#include "foundations/base/text.h"

static bool profile_passed(const struct gm_selftest_profile *profile)
{
    return profile->offered && profile->ran && gm_conformance_passed(&profile->subject);
}

bool gm_selftest_passed(const struct gm_selftest_device *device)
{
    bool passed = device->opened;
    for (int p = 0; p < GM_PROFILE_END; p++)
        passed = passed && (!device->profiles[p].asked || profile_passed(&device->profiles[p]));
    return passed;
}

/* ---- for people ---- */

void gm_selftest_print_head(const struct gm_selftest_device *device)
{
    const struct gm_device_info *info = &device->info;
    char size[GM_TEXT_SIZE_CHARS];
    (void)printf("%s: %s, %s%s%s\n", device->label, info->name,
                 gm_text_from_size(size, info->memory_bytes),
                 info->driver[0] != '\0' ? ", driver " : "", info->driver);
    if (device->opened)
        (void)printf("  %-24s %s\n", "start-up answers",
                     device->profiles[GM_PROFILE_EXACT].offered ? "right"
                                                                : "exact-f32/1 NOT OFFERED");
    if (device->reason[0] != '\0')
        (void)printf("  %-24s %s\n", device->opened ? "lacks" : "cannot be used:", device->reason);
    (void)fflush(stdout);
}

void gm_selftest_print_part(const struct gm_selftest_profile *profile, enum gm_profile which,
                            enum gm_conformance_part part)
{
    const struct gm_conformance_totals *totals = &profile->subject.totals[part];
    char what[64];
    if (totals->cases == 0)
        return;
    (void)snprintf(what, sizeof what, "%s %s", gm_profile_name(which),
                   gm_conformance_part_name(part));
    (void)printf("  %-24s %6" PRIu64 " cases", what, totals->cases);
    if (gm_profile_is_exact(which))
        (void)printf(", %" PRIu64 " differing bits", totals->bits_differing);
    else
        (void)printf(", %" PRIu64 " values out of bounds", totals->values_differing);
    if (totals->cases_failed > 0)
        (void)printf(", %" PRIu64 " FAILED", totals->cases_failed);
    if (totals->cases_broken > 0)
        (void)printf(", %" PRIu64 " COULD NOT RUN", totals->cases_broken);
    (void)putchar('\n');
    for (uint32_t i = 0; i < profile->failure_count; i++) {
        if (profile->failure_parts[i] == part)
            (void)printf("    %s\n", profile->failures[i]);
    }
    (void)fflush(stdout);
}

void gm_selftest_print_verdict(const struct gm_selftest_device *device)
{
    (void)printf("%s: ", device->label);
    for (int p = 0; device->opened && p < GM_PROFILE_END; p++) {
        const struct gm_selftest_profile *profile = &device->profiles[p];
        if (!profile->asked)
            continue;
        (void)printf("%s %s, ", gm_profile_name((enum gm_profile)p),
                     profile_passed(profile) ? "pass"
                     : profile->offered      ? "FAIL"
                                             : "NOT OFFERED");
    }
    (void)printf("%s\n", gm_selftest_passed(device) ? "all well" : "this device FAILS");
    (void)fflush(stdout);
}

/* ---- for programs ---- */

static json_t *part_json(const struct gm_selftest_profile *profile, enum gm_conformance_part part)
{
    const struct gm_conformance_totals *totals = &profile->subject.totals[part];
    json_t *failures = json_array();
    for (uint32_t i = 0; i < profile->failure_count; i++) {
        if (profile->failure_parts[i] == part)
            (void)json_array_append_new(
                failures, gm_json_text(profile->failures[i], strlen(profile->failures[i])));
    }
    return json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:o}", "part",
                     gm_conformance_part_name(part), "cases", (json_int_t)totals->cases, "failed",
                     (json_int_t)totals->cases_failed, "could_not_run",
                     (json_int_t)totals->cases_broken, "values", (json_int_t)totals->values,
                     "values_differing", (json_int_t)totals->values_differing, "bits_differing",
                     (json_int_t)totals->bits_differing, "failures", failures);
}

static json_t *profile_json(const struct gm_selftest_profile *profile, enum gm_profile which)
{
    json_t *parts = json_array();
    for (int part = 0; part < GM_CONFORMANCE_PART_COUNT; part++) {
        if (profile->subject.totals[part].cases > 0)
            (void)json_array_append_new(parts, part_json(profile, (enum gm_conformance_part)part));
    }
    return json_pack("{s:s, s:b, s:b, s:b, s:o}", "profile", gm_profile_name(which), "offered",
                     (int)profile->offered, "passed", (int)profile_passed(profile), "lost",
                     (int)profile->subject.lost, "parts", parts);
}

static json_t *text_json(const char *text)
{
    return text[0] == '\0' ? json_null() : gm_json_text(text, strlen(text));
}

enum gm_status gm_selftest_print_json(const struct gm_selftest_device *device, struct gm_error *err)
{
    const struct gm_device_info *info = &device->info;
    json_t *profiles = json_array();
    for (int p = 0; p < GM_PROFILE_END; p++) {
        if (device->profiles[p].asked)
            (void)json_array_append_new(profiles,
                                        profile_json(&device->profiles[p], (enum gm_profile)p));
    }
    return gm_json_print(
        json_pack("{s:s, s:s, s:s, s:o, s:o, s:I, s:b, s:b, s:o, s:o, s:o}", "device",
                  device->label, "backend", info->backend, "id", info->id, "name",
                  text_json(info->name), "driver", text_json(info->driver), "memory_bytes",
                  (json_int_t)info->memory_bytes, "opened", (int)device->opened, "passed",
                  (int)gm_selftest_passed(device), "reason", text_json(device->reason), "profiles",
                  profiles, "bench",
                  device->benched ? gm_selftest_bench_json(&device->bench) : json_null()),
        err);
}
