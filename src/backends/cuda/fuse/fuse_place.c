/* Lays out the arena after fusion, giving an offset to each value and to its copies and column
   sums. */
#include "backends/common/lower/lower_int8.h"
#include "backends/cuda/fuse/fuse_work.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/plan_fit.h"

uint64_t gm_cuda_fused_size_bytes(const struct gm_program *program, uint64_t value)
{
    const struct gm_tensor_desc *desc = &program->values[value % program->value_count];
    const uint64_t rows = gm_tensor_rows(desc), cols = gm_tensor_cols(desc);
    switch (value / program->value_count) {
    case GM_CUDA_FORM_COPY:
        return sizeof(uint32_t) * (gm_profile_is_int8(program->profile)
                                       ? gm_lower_int8_operand_words(rows, cols)
                                       : rows * gm_lower_gpu_words(cols));
    case GM_CUDA_FORM_SUMS:
        return gm_lower_segments(rows) * cols * sizeof(float);
    default:
        return gm_tensor_size_bytes(desc);
    }
}

static uint64_t deferred_offset_of(const struct work *w, uint64_t value)
{
    return value < w->program->value_count ? w->values[value].late_at : 0;
}

/* Makes a memory block for each arena value, in the order of first use, and returns their count.
   numbers[v] gets the number of value v's block, counted from 1. */
static uint32_t arena_blocks_build(const struct work *w, struct gm_plan_block *blocks,
                                   uint64_t *numbers)
{
    const struct gm_steps *steps = &w->list;
    uint32_t count = 0;
    for (uint32_t s = 0; s < steps->count; s++) {
        for (uint32_t i = 0; i < steps->steps[s].arg_count; i++) {
            const struct gm_launch_arg *arg = &steps->args[steps->steps[s].arg_first + i];
            if (arg->kind != GM_ARG_VALUE || !gm_cuda_in_arena(steps->plan, arg->number) ||
                deferred_offset_of(w, arg->number) != 0)
                continue;
            if (numbers[arg->number] == 0) {
                const uint64_t size_bytes = gm_cuda_fused_size_bytes(steps->program, arg->number);
                blocks[count] = (struct gm_plan_block){
                    .size_bytes = gm_plan_aligned_bytes(size_bytes + (size_bytes == 0)),
                    .first = s};
                numbers[arg->number] = ++count;
            }
            blocks[numbers[arg->number] - 1].last = s;
        }
    }
    return count;
}

static enum gm_status offsets_assign(const struct work *w, struct gm_plan_block *blocks,
                                     struct gm_cuda_fused *out)
{
    const struct gm_steps *steps = &w->list;
    const uint32_t count = arena_blocks_build(w, blocks, out->offsets);
    GM_TRY(count <= GM_PLAN_BY_SIZE_MAX
               ? gm_plan_fit_by_size(blocks, count, &out->arena_bytes)
               : gm_plan_fit_by_time(blocks, count, steps->count, &out->arena_bytes));
    for (uint64_t v = 0; v < GM_CUDA_FORM_COUNT * (uint64_t)steps->program->value_count; v++)
        out->offsets[v] = out->offsets[v] == 0 ? 0 : blocks[out->offsets[v] - 1].offset_bytes;
    for (gm_value v = 0; v < w->program->value_count; v++) {
        if (deferred_offset_of(w, v) != 0)
            out->offsets[v] = out->arena_bytes + deferred_offset_of(w, v) - 1;
    }
    out->arena_bytes += w->late_values_bytes;
    return GM_OK;
}

enum gm_status gm_cuda_fused_offsets_assign(const struct work *w, struct gm_cuda_fused *out)
{
    const size_t most = GM_CUDA_FORM_COUNT * (size_t)w->program->value_count;
    struct gm_plan_block *blocks = gm_mem_new(most, sizeof *blocks);
    out->offsets = gm_mem_new(most, sizeof *out->offsets);
    const enum gm_status status =
        blocks == NULL || out->offsets == NULL ? GM_NO_MEMORY : offsets_assign(w, blocks, out);
    gm_mem_free(blocks);
    return status;
}

void gm_cuda_fused_fini(struct gm_cuda_fused *fused)
{
    gm_mem_free(fused->offsets);
    gm_mem_free(fused->late_roots);
    gm_mem_free(fused->turns);
    *fused = (struct gm_cuda_fused){0};
}
