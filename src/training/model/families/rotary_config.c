/* Reads a config's "rope_scaling", and the "rope_parameters" of newer files. The results go into
   programs, so powers and logarithms use the kernels' own functions, since the host's libm may
   round differently. */
#include <inttypes.h>
#include <math.h>
#include <stddef.h>

#include "kernels/num/log.h"
#include "kernels/num/pow.h"
#include "training/model/families/rotary.h"
#include "training/model/hf_fields.h"

/* The rotary settings, and what is needed only while they are read. */
struct reading {
    struct gm_rotary r;
    bool truncate;
    const json_t *short_factor, *long_factor;
};

static const char types[] = "default|llama3|linear|proportional|yarn|longrope|su";
enum { TYPE_SU = GM_ROTARY_LONGROPE + 1 }; /* "su" is LongRoPE's original name. */

#define TYPE(name_)                                                                                \
    {                                                                                              \
        .name = (name_), .kind = GM_FIELD_CHOICE, .offset = offsetof(struct gm_rotary, type),      \
        .choices = types                                                                           \
    }
#define REAL(name_, low_, high_)                                                                   \
    {                                                                                              \
        .name = #name_, .kind = GM_FIELD_REAL, .offset = offsetof(struct gm_rotary, name_),        \
        .nullable = true, .low = (low_), .high = (high_)                                           \
    }

static const struct gm_field fields[] = {
    TYPE("type"),
    TYPE("rope_type"),
    REAL(rope_theta, 1, 1e12),
    REAL(factor, 1, 1e6),
    REAL(low_freq_factor, 1e-6, 1e6),
    REAL(high_freq_factor, 1e-6, 1e6),
    REAL(attention_factor, 1e-6, 1e6),
    REAL(beta_fast, 1e-6, 1e6),
    REAL(beta_slow, 1e-6, 1e6),
    REAL(mscale, 0, 1e6),
    REAL(mscale_all_dim, 0, 1e6),
    REAL(partial_rotary_factor, 1e-3, 1),
    GM_COUNT(original_max_position_embeddings, struct gm_rotary, false, 1, 1 << 24),
    GM_FLAG(truncate, struct reading),
    GM_NODE(short_factor, struct reading),
    GM_NODE(long_factor, struct reading),
    /* These say which pairs encode an image's rows and columns. For text they do not matter, since
       all three positions are equal. */
    GM_IGNORED("mrope_section"),
    GM_IGNORED("mrope_interleaved"),
    GM_UNUSED_SAYING("attn_factor", "1",
                     "vLLM and llama.cpp multiply YaRN's scale by it, so to train for them, set "
                     "\"attention_factor\" beside it to that product"),
    /* The last two fields are accepted only in families that scale their queries. */
    REAL(llama_4_scaling_beta, 0, 1e3),
    GM_IGNORED("max_position_embeddings"),
};
enum { FIELDS = sizeof fields / sizeof *fields, USUAL_FIELDS = FIELDS - 2 };

static double ln(double x)
{
    return (double)gm_f32_log((float)x);
}

double gm_rotary_query_factor(const struct gm_rotary *rotary, uint64_t lengths)
{
    return 1 + (rotary->llama_4_scaling_beta * ln(1 + (double)lengths));
}

/* Returns the reciprocal of a pair's frequency before any scaling. */
static float inverse_frequency(const struct gm_rotary *r, uint64_t pair)
{
    return gm_f32_pow((float)r->rope_theta, (float)(2 * pair) / (float)r->dim);
}

/* Returns the fractional index of the pair that makes `turns` full rotations within the original
   context length. */
static double yarn_pair_index_for_turns(const struct gm_rotary *r, double turns)
{
    const double original = (double)r->original_max_position_embeddings;
    return (double)r->dim * ln(original / (turns * 2 * M_PI)) / (2 * ln(r->rope_theta));
}

/* Computes YaRN's frequencies. Fast pairs keep theirs, slow ones have it divided by `factor`, and a
   linear ramp joins the two. */
static void yarn_fill(struct gm_rotary *r, bool truncate)
{
    double low = yarn_pair_index_for_turns(r, r->beta_fast != 0 ? r->beta_fast : 32);
    double high = yarn_pair_index_for_turns(r, r->beta_slow != 0 ? r->beta_slow : 1);
    low = fmax(truncate ? floor(low) : low, 0);
    high = fmin(truncate ? ceil(high) : high, (double)r->dim - 1);
    high += low == high ? 0.001 : 0;
    for (uint64_t i = 0; i < r->dim / 2; i++) {
        const double ramp = fmin(fmax(((double)i - low) / (high - low), 0), 1);
        r->divisors[0][i] =
            (float)((double)inverse_frequency(r, i) / (1 - ramp + (ramp / r->factor)));
    }
    const double growth = 0.1 * ln(r->factor);
    if (r->attention_factor == 0)
        r->attention_factor = r->mscale != 0 && r->mscale_all_dim != 0
                                  ? (1 + (growth * r->mscale)) / (1 + (growth * r->mscale_all_dim))
                                  : 1 + growth;
}

static enum gm_status factors_read(const struct gm_json *doc, const json_t *list, const char *path,
                                   const struct gm_rotary *r, float *divisors, struct gm_error *err)
{
    bool good = json_array_size(list) == r->dim / 2;
    for (uint64_t i = 0; good && i < r->dim / 2; i++) {
        const double factor = json_number_value(json_array_get(list, i));
        good = factor >= 1e-6 && factor <= 1e6;
        divisors[i] = good ? (float)factor * inverse_frequency(r, i) : 0;
    }
    if (good)
        return GM_OK;
    return gm_json_fail(doc, path, GM_INVALID, err,
                        "expected an array of %" PRIu64 " numbers from 1e-06 to 1e+06", r->dim / 2);
}

static enum gm_status longrope_fill(const struct gm_json *doc, const char *path, uint64_t positions,
                                    struct reading *reading, struct gm_error *err)
{
    struct gm_rotary *r = &reading->r;
    char at[GM_JSON_PATH_CHARS];
    GM_TRY(factors_read(doc, reading->short_factor, gm_json_path(at, path, "short_factor"), r,
                        r->divisors[0], err));
    GM_TRY(factors_read(doc, reading->long_factor, gm_json_path(at, path, "long_factor"), r,
                        r->divisors[1], err));
    const double original = (double)r->original_max_position_embeddings;
    const double factor = r->factor != 0 ? r->factor : (double)positions / original;
    if (r->attention_factor == 0)
        r->attention_factor =
            factor > 1 && original > 1 ? sqrt(1 + (ln(factor) / ln(original))) : 1;
    return GM_OK;
}

/* Returns the first field that this type of RoPE needs but lacks, or NULL. */
static const char *missing_field_find(const struct gm_rotary *r)
{
    if (r->llama_4_scaling_beta != 0 && r->original_max_position_embeddings == 0)
        return "original_max_position_embeddings";
    if (r->type == GM_ROTARY_DEFAULT || r->type == GM_ROTARY_LONGROPE ||
        r->type == GM_ROTARY_PROPORTIONAL)
        return NULL;
    if (r->factor == 0)
        return "factor";
    if (r->type != GM_ROTARY_LLAMA3)
        return NULL;
    return r->low_freq_factor == 0                    ? "low_freq_factor"
           : r->high_freq_factor == 0                 ? "high_freq_factor"
           : r->original_max_position_embeddings == 0 ? "original_max_position_embeddings"
                                                      : NULL;
}

static enum gm_status scaling_check(const struct gm_json *doc, const char *path,
                                    const struct gm_rotary *r, struct gm_error *err)
{
    char at[GM_JSON_PATH_CHARS];
    const char *missing = missing_field_find(r);
    if (missing != NULL)
        return gm_json_fail(doc, gm_json_path(at, path, missing), GM_INVALID, err, "is missing");
    if (r->type == GM_ROTARY_DEFAULT && r->factor > 1)
        return gm_json_fail(doc, gm_json_path(at, path, "factor"), GM_UNSUPPORTED, err,
                            "%g is not supported (expected 1)", r->factor);
    if (r->type == GM_ROTARY_LLAMA3 && r->high_freq_factor <= r->low_freq_factor)
        return gm_json_fail(doc, gm_json_path(at, path, "high_freq_factor"), GM_INVALID, err,
                            "%g is not more than low_freq_factor, %g", r->high_freq_factor,
                            r->low_freq_factor);
    if (r->type == GM_ROTARY_YARN && (float)r->rope_theta == 1)
        return gm_json_fail(doc, path, GM_INVALID, err, "YaRN needs a rope_theta above 1");
    if (r->type >= GM_ROTARY_YARN && r->dim / 2 > GM_ROTARY_PAIRS_MAX)
        return gm_json_fail(doc, path, GM_LIMIT, err,
                            "this type rotates at most %d elements of a head, not %" PRIu64,
                            2 * GM_ROTARY_PAIRS_MAX, r->dim);
    return GM_OK;
}

static enum gm_status rotary_dim_set(const struct gm_json *doc, const char *path, uint64_t head_dim,
                                     bool partial, struct gm_rotary *r, struct gm_error *err)
{
    char at[GM_JSON_PATH_CHARS];
    const double share = r->partial_rotary_factor != 0 ? r->partial_rotary_factor : 1;
    gm_json_path(at, path, "partial_rotary_factor");
    if (r->type == GM_ROTARY_PROPORTIONAL) {
        r->partial_rotary_factor = share;
        r->dim = head_dim;
        return share * (double)head_dim >= 2
                   ? GM_OK
                   : gm_json_fail(doc, at, GM_INVALID, err, "%g of a head is no pair", share);
    }
    if (!partial && share != 1)
        return gm_json_fail(doc, at, GM_UNSUPPORTED, err, "%g is not supported (expected 1)",
                            share);
    r->partial_rotary_factor = partial ? share : 0;
    r->dim = (uint64_t)((double)head_dim * share);
    if (r->dim == 0 || r->dim % 2 != 0)
        return gm_json_fail(doc, at, GM_INVALID, err,
                            "%g of a head are %" PRIu64
                            " elements, and rotary positions turn pairs",
                            share, r->dim);
    return GM_OK;
}

enum gm_status gm_rotary_read(const struct gm_json *doc, const json_t *node, const char *path,
                              uint64_t head_dim, uint64_t positions, struct gm_rotary *rotary,
                              struct gm_error *err)
{
    const bool partial = rotary->partial_rotary_factor != 0;
    if (node == NULL)
        return rotary_dim_set(doc, path, head_dim, partial, rotary, err);
    struct reading reading = {.r = *rotary, .truncate = true};
    struct gm_rotary *r = &reading.r;
    GM_TRY(gm_json_read(doc, node, path, fields, r->scales_queries ? FIELDS : USUAL_FIELDS,
                        &reading, err));
    if (r->type == TYPE_SU || (r->type == GM_ROTARY_YARN && r->phi3))
        r->type = GM_ROTARY_LONGROPE;
    GM_TRY(rotary_dim_set(doc, path, head_dim, partial, r, err));
    if (r->outer_original != 0)
        r->original_max_position_embeddings = r->outer_original;
    GM_TRY(scaling_check(doc, path, r, err));
    if (r->type >= GM_ROTARY_YARN && r->original_max_position_embeddings == 0)
        r->original_max_position_embeddings = positions;
    if (r->type == GM_ROTARY_YARN)
        yarn_fill(r, reading.truncate);
    if (r->type == GM_ROTARY_LONGROPE)
        GM_TRY(longrope_fill(doc, path, positions, &reading, err));
    *rotary = *r;
    return GM_OK;
}
