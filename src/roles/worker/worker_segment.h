/* The part of a worker's events and actions that concerns segments (segment/segment.h).

   A segment is a lease for many training steps. The broker may audit a step after the worker has
   committed to it, and the device should not wait for that. So each step's input stays in host
   memory until no audit can need it, while computing, commits and uploads overlap. The worker's
   state machine only decides; its driver performs the actions and reports outcomes as events.

   A segment begins with the action `run`, like a task, but with `segment.active` set. The driver
   then serves three channels. Each has at most one action in flight, which has one outcome:

     device     run                 -> SEGMENT_OPENED
                segment.step        -> STEP_DONE
                segment.query       -> EVIDENCE_MADE, or ANSWER_SICK if the device proved wrong
                any of these        -> TASK_FAILED
     questions  ask (COMMIT)        -> REPLY, UNREACHED
     evidence   segment.tell        -> EVIDENCE_REPLY
                segment.upload      -> EVIDENCE_SENT

   The outcomes on the device and evidence channels carry `segment.number`. A segment also ends like
   a task: the worker sends ATTEST, a first `upload` frees the device (event UPLOAD_FREE), a second
   one sends the rest (UPLOAD_DONE), and the worker sends UPLOADED. The evidence channel goes on
   meanwhile, and UPLOADED waits until all evidence is delivered. */
#ifndef GM_WORKER_WORKER_SEGMENT_H
#define GM_WORKER_WORKER_SEGMENT_H

#include "networking/message/message.h"
#include "verification/segment/query.h"

/* SEGMENT_OPENED reports that the segment's initial state is on the device. */
struct gm_worker_opened {
    /* The recipe must live while the worker is RUNNING. Under DiLoCo it is the inner recipe. */
    const struct gm_recipe *recipe;
    struct gm_segment_cost cost;
};

/* STEP_DONE reports a step's result. The byte views need to live only during the call. */
struct gm_worker_stepped {
    bool diverged; /* If the step has diverged, no other field is set. */
    struct gm_step_commit commit;
    struct gm_bytes roots;   /* the 32-byte Merkle roots from gm_manifest_end_state_roots_copy */
    struct gm_bytes results; /* the first step's results, encoded as in the COMMIT message */
    uint64_t held_bytes;     /* The step's input state takes this much host memory. */
    uint64_t busy_ns;
    uint32_t device_count; /* This many devices computed the step. */
};

/* Instructions about a segment, from the worker's state machine to the code that performs its
   I/O. */
struct gm_worker_segment_actions {
    bool active;     /* The lease is a segment. Once this is false, free the segment's memory. */
    uint64_t number; /* The number identifies the segment from `run` to its end. */

    bool step;                  /* Run the next step, and keep its input state. */
    struct gm_step_input input; /* In a job whose data is fed step by step, `step` uses this. */
    bool abandon; /* Interrupt the running step, which ends with STEP_DONE or TASK_FAILED. */
    const struct gm_query *query; /* Compute and keep the evidence for this query, unless NULL. */

    bool reopens; /* The segment is parked, so the device is opened before `step` or `query`. */

    const struct gm_message *tell; /* Send this EVIDENCE message, unless NULL. */
    bool upload;                   /* Upload the evidence for the query `upload_query`. */
    uint32_t upload_query;
    bool state; /* The lease's final upload includes the last state or the replica's result. */

    /* The next two bounds never decrease during a segment. */
    uint32_t keep_step;  /* Free the inputs of the job's steps before this one. */
    uint32_t keep_query; /* Free the evidence for the queries before this one. */
};

#endif
