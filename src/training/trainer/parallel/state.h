/* The state that the devices of a data-parallel job share. This header is internal to its
   folder. */
#ifndef GM_TRAINER_PARALLEL_STATE_H
#define GM_TRAINER_PARALLEL_STATE_H

#include <pthread.h>

#include "training/trainer/parallel/data_parallel.h"
#include "training/trainer/parallel/shard_scheduler.h"

struct gm_data_parallel {
    /* The fields before `lock` change only while no device's thread is running. */
    uint64_t (*now_ns)(void);
    uint32_t count;
    struct gm_parallel_member *members[GM_DEVICES_MAX];
    struct gm_task_result params; /* describes the tensors in `block`, but holds no references */
    struct gm_tensor_block block;

    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct gm_shard_scheduler scheduler; /* protected by `lock` */
    /* how long each device took to send its last result of a step */
    uint64_t send_ns[GM_DEVICES_MAX];
};

/* Frees a result without releasing its outputs, which no executor may hold any more. */
void gm_parallel_result_free(struct gm_task_result *result);
/* Returns whether the device may pin host memory for transfers. It may not if its memory plan needs
   host memory itself. */
bool gm_parallel_member_may_pin(const struct gm_parallel_member *member);
/* Returns whether a device is of the same kind as the main one. Where work is not divided by
   measured speeds, a CPU beside a GPU, or a GPU that has to emulate the profile, would only cause a
   delay. */
bool gm_parallel_member_is_like_main(const struct gm_parallel_member *member,
                                     const struct gm_step *step);
/* Records a failure in the member, prefixes the message with its name, and returns `status`. */
enum gm_status gm_parallel_member_error_record(struct gm_parallel_member *member,
                                               enum gm_status status,
                                               struct gm_error *err) GM_MUST_USE;

/* Copies the step's parameters to host memory, unless they are there already. */
enum gm_status gm_parallel_params_send(struct gm_data_parallel *all, const struct gm_step *step,
                                       struct gm_error *err) GM_MUST_USE;
/* Copies the parameters from host memory to a device, unless it has them already. It is called in
   that device's thread. */
enum gm_status gm_parallel_params_receive(const struct gm_data_parallel *all,
                                          struct gm_parallel_member *member,
                                          struct gm_error *err) GM_MUST_USE;

#endif
