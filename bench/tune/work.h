/* What a device is measured by: one operation as a program, and that program ready to run. */
#ifndef GM_BENCH_TUNE_WORK_H
#define GM_BENCH_TUNE_WORK_H

#include "backends/common/exec.h"

struct work {
    enum gm_op op;
    uint32_t input_count;
    struct gm_tensor_desc inputs[GM_OP_INPUTS_MAX];
    uint64_t attrs[GM_OP_ATTRS_MAX];
    char text[64]; /* "matmul NT 1024 x 768 x 768" */
};

/* y (m, n) = a . b; a transposed operand lies as (k, m) or (n, k). */
struct work work_product(bool a_transposed, bool b_transposed, uint64_t m, uint64_t n, uint64_t k);
/* Causal, of one sequence. `op` is GM_OP_ATTENTION or GM_OP_ATTENTION_GRAD. */
struct work work_attention(enum gm_op op, uint64_t t_count, uint64_t heads, uint64_t head_dim);

struct running {
    struct gm_device *device;
    struct gm_program *program;
    struct gm_exec *exec;
    struct gm_buffer *in[GM_OP_INPUTS_MAX], *out[GM_OP_OUTPUTS_MAX];
};

/* The same values on every device. Free with running_fini, after failure too. */
enum gm_status running_init(struct running *r, struct gm_device *device, const struct work *work,
                            struct gm_error *err) GM_MUST_USE;
void running_fini(struct running *r);
/* Computes it so many times; blocks. */
enum gm_status running_run(struct running *r, uint32_t times, struct gm_error *err) GM_MUST_USE;
/* How many values of the last run differ in a bit. */
enum gm_status running_compare(struct running *a, struct running *b, uint64_t *differing,
                               struct gm_error *err) GM_MUST_USE;

#endif
