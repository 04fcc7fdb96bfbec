/* Turns trained weights into what the user asked for: merged, rounded, with a vision tower and a
   model card. Says what that loses, and what the run has lost. */
#ifndef GM_TRAIN_RESULT_FINISH_H
#define GM_TRAIN_RESULT_FINISH_H

#include "train/compose/compose.h"
#include "train/result/model_card.h"

struct gm_result_notes {
    struct gm_warnings warnings;
    double update_kept; /* the share that rounding has left of the training; NAN: not measured */
};

/* Completes a folder whose files and weights are written: gives an adapter what PEFT needs to load
   it, merges and halves as `run` says, adds the vision tower if the base is at hand, and writes the
   model card, the Modelfile and provenance.json. Sets `notes`, unless that is NULL. */
enum gm_status gm_result_finish(const char *folder, const struct gm_run_facts *run,
                                struct gm_result_notes *notes, struct gm_error *err) GM_MUST_USE;

struct gm_merge_order {
    const char *adapter; /* or a whole model that lacks its vision tower */
    const char *base;    /* a folder or a pulled model; NULL: the one that `adapter` names */
    const char *out;
    const char *release; /* of the program */
    bool half;
    bool gguf;      /* the Modelfile names a GGUF file, which the caller adds */
    bool overwrite; /* an earlier merged model in `out` */
};
/* The merged model inherits the adapter's record if the adapter and the base match that. */
enum gm_status gm_result_merge(const struct gm_merge_order *order, struct gm_result_notes *notes,
                               struct gm_error *err) GM_MUST_USE;

/* Returns what a record says of the job's samples, for the Modelfile: whether their prompts are
   "plain", and how many "tokens" each may have. It is NULL unless they are text. */
json_t *gm_result_samples(const struct gm_composed *composed) GM_MUST_USE;

/* Writes the files that a job's result will have, but an empty one for its weights and no
   fingerprint, if it is exported as `record` says. They end up in `first`, or after a later merge
   in `merged`. Both must exist. GM_UNTRUSTED: the record describes other samples. */
enum gm_status gm_result_sketch(const struct gm_composed *composed,
                                const struct gm_provenance *record, const char *first,
                                const char *merged, struct gm_error *err) GM_MUST_USE;

#endif
