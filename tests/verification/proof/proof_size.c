#include "proof_size.h"

#include "verification/proof/cone/cone_impl.h"

/* Four tokens; what a slice takes in a task beyond a tensor; levels of the trees that answers and
   data sets are. */
enum { TOKENS_BYTES = 4096, SLICE_BYTES = 128, ANSWER_LEVELS = 19, DATA_LEVELS = 21 };

/* A task of this program that names nothing but tensors. */
static enum gm_status task_bytes(const struct gm_program *program, uint64_t *size_bytes)
{
    struct gm_task task;
    struct gm_buf text;
    GM_TRY(gm_task_init(&task, program->input_count));
    for (uint32_t i = 0; i < program->input_count; i++)
        task.inputs[i].kind = GM_TASK_INPUT_TENSOR;
    gm_buf_init(&text, GM_TASK_ENCODED_MAX);
    enum gm_status status = gm_task_encode(&task, &text);
    *size_bytes = text.size_bytes;
    for (uint32_t i = 0; i < program->input_count; i++)
        *size_bytes += program->inputs[i].source == GM_SOURCE_DATA ? SLICE_BYTES : 0;
    gm_buf_fini(&text);
    gm_task_fini(&task);
    return status;
}

enum gm_status proof_sizes_init(struct proof_sizes *sizes, const struct gm_program *program,
                                struct gm_error *err)
{
    struct gm_buf text;
    *sizes = (struct proof_sizes){.program = program};
    GM_TRY(gm_audit_view_init(&sizes->view, program, err));
    gm_buf_init(&text, GM_PROGRAM_ENCODED_MAX);
    enum gm_status status = gm_program_encode(program, &text);
    if (status == GM_OK)
        status = task_bytes(program, &sizes->papers_bytes);
    sizes->papers_bytes +=
        TOKENS_BYTES + text.size_bytes + (uint64_t)sizes->view.record_count * GM_HASH_SIZE;
    gm_buf_fini(&text);
    return status;
}

void proof_sizes_fini(struct proof_sizes *sizes)
{
    gm_audit_view_fini(&sizes->view);
}

static uint64_t opened_bytes(const struct gm_audit_need *need)
{
    return gm_audit_need_chunks(need) * GM_TILE_BYTES + gm_audit_need_siblings(need) * GM_HASH_SIZE;
}

/* Rows of a table lie anywhere in it: each brings its own chunks, and the way up from them. */
static uint64_t table_bytes(const struct gm_program *program, const struct gm_cone_step *step,
                            const struct gm_part_operand *operand)
{
    const struct gm_tensor_desc *table =
        &program->values[gm_node_slot_value(step->node, operand->slot)];
    uint64_t rows = gm_tensor_rows(&step->part.shapes[operand->to]);
    uint64_t chunks = (operand->region.col_count + GM_TILE_SIDE - 1) / GM_TILE_SIDE + 1;
    uint64_t levels = 1;
    while (gm_region_chunk_count(table) >> levels != 0)
        levels++;
    return rows * (chunks * GM_TILE_BYTES + 2 * levels * GM_HASH_SIZE);
}

/* Samples, too. Of each what is read, which may begin anywhere in a chunk. */
static uint64_t data_bytes(const struct gm_tensor_desc *desc, const struct gm_region *region)
{
    const bool vector = desc->rank == 1;
    uint64_t samples = vector ? region->col_count : region->row_count;
    uint64_t bytes = (vector ? 1 : region->col_count) * gm_dtype_size_bytes(desc->dtype);
    return samples *
           ((bytes / GM_TILE_BYTES + 2) * GM_TILE_BYTES + 2 * (uint64_t)DATA_LEVELS * GM_HASH_SIZE);
}

/* What the proof shows of the inputs that the task names. */
static enum gm_status inputs_bytes(const struct proof_sizes *sizes, const struct gm_cone *cone,
                                   uint64_t *size_bytes, struct gm_error *err)
{
    const struct gm_program *program = sizes->program;
    struct gm_audit_needs needs = {0};
    enum gm_status status = GM_OK;
    uint32_t count;
    const struct gm_cone_leaf *leaves = gm_cone_leaves(cone, &count);
    for (uint32_t i = 0; i < count && status == GM_OK; i++) {
        const struct gm_tensor_desc *desc = &program->values[leaves[i].value];
        struct gm_chunk_runs runs = {0};
        if (leaves[i].value >= program->input_count || leaves[i].sparse)
            continue;
        if (program->inputs[leaves[i].value].source == GM_SOURCE_DATA) {
            *size_bytes += data_bytes(desc, &leaves[i].region);
            continue;
        }
        status = gm_region_runs(desc, &leaves[i].region, &runs, err);
        for (uint32_t r = 0; r < runs.count && status == GM_OK; r++)
            status = gm_audit_needs_add(&needs, &sizes->view, 0, leaves[i].value,
                                        runs.runs[r].first, runs.runs[r].count, err);
        gm_chunk_runs_fini(&runs);
    }
    for (uint32_t i = 0; i < needs.count; i++)
        *size_bytes += opened_bytes(&needs.needs[i]);
    gm_audit_needs_fini(&needs);
    return status;
}

static void tables_add(const struct proof_sizes *sizes, const struct gm_cone *cone,
                       uint64_t *size_bytes)
{
    for (uint32_t s = 0; s < cone->step_count; s++) {
        const struct gm_cone_step *step = cone->steps[s];
        for (uint32_t i = 0; i < step->part.operand_count; i++)
            if (step->part.operands[i].entry.rows > 0)
                *size_bytes += table_bytes(sizes->program, step, &step->part.operands[i]);
    }
}

static uint64_t states_bytes(const struct proof_sizes *sizes, const struct gm_fraud_piece *piece)
{
    const struct gm_cone_stages stages = gm_answer_stages(sizes->program, &piece->tile);
    uint64_t count = piece->kind == GM_FRAUD_SUM ? stages.count : 2;
    if (piece->kind == GM_FRAUD_TILE)
        return 0;
    return (count * stages.state_bytes / GM_TILE_BYTES + 2) * GM_TILE_BYTES +
           2 * (uint64_t)ANSWER_LEVELS * GM_HASH_SIZE;
}

enum gm_status proof_size_bytes(const struct proof_sizes *sizes, const struct gm_fraud_piece *piece,
                                uint64_t *size_bytes, struct gm_error *err)
{
    struct gm_audit_needs needs = {0};
    struct gm_cone *cone;
    *size_bytes = sizes->papers_bytes + states_bytes(sizes, piece);
    GM_TRY(gm_fraud_piece_cone(piece, sizes->program, &cone, err));
    enum gm_status status = gm_fraud_piece_needs(piece, &sizes->view, &needs, err);
    for (uint32_t i = 0; i < needs.count; i++)
        *size_bytes += opened_bytes(&needs.needs[i]);
    if (status == GM_OK)
        status = inputs_bytes(sizes, cone, size_bytes, err);
    tables_add(sizes, cone, size_bytes);
    gm_audit_needs_fini(&needs);
    gm_cone_free(cone);
    return status;
}

enum gm_status proof_size_most(const struct proof_sizes *sizes, const struct gm_audit_tile *tile,
                               uint64_t *size_bytes, struct gm_fraud_piece *of,
                               struct gm_error *err)
{
    const uint32_t stages = gm_answer_stages(sizes->program, tile).count;
    struct gm_fraud_piece piece = {.kind = stages > 0 ? GM_FRAUD_SUM : GM_FRAUD_TILE,
                                   .tile = *tile};
    GM_TRY(proof_size_bytes(sizes, &piece, size_bytes, err));
    *of = piece;
    piece.kind = GM_FRAUD_STAGE;
    for (piece.stage = 0; piece.stage < stages; piece.stage++) {
        uint64_t bytes;
        GM_TRY(proof_size_bytes(sizes, &piece, &bytes, err));
        if (bytes <= *size_bytes)
            continue;
        *size_bytes = bytes;
        *of = piece;
    }
    return GM_OK;
}
