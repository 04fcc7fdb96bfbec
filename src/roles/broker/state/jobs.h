/* The state of jobs: their tasks, checkpoints and audit counts. The code in broker/jobs/ owns it,
   and broker/verify/ records which checks a result needs. */
#ifndef GM_BROKER_STATE_JOBS_H
#define GM_BROKER_STATE_JOBS_H

#include "roles/broker/state/accounts.h"
#include "roles/broker/state/drift.h"
#include "roles/broker/state/segment/segments.h"
#include "verification/proof/audit/audit_reach.h"
#include "verification/rules/sizes.h"

/* A task goes through READY -> LEASED -> COMMITTED -> UPLOADED -> ACCEPTED. A result that needs no
   check leaves UPLOADED within the same event. The numbers must never change. */
enum gm_broker_task_state {
    GM_BROKER_READY = 1,
    GM_BROKER_LEASED = 2,
    /* The worker has got a receipt for its result's hashes, and is uploading. */
    GM_BROKER_COMMITTED = 3,
    GM_BROKER_UPLOADED = 4, /* The result waits for its audit, its replay, or both. */
    GM_BROKER_ACCEPTED = 5,
};

/* Whether a trusted worker recomputes (replays) a task's result. The numbers must never change. */
enum gm_broker_replay {
    GM_BROKER_UNSEEN = 0, /* The result is taken without a replay. */
    /* A replay is required, and the result waits for it unless it is accepted already. */
    GM_BROKER_FORCED = 1,
    GM_BROKER_DRAWN = 2,     /* A random draw chose the result for a replay after its acceptance. */
    GM_BROKER_CONFIRMED = 3, /* A replay gave the same result. */
};

/* The state of a task's duplicate run by another owner's worker, which is not told that it is a
   duplicate. The numbers must never change. */
enum gm_broker_replica {
    GM_BROKER_REPLICA_NONE = 0,
    GM_BROKER_REPLICA_DUE = 1,
    GM_BROKER_REPLICA_RUNNING = 2,
    GM_BROKER_REPLICA_AGREED = 3,
    GM_BROKER_REPLICA_DISPUTED = 4, /* The two results differ, and a trusted worker decides. */
    GM_BROKER_REPLICA_VOUCHED = 5,  /* None is needed, since somebody vouches for the worker. */
};

struct gm_broker_task {
    struct gm_task_id id;
    enum gm_broker_task_state state;
    enum gm_broker_replay replay;
    bool diverged;
    bool replaying;
    struct gm_broker_mark mark;
    struct gm_broker_id lease;        /* From LEASED on, the lease that produces the result. */
    struct gm_broker_id replay_lease; /* The trusted worker's lease, while `replaying` is set. */
    /* The last replay contradicts a worker, and another replay has yet to confirm that. */
    bool doubted;
    struct gm_broker_id doubt; /* While `doubted` is set, the lease of that contradicting replay. */
    enum gm_broker_replica replica;
    /* The duplicate run's lease, while `replica` is RUNNING or DISPUTED. */
    struct gm_broker_id replica_lease;
    /* While `replica` is DUE in a job with twins, the key that is to run it, or zeros. This is not
       stored. */
    struct gm_key_public checker;
    struct gm_key_public confirmer; /* A second worker that signed the same result, or zeros. */
    struct gm_key_public key;       /* From COMMITTED on, the worker that signed the result. */
    /* From COMMITTED on, whether the result commits to its intermediate tensors, in `trace`. */
    bool traced;
    struct gm_hash trace;
    uint32_t root_count;
    struct gm_hash *roots; /* From COMMITTED on, the Merkle roots of the outputs. */
};

/* Counts of randomly drawn checks. They cover only results that were used without a replay, since
   replays of the other results say nothing about those (docs/internals/audits.md). */
struct gm_broker_drawn {
    uint64_t replays;
    uint64_t audits;
};

/* A training state that the broker retains: the initial one, the current one, a checkpoint, or one
   that a replay needs. */
struct gm_broker_kept {
    uint32_t step;
    struct gm_broker_mark mark;
    struct gm_broker_drawn drawn; /* The job's tally.drawn when this state was added. */
    uint64_t spent_nano;          /* The job's budget.spent_nano when this state was added. */
    uint32_t root_count;          /* Equal to the recipe's state_count. */
    struct gm_hash *roots;
};

/* A signed result from a step whose state is retained, so that the buyer can recompute it. */
struct gm_broker_past {
    struct gm_task_id id;
    struct gm_broker_mark mark;
    struct gm_broker_text attestation;
};

/* Counts of how a job's results were checked, as reported in gm_msg_job_audit. */
struct gm_broker_tally {
    uint64_t results, accepted, audits, full_sets, tiles, replays, replicas, wrong, silent;
    /* Random checks that passed, in steps that were not rolled back. */
    struct gm_broker_drawn drawn;
    /* Random checks that proved a result wrong, or whose audit went unanswered. */
    struct gm_broker_drawn found;
    /* The fewest samples that any of these audits took, or 0 if there was no audit. */
    uint64_t samples;
};

/* What one worker contributed to a block of training steps. In each bit set, bit i stands for the
   block's step i. */
struct gm_broker_author {
    struct gm_key_public key;
    uint64_t computed;   /* Steps that used a result of this worker. */
    uint64_t unverified; /* Steps that become suspect if this worker is banned. */
    uint64_t confirmed;  /* Steps that this worker has repeated entirely, with the same result. */
    /* Steps of which this worker has confirmed one shard or DiLoCo replica. */
    uint64_t confirmed_part;
    uint64_t faults; /* The worker's fault count when the last of its results was used. */
};

/* The record of who computed and who confirmed a block of 64 training steps (provenance.h). */
enum { GM_BROKER_PROVENANCE_STEPS = 64 };
struct gm_broker_provenance {
    uint32_t number;
    struct gm_broker_mark mark;
    uint64_t doubtful; /* A bit set of the steps whose result may be wrong. */
    uint64_t stale;    /* The doubtful steps whose input state has been replaced. */
    uint64_t single;   /* Steps with a result that only one untrusted worker computed. */
    uint64_t vouched;  /* Steps with a result that only one vouched key computed. */
    /* The Merkle root of the state after each step, or zeros if it is unknown. */
    struct gm_hash roots[GM_BROKER_PROVENANCE_STEPS];
    struct gm_broker_author *authors;
    size_t author_count, author_capacity;
};

/* Why a job still runs although it has ended for its buyer. The numbers must never change. */
enum gm_broker_closing {
    GM_BROKER_CLOSING_NOT = 0,
    GM_BROKER_CLOSING_FOR_PAY = 1,      /* Work in progress has to end, so that it can be paid. */
    GM_BROKER_CLOSING_FOR_DISPUTES = 2, /* Only disputes between workers are left to decide. */
};

/* What is held against a job's weights. */
struct gm_broker_suspicion {
    uint64_t doubtful_steps, disputed_steps;
    uint64_t sound_steps; /* This many steps precede the first of those. */
    uint64_t wrong;       /* 1 if a recheck has proved the weights wrong. */
};

/* How a job recomputes the steps that used a cheater's unverified results (jobs/recheck.h). */
struct gm_broker_recheck {
    /* The final enum gm_job_state of a job that has ended but still runs, or 0. */
    uint64_t outcome;
    uint64_t closing; /* enum gm_broker_closing */
    uint64_t choice;  /* The buyer's choice: GM_RECHECK_PAY, GM_RECHECK_KEEP, or 0 for none. */
    /* The cost of redone work that the buyer has approved, which does not count against --redo. */
    uint64_t approved_nano;
    uint64_t replaced; /* 1 if the job's weights have changed after it had ended. */
    /* The cheater who caused the latest recheck, and whose stake pays for it. */
    struct gm_key_public liar;
    /* What the buyer accepted when it chose to keep the weights, or all zeros. `choice` does not
       show that, since it also covers later doubts, and a restore may set it. */
    struct gm_broker_suspicion kept;
};

/* What a job has lost because the broker was restored from backups (broker/restore.h). */
struct gm_broker_restore_loss {
    uint64_t step;      /* The step to which the last restore set the job back. */
    uint64_t lost_nano; /* The pay for work that the restores have lost. */
    uint64_t owed_nano; /* The part of lost_nano that is not refunded yet. */
};
enum { GM_BROKER_LOST_NUMBERS = 16 };

/* A job's training and validation losses, which jobs/loss_curve.h maintains. */
struct gm_broker_losses {
    uint32_t first, last, validation; /* Each is the bit pattern of an f32. */
    struct gm_buf curve;              /* The encoded points of the loss curve (loss_curve.h). */
    uint32_t curve_fresh;             /* The first block of the curve that is not stored yet. */
};

/* What a worker must support to run a job's tasks, indexed by the kind of task
   (jobs/job_open.h). */
struct gm_broker_needs {
    struct gm_op_set operations[GM_TASK_PACK + 1];
    /* The programs' arithmetic profiles, where bit p is enum gm_profile p. */
    uint32_t profiles[GM_TASK_PACK + 1];
};

/* A job's bookkeeping in the index of active and archived jobs (job_index.h). */
struct gm_broker_job_listing {
    struct gm_broker_job *visited_next;
    bool visited;
    /* This is 0 while the job is active. An archived job gets a new serial whenever the blobs that
       it refers to may have changed. */
    uint64_t archive_serial;
    bool archive_stale; /* The job needs a new archive_serial. */
};

/* The state of the sites, or data owners, of a federated job (profile private/1,
   devices/sites.h). */
struct gm_broker_federation {
    uint64_t site_mono_ms;  /* When a site last took its task, or the broker last gave up on one. */
    struct gm_hash **sites; /* Pointers to the recipe's sites, sorted. */
    /* For each shard, whether its site was absent the last time. NULL if none has been. */
    bool *away;
    uint32_t away_count;
    /* A bit for each site that has missed a round. It may be empty. */
    struct gm_broker_text missed;
    /* The job fails if it loses any round. A job that was stored without this term fails only if it
       loses all. */
    bool needs_all_rounds;
    uint64_t *seen_mono_ms;    /* When each site last asked for work, or 0 if it never did. */
    bool quorate;              /* Enough sites are connected for a round to begin. */
    uint64_t gathered_mono_ms; /* When the round last had to wait for enough sites. */
};

/* A job's baselines for anomaly detection (alarm.h). */
struct gm_broker_job_watch {
    struct gm_drift usual_loss, usual_shard;
    uint32_t stalled_step; /* 1 + the step for which a stall alarm was last raised. */
};

/* How fast a job has run in this process. */
struct gm_broker_job_timing {
    uint64_t tokens_per_s;
    /* The recent duration of a step that is split among workers, or 0 if unknown. */
    uint64_t step_ms;
    uint64_t usual_ms; /* The usual time from a gradient's lease to its upload, or 0 if unknown. */
    /* Since this process started, one of the job's tasks was slow enough to get a backup lease. */
    bool held_up;
};

struct gm_broker_job {
    struct gm_broker_id id;
    uint64_t number; /* order of arrival */
    struct gm_key_public owner;
    struct gm_hash recipe_root;
    enum gm_job_state state;
    /* The current training step. During a recheck it is earlier than the newest state. */
    uint32_t step;
    struct gm_broker_losses losses;
    uint64_t reissued, rejected, rewinds;
    /* The flops leased so far. An owner's jobs of equal priority take turns by this count. */
    uint64_t work;
    uint64_t priority;
    struct gm_broker_buyer *buyer; /* The record of the job's owner. */
    /* The job was cancelled, and its uploaded blobs may be evicted. This is not stored. */
    bool released;
    struct gm_broker_tally tally;
    uint64_t zero_audits; /* This many audits of shards and segments found mostly zeros. */
    /* Whether `unreached`, the share of the work that audits cannot check, has been computed. The
       share is stored, because computing it is slow. */
    bool surveyed;
    struct gm_audit_unreached unreached;
    struct gm_broker_budget budget;
    struct gm_broker_restore_loss restore;
    /* Pairs (first, end) of ledger entries whose work was lost in restores from backup, newest
       first and padded with zeros. */
    uint64_t lost[GM_BROKER_LOST_NUMBERS];
    struct gm_broker_recheck recheck;
    struct gm_broker_segmenting segments;
    struct gm_broker_base {
        bool named;
        /* The base model's manifest is only a hint for workers, so the job runs even without that
           blob. */
        struct gm_hash manifest;
    } base;
    /* The base model's name, real_ppm and the two times are only for reports. They are empty in a
       job that an earlier release accepted. */
    char base_name[GM_WIRE_TEXT_MAX / 2];
    /* The share of tokens that are not padding, as in SUBMIT. It is not stored. */
    uint64_t real_ppm;
    uint64_t submitted_unix_ms, ended_unix_ms;
    bool fetched; /* The owner has fetched the result since the job ended (schedule/retention.h). */
    /* The worker keys that the owner agrees to pay although their work cannot be checked. */
    struct gm_broker_text payees;
    /* The keys and groups that may compute the job (members.h), or empty for anybody. */
    struct gm_broker_text workers;
    /* The job was submitted with twins, and withholds each step until a second key has confirmed it
       or somebody vouches for its worker. `recipe` in memory then has the share 1 of replicas. */
    bool twins;
    /* Without such a list, strangers do not get the job if its broker is opened later. */
    bool members_only;
    /* The most drawn pairs in shards. A job that was stored without this draws no first keys. */
    uint64_t pairs_max;
    bool native_only, allows_new_keys; /* These are as in SUBMIT (devices/cores.h). */
    char text[GM_WIRE_TEXT_MAX];       /* The reason why the job ended. */
    struct gm_broker_marks *marks;     /* The broker's list of changed objects. */
    struct gm_broker_job_index *index; /* The broker's index of jobs. */
    struct gm_broker_job_listing listing;
    bool dirty;
    bool touched; /* At the end of this event, check whether the job has ended or advanced. */
    /* A gradient task or a duplicate run has become ready since waiting workers were last offered
       work. */
    bool news;
    bool settled; /* gm_broker_job_settle has run for the job in this event. */

    struct gm_recipe recipe;
    struct gm_recipe_programs programs;
    bool loaded; /* The recipe is in memory, and so are the programs until gm_broker_job_trim. */
    bool memory_lowered; /* The memory estimate assumes that activations are recomputed. */
    bool broken;         /* Blobs are missing (schedule/missing.h), and `failure` says which. */
    struct gm_broker_job_missing {
        size_t count;        /* The number of missing blobs, if the job is loaded. */
        struct gm_hash root; /* If the job is not loaded, the blob that could not be read. */
        bool inputs;         /* Some missing blobs are inputs, which cannot be recomputed. */
        uint64_t since_mono_ms, changed_mono_ms, reread_mono_ms, resubmit_until_mono_ms;
    } missing;
    struct gm_job_sizes sizes;
    double whole_flops; /* The billable flops of the whole job (job/cost.h). */
    struct gm_broker_needs needs;

    struct gm_broker_task **tasks; /* sorted by step, kind, level, index */
    size_t task_count, task_capacity;
    struct gm_broker_kept **kept; /* sorted by step */
    size_t kept_count, kept_capacity;
    struct gm_broker_provenance **provenance; /* sorted by number */
    size_t provenance_count, provenance_capacity;
    uint32_t doubtful_steps; /* The number of steps that the provenance marks as possibly wrong. */
    struct gm_broker_past **past; /* Sorted in the same order as `tasks`. */
    size_t past_count, past_capacity;
    /* The data that the buyer supplies for each step, sorted by step and without gaps (feeds.h). */
    struct gm_broker_feed **feeds;
    size_t feed_count, feed_capacity;
    /* The job has dropped a result that a second run had contradicted, since this process
       started. */
    bool dropped_contradicted;

    /* The worker device that computed the current training state, and so has it in memory. This is
       not stored. */
    struct gm_broker_seat {
        bool taken;
        struct gm_key_public key;
        uint32_t slot;
    } maker;

    /* Counts of the work that fast devices have taken over from slow ones since this process
       started (jobs/takeover.h). */
    struct gm_broker_takeover {
        uint32_t step_count;  /* Steps abandoned since the job last adopted a segment's result. */
        uint32_t shard_count; /* Shards taken over in the current step. */
    } takeover;

    /* Why the job was rolled back, to be shown until it reaches `step` again. This is not
       stored. */
    struct gm_broker_setback {
        /* This is 0 after a restore, since a backup does not know how far the job got. */
        uint32_t step;
        char why[GM_WIRE_TEXT_MAX / 3];
    } setback;

    uint64_t ended_mono_ms; /* When the job ended, was loaded, or was first fetched. */
    uint64_t begun_mono_ms; /* When the job was submitted or loaded. */
    uint64_t step_mono_ms;  /* when the running step began */
    struct gm_broker_federation federation;
    struct gm_broker_job_timing timing;
    struct gm_broker_job_watch watch;
    /* The error of the latest lease that a worker gave back as failed. */
    char failure[GM_WIRE_TEXT_MAX];
};

#endif
