/* The protocol features that peers negotiate at the start of a session. */
#ifndef GM_MESSAGE_FEATURES_H
#define GM_MESSAGE_FEATURES_H

#include <stdint.h>

/* What was added since the first release. Peers negotiate these when a session begins. A field or
   choice is sent only to peers that negotiated its feature. */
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
    GM_FEATURE_PAYOUT = 1 << 10,  /* credits may go to chains, and into stakes */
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
};
/* An enumerator has no room for further bits. */
#define GM_FEATURE_MEMBERS  (UINT64_C(1) << 31) /* members, invitations, quotas and priorities */
#define GM_FEATURE_QUOTES   (UINT64_C(1) << 32) /* quotes of cost and time; earnings by period */
#define GM_FEATURE_ONE_PORT (UINT64_C(1) << 33) /* the control port also serves blobs */
#define GM_FEATURE_DILOCO   (UINT64_C(1) << 34) /* recipes may have replicas (job/diloco.h) */
#define GM_FEATURE_LORA     (UINT64_C(1) << 35) /* HELLO and OFFER say how long LoRA steps take */
#define GM_FEATURE_SETBACK  (UINT64_C(1) << 36) /* JOB_INFO says why a job's progress went back */
#define GM_FEATURE_REASONS  (UINT64_C(1) << 37) /* ERROR and JOB_INFO have reason codes */
#define GM_FEATURE_TWINS    (UINT64_C(1) << 38) /* untraced segments; a job's second key */
#define GM_FEATURE_RATES    (UINT64_C(1) << 39) /* claims and proofs of a native profile's rate */
#define GM_FEATURE_INT8     (UINT64_C(1) << 40) /* programs may be for int8/1 */
#define GM_FEATURE_WEB      (UINT64_C(1) << 41) /* FEATURES may name brokers by wss:// */
#define GM_FEATURE_FLEET    (UINT64_C(1) << 42) /* bases from the Hub; workers' disks and health */
#define GM_FEATURE_EXPERTS  (UINT64_C(1) << 43) /* a broker knows experts and tanh */
#define GM_FEATURE_FEEDS    (UINT64_C(1) << 44) /* jobs that their buyers feed (job/feed.h) */
#define GM_FEATURE_EVIDENCE (UINT64_C(1) << 45) /* who confirmed steps; twins' states; held pay */
#define GM_FEATURE_POOL     (UINT64_C(1) << 46) /* labels, departures, back-off, and a job's page */
#define GM_FEATURE_GROUPS   (UINT64_C(1) << 47) /* a worker's equal devices share a segment */
#define GM_FEATURE_HALT     (UINT64_C(1) << 48) /* a buyer may send FEED_HALT */
/* Machines report their states, jobs their padding, and disputed steps can be rechecked. */
#define GM_FEATURE_PRESENCE (UINT64_C(1) << 49)
/* Version 3 of the job file: tasks share prefixes, and an evaluation has several tasks. */
#define GM_FEATURE_VERSION_3 (UINT64_C(1) << 50)
#define GM_FEATURE_SOFTMAX   (UINT64_C(1) << 51) /* a broker knows permute and softmax */
/* Draws that bound the work of planning; JOB_INFO says how much audits cannot reach. */
#define GM_FEATURE_BOUNDED (UINT64_C(1) << 52)
#define GM_FEATURES_ALL    ((UINT64_C(1) << 53) - 1)

#endif
