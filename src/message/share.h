/* Messages about fair share, priorities and quotas (docs/reference/quotas.md). */
#ifndef GM_MESSAGE_SHARE_H
#define GM_MESSAGE_SHARE_H

#include "message/limits.h"

enum { GM_PRIORITY_MAX = 1000 };

struct gm_msg_priority {
    uint8_t job[GM_ID_BYTES];
    uint64_t priority; /* among its owner's jobs; the highest goes first */
};
/* The operator is told of all buyers, one by one; any other key only of itself. */
struct gm_msg_share_ask {
    uint8_t after[GM_KEY_BYTES]; /* all zero: the first */
};
struct gm_msg_share {
    uint8_t key[GM_KEY_BYTES];
    struct gm_bytes name; /* text */
    uint64_t weight;      /* 0: there is no next buyer */
    uint64_t usage_mflops;
    uint64_t weight_ppm, usage_ppm; /* as parts of all who have a job that could run */
    uint64_t factor_ppm, half_life_ms;
    uint64_t jobs, jobs_max, staged_bytes, staged_bytes_max;
    uint64_t requests_per_s; /* 0: no limit */
    uint64_t unfunded;       /* 1: it shares the pool of keys without credits */
};

#endif
