/* Chooses the files of a dataset that a trained model is tried on, for `generate` and `eval`. */
#ifndef GM_INFERENCE_DATA_CHOICE_H
#define GM_INFERENCE_DATA_CHOICE_H

#include "features/call/context.h"
#include "training/data/split_survey.h"

bool gm_data_is_on_hub(const char *data);
/* Fails with the result "needs_conversion", upon which the command converts `data` and retries. */
enum gm_status gm_data_conversion_ask(struct gm_call *call, const char *data,
                                      struct gm_error *err) GM_MUST_USE;
/* Returns the test split's use, or else that of the validation split, or else that of the rest. */
enum gm_file_use gm_data_use_choose(const struct gm_split_survey *splits);
/* Returns a pattern for the files of one use, which the caller frees, or NULL without memory. */
char *gm_data_pattern_make(const struct gm_split_survey *splits, enum gm_file_use use);
/* Finds the files of prompts in a folder. *out stays NULL if `data` names the files itself. */
enum gm_status gm_data_prompts_find(struct gm_call *call, const char *data, char **out,
                                    struct gm_error *err) GM_MUST_USE;

#endif
