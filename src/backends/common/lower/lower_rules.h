/* What the lowering rules are written with. A rule appends launches; a launch without work-items is
   left out. */
#ifndef GM_BACKENDS_COMMON_LOWER_LOWER_RULES_H
#define GM_BACKENDS_COMMON_LOWER_LOWER_RULES_H

#include "backends/common/lower/lower.h"

struct gm_lowering {
    const struct gm_node *node;
    const struct gm_tensor_desc *inputs[GM_OP_INPUTS_MAX];
    const struct gm_tensor_desc *outputs; /* consecutive */
    struct gm_lowered *out;
    struct gm_launch *open; /* the launch that arguments go to; NULL: it has no work-items */
    /* A product's right factor of 16 bits was widened first: input 1 is read from here. */
    bool widened;
    uint64_t widened_at;
};

typedef void gm_lower_rule(struct gm_lowering *l);

#define GM_OP(number, NAME, name) gm_lower_rule gm_lower_##name;
#include "foundations/tensors/op.def"
#include "foundations/tensors/op_plan.def"
#undef GM_OP

/* Copies words of an input to output 0. They keep their bits, also where they look like a NaN. */
void gm_lower_words_copy(struct gm_lowering *l, uint32_t input, uint64_t count, uint64_t from,
                         uint64_t to);

/* A matmul node's product, `batch` times: element (i, k) of a at i * row + k * col, of b (k, j) at
   k * row + j * col; `size` from matrix to matrix. */
struct gm_lower_operand {
    uint64_t row, col, size;
};

struct gm_lower_product {
    uint64_t m, n, k, batch;
    struct gm_lower_operand a, b;
    bool has_bias; /* input 2 */
};

struct gm_lower_product gm_lower_product(const struct gm_lowering *l);

/* Nothing is lowered yet. */
void gm_lowering_init(struct gm_lowering *l, const struct gm_node *node,
                      const struct gm_tensor_desc *values, struct gm_lowered *out);

/* A matmul's weights as f32, into scratch memory at `at`: `count` elements from `first` on, and the
   same of the rows below. A single run may span several rows. */
void gm_lower_widen(struct gm_lowering *l, uint64_t at, uint64_t first, uint64_t count,
                    uint64_t rows);
/* Takes back the launch that widens them, if there is one. Nothing else was lowered yet. */
void gm_lower_unwiden(struct gm_lowering *l);
/* GM_WEIGHTS_BF16, ... (kernels/num/quant.h) */
uint32_t gm_lower_weights_format(enum gm_dtype dtype);

/* Opens a launch; the calls below append its arguments in order. */
void gm_lower_launch(struct gm_lowering *l, enum gm_kernel kernel, uint64_t count, uint64_t rows);
/* A kernel with a role gets all fields of its struct (kernels/arguments.def) at once. */
void gm_lower_fields(struct gm_lowering *l, const void *args, size_t size_bytes);
struct gm_launch_arg gm_lower_input(const struct gm_lowering *l, uint32_t input);
void gm_lower_in(struct gm_lowering *l, uint32_t input);
void gm_lower_out(struct gm_lowering *l, uint32_t output);
void gm_lower_scratch(struct gm_lowering *l, uint64_t offset_bytes);
void gm_lower_roots(struct gm_lowering *l);
void gm_lower_u64(struct gm_lowering *l, uint64_t value);
void gm_lower_u32(struct gm_lowering *l, uint32_t value);
void gm_lower_f32(struct gm_lowering *l, float value);
/* The node's attribute `attr` as an f32, as a u64, as a u32. */
void gm_lower_attr_f32(struct gm_lowering *l, uint32_t attr);
void gm_lower_attr_u64(struct gm_lowering *l, uint32_t attr);
void gm_lower_attr_u32(struct gm_lowering *l, uint32_t attr);

/* Room for `count` 4-byte elements of scratch memory; returns its offset. */
uint64_t gm_lower_scratch_new(struct gm_lowering *l, uint64_t count);

/* Inputs first_input, ... in order, then every output: one item per element of output 0. */
void gm_lower_elementwise(struct gm_lowering *l, enum gm_kernel kernel, uint32_t input_count);

/* The levels of a sum above the first: `part` holds `count` block results in scratch memory; the
   last one goes to output `output`. +0 where count is 0. */
void gm_lower_sum_levels(struct gm_lowering *l, enum gm_kernel kernel, uint64_t part,
                         uint64_t count, uint32_t output);
/* Number of blocks of the Sum rule, of segments of the dot rule. */
uint64_t gm_lower_blocks(uint64_t count);
uint64_t gm_lower_segments(uint64_t count);
/* The last step of the dot rule: totals of `part` (segments, n) to output `output`. */
void gm_lower_totals(struct gm_lowering *l, uint64_t part, uint64_t segments, uint64_t n,
                     uint32_t output);
/* What an adamw node's kernel needs of its scalars; returns the offset in scratch memory. */
uint64_t gm_lower_adamw_constants(struct gm_lowering *l);
/* Adds a matmul's bias to output 0, if it has one. */
void gm_lower_matmul_bias(struct gm_lowering *l);
/* Output 0 (N, O, H, W) += input 2 (O). */
void gm_lower_conv_bias(struct gm_lowering *l);
/* Output `output`, all +0 bits. */
void gm_lower_zero(struct gm_lowering *l, uint32_t output);

/* Appends the arguments for GM_WINDOW_PARAMS (kernels/num/window.h). */
void gm_lower_window(struct gm_lowering *l);

/* `image` is the side that is pooled, `windows` the pooled one. */
void gm_lower_pool_shape(struct gm_lowering *l, const struct gm_tensor_desc *image,
                         const struct gm_tensor_desc *windows);

/* Inputs q, k, v, m, l, do and the dots, as the gradient kernels take them. */
void gm_lower_attention_grad_inputs(struct gm_lowering *l, uint64_t dots);

#endif
