/* Calculates how much work a cheater saves. It fakes one intermediate value and continues from
   there, and so can skip every operation that then yields only zeros, or a result that it knows
   from another task of the same step.
   The model favours the cheater: zeros pass through norms and biases, as at a job's first step, and
   a skipped operation costs nothing at all. */
#ifndef GM_TESTS_ATTACKS_IDLE_H
#define GM_TESTS_ATTACKS_IDLE_H

#include "verification/proof/audit/audit_view.h"

/* A value either must be computed, or is known from another task, or is all zeros. */
enum idle_state { IDLE_WORK, IDLE_KNOWN, IDLE_ZEROS };

struct idle_lie {
    uint64_t iteration;
    gm_value value;
    enum idle_state state; /* what the value is faked as: IDLE_KNOWN or IDLE_ZEROS */
};

struct idle {
    const struct gm_audit_view *view;
    uint64_t iterations;
    double *flops; /* the cost of each node of the program */
    double all;    /* the total FLOPs of all iterations */
    bool *live;    /* for each value, whether a hashed (committed) value depends on it */
    uint8_t *honest, *states;
};

void idle_init(struct idle *idle, const struct gm_audit_view *view, uint64_t iterations);
void idle_fini(struct idle *idle);
/* Returns the fraction of the task's FLOPs that a cheater saves by faking these values. */
double idle_saved_share(struct idle *idle, const struct idle_lie *lies, uint32_t count);

#endif
