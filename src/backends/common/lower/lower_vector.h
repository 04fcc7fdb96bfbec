/* Rules for CPUs behind OpenCL: kernels of kernels/vector. */
#ifndef GM_BACKENDS_COMMON_LOWER_LOWER_VECTOR_H
#define GM_BACKENDS_COMMON_LOWER_LOWER_VECTOR_H

#include "backends/common/lower/lower_rules.h"

/* False: the plain kernels are to run. */
bool gm_lower_vector_matmul(const struct gm_tuning *tuning, struct gm_lowering *l);
bool gm_lower_vector_attention(const struct gm_tuning *tuning, struct gm_lowering *l);
bool gm_lower_vector_attention_grad(const struct gm_tuning *tuning, struct gm_lowering *l);
bool gm_lower_vector_sum_rows(const struct gm_tuning *tuning, struct gm_lowering *l);
bool gm_lower_vector_layernorm_grad_w(const struct gm_tuning *tuning, struct gm_lowering *l);
/* Any elementwise operation. */
bool gm_lower_vector_map(const struct gm_tuning *tuning, struct gm_lowering *l);
bool gm_lower_vector_adamw(const struct gm_tuning *tuning, struct gm_lowering *l);

#endif
