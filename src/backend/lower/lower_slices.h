/* A matmul with 16-bit or quantized weights widens them to f32 in scratch memory, which for a large
   model's head would take gigabytes. Such a matmul goes by slices of the result's columns. Every
   element is the same sum as before, so the bits do not change. */
#ifndef GM_BACKEND_LOWER_SLICES_H
#define GM_BACKEND_LOWER_SLICES_H

#include "backend/lower/lower.h"

/* Columns of the result per slice, by tuning->scratch_bytes. 0: the operation is lowered whole. */
uint64_t gm_lower_slice_width(const struct gm_tuning *tuning, const struct gm_node *node,
                              const struct gm_tensor_desc *values);

/* The `width` columns from `first` on, or as many as are left: their operands are fetched,
   multiplied, and the result is put in its place. Slices and their three stages run in order, and
   share their scratch memory. */
enum { GM_SLICE_STAGES = 3 };
void gm_lower_slice(const struct gm_tuning *tuning, const struct gm_node *node,
                    const struct gm_tensor_desc *values, uint64_t first, uint64_t width,
                    struct gm_lowered out[GM_SLICE_STAGES]);

#endif
