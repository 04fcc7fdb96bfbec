/* A thread that does one thing after the other: a mailbox of one job, taken when the last is done.
 */
#ifndef GM_WORKER_SERVER_LANE_H
#define GM_WORKER_SERVER_LANE_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "foundations/base/bytes.h"
#include "networking/message/message.h"
#include "roles/worker/worker.h"
#include "verification/proof/capacity/capacity.h"

enum gm_lane_job_kind {
    GM_LANE_ASK,
    GM_LANE_RUN,
    GM_LANE_ANSWER,
    GM_LANE_UPLOAD,
    GM_LANE_REOPEN,
    GM_LANE_STEP,     /* of a segment */
    GM_LANE_EVIDENCE, /* is made, or sent */
    GM_LANE_CLOSE,    /* the segment is over: what is held for it goes; nobody hears of it */
    GM_LANE_REST,     /* only `closes` is done; nobody hears of it */
};

struct gm_lane_job {
    enum gm_lane_job_kind kind;
    uint32_t hand; /* of the slot: for which it is done */
    uint64_t number;
    uint64_t serial; /* among the hand's jobs on the work lane */
    uint32_t wait_ms;
    /* ASK: an encoded message; RUN: an encoded task; ANSWER: the challenge, with two more tokens;
       EVIDENCE: the query. The lane frees them. */
    struct gm_buf bytes;
    struct gm_buf attestation;
    struct gm_buf lease_token;
    uint8_t lease[GM_ID_BYTES];
    struct gm_capacity_shape chain; /* RUN: what its program is, when the size is not 0 */
    struct gm_worker_base base;     /* RUN */
    bool by_processor;              /* RUN: not by the slot's device */
    const char *command;            /* RUN: asked first whether this deal is taken; NULL: none */
    struct gm_policy_deal deal;
    /* The device is closed after the job. Every job says so, because it may replace a REST. */
    bool closes;
    bool saves_state, parks, from_ram, lost;  /* These are as in the worker's actions. */
    struct gm_worker_outputs late;            /* UPLOAD: outputs that nobody waits for */
    struct gm_worker_segment_actions segment; /* without what it points to */
};

struct gm_lane {
    pthread_t thread;
    const struct gm_guest *guest; /* that of the thread that started it */
    pthread_mutex_t lock;
    pthread_cond_t wake;
    bool started;
    bool closing;
    bool waiting; /* `job` has not been taken yet */
    struct gm_lane_job job;
    void (*work)(void *ctx, struct gm_lane_job *job);
    void *ctx;
};

enum gm_status gm_lane_start(struct gm_lane *lane, void (*work)(void *ctx, struct gm_lane_job *job),
                             void *ctx) GM_MUST_USE;
/* Takes what the job holds over. One that waits and was not begun is replaced: it is out of date.
 */
void gm_lane_give(struct gm_lane *lane, struct gm_lane_job job);
/* Waits for the job that runs. */
void gm_lane_stop(struct gm_lane *lane);

#endif
