/* Measures the timings of the GPU report: layers of an 8B model under each numerics profile, with
   and without hashing intermediate tensors, and then the other parts of a job. Under the profile
   fast/1 the matmuls are those of cuBLASLt or CLBlast, where that is installed. */

#include "features/diagnostics/gpu_report_state.h"
#include "training/hw/kernel_times.h"
#include "training/hw/rate.h"

/* The model is sized so that a step's f32 matmuls take this long. */
static const double STEP_S = 1.0;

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
    return json_pack("{s:s, s:b, s:f, s:f, s:b, s:o}", "profile", gm_profile_name(profile),
                     "traced", trace != GM_TRACE_NONE, "ms", (double)times->step_ns / 1e6,
                     "tflop_per_s", (double)times->flops / (double)times->step_ns / 1e3,
                     "same_bits", times->same_bits, "kernels", kernels);
}

/* Times one part of a job, such as the gradients or decoding, and adds the result to `out`. */
static enum gm_status job_part_time_measure(struct gm_gpu_report *report, struct gm_device *device,
                                            const struct gm_lora_cut *cut, enum gm_timed_part part,
                                            enum gm_profile profile, enum gm_trace trace,
                                            json_t *out, struct gm_error *err)
{
    static const char *const names[GM_TIMED_PARTS] = {"gradients", "experts", "update", "prefill",
                                                      "decoding"};
    struct gm_kernel_times times;
    GM_TRY(gm_kernel_times_measure(device, cut, part, profile, trace, &times, err));
    if (!times.same_bits && gm_profile_is_exact(profile))
        gm_gpu_report_fail(
            report, "%s, %s%s: graphs, overlapping streams and single launches give different bits",
            names[part], gm_profile_name(profile), trace != GM_TRACE_NONE ? ", traced" : "");
    json_t *entry = times_json(&times, profile, trace);
    if (times.sampled > 0) {
        (void)json_object_del(entry, "tflop_per_s");
        (void)json_object_set_new(entry, "sampled_tokens", json_integer((json_int_t)times.sampled));
    }
    if (part == GM_TIMED_GRADIENTS)
        (void)json_array_append_new(json_object_get(out, "steps"), entry);
    else
        (void)json_object_set_new(out, names[part], entry);
    return GM_OK;
}

static enum gm_status step_times_measure(struct gm_gpu_report *report, struct gm_device *device,
                                         const struct gm_lora_cut *cut, json_t *out,
                                         struct gm_error *err)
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
    (void)json_array_clear(json_object_get(out, "steps"));
    for (size_t i = 0; i < sizeof runs / sizeof *runs; i++) {
        if (runs[i].due)
            GM_TRY(job_part_time_measure(report, device, cut, GM_TIMED_GRADIENTS, runs[i].profile,
                                         runs[i].trace, out, err));
    }
    for (enum gm_timed_part part = GM_TIMED_EXPERTS; part < GM_TIMED_PARTS; part++)
        GM_TRY(job_part_time_measure(
            report, device, cut, part,
            part == GM_TIMED_UPDATE ? GM_PROFILE_EXACT : gm_lora_profile(device),
            part == GM_TIMED_EXPERTS ? GM_TRACE_ROOTS : GM_TRACE_NONE, out, err));
    return GM_OK;
}

static enum gm_status largest_fitting_model_time(struct gm_gpu_report *report,
                                                 struct gm_device *device, json_t *out,
                                                 struct gm_error *err)
{
    uint64_t flops_per_s;
    GM_TRY(gm_hw_rate_measure(device, GM_PROFILE_EXACT, &flops_per_s, err));
    struct gm_lora_cut cut = gm_kernel_times_size_choose((double)flops_per_s * STEP_S);
    enum gm_status status;
    double flops;
    do {
        flops = gm_lora_cut_flops(&cut);
        (void)json_object_update_new(out, json_pack("{s:i, s:i, s:i}", "layers",
                                                    (int)cut.shape.layers, "hidden",
                                                    (int)cut.shape.hidden, "tokens", (int)cut.seq));
        status = step_times_measure(report, device, &cut, out, err);
        cut = gm_kernel_times_size_choose(0.6 * flops);
    } while ((status == GM_NO_MEMORY || status == GM_LIMIT) && gm_lora_cut_flops(&cut) < flops);
    return status;
}

enum gm_status gm_gpu_report_times_measure(struct gm_gpu_report *report, struct gm_device *device,
                                           struct gm_error *err)
{
    struct gm_error fault;
    GM_TRY(gm_gpu_report_stage_begin(report, "the times of QLoRA layers of 8B", err));
    json_t *times = json_pack("{s:[]}", "steps");
    if (json_object_set_new(report->entry, "times", times) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory for the report");
    device->graphs = (struct gm_graph_counts){0};
    if (largest_fitting_model_time(report, device, times, &fault) != GM_OK)
        gm_gpu_report_fail(report, "it could not be timed: %s", fault.text);
    if (device->graph_node_bytes == 0)
        return GM_OK;
    if (device->graphs.replays == 0)
        gm_gpu_report_fail(report, "no graph was replayed, so none was checked");
    (void)json_object_set_new(
        times, "graphs",
        json_pack("{s:I, s:I, s:I}", "replays", (json_int_t)device->graphs.replays, "nodes",
                  (json_int_t)device->graphs.nodes, "bytes", (json_int_t)device->graphs.bytes));
    return GM_OK;
}
