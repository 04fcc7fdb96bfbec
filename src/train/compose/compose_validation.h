/* The part of composing a job that holds samples out and plans their evaluations.

   Before version 3 an evaluation is one task, which grows with "eval_batches". From version 3 on it
   has as many tasks as it needs, each about as large as a gradient task. Federated jobs and GRPO
   evaluate in their own ways in every version. */
#ifndef GM_TRAIN_COMPOSE_VALIDATION_H
#define GM_TRAIN_COMPOSE_VALIDATION_H

#include "train/compose/compose_batches.h"

/* ---- the split ---- */

/* Returns how many of so many samples the job holds out if no two are equal. */
uint64_t gm_compose_held_wanted(const struct gm_job *job, uint64_t count);

/* The digests (data/repeats.h) of a job's samples. */
struct gm_split_samples {
    const uint64_t *digests;
    uint64_t count;  /* from the training files; they come first */
    uint64_t end;    /* with those from validation files */
    uint64_t spared; /* version 3 trains on this sample; `count` or more: on any */
};
/* Marks the validation samples among all, and fills `out->split`. */
enum gm_status gm_compose_split_mark(struct gm_composed *out, const struct gm_split_samples *all,
                                     bool *held, struct gm_error *err) GM_MUST_USE;
/* Does the same for samples that have been read. `files` are those of validation files, or NULL.
   The caller frees `*held` in every case. */
enum gm_status gm_compose_samples_mark(struct gm_composed *out, const struct gm_samples *training,
                                       const struct gm_samples *files, bool **held,
                                       struct gm_error *err) GM_MUST_USE;
/* Equal documents give unequal rows once they are joined. So this counts the documents of
   validation files that are trained on, or else warns of repeats that a share of the rows may
   divide. */
enum gm_status gm_compose_joined_compare(struct gm_composed *out,
                                         const struct gm_split_samples *documents,
                                         struct gm_error *err) GM_MUST_USE;
/* Fills `numbers` with those of the training files' samples, the held-out ones last. */
enum gm_status gm_compose_hold_out(struct gm_composed *out, const struct gm_samples *training,
                                   const struct gm_samples *files, uint32_t *numbers,
                                   struct gm_error *err) GM_MUST_USE;

/* ---- evaluations ---- */

/* Returns the samples that one unit of "eval_batches" stands for. */
uint64_t gm_compose_evaluation_batch(const struct gm_composed *composed);
/* Packs the validation samples, once the training samples have been packed. */
enum gm_status gm_compose_evaluation_pack(struct gm_composed *out,
                                          const struct gm_sample_choice *held,
                                          struct gm_dataset *validation,
                                          struct gm_error *err) GM_MUST_USE;
/* Divides an evaluation of data that is not packed into tasks. The recipe's slices must name the
   `validation_count` rows, which is at least 1. */
enum gm_status gm_compose_evaluation_rows(struct gm_composed *out, uint64_t validation_count,
                                          struct gm_error *err) GM_MUST_USE;
/* Chooses "eval_every" for version 3, once the programs have been made. */
void gm_compose_evaluations_space(struct gm_composed *out);

#endif
