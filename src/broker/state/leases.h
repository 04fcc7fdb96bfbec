/* The state of leases, from the request that waits to the verdict. The code in broker/schedule/
   grants them, broker/verify/ judges their results, and billing/settle.h ends them. */
#ifndef GM_BROKER_STATE_LEASES_H
#define GM_BROKER_STATE_LEASES_H

#include "broker/state/id.h"
#include "broker/state/mark.h"
#include "job/graph.h"
#include "proof/capacity/capacity.h"

/* Numbers are stable. */
enum gm_broker_lease_state {
    GM_BROKER_LEASE_LIVE = 1,
    GM_BROKER_LEASE_COMMITTED = 2, /* attested, receipt given */
    GM_BROKER_LEASE_DONE = 3,      /* uploaded; the verdict may be pending */
    GM_BROKER_LEASE_OVER = 4,      /* ended without a result */
};

/* What a lease is for. Numbers are stable. */
enum gm_broker_role {
    GM_BROKER_RESULT = 0,    /* the task's result */
    GM_BROKER_REPLAY = 1,    /* a trusted worker's, compared with the result that is there */
    GM_BROKER_REPLICA = 2,   /* another operator's, compared with it too */
    GM_BROKER_PROOF = 3,     /* of capacity: of no job */
    GM_BROKER_REDO = 4,      /* a trusted worker's, compared with what others owe an answer for */
    GM_BROKER_OVERTAKEN = 5, /* was for the result, until its backup (`doubt`) came first */
    GM_BROKER_SEGMENT = 6,   /* many steps from `task.step` on, of no task (segments.h) */
};

/* How the audit of a lease's result stands. Numbers are stable. */
enum gm_broker_audit {
    GM_BROKER_AUDIT_NONE = 0,
    GM_BROKER_AUDIT_ASKED = 1,    /* challenge given */
    GM_BROKER_AUDIT_ANSWERED = 2, /* all is uploaded: it is checked, again after a crash */
    GM_BROKER_AUDIT_RIGHT = 3,
    GM_BROKER_AUDIT_WRONG = 4,
    GM_BROKER_AUDIT_SILENT = 5, /* no valid answer in time */
    GM_BROKER_AUDIT_FAILED = 6, /* for the broker's own reasons: a replay takes its place */
};

struct gm_broker_lease {
    struct gm_broker_id id;
    struct gm_broker_id job;
    struct gm_key_public key;
    uint32_t slot;     /* of the key */
    bool by_processor; /* not by the slot's device */
    struct gm_task_id task;
    enum gm_broker_lease_state state;
    uint64_t verdict; /* enum gm_verdict_state; 0: none yet */
    enum gm_broker_role role;
    struct gm_broker_mark mark;
    uint8_t nonce[32];
    struct gm_hash task_name;
    struct gm_hash inputs_root;
    uint64_t granted_unix_ms;
    uint64_t length_ms;
    uint64_t price; /* nano-credits for GM_COST_UNIT operations; 0: it is not paid */
    struct gm_broker_text token, attestation, receipt, verdict_token;

    enum gm_broker_audit audit;
    uint32_t kind;                           /* of the challenge: enum gm_challenge_kind; 0: none */
    struct gm_broker_text challenge, answer; /* tokens */
    struct gm_broker_text answered;          /* the receipt for the answer and all of its bytes */
    struct gm_hash answer_root;              /* of the bytes, once there is an answer */
    uint64_t answer_bytes;                   /* that a whole answer has */
    uint64_t tiles;                          /* that were checked */
    struct gm_capacity_shape chain;          /* PROOF: its task; else zero */
    /* Of a PROOF, else zero: of what device, which of enum gm_capacity_kind, and what was named how
       soon after the receipt; 0: nothing was, or another columns than the answer's. */
    uint8_t device[GM_ID_BYTES];
    uint32_t proves;
    struct gm_hash recall;
    uint64_t recall_ms;
    bool checking; /* this process has asked for the check */
    /* Bit i of byte i / 8: its worker has uploaded output i. NULL: attested to an earlier process.
     */
    uint8_t *brought;

    /* The roots of the tensors that the task is computed from, where neither the job nor its state
       need be there any more: of a REDO, and of a result whose worker owes an answer, until a
       trusted worker has done the task. Else empty. */
    struct gm_broker_text inputs;
    bool counted;              /* among tally.found.audits, until a trusted worker gets the same */
    bool doubted;              /* a trusted worker got something else... */
    struct gm_broker_id doubt; /* ...by this lease */

    struct gm_broker_segment *segment; /* SEGMENT, until its final verdict; else NULL */

    /* Known to this process only (verify/straggler.h). */
    bool backup;          /* a REDO that becomes its task's result if it comes first */
    double turn_per_flop; /* at which it was charged (jobs/share.h) */
    bool slow;            /* it has been given a backup */

    int64_t granted_mono_ms; /* may lie before this machine's start */
    bool granted_here;       /* by this process: granted_mono_ms is of its clock */
    uint64_t heard_mono_ms;
    uint64_t over_mono_ms;
    uint64_t upload_mono_ms; /* when it could begin; 0: not in this process */
};

/* A lease request that waits for a task. */
struct gm_broker_parked {
    size_t serial; /* of its arrival, which gives its turn; its place changes as others leave */
    uint64_t since_mono_ms;
    uint64_t until_mono_ms;
    bool house;
    bool anonymous; /* when it began to wait (billing/anonymous.h) */
    uint64_t handle;
    struct gm_key_public key;
    uint32_t slot;
    uint64_t profiles;
    struct gm_op_set operations;
    struct gm_broker_id lease; /* the one it would become */
    uint64_t memory_bytes, host_memory_bytes, segment_bytes;
    struct gm_broker_id continues; /* as in LEASE_ASK */
    uint64_t price_min;
    uint64_t disk_bytes;
    bool paid_only, has_hub;
    bool for_dispute; /* so no back-off applies (devices/failures.h) */
    uint32_t site_count;
    struct gm_hash sites[GM_SITES_MAX]; /* private datasets that are there */
    struct gm_broker_job *only;         /* NULL: it is for any job */
    /* It waits although there is a task for it (schedule/reserve.h). */
    struct gm_broker_hold {
        struct gm_key_public buyer;
        uint64_t since_mono_ms, until_mono_ms; /* until 0: it is not held */
    } hold;
};

#endif
