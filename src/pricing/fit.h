/* Which well-known models (hw/shape.h) a device can fine-tune, by the broker's rule for leasing a
   gradient task of one sample. Planning them takes a minute, so the planner's results are kept in
   fit.def. Pure. */
#ifndef GM_PRICING_FIT_H
#define GM_PRICING_FIT_H

#include "hw/lora.h"
#include "job/memory.h"

struct gm_fit_row {
    enum gm_lora_kind kind;
    enum gm_shape_id shape;
    uint32_t context;
    struct gm_task_memory memory;
};

extern const struct gm_fit_row gm_fit_rows[];
extern const size_t gm_fit_row_count;

struct gm_fit {
    uint32_t contexts[GM_SHAPE_COUNT]; /* the longest that fits; 0: the model does not */
    enum gm_shape_id largest;          /* GM_SHAPE_COUNT: none fits */
};

struct gm_fit gm_fit_find(enum gm_lora_kind kind, uint64_t memory_bytes, uint64_t host_bytes);

#endif
