/* Lowers matmuls to tensor core kernels that give exactly the bits of a tensor profile. Both
   operands are packed in bf16, then multiplied tile by tile
   (src/backends/cuda/kernels/tensor.cu). */
#include "backends/common/lower/lower_gpu.h"

#include "foundations/base/mem.h"
#include "kernels/num/dot.h"

enum {
    BIAS = 1, /* These kernel flags must match tensor_product_tile.h. */
    ONE_LEFT = 2,
    TURNED_LEFT = 4,
    TURNED_RIGHT = 8,
    PADDING = 16,
    WEIGHTS_WORDS = 1024, /* 32-bit words of weights that one thread block converts */
    OPERAND_ROWS = 32,
    OPERAND_WORDS = 32, /* each word holds two bf16 values along K */
    BLOCK_TERMS = 32,   /* packed rows are padded to a multiple of this many elements */
    /* A multiply-add on tensor cores is about this many times as fast as the ordinary one that the
       cost model of lower_gpu_matmul.c uses as its unit. */
    FASTER = 8,
};

/* The limit on m, n and k, which the kernels receive as u32. */
static const uint64_t SIZE_MAX_EXACT = UINT64_C(1) << 30;

struct tile {
    uint64_t rows, cols;
    double rate;
    enum gm_kernel kernel;
};

static const struct tile TILES[] = {{128, 128, 1.0, GM_KERNEL_tensor_matmul_128},
                                    {64, 64, 0.6, GM_KERNEL_tensor_matmul_64},
                                    {128, 192, 1.6, GM_KERNEL_tensor_matmul_warpgroups}};

struct choice {
    const struct tile *tile;
    double cost;
};

uint64_t gm_lower_gpu_words(uint64_t terms)
{
    return gm_u64_divide_up(terms, BLOCK_TERMS) * (BLOCK_TERMS / 2);
}

static uint64_t tile_count(const struct gm_lower_gpu_cores *p, const struct tile *tile)
{
    return gm_u64_divide_up(p->m, tile->rows) * gm_u64_divide_up(p->n, tile->cols);
}

static bool is_tile_allowed(const struct tile *tile, const struct gm_tuning *tuning)
{
    if (tile->kernel == GM_KERNEL_tensor_matmul_warpgroups)
        return tuning->warpgroups != GM_WARPGROUPS_NEVER;
    return tuning->warpgroups != GM_WARPGROUPS_ALWAYS;
}

/* Chooses the cheapest tile size for computing `count` result matrices at once, each with K =
   `terms`. */
static struct choice tile_choose(const struct gm_lower_gpu_cores *p, const struct gm_tuning *tuning,
                                 uint64_t count, uint64_t terms)
{
    const uint64_t units = tuning->compute_units == 0 ? 1 : tuning->compute_units;
    struct choice best = {.tile = TILES, .cost = -1};
    for (size_t i = 0; i < sizeof TILES / sizeof *TILES; i++) {
        const struct tile *tile = &TILES[i];
        const double cost = gm_lower_gpu_tiles_cost(tile->rows * tile->cols, tile->rate,
                                                    tile_count(p, tile) * count, terms, units);
        if (is_tile_allowed(tile, tuning) && (best.cost < 0 || cost < best.cost))
            best = (struct choice){tile, cost};
    }
    return best;
}

uint64_t gm_lower_gpu_operand(struct gm_lowering *l, const struct gm_lower_gpu_operand *operand)
{
    const uint64_t words = gm_lower_gpu_words(operand->count);
    const uint64_t at = gm_lower_scratch_new(l, operand->batch * operand->rows * words);
    gm_lower_launch(l, GM_KERNEL_tensor_operand,
                    gm_u64_divide_up(operand->rows, OPERAND_ROWS) *
                        gm_u64_divide_up(words, OPERAND_WORDS),
                    operand->batch);
    gm_lower_in(l, operand->input);
    gm_lower_scratch(l, at);
    gm_lower_u32(l, (uint32_t)operand->rows);
    gm_lower_u32(l, (uint32_t)operand->terms);
    gm_lower_u32(l, (uint32_t)operand->run);
    gm_lower_u32(l, (uint32_t)operand->first);
    gm_lower_u32(l, (uint32_t)operand->count);
    return at;
}

void gm_lower_gpu_optional(struct gm_lowering *l, bool there, uint32_t input)
{
    if (there)
        gm_lower_in(l, input);
    else
        gm_lower_u64(l, 0);
}

static void matmul_launch_begin(struct gm_lowering *l, const struct gm_lower_gpu_cores *p,
                                const struct tile *tile, uint64_t rows)
{
    gm_lower_launch(l, tile->kernel, tile_count(p, tile), rows);
    gm_lower_scratch(l, p->a);
    if (p->b_given)
        gm_lower_in(l, 1);
    else
        gm_lower_scratch(l, p->b);
    gm_lower_gpu_optional(l, p->bias, 2);
    gm_lower_u64(l, 0); /* no tensor is added to the result */
}

static void append_shape(struct gm_lowering *l, const struct gm_lower_gpu_cores *p, uint32_t flags,
                         uint64_t segments, uint64_t first)
{
    flags |= (p->turned_a ? TURNED_LEFT : 0) | (p->turned_b ? TURNED_RIGHT : 0);
    flags += PADDING * (uint32_t)(2 * gm_lower_gpu_words(p->k) - p->k);
    gm_lower_u64(l, 0); /* no bf16 copy of the result is written */
    gm_lower_u64(l, 0); /* the result is not hashed */
    gm_lower_u32(l, (uint32_t)p->m);
    gm_lower_u32(l, (uint32_t)p->n);
    gm_lower_u32(l, (uint32_t)gm_lower_gpu_words(p->k));
    gm_lower_u32(l, flags);
    gm_lower_u32(l, (uint32_t)segments);
    gm_lower_u32(l, (uint32_t)first);
}

void gm_lower_gpu_cores(struct gm_lowering *l, const struct gm_tuning *tuning,
                        const struct gm_lower_gpu_cores *p, uint64_t first)
{
    matmul_launch_begin(l, p, tile_choose(p, tuning, p->batch, p->k).tile, p->batch);
    gm_lower_out(l, 0);
    append_shape(l, p, (p->bias ? BIAS : 0) | (p->one_a ? ONE_LEFT : 0), 0, first);
}

void gm_lower_gpu_chains(struct gm_lowering *l, const struct gm_tuning *tuning,
                         const struct gm_lower_gpu_cores *p, uint64_t part, uint64_t first,
                         uint64_t count)
{
    matmul_launch_begin(l, p, tile_choose(p, tuning, count, GM_DOT_SEGMENT).tile, count);
    gm_lower_scratch(l, part);
    append_shape(l, p, 0, count, first);
}

/* Returns how many segments of K a split-K matmul should compute per launch, or 0 if it is cheaper
   for each thread block to sum over all of K. */
static uint64_t split_k_parts(const struct gm_lower_gpu_cores *p, const struct gm_tuning *tuning)
{
    const uint64_t units = tuning->compute_units == 0 ? 1 : tuning->compute_units;
    if (p->batch != 1 || p->k <= GM_DOT_SEGMENT)
        return 0;
    const uint64_t parts = gm_lower_gpu_parts(tuning, p->m * p->n, p->k);
    const uint64_t rounds = gm_u64_divide_up(gm_lower_segments(p->k), parts);
    const double split = (double)rounds * tile_choose(p, tuning, parts, GM_DOT_SEGMENT).cost +
                         FASTER * gm_lower_gpu_parts_cost(p->m * p->n, p->k, units);
    return split < tile_choose(p, tuning, 1, p->k).cost ? parts : 0;
}

static void lower_split_k_matmul(struct gm_lowering *l, const struct gm_tuning *tuning,
                                 const struct gm_lower_gpu_cores *p, uint64_t parts)
{
    const uint64_t segments = gm_lower_segments(p->k);
    const struct gm_lower_gpu_totals totals = {.part = gm_lower_scratch_new(l, parts * p->m * p->n),
                                               .results = p->m * p->n,
                                               .n = p->n,
                                               .terms = p->k,
                                               .bias = p->bias};
    for (uint64_t first = 0; first < segments; first += parts) {
        const uint64_t count = segments - first < parts ? segments - first : parts;
        gm_lower_gpu_chains(l, tuning, p, totals.part, first, count);
        gm_lower_gpu_totals(l, &totals, first, count);
    }
}

/* ---- matmul ---- */

/* Whether the kernel can read transposed operands. The warpgroup (wgmma) kernel cannot: it needs K
   along the rows. */
static bool can_read_transposed(const struct gm_tuning *tuning)
{
    return tuning->warpgroups == GM_WARPGROUPS_NEVER;
}

static bool must_transpose_weights(const struct gm_tuning *tuning, const struct gm_node *node)
{
    return node->attrs[1] == 0 && !can_read_transposed(tuning);
}

static bool weights_need_no_packing(const struct gm_tuning *tuning, const struct gm_node *node,
                                    const struct gm_tensor_desc *weights)
{
    return weights->dtype == GM_DTYPE_BF16 && gm_tensor_cols(weights) % BLOCK_TERMS == 0 &&
           !must_transpose_weights(tuning, node);
}

/* Weights that need converting are not sliced if their bf16 copy takes about as much memory as one
   slice would: its weights in f32 and in bf16, and its results. */
bool gm_lower_gpu_takes_whole(const struct gm_tuning *tuning, const struct gm_node *node,
                              const struct gm_tensor_desc *weights)
{
    return tuning->kind == GM_TUNING_GPU && node->tc != 0 && node->tc == tuning->tensor &&
           (weights_need_no_packing(tuning, node, weights) ||
            gm_tensor_count(weights) <= gm_tuning_scratch_bytes(tuning));
}

/* Passes 16-bit or quantized weights to the tensor cores as bf16, without widening them to f32. */
static void lower_weights_to_bf16(struct gm_lowering *l, const struct gm_tuning *tuning,
                                  struct gm_lower_gpu_cores *on)
{
    const uint32_t format = gm_lower_weights_format(l->inputs[1]->dtype);
    const uint64_t rows = gm_tensor_rows(l->inputs[1]), cols = gm_tensor_cols(l->inputs[1]);
    gm_lower_unwiden(l);
    on->b_given = weights_need_no_packing(tuning, l->node, l->inputs[1]);
    if (on->b_given)
        return;
    if (must_transpose_weights(tuning, l->node)) {
        on->b = gm_lower_scratch_new(l, cols * gm_lower_gpu_words(rows));
        gm_lower_launch(
            l, GM_KERNEL_tensor_weights_turned,
            gm_u64_divide_up(cols, OPERAND_ROWS) * gm_u64_divide_up(rows, 2 * OPERAND_WORDS), 1);
    } else {
        on->b = gm_lower_scratch_new(l, rows * gm_lower_gpu_words(cols));
        gm_lower_launch(l, GM_KERNEL_tensor_weights,
                        gm_u64_divide_up(rows * gm_lower_gpu_words(cols), WEIGHTS_WORDS), 1);
    }
    gm_lower_in(l, 1);
    gm_lower_scratch(l, on->b);
    gm_lower_u32(l, (uint32_t)rows);
    gm_lower_u32(l, (uint32_t)cols);
    gm_lower_u32(l, format);
}

/* Packs an input of `count` rows by k terms in bf16, and returns its offset in scratch memory.
   `along` says whether K runs along the input's rows. If `turned`, it is packed in its transposed
   layout. */
static uint64_t operand_pack(struct gm_lowering *l, const struct gm_lower_gpu_cores *p,
                             uint32_t input, uint64_t count, bool along, bool turned)
{
    const struct gm_lower_gpu_operand as_it_lies = {input, count, p->batch, p->k, count, 0, count};
    const struct gm_lower_gpu_operand k_along = {input, along ? p->k : 1, p->batch, count, p->k, 0,
                                                 p->k};
    return gm_lower_gpu_operand(l, turned ? &as_it_lies : &k_along);
}

bool gm_lower_gpu_tensor_matmul(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    const struct gm_lower_product p = gm_lower_product(l);
    if (p.m == 0 || p.n == 0 || p.k == 0 || p.batch == 0 || p.m > SIZE_MAX_EXACT ||
        p.n > SIZE_MAX_EXACT || p.k > SIZE_MAX_EXACT)
        return false;
    const bool along_a = l->node->attrs[0] == 0, along_b = l->node->attrs[1] != 0;
    struct gm_lower_gpu_cores on = {.batch = p.batch,
                                    .m = p.m,
                                    .n = p.n,
                                    .k = p.k,
                                    .turned_a = !along_a && can_read_transposed(tuning),
                                    .turned_b = !along_b && can_read_transposed(tuning),
                                    .bias = p.has_bias};
    const bool narrow = l->widened;
    if (narrow)
        lower_weights_to_bf16(l, tuning, &on);
    on.a = operand_pack(l, &on, 0, p.m, along_a, on.turned_a);
    if (!narrow)
        on.b = operand_pack(l, &on, 1, p.n, along_b, on.turned_b);
    const uint64_t parts = split_k_parts(&on, tuning);
    if (parts > 0)
        lower_split_k_matmul(l, tuning, &on, parts);
    else
        gm_lower_gpu_cores(l, tuning, &on, 0);
    return true;
}
