#include "foundations/tensors/commit_reach.h"
#include "foundations/base/mem.h"

#include <assert.h>

#include "foundations/base/bytes.h"
#include "foundations/tensors/ops/node_window.h"
#include "foundations/trust/merkle/tile.h"

enum { CHUNK_ELEMENTS = GM_TILE_BYTES / 4 };

static const struct gm_reach_need NOTHING = {GM_REACH_NONE, 0, 1};

static struct gm_reach_need times(enum gm_reach reach, uint64_t count)
{
    return (struct gm_reach_need){reach, count < UINT32_MAX ? (uint32_t)count : UINT32_MAX, 1};
}

static struct gm_reach_need once(enum gm_reach reach)
{
    return times(reach, 1);
}

static struct gm_reach_need part(enum gm_reach reach, uint64_t count, uint64_t parts)
{
    struct gm_reach_need need = times(reach, count);
    need.parts = parts < UINT32_MAX ? (uint32_t)parts : UINT32_MAX;
    return need;
}

/* ---- cheap operations ---- */

/* One number per row, of which a chunk holds as many as 16 strips of rows. */
static struct gm_reach_need sums_of_rows(enum gm_reach reach)
{
    return reach == GM_REACH_TILE ? times(GM_REACH_ROWS, CHUNK_ELEMENTS / GM_TILE_SIDE)
                                  : once(GM_REACH_WHOLE);
}

static struct gm_reach_need sums_of_columns(enum gm_reach reach)
{
    return reach == GM_REACH_TILE ? times(GM_REACH_COLUMNS, CHUNK_ELEMENTS / GM_TILE_SIDE)
                                  : once(GM_REACH_WHOLE);
}

/* A vector with one number per row of what is computed. */
static struct gm_reach_need number_per_row(enum gm_reach reach)
{
    return once(reach == GM_REACH_TILE || reach == GM_REACH_ROWS ? GM_REACH_TILE : GM_REACH_WHOLE);
}

/* Elements that need the sums of their row. */
static struct gm_reach_need whole_rows(enum gm_reach reach)
{
    return once(reach == GM_REACH_TILE || reach == GM_REACH_ROWS ? GM_REACH_ROWS : GM_REACH_WHOLE);
}

/* x, w, [b] -> y, then sums of rows. Rows bring their own sums; columns go on from sums that are
   known, or cost everything. */
static struct gm_reach_need norm(const struct gm_node *node, uint32_t output, enum gm_reach reach,
                                 uint32_t slot)
{
    bool by_columns = reach == GM_REACH_COLUMNS || reach == GM_REACH_WHOLE;
    if (output > 0)
        return slot == 0 ? sums_of_rows(reach) : NOTHING;
    if (slot > node->input_count)
        return by_columns ? once(GM_REACH_WHOLE) : NOTHING;
    if (slot == node->input_count)
        return NOTHING;
    return once(reach == GM_REACH_TILE ? GM_REACH_ROWS : reach);
}

/* Either direction is read like a norm, but its sums take all operands. */
static struct gm_reach_need softmax(const struct gm_node *node, uint32_t output,
                                    enum gm_reach reach, uint32_t slot)
{
    return norm(node, output, reach, slot < node->input_count ? 0 : slot);
}

/* x, [w], [mean], rstd, dy -> dx: sums of rows of x and dy. */
static struct gm_reach_need norm_grad_x(const struct gm_program *program,
                                        const struct gm_node *node, enum gm_reach reach,
                                        uint32_t slot)
{
    bool is_matrix = slot == 0 || slot + 1 == node->input_count;
    (void)program;
    if (slot >= node->input_count)
        return NOTHING;
    if (!is_matrix)
        return slot == 1 ? once(GM_REACH_WHOLE) : number_per_row(reach);
    return whole_rows(reach);
}

static struct gm_reach_need norm_grad_w(const struct gm_node *node, enum gm_reach reach,
                                        uint32_t slot)
{
    if (slot >= node->input_count)
        return NOTHING;
    return slot == 0 || slot + 1 == node->input_count ? sums_of_columns(reach)
                                                      : once(GM_REACH_WHOLE);
}

/* x, target -> loss, count, m, l. With m and l the loss reads one number of every row. */
static struct gm_reach_need cross_entropy(const struct gm_node *node, uint32_t output,
                                          enum gm_reach reach, uint32_t slot)
{
    if (output >= 2)
        return slot == 0 ? sums_of_rows(reach) : NOTHING;
    if (slot == 1)
        return once(GM_REACH_WHOLE);
    if (slot == 0)
        return output == 0 ? once(GM_REACH_COLUMNS) : NOTHING;
    return output == 0 && slot >= node->input_count + 2 ? once(GM_REACH_WHOLE) : NOTHING;
}

/* Which logit a row's loss reads is in the data, so the whole row is opened. */
static struct gm_reach_need token_losses(const struct gm_node *node, uint32_t output,
                                         enum gm_reach reach, uint32_t slot)
{
    if (output > 0)
        return cross_entropy(node, output, reach, slot);
    if (slot == 0)
        return sums_of_rows(reach);
    return slot == 1 || slot >= node->input_count + 2 ? once(reach) : NOTHING;
}

static struct gm_reach_need cross_entropy_grad(const struct gm_node *node, enum gm_reach reach,
                                               uint32_t slot)
{
    const bool by_rows = slot < 4 || node->op == GM_OP_TOKEN_LOSSES_GRAD;
    return slot == 0 ? once(reach) : by_rows ? number_per_row(reach) : once(GM_REACH_TILE);
}

static struct gm_reach_need reshape(const struct gm_program *program, const struct gm_node *node,
                                    enum gm_reach reach)
{
    uint64_t from = gm_tensor_cols(&program->values[node->inputs[0]]);
    uint64_t to = gm_tensor_cols(&program->values[node->output_first]);
    if (from == to)
        return once(reach);
    if (reach == GM_REACH_TILE)
        return times(GM_REACH_TILE, GM_TILE_SIDE); /* every row lies elsewhere */
    return reach == GM_REACH_ROWS ? times(reach, (to + from - 1) / from) : once(GM_REACH_WHOLE);
}

/* These are the permutations under which the rows or columns of a tile stay neighbours. */
enum permutation { SCATTERS, TRANSPOSES, SPLITS_HEADS, JOINS_HEADS };

static enum permutation permutation_of(const struct gm_program *program, const struct gm_node *node)
{
    const uint64_t rows = node->attrs[GM_PERMUTE_ROWS], cols = node->attrs[GM_PERMUTE_COLS];
    const uint64_t inner = node->attrs[GM_PERMUTE_INNER];
    const uint64_t from = gm_tensor_cols(&program->values[node->inputs[0]]);
    const uint64_t to = gm_tensor_cols(&program->values[node->output_first]);
    if (from < GM_TILE_SIDE || to < GM_TILE_SIDE)
        return SCATTERS;
    if (inner == 1 && from == cols && to == rows)
        return TRANSPOSES;
    if (from == cols * inner && to == inner)
        return SPLITS_HEADS;
    return from == inner && to == rows * inner ? JOINS_HEADS : SCATTERS;
}

bool gm_reach_scatters(const struct gm_program *program, const struct gm_node *node)
{
    return node->op == GM_OP_PERMUTE && permutation_of(program, node) == SCATTERS;
}

static struct gm_reach_need permute(const struct gm_program *program, const struct gm_node *node,
                                    enum gm_reach reach)
{
    const enum permutation kind = permutation_of(program, node);
    const uint64_t rows = node->attrs[GM_PERMUTE_ROWS], cols = node->attrs[GM_PERMUTE_COLS];
    const uint64_t inner = node->attrs[GM_PERMUTE_INNER];
    const bool by_rows = reach == GM_REACH_ROWS;
    /* The result is committed, so whatever its readers take, only tiles of it are computed. */
    if (kind == SCATTERS)
        return times(GM_REACH_TILE, GM_TILE_SIDE);
    if (reach == GM_REACH_TILE || reach == GM_REACH_WHOLE)
        return once(reach);
    if (kind == SPLITS_HEADS)
        return by_rows ? times(GM_REACH_TILE, (inner + GM_TILE_SIDE - 1) / GM_TILE_SIDE)
                       : times(reach, cols);
    if (kind == JOINS_HEADS)
        return by_rows ? times(reach, rows) : part(reach, 1, rows);
    const uint64_t matrices = gm_tensor_rows(&program->values[node->inputs[0]]) / rows;
    return by_rows ? part(GM_REACH_COLUMNS, 1, matrices) : times(GM_REACH_ROWS, matrices);
}

/* ids, dy -> (vocab, C): a row may come from any sample. */
static struct gm_reach_need embedding_grad(enum gm_reach reach, uint32_t slot)
{
    if (slot == 0 || reach == GM_REACH_ROWS || reach == GM_REACH_WHOLE)
        return once(GM_REACH_WHOLE);
    return once(GM_REACH_COLUMNS);
}

static bool is_tiled(const struct gm_tensor_desc *desc)
{
    return desc->rank > 1 && gm_tensor_cols(desc) >= GM_TILE_SIDE;
}

/* A chunk of words holds a run of 8 chunks of elements, which may take one row of each tile. */
static struct gm_reach_need pack_int4(const struct gm_tensor_desc *x, enum gm_reach reach)
{
    if (reach != GM_REACH_TILE)
        return once(GM_REACH_WHOLE);
    return times(reach, is_tiled(x) ? 8 * GM_TILE_SIDE : 8);
}

/* Every row of a tile has its words elsewhere, and y may be a small part of what is packed. */
static struct gm_reach_need unpack_int4(const struct gm_tensor_desc *y, enum gm_reach reach)
{
    if (reach == GM_REACH_TILE)
        return times(reach, is_tiled(y) ? GM_TILE_SIDE : 1);
    const uint64_t count = gm_reach_elements(y, reach == GM_REACH_ROWS ? reach : GM_REACH_WHOLE);
    return times(GM_REACH_TILE, gm_int4_words(count) / CHUNK_ELEMENTS + 1);
}

/* ---- heavy operations: one tile ---- */

static struct gm_reach_need matmul(const struct gm_node *node, uint32_t slot)
{
    bool transposed = slot < 2 && node->attrs[slot] != 0;
    if (slot >= 2)
        return once(GM_REACH_TILE); /* bias */
    return once((slot == 0) != transposed ? GM_REACH_ROWS : GM_REACH_COLUMNS);
}

/* q, k, v, [o, m, l, do] (B, T, heads * D). A tile belongs to 16 positions of one head: of the
   values that lie along them it reads the head's columns there, of the others in all of one
   sequence, of which a mask leaves a half. */
static struct gm_reach_need attention(const struct gm_program *program, const struct gm_node *node,
                                      uint32_t output, uint32_t slot)
{
    const struct gm_tensor_desc *q = &program->values[node->inputs[0]];
    uint64_t heads = node->attrs[0];
    uint64_t head_tiles = (q->dims[2] / heads + GM_TILE_SIDE - 1) / GM_TILE_SIDE;
    uint64_t sequences = q->dims[0] * (node->attrs[2] != 0 ? 2 : 1);
    bool of_keys = slot == 1 || slot == 2;
    bool along_keys = node->op == GM_OP_ATTENTION_GRAD && output > 0;
    if (slot >= node->input_count)
        return NOTHING;
    if (gm_node_has_first(node) && slot == node->input_count - 1)
        return once(along_keys ? GM_REACH_ROWS : GM_REACH_TILE);
    if (node->op == GM_OP_ATTENTION_GRAD && (slot == 4 || slot == 5))
        return along_keys ? part(GM_REACH_WHOLE, 1, q->dims[0] * heads) : once(GM_REACH_TILE);
    if (of_keys == along_keys)
        return times(GM_REACH_TILE, head_tiles);
    return part(GM_REACH_COLUMNS, head_tiles, sequences);
}

/* One image wholly; of the weight gradient's operands all images, and two channels of dy. */
static struct gm_reach_need conv(const struct gm_program *program, const struct gm_node *node,
                                 uint32_t slot)
{
    const struct gm_tensor_desc *desc = &program->values[node->inputs[slot]];
    if (node->op == GM_OP_CONV2D_GRAD_W)
        return slot == 1 && desc->dims[1] > 2 ? part(GM_REACH_WHOLE, 2, desc->dims[1])
                                              : once(GM_REACH_WHOLE);
    bool is_image = slot == (node->op == GM_OP_CONV2D ? 0U : 1U);
    return is_image ? part(GM_REACH_WHOLE, 1, desc->dims[0]) : once(GM_REACH_WHOLE);
}

/* A tile reads a few runs of pixels for each row of the kernel, in the channels of its groups. The
   weights' gradient reads some channels of all pixels. */
static struct gm_reach_need channels_last(const struct gm_program *program,
                                          const struct gm_node *node, enum gm_reach reach,
                                          uint32_t slot)
{
    const struct gm_tensor_desc *values = program->values;
    const struct gm_window s =
        gm_node_window(node, &values[node->inputs[0]], &values[node->inputs[node->input_count > 1]],
                       &values[node->output_first]);
    if (slot >= node->input_count)
        return NOTHING;
    if (node->op == GM_OP_CONV_GRAD_W)
        return times(GM_REACH_COLUMNS, slot == 0 ? 2 : 1);
    if (slot > 0 && node->op != GM_OP_MAX_POOL_GRAD)
        return once(GM_REACH_WHOLE);
    if (reach == GM_REACH_COLUMNS || reach == GM_REACH_WHOLE)
        return once(reach);
    return times(s.groups == s.c ? reach : GM_REACH_ROWS, 2 * (uint64_t)s.kh);
}

/* Rows of a sum or of a resampling read all rows of their part of x, which the axis runs through.
 */
static struct gm_reach_need along_axis(const struct gm_program *program, const struct gm_node *node,
                                       enum gm_reach reach, uint32_t slot)
{
    if (slot > 0)
        return slot == 1 && node->op == GM_OP_RESAMPLE ? once(GM_REACH_WHOLE) : NOTHING;
    if (reach == GM_REACH_COLUMNS || reach == GM_REACH_WHOLE)
        return once(reach);
    const uint64_t part_rows = node->op == GM_OP_RESAMPLE
                                   ? program->values[node->inputs[1]].dims[0] * node->attrs[0]
                                   : node->attrs[GM_BROADCAST_INNER];
    return part(reach == GM_REACH_TILE ? GM_REACH_COLUMNS : GM_REACH_WHOLE,
                gm_u64_divide_up(GM_TILE_SIDE, part_rows),
                gm_tensor_rows(&program->values[node->output_first]) / part_rows);
}

/* A tile reads the tokens of one chunk, of one head or of those that share a key head. */
static struct gm_reach_need delta_rule(const struct gm_program *program, const struct gm_node *node,
                                       uint32_t slot)
{
    enum { CHUNK_TILES = 4, GATES = 3 };
    const uint64_t heads = node->attrs[0], key_heads = node->attrs[1];
    const uint64_t key_tiles =
        (program->values[node->inputs[0]].dims[2] / key_heads + GM_TILE_SIDE - 1) / GM_TILE_SIDE;
    const uint64_t value_tiles =
        (program->values[node->inputs[2]].dims[2] / heads + GM_TILE_SIDE - 1) / GM_TILE_SIDE;
    uint64_t across = slot < 2 ? key_tiles : 1;
    if (slot >= node->input_count)
        return slot == node->input_count + 1 ? times(GM_REACH_TILE, key_tiles) : NOTHING;
    if (node->op == GM_OP_DELTA_RULE_GRAD_QK)
        across = slot < 2 ? 1 : value_tiles * (heads / key_heads);
    if (node->op == GM_OP_DELTA_RULE_GRAD_GATES)
        across =
            (slot < 2 ? key_tiles : value_tiles) * (heads < GM_TILE_SIDE ? heads : GM_TILE_SIDE);
    return times(GM_REACH_TILE, CHUNK_TILES * (slot == GATES ? 2 : across));
}

/* x or dy, w, offsets, [past]; the gradient of w has x, dy, offsets. */
static struct gm_reach_need causal_conv(const struct gm_node *node, enum gm_reach reach,
                                        uint32_t slot)
{
    if (slot >= node->input_count)
        return NOTHING;
    if (node->op == GM_OP_CAUSAL_CONV_GRAD_W)
        return once(slot < 2 && reach == GM_REACH_TILE ? GM_REACH_COLUMNS : GM_REACH_WHOLE);
    if (slot == 0)
        return times(reach, reach == GM_REACH_TILE || reach == GM_REACH_ROWS ? 2 : 1);
    return slot == 2 ? number_per_row(reach)
                     : once(reach == GM_REACH_TILE || reach == GM_REACH_COLUMNS ? GM_REACH_TILE
                                                                                : GM_REACH_WHOLE);
}

/* Rows of a token's k choices lie together. Each row of a product may take another expert. */
static struct gm_reach_need experts(const struct gm_program *program, const struct gm_node *node,
                                    enum gm_reach reach, uint32_t slot)
{
    if (slot >= node->input_count)
        return NOTHING;
    const bool few = reach == GM_REACH_TILE || reach == GM_REACH_ROWS;
    switch (node->op) {
    case GM_OP_EXPERT_MATMUL:
        if (slot == 1 && node->attrs[1] == 0)
            return part(GM_REACH_COLUMNS, GM_TILE_SIDE, node->attrs[0]);
        return times(GM_REACH_ROWS, slot == 1 ? GM_TILE_SIDE : 1);
    case GM_OP_WEIGHTED_SUM:
        if (slot == 1)
            return whole_rows(reach);
        return times(reach, few ? gm_tensor_cols(&program->values[node->inputs[1]]) : 1);
    case GM_OP_WEIGHTED_SUM_GRAD_X:
        return slot == 0 ? whole_rows(reach) : once(reach);
    case GM_OP_WEIGHTED_SUM_GRAD_W:
        return few && slot == 0
                   ? times(GM_REACH_ROWS, gm_tensor_cols(&program->values[node->output_first]))
                   : whole_rows(reach);
    default:
        return whole_rows(reach);
    }
}

bool gm_reach_is_elementwise(enum gm_op op)
{
    switch (op) {
    case GM_OP_COPY:
    case GM_OP_ADD:
    case GM_OP_SUB:
    case GM_OP_MUL:
    case GM_OP_DIV:
    case GM_OP_SCALE:
    case GM_OP_SCALE_BY:
    case GM_OP_ADD_ROW:
    case GM_OP_ADD_CHANNEL:
    case GM_OP_RELU:
    case GM_OP_GELU:
    case GM_OP_GELU_TANH:
    case GM_OP_SILU:
    case GM_OP_RELU_GRAD:
    case GM_OP_GELU_GRAD:
    case GM_OP_GELU_TANH_GRAD:
    case GM_OP_SILU_GRAD:
    case GM_OP_SIGMOID:
    case GM_OP_SIGMOID_GRAD:
    case GM_OP_SOFTPLUS:
    case GM_OP_EXP:
    case GM_OP_TANH:
    case GM_OP_TANH_GRAD:
    case GM_OP_LOG:
    case GM_OP_POWER:
    case GM_OP_FLOOR:
    case GM_OP_SINE:
        return true;
    default:
        return false;
    }
}

/* Operations on tokens' positions, and all that are elementwise. */
static struct gm_reach_need by_position(const struct gm_node *node, enum gm_reach reach,
                                        uint32_t slot)
{
    switch (node->op) {
    case GM_OP_UNPACK:
    case GM_OP_FIRST_KEYS:
        return slot == 0 ? once(reach == GM_REACH_TILE ? GM_REACH_ROWS : GM_REACH_WHOLE) : NOTHING;
    case GM_OP_PADDING:
        return slot == 0 ? once(reach) : slot == 1 ? number_per_row(reach) : NOTHING;
    case GM_OP_ROPE_ANGLES:
        return slot == 0 ? number_per_row(reach) : NOTHING;
    case GM_OP_ATTENTION_NEXT:
    case GM_OP_ANSWER_ROWS:
        return slot < node->input_count ? once(GM_REACH_WHOLE) : NOTHING;
    case GM_OP_ROPE:
        return slot > 0 || reach == GM_REACH_ROWS || reach == GM_REACH_WHOLE
                   ? once(slot < node->input_count ? reach : GM_REACH_NONE)
                   : times(reach, 2);
    default: /* elementwise, or close to it */
        return slot < node->input_count ? once(reach) : NOTHING;
    }
}

/* Sums and lookups. */
static struct gm_reach_need gathered(const struct gm_node *node, enum gm_reach reach, uint32_t slot)
{
    switch (node->op) {
    case GM_OP_SUM:
    case GM_OP_SUM_SQUARES:
    case GM_OP_SUM_CHANNELS:
    case GM_OP_MSE:
        return slot < node->input_count ? once(GM_REACH_WHOLE) : NOTHING;
    case GM_OP_SUM_ROWS:
        return slot == 0 ? sums_of_columns(reach) : NOTHING;
    case GM_OP_REPEAT:
    case GM_OP_COMBINE:
    case GM_OP_COMPARE:
        if (slot + 1 == node->input_count && node->attrs[GM_BROADCAST_NARROW] != 0)
            return number_per_row(reach);
        return by_position(node, reach, slot);
    case GM_OP_SUM_COLS:
    case GM_OP_ARGMAX:
        return slot == 0 ? sums_of_rows(reach) : NOTHING;
    case GM_OP_MIDDLE:
        return slot == 0 ? sums_of_rows(reach) : slot == 1 ? once(GM_REACH_WHOLE) : NOTHING;
    case GM_OP_EMBEDDING:
        if (slot == 1)
            return number_per_row(reach);
        return slot == 0 ? times(reach, reach == GM_REACH_TILE ? GM_TILE_SIDE : 1) : NOTHING;
    case GM_OP_EMBEDDING_GRAD:
        return slot < 2 ? embedding_grad(reach, slot) : NOTHING;
    default:
        return by_position(node, reach, slot);
    }
}

static struct gm_reach_need of_images(const struct gm_program *program, const struct gm_node *node,
                                      enum gm_reach reach, uint32_t slot)
{
    switch (node->op) {
    case GM_OP_CONV2D:
    case GM_OP_CONV2D_GRAD_X:
    case GM_OP_CONV2D_GRAD_W:
        return slot < node->input_count ? conv(program, node, slot) : NOTHING;
    case GM_OP_MAX_POOL2D:
        return slot == 0 ? times(reach, node->attrs[0] * node->attrs[1]) : NOTHING;
    case GM_OP_CONV:
    case GM_OP_CONV_GRAD_X:
    case GM_OP_CONV_GRAD_W:
    case GM_OP_MAX_POOL:
    case GM_OP_MAX_POOL_GRAD:
        return channels_last(program, node, reach, slot);
    case GM_OP_SUM_AXIS:
    case GM_OP_RESAMPLE:
        return along_axis(program, node, reach, slot);
    default:
        return gathered(node, reach, slot);
    }
}

struct gm_reach_need gm_reach_need(const struct gm_program *program, const struct gm_node *node,
                                   uint32_t output, enum gm_reach reach, uint32_t slot)
{
    if (reach == GM_REACH_NONE)
        return NOTHING;
    switch (node->op) {
    case GM_OP_RESHAPE:
        return slot == 0 ? reshape(program, node, reach) : NOTHING;
    case GM_OP_PERMUTE:
        return slot == 0 ? permute(program, node, reach) : NOTHING;
    case GM_OP_SOFTMAX:
    case GM_OP_SOFTMAX_GRAD:
        return softmax(node, output, reach, slot);
    case GM_OP_MATMUL:
        return slot < node->input_count ? matmul(node, slot) : NOTHING;
    case GM_OP_ATTENTION:
    case GM_OP_ATTENTION_GRAD:
        return attention(program, node, output, slot);
    case GM_OP_CAUSAL_CONV:
    case GM_OP_CAUSAL_CONV_GRAD_X:
    case GM_OP_CAUSAL_CONV_GRAD_W:
        return causal_conv(node, reach, slot);
    case GM_OP_DELTA_RULE:
    case GM_OP_DELTA_RULE_GRAD_V:
    case GM_OP_DELTA_RULE_GRAD_QK:
    case GM_OP_DELTA_RULE_GRAD_GATES:
        return delta_rule(program, node, slot);
    case GM_OP_ROUTE:
    case GM_OP_ROUTE_GRAD:
    case GM_OP_EXPERT_MATMUL:
    case GM_OP_WEIGHTED_SUM:
    case GM_OP_WEIGHTED_SUM_GRAD_X:
    case GM_OP_WEIGHTED_SUM_GRAD_W:
        return experts(program, node, reach, slot);
    case GM_OP_LAYERNORM:
    case GM_OP_RMSNORM:
        return norm(node, output, reach, slot);
    case GM_OP_LAYERNORM_GRAD_X:
    case GM_OP_RMSNORM_GRAD_X:
        return norm_grad_x(program, node, reach, slot);
    case GM_OP_LAYERNORM_GRAD_W:
    case GM_OP_RMSNORM_GRAD_W:
        return norm_grad_w(node, reach, slot);
    case GM_OP_CROSS_ENTROPY:
        return cross_entropy(node, output, reach, slot);
    case GM_OP_TOKEN_LOSSES:
        return token_losses(node, output, reach, slot);
    case GM_OP_CROSS_ENTROPY_GRAD:
    case GM_OP_TOKEN_LOSSES_GRAD:
        return slot < node->input_count ? cross_entropy_grad(node, reach, slot) : NOTHING;
    case GM_OP_SAMPLE:
        if (output == 0)
            return slot == 3 ? sums_of_rows(reach) : NOTHING;
        return slot < 2 ? once(reach == GM_REACH_TILE || reach == GM_REACH_ROWS ? GM_REACH_ROWS
                                                                                : GM_REACH_WHOLE)
                        : NOTHING;
    case GM_OP_PACK_INT4:
        return slot == 0 ? pack_int4(&program->values[node->inputs[0]], reach) : NOTHING;
    case GM_OP_UNPACK_INT4:
        return slot == 0 ? unpack_int4(&program->values[node->output_first], reach) : NOTHING;
    default:
        return of_images(program, node, reach, slot);
    }
}
