/* Rotary positions of the decoder: their settings in a config, and the nodes that apply them. */
#ifndef GM_MODEL_FAMILIES_ROTARY_H
#define GM_MODEL_FAMILIES_ROTARY_H

#include "training/model/families/family.h"

/* This limit is for YaRN and LongRoPE, which store a scale for each rotated pair. */
enum { GM_ROTARY_PAIRS_MAX = 256 };

enum gm_rotary_type {
    GM_ROTARY_DEFAULT,
    GM_ROTARY_LLAMA3,
    GM_ROTARY_LINEAR,
    /* Only the first pairs are rotated, at the frequencies of the whole head. */
    GM_ROTARY_PROPORTIONAL,
    GM_ROTARY_YARN,
    GM_ROTARY_LONGROPE,
};

/* The members are named after the fields of "rope_parameters", and are 0 for absent fields. */
struct gm_rotary {
    uint32_t type;
    double rope_theta, factor, low_freq_factor, high_freq_factor;
    double attention_factor, beta_fast, beta_slow, mscale, mscale_all_dim;
    double llama_4_scaling_beta;
    uint64_t original_max_position_embeddings;
    /* In a family's defaults, 0 means that the family always rotates whole heads. */
    double partial_rotary_factor;
    /* This is original_max_position_embeddings from outside the RoPE settings, which takes
       precedence. */
    uint64_t outer_original;
    bool phi3;           /* In Phi-3's configs, the type "yarn" means LongRoPE. */
    bool scales_queries; /* The family uses llama_4_scaling_beta. */

    uint64_t dim; /* This many elements at the start of each head are rotated. */
    /* For YaRN and LongRoPE, these are the reciprocals of each pair's frequency. LongRoPE uses row
       [1] for sequences beyond the original length. */
    float divisors[2][GM_ROTARY_PAIRS_MAX];
};

/* Reads "rope_scaling" or "rope_parameters", overriding what `rotary` already holds. `node` may be
   NULL. */
enum gm_status gm_rotary_read(const struct gm_json *doc, const json_t *node, const char *path,
                              uint64_t head_dim, uint64_t positions, struct gm_rotary *rotary,
                              struct gm_error *err) GM_MUST_USE;

/* Returns the longest sequence, at most `positions`, for which adding tokens does not change the
   rotation angles of earlier ones. */
uint64_t gm_rotary_cacheable_positions(const struct gm_rotary *rotary, uint64_t positions);

/* Returns the scale for queries whose position is `lengths` times the original context length. */
double gm_rotary_query_factor(const struct gm_rotary *rotary, uint64_t lengths);

struct gm_rotary_tables {
    gm_value cos, sin; /* Their shape is (T, dim / 2), or (B * T, dim / 2) for packed rows. */
    uint64_t dim;
};

struct gm_rotary_tables gm_rotary_tables(const struct gm_net *net, const struct gm_rotary *rotary,
                                         uint64_t batch, uint64_t seq);
/* Returns the cos and sin tables for queries. They equal `keys`, unless llama_4_scaling_beta scales
   up the queries beyond the original context length. */
struct gm_rotary_tables gm_rotary_query_tables(const struct gm_net *net,
                                               const struct gm_rotary *rotary,
                                               const struct gm_rotary_tables *keys, uint64_t batch,
                                               uint64_t seq);
/* Applies RoPE to x, whose shape is (B, T, heads * head_dim). */
gm_value gm_rotary_apply(const struct gm_net *net, const struct gm_rotary_tables *tables,
                         gm_value x, uint64_t head_dim);

#endif
