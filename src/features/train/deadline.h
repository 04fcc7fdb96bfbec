/* Keeps training within the time limits of --for, --until and --grace.

   A step or an evaluation cannot be interrupted, so it begins only if it should end in time for the
   state to be saved. A DiLoCo round and GRPO's sampling can be, and a thread interrupts them when
   they take longer than expected. The limit never stops a run before its first step, because such a
   run would be requeued for ever. */
#ifndef GM_TRAIN_DEADLINE_H
#define GM_TRAIN_DEADLINE_H

#include <pthread.h>

#include "features/call/context.h"
#include "features/call/time_limit.h"

/* ---- decisions, as pure functions of the time ---- */

struct gm_deadline_state {
    struct gm_time_limit limit;
    bool advanced;    /* This call has finished at least one step or job. */
    uint64_t save_ms; /* how long saving the training state is expected to take */
};

/* Returns whether work that should take `work_ms` may still begin before the time limit. */
bool gm_deadline_allows(const struct gm_deadline_state *state, uint64_t work_ms, uint64_t now_ms);
/* Returns whether the state must be saved before work of `work_ms` begins, because the grace period
   after SIGTERM would not cover both the work and the saving. */
bool gm_deadline_outlasts_grace(const struct gm_deadline_state *state, uint64_t work_ms);
/* Returns whether most of the time limit has passed without a finished step, which would happen
   again after every requeue. */
bool gm_deadline_is_too_short(const struct gm_deadline_state *state, uint64_t now_ms);

/* ---- the deadline of a library call ---- */

struct gm_deadline {
    struct gm_call *call;
    struct gm_deadline_state
        state; /* The call's thread reads this without locking, and writes it under `lock`. */
    const atomic_bool *interrupted; /* This is set once the call is cancelled or its time is up. */

    atomic_bool alarm;
    bool warned, closing;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
};

/* Starts watching the time limit in the call's options, which are those of gradmill_train. */
enum gm_status gm_deadline_start(struct gm_deadline *deadline, struct gm_call *call,
                                 struct gm_error *err) GM_MUST_USE;
/* Stops watching, and returns the call's status, given that of its work, in which GM_CANCELLED
   stands for any orderly stop. Returns GM_PREEMPTED if the time was up, or if the call was
   cancelled under --grace. Returns GM_LIMIT if it was cancelled and its limit is too short for one
   step. */
enum gm_status gm_deadline_end(struct gm_deadline *deadline, enum gm_status status,
                               struct gm_error *err) GM_MUST_USE;

/* Returns whether the options set a time limit, under which a run continues without --resume. */
bool gm_deadline_is_given(const struct gm_args *args);
void gm_deadline_progress_note(struct gm_deadline *deadline);
void gm_deadline_save_time_set(struct gm_deadline *deadline, uint64_t save_ms);
/* Returns whether the call must stop instead of starting work of `work_ms`. Once true, it stays
   true. Without a time limit option it is always false. */
bool gm_deadline_must_stop(struct gm_deadline *deadline, uint64_t work_ms);

#endif
