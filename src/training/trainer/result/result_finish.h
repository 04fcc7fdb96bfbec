/* Turns trained weights into what the user asked for: merged, rounded, with a vision tower and a
   model card. It warns if rounding loses much of the training, or if training made the model
   worse. */
#ifndef GM_TRAINER_RESULT_RESULT_FINISH_H
#define GM_TRAINER_RESULT_RESULT_FINISH_H

#include "training/trainer/compose/compose.h"
#include "training/trainer/result/model_card.h"
#include "training/trainer/result/result_folder.h"

struct gm_result_notes {
    struct gm_warnings warnings;
    /* the share of the trained update that survives rounding; NAN if it was not measured */
    double update_kept;
};

/* Completes a folder whose files and weights are written. It gives an adapter what PEFT needs to
   load it, merges and rounds to bf16 as `run` says, adds the vision tower if the base is available,
   and writes the model card, the Modelfile and provenance.json. It sets `notes` unless that is
   NULL. */
enum gm_status gm_result_finish(const char *folder, const struct gm_run_facts *run,
                                struct gm_result_notes *notes, struct gm_error *err) GM_MUST_USE;

struct gm_merge_order {
    const char *adapter; /* an adapter's folder, or a whole model that lacks its vision tower */
    const char *base;    /* a folder or a pulled model; NULL for the base that `adapter` names */
    const char *out;
    struct gm_result_folder *folder; /* `out`, which the caller has opened */
    const atomic_bool *cancelled;
    const char *release; /* Gradmill's version */
    bool half;
    bool gguf;      /* Make the Modelfile name a GGUF file, which the caller adds. */
    bool overwrite; /* Replace an earlier merged model in `out`. */
};
/* Merges an adapter into its base. The merged model inherits the adapter's provenance record if
   both the adapter and the base match that record. */
enum gm_status gm_result_merge(const struct gm_merge_order *order, struct gm_result_notes *notes,
                               struct gm_error *err) GM_MUST_USE;

/* Returns the description of the job's samples that the provenance record keeps for the Modelfile:
   whether their prompts are "plain", and how many "tokens" each may have. Returns NULL unless the
   samples are text. */
json_t *gm_result_samples_describe(const struct gm_composed *composed) GM_MUST_USE;

/* Writes the files that a job's result will have if it is exported as `record` says, but with an
   empty weights file and no fingerprint of the base. They end up in the folder `first`, or after a
   later merge in `merged`; both must exist. Returns GM_UNTRUSTED if the record describes other
   samples. */
enum gm_status gm_result_skeleton_write(const struct gm_composed *composed,
                                        const struct gm_provenance *record, const char *first,
                                        const char *merged, struct gm_error *err) GM_MUST_USE;

#endif
