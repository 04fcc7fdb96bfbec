/* Drift detection: finds out whether a recurring measurement has left its usual range. A change
   that lasts becomes the new normal. The functions do no I/O, and are internal to this folder. */
#ifndef GM_BROKER_STATE_DRIFT_H
#define GM_BROKER_STATE_DRIFT_H

#include <stdint.h>

struct gm_drift_rule {
    uint32_t warm;   /* The number of samples to see before any can be an outlier. */
    uint32_t in_row; /* This many outliers in a row count as a change. */
    double apart;    /* An outlier is more than this many mean deviations from the mean. */
    double least;    /* The lower bound on the mean deviation. */
    int side;        /* Outliers lie above the mean (1), below it (-1), or on either side (0). */
    /* The samples come from several sources, so each outlier is reported by itself and does not
       reset the mean. */
    bool others;
};

struct gm_drift {
    double middle, spread;
    uint32_t seen, odd;
};

/* Adds a sample, and returns true once for each change. *usual receives the mean before this
   sample. */
bool gm_drift_sample_add(struct gm_drift *drift, const struct gm_drift_rule *rule, double value,
                         double *usual);

#endif
