#include "backends/common/tap.h"

#include "foundations/base/mem.h"
#include "foundations/trust/merkle/tile.h"

/* A piece is small enough to be hashed from the CPU's cache, and large enough to hide GPU
   latency. */
enum { PIECE_BYTES = 1 << 20 };

static uint64_t piece_bytes(const struct gm_tile_layout *layout)
{
    const uint64_t band_bytes = layout->tiled ? GM_TILE_SIDE * layout->row_size_bytes : 1;
    return band_bytes > PIECE_BYTES ? band_bytes : PIECE_BYTES / band_bytes * band_bytes;
}

static enum gm_status source_read(const struct gm_tap_source *source, uint64_t offset_bytes,
                                  void *out, uint64_t size_bytes, struct gm_error *err)
{
    const struct gm_device_ops *ops = source->device->ops;
    if (gm_device_is_stopped(source->device))
        return gm_error_set(err, GM_CANCELLED, "stopped");
    if (source->buffer != NULL)
        return ops->read(source->buffer, offset_bytes, out, size_bytes, err);
    return ops->value_read(source->prepared, source->at, offset_bytes, out, size_bytes, err);
}

enum gm_status gm_tap_feed(const struct gm_tap *tap, const struct gm_program *program,
                           const struct gm_tap_source *source, struct gm_error *err)
{
    struct gm_tile_layout layout;
    GM_TRY(gm_tensor_layout(&program->values[source->value], &layout, err));
    const uint64_t step = piece_bytes(&layout);
    uint8_t *data = gm_mem_new(step < source->size_bytes ? step : source->size_bytes, 1);
    if (data == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory to read a committed value");
    enum gm_status status = GM_OK;
    for (uint64_t at = 0; at < source->size_bytes && status == GM_OK; at += step) {
        const uint64_t left = source->size_bytes - at;
        const struct gm_tap_piece piece = {.iteration = source->iteration,
                                           .value = source->value,
                                           .offset_bytes = source->offset_bytes + at,
                                           .bytes = {data, left < step ? left : step}};
        status = source_read(source, at, data, piece.bytes.size_bytes, err);
        if (status == GM_OK)
            status = tap->take(tap->ctx, &piece, err);
    }
    gm_mem_free(data);
    return status;
}

/* Passes a value that was just written to the tap, if the tap wants it. `value` is its number in
   the plan's program, not in the task's original one. */
static enum gm_status written_value_feed(struct gm_tapping *tapping, gm_value value)
{
    const struct gm_tap *tap = tapping->tap;
    const struct gm_exec_state state = gm_exec_state(tapping->exec);
    const struct gm_plan_value *at = &state.plan->values[value];
    if (at->origin == GM_VALUE_NONE || !tap->wants(tap->ctx, state.iteration, at->origin))
        return GM_OK;
    const struct gm_tap_source source = {
        .iteration = state.iteration,
        .value = at->origin,
        .offset_bytes = at->origin_offset_bytes,
        .size_bytes = gm_tensor_size_bytes(&state.plan->program->values[value]),
        .device = tapping->device,
        .buffer = at->place == GM_PLACE_OUTPUT ? state.outputs[at->index] : NULL,
        .prepared = state.prepared,
        .at = value};
    return gm_tap_feed(tap, tapping->program, &source, &tapping->err);
}

static void operation_done(void *ctx, const struct gm_program *program, uint32_t node,
                           uint64_t start_ns, uint64_t end_ns)
{
    struct gm_tapping *tapping = ctx;
    const struct gm_node *done = &program->nodes[node];
    if (tapping->outer != NULL)
        tapping->outer->operation(tapping->outer->ctx, program, node, start_ns, end_ns);
    for (uint32_t j = 0; j < gm_op_find(done->op)->output_count && tapping->status == GM_OK; j++)
        tapping->status = written_value_feed(tapping, done->output_first + j);
}

void gm_tapping_begin(struct gm_tapping *tapping, const struct gm_tap *tap,
                      const struct gm_program *program, struct gm_exec *exec,
                      struct gm_device *device)
{
    *tapping = (struct gm_tapping){.watch = {.ctx = tapping, .operation = operation_done},
                                   .outer = device->watch,
                                   .tap = tap,
                                   .program = program,
                                   .exec = exec,
                                   .device = device};
    device->watch = &tapping->watch;
}

void gm_tapping_end(struct gm_tapping *tapping)
{
    tapping->device->watch = tapping->outer;
}
