/* How long a worker waits for its broker, whether it is real or simulated. */
#ifndef GM_WORKER_WAITS_H
#define GM_WORKER_WAITS_H

enum {
    GM_WORKER_LEASE_WAIT_MS = 10000,    /* the broker may hold a request for work this long */
    GM_WORKER_HEARTBEAT_WAIT_MS = 5000, /* for the reply to a heartbeat */
    GM_WORKER_EVIDENCE_WAIT_MS = 10000, /* for the reply to a message about a segment's evidence */
};

#endif
