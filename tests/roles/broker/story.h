/* A worker's result on its way through the broker, step by step: lease, work, attestation,
   challenge, answer, verdict. */
#ifndef GM_BROKER_STORY_H
#define GM_BROKER_STORY_H

#include "desk.h"
#include "foundations/trust/token/token_verdict.h"

struct story {
    struct gm_desk desk;
    struct gm_lab lab;
    uint8_t job[GM_ID_BYTES];
    struct gm_handwork work; /* the newest */
    uint8_t lease[GM_TOKEN_BYTES_MAX], challenge[GM_TOKEN_BYTES_MAX];
    struct gm_bytes lease_token, challenge_token;
};

extern const struct gm_lab_options story_usual;

/* A submitted job whose initial state is there: gradients are ready. `first` is replay_first. */
void story_init(struct story *story, uint32_t first);
/* The same of a desk and a lab that are ready; the caller has made them. */
void story_submit(struct story *story);
void story_fini(struct story *story);
/* Takes a lease and does the work. */
void story_begin(struct story *story, int who, uint8_t request);
/* And attests it: the challenge is there. */
void story_attest(struct story *story, int who);
/* And all that follows: the verdict's state. */
uint64_t story_deliver(struct story *story, int who, uint8_t request);
struct gm_verdict_token story_verdict(struct story *story, int who, uint64_t state);
struct gm_broker_standing story_standing(const struct story *story, int who);
/* Of one gradient. */
uint64_t story_flops(const struct story *story);
void story_expect_error(const struct gm_message *reply, enum gm_status status);

#endif
