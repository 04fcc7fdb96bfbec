/* Rotary positions of the decoder: their settings in a config, and the nodes that apply them. */
#ifndef GM_MODEL_FAMILIES_ROTARY_H
#define GM_MODEL_FAMILIES_ROTARY_H

#include "model/families/family.h"

enum { GM_ROTARY_PAIRS_MAX = 256 }; /* of YaRN and LongRoPE, which scale pair by pair */

enum gm_rotary_type {
    GM_ROTARY_DEFAULT,
    GM_ROTARY_LLAMA3,
    GM_ROTARY_LINEAR,
    GM_ROTARY_PROPORTIONAL, /* only the first pairs turn, with the frequencies of the whole head */
    GM_ROTARY_YARN,
    GM_ROTARY_LONGROPE,
};

/* Members have the names of "rope_parameters", and are 0 where it has none. */
struct gm_rotary {
    uint32_t type;
    double rope_theta, factor, low_freq_factor, high_freq_factor;
    double attention_factor, beta_fast, beta_slow, mscale, mscale_all_dim;
    double llama_4_scaling_beta;
    uint64_t original_max_position_embeddings;
    /* Before the config is read, 0 says that the family rotates whole heads. */
    double partial_rotary_factor;
    uint64_t outer_original; /* the original length beside these settings, which goes first */
    bool phi3;               /* "yarn" means LongRoPE */
    bool scales_queries;     /* the family reads llama_4_scaling_beta */

    uint64_t dim; /* so many elements at the start of each head are rotated */
    /* YaRN and LongRoPE: the reciprocal of each pair's frequency; [1] is LongRoPE's for sequences
       beyond the original length. */
    float divisors[2][GM_ROTARY_PAIRS_MAX];
};

/* Reads "rope_scaling" or "rope_parameters" over what `rotary` has; `node` may be NULL. */
enum gm_status gm_rotary_read(const struct gm_json *doc, const json_t *node, const char *path,
                              uint64_t head_dim, uint64_t positions, struct gm_rotary *rotary,
                              struct gm_error *err) GM_MUST_USE;

/* Up to which length, of `positions`, a longer sequence leaves the angles of its start alone. */
uint64_t gm_rotary_steady_positions(const struct gm_rotary *rotary, uint64_t positions);

/* The factor of queries that have so many times the original length before them. */
double gm_rotary_query_factor(const struct gm_rotary *rotary, uint64_t lengths);

struct gm_rotary_tables {
    gm_value cos, sin; /* (T, dim / 2); packed: (B * T, dim / 2) */
    uint64_t dim;
};

struct gm_rotary_tables gm_rotary_tables(const struct gm_net *net, const struct gm_rotary *rotary,
                                         uint64_t batch, uint64_t seq);
/* The tables for queries. They are those for `keys`, unless llama_4_scaling_beta lengthens the
   queries beyond the original length. */
struct gm_rotary_tables gm_rotary_query_tables(const struct gm_net *net,
                                               const struct gm_rotary *rotary,
                                               const struct gm_rotary_tables *keys, uint64_t batch,
                                               uint64_t seq);
/* x (B, T, heads * head_dim) */
gm_value gm_rotary_apply(const struct gm_net *net, const struct gm_rotary_tables *tables,
                         gm_value x, uint64_t head_dim);

#endif
