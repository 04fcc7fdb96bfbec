#include "int8_spec.h"

#include <math.h>
#include <stdint.h>
#include <stdlib.h>

static float sign_of(unsigned i)
{
    return __builtin_popcount(i & i >> 1) % 2 != 0 ? -1.0f : 1.0f;
}

struct spec_block spec_block_of(const float *x, size_t stride, size_t count)
{
    struct spec_block block = {.scale = 0};
    float v[128], m = 0;
    for (unsigned i = 0; i < 128; i++)
        v[i] = sign_of(i) * (i < count ? x[i * stride] : 0.0f);
    for (unsigned w = 1; w < 128; w *= 2) {
        for (unsigned i = 0; i < 128; i++) {
            if ((i & w) != 0)
                continue;
            const float sum = v[i] + v[i + w];
            v[i + w] = v[i] - v[i + w];
            v[i] = sum;
        }
    }
    for (unsigned i = 0; i < 128; i++) {
        if (!isfinite(v[i]))
            return (struct spec_block){.scale = NAN};
        m = fmaxf(m, fabsf(v[i]));
    }
    if (m < 0x1p-100f)
        return block;
    for (unsigned i = 0; i < 128; i++)
        block.codes[i] = (int)nearbyintf(v[i] * (127.0f / m));
    block.scale = m * (float)(1 / (127 * sqrt(128)));
    return block;
}

static struct spec_block *blocks_new(const float *x, size_t lines, size_t line_stride, size_t k,
                                     size_t term_stride)
{
    const size_t count = (k + 127) / 128;
    struct spec_block *blocks = malloc(lines * count * sizeof *blocks);
    if (blocks == NULL)
        abort();
    for (size_t i = 0; i < lines * count; i++) {
        const size_t first = i % count * 128;
        blocks[i] = spec_block_of(x + i / count * line_stride + first * term_stride, term_stride,
                                  k - first);
    }
    return blocks;
}

static float dot(const struct spec_block *a, const struct spec_block *b, size_t count,
                 size_t segment)
{
    float total = 0, chain = 0;
    for (size_t n = 0; n < count; n++) {
        int sum = 0;
        for (int i = 0; i < 128; i++)
            sum += a[n].codes[i] * b[n].codes[i];
        chain = fmaf((float)sum, a[n].scale * b[n].scale, chain);
        if (n % segment == segment - 1 || n + 1 == count)
            total += chain, chain = 0;
    }
    return total;
}

void spec_multiply(const struct spec_product *p, float *y)
{
    const size_t count = (p->k + 127) / 128;
    struct spec_block *a = p->of_weights ? blocks_new(p->a, p->m, 1, p->k, p->m)
                                         : blocks_new(p->a, p->m, p->k, p->k, 1);
    struct spec_block *b = blocks_new(p->b, p->n, p->b_column, p->k, p->b_term);
    for (size_t at = 0; at < p->m * p->n; at++) {
        float x =
            dot(a + at / p->n * count, b + at % p->n * count, count, p->of_weights ? 8 : 1024);
        x = p->bias != NULL ? x + p->bias[at % p->n] : x;
        x = p->addend != NULL ? x + p->addend[at] : x;
        y[at] = isnan(x) ? NAN : x;
    }
    free(a);
    free(b);
}

void spec_fill(float *x, size_t rows, size_t cols, unsigned seed, int odd)
{
    static const float sizes[] = {1, 1, 0, 0x1p-104f, 0x1p-68f, 0x1p62f, 0x1p124f, 1, 1, 1, 1};
    uint64_t state = seed;
    for (size_t at = 0; at < rows * cols; at++) {
        const size_t kind = odd ? at / cols % (sizeof sizes / sizeof *sizes) : 0, col = at % cols;
        state = state * 6364136223846793005u + 1442695040888963407u;
        x[at] = ldexpf((float)(int32_t)(state >> 32), -31 - (int)(state >> 20 & 7)) * sizes[kind];
        /* One spike per block makes every quantized value +-127 after the rotation. */
        if (kind == 1)
            x[at] = col % 128 == 0 ? -3.0f : 0.0f;
        if ((kind == 7 || kind == 8) && col == cols / 2)
            x[at] = kind == 7 ? INFINITY : NAN;
    }
}
