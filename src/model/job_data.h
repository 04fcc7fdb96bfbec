/* The section "data" of a job file, in memory. */
#ifndef GM_MODEL_JOB_DATA_H
#define GM_MODEL_JOB_DATA_H

#include "model/json.h"

enum gm_data_kind { GM_DATA_BYTES, GM_DATA_TOKENS, GM_DATA_ARRAYS, GM_DATA_TEXT, GM_DATA_PRIVATE };

struct gm_job_data {
    enum gm_data_kind kind;
    const char *path;   /* a pattern; NULL for ARRAYS */
    const char *x, *y;  /* ARRAYS: .npy files; PRIVATE: what is evaluated on, or NULL */
    const json_t *sets; /* PRIVATE: a card (job/card.h) for each shard */
    double validation;  /* share of the samples, from the end of the data */
    uint32_t join;      /* TEXT: enum gm_text_join (data/dataset.h) */
};

#endif
