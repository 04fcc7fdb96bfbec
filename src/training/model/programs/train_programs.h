/* The programs a job is made of. All are built here and nowhere else, so that a job in one process
   and a job on the market run the same operations.

   Inputs and outputs stand in a fixed order, named below; <p> is every parameter of the model in
   canonical order. Behind the first <p> of programs that compute from data stand the parameters of
   an adapter's base (TENSOR), which have no gradient and no state. Gradients and losses are sums
   over samples or tokens; only the update divides.
 */
#ifndef GM_MODEL_TRAIN_PROGRAMS_H
#define GM_MODEL_TRAIN_PROGRAMS_H

#include "training/model/programs/dpo.h"

enum {
    GM_REDUCE_INPUTS_MAX = 8,
    GM_AGGREGATE_SITES_MAX = 64, /* results that an update takes the middle of */
};

/* inputs: <p> (TENSOR), "x", "y" (DATA); outputs: "loss" f32 (1), "count" u32 (1), <p>: gradients.
   `seq` is used by token models only. */
enum gm_status gm_train_grad_program(const struct gm_model *model, uint64_t batch, uint64_t seq,
                                     struct gm_program **out, struct gm_error *err) GM_MUST_USE;

/* As above without gradients. */
enum gm_status gm_train_eval_program(const struct gm_model *model, uint64_t batch, uint64_t seq,
                                     struct gm_program **out, struct gm_error *err) GM_MUST_USE;

/* Either of the two for any objective. `dpo` NULL is the model's own loss; otherwise the batch is
   of pairs, with the inputs of model/programs/dpo.h, and "rewards" can follow "loss" and "count".
 */
enum gm_loss_outputs { GM_LOSS_ALONE, GM_LOSS_WITH_GRADIENTS, GM_LOSS_WITH_REWARDS };
enum gm_status gm_train_loss_program(const struct gm_model *model, const struct gm_dpo *dpo,
                                     enum gm_loss_outputs outputs, uint64_t batch, uint64_t seq,
                                     struct gm_program **out, struct gm_error *err) GM_MUST_USE;

/* The same for an exported model, whose tasks may have fewer tokens than positions. */
struct gm_exported_size;
enum gm_status gm_train_exported_program(const struct gm_model *model, enum gm_loss_outputs outputs,
                                         const struct gm_exported_size *size,
                                         struct gm_program **out, struct gm_error *err) GM_MUST_USE;

/* The same for the "x" and "y" of a packed task (tensors/packed/packed.h). */
enum gm_status gm_train_packed_program(const struct gm_model *model, const struct gm_dpo *dpo,
                                       enum gm_loss_outputs outputs,
                                       const struct gm_packed_shape *shape, struct gm_program **out,
                                       struct gm_error *err) GM_MUST_USE;

/* A gradient program with a third input "weights" f32 (batch, seq) (DATA), by which the losses of
   the tokens at that temperature are multiplied. */
enum gm_status gm_train_weighted_program(const struct gm_model *model, double temperature,
                                         uint64_t batch, uint64_t seq, struct gm_program **out,
                                         struct gm_error *err) GM_MUST_USE;

/* The same for a task that shares prefixes. Its inputs are those of gm_packed_blocks_add, and
   "weights" has an entry for each of its targets, in rows of as many words. */
enum gm_status gm_train_shared_program(const struct gm_model *model, double temperature,
                                       const struct gm_packed_shape *shape, struct gm_program **out,
                                       struct gm_error *err) GM_MUST_USE;

/* Checks answers to `batch` prompts, which are sampled with `seed` and have at most `tokens`.
   inputs: "answers" u32 (batch * seq) (TENSOR), <p>, "prompts" (DATA), both as answer_rows takes
   them; outputs, one for each position: "chosen", which equals "answers" if these are right,
   "losses" of the next token, and the "sums" of its softmax. */
struct gm_rollout_sampling {
    uint64_t seed;
    float temperature;
    uint32_t tokens;
};
enum gm_status gm_train_rollout_program(const struct gm_model *model,
                                        const struct gm_rollout_sampling *sampling, uint64_t batch,
                                        uint64_t seq, struct gm_program **out,
                                        struct gm_error *err) GM_MUST_USE;

/* The same on the first `length` positions alone. Only "prompts" keeps its size. */
enum gm_status gm_train_short_rollout_program(const struct gm_model *model,
                                              const struct gm_rollout_sampling *sampling,
                                              uint64_t batch, uint64_t seq, uint64_t length,
                                              struct gm_program **out,
                                              struct gm_error *err) GM_MUST_USE;

/* inputs: <p>, "x" (DATA; batch 1 of seq tokens, or one row); output: "logits" f32 (seq, vocab), or
   (1, outputs). */
enum gm_status gm_train_logits_program(const struct gm_model *model, uint64_t seq,
                                       struct gm_program **out, struct gm_error *err) GM_MUST_USE;

/* `seq` tokens alone, behind what was kept of others before them in `room` rows; room 0: the first
   ones (gm_model_forward_next). inputs: <p>, "x" (DATA), and with room > 0 "positions" u32 (seq)
   (DATA), "past.0.k", "past.0.v", "past.1.k", ... (TENSOR); outputs: "0.k", "0.v", "1.k", ..., and
   with `logits` "logits" f32 (seq, vocab). */
enum gm_status gm_train_next_program(const struct gm_model *model, uint64_t seq, uint64_t room,
                                     bool logits, struct gm_program **out,
                                     struct gm_error *err) GM_MUST_USE;
/* The shape of input `index` of that past, two for each layer. A stateful layer's outputs have the
   same shapes and replace them; they include every token of x, so x must not be padded. */
struct gm_tensor_desc gm_train_past_desc(const struct gm_model *model, uint32_t index,
                                         uint64_t room);

enum gm_optimizer { GM_OPTIMIZER_ADAMW, GM_OPTIMIZER_SGD };

/* Tensors of optimizer state per parameter: 2 for AdamW ("m", "v"), 1 for SGD ("b"). */
uint32_t gm_optimizer_state_count(enum gm_optimizer kind);
/* "m.", "v." or "b.": names of state `index` are this before the parameter's. All state starts as
   zeros. */
const char *gm_optimizer_state_prefix(enum gm_optimizer kind, uint32_t index);

/* A job's first state. input: "seed" (SEED), unless nothing is random; outputs: <p> by the family's
   usual initialisation, left out when `params_given`; then the optimizer's state, zeros, in the
   order of the update program. The stream of random numbers is the parameter's index. */
enum gm_status gm_train_init_program(const struct gm_model *model, enum gm_optimizer optimizer,
                                     bool params_given, struct gm_program **out,
                                     struct gm_error *err) GM_MUST_USE;

/* Adds the inputs <p>, and writes their gm_model_value_count values. */
void gm_train_params_input(const struct gm_model *model, struct gm_builder *builder,
                           gm_value *values);

/* Parts of such programs: the outputs <p> with their "seed", and zeros in the shapes of <p>. */
void gm_train_weights_output(const struct gm_model *model, struct gm_builder *builder);
void gm_train_zeros_output(const struct gm_model *model, struct gm_builder *builder,
                           const char *prefix);

/* The same of a job whose update judges so many sites (struct gm_aggregate): behind all that
   "brought" f32 (sites), zeros. */
enum gm_status gm_train_judged_init_program(const struct gm_model *model,
                                            enum gm_optimizer optimizer, bool params_given,
                                            uint32_t sites, struct gm_program **out,
                                            struct gm_error *err) GM_MUST_USE;

/* Adds k results of grad programs or of reductions: inputs "0.loss", "0.count", "0.<p>"...,
   "1.loss", ... (TENSOR); outputs "loss", "count", <p>. Addition follows the balanced tree over the
   index: sum(n) = sum(first h) + sum(rest), h the largest power of two below n. So an aligned range
   may be reduced anywhere. k is 1 to GM_REDUCE_INPUTS_MAX. */
enum gm_status gm_train_reduce_program(const struct gm_model *model, uint32_t k,
                                       struct gm_program **out, struct gm_error *err) GM_MUST_USE;

enum { GM_OPTIMIZER_GROUPS_MAX = 64 };

/* A parameter belongs to the first group that has a part of its name among `names`. */
struct gm_optimizer_group {
    const json_t *names;
    double lr;
    double weight_decay; /* It is negative if the group follows the optimizer's own rule. */
};

/* Defaults: docs/reference/job-file.md. */
struct gm_optimizer_config {
    enum gm_optimizer kind;
    double lr;
    double beta1, beta2, eps; /* ADAMW */
    double momentum;          /* SGD */
    bool nesterov;            /* SGD */
    double weight_decay;
    uint32_t group_count;
    struct gm_optimizer_group groups[GM_OPTIMIZER_GROUPS_MAX];
};

/* Returns the index of the parameter's group, or `group_count` if it has none. */
uint32_t gm_optimizer_group_find(const struct gm_optimizer_config *config, const char *name);

struct gm_schedule_config {
    uint32_t kind; /* GM_SCHEDULE_... (tensors/op.h) */
    uint64_t warmup_steps;
    uint64_t total_steps;
    double min_lr;
};

/* In place of the results' mean their middle, element by element. */
struct gm_aggregate {
    uint32_t percent; /* left out at either end; 50: the median; 0: it is the mean */
    uint64_t people;  /* that each result adds up */
    /* Samples on which each result is judged, were it alone; 0: none are. */
    uint64_t judge_count;
};

struct gm_update_config {
    struct gm_optimizer_config optimizer;
    struct gm_schedule_config schedule;
    double clip_norm; /* 0: no clipping */
    struct gm_aggregate combine;
    uint64_t shard_count; /* A running statistic moves by the mean of so many steps. */
};

/* inputs: <p>, state 0 of every <p>, state 1 of every <p>... (TENSOR), "loss", "count",
   "grad.<p>" (TENSOR), "step" (STEP); of k > 1 results, which are added as a reduction does,
   "0.loss", "0.count", "0.grad.<p>", "1.loss"...;
   outputs: <p>, the state in the same order, "mean_loss" f32 (1), "grad_squares" f32 (1): squared
   norm of the mean gradient before clipping. Weight decay leaves out biases and norms. With
   `combine` k is 1 to GM_AGGREGATE_SITES_MAX, and mean_loss 0. If it judges: behind the state
   "brought" f32 (k), in and out, to which is added by how much each result lowers the loss; and
   inputs "x", "y" (DATA), at the end. */
enum gm_status gm_train_update_program(const struct gm_model *model,
                                       const struct gm_update_config *config, uint32_t k,
                                       struct gm_program **out, struct gm_error *err) GM_MUST_USE;

/* The same for a replica of a DiLoCo job, whose optimizer starts anew in every round. The state
   ends with "steps" u32 (1) and "loss_sum" f32 (1) of the round. The schedule follows "step", and
   the bias correction "steps". */
enum gm_status gm_train_inner_update_program(const struct gm_model *model,
                                             const struct gm_update_config *config, uint32_t k,
                                             struct gm_program **out,
                                             struct gm_error *err) GM_MUST_USE;

#endif
