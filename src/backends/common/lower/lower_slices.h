/* A matmul with 16-bit or quantized weights widens them to f32 in scratch memory, which for a large
   model's head would take gigabytes. Such a matmul is therefore computed in slices of the result's
   columns. Every element is still the same sum, so the bits do not change. */
#ifndef GM_BACKENDS_COMMON_LOWER_LOWER_SLICES_H
#define GM_BACKENDS_COMMON_LOWER_LOWER_SLICES_H

#include "backends/common/lower/lower.h"

/* Returns how many result columns a slice may have, given tuning->scratch_bytes, or 0 if the
   operation needs no slicing. */
uint64_t gm_lower_slice_width(const struct gm_tuning *tuning, const struct gm_node *node,
                              const struct gm_tensor_desc *values);

/* Lowers one slice: `width` columns from `first` on, or as many as are left. Its three stages fetch
   the operands, multiply them, and copy the product into the output. Slices and stages must run in
   order, because they share scratch memory. */
enum { GM_SLICE_STAGES = 3 };
void gm_lower_slice(const struct gm_tuning *tuning, const struct gm_node *node,
                    const struct gm_tensor_desc *values, uint64_t first, uint64_t width,
                    struct gm_lowered out[GM_SLICE_STAGES]);

#endif
