/* The messages between a worker and the broker: leases, results and proofs of capacity. */
#ifndef GM_MESSAGE_WORKER_H
#define GM_MESSAGE_WORKER_H

#include "message/activity.h"
#include "message/limits.h"

enum gm_release_reason {
    GM_RELEASE_SUSPEND = 1,
    GM_RELEASE_DRAIN = 2,
    GM_RELEASE_FAILURE = 3,
    GM_RELEASE_FAULT = 4, /* the worker found its own device wrong, also after the receipt */
};
enum gm_verdict_state {
    GM_VERDICT_PENDING = 1, /* waits for a replay */
    GM_VERDICT_ACCEPTED = 2,
    GM_VERDICT_REJECTED = 3, /* a replay differed */
    GM_VERDICT_VOID = 4,     /* unused: another result was first, or the key was banned */
};

struct gm_msg_hello {
    struct gm_bytes software; /* text */
    uint64_t thread_count;
    uint64_t memory_bytes;
    uint64_t flops_per_s;        /* measured, claimed; 0: unknown */
    uint64_t slot;               /* the device this is about, below GM_SLOTS_MAX */
    uint64_t profiles;           /* a set, not empty */
    uint8_t device[GM_ID_BYTES]; /* which it is: gm_device_mark (backend/select.h) */
    struct gm_bytes name;        /* text: the device's, for people */
    struct gm_bytes sites; /* gm_site_told (federated/site.h): said of a worker's first slot */
    uint64_t native; /* the tensor profile that its tensor cores compute, by number; 0: none */
    uint64_t lora_step_us,
        qlora_step_us;             /* of the reference jobs (hw/lora.h), claimed; 0: unknown */
    uint64_t native_flops_per_s;   /* as flops_per_s, under `native` */
    uint8_t instance[GM_ID_BYTES]; /* drawn by the process; all zero: not said */
    struct gm_bytes version;       /* text, for people */
    struct gm_bytes label;         /* text, for the operator alone */
};
struct gm_msg_hello_ok {
    uint64_t house; /* 1: this key is a house worker's */
    uint64_t heartbeat_ms;
    uint64_t unix_ms;
    uint64_t other_slot; /* its slot is another process's: 1 + the one that it has instead */
};
struct gm_msg_trouble {
    struct gm_bytes text;
    uint64_t leaves;       /* 1: the worker exits, and the text says why */
    struct gm_bytes label; /* with `leaves`: a worker without a device has sent no HELLO */
    uint64_t machine;      /* with `leaves`: as in PRESENCE */
};
enum { GM_PRESENCE_MS_MAX = 60000 };
struct gm_msg_presence {
    uint64_t machine; /* drawn by the process, and not 0 */
    struct gm_bytes label;
    uint64_t next_ms;            /* the next report comes within this time */
    uint8_t slots[GM_SLOTS_MAX]; /* enum gm_activity; UNKNOWN where the slot is not its own */
    struct gm_bytes why;         /* text: what keeps its devices from computing */
};
struct gm_msg_lease_ask {
    uint8_t request[GM_ID_BYTES]; /* idempotency: the same request gets the same lease */
    uint64_t wait_ms;
    uint64_t memory_bytes;
    uint64_t slot;
    uint64_t profiles;
    uint8_t operations[GM_OPERATIONS_BYTES]; /* struct gm_op_set; all zero: not said */
    uint64_t price_min;                      /* as in TERMS: no task for less */
    struct gm_bytes
        sites; /* gm_card_root (job/card.h) of data sets that are here, one after the other */
    uint64_t slot_first;        /* of the worker: several may share a key */
    uint64_t paid_only;         /* 1: no unpaid task, if the broker has a price */
    uint64_t host_memory_bytes; /* that the slot may use beside memory_bytes */
    uint64_t segment_bytes;     /* of host memory for states and evidence; 0: it runs no segments */
    uint8_t continues[GM_ID_BYTES]; /* the segment whose last state the slot holds; or all zero */
    uint64_t upload_bytes_per_s;    /* the slot's share of its owner's cap; 0: there is none */
    uint8_t instance[GM_ID_BYTES];  /* as in HELLO */
    uint64_t disk_bytes;    /* that its cache can hold; 0: neither this nor `models` is said */
    struct gm_bytes models; /* the bases that it holds, as LEASE has named them */
    uint64_t has_hub;
    uint64_t group; /* the key's slots with this number can share a segment; 0: none can */
};
struct gm_msg_lease {
    struct gm_bytes token; /* lease token, trust/token/token.h */
    struct gm_bytes task;  /* core/task.h encoding */
    uint64_t deadline_ms;  /* from now */
    /* Of a proof of capacity: its program is this chain (proof/capacity/capacity.h), which is no
       blob, and of its outputs only the answer is wanted. 0: the task is a job's. */
    uint64_t chain_size, chain_steps;
    /* 1: the machine's CPU is to compute it in place of the slot's device, which may be
       wrong. Sent only to trusted workers. */
    uint64_t by_processor;
    /* Outputs `late_first` and so many from there on are read by nobody yet: they are uploaded
       last, after EARLY was said of the others. */
    uint64_t late_first, late_count;
    uint8_t owner[GM_KEY_BYTES]; /* of the job; all zero: not said */
    uint64_t hello;   /* 1: this broker has not had a HELLO from the slot, as after a restart */
    uint64_t unpaid;  /* 1: the broker has a price, but this task earns nothing */
    uint64_t segment; /* 1: `task` is a segment's encoding */
    /* Of a job with frozen weights: the root of the first, by which its base is known, and that of
       its manifest, if it has one. Otherwise all zero. */
    uint8_t model[GM_ROOT_BYTES], manifest[GM_ROOT_BYTES];
    uint64_t devices_max; /* that the segment may use; 0: one */
};
struct gm_msg_lease_none {
    uint64_t retry_ms;
    struct gm_bytes reason; /* text */
    uint64_t partition;     /* where there is work; 0: nothing is known */
    uint64_t hello;         /* as in LEASE */
    uint64_t void_ms;       /* not 0: the slot is rested, and all its work has failed for so long */
};
struct gm_msg_heartbeat {
    uint8_t lease[GM_ID_BYTES];
};
struct gm_msg_heartbeat_ok {
    uint64_t live;        /* 0: the lease is over, stop working on it */
    uint64_t deadline_ms; /* from now */
};
struct gm_msg_attest {
    uint8_t lease[GM_ID_BYTES];
    struct gm_bytes token; /* attestation */
    struct gm_bytes roots; /* 32 bytes per output, in the program's order */
};
struct gm_msg_receipt {
    struct gm_bytes token;
    struct gm_bytes challenge; /* token; empty: no audit of this result */
    uint64_t wants_state;      /* 1: a twin that has stopped early is to upload its state */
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
        token; /* PENDING: a receipt for the answer to the challenge, if there was one */
};
struct gm_msg_release {
    uint8_t lease[GM_ID_BYTES];
    uint64_t reason; /* enum gm_release_reason */
    struct gm_bytes text;
    uint64_t declined; /* 1: nothing failed; its owner's limits do not allow the lease */
};
struct gm_msg_answer {
    uint8_t lease[GM_ID_BYTES];
    struct gm_bytes token; /* names the answer's bytes, a blob that follows under the lease */
};

/* Steps of a segment (segment/segment.h). It may repeat steps, and may have none. ATTEST ends the
   segment at its last committed step, with the roots of that state. */
struct gm_msg_commit {
    uint8_t lease[GM_ID_BYTES];
    uint64_t first;        /* step; none may be left out before it */
    struct gm_bytes steps; /* their commits, one after the other */
    struct gm_bytes token; /* the attestation of the head after them; empty without steps */
    /* With the segment's first step: the attestations of its first GM_COMMIT_RESULTS_MAX gradients,
       as CBOR byte strings one after the other. The buyer can recompute those. */
    struct gm_bytes results;
    uint64_t devices; /* that computed its newest step; 0: one */
};
enum { GM_COMMIT_RESULTS_MAX = 64 };
struct gm_msg_committed {
    uint64_t count;                /* of the segment's steps that the broker has stored */
    uint8_t nonce[GM_NONCE_BYTES]; /* of the last of them; without any, the lease's `audit` */
    struct gm_bytes queries;       /* all that EVIDENCE has not named yet (segment/query.h) */
    uint64_t finish;               /* 1: begin no further step */
    uint64_t more; /* 1: queries about the last step may follow, so keep its input and ask again */
    /* Of a fed job: the feed of the step after `count`, or empty while there is none. A run that
       checks another one also gets the blob of that one's answers. */
    struct gm_bytes feed, answers;
    uint64_t devices_max; /* as in LEASE, from now on */
};
struct gm_msg_evidence {
    uint8_t lease[GM_ID_BYTES];
    uint64_t query;              /* its number */
    uint8_t root[GM_ROOT_BYTES]; /* of the blob, which is uploaded under the lease */
    uint64_t size_bytes;
};

/* The lease that comes of it goes on as every lease. Its task is the chain of
   gm_capacity_shape_for (proof/capacity/capacity.h) for just these numbers. */
struct gm_msg_prove_ask {
    uint8_t request[GM_ID_BYTES]; /* idempotency, as for LEASE_ASK */
    uint8_t device[GM_ID_BYTES];  /* as in HELLO: what is proven is its, whichever slot it is */
    uint64_t memory_bytes;
    uint64_t flops_per_s; /* claimed, in matmuls of the profile */
    uint64_t seconds;     /* GM_PROVE_SECONDS_MIN to GM_PROVE_SECONDS_MAX */
    uint64_t kind;        /* enum gm_capacity_kind */
    uint64_t profile;     /* the exact one, or for a rate a tensor profile, by number */
};
/* Of a proof of memory: gm_capacity_recall (proof/capacity/capacity_memory.h). The answer follows.
 */
struct gm_msg_recall {
    uint8_t lease[GM_ID_BYTES];
    uint8_t hash[GM_ROOT_BYTES];
};

#endif
