/* The messages that submit jobs and ask about jobs, workers and the broker. */
#ifndef GM_MESSAGE_JOB_H
#define GM_MESSAGE_JOB_H

#include "message/limits.h"

enum gm_job_state {
    GM_JOB_RUNNING = 1,
    GM_JOB_DONE = 2,
    GM_JOB_CANCELLED = 3,
    GM_JOB_DIVERGED = 4,
    GM_JOB_FAILED = 5,
};

struct gm_msg_submit {
    uint8_t request[GM_ID_BYTES]; /* idempotency */
    uint8_t recipe[GM_ROOT_BYTES];
    uint64_t budget_nano; /* this and the next two as in BUDGET */
    uint64_t price_max, redo_ppm;
    struct gm_bytes payees;  /* keys that are paid for work that nobody checks, too: under fast/1 */
    uint64_t priority;       /* as in PRIORITY */
    struct gm_bytes workers; /* who may compute it, as in ADMITTED_ASK; empty: anybody */
    struct gm_bytes second;  /* the key that runs every step again; empty: the broker draws it */
    uint8_t manifest[GM_ROOT_BYTES]; /* of its base, for workers with a Hub; all zero: none */
    /* Not 0: nothing is submitted. OK says that a job with so many bytes of blobs is worth
       uploading, and a refusal is the one that would follow the upload. */
    uint64_t trial_bytes;
    struct gm_bytes base; /* text: the name of its base model, for its page */
    uint64_t real_ppm;    /* the share of its tokens that are not padding; 0: unknown */
};
struct gm_msg_submitted {
    uint8_t job[GM_ID_BYTES];
    struct gm_bytes warning; /* text; empty: none */
};
struct gm_msg_job_ask {
    uint8_t job[GM_ID_BYTES];
};
/* How the second key of a job with "replicate": 1 was chosen. Numbers are stable. */
enum gm_second_choice {
    GM_SECOND_NONE = 0,
    GM_SECOND_WEIGHTED = 1, /* drawn by recent verified work */
    GM_SECOND_EVEN = 2,     /* drawn at least once among idle keys, or keys without any */
    GM_SECOND_NAMED = 3,    /* by the buyer */
};

/* The share of a job's work that audits cannot reach (proof/audit/audit_reach.h). */
struct gm_unreached {
    uint64_t known; /* 0: the job is not audited, or an older release has run it */
    uint64_t ppm, older_ppm;
    uint64_t replay_ppm; /* of the results, which are drawn for a replay to make up for that */
};
struct gm_msg_job_info {
    uint8_t job[GM_ID_BYTES];
    struct gm_bytes name;
    uint64_t state; /* enum gm_job_state */
    uint64_t step;
    uint64_t step_count;
    uint64_t loss_first; /* bits of an f32, mean loss of step 0; 0xffffffff: none yet */
    uint64_t loss_last;
    uint64_t loss_validation;
    uint64_t tokens_per_s;
    uint64_t workers;
    uint64_t reissued; /* leases that ended without a result */
    uint64_t rejected; /* results proven wrong */
    uint64_t rewinds;
    struct gm_bytes text;    /* why it waits, or why it ended */
    struct gm_bytes profile; /* of its gradients and evaluations */
    /* An ended job is there at least until then; 0: it runs, or stays for good. */
    uint64_t kept_unix_ms;
    uint64_t given_nano, left_nano; /* of its budget; both 0: it costs nothing */
    uint64_t doubtful_steps;        /* not 0: its weights may depend on a wrong result */
    uint64_t rechecking;            /* 1: it is recomputing them, also if it has ended */
    uint64_t clean_step;            /* of the newest checkpoint before them; `step`: none is kept */
    uint64_t cost_nano;             /* to its owner so far, less refunds */
    /* As in gm_diloco. Not 0: the job uses DiLoCo, and the steps above are its rounds. */
    uint64_t replicas, inner_steps, inner_step_count;
    uint64_t fed;              /* enum gm_fed */
    struct gm_bytes setback;   /* why `step` may be lower than it has been; may be empty */
    uint64_t reasons;          /* a set of enum gm_reason; read it with message/reasons.h */
    uint64_t single_steps;     /* that the weights depend on, and only one untrusted key computed */
    uint64_t moved_steps;      /* of those: they came from another broker, and may be anybody's */
    uint64_t disputes;         /* that are open */
    uint64_t disputed_steps;   /* of these disputes, that the weights depend on */
    uint64_t second;           /* enum gm_second_choice */
    struct gm_bytes shortfall; /* text: the rounds and sites that a federated job has missed */
    uint64_t stored_steps, trusted_steps, confirmed_steps,
        unrecorded_steps; /* message/assurance.h */
    uint64_t contestable; /* 1: a claim of NaN has ended it, which a recheck can overturn */
    uint64_t working;     /* keys that hold a lease of this job */
    uint64_t real_ppm;    /* as in SUBMIT */
    struct gm_unreached unreached;
};
enum { GM_JOBS_LISTED_MAX = 2048, GM_JOB_PREFIX_DIGITS_MIN = 4 };
/* Whether the text is the job's name or the start of its id in hex. An empty one is neither. */
bool gm_job_matches(struct gm_bytes text, const uint8_t id[static GM_ID_BYTES], const char *name);
struct gm_msg_job_list {
    struct gm_bytes match; /* text for gm_job_matches; empty: any job */
    uint64_t running, own; /* 1: only running jobs; only the sender's */
};
struct gm_msg_job_listed {
    struct gm_bytes jobs; /* 16 bytes for each of the newest jobs, the oldest of them first */
};
struct gm_msg_cancel {
    uint8_t job[GM_ID_BYTES];
};
/* The stored state with the lowest validation loss. */
#define GM_STATE_BEST (UINT64_MAX - 1)
struct gm_msg_state_ask {
    uint8_t job[GM_ID_BYTES];
    uint64_t step; /* of the state before it; UINT64_MAX: the newest; or GM_STATE_BEST */
};
struct gm_msg_state_info {
    uint64_t step;
    uint8_t recipe[GM_ROOT_BYTES];
    struct gm_bytes roots;           /* 32 bytes per tensor of the state: parameters first */
    uint8_t manifest[GM_ROOT_BYTES]; /* as in SUBMIT */
};
struct gm_msg_broker_ask {
    char unused;
};
struct gm_msg_broker_info {
    uint64_t workers;
    uint64_t jobs_running;
    uint64_t blob_bytes;
    uint64_t blob_bytes_max;
    struct gm_bytes banned; /* 32-byte keys, newest last */
    uint64_t known;         /* workers that WORKER_ASK tells of; 0 for all but the broker's key */
};
struct gm_msg_worker_ask {
    uint8_t after[GM_KEY_BYTES]; /* the next one by key is meant; all zero: the first */
};
/* Work is in floating-point operations. */
struct gm_msg_worker_info {
    uint8_t key[GM_KEY_BYTES]; /* all zero: there is no next one */
    uint64_t house;
    uint64_t slots; /* devices that are here now; memory and claims are theirs */
    uint64_t memory_bytes, flops_per_s;
    uint64_t proven_memory_bytes, proven_flops_per_s; /* of all its devices */
    uint64_t verified, held, released,
        voided;                       /* pay in escrow, released, and lost by a ban or a lie */
    uint64_t banned_unix_ms;          /* 0: it is not */
    struct gm_bytes why;              /* text */
    struct gm_bytes version, trouble; /* texts, of a worker that is here */
    struct gm_bytes label, farewell;  /* texts; the second is empty while the worker is here */
    uint64_t connected_ms, computing_ms, seen_unix_ms; /* broker/devices/presence.h */
    uint64_t dropped;                                  /* leases that ended without a result */
    struct gm_bytes machines; /* JSON: "activity", "activity_why" and "machines" of /v1/workers */
};

struct gm_msg_curve_ask {
    uint8_t job[GM_ID_BYTES];
    uint64_t first; /* step */
};
struct gm_msg_curve {
    /* Of each step from there on, as many as fit: its mean loss, and the validation loss before it;
       bits of f32, little endian, NaN where there is none. */
    struct gm_bytes points;
};
struct gm_msg_page_ask {
    uint8_t job[GM_ID_BYTES];
};
enum { GM_PAGE_BYTES_MAX = 1 << 19 };
struct gm_msg_page {
    struct gm_bytes json; /* as /v1/curves/JOB has it, without the workers' labels */
};
struct gm_msg_explain_ask {
    struct gm_bytes what; /* a job's or a lease's id, or a worker's key */
};
struct gm_msg_explain {
    struct gm_bytes text; /* sentences, one a line; what peers said may be in it */
};
struct gm_msg_offer_ask {
    uint8_t key[GM_KEY_BYTES]; /* the next device by key and slot is meant; all zero: the first */
    uint64_t slot;
};
struct gm_msg_offer {
    uint8_t key[GM_KEY_BYTES]; /* all zero: there is no next one */
    uint64_t slot;
    struct gm_bytes name; /* text */
    uint64_t profiles, memory_bytes, flops_per_s;
    uint64_t proven_memory_bytes, proven_flops_per_s, proven_unix_ms; /* 0: never */
    uint64_t price_min;                                               /* as in TERMS */
    uint64_t accepted, dropped;           /* tasks of the key: done, and leased but not done */
    struct gm_bytes sites;                /* as in HELLO */
    uint64_t native;                      /* as HELLO said */
    uint64_t recomputes;                  /* 1: its worker knows GM_FEATURE_RECOMPUTE */
    uint64_t host_memory_bytes;           /* as LEASE_ASK said */
    struct gm_bytes member;               /* text: the name of its key; may be empty */
    uint64_t lora_step_us, qlora_step_us; /* as HELLO said */
    uint64_t group_devices;               /* that can share a segment, this one included; 0: one */
    uint64_t activity;                    /* enum gm_activity */
};
struct gm_msg_job_audit_ask {
    uint8_t job[GM_ID_BYTES];
};
/* Of results that others than house workers gave in exact tasks, since the job began. */
struct gm_msg_job_audit {
    uint8_t job[GM_ID_BYTES];
    uint64_t results; /* that a receipt was given for */
    uint64_t accepted;
    uint64_t audits;    /* answered challenges that were right */
    uint64_t full_sets; /* of them, those of every record */
    uint64_t tiles;     /* recomputed in them */
    uint64_t replays;   /* whole results that a house worker gave again */
    uint64_t replicas;  /* whole results that a second key gave again */
    uint64_t wrong;     /* results proven wrong, by tile, replay or replica */
    uint64_t silent;    /* challenges without a valid answer */
    /* What chance looked at, of results that counted without a replay: docs/internals/audits.md. */
    uint64_t drawn, drawn_wrong;     /* whole replays: the same; not */
    uint64_t sampled, sampled_wrong; /* tiles of audits: right; of audits that were not */
    /* Of the steps that providers ran in segments; the counts above leave them out,
       except `wrong` and `silent`. */
    uint64_t segment_steps;
    uint64_t segment_audits;     /* steps that passed one */
    uint64_t segment_audit_ppm;  /* the least chance that a step's update was audited */
    uint64_t segment_replayed;   /* steps to which a second key has committed the same roots */
    uint64_t segment_unreplayed; /* steps that were drawn for a replay when nobody was at hand */
    uint64_t
        zero_audits; /* of shards or segments, which found mostly zeros and asked for a replay */
};
struct gm_msg_kept_ask {
    uint8_t job[GM_ID_BYTES];
};
/* Accepted gradients of one step whose state is there. */
struct gm_msg_kept {
    uint64_t step;
    struct gm_bytes results; /* of GM_KEPT_BYTES each, by shard: its number, little endian, and the
                                hash of the attestation */
};
struct gm_msg_result_ask {
    uint8_t job[GM_ID_BYTES];
    uint64_t step, shard;
};
struct gm_msg_result {
    struct gm_bytes attestation; /* token */
};

/* The feed's blobs must have been uploaded by this key. To repeat it changes nothing. */
struct gm_msg_feed {
    uint8_t job[GM_ID_BYTES];
    uint64_t step;
    uint8_t feed[GM_FEED_BYTES];
    /* The answers to the step before, if it was made from them; else zeros. */
    uint8_t after[GM_ROOT_BYTES];
};
/* The buyer sends this in place of the feed of `step`, and may repeat it. It ends the running
   segment, so that the weights are uploaded; a segment that has just begun ignores that. */
struct gm_msg_feed_halt {
    uint8_t job[GM_ID_BYTES];
    uint64_t step;
    uint8_t after[GM_ROOT_BYTES]; /* These are the answers to the step before. */
    uint64_t ends_job; /* If this is 1, the job ends here unless those answers are replaced. */
};
struct gm_msg_feeds_ask {
    uint8_t job[GM_ID_BYTES];
    uint64_t step; /* whose answers are wanted; beyond the last feed: those of the last */
};
struct gm_msg_feeds {
    uint64_t count; /* of the job's feeds; it falls if answers turn out to be false */
    uint8_t answers[GM_ROOT_BYTES]; /* a blob; zeros: none has arrived */
    uint64_t wanted;                /* 1: the job would take another feed now */
    uint64_t over;                  /* 1: it has ended, and is not being rechecked */
};

#endif
