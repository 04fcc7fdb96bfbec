#include "verification/pricing/fit.h"

#define MIB(count) ((uint64_t)(count) << 20)

const struct gm_fit_row gm_fit_rows[] = {
#define GM_FIT(kind, shape, context, plain, least, offloaded, host, host_tensor)                   \
    {GM_##kind,                                                                                    \
     GM_SHAPE_##shape,                                                                             \
     context,                                                                                      \
     {MIB(plain), MIB(least), MIB(offloaded), MIB(host), MIB(host_tensor)}},
#include "verification/pricing/fit.def"
#undef GM_FIT
};
const size_t gm_fit_row_count = sizeof gm_fit_rows / sizeof *gm_fit_rows;

/* The table's rows are sorted by model size and then by context length, so the last row that fits
   wins. */
struct gm_fit gm_fitting_models_find(enum gm_lora_kind kind, uint64_t memory_bytes,
                                     uint64_t host_bytes)
{
    struct gm_fit fit = {.largest = GM_SHAPE_COUNT};
    for (size_t i = 0; i < gm_fit_row_count; i++) {
        const struct gm_fit_row *row = &gm_fit_rows[i];
        if (row->kind != kind || gm_task_memory_needed(&row->memory, host_bytes) > memory_bytes)
            continue;
        fit.contexts[row->shape] = row->context;
        fit.largest = row->shape;
    }
    return fit;
}
