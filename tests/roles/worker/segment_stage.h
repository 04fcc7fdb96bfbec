/* A fixture that drives a worker's state machine through a segment of steps, playing both its
   device and the broker. It tracks what is in progress on each channel, and checks that there is
   never more than one thing. */
#ifndef GM_TEST_WORKER_SEGMENT_STAGE_H
#define GM_TEST_WORKER_SEGMENT_STAGE_H

#include "stage.h"

enum { FIRST_STEP = 10, STEPS_MAX = 128, STATE_BYTES = 1000, EVIDENCE_BYTES = 100 };

struct run {
    struct stage stage;
    struct gm_recipe recipe;
    struct gm_segment segment;
    struct gm_segment_cost cost;
    struct gm_hash state;
    uint64_t number; /* The number by which the worker's events refer to the segment. */

    bool stepping, proving; /* The device is computing a step, or the evidence for an audit. */
    struct gm_query query;
    uint32_t computed;
    struct gm_hash chains[STEPS_MAX + 1]; /* chains[n] is the segment's hash chain after n steps. */
    uint32_t keep_step, keep_query;

    /* The request number of the unanswered COMMIT, or 0 if there is none. */
    uint64_t commit_number;
    uint32_t sent; /* The segment's steps sent so far, including that COMMIT's. */
    bool has_results;
    /* The numbers of steps that the broker has stored, and of queries that it has made. */
    uint32_t stored, query_count;
    struct gm_buf queries; /* All queries that the broker has made, encoded. */

    bool telling, uploading; /* The evidence channel is announcing evidence, or uploading it. */
    uint32_t delivered;      /* The number of completed uploads of evidence. */
};

/* Sets up a worker that has a segment's lease, and whose device has begun the first step. */
void run_open(struct run *run, enum gm_segment_purpose purpose, uint32_t count, uint32_t audit_ppm,
              uint64_t segment_bytes);
/* Like run_open(), but stops as soon as the worker has the lease. */
void run_lease(struct run *run, enum gm_segment_purpose purpose, uint32_t count, uint32_t audit_ppm,
               uint64_t segment_bytes);
void run_close(struct run *run);

/* Passes the worker an event, by default about the segment, and records the actions that it
   takes. */
void segment_event_send(struct run *run, struct gm_worker_event event);
void wait_ms(struct run *run, uint64_t ms);
void step_done(struct run *run, uint64_t after_ms);
void device_fails(struct run *run, enum gm_status status);
void evidence_made(struct run *run);
/* Completes the announcement or upload that is in progress on the evidence channel. */
void evidence_transfer_complete(struct run *run);

/* Adds a query with challenges for the tasks of `draw`. */
void query_add(struct run *run, enum gm_query_kind kind, uint32_t index,
               const struct gm_segment_draw *draw);
struct gm_segment_draw audit_draw_of(const struct run *run, uint32_t index);
/* Returns an honest broker's reply to the unanswered COMMIT, and counts its steps as stored. */
struct gm_message commit_reply_make(struct run *run);
void commit_answer(struct run *run, struct gm_message message);
void commit_accept(struct run *run);
/* Answers commits and completes the device's evidence until the worker signs its result, and
   returns that attestation. No step is run. */
struct gm_attestation attestation_await(struct run *run);

#endif
