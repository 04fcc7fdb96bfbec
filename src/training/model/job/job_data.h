/* The section "data" of a job file, in memory. */
#ifndef GM_MODEL_JOB_DATA_H
#define GM_MODEL_JOB_DATA_H

#include "training/model/json.h"

enum gm_data_kind { GM_DATA_BYTES, GM_DATA_TOKENS, GM_DATA_ARRAYS, GM_DATA_TEXT, GM_DATA_PRIVATE };

enum gm_held_out {
    GM_HELD_OUT_TAIL, /* The end of the data is held out, because "validation" is a number. */
    /* The end of the data is held out, because the file says "shuffle": false. */
    GM_HELD_OUT_TAIL_CHOSEN,
    GM_HELD_OUT_SHUFFLED,
    GM_HELD_OUT_FILES,
};

struct gm_job_data {
    enum gm_data_kind kind;
    const char *path; /* This is a glob pattern, or NULL for GM_DATA_ARRAYS. */
    /* These are the .npy files of GM_DATA_ARRAYS. For GM_DATA_PRIVATE they are the evaluation data,
       or NULL. */
    const char *x, *y;
    const json_t *sets;   /* GM_DATA_PRIVATE has one dataset card (job/card.h) for each shard. */
    double validation;    /* This share of the samples is held out. */
    bool validation_open; /* The job file omits "validation", so the default applies. */
    enum gm_held_out held_out;
    const char *validation_path; /* This glob pattern names the files of GM_HELD_OUT_FILES. */
    /* For text, this maps the expected fields to their names in the files. It may be NULL. */
    const json_t *columns;
    /* For text, training uses a random subset of `sample` records. 0 means all. */
    uint64_t sample, sample_seed;
    bool chat; /* For text, this and the next two members are as in struct gm_record_defaults. */
    const char *system;
    const json_t *chat_template_kwargs;
    bool packing; /* Whole text samples are packed into rows, and "batch" counts the rows. */
    /* Each step's text samples are packed separately, as in version 2 of the job file. */
    bool batched;
    uint32_t join; /* For text, this is an enum gm_text_join (data/dataset.h). */
};

#endif
