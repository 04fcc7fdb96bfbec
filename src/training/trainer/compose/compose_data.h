/* The part of composing a job that reads its dataset and divides it into training and validation.
 */
#ifndef GM_TRAINER_COMPOSE_COMPOSE_DATA_H
#define GM_TRAINER_COMPOSE_COMPOSE_DATA_H

#include "training/trainer/compose/compose.h"

/* Returns the file pattern or list of the job's `field`, "path" or "validation", in the form that
   gm_files_find takes. The caller frees it. Returns NULL if memory runs out. */
char *gm_compose_files_pattern(const struct gm_job *job, const char *field) GM_MUST_USE;
/* Makes a job that continues training an adapter use that adapter's tokenizer, and its chat
   template unless the job names one. */
enum gm_status gm_compose_files_inherit(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;
/* Opens the tokenizer and the chat template with which the job's texts are read. */
enum gm_status gm_compose_files_open(const struct gm_job *job, struct gm_model_files *out,
                                     struct gm_error *err) GM_MUST_USE;
struct gm_record_defaults gm_compose_record_defaults(const struct gm_job *job);
/* Imports the job's dataset, unless the job already shares that of an outline
   (GM_COMPOSE_OUTLINE). */
enum gm_status gm_compose_data_import(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;
/* Gets the rules by which the job tokenizes text. They point into `files`, which the caller closes
   after success. */
enum gm_status gm_compose_text_rules_open(const struct gm_composed *composed, bool validation,
                                          struct gm_model_files *files, struct gm_text_rules *out,
                                          struct gm_error *err) GM_MUST_USE;
/* Completes the job's settings that depend on the number of samples, and fills the recipe's dataset
   slices. */
enum gm_status gm_compose_split(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;

#endif
