/* What broker, workers and requesters say to each other, inside a session (wire/session_table.h).
   Encoding: strict deterministic CBOR, a map with integer keys; key 0 is the message's number.
   Views (struct gm_bytes) of a decoded message point into the bytes it was decoded from. */
#ifndef GM_MESSAGE_MESSAGE_H
#define GM_MESSAGE_MESSAGE_H

#include <stdbool.h>

#include "base/bytes.h"

enum gm_message_type {
#define GM_MESSAGE(number, NAME, name) GM_MESSAGE_##NAME = (number),
#include "message/message.def"
#undef GM_MESSAGE
};

enum {
    GM_WIRE_CONTROL_BYTES_MAX = 64 << 10, /* on the control port, for who lacks GM_FEATURE_LONG */
    GM_WIRE_PIECE_BYTES = 1 << 20,        /* a piece is a 1 MiB subtree of the blob's BLAKE3 tree */
    GM_WIRE_COMPANY_BYTES_MAX = GM_WIRE_PIECE_BYTES + 4, /* small blobs, or a piece, with sizes */
    GM_WIRE_SMALL_BYTES_MAX = 256 << 10,        /* a broker sends blobs in company up to here */
    GM_WIRE_BYTES_MAX = (1 << 20) + (64 << 10), /* of any message */
    GM_WIRE_TEXT_MAX = 512,
    GM_ID_BYTES = 16,  /* jobs, leases, idempotency keys */
    GM_KEY_BYTES = 32, /* Ed25519 public keys */
    GM_ROOT_BYTES = 32,
    GM_SLOTS_MAX = 16, /* devices that one key offers */
    GM_PROVE_SECONDS_MIN = 2,
    GM_PROVE_SECONDS_MAX = 60,
    GM_KEPT_BYTES = 4 + GM_ROOT_BYTES,
    GM_SHOWN_MAX = 64, /* pieces that one PUT_SHOW is about: the broker reads them all */
    GM_NONCE_BYTES = 32,
    GM_URL_BYTES_MAX = 4096,
    GM_OPERATIONS_BYTES = 16, /* struct gm_op_set (core/op.h) */
    GM_PROVE_KIND_MAX = 2,
    GM_PAYEES_MAX = 64,
    GM_POINT_BYTES = 8,
    GM_SITES_MAX = 16, /* private data sets of a worker */
    GM_SITES_TEXT_MAX = 24 << 10,
    GM_PROFILES_ALL = 3, /* a set of those that devices offer: bit p is enum gm_profile p */
    GM_NATIVE_MAX = 5,   /* the last tensor profile's number */
    GM_NATIVE_1_MAX = 3, /* the same without GM_FEATURE_TENSOR_2 */
};

/* What was added since the first release. Whoever speaks first in a session says which of it he
   knows and is told the same; to who knows less, fields and choices that need it are never sent. */
enum gm_feature {
    GM_FEATURE_OPERATIONS = 1 << 0, /* LEASE_ASK says which operations the slot computes */
    GM_FEATURE_HOLDING = 1 << 1,    /* PUT_HAVE may ask for PUT_SHOW */
    GM_FEATURE_TRAIL = 1 << 2,      /* challenges may be drawn by the trail */
    GM_FEATURE_STATUS = 1 << 3,     /* until when jobs are kept; what workers are worth */
    GM_FEATURE_CREDITS = 1 << 4,    /* prices, budgets, accounts; losses by step */
    GM_FEATURE_LONG = 1 << 5,       /* tasks and lists of roots may be as long as any message */
    GM_FEATURE_FROZEN = 1 << 6,     /* programs may read frozen weights, in bf16 and f16, too */
    GM_FEATURE_TENSOR = 1 << 7,     /* programs may be for tensor25/1 and tensor24/1 */
    GM_FEATURE_PRIVATE = 1 << 8,    /* tasks about data that stays where it is */
    GM_FEATURE_OWNERS = 1 << 9,   /* LEASE says whose job it is, LEASE_ASK whose slots are one's */
    GM_FEATURE_PAYOUT = 1 << 10,  /* credits may go to chains, and into bonds */
    GM_FEATURE_BROKERS = 1 << 11, /* FEATURES names the brokers that stand in for this one */
    GM_FEATURE_SITES = 1 << 12,   /* HELLO and OFFER say what data stays; sites take local steps */
    GM_FEATURE_NATIVE = 1 << 13,  /* HELLO and OFFER say what a device's tensor cores compute */
    GM_FEATURE_PARTITIONS = 1 << 14,  /* several brokers share one market */
    GM_FEATURE_BUCKET = 1 << 15,      /* TREE says where else the blob is */
    GM_FEATURE_SECAGG = 1 << 16,      /* sums of sites' results of which nobody sees a part */
    GM_FEATURE_SECAGG_V2 = 1 << 17,   /* version 2 of that secure aggregation protocol */
    GM_FEATURE_TENSOR_2 = 1 << 18,    /* programs may be for tensor25/2 and tensor24/2 */
    GM_FEATURE_HELLO_AGAIN = 1 << 19, /* LEASE and LEASE_NONE may ask for another HELLO */
    GM_FEATURE_REQUESTS = 1 << 20,    /* ids of requests are kept for good; REQUEST_ASK */
    GM_FEATURE_PAID_ONLY = 1 << 21,   /* LEASE marks unpaid tasks, LEASE_ASK declines them */
    GM_FEATURE_OUTPUTS = 1 << 22,     /* challenges may also draw tiles of the outputs */
    GM_FEATURE_CLAIM = 1 << 24,       /* REQUEST_ASK may claim an id for a partition */
    GM_FEATURE_RECHECK = 1 << 25,     /* JOB_INFO marks doubtful weights, BUDGET rechecks them */
    GM_FEATURE_QUANT = 1 << 26,       /* programs may read weights in NF4 and Q8 */
    GM_FEATURE_RECOMPUTE = 1 << 28,   /* workers recompute to fit, and say their host memory */
    GM_FEATURE_SEGMENTS = 1 << 29,    /* a lease may be for many steps (segment/segment.h) */
    GM_FEATURE_BEST = 1 << 30, /* recipes may save checkpoints and stop early; GM_STATE_BEST */
    GM_FEATURES_ALL = INT32_MAX,
};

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
/* In JOB_INFO's text of a job whose blobs are missing; a running one has "paused: " before it. */
#define GM_JOB_MISSING_TEXT "the broker is missing"
/* In the same of a job in which a recheck has proved a step wrong. */
#define GM_JOB_WRONG_TEXT ", so these are wrong"

enum gm_job_state {
    GM_JOB_RUNNING = 1,
    GM_JOB_DONE = 2,
    GM_JOB_CANCELLED = 3,
    GM_JOB_DIVERGED = 4,
    GM_JOB_FAILED = 5,
};

struct gm_msg_error {
    uint64_t status; /* enum gm_status */
    struct gm_bytes text;
    uint64_t retry_ms; /* 0: do not try again */
};
struct gm_msg_ok {
    char unused;
};
struct gm_msg_features {
    uint64_t known; /* a set of enum gm_feature; those that we do not know count for nothing */
    struct gm_bytes brokers; /* addresses with commas between them, from a broker */
    uint64_t desk, desks;    /* of a broker: which is its own, of how many */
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
};
struct gm_msg_hello_ok {
    uint64_t house; /* 1: this key is a house worker's */
    uint64_t heartbeat_ms;
    uint64_t unix_ms;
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
};
struct gm_msg_lease {
    struct gm_bytes token; /* lease token, trust/token.h */
    struct gm_bytes task;  /* core/task.h encoding */
    uint64_t deadline_ms;  /* from now */
    /* Of a proof of capacity: its program is this chain (proof/capacity.h), which is no blob, and
       of its outputs only the answer is wanted. 0: the task is a job's. */
    uint64_t chain_size, chain_steps;
    /* 1: the machine's processor is to compute it in the place of the slot's device, which may be
       wrong. Said to house workers alone. */
    uint64_t by_processor;
    /* Outputs `late_first` and so many from there on are read by nobody yet: they are uploaded
       last, after EARLY was said of the others. */
    uint64_t late_first, late_count;
    uint8_t owner[GM_KEY_BYTES]; /* of the job; all zero: not said */
    uint64_t hello;   /* 1: this broker has not had a HELLO from the slot, as after a restart */
    uint64_t unpaid;  /* 1: the broker has a price, but this task earns nothing */
    uint64_t segment; /* 1: `task` is a segment's encoding */
};
struct gm_msg_lease_none {
    uint64_t retry_ms;
    struct gm_bytes reason; /* text */
    uint64_t desk;          /* where there is work; 0: nothing is known */
    uint64_t hello;         /* as in LEASE */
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
};
enum { GM_COMMIT_RESULTS_MAX = 64 };
struct gm_msg_committed {
    uint64_t count;                /* of the segment's steps that the broker has stored */
    uint8_t nonce[GM_NONCE_BYTES]; /* of the last of them; without any, the lease's `audit` */
    struct gm_bytes queries;       /* all that EVIDENCE has not named yet (segment/query.h) */
    uint64_t finish;               /* 1: begin no further step */
    uint64_t more; /* 1: queries about the last step may follow, so keep its input and ask again */
};
struct gm_msg_evidence {
    uint8_t lease[GM_ID_BYTES];
    uint64_t query;              /* its number */
    uint8_t root[GM_ROOT_BYTES]; /* of the blob, which is uploaded under the lease */
    uint64_t size_bytes;
};

struct gm_msg_submit {
    uint8_t request[GM_ID_BYTES]; /* idempotency */
    uint8_t recipe[GM_ROOT_BYTES];
    uint64_t budget_nano; /* this and the next two as in BUDGET */
    uint64_t price_max, redo_ppm;
    struct gm_bytes payees; /* keys that are paid for work that nobody checks, too: under fast/1 */
};
struct gm_msg_submitted {
    uint8_t job[GM_ID_BYTES];
    struct gm_bytes warning; /* text; empty: none */
};
/* How a GM_NOT_FOUND begins that says more than those of the other partitions. */
#define GM_WIRE_JOB_LOST "this job was lost"
struct gm_msg_job_ask {
    uint8_t job[GM_ID_BYTES];
};
struct gm_msg_job_info {
    uint8_t job[GM_ID_BYTES];
    struct gm_bytes name;
    uint64_t state; /* enum gm_job_state */
    uint64_t step;
    uint64_t step_count;
    uint64_t loss_first; /* bits of an f32, mean loss of step 0; 0xffffffff: none yet */
    uint64_t loss_last;
    uint64_t loss_validation;
    uint64_t tokens_per_s;
    uint64_t workers;
    uint64_t reissued; /* leases that ended without a result */
    uint64_t rejected; /* results proven wrong */
    uint64_t rewinds;
    struct gm_bytes text;    /* why it waits, or why it ended */
    struct gm_bytes profile; /* of its gradients and evaluations */
    /* An ended job is there at least until then; 0: it runs, or stays for good. */
    uint64_t kept_unix_ms;
    uint64_t given_nano, left_nano; /* of its budget; both 0: it costs nothing */
    uint64_t doubtful_steps;        /* not 0: its weights may depend on a wrong result */
    uint64_t rechecking;            /* 1: it is recomputing them, also if it has ended */
    uint64_t clean_step;            /* of the newest checkpoint before them; `step`: none is kept */
};
struct gm_msg_job_list {
    char unused;
};
struct gm_msg_job_listed {
    struct gm_bytes jobs; /* 16 bytes per job, oldest first */
};
struct gm_msg_cancel {
    uint8_t job[GM_ID_BYTES];
};
/* The stored state with the lowest validation loss. */
#define GM_STATE_BEST (UINT64_MAX - 1)
struct gm_msg_state_ask {
    uint8_t job[GM_ID_BYTES];
    uint64_t step; /* of the state before it; UINT64_MAX: the newest; or GM_STATE_BEST */
};
struct gm_msg_state_info {
    uint64_t step;
    uint8_t recipe[GM_ROOT_BYTES];
    struct gm_bytes roots; /* 32 bytes per tensor of the state: parameters first */
};
struct gm_msg_broker_ask {
    char unused;
};
struct gm_msg_broker_info {
    uint64_t workers;
    uint64_t jobs_running;
    uint64_t blob_bytes;
    uint64_t blob_bytes_max;
    struct gm_bytes banned; /* 32-byte keys, newest last */
    uint64_t known;         /* workers that WORKER_ASK tells of; 0 for all but the broker's key */
};
struct gm_msg_worker_ask {
    uint8_t after[GM_KEY_BYTES]; /* the next one by key is meant; all zero: the first */
};
/* Work is in floating-point operations. */
struct gm_msg_worker_info {
    uint8_t key[GM_KEY_BYTES]; /* all zero: there is no next one */
    uint64_t house;
    uint64_t slots; /* devices that are here now; memory and claims are theirs */
    uint64_t memory_bytes, flops_per_s;
    uint64_t proven_memory_bytes, proven_flops_per_s; /* of all its devices */
    uint64_t verified, held, released, voided; /* pay held back, free, and lost by a ban or a lie */
    uint64_t banned_unix_ms;                   /* 0: it is not */
    struct gm_bytes why;                       /* text */
};
/* Credits travel in units of 10^-9. A price is for what one TFLOPS does in an hour. */
enum { GM_REDO_PPM = 200000 }; /* usually */
#define GM_CREDIT_NANO UINT64_C(1000000000)
struct gm_msg_terms_ask {
    char unused;
};
struct gm_msg_terms {
    uint64_t price;           /* 0: nothing is paid here */
    uint64_t fee_ppm;         /* of what workers earn */
    struct gm_bytes currency; /* text: what the operator calls a credit */
    uint64_t desk;            /* where there is most room for a job; 0: here */
};
struct gm_msg_credit {
    uint8_t request[GM_ID_BYTES]; /* idempotency */
    uint8_t key[GM_KEY_BYTES];
    uint64_t nano;
    uint64_t out;         /* 1: they are paid out; 0: they came in */
    struct gm_bytes note; /* text */
};
struct gm_msg_budget {
    uint8_t request[GM_ID_BYTES]; /* idempotency */
    uint8_t job[GM_ID_BYTES];
    uint64_t nano; /* more, out of the owner's free credits */
    /* No task at a higher price; 0: at any; GM_AS_IT_IS: unchanged; GM_PRICE_LASTS: as high as the
       budget can pay to the job's end. */
    uint64_t price_max;
    uint64_t redo_ppm; /* share of the budget for work done again after proven lies; the same */
    /* Not 0: the owner's choice about doubtful steps, also of a job that has ended. The limits are
       not read then, and `nano` may be 0 for as much as the recheck can need. */
    uint64_t recheck;
};
enum { GM_RECHECK_PAY = 1, GM_RECHECK_KEEP = 2 };
#define GM_AS_IT_IS UINT64_MAX
/* An older broker takes it for a price that is never reached. */
#define GM_PRICE_LASTS (UINT64_MAX - 1)
struct gm_msg_account_ask {
    uint8_t key[GM_KEY_BYTES]; /* all zero: the asker's; others are for the broker's own key */
    uint64_t first;            /* postings numbered from here on */
};
struct gm_msg_account {
    uint64_t free_nano, held_nano;
    uint64_t earned_nano;     /* ever, the fee and what is held included */
    struct gm_bytes text;     /* why something was not paid; empty: nothing was kept back */
    struct gm_bytes postings; /* tokens, one after the other */
    uint64_t next;            /* the first that did not fit; 0: there is none */
};
struct gm_msg_curve_ask {
    uint8_t job[GM_ID_BYTES];
    uint64_t first; /* step */
};
struct gm_msg_curve {
    /* Of each step from there on, as many as fit: its mean loss, and that on the data that is held
       back before it; bits of f32, little endian, NaN where there is none. */
    struct gm_bytes points;
};
struct gm_msg_explain_ask {
    struct gm_bytes what; /* a job's or a lease's id, or a worker's key */
};
struct gm_msg_explain {
    struct gm_bytes text; /* sentences, one a line; what peers said may be in it */
};
struct gm_msg_proposed_ask {
    char unused;
};
struct gm_msg_proposed {
    struct gm_bytes token; /* the terms, by the broker; empty: none are proposed */
    uint64_t lacking;      /* signatures */
};
struct gm_msg_assent {
    struct gm_bytes token; /* the same terms, by an operator */
};
struct gm_msg_payout {
    struct gm_bytes token; /* trust/token_payout.h */
};
/* Rows of SETTLED: an account's name with zeros behind it, what it has, and what it had before this
   day; both little endian. */
enum {
    GM_CHAIN_ACCOUNT_BYTES = 74,
    GM_SETTLED_BYTES = GM_CHAIN_ACCOUNT_BYTES + 16,
    GM_SETTLED_ROWS = 600,
};
struct gm_msg_settle {
    uint8_t after[GM_CHAIN_ACCOUNT_BYTES]; /* accounts behind this one are wanted */
};
struct gm_msg_settled {
    uint64_t day;         /* of the Unix clock */
    struct gm_bytes rows; /* as many as fit; none: there are no more */
};
struct gm_msg_bond {
    uint8_t request[GM_ID_BYTES]; /* idempotency */
    uint64_t nano;
    uint64_t out; /* 1: so much is to come back; 0: it is put up */
};
struct gm_msg_request_ask {
    uint8_t request[GM_ID_BYTES];
    uint64_t claim; /* not 0: no question, but the partition that alone is to book the id */
};
struct gm_msg_offer_ask {
    uint8_t key[GM_KEY_BYTES]; /* the next device by key and slot is meant; all zero: the first */
    uint64_t slot;
};
struct gm_msg_offer {
    uint8_t key[GM_KEY_BYTES]; /* all zero: there is no next one */
    uint64_t slot;
    struct gm_bytes name; /* text */
    uint64_t profiles, memory_bytes, flops_per_s;
    uint64_t proven_memory_bytes, proven_flops_per_s, proven_unix_ms; /* 0: never */
    uint64_t price_min;                                               /* as in TERMS */
    uint64_t accepted, dropped; /* tasks of the key: done, and leased but not done */
    struct gm_bytes sites;      /* as in HELLO */
    uint64_t native;            /* as HELLO said */
    uint64_t recomputes;        /* 1: its worker knows GM_FEATURE_RECOMPUTE */
    uint64_t host_memory_bytes; /* as LEASE_ASK said */
};
struct gm_msg_job_audit_ask {
    uint8_t job[GM_ID_BYTES];
};
/* Of results that others than house workers gave in exact tasks, since the job began. */
struct gm_msg_job_audit {
    uint8_t job[GM_ID_BYTES];
    uint64_t results; /* that a receipt was given for */
    uint64_t accepted;
    uint64_t audits;    /* answered challenges that were right */
    uint64_t full_sets; /* of them, those of every record */
    uint64_t tiles;     /* recomputed in them */
    uint64_t replays;   /* whole results that a house worker gave again */
    uint64_t replicas;  /* whole results that another operator's worker gave again */
    uint64_t wrong;     /* results proven wrong, by tile, replay or replica */
    uint64_t silent;    /* challenges without a valid answer */
    /* What chance looked at, of results that counted without a replay: docs/internals/audits.md. */
    uint64_t drawn, drawn_wrong;     /* whole replays: the same; not */
    uint64_t sampled, sampled_wrong; /* tiles of audits: right; of audits that were not */
    /* Of the steps that others than house workers ran in segments; the counts above leave them out,
       except `wrong` and `silent`. */
    uint64_t segment_steps;
    uint64_t segment_audits;     /* steps that passed one */
    uint64_t segment_audit_ppm;  /* the least chance that a step's update was audited */
    uint64_t segment_replayed;   /* steps to which a second key has committed the same roots */
    uint64_t segment_unreplayed; /* steps that were drawn for a replay when nobody was at hand */
};
struct gm_msg_kept_ask {
    uint8_t job[GM_ID_BYTES];
};
/* Accepted gradients of one step whose state is there. */
struct gm_msg_kept {
    uint64_t step;
    struct gm_bytes results; /* of GM_KEPT_BYTES each, by shard: its number, little endian, and the
                                hash of the attestation */
};
struct gm_msg_result_ask {
    uint8_t job[GM_ID_BYTES];
    uint64_t step, shard;
};
struct gm_msg_result {
    struct gm_bytes attestation; /* token */
};

/* The lease that comes of it goes on as every lease. Its task is the chain of
   gm_capacity_shape_for (proof/capacity.h) for just these numbers. */
struct gm_msg_prove_ask {
    uint8_t request[GM_ID_BYTES]; /* idempotency, as for LEASE_ASK */
    uint8_t device[GM_ID_BYTES];  /* as in HELLO: what is proven is its, whichever slot it is */
    uint64_t memory_bytes;
    uint64_t flops_per_s; /* claimed, in products of the exact profile */
    uint64_t seconds;     /* GM_PROVE_SECONDS_MIN to GM_PROVE_SECONDS_MAX */
    uint64_t kind;        /* enum gm_capacity_kind */
};
/* Of a proof of memory: gm_capacity_recall (proof/capacity_memory.h). The answer follows. */
struct gm_msg_recall {
    uint8_t lease[GM_ID_BYTES];
    uint8_t hash[GM_ROOT_BYTES];
};

struct gm_msg_tree_ask {
    uint8_t root[GM_ROOT_BYTES];
};
struct gm_msg_tree {
    uint64_t size_bytes;
    struct gm_bytes pieces; /* 32-byte chaining value per piece; empty when there is one piece */
    /* An http or https URL that gives the blob's bytes for a while, ranges of them, too; empty: the
       broker alone has them. It need not be used. */
    struct gm_bytes url;
};
struct gm_msg_piece_ask {
    uint8_t root[GM_ROOT_BYTES];
    uint64_t piece_index;
};
struct gm_msg_piece {
    struct gm_bytes data;
};
struct gm_msg_put_begin {
    uint8_t root[GM_ROOT_BYTES];
    uint64_t size_bytes;
    struct gm_bytes pieces;     /* as in tree */
    uint8_t lease[GM_ID_BYTES]; /* all zero: for a submission */
};
struct gm_msg_put_have {
    struct gm_bytes missing; /* bit i of byte i / 8: piece i is missing; empty: all there */
    /* Not empty: when the missing ones are there, PUT_SHOW is to follow for the others. A blob's
       name opens it to who may name it, so that naming it must not be enough. */
    struct gm_bytes nonce;
};
/* For pieces from `first` on the hash of nonce, number and bytes (gm_blob_piece_shown,
 * trust/blob_tree.h). */
struct gm_msg_put_show {
    uint8_t root[GM_ROOT_BYTES];
    uint64_t first;
    struct gm_bytes hashes; /* 32 bytes each, GM_SHOWN_MAX at most */
};
struct gm_msg_put_piece {
    uint8_t root[GM_ROOT_BYTES];
    uint64_t piece_index;
    struct gm_bytes data;
};
struct gm_msg_many_ask {
    struct gm_bytes roots; /* 32 bytes each */
};
#define GM_WIRE_ALONE UINT32_MAX
struct gm_msg_many {
    /* For every root asked, in order, as many as fit: u32 size (little endian; GM_WIRE_ALONE: no
       bytes, ask for it alone), then the bytes. Roots that did not fit are asked for again. */
    struct gm_bytes blobs;
};
struct gm_msg_put_many {
    uint8_t lease[GM_ID_BYTES];
    struct gm_bytes blobs; /* u32 size, bytes, repeated; each blob is hashed on arrival */
};
/* A broker answers so many bytes a minute of these, of all keys together, and is BUSY after. */
enum {
    GM_ECHO_BYTES_A_MINUTE = 256 << 20,
    GM_ECHO_STEP_BYTES = 64 << 10,
    GM_ECHO_STEPS_MAX = GM_WIRE_PIECE_BYTES / GM_ECHO_STEP_BYTES,
};
struct gm_msg_echo_ask {
    struct gm_bytes data; /* read by nobody */
    uint64_t reply_steps; /* how much is to come back, in GM_ECHO_STEP_BYTES */
};
struct gm_msg_echo {
    struct gm_bytes data; /* zeros, which sealing makes as random as all else */
};

struct gm_message {
    enum gm_message_type type;
    union {
#define GM_MESSAGE(number, NAME, name) struct gm_msg_##name name;
#include "message/message.def"
#undef GM_MESSAGE
    };
};

const char *gm_message_name(uint64_t type); /* "lease_ask"; "?" for none */
/* As much of the text as a TEXT field takes: cut at its bound, or before what is not UTF-8, as a
   file's name may hold it. A view. */
struct gm_bytes gm_message_text(const char *text);

/* Appends the message's bytes, with the fields that a peer of these features knows. GM_UNSUPPORTED:
   it does not know the message. */
enum gm_status gm_message_encode(const struct gm_message *message, uint64_t features,
                                 struct gm_buf *out) GM_MUST_USE;
/* Strict; every length is checked against the field's bound. Fields that came with a feature may be
   absent, and are zero then. */
enum gm_status gm_message_decode(struct gm_bytes bytes, struct gm_message *out,
                                 struct gm_error *err) GM_MUST_USE;

#endif
