/* gradmill_grad: the loss and the gradients of one batch, for comparison with other libraries. */
#ifndef GM_TRAIN_GRAD_H
#define GM_TRAIN_GRAD_H

#include "features/device_choice/device.h"
#include "features/train/job_options.h"

/* clang-format off */
#define GM_GRAD_OPTIONS                                                                            \
    {"--out", "FILE", "the file for the gradients (safetensors)", NULL},                           \
    {"--step", "N", "use the batch of step N, counted from 0", "0"},                               \
    {"--weights-out", "FILE", "also write the weights at which the gradients were taken", NULL},   \
    {"--batch-out", "FILE", "also write the batch, as tensors x and y", NULL}
/* clang-format on */

extern const struct gm_option gm_grad_options[];

/* `job_path` points to the path of the job file. */
enum gm_status gm_grad_run(struct gm_call *call, void *job_path, struct gm_error *err) GM_MUST_USE;

#endif
