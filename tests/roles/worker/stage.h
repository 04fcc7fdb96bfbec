/* A worker's decisions on a stage: the test is the broker, the device and the clock. Every function
   ends the test when the worker does what it should not. */
#ifndef GM_TEST_WORKER_STAGE_H
#define GM_TEST_WORKER_STAGE_H

#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_answer.h"
#include "foundations/trust/token/token_challenge.h"
#include "foundations/trust/token/token_lease.h"
#include "roles/worker/worker.h"

enum { WAIT_MS = 7000, HEARTBEAT_MS = 1500, TASK_BYTES = 128 };

struct stage {
    struct gm_key broker;
    struct gm_key key;
    struct gm_worker *worker;
    const struct gm_policy *policy; /* NULL: it takes anything */
    const char *unopened;           /* Its device is not open at its next start, for this reason. */
    uint64_t segment_bytes;         /* that it offers, from its next start on */
    uint64_t other_bytes;           /* that the other worker at the device holds */
    uint64_t now_ms;
    uint64_t draws;               /* makes the events' randomness differ */
    struct gm_worker_actions did; /* by the last step */
    uint8_t task[TASK_BYTES];     /* an encoding */
    size_t task_bytes;
    struct gm_lease_token lease; /* the last one given */
    struct gm_buf lease_token;
};

void stage_open(struct stage *stage);
/* Who takes turns with the worker of another stage. */
void stage_open_second(struct stage *stage);
/* Who has a proof of capacity to give instead. */
void stage_open_proving(struct stage *stage, const struct gm_worker_proof *proof, bool second);
/* Whose owner has a policy. */
void stage_open_choosy(struct stage *stage, const struct gm_policy *policy);
/* The next process of the same worker. */
void stage_restart(struct stage *stage);
void stage_close(struct stage *stage);

/* What happens to the worker; `stage->did` is what it then does. */
void step(struct stage *stage, struct gm_worker_event event); /* fills in time and randomness */
void plain(struct stage *stage, enum gm_worker_event_kind kind);
void tick_after(struct stage *stage, uint64_t ms);
void reply(struct stage *stage, uint64_t number, const struct gm_message *message);
/* The same to the question that is out. */
void answer(struct stage *stage, struct gm_message message);
void refuse(struct stage *stage, enum gm_status status, uint64_t retry_ms);
void unreached(struct stage *stage);

/* What it does. */
void asks(const struct stage *stage, enum gm_message_type type);
void ended(const struct stage *stage, enum gm_status status);
/* Lets time pass until something is asked; how long it took. */
uint64_t asked_again_after(struct stage *stage);

/* Scenes of the usual day, in their order. */
void greeted(struct stage *stage);
/* Returns what its device offers at the start. */
struct gm_worker_offer offer_make(const struct stage *stage);
/* The device that it has asked to open is there, with the same offer. */
void reopened(struct stage *stage);
/* The task that leases are given for from now on. */
void task_set(struct stage *stage, enum gm_profile profile);
void seeded_task_set(struct stage *stage, enum gm_profile profile, uint64_t seed);
void lease_make(struct stage *stage, uint8_t name);
struct gm_message lease_message(struct stage *stage, const struct gm_key *signer);
void leased(struct stage *stage, uint8_t name);
const struct gm_worker_done *done_make(bool diverged);
/* The device is done; gives what the worker signed. */
struct gm_attestation computed(struct stage *stage, bool diverged);
void receipted_by(struct stage *stage, const struct gm_key *signer, struct gm_hash statement);
void receipted(struct stage *stage);
/* A receipt as the broker signs it for any statement under the lease; gm_buf_fini. */
void receipt_sign(const struct stage *stage, const struct gm_key *signer, struct gm_hash statement,
                  struct gm_buf *out);
/* A challenge as the broker makes it for the statement that is out, and the receipt that brings it.
 */
struct gm_challenge_token challenge_make(const struct stage *stage);
void challenged_by(struct stage *stage, const struct gm_key *signer,
                   const struct gm_challenge_token *challenge);
void receipted_with(struct stage *stage, struct gm_bytes challenge);
void challenged(struct stage *stage);
/* The runner made an answer; gives what the worker signed about it. */
struct gm_answer_token answered(struct stage *stage);
void uploaded(struct stage *stage);
void judged(struct stage *stage, enum gm_verdict_state state);
void one_lease(struct stage *stage, uint8_t name);

#endif
