/* The dot rule makes each row of weights one chain, so the lanes of a vector are rows. A tile of
   the matrix is transposed into the first cache as words of 32 bits, each an f32 or two bf16, and
   multiplied from there. Other types are first decoded to one of these two. */
#include "backends/cpu/level_matvec.h"

#include "backends/cpu/level_matvec_decode.h"
#include "base/size.h"
#include "kernels/num/dot.h"

enum {
    ROWS = GM_TILE_ROWS,
    WORDS = GM_TILE_WORDS,
    LINE_BYTES = 64,
    VECTORS_MAX = 64,     /* with more, the gemm engine's packing pays */
    ITEM_WEIGHTS = 32768, /* less is not worth an item of the pool */
    STRIP = 512,          /* columns */
};

struct tile {
    _Alignas(LINE_BYTES) uint32_t words[WORDS][ROWS];
};

/* Rows on their way into a tile. */
union rows {
    _Alignas(LINE_BYTES) float singles[ROWS][WORDS];
    uint16_t halves[ROWS][2 * WORDS];
};

static GM_INLINE bool has_pairs(enum gm_dtype dtype)
{
    return dtype != GM_DTYPE_F32 && dtype != GM_DTYPE_F16;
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

/* What is to be fetched while a band of rows is computed: the next band, in the order of its
   addresses. The processor does not foresee so many short streams. */
struct ahead {
    const uint8_t *at, *end;
};

static GM_INLINE void ahead_fetch(struct ahead *ahead, size_t size_bytes)
{
    const size_t lines = gm_size_divide_up(size_bytes, LINE_BYTES);
    if ((size_t)(ahead->end - ahead->at) < lines * LINE_BYTES)
        return;
    for (size_t i = 0; i < lines; i++, ahead->at += LINE_BYTES)
        __builtin_prefetch(ahead->at, 0, 2);
}

static GM_INLINE void tile_fill(enum gm_dtype dtype, const uint8_t *from, size_t row_bytes,
                                size_t row_count, size_t cols, struct ahead *ahead,
                                struct tile *tile)
{
    const size_t most = has_pairs(dtype) ? 2 * WORDS : WORDS;
    const bool whole = row_count == ROWS && cols == most;
    union rows rows;
    if (!whole)
        memset(&rows, 0, sizeof rows);
    if (!whole || (dtype != GM_DTYPE_F32 && dtype != GM_DTYPE_BF16)) {
        for (size_t row = 0; row < row_count; row++)
            row_decode(dtype, from + row * row_bytes, cols, &rows, row);
        from = (const uint8_t *)&rows;
        row_bytes = sizeof rows.halves[0];
    }
    for (size_t row = 0; row < ROWS; row += GM_TURN_ROWS) {
        for (size_t word = 0; word < WORDS; word += 4) {
            ahead_fetch(ahead, bytes_of(dtype, most) * GM_TURN_ROWS / (2 * WORDS / 4));
            gm_words_turn(from + row * row_bytes + 4 * word, row_bytes, &tile->words[word][row]);
        }
    }
}

/* ---- multiplying ---- */

/* Continues the chains of `count` vectors, `stride` apart, by `cols` terms. */
static GM_INLINE void tile_multiply(enum gm_dtype dtype, const struct tile *tile, size_t cols,
                                    const float *x, size_t stride, size_t count,
                                    struct ahead *ahead, float (*chains)[ROWS])
{
    const bool pairs = has_pairs(dtype);
    float sums[2][ROWS];
    for (size_t v = 0; v < count; v++)
        for (size_t i = 0; i < ROWS; i++)
            sums[v][i] = chains[v][i];
    for (size_t word = 0; word < (pairs ? cols / 2 : cols); word++, x += pairs ? 2 : 1) {
        ahead_fetch(ahead, bytes_of(dtype, pairs ? 2 * WORDS : WORDS) / 2);
        for (size_t v = 0; v < count; v++) {
            GM_INDEPENDENT
            for (size_t i = 0; i < ROWS; i++) {
                const uint32_t bits = tile->words[word][i];
                sums[v][i] =
                    GM_FMA(x[v * stride], gm_bits_f32(pairs ? bits << 16 : bits), sums[v][i]);
                if (pairs)
                    sums[v][i] =
                        GM_FMA(x[v * stride + 1], gm_bits_f32(bits & 0xffff0000U), sums[v][i]);
            }
        }
    }
    for (size_t v = 0; v < count; v++)
        for (size_t i = 0; i < ROWS; i++)
            chains[v][i] = sums[v][i];
    for (size_t v = 0; v < count && pairs && cols % 2 != 0; v++)
        for (size_t i = 0; i < ROWS; i++)
            chains[v][i] =
                GM_FMA(x[v * stride], gm_bits_f32(tile->words[cols / 2][i] << 16), chains[v][i]);
}

/* Up to ROWS rows from `first` on, by `count` vectors. */
static GM_INLINE void band_multiply_as(enum gm_dtype dtype, const struct gm_matrix *matrix,
                                       size_t first, const float *x, size_t count,
                                       float (*totals)[ROWS])
{
    const size_t step = has_pairs(dtype) ? 2 * WORDS : WORDS, all = matrix->cols;
    const size_t row_count = gm_size_min(matrix->rows - first, ROWS);
    const uint8_t *from = matrix->data + first * matrix->row_bytes;
    struct ahead ahead = {from, from};
    if (matrix->row_bytes == bytes_of(dtype, all))
        ahead = (struct ahead){from + row_count * matrix->row_bytes,
                               matrix->data + matrix->rows * matrix->row_bytes};
    struct ahead nothing = {from, from};
    float chains[VECTORS_MAX][ROWS];
    struct tile tile;
    memset(totals, 0, count * sizeof *totals);
    for (size_t segment = 0; segment < all; segment += GM_DOT_SEGMENT) {
        memset(chains, 0, count * sizeof *chains);
        for (size_t k = segment; k < gm_size_min(all, segment + GM_DOT_SEGMENT); k += step) {
            const size_t cols = gm_size_min(all - k, step);
            tile_fill(dtype, from + bytes_of(dtype, k), matrix->row_bytes, row_count, cols, &ahead,
                      &tile);
            for (size_t v = 0; v + 1 < count; v += 2)
                tile_multiply(dtype, &tile, cols, x + v * all + k, all, 2,
                              v == 0 ? &ahead : &nothing, chains + v);
            if (count % 2 != 0)
                tile_multiply(dtype, &tile, cols, x + (count - 1) * all + k, all, 1, &ahead,
                              chains + count - 1);
        }
        for (size_t v = 0; v < count; v++)
            for (size_t i = 0; i < ROWS; i++)
                totals[v][i] += chains[v][i];
    }
}

static void band_multiply(const struct gm_matrix *matrix, size_t first, const float *x,
                          size_t count, float (*totals)[ROWS])
{
    if (matrix->dtype == GM_DTYPE_BF16)
        band_multiply_as(GM_DTYPE_BF16, matrix, first, x, count, totals);
    else if (matrix->dtype == GM_DTYPE_F16)
        band_multiply_as(GM_DTYPE_F16, matrix, first, x, count, totals);
    else if (matrix->dtype == GM_DTYPE_NF4)
        band_multiply_as(GM_DTYPE_NF4, matrix, first, x, count, totals);
    else if (matrix->dtype == GM_DTYPE_Q8)
        band_multiply_as(GM_DTYPE_Q8, matrix, first, x, count, totals);
    else
        band_multiply_as(GM_DTYPE_F32, matrix, first, x, count, totals);
}

void GM_LEVEL(gm_matvec_rows)(const struct gm_matrix *matrix, const float *x, float *y)
{
    for (size_t first = 0; first < matrix->rows; first += ROWS) {
        float totals[1][ROWS];
        band_multiply(matrix, first, x, 1, totals);
        memcpy(y + first, totals, gm_size_min(matrix->rows - first, ROWS) * sizeof *y);
    }
}

/* ---- the operation ---- */

struct job {
    struct gm_matrix matrix;
    const float *x, *bias;
    const struct gm_gemm_epilogue *epilogue;
    float *y;
    size_t vector_count;
    size_t item_size; /* elements of each result */
};

/* Elements from `first` on of the result that begins at `start`. */
static void results_store(const struct job *job, float *totals, size_t start, size_t first,
                          size_t count)
{
    const struct gm_gemm_epilogue *epilogue = job->epilogue;
    for (size_t i = 0; i < count && job->bias != NULL; i++)
        totals[i] += job->bias[first + i];
    for (size_t i = 0; i < count && epilogue != NULL; i++)
        totals[i] *= epilogue->scale;
    for (size_t i = 0; i < count && epilogue != NULL && epilogue->addend != NULL; i++)
        totals[i] += epilogue->addend[start + first + i];
    for (size_t i = 0; i < count; i++)
        job->y[start + first + i] = gm_f32_canonical(totals[i]);
}

static void rows_item(void *ctx, size_t item_index, size_t thread_index)
{
    const struct job *job = ctx;
    const size_t end = gm_size_min(job->matrix.rows, (item_index + 1) * job->item_size);
    (void)thread_index;
    for (size_t first = item_index * job->item_size; first < end; first += ROWS) {
        float totals[VECTORS_MAX][ROWS];
        band_multiply(&job->matrix, first, job->x, job->vector_count, totals);
        for (size_t v = 0; v < job->vector_count; v++)
            results_store(job, totals[v], v * job->matrix.rows, first,
                          gm_size_min(end - first, ROWS));
    }
}

/* One vector by a matrix of 16 bits that is stored (in, out): the lanes lie side by side. */
static void columns_item(void *ctx, size_t item_index, size_t thread_index)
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
            for (size_t i = 0; i < count && is_f16; i++)
                chains[i] = GM_FMA(job->x[k], gm_f32_from_half(row[i], 1), chains[i]);
            for (size_t i = 0; i < count && !is_f16; i++)
                chains[i] = GM_FMA(job->x[k], gm_f32_from_half(row[i], 0), chains[i]);
        }
        for (size_t i = 0; i < count; i++)
            totals[i] += chains[i];
    }
    results_store(job, totals, 0, first, count);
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
    struct job job = {.matrix = {call->in[1], b->dtype, rows, cols, bytes_of(b->dtype, cols)},
                      .x = call->in[0],
                      .bias = node->input_count == 3 ? call->in[2] : NULL,
                      .epilogue = call->epilogue,
                      .y = call->out[0],
                      .vector_count = count};
    if (by_rows) {
        job.item_size = ROWS * gm_size_divide_up(ITEM_WEIGHTS / ROWS, count * cols);
        gm_pool_run(call->pool, gm_size_divide_up(rows, job.item_size), rows_item, &job);
    } else {
        const size_t share = gm_size_divide_up(cols, ROWS * gm_pool_thread_count(call->pool));
        job.item_size = gm_size_min(ROWS * share, STRIP);
        gm_pool_run(call->pool, gm_size_divide_up(cols, job.item_size), columns_item, &job);
    }
    return true;
}
