/* What lies save. A liar makes up a value, goes on with it, and so spares every operation that then
   gives nothing but zeros, or what he knows from another task of the same step.

   The model is kind to him: zeros go through norms and past biases, as at a job's first step, and
   an operation that he spares costs him nothing at all. */
#ifndef GM_TESTS_ATTACKS_IDLE_H
#define GM_TESTS_ATTACKS_IDLE_H

#include "proof/audit/audit_view.h"

/* What a value takes to know. */
enum idle_state { IDLE_WORK, IDLE_KNOWN, IDLE_ZEROS };

struct idle_lie {
    uint64_t iteration;
    gm_value value;
    enum idle_state state; /* KNOWN or ZEROS */
};

struct idle {
    const struct gm_audit_view *view;
    uint64_t iterations;
    double *flops; /* by operation */
    double all;    /* of all iterations */
    bool *live;    /* by value: something of the trace comes of it */
    uint8_t *honest, *states;
};

void idle_init(struct idle *idle, const struct gm_audit_view *view, uint64_t iterations);
void idle_fini(struct idle *idle);
/* The share of the task's operations that these lies spare. */
double idle_share(struct idle *idle, const struct idle_lie *lies, uint32_t count);

#endif
