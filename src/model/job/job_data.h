/* The section "data" of a job file, in memory. */
#ifndef GM_MODEL_JOB_DATA_H
#define GM_MODEL_JOB_DATA_H

#include "model/json.h"

enum gm_data_kind { GM_DATA_BYTES, GM_DATA_TOKENS, GM_DATA_ARRAYS, GM_DATA_TEXT, GM_DATA_PRIVATE };

enum gm_held_out {
    GM_HELD_OUT_TAIL,        /* "validation" is a number */
    GM_HELD_OUT_TAIL_CHOSEN, /* "shuffle": false */
    GM_HELD_OUT_SHUFFLED,
    GM_HELD_OUT_FILES,
};

struct gm_job_data {
    enum gm_data_kind kind;
    const char *path;     /* a pattern; NULL for ARRAYS */
    const char *x, *y;    /* ARRAYS: .npy files; PRIVATE: what is evaluated on, or NULL */
    const json_t *sets;   /* PRIVATE: a card (job/card.h) for each shard */
    double validation;    /* share of the samples that is held out */
    bool validation_open; /* the file leaves it to the default */
    enum gm_held_out held_out;
    const char *validation_path;  /* GM_HELD_OUT_FILES: a pattern */
    const json_t *columns;        /* TEXT: NULL, or fields and what the files call them */
    uint64_t sample, sample_seed; /* TEXT: a random subset of the training records; 0: all */
    bool chat;                    /* TEXT: these three are struct gm_record_defaults */
    const char *system;
    const json_t *chat_template_kwargs;
    bool packing;  /* TEXT: whole samples share rows, which "batch" counts */
    bool batched;  /* TEXT: version 2 packs each step's samples instead */
    uint32_t join; /* TEXT: enum gm_text_join (data/dataset.h) */
};

#endif
