/* The README.md of a result: a model card with the metadata of the Hugging Face Hub. It is made
   when the result is written and is no part of the job. Its last line has a hash of the others, so
   that a card which somebody wrote or edited is recognized and left alone. */
#ifndef GM_TRAINER_RESULT_MODEL_CARD_H
#define GM_TRAINER_RESULT_MODEL_CARD_H

#include "foundations/hub/hub.h"
#include "training/trainer/result/provenance.h"

/* gm_model_card_says returns whether a folder has an unedited model card that Gradmill wrote: for
   any model, for a fine-tuned one, or for a merged one. */
enum gm_card_kind { GM_CARD_ANY, GM_CARD_TUNED, GM_CARD_MERGED };
bool gm_model_card_says(const char *folder, enum gm_card_kind kind);

/* Returns the text of the job file with its defaults filled in, which the caller frees, or NULL if
   memory runs out. Absolute paths are cut to their last part, since results get published. */
char *gm_model_card_job_format(const struct gm_job *job) GM_MUST_USE;
/* Returns the job file that is quoted in the folder's model card, or NULL. */
json_t *gm_model_card_job_read(const char *folder) GM_MUST_USE;
/* Writes the base model's revision from the folder's model card into `out`, and returns `out`. It
   is empty if the card has none. */
const char *gm_model_card_revision_read(const char *folder, char out[static GM_HUB_REVISION_SIZE]);
/* Returns the name of a metric, hash or job on which the folder's model card contradicts the
   provenance record, or NULL. In a card that a publisher has edited, it checks those of our lines
   that remain. */
const char *gm_model_card_contradiction(const char *folder, const struct gm_provenance *record);

/* Writes the model card of a run's result. The folder must have the model's config, and must still
   have the adapter if the run trained one. */
enum gm_status gm_model_card_write(const char *folder, const struct gm_run_facts *run,
                                   const struct gm_provenance *record,
                                   struct gm_error *err) GM_MUST_USE;
/* Writes the model card of a model that was merged from the folder `adapter`. `record` is the
   merged model's provenance, and `base` has the same meaning as in gm_pretrained_open. */
enum gm_status gm_model_card_write_merged(const char *folder, const char *name, const char *adapter,
                                          const char *base, const struct gm_provenance *record,
                                          struct gm_error *err) GM_MUST_USE;

#endif
