/* The state of segments (docs/internals/segments.md). A segment is part of its lease from the grant
   to the final verdict. The code in broker/segment/ owns it. */
#ifndef GM_BROKER_STATE_SEGMENTS_H
#define GM_BROKER_STATE_SEGMENTS_H

#include "broker/state/entry.h"
#include "broker/state/id.h"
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
    uint64_t number, state, size_bytes;
    struct gm_hash before, evidence;
    struct gm_broker_text query, commit; /* encoded */
    bool checking;                       /* this process has asked for the check */
};

enum gm_broker_second_run {
    GM_BROKER_SECOND_NONE = 0,
    GM_BROKER_SECOND_DRAWN = 1,    /* without one it is paid all the same */
    GM_BROKER_SECOND_SUSPECT = 2,  /* without one it is not paid */
    GM_BROKER_SECOND_REQUIRED = 3, /* the job waits for one */
};

/* Of a replay that differs from its segment. */
enum gm_broker_dispute {
    GM_BROKER_DISPUTE_NONE = 0,
    GM_BROKER_DISPUTE_OPEN = 1,
    GM_BROKER_DISPUTE_UNDECIDED = 2, /* both answered, and no tile could decide */
    GM_BROKER_DISPUTE_SILENT = 3,    /* the first worker did not answer */
};

/* What a step has left. */
struct gm_broker_link {
    struct gm_hash chain, state;
};

struct gm_broker_segment {
    uint64_t finish;       /* 1: its worker is to begin no further step */
    uint64_t diverged;     /* 1: its worker says that the step after its last one does */
    uint64_t adopted;      /* 1: the job has gone on from its last state */
    uint64_t asked;        /* queries so far */
    uint64_t audits;       /* that have passed */
    uint64_t second;       /* enum gm_broker_second_run */
    uint64_t dispute;      /* enum gm_broker_dispute */
    uint64_t sides_leased; /* of an open dispute, bit i: side i has been given its lease */
    /* Of a dispute: 0 for the first worker, 1 for the replayer. Of a replica: 1 once another run of
       it has been adopted, whose replay it is from then on, although its lease says TRAIN. */
    uint64_t side;

    /* TRAIN: the segment whose state it began from, before that had arrived; REPLAY: the one that
       it replays; DISPUTE: that replay. */
    struct gm_broker_id other;
    struct gm_broker_text encoding;
    struct gm_segment plan;        /* points into the encoding */
    struct gm_buf links;           /* one for each committed step */
    struct gm_broker_text roots;   /* of its last state, from the attestation to the adoption */
    struct gm_broker_text results; /* as in COMMIT */
    struct gm_broker_query *queries;
    size_t query_count, query_capacity;
    struct gm_broker_lease *lease;

    /* Of this process only. */
    uint32_t stored_count;        /* links in the store */
    bool stored;                  /* the encoding is */
    bool awaits_recheck;          /* and nothing else, so the job may move meanwhile */
    bool unreliable;              /* a replica whose slot did not deliver its last one */
    uint32_t paced_count;         /* steps at `paced_mono_ms`, from which its rate is measured */
    uint64_t paced_mono_ms;       /* 0: it has not committed yet */
    uint64_t waits_mono_ms;       /* since when for a replayer, or for the sides of its dispute */
    uint64_t due_mono_ms;         /* a replica without a sign of progress by then is late */
    uint64_t sent_bytes;          /* of evidence, since the attestation */
    struct gm_key_public quitter; /* whose replay of it was lost last */
    uint32_t replayers, replayer_rank; /* slots that could replay it, of the best rank among them */
};

/* A job's segments. */
struct gm_broker_segmenting {
    /* All but the first three are as in gm_msg_job_audit. */
    uint64_t chosen;   /* 1: its next steps go out in segments */
    uint64_t diverges; /* + 1: the step, or a replica's first, of which `claimant` says so */
    uint64_t claims;   /* keys that do */
    uint64_t steps, audits, audit_ppm, replayed, unreplayed;

    struct gm_key_public claimant;
    uint64_t zeros_step; /* the steps before it were rechecked because an audit found zeros */
    struct gm_broker_segment **at;
    size_t count, capacity;

    /* Of this process only. */
    struct gm_recipe inner;       /* of a DiLoCo job: a view (gm_broker_segment_recipe) */
    uint64_t evidence_bytes;      /* of an audit, on average; 0: unknown */
    uint64_t progress_mono_ms;    /* when a segment last committed a step or was adopted */
    uint64_t recalled_mono_ms;    /* when another job last took a trusted worker off a replica */
    bool logged;                  /* `chosen`, as the log last said */
    bool stalled;                 /* a segment was lost, and no long one has been delivered since */
    struct gm_key_public suspect; /* whose steps are rechecked without a proof against it */
    struct gm_broker_job_supply {
        uint64_t mono_ms, serial; /* when it was made, and of which offers */
        struct gm_mode_capacity capacity;
        enum gm_mode mode;
        double shards_ms, alone_ms; /* of a step, as expected; 0: unknown */
        bool replayable;            /* a trusted worker can replay a shard in good time */
        /* Of the slots that can run its segments. */
        uint32_t established_count; /* idle ones of established, untrusted keys */
        uint32_t others;            /* those that are neither `claimant` nor `suspect` */
        double idle_rate;           /* of the untrusted ones that have no segment */
        double trusted_step_ms;     /* until a trusted one would have delivered a step; 0: none */
        uint64_t eligible_mono_ms;  /* when there was one last */
    } supply;
};

/* Gives the lease an empty segment, and lists it with its job. */
enum gm_status gm_broker_segment_add(struct gm_broker_job *job, struct gm_broker_lease *lease,
                                     struct gm_broker_segment **out) GM_MUST_USE;
enum gm_status gm_broker_segment_plan_set(struct gm_broker_segment *segment,
                                          struct gm_bytes encoding,
                                          struct gm_error *err) GM_MUST_USE;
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
struct gm_broker_query *gm_broker_query_find(const struct gm_broker_segment *segment,
                                             uint64_t number);

/* ---- questions ---- */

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
uint32_t gm_broker_segment_done(const struct gm_broker_segment *segment); /* steps */
uint32_t gm_broker_segment_end(const struct gm_broker_segment *segment);  /* the step after them */
/* After so many of its steps. */
struct gm_segment_head gm_broker_segment_head(const struct gm_broker_segment *segment,
                                              uint32_t count);
/* Of its committed steps; while it computes, of all that it may. */
uint64_t gm_broker_segment_flops(const struct gm_broker_job *job,
                                 const struct gm_broker_segment *segment);
/* The operations that it may still cost the job, a required replay included. */
uint64_t gm_broker_segment_reserve_flops(const struct gm_broker_job *job,
                                         const struct gm_broker_segment *segment);
/* Queries whose evidence has not arrived. */
uint32_t gm_broker_segment_owed(const struct gm_broker_segment *segment);
/* A segment of this purpose whose `other` is `about`, from place *at on; NULL: there is no more. */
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

/* One item of its lease's entry. The encoding and the links have entries of their own, so that a
   commit does not write them all again. */
void gm_broker_segment_encode(const struct gm_broker_segment *segment, struct gm_buf *out);
enum gm_status gm_broker_segment_read(struct gm_broker *broker, struct gm_broker_lease *lease,
                                      struct gm_cbor_reader *r) GM_MUST_USE;
struct gm_broker_out;
/* Those that are not stored yet, or all. */
enum gm_status gm_broker_segment_blocks_put(struct gm_broker_segment *segment, bool all,
                                            struct gm_broker_out *out) GM_MUST_USE;
enum gm_status gm_broker_segment_block_load(struct gm_broker *broker,
                                            const struct gm_entry_key *key,
                                            struct gm_cbor_reader *r) GM_MUST_USE;
bool gm_broker_segment_delivered(const struct gm_broker_segment *segment);

#endif
