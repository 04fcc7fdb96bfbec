/* Bytes that workers have delivered since this process started, by purpose. They are not stored.
   A delivery counts once, when it is complete, and with the size of its blobs: the counter of the
   blob port also has repeated and abandoned uploads, and the buyers' files. */
#ifndef GM_BROKER_STATE_UPLOADS_H
#define GM_BROKER_STATE_UPLOADS_H

#include "base/bytes.h"
#include "broker/state/leases.h"

struct gm_broker;

struct gm_broker_uploads {
    uint64_t result_bytes;  /* outputs of tasks and states of segments, from untrusted workers */
    uint64_t trusted_bytes; /* the same from trusted workers, which are never audited */
    uint64_t tiles_bytes, full_set_bytes, operation_bytes; /* answers to audits of tasks */
    uint64_t evidence_bytes;                               /* for audits and disputes of segments */
    uint64_t capacity_bytes;                               /* answers in proofs of capacity */
};

/* The lease has delivered `result_bytes` of outputs, and its answer if it has one. */
void gm_broker_uploads_note(struct gm_broker *broker, const struct gm_broker_lease *lease,
                            uint64_t result_bytes);
/* Appends the counters in Prometheus's text format. */
void gm_broker_uploads_metrics(const struct gm_broker_uploads *uploads, struct gm_buf *out);

#endif
