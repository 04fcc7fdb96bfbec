/* Matrix multiplication by the gemm engine. */
#include <stdatomic.h>
#include <string.h>

#include "backends/cpu/gemm/gemm_level.h"
#include "backends/cpu/int8.h"
#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/level/level_matvec.h"
#include "backends/cpu/level/level_matvec_decode.h"
#include "foundations/base/size.h"

/* The operands as the engine wants them: a transpose is a swap of strides. */
static struct gm_gemm_operand operand(const void *data, uint64_t cols, bool transposed)
{
    struct gm_gemm_operand o = {.data = data, .row_stride = (size_t)cols, .col_stride = 1};
    if (transposed) {
        o.row_stride = 1;
        o.col_stride = (size_t)cols;
    }
    return o;
}

/* A right factor of 16 bits or quantized, widened on its way into the panels. */
struct halves {
    const uint8_t *data;
    size_t cols; /* as it is stored */
    enum gm_dtype dtype;
    gm_gemm_pack *pack;
};

static GM_INLINE void widen(const uint16_t *from, size_t count, float *to, const gm_u32 is_f16)
{
    GM_INDEPENDENT
    for (size_t i = 0; i < count; i++)
        to[i] = gm_f32_from_half(from[i], is_f16);
}

/* `count` weights of one row, from weight `at` of the matrix on. */
static GM_INLINE void row_widen(const struct halves *halves, size_t at, size_t count, float *to)
{
    if (halves->dtype == GM_DTYPE_BF16 || halves->dtype == GM_DTYPE_F16) {
        const uint16_t *from = (const uint16_t *)(const void *)halves->data + at;
        if (halves->dtype == GM_DTYPE_F16)
            widen(from, count, to, 1);
        else
            widen(from, count, to, 0);
        return;
    }
    for (size_t some = 0; count > 0; at += some, count -= some, to += some) {
        const bool is_nf4 = halves->dtype == GM_DTYPE_NF4;
        const size_t first = is_nf4 ? at % GM_NF4_BLOCK : at % GM_Q8_BLOCK;
        uint16_t block[GM_NF4_BLOCK];
        if (is_nf4)
            gm_nf4_halves(halves->data + at / GM_NF4_BLOCK * GM_NF4_BLOCK_BYTES, block);
        else
            gm_q8_halves(halves->data + at / GM_Q8_BLOCK * GM_Q8_BLOCK_BYTES, block);
        some = gm_size_min(count, (is_nf4 ? GM_NF4_BLOCK : GM_Q8_BLOCK) - first);
        widen(block + first, some, to, 0);
    }
}

/* Pieces of many rows, which nothing else foresees. They may lie beyond the matrix. */
static GM_INLINE void prefetch(const struct halves *halves, size_t at, size_t count)
{
    const size_t block_bytes = halves->dtype == GM_DTYPE_NF4  ? GM_NF4_BLOCK_BYTES
                               : halves->dtype == GM_DTYPE_Q8 ? 2 * GM_Q8_BLOCK_BYTES
                                                              : GM_NF4_BLOCK * sizeof(uint16_t);
    const uintptr_t from = (uintptr_t)halves->data + at * block_bytes / GM_NF4_BLOCK;
    for (size_t byte = 0; byte * GM_NF4_BLOCK < count * block_bytes; byte += 64)
        __builtin_prefetch((const void *)(from + byte), 0, 2);
}

/* A stored row is a term of all lines. */
static void gather_terms(const void *ctx, float *target, size_t target_stride, size_t line_first,
                         size_t line_count, size_t k_first, size_t k_count)
{
    const struct halves halves = *(const struct halves *)ctx;
    for (size_t k = 0; k < k_count; k++) {
        const size_t at = (k_first + k) * halves.cols + line_first;
        prefetch(&halves, at + k_count * halves.cols, 1);
        row_widen(&halves, at, line_count, target + k * target_stride);
    }
}

/* A stored row is a line. Some terms of all lines are widened as they lie, and then turned. */
static void gather_lines(const void *ctx, float *target, size_t target_stride, size_t line_first,
                         size_t line_count, size_t k_first, size_t k_count)
{
    enum { TERMS = 128 };
    const struct halves halves = *(const struct halves *)ctx;
    _Alignas(64) float lines[GM_GEMM_PANEL_MAX * TERMS];
    for (size_t k = 0; k < k_count; k += TERMS) {
        const size_t terms = gm_size_min(k_count - k, TERMS);
        for (size_t i = 0; i < line_count; i++) {
            const size_t at = (line_first + i) * halves.cols + k_first + k;
            prefetch(&halves, at + (k + TERMS < k_count ? TERMS : line_count * halves.cols - k),
                     TERMS);
            row_widen(&halves, at, terms, lines + i * TERMS);
        }
        halves.pack(target + k * target_stride, target_stride, lines, TERMS, 1, line_count, terms);
    }
}

static struct gm_gemm_operand halves_operand(const struct gm_cpu_call *call, bool transposed,
                                             struct halves *halves)
{
    *halves = (struct halves){.data = call->in[1],
                              .cols = (size_t)gm_tensor_cols(call->inputs[1]),
                              .dtype = call->inputs[1]->dtype,
                              .pack = call->gemm->pack};
    struct gm_gemm_operand o = operand(NULL, halves->cols, transposed);
    o.gather = transposed ? gather_lines : gather_terms;
    o.gather_ctx = halves;
    return o;
}

/* `halves` is where the right factor is described, if it needs that. */
static struct gm_gemm_batch batch_of(const struct gm_cpu_call *call, struct halves *halves)
{
    const struct gm_tensor_desc *a = call->inputs[0];
    const struct gm_tensor_desc *b = call->inputs[1];
    bool trans_a = call->node->attrs[0] != 0;
    bool trans_b = call->node->attrs[1] != 0;
    bool batched = call->node->attrs[2] != 0;
    size_t a_rows = (size_t)(batched ? a->dims[a->rank - 2] : gm_tensor_rows(a));
    size_t b_rows = (size_t)(batched ? b->dims[b->rank - 2] : gm_tensor_rows(b));
    size_t a_cols = (size_t)gm_tensor_cols(a);
    size_t b_cols = (size_t)gm_tensor_cols(b);

    struct gm_gemm_batch batch = {0};
    batch.first.m = trans_a ? a_cols : a_rows;
    batch.first.n = trans_b ? b_rows : b_cols;
    batch.first.k = trans_a ? a_rows : a_cols;
    batch.first.a = operand(call->in[0], a_cols, trans_a);
    batch.first.b = b->dtype != GM_DTYPE_F32 ? halves_operand(call, trans_b, halves)
                                             : operand(call->in[1], b_cols, trans_b);
    batch.first.c = call->out[0];
    batch.first.c_row_stride = batch.first.n;
    batch.first.bias = call->node->input_count == 3 ? call->in[2] : NULL;
    batch.first.addend = call->addend;
    batch.a_stride = a_rows * a_cols;
    batch.b_stride = b_rows * b_cols;
    batch.c_stride = batch.first.m * batch.first.n;
    uint64_t size = (uint64_t)batch.c_stride;
    batch.count = size == 0 ? 0 : (size_t)(gm_tensor_count(call->outputs) / size);
    return batch;
}

/* ---- few rows ---- */

enum {
    LANES = 16,
    FEW_ROWS_MAX = 64,          /* packing the right operand would take a good part of the time */
    TURNED_COLUMNS = 4 * LANES, /* of the result, per item */
};

/* Few rows times weights whose k lies side by side: the transpose is computed, which reads the
   weights once, where they lie, and packs the rows instead. */
static bool is_turned(const struct gm_gemm_batch *batch)
{
    const struct gm_gemm *gemm = &batch->first;
    return batch->count == 1 && gemm->b.gather == NULL && gemm->b.row_stride == 1 &&
           gemm->m <= FEW_ROWS_MAX && gemm->n >= FEW_ROWS_MAX && gemm->n % LANES == 0;
}

static struct gm_gemm_operand transpose(struct gm_gemm_operand o)
{
    return (struct gm_gemm_operand){
        .data = o.data, .row_stride = o.col_stride, .col_stride = o.row_stride};
}

/* The transpose of a product, (n, m) with whole vectors of rows. */
static struct gm_gemm turned_of(const struct gm_gemm *gemm, float *area)
{
    return (struct gm_gemm){.m = gemm->n,
                            .n = gemm->m,
                            .k = gemm->k,
                            .a = transpose(gemm->b),
                            .b = transpose(gemm->a),
                            .c = area,
                            .c_row_stride = (gemm->m + LANES - 1) / LANES * LANES};
}

/* What is left once the transpose is there. */
struct turn {
    const struct gm_gemm *gemm;
    gm_gemm_pack *pack;
    const float *transpose;
    size_t row_stride;
};

static void add_bias(float *c, size_t row_stride, size_t row_count, const float *bias, size_t count)
{
    for (size_t row = 0; row < row_count; row++) {
        float *y = c + row * row_stride;
        GM_INDEPENDENT
        for (size_t i = 0; i < count; i++)
            y[i] = gm_f32_canonical(y[i] + bias[i]);
    }
}

/* `count` sums from c[at] on, whose products are given. */
static void add_row(const struct gm_gemm *gemm, const float *product, size_t at, size_t count)
{
    for (size_t i = 0; i < count; i++)
        gemm->c[at + i] = gm_f32_canonical(gemm->addend[at + i] + product[i]);
}

/* Some columns of the result, from as many rows of the transpose: mostly this thread's own. Few
   rows at a time, so that lines of memory are whole before the cache needs their place. */
static void turn_columns(void *ctx, size_t item_index, size_t thread_index)
{
    const struct turn *turn = ctx;
    const struct gm_gemm *gemm = turn->gemm;
    const size_t first = item_index * TURNED_COLUMNS;
    const size_t count = gm_size_min(gemm->n - first, TURNED_COLUMNS);
    (void)thread_index;
    for (size_t row = 0; row < gemm->m; row += LANES) {
        const size_t rows = gm_size_min(gemm->m - row, LANES);
        const size_t at = row * gemm->c_row_stride + first;
        float products[LANES * TURNED_COLUMNS]; /* apart, as c may be the addend */
        float *c = gemm->addend != NULL ? products : gemm->c + at;
        const size_t stride = gemm->addend != NULL ? TURNED_COLUMNS : gemm->c_row_stride;
        turn->pack(c, stride, turn->transpose + first * turn->row_stride + row, turn->row_stride, 1,
                   count, rows);
        if (gemm->bias != NULL)
            add_bias(c, stride, rows, gemm->bias + first, count);
        for (size_t i = 0; gemm->addend != NULL && i < rows; i++)
            add_row(gemm, products + i * stride, at + i * gemm->c_row_stride, count);
    }
}

static void run_turned(const struct gm_cpu_call *call, const struct gm_gemm *gemm)
{
    float *area = (float *)(void *)call->scratch;
    struct gm_gemm turned = turned_of(gemm, area);
    gm_gemm_run(call->gemm, call->pool, area + turned.m * turned.c_row_stride, &turned);
    struct turn turn = {gemm, call->gemm->pack, area, turned.c_row_stride};
    gm_pool_run(call->pool, gm_size_divide_up(gemm->n, TURNED_COLUMNS), turn_columns, &turn);
}

/* ---- the operation ---- */

size_t GM_LEVEL(gm_cpu_matmul_scratch)(const struct gm_cpu_call *call)
{
    struct halves halves;
    struct gm_gemm_batch batch = batch_of(call, &halves);
    struct gm_gemm gemm = batch.first;
    size_t area_bytes = 0;
    if (call->node->int8)
        return gm_int8_workspace_bytes(gm_int8_kernels_get(call->ops->level),
                                       gm_pool_thread_count(call->pool), &gemm,
                                       gm_node_has_short_segments(call->node));
    if (is_turned(&batch)) {
        gemm = turned_of(&gemm, NULL);
        area_bytes = gemm.m * gemm.c_row_stride * sizeof(float);
    }
    return area_bytes + gm_gemm_workspace_bytes(call->gemm, gm_pool_thread_count(call->pool),
                                                gemm.m, gemm.n, gemm.k);
}

void GM_LEVEL(gm_cpu_matmul_run)(const struct gm_cpu_call *call)
{
    if (!call->node->int8 && GM_LEVEL(gm_cpu_matvec_try)(call))
        return;
    struct halves halves;
    struct gm_gemm_batch batch = batch_of(call, &halves);
    if (call->node->int8) {
        batch.first.finished = call->finished;
        batch.first.finished_ctx = call->finished_ctx;
        gm_int8_run(gm_int8_kernels_get(call->ops->level), call->gemm, call->pool, call->scratch,
                    &batch.first, gm_node_has_short_segments(call->node));
        return;
    }
    if (is_turned(&batch)) {
        run_turned(call, &batch.first);
        return;
    }
    _Atomic bool not_finite = false;
    batch.first.not_finite = call->all_finite != NULL ? &not_finite : NULL;
    batch.first.finished = batch.count == 1 ? call->finished : NULL;
    batch.first.finished_ctx = call->finished_ctx;
    if (batch.count == 1)
        gm_gemm_run(call->gemm, call->pool, call->scratch, &batch.first);
    else if (batch.count > 1)
        gm_gemm_run_batch(call->gemm, call->pool, call->scratch, &batch);
    if (call->all_finite != NULL)
        *call->all_finite = !atomic_load(&not_finite);
}
