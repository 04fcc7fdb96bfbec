/* Guesses what kind of training a dataset is for, and what its columns mean. It runs the job's own
   reader on the first records, under each interpretation that their field names suggest. */
#ifndef GM_DATA_RECORD_SURVEY_H
#define GM_DATA_RECORD_SURVEY_H

#include "training/data/dataset.h"

enum gm_survey_kind { GM_SURVEY_ANY, GM_SURVEY_SAMPLES, GM_SURVEY_PAIRS, GM_SURVEY_PROMPTS };

struct gm_survey {
    enum gm_survey_kind kind;
    /* No interpretation worked. `kind` is then the one whose reader gives the most helpful
       error. */
    bool unreadable;
    json_t *columns; /* the "columns" mapping that the job needs for these records, or NULL */
    /* A "columns" mapping that would train on each text's label as its answer, or NULL. */
    json_t *labels;
    /* An object whose keys are the text columns that training would ignore, or NULL. */
    json_t *left_out;
    bool chats; /* the samples go through the chat template */
};

/* Surveys the files that match `pattern`. Unless `wanted` is GM_SURVEY_ANY, only that kind is
   tried, and if `rules` has a "columns" mapping, no other is. Call gm_survey_fini even on
   failure. */
enum gm_status gm_records_survey(const char *pattern, const struct gm_text_rules *rules,
                                 enum gm_survey_kind wanted, struct gm_survey *out,
                                 struct gm_error *err) GM_MUST_USE;
void gm_survey_fini(struct gm_survey *survey);

/* Returns whether any record, read with `columns`, contains chain-of-thought reasoning or switches
   thinking on. It reads until it finds one, and ignores errors, which the job reports later. `stop`
   may be NULL. */
bool gm_records_have_reasoning(const char *pattern, const json_t *columns, const atomic_bool *stop);
/* Returns whether `name` occurs in the source of any of the model's chat templates. */
bool gm_chat_templates_contain(const struct gm_model_files *model, const char *name);

#endif
