/* The files that a result's folder holds besides its weights: the model's or the adapter's config,
   and for a language model its tokenizer. They are packed into one text, the config with the other
   files inside it. That text travels with the recipe, so whoever fetches the result gets them
   too. */
#ifndef GM_TRAINER_RESULT_RESULT_FILES_H
#define GM_TRAINER_RESULT_RESULT_FILES_H

#include "training/model/pretrained.h"
#include "training/trainer/compose/compose.h"

/* Packs the files of the job's result. Without a base model, that is just its config. Otherwise it
   has the base's files, the job's own chat template, its prompt defaults (result_prompting.h), and
   its end-of-turn token among the tokens that stop generation. `base_name` is the name that an
   adapter records for its base, or NULL for the one in its config. */
enum gm_status gm_result_files_pack_job(const struct gm_composed *composed, const char *base_name,
                                        struct gm_buf *out, struct gm_error *err) GM_MUST_USE;
/* Like gm_result_files_pack_job, for a result on this machine: a local base is named by its
   absolute path. */
enum gm_status gm_result_files_pack_local(const struct gm_composed *composed, struct gm_buf *out,
                                          struct gm_error *err) GM_MUST_USE;

/* Unpacks the files into the folder. The config gets the weights' real element type, since a loader
   would round them to the type that it names. */
enum gm_status gm_result_files_write(struct gm_bytes packed, const char *folder,
                                     struct gm_error *err) GM_MUST_USE;

/* Writes the config and tokenizer files of the model `whole`, which is merged from the folders
   `base` and `adapter`. */
enum gm_status gm_result_files_merge(const struct gm_model *whole, const char *base,
                                     const char *adapter, const char *folder,
                                     struct gm_error *err) GM_MUST_USE;
/* Makes the folder's config.json say that the weights are bfloat16. */
enum gm_status gm_result_config_set_bf16(const char *folder, struct gm_error *err) GM_MUST_USE;

/* The name of the file that says which base has the vision tower that the weights still lack. */
extern const char gm_result_tower_file[];
/* Returns whether the folder has a whole text model that lacks its base's vision tower, because the
   base was not available when the folder was finished. */
bool gm_result_files_lack_vision_tower(const char *folder);

/* The names of the licences that a result copies from its base, ending with NULL. */
extern const char *const gm_result_licences[];

/* These remove one file of a result, or an adapter's own files, and skip what is missing. */
enum gm_status gm_result_file_remove(const char *folder, const char *name,
                                     struct gm_error *err) GM_MUST_USE;
enum gm_status gm_result_files_adapter_remove(const char *folder, struct gm_error *err) GM_MUST_USE;
/* Returns whether any result with the folder's kind of weights may have written this file. */
bool gm_result_file_is_replaced(const char *folder, const char *name);

/* Returns the path of the folder's weights file, a model's or an adapter's. The caller frees it.
   Returns NULL if memory runs out. */
char *gm_result_weights_path(const char *folder) GM_MUST_USE;

#endif
