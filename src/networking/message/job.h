/* The messages that submit jobs and ask about jobs, workers and the broker. */
#ifndef GM_MESSAGE_JOB_H
#define GM_MESSAGE_JOB_H

#include "networking/message/limits.h"

enum gm_job_state {
    GM_JOB_RUNNING = 1,
    GM_JOB_DONE = 2,
    GM_JOB_CANCELLED = 3,
    GM_JOB_DIVERGED = 4,
    GM_JOB_FAILED = 5,
};

struct gm_msg_submit {
    uint8_t request[GM_ID_BYTES]; /* This id makes the request idempotent. */
    uint8_t recipe[GM_ROOT_BYTES];
    uint64_t budget_nano; /* The budget and the two limits below are as in the BUDGET message. */
    uint64_t price_max, redo_ppm;
    /* These workers' keys are paid even for work that nobody checks, under the profile fast/1. */
    struct gm_bytes payees;
    uint64_t priority; /* The priority ranks the job among its owner's, as in PRIORITY. */
    /* Only these workers may compute the job (see ADMITTED_ASK). Empty means anybody. */
    struct gm_bytes workers;
    /* The worker with this key repeats every step. If it is empty, the broker draws one. */
    struct gm_bytes second;
    /* This manifest lets workers get the base model from the Hub. All zeros mean none. */
    uint8_t manifest[GM_ROOT_BYTES];
    /* If not 0, this is a dry run for a job with this many bytes of blobs. OK means that they are
       worth uploading, and a refusal is the one that would follow the upload. */
    uint64_t trial_bytes;
    struct gm_bytes base; /* The job's page shows this name of the base model. */
    uint64_t real_ppm;    /* This share of the job's tokens is not padding. 0 means unknown. */
    /* With 1, the job has twins whatever share of replicas its recipe names. The recipe is thus the
       same at a broker as in a local run. */
    uint64_t twins;
    /* 1: The buyer has not agreed that any worker may read the data, so only members get the job,
       even if the broker has been opened since the buyer asked for its terms. */
    uint64_t members_only;
    /* 1: No GPU may emulate the job's profile. With `allows_new_keys`, the job also goes to new
       keys where only those claim the right cards. */
    uint64_t native_only, allows_new_keys;
    uint64_t pairs; /* At most this many pairs of twins compute shards. 0 means the default. */
};
struct gm_msg_submitted {
    uint8_t job[GM_ID_BYTES];
    struct gm_bytes warning; /* The warning is text, and may be empty. */
};
struct gm_msg_job_ask {
    uint8_t job[GM_ID_BYTES];
};
/* How the second worker, which repeats every step of a job with twins, was chosen. The
   numbers are stable. */
enum gm_second_choice {
    GM_SECOND_NONE = 0,
    GM_SECOND_WEIGHTED = 1, /* It was drawn at random, weighted by recent verified work. */
    /* At least once, it was drawn evenly among idle workers or those without verified work. */
    GM_SECOND_EVEN = 2,
    GM_SECOND_NAMED = 3, /* The buyer named it. */
};

/* The share of a job's work that is too expensive for audits (proof/audit/audit_reach.h). */
struct gm_unreached {
    uint64_t known; /* This is 0 if the job is not audited. */
    uint64_t ppm;
    /* This share of the results is replayed to cover the work that audits cannot check. */
    uint64_t replay_ppm;
};
/* Returns the bit set that holds only this reason, or the empty set for GM_REASON_NONE. */
static inline uint64_t gm_reason_bit(enum gm_reason reason)
{
    return reason == GM_REASON_NONE ? 0 : UINT64_C(1) << reason;
}
struct gm_msg_job_info {
    uint8_t job[GM_ID_BYTES];
    struct gm_bytes name;
    uint64_t state; /* enum gm_job_state */
    uint64_t step;
    uint64_t step_count;
    /* This is the mean loss of step 0 as the bits of an f32, or 0xffffffff if there is none yet. */
    uint64_t loss_first;
    uint64_t loss_last;
    uint64_t loss_validation;
    uint64_t tokens_per_s;
    uint64_t workers;
    uint64_t reissued; /* leases that ended without a result */
    uint64_t rejected; /* results proven wrong */
    uint64_t rewinds;
    struct gm_bytes text; /* This text says why the job waits, or why it ended. */
    /* This names the arithmetic profile of the job's gradients and evaluations. */
    struct gm_bytes profile;
    /* The broker keeps an ended job at least until this time. It is 0 if the job is running, or is
       kept forever. */
    uint64_t kept_unix_ms;
    /* These are the job's total and remaining budget. Both are 0 if the job is free. */
    uint64_t given_nano, left_nano;
    uint64_t doubtful_steps; /* If this is not 0, the job's weights may depend on a wrong result. */
    /* This is 1 while the doubtful steps are recomputed, even if the job has ended. */
    uint64_t rechecking;
    /* This is the step of the newest checkpoint before the doubtful steps, or equals `step` if none
       is kept. */
    uint64_t clean_step;
    uint64_t cost_nano; /* The job has cost its owner this much so far, less refunds. */
    /* These are as in struct gm_diloco. If they are not 0, the job uses DiLoCo, and the steps above
       count its rounds. */
    uint64_t replicas, inner_steps, inner_step_count;
    uint64_t fed; /* enum gm_fed */
    /* This text says why `step` may be lower than it once was, and may be empty. */
    struct gm_bytes setback;
    uint64_t reasons; /* a set of enum gm_reason, made with gm_reason_bit */
    /* The weights depend on this many steps that only one untrusted worker computed. */
    uint64_t single_steps;
    /* This many of `single_steps` migrated from another broker, where anybody may have computed
       them. */
    uint64_t moved_steps;
    uint64_t disputes;       /* This many disputes are open. */
    uint64_t disputed_steps; /* The weights depend on this many steps that are in open disputes. */
    uint64_t second;         /* enum gm_second_choice */
    /* This text lists the rounds and sites that a federated job has missed. */
    struct gm_bytes shortfall;
    uint64_t stored_steps, trusted_steps, confirmed_steps,
        unrecorded_steps; /* message/assurance.h explains these counts. */
    /* This is 1 if a worker's claim of NaN ended the job, which a recheck can overturn. */
    uint64_t contestable;
    uint64_t working;  /* This many workers hold a lease of the job. */
    uint64_t real_ppm; /* This share of the tokens is not padding, as in SUBMIT. */
    struct gm_unreached unreached;
    uint64_t sound_steps; /* This many steps precede the first doubtful or disputed one. */
    uint64_t doubt_kept;  /* This is 1 if the buyer has chosen to keep the weights as they are. */
    uint64_t lost_rounds; /* This many rounds of a federated job in `step` have trained nothing. */
    uint64_t twins;       /* This is 1 if the job has twins. */
    uint64_t vouched_steps; /* This many steps rest on a vouched key alone. */
    /* This many of the last stored steps are not delivered, since they wait for a second key. */
    uint64_t withheld_steps;
    /* The operator is told the name of the job's owner, or else the first digits of its key. */
    struct gm_bytes owner;
};
enum { GM_JOBS_LISTED_MAX = 2048, GM_JOB_PREFIX_DIGITS_MIN = 4 };
/* Returns whether the text is the job's name or a prefix of its id in hex. An empty text never
   matches. */
bool gm_job_matches(struct gm_bytes text, const uint8_t id[static GM_ID_BYTES], const char *name);
struct gm_msg_job_list {
    /* Only jobs that match this text (gm_job_matches) are listed. Empty matches all. */
    struct gm_bytes match;
    uint64_t running, own; /* With 1, these list only running jobs, and only the sender's own. */
};
struct gm_msg_job_listed {
    struct gm_bytes jobs; /* These are the 16-byte ids of the newest jobs, oldest first. */
};
struct gm_msg_cancel {
    uint8_t job[GM_ID_BYTES];
};
/* As a step number, this selects the stored state with the lowest validation loss. */
#define GM_STATE_BEST (UINT64_MAX - 1)
struct gm_msg_state_ask {
    uint8_t job[GM_ID_BYTES];
    /* The state before this step is wanted. UINT64_MAX selects the newest, and GM_STATE_BEST the
       best. */
    uint64_t step;
};
struct gm_msg_fetched {
    uint8_t job[GM_ID_BYTES];
    uint64_t step; /* This is the step of STATE_INFO. */
};
struct gm_msg_state_info {
    uint64_t step;
    uint8_t recipe[GM_ROOT_BYTES];
    /* Each tensor of the state has a 32-byte Merkle root here, parameters first. */
    struct gm_bytes roots;
    uint8_t manifest[GM_ROOT_BYTES]; /* This is the base model's manifest, as in SUBMIT. */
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
    /* WORKER_ASK can list this many workers. It is 0 unless the broker's own key asks. */
    uint64_t known;
};
struct gm_msg_worker_ask {
    /* The reply describes the worker with the next key after this one. All zeros select the
       first. */
    uint8_t after[GM_KEY_BYTES];
};
/* Describes one worker to the operator. Amounts of work are in floating-point operations. */
struct gm_msg_worker_info {
    uint8_t key[GM_KEY_BYTES]; /* The key is all zeros if there are no more workers. */
    uint64_t house;
    /* This many devices are connected now. The claimed memory and speed below are theirs. */
    uint64_t slots;
    uint64_t memory_bytes, flops_per_s;
    /* These were proven by audited benchmarks, for all of the worker's devices together. */
    uint64_t proven_memory_bytes, proven_flops_per_s;
    uint64_t verified, held, released,
        /* The last three are the pay that is in escrow, was released, and was lost by a ban or by
           cheating. */
        voided;
    uint64_t banned_unix_ms; /* The time is 0 if the worker is not banned. */
    struct gm_bytes why;     /* This text gives the reason for a ban. */
    /* A connected worker reports its version and any problem in these texts. */
    struct gm_bytes version, trouble;
    /* These texts are the worker's label and its reason for leaving, which is empty while it is
       connected. */
    struct gm_bytes label, farewell;
    /* These say how long the worker was connected and computing, and when it was last seen
       (broker/devices/attendance.h). */
    uint64_t connected_ms, computing_ms, seen_unix_ms;
    uint64_t dropped; /* leases that ended without a result */
    /* This JSON has the fields "activity", "activity_why" and "machines" of /v1/workers. */
    struct gm_bytes machines;
    struct gm_bytes name; /* This is the member's name, and may be empty. */
};

struct gm_msg_curve_ask {
    uint8_t job[GM_ID_BYTES];
    uint64_t first; /* The loss curve is wanted from this step on. */
};
/* A federated job has no training loss. This NaN in its place marks a round that trained nothing,
   so the mark is stored, undone and moved with the curve. */
#define GM_LOSS_LOST_ROUND (UINT32_MAX - 1)
struct gm_msg_curve {
    /* Each step from the requested one on, as many as fit, has its mean loss and the validation
       loss before it. Both are little-endian f32, and NaN where there is none. */
    struct gm_bytes points;
};
struct gm_msg_page_ask {
    uint8_t job[GM_ID_BYTES];
};
enum { GM_PAGE_BYTES_MAX = 1 << 19 };
struct gm_msg_page {
    struct gm_bytes json; /* This is the JSON of /v1/curves/JOB, without the workers' labels. */
};
struct gm_msg_explain_ask {
    struct gm_bytes what; /* a job's or a lease's id, or a worker's key */
};
struct gm_msg_explain {
    /* The text has one sentence on each line, and may quote untrusted peers. */
    struct gm_bytes text;
};
struct gm_msg_offer_ask {
    /* The reply describes the next device after this key and slot. All zeros select the first. */
    uint8_t key[GM_KEY_BYTES];
    uint64_t slot;
};
struct gm_msg_offer {
    uint8_t key[GM_KEY_BYTES]; /* The key is all zeros if there are no more devices. */
    uint64_t slot;
    struct gm_bytes name; /* text */
    uint64_t profiles, memory_bytes, flops_per_s;
    /* These are 0 if the device has never proven its capacity. */
    uint64_t proven_memory_bytes, proven_flops_per_s, proven_unix_ms;
    uint64_t price_min; /* The device takes no task below this price, whose unit is as in TERMS. */
    /* These count the worker's tasks that were completed, and those leased but not completed. */
    uint64_t accepted, dropped;
    struct gm_bytes sites; /* This describes the worker's private datasets, as in HELLO. */
    uint64_t native;       /* This is the profile of the device's tensor cores, as in HELLO. */
    /* The device may also use this much host memory, as in LEASE_ASK. */
    uint64_t host_memory_bytes;
    struct gm_bytes member; /* This is the member name of the worker's key, and may be empty. */
    /* These are the claimed step times of the reference jobs, as in HELLO. */
    uint64_t lora_step_us, qlora_step_us;
    /* This many devices, including this one, can share a segment. 0 means one. */
    uint64_t group_devices;
    uint64_t activity; /* enum gm_activity */
};
struct gm_msg_job_audit_ask {
    uint8_t job[GM_ID_BYTES];
};
/* Counts how a job's results have been checked since it began. It covers the results of untrusted
   workers in tasks with exact arithmetic. */
struct gm_msg_job_audit {
    uint8_t job[GM_ID_BYTES];
    uint64_t results; /* The broker gave a receipt for this many results. */
    uint64_t accepted;
    uint64_t audits;    /* This many audit challenges were answered correctly. */
    uint64_t full_sets; /* This many of those audits covered every record of the task's trace. */
    uint64_t tiles;     /* The audits recomputed this many tiles. */
    uint64_t replays;   /* A trusted worker reproduced this many whole results. */
    uint64_t replicas;  /* A second untrusted worker reproduced this many whole results. */
    uint64_t wrong;  /* This many results were proven wrong, by an audit or by recomputing them. */
    uint64_t silent; /* This many audit challenges got no valid answer. */
    /* The next four counts are the random samples of results that would have been accepted without
       a replay. They give the confidence bounds of docs/internals/audits.md. */
    /* These count the randomly drawn replays that matched, and those that did not. */
    uint64_t drawn, drawn_wrong;
    /* These count the sampled tiles of audits that passed, and of audits that failed. */
    uint64_t sampled, sampled_wrong;
    /* The remaining counts are of the steps that providers ran in segments. The counts above leave
       these steps out, except `wrong` and `silent`. */
    uint64_t segment_steps;
    uint64_t segment_audits;    /* This many steps passed an audit. */
    uint64_t segment_audit_ppm; /* Each step's update was audited with at least this probability. */
    uint64_t segment_replayed;  /* A second worker committed the same hashes for this many steps. */
    /* This many steps were drawn for a replay when no worker was available for it. */
    uint64_t segment_unreplayed;
    uint64_t zero_audits; /* Shard or segment audits that found mostly zeros, causing a replay. */
};
struct gm_msg_kept_ask {
    uint8_t job[GM_ID_BYTES];
};
/* Lists the accepted gradient results of one step whose state is still stored, so that the buyer
   can recompute them. */
struct gm_msg_kept {
    uint64_t step;
    /* Each entry has GM_KEPT_BYTES: the shard's number, little-endian, and the hash of its
       attestation. They are ordered by shard. */
    struct gm_bytes results;
};
struct gm_msg_result_ask {
    uint8_t job[GM_ID_BYTES];
    uint64_t step, shard;
};
struct gm_msg_result {
    struct gm_bytes attestation; /* This is the worker's signed token. */
};

/* Supplies the data for one step of a fed job. The sender must have uploaded the feed's blobs. The
   message is idempotent. */
struct gm_msg_feed {
    uint8_t job[GM_ID_BYTES];
    uint64_t step;
    uint8_t feed[GM_FEED_BYTES];
    /* If the feed was made from the previous step's generated answers, this is their hash.
       Otherwise it is all zeros. */
    uint8_t after[GM_ROOT_BYTES];
};
/* The buyer sends this in place of the feed of `step`, and may repeat it. It ends the running
   segment, so that the weights are uploaded; a segment that has just begun ignores that. */
struct gm_msg_feed_halt {
    uint8_t job[GM_ID_BYTES];
    uint64_t step;
    uint8_t after[GM_ROOT_BYTES]; /* This is the hash of the previous step's generated answers. */
    uint64_t ends_job; /* If this is 1, the job ends here unless those answers are replaced. */
};
struct gm_msg_feeds_ask {
    uint8_t job[GM_ID_BYTES];
    /* This step's generated answers are wanted. A step beyond the last feed selects the last. */
    uint64_t step;
};
struct gm_msg_feeds {
    /* The job has this many feeds. The count falls if answers turn out to be false. */
    uint64_t count;
    /* This names the blob of answers, or is all zeros if it has not arrived. */
    uint8_t answers[GM_ROOT_BYTES];
    uint64_t wanted; /* This is 1 if the job would take another feed now. */
    uint64_t over;   /* This is 1 if the job has ended, and is not being rechecked. */
};

#endif
