/* The state of segments (docs/internals/segments.md). A segment is part of its lease from the grant
   to the final verdict, and the code in broker/segment/ owns it.

   One struct serves three kinds of run, which `plan.purpose` tells apart:
   - A segment proper (TRAIN) carries the job on. The job adopts its last state once that has
     arrived and all audits have passed.
   - A second run (REPLAY) computes the same steps under another key. If it differs, it becomes the
     challenger in a dispute, and holds that dispute's state.
   - A rerun (DISPUTE) is the lease under which one side of a dispute answers.

   phase.h names the phases of runs and disputes, and says which may follow which. */
#ifndef GM_BROKER_STATE_SEGMENTS_H
#define GM_BROKER_STATE_SEGMENTS_H

#include "broker/state/id.h"
#include "broker/state/records/entry.h"
#include "message/job.h"
#include "rules/mode.h"
#include "segment/query.h"

struct gm_broker;
struct gm_broker_job;
struct gm_broker_lease;

/* Numbers are stable, here and below. */
enum gm_broker_query_state {
    GM_BROKER_QUERY_ASKED = 0,
    GM_BROKER_QUERY_NAMED = 1,   /* its evidence is being uploaded */
    GM_BROKER_QUERY_ARRIVED = 2, /* and is checked, again after a crash */
    GM_BROKER_QUERY_PASSED = 3,  /* only a dispute keeps such a one */
};

struct gm_broker_query {
    uint64_t number, size_bytes;
    enum gm_broker_query_state state;
    struct gm_hash before, evidence;
    struct gm_broker_text query, commit; /* encoded */
    bool checking;                       /* this process has asked for the check */
};

/* Why a segment waits for a second run. */
enum gm_broker_second_run {
    GM_BROKER_SECOND_NONE = 0,
    GM_BROKER_SECOND_DRAWN = 1,    /* by chance; it is paid even if nobody comes, unless `owed` */
    GM_BROKER_SECOND_SUSPECT = 2,  /* the same, but audits have found mostly zeros */
    GM_BROKER_SECOND_REQUIRED = 3, /* the buyer has asked for it, so the job waits */
    GM_BROKER_SECOND_ZEROS = 4,    /* a replay has confirmed zeros; the first state is rechecked */
};

enum gm_broker_party {
    GM_BROKER_DEFENDER = 0,   /* the segment's worker */
    GM_BROKER_CHALLENGER = 1, /* the second run's worker */
    GM_BROKER_NEITHER = 2,
};

/* Each of the three stages has the number of the query that both sides answer in it. */
enum gm_broker_dispute_phase {
    GM_BROKER_DISPUTE_NONE = 0,
    GM_BROKER_DISPUTE_UNSTAGED = 1, /* it comes from store 10 or older, and begins anew */
    GM_BROKER_DISPUTE_TRACE = GM_QUERY_TRACE,
    GM_BROKER_DISPUTE_CHUNKS = GM_QUERY_CHUNKS,
    GM_BROKER_DISPUTE_TILE = GM_QUERY_TILE,
};

struct gm_broker_stage {
    enum gm_broker_dispute_phase phase; /* changed by gm_broker_dispute_enter */
    struct gm_query_place place;        /* where the sides differ, as far as that is known */
    uint64_t asked_unix_ms;             /* the stage's deadline counts from here */
};

enum gm_broker_run_phase {
    GM_BROKER_RUN_UNSEEN, /* this process has not stored the run yet */
    GM_BROKER_RUN_COMPUTING,
    GM_BROKER_RUN_UPLOADING,
    GM_BROKER_RUN_AUDITING,
    GM_BROKER_RUN_DELIVERED,
    GM_BROKER_RUN_ADOPTED,
    GM_BROKER_RUN_DISPUTED,
};

/* What a step has left. */
struct gm_broker_link {
    struct gm_hash chain, state;
};

/* A step of a fed job (feeds.h). */
struct gm_broker_fed_step {
    struct gm_step_fed fed;
    struct gm_hash blob; /* with the answers that it has read; zeros: they have not arrived */
    uint64_t flops;      /* of its segment, up to and including it */
};

enum { GM_BROKER_LOSSES_BYTES = 12 }; /* for each step, as its commit has them */

struct gm_broker_segment {
    bool finish;                   /* its worker is to begin no further step */
    bool diverged;                 /* its worker says that the step after its last one gives NaN */
    bool contradicted;             /* it was told to finish because another run differed */
    bool bounded;                  /* its worker knows bounded draws */
    uint64_t asked;                /* the number of queries so far */
    uint64_t audits;               /* the number of audits that have passed */
    struct gm_hash disputed_trace; /* what its side's first rerun gave for the disputed step */

    /* Only a segment proper has these. */
    bool adopted;   /* the job has gone on from its last state */
    bool doubted;   /* the job computes its steps again */
    bool rechecks;  /* it repeats steps, which are in doubt while a required second run is due */
    bool part_paid; /* a trusted worker has the pay for a replay of it that ended early */
    bool owed;      /* audits could not do its second run's work, so its pay waits for that run */
    uint64_t decode_flops; /* the part of its pay for decoding, if that follows from the answers */
    enum gm_broker_second_run second;
    struct gm_broker_id follows; /* the segment whose state it began from before that arrived */

    /* A twin that stopped was paid for so many of its steps, and left the state after them. */
    uint32_t handed_count;
    struct gm_broker_text handed_roots;

    /* Only a second run has these. */
    struct gm_broker_id checks; /* the segment that it is meant to be compared with */
    uint32_t matched;           /* adopted segments agree with so many of its first steps */
    bool demoted;               /* it was leased to train, so nobody has drawn its key */
    bool hands_over;            /* it has stopped early, and uploads its state for the next run */
    bool is_claim;              /* it only stands for a first worker's claim of NaN */
    struct gm_broker_stage dispute;

    /* Only a rerun has these. */
    struct gm_broker_id answers; /* the second run that holds its dispute, until that ends */
    enum gm_broker_party side;

    struct gm_broker_text encoding;
    struct gm_segment plan; /* points into the encoding */
    struct gm_buf links;    /* one for each committed step */
    struct gm_buf losses;   /* of the same steps; empty if store 10 or older had the first */
    struct gm_buf fed;      /* of the same steps, if the job is fed: gm_broker_fed_store */
    struct gm_broker_fed_step next; /* what its worker was given for the step after them */
    struct gm_broker_text roots;    /* of its last state, from the attestation to the adoption */
    struct gm_broker_text results;  /* as in COMMIT */
    struct gm_broker_query *queries;
    size_t query_count, query_capacity;
    struct gm_broker_lease *lease;

    /* Of this process only. */
    enum gm_broker_run_phase stored_phase;
    uint32_t stored_count;        /* the number of links in the store */
    bool stored;                  /* the encoding is in the store */
    bool unreliable;              /* a replica whose slot did not deliver its last one */
    uint32_t paced_count;         /* steps at `paced_mono_ms`, from which its rate is measured */
    uint64_t paced_mono_ms;       /* 0: it has not committed yet */
    uint32_t device_count;        /* as its last commit has said */
    uint64_t stepped_mono_ms;     /* when that came */
    double saved_ms;              /* by further devices, since `paced_mono_ms` */
    uint64_t waits_mono_ms;       /* since when for a second run, or for the other side */
    uint64_t unfed_ms;            /* that it has waited for its job's buyer, in all */
    uint64_t unfed_mono_ms;       /* up to when that is counted; 0: it does not wait */
    uint64_t due_mono_ms;         /* a replica without a sign of progress by then is late */
    uint64_t sent_bytes;          /* of evidence, since the attestation */
    struct gm_key_public quitter; /* whose replay of it has ended early */
    struct gm_key_public checker; /* who is drawn for its second run; zeros: nobody is */
    uint64_t drawn_mono_ms;       /* since when that key could have begun an owed one */
};

enum {
    GM_BROKER_KEYS_NOTED = 8,
    GM_BROKER_PANEL_KEYS = 8,
    GM_BROKER_STALLS_MAX = 2, /* after so many, even a slow trusted worker goes before new keys */
};

/* The key that runs each step of a job with "replicate": 1 again (devices/second_key.h). */
struct gm_broker_second_key {
    enum gm_second_choice choice;
    struct gm_key_public key; /* zeros: none is drawn yet */

    /* Of this process only. */
    uint64_t heard_mono_ms; /* when it could last have taken a run */
    uint64_t busy_mono_ms;  /* when it last had one, or none was due */
    struct gm_broker_strike {
        struct gm_key_public key;
        uint32_t count;
    } strikes[GM_BROKER_KEYS_NOTED]; /* of keys whose second runs failed, the newest first */
};

enum gm_broker_claim_phase {
    GM_BROKER_CLAIM_NONE = 0,
    GM_BROKER_CLAIM_OPEN = 1,
    GM_BROKER_CLAIM_CONFIRMED = 2,
};

/* A job's segments. */
struct gm_broker_segmenting {
    bool chosen;                      /* the job's next steps go out in segments */
    enum gm_broker_claim_phase claim; /* that a step gives NaN (segment/divergence.h) */
    uint32_t claimed_step;            /* that step, or under DiLoCo the first step of its replica */
    struct gm_key_public claimant;
    bool nan_contested; /* by the buyer: only a key that it trusts can confirm a claim */
    uint64_t steps, audits, audit_ppm, replayed, unreplayed; /* as in gm_msg_job_audit */
    uint64_t zeros_step;  /* the steps before it were rechecked because an audit found zeros */
    uint64_t moved_steps; /* that another broker had computed when the job came here */
    uint64_t disputes;    /* so far */
    struct gm_broker_second_key second;
    struct gm_broker_segment **at;
    size_t count, capacity;

    /* Of this process only. */
    struct gm_recipe inner;    /* of a DiLoCo job: a view (gm_broker_segment_recipe) */
    uint64_t evidence_bytes;   /* of an audit, on average; 0: unknown */
    uint64_t progress_mono_ms; /* when a segment last committed a step or was adopted */
    uint64_t recalled_mono_ms; /* when another job last took a trusted worker off a replica */
    bool logged;               /* `chosen`, as the log last said */
    uint32_t stalls;           /* segments that came to nothing since the last long one */
    struct gm_key_public losers[GM_BROKER_KEYS_NOTED];   /* who ran those segments, newest first */
    struct gm_key_public claimers[GM_BROKER_KEYS_NOTED]; /* new keys that repeated the claim */
    uint32_t claimer_count;
    struct gm_key_public suspect; /* whose steps are rechecked without a proof against it */
    struct gm_broker_job_supply {
        uint64_t mono_ms, serial; /* when it was made, and of which offers */
        struct gm_mode_capacity capacity;
        enum gm_mode mode;
        double shards_ms, alone_ms; /* of a step, as expected; 0: unknown */
        bool replayable;            /* a trusted worker can replay a shard in good time */
        double provider_shard_ms;   /* the least gm_broker_provider_shard_ms; 0: none has one */
        /* Of the slots that can run its segments. */
        uint32_t established_count; /* idle ones of established, untrusted keys */
        uint32_t others;            /* those that are not `suspect` */
        uint32_t claim_testers;     /* those that may run a step which is said to diverge */
        struct gm_key_public panel[GM_BROKER_PANEL_KEYS]; /* the keys drawn to run that step */
        uint32_t panel_count;
        struct gm_key_public awaited; /* whose second run the job needs next; zeros: nobody's */
        bool lacks_second;            /* it needs one, and that key is not there to run it */
        double trusted_rate;          /* of the fastest trusted one; -1: there is none */
        double proven_rate, proven_idle_rate;    /* the same of established or trusted ones */
        double idle_rate;                        /* of the untrusted ones that have no segment */
        double holder_rate, trusted_holder_rate; /* of the idle, established ones with the base */
        double group_rate;         /* of the fastest idle, established provider's group */
        double trusted_step_ms;    /* until a trusted one would have delivered a step; 0: none */
        uint64_t eligible_mono_ms; /* when there was one last */
    } supply;
};

/* Gives the lease an empty segment, and lists it with its job. */
enum gm_status gm_broker_segment_add(struct gm_broker_job *job, struct gm_broker_lease *lease,
                                     struct gm_broker_segment **out) GM_MUST_USE;
enum gm_status gm_broker_segment_plan_set(struct gm_broker_segment *segment,
                                          struct gm_bytes encoding,
                                          struct gm_error *err) GM_MUST_USE;
enum gm_status gm_broker_segment_plan_copy(struct gm_broker_segment *segment,
                                           const struct gm_segment *plan) GM_MUST_USE;
/* Its lease stays. */
enum gm_status gm_broker_segment_remove(struct gm_broker *broker, struct gm_broker_job *job,
                                        struct gm_broker_segment *segment) GM_MUST_USE;
void gm_broker_segment_free(struct gm_broker_segment *segment); /* NULL is allowed */
/* NULL: there is no such lease, or it has its verdict. */
struct gm_broker_segment *gm_broker_segment_find(const struct gm_broker *broker,
                                                 const struct gm_broker_id *lease);
void gm_broker_segment_touch(struct gm_broker_job *job, struct gm_broker_segment *segment);

/* So many steps are discarded. The report assumes that they were the most closely checked ones. */
void gm_broker_segments_discount(struct gm_broker_job *job, uint32_t steps);

enum gm_status gm_broker_query_add(struct gm_broker_segment *segment,
                                   struct gm_broker_query **out) GM_MUST_USE;
void gm_broker_query_remove(struct gm_broker_segment *segment, struct gm_broker_query *query);
/* Decoded; it points into `query`. */
struct gm_query gm_broker_query_read(const struct gm_broker_query *query);
struct gm_broker_query *gm_broker_query_find(const struct gm_broker_segment *segment,
                                             uint64_t number);

/* ---- questions ---- */

/* The lease that the run follows, checks or answers, whichever its purpose has. */
const struct gm_broker_id *gm_broker_run_parent(const struct gm_broker_segment *run);
/* A key of zeros stands for no key. */
static inline bool gm_broker_is_nobody(const struct gm_key_public *key)
{
    return gm_key_public_equal(key, &(struct gm_key_public){{0}});
}

bool gm_broker_is_diloco(const struct gm_broker_job *job);
/* The job's step at which it begins: of a DiLoCo job its round, or the step that it evaluates. */
uint32_t gm_broker_segment_step(const struct gm_broker_segment *segment);
/* It was leased for TRAIN, although it may have lost a race since. */
bool gm_broker_segment_was_train(const struct gm_broker_segment *segment);
/* Its worker uploads what its committed steps have left, as outputs of this program; NULL: not. */
const struct gm_program *gm_broker_segment_uploads(const struct gm_broker_job *job,
                                                   const struct gm_broker_segment *segment);
/* A key says that the running step diverges, or a replica of the running round that is not done. */
bool gm_broker_divergence_claimed(const struct gm_broker_job *job);
/* The run stands for a key's word in that matter. */
bool gm_broker_backs_claim(const struct gm_broker_job *job, const struct gm_broker_segment *run);
/* Such a claim has ended the job, and the buyer can still have it rechecked. */
bool gm_broker_ended_by_claim(const struct gm_broker_job *job);
void gm_broker_claim_forget(struct gm_broker_job *job);
uint32_t gm_broker_segment_done(const struct gm_broker_segment *segment); /* steps */
uint32_t gm_broker_segment_end(const struct gm_broker_segment *segment);  /* the step after them */
/* After so many of its steps. */
struct gm_segment_head gm_broker_segment_head(const struct gm_broker_segment *segment,
                                              uint32_t count);
/* The operations of its committed steps. */
uint64_t gm_broker_segment_done_flops(const struct gm_broker_job *job,
                                      const struct gm_broker_segment *segment);
/* Returns the work that its audits have verified, which adds to its key's trust. */
uint64_t gm_broker_segment_audited_flops(const struct gm_broker_job *job,
                                         const struct gm_broker_segment *segment);
/* The same; while it computes, of all that it may. */
uint64_t gm_broker_segment_flops(const struct gm_broker_job *job,
                                 const struct gm_broker_segment *segment);
/* Adds a step that is committed. */
enum gm_status gm_broker_segment_append(const struct gm_broker_job *job,
                                        struct gm_broker_segment *segment,
                                        const struct gm_step_commit *commit) GM_MUST_USE;
/* The root of its state before this step, which is one of its own or the one after them. */
const struct gm_hash *gm_broker_segment_state(const struct gm_broker_segment *segment,
                                              uint32_t step);
/* Whether two runs have committed the same to a step that both have. */
bool gm_broker_step_agrees(const struct gm_broker_segment *a, const struct gm_broker_segment *b,
                           uint32_t step);
/* Queries whose evidence has not arrived, and whether one of them is about more than answers. */
uint32_t gm_broker_segment_owed(const struct gm_broker_segment *segment);
bool gm_broker_segment_owes_proof(const struct gm_broker_segment *segment);
/* Of all queries so far, those that were not for answers. */
uint64_t gm_broker_segment_audits_asked(const struct gm_broker_segment *segment);
/* The next run of this purpose, from place *at on, that follows, checks or answers `about`; NULL:
   there is no more. */
struct gm_broker_segment *gm_broker_segment_next(const struct gm_broker_job *job,
                                                 const struct gm_broker_segment *about,
                                                 enum gm_segment_purpose purpose, size_t *at);
/* The last of the segments that carry the job on and are not adopted yet; NULL: there is none.
   Those of a DiLoCo job run side by side, and this is any of them. */
struct gm_broker_segment *gm_broker_segment_tip(const struct gm_broker_job *job);
/* The steps that are computed, also those whose state has not arrived. */
uint32_t gm_broker_job_progress(const struct gm_broker_job *job);
/* To be called before that number is lowered, with a clause that can follow "because". */
void gm_broker_setback_note(struct gm_broker_job *job, const char *format, ...) GM_PRINTF(2, 3);
/* A sentence with that clause, until the steps are made up for; then "". */
const char *gm_broker_setback_why(const struct gm_broker_job *job);

/* ---- storage ---- */

/* The last pairs of its lease's entry. The encoding and the links have entries of their own, so
   that a commit does not write them all again. */
size_t gm_broker_segment_pairs(const struct gm_broker_segment *segment);
void gm_broker_segment_encode(const struct gm_broker_segment *segment, struct gm_buf *out);
enum gm_status gm_broker_segment_read(struct gm_broker *broker, struct gm_broker_lease *lease,
                                      struct gm_cbor_reader *r) GM_MUST_USE;
struct gm_broker_out;
/* Those that are not stored yet, or all. */
enum gm_status gm_broker_segment_blocks_put(struct gm_broker_segment *segment, bool all,
                                            struct gm_broker_out *out) GM_MUST_USE;
enum gm_status gm_broker_segment_blocks_drop(const struct gm_broker_segment *segment,
                                             struct gm_broker_out *out) GM_MUST_USE;
enum gm_status gm_broker_segment_block_load(struct gm_broker *broker,
                                            const struct gm_entry_key *key,
                                            struct gm_cbor_reader *r) GM_MUST_USE;
bool gm_broker_segment_delivered(const struct gm_broker_segment *segment);

#endif
