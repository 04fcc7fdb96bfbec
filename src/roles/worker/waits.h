/* A worker's timeouts for replies from its broker. The simulator uses the same values. */
#ifndef GM_WORKER_WAITS_H
#define GM_WORKER_WAITS_H

enum {
    GM_WORKER_LEASE_WAIT_MS = 10000,    /* The broker may hold a request for work open this long. */
    GM_WORKER_HEARTBEAT_WAIT_MS = 5000, /* the timeout for the reply to a heartbeat */
    /* the timeout for the reply to a message about an audit's evidence */
    GM_WORKER_EVIDENCE_WAIT_MS = 10000,
};

#endif
