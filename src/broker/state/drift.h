/* Drift detection: whether a recurring measurement has left its usual range. Pure; what is odd
   today is usual once it has lasted. Internal to this folder. */
#ifndef GM_BROKER_STATE_DRIFT_H
#define GM_BROKER_STATE_DRIFT_H

#include <stdbool.h>
#include <stdint.h>

struct gm_drift_rule {
    uint32_t warm;   /* samples that must have come before one can be odd */
    uint32_t in_row; /* odd ones that make a change */
    double apart;    /* an odd one is so many spreads from the middle */
    double least;    /* a spread is taken for no less */
    int side;        /* 1: only above; -1: only below; 0: both */
    bool others;     /* the samples are of several: an odd one is its own, and told each time */
};

struct gm_drift {
    double middle, spread;
    uint32_t seen, odd;
};

/* True once for a change; `usual` is what the metric was until then. */
bool gm_drift_take(struct gm_drift *drift, const struct gm_drift_rule *rule, double value,
                   double *usual);

#endif
