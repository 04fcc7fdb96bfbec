/* Judges the predictions of an exported model that answers with numbers, or with yes or no. */
#ifndef GM_EVAL_PREDICTIONS_H
#define GM_EVAL_PREDICTIONS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* How often one label was predicted rightly, predicted at all, and true. */
struct gm_label_tally {
    uint64_t hits, predicted, present;
};

void gm_label_tally_add(struct gm_label_tally *tally, bool predicted, bool present);

/* Counts rows of `width` probabilities in the tallies of their labels, and returns the share of the
   rows whose labels are all right. A label is predicted, or true, above one half. */
double gm_predictions_tally(struct gm_label_tally *tallies, uint64_t width, const float *scores,
                            const float *targets, uint64_t count);

struct gm_prediction_errors {
    double absolute, squared; /* These are means. */
};
struct gm_prediction_errors gm_predictions_errors(const float *scores, const float *targets,
                                                  uint64_t count);

/* Returns one number, or a list of several. What is not finite is null. */
json_t *gm_predictions_json(const float *values, uint64_t count);

/* Adds the metrics that are no means over samples to an evaluation's `metrics`: "rmse" if it has
   "mse", and otherwise "f1", and "macro_f1" for several labels. The tallies are those of the result
   and of its baseline. Returns false if memory runs out. */
bool gm_predictions_report(struct gm_label_tally *const tallies[static 2], uint64_t width,
                           uint64_t records, json_t *metrics);

#endif
