/* Counts the work that the broker has accepted since the worker started.

   The facts are in two signed tokens: the worker's attestation gives a lease's operations and
   device time, and the broker's later verdict accepts the lease. A ring of recent leases joins the
   two, and a lease counts only once while it is in the ring. The pay itself is in the broker's
   ledger alone. Any thread may call these functions. */
#ifndef GM_WORKER_SERVER_EARNINGS_H
#define GM_WORKER_SERVER_EARNINGS_H

#include <pthread.h>

#include "trust/token/token.h"

enum { GM_EARNINGS_OPEN_MAX = 1024 };

/* One entry in the ring buffer of recent leases. */
struct gm_earnings_lease {
    uint8_t lease[GM_TOKEN_ID_BYTES];
    uint64_t operations, busy_ns;
    bool accepted; /* The lease is counted, so a repeated verdict is ignored. */
};

struct gm_earnings_sum {
    uint64_t accepted; /* This many leases were accepted. */
    /* This many of the accepted leases were no longer among the recent ones, as after a restart.
       They add no operations or time. */
    uint64_t earlier;
    uint64_t operations, busy_ns; /* the total operations and device time of the accepted leases */
};

struct gm_earnings {
    pthread_mutex_t lock;
    struct gm_earnings_sum sum;
    struct gm_earnings_lease open[GM_EARNINGS_OPEN_MAX]; /* A new lease replaces the oldest. */
    uint64_t open_count; /* This many leases have ever entered the ring. */
};

/* Initializes the counters, which need no cleanup. */
void gm_earnings_init(struct gm_earnings *earnings);
/* Counts a signed token, or ignores an invalid one. Tokens must be added in order of arrival. */
void gm_earnings_add(struct gm_earnings *earnings, struct gm_bytes token);
struct gm_earnings_sum gm_earnings_sum(struct gm_earnings *earnings);

#endif
