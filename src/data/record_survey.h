/* What a dataset is for, and which of its columns are what. The job's own reader tries the first
   records in each way that their fields suggest. */
#ifndef GM_DATA_RECORD_SURVEY_H
#define GM_DATA_RECORD_SURVEY_H

#include "data/dataset.h"

enum gm_survey_kind { GM_SURVEY_ANY, GM_SURVEY_SAMPLES, GM_SURVEY_PAIRS, GM_SURVEY_PROMPTS };

struct gm_survey {
    enum gm_survey_kind kind;
    bool unreadable;  /* in every way; the kind is then the one whose reader explains that best */
    json_t *columns;  /* NULL, or the "columns" that the records need */
    json_t *labels;   /* NULL, or "columns" that would make a label the answer to its text */
    json_t *left_out; /* NULL, or an object with a key for each column of text that no sample has */
    bool chats;       /* the samples go through the chat template */
};

/* Only the `wanted` kind is tried, and no other columns than those of the rules, if they have any.
   Call gm_survey_fini in every case. */
enum gm_status gm_records_survey(const char *pattern, const struct gm_text_rules *rules,
                                 enum gm_survey_kind wanted, struct gm_survey *out,
                                 struct gm_error *err) GM_MUST_USE;
void gm_survey_fini(struct gm_survey *survey);

/* Whether some record, with these `columns`, has reasoning or says itself whether to think. It
   reads all files unless it finds one. The job will explain any error. `stop` may be NULL. */
bool gm_records_have_reasoning(const char *pattern, const json_t *columns, const atomic_bool *stop);
/* Whether one of the model's chat templates has this name. */
bool gm_templates_mention(const struct gm_model_files *model, const char *name);

#endif
