/* The state of a simulation and the functions of its parts, for this folder and for tests that run
   a market event by event. A "hand" is one of the two worker state machines that take turns on a
   device. A "taint" marks a fake hash that derives from a forged result (fake_results.h). */
#ifndef GM_SIMULATE_STATE_H
#define GM_SIMULATE_STATE_H

#include "roles/broker/clock.h"
#include "roles/broker/server/store/store.h"
#include "roles/broker/state/state.h"
#include "roles/simulate/event_queue.h"
#include "roles/simulate/simulate.h"
#include "roles/worker/worker.h"
#include "training/data/blob/blob_table.h"
#include "verification/proof/answer/answer_cost.h"
#include "verification/rules/speed.h"

struct gm_sim_broker;

enum gm_simulate_event_kind {
    GM_SIMULATE_EVENT_TO_BROKER,
    GM_SIMULATE_EVENT_TO_WORKER,
    GM_SIMULATE_EVENT_UNANSWERED,
    GM_SIMULATE_EVENT_TICK,
    GM_SIMULATE_EVENT_TASK_DONE,
    GM_SIMULATE_EVENT_UPLOAD_FREE,
    GM_SIMULATE_EVENT_EARLY, /* The outputs that other tasks wait for have been uploaded. */
    GM_SIMULATE_EVENT_UPLOADED,
    GM_SIMULATE_EVENT_REOPENED,
    GM_SIMULATE_EVENT_ANSWERED,
    GM_SIMULATE_EVENT_CHECKED,
    GM_SIMULATE_EVENT_SECOND, /* the once-a-second tick for brokers and random failures */
    /* The remaining events belong to segments (leases of several consecutive steps). */
    GM_SIMULATE_EVENT_OPENED,
    GM_SIMULATE_EVENT_STEPPED,
    GM_SIMULATE_EVENT_EVIDENCE_MADE,
    GM_SIMULATE_EVENT_EVIDENCE_PIECE,
    GM_SIMULATE_EVENT_STATE_COPIED,
    GM_SIMULATE_EVENT_STATE_PIECE,
};

/* A worker may have one outstanding request on each of these channels. */
enum gm_channel { GM_CHANNEL_ASK, GM_CHANNEL_HEARTBEAT, GM_CHANNEL_EVIDENCE, GM_CHANNEL_COUNT };

struct gm_simulate_event {
    struct gm_event_time date;
    enum gm_simulate_event_kind kind;
    uint32_t hand, life; /* the worker's index, and its restart count to detect stale events */
    uint64_t number;     /* the number of the worker action that caused this event */
    enum gm_channel channel;
    struct gm_sim_broker *at; /* the target broker of a TO_BROKER or CHECKED event */
    struct gm_sim_job *job;   /* the job of a lease being sent to a worker, or NULL */
    uint8_t *bytes;           /* the encoded message */
    size_t size_bytes;
    /* For a CHECKED event, the audited lease. The next two fields are the check's result. */
    uint8_t lease[GM_ID_BYTES];
    enum gm_broker_outcome outcome;
    struct gm_evidence_difference difference;
};

enum { GM_SIM_LENGTHS_BYTES = GM_LENGTHS_HEAD_BYTES + GM_SEGMENT_SHARDS_MAX };

/* The segment (a lease of consecutive training steps) that a worker is running. */
struct gm_sim_segment {
    struct gm_sim_job *job;         /* NULL if the worker has no segment */
    uint64_t number, upload_number; /* ids of the worker's run and upload actions */
    uint32_t first, step;
    struct gm_segment terms; /* the segment's parameters, without its arrays of roots */
    uint64_t taint;
    struct gm_hash origin; /* the seed from which the segment's fake roots are derived */
    struct gm_sim_times {
        double step_ms, shard_ms, evaluate_ms, pack_ms;
    } times[2];                           /* [0] without an audit trace, [1] with one */
    uint32_t root_count;                  /* the number of roots in `state` */
    struct gm_hash *state, *attestations; /* the last step's state roots and task attestations */
    struct gm_buf evidence;               /* a struct gm_worker_answer for each query */
    /* the first step's gradient attestations, encoded for the COMMIT message */
    struct gm_buf results;
    struct gm_step_input input;            /* the input of the running step */
    struct gm_buf answers;                 /* for each step, the hash of its generated answers */
    uint8_t lengths[GM_SIM_LENGTHS_BYTES]; /* the lengths of the last step's generated answers */
    uint32_t device_count;                 /* devices that compute the running step */
    bool starved, sends_state;
    uint64_t state_left_bytes, evidence_left_bytes;
    struct gm_worker_opened opened;
    struct gm_worker_stepped stepped;
    struct gm_worker_answer made, sent;
};

/* How a cheating worker reacts when an audit challenge hits the forged part of its result. */
enum gm_evasion {
    GM_EVADES_NOT,
    GM_EVADES_BY_SILENCE,
    GM_EVADES_BY_GARBAGE,
    GM_EVADES_BY_DELAY,
    GM_EVADES_BY_FAULT,      /* The cheater claims that its device was faulty. */
    GM_EVADES_BY_SUSPENSION, /* The cheater claims that the owner needs the machine. */
};

/* How a simulated worker behaves in one task. */
struct gm_sim_conduct {
    uint32_t taint; /* nonzero to forge the result; added to the inputs' taint */
    bool diverges;  /* Training diverges in this task, or the worker claims so. */
    bool caught;    /* An audit challenge will hit the forged part. */
    enum gm_evasion evasion;
    enum gm_status status; /* The task fails unless this is GM_OK. */
    double compute_ms;
};

/* One of the two worker state machines that take turns on a device (worker/worker.h). */
struct gm_simulate_worker {
    struct gm_worker *worker; /* NULL while the worker is offline */
    uint32_t life;
    bool ticks;
    bool copied;                      /* The result has been copied off the device. */
    uint64_t asked[GM_CHANNEL_COUNT]; /* each channel's pending request number, or 0 */
    uint64_t asked_ms;                /* when the worker last asked for a lease */
    struct gm_sim_job *job;           /* the job of the worker's latest lease */
    const struct gm_program *program;
    struct gm_program *chain; /* owns `program` if the task is a proof of capacity; else NULL */
    struct gm_sim_conduct conduct;
    struct gm_worker_outputs late; /* the outputs that are uploaded last */
    struct gm_hash *roots;
    struct gm_worker_done done;
    struct gm_worker_answer answer;
    uint8_t lease[GM_ID_BYTES];
    struct gm_sim_segment segment;
};

/* A resource that serves one request at a time: a device, or one direction of a network link. */
struct gm_line {
    uint64_t free_ms, used_ms;
    uint64_t last_ms; /* the length of the busy period that ends at free_ms */
};

/* A copy of a job, and the time that workers have spent on it. */
struct gm_sim_job {
    const struct gm_simulate_job *given;
    struct gm_recipe recipe; /* a shallow copy of given->recipe */
    /* The recipe that segments run: the inner recipe of a DiLoCo job, and otherwise `recipe`. */
    struct gm_recipe inner;
    struct gm_recipe_programs inner_programs;
    struct gm_buf encoding; /* the encoded recipe, whose hash is `name` */
    struct gm_hash name;
    struct gm_broker_id id;
    struct gm_segment_cost cost;
    uint64_t state_bytes, data_bytes;     /* one step's training state and training data */
    uint64_t weights_bytes, update_bytes; /* the weights and the update of one DiLoCo round */
    uint32_t diverges; /* 1 + the step of `inner` at which training diverges, or 0 for none */
    /* Compute time of the latest result for each step, and for each shard of the current step. */
    float *step_ms, *shard_ms;
    uint32_t shard_step;
    uint64_t workers_ms;
};

/* How a cheating worker misbehaves in the share `forged_ppm` of its steps in segments. */
enum gm_misconduct {
    GM_FORGES_STEPS,
    GM_FORGES_UPDATES, /* forges only the last step of a DiLoCo replica */
    GM_FORGES_EVALUATIONS,
    GM_CLAIMS_DIVERGENCE,
    /* In the next three, the worker stalls or withholds an upload, but keeps sending heartbeats. */
    GM_STALLS,
    GM_WITHHOLDS_RESULTS,
    GM_WITHHOLDS_EVIDENCE,
    /* Forges the generated tokens of a job whose buyer feeds it prompts. Audits miss this. */
    GM_FORGES_TOKENS,
    /* These two forge tokens too, and so change the pay of a job that pays by answer length. */
    GM_LENGTHENS_ANSWERS,
    GM_SHORTENS_ANSWERS,
};

/* The weights of a DiLoCo job that a machine keeps in host memory. */
struct gm_sim_round {
    const struct gm_sim_job *job; /* NULL if the machine holds no weights */
    struct gm_hash weights;       /* the Merkle root of the weights */
    struct gm_hash update; /* the last update applied to the weights; zeros in the first round */
    uint32_t number;
};

/* A simulated device. Devices with the same key are adjacent, and belong to one worker process. */
struct gm_machine {
    struct gm_key key;
    uint32_t slot;
    struct gm_sim_broker *at; /* the broker that the device is connected to */
    uint64_t moved_ms;        /* when the device moved to that broker */
    uint64_t wakes_ms;        /* The machine sleeps until this time. */
    uint64_t resumes_ms;      /* If its owner has suspended the worker, it resumes at this time. */
    bool trusted, liar, free, lost;
    bool closed, has_saved_state; /* The device is closed, and a segment's state is in RAM. */
    enum gm_misconduct misconduct;
    uint32_t forged_ppm;
    bool colludes;       /* All colluding cheaters forge the same steps in the same way. */
    bool shuns_disputes; /* The worker refuses every rerun for a dispute. */
    uint64_t profiles, segment_bytes;
    uint64_t claimed_flops_per_s;
    enum gm_profile cores; /* The card computes this profile natively. 0 means the first job's. */
    uint64_t honest_flops; /* total work of the tasks and steps computed without cheating */
    struct gm_sim_round round;
    uint64_t flops_per_s, up_bytes_per_s, down_bytes_per_s;
    struct gm_line device, up, down, link; /* `link` is busy whenever `up` or `down` is. */
    double device_rest_ms;
    struct gm_sim_job *job; /* the job that the device works for, or NULL */
    uint64_t job_since_ms;  /* may be in the future while the base model is downloading */
    uint64_t busy_since_ms; /* 0 while the device has no task */
    uint64_t models;        /* Bit i is set if the base model of submitted job i is downloaded. */
    struct gm_hash state;   /* the root of the training state that a segment left on the device */
    const struct gm_sim_job *weights_job; /* the job whose weights were fetched last */
    uint32_t weights_step;                /* the step of the weights that were fetched last */
    uint32_t lead; /* the slot whose segment this device helps with (worker/group.h) */
    struct gm_machine *borrower;     /* the device whose step this one is helping with, or NULL */
    const struct gm_sim_job *loaded; /* the job whose base model is on the device */
    bool lost_member;         /* A helping device was lost, so the running step must be repeated. */
    uint32_t claimed_devices; /* the device count to report in commits, or 0 for the true one */
    struct gm_worker_turn turn;
    struct gm_simulate_worker hands[2];
};

/* A worker that waits for a broker's reply. The request's handle identifies this entry. */
struct gm_waiter {
    const struct gm_sim_broker *at; /* the broker that was asked, or NULL if this entry is free */
    uint32_t hand, life;
    uint64_t number;
    enum gm_channel channel;
};

enum { GM_SIM_CHECKERS = 16 }; /* threads with which a broker checks audits */

/* A simulated broker: either one partition, or the market's only broker. */
struct gm_sim_broker {
    struct gm_market_sim *sim;
    struct gm_broker_config config;
    struct gm_broker *broker;
    struct gm_broker_out decided; /* the output of the broker's latest step */
    struct gm_store *store;
    struct gm_blob_table blobs; /* the hashes of the blobs that the broker stores */
    uint32_t sweep;
    uint64_t swept_ms;
    uint32_t life;          /* how often the broker has started */
    uint64_t mono_shift_ms; /* the offset of the host's monotonic clock */
    struct gm_broker_clock clock;
    uint64_t wakes_ms;  /* Until this time the broker is suspended, and requests queue up. */
    uint64_t online_ms; /* Until this time the network is down, and requests are lost. */
    uint64_t cut_ms;    /* when the outage is reported as a broken tunnel; 0 means never */
    uint64_t full_until_ms;
    uint64_t checkers_free_ms[GM_SIM_CHECKERS]; /* when each audit thread is next free */
    bool paused;
};

/* Hooks for tests that supply their own storage, cheating or checks. Each may be NULL. */
struct gm_sim_hooks {
    void *ctx;
    /* Replaces gm_simulate_broker_load, and must set at->store and at->broker. */
    void (*start)(void *ctx, struct gm_sim_broker *at);
    /* If set, this is called instead of gm_broker_step. */
    enum gm_status (*step)(struct gm_broker *broker, const struct gm_broker_event *event,
                           struct gm_broker_out *out);
    /* Called once a decision is stored. The broker may still crash before it replies. */
    void (*stored)(void *ctx, struct gm_sim_broker *at, const struct gm_broker_event *event);
    /* Called when the broker has survived a decision and has deleted unused blobs. */
    void (*decided)(void *ctx, struct gm_sim_broker *at);
    /* Called when a task begins. It may change the `conduct` of the worker `hand`. */
    void (*task)(void *ctx, uint32_t hand, const struct gm_task *task, bool by_cpu);
};

struct gm_market_sim {
    struct gm_simulate_options options;
    struct gm_sim_hooks hooks;
    struct gm_sim_job *jobs;
    size_t job_count;
    struct gm_simulated *out;
    uint64_t random, now_ms;
    uint64_t start_unix_ms;
    int64_t unix_shift_ms; /* the offset of the brokers' wall clock */
    uint64_t tick_ms;      /* the tick interval of a worker that is not waiting for a reply */
    uint32_t catch_ppm;    /* the probability that an audit detects a forged result */
    bool losses_vary; /* If set, losses (gm_fake_result_first_word) and feeds vary; otherwise each
                         loss is 1. */
    /* If set, audits find mostly zeros in segments started from a forged state. */
    bool forges_zeros;
    struct gm_event_queue agenda;

    struct gm_key key, requester;
    struct gm_key_public *trusted;
    struct gm_sim_broker *brokers;
    size_t broker_count;
    struct gm_broker_notice notices[GM_BROKER_PARTITIONS_MAX];
    struct gm_buf looked_up;
    struct gm_waiter *waiters;
    size_t waiter_count, waiter_capacity, waiter_next;

    struct gm_machine *machines; /* The trusted workers' devices come first. */
    size_t machine_count;
    struct gm_line line_out, line_in;
    /* A second queue for line_out, so that other downloads overtake those of base models. */
    struct gm_line line_bases;
    struct gm_line line_sending; /* This is in use while line_out or line_bases is. */
    struct gm_buf draws;         /* a cache of the audit evidence costs computed so far */
    uint64_t busy_ms, checking_ms, beats, waits, waited_ms;
    uint64_t evasions, device_losses, moves;
    uint64_t closed_uploads; /* counts devices closed while a lease was still held */
    uint64_t group_steps, recalls, member_losses;
    uint64_t honest_ends; /* counts honest workers that exited by themselves */
    uint64_t starved;     /* counts segments that could not fetch an input of their live lease */
};

/* ---- setup, event loop and teardown (simulate.c) ---- */
/* Creates the jobs, machines and broker configurations, but starts nothing. `sim` must not move
   afterwards, and the caller calls gm_simulate_fini even after a failure. */
enum gm_status gm_simulate_init(struct gm_market_sim *sim,
                                const struct gm_simulate_options *options,
                                const struct gm_simulate_job *jobs, size_t job_count,
                                struct gm_simulated *out, struct gm_error *err) GM_MUST_USE;
/* Starts the workers and the clock, once the brokers run. */
enum gm_status gm_simulate_begin(struct gm_market_sim *sim, struct gm_error *err) GM_MUST_USE;
/* Handles the next event, and returns its kind in *kind. */
enum gm_status gm_simulate_advance(struct gm_market_sim *sim, enum gm_simulate_event_kind *kind,
                                   struct gm_error *err) GM_MUST_USE;
void gm_simulate_fini(struct gm_market_sim *sim);

/* ---- random numbers and event scheduling (random.c) ---- */
uint64_t gm_simulate_random_draw(struct gm_market_sim *sim);
bool gm_simulate_random_chance(struct gm_market_sim *sim, uint32_t ppm);
/* Returns true with probability `ppm`, but consumes no random number if `ppm` is 0. */
bool gm_simulate_random_fault(struct gm_market_sim *sim, uint32_t ppm);
/* Returns a random delay below `bound_ms` if jitter is enabled, and otherwise 0. */
uint64_t gm_simulate_random_jitter(struct gm_market_sim *sim, uint64_t bound_ms);
/* Draws whether an event with mean interval `mean_ms` (0 for never) occurs within `passed_ms`. */
bool gm_simulate_random_event_occurs(struct gm_market_sim *sim, uint64_t mean_ms,
                                     uint64_t passed_ms);
void gm_simulate_random_bytes(struct gm_market_sim *sim, uint8_t *out, size_t size_bytes);
/* Returns a random value between a quarter of `middle` and four times `middle`. */
uint64_t gm_simulate_random_near(struct gm_market_sim *sim, uint64_t middle);
/* Schedules an event `after_ms` from now. It takes ownership of moment->bytes, even on failure. */
enum gm_status gm_simulate_event_put(struct gm_market_sim *sim, uint64_t after_ms,
                                     const struct gm_simulate_event *moment) GM_MUST_USE;
/* Queues a copy of an already dequeued event again, for the time `until_ms`. */
enum gm_status gm_simulate_event_postpone(struct gm_market_sim *sim,
                                          struct gm_simulate_event moment,
                                          uint64_t until_ms) GM_MUST_USE;
bool gm_simulate_event_next(struct gm_market_sim *sim, struct gm_simulate_event *out);

/* ---- jobs, and the accounting of the workers' time (jobs.c) ---- */
enum gm_status gm_simulate_jobs_make(struct gm_market_sim *sim, const struct gm_simulate_job *jobs,
                                     size_t count, struct gm_error *err) GM_MUST_USE;
void gm_simulate_jobs_fini(struct gm_market_sim *sim);
struct gm_sim_job *gm_simulate_job_named(const struct gm_market_sim *sim,
                                         const struct gm_hash *recipe);
/* Returns the broker's record of the lease, or NULL if it has none. */
const struct gm_broker_lease *gm_simulate_lease_find(const struct gm_sim_broker *at,
                                                     const uint8_t lease[static GM_ID_BYTES]);
/* Charges the machine's time to `job` from now on, or to no job if that is NULL. */
void gm_simulate_machine_job_set(struct gm_market_sim *sim, struct gm_machine *machine,
                                 struct gm_sim_job *job);
/* Records the compute time of a worker's task, once its result has reached the broker. */
void gm_simulate_task_time_record(const struct gm_machine *machine,
                                  const struct gm_simulate_worker *hand);
void gm_simulate_jobs_summarize(struct gm_market_sim *sim);

/* ---- the time that things take on a machine (machine.c) ---- */
double gm_machine_task_ms(const struct gm_machine *machine, const struct gm_program *program,
                          uint64_t flops, bool traced);
/* Returns the time that a trusted worker needs for DiLoCo's outer optimizer step. */
double gm_machine_outer_step_ms(const struct gm_machine *machine, const struct gm_program *program);
enum { GM_MACHINE_OPEN_MS = 1000 }; /* time to read and plan a segment's recipe and programs */
/* These reserve the device or link, and return the milliseconds until the work is done. */
uint64_t gm_machine_compute_reserve(struct gm_market_sim *sim, struct gm_machine *machine,
                                    uint64_t after_ms, double compute_ms);
uint64_t gm_machine_upload(struct gm_market_sim *sim, struct gm_machine *machine, uint64_t bytes);
uint64_t gm_machine_download(struct gm_market_sim *sim, struct gm_machine *machine, uint64_t bytes);
/* Like gm_machine_download, but for a download so large that smaller ones overtake it. */
uint64_t gm_machine_download_bulk(struct gm_market_sim *sim, struct gm_machine *machine,
                                  uint64_t bytes);
/* Downloads the program's base model if the machine lacks it. Returns the time in ms, or 0. */
uint64_t gm_machine_base_fetch(struct gm_market_sim *sim, struct gm_machine *machine,
                               const struct gm_sim_job *job, const struct gm_program *program);
/* Cancels the busy time that is reserved after `now_ms`, so that it does not count as used. */
void gm_line_reservations_cancel(struct gm_line *line, uint64_t now_ms);

/* ---- a broker's blobs (blobs.c) ---- */
struct gm_broker_blobs gm_simulate_blob_callbacks(struct gm_sim_broker *at);
/* Adds a blob's hash to the table, unless it is already there. */
enum gm_status gm_simulate_blob_add(struct gm_blob_table *blobs,
                                    const struct gm_hash *root) GM_MUST_USE;
void gm_simulate_blobs_sweep(struct gm_sim_broker *at);
/* Simulates a blob upload under the worker's lease, with the real broker's permission check. */
enum gm_status gm_simulate_blob_upload(const struct gm_machine *machine,
                                       const struct gm_simulate_worker *hand,
                                       const struct gm_hash *root, uint64_t size_bytes) GM_MUST_USE;
/* Simulates the upload of one of the program's outputs, like gm_simulate_blob_upload. */
enum gm_status gm_simulate_output_upload(const struct gm_machine *machine,
                                         const struct gm_simulate_worker *hand,
                                         const struct gm_program *program,
                                         const struct gm_hash *roots, uint32_t output) GM_MUST_USE;

/* ---- a broker (broker.c) ---- */
/* The request handle of buyers and the operator, who get their replies at once. */
enum { GM_SIM_CLIENT_HANDLE = 1 };
void gm_simulate_broker_init(struct gm_sim_broker *at, struct gm_market_sim *sim);
void gm_simulate_broker_fini(struct gm_sim_broker *at);
/* Creates a broker from the contents of its store, which is empty at first. */
enum gm_status gm_simulate_broker_load(struct gm_sim_broker *at, struct gm_broker **out,
                                       struct gm_error *err) GM_MUST_USE;
/* Starts the broker. If it is already running, this simulates a crash and a restart. */
enum gm_status gm_simulate_broker_start(struct gm_sim_broker *at, struct gm_error *err) GM_MUST_USE;
/* Has the broker handle an event, store its decision and reply. A crash increments at->life. */
enum gm_status gm_simulate_broker_event_handle(struct gm_sim_broker *at,
                                               struct gm_broker_event *event,
                                               struct gm_error *err) GM_MUST_USE;
enum gm_status gm_simulate_broker_receive(const struct gm_simulate_event *moment,
                                          struct gm_error *err) GM_MUST_USE;
/* Closes the machine's connections, and tells the broker that its requests are abandoned. */
enum gm_status gm_simulate_connections_close(struct gm_market_sim *sim, size_t machine,
                                             struct gm_error *err) GM_MUST_USE;
enum gm_status gm_simulate_broker_check_end(const struct gm_simulate_event *moment,
                                            struct gm_error *err) GM_MUST_USE;
/* Delivers the other partitions' notices and messages to this broker. */
enum gm_status gm_simulate_broker_peers_sync(struct gm_sim_broker *at,
                                             struct gm_error *err) GM_MUST_USE;
enum gm_status gm_simulate_broker_ledger_check(const struct gm_sim_broker *at,
                                               struct gm_error *err) GM_MUST_USE;
struct gm_broker_time gm_simulate_broker_now(const struct gm_sim_broker *at);

/* ---- buyers and the operator (clients.c) ---- */
/* Sends a request once. *reply is valid until the broker's next event, or NULL if it crashed. */
enum gm_status gm_simulate_request_try(struct gm_sim_broker *at, const struct gm_key_public *sender,
                                       const struct gm_message *message,
                                       const struct gm_message **reply,
                                       struct gm_error *err) GM_MUST_USE;
/* Sends a request, and retries after each crash of the broker until there is a reply. */
enum gm_status gm_simulate_request(struct gm_sim_broker *at, const struct gm_key_public *sender,
                                   const struct gm_message *message,
                                   const struct gm_message **reply,
                                   struct gm_error *err) GM_MUST_USE;
enum gm_status gm_simulate_blob_stage(struct gm_sim_broker *at, const struct gm_key_public *buyer,
                                      const struct gm_hash *root, uint64_t size_bytes,
                                      struct gm_error *err) GM_MUST_USE;
struct gm_key_public gm_simulate_buyer_key(const struct gm_market_sim *sim,
                                           const struct gm_sim_job *job);
/* Writes the keys of the first `count` untrusted workers to `out`, and returns a view of them. */
struct gm_bytes gm_simulate_payees(const struct gm_market_sim *sim, uint32_t count,
                                   struct gm_key_public out[static GM_PAYEES_MAX]);
/* Uploads all the blobs that the job needs. */
enum gm_status gm_simulate_stage(struct gm_sim_broker *at, const struct gm_key_public *buyer,
                                 const struct gm_sim_job *job, struct gm_error *err) GM_MUST_USE;
/* Gives the buyer credits, uploads the job's blobs, and submits it to the first broker. */
enum gm_status gm_simulate_job_submit(struct gm_market_sim *sim, size_t job,
                                      struct gm_error *err) GM_MUST_USE;
const struct gm_broker_job *gm_simulate_broker_job(const struct gm_market_sim *sim, size_t job);

/* ---- fed jobs, whose buyer supplies each step's data while they run (feeds.c) ---- */
/* Returns the data that the buyer derives from answers with this taint; zeros if not a fed job. */
struct gm_feed gm_simulate_feed_make(const struct gm_market_sim *sim, const struct gm_sim_job *job,
                                     uint32_t step, uint64_t taint);
/* Returns the recipe that defines the tasks of this step of a segment, for any kind of job. */
struct gm_recipe gm_simulate_step_recipe(const struct gm_market_sim *sim,
                                         const struct gm_sim_job *job, uint32_t step);
struct gm_hash gm_simulate_answers_hash(const struct gm_sim_job *job, uint32_t step,
                                        uint64_t taint);
/* Returns the fake hash of generated answers whose tokens a cheater forged by `misconduct`. */
struct gm_hash gm_simulate_forged_answers_hash(const struct gm_sim_job *job, uint32_t step,
                                               uint64_t taint, enum gm_misconduct misconduct);
/* Writes fake lengths of the generated `answers`, and points `feed` to them if it uses lengths. */
void gm_simulate_lengths_make(const struct gm_market_sim *sim, const struct gm_sim_job *job,
                              uint32_t step, const struct gm_hash *answers, struct gm_feed *feed,
                              uint8_t out[static GM_SIM_LENGTHS_BYTES]);
/* Fills in the fields of a step's commit that describe the answers which the worker generated. */
void gm_simulate_rollouts_commit(const struct gm_market_sim *sim, struct gm_sim_segment *segment,
                                 uint32_t step, struct gm_hash chosen,
                                 struct gm_step_commit *commit);
/* Uploads the job's next step of data. *out is the FEED message to send, if one is due now. */
enum gm_status gm_simulate_feed_next(struct gm_sim_broker *at, const struct gm_key_public *buyer,
                                     const struct gm_sim_job *job,
                                     const uint8_t id[static GM_ID_BYTES], struct gm_message *out,
                                     struct gm_error *err) GM_MUST_USE;
/* Sends the next step's data to each job from gm_simulate_job_submit that is waiting for it. */
enum gm_status gm_simulate_jobs_feed(struct gm_market_sim *sim, struct gm_error *err) GM_MUST_USE;

/* ---- workers (workers.c) ---- */
enum gm_status gm_simulate_workers_start(struct gm_market_sim *sim, size_t machine,
                                         struct gm_error *err) GM_MUST_USE;
void gm_simulate_workers_stop(struct gm_market_sim *sim, size_t machine);
/* Sends an event to both workers of a running machine. A failure event means a lost device. */
enum gm_status gm_simulate_workers_notify(struct gm_market_sim *sim, size_t machine,
                                          enum gm_worker_event_kind kind,
                                          struct gm_error *err) GM_MUST_USE;
/* Makes the machine's pending requests fail, as they do when its connection closes. */
enum gm_status gm_simulate_workers_disconnect(struct gm_market_sim *sim,
                                              size_t machine) GM_MUST_USE;
enum gm_status gm_simulate_worker_event_handle(struct gm_market_sim *sim,
                                               const struct gm_simulate_event *moment,
                                               struct gm_error *err) GM_MUST_USE;
/* Schedules an event for the worker `hand`. It is dropped if the worker restarts first. */
enum gm_status gm_simulate_worker_event_put(struct gm_market_sim *sim, uint32_t hand,
                                            enum gm_simulate_event_kind kind, uint64_t number,
                                            uint64_t after_ms) GM_MUST_USE;
/* Sends a worker's message to the broker, and discards the reply. */
enum gm_status gm_simulate_message_post(struct gm_market_sim *sim, uint32_t hand,
                                        const struct gm_message *message) GM_MUST_USE;
void gm_simulate_work_end(struct gm_market_sim *sim, struct gm_machine *machine);

/* ---- single tasks (tasks.c) ---- */
enum gm_status gm_simulate_task_actions_run(struct gm_market_sim *sim, uint32_t index,
                                            const struct gm_worker_actions *actions,
                                            struct gm_error *err) GM_MUST_USE;
/* Translates a task's simulation event into the worker's event; a tick if there is no news. */
enum gm_status gm_simulate_task_event_handle(struct gm_market_sim *sim,
                                             const struct gm_simulate_event *moment,
                                             struct gm_worker_event *event) GM_MUST_USE;
/* Returns the job's program that this task runs, or NULL if there is none. */
const struct gm_program *gm_simulate_program_of(const struct gm_simulate_job *job,
                                                const struct gm_task *task);
/* Returns the operations that a worker counts for the task, whose program is `program`. */
uint64_t gm_simulate_task_flops(const struct gm_simulate_job *job, const struct gm_program *program,
                                const struct gm_task *task);

/* ---- several devices of one worker computing a segment together (groups.c) ---- */
/* Returns the device whose entry models the network link and disk that `machine` uses. */
struct gm_machine *gm_machine_group_first_device(const struct gm_market_sim *sim,
                                                 struct gm_machine *machine);
/* Borrows idle devices for a step and sets `device_count`. Returns their start-up time in ms. */
uint64_t gm_simulate_group_devices_borrow(struct gm_market_sim *sim, struct gm_machine *lead,
                                          struct gm_sim_segment *segment);
/* Returns the time that the borrowed devices save in a step of `shard_count` shards. */
double gm_simulate_group_saved_ms(const struct gm_sim_segment *segment,
                                  const struct gm_sim_times *times, uint32_t shard_count);
void gm_simulate_group_devices_release(const struct gm_market_sim *sim, struct gm_machine *lead);
/* Releases the borrowed devices after a step. *repeats is set if one was lost or recalled. */
enum gm_status gm_simulate_group_step_end(struct gm_market_sim *sim, struct gm_machine *lead,
                                          bool *repeats) GM_MUST_USE;
void gm_simulate_lent_device_reclaim(struct gm_market_sim *sim, struct gm_machine *device);

/* ---- the rounds of DiLoCo (rounds.c) ---- */
/* Brings the segment's weights to the machine. Returns the ms until its first step can begin. */
uint64_t gm_simulate_round_open(struct gm_market_sim *sim, struct gm_machine *machine,
                                const struct gm_sim_job *job, const struct gm_segment *terms);

/* ---- segments (segments.c) and their evidence (evidence.c) ---- */
enum gm_status gm_simulate_segment_actions_run(struct gm_market_sim *sim, uint32_t index,
                                               const struct gm_worker_actions *actions,
                                               struct gm_error *err) GM_MUST_USE;
/* Translates a segment's simulation event into the worker's event; a tick if there is no news. */
enum gm_status gm_simulate_segment_event_handle(struct gm_market_sim *sim,
                                                const struct gm_simulate_event *moment,
                                                struct gm_worker_event *event) GM_MUST_USE;
void gm_simulate_segment_fini(struct gm_sim_segment *segment);
enum gm_status gm_simulate_evidence_cost(struct gm_market_sim *sim, const struct gm_sim_job *job,
                                         const struct gm_query *query, struct gm_evidence_cost *out,
                                         struct gm_error *err) GM_MUST_USE;
/* Decides what the broker's check of audit evidence finds, and fills in the CHECKED event. */
enum gm_status gm_simulate_evidence_check(struct gm_market_sim *sim,
                                          const struct gm_broker_check *check,
                                          struct gm_simulate_event *out,
                                          struct gm_error *err) GM_MUST_USE;

#endif
