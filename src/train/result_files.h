/* What the folder of a result holds besides its weights: the model's config, or an adapter's, and
   of a model that speaks text its tokenizer. It travels with the recipe as one text, the config
   with the others inside, so that whoever fetches the result has them too. */
#ifndef GM_TRAIN_RESULT_FILES_H
#define GM_TRAIN_RESULT_FILES_H

#include "model/pretrained.h"
#include "train/compose.h"
#include "train/model_card.h"

/* Of a job without a base the text is the config as it is. Otherwise it has the base's files, the
   job's own chat template, and the token that ends a turn of its conversations among those that
   stop generation. `base_name`: what an adapter is to call its base; NULL: what its config says. */
enum gm_status gm_result_files_pack_job(const struct gm_composed *composed, const char *base_name,
                                        struct gm_buf *out, struct gm_error *err) GM_MUST_USE;

/* Writes them into the folder, the config with the type that the weights have: who loads the model
   would round them to the one that it names. */
enum gm_status gm_result_files_write(struct gm_bytes packed, const char *folder,
                                     struct gm_error *err) GM_MUST_USE;

/* Completes a folder whose files and weights are written: gives an adapter what PEFT needs to load
   it, merges and halves as `run` says, adds the vision tower if the base is at hand, and writes the
   model card. */
enum gm_status gm_result_files_finish(const char *folder, const struct gm_run_facts *run,
                                      struct gm_error *err) GM_MUST_USE;

/* Writes `model`, which was opened from the folder `adapter`, into a folder that holds no model. */
enum gm_status gm_result_files_merge_to(const struct gm_pretrained *model, const char *adapter,
                                        const char *folder, bool half,
                                        struct gm_error *err) GM_MUST_USE;

/* Whether the folder has a whole text model without the vision tower of its base, because that was
   not at hand when the folder was finished. */
bool gm_result_files_lack_tower(const char *folder);
/* Writes such a result with the tower into a folder that holds no model. `base`: a folder or a
   pulled model; NULL: the one that the result names. */
enum gm_status gm_result_files_tower_add(const char *result, const char *base, const char *folder,
                                         bool half, struct gm_error *err) GM_MUST_USE;

/* The file of weights in the folder: a model's, or an adapter's. On the heap, NULL without memory.
 */
char *gm_result_files_weights(const char *folder) GM_MUST_USE;

#endif
