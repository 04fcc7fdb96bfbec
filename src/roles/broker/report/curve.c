#include "roles/broker/report/curve.h"

#include <math.h>
#include <string.h>

#include "foundations/base/json/json_write.h"
#include "roles/broker/jobs/loss_curve.h"

struct point {
    uint64_t step;
    float loss;
};

static bool point_read(const uint8_t *losses, uint64_t step, struct point *out)
{
    const uint32_t bits = gm_load_u32(losses + step * GM_POINT_BYTES);
    out->step = step;
    memcpy(&out->loss, &bits, sizeof bits);
    if (!isfinite(out->loss))
        out->loss = INFINITY;
    return bits < GM_LOSS_LOST_ROUND;
}

/* Writes a point unless its step is *last, the step that was written last. */
static void point_write(struct gm_buf *out, struct point point, uint64_t *last)
{
    if (point.step == *last)
        return;
    *last = point.step;
    gm_json_write_open(out, NULL, '[');
    gm_json_write_u64(out, NULL, point.step);
    gm_json_write_real(out, NULL, point.loss);
    gm_json_write_close(out, ']');
}

void gm_curve_write(struct gm_buf *out, const char *name, struct gm_bytes points, bool validation,
                    const struct gm_curve_choice *choice)
{
    const uint64_t stored = points.size_bytes / GM_POINT_BYTES, first = choice->range.first;
    const uint64_t end = choice->range.end < stored ? choice->range.end : stored;
    const uint8_t *losses = stored > 0 ? points.data + (validation ? 4 : 0) : NULL;
    struct point point, low = {0}, high = {0};
    uint64_t count = 0, seen = 0, last = UINT64_MAX, width = 1;
    for (uint64_t step = first; step < end; step++)
        count += point_read(losses, step, &point);
    /* The bucket width is a power of two, so that the drawn points stay in place while the curve
       grows. */
    while (count > 2 * choice->buckets && width * choice->buckets < count)
        width *= 2;
    gm_json_write_open(out, name, '[');
    for (uint64_t i = 0; seen < count; i++) {
        if (!point_read(losses, choice->newest_first ? end - 1 - i : first + i, &point))
            continue;
        const bool opens = (seen & (width - 1)) == 0;
        low = opens || point.loss < low.loss ? point : low;
        high = opens || point.loss > high.loss ? point : high;
        if (seen++ == 0)
            point_write(out, point, &last);
        if ((seen & (width - 1)) == 0 || seen == count) {
            const bool low_leads = (low.step < high.step) != choice->newest_first;
            point_write(out, low_leads ? low : high, &last);
            point_write(out, low_leads ? high : low, &last);
        }
        if (seen == count)
            point_write(out, point, &last);
    }
    gm_json_write_close(out, ']');
}
