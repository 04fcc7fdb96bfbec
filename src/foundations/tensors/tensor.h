/* What a tensor is: an element type and a static shape, row-major, without strides. Views and
   layouts are operations, so that a tensor root (trust/merkle/root.h) depends on nothing but this.
 */
#ifndef GM_TENSORS_TENSOR_H
#define GM_TENSORS_TENSOR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "foundations/base/status.h"
#include "foundations/trust/merkle/tile.h"

/* Numbers are stable: they are part of programs and trace records. */
enum gm_dtype {
    GM_DTYPE_F32 = 1,
    GM_DTYPE_U32 = 2,
    GM_DTYPE_U16 = 3,
    GM_DTYPE_U8 = 4,
    GM_DTYPE_BF16 = 5, /* these two: weights as they are published, which some operations read */
    GM_DTYPE_F16 = 6,
    GM_DTYPE_NF4 = 7, /* these two: quantized weights in blocks (tensors/quant.h), for matmul */
    GM_DTYPE_Q8 = 8,
};

enum { GM_RANK_MAX = 8 };

/* rank 0 is not used: a scalar is (1). A dimension may be 0: the tensor is then empty. */
struct gm_tensor_desc {
    enum gm_dtype dtype;
    uint32_t rank;
    uint64_t dims[GM_RANK_MAX]; /* dims[rank] and beyond are 0 */
};

/* A tensor in host memory that somebody else owns. */
struct gm_tensor {
    struct gm_tensor_desc desc;
    void *data;
};

/* 4, 2 or 1; 0 for an unknown type. Of a quantized type it is 2, the size of a decoded weight: use
   gm_tensor_size_bytes and gm_tensor_row_bytes for what is stored. */
size_t gm_dtype_size_bytes(enum gm_dtype dtype);
/* BF16 or F16. */
bool gm_dtype_is_half(enum gm_dtype dtype);
/* `count` elements of such a type as f32, exactly. */
void gm_halves_widen(enum gm_dtype dtype, const void *halves, uint64_t count, float *out);
/* NF4 or Q8. */
bool gm_dtype_is_quant(enum gm_dtype dtype);
const char *gm_dtype_name(enum gm_dtype dtype);

struct gm_tensor_desc gm_tensor_desc_make(enum gm_dtype dtype, uint32_t rank, const uint64_t *dims);

/* Known type, rank 1 to 8, zero tail, and a size that fits 2^48 bytes. A quantized tensor has
   rank 2 and whole blocks in a row. */
bool gm_tensor_desc_valid(const struct gm_tensor_desc *desc);
bool gm_tensor_desc_equal(const struct gm_tensor_desc *a, const struct gm_tensor_desc *b);

/* For valid descriptions these cannot overflow. rows = product of the leading dimensions, cols =
   last dimension. */
uint64_t gm_tensor_count(const struct gm_tensor_desc *desc);
uint64_t gm_tensor_size_bytes(const struct gm_tensor_desc *desc);
uint64_t gm_tensor_row_bytes(const struct gm_tensor_desc *desc);
uint64_t gm_tensor_rows(const struct gm_tensor_desc *desc);
uint64_t gm_tensor_cols(const struct gm_tensor_desc *desc);

/* How its bytes lie in its blob. Of a quantized tensor, the layout's columns count pairs of bytes.
 */
enum gm_status gm_tensor_layout(const struct gm_tensor_desc *desc, struct gm_tile_layout *layout,
                                struct gm_error *err) GM_MUST_USE;
/* The same for a valid description, whose size fits. */
struct gm_tile_layout gm_tensor_layout_of(const struct gm_tensor_desc *desc);

/* "f32 (4, 128, 768)" into the caller's buffer; returns `out`. */
enum { GM_TENSOR_TEXT_CHARS = 224 };
char *gm_tensor_desc_text(char out[GM_TENSOR_TEXT_CHARS], const struct gm_tensor_desc *desc);

#endif
