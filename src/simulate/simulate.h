/* A discrete-event simulation of a market: the broker's and the workers' production decisions, with
   real jobs, on a simulated clock, network and machines. It says how long jobs would take on so
   many workers, what they would cost, and what holds them up. Equal options give equal runs. */
#ifndef GM_SIMULATE_SIMULATE_H
#define GM_SIMULATE_SIMULATE_H

#include <stdatomic.h>

#include "broker/broker.h"
#include "client/estimate.h"
#include "data/blob/blob_store.h"
#include "job/graph.h"

struct gm_market_sim;

/* Fault injection beyond the trouble of an ordinary day. Each is a chance in parts of a million. */
struct gm_simulate_faults {
    uint32_t duplicate_ppm;     /* a request arrives twice */
    uint32_t crash_ppm;         /* a broker dies in a decision, before or after it is stored */
    uint32_t check_failure_ppm; /* a broker cannot make a check */
    uint32_t device_loss_ppm;   /* a device is lost under a task, for a while */
    uint64_t jitter_ms;         /* answers and late outputs take a few times this, at random */
};

struct gm_simulate_options {
    uint64_t seed;
    uint32_t worker_count, house_count; /* keys */
    uint32_t slot_count;                /* devices of each; 0: 1 */
    bool groups;                        /* those share a link, a disk and segments */
    uint32_t partition_count;           /* 0: one broker, alone */
    /* Of a worker on average: half of them have less, down to a quarter, and half up to four times
       as much. */
    uint64_t flops_per_s, up_bytes_per_s, down_bytes_per_s;
    bool identical;         /* every worker has exactly the average */
    uint64_t memory_bytes;  /* of a worker's device */
    uint64_t segment_bytes; /* of its host memory, for states and evidence */
    uint64_t trusted_flops_per_s, trusted_memory_bytes;
    uint32_t copy_count; /* of each job, with other seeds; at least 1 */
    enum gm_segments_policy segments;
    uint64_t segment_ms;
    bool draws_evenly;
    uint64_t broker_bytes_per_s; /* each way; trusted workers are beside the broker */
    uint32_t liar_ppm;           /* of the workers */
    uint32_t forged_ppm;         /* of a liar's steps in segments; in shards it always lies */
    uint32_t loss_ppm;           /* of the messages */
    uint64_t stay_ms;            /* until a worker leaves without a word, on average; 0: never */
    uint64_t away_ms;            /* until it is back, on average; 0: a tenth of that */
    uint64_t trouble_ms; /* until the broker dies, or its disk is full for a minute; 0: never */
    uint64_t price;      /* nano-credits for a TFLOPS-hour */
    uint64_t limit_ms;   /* of simulated time */
    struct gm_simulate_faults faults;
    const atomic_bool *stop;
    /* Hears the lines that the broker (machine 0) and the workers (from 1) log; may be NULL. */
    void (*tell)(uint64_t at_ms, size_t machine, const char *text);
    /* For tests, which arrange what chance would not (simulate/state.h). It is called before the
       workers start, and after every event; may be NULL. */
    enum gm_status (*watch)(void *ctx, struct gm_market_sim *sim, struct gm_error *err);
    void *watch_ctx;
};

/* The contents of blobs. */
struct gm_simulate_files {
    void *ctx;
    bool (*has)(void *ctx, const struct gm_hash *root, uint64_t *size_bytes);
    enum gm_status (*read)(void *ctx, const struct gm_hash *root, uint64_t offset_bytes, void *out,
                           size_t size_bytes);
};
struct gm_simulate_files gm_simulate_files_of(struct gm_blob_store *store);

/* A job as it is submitted. Its weights need not be among the files. */
struct gm_simulate_job {
    const struct gm_recipe *recipe;
    const struct gm_recipe_programs *programs;
    const struct gm_hash *blobs; /* what it needs, of `files` */
    size_t blob_count;
    struct gm_simulate_files files;
    uint8_t buyer;        /* jobs with the same number have one owner... */
    uint32_t weight;      /* ...who has this weight in fair share; 0: the default */
    uint64_t budget_nano; /* 0: more than it can spend */
};

struct gm_simulated_job {
    uint64_t state;       /* enum gm_job_state */
    uint32_t step;        /* of a DiLoCo job, its round */
    uint32_t shards;      /* of that step, whose results have been accepted */
    uint32_t evaluations; /* that have not been made yet */
    uint64_t ended_ms;    /* since all began; 0: it did not */
    uint64_t spent_nano, reissued, rewinds;
    uint64_t up_bytes, down_bytes; /* of its segments, without evidence and base models */
    uint64_t evidence_bytes;
    double device_s; /* that all workers' devices computed in its segments, audits included */
    bool forged;     /* its newest state follows from a lie */
    uint32_t doubtful_steps;
    double alone_s; /* that one average worker computes for it, without traces or a network */
    /* The workers' time on its steps, each step counted once, as a share of their time for the job.
       That runs from a worker's lease to its next one for another job, or to the job's end. It
       leaves out the download of a worker's first base model, and time in which it is away. */
    double computing_share;
    /* Lines of the broker's: whether it runs in shards or segments, and why; if it has not ended,
       all that `gradmill explain` would say. */
    struct gm_buf explanation;
};

struct gm_simulated {
    uint64_t now_ms;
    uint64_t decisions; /* of the broker */
    uint64_t tasks;     /* that providers and trusted workers did */
    uint64_t crashes, left, liars, banned, banned_honest;
    uint64_t segments, audits, disputes; /* delivered; of their steps; begun */
    double at_work;                      /* share of the workers' time in which they had a task */
    double computing, transferring; /* the same in which they did that; both may happen at once */
    double computing_share;         /* as a job's, of all together */
    double line_out, line_in;       /* share of the broker's line that was in use */
    double checking;                /* share of its threads for audits that were */
    uint64_t wait_ms;               /* the mean until a worker who asked had a lease */
    size_t job_count;
    struct gm_simulated_job *jobs; /* each job's copies in a row; gm_simulated_fini */
};

/* GM_CANCELLED: stopped; `out` says how far it came. GM_INTERNAL: the broker broke one of its
 * rules, or its books do not balance. */
enum gm_status gm_simulate(const struct gm_simulate_options *options,
                           const struct gm_simulate_job *jobs, size_t job_count,
                           struct gm_simulated *out, struct gm_error *err) GM_MUST_USE;
/* What that simulation's broker would say to a buyer who asks for a quote. */
enum gm_status gm_simulate_market(const struct gm_simulate_options *options,
                                  struct gm_estimate_market *out, struct gm_error *err) GM_MUST_USE;
void gm_simulated_fini(struct gm_simulated *out);

#endif
