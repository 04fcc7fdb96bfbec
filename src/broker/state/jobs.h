/* The state of jobs: their tasks, checkpoints and audit counts. The code in broker/jobs/ owns it;
   broker/verify/ notes what is due to a result. */
#ifndef GM_BROKER_STATE_JOBS_H
#define GM_BROKER_STATE_JOBS_H

#include "broker/state/accounts.h"
#include "broker/state/drift.h"
#include "broker/state/segment/segments.h"
#include "proof/audit/audit_reach.h"
#include "rules/sizes.h"

/* READY -> LEASED -> COMMITTED -> UPLOADED -> ACCEPTED. A result that nothing is due to passes
   UPLOADED within a step. Numbers are stable. */
enum gm_broker_task_state {
    GM_BROKER_READY = 1,
    GM_BROKER_LEASED = 2,
    GM_BROKER_COMMITTED = 3, /* receipt given, blobs on their way */
    GM_BROKER_UPLOADED = 4,  /* waits for its audit, its replay, or both */
    GM_BROKER_ACCEPTED = 5,
};

/* What is due to a result. Numbers are stable. */
enum gm_broker_replay {
    GM_BROKER_UNSEEN = 0,    /* taken as it is */
    GM_BROKER_FORCED = 1,    /* replayed for a reason; before it is accepted, if it is not yet */
    GM_BROKER_DRAWN = 2,     /* replayed by chance, after it is accepted */
    GM_BROKER_CONFIRMED = 3, /* a replay agreed */
};

/* The same task by a second operator's worker, who does not know that it is one. Numbers are
   stable. */
enum gm_broker_replica {
    GM_BROKER_REPLICA_NONE = 0,
    GM_BROKER_REPLICA_DUE = 1,
    GM_BROKER_REPLICA_RUNNING = 2,
    GM_BROKER_REPLICA_AGREED = 3,
    GM_BROKER_REPLICA_DISPUTED = 4, /* the two differ: a trusted worker decides */
};

struct gm_broker_task {
    struct gm_task_id id;
    enum gm_broker_task_state state;
    enum gm_broker_replay replay;
    bool diverged;
    bool replaying;
    struct gm_broker_mark mark;
    struct gm_broker_id lease;        /* LEASED and later: whose result it is */
    struct gm_broker_id replay_lease; /* while replaying */
    bool doubted;                     /* the last replay would accuse somebody... */
    struct gm_broker_id doubt;        /* ...and this was its lease */
    enum gm_broker_replica replica;
    struct gm_broker_id replica_lease; /* RUNNING, DISPUTED */
    struct gm_key_public confirmer;    /* a second key that signed the same result; zeros: none */
    struct gm_key_public key;          /* COMMITTED and later */
    bool traced;                       /* COMMITTED and later: the result has a trace */
    struct gm_hash trace;
    uint32_t root_count;
    struct gm_hash *roots; /* COMMITTED and later */
};

/* What chance looked at: of results that counted without a replay, since the replay of all others
   says nothing of these (docs/internals/audits.md). */
struct gm_broker_drawn {
    uint64_t replays;
    uint64_t audits;
};

/* A state that is kept: the initial one, the running one, checkpoints, what replays need. */
struct gm_broker_kept {
    uint32_t step;
    struct gm_broker_mark mark;
    struct gm_broker_drawn drawn; /* the tally's when it was added */
    uint64_t spent_nano;          /* the budget's */
    uint32_t root_count;          /* the recipe's state_count */
    struct gm_hash *roots;
};

/* A result of a step whose state is kept, for the buyer to redo. */
struct gm_broker_past {
    struct gm_task_id id;
    struct gm_broker_mark mark;
    struct gm_broker_text attestation;
};

/* How a job's results were checked: what gm_msg_job_audit says. */
struct gm_broker_tally {
    uint64_t results, accepted, audits, full_sets, tiles, replays, replicas, wrong, silent;
    struct gm_broker_drawn drawn; /* found right, and not undone since */
    struct gm_broker_drawn found; /* proven wrong, or without an answer to the audit */
    uint64_t samples;             /* of the least of these audits; 0: there was none */
};

/* A key's part in a block of steps. In these sets, bit i stands for the block's step i. */
struct gm_broker_author {
    struct gm_key_public key;
    uint64_t computed;       /* steps that used a result of the key */
    uint64_t unverified;     /* steps that become doubtful if the key is banned */
    uint64_t confirmed;      /* steps that it has repeated in whole, with the same result */
    uint64_t confirmed_part; /* steps of which it has so repeated a shard or a replica */
    uint64_t faults;         /* the key's, when the last of those results was used */
};

/* A block of a job's provenance (provenance.h). */
enum { GM_BROKER_PROVENANCE_STEPS = 64 };
struct gm_broker_provenance {
    uint32_t number;
    struct gm_broker_mark mark;
    uint64_t doubtful; /* steps that may not lead from the state before them to the one after */
    uint64_t stale;    /* of these, steps whose input has been replaced */
    uint64_t single;   /* steps with a result that only one untrusted key computed */
    struct gm_hash roots[GM_BROKER_PROVENANCE_STEPS]; /* of the state after each; zeros: unknown */
    struct gm_broker_author *authors;
    size_t author_count, author_capacity;
};

/* A job that has ended for its buyer may still run. Numbers are stable. */
enum gm_broker_closing {
    GM_BROKER_CLOSING_NOT = 0,
    GM_BROKER_CLOSING_FOR_PAY = 1,      /* until the work under way has ended */
    GM_BROKER_CLOSING_FOR_DISPUTES = 2, /* nothing else is left of it */
};

/* How a job deals with doubtful steps (jobs/recheck.h). */
struct gm_broker_recheck {
    uint64_t outcome;       /* enum gm_job_state of a job that runs although it has ended; or 0 */
    uint64_t closing;       /* enum gm_broker_closing */
    uint64_t choice;        /* the buyer's: GM_RECHECK_PAY, GM_RECHECK_KEEP or 0 */
    uint64_t approved_nano; /* of the work that was redone, what does not count against --redo */
    uint64_t replaced;      /* 1: its weights have changed after it had ended */
    struct gm_key_public liar; /* who caused the last doubt, and whose stake answers for it */
};

/* What restores have cost a job (broker/restore.h). */
struct gm_broker_restore_loss {
    uint64_t step;      /* to which the last one went back */
    uint64_t lost_nano; /* paid for work that was lost */
    uint64_t owed_nano; /* of that, not refunded yet */
};
enum { GM_BROKER_LOST_NUMBERS = 16 };

/* What jobs/loss_curve.h keeps. */
struct gm_broker_losses {
    uint32_t first, last, validation; /* bits of an f32 */
    struct gm_buf curve;              /* losses (loss_curve.h)... */
    uint32_t curve_fresh;             /* ...of which blocks from here on are not stored yet */
};

/* What a worker must know to run a job's tasks, by their kind (jobs/job_open.h). */
struct gm_broker_needs {
    struct gm_op_set operations[GM_TASK_PACK + 1];
    uint64_t features[GM_TASK_PACK + 1]; /* that who computes them must know, too */
    uint32_t profiles[GM_TASK_PACK + 1]; /* of their programs: bit p is enum gm_profile p */
};

/* A job's place in the index (job_index.h). */
struct gm_broker_job_listing {
    struct gm_broker_job *visited_next;
    bool visited;
    /* 0 while it is active. Else a new one whenever the blobs that it names may have changed. */
    uint64_t archive_serial;
    bool archive_stale; /* it needs a new one */
};

/* The sites of a job under private/1 (devices/sites.h). */
struct gm_broker_federation {
    uint64_t site_mono_ms;  /* under private/1: when a site has come last, or was given up */
    struct gm_hash **sites; /* the recipe's, sorted */
    bool *away; /* by shard, under private/1: the last time its site did not come; NULL: all did */
    uint32_t away_count;
    struct gm_broker_text missed; /* a bit for each site that has missed a round; may be empty */
    uint64_t *seen_mono_ms;       /* by site: when it last asked for work; 0: never */
    bool quorate;                 /* enough sites are there for a round to begin */
    uint64_t gathered_mono_ms;    /* when the round last had to wait for that */
};

/* What is usual of a job (alarm.h). */
struct gm_broker_job_watch {
    struct gm_drift usual_loss, usual_shard;
    uint32_t stalled_step; /* + 1: people were told that this one does not end */
};

/* How fast a job has run in this process. */
struct gm_broker_job_timing {
    uint64_t tokens_per_s;
    uint64_t step_ms;  /* that a step in shards has taken lately; 0: unknown */
    uint64_t usual_ms; /* from the lease of a gradient to its upload; 0: unknown */
    bool held_up;      /* a task of it has got a backup lease in this process */
};

struct gm_broker_job {
    struct gm_broker_id id;
    uint64_t number; /* order of arrival */
    struct gm_key_public owner;
    struct gm_hash recipe_root;
    enum gm_job_state state;
    uint32_t step; /* the running one; during a recheck, earlier than the newest state */
    struct gm_broker_losses losses;
    uint64_t reissued, rejected, rewinds;
    uint64_t work; /* flops leased: its owner's jobs of one priority take turns by it */
    uint64_t priority;
    struct gm_broker_buyer *buyer; /* its owner */
    bool released; /* it was cancelled, and its staged blobs are spare; not stored */
    struct gm_broker_tally tally;
    uint64_t zero_audits; /* audits that found mostly zeros, of shards and of segments */
    bool surveyed;        /* `unreached` is known; it is stored, since finding it takes time */
    struct gm_audit_unreached unreached;
    struct gm_broker_budget budget;
    struct gm_broker_restore_loss restore;
    /* Ranges of the ledger (first, end) whose work restores have lost: newest first, then zeros. */
    uint64_t lost[GM_BROKER_LOST_NUMBERS];
    struct gm_broker_recheck recheck;
    struct gm_broker_segmenting segments;
    struct gm_broker_base {
        bool named;
        struct gm_hash manifest; /* only a hint for workers: the job goes on without the blob */
    } base;
    /* These three are for reports, and are empty in a job that an earlier release has taken. */
    char base_name[GM_WIRE_TEXT_MAX / 2];
    uint64_t real_ppm; /* as in SUBMIT; not stored */
    uint64_t submitted_unix_ms, ended_unix_ms;
    struct gm_broker_text payees;      /* keys that are paid for work that nobody checks */
    struct gm_broker_text workers;     /* who may compute it (members.h); empty: anybody */
    char text[GM_WIRE_TEXT_MAX];       /* why it ended */
    struct gm_broker_marks *marks;     /* the broker's */
    struct gm_broker_job_index *index; /* the same */
    struct gm_broker_job_listing listing;
    bool dirty;
    bool touched; /* look whether it ended or moved at the end of this step */
    bool news;    /* a gradient is ready, or to be done twice, since workers who wait were asked */
    bool settled; /* in this event */

    struct gm_recipe recipe;
    struct gm_recipe_programs programs;
    bool loaded;         /* the recipe is held, and the programs are until gm_broker_job_trim */
    bool memory_lowered; /* `memory` counts with recomputation */
    bool broken;         /* blobs are missing (schedule/missing.h), and `failure` says which */
    struct gm_broker_job_missing {
        size_t count;        /* of a job that is loaded */
        struct gm_hash root; /* of one that is not: the blob that could not be read */
        bool inputs;         /* some cannot be computed again */
        uint64_t since_mono_ms, changed_mono_ms, reread_mono_ms, resubmit_until_mono_ms;
    } missing;
    struct gm_job_sizes sizes;
    double whole_flops; /* what all its work is paid for (job/cost.h) */
    struct gm_broker_needs needs;

    struct gm_broker_task **tasks; /* sorted by step, kind, level, index */
    size_t task_count, task_capacity;
    struct gm_broker_kept **kept; /* sorted by step */
    size_t kept_count, kept_capacity;
    struct gm_broker_provenance **provenance; /* sorted by number */
    size_t provenance_count, provenance_capacity;
    uint32_t doubtful_steps;      /* in the provenance */
    bool migrating;               /* the provenance was loaded from entries of an earlier release */
    struct gm_broker_past **past; /* sorted as tasks are */
    size_t past_count, past_capacity;
    struct gm_broker_feed **feeds; /* by step, without a gap (feeds.h) */
    size_t feed_count, feed_capacity;
    bool dropped_contradicted; /* a result that a second run had contradicted; of this process */

    /* Whose slot made the running state, and so has it on its device; of this process. */
    struct gm_broker_seat {
        bool taken;
        struct gm_key_public key;
        uint32_t slot;
    } maker;

    /* What fast devices have taken from slow ones in this process (jobs/takeover.h). */
    struct gm_broker_takeover {
        uint32_t step_count;  /* given up since a segment was last adopted */
        uint32_t shard_count; /* taken in the running step */
    } takeover;

    /* Why its progress has gone back, until it is at `step` again; of this process. */
    struct gm_broker_setback {
        uint32_t step; /* 0 after a restore: a backup does not know how far the job came */
        char why[GM_WIRE_TEXT_MAX / 3];
    } setback;

    uint64_t ended_mono_ms;
    uint64_t begun_mono_ms; /* when it was submitted or loaded */
    uint64_t step_mono_ms;  /* when the running step began */
    struct gm_broker_federation federation;
    struct gm_broker_job_timing timing;
    struct gm_broker_job_watch watch;
    char failure[GM_WIRE_TEXT_MAX]; /* of the newest lease that was given back as failed */
};

#endif
