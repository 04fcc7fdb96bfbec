/* Tells which well-known models (hw/shape.h) fit into a device's memory for fine-tuning, by the
   rule that the broker uses to assign a gradient task of one sample. Planning their memory takes a
   minute, so the planner's results are stored in fit.def. The function is pure. */
#ifndef GM_PRICING_FIT_H
#define GM_PRICING_FIT_H

#include "training/hw/lora.h"
#include "training/job/memory.h"

struct gm_fit_row {
    enum gm_lora_kind kind;
    enum gm_shape_id shape;
    uint32_t context;
    struct gm_task_memory memory;
};

extern const struct gm_fit_row gm_fit_rows[];
extern const size_t gm_fit_row_count;

struct gm_fit {
    /* the longest context that fits for each model, or 0 if the model does not fit */
    uint32_t contexts[GM_SHAPE_COUNT];
    enum gm_shape_id largest; /* the largest model that fits, or GM_SHAPE_COUNT if none does */
};

struct gm_fit gm_fitting_models_find(enum gm_lora_kind kind, uint64_t memory_bytes,
                                     uint64_t host_bytes);

#endif
