#include "training/model/safetensors/safetensors_types.h"
#include "kernels/dialect.h"

#include <assert.h>
#include <string.h>

static const struct {
    const char *name;
    size_t size_bytes;
} types[GM_SAFETENSORS_TYPE_COUNT] = {
    [GM_SAFETENSORS_F32] = {"F32", 4},   [GM_SAFETENSORS_F16] = {"F16", 2},
    [GM_SAFETENSORS_BF16] = {"BF16", 2}, [GM_SAFETENSORS_F64] = {"F64", 8},
    [GM_SAFETENSORS_U32] = {"U32", 4},   [GM_SAFETENSORS_U16] = {"U16", 2},
    [GM_SAFETENSORS_U8] = {"U8", 1},     [GM_SAFETENSORS_I64] = {"I64", 8},
    [GM_SAFETENSORS_U64] = {"U64", 8},   [GM_SAFETENSORS_I32] = {"I32", 4},
    [GM_SAFETENSORS_I16] = {"I16", 2},   [GM_SAFETENSORS_I8] = {"I8", 1},
    [GM_SAFETENSORS_BOOL] = {"BOOL", 1},
};

const char *gm_safetensors_type_name(enum gm_safetensors_type type)
{
    return types[type].name;
}

size_t gm_safetensors_type_bytes(enum gm_safetensors_type type)
{
    return types[type].size_bytes;
}

bool gm_safetensors_type_is_float(enum gm_safetensors_type type)
{
    return type == GM_SAFETENSORS_F32 || type == GM_SAFETENSORS_F16 ||
           type == GM_SAFETENSORS_BF16 || type == GM_SAFETENSORS_F64;
}

/* IEEE binary16: 1 sign, 5 exponent, 10 fraction bits. Every value is an f32. */
static float f32_from_f16(uint32_t half)
{
    uint32_t sign = (half & 0x8000u) << 16;
    uint32_t exponent = half >> 10 & 0x1f;
    uint32_t fraction = half & 0x3ff;
    if (exponent == 0x1f)
        return gm_bits_f32(sign | 0x7f800000u | fraction << 13);
    if (exponent != 0)
        return gm_bits_f32(sign | (exponent + 112) << 23 | fraction << 13);
    float magnitude = (float)fraction * 0x1p-24f;
    return sign != 0 ? -magnitude : magnitude;
}

static float f32_from_f64(uint64_t bits)
{
    double value;
    memcpy(&value, &bits, sizeof value);
    return (float)value; /* rounds to nearest even; too large becomes infinity */
}

/* Most published weights are bf16. Whole groups of a fixed size let compilers use vectors. */
static size_t bf16_groups_widen(const uint8_t *restrict bytes, size_t count, float *restrict out)
{
    enum { GROUP = 16 };
    for (size_t first = 0; first + GROUP <= count; first += GROUP) {
        uint16_t halves[GROUP];
        memcpy(halves, bytes + 2 * first, sizeof halves);
        for (size_t i = 0; i < GROUP; i++)
            out[first + i] = gm_bits_f32((uint32_t)halves[i] << 16);
    }
    return count - count % GROUP;
}

void gm_safetensors_to_f32(enum gm_safetensors_type type, const uint8_t *bytes, size_t count,
                           float *out)
{
    assert(gm_safetensors_type_is_float(type));
    const size_t done = type == GM_SAFETENSORS_BF16 ? bf16_groups_widen(bytes, count, out) : 0;
    for (size_t i = done; i < count; i++) {
        if (type == GM_SAFETENSORS_F32)
            out[i] = gm_bits_f32(gm_load_u32(bytes + 4 * i));
        else if (type == GM_SAFETENSORS_F64)
            out[i] = f32_from_f64(gm_load_u64(bytes + 8 * i));
        else {
            uint32_t half = bytes[2 * i] | (uint32_t)bytes[2 * i + 1] << 8;
            out[i] = type == GM_SAFETENSORS_F16 ? f32_from_f16(half) : gm_bits_f32(half << 16);
        }
    }
}
