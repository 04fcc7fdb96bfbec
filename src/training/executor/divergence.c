/* Where a result went wrong: the first committed value, in the order of the trace, that holds NaN
   or infinity, and its first tile that does. The attestation says it, and an audit looks there.
   Where values are not kept it is the first such output: that needs no second run. */
#include "training/executor/state.h"

struct search {
    struct gm_executor *executor;
    struct gm_task_result *result;
};

static bool wants(void *ctx, uint64_t iteration, gm_value value)
{
    const struct search *search = ctx;
    const struct gm_program *program = gm_executor_last_program(search->executor);
    if (search->result->has_place || program->values[value].dtype != GM_DTYPE_F32)
        return false;
    return gm_executor_values_kept(search->executor) ||
           (iteration + 1 == search->executor->last.task.iterations &&
            value == program->outputs[search->result->bad_output].value);
}

static uint64_t tile_of(const struct gm_tile_layout *layout, uint64_t offset_bytes)
{
    if (!layout->tiled)
        return offset_bytes / GM_TILE_BYTES;
    return offset_bytes / layout->row_size_bytes / GM_TILE_SIDE * layout->tile_columns +
           offset_bytes % layout->row_size_bytes / GM_TILE_ROW_BYTES;
}

/* Later pieces hold no earlier tile. */
static enum gm_status take(void *ctx, const struct gm_tap_piece *piece, struct gm_error *err)
{
    const struct search *search = ctx;
    const struct gm_program *program = gm_executor_last_program(search->executor);
    struct gm_tile_layout layout;
    uint64_t first = UINT64_MAX;
    uint32_t node;
    uint32_t output;
    if (search->result->has_place)
        return GM_OK;
    GM_TRY(gm_tensor_layout(&program->values[piece->value], &layout, err));
    for (size_t at = 0; at < piece->bytes.size_bytes; at += sizeof(float)) {
        if ((gm_load_u32(piece->bytes.data + at) & 0x7f800000u) != 0x7f800000u)
            continue;
        const uint64_t tile = tile_of(&layout, piece->offset_bytes + at);
        first = tile < first ? tile : first;
    }
    if (first != UINT64_MAX && gm_run_record_place(program, piece->value, &node, &output)) {
        search->result->has_place = true;
        search->result->place = (struct gm_task_place){piece->iteration, node, output, first};
    }
    return GM_OK;
}

enum gm_status gm_executor_place_find(struct gm_executor *executor, struct gm_task_result *result,
                                      struct gm_error *err)
{
    struct search search = {executor, result};
    return gm_executor_tap(executor, &(struct gm_tap){&search, wants, take}, err);
}
