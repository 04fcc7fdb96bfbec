/* What the rules of long sums are written with: one function per operation, which answers for a
   stage and for the end (proof/part/part.h). */
#ifndef GM_PROOF_STAGES_H
#define GM_PROOF_STAGES_H

#include "verification/proof/part/part.h"

enum { GM_STAGE_TERMS_MAX = 256 };

gm_part_rule gm_stages_matmul;
gm_part_rule gm_stages_sum_rows;
gm_part_rule gm_stages_norm_grad_w; /* of both norms */
gm_part_rule gm_stages_embedding_grad;
gm_part_rule gm_stages_conv_grad_w;
gm_part_rule gm_stages_attention;
gm_part_rule gm_stages_attention_grad;
gm_part_rule gm_stages_cross_entropy;

/* Terms [first, + count) of one round. */
struct gm_stage_span {
    uint64_t first, count;
    uint32_t round;
};
struct gm_stage_span gm_stage_span(const struct gm_part *part);

/* ---- the dot rule ---- */

/* To be called before the stage's terms: every segment's chains begin at +0. */
void gm_stage_chains_begin(const struct gm_part *part, float *state);
/* The total of element `at` of the region, of all rounds. */
float gm_stage_total(const struct gm_part *part, const float *states, uint64_t at);
/* Nothing but these totals: an end. */
void gm_stage_end_totals(const struct gm_part *part, void *const *slots, const float *states,
                         float *out);

/* ---- softmax: m, the largest of a row's scores, and l, the sum of exp(score - m) ---- */

/* Scores [first, + count) of the row whose element has this state. */
void gm_stage_max(float *state, uint64_t first, const float *scores, uint64_t count);
/* The same, behind `hidden` terms that a mask leaves out. */
void gm_stage_sum_exp(float *state, uint64_t first, uint64_t hidden, const float *scores,
                      uint64_t count, float m);
/* m or l, of which it is, of element `at`, whose row has `terms` scores. */
float gm_stage_softmax_end(const struct gm_part *part, const float *states, uint64_t at,
                           uint64_t terms);

#endif
