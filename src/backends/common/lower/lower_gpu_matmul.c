/* Products on GPUs: which tile, and whether the segments of k go to groups of their own. A pure
   function of the shape and of the device's compute units. */
#include "backends/common/lower/lower_gpu.h"

#include "foundations/base/mem.h"
#include "kernels/num/dot.h"

enum {
    A_VECTOR = 1, /* as in kernels/groups/matmul.h */
    B_VECTOR = 2,
    Y_VECTOR = 4,
    BIAS = 8,
    TOTALS_FIRST = 1, /* as in kernels/groups/matmul_totals.cl */
    TOTALS_BIAS = 2,
    TOTALS_ITEMS = 256,
    ROUNDS_MAX = 8,      /* two launches each */
    MATVEC_OUTPUTS = 32, /* as in kernels/groups/matvec.cl */
    MATVEC_PIECE = 8,    /* and the outputs of kernels/vector/matvec.cl */
};

static const uint64_t SIZE_MAX_EXACT = UINT64_C(1) << 30; /* of m, n, k: they travel as u32 */

struct product {
    uint64_t m, n, k, batch;
    bool trans_a, trans_b, bias;
};

struct tile {
    uint64_t size;
    /* Work of one compute unit per unit of time: whole tiles are loaded once for 128 rows or 64 or
       32, and the fewer results an item has in registers, the more it asks of local memory. */
    double rate;               /* where it was not measured */
    enum gm_kernel kernels[4]; /* nn, nt, tn, tt */
};

static const struct tile TILES[GM_TUNING_TILES] = {
    {128,
     1.0,
     {GM_KERNEL_matmul_128_nn, GM_KERNEL_matmul_128_nt, GM_KERNEL_matmul_128_tn,
      GM_KERNEL_matmul_128_tt}},
    {64,
     0.8,
     {GM_KERNEL_matmul_64_nn, GM_KERNEL_matmul_64_nt, GM_KERNEL_matmul_64_tn,
      GM_KERNEL_matmul_64_tt}},
    {32,
     0.5,
     {GM_KERNEL_matmul_32_nn, GM_KERNEL_matmul_32_nt, GM_KERNEL_matmul_32_tn,
      GM_KERNEL_matmul_32_tt}},
};

struct choice {
    const struct tile *tile;
    uint64_t parts; /* segments per round; 0: every group does all of its own */
    double cost;
};

static struct product product_of(const struct gm_lowering *l)
{
    const struct gm_tensor_desc *a = l->inputs[0];
    const struct gm_tensor_desc *b = l->inputs[1];
    struct product p = {.trans_a = l->node->attrs[0] != 0,
                        .trans_b = l->node->attrs[1] != 0,
                        .bias = l->node->input_count == 3};
    bool batched = l->node->attrs[2] != 0;
    uint64_t a_rows = batched ? a->dims[a->rank - 2] : gm_tensor_rows(a);
    uint64_t b_rows = batched ? b->dims[b->rank - 2] : gm_tensor_rows(b);
    p.m = p.trans_a ? gm_tensor_cols(a) : a_rows;
    p.k = p.trans_a ? a_rows : gm_tensor_cols(a);
    p.n = p.trans_b ? b_rows : gm_tensor_cols(b);
    p.batch = a_rows == 0 ? 0 : gm_tensor_rows(a) / a_rows;
    return p;
}

static uint64_t tiles_of(const struct product *p, const struct tile *tile)
{
    return gm_u64_divide_up(p->m, tile->size) * gm_u64_divide_up(p->n, tile->size);
}

/* The unit with most tiles ends last. Two groups at a time hide each other's waits, so one alone is
   charged half as much again. */
double gm_lower_gpu_tiles_cost(uint64_t size, double rate, uint64_t tiles, uint64_t terms,
                               uint64_t units)
{
    uint64_t turns = gm_u64_divide_up(tiles, units);
    double one = (double)size * (double)terms / rate;
    return one * (turns == 1 ? 1.5 : (double)turns);
}

uint64_t gm_lower_gpu_at_once(const struct gm_tuning *tuning, uint64_t count, uint64_t size,
                              uint64_t rounds_max)
{
    uint64_t wanted = gm_tuning_scratch_bytes(tuning) / (4 * size);
    const uint64_t least = gm_u64_divide_up(count, rounds_max);
    wanted = wanted < least ? least : wanted;
    return wanted < count ? wanted : count;
}

uint64_t gm_lower_gpu_parts(const struct gm_tuning *tuning, uint64_t results, uint64_t terms)
{
    return gm_lower_gpu_at_once(tuning, gm_lower_segments(terms), results, ROUNDS_MAX);
}

/* A part is written and read once: a byte takes about as long as 5 multiply-adds. */
double gm_lower_gpu_parts_cost(uint64_t results, uint64_t terms, uint64_t units)
{
    return 40.0 * (double)gm_lower_segments(terms) * (double)results / (double)units;
}

static struct choice choose(const struct product *p, const struct gm_tuning *tuning)
{
    uint64_t units = tuning->compute_units == 0 ? 1 : tuning->compute_units;
    struct choice best = {.cost = -1};
    for (uint32_t i = 0; i < GM_TUNING_TILES; i++) {
        uint64_t tiles = tiles_of(p, &TILES[i]);
        uint32_t measured = tuning->gpu.tile_rate[i];
        double rate = measured == 0 ? TILES[i].rate : measured * 0.01;
        const uint64_t size = TILES[i].size * TILES[i].size;
        struct choice c = {&TILES[i], 0,
                           gm_lower_gpu_tiles_cost(size, rate, tiles * p->batch, p->k, units)};
        if (best.cost < 0 || c.cost < best.cost)
            best = c;
        if (p->batch != 1 || p->k <= GM_DOT_SEGMENT)
            continue;
        c.parts = gm_lower_gpu_parts(tuning, p->m * p->n, p->k);
        uint64_t rounds = gm_u64_divide_up(gm_lower_segments(p->k), c.parts);
        c.cost = (double)rounds *
                     gm_lower_gpu_tiles_cost(size, rate, tiles * c.parts, GM_DOT_SEGMENT, units) +
                 gm_lower_gpu_parts_cost(p->m * p->n, p->k, units);
        if (c.cost < best.cost)
            best = c;
    }
    return best;
}

/* Inputs a, b and bias, which is not read where there is none. */
static void append_product(struct gm_lowering *l, const struct product *p)
{
    gm_lower_in(l, 0);
    gm_lower_in(l, 1);
    gm_lower_in(l, p->bias ? 2 : 0);
}

static void append_shape(struct gm_lowering *l, const struct product *p, bool bias)
{
    uint32_t flags = ((p->trans_a ? p->m : p->k) % 4 == 0 ? A_VECTOR : 0) |
                     ((p->trans_b ? p->k : p->n) % 4 == 0 ? B_VECTOR : 0) |
                     (p->n % 4 == 0 ? Y_VECTOR : 0) | (bias ? BIAS : 0);
    gm_lower_u32(l, (uint32_t)p->m);
    gm_lower_u32(l, (uint32_t)p->n);
    gm_lower_u32(l, (uint32_t)p->k);
    gm_lower_u32(l, flags);
}

void gm_lower_gpu_totals(struct gm_lowering *l, const struct gm_lower_gpu_totals *t, uint64_t first,
                         uint64_t count)
{
    bool bias = t->bias && first + count == gm_lower_segments(t->terms);
    gm_lower_launch(l, GM_KERNEL_matmul_totals, gm_u64_divide_up(t->results, TOTALS_ITEMS), 1);
    gm_lower_scratch(l, t->part);
    if (t->bias)
        gm_lower_in(l, 2);
    else
        gm_lower_scratch(l, t->part); /* not read */
    gm_lower_out(l, 0);
    gm_lower_u64(l, t->results);
    gm_lower_u64(l, t->n);
    gm_lower_u64(l, count);
    gm_lower_u32(l, (first == 0 ? TOTALS_FIRST : 0) | (bias ? TOTALS_BIAS : 0));
}

static void lower_split(struct gm_lowering *l, const struct product *p, enum gm_kernel kernel,
                        const struct choice *c)
{
    uint64_t segments = gm_lower_segments(p->k);
    struct gm_lower_gpu_totals totals = {.part = gm_lower_scratch_new(l, c->parts * p->m * p->n),
                                         .results = p->m * p->n,
                                         .n = p->n,
                                         .terms = p->k,
                                         .bias = p->bias};
    for (uint64_t first = 0; first < segments; first += c->parts) {
        uint64_t count = segments - first < c->parts ? segments - first : c->parts;
        gm_lower_launch(l, kernel, tiles_of(p, c->tile), count);
        append_product(l, p);
        gm_lower_scratch(l, totals.part);
        append_shape(l, p, false);
        gm_lower_u32(l, (uint32_t)count);
        gm_lower_u32(l, (uint32_t)first);
        gm_lower_gpu_totals(l, &totals, first, count);
    }
}

static bool fits(const struct product *p)
{
    return p->m > 0 && p->n > 0 && p->k > 0 && p->batch > 0 && p->m <= SIZE_MAX_EXACT &&
           p->n <= SIZE_MAX_EXACT && p->k <= SIZE_MAX_EXACT;
}

bool gm_lower_gpu_matmul(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    struct product p = product_of(l);
    if (!fits(&p))
        return false;
    struct choice c = choose(&p, tuning);
    enum gm_kernel kernel = c.tile->kernels[(p.trans_a ? 2 : 0) + (p.trans_b ? 1 : 0)];
    if (c.parts > 0) {
        lower_split(l, &p, kernel, &c);
        return true;
    }
    gm_lower_launch(l, kernel, tiles_of(&p, c.tile), p.batch);
    append_product(l, &p);
    gm_lower_out(l, 0);
    append_shape(l, &p, p.bias);
    gm_lower_u32(l, 0);
    gm_lower_u32(l, 0);
    return true;
}

bool gm_lower_library_matmul(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    const struct product p = product_of(l);
    (void)tuning;
    if (!fits(&p))
        return false;
    const struct gm_matmul_args args = {.end.y = gm_arg_output(0),
                                        .a = gm_lower_input(l, 0),
                                        .b = gm_lower_input(l, 1),
                                        .m = gm_arg_u32(p.m),
                                        .n = gm_arg_u32(p.n),
                                        .k = gm_arg_u32(p.k),
                                        .flags =
                                            gm_arg_u32((p.trans_a ? GM_MATMUL_TURNED_LEFT : 0) |
                                                       (p.trans_b ? 0 : GM_MATMUL_TURNED_RIGHT))};
    gm_lower_launch(l, GM_KERNEL_library_matmul, 1, p.batch);
    gm_lower_fields(l, &args, sizeof args);
    gm_lower_matmul_bias(l);
    return true;
}

/* ---- one row ---- */

bool gm_lower_is_matvec(const struct gm_tuning *tuning, const struct gm_node *node,
                        const struct gm_tensor_desc *values)
{
    if (node->op != GM_OP_MATMUL || node->tc != 0 || node->attrs[2] != 0 ||
        tuning->kind == GM_TUNING_PLAIN)
        return false;
    const struct gm_tensor_desc *w = &values[node->inputs[1]];
    return gm_tensor_rows(&values[node->output_first]) == 1 &&
           gm_tensor_cols(w) % MATVEC_PIECE == 0 && gm_tensor_cols(w) <= SIZE_MAX_EXACT &&
           gm_tensor_rows(w) <= SIZE_MAX_EXACT;
}

bool gm_lower_matvec(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    const bool gpu = tuning->kind == GM_TUNING_GPU;
    const struct product p = product_of(l);
    const uint64_t segments = gm_lower_segments(p.k);
    gm_lower_unwiden(l);
    const struct gm_lower_gpu_totals totals = {.part = gm_lower_scratch_new(l, segments * p.n),
                                               .results = p.n,
                                               .n = p.n,
                                               .terms = p.k,
                                               .bias = p.bias};
    gm_lower_launch(l, gpu ? GM_KERNEL_matvec : GM_KERNEL_vector_matvec,
                    gm_u64_divide_up(p.n, gpu ? MATVEC_OUTPUTS : MATVEC_PIECE), segments);
    gm_lower_in(l, 0);
    gm_lower_in(l, 1);
    gm_lower_scratch(l, totals.part);
    gm_lower_u32(l, (uint32_t)p.n);
    gm_lower_u32(l, (uint32_t)p.k);
    gm_lower_u32(l, p.trans_b);
    gm_lower_u32(l, gm_lower_weights_format(l->inputs[1]->dtype));
    gm_lower_gpu_totals(l, &totals, 0, segments);
    return true;
}
