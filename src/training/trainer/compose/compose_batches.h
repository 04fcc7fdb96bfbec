/* Packs the samples of a job into steps, for job files from version 2 on. */
#ifndef GM_TRAINER_COMPOSE_COMPOSE_BATCHES_H
#define GM_TRAINER_COMPOSE_COMPOSE_BATCHES_H

#include "training/data/batch_tasks.h"
#include "training/trainer/compose/compose.h"

/* Packs the job's documents into its dataset and `batches`, and into `validation` if it has
   validation samples. The file patterns are only for messages, and the second is NULL without
   validation files. */
enum gm_status gm_compose_batches(struct gm_composed *out, const char *training_pattern,
                                  const char *validation_pattern, struct gm_dataset *validation,
                                  struct gm_error *err) GM_MUST_USE;
/* Copies the packing's sequence length, shards and steps into the job's settings, and fills the
   recipe's dataset slices. */
void gm_compose_batches_apply(struct gm_composed *out);

/* Returns the job's request to the sample packer for these samples. Its costs are not set. */
struct gm_batching_request gm_compose_batching_request(const struct gm_job *job,
                                                       const struct gm_sample_size *sizes,
                                                       uint64_t count);
/* Assigns the samples to rows, which completes the shape in `batching`. Unless `choice` is NULL, it
   also writes the packed steps to `out`. */
enum gm_status gm_compose_step_batches_pack(const struct gm_sample_choice *choice,
                                            const struct gm_batching_request *request,
                                            uint64_t steps, struct gm_batching *batching,
                                            struct gm_dataset *out,
                                            struct gm_error *err) GM_MUST_USE;

/* Sets `upgrade_gain`, the speedup that packing would bring, for a job that does not pack its
   steps. The dataset must have been read. `sizes` is the list of its struct gm_record_sizes, and is
   overwritten. */
enum gm_status gm_compose_packing_gain_estimate(struct gm_composed *out, struct gm_buf *sizes,
                                                struct gm_error *err) GM_MUST_USE;

enum gm_status gm_compose_batches_copy(struct gm_composed *out, const struct gm_composed *like,
                                       struct gm_error *err) GM_MUST_USE;

#endif
