/* What a simulation holds. Internal to this folder. */
#ifndef GM_SIMULATE_STATE_H
#define GM_SIMULATE_STATE_H

#include "broker/server/store/store.h"
#include "broker/state/state.h"
#include "data/blob_table.h"
#include "proof/answer_cost.h"
#include "simulate/event_queue.h"
#include "simulate/simulate.h"
#include "worker/worker.h"

enum gm_simulate_event_kind {
    GM_SIMULATE_EVENT_TO_BROKER,
    GM_SIMULATE_EVENT_TO_WORKER,
    GM_SIMULATE_EVENT_UNANSWERED,
    GM_SIMULATE_EVENT_TICK,
    GM_SIMULATE_EVENT_TASK_DONE,
    GM_SIMULATE_EVENT_UPLOAD_FREE,
    GM_SIMULATE_EVENT_UPLOADED,
    GM_SIMULATE_EVENT_ANSWERED,
    GM_SIMULATE_EVENT_CHECKED,
    GM_SIMULATE_EVENT_SECOND, /* of the broker, and of fate */
    /* Of segments, from here on. */
    GM_SIMULATE_EVENT_OPENED,
    GM_SIMULATE_EVENT_STEPPED,
    GM_SIMULATE_EVENT_EVIDENCE_MADE,
    GM_SIMULATE_EVENT_EVIDENCE_PIECE,
    GM_SIMULATE_EVENT_STATE_COPIED,
    GM_SIMULATE_EVENT_STATE_PIECE,
};

/* A worker may wait for one answer on each. */
enum gm_channel { GM_CHANNEL_ASK, GM_CHANNEL_HEARTBEAT, GM_CHANNEL_EVIDENCE, GM_CHANNEL_COUNT };

struct gm_simulate_event {
    struct gm_event_time date;
    enum gm_simulate_event_kind kind;
    uint32_t hand, life; /* what was meant for an earlier life is lost */
    uint64_t number;     /* of the worker's action */
    enum gm_channel channel;
    uint8_t *bytes; /* a message */
    size_t size_bytes;
    uint8_t lease[GM_ID_BYTES]; /* CHECKED, and what came of it */
    bool wrong;
    struct gm_evidence_difference difference;
};

/* The segment that a worker holds. */
struct gm_sim_segment {
    struct gm_sim_job *job;         /* NULL: none */
    uint64_t number, upload_number; /* of the worker's actions */
    uint32_t first, step;
    uint64_t taint;
    struct gm_hash origin; /* what its roots follow from */
    double step_ms, evaluate_ms, pack_ms;
    uint32_t root_count;                  /* in `state` */
    struct gm_hash *state, *attestations; /* of the last step */
    struct gm_buf evidence;               /* a struct gm_worker_answer for each query */
    struct gm_buf results;                /* as COMMIT has them */
    bool sends_state;
    uint64_t state_left_bytes, evidence_left_bytes;
    struct gm_worker_opened opened;
    struct gm_worker_stepped stepped;
    struct gm_worker_answer made, sent;
};

/* One of the two who take turns at a device, as in worker/worker.h; they stand side by side. */
struct gm_simulate_worker {
    struct gm_worker *worker; /* NULL: away */
    uint32_t life;
    bool ticks;
    bool lied;
    bool copied;                      /* the result is off the device */
    uint64_t asked[GM_CHANNEL_COUNT]; /* the question that waits for its one answer; 0: none does */
    uint64_t asked_ms;                /* for a lease */
    uint64_t waiter;                  /* where the broker answers the question; 0: nowhere */
    const struct gm_program *program;
    double compute_ms;
    uint64_t store_ms; /* of an outer step's result */
    struct gm_hash *roots;
    struct gm_worker_done done;
    struct gm_worker_answer answer;
    uint8_t lease[GM_ID_BYTES];
    struct gm_sim_segment segment;
};

/* Something that serves one after the other: a device, or a direction of a link. */
struct gm_line {
    uint64_t free_ms, used_ms;
    uint64_t last_ms; /* of use without a break, up to free_ms */
};

/* A copy of a job, and the time that workers have spent on it. */
struct gm_sim_job {
    const struct gm_simulate_job *given;
    struct gm_recipe recipe; /* shares the arrays of the given one */
    /* What its segments run: of a DiLoCo job the inner recipe, and otherwise the same. */
    struct gm_recipe inner;
    struct gm_recipe_programs inner_programs;
    struct gm_hash name;
    struct gm_broker_id id;
    struct gm_segment_cost cost;
    uint64_t state_bytes, data_bytes;     /* of a step */
    uint64_t weights_bytes, update_bytes; /* of a round of DiLoCo */
    uint32_t diverges;                    /* + 1: the step of its segments that does; 0: none */
    /* By step, and by shard of the running step: computing the version that arrived last. */
    float *step_ms, *shard_ms;
    uint32_t shard_step;
    uint64_t workers_ms;
};

/* What a liar does in segments, in the share of its steps that it forges. */
enum gm_misconduct {
    GM_FORGES_STEPS,
    GM_FORGES_UPDATES, /* only the last step of a replica */
    GM_FORGES_EVALUATIONS,
    GM_CLAIMS_DIVERGENCE,
    /* These go on sending heartbeats. */
    GM_STALLS,
    GM_WITHHOLDS_RESULTS,
    GM_WITHHOLDS_EVIDENCE,
};

/* The weights of a DiLoCo job that a machine keeps in host memory. */
struct gm_sim_round {
    const struct gm_sim_job *job; /* NULL: none */
    struct gm_hash weights;       /* their state root */
    struct gm_hash update;        /* the last one that led to them; zeros in the first round */
    uint32_t number;
};

struct gm_machine {
    struct gm_key key;
    bool house, liar, free;
    enum gm_misconduct misconduct;
    uint64_t features, segment_bytes;
    uint64_t claimed_flops_per_s; /* 0: what it has */
    uint64_t honest_flops;        /* of the tasks and steps that it has computed without a lie */
    struct gm_sim_round round;
    uint64_t flops_per_s, up_bytes_per_s, down_bytes_per_s;
    struct gm_line device, up, down, link; /* the link is in use when either direction is */
    double device_rest_ms;
    struct gm_sim_job *job; /* that it works for; NULL: none yet */
    uint64_t job_since_ms;  /* may lie ahead, while the base is on its way */
    uint64_t busy_since_ms; /* 0: it has no task */
    uint64_t models;        /* by given job: it has the base */
    struct gm_hash state;   /* the root of the one that a segment left on the device */
    struct gm_worker_turn turn;
    struct gm_simulate_worker hands[2];
};

/* Who waits at a handle. */
struct gm_waiter {
    uint32_t hand, life;
    uint64_t number;
    enum gm_channel channel;
    bool taken;
};

struct gm_market_sim {
    struct gm_simulate_options options;
    struct gm_sim_job *jobs;
    size_t job_count;
    struct gm_blob_table weights; /* that the jobs name */
    struct gm_simulated *out;
    uint64_t random, now_ms;
    struct gm_event_queue agenda;

    struct gm_key key, requester;
    struct gm_key_public *house;
    struct gm_broker_config config;
    struct gm_broker *broker;
    struct gm_broker_out decided;
    struct gm_store *store;
    struct gm_blob_table results;
    uint32_t sweep;
    struct gm_buf looked_up;
    struct gm_waiter *waiters;
    size_t waiter_count, waiter_capacity, waiter_next;
    uint64_t full_until_ms;
    bool paused;

    struct gm_machine *machines; /* a trusted worker's first */
    size_t machine_count;
    struct gm_line line_out, line_in;
    struct gm_line line_bases; /* line_out again: other downloads overtake base models */
    struct gm_buf draws;       /* what evidence has cost so far */
    uint64_t busy_ms, beats, waits, waited_ms;
};

/* ---- chance and time (random.c) ---- */
uint64_t gm_simulate_random_draw(struct gm_market_sim *sim);
bool gm_simulate_random_chance(struct gm_market_sim *sim, uint32_t ppm);
/* Something that happens every `mean_ms` on average happens in these `passed_ms`; 0: never. */
bool gm_simulate_random_strikes(struct gm_market_sim *sim, uint64_t mean_ms, uint64_t passed_ms);
void gm_simulate_random_bytes(struct gm_market_sim *sim, uint8_t *out, size_t size_bytes);
/* Between a quarter of `middle` and four times as much. */
uint64_t gm_simulate_random_about(struct gm_market_sim *sim, uint64_t middle);
/* Takes moment->bytes over, whatever it returns. */
enum gm_status gm_simulate_event_put(struct gm_market_sim *sim, uint64_t after_ms,
                                     const struct gm_simulate_event *moment) GM_MUST_USE;
bool gm_simulate_event_next(struct gm_market_sim *sim, struct gm_simulate_event *out);

/* ---- the jobs, and what counts of the workers' time (jobs.c) ---- */
enum gm_status gm_simulate_jobs_make(struct gm_market_sim *sim, const struct gm_simulate_job *jobs,
                                     size_t count, struct gm_error *err) GM_MUST_USE;
void gm_simulate_jobs_fini(struct gm_market_sim *sim);
struct gm_sim_job *gm_simulate_job_named(const struct gm_market_sim *sim,
                                         const struct gm_hash *recipe);
/* NULL: the broker knows no such lease. */
struct gm_sim_job *gm_simulate_job_of(const struct gm_market_sim *sim,
                                      const uint8_t lease[static GM_ID_BYTES]);
/* The machine's time is this job's from now on; NULL: it leaves. */
void gm_simulate_job_join(struct gm_market_sim *sim, struct gm_machine *machine,
                          struct gm_sim_job *job);
/* The result of a lease has arrived, which a worker has computed for so long. */
void gm_simulate_job_result(struct gm_market_sim *sim, const uint8_t lease[static GM_ID_BYTES],
                            double compute_ms);
void gm_simulate_jobs_sum(struct gm_market_sim *sim);

/* ---- the time that things take on a machine (machine.c) ---- */
double gm_machine_task_ms(const struct gm_machine *machine, const struct gm_program *program,
                          uint64_t flops, bool traced);
double gm_machine_copy_ms(uint64_t bytes); /* between device and host */
double gm_machine_answer_ms(const struct gm_evidence_cost *cost);
/* A trusted worker's outer step, and its upload of so many bytes to the broker beside it. */
double gm_machine_outer_ms(const struct gm_machine *machine, const struct gm_program *program);
uint64_t gm_machine_store_ms(uint64_t bytes);
enum { GM_MACHINE_OPEN_MS = 1000 }; /* a segment's recipe and programs are read and planned */
/* These occupy it, and give the time from now until it is done. */
uint64_t gm_machine_compute(struct gm_market_sim *sim, struct gm_machine *machine,
                            uint64_t after_ms, double compute_ms);
uint64_t gm_machine_upload(struct gm_market_sim *sim, struct gm_machine *machine, uint64_t bytes);
uint64_t gm_machine_download(struct gm_market_sim *sim, struct gm_machine *machine, uint64_t bytes);
/* The same of a download so large that others overtake it. */
uint64_t gm_machine_download_bulk(struct gm_market_sim *sim, struct gm_machine *machine,
                                  uint64_t bytes);
/* 0 unless the program reads a base that the machine lacks. */
uint64_t gm_machine_base_fetch(struct gm_market_sim *sim, struct gm_machine *machine,
                               const struct gm_sim_job *job, const struct gm_program *program);
/* What has not happened yet does not count. */
void gm_line_cut(struct gm_line *line, uint64_t now_ms);

/* ---- the broker's side (broker.c) ---- */
enum gm_status gm_simulate_broker_open(struct gm_market_sim *sim, struct gm_error *err) GM_MUST_USE;
/* It dies, and comes back from what is stored. */
enum gm_status gm_simulate_broker_restart(struct gm_market_sim *sim,
                                          struct gm_error *err) GM_MUST_USE;
enum gm_status gm_simulate_broker_submit(struct gm_market_sim *sim, size_t job,
                                         struct gm_error *err) GM_MUST_USE;
/* Steps, stores, and sends what it answers. */
enum gm_status gm_simulate_broker_event(struct gm_market_sim *sim, struct gm_broker_event *event,
                                        struct gm_error *err) GM_MUST_USE;
enum gm_status gm_simulate_broker_receive(struct gm_market_sim *sim,
                                          const struct gm_simulate_event *moment,
                                          struct gm_error *err) GM_MUST_USE;
/* The machine's connections end: nobody listens to what it asked for. */
enum gm_status gm_simulate_broker_leave(struct gm_market_sim *sim, size_t machine,
                                        struct gm_error *err) GM_MUST_USE;
/* The upload of an output, as the blob port takes it. */
enum gm_status gm_simulate_broker_take(struct gm_market_sim *sim, const struct gm_machine *machine,
                                       const struct gm_simulate_worker *hand,
                                       const struct gm_hash *root, uint64_t size_bytes) GM_MUST_USE;
enum gm_status gm_simulate_broker_books_check(const struct gm_market_sim *sim,
                                              struct gm_error *err) GM_MUST_USE;
const struct gm_broker_job *gm_simulate_broker_job(const struct gm_market_sim *sim, size_t job);
struct gm_broker_time gm_simulate_broker_now(const struct gm_market_sim *sim);

/* ---- the workers' side (workers.c) ---- */
enum gm_status gm_simulate_workers_start(struct gm_market_sim *sim, size_t machine,
                                         struct gm_error *err) GM_MUST_USE;
void gm_simulate_workers_stop(struct gm_market_sim *sim, size_t machine);
enum gm_status gm_simulate_workers_moment(struct gm_market_sim *sim,
                                          const struct gm_simulate_event *moment,
                                          struct gm_error *err) GM_MUST_USE;
void gm_simulate_work_end(struct gm_market_sim *sim, struct gm_machine *machine);
/* The program's first outputs arrive at the broker. */
enum gm_status gm_simulate_outputs_take(struct gm_market_sim *sim, const struct gm_machine *machine,
                                        const struct gm_simulate_worker *hand,
                                        const struct gm_program *program,
                                        const struct gm_hash *roots, uint32_t count) GM_MUST_USE;

/* ---- the rounds of DiLoCo (rounds.c) ---- */
/* Brings the segment's weights to the machine, and gives the time until its first step can begin.
 */
enum gm_status gm_simulate_round_open(struct gm_market_sim *sim, struct gm_machine *machine,
                                      const struct gm_simulate_worker *hand,
                                      const struct gm_segment *terms, uint64_t *out_ms,
                                      struct gm_error *err) GM_MUST_USE;
/* Of the outer step's outputs, the older updates are those of its input. */
void gm_simulate_updates_shift(const struct gm_recipe *recipe, const struct gm_task *task,
                               struct gm_hash *roots);

/* ---- segments (segments.c) and their evidence (evidence.c) ---- */
enum gm_status gm_simulate_segment_act(struct gm_market_sim *sim, uint32_t index,
                                       const struct gm_worker_actions *actions,
                                       struct gm_error *err) GM_MUST_USE;
/* Fills in what the worker is told; a tick if there is no news. */
enum gm_status gm_simulate_segment_outcome(struct gm_market_sim *sim,
                                           const struct gm_simulate_event *moment,
                                           struct gm_worker_event *event) GM_MUST_USE;
void gm_simulate_segment_fini(struct gm_sim_segment *segment);
enum gm_status gm_simulate_evidence_cost(struct gm_market_sim *sim, const struct gm_sim_job *job,
                                         const struct gm_query *query, struct gm_evidence_cost *out,
                                         struct gm_error *err) GM_MUST_USE;
/* Fills in the CHECKED event. */
enum gm_status gm_simulate_evidence_check(struct gm_market_sim *sim,
                                          const struct gm_broker_check *check,
                                          struct gm_simulate_event *out,
                                          struct gm_error *err) GM_MUST_USE;

#endif
