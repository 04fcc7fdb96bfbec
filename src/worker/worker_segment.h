/* The part of a worker's events and actions that concerns segments (segment/segment.h).

   A segment begins as a task does, with `run`; `segment.active` says what it is. The driver then
   serves three channels. Each has one thing under way at a time, and each action has one outcome:

     device     run                 -> SEGMENT_OPENED
                segment.step        -> STEP_DONE
                segment.query       -> EVIDENCE_MADE, or ANSWER_SICK if the device proved wrong
                any of these        -> TASK_FAILED
     questions  ask (COMMIT)        -> REPLY, UNREACHED
     evidence   segment.tell        -> EVIDENCE_REPLY
                segment.upload      -> EVIDENCE_SENT

   The outcomes on the device and evidence channels carry `segment.number`. The end is a task's too:
   ATTEST, `upload` -> UPLOAD_FREE, `upload` -> UPLOAD_DONE, UPLOADED. The evidence channel goes on
   meanwhile. */
#ifndef GM_WORKER_WORKER_SEGMENT_H
#define GM_WORKER_WORKER_SEGMENT_H

#include "message/message.h"
#include "segment/query.h"

/* The first state is on the device. */
struct gm_worker_opened {
    /* Of DiLoCo, the inner one. It must live for as long as the worker is RUNNING. */
    const struct gm_recipe *recipe;
    struct gm_segment_cost cost;
};

/* What came of a step. The views live for the call. */
struct gm_worker_stepped {
    bool diverged; /* then nothing else is set */
    struct gm_step_commit commit;
    struct gm_bytes roots;   /* gm_manifest_roots_after, 32 bytes each */
    struct gm_bytes results; /* of the segment's first step: as COMMIT has them */
    uint64_t held_bytes;     /* of host memory, for its input state */
    uint64_t busy_ns;
    uint32_t device_count; /* that computed it */
};

struct gm_worker_segment_actions {
    bool active;     /* the lease is a segment; once it is not, free all that is held for it */
    uint64_t number; /* the same from `run` to the end */

    bool step;                  /* run the next step, and hold its input */
    struct gm_step_input input; /* of `step`, in a fed job */
    bool abandon; /* interrupt the running step; it ends with STEP_DONE or TASK_FAILED */
    const struct gm_query *query; /* make its evidence, and hold that; NULL: none */

    const struct gm_message *tell; /* an EVIDENCE to send; NULL: none */
    bool upload;                   /* send the evidence for the query `upload_query` */
    uint32_t upload_query;
    bool state; /* of the other `upload`: the last state or the replica's result is sent */

    /* These only grow. */
    uint32_t keep_step;  /* free the inputs of the job's steps before this one */
    uint32_t keep_query; /* free the evidence for the queries before this one */
};

#endif
