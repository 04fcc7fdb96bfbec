/* Checks that the software emulation of binary64, for devices without doubles, gives the same bits
   as this CPU. */
#include "gm_test.h"

#include <math.h>

#define GM_NO_BINARY64
#include "kernels/merge.cl"
#include "kernels/num/philox.h"

static gm_f64 bits_of(double x)
{
    gm_f64 bits;
    memcpy(&bits, &x, sizeof bits);
    return bits;
}

static bool is_same(gm_f64 found, double wanted)
{
    return isnan(wanted) ? gm_f64_magnitude(found) > GM_F64_INFINITY : found == bits_of(wanted);
}

static bool f32_rounding_matches(double x)
{
    return gm_f32_bits(gm_f32_canonical(gm_f64_to_f32(bits_of(x)))) ==
           gm_f32_bits(gm_f32_canonical((float)x));
}

/* Compares every intermediate value of a rank-2 LoRA merge, w + scale * (a * b + c * d). */
static void merge_check(float a, float b, float c, float d, float scale, float w)
{
    const double first = (double)a * b, sum = first + (double)c * d;
    const double change = sum * scale, merged = w + change;
    const bool same = is_same(gm_f64_from_f32(a), a) &&
                      is_same(gm_f64_mul(bits_of(a), bits_of(b)), first) &&
                      is_same(gm_f64_add_product(bits_of(first), bits_of(c), bits_of(d)), sum) &&
                      is_same(gm_f64_mul(bits_of(sum), bits_of(scale)), change) &&
                      is_same(gm_f64_add(bits_of(w), bits_of(change)), merged) &&
                      f32_rounding_matches(first) && f32_rounding_matches(merged);
    /* Assert only on failure, since even a passing assertion sends the test runner a message. */
    if (!same)
        cr_assert(same, "%a + %a * (%a * %a + %a * %a)", w, scale, a, b, c, d);
}

/* Returns a random float whose exponent is within `span` of `centre`. Many have truncated
   fractions, to provoke ties and cancellation. */
static float random_float(uint64_t index, uint32_t centre, uint32_t span)
{
    const struct gm_philox random = gm_philox(64, span, index);
    const uint32_t exponent = (centre + random.word[0] % (2 * span + 1) - span) & 255;
    const uint32_t cut = random.word[2] % 32 < 24 ? random.word[2] % 32 : 0;
    return gm_bits_f32((random.word[1] & 0x807fffffu) >> cut << cut | exponent << 23);
}

Test(binary64, random_merges_round_alike_at_every_step)
{
    static const uint32_t ranges[][2] = {{127, 0},   {127, 2}, {127, 15}, {127, 40},
                                         {128, 128}, {52, 14}, {190, 4},  {1, 1}};
    for (size_t r = 0; r < sizeof ranges / sizeof *ranges; r++) {
        for (uint64_t i = 0; i < 100000; i++) {
            float x[6];
            for (uint64_t k = 0; k < 6; k++)
                x[k] = random_float(6 * i + k, ranges[r][0], ranges[r][1]);
            merge_check(x[0], x[1], x[2], x[3], x[4], x[5]);
        }
    }
}

Test(binary64, zeros_subnormals_infinities_and_nan_behave_alike)
{
    static const float edges[] = {0.0f,  -0.0f,   0x1p-149f, -0x1.fffffcp-127f, 0.5f, 1.0f,
                                  -1.0f, FLT_MAX, INFINITY,  -INFINITY,         NAN};
    enum { N = sizeof edges / sizeof *edges };
    for (uint32_t i = 0; i < N * N * N * N * N * N; i++)
        merge_check(edges[i % N], edges[i / N % N], edges[i / (N * N) % N],
                    edges[i / (N * N * N) % N], edges[i / (N * N * N * N) % N],
                    edges[i / (N * N * N * N * N)]);
}

Test(binary64, the_kernel_merges_as_the_definition_does)
{
    enum { ROWS = 8, COLS = 32, RANK = 64, FACTORS = (ROWS + COLS) * RANK };
    static struct {
        gm_f64 factors[FACTORS];
        uint16_t w[ROWS * COLS];
    } x;
    static double factors[FACTORS];
    float y[ROWS * COLS];
    for (uint32_t i = 0; i < FACTORS; i++)
        x.factors[i] = bits_of(factors[i] = random_float(i, 122, 12));
    for (uint32_t i = 0; i < ROWS * COLS; i++)
        x.w[i] = (uint16_t)(gm_f32_bits(random_float(i, 122, 5)) >> 16);
    for (uint64_t col = 0; col < COLS; col++) {
        gm_k_merge_lora(COLS, x.factors, y, ROWS, COLS, RANK, 0.3f, 0, (gm_u64[]){col, 0, 0});
        for (uint64_t row = 0; row < ROWS; row++) {
            double sum = 0;
            for (uint64_t k = 0; k < RANK; k++)
                sum += factors[gm_merge_left_at(COLS, RANK, row, k)] * factors[col * RANK + k];
            const double w = gm_bits_f32((uint32_t)x.w[row * COLS + col] << 16);
            cr_assert_eq(gm_f32_bits(y[row * COLS + col]), gm_f32_bits((float)(w + 0.3f * sum)));
        }
    }
}
