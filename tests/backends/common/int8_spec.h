/* A reference implementation of the int8 matmul, written from docs/internals/numerics.md. It
   shares no code with the kernels. */
#ifndef GM_TESTS_BACKEND_INT8_SPEC_H
#define GM_TESTS_BACKEND_INT8_SPEC_H

#include <stddef.h>

struct spec_block {
    int codes[128];
    float scale;
};

/* Rotates and quantizes `count` elements of `x`, padded with zeros to a block of 128. */
struct spec_block spec_block_of(const float *x, size_t stride, size_t count);

/* Describes y (m, n) = a (m, k) . b + bias + addend. `bias` and `addend` may be NULL. */
struct spec_product {
    size_t m, n, k;
    const float *a, *b, *bias, *addend;
    size_t b_term, b_column; /* the strides of b along k and along n */
    bool of_weights;         /* a weight's gradient, whose a is stored as (k, m) */
};
void spec_multiply(const struct spec_product *p, float *y);

/* Fills a matrix with numbers of many magnitudes. With `odd`, some rows are zero, tiny or huge,
   have a NaN or an infinity, or quantize to the largest values. */
void spec_fill(float *x, size_t rows, size_t cols, unsigned seed, int odd);

#endif
