/* The work that a worker has had accepted since it started, counted from the tokens that it keeps.
   What it is paid for that is in the broker's ledger alone. Any thread may call these functions. */
#ifndef GM_WORKER_SERVER_EARNINGS_H
#define GM_WORKER_SERVER_EARNINGS_H

#include <pthread.h>

#include "trust/token/token.h"

enum { GM_EARNINGS_OPEN_MAX = 1024 };

/* A lease that may still be accepted. */
struct gm_earnings_lease {
    uint8_t lease[GM_TOKEN_ID_BYTES];
    uint64_t operations, busy_ns;
    bool accepted; /* a verdict may come twice */
};

struct gm_earnings_sum {
    uint64_t accepted;            /* tasks */
    uint64_t earlier;             /* of them, those whose lease is not known, as after a restart */
    uint64_t operations, busy_ns; /* of these tasks; the time is the device's */
};

struct gm_earnings {
    pthread_mutex_t lock;
    struct gm_earnings_sum sum;
    struct gm_earnings_lease open[GM_EARNINGS_OPEN_MAX]; /* the newest, in a ring */
    uint64_t open_count;                                 /* ever */
};

/* Nothing has to be released afterwards. */
void gm_earnings_init(struct gm_earnings *earnings);
/* Takes tokens in the order in which they came; an invalid one counts for nothing. */
void gm_earnings_add(struct gm_earnings *earnings, struct gm_bytes token);
struct gm_earnings_sum gm_earnings_sum(struct gm_earnings *earnings);

#endif
