/* Matrix-vector products. The fixed summation order (kernels/num/dot.h) makes each row of weights
   one sequential sum, so each SIMD lane handles a different row. A tile of the matrix is transposed
   into the L1 cache as 32-bit words, each an f32 or two bf16, and multiplied from there. Other
   types are first decoded to one of these two. */
#include "backends/cpu/level/level_matvec.h"

#include "backends/cpu/level/level_matvec_decode.h"
#include "foundations/base/size.h"
#include "kernels/num/dot.h"

enum {
    ROWS = GM_TILE_ROWS,
    WORDS = GM_TILE_WORDS,
    LINE_BYTES = 64,
    STREAMS = 4,
    SECOND_LEVEL = 2, /* __builtin_prefetch's locality for the L2 cache */
    /* With rows longer than this, two bands of ROWS rows would crowd the L2 cache. */
    ROW_BYTES_SHORT = 3072,
    LATER_NODES_MAX = 32, /* the nodes searched for the next matmul, to prefetch its weights */
    VECTORS_MAX = GM_MATVEC_VECTORS_MAX,
    ITEM_WEIGHTS = 16384, /* fewer weights are not worth a work item of the thread pool */
    STRIP = 512,          /* the most columns in a work item, for weights stored (in, out) */
};

/* A band is up to ROWS consecutive rows of a matrix, starting at row `first`. */
struct band {
    struct gm_matrix matrix;
    size_t first;
};

struct tile {
    alignas(LINE_BYTES) uint32_t words[WORDS][ROWS];
};

/* A staging buffer for decoded rows, before they are transposed into a tile. */
union rows {
    alignas(LINE_BYTES) float singles[ROWS][WORDS];
    uint16_t halves[ROWS][2 * WORDS];
};

static GM_INLINE bool is_read_as_bf16_pairs(enum gm_dtype dtype)
{
    return dtype != GM_DTYPE_F32 && dtype != GM_DTYPE_F16;
}

static GM_INLINE size_t tile_cols(enum gm_dtype dtype)
{
    return is_read_as_bf16_pairs(dtype) ? 2 * WORDS : WORDS;
}

static GM_INLINE size_t bytes_of(enum gm_dtype dtype, size_t count)
{
    if (dtype == GM_DTYPE_NF4)
        return count / GM_NF4_BLOCK * GM_NF4_BLOCK_BYTES;
    if (dtype == GM_DTYPE_Q8)
        return count / GM_Q8_BLOCK * GM_Q8_BLOCK_BYTES;
    return count * (dtype == GM_DTYPE_F32 ? 4 : 2);
}

/* ---- filling a tile ---- */

static GM_INLINE void row_decode(enum gm_dtype dtype, const uint8_t *from, size_t cols,
                                 union rows *rows, size_t row)
{
    if (dtype == GM_DTYPE_NF4) {
        gm_nf4_halves(from, rows->halves[row]);
    } else if (dtype == GM_DTYPE_Q8) {
        for (size_t k = 0; k < cols; k += GM_Q8_BLOCK)
            gm_q8_halves(from + bytes_of(dtype, k), rows->halves[row] + k);
    } else if (dtype == GM_DTYPE_F16 && cols == WORDS) {
        gm_f16_widen(from, rows->singles[row]);
    } else if (dtype == GM_DTYPE_F16) {
        for (size_t k = 0; k < cols; k++)
            rows->singles[row][k] = gm_f32_from_half(from[2 * k] | (gm_u32)from[2 * k + 1] << 8, 1);
    } else {
        memcpy(rows->halves[row], from, bytes_of(dtype, cols));
    }
}

/* Where to prefetch. The hardware prefetcher cannot follow so many short streams, so while a tile
   is filled and multiplied, as many bytes of the next block are prefetched, in 2 * WORDS even
   steps. A block is a band of short rows, or one segment of K in a band of long rows. Memory is
   fastest when the steps alternate among a few distant addresses (streams). The addresses may lie
   beyond a matrix. */
struct ahead {
    uintptr_t at;
    size_t gap_bytes; /* the distance between two prefetch streams */
};

static GM_INLINE void prefetch_step(enum gm_dtype dtype, struct ahead ahead, size_t step)
{
    const size_t step_bytes = bytes_of(dtype, tile_cols(dtype)) * ROWS / (2 * WORDS);
    __builtin_prefetch(
        (const void *)(ahead.at + step % STREAMS * ahead.gap_bytes + step / STREAMS * step_bytes),
        0, SECOND_LEVEL);
}

static GM_INLINE size_t block_cols(const struct gm_matrix *matrix)
{
    return matrix->row_bytes <= ROW_BYTES_SHORT ? matrix->cols : GM_DOT_SEGMENT;
}

/* Returns what to prefetch while the tile at column `k` is processed. If nothing is left to
   prefetch, it points at the tile itself, which is harmless. */
static GM_INLINE struct ahead prefetch_target(enum gm_dtype dtype, const struct band *band,
                                              const struct band *next, size_t k,
                                              const struct tile *tile)
{
    k += block_cols(&band->matrix);
    if (k >= band->matrix.cols) {
        k -= band->matrix.cols;
        band = next;
    }
    if (band == NULL || k >= band->matrix.cols)
        return (struct ahead){(uintptr_t)tile, 0};
    const struct gm_matrix *matrix = &band->matrix;
    size_t row = band->first, column = ROWS / STREAMS * k;
    if (matrix->row_bytes > ROW_BYTES_SHORT) {
        const size_t start = k - k % GM_DOT_SEGMENT, done = ROWS / STREAMS * (k - start);
        const size_t width = gm_size_min(matrix->cols - start, GM_DOT_SEGMENT);
        row += done / width;
        column = start + done % width;
    }
    return (struct ahead){(uintptr_t)matrix->data + row * matrix->row_bytes +
                              bytes_of(dtype, column),
                          ROWS / STREAMS * matrix->row_bytes};
}

#ifdef __AVX2__
static GM_INLINE bool scales_are_finite(const uint8_t *from, size_t row_bytes)
{
    uint32_t carries = 0;
#pragma GCC unroll 32
    for (size_t row = 0; row < ROWS; row++) {
        uint32_t bits;
        memcpy(&bits, from + row * row_bytes, sizeof bits);
        carries |= (bits & GM_F32_INF_BITS) + (1U << 23);
    }
    return carries >> 31 == 0;
}
#endif

static GM_INLINE void tile_fill(enum gm_dtype dtype, const uint8_t *from, size_t row_bytes,
                                size_t row_count, size_t cols, struct ahead ahead,
                                struct tile *tile)
{
    const bool whole = row_count == ROWS && cols == tile_cols(dtype);
    union rows rows;
    /* An adapter's matrices fill only a part of a tile, but still need no staging. */
    if (dtype == GM_DTYPE_F32 && !whole && row_count % GM_TURN_ROWS == 0 && cols % 4 == 0) {
        for (size_t word = 0; word < cols; word += 4) {
            for (size_t row = 0; row < ROWS; row += GM_TURN_ROWS)
                gm_words_transpose(from + (row < row_count ? row : 0) * row_bytes + 4 * word,
                                   row_bytes, &tile->words[word][row]);
        }
        return;
    }
#ifdef __AVX2__
    if (dtype == GM_DTYPE_NF4 && whole && scales_are_finite(from, row_bytes)) {
        for (size_t row = 0; row < ROWS; row += GM_TURN_ROWS) {
            for (size_t step = row; step < row + GM_TURN_ROWS; step++)
                prefetch_step(dtype, ahead, step);
            gm_nf4_transpose(from + row * row_bytes, row_bytes, &tile->words[0][row]);
        }
        return;
    }
#endif
    if (!whole)
        memset(&rows, 0, sizeof rows);
    if (!whole || (dtype != GM_DTYPE_F32 && dtype != GM_DTYPE_BF16)) {
        for (size_t row = 0; row < row_count; row++)
            row_decode(dtype, from + row * row_bytes, cols, &rows, row);
        from = (const uint8_t *)&rows;
        row_bytes = sizeof rows.halves[0];
    }
    for (size_t row = 0; row < ROWS; row += GM_TURN_ROWS) {
#pragma GCC unroll 8
        for (size_t word = 0; word < WORDS; word += 4) {
            prefetch_step(dtype, ahead, row + word * GM_TURN_ROWS / WORDS);
            gm_words_transpose(from + row * row_bytes + 4 * word, row_bytes,
                               &tile->words[word][row]);
        }
    }
}

/* ---- multiplying ---- */

/* Multiplies `cols` columns of a tile by one or two vectors that are `stride` apart, and adds the
   products to the accumulators `chains`. */
static GM_INLINE void tile_multiply(enum gm_dtype dtype, const struct tile *tile, size_t cols,
                                    const float *x, size_t stride, size_t count, struct ahead ahead,
                                    float (*chains)[ROWS])
{
    enum { PARTS = ROWS / GM_TURN_ROWS };
    const bool pairs = is_read_as_bf16_pairs(dtype);
    gm_lanes sums[2 * PARTS];
#pragma GCC unroll 16
    for (size_t i = 0; i < count * PARTS; i++)
        memcpy(&sums[i], &chains[i / PARTS][i % PARTS * GM_TURN_ROWS], sizeof *sums);
    const size_t words = pairs ? cols / 2 : cols;
#pragma GCC unroll 4
    for (size_t word = 0; word < words; word++, x += pairs ? 2 : 1) {
        prefetch_step(dtype, ahead, WORDS + word);
#pragma GCC unroll 16
        for (size_t i = 0; i < count * PARTS; i++) {
            const float *terms = x + i % count * stride;
            gm_lanes *sum = &sums[i % count * PARTS + i / count];
            gm_words bits;
            memcpy(&bits, &tile->words[word][i / count * GM_TURN_ROWS], sizeof bits);
            *sum = gm_lanes_fma(terms[0], (gm_lanes)(pairs ? bits << 16 : bits), *sum);
            if (pairs)
                *sum = gm_lanes_fma(terms[1], (gm_lanes)(bits & 0xffff0000U), *sum);
        }
    }
#pragma GCC unroll 16
    for (size_t i = 0; i < count * PARTS; i++)
        memcpy(&chains[i / PARTS][i % PARTS * GM_TURN_ROWS], &sums[i], sizeof *sums);
    for (size_t v = 0; v < count && pairs && cols % 2 != 0; v++)
        for (size_t i = 0; i < ROWS; i++)
            chains[v][i] =
                GM_FMA(x[v * stride], gm_bits_f32(tile->words[cols / 2][i] << 16), chains[v][i]);
}

#ifdef __AVX512F__
enum { WIDE_LANES = 16, WIDE_PARTS = ROWS / WIDE_LANES, WIDE_VECTORS = 8 };

/* Does what tile_multiply does, for up to WIDE_VECTORS vectors and a whole tile of bf16 pairs. */
static GM_INLINE void tile_multiply_wide(enum gm_dtype dtype, const struct tile *tile,
                                         const float *x, size_t stride, size_t count,
                                         struct ahead ahead, float (*chains)[ROWS])
{
    const __m512i upper = _mm512_set1_epi32(~0xffff);
    __m512 sums[WIDE_VECTORS * WIDE_PARTS];
#pragma GCC unroll 16
    for (size_t i = 0; i < count * WIDE_PARTS; i++)
        sums[i] = _mm512_loadu_ps(&chains[i / WIDE_PARTS][i % WIDE_PARTS * WIDE_LANES]);
    for (size_t word = 0; word < WORDS; word++, x += 2) {
        prefetch_step(dtype, ahead, WORDS + word);
#pragma GCC unroll 16
        for (size_t i = 0; i < count * WIDE_PARTS; i++) {
            const float *terms = x + i / WIDE_PARTS * stride;
            const __m512i bits = _mm512_load_si512(&tile->words[word][i % WIDE_PARTS * WIDE_LANES]);
            const __m512 even = _mm512_castsi512_ps(_mm512_slli_epi32(bits, 16));
            const __m512 odd = _mm512_castsi512_ps(_mm512_and_si512(bits, upper));
            sums[i] = _mm512_fmadd_ps(_mm512_set1_ps(terms[0]), even, sums[i]);
            sums[i] = _mm512_fmadd_ps(_mm512_set1_ps(terms[1]), odd, sums[i]);
        }
    }
#pragma GCC unroll 16
    for (size_t i = 0; i < count * WIDE_PARTS; i++)
        _mm512_storeu_ps(&chains[i / WIDE_PARTS][i % WIDE_PARTS * WIDE_LANES], sums[i]);
}
#endif

/* With few vectors the product is bound by memory bandwidth, and AVX-512 gains nothing. A batch is
   bound by arithmetic, and gains from the wider registers and from unpacking each weight less
   often. */
static GM_INLINE void tile_multiply_all(enum gm_dtype dtype, const struct tile *tile, size_t cols,
                                        const float *x, size_t stride, size_t count,
                                        struct ahead ahead, float (*chains)[ROWS])
{
    size_t v = 0;
#ifdef __AVX512F__
    const bool wide = is_read_as_bf16_pairs(dtype) && cols == tile_cols(dtype);
    for (; wide && v + WIDE_VECTORS <= count; v += WIDE_VECTORS)
        tile_multiply_wide(dtype, tile, x + v * stride, stride, WIDE_VECTORS, ahead, chains + v);
    for (; wide && v + WIDE_VECTORS / 2 <= count; v += WIDE_VECTORS / 2)
        tile_multiply_wide(dtype, tile, x + v * stride, stride, WIDE_VECTORS / 2, ahead,
                           chains + v);
#endif
    for (; v + 2 <= count; v += 2)
        tile_multiply(dtype, tile, cols, x + v * stride, stride, 2, ahead, chains + v);
    /* With a constant width, the addresses to prefetch need no arithmetic. */
    if (v < count && cols == tile_cols(dtype))
        tile_multiply(dtype, tile, tile_cols(dtype), x + v * stride, stride, 1, ahead, chains + v);
    else if (v < count)
        tile_multiply(dtype, tile, cols, x + v * stride, stride, 1, ahead, chains + v);
}

/* Multiplies a band of rows by `count` vectors. `next` is the band that this thread will probably
   read afterwards, for prefetching, or NULL. */
static GM_INLINE void band_multiply_typed(enum gm_dtype dtype, const struct band *band,
                                          const struct band *next, const float *x, size_t count,
                                          float (*totals)[ROWS])
{
    const struct gm_matrix *matrix = &band->matrix;
    const size_t step = tile_cols(dtype), all = matrix->cols;
    const size_t row_count = gm_size_min(matrix->rows - band->first, ROWS);
    const uint8_t *from = matrix->data + band->first * matrix->row_bytes;
    float chains[VECTORS_MAX][ROWS];
    struct tile tile;
    memset(totals, 0, count * sizeof *totals);
    for (size_t segment = 0; segment < all; segment += GM_DOT_SEGMENT) {
        memset(chains, 0, count * sizeof *chains);
        for (size_t k = segment; k < gm_size_min(all, segment + GM_DOT_SEGMENT); k += step) {
            const size_t cols = gm_size_min(all - k, step);
            const struct ahead ahead = prefetch_target(dtype, band, next, k, &tile);
            tile_fill(dtype, from + bytes_of(dtype, k), matrix->row_bytes, row_count, cols, ahead,
                      &tile);
            tile_multiply_all(dtype, &tile, cols, x + k, all, count, ahead, chains);
        }
        for (size_t v = 0; v < count; v++)
            for (size_t i = 0; i < ROWS; i++)
                totals[v][i] += chains[v][i];
    }
}

#ifdef __AVX2__
enum { Q8_PARTS = ROWS / GM_TURN_ROWS, Q8_WORDS = GM_Q8_BLOCK / 4 };
static_assert(ROWS == GM_Q8_BLOCK, "each column of a block prefetches for one row");

/* Adds the products of one Q8 block in each row of a band to `sums`. */
static GM_INLINE void q8_blocks_multiply(const uint8_t *from, size_t row_bytes, const float *x,
                                         struct ahead ahead, struct tile *tile, gm_lanes *sums)
{
    uint16_t halves[ROWS];
    gm_lanes scales[Q8_PARTS];
#pragma GCC unroll 32
    for (size_t row = 0; row < ROWS; row++)
        memcpy(&halves[row], from + row * row_bytes, sizeof *halves);
    for (size_t row = 0; row < ROWS; row += GM_TURN_ROWS) {
        for (size_t word = 0; word < Q8_WORDS; word += 4)
            gm_words_transpose(from + row * row_bytes + sizeof *halves + 4 * word, row_bytes,
                               &tile->words[word][row]);
    }
    for (size_t i = 0; i < Q8_PARTS; i++)
        scales[i] =
            _mm256_cvtph_ps(_mm_loadu_si128((const void *)(halves + i * GM_TURN_ROWS))) * 0x1p-8F;
        /* Unrolled, this loop would keep the codes in registers in place of the sums. */
#pragma GCC unroll 1
    for (size_t k = 0; k < GM_Q8_BLOCK; k++) {
        prefetch_step(GM_DTYPE_Q8, ahead, k);
        __builtin_prefetch(from + k * row_bytes + 2 * GM_Q8_BLOCK_BYTES);
#pragma GCC unroll 4
        for (size_t i = 0; i < Q8_PARTS; i++)
            sums[i] = gm_lanes_fma(
                x[k], gm_q8_lanes(&tile->words[k / 4][i * GM_TURN_ROWS], k % 4, scales[i]),
                sums[i]);
    }
}

/* One vector uses each weight once, so the codes are transposed and then decoded in registers.
   Returns false if a total is not finite, which then may be wrong. */
static bool q8_band_multiply(const struct band *band, const struct band *next, const float *x,
                             float *totals)
{
    const struct gm_matrix *matrix = &band->matrix;
    const uint8_t *from = matrix->data + band->first * matrix->row_bytes;
    gm_lanes all[Q8_PARTS] = {};
    gm_u32 finite = 1;
    struct tile tile;
    for (size_t segment = 0; segment < matrix->cols; segment += GM_DOT_SEGMENT) {
        const size_t end = gm_size_min(matrix->cols, segment + GM_DOT_SEGMENT);
        gm_lanes sums[Q8_PARTS] = {};
        for (size_t k = segment; k < end; k += GM_Q8_BLOCK)
            q8_blocks_multiply(from + bytes_of(GM_DTYPE_Q8, k), matrix->row_bytes, x + k,
                               prefetch_target(GM_DTYPE_Q8, band, next, k, &tile), &tile, sums);
        for (size_t i = 0; i < Q8_PARTS; i++)
            all[i] += sums[i];
    }
    memcpy(totals, all, sizeof all);
    for (size_t row = 0; row < ROWS; row++)
        finite &= gm_f32_is_finite(totals[row]);
    return finite != 0;
}
#endif

static void band_multiply(const struct band *band, const struct band *next, const float *x,
                          size_t count, float (*totals)[ROWS])
{
#ifdef __AVX2__
    if (band->matrix.dtype == GM_DTYPE_Q8 && count == 1 &&
        band->first + ROWS <= band->matrix.rows && q8_band_multiply(band, next, x, totals[0]))
        return;
#endif
    if (band->matrix.dtype == GM_DTYPE_BF16)
        band_multiply_typed(GM_DTYPE_BF16, band, next, x, count, totals);
    else if (band->matrix.dtype == GM_DTYPE_F16)
        band_multiply_typed(GM_DTYPE_F16, band, next, x, count, totals);
    else if (band->matrix.dtype == GM_DTYPE_NF4)
        band_multiply_typed(GM_DTYPE_NF4, band, next, x, count, totals);
    else if (band->matrix.dtype == GM_DTYPE_Q8)
        band_multiply_typed(GM_DTYPE_Q8, band, next, x, count, totals);
    else
        band_multiply_typed(GM_DTYPE_F32, band, next, x, count, totals);
}

void GM_LEVEL(gm_matvec_rows)(const struct gm_matrix *matrix, const float *x, size_t count,
                              float *y, size_t y_stride)
{
    for (size_t first = 0; first < matrix->rows; first += ROWS) {
        float totals[VECTORS_MAX][ROWS];
        /* Prefetch the next band here, because the rows of a KV cache are not contiguous, as the
           usual prefetching assumes. */
        for (size_t row = first + ROWS; row < gm_size_min(matrix->rows, first + 2 * ROWS); row++)
            for (size_t at = 0; at < bytes_of(matrix->dtype, matrix->cols); at += LINE_BYTES)
                __builtin_prefetch(matrix->data + row * matrix->row_bytes + at);
        band_multiply(&(struct band){*matrix, first}, NULL, x, count, totals);
        for (size_t v = 0; v < count; v++)
            memcpy(y + v * y_stride + first, totals[v],
                   gm_size_min(matrix->rows - first, ROWS) * sizeof *y);
    }
}

/* ---- the matmul operation ---- */

struct job {
    const struct gm_pool *pool;
    struct gm_matrix matrix;
    /* The next matmul's weights, for prefetching. It has no rows if there is none. */
    struct gm_matrix later;
    const float *x, *bias, *addend;
    float *y;
    size_t vector_count;
    size_t item_size; /* the elements of each result vector that one work item computes */
};

/* Adds the bias and addend to `count` sums, and stores them from element `first` on in the result
   vector that begins at y[start]. */
static void results_store(const struct job *job, float *totals, size_t start, size_t first,
                          size_t count)
{
    if (job->bias != NULL)
        for (size_t i = 0; i < count; i++)
            totals[i] += job->bias[first + i];
    if (job->addend != NULL)
        for (size_t i = 0; i < count; i++)
            totals[i] += job->addend[start + first + i];
    float *y = job->y + start + first;
    for (size_t i = 0; i < count; i++)
        y[i] = gm_f32_canonical(totals[i]);
}

static size_t item_rows(const struct gm_matrix *matrix, size_t vector_count)
{
    return ROWS * gm_size_divide_up(ITEM_WEIGHTS / ROWS, vector_count * matrix->cols);
}

/* Returns the first matrix row of the work items that the pool assigns to a thread. */
static size_t thread_first_row(const struct job *job, const struct gm_matrix *matrix,
                               size_t thread_index)
{
    const size_t rows = item_rows(matrix, job->vector_count);
    return rows *
           gm_pool_share_first(job->pool, gm_size_divide_up(matrix->rows, rows), thread_index);
}

/* Runs a work item of rows. In a small model each matrix has few bands, so to keep memory busy
   between matrices, a thread's last band prefetches the thread's first band of the next matrix. */
static void row_range_multiply(void *ctx, size_t item_index, size_t thread_index)
{
    const struct job *job = ctx;
    const size_t rows = job->matrix.rows,
                 end = gm_size_min(rows, (item_index + 1) * job->item_size);
    const size_t share_end = thread_first_row(job, &job->matrix, thread_index + 1);
    for (size_t first = item_index * job->item_size; first < end; first += ROWS) {
        const struct band band = {job->matrix, first};
        struct band next = {job->matrix, first + ROWS};
        if ((next.first == share_end || next.first >= rows) && job->later.rows > 0)
            next = (struct band){job->later, thread_first_row(job, &job->later, thread_index)};
        float totals[VECTORS_MAX][ROWS];
        band_multiply(&band, next.first < next.matrix.rows ? &next : NULL, job->x,
                      job->vector_count, totals);
        for (size_t v = 0; v < job->vector_count; v++)
            results_store(job, totals[v], v * rows, first, gm_size_min(end - first, ROWS));
    }
}

/* Runs a work item of one vector times a 16-bit matrix that is stored as (in, out). Adjacent
   outputs are adjacent in memory, so nothing needs transposing. */
static void column_range_multiply(void *ctx, size_t item_index, size_t thread_index)
{
    const struct job *job = ctx;
    const struct gm_matrix *matrix = &job->matrix;
    const size_t first = item_index * job->item_size;
    const size_t count = gm_size_min(matrix->cols - first, job->item_size);
    const gm_u32 is_f16 = matrix->dtype == GM_DTYPE_F16;
    float totals[STRIP] = {0};
    (void)thread_index;
    for (size_t segment = 0; segment < matrix->rows; segment += GM_DOT_SEGMENT) {
        float chains[STRIP] = {0};
        for (size_t k = segment; k < gm_size_min(matrix->rows, segment + GM_DOT_SEGMENT); k++) {
            const uint16_t *row =
                (const uint16_t *)(const void *)matrix->data + k * matrix->cols + first;
            for (size_t i = 0; i < count && k + 8 < matrix->rows; i += LINE_BYTES / sizeof *row)
                __builtin_prefetch(row + 8 * matrix->cols + i);
            if (is_f16)
                for (size_t i = 0; i < count; i++)
                    chains[i] = GM_FMA(job->x[k], gm_f32_from_half(row[i], 1), chains[i]);
            else
                for (size_t i = 0; i < count; i++)
                    chains[i] = GM_FMA(job->x[k], gm_f32_from_half(row[i], 0), chains[i]);
        }
        for (size_t i = 0; i < count; i++)
            totals[i] += chains[i];
    }
    results_store(job, totals, 0, first, count);
}

static struct gm_matrix matrix_of(const struct gm_tensor_desc *desc, const void *data)
{
    const size_t cols = (size_t)gm_tensor_cols(desc);
    return (struct gm_matrix){data, desc->dtype, (size_t)gm_tensor_rows(desc), cols,
                              bytes_of(desc->dtype, cols)};
}

/* Finds the next matmul's weights, for prefetching. Weights of another type than the current ones
   are skipped, since they belong to a LoRA adapter and are small. */
static struct gm_matrix next_weights_find(const struct gm_cpu_call *call)
{
    for (uint32_t i = 1; i <= call->later_count && i <= LATER_NODES_MAX; i++) {
        const struct gm_node *node = call->node + i;
        if (node->op != GM_OP_MATMUL)
            continue;
        const struct gm_tensor_desc *desc = &call->values[node->inputs[1]];
        if (desc->dtype == call->inputs[1]->dtype && gm_tensor_cols(desc) > 0)
            return matrix_of(desc, call->pointers[node->inputs[1]]);
    }
    return (struct gm_matrix){0};
}

bool GM_LEVEL(gm_cpu_matvec_try)(const struct gm_cpu_call *call)
{
    const struct gm_node *node = call->node;
    const struct gm_tensor_desc *b = call->inputs[1];
    const size_t count = (size_t)gm_tensor_rows(call->inputs[0]);
    const size_t rows = (size_t)gm_tensor_rows(b), cols = (size_t)gm_tensor_cols(b);
    const bool by_rows = node->attrs[1] != 0;
    if (node->tc != 0 || node->attrs[0] != 0 || node->attrs[2] != 0 ||
        count > (by_rows && b->dtype != GM_DTYPE_F32 ? VECTORS_MAX : 1) ||
        count * rows * cols == 0 || (!by_rows && !gm_dtype_is_half(b->dtype)))
        return false;
    struct job job = {.pool = call->pool,
                      .matrix = matrix_of(b, call->in[1]),
                      .later = next_weights_find(call),
                      .x = call->in[0],
                      .bias = node->input_count == 3 ? call->in[2] : NULL,
                      .addend = call->addend,
                      .y = call->out[0],
                      .vector_count = count};
    if (by_rows) {
        job.item_size = item_rows(&job.matrix, count);
        gm_pool_run(call->pool, gm_size_divide_up(rows, job.item_size), row_range_multiply, &job);
    } else {
        const size_t share = gm_size_divide_up(cols, ROWS * gm_pool_thread_count(call->pool));
        job.item_size = gm_size_min(ROWS * share, STRIP);
        gm_pool_run(call->pool, gm_size_divide_up(cols, job.item_size), column_range_multiply,
                    &job);
    }
    return true;
}
