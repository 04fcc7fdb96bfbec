/* Aggregates the records' scores, and says whether the trained model is better than its
   baseline. */
#ifndef GM_EVAL_SUMMARY_H
#define GM_EVAL_SUMMARY_H

#include <jansson.h>

#include "foundations/base/status.h"

/* Says how to reach and word the verdict. The strings must outlive the summary. */
struct gm_eval_judging {
    const char *metric;   /* The metric that decides the verdict, such as "loss" or "accuracy". */
    const char *baseline; /* The baseline's name in the verdict; NULL means "its base". */
    const char *caveat;   /* Optional sentences that follow the verdict. */
    bool withholds;       /* No verdict is given, and `caveat` says why. */
    bool answers;         /* The models generate answers, so their scores have a "finish_reason". */
    const char *const *reward_names;
    size_t reward_count;
};

struct gm_eval_summary;

/* Returns NULL if memory runs out. */
struct gm_eval_summary *gm_eval_summary_new(const struct gm_eval_judging *judging) GM_MUST_USE;
void gm_eval_summary_free(struct gm_eval_summary *summary); /* Accepts NULL. */
/* Adds one record's JSON line, which has the scores under "result", and under "base" if there is a
   baseline. The field "tokens" weights the loss, and also the token accuracy unless the line has
   "labels". A line with "repeats" is a duplicate, which enters the means but not the confidence
   intervals. */
enum gm_status gm_eval_summary_add(struct gm_eval_summary *summary, json_t *line,
                                   struct gm_error *err) GM_MUST_USE;
/* Returns the summary as the JSON result of the evaluation, or NULL if memory runs out. */
json_t *gm_eval_summary_json(const struct gm_eval_summary *summary) GM_MUST_USE;

#endif
