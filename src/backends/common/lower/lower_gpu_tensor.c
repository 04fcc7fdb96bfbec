/* Lowers matmuls to tensor core kernels that give exactly the bits of a tensor profile. Both
   operands are packed in bf16, then multiplied tile by tile
   by a kernel of kernels/tensor.def, or under fast/1 by
   cuBLASLt. */
#include "backends/common/lower/lower_gpu.h"

#include <math.h>

#include "foundations/base/mem.h"
#include "kernels/num/dot.h"

enum {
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

uint64_t gm_lower_gpu_words(uint64_t terms)
{
    return gm_u64_divide_up(terms, BLOCK_TERMS) * (BLOCK_TERMS / 2);
}

/* A kernel that prepares operands for one generation's matmul runs only together with it. */
static bool is_preferred(const struct gm_tuning *tuning, enum gm_kernel kernel)
{
    const struct gm_kernel_row *wanted = gm_kernel_row(tuning->preferred);
    return kernel == tuning->preferred ||
           (wanted->cols == 0 && wanted->only != 0 && wanted->only == gm_kernel_row(kernel)->only);
}

struct gm_lower_gpu_tiles gm_lower_gpu_tiles_choose(const struct gm_tuning *tuning,
                                                    enum gm_kernel_role role, unsigned can,
                                                    uint64_t m, uint64_t n, uint64_t count,
                                                    uint64_t terms)
{
    struct gm_lower_gpu_tiles best = {};
    for (enum gm_kernel kernel = GM_KERNEL_TENSOR_FIRST; kernel < GM_KERNEL_TENSOR_END; kernel++) {
        const struct gm_kernel_row *row = gm_kernel_row(kernel);
        if (row->role != role || !gm_kernel_can(kernel, can))
            continue;
        const uint64_t tiles = gm_u64_divide_up(m, row->rows) * gm_u64_divide_up(n, row->cols);
        const double cost = gm_lower_gpu_tiles_cost(row->rows * row->cols, row->rate, tiles * count,
                                                    terms, gm_u64_max(tuning->compute_units, 1));
        const bool usable = gm_kernel_is_for(kernel, tuning);
        if (usable && is_preferred(tuning, kernel))
            return (struct gm_lower_gpu_tiles){kernel, tiles, cost};
        if (best.count == 0 || (usable && cost < best.cost))
            best = (struct gm_lower_gpu_tiles){kernel, tiles, usable ? cost : (double)INFINITY};
    }
    return best;
}

static struct gm_lower_gpu_tiles tiles_choose(const struct gm_lower_gpu_cores *p,
                                              const struct gm_tuning *tuning, uint64_t count,
                                              uint64_t terms)
{
    return gm_lower_gpu_tiles_choose(tuning, GM_ROLE_MATMUL,
                                     p->turned_a || p->turned_b ? GM_CAN_TURN : 0, p->m, p->n,
                                     count, terms);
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

/* Launches `rows` rows of tiles. `args` lacks what `p` says. */
static void matmul_launch(struct gm_lowering *l, const struct gm_lower_gpu_cores *p,
                          struct gm_lower_gpu_tiles tiles, uint64_t rows,
                          struct gm_matmul_args args)
{
    args.a = gm_arg_scratch(p->a);
    args.b = p->b_given ? gm_lower_input(l, 1) : gm_arg_scratch(p->b);
    args.m = gm_arg_u32(p->m);
    args.n = gm_arg_u32(p->n);
    args.k = gm_arg_u32(p->k);
    args.flags =
        gm_arg_u32((p->one_a ? GM_MATMUL_ONE_LEFT : 0) | (p->turned_a ? GM_MATMUL_TURNED_LEFT : 0) |
                   (p->turned_b ? GM_MATMUL_TURNED_RIGHT : 0));
    gm_lower_launch(l, tiles.kernel, tiles.count, rows);
    gm_lower_fields(l, &args, sizeof args);
}

static void whole_launch(struct gm_lowering *l, const struct gm_lower_gpu_cores *p,
                         struct gm_lower_gpu_tiles tiles, uint64_t first)
{
    struct gm_matmul_args args = {.end.y = gm_arg_output(0), .first = gm_arg_u32(first)};
    if (p->bias)
        args.end.bias = gm_lower_input(l, 2);
    matmul_launch(l, p, tiles, p->batch, args);
}

void gm_lower_gpu_cores(struct gm_lowering *l, const struct gm_tuning *tuning,
                        const struct gm_lower_gpu_cores *p, uint64_t first)
{
    whole_launch(l, p, tiles_choose(p, tuning, p->batch, p->k), first);
}

void gm_lower_gpu_chains(struct gm_lowering *l, const struct gm_tuning *tuning,
                         const struct gm_lower_gpu_cores *p, uint64_t part, uint64_t first,
                         uint64_t count)
{
    matmul_launch(l, p, tiles_choose(p, tuning, count, GM_DOT_SEGMENT), count,
                  (struct gm_matmul_args){.end.y = gm_arg_scratch(part),
                                          .segments = gm_arg_u32(count),
                                          .first = gm_arg_u32(first)});
}

/* How a matmul runs. With split-K, each launch computes `parts` segments of K, which is else 0. */
struct choice {
    struct gm_lower_gpu_tiles tiles;
    uint64_t parts;
};

static struct choice matmul_choose(const struct gm_lower_gpu_cores *p,
                                   const struct gm_tuning *tuning)
{
    if (tuning->library)
        return (struct choice){.tiles = {.kernel = GM_KERNEL_library_matmul, .count = 1}};
    const struct choice whole = {.tiles = tiles_choose(p, tuning, p->batch, p->k)};
    if (p->batch != 1 || p->k <= GM_DOT_SEGMENT)
        return whole;
    const uint64_t parts = gm_lower_gpu_parts(tuning, p->m * p->n, p->k);
    const struct choice split = {tiles_choose(p, tuning, parts, GM_DOT_SEGMENT), parts};
    const double cost =
        (double)gm_u64_divide_up(gm_lower_segments(p->k), parts) * split.tiles.cost +
        FASTER * gm_lower_gpu_parts_cost(p->m * p->n, p->k, gm_u64_max(tuning->compute_units, 1));
    return cost < whole.tiles.cost ? split : whole;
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

/* Chooses the kernel, and then describes the product in the layout that this kernel reads. An
   operand that is packed as it lies serves the forward and the backward pass. */
static struct choice matmul_describe(const struct gm_tuning *tuning, const struct gm_lowering *l,
                                     struct gm_lower_gpu_cores *out)
{
    const struct gm_lower_product p = gm_lower_product(l);
    *out = (struct gm_lower_gpu_cores){
        .batch = p.batch, .m = p.m, .n = p.n, .k = p.k, .bias = p.has_bias};
    const struct choice choice = matmul_choose(out, tuning);
    const bool turns = gm_kernel_can(choice.tiles.kernel, GM_CAN_TURN);
    const bool along_b = l->node->attrs[1] != 0;
    out->turned_a = turns && l->node->attrs[0] != 0;
    out->turned_b = turns && !along_b;
    out->b_given = l->inputs[1]->dtype == GM_DTYPE_BF16 && (turns || along_b) &&
                   gm_tensor_cols(l->inputs[1]) % BLOCK_TERMS == 0;
    return choice;
}

static enum gm_kernel weights_kernel(const struct gm_lowering *l,
                                     const struct gm_lower_gpu_cores *p)
{
    return l->node->attrs[1] != 0 || p->turned_b ? GM_KERNEL_tensor_weights
                                                 : GM_KERNEL_tensor_weights_turned;
}

static bool fits(const struct gm_lowering *l)
{
    const struct gm_lower_product p = gm_lower_product(l);
    return p.m > 0 && p.n > 0 && p.k > 0 && p.batch > 0 && p.m <= SIZE_MAX_EXACT &&
           p.n <= SIZE_MAX_EXACT && p.k <= SIZE_MAX_EXACT;
}

/* Weights that need converting are not sliced if their bf16 copy takes about as much memory as one
   slice would: its weights in f32 and in bf16, and its results. */
bool gm_lower_gpu_takes_whole(const struct gm_tuning *tuning, const struct gm_node *node,
                              const struct gm_tensor_desc *values)
{
    const struct gm_lowering l = {.node = node,
                                  .inputs = {&values[node->inputs[0]], &values[node->inputs[1]]},
                                  .outputs = &values[node->output_first]};
    struct gm_lower_gpu_cores p;
    if (tuning->kind != GM_TUNING_GPU || node->tc == 0 || node->tc != tuning->tensor || !fits(&l))
        return false;
    (void)matmul_describe(tuning, &l, &p);
    return p.b_given || (gm_kernel_is_for(weights_kernel(&l, &p), tuning) &&
                         gm_tensor_count(l.inputs[1]) <= gm_tuning_scratch_bytes(tuning));
}

/* Converts 16-bit or quantized weights to bf16, without widening them to f32. Returns their offset
   in scratch memory. */
static uint64_t weights_pack(struct gm_lowering *l, enum gm_kernel kernel)
{
    const uint64_t rows = gm_tensor_rows(l->inputs[1]), cols = gm_tensor_cols(l->inputs[1]);
    const bool turns = kernel == GM_KERNEL_tensor_weights_turned;
    const uint64_t words =
        turns ? cols * gm_lower_gpu_words(rows) : rows * gm_lower_gpu_words(cols);
    const uint64_t at = gm_lower_scratch_new(l, words);
    gm_lower_launch(l, kernel,
                    turns ? gm_u64_divide_up(cols, OPERAND_ROWS) *
                                gm_u64_divide_up(rows, 2 * OPERAND_WORDS)
                          : gm_u64_divide_up(words, WEIGHTS_WORDS),
                    1);
    gm_lower_in(l, 1);
    gm_lower_scratch(l, at);
    gm_lower_u32(l, (uint32_t)rows);
    gm_lower_u32(l, (uint32_t)cols);
    gm_lower_u32(l, gm_lower_weights_format(l->inputs[1]->dtype));
    return at;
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
    struct gm_lower_gpu_cores p;
    if (!fits(l))
        return false;
    const struct choice choice = matmul_describe(tuning, l, &p);
    const bool narrow =
        p.b_given || (l->widened && gm_kernel_is_for(weights_kernel(l, &p), tuning));
    if (narrow)
        gm_lower_unwiden(l);
    if (narrow && !p.b_given)
        p.b = weights_pack(l, weights_kernel(l, &p));
    p.a = operand_pack(l, &p, 0, p.m, l->node->attrs[0] == 0, p.turned_a);
    if (!narrow)
        p.b = operand_pack(l, &p, 1, p.n, l->node->attrs[1] != 0, p.turned_b);
    if (choice.parts > 0)
        lower_split_k_matmul(l, tuning, &p, choice.parts);
    else
        whole_launch(l, &p, choice.tiles, 0);
    return true;
}
