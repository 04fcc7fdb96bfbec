/* Long sums: which there are, and how their states go on and end. */
#include "verification/proof/stages.h"

#include <string.h>

#include "foundations/tensors/commit_reach.h"
#include "kernels/num/bits.h"
#include "kernels/num/dot.h"
#include "kernels/num/exp.h"
#include "kernels/num/int8.h"
#include "kernels/num/sum.h"
#include "verification/proof/cone/cone_impl.h"

/* Operands of 256 terms are 16 KiB for every sixteen columns. A term of attention's gradient has
   three rows of a head, so a stage has half as many. Segments and blocks end where a stage does. */
enum { STAGE_TERMS = GM_STAGE_TERMS_MAX, STAGE_TERMS_OF_ATTENTION_GRAD = 128 };

enum { TRANS_A = 0, BATCHED = 2 };              /* attributes of a product */
enum { HEADS = 0, KV_HEADS = 1 };               /* of attention */
enum { ATTENTION_O, ATTENTION_M, ATTENTION_L }; /* outputs */
enum { CROSS_ENTROPY_LOSS, CROSS_ENTROPY_COUNT, CROSS_ENTROPY_M, CROSS_ENTROPY_L }; /* outputs */

static uint64_t product_terms(const struct gm_node *node, const struct gm_tensor_desc *a)
{
    if (node->attrs[TRANS_A] == 0)
        return gm_tensor_cols(a);
    return node->attrs[BATCHED] != 0 ? a->dims[a->rank - 2] : gm_tensor_rows(a);
}

/* o goes on from m and ends with l, l goes on from m: where these are not committed, none has
   stages. */
static struct gm_stages attention_stages(const struct gm_node *node, const struct gm_tensor_desc *q,
                                         uint32_t output)
{
    struct gm_stages s = {.state_words = output == ATTENTION_L ? GM_SUM_LANES : 1,
                          .stage_terms = STAGE_TERMS,
                          .answer = gm_stages_attention};
    bool by_m = output == ATTENTION_M || gm_node_commits(node, ATTENTION_M);
    if (by_m && (output != ATTENTION_O || gm_node_commits(node, ATTENTION_L)))
        s.terms = q->dims[1];
    return s;
}

static struct gm_stages loss_stages(const struct gm_node *node, const struct gm_tensor_desc *x,
                                    uint32_t output)
{
    struct gm_stages s = {.state_words = output == CROSS_ENTROPY_L ? GM_SUM_LANES : 1,
                          .stage_terms = STAGE_TERMS,
                          .answer = gm_stages_cross_entropy};
    if (output == CROSS_ENTROPY_M ||
        (output == CROSS_ENTROPY_L && gm_node_commits(node, CROSS_ENTROPY_M)))
        s.terms = gm_tensor_cols(x);
    if (node->op == GM_OP_TOKEN_LOSSES && output == CROSS_ENTROPY_LOSS &&
        gm_node_commits(node, CROSS_ENTROPY_M) && gm_node_commits(node, CROSS_ENTROPY_L))
        s.terms = gm_tensor_cols(x);
    if (output == CROSS_ENTROPY_COUNT)
        s.terms = gm_tensor_rows(x);
    return s;
}

static struct gm_stages sum_of(const struct gm_node *node, const struct gm_tensor_desc *x,
                               uint32_t output)
{
    switch (node->op) {
    case GM_OP_MATMUL:
        return (struct gm_stages){.state_words = 1,
                                  .stage_terms = STAGE_TERMS,
                                  .terms = product_terms(node, x),
                                  .answer = gm_stages_matmul};
    case GM_OP_SUM_ROWS:
        return (struct gm_stages){.state_words = 1,
                                  .stage_terms = STAGE_TERMS,
                                  .terms = gm_tensor_rows(x),
                                  .answer = gm_stages_sum_rows};
    case GM_OP_LAYERNORM_GRAD_W:
    case GM_OP_RMSNORM_GRAD_W:
        return (struct gm_stages){.state_words = 1,
                                  .stage_terms = STAGE_TERMS,
                                  .terms = gm_tensor_rows(x),
                                  .answer = gm_stages_norm_grad_w};
    case GM_OP_EMBEDDING_GRAD:
        return (struct gm_stages){.state_words = 1,
                                  .stage_terms = STAGE_TERMS,
                                  .terms = gm_tensor_count(x),
                                  .answer = gm_stages_embedding_grad};
    case GM_OP_CONV_GRAD_W:
        return (struct gm_stages){.state_words = 1,
                                  .stage_terms = STAGE_TERMS,
                                  .terms = gm_tensor_rows(x),
                                  .answer = gm_stages_conv_grad_w};
    case GM_OP_ATTENTION:
        return attention_stages(node, x, output);
    case GM_OP_ATTENTION_GRAD:
        return (struct gm_stages){.state_words = 1,
                                  .stage_terms = STAGE_TERMS_OF_ATTENTION_GRAD,
                                  .terms = x->dims[1],
                                  .answer = gm_stages_attention_grad};
    case GM_OP_CROSS_ENTROPY:
    case GM_OP_TOKEN_LOSSES:
        return loss_stages(node, x, output);
    default:
        return (struct gm_stages){0};
    }
}

struct gm_stages gm_stages_of(const struct gm_program *program, gm_value value)
{
    if (value < program->input_count || value >= program->value_count)
        return (struct gm_stages){0};
    const struct gm_node *node = gm_program_writer(program, value);
    if (node->input_count == 0)
        return (struct gm_stages){0};
    const gm_value summed = node->inputs[node->op == GM_OP_CONV_GRAD_W];
    struct gm_stages s = sum_of(node, &program->values[summed], value - node->output_first);
    if (s.terms <= s.stage_terms)
        return (struct gm_stages){0};
    bool by_heads = node->op == GM_OP_ATTENTION_GRAD && value != node->output_first;
    s.rounds = by_heads ? (uint32_t)(node->attrs[HEADS] / node->attrs[KV_HEADS]) : 1;
    uint64_t count = (s.terms + s.stage_terms - 1) / s.stage_terms * s.rounds;
    s.count = count <= UINT32_MAX ? (uint32_t)count : 0;
    return s;
}

/* Nobody but the reader, or what comes after it, reads the value, which is not committed. */
static bool is_for_one(const struct gm_program *program, gm_value value,
                       const struct gm_node *reader)
{
    const struct gm_node *node = gm_program_writer(program, value);
    if (gm_node_commits(node, value - node->output_first))
        return false;
    for (node++; node < reader; node++) {
        for (uint32_t i = 0; i < node->input_count; i++)
            if (node->inputs[i] == value)
                return false;
    }
    return true;
}

gm_value gm_stages_behind(const struct gm_program *program, gm_value value)
{
    if (value < program->input_count || value >= program->value_count)
        return GM_VALUE_NONE;
    if (gm_stages_of(program, value).count > 0)
        return value;
    const struct gm_node *node = gm_program_writer(program, value);
    for (uint32_t i = 0; i < node->input_count && gm_reach_is_elementwise(node->op); i++) {
        gm_value input = node->inputs[i];
        if (gm_tensor_desc_equal(&program->values[input], &program->values[value]) &&
            gm_stages_of(program, input).count > 0 && is_for_one(program, input, node))
            return input;
    }
    return GM_VALUE_NONE;
}

static uint32_t stages_of_round(const struct gm_stages *s)
{
    return s->count / s->rounds;
}

struct gm_stage_span gm_stage_span(const struct gm_part *part)
{
    const struct gm_stages *s = &part->stages;
    uint64_t first = (uint64_t)(part->stage % stages_of_round(s)) * s->stage_terms;
    uint64_t left = s->terms - first;
    return (struct gm_stage_span){first, left < s->stage_terms ? left : s->stage_terms,
                                  part->stage / stages_of_round(s)};
}

/* The state word `word` of element `at` after the stage with which terms [.., end) of a round are
   done. */
static const float *state_at(const struct gm_part *part, const float *states, uint32_t round,
                             uint64_t end, uint64_t at)
{
    const struct gm_stages *s = &part->stages;
    uint64_t size = gm_region_count(&part->wanted) * s->state_words;
    uint64_t last = end < s->terms ? end : s->terms;
    uint64_t stage = round * (uint64_t)stages_of_round(s) + (last - 1) / s->stage_terms;
    return states + stage * size + at * s->state_words;
}

/* ---- the dot rule ---- */

/* In int8, a long segment has as many blocks as others have terms. */
static uint64_t segment_terms(const struct gm_part *part)
{
    _Static_assert(STAGE_TERMS % GM_INT8_BLOCK == 0, "blocks end where a stage does");
    const bool is_long = part->node->int8 && !gm_node_has_short_segments(part->node);
    return GM_DOT_SEGMENT * (is_long ? GM_INT8_BLOCK : 1);
}

void gm_stage_chains_begin(const struct gm_part *part, float *state)
{
    if (gm_stage_span(part).first % segment_terms(part) == 0)
        memset(state, 0, gm_region_count(&part->wanted) * sizeof *state);
}

float gm_stage_total(const struct gm_part *part, const float *states, uint64_t at)
{
    float sum = 0.0f;
    for (uint32_t round = 0; round < part->stages.rounds; round++) {
        float total = 0.0f;
        for (uint64_t first = 0; first < part->stages.terms; first += segment_terms(part))
            total += *state_at(part, states, round, first + segment_terms(part), at);
        sum += total;
    }
    return sum;
}

void gm_stage_end_totals(const struct gm_part *part, void *const *slots, const float *states,
                         float *out)
{
    (void)slots;
    for (uint64_t at = 0; at < gm_region_count(&part->wanted); at++)
        out[at] = gm_f32_canonical(gm_stage_total(part, states, at));
}

/* ---- softmax ---- */

void gm_stage_max(float *state, uint64_t first, const float *scores, uint64_t count)
{
    float best = first == 0 ? gm_bits_f32(GM_F32_INF_BITS | GM_F32_SIGN) : *state;
    for (uint64_t i = 0; i < count; i++)
        best = gm_f32_max(best, scores[i]);
    *state = best;
}

void gm_stage_sum_exp(float *state, uint64_t first, uint64_t hidden, const float *scores,
                      uint64_t count, float m)
{
    if (first % GM_SUM_BLOCK == 0)
        memset(state, 0, GM_SUM_LANES * sizeof *state);
    for (uint64_t i = 0; i < count; i++)
        state[(first + hidden + i) % GM_SUM_LANES] += gm_f32_exp(scores[i] - m);
}

static float block_end(const struct gm_part *part, const float *states, uint64_t at, uint64_t first)
{
    float lane[GM_SUM_LANES];
    memcpy(lane, state_at(part, states, 0, first + GM_SUM_BLOCK, at), sizeof lane);
    return gm_sum_combine(lane);
}

float gm_stage_softmax_end(const struct gm_part *part, const float *states, uint64_t at,
                           uint64_t terms)
{
    if (part->stages.state_words == 1)
        return gm_f32_canonical(gm_f32_max_end(*state_at(part, states, 0, part->stages.terms, at)));
    if (terms <= GM_SUM_BLOCK)
        return gm_f32_canonical(block_end(part, states, at, 0));
    struct gm_sum blocks;
    gm_sum_begin(&blocks);
    for (uint64_t first = 0; first < terms; first += GM_SUM_BLOCK)
        gm_sum_add(&blocks, block_end(part, states, at, first));
    return gm_f32_canonical(gm_sum_end(&blocks));
}
