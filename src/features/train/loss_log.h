/* Writes the metrics of a training run beside its model: log.jsonl has a line for every step and
   every evaluation, runs/ has the same for TensorBoard, and loss.svg plots the losses, or GRPO's
   rewards. A failure to write them does not fail the run. */
#ifndef GM_TRAIN_LOSS_LOG_H
#define GM_TRAIN_LOSS_LOG_H

#include <stdint.h>

#include "foundations/base/bytes.h"
#include "foundations/base/os/file.h"
#include "training/rollout/reward_history.h"

struct gm_rewards;

struct gm_loss_log {
    char *path;           /* the path of log.jsonl */
    struct gm_file *file; /* NULL if log.jsonl cannot be written */
    struct gm_file *events;
    float loss_start; /* the validation loss of step 0 in a resumed run's log, or NaN */
    bool evaluated;   /* The resumed log ends with the evaluation of its last step. */
    bool lacked_room;
    bool rounds; /* Steps are DiLoCo's rounds. The caller sets this after opening. */
    /* GRPO's rewards, or NULL. The caller sets this after opening. */
    const struct gm_reward_history *rewards;
};

/* The metrics of one training step. Those that are NaN are unknown, and are not logged. */
struct gm_step_metrics {
    float loss, learning_rate, grad_norm, tokens_per_s;
    float reward_std; /* used only if the log's reward history has this step */
};

struct gm_log_figure {
    char field[GM_REWARD_NAME_CHARS + 24];
    /* the TensorBoard tag, as in transformers or TRL where they have one */
    char tag[GM_REWARD_NAME_CHARS + 24];
    float value;
};

enum { GM_LOG_REWARD_FIGURES_MAX = 6 + GM_REWARD_NAMES_MAX };
/* Lists the metrics of a point in the reward history, and returns their number. `point` may be
   NULL. */
size_t gm_log_reward_figures(const struct gm_reward_history *history,
                             const struct gm_reward_point *point,
                             struct gm_log_figure out[static GM_LOG_REWARD_FIGURES_MAX]);

/* Appends the losses in the folder's log to `out`, encoded like a broker's loss curve
   (job/best.h). */
void gm_loss_log_points(const char *folder, struct gm_buf *out);
/* Opens the log. When a run is resumed, the entries of its first `step` steps are kept. */
void gm_loss_log_open(struct gm_loss_log *log, const char *folder, uint32_t step);
/* Logs a training step. Steps count from 1, and the evaluation at step N is of the weights after N
   steps. */
void gm_loss_log_step(const struct gm_loss_log *log, uint32_t step, struct gm_step_metrics figures);
/* Logs an evaluation. `rewards` has DPO's rewards, or is NULL. */
void gm_loss_log_evaluation(const struct gm_loss_log *log, uint32_t step, float loss,
                            const struct gm_rewards *rewards);
/* Logs GRPO's evaluation after `step` steps, if the reward history has one. */
void gm_loss_log_validation_reward(const struct gm_loss_log *log, uint32_t step);
/* Closes the log, and plots it in loss.svg with `name` as the title. Returns false if a file
   is incomplete or missing because the disk was full. */
bool gm_loss_log_close(struct gm_loss_log *log, const char *folder, const char *name);

#endif
