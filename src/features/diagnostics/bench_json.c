/* The benchmark report as one JSON object: what --json prints and what a pricing command reads. */
#include <string.h>

#include "features/call/json.h"
#include "features/diagnostics/bench.h"
#include "training/hw/conditions.h"
#include "verification/pricing/fine_tuning.h"

/* Finds the same device in an older report: by its id if possible, then by name, then by label. */
static const struct gm_report_device *device_match(const struct gm_report *old,
                                                   const struct gm_report_device *device)
{
    const struct gm_report_device *named = NULL, *labelled = NULL;
    for (uint32_t i = 0; i < old->device_count; i++) {
        const struct gm_report_device *at = &old->devices[i];
        if (strcmp(at->info.id, device->info.id) == 0)
            return at;
        if (named == NULL && strcmp(at->info.name, device->info.name) == 0)
            named = at;
        if (labelled == NULL && strcmp(at->label, device->label) == 0)
            labelled = at;
    }
    return named != NULL ? named : labelled;
}

static const struct gm_figure *figure_match(const struct gm_report_figures *old,
                                            const struct gm_figure *figure)
{
    for (uint32_t i = 0; i < old->count; i++) {
        if (gm_figure_same(&old->list[i], figure))
            return &old->list[i];
    }
    return NULL;
}

static json_t *text_or_null(const char *text)
{
    return text[0] != '\0' ? json_string(text) : json_null();
}

static json_t *number_or_null(bool has, double value)
{
    return has ? json_real(value) : json_null();
}

static json_t *times_json(const uint64_t *ns, uint32_t count)
{
    json_t *times = json_array();
    for (uint32_t i = 0; i < count; i++)
        (void)json_array_append_new(times, json_integer((json_int_t)ns[i]));
    return times;
}

static json_t *figure_json(const struct gm_figure *figure, const struct gm_report_figures *old,
                           bool comparing)
{
    struct gm_figure_spread spread = gm_figure_spread(figure);
    json_t *profile = figure->profile < GM_PROFILE_END
                          ? json_string(gm_profile_name(figure->profile))
                          : json_null();
    char label[GM_FIGURE_LABEL_SIZE];
    json_t *json = json_pack(
        "{s:s, s:s, s:o, s:o, s:s, s:f, s:f, s:f, s:I, s:I, s:I, s:o}", "label",
        gm_figure_label(label, figure), "kind", gm_figure_kind_name(figure->kind), "profile",
        profile, "name", text_or_null(figure->name), "unit", gm_figure_unit(figure->kind), "median",
        spread.median, "low", spread.low, "high", spread.high, "work", (json_int_t)figure->work,
        "flops", (json_int_t)figure->flops, "bytes", (json_int_t)figure->bytes, "samples_ns",
        times_json(figure->samples_ns, figure->sample_count));
    const struct gm_figure *before = old != NULL ? figure_match(old, figure) : NULL;
    if (json == NULL || !comparing)
        return json;
    struct gm_figure_change change = {.factor = 1};
    if (before != NULL)
        change = gm_figure_compare(before, figure);
    (void)json_object_set_new(
        json, "before",
        number_or_null(before != NULL, before != NULL ? gm_figure_spread(before).median : 0));
    (void)json_object_set_new(json, "times_as_fast", number_or_null(before != NULL, change.factor));
    (void)json_object_set_new(json, "beyond_spread", json_boolean(change.beyond));
    return json;
}

static json_t *figures_json(const struct gm_report_figures *figures,
                            const struct gm_report_figures *old, bool comparing)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < figures->count; i++) {
        if (!gm_conditions_is_share_figure(&figures->list[i]))
            (void)json_array_append_new(list, figure_json(&figures->list[i], old, comparing));
    }
    return list;
}

static json_t *reading_json(const struct gm_sensors_reading *reading)
{
    char reasons[GM_THROTTLE_TEXT_SIZE];
    return json_pack(
        "{s:I, s:o, s:o, s:o, s:o}", "at_ms", (json_int_t)reading->at_ms, "clock_hz",
        number_or_null(reading->has_clock, (double)reading->clock_khz * 1e3), "temperature_c",
        number_or_null(reading->has_temperature, (double)reading->temperature_mc * 1e-3), "power_w",
        number_or_null(reading->has_power, (double)reading->power_mw * 1e-3), "held_back_by",
        reading->has_throttle ? json_string(gm_throttle_text(reasons, reading->throttle))
                              : json_null());
}

static json_t *sustained_json(const struct gm_report_sustained *run)
{
    char text[GM_THROTTLE_TEXT_SIZE];
    uint64_t reasons;
    if (run->run_count == 0)
        return json_null();
    json_t *readings = json_array();
    for (uint32_t i = 0; i < run->reading_count; i++)
        (void)json_array_append_new(readings, reading_json(&run->readings[i]));
    (void)gm_conditions_throttle_reasons_get(run, &reasons);
    return json_pack("{s:s, s:s, s:I, s:o, s:o, s:o, s:s?}", "profile",
                     gm_profile_name(run->profile), "matmul", run->name, "flops",
                     (json_int_t)run->flops, "runs_ns", times_json(run->runs_ns, run->run_count),
                     "source", text_or_null(run->source), "readings", readings, "held_back_by",
                     reasons != 0 ? gm_throttle_text(text, reasons) : NULL);
}

static json_t *device_json(const struct gm_report_device *device, const struct gm_report *old)
{
    const struct gm_device_info *info = &device->info;
    const struct gm_report_device *before = old != NULL ? device_match(old, device) : NULL;
    const struct gm_fine_tuning tuning = gm_fine_tuning_reported(device);
    json_t *profiles = json_array();
    for (int p = 0; p < GM_PROFILE_COUNT; p++) {
        if (device->profiles[p])
            (void)json_array_append_new(profiles, json_string(gm_profile_name((enum gm_profile)p)));
    }
    return json_pack(
        "{s:s, s:s, s:s, s:s, s:o, s:o, s:I, s:I, s:b, s:o, s:o, s:o, s:o, s:o, s:s*}", "device",
        device->label, "id", info->id, "backend", info->backend, "name", info->name, "driver",
        text_or_null(info->driver), "pci", text_or_null(info->pci), "memory_bytes",
        (json_int_t)info->memory_bytes, "units", (json_int_t)info->thread_count, "cpu_again",
        (int)info->cpu_again, "profiles", profiles, "reason", text_or_null(device->reason),
        "figures",
        figures_json(&device->figures, before != NULL ? &before->figures : NULL, old != NULL),
        "sustained", sustained_json(&device->sustained), "fine_tuning",
        gm_fine_tuning_json(&tuning), "name_before", before != NULL ? before->info.name : NULL);
}

static json_t *baseline_report_json(const struct gm_report *report, const struct gm_report *old)
{
    const bool same =
        strcmp(old->system, report->system) == 0 && gm_bytes_equal(old->topology, report->topology);
    return json_pack("{s:I, s:s, s:b, s:b}", "issued_s", (json_int_t)old->issued_s, "system",
                     old->system, "quick", (int)old->quick, "same_machine", (int)same);
}

static json_t *other_programs_share_json(const struct gm_report *report, uint32_t subject)
{
    const double share = gm_conditions_others_share(report, subject);
    return number_or_null(share >= 0, share);
}

json_t *gm_bench_json(const struct gm_report *report, const struct gm_report *old)
{
    json_t *devices = json_array();
    for (uint32_t i = 0; i < report->device_count; i++) {
        json_t *device = device_json(&report->devices[i], old);
        (void)json_object_set_new(device, "others_share", other_programs_share_json(report, i));
        (void)json_array_append_new(devices, device);
    }
    return json_pack(
        "{s:o, s:I, s:f, s:s, s:s, s:s, s:b, s:o, s:o, s:I, s:o, s:o, s:o*}", "key",
        gm_json_hex(report->worker.bytes, sizeof report->worker.bytes), "issued_s",
        (json_int_t)report->issued_s, "duration_s", (double)report->duration_ms * 1e-3, "software",
        report->software, "version", report->version, "system", report->system, "quick",
        (int)report->quick, "devices", devices, "figures",
        figures_json(&report->figures, old != NULL ? &old->figures : NULL, old != NULL), "proofs",
        (json_int_t)report->proof_count, "topology",
        gm_json_text((const char *)report->topology.data, report->topology.size_bytes),
        "others_cpu_share", other_programs_share_json(report, GM_CONDITIONS_CPUS), "compared",
        old != NULL ? baseline_report_json(report, old) : NULL);
}
