/* Writes the steps that data/batching.h has planned as a dataset with one row for each task. */
#ifndef GM_DATA_BATCH_TASKS_H
#define GM_DATA_BATCH_TASKS_H

#include "training/data/batching.h"

/* A selection of samples from a gm_samples, in which a preference pair is two consecutive
   sequences. */
struct gm_sample_choice {
    const struct gm_samples *samples;
    uint32_t sides; /* the sequences per sample: 2 for preference pairs, otherwise 1 */
    const uint32_t *numbers;
    uint32_t count;
};

/* Writes the size of each selected sample to `sizes`. */
enum gm_status gm_sample_choice_measure(const struct gm_sample_choice *choice,
                                        struct gm_sample_size *sizes,
                                        struct gm_error *err) GM_MUST_USE;

/* Writes the tasks of the first `steps` steps as a dataset, with `rows` from
   gm_batching_rows_assign. If the samples are `lengths_only`, the dataset has the right shapes but
   no real data. On success the caller calls gm_dataset_fini. */
enum gm_status gm_batch_tasks_write(const struct gm_sample_choice *choice,
                                    const struct gm_batching *batching, const uint32_t *rows,
                                    uint64_t steps, struct gm_dataset *out,
                                    struct gm_error *err) GM_MUST_USE;

#endif
