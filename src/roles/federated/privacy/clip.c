#include "roles/federated/privacy/clip.h"

#include <math.h>

enum { RATIO_BITS = 30 };
/* Each element is clamped to 4,096 times the clipping norm, so that products stay below 2^63. */
static const double WHOLE_MAX = (double)(INT64_C(1) << 32);
/* The computed norm is enlarged by more than the rounding error of a sum of 2^30 squares. */
static const double LENGTH_SLACK = 1 + 1e-6;

static int64_t to_fixed_point(float value, double scale)
{
    if (!isfinite(value))
        return 0;
    return (int64_t)rint(fmin(fmax(value * scale, -WHOLE_MAX), WHOLE_MAX));
}

void gm_clip_add(int64_t *sums, const float *gradient, uint64_t count, double clip)
{
    const double scale = GM_CLIP_UNIT / clip;
    const int64_t one = INT64_C(1) << RATIO_BITS;
    double squares = 0;
    for (uint64_t i = 0; i < count; i++) {
        const double number = (double)to_fixed_point(gradient[i], scale);
        squares += number * number;
    }
    const double length = sqrt(squares) * LENGTH_SLACK;
    const int64_t ratio =
        length <= GM_CLIP_UNIT ? one : (int64_t)floor(GM_CLIP_UNIT / length * (double)one);
    for (uint64_t i = 0; i < count; i++)
        /* Division rounds towards 0, so the norm never exceeds the limit. */
        sums[i] += to_fixed_point(gradient[i], scale) * ratio / one;
}

float gm_clip_sum_to_float(int64_t sum, double clip)
{
    return (float)((double)sum * (clip / GM_CLIP_UNIT));
}
