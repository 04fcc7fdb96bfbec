/* The state of segments, which are leases for many consecutive training steps
   (docs/internals/segments.md). A segment is part of its lease from the grant to the final verdict,
   and the code in broker/segment/ owns it.

   One struct serves three kinds of run, which `plan.purpose` tells apart:
   - A training segment (TRAIN) advances the job. The job adopts its last state once that has
     arrived and all audits have passed.
   - A second run (REPLAY) computes the same steps on another worker. If it differs, it becomes
     the challenger in a dispute, and holds that dispute's state.
   - A rerun (DISPUTE) is the lease under which one side of a dispute answers.

   phase.h names the phases of runs and disputes, and says which may follow which. */
#ifndef GM_BROKER_STATE_SEGMENTS_H
#define GM_BROKER_STATE_SEGMENTS_H

#include "networking/message/job.h"
#include "roles/broker/state/id.h"
#include "roles/broker/state/records/entry.h"
#include "verification/rules/mode.h"
#include "verification/segment/query.h"

struct gm_broker;
struct gm_broker_job;
struct gm_broker_lease;

/* The state of the broker's request for evidence about a step. The explicit numbers of this and the
   following enums must never change. */
enum gm_broker_query_state {
    GM_BROKER_QUERY_ASKED = 0,
    GM_BROKER_QUERY_NAMED = 1,   /* The worker has announced its evidence, and is uploading it. */
    GM_BROKER_QUERY_ARRIVED = 2, /* The evidence is being checked, which restarts after a crash. */
    /* The evidence was valid. Only a dispute keeps a query after that. */
    GM_BROKER_QUERY_PASSED = 3,
};

struct gm_broker_query {
    uint64_t number, size_bytes;
    enum gm_broker_query_state state;
    struct gm_hash before, evidence;
    /* The query and the step's commit, in their wire encoding. */
    struct gm_broker_text query, commit;
    bool checking; /* This process has queued the evidence for checking. */
};

/* Why a segment waits for another worker to repeat its steps. */
enum gm_broker_second_run {
    GM_BROKER_SECOND_NONE = 0,
    /* The segment was picked at random. Unless its `owed` is set, it is paid even if no worker
       repeats it. */
    GM_BROKER_SECOND_DRAWN = 1,
    /* Audits have found mostly zeros. The segment is paid even if no worker repeats it. */
    GM_BROKER_SECOND_SUSPECT = 2,
    GM_BROKER_SECOND_REQUIRED = 3, /* The buyer requires a second run, so the job waits for it. */
    /* A replay has confirmed the zeros, so the segment's first state is being recomputed. */
    GM_BROKER_SECOND_ZEROS = 4,
};

enum gm_broker_party {
    GM_BROKER_DEFENDER = 0,   /* The worker that ran the segment. */
    GM_BROKER_CHALLENGER = 1, /* The worker whose second run differs. */
    GM_BROKER_NEITHER = 2,
};

/* The phase of a dispute. Each of the three stages has the number of the query that both sides
   answer in it. */
enum gm_broker_dispute_phase {
    GM_BROKER_DISPUTE_NONE = 0,
    GM_BROKER_DISPUTE_TRACE = GM_QUERY_TRACE,
    GM_BROKER_DISPUTE_CHUNKS = GM_QUERY_CHUNKS,
    GM_BROKER_DISPUTE_TILE = GM_QUERY_TILE,
};

struct gm_broker_stage {
    enum gm_broker_dispute_phase phase; /* Only gm_broker_dispute_phase_set changes this. */
    struct gm_query_place place; /* Where the two sides' results differ, as far as that is known. */
    uint64_t asked_unix_ms;      /* The deadline of the current stage counts from this time. */
};

enum gm_broker_run_phase {
    GM_BROKER_RUN_UNSEEN, /* This process has not stored the run yet. */
    GM_BROKER_RUN_COMPUTING,
    GM_BROKER_RUN_UPLOADING,
    GM_BROKER_RUN_AUDITING,
    GM_BROKER_RUN_DELIVERED,
    GM_BROKER_RUN_ADOPTED,
    GM_BROKER_RUN_DISPUTED,
};

/* The hashes after a committed step: the head of the commit chain, and the training state's
   root. */
struct gm_broker_link {
    struct gm_hash chain, state;
};

/* One step of a job whose buyer supplies the data step by step (feeds.h). */
struct gm_broker_fed_step {
    struct gm_step_fed fed;
    /* The blob with the step's generated answers, or zeros until it has arrived. */
    struct gm_hash blob;
    uint64_t flops; /* The segment's work up to and including this step. */
};

/* The size of one step's losses, as they are in its commit. */
enum { GM_BROKER_LOSSES_BYTES = 12 };

struct gm_broker_segment {
    bool finish;       /* The worker has been told to begin no further step. */
    bool diverged;     /* The worker claims that the step after its last committed one gives NaN. */
    bool contradicted; /* The worker was told to finish because another run differed. */
    uint64_t asked;    /* the number of queries so far */
    uint64_t audits;   /* the number of audits that have passed */
    /* In a dispute, the hash of the intermediate tensors that this side's first rerun gave for the
       disputed step. */
    struct gm_hash disputed_trace;

    /* Only a training segment uses the following members. */
    bool adopted; /* The job has continued from this segment's last state. */
    bool doubted; /* The job is recomputing this segment's steps, because they are suspect. */
    /* The segment recomputes earlier steps, which stay suspect while a required second run is
       outstanding. */
    bool rechecks;
    bool part_paid; /* A trusted worker was paid for a replay of this segment that ended early. */
    /* Audits could not check enough of this segment, so its pay waits for a second run. */
    bool owed;
    /* The part of the billed work that is token decoding, if the job pays by the length of its
       answers. */
    uint64_t decode_flops;
    enum gm_broker_second_run second;
    /* The previous segment, if this one began from its state before that was uploaded. */
    struct gm_broker_id follows;

    /* A simultaneous second run that stopped early was paid for this many of the segment's steps,
       and uploaded the state after them, whose roots follow. */
    uint32_t handed_count;
    struct gm_broker_text handed_roots;

    /* Only a second run, which repeats another worker's steps, uses the following members. */
    struct gm_broker_id checks; /* The segment that this run is meant to be compared with. */
    /* This many of the run's first steps agree with segments that the job has adopted. */
    uint32_t matched;
    /* The run was leased to train but lost a race, so its worker was not drawn as a checker. */
    bool demoted;
    bool hands_over; /* The run has stopped early, and uploads its state for the next run. */
    bool is_claim;   /* The run only represents a first worker's claim that a step gives NaN. */
    struct gm_broker_stage dispute;

    /* Only a rerun, in which one side of a dispute answers, uses the following members. */
    struct gm_broker_id answers; /* The second run that holds the dispute, until that ends. */
    enum gm_broker_party side;

    struct gm_broker_text encoding;
    struct gm_segment plan; /* The decoded plan, which points into `encoding`. */
    struct gm_buf links;    /* A struct gm_broker_link for each committed step. */
    /* The losses of each committed step. It is empty if the segment began under store version 10 or
       older. */
    struct gm_buf losses;
    /* If the buyer feeds the job, each committed step's data as gm_broker_fed_step_encode writes
     * it. */
    struct gm_buf fed;
    /* The buyer's data that the worker was given for its next, uncommitted step. */
    struct gm_broker_fed_step next;
    /* The Merkle roots of the last state, from the worker's signed result until the job adopts
       it. */
    struct gm_broker_text roots;
    /* The signed gradient results of the first step, from the COMMIT message. */
    struct gm_broker_text results;
    struct gm_broker_query *queries;
    size_t query_count, query_capacity;
    struct gm_broker_lease *lease;

    /* The members below are not stored, and are lost in a restart. */
    enum gm_broker_run_phase stored_phase;
    uint32_t stored_count; /* The number of steps whose hashes have been written to the store. */
    bool stored;           /* `encoding` has been written to the store. */
    bool unreliable;       /* This DiLoCo replica's device did not deliver its previous replica. */
    /* The steps committed at `paced_mono_ms`, from which the speed is measured. */
    uint32_t paced_count;
    uint64_t paced_mono_ms;   /* When the speed measurement began, or 0 before the first commit. */
    uint32_t device_count;    /* The number of devices that computed the last commit. */
    uint64_t stepped_mono_ms; /* When the last commit arrived. */
    double saved_ms; /* The time that additional devices have saved since `paced_mono_ms`. */
    /* When the run began to wait for a second run, or for the other side of its dispute. */
    uint64_t waits_mono_ms;
    uint64_t unfed_ms; /* The total time spent waiting for the buyer to supply data. */
    /* The time up to which unfed_ms is counted, or 0 if the run is not waiting. */
    uint64_t unfed_mono_ms;
    uint64_t due_mono_ms; /* A DiLoCo replica that shows no progress by this time is late. */
    uint64_t sent_bytes;  /* The evidence uploaded since the worker signed its result. */
    struct gm_key_public quitter; /* The worker whose replay of this segment has ended early. */
    struct gm_key_public checker; /* The worker that was drawn to repeat this segment, or zeros. */
    /* The timeout for `checker` to begin a mandatory (`owed`) second run counts from this time. */
    uint64_t drawn_mono_ms;
};

enum {
    GM_BROKER_KEYS_NOTED = 8,
    GM_BROKER_PANEL_KEYS = 8,
    /* After a job has lost this many segments, even a slow trusted worker is preferred to new
       workers. */
    GM_BROKER_STALLS_MAX = 2,
};

/* A key that computes or checks the shards or DiLoCo replicas of a job with twins
   (devices/pairs.h). */
struct gm_broker_pair {
    struct gm_key_public key;
    struct gm_key_public second;  /* The key that repeats this one's results, or zeros. */
    struct gm_key_public partner; /* The other key of its drawn pair, or zeros. */
    bool drawn;                   /* The key is one of the job's drawn checkers. */
    bool hosts;                   /* This checker repeats the results of keys without a seat. */
    uint32_t served_count;        /* This many keys have it as their second. */
    /* The oldest step in which a result of the key waits for its second, or UINT32_MAX. */
    uint32_t waiting_step, waiting_step_before;
    uint64_t waiting_mono_ms; /* When `waiting_step` last changed. */
    uint64_t heard_mono_ms;   /* When the key was last able to run the job. */
};

/* The workers that repeat every step of a job with twins (devices/second_key.h). */
struct gm_broker_second_key {
    enum gm_second_choice choice;
    struct gm_key_public key; /* All zeros until a worker is drawn. */

    /* The members below are not stored, and are lost in a restart. */
    uint64_t heard_mono_ms; /* When this worker was last available for a run. */
    uint64_t busy_mono_ms;  /* When this worker last had a run, or none was due. */
    struct gm_broker_strike {
        struct gm_key_public key;
        uint32_t count;
    } strikes[GM_BROKER_KEYS_NOTED]; /* The workers whose second runs have failed, newest first. */
    struct gm_broker_pair **pairs;   /* sorted by key */
    size_t pair_count, pair_capacity;
};

/* The worker that computes the segments of a job with twins (devices/first_key.h). */
struct gm_broker_first_key {
    struct gm_key_public key;     /* All zeros if any key may. */
    struct gm_key_public witness; /* The key that it was drawn to confirm, or zeros. */
    bool awaits_keys;       /* No key may yet, since the draw waits for known keys to reconnect. */
    uint64_t ready_mono_ms; /* When the key last had a segment, or waited for work. */
};

enum gm_broker_claim_phase {
    GM_BROKER_CLAIM_NONE = 0,
    GM_BROKER_CLAIM_OPEN = 1,
    GM_BROKER_CLAIM_CONFIRMED = 2,
};

/* A job's segments (leases for many consecutive steps), and the state for scheduling them. */
struct gm_broker_segmenting {
    bool chosen; /* The job's next steps are leased as segments rather than as shards. */
    /* The state of a worker's claim that a step gives NaN (segment/divergence.h). */
    enum gm_broker_claim_phase claim;
    /* The step that is said to give NaN, or under DiLoCo the first step of its replica. */
    uint32_t claimed_step;
    struct gm_key_public claimant;
    /* The buyer has contested a claim of NaN, so only a worker that the buyer trusts can confirm
       one. */
    bool nan_contested;
    /* Verification counts, as reported in gm_msg_job_audit. */
    uint64_t steps, audits, audit_ppm, replayed, unreplayed;
    /* The steps before this one were recomputed, because an audit found mostly zeros. */
    uint64_t zeros_step;
    uint64_t moved_steps; /* The steps that another broker had computed when the job moved here. */
    uint64_t disputes;    /* The number of disputes so far. */
    struct gm_broker_second_key second;
    struct gm_broker_segment **at;
    size_t count, capacity;

    /* The members below are not stored, and are lost in a restart. */
    struct gm_broker_first_key first;
    struct gm_recipe inner; /* A DiLoCo job's inner recipe, as a view (gm_broker_segment_recipe). */
    uint64_t evidence_bytes;   /* The average size of an audit's evidence, or 0 if unknown. */
    uint64_t progress_mono_ms; /* when a segment last committed a step or was adopted */
    /* When another job last took a trusted worker away from a DiLoCo replica of this one. */
    uint64_t recalled_mono_ms;
    bool logged;     /* The value of `chosen` that was last logged. */
    uint32_t stalls; /* The segments that were lost since the last long one succeeded. */
    /* The workers that ran the lost segments, newest first. */
    struct gm_key_public losers[GM_BROKER_KEYS_NOTED];
    /* The new workers that have repeated the claim of NaN. */
    struct gm_key_public claimers[GM_BROKER_KEYS_NOTED];
    uint32_t claimer_count;
    /* The worker whose steps are being recomputed, although nothing is proven against it. */
    struct gm_key_public suspect;
    struct gm_broker_job_supply {
        /* When this summary of the available workers was made, and the broker's offers_serial
           then. */
        uint64_t mono_ms, serial;
        struct gm_mode_capacity capacity;
        enum gm_mode mode;
        /* The expected time of a step in shards and on one device, or 0 if unknown. */
        double shards_ms, alone_ms;
        uint32_t emulating_count; /* This many GPUs are passed over (devices/cores.h). */
        bool new_keys_wait;
        bool has_seats;  /* Only the keys of drawn pairs compute shards (devices/pairs.h). */
        bool replayable; /* A trusted worker can replay a shard quickly enough. */
        /* The least gm_broker_provider_shard_ms of any device, or 0 if none has one. */
        double provider_shard_ms;
        /* The members below describe the devices that can run the job's segments. */
        uint32_t established_count; /* Idle devices of established, untrusted workers. */
        uint32_t others;            /* Devices of workers other than `suspect`. */
        uint32_t claim_testers; /* Devices that may rerun a step which is claimed to give NaN. */
        /* The workers that were drawn to rerun a step which is claimed to give NaN. */
        struct gm_key_public panel[GM_BROKER_PANEL_KEYS];
        uint32_t panel_count;
        /* The worker whose second run the job needs next, or zeros. */
        struct gm_key_public awaited;
        bool lacks_second; /* The job needs a second run, but the worker chosen for it is absent. */
        bool has_two_checkers; /* Two independent providers could repeat a shard. */
        /* A key of the only owner who could run the job. Its keys get no work, since nobody could
           repeat it. Otherwise zeros. */
        struct gm_key_public lone;
        /* The flops per second of the fastest trusted device, or -1 if there is none. */
        double trusted_rate;
        /* The speed of the fastest device of established or trusted workers, and of the fastest
           idle one, or -1. */
        double proven_rate, proven_idle_rate;
        double idle_rate; /* The speed of the fastest untrusted device that runs no segment. */
        /* The speed of the fastest idle, established device that has the base model, among
           untrusted and among trusted workers. */
        double holder_rate, trusted_holder_rate;
        /* The speed of the fastest idle group of GPUs of an established, untrusted worker. */
        double group_rate;
        /* The time in which a trusted device could deliver a step, or 0 if none can. */
        double trusted_step_ms;
        uint64_t eligible_mono_ms; /* When a device was last able to run the job's segments. */
    } supply;
};

/* Gives the lease an empty segment, and adds that to the job's list. */
enum gm_status gm_broker_segment_add(struct gm_broker_job *job, struct gm_broker_lease *lease,
                                     struct gm_broker_segment **out) GM_MUST_USE;
enum gm_status gm_broker_segment_plan_set(struct gm_broker_segment *segment,
                                          struct gm_bytes encoding,
                                          struct gm_error *err) GM_MUST_USE;
enum gm_status gm_broker_segment_plan_copy(struct gm_broker_segment *segment,
                                           const struct gm_segment *plan) GM_MUST_USE;
/* Removes the segment from its job and frees it. Its lease remains. */
enum gm_status gm_broker_segment_remove(struct gm_broker *broker, struct gm_broker_job *job,
                                        struct gm_broker_segment *segment) GM_MUST_USE;
void gm_broker_segment_free(struct gm_broker_segment *segment); /* NULL is allowed */
/* Returns the lease's segment, or NULL if there is no such lease or it has its final verdict. */
struct gm_broker_segment *gm_broker_segment_find(const struct gm_broker *broker,
                                                 const struct gm_broker_id *lease);
void gm_broker_segment_mark_changed(struct gm_broker_job *job, struct gm_broker_segment *segment);

/* Subtracts discarded steps from the job's verification counts, on the cautious assumption that
   they were the most closely checked ones. */
void gm_broker_segment_totals_reduce(struct gm_broker_job *job, uint32_t steps);

enum gm_status gm_broker_query_add(struct gm_broker_segment *segment,
                                   struct gm_broker_query **out) GM_MUST_USE;
void gm_broker_query_remove(struct gm_broker_segment *segment, struct gm_broker_query *query);
/* Returns the decoded query, which points into `query`. */
struct gm_query gm_broker_query_read(const struct gm_broker_query *query);
struct gm_broker_query *gm_broker_query_find(const struct gm_broker_segment *segment,
                                             uint64_t number);

/* ---- inspecting segments ---- */

/* Returns the lease that the run refers to, which is its member `follows`, `checks` or `answers`,
   depending on its purpose. */
const struct gm_broker_id *gm_broker_run_parent(const struct gm_broker_segment *run);
/* A key of zeros stands for no key. */
static inline bool gm_broker_is_nobody(const struct gm_key_public *key)
{
    return gm_key_public_equal(key, &(struct gm_key_public){{0}});
}

bool gm_broker_is_diloco(const struct gm_broker_job *job);
/* Returns the job's step at which the segment begins. Under DiLoCo that is its round, or the step
   that it evaluates. */
uint32_t gm_broker_segment_step(const struct gm_broker_segment *segment);
/* Returns whether the run was leased as a training segment, even if it has lost a race since. */
bool gm_broker_segment_began_as_training(const struct gm_broker_segment *segment);
/* Returns the program whose outputs the worker uploads as the segment's result, or NULL if it
   uploads none. */
const struct gm_program *gm_broker_segment_uploads(const struct gm_broker_job *job,
                                                   const struct gm_broker_segment *segment);
/* Returns whether a worker claims NaN for the job's current step, or for an unfinished replica of
   its current DiLoCo round. */
bool gm_broker_divergence_claimed(const struct gm_broker_job *job);
/* Returns whether the run represents a worker's support for the job's current claim of NaN. */
bool gm_broker_run_backs_nan_claim(const struct gm_broker_job *job,
                                   const struct gm_broker_segment *run);
/* Returns whether a claim of NaN has ended the job, which the buyer can still have rechecked. */
bool gm_broker_ended_by_claim(const struct gm_broker_job *job);
void gm_broker_claim_forget(struct gm_broker_job *job);
/* Returns the number of committed steps. */
uint32_t gm_broker_segment_done(const struct gm_broker_segment *segment);
/* Returns the step after the last committed one. */
uint32_t gm_broker_segment_end(const struct gm_broker_segment *segment);
/* Returns the head of the segment's commit chain, and its state's root, after `count` steps. */
struct gm_segment_head gm_broker_segment_head(const struct gm_broker_segment *segment,
                                              uint32_t count);
/* Returns the flops of the segment's committed steps. */
uint64_t gm_broker_segment_done_flops(const struct gm_broker_job *job,
                                      const struct gm_broker_segment *segment);
/* Returns the work that the segment's audits have verified, which adds to its worker's trust. */
uint64_t gm_broker_segment_audited_flops(const struct gm_broker_job *job,
                                         const struct gm_broker_segment *segment);
/* Returns the flops of all planned steps while the segment is computing, and afterwards those of
   its committed steps. */
uint64_t gm_broker_segment_flops(const struct gm_broker_job *job,
                                 const struct gm_broker_segment *segment);
/* Appends a step that the worker has committed. */
enum gm_status gm_broker_segment_append(const struct gm_broker_job *job,
                                        struct gm_broker_segment *segment,
                                        const struct gm_step_commit *commit) GM_MUST_USE;
/* Returns the Merkle root of the segment's state before `step`, which must be a committed step or
   the one after the last. */
const struct gm_hash *gm_broker_segment_state(const struct gm_broker_segment *segment,
                                              uint32_t step);
/* Returns whether two runs have committed the same result for a step that both contain. */
bool gm_broker_step_agrees(const struct gm_broker_segment *a, const struct gm_broker_segment *b,
                           uint32_t step);
/* These return the number of queries whose evidence has not arrived, and whether any of those asks
   for more than a step's generated answers. */
uint32_t gm_broker_segment_open_queries(const struct gm_broker_segment *segment);
bool gm_broker_segment_owes_proof(const struct gm_broker_segment *segment);
/* Returns the number of queries so far, without those that only asked for generated answers. */
uint64_t gm_broker_segment_audits_asked(const struct gm_broker_segment *segment);
/* Returns the next run with this purpose that follows, checks or answers `about`, or NULL if there
   is no more. The search begins at index *at, which it advances. */
struct gm_broker_segment *gm_broker_segment_next(const struct gm_broker_job *job,
                                                 const struct gm_broker_segment *about,
                                                 enum gm_segment_purpose purpose, size_t *at);
/* Returns the job's latest training segment that is not adopted yet, or NULL. A DiLoCo job's
   segments run in parallel, and any of them may be returned. */
struct gm_broker_segment *gm_broker_segment_tip(const struct gm_broker_job *job);
/* Returns the number of computed steps, including those whose state is not uploaded yet. */
uint32_t gm_broker_job_progress(const struct gm_broker_job *job);
/* Records why the job is rolled back, as a clause that can follow "because". Call it before the
   job's progress is lowered. */
void gm_broker_setback_note(struct gm_broker_job *job, const char *format, ...) GM_PRINTF(2, 3);
/* Returns a sentence that explains the last rollback, or "" once the job has caught up. */
const char *gm_broker_setback_why(const struct gm_broker_job *job);

/* ---- storage ---- */

/* These count, write and read the segment's CBOR pairs, which come last in its lease's store entry.
   The plan and the steps' hashes have entries of their own, so that a commit does not rewrite them
   all. */
size_t gm_broker_segment_pair_count(const struct gm_broker_segment *segment);
void gm_broker_segment_encode(const struct gm_broker_segment *segment, struct gm_buf *out);
enum gm_status gm_broker_segment_read(struct gm_broker *broker, struct gm_broker_lease *lease,
                                      struct gm_cbor_reader *r) GM_MUST_USE;
struct gm_broker_out;
/* Writes the entries with the segment's plan and its steps' hashes: all of them, or only those that
   are not stored yet. */
enum gm_status gm_broker_segment_blocks_put(struct gm_broker_segment *segment, bool all,
                                            struct gm_broker_out *out) GM_MUST_USE;
enum gm_status gm_broker_segment_blocks_drop(const struct gm_broker_segment *segment,
                                             struct gm_broker_out *out) GM_MUST_USE;
enum gm_status gm_broker_segment_block_load(struct gm_broker *broker,
                                            const struct gm_entry_key *key,
                                            struct gm_cbor_reader *r) GM_MUST_USE;
bool gm_broker_segment_delivered(const struct gm_broker_segment *segment);

#endif
