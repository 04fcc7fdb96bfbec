/* Estimates what a job will cost at a broker, and how long it will take. This does no I/O: the
   caller supplies the job's sizes, and the broker's terms and devices. It applies the broker's own
   scheduling rules (rules/); bench/results/market.md compares it with real runs. */
#ifndef GM_CLIENT_ESTIMATE_H
#define GM_CLIENT_ESTIMATE_H

#include "networking/message/billing.h"
#include "verification/rules/audit.h"
#include "verification/rules/group.h"
#include "verification/rules/mode.h"

/* A job, reduced to the numbers that decide its cost. */
struct gm_estimate_job {
    struct gm_recipe recipe; /* a shallow copy */
    uint32_t first_step;
    /* A job that its buyer feeds step by step samples at least this many whole batches. */
    uint32_t full_batches;
    bool buyer_stops; /* The buyer, who feeds the job its data step by step, may end it early. */
    bool initialises; /* A trusted worker has to compute the job's initial state. */
    /* Gradients that cannot be verified are paid only to the keys that the buyer names. */
    size_t payee_count;
    double site_flops; /* the billed operations of one site in one round of a federated job */
    struct gm_job_sizes sizes;
    double gradient_flops;
    double traced_bytes_per_flop; /* the bytes that a worker hashes per FLOP of a step */
    /* The memory traffic of gathers per FLOP; see gm_speed_gathered_bytes. */
    double gathered_bytes_per_flop;
    /* The FLOPs that a trusted worker is paid for (job/cost.h): those of the initial state, unless
       the job comes with one, and those of a step's reductions and update (with DiLoCo, the outer
       step). */
    double trusted_init_flops, trusted_sums_flops;
    struct gm_estimate_audit {
        /* An audit of one step of a segment uploads this much evidence, which takes this long to
           build. */
        double bytes, ms;
        double shard_bytes;
        bool limited; /* A sampled audit exceeded the limits, so a replay must replace it. */
        struct gm_audit_unreached unreached;
    } audit; /* the average cost of one audit */
    /* This part of recipe.replay_ppm is for the replays that cover work which audits cannot
       check. */
    uint32_t owed_ppm;
    struct gm_op_set operations; /* the tensor operations that the gradient program uses */
    /* The size of the trained parameters, as f32 weights and as a 4-bit update. */
    uint64_t weights_bytes, update_bytes;
};
/* Fills in `out` by planning the tasks' memory and simulating a few audits with the broker's
   `audit_samples`. That takes about a second for a model of 8B parameters. */
enum gm_status gm_estimate_job_make(const struct gm_recipe *recipe,
                                    const struct gm_recipe_programs *programs, uint32_t first_step,
                                    uint64_t audit_samples, struct gm_estimate_job *out,
                                    struct gm_error *err) GM_MUST_USE;

/* Returns the job as it would be with DiLoCo, without building its programs again. `replicas` must
   divide the batch size. */
struct gm_estimate_job gm_estimate_job_with_diloco(const struct gm_estimate_job *job,
                                                   uint32_t replicas, uint32_t inner_steps);

/* One device that is connected to the broker. The fields follow enum gm_supply_column. */
struct gm_estimate_device {
    uint64_t owner;
    bool trusted, vouched;
    uint64_t profiles, memory_bytes, host_bytes, segment_bytes, price_min;
    uint64_t flops_per_s, up_bytes_per_s, verified_flops, stays_ms;
    /* The devices that can share one segment, this one included; 0 means 1. */
    uint32_t group_devices;
    struct gm_op_set operations;
};

struct gm_estimate_market {
    uint64_t price;
    uint64_t replay_first, audit_full_every, replica_ppm;
    enum gm_segments_policy segments;
    uint64_t segment_ms;
    /* Only this many owners without a voucher compute the shards of a job with twins. 0 means all.
     */
    uint64_t seat_count;
    size_t device_count;
    struct gm_estimate_device devices[GM_SUPPLY_ROWS];
};

/* Amounts are in nano-credits. */
struct gm_estimate {
    double cost_nano;   /* the cost if no worker cheats, which includes the operator's fee */
    double checks_nano; /* the part of the cost that pays for repeating work to verify it */
    /* The cost if the random replays, the division of the work or the network links turn out
       badly. */
    double cost_high_nano;
    /* The cost if every generated answer ends at once. It is 0 unless the pay depends on the
       answers' lengths. */
    double cost_low_nano;
    uint64_t budget_nano; /* With this budget, the job is not expected to wait for more credits. */
    /* The job's time if no other job uses the devices, not counting its upload. It is 0 if
       unknown. */
    double seconds;
    double seconds_high;   /* the time if all unmeasured links are as slow as home connections */
    uint64_t memory_bytes; /* the least device memory for a gradient task or a DiLoCo replica */
    /* If `memory_bytes` relies on offloading, these are the host memory that it takes, and the
       device memory that is needed without offloading. */
    uint64_t host_bytes, alone_bytes;
    /* The number of devices that can run the job. If it is 0, the cost assumes providers with a
       verified track record. */
    uint32_t device_count;
    uint32_t old_count; /* the number of devices that lack an operation of the job */
    bool has_trusted;   /* A trusted worker is connected; no job starts without one. */
    bool trusted_knows; /* Some trusted worker has all operations of the job. */
    /* No trusted worker can run the tasks that are reserved for trusted workers. */
    bool lacks_trusted;
    /* Every step must be run by two different providers, but only one can run the job. */
    bool lacks_second;
    bool lacks_segments; /* The job can only run in segments, which this broker has disabled. */
    bool in_segments;
    /* How many of a multi-device worker's devices the job's segments would use. */
    struct gm_group_use group;
    /* For a job that is fed step by step, a worker must offer this much host memory to segments. */
    uint64_t held_bytes;
    /* The buyer supplies the data step by step, so the estimate assumes the largest possible
       batches. */
    bool fed;
    bool stops_early; /* the job may end before its last step, and then costs less */
    struct gm_estimate_rounds {
        uint32_t count, replicas; /* Both are 0 if the job does not use DiLoCo. */
        /* A replica sends one update in a round, and its worker receives one. A worker that joins
           fetches the weights. */
        uint64_t update_bytes, weights_bytes;
        /* The size of the frozen weights, which a joining worker fetches unless they are cached. */
        uint64_t base_bytes;
        double audits;       /* the average number of audits in one round of a provider's replica */
        uint32_t slow_count; /* devices that could run a replica, but are too slow to get one */
        /* The host memory that a worker needs, and the device memory that the trusted worker
           needs. */
        uint64_t host_bytes, trusted_bytes;
    } rounds;
};

/* Estimates the job's cost and time. The cost depends on `budget_nano` (0 for the suggested
   budget), because new workers are paid less once a tenth of it has been spent on replaying their
   results. */
struct gm_estimate gm_estimate_make(const struct gm_estimate_job *job,
                                    const struct gm_estimate_market *market, uint64_t budget_nano);

#endif
