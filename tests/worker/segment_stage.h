/* A worker with a segment on the stage. The stage remembers what is under way on each channel, and
   checks that there is never more than one thing. */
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
    uint64_t number; /* of the segment */

    bool stepping, proving; /* the device */
    struct gm_query query;
    uint32_t computed;
    struct gm_hash chains[STEPS_MAX + 1]; /* after so many steps */
    uint32_t keep_step, keep_query;

    uint64_t commit_number; /* of the COMMIT that is out; 0: none is */
    uint32_t sent;          /* steps of the segment with it */
    bool has_results;
    uint32_t stored, query_count; /* the broker's */
    struct gm_buf queries;        /* all that it has made */

    bool telling, uploading; /* the evidence channel */
    uint32_t delivered;      /* uploads of evidence */
};

/* The worker has its lease, and the device has begun the first step. */
void run_open(struct run *run, enum gm_segment_purpose purpose, uint32_t count, uint32_t audit_ppm,
              uint64_t segment_bytes);
/* The same up to the lease. */
void run_lease(struct run *run, enum gm_segment_purpose purpose, uint32_t count, uint32_t audit_ppm,
               uint64_t segment_bytes);
void run_close(struct run *run);

/* As `step`, for events about the segment. */
void happen(struct run *run, struct gm_worker_event event);
void wait_ms(struct run *run, uint64_t ms);
void step_done(struct run *run, uint64_t after_ms);
void device_fails(struct run *run, enum gm_status status);
void evidence_made(struct run *run);
/* What is under way on the evidence channel succeeds. */
void evidence_moves(struct run *run);

/* Adds a query with challenges for the tasks of `draw`. */
void query_add(struct run *run, enum gm_query_kind kind, uint32_t index,
               const struct gm_segment_draw *draw);
struct gm_segment_draw draw_of(const struct run *run, uint32_t index);
/* An honest broker's answer to the COMMIT that is out; it stores the steps. */
struct gm_message committed_make(struct run *run);
void commit_answer(struct run *run, struct gm_message message);
void committed(struct run *run);
/* Serves commits and the device's evidence until the worker attests; no step is run. */
struct gm_attestation attested(struct run *run);

#endif
