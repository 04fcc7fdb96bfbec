/* Compares the CPU's int8/1 matmul with the specification, for every instruction set: this
   machine's, and emulations of the others (intrinsics/). arm64.sh runs it for Arm. */
#include <stdlib.h>
#include <string.h>

#include "backends/cpu/int8.h"
#include "gm_test.h"
#include "int8_spec.h"

static uint32_t bits_of(float x)
{
    uint32_t bits;
    memcpy(&bits, &x, sizeof bits);
    return bits;
}

static float dot_of(const float *a, const float *b, size_t k)
{
    float y;
    spec_multiply(&(struct spec_product){.m = 1, .n = 1, .k = k, .a = a, .b = b, .b_term = 1}, &y);
    return y;
}

/* The expected values come from a Python program that uses exact fractions. */
Test(int8_kernels, the_specification_gives_the_known_answers)
{
    float a[130] = {1, 2, 3, 4}, b[130] = {0.5f, -1, 0.25f, 2};
    const struct spec_block left = spec_block_of(a, 1, 4), right = spec_block_of(b, 1, 4);
    cr_assert(memcmp(left.codes, (int[]){32, 95, 64, -127}, 4 * sizeof(int)) == 0);
    cr_assert(memcmp(right.codes, (int[]){-76, 127, 42, -25}, 4 * sizeof(int)) == 0);
    cr_assert(bits_of(left.scale) == 0x3bb671d7 && bits_of(right.scale) == 0x3b2b0aba);
    cr_assert(bits_of(dot_of(a, b, 4)) == 0x40e694b9);
    for (int k = 0; k < 130; k++)
        a[k] = (float)(k % 7 - 3), b[k] = (float)(k % 5 + k % 7) / 4;
    cr_assert(bits_of(dot_of(a, b, 130)) == 0x42f3519e);
    cr_assert(bits_of(dot_of((float[]){1, 1e-4f}, (float[]){0, 1}, 2)) == 0);
}

static float *matrix_filled_new(size_t rows, size_t cols, unsigned seed, bool odd)
{
    float *x = malloc(rows * cols * sizeof *x);
    cr_assert(x != NULL);
    spec_fill(x, rows, cols, seed, odd);
    return x;
}

struct shape {
    size_t m, n, k, threads;
    bool turned, extras;
};

/* These shapes cover partial tiles, several passes over K and two summation segments, both with A
   and with B as the operand that threads share. They also divide each operand among work items. */
static const struct shape SHAPES[] = {
    {1, 1, 1, 1, false, false},      {33, 47, 130, 1, true, true},
    {270, 35, 128, 3, false, true},  {12, 130, 257, 1, true, false},
    {11, 12, 4200, 2, true, true},   {2, 3, 131072, 1, false, false},
    {3, 2, 131200, 1, true, true},   {9, 33, 192, 1, true, false},
    {9, 33, 193, 1, false, true},    {5, 200, 2100, 1, true, true},
    {200, 5, 2100, 1, false, true},  {70, 135, 130, 5, true, true},
    {130, 270, 64, 5, false, false}, {2, 5, 131200, 2, true, true},
};

static void shape_check(const struct gm_int8_kernels *kernels, const char *name,
                        const struct shape *s, bool of_weights)
{
    float *a = matrix_filled_new(s->m, s->k, 1, s->k < 9000 && !of_weights),
          *bias = matrix_filled_new(1, s->n, 3, false);
    float *b = s->turned ? matrix_filled_new(s->n, s->k, 2, s->k < 9000)
                         : matrix_filled_new(s->k, s->n, 2, false);
    float *addend = matrix_filled_new(s->m, s->n, 4, false),
          *want = matrix_filled_new(s->m, s->n, 5, false);
    const struct gm_gemm gemm = {
        .m = s->m,
        .n = s->n,
        .k = s->k,
        .a = {.data = a, .row_stride = of_weights ? 1 : s->k, .col_stride = of_weights ? s->m : 1},
        .b = {.data = b, .row_stride = s->turned ? 1 : s->n, .col_stride = s->turned ? s->k : 1},
        .c = matrix_filled_new(s->m, s->n, 6, false),
        .c_row_stride = s->n,
        .bias = s->extras ? bias : NULL,
        .addend = s->extras ? addend : NULL};
    struct gm_pool *pool;
    cr_assert(gm_pool_new(s->threads, false, &pool, NULL) == GM_OK);
    const size_t size_bytes =
        (gm_int8_workspace_bytes(kernels, s->threads, &gemm, of_weights) + 63) / 64 * 64;
    void *workspace = aligned_alloc(64, size_bytes);
    cr_assert(workspace != NULL);
    memset(workspace, 0xff, size_bytes);
    gm_int8_run(kernels, gm_gemm_level_get(gm_cpu_level_best()), pool, workspace, &gemm,
                of_weights);
    spec_multiply(&(struct spec_product){s->m, s->n, s->k, a, b, gemm.bias, gemm.addend,
                                         gemm.b.row_stride, gemm.b.col_stride, of_weights},
                  want);
    for (size_t i = 0; i < s->m * s->n; i++)
        cr_assert(bits_of(gemm.c[i]) == bits_of(want[i]),
                  "%s, %zu x %zu x %zu: element %zu is %a, not %a", name, s->m, s->n, s->k, i,
                  (double)gemm.c[i], (double)want[i]);
    gm_pool_free(pool);
    void *const blocks[] = {a, b, bias, addend, want, gemm.c, workspace};
    for (size_t i = 0; i < sizeof blocks / sizeof *blocks; i++)
        free(blocks[i]);
}

#define CHECK(name)                                                                                \
    do {                                                                                           \
        extern const struct gm_int8_kernels gm_int8_kernels_##name;                                \
        for (size_t i = 0; i < 2 * sizeof SHAPES / sizeof *SHAPES; i++)                            \
            shape_check(&gm_int8_kernels_##name, #name, &SHAPES[i / 2], i % 2 != 0);               \
    } while (0)

Test(int8_kernels, every_set_of_instructions_has_the_bits_of_the_specification)
{
    CHECK(scalar);
#if defined(__x86_64__)
    CHECK(model_floats);
    CHECK(model_avxvnni);
    CHECK(model_avx512);
    CHECK(model_avx512vnni);
    if (gm_cpu_level_available(GM_CPU_AVX2))
        CHECK(avx2);
    if (gm_cpu_level_available(GM_CPU_AVX2) && gm_cpu_has_dot(GM_CPU_AVX2))
        CHECK(avxvnni);
    if (gm_cpu_level_available(GM_CPU_AVX512))
        CHECK(avx512);
    if (gm_cpu_level_available(GM_CPU_AVX512) && gm_cpu_has_dot(GM_CPU_AVX512))
        CHECK(avx512vnni);
#elif defined(__aarch64__)
    CHECK(neon);
    if (gm_cpu_has_dot(GM_CPU_NEON))
        CHECK(sdot);
#endif
}
