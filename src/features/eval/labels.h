/* Computes a classifier's metrics: its macro F1, and the labels that it confuses most.

   Classification is detected from the data: the reference answers are taken for labels if they are
   short and recur. An answer that is not a label counts as a miss of its record's label, and not as
   a class of its own. */
#ifndef GM_EVAL_LABELS_H
#define GM_EVAL_LABELS_H

#include <jansson.h>

#include "foundations/base/status.h"

/* The confusion counts of a classifier. Initialize this struct to zeros. */
struct gm_labels {
    bool ruled_out; /* The reference answers seen so far cannot be class labels. */
    /* The confusion matrices of the result and of its baseline. Each maps a reference answer to the
       counts of the model's answers. */
    json_t *tables[2];
};

/* Counts one record. The reference and the answers are normalized as by
   gm_matching_answer_normalize. answers[1] is NULL if there is no baseline. */
enum gm_status gm_labels_add(struct gm_labels *labels, const json_t *reference,
                             const json_t *const answers[static 2],
                             struct gm_error *err) GM_MUST_USE;
/* Adds "metrics.macro_f1" and "confused" to the result of an evaluation if the reference answers
   were class labels. Returns false if memory runs out. */
bool gm_labels_report(const struct gm_labels *labels, json_t *result) GM_MUST_USE;
void gm_labels_fini(struct gm_labels *labels);

#endif
