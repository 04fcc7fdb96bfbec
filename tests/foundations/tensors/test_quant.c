/* Compares our weight quantization with the results of bitsandbytes and gguf for the same
   numbers. */
#include "foundations/tensors/quant.h"
#include "gm_test.h"

#include <math.h>
#include <string.h>

enum { COUNT = 64 * 256 };

static float weights[COUNT];
static uint8_t blocks[COUNT * 2];
static uint16_t decoded[COUNT];

static uint32_t fnv1a(const void *data, uint64_t size_bytes)
{
    uint32_t hash = 2166136261u;
    for (uint64_t i = 0; i < size_bytes; i++)
        hash = (hash ^ ((const uint8_t *)data)[i]) * 16777619u;
    return hash;
}

/* Quantizes and decodes test data, whose blocks have 40 different magnitudes, and one only
   zeros. */
static void encode(enum gm_dtype dtype)
{
    uint32_t state = 1;
    for (int i = 0; i < COUNT; i++) {
        state = state * 1664525u + 1013904223u;
        const float power = (float)(UINT64_C(1) << (i / 64 % 40)) * 0x1p-36f;
        weights[i] = i / 64 == 3 ? 0.0f : (float)((int)(state >> 22) - 512) * power;
    }
    cr_assert(gm_quant_encode(dtype, weights, COUNT, blocks));
    gm_quant_decode(dtype, blocks, 0, COUNT, decoded);
}

/* The hashes are of quantize_4bit's and dequantize_4bit's results in bitsandbytes 0.50.2. */
Test(quant, nf4_has_the_bits_of_bitsandbytes)
{
    encode(GM_DTYPE_NF4);
    cr_assert_eq(fnv1a(blocks, gm_quant_size_bytes(GM_DTYPE_NF4, COUNT)), 0x10934c44u);
    cr_assert_eq(fnv1a(decoded, sizeof decoded), 0x058ab5deu);
}

/* The hashes are of the results of gguf 0.19.0's quantize and dequantize, the latter rounded to
   bf16 by PyTorch. */
Test(quant, q8_has_the_bits_of_gguf)
{
    encode(GM_DTYPE_Q8);
    cr_assert_eq(fnv1a(blocks, gm_quant_size_bytes(GM_DTYPE_Q8, COUNT)), 0xd4636454u);
    cr_assert_eq(fnv1a(decoded, sizeof decoded), 0x544613e7u);
}

Test(quant, any_range_decodes_as_in_the_whole)
{
    for (enum gm_dtype dtype = GM_DTYPE_NF4; dtype <= GM_DTYPE_Q8; dtype++) {
        encode(dtype);
        for (uint64_t first = 2000; first < 2070; first++) {
            uint16_t part[140];
            const uint64_t count = first * 7 % 140;
            gm_quant_decode(dtype, blocks, first, count, part);
            cr_assert(memcmp(part, decoded + first, count * 2) == 0);
        }
    }
}

Test(quant, given_codes_and_scales_make_the_same_blocks)
{
    encode(GM_DTYPE_NF4);
    uint8_t codes[64], again[72];
    float scales[2];
    for (size_t b = 0; b < 2; b++) {
        memcpy(&scales[b], blocks + 36 * b, 4);
        memcpy(codes + 32 * b, blocks + 36 * b + 4, 32);
    }
    gm_quant_nf4_blocks_pack(codes, scales, 128, again);
    cr_assert_arr_eq(again, blocks, sizeof again);
}

Test(quant, weights_that_no_block_holds_are_refused)
{
    const float bad[] = {NAN, -INFINITY, 1e7f};
    for (size_t i = 0; i < 3; i++) {
        weights[100] = bad[i];
        cr_assert_not(gm_quant_encode(GM_DTYPE_Q8, weights, 128, blocks));
        cr_assert_eq(gm_quant_encode(GM_DTYPE_NF4, weights, 128, blocks), i == 2);
    }
}

Test(quant, a_tensor_is_a_matrix_of_whole_blocks)
{
    struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_NF4, 2, (uint64_t[]){20, 4096});
    struct gm_tile_layout layout;
    cr_assert(gm_tensor_desc_valid(&desc));
    cr_assert_eq(gm_tensor_size_bytes(&desc), 46080);
    cr_assert_eq(gm_tensor_layout(&desc, &layout, NULL), GM_OK);
    cr_assert_eq(layout.data_bytes, 46080);
    cr_assert_eq(layout.tile_count, 72);
    desc.dims[1] = 96;
    cr_assert_not(gm_tensor_desc_valid(&desc));
    desc.dtype = GM_DTYPE_Q8;
    cr_assert(gm_tensor_desc_valid(&desc));
    desc = gm_tensor_desc_make(GM_DTYPE_Q8, 3, (uint64_t[]){2, 64, 64});
    cr_assert_not(gm_tensor_desc_valid(&desc));
}
