/* The state of leases, which assign a task to a worker, from the waiting request to the verdict.
   The code in broker/schedule/ grants them, broker/verify/ judges their results, and
   billing/settle.h ends them. */
#ifndef GM_BROKER_STATE_LEASES_H
#define GM_BROKER_STATE_LEASES_H

#include "roles/broker/state/accounts.h"
#include "roles/broker/state/id.h"
#include "roles/broker/state/mark.h"
#include "training/job/graph.h"
#include "verification/proof/capacity/capacity.h"

/* The life cycle of a lease. The numbers must never change. */
enum gm_broker_lease_state {
    GM_BROKER_LEASE_LIVE = 1,
    GM_BROKER_LEASE_COMMITTED = 2, /* The worker has signed its result and got a receipt. */
    GM_BROKER_LEASE_DONE = 3,      /* The result is uploaded, but the verdict may be pending. */
    GM_BROKER_LEASE_OVER = 4,      /* The lease has ended without a result. */
};

/* The purpose of a lease. The numbers must never change. */
enum gm_broker_role {
    GM_BROKER_RESULT = 0,    /* Computes the result that the job will use. */
    GM_BROKER_REPLAY = 1,    /* A trusted worker recomputes an existing result, for comparison. */
    GM_BROKER_REPLICA = 2,   /* Another owner's worker computes the same task, for comparison. */
    GM_BROKER_PROOF = 3,     /* A proof of the device's capacity, which belongs to no job. */
    GM_BROKER_REDO = 4,      /* A trusted worker recomputes a result whose audit went unanswered. */
    GM_BROKER_OVERTAKEN = 5, /* A RESULT lease whose backup lease, in `doubt`, finished first. */
    /* Runs many steps from `task.step` on, and has no task record (segments.h). */
    GM_BROKER_SEGMENT = 6,
};

/* The progress of the audit of a lease's result. The numbers must never change. */
enum gm_broker_audit {
    GM_BROKER_AUDIT_NONE = 0,
    GM_BROKER_AUDIT_ASKED = 1, /* The worker has been sent a challenge. */
    /* The answer is uploaded and is being checked, which restarts after a crash. */
    GM_BROKER_AUDIT_ANSWERED = 2,
    GM_BROKER_AUDIT_RIGHT = 3,
    GM_BROKER_AUDIT_WRONG = 4,
    GM_BROKER_AUDIT_SILENT = 5, /* No valid answer came in time. */
    /* The audit could not be done for the broker's own reasons, so the task is replayed instead. */
    GM_BROKER_AUDIT_FAILED = 6,
};

struct gm_broker_lease {
    struct gm_broker_id id;
    struct gm_broker_id job;
    struct gm_key_public key;
    uint32_t slot;     /* Which of the worker's devices holds the lease. */
    bool by_processor; /* The worker's CPU computes the task instead of that device. */
    struct gm_task_id task;
    enum gm_broker_lease_state state;
    uint64_t verdict; /* An enum gm_verdict_state, or 0 until there is a verdict. */
    enum gm_broker_role role;
    struct gm_broker_mark mark;
    uint8_t nonce[32];
    struct gm_hash task_name;
    struct gm_hash inputs_root;
    uint64_t granted_unix_ms;
    uint64_t length_ms;
    uint64_t price; /* Nano-credits per GM_COST_UNIT flops, or 0 if the lease is unpaid. */
    struct gm_broker_fees fees;
    struct gm_broker_text token, attestation, receipt, verdict_token;

    enum gm_broker_audit audit;
    uint32_t kind; /* The audit's enum gm_challenge_kind, or 0 without a challenge. */
    struct gm_broker_text challenge, answer; /* The audit's signed challenge and signed answer. */
    struct gm_broker_text answered; /* The broker's receipt for the answer and all of its bytes. */
    /* The Merkle root of the answer's bytes, once there is an answer. */
    struct gm_hash answer_root;
    uint64_t answer_bytes; /* The size of a complete answer. */
    uint64_t tiles;        /* The number of tensor tiles that the audit checked. */
    /* For a proof of capacity, the chain of matmuls to compute. Otherwise zero. */
    struct gm_capacity_shape chain;
    /* These are zero except in a proof of capacity. They give the device, the enum
       gm_capacity_kind, and for a proof of memory the hash that the worker sent and how soon after
       the receipt. recall_ms is 0 if no hash came, or if it covers other columns than the
       answer. */
    uint8_t device[GM_ID_BYTES];
    uint32_t proves;
    struct gm_hash recall;
    uint64_t recall_ms;
    bool checking; /* This process has queued the answer for checking. */
    /* A bitmap of the outputs that the worker has uploaded: output i is bit i % 8 of byte i / 8. It
       is NULL if an earlier broker process received the signed result. */
    uint8_t *brought;

    /* The Merkle roots of the task's inputs, for leases that may outlive their job or its state. A
       REDO lease has them, and so has a result with an unanswered audit until a trusted worker has
       recomputed it. Otherwise this is empty. */
    struct gm_broker_text inputs;
    /* The lease counts in tally.found.audits, until a trusted worker gets the same result. */
    bool counted;
    bool doubted; /* A trusted worker got a different result. */
    /* The lease that got the different result, or that overtook this one. */
    struct gm_broker_id doubt;

    /* Set for a SEGMENT lease until its final verdict, and NULL otherwise. */
    struct gm_broker_segment *segment;

    /* The members below are not stored, and are lost in a restart (verify/straggler.h). */
    bool backup; /* This REDO lease races a slow one, and gives the task's result if it wins. */
    double turn_per_flop; /* The fair-share cost that was charged per flop (jobs/share.h). */
    bool slow;            /* This lease was so slow that it got a backup lease. */

    int64_t granted_mono_ms; /* The time may precede this machine's boot, and is then negative. */
    /* This process granted the lease, so granted_mono_ms comes from its own clock. */
    bool granted_here;
    uint64_t heard_mono_ms;
    uint64_t over_mono_ms;
    /* When the worker could begin its upload, or 0 if that was not in this process. */
    uint64_t upload_mono_ms;
};

/* A worker's request for a lease, which waits until a task is available. */
struct gm_broker_parked {
    /* The order of arrival, which decides the request's turn. Its array index changes as others
       leave. */
    size_t serial;
    uint64_t since_mono_ms;
    uint64_t until_mono_ms;
    bool house;
    bool anonymous; /* The key was anonymous when this request arrived (billing/anonymous.h). */
    uint64_t handle;
    struct gm_key_public key;
    uint32_t slot;
    uint64_t profiles;
    struct gm_op_set operations;
    struct gm_broker_id lease; /* The id that the lease will have if it is granted. */
    uint64_t memory_bytes, host_memory_bytes, segment_bytes;
    /* The segment whose last state the device still holds, or zeros, as in LEASE_ASK. */
    struct gm_broker_id continues;
    uint64_t price_min;
    uint64_t disk_bytes;
    bool paid_only, has_hub;
    /* The request is for a dispute, so the back-off for failing devices does not apply
       (devices/failures.h). */
    bool for_dispute;
    uint32_t site_count;
    struct gm_hash sites[GM_SITES_MAX]; /* The private datasets that the worker has. */
    struct gm_broker_job *only; /* The only job that the request is for, or NULL for any job. */
    /* The device is reserved for `buyer`, so the request waits although another task is available
       (schedule/reserve.h). */
    struct gm_broker_hold {
        struct gm_key_public buyer;
        uint64_t since_mono_ms, until_mono_ms; /* until_mono_ms is 0 if there is no reservation. */
    } hold;
};

#endif
