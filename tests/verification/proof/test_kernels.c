/* The kernels that tiles are recomputed with: products run in tiles of their own and must give the
   bits of the dot rule, at every level that was compiled. */
#include "verification/proof/kernels.h"

#include <stdlib.h>
#include <string.h>

#include "gm_test.h"
#include "kernels/num/bits.h"
#include "kernels/num/dot.h"
#include "training/conformance/draw.h"

struct product {
    uint64_t m, n, k, batch;
    bool trans_a, trans_b;
};

/* On both sides of a tile's 16 rows and columns and its 256 terms, of a segment's 1024, and of the
   columns below which the text itself runs. */
static const struct product PRODUCTS[] = {
    {16, 16, 256, 1, false, false}, {17, 33, 257, 1, true, false},  {5, 3, 1025, 1, false, true},
    {31, 4, 2300, 1, true, true},   {3, 20, 1024, 7, false, false}, {1, 1, 1, 40, false, false},
    {40, 15, 255, 2, true, true},
};
enum { MATMUL_COUNT = sizeof PRODUCTS / sizeof *PRODUCTS };

static float *drawn(struct gm_draw *draw, uint64_t count)
{
    float *data = malloc(count * sizeof *data);
    const uint64_t dims[] = {count};
    struct gm_tensor tensor = {gm_tensor_desc_make(GM_DTYPE_F32, 1, dims), data};
    gm_draw_fill(draw, &tensor, GM_FILL_NORMAL, 0);
    return data;
}

/* The range's items are the dot rule's, all others untouched. */
static void expect_dots(const struct product *p, const float *a, const float *b, const float *y,
                        const struct gm_cpu_range *range)
{
    uint64_t a_row = p->trans_a ? 1 : p->k, a_col = p->trans_a ? p->m : 1;
    uint64_t b_row = p->trans_b ? 1 : p->n, b_col = p->trans_b ? p->k : 1;
    for (uint64_t row = 0; row < p->m * p->batch; row++) {
        for (uint64_t j = 0; j < p->n; j++) {
            bool wanted = row >= range->row_first && row < range->row_last && j >= range->first &&
                          j < range->last;
            const float *from_a = a + row / p->m * p->m * p->k + row % p->m * a_row;
            const float *from_b = b + row / p->m * p->k * p->n + j * b_col;
            float want =
                wanted ? gm_f32_canonical(gm_dot_f32(from_a, a_col, from_b, b_row, p->k)) : 0.0f;
            cr_assert_eq(gm_f32_bits(y[row * p->n + j]), gm_f32_bits(want), "(%d, %d) of %d",
                         (int)row, (int)j, (int)p->k);
        }
    }
}

static void run_product(gm_proof_kernel *kernel, const struct product *p, struct gm_draw *draw)
{
    float *a = drawn(draw, p->batch * p->m * p->k), *b = drawn(draw, p->batch * p->k * p->n);
    float *y = calloc(p->batch * p->m * p->n, sizeof *y);
    const uint64_t numbers[] = {p->m,
                                p->n,
                                p->k,
                                p->trans_a ? 1 : p->k,
                                p->trans_a ? p->m : 1,
                                p->m * p->k,
                                p->trans_b ? 1 : p->n,
                                p->trans_b ? p->k : 1,
                                p->k * p->n};
    union gm_cpu_arg args[GM_LAUNCH_ARGS_MAX] = {{.p = a}, {.p = b}, {.p = y}};
    for (int i = 0; i < 9; i++)
        args[3 + i].u64 = numbers[i];
    struct gm_cpu_range range = {.first = gm_draw_range(draw, 0, p->n - 1),
                                 .row_first = gm_draw_range(draw, 0, p->m * p->batch - 1)};
    range.last = range.first + gm_draw_range(draw, 1, p->n - range.first);
    range.row_last = range.row_first + gm_draw_range(draw, 1, p->m * p->batch - range.row_first);
    kernel(GM_KERNEL_matmul, args, &range);
    expect_dots(p, a, b, y, &range);
    free(a);
    free(b);
    free(y);
}

Test(proof_kernels, multiply_by_the_dot_rule_at_every_level)
{
    struct gm_draw draw = {.seed = 41};
    for (int i = 0; i < MATMUL_COUNT; i++) {
        for (int n = 0; n < 6; n++) {
            run_product(gm_proof_kernel_run, &PRODUCTS[i], &draw);
            run_product(gm_proof_kernel_scalar, &PRODUCTS[i], &draw);
        }
    }
}
