/* How many steps a segment has. */
#ifndef GM_RULES_LENGTH_H
#define GM_RULES_LENGTH_H

#include "job/recipe.h"

struct gm_length_facts {
    const struct gm_recipe *recipe;
    uint64_t segment_ms; /* the operator's --segment-time */
    double step_ms;      /* on the device that asks; 0: unknown */
    double upload_ms;    /* of a state, from that device */
    uint32_t first;      /* step */
    uint32_t end_max;    /* no later than gm_length_end_max */
    uint64_t steps_max;  /* that the key is trusted with (rules/audit.h) */
};

uint32_t gm_length_steps(const struct gm_length_facts *facts);
/* The step before which a segment from `first` has to end, in a job that ends at `end`. With
   `checked`, each step whose evaluation decides something is a segment of its own. */
uint32_t gm_length_end_max(const struct gm_recipe *recipe, uint32_t first, uint32_t end,
                           bool checked);
/* Whether the evaluation after so many steps may end the job early, or choose its best weights. */
bool gm_length_evaluation_decides(const struct gm_recipe *recipe, uint32_t steps);
/* No segment is planned to take longer. */
uint64_t gm_length_longest_ms(uint64_t segment_ms);

struct gm_late_facts {
    uint64_t lease_ms;  /* the shortest deadline of a lease */
    double flops;       /* of the segment */
    double flops_per_s; /* of the device that could take it over; 0: unknown */
    uint64_t down_bytes, up_bytes;
};
/* How long a new key may hold a segment that another one could run. */
double gm_length_late_ms(const struct gm_late_facts *facts);

/* Whether a segment of a fed job ends, since waiting for feeds is not paid. */
bool gm_length_waits_too_long(uint64_t waited_ms, uint64_t worked_ms);

#endif
