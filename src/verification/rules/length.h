/* Chooses the length of a segment, which is a run of consecutive steps that one worker is given. */
#ifndef GM_RULES_LENGTH_H
#define GM_RULES_LENGTH_H

#include "training/job/recipe.h"

struct gm_length_facts {
    const struct gm_recipe *recipe;
    uint64_t segment_ms; /* the operator's --segment-time */
    double step_ms;      /* a step's time on the device that asks for work, or 0 if it is unknown */
    double upload_ms;    /* the time to upload the training state from that device */
    uint32_t first;      /* the segment's first step */
    uint32_t
        end_max; /* the latest step to end at, which is at most gm_length_segment_end_step_max */
    uint64_t steps_max; /* the most steps that the worker's key is trusted with (rules/audit.h) */
};

uint32_t gm_length_segment_steps(const struct gm_length_facts *facts);
/* Returns the step before which a segment that starts at `first` must end, in a job that ends at
   `end`. With `checked`, each step whose evaluation can stop the job or choose its best weights is
   a segment of its own. */
uint32_t gm_length_segment_end_step_max(const struct gm_recipe *recipe, uint32_t first,
                                        uint32_t end, bool checked);
/* Returns whether the evaluation after `steps` steps may end the job early, or choose its best
   weights. */
bool gm_length_step_may_be_best(const struct gm_recipe *recipe, uint32_t steps);
/* Returns the longest time for which any segment is planned, given the operator's
   --segment-time. */
uint64_t gm_length_segment_max_ms(uint64_t segment_ms);

struct gm_late_facts {
    uint64_t lease_ms; /* the shortest deadline of a lease */
    double flops;      /* the operations of the whole segment */
    /* the speed of the device that could take the segment over, or 0 if it is unknown */
    double flops_per_s;
    uint64_t down_bytes, up_bytes;
};
/* Returns how long an unproven (new) key may hold a segment that another worker could run. */
double gm_length_takeover_after_ms(const struct gm_late_facts *facts);

/* Returns whether a segment should end because its worker has waited too long for the buyer to feed
   it data, since waiting is not paid. */
bool gm_length_waits_too_long(uint64_t waited_ms, uint64_t worked_ms);

/* A DiLoCo replica may stand still for this much longer than a segment, since it counts only whole.
   Its round does not wait for it, because a replica that stalls is leased to another key too. */
enum { GM_LENGTH_REPLICA_BREAK_MS = 600000 };

#endif
