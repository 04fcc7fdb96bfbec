/* Tests the emulation of how tensor cores accumulate: the scalar reference against published
   results, and the CPU's tiled kernels against that reference. */
#include "gm_test.h"

#include "backends/common/selftest/tc_vectors.h"
#include "backends/common/tc_tile.h"
#include "kernels/num/philox.h"

Test(tensor_cores, add_as_was_published)
{
    int count[GM_TC_24 + 1] = {0};
    for (int i = 0; i < GM_TC_VECTOR_COUNT; i++) {
        const struct gm_tc_vector *v = &gm_tc_vectors[i];
        const gm_u32 want = gm_f32_bits(gm_f32_canonical(gm_bits_f32(v->after)));
        float rows[2][GM_TC_VECTOR_TERMS];
        gm_tc_vector_rows(v, rows);
        const float step = gm_tc_dot_accumulate(rows[0] + GM_TC_TERMS, rows[1] + GM_TC_TERMS, v->tc,
                                                gm_bits_f32(v->before));
        cr_assert_eq(gm_f32_bits(gm_f32_canonical(step)), want, "vector %d", i);
        /* Also check the vector as a whole dot product, which is how a device is tested with it. */
        const float product = gm_tc_dot(rows[0], 1, rows[1], 1, GM_TC_VECTOR_TERMS, v->tc);
        cr_assert_eq(gm_f32_bits(gm_f32_canonical(product)), want, "product of vector %d", i);
        count[v->tc]++;
    }
    cr_assert_eq(count[GM_TC_25], GM_TC_VECTOR_COUNT / 2);
    cr_assert_eq(count[GM_TC_24], GM_TC_VECTOR_COUNT / 2);
}

/* Version 1 of the emulation passes only the first GM_TC_VECTOR_SHARED vectors. The rest have a
   zero beside a huge factor, or products below the exponent floor. */
Test(tensor_cores, version_1_fails_the_answers_about_zeros_and_no_others)
{
    for (int i = 0; i < GM_TC_VECTOR_COUNT; i++) {
        const struct gm_tc_vector *v = &gm_tc_vectors[i];
        const gm_u32 want = gm_f32_bits(gm_f32_canonical(gm_bits_f32(v->after)));
        float rows[2][GM_TC_VECTOR_TERMS];
        gm_tc_vector_rows(v, rows);
        const float product = gm_tc_dot(rows[0], 1, rows[1], 1, GM_TC_VECTOR_TERMS,
                                        v->tc == GM_TC_25 ? GM_TC_25_1 : GM_TC_24_1);
        cr_assert_eq(gm_f32_bits(gm_f32_canonical(product)) == want, i < GM_TC_VECTOR_SHARED,
                     "vector %d", i);
    }
}

/* Returns a random float. One in `odd` is a special case: arbitrary bits, zero, a tiny number or
   the largest significand. */
static float random_float(gm_u64 stream, gm_u64 index, gm_u32 odd)
{
    const struct gm_philox random = gm_philox(5, stream, index);
    const gm_u32 word = random.word[0];
    const float ordinary = (float)(gm_i32)random.word[1] * 0x1p-31f;
    switch (odd == 0 ? odd : random.word[2] % (4 * odd)) {
    case 1:
        return gm_bits_f32(word);
    case 2:
        return 0.0f;
    case 3:
        return gm_bits_f32((word & 0x807fffff) | (word >> 8 & 31) << 23);
    case 4:
        return gm_bits_f32((word & 0x80000000) | 0x3fff0000);
    case 5:
        return gm_bits_f32(GM_TC_ABSENT_BITS);
    default:
        return ordinary;
    }
}

enum { ROWS = 7, PANELS = 2, COLUMNS = PANELS * GM_TC_COLUMNS, TERMS_MAX = 200 };

/* Computes element (row, column) of a tile with gm_tc_dot_accumulate(), using zeros for missing
 * terms. */
static float reference_element(const struct gm_tc_tile *t, size_t row, size_t column, float sum)
{
    for (size_t k = 0; k < t->k_count; k += GM_TC_TERMS) {
        float a[GM_TC_TERMS] = {0}, b[GM_TC_TERMS] = {0};
        for (size_t i = 0; i < GM_TC_TERMS && k + i < t->k_count; i++) {
            const float x = t->a[row * t->a_row_stride + (k + i) * t->a_k_stride];
            const float y = t->b[(k + i) * t->b_k_stride + column];
            if ((t->a_masked && gm_f32_bits(x) == GM_TC_ABSENT_BITS) ||
                (t->b_masked && gm_f32_bits(y) == GM_TC_ABSENT_BITS))
                continue;
            a[i] = gm_tc_operand(x);
            b[i] = gm_tc_operand(y);
        }
        sum = gm_tc_dot_accumulate(a, b, t->tc, sum);
    }
    return sum;
}

static void random_tile_check(gm_u64 seed)
{
    static const gm_u32 odds[] = {0, 2, 6, 100};
    static float a[ROWS * TERMS_MAX], b[COLUMNS * TERMS_MAX];
    const gm_u32 odd = odds[seed % 4];
    const size_t terms = 1 + gm_philox(6, 0, seed).word[0] % TERMS_MAX;
    const bool turned = seed % 3 == 0;
    const struct gm_tc_tile tile = {.a = a,
                                    .a_row_stride = turned ? 1 : terms,
                                    .a_k_stride = turned ? ROWS : 1,
                                    .b = b,
                                    .b_k_stride = COLUMNS,
                                    .panels = PANELS,
                                    .rows = ROWS,
                                    .k_count = terms,
                                    .tc = GM_TC_25_1 + (gm_u32)(seed / 4 % 4),
                                    .a_masked = seed % 5 < 2,
                                    .b_masked = seed % 5 == 1};
    float chain[PANELS * ROWS][GM_TC_COLUMNS], before[PANELS * ROWS][GM_TC_COLUMNS];
    for (size_t i = 0; i < ROWS * terms; i++)
        a[i] = random_float(2 * seed, i, odd);
    for (size_t i = 0; i < COLUMNS * terms; i++)
        b[i] = seed % 11 == 0 ? 0.0f : random_float(2 * seed + 1, i, odd);
    /* Some seeds multiply huge factors by zeros. */
    for (size_t i = 0; seed % 13 < 3 && i < ROWS * terms; i++)
        a[i] = i % 5 == 0 ? 0x1p125f : a[i] * 0x1p-20f;
    for (size_t i = 0; seed % 13 < 3 && i < COLUMNS * terms; i++)
        b[i] = i / COLUMNS % 5 == 0 ? 0.0f : b[i];
    for (size_t i = 0; i < ROWS * COLUMNS; i++)
        before[i / GM_TC_COLUMNS][i % GM_TC_COLUMNS] =
            seed % 7 == 0 ? random_float(3, i, odd) : 0.0f;
    memcpy(chain, before, sizeof chain);
    gm_tc_tile_run(&tile, chain);
    for (size_t i = 0; i < ROWS; i++) {
        for (size_t j = 0; j < COLUMNS; j++) {
            const size_t at = j / GM_TC_COLUMNS * ROWS + i, lane = j % GM_TC_COLUMNS;
            /* The sign of a zero does not matter, since the result is added to a total that is
               never -0. */
            const float want = 0.0f + reference_element(&tile, i, j, before[at][lane]);
            cr_assert_eq(gm_f32_bits(gm_f32_canonical(0.0f + chain[at][lane])),
                         gm_f32_bits(gm_f32_canonical(want)), "seed %d, (%d, %d): %a, expected %a",
                         (int)seed, (int)i, (int)j, (double)chain[at][lane], (double)want);
        }
    }
}

Test(tensor_cores, tiles_of_the_processor_have_the_bits_of_the_plain_form)
{
    for (gm_u64 seed = 0; seed < 600; seed++)
        random_tile_check(seed);
}

/* This shows why results stay in f32 (docs/adr/0010). A GPU that accumulates like the other kind of
   tensor core differs in every tile, but after rounding to bf16 it would differ in only a few. */
Test(tensor_cores, of_the_other_kind_show_in_the_bits_that_bf16_has_not)
{
    enum { SIDE = 16, TERMS = 768, TILES = 200 };
    static float a[SIDE * TERMS], b[TERMS * SIDE];
    int differ = 0, differ_rounded = 0;
    for (gm_u64 seed = 0; seed < TILES; seed++) {
        float sums[2][SIDE][GM_TC_COLUMNS] = {{{0}}};
        bool any = false, any_rounded = false;
        for (size_t i = 0; i < SIDE * TERMS; i++) {
            a[i] = random_float(2 * seed, i, 0);
            b[i] = random_float(2 * seed + 1, i, 0);
        }
        for (gm_u32 kind = 0; kind < 2; kind++)
            gm_tc_tile_run(&(struct gm_tc_tile){.a = a,
                                                .a_row_stride = TERMS,
                                                .a_k_stride = 1,
                                                .b = b,
                                                .b_k_stride = SIDE,
                                                .panels = 1,
                                                .rows = SIDE,
                                                .k_count = TERMS,
                                                .tc = kind == 0 ? GM_TC_25 : GM_TC_24},
                           sums[kind]);
        for (size_t i = 0; i < SIDE * SIDE; i++) {
            const float x = sums[0][i / SIDE][i % SIDE], y = sums[1][i / SIDE][i % SIDE];
            any = any || x != y;
            any_rounded = any_rounded || gm_tc_operand(x) != gm_tc_operand(y);
        }
        differ += any;
        differ_rounded += any_rounded;
    }
    cr_assert_eq(differ, TILES);
    cr_assert_eq(differ_rounded, 5);
}
