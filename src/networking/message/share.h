/* Messages about fair share, priorities and quotas (docs/reference/quotas.md). */
#ifndef GM_MESSAGE_SHARE_H
#define GM_MESSAGE_SHARE_H

#include "networking/message/limits.h"

enum { GM_PRIORITY_MAX = 1000 };

struct gm_msg_priority {
    uint8_t job[GM_ID_BYTES];
    uint64_t priority; /* The priority ranks a job among its owner's jobs, highest first. */
};
/* Asks for a buyer's fair share and quotas. The operator can page through all buyers, while any
   other key learns only its own. */
struct gm_msg_share_ask {
    /* The reply is about the buyer after this key. All zeros select the first. */
    uint8_t after[GM_KEY_BYTES];
};
struct gm_msg_share {
    uint8_t key[GM_KEY_BYTES];
    struct gm_bytes name; /* text */
    uint64_t weight;      /* The weight is 0 if there are no more buyers. */
    uint64_t usage_mflops;
    /* These are the buyer's shares among all buyers with a runnable job. */
    uint64_t weight_ppm, usage_ppm;
    uint64_t factor_ppm, half_life_ms;
    uint64_t jobs, jobs_max, staged_bytes, staged_bytes_max;
    uint64_t requests_per_s; /* 0: no limit */
    uint64_t unfunded; /* This is 1 if the buyer shares the common quota of keys without credits. */
};

#endif
