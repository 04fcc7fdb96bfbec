/* Downsamples a loss curve to few enough points to draw. */
#ifndef GM_BROKER_REPORT_CURVE_H
#define GM_BROKER_REPORT_CURVE_H

#include "foundations/base/bytes.h"

/* Steps from `first` to before `end`. */
struct gm_curve_range {
    uint64_t first, end;
};

struct gm_curve_choice {
    struct gm_curve_range range;
    size_t buckets;
    bool newest_first;
};

/* Writes an array of [step, loss] pairs, from `points` as a job stores them. A curve with no more
   than 2 * `buckets` losses is written whole. Of a longer one, the first and last loss are written,
   and each bucket's lowest and highest, so that no spike is hidden. A loss that is not finite
   counts as the highest, and is written as null. */
void gm_curve_write(struct gm_buf *out, const char *name, struct gm_bytes points, bool validation,
                    const struct gm_curve_choice *choice);

#endif
