#include "roles/broker/state/drift.h"

#include <math.h>

/* A new sample has this weight in the moving averages, and its deviation is clamped to `pull` mean
   deviations, so that a single outlier changes little. */
static const double weight = 1.0 / 16, pull = 3;

static void averages_update(struct gm_drift *drift, double off, double spread)
{
    const double first = drift->seen < 16 ? 1.0 / (drift->seen + 1) : weight;
    const double most = pull * spread;
    const double step = drift->seen < 2 ? off : fmax(-most, fmin(most, off));
    drift->middle += first * step;
    drift->spread += first * (fabs(step) - drift->spread);
    drift->seen += drift->seen < UINT32_MAX;
}

bool gm_drift_sample_add(struct gm_drift *drift, const struct gm_drift_rule *rule, double value,
                         double *usual)
{
    const double spread = fmax(drift->spread, rule->least);
    const double off = value - drift->middle;
    const bool there = rule->side == 0 || (rule->side > 0) == (off > 0);
    const bool odd = drift->seen >= rule->warm && there && fabs(off) > rule->apart * spread;
    if (!isfinite(value))
        return false;
    *usual = drift->middle;
    if (rule->others) {
        averages_update(drift, off, spread);
        return odd;
    }
    drift->odd = odd ? drift->odd + 1 : 0;
    if (!odd || drift->odd < rule->in_row) {
        if (!odd)
            averages_update(drift, off, spread);
        return false;
    }
    *drift = (struct gm_drift){.middle = value, .spread = drift->spread, .seen = 1};
    return true;
}
