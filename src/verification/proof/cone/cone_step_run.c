/* One step: its operands are gathered into tensors of their own, the small call's launches run over
   the items listed, the wanted region is taken out. */
#include "verification/proof/cone/cone_impl.h"

#include <inttypes.h>
#include <string.h>

#include "backends/common/lower/lower.h"
#include "foundations/base/mem.h"
#include "verification/proof/kernels.h"

/* The tensors of the small call, and its scratch memory. */
struct work {
    struct gm_cone_run_state *run;
    const struct gm_cone_step *step;
    void *slots[GM_PART_SLOTS];
    uint32_t slot_count;
    uint8_t *scratch;
};

static enum gm_status work_init(struct work *work, struct gm_cone_run_state *run,
                                const struct gm_cone_step *step, struct gm_error *err)
{
    const struct gm_part *part = &step->part;
    *work = (struct work){.run = run, .step = step, .slot_count = part->small.input_count};
    if (!gm_part_is_direct(part))
        work->slot_count += part->desc->output_count;
    for (uint32_t i = 0; i < work->slot_count; i++) {
        const struct gm_tensor_desc *shape = &part->shapes[i];
        work->slots[i] = gm_mem_new(gm_tensor_count(shape), gm_dtype_size_bytes(shape->dtype));
        if (work->slots[i] == NULL)
            return gm_cone_no_memory(err);
    }
    return GM_OK;
}

static void work_fini(struct work *work)
{
    for (uint32_t i = 0; i < work->slot_count; i++)
        gm_mem_free(work->slots[i]);
    gm_mem_free(work->scratch);
}

/* ---- operands ---- */

/* Elements [first, + count) of a value, row-major, from the pieces that hold them. */
static enum gm_status copy_flat(const struct gm_cone_run_state *run, gm_value value, uint64_t first,
                                uint64_t count, uint8_t *out, struct gm_error *err)
{
    const struct gm_cone *cone = run->cone;
    const struct gm_tensor_desc *desc = &cone->program->values[value];
    uint64_t cols = gm_tensor_cols(desc);
    size_t size_bytes = gm_dtype_size_bytes(desc->dtype);
    while (count > 0) {
        uint64_t row = first / cols, col = first % cols;
        uint32_t at = gm_cone_piece_at(cone, value, row, col);
        if (at == UINT32_MAX)
            return gm_error_set(err, GM_INTERNAL,
                                "cone: element (%" PRIu64 ", %" PRIu64 ") of "
                                "value %" PRIu32 " was never asked for",
                                row, col, value);
        const struct gm_region *region = &cone->pieces[at].region;
        uint64_t part = region->col_first + region->col_count - col;
        part = part < count ? part : count;
        uint64_t from = (row - region->row_first) * region->col_count + (col - region->col_first);
        memcpy(out, (const uint8_t *)run->blocks[at] + from * size_bytes, part * size_bytes);
        out += part * size_bytes;
        first += part;
        count -= part;
    }
    return GM_OK;
}

static enum gm_status gather(struct work *work, const struct gm_part_operand *operand,
                             struct gm_error *err)
{
    uint32_t target = gm_cone_target(work->step, operand);
    const struct gm_tensor_desc *small = &work->step->part.shapes[target];
    uint64_t cols = operand->at_cols == 0 ? gm_tensor_cols(small) : operand->at_cols;
    size_t size_bytes = gm_dtype_size_bytes(small->dtype);
    gm_value value = gm_node_slot_value(work->step->node, operand->slot);
    const struct gm_region *r = &operand->region;
    for (uint64_t i = 0; i < r->row_count; i++) {
        uint64_t to = (operand->at_row + i) * cols + operand->at_col;
        uint64_t from = (r->row_first + i) * operand->view_cols + r->col_first;
        GM_TRY(copy_flat(work->run, value, from, r->col_count,
                         (uint8_t *)work->slots[target] + to * size_bytes, err));
    }
    return GM_OK;
}

/* ---- tables ---- */

static enum gm_status bad_index(const struct work *work, uint32_t index, uint64_t limit,
                                struct gm_error *err)
{
    return gm_error_set(err, GM_UNTRUSTED,
                        "%s: index %" PRIu32 " among its inputs, expected below %" PRIu64,
                        work->step->part.desc->name, index, limit);
}

static uint32_t sparse_leaf(const struct gm_cone *cone, gm_value value,
                            const struct gm_region *region)
{
    for (uint32_t i = 0; i < cone->leaf_count; i++)
        if (cone->leaves[i].value == value && cone->leaves[i].sparse &&
            gm_region_contains(&cone->leaves[i].region, region))
            return i;
    return UINT32_MAX;
}

/* Entry k of the small tensor comes from the table's entry index[k]. */
static enum gm_status gather_rows(struct work *work, const struct gm_part_operand *operand,
                                  struct gm_error *err)
{
    const struct gm_cone *cone = work->run->cone;
    const struct gm_cone_source *source = work->run->source;
    const struct gm_tensor_desc *small = &work->step->part.shapes[operand->to];
    uint32_t leaf =
        sparse_leaf(cone, gm_node_slot_value(work->step->node, operand->slot), &operand->region);
    uint32_t *index = work->slots[operand->index_slot];
    uint8_t *out = work->slots[operand->to];
    const struct gm_part_entry *entry = &operand->entry;
    const uint64_t count = gm_tensor_rows(small) / entry->count;
    const uint64_t entries = operand->region.row_count / entry->rows;
    const uint64_t entry_bytes = gm_tensor_size_bytes(small) / count;
    if (leaf == UINT32_MAX)
        return gm_error_set(err, GM_INTERNAL, "cone: a table was never asked for");
    for (uint64_t k = 0; k < count; k++) {
        struct gm_region rows = operand->region;
        if (index[k] >= entries)
            return bad_index(work, index[k], entries, err);
        rows.row_first = index[k] * entry->rows + entry->first;
        rows.row_count = entry->count;
        GM_TRY(source->leaf(source->ctx, leaf, &rows, out + k * entry_bytes, err));
        index[k] = (uint32_t)k;
    }
    return GM_OK;
}

/* ---- launches ---- */

static union gm_cpu_arg argument(const struct work *work, const struct gm_launch_arg *arg)
{
    switch (arg->kind) {
    case GM_ARG_INPUT:
        return (union gm_cpu_arg){.p = work->slots[arg->number]};
    case GM_ARG_OUTPUT:
        return (union gm_cpu_arg){
            .p = work->slots[work->step->part.small.input_count + arg->number]};
    case GM_ARG_SCRATCH:
        return (union gm_cpu_arg){.p = work->scratch + arg->number};
    case GM_ARG_U32:
        return (union gm_cpu_arg){.u32 = (uint32_t)arg->number};
    case GM_ARG_F32:
        return (union gm_cpu_arg){.f32 = arg->f32};
    case GM_ARG_U64:
    case GM_ARG_ROOTS: /* of no operation */
    case GM_ARG_VALUE:
    case GM_ARG_FAULTS:
        break;
    }
    return (union gm_cpu_arg){.u64 = arg->number};
}

static void launch_run(const struct work *work, const struct gm_launch *launch,
                       const struct gm_cpu_range *range)
{
    union gm_cpu_arg args[GM_LAUNCH_ARGS_MAX] = {{0}};
    for (uint32_t a = 0; a < launch->arg_count; a++)
        args[a] = argument(work, &launch->args[a]);
    gm_proof_kernel_run(launch->kernel, args, range);
}

static void launch_all(const struct work *work, const struct gm_lowered *lowered)
{
    const struct gm_part *part = &work->step->part;
    for (uint32_t i = 0; part->run_count == 0 && i < lowered->launch_count; i++) {
        const struct gm_launch *launch = &lowered->launches[i];
        launch_run(work, launch, &(struct gm_cpu_range){0, launch->count, 0, launch->rows});
    }
    for (uint32_t i = 0; i < part->run_count; i++) {
        const struct gm_part_run *run = &part->runs[i];
        launch_run(work, &lowered->launches[run->launch],
                   &(struct gm_cpu_range){run->first, run->first + run->count, run->row_first,
                                          run->row_first + run->row_count});
    }
}

/* An index may come from a stranger, and kernels read by it. */
static enum gm_status check_indices(const struct work *work, struct gm_error *err)
{
    const struct gm_part *part = &work->step->part;
    struct gm_index_check check;
    if (!gm_lower_index_check(&part->small, part->shapes, &check))
        return GM_OK;
    const uint32_t *index = work->slots[check.input];
    uint64_t count = gm_tensor_count(&part->shapes[check.input]);
    for (uint64_t i = 0; i < count; i++)
        if (!gm_index_allowed(&check, index[i]))
            return bad_index(work, index[i], check.limit, err);
    return GM_OK;
}

static void take_wanted(const struct work *work)
{
    const struct gm_part *part = &work->step->part;
    uint32_t slot = part->small.input_count + part->output;
    size_t size_bytes = gm_dtype_size_bytes(part->shapes[slot].dtype);
    uint64_t row_bytes = part->wanted.col_count * size_bytes;
    uint8_t *out = work->run->blocks[work->step->piece];
    for (uint64_t r = 0; r < part->wanted.row_count; r++) {
        uint64_t from = (part->at_row + r) * part->out_cols + part->at_col;
        memcpy(out + r * row_bytes, (const uint8_t *)work->slots[slot] + from * size_bytes,
               row_bytes);
    }
}

/* What a rule computes itself it computes from f32. */
static enum gm_status slots_widen(struct work *work, struct gm_error *err)
{
    for (uint32_t i = 0; i < work->step->part.small.input_count; i++) {
        const struct gm_tensor_desc *shape = &work->step->part.shapes[i];
        const uint64_t count = gm_tensor_count(shape);
        if (!gm_dtype_is_half(shape->dtype))
            continue;
        float *wide = gm_mem_new(count, sizeof *wide);
        if (wide == NULL)
            return gm_cone_no_memory(err);
        gm_halves_widen(shape->dtype, work->slots[i], count, wide);
        gm_mem_free(work->slots[i]);
        work->slots[i] = wide;
    }
    return GM_OK;
}

static enum gm_status compute(struct work *work, struct gm_error *err)
{
    const struct gm_part *part = &work->step->part;
    for (uint32_t i = 0; i < part->operand_count; i++)
        if (part->operands[i].entry.rows == 0)
            GM_TRY(gather(work, &part->operands[i], err));
    for (uint32_t i = 0; i < part->operand_count; i++)
        if (part->operands[i].entry.rows > 0)
            GM_TRY(gather_rows(work, &part->operands[i], err));
    void *out = work->run->blocks[work->step->piece];
    if (gm_part_is_direct(part))
        GM_TRY(slots_widen(work, err));
    if (part->extent == GM_PART_STAGE) {
        part->go_on(part, work->slots, work->run->states);
        return GM_OK;
    }
    if (part->extent == GM_PART_END) {
        part->end(part, work->slots, work->run->states, out);
        return GM_OK;
    }
    if (part->compute != NULL) {
        part->compute(part, work->slots, out);
        return GM_OK;
    }
    GM_TRY(check_indices(work, err));
    struct gm_lowered lowered;
    gm_lower(&part->small, part->shapes, &lowered);
    work->scratch = gm_mem_new(lowered.scratch_bytes, 1);
    if (work->scratch == NULL)
        return gm_cone_no_memory(err);
    launch_all(work, &lowered);
    take_wanted(work);
    return GM_OK;
}

enum gm_status gm_cone_step_run(struct gm_cone_run_state *run, const struct gm_cone_step *step,
                                struct gm_error *err)
{
    struct work work;
    enum gm_status status = work_init(&work, run, step, err);
    if (status == GM_OK)
        status = compute(&work, err);
    work_fini(&work);
    return status;
}
