/* One training step of a model, apart from any job: the gradients of one batch and the update, by
   the programs that jobs are made of. Weights stay on the device, as between tasks, and updates are
   written over them, as where somebody trains alone. For measuring.

   Threads: one at a time. */
#ifndef GM_HW_TRAIN_STEP_H
#define GM_HW_TRAIN_STEP_H

#include "backends/common/exec.h"
#include "training/model/model.h"

enum gm_train_part { GM_TRAIN_INIT, GM_TRAIN_GRADIENTS, GM_TRAIN_UPDATE, GM_TRAIN_PART_COUNT };

struct gm_train_step {
    struct gm_device *device; /* not owned */
    struct gm_model *model;
    enum gm_trace trace;       /* of the gradients */
    struct gm_buffer **frozen; /* the weights of an adapter's base, which are arbitrary numbers */
    struct gm_program *programs[GM_TRAIN_PART_COUNT];
    struct gm_exec *execs[GM_TRAIN_PART_COUNT];
    struct gm_buffer **outputs[GM_TRAIN_PART_COUNT]; /* of INIT: weights and optimizer */
    uint32_t *over; /* per output of UPDATE: that of INIT whose buffer it has (tensors/plan.h) */
    struct gm_buffer *data[2]; /* inputs and targets of the batch */
    struct gm_buffer **inputs; /* of the part at hand */
    uint32_t variant;
};

/* `config` is a model's config.json; it is updated by AdamW. `seq` is 1 for models of samples.
   Afterwards, failed or not, gm_train_step_fini. */
enum gm_status gm_train_step_init(struct gm_train_step *step, struct gm_device *device,
                                  const char *config, uint64_t batch, uint64_t seq,
                                  enum gm_profile profile, struct gm_error *err) GM_MUST_USE;
/* The same for a step of which only `device`, `model` and `trace` are set. It owns the model. */
enum gm_status gm_train_step_prepare(struct gm_train_step *step, uint64_t batch, uint64_t seq,
                                     enum gm_profile profile, struct gm_error *err) GM_MUST_USE;
void gm_train_step_fini(struct gm_train_step *step); /* a zeroed one is allowed */

/* GM_TRAIN_GRADIENTS, or GM_TRAIN_UPDATE with the gradients that came last. Blocks. */
enum gm_status gm_train_step_run(struct gm_train_step *step, enum gm_train_part part,
                                 struct gm_error *err) GM_MUST_USE;

/* Gives a model of tokens the state and the batch of this number. No parameter is zero, which would
   hide errors. `inputs` then begins with the model's weights. */
enum gm_status gm_train_step_reset(struct gm_train_step *step, uint32_t variant,
                                   struct gm_error *err) GM_MUST_USE;

#endif
