/* A discrete-event simulation of a market. It runs the broker's and the workers' production logic
   on real jobs, with a simulated clock, network and machines. It reports how long the jobs would
   take on a given number of workers, what they would cost, and what delays them. Equal options give
   identical runs. */
#ifndef GM_SIMULATE_SIMULATE_H
#define GM_SIMULATE_SIMULATE_H

#include <stdatomic.h>

#include "roles/broker/broker.h"
#include "roles/client/estimate.h"
#include "training/data/blob/blob_store.h"
#include "training/job/graph.h"

struct gm_market_sim;

/* Fault injection beyond everyday failures. Each _ppm field is a probability in parts per
   million. */
struct gm_simulate_faults {
    uint32_t duplicate_ppm;     /* A request arrives twice. */
    uint32_t crash_ppm;         /* A broker crashes just before or after storing a decision. */
    uint32_t check_failure_ppm; /* A broker fails to carry out an audit's check. */
    uint32_t device_loss_ppm;   /* A device is temporarily lost during a task. */
    /* Audit answers and late outputs are delayed at random by up to a few times this. */
    uint64_t jitter_ms;
};

struct gm_simulate_options {
    uint64_t seed;
    uint32_t worker_count, house_count; /* numbers of ordinary and of trusted workers (keys) */
    uint32_t slot_count;                /* devices per worker; 0 means 1 */
    /* If set, a worker's devices share one link and one disk, and compute segments together. */
    bool groups;
    /* The number of broker partitions; 0 means a single, unpartitioned broker. */
    uint32_t partition_count;
    /* A typical worker's speed and bandwidth. Half of the workers have less, down to a quarter, and
       half have more, up to four times as much. */
    uint64_t flops_per_s, up_bytes_per_s, down_bytes_per_s;
    bool identical;        /* If set, every worker has exactly the typical values. */
    uint64_t memory_bytes; /* the memory of each worker's device */
    /* The host memory that a worker has for saved training states and audit evidence. */
    uint64_t segment_bytes;
    uint64_t trusted_flops_per_s, trusted_memory_bytes;
    uint32_t copy_count; /* Each job runs in this many copies (at least 1), with different seeds. */
    enum gm_segments_policy segments;
    uint64_t segment_ms;
    bool draws_evenly;
    /* The broker's bandwidth in each direction. Trusted workers run beside the broker and use
       none. */
    uint64_t broker_bytes_per_s;
    uint32_t liar_ppm; /* the share of workers that cheat */
    /* The share of its steps that a cheater forges in multi-step leases (segments). In single
       tasks, it always cheats. */
    uint32_t forged_ppm;
    uint32_t loss_ppm; /* the share of messages that are lost */
    uint64_t stay_ms;  /* mean time until a worker drops out silently; 0 means never */
    uint64_t away_ms;  /* mean time until a dropped worker returns; 0 means stay_ms / 10 */
    /* The mean time until the broker crashes or its disk is full for a minute; 0 means never. */
    uint64_t trouble_ms;
    uint64_t price;    /* nano-credits for a TFLOPS-hour */
    uint64_t limit_ms; /* The run ends after this much simulated time. */
    struct gm_simulate_faults faults;
    const atomic_bool *stop;
    /* Receives the log lines of the broker (machine 0) and the workers (from 1). It may be NULL. */
    void (*tell)(uint64_t at_ms, size_t machine, const char *text);
    /* Lets tests force situations that are unlikely to arise by chance (see simulate/state.h). It
       is called before the workers start and after every event, and may be NULL. */
    enum gm_status (*watch)(void *ctx, struct gm_market_sim *sim, struct gm_error *err);
    void *watch_ctx;
};

/* Callbacks that give the simulation the contents of blobs, which are named by Merkle root. */
struct gm_simulate_files {
    void *ctx;
    bool (*has)(void *ctx, const struct gm_hash *root, uint64_t *size_bytes);
    enum gm_status (*read)(void *ctx, const struct gm_hash *root, uint64_t offset_bytes, void *out,
                           size_t size_bytes);
};
struct gm_simulate_files gm_simulate_files_from_store(struct gm_blob_store *store);

/* A job as a buyer submits it. Its model weights need not be present in `files`. */
struct gm_simulate_job {
    const struct gm_recipe *recipe;
    const struct gm_recipe_programs *programs;
    const struct gm_hash *blobs; /* the roots of the blobs in `files` that the job needs */
    size_t blob_count;
    struct gm_simulate_files files;
    uint8_t buyer;        /* Jobs with the same number belong to the same buyer. */
    uint32_t weight;      /* the buyer's weight in fair-share scheduling; 0 means the default */
    uint64_t budget_nano; /* 0 means a budget larger than the job can spend. */
    uint32_t paid_count;  /* The buyer names so many of the first workers with --pay. */
    bool native_only;     /* No GPU may emulate the job's profile. */
};

struct gm_simulated_job {
    uint64_t state;       /* enum gm_job_state */
    uint32_t step;        /* the current step, or for a DiLoCo job the current round */
    uint32_t shards;      /* shards of the current step whose results were accepted */
    uint32_t evaluations; /* evaluations that are still pending */
    uint64_t ended_ms;    /* the simulated time when the job ended, or 0 if it did not */
    uint64_t spent_nano, reissued, rewinds;
    /* The network traffic of the job's segments, excluding audit evidence and base models. */
    uint64_t up_bytes, down_bytes;
    uint64_t evidence_bytes;
    /* The total compute time of all devices in the job's segments, including audits. */
    double device_s;
    bool forged; /* The job's latest training state derives from a forged result. */
    uint32_t doubtful_steps;
    /* The time that one typical worker would need alone, without audit traces or a network. */
    double alone_s;
    /* The workers' time computing the job's steps, each step counted once, as a share of all their
       time on the job. That total runs from a worker's lease to its next lease for another job, or
       to the job's end. It excludes the download of a worker's first base model, and time
       offline. */
    double computing_share;
    /* The broker's text on whether the job runs in shards or segments, and why. If the job has not
       ended, this is the full output of `gradmill explain`. */
    struct gm_buf explanation;
};

struct gm_simulated {
    uint64_t now_ms;
    uint64_t decisions; /* the number of events that the brokers handled */
    uint64_t tasks;     /* tasks completed by providers and trusted workers */
    uint64_t crashes, left, liars, banned, banned_honest;
    uint64_t segments, audits, disputes; /* segments delivered, steps audited, disputes begun */
    double at_work; /* the share of the workers' time in which they had a task */
    /* The shares of the workers' time spent computing and transferring data, which may overlap. */
    double computing, transferring;
    double computing_share;   /* gm_simulated_job's computing_share, over all jobs together */
    double line_out, line_in; /* utilization of the broker's network link, outbound and inbound */
    double checking;          /* utilization of the broker's threads for checking audits */
    uint64_t wait_ms;         /* the mean time from a worker's request to its lease */
    size_t job_count;
    /* The results, with each job's copies adjacent. gm_simulated_fini frees them. */
    struct gm_simulated_job *jobs;
};

/* Runs the simulation. Returns GM_CANCELLED if it was stopped, and `out` then says how far it got.
   Returns GM_INTERNAL if the broker violated an invariant or its ledger does not balance. */
enum gm_status gm_simulate(const struct gm_simulate_options *options,
                           const struct gm_simulate_job *jobs, size_t job_count,
                           struct gm_simulated *out, struct gm_error *err) GM_MUST_USE;
/* Describes the simulated market as its broker would to a buyer who asks for a price quote. */
enum gm_status gm_simulate_market(const struct gm_simulate_options *options,
                                  struct gm_estimate_market *out, struct gm_error *err) GM_MUST_USE;
void gm_simulated_fini(struct gm_simulated *out);

#endif
