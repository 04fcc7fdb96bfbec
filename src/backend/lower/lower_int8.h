/* The launches of a matmul under int8/1. */
#ifndef GM_BACKEND_LOWER_INT8_H
#define GM_BACKEND_LOWER_INT8_H

#include "backend/lower/lower_rules.h"

/* It takes every node that is marked `int8`, under any tuning. */
bool gm_lower_int8(const struct gm_tuning *tuning, struct gm_lowering *l);
/* The size of a quantized operand, with its scales. */
uint64_t gm_lower_int8_words(uint64_t lines, uint64_t terms);
/* Quantizes input 0, and returns where its codes are in scratch memory. */
uint64_t gm_lower_int8_left(const struct gm_tuning *tuning, struct gm_lowering *l);

#endif
