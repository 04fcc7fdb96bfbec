/* Kernels that quantize and multiply panels for the int8 matmul. The file is compiled once per
   instruction set, whose name is GM_CPU_LEVEL. A panel's 32 rows or columns (lines) are interleaved
   in memory, so every loop over them is vectorized. */
#include <string.h>

#include "backends/common/cpu_level.h"
#include "backends/cpu/int8.h"
#include "backends/cpu/int8_dot.h"

enum { LINES = GM_INT8_LINES, WORDS = GM_INT8_BLOCK / GM_DOT_CODES };
enum { COLUMNS = GM_LANE_COUNT * GM_DOT_VECTORS };
enum { PANEL_BYTES = sizeof(struct gm_int8_panel) + sizeof(uint32_t) * WORDS * LINES };
static const uint32_t OFFSETS = GM_DOT_OFFSET * 0x01010101U; /* for each byte of a word */

/* Runs the stages of the Hadamard transform that combine `count` elements `stride` apart. The
   second call, with a stride above 1, also tracks each line's largest magnitude in `tops`. */
static GM_INLINE void hadamard_stages_run(float (*x)[LINES], uint32_t first, const uint32_t stride,
                                          const uint32_t count, int32_t tops[restrict LINES])
{
    x += first;
    GM_INDEPENDENT
    for (size_t line = 0; line < LINES; line++) {
        float v[16];
        int32_t top = stride == 1 ? 0 : tops[line];
        GM_UNROLL
        for (uint32_t i = 0; i < count; i++)
            v[i] = stride == 1 ? gm_int8_sign_flip(x[i][line], first + i) : x[i * stride][line];
        gm_int8_hadamard(v, count, 1);
        GM_UNROLL
        for (uint32_t i = 0; i < count; i++) {
            x[i * stride][line] = v[i];
            top = gm_int8_max_magnitude(top, v[i]);
        }
        if (stride != 1)
            tops[line] = top;
    }
}

/* Quantizes and packs one 32-bit word of values for each of the panel's rows or columns. */
static GM_INLINE void quantized_word_put(float (*x)[LINES], const float factors[restrict LINES],
                                         uint32_t flips, struct gm_int8_panel *restrict out,
                                         size_t word)
{
    enum { BITS = 32 / GM_DOT_CODES };
    GM_INDEPENDENT
    for (size_t line = 0; line < LINES; line++) {
        uint32_t codes = 0;
        GM_UNROLL
        for (uint32_t i = 0; i < GM_DOT_CODES; i++) {
            const uint32_t code = gm_int8_code(x[i][line], factors[line]);
            codes |= (code & UINT32_MAX >> (32 - BITS)) << BITS * i;
        }
        out->words[word][line] =
            GM_DOT_CODES == 1 ? gm_f32_bits(gm_bits_f32(codes) - GM_INT8_ROUNDER) : codes ^ flips;
    }
}

/* If the instruction needs an offset on A's values, each column's sum starts from a value that
   cancels that offset. */
static GM_INLINE void starts_set(struct gm_int8_panel *b, size_t words)
{
    const gm_lane_words offsets = (gm_lane_words){0} + (int32_t)OFFSETS;
    for (size_t col = 0; col < LINES; col += GM_LANE_COUNT) {
        gm_codes_sums sums = {0};
        for (size_t word = 0; GM_DOT_OFFSET != 0 && word < words; word++) {
            gm_lane_words codes;
            memcpy(&codes, b->words[word] + col, sizeof codes);
            sums = gm_codes_dot(sums, offsets, codes);
        }
        sums = -sums;
        memcpy(b->starts + col, &sums, sizeof sums);
    }
}

static void quantize(float x[GM_INT8_BLOCK][LINES], bool left, bool half, struct gm_int8_panel *out)
{
    int32_t tops[LINES] = {0};
    float factors[LINES];
    /* Unrolling this loop makes the sign flips constants. */
    GM_UNROLL
    for (uint32_t first = 0; first < GM_INT8_BLOCK; first += 8)
        hadamard_stages_run(x, first, 1, 8, tops);
    for (uint32_t first = 0; first < 8; first++)
        hadamard_stages_run(x, first, 8, 16, tops);
    for (size_t line = 0; line < LINES; line++) {
        factors[line] = gm_int8_quantize_factor(tops[line]);
        out->scales[line] = gm_int8_scale(tops[line]);
    }
    for (size_t word = 0; word < (size_t)WORDS >> half; word++)
        quantized_word_put(x + word * GM_DOT_CODES, factors, left ? OFFSETS : 0, out, word);
    if (!left)
        starts_set(out, WORDS >> half);
}

/* The panels that follow a and b in memory are usually the next to be multiplied. Each quarter of
   the rows prefetches half of one, starting at the returned address, which may not be mapped. */
static GM_INLINE uintptr_t prefetch_start(const struct gm_int8_panel *a,
                                          const struct gm_int8_panel *b, size_t row)
{
    const size_t quarter = row / (LINES / 4);
    return (uintptr_t)(quarter < 2 ? a : b) + PANEL_BYTES + quarter % 2 * (PANEL_BYTES / 2);
}

/* The left operand is a panel, or if that is NULL, the lines that lie `offset` bytes behind
   `lines`. */
struct left {
    const struct gm_int8_panel *panel;
    const gm_int8_line *lines;
    size_t offset;
};

/* Reads the word of a line that lies `offset` bytes into its panel. */
static GM_INLINE uint32_t left_word(struct left a, size_t row, size_t offset)
{
    uint32_t word;
    memcpy(&word,
           (a.panel != NULL ? gm_int8_line_of(a.panel, row) : a.lines[row] + a.offset) + offset,
           sizeof word);
    return word;
}

/* Multiplies `rows` rows of a by COLUMNS columns of b, in integers. */
static GM_INLINE void tile_sums_compute(struct left a, size_t row, const size_t rows,
                                        const struct gm_int8_panel *b, size_t col, size_t words,
                                        gm_codes_sums sums[GM_DOT_ROWS][GM_DOT_VECTORS])
{
    const uintptr_t ahead = prefetch_start(a.panel != NULL ? a.panel : b, b, row);
    GM_UNROLL
    for (size_t e = 0; e < rows * GM_DOT_VECTORS; e++)
        memcpy(&sums[e / GM_DOT_VECTORS][e % GM_DOT_VECTORS],
               b->starts + col + e % GM_DOT_VECTORS * GM_LANE_COUNT, sizeof **sums);
    for (size_t word = 0; word < words; word++) {
        gm_lane_words right[GM_DOT_VECTORS];
        __builtin_prefetch((const void *)(ahead + word * (PANEL_BYTES / 2 / WORDS)));
        GM_UNROLL
        for (size_t v = 0; v < GM_DOT_VECTORS; v++)
            memcpy(&right[v], b->words[word] + col + v * GM_LANE_COUNT, sizeof *right);
        GM_UNROLL
        for (size_t i = 0; i < rows; i++) {
            const gm_lane_words left =
                (gm_lane_words){0} +
                (int32_t)left_word(a, row + i, sizeof *b + word * sizeof *b->words);
            GM_UNROLL
            for (size_t v = 0; v < GM_DOT_VECTORS; v++)
                sums[i][v] = gm_codes_dot(sums[i][v], left, right[v]);
        }
    }
}

/* Multiplies one tile, and applies gm_int8_term to its sums while they are in registers. The rule
   is spelled out in vectors, because compilers would otherwise apply it lane by lane. */
static GM_INLINE void tile_multiply(struct left a, size_t row, const size_t rows,
                                    const struct gm_int8_panel *b, size_t col, bool half,
                                    const float *from, size_t from_stride,
                                    float chains[LINES][LINES])
{
    gm_codes_sums sums[GM_DOT_ROWS][GM_DOT_VECTORS];
    tile_sums_compute(a, row, rows, b, col, WORDS >> half, sums);
    GM_UNROLL
    for (size_t e = 0; e < rows * GM_DOT_VECTORS; e++) {
        const size_t i = row + e / GM_DOT_VECTORS, j = col + e % GM_DOT_VECTORS * GM_LANE_COUNT;
        const gm_codes_sums sum = sums[e / GM_DOT_VECTORS][e % GM_DOT_VECTORS];
        gm_lane_floats exact = GM_DOT_CODES == 1
                                   ? (gm_lane_floats)sum
                                   : __builtin_convertvector((gm_lane_words)sum, gm_lane_floats);
        gm_lane_floats b_scales, chain;
        if (half)
            exact += exact;
        memcpy(&b_scales, b->scales + j, sizeof b_scales);
        memcpy(&chain, from + i * from_stride + j, sizeof chain);
        chain = gm_lanes_fma(exact, gm_bits_f32(left_word(a, i, 0)) * b_scales, chain);
        memcpy(chains[i] + j, &chain, sizeof chain);
    }
}

static GM_INLINE void multiply(struct left a, const struct gm_int8_panel *b, bool half,
                               const float *from, size_t from_stride, float chains[LINES][LINES])
{
    /* Six does not divide 32, so the last eight rows use tiles of four. */
    enum { WHOLE = GM_DOT_ROWS == 6 ? 24 : LINES };
    for (size_t col = 0; col < LINES; col += COLUMNS) {
        for (size_t row = 0; row < WHOLE; row += GM_DOT_ROWS)
            tile_multiply(a, row, GM_DOT_ROWS, b, col, half, from, from_stride, chains);
        for (size_t row = WHOLE; row < LINES; row += 4)
            tile_multiply(a, row, 4, b, col, half, from, from_stride, chains);
    }
}

static __attribute__((nonnull)) void panels_multiply(const struct gm_int8_panel *a,
                                                     const struct gm_int8_panel *b, bool half,
                                                     const float *from, size_t from_stride,
                                                     float chains[LINES][LINES])
{
    multiply((struct left){.panel = a}, b, half, from, from_stride, chains);
}

static void lines_multiply(const gm_int8_line a[LINES], size_t offset,
                           const struct gm_int8_panel *b, bool half, const float *from,
                           size_t from_stride, float chains[LINES][LINES])
{
    multiply((struct left){.lines = a, .offset = offset}, b, half, from, from_stride, chains);
}

static GM_INLINE void rows_add(float *to, size_t to_stride, float chains[LINES][LINES],
                               const float *x, size_t x_stride, size_t rows, const size_t cols)
{
    for (size_t i = 0; i < rows; i++, to += to_stride, x += x_stride) {
        GM_INDEPENDENT
        for (size_t j = 0; j < cols; j++)
            to[j] = gm_f32_canonical(x[j] + chains[i][j]);
    }
}

static void chains_add(float *to, size_t to_stride, float chains[LINES][LINES], const float *x,
                       size_t x_stride, size_t rows, size_t cols)
{
    if (cols == LINES)
        rows_add(to, to_stride, chains, x, x_stride, rows, LINES);
    else
        rows_add(to, to_stride, chains, x, x_stride, rows, cols);
}

const struct gm_int8_kernels GM_LEVEL(gm_int8_kernels) = {PANEL_BYTES, quantize, panels_multiply,
                                                          lines_multiply, chains_add};
