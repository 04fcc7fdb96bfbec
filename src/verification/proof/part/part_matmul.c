/* Products: the wanted rows of a and columns of b, with all terms of the sum or a stage's. */
#include "kernels/num/bits.h"
#include "verification/proof/kernels.h"
#include "verification/proof/stages.h"

enum { TRANS_A, TRANS_B, BATCHED };
enum { A, B, BIAS };

/* The node's product, and what is wanted of it. */
struct product {
    bool trans_a, trans_b;
    uint64_t m, n, k;
    uint64_t batch_first, batch_count;
    uint64_t row_first, row_count; /* counted from the first batch */
    uint64_t col_first, col_count;
    uint64_t term_first, term_count;
};

static struct product product_of(const struct gm_part *part)
{
    const struct gm_tensor_desc *a = part->inputs[A];
    const struct gm_tensor_desc *b = part->inputs[B];
    const uint64_t *attrs = part->node->attrs;
    bool batched = attrs[BATCHED] != 0;
    uint64_t a_rows = batched ? a->dims[a->rank - 2] : gm_tensor_rows(a);
    uint64_t b_rows = batched ? b->dims[b->rank - 2] : gm_tensor_rows(b);
    const struct gm_region *w = &part->wanted;
    struct product p = {.trans_a = attrs[TRANS_A] != 0, .trans_b = attrs[TRANS_B] != 0};
    p.m = p.trans_a ? gm_tensor_cols(a) : a_rows;
    p.k = p.trans_a ? a_rows : gm_tensor_cols(a);
    p.n = p.trans_b ? b_rows : gm_tensor_cols(b);
    p.batch_first = w->row_first / p.m;
    p.batch_count = (w->row_first + w->row_count - 1) / p.m - p.batch_first + 1;
    p.row_first = w->row_first - p.batch_first * p.m;
    p.row_count = w->row_count;
    p.col_first = w->col_first;
    p.col_count = w->col_count;
    p.term_count = p.k;
    if (part->extent == GM_PART_STAGE) {
        struct gm_stage_span span = gm_stage_span(part);
        p.term_first = span.first;
        p.term_count = span.count;
    }
    return p;
}

static bool has_bias(const struct gm_part *part)
{
    return part->node->input_count > BIAS;
}

/* Rows [row, + rows) and columns [col, + cols) of one matrix of an operand, or the other way round
   where the product takes its transpose. `matrix` rows stand before the matrix. */
static void take(struct gm_part *part, uint32_t slot, bool transposed, uint64_t matrix,
                 struct gm_region r)
{
    struct gm_region as_stored = {matrix + r.row_first, r.row_count, r.col_first, r.col_count};
    if (transposed)
        as_stored = (struct gm_region){matrix + r.col_first, r.col_count, r.row_first, r.row_count};
    gm_part_take(part, slot, as_stored);
}

/* All that is wanted lies in one matrix, and its factors are cropped on every side. */
static void take_of_one(struct gm_part *part, const struct product *p)
{
    uint64_t a_rows = p->trans_a ? p->k : p->m;
    uint64_t b_rows = p->trans_b ? p->n : p->k;
    take(part, A, p->trans_a, p->batch_first * a_rows,
         (struct gm_region){p->row_first, p->row_count, p->term_first, p->term_count});
    take(part, B, p->trans_b, p->batch_first * b_rows,
         (struct gm_region){p->term_first, p->term_count, p->col_first, p->col_count});
}

/* Rows [first, + count) of every batch's matrix of `rows` rows, with all columns. */
static void take_batch_rows(struct gm_part *part, const struct product *p, uint32_t slot,
                            uint64_t rows, uint64_t first, uint64_t count)
{
    uint64_t cols = gm_tensor_cols(part->inputs[slot]);
    struct gm_region region = {p->batch_first, p->batch_count, first * cols, count * cols};
    struct gm_part_operand *operand = gm_part_operand(part, slot, region, 0, 0);
    operand->view_cols = rows * cols;
    operand->at_cols = count * cols;
    gm_part_shape(part, slot, 3, (uint64_t[]){p->batch_count, count, cols});
}

/* Columns [first, + count) of every batch's matrix, with all rows. */
static void take_batch_cols(struct gm_part *part, const struct product *p, uint32_t slot,
                            uint64_t rows, uint64_t first, uint64_t count)
{
    struct gm_region region = {p->batch_first * rows, p->batch_count * rows, first, count};
    gm_part_operand(part, slot, region, 0, 0);
    gm_part_shape(part, slot, 3, (uint64_t[]){p->batch_count, rows, count});
}

static void take_a_of_several(struct gm_part *part, const struct product *p)
{
    if (p->trans_a)
        take_batch_rows(part, p, A, p->k, p->term_first, p->term_count);
    else
        take_batch_cols(part, p, A, p->m, p->term_first, p->term_count);
}

/* Matrices are small here: a chunk has parts of several. Only wanted items run. */
static void several_matrices(struct gm_part *part, const struct product *p)
{
    take_a_of_several(part, p);
    if (p->trans_b)
        take_batch_rows(part, p, B, p->n, p->col_first, p->col_count);
    else
        take_batch_cols(part, p, B, p->k, p->col_first, p->col_count);
    part->at_row = p->row_first;
    gm_part_run(part, 0, 0, p->col_count, part->at_row, p->row_count);
    if (has_bias(part))
        gm_part_run(part, 1, 0, p->col_count, part->at_row, p->row_count);
}

void gm_part_matmul(struct gm_part *part)
{
    struct product p = product_of(part);
    part->flops = 2 * p.row_count * p.col_count * p.term_count;
    if (has_bias(part))
        gm_part_take(part, BIAS, gm_part_cols(1, p.col_first, p.col_count));
    if (p.batch_count > 1) {
        several_matrices(part, &p);
        return;
    }
    take_of_one(part, &p);
    part->small.attrs[BATCHED] = 0;
}

/* ---- in stages ---- */

/* Of several matrices terms are cropped, and neither rows of a nor columns of b. */
static void chains_go_on(const struct gm_part *part, void *const *slots, float *state)
{
    struct product p = product_of(part);
    const bool one = p.batch_count == 1;
    const uint64_t rows = one ? p.row_count : p.m, cols = one ? p.col_count : p.n;
    const uint64_t terms = p.term_count;
    struct gm_proof_chains chains = {.cols = p.col_count,
                                     .terms = terms,
                                     .a_row = p.trans_a ? 1 : terms,
                                     .a_term = p.trans_a ? rows : 1,
                                     .b_term = p.trans_b ? 1 : cols,
                                     .b_col = p.trans_b ? terms : 1,
                                     .tc = part->node->tc,
                                     .int8 = part->node->int8};
    gm_stage_chains_begin(part, state);
    for (uint64_t done = 0; done < p.row_count; done += chains.rows) {
        uint64_t at = one ? done : p.row_first + done;
        uint64_t left = rows - at % rows;
        chains.rows = left < p.row_count - done ? left : p.row_count - done;
        chains.a = (const float *)slots[A] + at / rows * rows * terms + at % rows * chains.a_row;
        chains.b = (const float *)slots[B] + at / rows * cols * terms +
                   (one ? 0 : p.col_first) * chains.b_col;
        gm_proof_chains_run(&chains, state + done * p.col_count);
    }
}

static void end_with_bias(const struct gm_part *part, void *const *slots, const float *states,
                          float *out)
{
    const float *bias = slots[BIAS];
    gm_stage_end_totals(part, slots, states, out);
    for (uint64_t at = 0; at < gm_region_count(&part->wanted); at++)
        out[at] = gm_f32_canonical(out[at] + bias[at % part->wanted.col_count]);
}

void gm_stages_matmul(struct gm_part *part)
{
    struct product p = product_of(part);
    part->flops = 2 * p.row_count * p.col_count * p.term_count;
    if (part->extent == GM_PART_END) {
        part->flops = p.row_count * p.col_count * part->stages.count;
        part->end = has_bias(part) ? end_with_bias : gm_stage_end_totals;
        if (has_bias(part))
            gm_part_take(part, BIAS, gm_part_cols(1, p.col_first, p.col_count));
        return;
    }
    part->go_on = chains_go_on;
    if (p.batch_count == 1) {
        take_of_one(part, &p);
        return;
    }
    take_a_of_several(part, &p);
    if (p.trans_b)
        take_batch_cols(part, &p, B, p.n, p.term_first, p.term_count);
    else
        take_batch_rows(part, &p, B, p.k, p.term_first, p.term_count);
}
