#include "foundations/tensors/quant.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/fpmode.h"
#include "kernels/num/quant.h"

enum { NF4_CODES = 16, F16_INF = 0x7c00 };

uint32_t gm_quant_block(enum gm_dtype dtype)
{
    assert(gm_dtype_is_quant(dtype));
    return dtype == GM_DTYPE_NF4 ? GM_NF4_BLOCK : GM_Q8_BLOCK;
}

uint32_t gm_quant_block_bytes(enum gm_dtype dtype)
{
    assert(gm_dtype_is_quant(dtype));
    return dtype == GM_DTYPE_NF4 ? GM_NF4_BLOCK_BYTES : GM_Q8_BLOCK_BYTES;
}

uint64_t gm_quant_size_bytes(enum gm_dtype dtype, uint64_t count)
{
    return count / gm_quant_block(dtype) * gm_quant_block_bytes(dtype);
}

struct gm_tensor_desc gm_quant_storage(const struct gm_tensor_desc *desc)
{
    const uint64_t row_bytes = gm_quant_size_bytes(desc->dtype, gm_tensor_cols(desc));
    return gm_tensor_desc_make(GM_DTYPE_BF16, 2, (uint64_t[]){gm_tensor_rows(desc), row_bytes / 2});
}

struct gm_tensor_desc gm_quant_decoded(const struct gm_tensor_desc *desc)
{
    struct gm_tensor_desc decoded = *desc;
    if (gm_dtype_is_quant(desc->dtype))
        decoded.dtype = GM_DTYPE_BF16;
    return decoded;
}

float gm_quant_nf4_value(uint32_t code)
{
    assert(code < NF4_CODES);
    return gm_bits_f32(gm_nf4_table[code]);
}

/* Returns the largest absolute value, or a NaN if there is one. Non-negative floats compare like
   their bit patterns. */
static float magnitude_max(const float *weights, uint32_t count)
{
    uint32_t most = 0;
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t bits = gm_f32_bits(weights[i]) & ~GM_F32_SIGN;
        most = bits > most ? bits : most;
    }
    return gm_bits_f32(most);
}

static bool nf4_encode(const float *restrict weights, uint8_t *restrict block)
{
    const float scale = magnitude_max(weights, GM_NF4_BLOCK);
    const float inverse = 1.0f / (scale > 1e-38f ? scale : 1e-38f);
    uint32_t codes[GM_NF4_BLOCK];
    for (uint32_t i = 0; i < GM_NF4_BLOCK; i++) {
        uint32_t below = 0;
        /* Unrolled, the midpoints are constants, and the outer loop runs in vector registers. */
#pragma GCC unroll 16
        for (uint32_t code = 1; code < NF4_CODES; code++)
            below += weights[i] * inverse >
                     (gm_quant_nf4_value(code - 1) + gm_quant_nf4_value(code)) * 0.5f;
        codes[i] = below;
    }
    memcpy(block, &scale, sizeof scale);
    for (size_t i = 0; i < GM_NF4_BLOCK / 2; i++)
        block[sizeof scale + i] = (uint8_t)(codes[2 * i] << 4 | codes[2 * i + 1]);
    return gm_f32_is_finite(scale);
}

/* Converts a non-negative f32 to f16, rounding to nearest with ties to even. */
static uint16_t f16_from_f32(float x)
{
    if (!(x < 65520.0f))
        return F16_INF;
    /* A subnormal result: adding 0.5 rounds x to f16's subnormal spacing of 2^-24. */
    if (x < 0x1p-14f)
        return (uint16_t)(gm_f32_bits(x + 0.5f) - gm_f32_bits(0.5f));
    const uint32_t bits = gm_f32_bits(x) - 0x38000000u;
    return (uint16_t)((bits + 0xfffu + (bits >> 13 & 1u)) >> 13);
}

static bool q8_encode(const float *restrict weights, uint8_t *restrict block)
{
    const float scale = magnitude_max(weights, GM_Q8_BLOCK) / 127.0f;
    const uint16_t half = f16_from_f32(scale);
    if (half == F16_INF)
        return false;
    /* A scale whose inverse is infinite is stored as zero, so its codes do not matter. */
    const float inverse = scale > 0x1p-128f ? 1.0f / scale : 0.0f;
    memcpy(block, &half, sizeof half);
    for (uint32_t i = 0; i < GM_Q8_BLOCK; i++) {
        const float x = weights[i] * inverse;
        const int32_t whole = (int32_t)x;
        const float rest = x - (float)whole; /* Ties round away from zero. */
        block[sizeof half + i] = (uint8_t)(whole + (rest >= 0.5f) - (rest <= -0.5f));
    }
    return true;
}

bool gm_quant_encode(enum gm_dtype dtype, const float *weights, uint64_t count, void *blocks)
{
    const uint32_t block = gm_quant_block(dtype);
    assert(count % block == 0);
    const uint64_t mode = gm_fpmode_enter();
    uint8_t *to = blocks;
    bool good = true;
    for (uint64_t i = 0; i < count && good; i += block, to += gm_quant_block_bytes(dtype))
        good = dtype == GM_DTYPE_NF4 ? nf4_encode(weights + i, to) : q8_encode(weights + i, to);
    gm_fpmode_restore(mode);
    return good;
}

void gm_quant_nf4_blocks_pack(const uint8_t *codes, const float *scales, uint64_t count,
                              void *blocks)
{
    assert(count % GM_NF4_BLOCK == 0);
    uint8_t *to = blocks;
    for (uint64_t b = 0; b < count / GM_NF4_BLOCK; b++, to += GM_NF4_BLOCK_BYTES) {
        memcpy(to, &scales[b], sizeof(float));
        memcpy(to + sizeof(float), codes + b * (GM_NF4_BLOCK / 2), GM_NF4_BLOCK / 2);
    }
}

static void nf4_decode(const uint8_t *block, uint32_t first, uint32_t count, uint16_t *out)
{
    float scale;
    uint16_t values[NF4_CODES];
    memcpy(&scale, block, sizeof scale);
    for (uint32_t code = 0; code < NF4_CODES; code++)
        values[code] = (uint16_t)(gm_f32_bits(gm_nf4_weight(code, scale)) >> 16);
    for (uint32_t i = first; i < first + count; i++)
        *out++ = values[block[sizeof scale + i / 2] >> (i % 2 == 0 ? 4 : 0) & 15];
}

static void q8_decode(const uint8_t *block, uint32_t first, uint32_t count, uint16_t *out)
{
    uint16_t half;
    memcpy(&half, block, sizeof half);
    const float scale = gm_f32_from_half(half, 1);
    const uint8_t *codes = block + sizeof half + first;
    for (uint32_t i = 0; i < count; i++)
        out[i] = (uint16_t)(gm_f32_bits(gm_q8_weight(codes[i], scale)) >> 16);
}

void gm_quant_decode(enum gm_dtype dtype, const void *blocks, uint64_t first, uint64_t count,
                     uint16_t *out)
{
    const uint32_t block = gm_quant_block(dtype);
    const uint64_t mode = gm_fpmode_enter();
    const uint8_t *from = (const uint8_t *)blocks + gm_quant_size_bytes(dtype, first);
    for (uint32_t at = (uint32_t)(first % block); count > 0; at = 0) {
        const uint32_t some = count < block - at ? (uint32_t)count : block - at;
        if (dtype == GM_DTYPE_NF4)
            nf4_decode(from, at, some, out);
        else
            q8_decode(from, at, some, out);
        from += gm_quant_block_bytes(dtype);
        out += some;
        count -= some;
    }
    gm_fpmode_restore(mode);
}
