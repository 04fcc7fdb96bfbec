/* Lowers a product of an int8 profile to kernel launches. */
#ifndef GM_BACKENDS_COMMON_LOWER_LOWER_INT8_H
#define GM_BACKENDS_COMMON_LOWER_LOWER_INT8_H

#include "backends/common/lower/lower_rules.h"

/* Lowers a matmul or a convolution that is marked `int8`. It accepts every such node on any device,
   so it always returns true. */
bool gm_lower_int8(const struct gm_tuning *tuning, struct gm_lowering *l);
/* Returns the size in 32-bit words of a quantized operand with its scales. The operand has `lines`
   rows or columns, each of `terms` elements along K. */
uint64_t gm_lower_int8_operand_words(uint64_t lines, uint64_t terms);
/* Adds a launch that quantizes the left operand, and returns the result's offset in scratch memory.
 */
uint64_t gm_lower_int8_left_quantize(const struct gm_tuning *tuning, struct gm_lowering *l);

#endif
