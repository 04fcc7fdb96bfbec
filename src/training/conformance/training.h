/* Training steps of small models by the programs that jobs are made of
 * (model/programs/train_programs.h). */
#ifndef GM_CONFORMANCE_TRAINING_H
#define GM_CONFORMANCE_TRAINING_H

#include "backends/common/backend.h"
#include "training/conformance/draw.h"
#include "training/model/programs/train_programs.h"

enum gm_training_program {
    GM_TRAINING_INIT,   /* the first state */
    GM_TRAINING_GRAD_A, /* gradients of half a batch */
    GM_TRAINING_GRAD_B, /* of the other half: the same program with other data */
    GM_TRAINING_REDUCE, /* their sum */
    GM_TRAINING_UPDATE, /* clipping, schedule, optimizer */
    GM_TRAINING_PROGRAM_COUNT
};

/* A model to try, with what its job would say. */
struct gm_training_setup {
    const char *name;   /* "gpt2" */
    const char *config; /* JSON */
    uint64_t batch, seq;
    struct gm_update_config update;
};

extern const struct gm_training_setup gm_training_setups[];
extern const uint32_t gm_training_setup_count;
/* Of sizes for which devices have kernels in bf16, whole eights and heads of 64: tried under fast/1
   alone. */
enum { GM_TRAINING_SETUPS_FAST = 4 };
extern const struct gm_training_setup gm_training_setups_fast[GM_TRAINING_SETUPS_FAST];
/* In its least memory this one computes its logits by bands of rows, as large models do. */
extern const struct gm_training_setup gm_training_setup_bands;

struct gm_training {
    const struct gm_training_setup *setup;
    uint64_t seed;
    struct gm_model *model;
    struct gm_program *programs[GM_TRAINING_PROGRAM_COUNT]; /* GRAD_B is GRAD_A */
    struct gm_tensor data[4];                               /* x and y of A, x and y of B */
};

/* Free with gm_training_fini, after failure too. */
enum gm_status gm_training_init(struct gm_training *t, const struct gm_training_setup *setup,
                                uint64_t seed, struct gm_error *err) GM_MUST_USE;
void gm_training_fini(struct gm_training *t);
/* "init", "grad", ... */
const char *gm_training_program_name(enum gm_training_program program);

/* One training under way: what each program gave last. Begins as zeros. */
struct gm_training_state {
    struct gm_tensor *outputs[GM_TRAINING_PROGRAM_COUNT];
};

/* The tensors that one program runs on, in its order, from what `state` holds; `tensors` has room
   for the program's inputs and borrows their data. */
void gm_training_inputs(const struct gm_training *t, enum gm_training_program program,
                        const struct gm_training_state *state, struct gm_tensor *tensors);
/* Runs one program on the device from what `state` holds (weights and optimizer of the last UPDATE,
   or of INIT before it), and leaves its outputs in `out`, as many as the program has; allocated on
   success alone. */
enum gm_status gm_training_run(const struct gm_training *t, struct gm_device *device,
                               enum gm_profile profile, enum gm_training_program program,
                               uint32_t step, const struct gm_training_state *state,
                               struct gm_tensor **out, struct gm_error *err) GM_MUST_USE;
/* Frees what a program gave; NULL is allowed. */
void gm_training_outputs_free(const struct gm_training *t, enum gm_training_program program,
                              struct gm_tensor *outputs);
/* `state` takes the outputs. */
void gm_training_state_put(const struct gm_training *t, struct gm_training_state *state,
                           enum gm_training_program program, struct gm_tensor *outputs);
void gm_training_state_fini(const struct gm_training *t, struct gm_training_state *state);

/* The mean loss that the last UPDATE told. */
float gm_training_loss(const struct gm_training *t, const struct gm_training_state *state);

#endif
