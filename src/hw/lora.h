/* The speed of the two reference jobs, which stand for what buyers run (docs/reference/bench.md).
   A device that would take too long runs a cut of the job, and its time is scaled by the number of
   operations. */
#ifndef GM_HW_LORA_H
#define GM_HW_LORA_H

#include "hw/bench/bench.h"
#include "hw/shape.h"

/* Reports and messages name these jobs, so they never change. */
enum gm_lora_kind { GM_LORA, GM_QLORA, GM_LORA_KIND_COUNT };

struct gm_lora_job {
    const char *method, *key; /* "LoRA", "lora" */
    const char *name;         /* that its figure's name begins with */
    enum gm_shape_id shape;
    enum gm_dtype base;
    uint32_t batch, seq;
    uint32_t cut_tokens_min;
};

extern const struct gm_lora_job gm_lora_jobs[GM_LORA_KIND_COUNT];

struct gm_lora_cut {
    struct gm_shape shape; /* fewer layers, and the same share of the vocabulary */
    uint32_t batch, seq;
};

double gm_lora_cut_flops(const struct gm_lora_cut *cut);
/* The largest cut of about this many operations at most. False: even the smallest has more. */
bool gm_lora_cut_choose(const struct gm_lora_job *job, double flops_max, struct gm_lora_cut *out);

/* That of its tensor cores, else the exact one if it is offered. */
enum gm_profile gm_lora_profile(const struct gm_device *device);

struct gm_lora_effort {
    double flops_max; /* of one measured step */
    uint32_t sample_count;
    const struct gm_bench_calls *calls;
};

/* The samples are times of one step of the whole job. There are none if the device is too slow, or
   if the whole job does not fit its own memory. Blocks. */
enum gm_status gm_lora_measure(struct gm_device *device, enum gm_lora_kind kind,
                               const struct gm_lora_effort *effort, struct gm_figure *out,
                               struct gm_error *err) GM_MUST_USE;

/* For a worker's start: a tenth of a second on a CPU, and seconds on a GPU. `flops_per_s` is from
   gm_hw_rate_measure. *step_us is 0 where nothing was measured. */
enum gm_status gm_lora_measure_briefly(struct gm_device *device, enum gm_lora_kind kind,
                                       uint64_t flops_per_s, uint64_t *step_us,
                                       struct gm_error *err) GM_MUST_USE;

/* 0 for a time of 0. */
double gm_lora_tokens_per_s(enum gm_lora_kind kind, uint64_t step_us);

/* NULL: there is no figure of this job. */
const struct gm_figure *gm_lora_find(const struct gm_report_figures *figures,
                                     enum gm_lora_kind kind);

#endif
