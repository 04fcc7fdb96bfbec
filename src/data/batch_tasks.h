/* Writes the steps that data/batching.h has planned as a dataset with one row for each task. */
#ifndef GM_DATA_BATCH_TASKS_H
#define GM_DATA_BATCH_TASKS_H

#include "data/batching.h"

/* Some of the samples of a gm_samples, in which a pair is two sequences in a row. */
struct gm_sample_choice {
    const struct gm_samples *samples;
    uint32_t sides; /* sequences of each: 1 or 2 */
    const uint32_t *numbers;
    uint32_t count;
};

/* Fills a size for each. */
enum gm_status gm_sample_choice_measure(const struct gm_sample_choice *choice,
                                        struct gm_sample_size *sizes,
                                        struct gm_error *err) GM_MUST_USE;

/* Writes the first `steps` steps; `rows` is from gm_batching_place. Samples that are
   `lengths_only` give a dataset with the right shapes and no data. On success call gm_dataset_fini.
 */
enum gm_status gm_batch_tasks_write(const struct gm_sample_choice *choice,
                                    const struct gm_batching *batching, const uint32_t *rows,
                                    uint64_t steps, struct gm_dataset *out,
                                    struct gm_error *err) GM_MUST_USE;

#endif
