/* The messages between a worker and the broker: leases, results and proofs of capacity. */
#ifndef GM_MESSAGE_WORKER_H
#define GM_MESSAGE_WORKER_H

#include "networking/message/activity.h"
#include "networking/message/limits.h"

enum gm_release_reason {
    GM_RELEASE_SUSPEND = 1,
    GM_RELEASE_DRAIN = 2,
    GM_RELEASE_FAILURE = 3,
    /* The worker found its device faulty. It may say so even after the result's receipt. */
    GM_RELEASE_FAULT = 4,
};
enum gm_verdict_state {
    GM_VERDICT_PENDING = 1, /* The result waits for a replay. */
    GM_VERDICT_ACCEPTED = 2,
    GM_VERDICT_REJECTED = 3, /* A replay gave a different result. */
    /* The result is not used, because another came first or the worker was banned. */
    GM_VERDICT_VOID = 4,
};

struct gm_msg_hello {
    struct gm_bytes software; /* text */
    uint64_t thread_count;
    uint64_t memory_bytes;
    uint64_t flops_per_s; /* The worker claims to have measured this speed. 0 means unknown. */
    /* This numbers the device that the message describes, and is below GM_SLOTS_MAX. */
    uint64_t slot;
    uint64_t profiles; /* This bit set of the supported arithmetic profiles is never empty. */
    /* This identifies the physical device (gm_device_mark in backends/common/select.h). */
    uint8_t device[GM_ID_BYTES];
    struct gm_bytes name; /* This is the device's name, for display. */
    /* A worker's first slot describes its private datasets here (gm_site_told in
       federated/site.h). */
    struct gm_bytes sites;
    /* This is the number of the profile that the device's tensor cores compute, or 0 for none. */
    uint64_t native;
    uint64_t lora_step_us,
        /* These are the claimed step times of the reference jobs (hw/lora.h). 0 means unknown. */
        qlora_step_us;
    uint64_t native_flops_per_s; /* This is the claimed speed under the `native` profile. */
    /* Each worker process draws this id at random. All zeros mean that it is not given. */
    uint8_t instance[GM_ID_BYTES];
    struct gm_bytes version; /* This is the worker's version, for display. */
    struct gm_bytes label;   /* Only the operator sees this label of the worker. */
    uint64_t stays_ms;       /* The worker exits after this time, unless it is 0. */
};
struct gm_msg_hello_ok {
    uint64_t house; /* This is 1 if the broker treats this key as a trusted worker. */
    uint64_t heartbeat_ms;
    uint64_t unix_ms;
    /* If another process with this key has the requested slot, this is 1 + the slot assigned
       instead. */
    uint64_t other_slot;
};
struct gm_msg_trouble {
    struct gm_bytes text;
    uint64_t leaves; /* This is 1 if the worker exits, and the text then says why. */
    /* An exiting worker gives its label here, since one without a device has sent no HELLO. */
    struct gm_bytes label;
    uint64_t machine; /* An exiting worker gives its machine's id here, as in PRESENCE. */
};
enum { GM_PRESENCE_MS_MAX = 60000 };
struct gm_msg_presence {
    uint64_t machine; /* Each worker process draws this nonzero id at random. */
    struct gm_bytes label;
    uint64_t next_ms; /* the next report comes within this time */
    /* Each slot has its enum gm_activity, which is UNKNOWN for the slots of other processes. */
    uint8_t slots[GM_SLOTS_MAX];
    struct gm_bytes why; /* This text says what keeps the machine's devices from computing. */
};
enum { GM_UNNEEDED_MAX = 256 };
struct gm_msg_unneeded_ask {
    struct gm_bytes roots; /* These datasets are in the worker's cache. */
};
struct gm_msg_unneeded {
    struct gm_bytes roots; /* No job that the worker may compute needs these any more. */
};
struct gm_msg_lease_ask {
    uint8_t request[GM_ID_BYTES]; /* A repeated request with the same id gets the same lease. */
    uint64_t wait_ms;
    uint64_t memory_bytes;
    uint64_t slot;
    uint64_t profiles;
    /* The device supports this struct gm_op_set. All zeros mean that it is not given. */
    uint8_t operations[GM_OPERATIONS_BYTES];
    uint64_t price_min; /* The worker takes no task below this price, whose unit is as in TERMS. */
    struct gm_bytes
        /* These are the hashes (gm_card_root in job/card.h) of the worker's private datasets,
           concatenated. */
        sites;
    /* This is the worker process's first slot, which tells apart processes that share a key. */
    uint64_t slot_first;
    uint64_t paid_only; /* With 1, the worker declines unpaid tasks if the broker has a price. */
    /* The device may use this much host memory in addition to `memory_bytes`. */
    uint64_t host_memory_bytes;
    /* A segment's states and audit evidence may take this much host memory. With 0, the device runs
       no segments. */
    uint64_t segment_bytes;
    /* The device still holds the last state of this segment. All zeros mean none. */
    uint8_t continues[GM_ID_BYTES];
    /* This is the device's share of its owner's upload cap, or 0 without a cap. */
    uint64_t upload_bytes_per_s;
    uint8_t instance[GM_ID_BYTES]; /* This identifies the worker process, as in HELLO. */
    /* The worker's disk cache can hold this much. With 0, neither this nor `models` is given. */
    uint64_t disk_bytes;
    /* The worker has cached these base models, named as in LEASE's `model`. */
    struct gm_bytes models;
    uint64_t has_hub;
    /* This key's slots with the same group number can share a segment. 0 means no group. */
    uint64_t group;
};
struct gm_msg_lease {
    struct gm_bytes token; /* This is the signed lease (trust/token/token.h). */
    struct gm_bytes task;  /* The task is encoded as tensors/task.h describes. */
    uint64_t deadline_ms;  /* The deadline is relative to now. */
    /* For a proof of capacity, these define the chain of matmuls (proof/capacity/capacity.h). Its
       program is not a blob, and only the audit's answer is uploaded, not the outputs. They are 0
       for a job's task. */
    uint64_t chain_size, chain_steps;
    /* With 1, the machine's CPU is to compute the task instead of the slot's device, which may be
       faulty. Only trusted workers get this. */
    uint64_t by_processor;
    /* Nobody needs the `late_count` outputs from `late_first` on yet. They are uploaded last, after
       an EARLY message has announced the others. */
    uint64_t late_first, late_count;
    /* This is the key of the job's owner. All zeros mean that it is not given. */
    uint8_t owner[GM_KEY_BYTES];
    /* This is 1 if the broker needs a new HELLO from the slot, as after a restart. */
    uint64_t hello;
    uint64_t unpaid;  /* This is 1 if the broker has a price, but this task earns nothing. */
    uint64_t segment; /* This is 1 if `task` encodes a segment of several steps. */
    /* For a job with frozen weights, `model` is the Merkle root of the first one, which identifies
       the base model, and `manifest` is the root of its manifest, if any. Otherwise they are all
       zeros. */
    uint8_t model[GM_ROOT_BYTES], manifest[GM_ROOT_BYTES];
    uint64_t devices_max; /* The segment may use up to this many devices. 0 means one. */
};
struct gm_msg_lease_none {
    uint64_t retry_ms;
    struct gm_bytes reason; /* text */
    uint64_t partition;     /* This partition has work. 0 means that none is known. */
    uint64_t hello;         /* This is 1 if the broker needs a new HELLO, as in LEASE. */
    /* If not 0, the slot is in back-off, and all of its work has failed for this long. */
    uint64_t void_ms;
};
struct gm_msg_heartbeat {
    uint8_t lease[GM_ID_BYTES];
};
struct gm_msg_heartbeat_ok {
    uint64_t live;        /* With 0, the lease is over, and the worker must stop working on it. */
    uint64_t deadline_ms; /* The deadline is relative to now. */
};
struct gm_msg_attest {
    uint8_t lease[GM_ID_BYTES];
    struct gm_bytes token; /* This is the worker's signed commitment to the result. */
    /* Each output has its 32-byte Merkle root here, in the program's order. */
    struct gm_bytes roots;
};
struct gm_msg_receipt {
    struct gm_bytes token;
    /* This is the signed audit challenge, or is empty if the result is not audited. */
    struct gm_bytes challenge;
    /* With 1, a worker that was repeating a segment and stopped early is to upload its state. */
    uint64_t wants_state;
};
struct gm_msg_early {
    uint8_t lease[GM_ID_BYTES];
};
struct gm_msg_uploaded {
    uint8_t lease[GM_ID_BYTES];
};
struct gm_msg_verdict_ask {
    uint8_t lease[GM_ID_BYTES];
};
struct gm_msg_verdict {
    uint64_t state; /* enum gm_verdict_state */
    struct gm_bytes
        /* With PENDING, this is the receipt for the worker's answer to an audit, if there was
           one. */
        token;
};
struct gm_msg_release {
    uint8_t lease[GM_ID_BYTES];
    uint64_t reason; /* enum gm_release_reason */
    struct gm_bytes text;
    /* This is 1 if nothing failed, but the owner's limits do not allow the lease. */
    uint64_t declined;
};
struct gm_msg_answer {
    uint8_t lease[GM_ID_BYTES];
    /* This signed token names the blob of the audit's answer, which is then uploaded under the
       lease. */
    struct gm_bytes token;
};

/* Commits to finished steps of a segment (segment/segment.h). The message may repeat steps, or have
   none. ATTEST ends the segment at its last committed step, with the Merkle roots of that state. */
struct gm_msg_commit {
    uint8_t lease[GM_ID_BYTES];
    /* This is the first step in the message. All earlier ones must be committed already. */
    uint64_t first;
    struct gm_bytes steps; /* These are the steps' encoded commits, concatenated. */
    /* This attestation signs the head of the hash chain after these steps. It is empty without
       steps. */
    struct gm_bytes token;
    /* The segment's first step comes with the attestations of its first GM_COMMIT_RESULTS_MAX
       gradients, as concatenated CBOR byte strings, so that the buyer can recompute them. */
    struct gm_bytes results;
    uint64_t devices; /* This many devices computed the newest step. 0 means one. */
};
enum { GM_COMMIT_RESULTS_MAX = 64 };
struct gm_msg_committed {
    uint64_t count; /* The broker has stored this many of the segment's steps. */
    /* This is the nonce of the last stored step, or the lease's `audit` if there is none. */
    uint8_t nonce[GM_NONCE_BYTES];
    /* These are all audit queries (segment/query.h) that no EVIDENCE message has answered yet. */
    struct gm_bytes queries;
    uint64_t finish; /* With 1, the worker must begin no further step. */
    /* With 1, more queries about the last step may follow, so the worker keeps its input and asks
       again. */
    uint64_t more;
    /* In a fed job, `feed` is the data of the step after `count`, or is empty until the buyer
       supplies it. A run that verifies another also gets the hash of that run's generated
       `answers`. */
    struct gm_bytes feed, answers;
    /* From now on, the segment may use up to this many devices, as in LEASE. */
    uint64_t devices_max;
};
struct gm_msg_evidence {
    uint8_t lease[GM_ID_BYTES];
    uint64_t query; /* This is the number of the query that is answered. */
    /* This names the evidence's blob, which is uploaded under the lease. */
    uint8_t root[GM_ROOT_BYTES];
    uint64_t size_bytes;
};

/* Asks for a proof of capacity, which then runs as an ordinary lease. Its task is the chain of
   matmuls that gm_capacity_shape_for (proof/capacity/capacity.h) gives for these numbers. */
struct gm_msg_prove_ask {
    uint8_t request[GM_ID_BYTES]; /* This id makes the request idempotent, as in LEASE_ASK. */
    /* The proof is credited to this device (as in HELLO), whichever slot it has. */
    uint8_t device[GM_ID_BYTES];
    uint64_t memory_bytes;
    uint64_t flops_per_s; /* The worker claims this matmul speed under `profile`. */
    uint64_t seconds;     /* GM_PROVE_SECONDS_MIN to GM_PROVE_SECONDS_MAX */
    uint64_t kind;        /* enum gm_capacity_kind */
    /* This is the number of the exact profile, or of a tensor-core profile for a proof of speed. */
    uint64_t profile;
};
/* In a proof of memory, the worker sends this hash of the challenged columns at once, to show that
   it held them (gm_capacity_recall in proof/capacity/capacity_memory.h). The audit's full answer
   follows. */
struct gm_msg_recall {
    uint8_t lease[GM_ID_BYTES];
    uint8_t hash[GM_ROOT_BYTES];
};

#endif
