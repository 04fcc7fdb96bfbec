/* Matrix multiplication by the gemm engine. */
#include <stdatomic.h>
#include <string.h>

#include "backends/cpu/gemm_level.h"
#include "backends/cpu/level_fast.h"
#include "backends/cpu/level_matvec.h"
#include "base/size.h"
#include "kernels/num/quant.h"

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
    const uint16_t *data;
    size_t line_stride, k_stride; /* in weights */
    enum gm_dtype dtype;
};

static void widen(const void *ctx, float *target, size_t target_stride, size_t line_first,
                  size_t line_count, size_t k_first, size_t k_count)
{
    const struct halves *halves = ctx;
    const size_t stride = halves->line_stride;
    const gm_u32 is_f16 = halves->dtype == GM_DTYPE_F16;
    for (size_t k = 0; k < k_count; k++) {
        const uint16_t *from =
            halves->data + (k_first + k) * halves->k_stride + line_first * stride;
        float *to = target + k * target_stride;
        GM_INDEPENDENT
        for (size_t i = 0; i < line_count; i++)
            to[i] = gm_f32_from_half(from[i * stride], is_f16);
    }
}

/* Weights [first, end) of one block go to every `step`th float. */
static GM_INLINE void nf4_decode(const uint8_t *block, size_t first, size_t end, float *to,
                                 size_t step)
{
    float scale, values[16];
    memcpy(&scale, block, sizeof scale);
    GM_INDEPENDENT
    for (gm_u32 code = 0; code < 16; code++)
        values[code] = gm_nf4_weight(code, scale);
    const uint8_t *codes = block + sizeof scale + first / 2;
    size_t count = end - first;
    if (first % 2 != 0) {
        *to = values[*codes++ & 15];
        to += step;
        count--;
    }
    for (size_t i = 0; i < count / 2; i++) {
        const size_t pair = codes[i];
        to[2 * i * step] = values[pair >> 4];
        to[(2 * i + 1) * step] = values[pair & 15];
    }
    if (count % 2 != 0)
        to[(count - 1) * step] = values[codes[count / 2] >> 4];
}

static GM_INLINE void q8_decode(const uint8_t *block, size_t first, size_t end, float *to,
                                size_t step)
{
    uint16_t half;
    float values[GM_Q8_BLOCK];
    memcpy(&half, block, sizeof half);
    const float scale = gm_f32_from_half(half, 1);
    GM_INDEPENDENT
    for (size_t i = 0; i < GM_Q8_BLOCK; i++)
        values[i] = gm_q8_weight(block[sizeof half + i], scale);
    for (size_t i = first; i < end; i++)
        to[(i - first) * step] = values[i];
}

/* `count` weights of one row, from weight `at` of the matrix on. */
static GM_INLINE void row_decode(const struct halves *halves, size_t at, size_t count, float *to,
                                 size_t step)
{
    const uint8_t *data = (const uint8_t *)halves->data;
    for (size_t some = 0; count > 0; at += some, count -= some, to += some * step) {
        if (halves->dtype == GM_DTYPE_NF4) {
            const size_t first = at % GM_NF4_BLOCK;
            some = gm_size_min(count, GM_NF4_BLOCK - first);
            nf4_decode(data + at / GM_NF4_BLOCK * GM_NF4_BLOCK_BYTES, first, first + some, to,
                       step);
        } else {
            const size_t first = at % GM_Q8_BLOCK;
            some = gm_size_min(count, GM_Q8_BLOCK - first);
            q8_decode(data + at / GM_Q8_BLOCK * GM_Q8_BLOCK_BYTES, first, first + some, to, step);
        }
    }
}

static void dequantize(const void *ctx, float *target, size_t target_stride, size_t line_first,
                       size_t line_count, size_t k_first, size_t k_count)
{
    const struct halves *halves = ctx;
    const size_t at = line_first * halves->line_stride + k_first * halves->k_stride;
    if (halves->line_stride == 1) {
        for (size_t k = 0; k < k_count; k++)
            row_decode(halves, at + k * halves->k_stride, line_count, target + k * target_stride,
                       1);
        return;
    }
    /* Few terms of all lines at a time, so that what is written stays in the first cache. */
    for (size_t k = 0; k < k_count; k += GM_NF4_BLOCK) {
        for (size_t i = 0; i < line_count; i++)
            row_decode(halves, at + i * halves->line_stride + k,
                       gm_size_min(k_count - k, GM_NF4_BLOCK), target + k * target_stride + i,
                       target_stride);
    }
}

static struct gm_gemm_operand halves_operand(const struct gm_cpu_call *call, bool transposed,
                                             struct halves *halves)
{
    const size_t cols = (size_t)gm_tensor_cols(call->inputs[1]);
    *halves = (struct halves){.data = call->in[1],
                              .line_stride = transposed ? cols : 1,
                              .k_stride = transposed ? 1 : cols,
                              .dtype = call->inputs[1]->dtype};
    return (struct gm_gemm_operand){.gather = gm_dtype_is_quant(halves->dtype) ? dequantize : widen,
                                    .gather_ctx = halves};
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
    batch.first.epilogue = call->epilogue;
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

/* The epilogue of `count` elements from c[at] on, whose products are given. */
static void finish_row(const struct gm_gemm *gemm, const float *product, size_t at, size_t count)
{
    const float *addend = gemm->epilogue->addend;
    for (size_t i = 0; i < count; i++) {
        const float scaled = product[i] * gemm->epilogue->scale;
        gemm->c[at + i] = gm_f32_canonical(addend != NULL ? addend[at + i] + scaled : scaled);
    }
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
        float *c = gemm->epilogue != NULL ? products : gemm->c + at;
        const size_t stride = gemm->epilogue != NULL ? TURNED_COLUMNS : gemm->c_row_stride;
        turn->pack(c, stride, turn->transpose + first * turn->row_stride + row, turn->row_stride, 1,
                   count, rows);
        if (gemm->bias != NULL)
            add_bias(c, stride, rows, gemm->bias + first, count);
        for (size_t i = 0; gemm->epilogue != NULL && i < rows; i++)
            finish_row(gemm, products + i * stride, at + i * gemm->c_row_stride, count);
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
    if (is_turned(&batch)) {
        gemm = turned_of(&gemm, NULL);
        area_bytes = gemm.m * gemm.c_row_stride * sizeof(float);
    }
    return area_bytes + gm_gemm_workspace_bytes(call->gemm, gm_pool_thread_count(call->pool),
                                                gemm.m, gemm.n, gemm.k);
}

void GM_LEVEL(gm_cpu_matmul_run)(const struct gm_cpu_call *call)
{
    if (GM_LEVEL(gm_cpu_matvec_try)(call))
        return;
    struct halves halves;
    struct gm_gemm_batch batch = batch_of(call, &halves);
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
