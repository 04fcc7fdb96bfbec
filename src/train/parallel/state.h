/* What the members of a data-parallel job share. Internal to this folder. */
#ifndef GM_TRAIN_PARALLEL_STATE_H
#define GM_TRAIN_PARALLEL_STATE_H

#include <pthread.h>

#include "train/parallel/data_parallel.h"
#include "train/parallel/shard_scheduler.h"

struct gm_data_parallel {
    /* These change only while no member has a thread. */
    uint64_t (*now_ns)(void);
    uint32_t count;
    struct gm_parallel_member *members[GM_DEVICES_MAX];
    struct gm_task_result params; /* names the tensors in `block`, and holds none */
    struct gm_tensor_block block;

    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct gm_shard_scheduler scheduler; /* under the lock */
    uint64_t send_ns[GM_DEVICES_MAX];    /* that each member's last result of a step took */
};

/* Frees a result whose outputs no executor holds. */
void gm_parallel_result_free(struct gm_task_result *result);
/* Whether the member may pin a block. Its plan comes first, if that needs host memory. */
bool gm_parallel_member_pins(const struct gm_parallel_member *member);
/* Whether the member is of the main device's kind. Where work is not divided by measured speeds, a
   CPU beside a GPU, or a GPU that has to emulate the profile, would only cause a delay. */
bool gm_parallel_member_keeps_up(const struct gm_parallel_member *member,
                                 const struct gm_step *step);
/* Records a failure as the member's, puts its name before the text, and returns `status`. */
enum gm_status gm_parallel_member_check(struct gm_parallel_member *member, enum gm_status status,
                                        struct gm_error *err) GM_MUST_USE;

/* Copies the step's parameters to the host, unless they are there. */
enum gm_status gm_parallel_params_send(struct gm_data_parallel *all, const struct gm_step *step,
                                       struct gm_error *err) GM_MUST_USE;
/* Copies them on to a member, unless it has them. Called in the member's thread. */
enum gm_status gm_parallel_params_receive(const struct gm_data_parallel *all,
                                          struct gm_parallel_member *member,
                                          struct gm_error *err) GM_MUST_USE;

#endif
