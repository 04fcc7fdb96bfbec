#include "training/model/families/rotary.h"

/* This limits a row's multiples of the original context length, since each needs a node. */
enum { QUERY_LENGTHS_MAX = 1024 };

uint64_t gm_rotary_cacheable_positions(const struct gm_rotary *rotary, uint64_t positions)
{
    const uint64_t original = rotary->original_max_position_embeddings;
    return rotary->type == GM_ROTARY_LONGROPE && original < positions ? original : positions;
}

static gm_value positions_of(const struct gm_net *net, uint64_t batch, uint64_t seq)
{
    if (net->offsets != GM_VALUE_NONE)
        return gm_net_reshape(net, net->offsets, 1, (uint64_t[]){batch * seq});
    if (net->positions != GM_VALUE_NONE)
        return net->positions;
    return gm_builder_node(net->builder, GM_OP_IOTA, 0, NULL, &seq, 1, &seq);
}

/* Builds the cos and sin tables with every frequency divided by `factor`. It uses Llama 3's scaling
   with an original length of one position, so that every wavelength counts as long. */
static gm_value scaled_rope_angles_build(const struct gm_net *net, gm_value positions, uint64_t dim,
                                         double theta, double factor)
{
    const uint64_t attrs[6] = {dim,
                               gm_attr_from_f32((float)theta),
                               gm_attr_from_f32((float)factor),
                               gm_attr_from_f32(1),
                               gm_attr_from_f32(2),
                               gm_attr_from_f32(1)};
    return gm_net_node(net, GM_OP_ROPE_ANGLES, 1, &positions, attrs);
}

static gm_value angles_llama3(const struct gm_net *net, gm_value positions,
                              const struct gm_rotary *r)
{
    const uint64_t attrs[6] = {r->dim,
                               gm_attr_from_f32((float)r->rope_theta),
                               gm_attr_from_f32((float)r->factor),
                               gm_attr_from_f32((float)r->low_freq_factor),
                               gm_attr_from_f32((float)r->high_freq_factor),
                               gm_attr_from_f32((float)r->original_max_position_embeddings)};
    return gm_net_node(net, GM_OP_ROPE_ANGLES, 1, &positions, attrs);
}

static struct gm_rotary_tables tables_from_cos_node(gm_value cos, uint64_t dim)
{
    return (struct gm_rotary_tables){cos, cos == GM_VALUE_NONE ? cos : cos + 1, dim};
}

/* Concatenates `count` values along their columns. It overwrites the array `columns`. */
static gm_value columns_join(const struct gm_net *net, gm_value *columns, uint32_t count)
{
    while (count > 1) {
        uint32_t joined = 0;
        for (uint32_t i = 0; i < count; i += GM_OP_INPUTS_MAX) {
            const uint32_t n = count - i < GM_OP_INPUTS_MAX ? count - i : GM_OP_INPUTS_MAX;
            columns[joined++] =
                n == 1 ? columns[i] : gm_net_node(net, GM_OP_CONCAT_COLS, n, columns + i, NULL);
        }
        count = joined;
    }
    return columns[0];
}

/* Builds the cos and sin tables one column at a time, for scalings that give each pair its own
   frequency. A head of one pair has the frequency 1, so dividing that yields any other. This
   happens once in a program. */
static struct gm_rotary_tables tables_by_pair(const struct gm_net *net, gm_value positions,
                                              const struct gm_rotary *r, const float *divisors)
{
    gm_value cos[GM_ROTARY_PAIRS_MAX] = {0}, sin[GM_ROTARY_PAIRS_MAX] = {0};
    const uint32_t pairs = (uint32_t)(r->dim / 2);
    for (uint32_t i = 0; i < pairs; i++) {
        const struct gm_rotary_tables pair = tables_from_cos_node(
            scaled_rope_angles_build(net, positions, 2, 1, (double)divisors[i]), 2);
        cos[i] = pair.cos;
        sin[i] = pair.sin;
    }
    struct gm_rotary_tables tables = {.dim = r->dim};
    tables.cos = gm_net_scale(net, columns_join(net, cos, pairs), r->attention_factor);
    tables.sin = gm_net_scale(net, columns_join(net, sin, pairs), r->attention_factor);
    return tables;
}

/* Keeps the first `turned` columns of a table, and fills the others with the constant `rest`. */
static gm_value trailing_columns_fill(const struct gm_net *net, gm_value table, uint64_t turned,
                                      double rest)
{
    const struct gm_tensor_desc *desc = gm_builder_desc(net->builder, table);
    if (desc == NULL || desc->dims[1] == turned)
        return table;
    const uint64_t dims[2] = {desc->dims[0], desc->dims[1] - turned};
    gm_value parts[2];
    parts[0] = gm_net_cols(net, table, 0, turned);
    parts[1] = gm_net_fill(net, rest, 2, dims);
    return gm_net_node(net, GM_OP_CONCAT_COLS, 2, parts, NULL);
}

static struct gm_rotary_tables tables_proportional(const struct gm_net *net, gm_value positions,
                                                   const struct gm_rotary *r)
{
    const uint64_t turned = (uint64_t)(r->partial_rotary_factor * (double)r->dim) / 2;
    const double factor = r->factor != 0 ? r->factor : 1;
    struct gm_rotary_tables tables = tables_from_cos_node(
        scaled_rope_angles_build(net, positions, r->dim, r->rope_theta, factor), r->dim);
    tables.cos = trailing_columns_fill(net, tables.cos, turned, 1);
    tables.sin = trailing_columns_fill(net, tables.sin, turned, 0);
    return tables;
}

struct gm_rotary_tables gm_rotary_tables(const struct gm_net *net, const struct gm_rotary *rotary,
                                         uint64_t batch, uint64_t seq)
{
    const struct gm_rotary *r = rotary;
    if (r->type == GM_ROTARY_DEFAULT && net->positions == GM_VALUE_NONE &&
        net->offsets == GM_VALUE_NONE) {
        const uint64_t attrs[3] = {seq, r->dim, gm_attr_from_f32((float)r->rope_theta)};
        return tables_from_cos_node(gm_net_node(net, GM_OP_ROPE_TABLE, 0, NULL, attrs), r->dim);
    }
    const gm_value positions = positions_of(net, batch, seq);
    if (r->type == GM_ROTARY_PROPORTIONAL)
        return tables_proportional(net, positions, r);
    if (r->type == GM_ROTARY_LLAMA3)
        return tables_from_cos_node(angles_llama3(net, positions, r), r->dim);
    if (r->type == GM_ROTARY_DEFAULT || r->type == GM_ROTARY_LINEAR) {
        const double factor = r->type == GM_ROTARY_LINEAR ? r->factor : 1;
        return tables_from_cos_node(
            scaled_rope_angles_build(net, positions, r->dim, r->rope_theta, factor), r->dim);
    }
    const uint64_t longest = net->longest != 0 ? net->longest : seq;
    /* Generation never uses LongRoPE's long factors, since it stays within the model's
       kept_positions whatever its padding. */
    const bool beyond = net->now == NULL && gm_rotary_cacheable_positions(r, longest) < longest;
    return tables_by_pair(net, positions, r, r->divisors[beyond]);
}

/* Returns a column with the queries' scale at each position, for at least `count` positions. */
static gm_value query_scale_column_build(const struct gm_net *net, const struct gm_rotary *r,
                                         uint64_t count)
{
    gm_value runs[QUERY_LENGTHS_MAX] = {0};
    const uint64_t original = r->original_max_position_embeddings;
    const uint64_t lengths = (count + original - 1) / original;
    if (lengths > QUERY_LENGTHS_MAX) {
        gm_builder_fail(net->builder, GM_LIMIT,
                        "with llama_4_scaling_beta, a row has at most %d times "
                        "original_max_position_embeddings tokens",
                        QUERY_LENGTHS_MAX);
        return GM_VALUE_NONE;
    }
    for (uint64_t i = 0; i < lengths; i++)
        runs[i] = gm_net_fill(net, gm_rotary_query_factor(r, i), 2, (uint64_t[]){1, original});
    const gm_value row = columns_join(net, runs, (uint32_t)lengths);
    return gm_net_reshape(net, row, 2, (uint64_t[]){lengths * original, 1});
}

/* RoPE is linear in its tables, so scaling them once scales the queries of all layers. Within the
   original length the scale is exactly 1, so a token has the same bits in programs with and without
   it. */
struct gm_rotary_tables gm_rotary_query_tables(const struct gm_net *net,
                                               const struct gm_rotary *rotary,
                                               const struct gm_rotary_tables *keys, uint64_t batch,
                                               uint64_t seq)
{
    struct gm_rotary_tables tables = *keys;
    const uint64_t count = gm_net_length(net, seq);
    if (rotary->llama_4_scaling_beta == 0 || count <= rotary->original_max_position_embeddings)
        return tables;
    const gm_value column = query_scale_column_build(net, rotary, count);
    const gm_value factors = gm_net_embedding(net, column, positions_of(net, batch, seq));
    tables.cos = gm_net_node(net, GM_OP_WEIGHTED_SUM, 2, (gm_value[]){keys->cos, factors}, NULL);
    tables.sin = gm_net_node(net, GM_OP_WEIGHTED_SUM, 2, (gm_value[]){keys->sin, factors}, NULL);
    return tables;
}

/* Applies RoPE to x (B, T, n). Packed rows each have their own positions, so they are rotated as
   one long row. */
static gm_value rope_apply(const struct gm_net *net, const struct gm_rotary_tables *tables,
                           gm_value x, const uint64_t dims[3])
{
    const bool one_row = net->offsets != GM_VALUE_NONE && dims[0] > 1;
    if (one_row)
        x = gm_net_reshape(net, x, 3, (uint64_t[]){1, dims[0] * dims[1], dims[2]});
    x = gm_net_node(net, GM_OP_ROPE, 3, (gm_value[]){x, tables->cos, tables->sin},
                    (uint64_t[]){tables->dim, 0});
    return one_row ? gm_net_reshape(net, x, 3, dims) : x;
}

gm_value gm_rotary_apply(const struct gm_net *net, const struct gm_rotary_tables *tables,
                         gm_value x, uint64_t head_dim)
{
    const struct gm_tensor_desc *desc = gm_builder_desc(net->builder, x);
    if (desc == NULL)
        return GM_VALUE_NONE;
    const uint64_t batch = desc->dims[0], seq = desc->dims[1], heads = desc->dims[2] / head_dim;
    const uint64_t dim = tables->dim, front[3] = {batch, seq, heads * dim};
    if (dim == head_dim)
        return rope_apply(net, tables, x, front);
    x = gm_net_reshape(net, x, 4, (uint64_t[]){batch, seq, heads, head_dim});
    gm_value parts[2];
    parts[0] =
        rope_apply(net, tables, gm_net_reshape(net, gm_net_cols(net, x, 0, dim), 3, front), front);
    parts[0] = gm_net_reshape(net, parts[0], 4, (uint64_t[]){batch, seq, heads, dim});
    parts[1] = gm_net_cols(net, x, dim, head_dim - dim);
    x = gm_net_node(net, GM_OP_CONCAT_COLS, 2, parts, NULL);
    return gm_net_reshape(net, x, 3, (uint64_t[]){batch, seq, heads * head_dim});
}
