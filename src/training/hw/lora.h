/* Measures the speed of two reference fine-tuning jobs, which are typical of what buyers run
   (docs/reference/bench.md). A device that would take too long runs a scaled-down job, called a
   cut, and its time is extrapolated by the number of operations. */
#ifndef GM_HW_LORA_H
#define GM_HW_LORA_H

#include "training/hw/bench/bench.h"
#include "training/hw/shape.h"

/* The reference jobs. Reports and protocol messages refer to them, so they must never change. */
enum gm_lora_kind { GM_LORA, GM_QLORA, GM_LORA_KIND_COUNT };

struct gm_lora_job {
    const char *method, *key; /* For example, "LoRA" and "lora". */
    const char *name;         /* The prefix of this job's measurement in a report. */
    enum gm_shape_id shape;
    enum gm_dtype base;
    uint32_t batch, seq;
    uint32_t cut_tokens_min;
};

extern const struct gm_lora_job gm_lora_jobs[GM_LORA_KIND_COUNT];

struct gm_lora_cut {
    /* The model with fewer layers, and a vocabulary reduced in proportion. */
    struct gm_shape shape;
    uint32_t batch, seq;
};

double gm_lora_cut_flops(const struct gm_lora_cut *cut);
/* Scales the job down to at most about `flops_max` operations per step. Returns false if even the
   smallest size has more. */
bool gm_lora_cut_choose(const struct gm_lora_job *job, double flops_max, struct gm_lora_cut *out);

/* Returns the numerics profile for the benchmark: that of the device's tensor cores, or else the
   exact one, or the fast one if the device does not support that. */
enum gm_profile gm_lora_profile(const struct gm_device *device);

struct gm_lora_effort {
    double flops_max; /* The most operations in one measured step. */
    uint32_t sample_count;
    const struct gm_bench_calls *calls;
};

/* Measures a reference job, and blocks until done. Each sample is the time of one step of the full
   job. There are none if the device is too slow, or if the full job does not fit its memory. */
enum gm_status gm_lora_measure(struct gm_device *device, enum gm_lora_kind kind,
                               const struct gm_lora_effort *effort, struct gm_figure *out,
                               struct gm_error *err) GM_MUST_USE;

/* A quick measurement for a worker's start, which takes a tenth of a second on a CPU, and seconds
   on a GPU. `flops_per_s` is from gm_hw_rate_measure. *step_us is 0 if nothing was measured. */
enum gm_status gm_lora_measure_briefly(struct gm_device *device, enum gm_lora_kind kind,
                                       uint64_t flops_per_s, uint64_t *step_us,
                                       struct gm_error *err) GM_MUST_USE;

/* Converts a reference job's step time to tokens per second. Returns 0 if `step_us` is 0. */
double gm_lora_tokens_per_s(enum gm_lora_kind kind, uint64_t step_us);

/* Returns the report's measurement of this reference job, or NULL if there is none. */
const struct gm_figure *gm_lora_measurement_find(const struct gm_report_figures *figures,
                                                 enum gm_lora_kind kind);

#endif
