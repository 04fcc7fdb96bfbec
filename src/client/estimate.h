/* What a job will cost at a broker, and how long it will take there. Pure: the caller brings the
   job's sizes, the broker's terms and its devices. It decides by the rules that the broker uses
   (rules/); bench/results/market.md compares it with real runs. */
#ifndef GM_CLIENT_ESTIMATE_H
#define GM_CLIENT_ESTIMATE_H

#include "message/billing.h"
#include "rules/audit.h"
#include "rules/group.h"
#include "rules/mode.h"

/* A job, reduced to the numbers that decide its cost. */
struct gm_estimate_job {
    struct gm_recipe recipe; /* a shallow copy */
    uint32_t first_step;
    uint32_t full_batches; /* A fed job samples at least so many whole batches. */
    bool buyer_stops;      /* The buyer of a fed job may end it early. */
    bool initialises;      /* a trusted worker has to make its first state */
    bool unpaid;           /* providers get nothing for its gradients, which cannot be verified */
    struct gm_job_sizes sizes;
    double gradient_flops;
    double traced_bytes_per_flop;   /* that a worker hashes during a step */
    double gathered_bytes_per_flop; /* see gm_speed_gathered_bytes */
    /* What a trusted worker is paid for (job/cost.h): the initial state, unless the job has it, and
       a step's reductions and update, which for DiLoCo are the outer step. */
    double trusted_init_flops, trusted_sums_flops;
    struct gm_estimate_audit {
        double bytes, ms; /* of a segment's step: its evidence, and for opening that */
        double shard_bytes;
        bool limited; /* some audit exceeds the limits, and a replay takes its place */
        struct gm_audit_unreached unreached;
    } audit;                     /* on average */
    uint32_t owed_ppm;           /* of the replays in `recipe`, those that make up for audits */
    struct gm_op_set operations; /* of its gradients */
    uint64_t features;           /* likewise */
    uint64_t weights_bytes, update_bytes; /* of the trained parameters: in f32, and in 4 bits */
};
/* Plans the tasks' memory and draws some audits, at a broker with so many `audit_samples`. That
   takes about a second for a model of 8B parameters. */
enum gm_status gm_estimate_job_make(const struct gm_recipe *recipe,
                                    const struct gm_recipe_programs *programs, uint32_t first_step,
                                    uint64_t audit_samples, struct gm_estimate_job *out,
                                    struct gm_error *err) GM_MUST_USE;

/* The same job with DiLoCo, without composing it. `replicas` must divide its batch. */
struct gm_estimate_job gm_estimate_job_divide(const struct gm_estimate_job *job, uint32_t replicas,
                                              uint32_t inner_steps);

/* As enum gm_supply_column has them. */
struct gm_estimate_device {
    uint64_t owner;
    bool trusted;
    uint64_t features, profiles, memory_bytes, host_bytes, segment_bytes, price_min;
    uint64_t flops_per_s, up_bytes_per_s, verified_flops;
    uint32_t group_devices; /* that can share a segment, this one included; 0: one */
    struct gm_op_set operations;
};

struct gm_estimate_market {
    uint64_t price;
    uint64_t replay_first, audit_full_every, replica_ppm;
    enum gm_segments_policy segments;
    uint64_t segment_ms;
    uint64_t features; /* the broker's */
    size_t device_count;
    struct gm_estimate_device devices[GM_SUPPLY_ROWS];
};

/* Amounts are in nano-credits. */
struct gm_estimate {
    double cost_nano;   /* if no worker lies; the operator's fee comes out of it */
    double checks_nano; /* of that, for replays and replicas */
    /* If the draws of replays, the division of the work or the links turn out badly. */
    double cost_high_nano;
    double cost_low_nano; /* if every answer ends at once; 0 unless the pay follows the answers */
    uint64_t budget_nano; /* a budget at which the job is not expected to wait */
    /* With the devices to itself, and without the upload of the job; 0: unknown. */
    double seconds;
    double seconds_high;   /* if the links that are not measured yet are home connections */
    uint64_t memory_bytes; /* that a device needs at least, for a gradient or a replica */
    /* Where `memory_bytes` rests on host memory: how much, and what a device needs without it. */
    uint64_t host_bytes, alone_bytes;
    uint32_t device_count; /* that can compute the job; 0: the cost assumes established ones */
    uint32_t old_count;    /* whose workers are too old for it */
    bool has_trusted;      /* a trusted worker is there, without which no job starts */
    bool trusted_knows;    /* one of them is new enough for the job */
    bool lacks_trusted;    /* no trusted worker can run the tasks that only they may */
    bool lacks_second;     /* it needs two keys, and only one can run it */
    bool lacks_segments;   /* it cannot run in shards, and the broker allows nothing else */
    bool in_segments;
    struct gm_group_use group; /* of the worker that would run its segments */
    uint64_t held_bytes; /* of a fed job: the host memory that a worker must offer to segments */
    bool fed;            /* its feeds are not known yet, and are taken to be the largest */
    bool stops_early;    /* the job may end before its last step, and then costs less */
    struct gm_estimate_rounds {
        uint32_t count, replicas; /* 0: the job does not use DiLoCo */
        /* A replica sends one update in a round, and its worker receives one. A worker that joins
           fetches the weights. */
        uint64_t update_bytes, weights_bytes;
        uint64_t base_bytes; /* of the frozen weights, which it fetches too unless it has them */
        double audits;       /* of a provider's replica, on average */
        uint32_t slow_count; /* devices that could run a replica, but are too slow to get one */
        uint64_t host_bytes, trusted_bytes; /* of memory: a worker's, and the trusted worker's */
    } rounds;
};

/* New keys are paid less once a tenth of the budget has gone into their replays, so the cost
   depends on `budget_nano`; 0 stands for the suggested one. */
struct gm_estimate gm_estimate_make(const struct gm_estimate_job *job,
                                    const struct gm_estimate_market *market, uint64_t budget_nano);

#endif
