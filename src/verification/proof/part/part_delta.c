/* These rules recompute a tile of the delta rule (linear attention) for an audit. A tile is
   computed from the checkpointed states of its own chunk of tokens and its own heads. A checkpoint
   is computed from the one before it, in the same tensor.

   The rules run the kernels' own functions on tensors that hold only the rows of these chunks, at
   their full width. Elements that the audit does not reveal are zero, and no wanted result depends
   on them. */
#include <string.h>

#include "backends/common/lower/lower_delta.h"
#include "kernels/delta.cl"
#include "verification/proof/part/part.h"

/* These are the inputs of delta_rule, of which grad_v has the first four. */
enum { Q, K, V, GATES, OFFSETS, INITIAL };
/* grad_qk and grad_gates have these operand slots after the first four. */
enum { DO = 4, DV, STATES, DSTATES, GRAD };
enum { O_OUTPUT, LAST_OUTPUT, STATES_OUTPUT, E_OUTPUT };
/* Up to this many chunks get a separate operand each for their checkpoints. */
enum { CHUNKS_APART_MAX = 8 };

struct range {
    uint64_t first, end;
};

/* A box is the part of the work to recompute: a range of chunks, of heads, and of `lines`, which
   are columns or rows of the state matrix. */
struct box {
    struct gm_delta z;
    struct range chunks, heads, lines;
    struct range rows; /* the tokens in those chunks */
};

static uint64_t range_size(struct range range)
{
    return range.end - range.first;
}

static struct range covering_range(uint64_t first, uint64_t count, uint64_t unit)
{
    return (struct range){first / unit, (first + count - 1) / unit + 1};
}

static uint64_t chunk_of(struct gm_delta z, uint64_t row)
{
    return row / z.t_count * gm_delta_chunk_count(z) + row % z.t_count / GM_DELTA_CHUNK;
}

static void box_chunk_range_set(struct box *box, uint64_t first, uint64_t last)
{
    box->chunks = (struct range){first, last + 1};
    box->rows = (struct range){gm_delta_span_of(box->z, first, 0).first,
                               gm_delta_span_of(box->z, last, 0).end};
}

/* Returns the box that covers region `w` of an output whose rows are tokens, and whose heads have
   `dim` columns each. */
static struct box box_of_tokens(const struct gm_part *part, const struct gm_region *w, uint64_t dim)
{
    struct box box = {.z = gm_delta_dims_get(part->node, part->inputs),
                      .heads = covering_range(w->col_first, w->col_count, dim),
                      .lines = {0, dim}};
    box_chunk_range_set(&box, chunk_of(box.z, w->row_first),
                        chunk_of(box.z, w->row_first + w->row_count - 1));
    if (range_size(box.heads) == 1)
        box.lines = (struct range){w->col_first % dim, w->col_first % dim + w->col_count};
    return box;
}

static struct range key_heads_of(const struct box *box)
{
    return covering_range(box->heads.first, range_size(box->heads),
                          box->z.heads / box->z.key_heads);
}

/* ---- operands ---- */

/* Starts a rule by giving every cropped tensor one row per token of the box. Tensors of states are
   reshaped later, when they are selected. */
static void cropped_tensors_init(struct gm_part *part, const struct box *box,
                                 gm_part_compute *compute)
{
    part->compute = compute;
    part->small.input_count = part->node->input_count + part->desc->output_count;
    for (uint32_t slot = 0; slot < part->small.input_count; slot++) {
        const struct gm_tensor_desc *desc = gm_part_slot_desc(part, slot);
        gm_part_shape(
            part, slot, 2,
            (uint64_t[]){range_size(box->rows), desc->rank > 2 ? gm_tensor_cols(desc) : 1});
    }
}

/* Selects the box's tokens of a tensor as an operand, from column lines.first of the first head to
   column lines.end of the last. */
static void operand_columns_select(struct gm_part *part, const struct box *box, uint32_t slot,
                                   struct range heads, uint64_t dim, struct range lines)
{
    const uint64_t first = heads.first * dim + lines.first, end = (heads.end - 1) * dim + lines.end;
    gm_part_operand(part, slot,
                    (struct gm_region){box->rows.first, range_size(box->rows), first, end - first},
                    0, first);
}

static void head_operands_select(struct gm_part *part, const struct box *box, uint32_t slot,
                                 struct range heads, uint64_t dim)
{
    operand_columns_select(part, box, slot, heads, dim, (struct range){0, dim});
}

static void gate_operands_select(struct gm_part *part, const struct box *box)
{
    const struct range betas = {box->z.heads + box->heads.first, box->z.heads + box->heads.end};
    head_operands_select(part, box, GATES, box->heads, 1);
    head_operands_select(part, box, GATES, betas, 1);
}

static void states_shape_set(struct gm_part *part, const struct box *box, uint32_t slot,
                             uint64_t count)
{
    gm_part_shape(part, slot, 2,
                  (uint64_t[]){count * box->z.heads * box->z.key_dim, box->z.value_dim});
}

/* Selects the box's heads in the checkpointed states `numbers` as operands. The cropped tensor
   begins with the first of these states. */
static void state_operands_select(struct gm_part *part, const struct box *box, uint32_t slot,
                                  struct range numbers, struct range rows, struct range cols)
{
    const uint64_t dim = box->z.key_dim, all = box->z.heads * dim;
    const uint64_t step = range_size(numbers) > CHUNKS_APART_MAX ? range_size(numbers) : 1;
    states_shape_set(part, box, slot, range_size(numbers));
    for (uint64_t n = numbers.first; n < numbers.end; n += step) {
        const uint64_t first = n * all + box->heads.first * dim + rows.first;
        const uint64_t end = (n + step - 1) * all + (box->heads.end - 1) * dim + rows.end;
        gm_part_operand(part, slot,
                        (struct gm_region){first, end - first, cols.first, range_size(cols)},
                        first - numbers.first * all, cols.first);
    }
}

/* Returns the range of the gradient's checkpoints that covers the box's chunks. These are stored in
   reverse order within each sequence. */
static struct range backward_checkpoint_range(const struct box *box)
{
    struct range numbers = {UINT64_MAX, 0};
    for (uint64_t c = box->chunks.first; c < box->chunks.end; c++) {
        const uint64_t n = gm_delta_chunk_reversed(box->z, c);
        numbers.first = n < numbers.first ? n : numbers.first;
        numbers.end = n < numbers.end ? numbers.end : n + 1;
    }
    return numbers;
}

static struct gm_delta_span cropped_span(const struct box *box, uint64_t chunk, uint64_t head)
{
    const struct gm_delta_span span = gm_delta_span_of(box->z, chunk, head);
    return (struct gm_delta_span){span.first - box->rows.first, span.end - box->rows.first, head};
}

static float *head_state_pointer(const struct box *box, void *states, uint64_t number,
                                 uint64_t head)
{
    return (float *)states + gm_delta_state_at(box->z, number, head);
}

/* Copies the wanted region to `out`, from a cropped output that begins with row `row_first`. */
static void wanted_region_copy(const struct gm_part *part, void *const *slots, uint64_t row_first,
                               float *out)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t cols = gm_tensor_cols(&part->outputs[part->output]);
    const float *from = slots[part->node->input_count + part->output];
    for (uint64_t r = 0; r < w->row_count; r++)
        memcpy(out + r * w->col_count, from + (w->row_first - row_first + r) * cols + w->col_first,
               w->col_count * sizeof *out);
}

/* ---- delta_rule and grad_v, which scan the state column by column ---- */

static bool is_forward(const struct gm_part *part)
{
    return part->node->op == GM_OP_DELTA_RULE;
}

static uint32_t checkpoint_output(const struct gm_part *part)
{
    return is_forward(part) ? STATES_OUTPUT : 1;
}

static bool is_output_per_token(const struct gm_part *part)
{
    return part->output == O_OUTPUT || part->output == E_OUTPUT;
}

/* Converts a chunk's number to its checkpoint's number, or back. They differ only in the backward
   pass, whose checkpoints are stored in reverse. */
static uint64_t checkpoint_number(const struct gm_part *part, struct gm_delta z, uint64_t number)
{
    return is_forward(part) ? number : gm_delta_chunk_reversed(z, number);
}

/* A scan starts from each of the checkpoints `from`, and runs through that checkpoint's chunk. */
struct scan {
    struct box box;
    struct range from;
    struct range wanted; /* the states to produce, if the output consists of states */
};

static struct scan scan_plan(const struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    const struct gm_delta z = gm_delta_dims_get(part->node, part->inputs);
    const uint64_t all = z.heads * z.key_dim, chunks = gm_delta_chunk_count(z);
    if (is_output_per_token(part)) {
        const struct box box = box_of_tokens(part, w, z.value_dim);
        return (struct scan){
            box, is_forward(part) ? box.chunks : backward_checkpoint_range(&box), {0, 0}};
    }
    struct scan s = {.box = {.z = z, .heads = {0, z.heads}},
                     .wanted = covering_range(w->row_first, w->row_count, all)};
    s.box.lines = (struct range){w->col_first, w->col_first + w->col_count};
    if (range_size(s.wanted) == 1)
        s.box.heads = covering_range(w->row_first % all, w->row_count, z.key_dim);
    if (part->output != checkpoint_output(part))
        s.from = (struct range){(s.wanted.first + 1) * chunks - 1, s.wanted.end * chunks};
    else if (s.wanted.first % chunks != 0)
        s.from = (struct range){s.wanted.first - 1, s.wanted.end - 1};
    else
        s.from = s.wanted;
    s.box.chunks = s.from;
    const struct range of = is_forward(part) ? s.from : backward_checkpoint_range(&s.box);
    box_chunk_range_set(&s.box, of.first, of.end - 1);
    return s;
}

static void scan_chunk(const struct gm_part *part, void *const *slots, const struct box *box,
                       struct gm_delta_span span, uint64_t j, float *line)
{
    void *const *out = slots + part->node->input_count;
    if (is_forward(part))
        gm_delta_column_forward(box->z, span, j, line, slots[Q], slots[K], slots[V], slots[GATES],
                                slots[OFFSETS], out[O_OUTPUT], out[E_OUTPUT]);
    else
        gm_delta_column_backward(box->z, span, j, line, slots[Q], slots[K], slots[V], slots[GATES],
                                 out[0]);
}

/* Computes column j of the wanted checkpoints. A sequence's first checkpoint is the initial state,
   or stays zero if there is none. */
static void checkpoints_column_compute(const struct gm_part *part, void *const *slots,
                                       const struct scan *s, uint64_t head, uint64_t j)
{
    const struct gm_delta z = s->box.z;
    const uint64_t chunks = gm_delta_chunk_count(z);
    void *states = slots[part->node->input_count + part->output];
    float line[GM_DELTA_DIM_MAX];
    for (uint64_t n = s->wanted.first; n < s->wanted.end; n++) {
        if (n % chunks != 0) {
            gm_line_load(line, z.key_dim,
                         head_state_pointer(&s->box, states, n - 1 - s->from.first, head) + j,
                         z.value_dim);
            scan_chunk(part, slots, &s->box,
                       cropped_span(&s->box, checkpoint_number(part, z, n - 1), head), j, line);
        } else if (part->node->input_count > INITIAL) {
            const uint64_t batch = n / chunks - s->wanted.first / chunks;
            gm_line_load(line, z.key_dim,
                         head_state_pointer(&s->box, slots[INITIAL], batch, head) + j, z.value_dim);
        } else {
            continue;
        }
        gm_line_store(line, z.key_dim,
                      head_state_pointer(&s->box, states, n - s->from.first, head) + j,
                      z.value_dim);
    }
}

/* Computes column j of an output other than the checkpoints. */
static void output_column_compute(const struct gm_part *part, void *const *slots,
                                  const struct scan *s, uint64_t head, uint64_t j)
{
    const struct gm_delta z = s->box.z;
    void *const *out = slots + part->node->input_count;
    float line[GM_DELTA_DIM_MAX];
    for (uint64_t c = s->box.chunks.first; c < s->box.chunks.end; c++) {
        const uint64_t n = checkpoint_number(part, z, c) - s->from.first;
        gm_line_load(line, z.key_dim,
                     head_state_pointer(&s->box, out[checkpoint_output(part)], n, head) + j,
                     z.value_dim);
        scan_chunk(part, slots, &s->box, cropped_span(&s->box, c, head), j, line);
        if (is_output_per_token(part))
            continue;
        const uint64_t batch = c / gm_delta_chunk_count(z) - s->wanted.first;
        gm_line_store(line, z.key_dim,
                      head_state_pointer(&s->box, out[LAST_OUTPUT], batch, head) + j, z.value_dim);
    }
}

static void scan_compute(const struct gm_part *part, void *const *slots, void *out)
{
    const struct scan s = scan_plan(part);
    const bool own = part->output == checkpoint_output(part);
    for (uint64_t head = s.box.heads.first; head < s.box.heads.end; head++) {
        for (uint64_t j = s.box.lines.first; j < s.box.lines.end; j++)
            (own ? checkpoints_column_compute : output_column_compute)(part, slots, &s, head, j);
    }
    const uint64_t first = (own ? s.from : s.wanted).first * s.box.z.heads * s.box.z.key_dim;
    wanted_region_copy(part, slots, is_output_per_token(part) ? s.box.rows.first : first, out);
}

static void scan_state_operands_select(struct gm_part *part, const struct scan *s)
{
    const uint32_t inputs = part->node->input_count, slot = inputs + checkpoint_output(part);
    const struct range rows = {0, s->box.z.key_dim};
    if (part->output != checkpoint_output(part)) {
        state_operands_select(part, &s->box, slot, s->from, rows, s->box.lines);
        if (!is_output_per_token(part))
            states_shape_set(part, &s->box, inputs + LAST_OUTPUT, range_size(s->wanted));
        return;
    }
    if (s->from.first < s->wanted.first)
        state_operands_select(part, &s->box, slot, (struct range){s->from.first, s->wanted.first},
                              rows, s->box.lines);
    states_shape_set(part, &s->box, slot, s->wanted.end - s->from.first);
    if (inputs > INITIAL)
        state_operands_select(
            part, &s->box, INITIAL,
            covering_range(s->wanted.first, range_size(s->wanted), gm_delta_chunk_count(s->box.z)),
            rows, s->box.lines);
}

static void scan_part_describe(struct gm_part *part)
{
    if ((part->node->commit >> checkpoint_output(part) & 1) == 0) {
        gm_part_whole(part);
        return;
    }
    const struct scan s = scan_plan(part);
    const struct box *box = &s.box;
    cropped_tensors_init(part, box, scan_compute);
    if (!is_forward(part) || part->output == O_OUTPUT)
        head_operands_select(part, box, Q, key_heads_of(box), box->z.key_dim);
    head_operands_select(part, box, K, key_heads_of(box), box->z.key_dim);
    operand_columns_select(part, box, V, box->heads, box->z.value_dim, box->lines);
    gate_operands_select(part, box);
    if (is_forward(part))
        gm_part_take_flat(part, OFFSETS, box->rows.first, range_size(box->rows));
    scan_state_operands_select(part, &s);
    part->flops = 7 * range_size(box->rows) * range_size(box->heads) * range_size(box->lines) *
                  box->z.key_dim;
}

void gm_part_delta_rule(struct gm_part *part)
{
    scan_part_describe(part);
}

void gm_part_delta_rule_grad_v(struct gm_part *part)
{
    scan_part_describe(part);
}

/* ---- the gradients of q and k, by rows of the state, over all heads that share a key ---- */

static struct box qk_box(const struct gm_part *part)
{
    const struct gm_delta z = gm_delta_dims_get(part->node, part->inputs);
    struct box box = box_of_tokens(part, &part->wanted, z.key_dim);
    box.heads.first *= z.heads / z.key_heads;
    box.heads.end *= z.heads / z.key_heads;
    return box;
}

static void qk_compute(const struct gm_part *part, void *const *slots, void *out)
{
    const struct box box = qk_box(part);
    const uint64_t back = backward_checkpoint_range(&box).first;
    for (uint64_t c = box.chunks.first; c < box.chunks.end; c++) {
        for (uint64_t h = box.heads.first; h < box.heads.end; h++) {
            for (uint64_t i = box.lines.first; i < box.lines.end; i++)
                gm_delta_row_grad_qk(
                    box.z, cropped_span(&box, c, h), i, slots[Q], slots[K], slots[V], slots[GATES],
                    slots[DO], slots[DV],
                    head_state_pointer(&box, slots[STATES], c - box.chunks.first, h),
                    head_state_pointer(&box, slots[DSTATES],
                                       gm_delta_chunk_reversed(box.z, c) - back, h),
                    slots[GRAD], slots[GRAD + 1]);
        }
    }
    wanted_region_copy(part, slots, box.rows.first, out);
}

void gm_part_delta_rule_grad_qk(struct gm_part *part)
{
    const struct box box = qk_box(part);
    const struct range cols = {0, box.z.value_dim};
    cropped_tensors_init(part, &box, qk_compute);
    operand_columns_select(part, &box, K, key_heads_of(&box), box.z.key_dim, box.lines);
    head_operands_select(part, &box, V, box.heads, box.z.value_dim);
    head_operands_select(part, &box, DO, box.heads, box.z.value_dim);
    gate_operands_select(part, &box);
    state_operands_select(part, &box, STATES, box.chunks, box.lines, cols);
    states_shape_set(part, &box, DSTATES, range_size(backward_checkpoint_range(&box)));
    part->flops =
        14 * range_size(box.rows) * range_size(box.heads) * range_size(box.lines) * box.z.value_dim;
    if (part->output == 0)
        return;
    operand_columns_select(part, &box, Q, key_heads_of(&box), box.z.key_dim, box.lines);
    head_operands_select(part, &box, DV, box.heads, box.z.value_dim);
    state_operands_select(part, &box, DSTATES, backward_checkpoint_range(&box), box.lines, cols);
}

/* ---- the gradient of the gates ---- */

/* The gradient of the gates is stored as one column. Returns the wanted region of it in the
   coordinates of the gates matrix. */
static struct gm_region wanted_gates_region(const struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t cols = gm_tensor_cols(part->inputs[GATES]);
    const struct range rows = covering_range(w->row_first, w->row_count, cols);
    return range_size(rows) == 1
               ? (struct gm_region){rows.first, 1, w->row_first % cols, w->row_count}
               : gm_part_rows(rows.first, range_size(rows), cols);
}

static struct box gates_box(const struct gm_part *part)
{
    const struct gm_region wanted = wanted_gates_region(part);
    struct box box = box_of_tokens(part, &wanted, 1);
    const uint64_t heads = box.z.heads;
    if (box.heads.first >= heads)
        box.heads = (struct range){box.heads.first - heads, box.heads.end - heads};
    else if (box.heads.end > heads)
        box.heads = (struct range){0, heads};
    return box;
}

static bool needs_decay_gradients(const struct gm_part *part)
{
    return wanted_gates_region(part).col_first < part->node->attrs[0];
}

static void decays_compute(void *const *slots, const struct box *box, uint64_t chunk, uint64_t head)
{
    const struct gm_delta_span span = cropped_span(box, chunk, head);
    const float *state = head_state_pointer(box, slots[STATES], chunk - box->chunks.first, head);
    const float *dstate = head_state_pointer(
        box, slots[DSTATES],
        gm_delta_chunk_reversed(box->z, chunk) - backward_checkpoint_range(box).first, head);
    float terms[GM_DELTA_CHUNK * GM_DELTA_TERMS] = {0};
    for (uint64_t row = span.first; row < span.end; row++)
        gm_delta_decay_terms(box->z, span, row, slots[Q], slots[K], slots[V], slots[GATES],
                             slots[DO], slots[DV], state, dstate,
                             terms + (row - span.first) * GM_DELTA_TERMS);
    gm_delta_decay_grads(box->z, span, slots[GATES], state, dstate, terms, slots[GRAD]);
}

static void gates_compute(const struct gm_part *part, void *const *slots, void *out)
{
    const struct box box = gates_box(part);
    for (uint64_t c = box.chunks.first; c < box.chunks.end; c++) {
        for (uint64_t h = box.heads.first; h < box.heads.end; h++) {
            if (needs_decay_gradients(part))
                decays_compute(slots, &box, c, h);
            gm_delta_beta_grads(box.z, cropped_span(&box, c, h), slots[V], slots[DV], slots[GRAD]);
        }
    }
    wanted_region_copy(part, slots, box.rows.first * 2 * box.z.heads, out);
}

/* Selects only the tokens `rows` of a tensor as an operand, rather than all tokens of the box. */
static void token_rows_operand_select(struct gm_part *part, const struct box *box, uint32_t slot,
                                      struct range rows)
{
    const uint64_t dim = box->z.value_dim;
    const struct gm_region region = {rows.first, range_size(rows), box->heads.first * dim,
                                     range_size(box->heads) * dim};
    gm_part_operand(part, slot, region, rows.first - box->rows.first, region.col_first);
}

/* The gradient of a beta gate needs only its own token. That of a decay gate needs the chunk's
   writes to the state before its token, and the reads from its token on. */
void gm_part_delta_rule_grad_gates(struct gm_part *part)
{
    const struct box box = gates_box(part);
    const struct range rows = {0, box.z.key_dim}, cols = {0, box.z.value_dim};
    const struct gm_region w = wanted_gates_region(part);
    const struct range own = {w.row_first, w.row_first + w.row_count};
    const struct range writes = {box.rows.first, own.end}, reads = {own.first, box.rows.end};
    const bool decays = needs_decay_gradients(part);
    cropped_tensors_init(part, &box, gates_compute);
    part->shapes[GRAD] = part->shapes[GATES];
    token_rows_operand_select(part, &box, V, decays ? writes : own);
    token_rows_operand_select(part, &box, DV, decays ? reads : own);
    part->flops = 2 * range_size(box.rows) * range_size(box.heads) * cols.end;
    if (!decays)
        return;
    token_rows_operand_select(part, &box, DO, reads);
    head_operands_select(part, &box, Q, key_heads_of(&box), rows.end);
    head_operands_select(part, &box, K, key_heads_of(&box), rows.end);
    gate_operands_select(part, &box);
    state_operands_select(part, &box, STATES, box.chunks, rows, cols);
    state_operands_select(part, &box, DSTATES, backward_checkpoint_range(&box), rows, cols);
    part->flops += range_size(box.rows) * range_size(box.heads) *
                   (6 * rows.end * cols.end + 2 * (rows.end + cols.end) * GM_DELTA_CHUNK);
}
