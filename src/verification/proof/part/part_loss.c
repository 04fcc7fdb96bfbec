/* Losses. What a row has is computed from the row; a sum over rows needs them all. */
#include <string.h>

#include "kernels/loss.cl"
#include "verification/proof/stages.h"

enum { X, TARGET, M, L, DLOSS };
enum { LOSS, COUNT, M_OUTPUT, L_OUTPUT };
enum { ROWS_LAUNCH };

/* How many rows take part: known from the targets alone. */
static void compute_count(const struct gm_part *part, void *const *slots, void *out)
{
    const uint32_t *target = slots[TARGET];
    uint64_t rows = gm_tensor_rows(part->inputs[X]);
    uint32_t count = 0;
    for (uint64_t row = 0; row < rows; row++)
        count += target[row] != GM_LOSS_IGNORED;
    *(uint32_t *)out = count;
}

/* m and l do not depend on the target, which is left at 0 for every row. */
void gm_part_cross_entropy(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t rows = gm_tensor_rows(part->inputs[X]);
    const uint64_t cols = gm_tensor_cols(part->inputs[X]);
    if (part->output == LOSS) {
        gm_part_whole(part);
    } else if (part->output == COUNT) {
        gm_part_shape(part, X, 1, (uint64_t[]){1});
        gm_part_take_flat(part, TARGET, 0, rows);
        part->compute = compute_count;
        part->flops = rows;
    } else {
        gm_part_take(part, X, gm_part_rows(w->col_first, w->col_count, cols));
        gm_part_shape(part, TARGET, 1, &w->col_count);
        gm_part_run(part, ROWS_LAUNCH, 0, w->col_count, 0, 1);
    }
}

void gm_part_token_losses(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    if (part->output != LOSS) {
        gm_part_cross_entropy(part);
        return;
    }
    gm_part_take(part, X,
                 gm_part_rows(w->col_first, w->col_count, gm_tensor_cols(part->inputs[X])));
    gm_part_take_flat(part, TARGET, w->col_first, w->col_count);
    gm_part_run(part, ROWS_LAUNCH, 0, w->col_count, 0, 1);
}

/* ---- in stages: m, l and a row's loss over classes, the count over rows ---- */

enum { M_SLOT = 4, L_SLOT }; /* behind x, target, loss and count */

static void softmax_go_on(const struct gm_part *part, void *const *slots, float *state)
{
    const struct gm_stage_span span = gm_stage_span(part);
    const float *x = slots[X], *m = slots[M_SLOT];
    for (uint64_t row = 0; row < part->wanted.col_count; row++) {
        const float *scores = x + row * span.count;
        if (part->output == M_OUTPUT)
            gm_stage_max(state, span.first, scores, span.count);
        else
            gm_stage_sum_exp(state, span.first, 0, scores, span.count, m[row]);
        state += part->stages.state_words;
    }
}

static void softmax_end(const struct gm_part *part, void *const *slots, const float *states,
                        float *out)
{
    (void)slots;
    for (uint64_t row = 0; row < part->wanted.col_count; row++)
        out[row] = gm_stage_softmax_end(part, states, row, part->stages.terms);
}

/* The state is a u32, though it stands where floats do. */
static void count_go_on(const struct gm_part *part, void *const *slots, float *state)
{
    const struct gm_stage_span span = gm_stage_span(part);
    const uint32_t *target = slots[TARGET];
    uint32_t count = 0;
    if (span.first > 0)
        memcpy(&count, state, sizeof count);
    for (uint64_t row = 0; row < span.count; row++)
        count += target[row] != GM_LOSS_IGNORED;
    memcpy(state, &count, sizeof count);
}

static void count_end(const struct gm_part *part, void *const *slots, const float *states,
                      float *out)
{
    (void)slots;
    memcpy(out, states + part->stages.count - 1, sizeof *out);
}

static void stages_of_count(struct gm_part *part)
{
    const struct gm_stage_span span = gm_stage_span(part);
    part->end = count_end;
    if (part->extent == GM_PART_END)
        return;
    gm_part_take_flat(part, TARGET, span.first, span.count);
    part->go_on = count_go_on;
    part->flops = span.count;
}

/* The state is the target's logit once its stage has come, and +0 before. */
static void target_go_on(const struct gm_part *part, void *const *slots, float *state)
{
    const struct gm_stage_span span = gm_stage_span(part);
    const float *x = slots[X];
    const uint32_t *target = slots[TARGET];
    for (uint64_t row = 0; row < part->wanted.col_count; row++) {
        if (target[row] >= span.first && target[row] - span.first < span.count)
            state[row] = gm_f32_canonical(x[row * span.count + (target[row] - span.first)]);
        else if (span.first == 0)
            state[row] = 0.0f;
    }
}

static void target_end(const struct gm_part *part, void *const *slots, const float *states,
                       float *out)
{
    const uint64_t rows = part->wanted.col_count;
    const uint32_t *target = slots[TARGET];
    const float *m = slots[M_SLOT], *l = slots[L_SLOT];
    const float *at_target = states + (part->stages.count - 1) * rows;
    for (uint64_t row = 0; row < rows; row++)
        out[row] = target[row] == GM_LOSS_IGNORED
                       ? 0.0f
                       : gm_cross_entropy_row(at_target[row], m[row], l[row]);
}

static void stages_of_row_loss(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    const struct gm_stage_span span = gm_stage_span(part);
    part->end = target_end;
    part->flops = w->col_count;
    gm_part_take_flat(part, TARGET, w->col_first, w->col_count);
    if (part->extent == GM_PART_END) {
        gm_part_take_flat(part, M_SLOT, w->col_first, w->col_count);
        gm_part_take_flat(part, L_SLOT, w->col_first, w->col_count);
        return;
    }
    gm_part_take(part, X, (struct gm_region){w->col_first, w->col_count, span.first, span.count});
    part->go_on = target_go_on;
}

void gm_stages_cross_entropy(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    const struct gm_stage_span span = gm_stage_span(part);
    if (part->output == LOSS || part->output == COUNT) {
        (part->output == LOSS ? stages_of_row_loss : stages_of_count)(part);
        return;
    }
    part->end = softmax_end;
    if (part->extent == GM_PART_END)
        return;
    gm_part_take(part, X, (struct gm_region){w->col_first, w->col_count, span.first, span.count});
    if (part->output == L_OUTPUT)
        gm_part_take_flat(part, M_SLOT, w->col_first, w->col_count);
    part->go_on = softmax_go_on;
    part->flops = 20 * w->col_count * span.count;
}

/* ---- the gradient ---- */

/* The wanted columns alone; whether one is the target, its number in the whole row says. */
static void compute_grad(const struct gm_part *part, void *const *slots, void *out)
{
    const struct gm_region *w = &part->wanted;
    const float *x = slots[X];
    const uint32_t *target = slots[TARGET];
    const float *m = slots[M];
    const float *l = slots[L];
    const float *dloss = slots[DLOSS];
    const uint64_t dloss_step = part->node->op == GM_OP_TOKEN_LOSSES_GRAD;
    float *dx = out;
    for (uint64_t row = 0; row < w->row_count; row++) {
        for (uint64_t col = 0; col < w->col_count; col++) {
            uint64_t at = row * w->col_count + col;
            dx[at] = gm_cross_entropy_dx(x[at], m[row], l[row], target[row] == w->col_first + col,
                                         target[row] == GM_LOSS_IGNORED, dloss[row * dloss_step]);
        }
    }
}

void gm_part_cross_entropy_grad(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    gm_part_take(part, X, *w);
    for (uint32_t slot = TARGET; slot <= L; slot++)
        gm_part_take_flat(part, slot, w->row_first, w->row_count);
    if (part->node->op == GM_OP_TOKEN_LOSSES_GRAD)
        gm_part_take_flat(part, DLOSS, w->row_first, w->row_count);
    else
        gm_part_take_whole(part, DLOSS);
    part->compute = compute_grad;
    part->flops = 20 * gm_region_count(w);
}

void gm_part_token_losses_grad(struct gm_part *part)
{
    gm_part_cross_entropy_grad(part);
}

static void compute_mse_count(const struct gm_part *part, void *const *slots, void *out)
{
    (void)slots;
    *(uint32_t *)out = (uint32_t)gm_tensor_count(part->inputs[X]);
}

void gm_part_mse(struct gm_part *part)
{
    if (part->output == LOSS) {
        gm_part_whole(part);
        return;
    }
    part->shapes[0] = part->shapes[1] = gm_tensor_desc_make(GM_DTYPE_F32, 1, (uint64_t[]){1});
    part->compute = compute_mse_count;
    part->flops = 1;
}

void gm_part_mse_grad(struct gm_part *part)
{
    gm_part_take(part, 0, part->wanted);
    gm_part_take(part, 1, part->wanted);
    gm_part_take_whole(part, 2);
}
