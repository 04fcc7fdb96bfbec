/* The part of composing a job that holds samples out and plans their evaluations.

   Before version 3 an evaluation is one task, which grows with "eval_batches". From version 3 on it
   has as many tasks as it needs, each about as large as a gradient task. Federated jobs and GRPO
   evaluate in their own ways in every version. */
#ifndef GM_TRAINER_COMPOSE_COMPOSE_VALIDATION_H
#define GM_TRAINER_COMPOSE_COMPOSE_VALIDATION_H

#include "training/trainer/compose/compose_batches.h"

/* ---- the split ---- */

/* Returns how many of `count` samples the job holds out for validation if none are duplicates. */
uint64_t gm_compose_holdout_count(const struct gm_job *job, uint64_t count);

/* The digests (data/repeats.h) of a job's samples. */
struct gm_split_samples {
    const uint64_t *digests;
    uint64_t count; /* the samples from the training files, which come first */
    uint64_t end;   /* the number of all samples, including those from validation files */
    /* Version 3 never holds this sample out. A value of `count` or more names no sample. */
    uint64_t spared;
};
/* Sets `held` for each sample that is held out for validation, and fills `out->split`. */
enum gm_status gm_compose_held_out_mark(struct gm_composed *out, const struct gm_split_samples *all,
                                        bool *held, struct gm_error *err) GM_MUST_USE;
/* Like gm_compose_held_out_mark, but computes the samples' digests itself. `files` has the samples
   of the validation files, or is NULL. The caller frees `*held` even on failure. */
enum gm_status gm_compose_held_out_samples_mark(struct gm_composed *out,
                                                const struct gm_samples *training,
                                                const struct gm_samples *files, bool **held,
                                                struct gm_error *err) GM_MUST_USE;
/* Checks for duplicates in a job that concatenates its documents, where equal documents no longer
   give equal rows. With validation files, it counts their documents that are also trained on.
   Otherwise it warns that duplicates may lie on both sides of the split. */
enum gm_status gm_compose_joined_repeats_check(struct gm_composed *out,
                                               const struct gm_split_samples *documents,
                                               struct gm_error *err) GM_MUST_USE;
/* Fills `numbers` with the indexes of the training files' samples, the held-out ones last, and the
   end of `file_numbers` with those of the validation files' samples that are held out. */
enum gm_status gm_compose_validation_hold_out(struct gm_composed *out,
                                              const struct gm_samples *training,
                                              const struct gm_samples *files, uint32_t *numbers,
                                              uint32_t *file_numbers,
                                              struct gm_error *err) GM_MUST_USE;

/* ---- evaluations ---- */

/* Returns how many samples one unit of the job's "eval_batches" setting stands for. */
uint64_t gm_compose_evaluation_batch(const struct gm_composed *composed);
/* Packs the validation samples, once the training samples have been packed. */
enum gm_status gm_compose_evaluation_pack(struct gm_composed *out,
                                          const struct gm_sample_choice *held,
                                          struct gm_dataset *validation,
                                          struct gm_error *err) GM_MUST_USE;
/* Divides the evaluation of an unpacked dataset into tasks. The recipe's slices must already refer
   to the `validation_count` rows, of which there is at least one. */
enum gm_status gm_compose_evaluation_rows_split(struct gm_composed *out, uint64_t validation_count,
                                                struct gm_error *err) GM_MUST_USE;
/* Chooses "eval_every" for version 3, once the programs have been made. */
void gm_compose_evaluations_space(struct gm_composed *out);

#endif
