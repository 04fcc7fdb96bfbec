/* A broker's decisions at a desk: requests by hand, a clock by hand, no network. */
#ifndef GM_BROKER_DESK_H
#define GM_BROKER_DESK_H

#include "handwork.h"
#include "roles/broker/broker.h"
#include "roles/broker/server/store/store.h"

#include "../market/blobs.h"

enum { GM_DESK_HOUSE = 2, GM_DESK_WORKER = 3, GM_DESK_OTHER = 4, GM_DESK_REQUESTER = 5 };

struct gm_desk {
    struct gm_broker_config config;
    struct gm_broker *broker;
    struct gm_broker_out out;
    struct gm_store *store;
    struct gm_blob_set blobs;
    struct gm_key keys[8]; /* by number; 1 is the broker's */
    struct gm_lab *labs[4];
    size_t lab_count;
    uint64_t now_ms, unix_ms, suspended_ms;
    uint64_t budget_nano, price_max;         /* of jobs that are submitted... */
    struct gm_bytes payees, workers, second; /* ...too */
    uint64_t handle;
    bool roomy;       /* else its disk is nearly full */
    uint32_t filling; /* every word of a blob but the first */
    int unreadable;   /* so many times a blob cannot be read */
    /* Checks are made at the desk as soon as they are asked for, and find this. */
    enum gm_broker_outcome outcome;
    bool checks_held; /* or are not made, but counted */
    size_t check_count;
    uint8_t check_lease[GM_ID_BYTES]; /* of the newest */
    uint8_t proof_lease[GM_ID_BYTES]; /* of the newest fraud proof */
    size_t proof_count;
};

extern bool gm_desk_twins; /* If set, jobs are submitted with twins. */

void gm_desk_init(struct gm_desk *desk);
void gm_desk_fini(struct gm_desk *desk);
/* A new broker from what is stored. */
void gm_desk_restart(struct gm_desk *desk);
/* What a replica has that lags from now on. */
struct gm_store *gm_desk_store_copy(const struct gm_desk *desk);

/* The reply, or NULL when the request waits. Lives until the next event. */
const struct gm_message *gm_desk_ask(struct gm_desk *desk, int who,
                                     const struct gm_message *message);
/* An event without a message; what it brought is in desk->out. */
void gm_desk_event(struct gm_desk *desk, struct gm_broker_event *event);
/* The operator vouches for the key, or takes that back. */
void gm_desk_vouch(struct gm_desk *desk, int who, bool vouched);
/* Returns the step of the state that the buyer gets if it asks for `step`, or -1 if it gets none.
 */
int64_t gm_desk_state_step(struct gm_desk *desk, const uint8_t job[GM_ID_BYTES], uint64_t step);
void gm_desk_tick(struct gm_desk *desk, uint64_t after_ms);

/* Stages all files and submits; the job's id. Does not take the lab. */
void gm_desk_submit(struct gm_desk *desk, struct gm_lab *lab, uint8_t job[GM_ID_BYTES]);
struct gm_msg_job_info gm_desk_job(struct gm_desk *desk, const uint8_t job[GM_ID_BYTES]);
/* LEASE or LEASE_NONE or an error. */
const struct gm_message *gm_desk_lease(struct gm_desk *desk, int who, uint8_t request);
/* Makes the answer, too, when a challenge comes with the receipt. */
const struct gm_message *gm_desk_attest(struct gm_desk *desk, int who, struct gm_handwork *work);
/* Gives the answer, if there is one. */
const struct gm_message *gm_desk_answer(struct gm_desk *desk, int who,
                                        const struct gm_handwork *work);
/* Gives the answer, puts the blobs that may be written into the set, reports, and asks for the
   verdict once the check is made. */
const struct gm_message *gm_desk_upload(struct gm_desk *desk, int who,
                                        const struct gm_handwork *work);
const struct gm_message *gm_desk_verdict(struct gm_desk *desk, int who,
                                         const struct gm_handwork *work);
/* Somebody has brought a blob. */
void gm_desk_bring(struct gm_desk *desk, int who, const struct gm_hash *root);
/* A check that was held back is made. */
void gm_desk_checked(struct gm_desk *desk, const uint8_t lease[GM_ID_BYTES],
                     enum gm_broker_outcome outcome);
/* A whole task, well done: the verdict's state. */
uint64_t gm_desk_work(struct gm_desk *desk, int who, const struct gm_lab *lab, uint8_t request);

#endif
