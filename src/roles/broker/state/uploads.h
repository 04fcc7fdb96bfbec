/* Counts the bytes that workers have delivered since this process started, by purpose. The counts
   are not stored. A delivery counts once, when it is complete, with the size of its blobs. The blob
   port's own counter differs, since it includes repeated and abandoned uploads and the buyers'
   files. */
#ifndef GM_BROKER_STATE_UPLOADS_H
#define GM_BROKER_STATE_UPLOADS_H

#include "foundations/base/bytes.h"
#include "roles/broker/state/leases.h"

struct gm_broker;

struct gm_broker_uploads {
    uint64_t result_bytes;  /* Results and training states from untrusted workers. */
    uint64_t trusted_bytes; /* Results and states from trusted workers, which are never audited. */
    /* Answers to audits of tasks, by the kind of challenge. */
    uint64_t tiles_bytes, full_set_bytes, operation_bytes;
    uint64_t evidence_bytes; /* Evidence for audits and disputes of multi-step leases (segments). */
    uint64_t capacity_bytes; /* answers in proofs of capacity */
};

/* Counts a lease's `result_bytes` of outputs, and its answer to an audit if it has one. */
void gm_broker_uploads_note(struct gm_broker *broker, const struct gm_broker_lease *lease,
                            uint64_t result_bytes);
/* Appends the counters in Prometheus's text format. */
void gm_broker_uploads_metrics(const struct gm_broker_uploads *uploads, struct gm_buf *out);

#endif
