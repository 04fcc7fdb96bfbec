#include "backends/cuda/values.h"

#include "foundations/base/mem.h"
#include "foundations/tensors/plan_fit.h"

static const uint32_t NO_BLOCK = UINT32_MAX;
enum { HALF_BYTES = 2, FLOAT_BYTES = 4 };

struct work {
    struct gm_cuda_values *v;
    const struct gm_program *program;
    struct gm_plan_block *blocks; /* of values and of copies, in the order of their first use */
    uint32_t *block_of;           /* per value, then per copy */
    uint32_t block_count;
};

uint64_t gm_cuda_value_step(const struct gm_cuda_values *values, gm_value value)
{
    const struct gm_cuda_value *at = &values->values[value];
    uint64_t cols = gm_tensor_cols(&values->plan->program->values[at->in]);
    return at->half ? gm_cuda_eights(cols) : cols;
}

bool gm_cuda_is_product(const struct gm_program *program, const struct gm_node *node)
{
    return node->op == GM_OP_MATMUL && program->values[node->inputs[1]].dtype == GM_DTYPE_F32;
}

/* ---- blocks ---- */

static bool is_placed(const struct work *w, gm_value value)
{
    enum gm_place place = w->v->plan->values[value].place;
    return place == GM_PLACE_ARENA || place == GM_PLACE_NOWHERE;
}

/* `slot`: a value, or value_count and a value for its copy. */
static void use(struct work *w, uint32_t slot, uint32_t node, uint64_t size_bytes)
{
    uint64_t align = GM_PLAN_ALIGN_BYTES;
    if (w->block_of[slot] == NO_BLOCK) {
        w->block_of[slot] = w->block_count;
        w->blocks[w->block_count++] = (struct gm_plan_block){
            .size_bytes = (size_bytes + align - 1) / align * align, .first = node};
    }
    w->blocks[w->block_of[slot]].last = node;
}

static void use_value(struct work *w, gm_value value, uint32_t node)
{
    value = w->v->values[value].in;
    if (!is_placed(w, value))
        return;
    uint64_t size_bytes = w->v->values[value].rows * gm_cuda_value_step(w->v, value) *
                          (w->v->values[value].half ? HALF_BYTES : FLOAT_BYTES);
    const struct gm_tensor_desc *desc = &w->program->values[value];
    use(w, value, node, desc->dtype == GM_DTYPE_F32 ? size_bytes : gm_tensor_size_bytes(desc));
}

/* Room for whole eights of rows as well: sums may go on over them. */
static void use_copy(struct work *w, gm_value value, uint32_t node)
{
    const struct gm_tensor_desc *desc = &w->program->values[value];
    if (w->v->values[value].copied)
        use(w, w->program->value_count + value, node,
            gm_cuda_eights(gm_tensor_rows(desc)) * gm_cuda_eights(gm_tensor_cols(desc)) *
                HALF_BYTES);
}

/* ---- copies ---- */

static void copy_for(struct work *w, gm_value value, uint32_t node)
{
    struct gm_cuda_value *at = &w->v->values[value];
    if (!at->half && !at->copied)
        at->copy_node = node;
    at->copied = !at->half;
}

/* The library takes a bias of the result's type. */
static void find_copies(struct work *w)
{
    for (uint32_t n = 0; n < w->program->node_count; n++) {
        const struct gm_node *node = &w->program->nodes[n];
        for (uint32_t i = 0; gm_cuda_is_product(w->program, node) && i < node->input_count; i++) {
            if (i < 2 || w->v->values[node->output_first].half)
                copy_for(w, node->inputs[i], n);
        }
    }
}

/* The gradient of a norm writes the copy as well; sums down columns need no more than that. */
static void find_copyists(struct work *w)
{
    for (uint32_t n = 0; n < w->program->node_count; n++) {
        const struct gm_node *node = &w->program->nodes[n];
        struct gm_cuda_value *y = &w->v->values[w->v->values[node->output_first].in];
        if ((node->op == GM_OP_LAYERNORM_GRAD_X || node->op == GM_OP_RMSNORM_GRAD_X) &&
            gm_cuda_runs_halves(w->v, n) && y->copied)
            y->copy_node = n;
        if (node->op != GM_OP_SUM_ROWS)
            continue;
        const struct gm_cuda_value *x = &w->v->values[node->inputs[0]];
        w->v->nodes[n].reads_copy = x->copied && x->copy_node < n &&
                                    gm_tensor_cols(&w->program->values[node->inputs[0]]) % 8 == 0;
    }
}

/* A product of whole eights of rows is the faster one, if there is room for what is too much. */
static void find_rows(struct work *w)
{
    for (uint32_t v = 0; v < w->program->value_count; v++)
        w->v->values[v].rows = gm_tensor_rows(&w->program->values[v]);
    for (uint32_t n = 0; n < w->program->node_count; n++) {
        const struct gm_node *node = &w->program->nodes[n];
        struct gm_cuda_value *y = &w->v->values[node->output_first];
        if (gm_cuda_is_product(w->program, node) && node->attrs[2] == 0 &&
            is_placed(w, node->output_first))
            y->rows = gm_cuda_eights(y->rows);
    }
}

static void find_blocks(struct work *w)
{
    for (uint32_t slot = 0; slot < 2 * w->program->value_count; slot++)
        w->block_of[slot] = NO_BLOCK;
    for (uint32_t n = 0; n < w->program->node_count; n++) {
        const struct gm_node *node = &w->program->nodes[n];
        for (uint32_t j = 0; j < gm_op_find(node->op)->output_count; j++)
            use_value(w, node->output_first + j, n);
        for (uint32_t i = 0; i < node->input_count; i++)
            use_value(w, node->inputs[i], n);
        gm_value y = w->v->values[node->output_first].in;
        if (w->v->values[y].copy_node == n)
            use_copy(w, y, n);
        for (uint32_t i = 0; i < node->input_count; i++) {
            if (gm_cuda_is_product(w->program, node) || w->v->nodes[n].reads_copy)
                use_copy(w, node->inputs[i], n);
        }
    }
}

/* ---- life ---- */

static enum gm_status place(struct work *w)
{
    GM_TRY(
        gm_plan_fit_by_time(w->blocks, w->block_count, w->program->node_count, &w->v->arena_bytes));
    const uint32_t count = w->program->value_count;
    for (uint32_t v = 0; v < count; v++) {
        struct gm_cuda_value *at = &w->v->values[v];
        uint32_t own = w->block_of[at->in];
        uint32_t copy = w->block_of[count + v];
        at->offset_bytes = own == NO_BLOCK ? 0 : w->blocks[own].offset_bytes;
        at->offset_bytes += at->column * HALF_BYTES;
        at->copy_offset_bytes = copy == NO_BLOCK ? 0 : w->blocks[copy].offset_bytes;
    }
    return GM_OK;
}

static enum gm_status make(struct work *w, const struct gm_cuda_device *device,
                           const struct gm_steps *steps)
{
    size_t slots = 2 * (size_t)w->program->value_count;
    w->v->values = gm_mem_new(w->program->value_count, sizeof *w->v->values);
    w->v->nodes = gm_mem_new(w->program->node_count, sizeof *w->v->nodes);
    w->blocks = gm_mem_new(slots, sizeof *w->blocks);
    w->block_of = gm_mem_new(slots, sizeof *w->block_of);
    if (w->v->values == NULL || w->v->nodes == NULL || w->blocks == NULL || w->block_of == NULL)
        return GM_NO_MEMORY;
    GM_TRY(gm_cuda_halves_find(w->v, device, steps));
    find_rows(w);
    find_copies(w);
    find_copyists(w);
    find_blocks(w);
    return place(w);
}

enum gm_status gm_cuda_values_init(struct gm_cuda_values *values,
                                   const struct gm_cuda_device *device,
                                   const struct gm_steps *steps, struct gm_error *err)
{
    *values = (struct gm_cuda_values){.plan = steps->plan};
    struct work w = {.v = values, .program = steps->program};
    enum gm_status status = make(&w, device, steps);
    gm_mem_free(w.blocks);
    gm_mem_free(w.block_of);
    if (status != GM_OK)
        return gm_error_set(err, status, "cuda: no memory to place the values of a program");
    return GM_OK;
}

void gm_cuda_values_fini(struct gm_cuda_values *values)
{
    gm_mem_free(values->values);
    gm_mem_free(values->nodes);
    *values = (struct gm_cuda_values){0};
}
