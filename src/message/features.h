/* The protocol features that peers negotiate at the start of a session. */
#ifndef GM_MESSAGE_FEATURES_H
#define GM_MESSAGE_FEATURES_H

#include <stdint.h>

/* Each bit stands for something that was added to the protocol since the first release. Peers
   negotiate them when a session begins, and send a field or value only if its feature was
   negotiated. */
enum gm_feature {
    GM_FEATURE_OPERATIONS = 1 << 0, /* LEASE_ASK lists the operations that the device supports. */
    GM_FEATURE_HOLDING = 1 << 1, /* An uploader may have to prove that it has a blob (PUT_SHOW). */
    /* An audit may follow a tile back through the values that it depends on. */
    GM_FEATURE_TRAIL = 1 << 2,
    /* Status replies say how long jobs are kept, and give workers' records. */
    GM_FEATURE_STATUS = 1 << 3,
    GM_FEATURE_CREDITS = 1 << 4, /* There are prices, budgets, accounts and loss curves. */
    GM_FEATURE_LONG = 1 << 5,    /* Tasks and lists of roots may be as long as any message. */
    GM_FEATURE_FROZEN = 1 << 6,  /* Programs may read frozen weights, also in bf16 and f16. */
    GM_FEATURE_TENSOR = 1 << 7,  /* Programs may use the profiles tensor25/1 and tensor24/1. */
    GM_FEATURE_PRIVATE = 1 << 8, /* Tasks may train on private data that stays at its site. */
    /* LEASE names the job's owner, and LEASE_ASK says which slots belong to one worker. */
    GM_FEATURE_OWNERS = 1 << 9,
    GM_FEATURE_PAYOUT = 1 << 10, /* Credits may be paid out to blockchains, and put up as stakes. */
    GM_FEATURE_BROKERS = 1 << 11, /* FEATURES names the brokers to fail over to. */
    /* HELLO and OFFER list private datasets, and federated sites may take local steps. */
    GM_FEATURE_SITES = 1 << 12,
    GM_FEATURE_NATIVE = 1 << 13, /* HELLO and OFFER name the profile of a device's tensor cores. */
    GM_FEATURE_PARTITIONS = 1 << 14, /* Several brokers may share one market. */
    GM_FEATURE_BUCKET = 1 << 15,     /* TREE may give a URL from which to download the blob. */
    GM_FEATURE_SECAGG = 1 << 16, /* Federated sites' results may be summed by secure aggregation. */
    GM_FEATURE_SECAGG_V2 = 1 << 17,   /* Secure aggregation may use version 2 of its protocol. */
    GM_FEATURE_TENSOR_2 = 1 << 18,    /* Programs may use the profiles tensor25/2 and tensor24/2. */
    GM_FEATURE_HELLO_AGAIN = 1 << 19, /* LEASE and LEASE_NONE may ask for another HELLO. */
    /* Request ids are kept forever, and REQUEST_ASK looks them up. */
    GM_FEATURE_REQUESTS = 1 << 20,
    GM_FEATURE_PAID_ONLY = 1 << 21, /* LEASE marks unpaid tasks, and LEASE_ASK may decline them. */
    GM_FEATURE_OUTPUTS = 1 << 22,   /* An audit may also sample tiles of a task's outputs. */
    GM_FEATURE_CLAIM = 1 << 24,     /* REQUEST_ASK may reserve a request id for a partition. */
    /* JOB_INFO marks weights that may depend on a wrong result, and BUDGET can have them
       recomputed. */
    GM_FEATURE_RECHECK = 1 << 25,
    GM_FEATURE_QUANT = 1 << 26, /* Programs may read weights quantized to NF4 and Q8. */
    /* Workers recompute activations to save memory, and report their host memory. */
    GM_FEATURE_RECOMPUTE = 1 << 28,
    GM_FEATURE_SEGMENTS = 1 << 29, /* A lease may cover many steps (segment/segment.h). */
    /* Jobs may save checkpoints and stop early, and GM_STATE_BEST can be requested. */
    GM_FEATURE_BEST = 1 << 30,
};
/* The remaining features are macros, because an enumerator holds only 31 bits. */
/* A broker has members, invitations, quotas and priorities. */
#define GM_FEATURE_MEMBERS (UINT64_C(1) << 31)
/* A broker quotes cost and time, and reports earnings by period. */
#define GM_FEATURE_QUOTES   (UINT64_C(1) << 32)
#define GM_FEATURE_ONE_PORT (UINT64_C(1) << 33) /* The control port also serves blobs. */
#define GM_FEATURE_DILOCO   (UINT64_C(1) << 34) /* Jobs may use DiLoCo (job/diloco.h). */
#define GM_FEATURE_LORA     (UINT64_C(1) << 35) /* HELLO and OFFER say how long LoRA steps take. */
#define GM_FEATURE_SETBACK  (UINT64_C(1) << 36) /* JOB_INFO says why a job's progress went back. */
#define GM_FEATURE_REASONS  (UINT64_C(1) << 37) /* ERROR and JOB_INFO have reason codes. */
/* Segments may run without a trace, and a job may have a second worker that repeats its steps. */
#define GM_FEATURE_TWINS (UINT64_C(1) << 38)
/* Workers may claim and prove the speed of their tensor cores. */
#define GM_FEATURE_RATES (UINT64_C(1) << 39)
#define GM_FEATURE_INT8  (UINT64_C(1) << 40) /* Programs may use the profile int8/1. */
#define GM_FEATURE_WEB   (UINT64_C(1) << 41) /* FEATURES may name brokers by wss:// URLs. */
/* Base models may come from the Hub, and workers report their disk space and health. */
#define GM_FEATURE_FLEET (UINT64_C(1) << 42)
/* The broker knows the mixture-of-experts and tanh operations. */
#define GM_FEATURE_EXPERTS (UINT64_C(1) << 43)
/* A buyer may supply a job's data step by step (job/feed.h). */
#define GM_FEATURE_FEEDS (UINT64_C(1) << 44)
/* Replies say who confirmed steps and how much pay is held, and a worker that repeats a segment may
   be asked for its state. */
#define GM_FEATURE_EVIDENCE (UINT64_C(1) << 45)
/* Workers report labels and departures, and are told of back-off. A job's page can be requested. */
#define GM_FEATURE_POOL (UINT64_C(1) << 46)
/* A worker's identical devices may share a segment. */
#define GM_FEATURE_GROUPS (UINT64_C(1) << 47)
#define GM_FEATURE_HALT   (UINT64_C(1) << 48) /* A buyer may send FEED_HALT. */
/* Machines report their states, jobs their padding, and disputed steps can be rechecked. */
#define GM_FEATURE_PRESENCE (UINT64_C(1) << 49)
/* Jobs may use version 3 of the job file, in which tasks share prefixes and an evaluation has
   several tasks. */
#define GM_FEATURE_VERSION_3 (UINT64_C(1) << 50)
#define GM_FEATURE_SOFTMAX   (UINT64_C(1) << 51) /* The broker supports permute and softmax. */
/* The peer supports audit challenges with a limit on the work of planning them, and JOB_INFO
   reports the share of a job's work that audits cannot check. */
#define GM_FEATURE_BOUNDED (UINT64_C(1) << 52)
#define GM_FEATURES_ALL    ((UINT64_C(1) << 53) - 1)

#endif
