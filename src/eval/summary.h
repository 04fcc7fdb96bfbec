/* Adds up the records' figures, and says whether the result is better than its baseline. */
#ifndef GM_EVAL_SUMMARY_H
#define GM_EVAL_SUMMARY_H

#include <jansson.h>
#include <stdbool.h>

#include "base/status.h"

/* Its texts outlive the summary. */
struct gm_eval_judging {
    const char *metric;   /* This one decides the verdict, such as "loss" or "accuracy". */
    const char *baseline; /* The verdict calls the other model so; NULL stands for "its base". */
    const char *caveat;   /* These optional sentences follow the verdict. */
    bool withholds;       /* There is no verdict, and the caveat says why. */
    bool answers;         /* The models answer, so their figures have a "finish_reason". */
    const char *const *reward_names;
    size_t reward_count;
};

struct gm_eval_summary;

/* Returns NULL without memory. */
struct gm_eval_summary *gm_eval_summary_new(const struct gm_eval_judging *judging) GM_MUST_USE;
void gm_eval_summary_free(struct gm_eval_summary *summary); /* NULL is allowed. */
/* Adds a record's line, which has the figures of "result", and those of "base" if there is a
   baseline. Its "tokens" weigh its loss, and its token accuracy unless it has "labels". A line that
   "repeats" an earlier one enters the means, but not the intervals. */
enum gm_status gm_eval_summary_add(struct gm_eval_summary *summary, json_t *line,
                                   struct gm_error *err) GM_MUST_USE;
/* Returns the call's result, or NULL without memory. */
json_t *gm_eval_summary_json(const struct gm_eval_summary *summary) GM_MUST_USE;

#endif
