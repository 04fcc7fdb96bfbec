/* The figures of a classifier: its macro F1, and the labels that it confuses most.

   Nobody has to say that a model is one. The references are taken for labels if they are short and
   recur. An answer that is no label is a miss of its record's label, and no class of its own. */
#ifndef GM_EVAL_LABELS_H
#define GM_EVAL_LABELS_H

#include <jansson.h>
#include <stdbool.h>

#include "base/status.h"

/* It starts zeroed. */
struct gm_labels {
    bool ruled_out; /* The references so far cannot be labels. */
    /* For the result and for its baseline, these map each reference to the counts of its answers.
     */
    json_t *tables[2];
};

/* The values are those of eval/match.h. answers[1] is NULL if there is no baseline. */
enum gm_status gm_labels_add(struct gm_labels *labels, const json_t *reference,
                             const json_t *const answers[static 2],
                             struct gm_error *err) GM_MUST_USE;
/* Adds "metrics.macro_f1" and "confused" to the result of an evaluation if the references were
   labels. Returns false without memory. */
bool gm_labels_report(const struct gm_labels *labels, json_t *result) GM_MUST_USE;
void gm_labels_fini(struct gm_labels *labels);

#endif
