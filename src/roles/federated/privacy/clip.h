/* Gradient clipping and summation in integers, so that one person changes the sum by an L2 norm of
   GM_CLIP_UNIT at most, whatever is in their data or in the weights. */
#ifndef GM_FEDERATED_PRIVACY_CLIP_H
#define GM_FEDERATED_PRIVACY_CLIP_H

#include <stdint.h>

enum { GM_CLIP_UNIT = 1 << 20 };

/* Adds one person's gradient to the sums. It is rounded to integers in which `clip` is
   GM_CLIP_UNIT, and then clipped to that L2 norm. Values that are not finite count as 0. */
void gm_clip_add(int64_t *sums, const float *gradient, uint64_t count, double clip);
/* Converts an integer sum back to the gradient's scale. */
float gm_clip_sum_to_float(int64_t sum, double clip);

#endif
