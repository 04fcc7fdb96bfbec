/* What a dataset is for, as far as its first record shows. */
#ifndef GM_DATA_RECORD_SURVEY_H
#define GM_DATA_RECORD_SURVEY_H

#include <jansson.h>

#include "base/status.h"

enum gm_survey { GM_SURVEY_SAMPLES, GM_SURVEY_PAIRS, GM_SURVEY_PROMPTS };

/* `pattern` and `columns` are as in data/dataset.h. Records of no known format count as samples,
   whose reader then explains them. */
enum gm_status gm_records_survey(const char *pattern, const json_t *columns, enum gm_survey *out,
                                 struct gm_error *err) GM_MUST_USE;

#endif
