/* int8/1 as docs/internals/numerics.md words it. It shares no line with the kernels. */
#ifndef GM_TESTS_BACKEND_INT8_SPEC_H
#define GM_TESTS_BACKEND_INT8_SPEC_H

#include <stddef.h>

struct spec_block {
    int codes[128];
    float scale;
};

/* Of the first `count` terms from x on. */
struct spec_block spec_block_of(const float *x, size_t stride, size_t count);

/* y (m, n) = a (m, k) . b + bias + addend, where the last two may be NULL. */
struct spec_product {
    size_t m, n, k;
    const float *a, *b, *bias, *addend;
    size_t b_term, b_column; /* strides */
};
void spec_multiply(const struct spec_product *p, float *y);

/* Rows of `cols` numbers of many sizes. With `odd`, some rows are zero, tiny, huge, or have NaN, an
   infinity or the largest codes. */
void spec_fill(float *x, size_t rows, size_t cols, unsigned seed, int odd);

#endif
