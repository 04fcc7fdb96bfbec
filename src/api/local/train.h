/* Training as the replay of a result. */
#ifndef GM_API_LOCAL_TRAIN_H
#define GM_API_LOCAL_TRAIN_H

#include "api/context.h"
#include "train/result/provenance.h"

struct gm_replay {
    struct gm_job_source source;
    const struct gm_provenance *record; /* The run ends at its step, and must pass its states. */
    uint32_t step;                      /* This is set to the step that the run has reached. */
};

/* The call has the options of gradmill_train. GM_UNTRUSTED: a state is not the recorded one. */
enum gm_status gm_train_replay(struct gm_call *call, struct gm_replay *replay,
                               struct gm_error *err) GM_MUST_USE;

#endif
