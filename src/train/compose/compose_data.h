/* The part of composing a job that reads its dataset and divides it into training and validation.
 */
#ifndef GM_TRAIN_COMPOSE_DATA_H
#define GM_TRAIN_COMPOSE_DATA_H

#include "train/compose/compose.h"

/* The pattern or list in "path" or "validation" as gm_files_find takes it, on the heap; NULL
   without memory. */
char *gm_compose_files_pattern(const struct gm_job *job, const char *field) GM_MUST_USE;
/* A job that continues an adapter takes its tokenizer, and its chat template unless it names one.
 */
enum gm_status gm_compose_files_inherit(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;
/* The tokenizer and the template that the job's texts are read with. */
enum gm_status gm_compose_files_open(const struct gm_job *job, struct gm_model_files *out,
                                     struct gm_error *err) GM_MUST_USE;
struct gm_record_defaults gm_compose_record_defaults(const struct gm_job *job);
/* Fills the dataset, unless it is shared with an outline. */
enum gm_status gm_compose_data_import(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;
/* How the job reads text. The rules refer to `files`, which the caller closes after success. */
enum gm_status gm_compose_rules_open(const struct gm_composed *composed, bool validation,
                                     struct gm_model_files *files, struct gm_text_rules *out,
                                     struct gm_error *err) GM_MUST_USE;
/* Completes the job's numbers that depend on the count of samples, and fills the recipe's slices.
 */
enum gm_status gm_compose_split(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;

#endif
