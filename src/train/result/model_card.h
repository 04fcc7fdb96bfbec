/* The README.md of a result: a model card with the metadata of the Hugging Face Hub. It is made
   when the result is written and is no part of the job. Its last line has a hash of the others, so
   that a card which somebody wrote or edited is recognized and left alone. */
#ifndef GM_TRAIN_MODEL_CARD_H
#define GM_TRAIN_MODEL_CARD_H

#include "hub/hub.h"
#include "train/result/provenance.h"

/* Whether the folder has a card of ours, unedited: any, of a fine-tuned model, or of a merged one.
 */
enum gm_card_kind { GM_CARD_ANY, GM_CARD_TUNED, GM_CARD_MERGED };
bool gm_model_card_says(const char *folder, enum gm_card_kind kind);

/* Returns the job file with its defaults, on the heap, or NULL without memory. Absolute paths are
   cut to their last part, since results get published. */
char *gm_model_card_job(const struct gm_job *job) GM_MUST_USE;
/* Returns the job file that the folder's card shows, or NULL. */
json_t *gm_model_card_job_read(const char *folder) GM_MUST_USE;
/* Returns `out`, with the revision of the base that the folder's card shows, or empty. */
const char *gm_model_card_revision_read(const char *folder, char out[static GM_HUB_REVISION_SIZE]);
/* Returns the name of a figure, hash or job that the folder's card shows otherwise than the record,
   or NULL. A card that a publisher has written is read as far as it has kept our lines. */
const char *gm_model_card_contradiction(const char *folder, const struct gm_provenance *record);

/* The card of a run's result, whose config is in the folder. An adapter must still be there. */
enum gm_status gm_model_card_write(const char *folder, const struct gm_run_facts *run,
                                   const struct gm_provenance *record,
                                   struct gm_error *err) GM_MUST_USE;
/* The card of what was merged from the folder `adapter`, with the merged model's record.
   `base`: as gm_pretrained_open takes it. */
enum gm_status gm_model_card_derive(const char *folder, const char *adapter, const char *base,
                                    const struct gm_provenance *record,
                                    struct gm_error *err) GM_MUST_USE;

#endif
