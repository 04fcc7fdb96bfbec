/* The report's times: layers of 8B under each profile, with and without a trace. Under fast/1 the
   matmuls are those of cuBLASLt or CLBlast, where that is installed. */

#include "api/hardware/gpu_report_state.h"
#include "hw/kernel_times.h"
#include "hw/rate.h"

static const double STEP_S = 1.0; /* of a step's matmuls in f32 */

static json_t *times_json(const struct gm_kernel_times *times, enum gm_profile profile,
                          enum gm_trace trace)
{
    json_t *kernels = json_object();
    for (uint32_t i = 0; i < times->count; i++) {
        const struct gm_kernel_time *kernel = &times->kernels[i];
        (void)json_object_set_new(kernels, kernel->name,
                                  json_pack("{s:i, s:f}", "launches", (int)kernel->launch_count,
                                            "ms", (double)kernel->time_ns / 1e6));
    }
    return json_pack("{s:s, s:b, s:f, s:f, s:o}", "profile", gm_profile_name(profile), "traced",
                     trace != GM_TRACE_NONE, "ms", (double)times->step_ns / 1e6, "tflop_per_s",
                     (double)times->flops / (double)times->step_ns / 1e3, "kernels", kernels);
}

static enum gm_status steps_time(struct gm_device *device, const struct gm_lora_cut *cut,
                                 json_t *steps, struct gm_error *err)
{
    const struct {
        enum gm_profile profile;
        enum gm_trace trace;
        bool due;
    } runs[] = {{device->cores, GM_TRACE_ROOTS, gm_profile_is_tensor(device->cores)},
                {device->cores, GM_TRACE_NONE, gm_profile_is_tensor(device->cores)},
                {GM_PROFILE_INT8, GM_TRACE_ROOTS, true},
                {GM_PROFILE_INT8, GM_TRACE_NONE, true},
                {GM_PROFILE_EXACT, GM_TRACE_ROOTS, true},
                {GM_PROFILE_EXACT, GM_TRACE_NONE, true},
                {GM_PROFILE_FAST, GM_TRACE_NONE, device->profiles[GM_PROFILE_FAST]}};
    (void)json_array_clear(steps);
    for (size_t i = 0; i < sizeof runs / sizeof *runs; i++) {
        struct gm_kernel_times times;
        if (!runs[i].due)
            continue;
        GM_TRY(gm_kernel_times_measure(device, cut, runs[i].profile, runs[i].trace, &times, err));
        (void)json_array_append_new(steps, times_json(&times, runs[i].profile, runs[i].trace));
    }
    return GM_OK;
}

static enum gm_status largest_time(struct gm_device *device, json_t *out, struct gm_error *err)
{
    uint64_t flops_per_s;
    GM_TRY(gm_hw_rate_measure(device, GM_PROFILE_EXACT, &flops_per_s, err));
    struct gm_lora_cut cut = gm_kernel_times_cut((double)flops_per_s * STEP_S);
    enum gm_status status;
    double flops;
    do {
        flops = gm_lora_cut_flops(&cut);
        (void)json_object_update_new(out, json_pack("{s:i, s:i, s:i}", "layers",
                                                    (int)cut.shape.layers, "hidden",
                                                    (int)cut.shape.hidden, "tokens", (int)cut.seq));
        status = steps_time(device, &cut, json_object_get(out, "steps"), err);
        cut = gm_kernel_times_cut(0.6 * flops);
    } while ((status == GM_NO_MEMORY || status == GM_LIMIT) && gm_lora_cut_flops(&cut) < flops);
    return status;
}

enum gm_status gm_gpu_report_times(struct gm_gpu_report *report, struct gm_device *device,
                                   struct gm_error *err)
{
    struct gm_error fault;
    GM_TRY(gm_gpu_report_stage(report, "the times of QLoRA layers of 8B", err));
    json_t *times = json_pack("{s:[]}", "steps");
    if (json_object_set_new(report->entry, "times", times) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory for the report");
    if (largest_time(device, times, &fault) != GM_OK)
        gm_gpu_report_fail(report, "it could not be timed: %s", fault.text);
    return GM_OK;
}
