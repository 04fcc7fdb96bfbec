/* What a worker decides: a pure function of state, event and time. It asks for a lease, runs it,
   commits to the result, uploads it, and asks again; it says how long to wait and when to give up.
   The runner does what it is told and reports back; a simulation does the same without a network.

   It has one lease at a time, and one question to the broker; heartbeats go beside. Each device has
   two of these, so that it can compute for one of them while the other uploads: they take turns.
   Who has the turn asks for a lease, and has the device until its result no longer needs it. What
   belongs to the device goes along with the turn, and else they share nothing but the key.

   After SUSPEND, LEAVE or YIELD, the device is closed as soon as no lease needs it, and uploads go
   on from RAM. It is opened again only after RESUME. A segment that would be lost with the device
   is parked instead: it waits in RAM for as long as its lease stands. */
#ifndef GM_WORKER_WORKER_H
#define GM_WORKER_WORKER_H

#include "foundations/tensors/task.h"
#include "foundations/trust/key.h"
#include "foundations/trust/token/token.h"
#include "networking/message/message.h"
#include "roles/limits/policy.h"
#include "roles/worker/worker_segment.h"
#include "verification/proof/capacity/capacity.h"

enum {
    GM_WORKER_RANDOM_BYTES = 32,
    GM_WORKER_KEEP_MAX = 3,
    GM_WORKER_HINDRANCE_SIZE = 256,
    GM_WORKER_KEEP_ANSWERED = 2, /* the place of the receipt for an answer */
    GM_WORKER_PENDING_MAX = 64,  /* leases whose verdict is still to come */
};

/* What the device is, and what it is worth. */
struct gm_worker_offer {
    char name[96];               /* for people */
    uint8_t device[GM_ID_BYTES]; /* gm_device_mark */
    uint64_t thread_count;
    uint64_t memory_bytes, host_memory_bytes;
    uint64_t segment_bytes; /* of host memory for held states and evidence; 0: no segments */
    uint64_t flops_per_s, native_flops_per_s, lora_step_us, qlora_step_us;
    uint64_t profiles; /* a set (message/message.h) */
    uint64_t native;   /* as HELLO says it */
};

/* What a step of a DiLoCo job's replicas takes: as measured, and until then by the benchmark. */
struct gm_worker_pace {
    struct gm_hash recipe;
    double step_s;
};

/* Of a lease's job, as LEASE has them. */
struct gm_worker_base {
    struct gm_hash first, manifest;
};

/* A device that is OPENING may or may not be open, so it is neither used nor taken for closed. */
enum gm_worker_device { GM_WORKER_OPEN, GM_WORKER_CLOSED, GM_WORKER_OPENING };

/* What goes with a device from one to the other. */
struct gm_worker_turn {
    struct gm_worker_offer offer;
    enum gm_worker_device device;
    uint32_t losses;                     /* of the device in a row, without a result in between */
    bool greeted;                        /* the broker has heard hello */
    bool house;                          /* and says that this worker is its own */
    uint32_t rests_percent;              /* as it was when hello was said */
    struct gm_policy_deal taken;         /* the last one that the log names */
    uint64_t heartbeat_ms;               /* between two; the broker says it */
    uint8_t instance[GM_TOKEN_ID_BYTES]; /* of this process: the chain of its statements */
    uint64_t sequence;
    struct gm_hash previous;
    uint8_t continues[GM_ID_BYTES]; /* the segment whose last state the device holds, or zero */
    uint64_t segments_from_ms;      /* it asks for none before then: one did not fit its memory */
    uint64_t idle_from_ms; /* it is not lent to another slot's segment before then (group.h) */
    struct gm_worker_pace pace;
    uint32_t other_slot;    /* as HELLO_OK has said it; 0: it has the one that it asked for */
    bool crowded;           /* it has none, because clones use all the slots of its key */
    uint64_t missed_ms;     /* when it last returned a replica for lack of time; 0: never */
    uint64_t void_since_ms; /* see gm_worker_void_since_ms */
    uint64_t failed_ms;     /* when `failure` happened */
    char failure[GM_WORKER_HINDRANCE_SIZE]; /* why its last task failed; "" after a result */
    /* The device last declined a lease at this time and for this reason, unless that is empty. */
    uint64_t refused_ms;
    char refusal[GM_WORKER_HINDRANCE_SIZE];
    /* The policy's program has failed so often in a row, and last at this time in this way. */
    uint32_t command_failures;
    uint64_t command_failed_ms;
    char command_failure[GM_WORKER_HINDRANCE_SIZE];
};

/* A challenge that the device asks for itself. */
struct gm_worker_proof {
    enum gm_capacity_kind kind;
    uint64_t seconds;
    struct gm_capacity_shape chain; /* what gm_capacity_shape_for gives for these and the offer */
};

struct gm_worker_config {
    const struct gm_key *key; /* not owned */
    struct gm_key_public broker;
    const char *software; /* "gradmill" */
    const char *version;  /* "0.1.0"; neither is owned */
    const char *build;    /* the version in HELLO; not owned; may be NULL */
    const char *label;    /* for the operator; likewise */
    uint64_t end_ms;      /* The process exits at this monotonic time, unless it is 0. */
    uint32_t slot;        /* of the key: which of its devices this decides for... */
    uint32_t slot_first;  /* ...and which is the worker's first */
    struct gm_worker_offer offer;
    uint64_t group;                 /* as LEASE_ASK has it */
    uint64_t wait_ms;               /* how long a lease request may wait at the broker */
    uint64_t price_min;             /* nano-credits for a TFLOPS-hour: no task for less */
    uint64_t upload_bytes_per_s;    /* as LEASE_ASK has it */
    bool paid_only;                 /* no unpaid task from a broker that has a price */
    const struct gm_policy *policy; /* what it takes besides; not owned; NULL: anything */
    struct gm_bytes sites;          /* as LEASE_ASK has them; not owned */
    struct gm_bytes sites_told;     /* the same in HELLO */
    bool second;                    /* waits for its turn at first */
    /* This text says why the device could not be opened, or is NULL. START does not log it. */
    const char *unopened;
    /* Asked for instead of tasks. The worker ends when it is judged, with the reason if it was not
       accepted; drained or suspended before that, GM_OK. NULL: tasks. Not owned. */
    const struct gm_worker_proof *proof;
    /* What gm_worker_unsettled gave of an earlier process; needed by gm_worker_new alone. */
    struct gm_bytes unsettled;
};

enum gm_worker_phase {
    GM_WORKER_GREETING,  /* hello */
    GM_WORKER_ASKING,    /* lease_ask */
    GM_WORKER_RUNNING,   /* the task computes */
    GM_WORKER_ATTESTING, /* attest */
    GM_WORKER_ANSWERING, /* the runner makes the answer to a challenge */
    GM_WORKER_PLEDGING,  /* answer: the signed name of its bytes */
    GM_WORKER_UPLOADING, /* the runner sends blobs */
    GM_WORKER_REPORTING, /* uploaded */
    GM_WORKER_RELEASING, /* release */
    GM_WORKER_SETTLING,  /* verdict_ask: of an earlier lease */
    GM_WORKER_WAITING,   /* for its turn */
    GM_WORKER_RESTING,   /* until resume_ms, then `next` */
    GM_WORKER_SUSPENDED, /* the owner wants the machine */
    GM_WORKER_REOPENING, /* the device was lost or closed, and is opened again */
    GM_WORKER_ENDED,
};

enum gm_worker_event_kind {
    GM_WORKER_START,
    GM_WORKER_TICK,            /* time passed: about every 100 ms */
    GM_WORKER_REPLY,           /* the broker answered the question; ERROR included */
    GM_WORKER_UNREACHED,       /* it did not: status says why; the question may have arrived */
    GM_WORKER_HEARTBEAT_REPLY, /* the same for heartbeats */
    GM_WORKER_TASK_DONE,
    GM_WORKER_TASK_FAILED,   /* status, text; GM_UNAVAILABLE: the device is lost */
    GM_WORKER_ANSWER_READY,  /* answer */
    GM_WORKER_ANSWER_FAILED, /* status, text; GM_UNAVAILABLE: the device is lost */
    GM_WORKER_ANSWER_SICK,   /* text: the worker's own check found its result wrong */
    GM_WORKER_UPLOAD_FREE,   /* what is uploaded is no longer on the device */
    GM_WORKER_UPLOAD_DONE,
    GM_WORKER_UPLOAD_FAILED,  /* likewise */
    GM_WORKER_DEVICE_OPENED,  /* the device is there again: offer, text */
    GM_WORKER_DEVICE_MISSING, /* it is not: status, text; GM_REFUSED: nor will it be */
    GM_WORKER_TURN,           /* gm_worker_takes_turn holds for the free `turn` */
    GM_WORKER_DRAIN,          /* finish the lease, then end */
    GM_WORKER_LAST,           /* keep the lease, and ask for no other */
    GM_WORKER_SUSPEND,        /* give the machine back now */
    GM_WORKER_LEAVE,          /* the same, and nothing more is computed for what is attested */
    GM_WORKER_YIELD,          /* close the device now, or within a minute if an audit is open */
    GM_WORKER_RESUME,
    GM_WORKER_MOVED, /* who answers from now on is another broker of the market */
    /* Of segments (worker_segment.h). */
    GM_WORKER_SEGMENT_OPENED, /* opened */
    GM_WORKER_STEP_DONE,      /* stepped */
    GM_WORKER_EVIDENCE_MADE,  /* answer */
    GM_WORKER_EVIDENCE_REPLY, /* message; NULL if none came */
    GM_WORKER_EVIDENCE_SENT,  /* status, text */
};

/* What a finished task is attested with. */
struct gm_worker_done {
    bool diverged;
    bool has_place; /* DIVERGED: the first tile with NaN or infinity is known */
    uint64_t bad_iteration, bad_op, bad_output, bad_tile;
    struct gm_hash inputs_root;
    struct gm_hash outputs_root;
    struct gm_bytes roots; /* 32 bytes per output */
    bool has_trace;
    struct gm_hash trace_root;
    uint64_t record_count;
    uint64_t flops;
    uint64_t first_kernel_ns;
    uint64_t root_ns;
    uint64_t busy_ns;
};

/* An answer to a challenge, which the runner keeps. */
struct gm_worker_answer {
    struct gm_hash root; /* BLAKE3 of its bytes */
    uint64_t size_bytes;
};

struct gm_worker_event {
    enum gm_worker_event_kind kind;
    uint64_t number; /* REPLY, UNREACHED, TASK_*, ANSWER_*, UPLOAD_*, DEVICE_*: of the action this
                        is about */
    uint64_t now_ns; /* monotonic */
    uint64_t unix_s; /* for tokens */
    uint32_t
        rests_percent;  /* TICK: the share of its time in which the device rests, to keep cool */
    uint64_t due_ms;    /* START, TICK: monotonic; a replica must be whole by then; 0: no limit */
    uint64_t price_min; /* START, TICK: this price applies if it is above that of the config */
    uint8_t random[GM_WORKER_RANDOM_BYTES];
    const struct gm_message *message;      /* REPLY, HEARTBEAT_REPLY; views live for the call */
    const struct gm_worker_done *done;     /* TASK_DONE */
    const struct gm_worker_answer *answer; /* ANSWER_READY */
    const struct gm_worker_offer *offer;   /* DEVICE_OPENED */
    const struct gm_worker_turn *turn;     /* TURN */
    const struct gm_worker_opened *opened;
    const struct gm_worker_stepped *stepped;
    uint64_t other_bytes; /* always: gm_worker_held_bytes of the other worker at the device */
    /* TASK_FAILED: the owner's limits do not allow the lease, and `text` says why. With another
       status than GM_REFUSED the policy's program has failed, and with GM_NOT_FOUND to start. */
    bool declined;
    enum gm_status status; /* UNREACHED, *_FAILED, DEVICE_MISSING */
    const char *text;      /* the same, ANSWER_SICK and DEVICE_OPENED */
};

/* Outputs of a task: `count` from `first` on. */
struct gm_worker_outputs {
    uint64_t first, count;
};

/* What is to be done, all of it. Pointers live until the next step. */
struct gm_worker_actions {
    uint64_t number; /* of ask, run, answer, upload or reopen; what comes back about another is not
                        heard */
    const struct gm_message *ask; /* the question to send; NULL: none */
    uint32_t ask_wait_ms;         /* how long its answer may take */
    bool heartbeat;               /* send one for `lease` */
    bool run;                     /* run `task`, an encoding */
    struct gm_bytes task;
    const char *command; /* of run: is asked first whether the deal is taken, or NULL */
    const struct gm_policy_deal *deal;
    struct gm_capacity_shape chain; /* of run: what its program is, when the size is not 0 */
    struct gm_worker_base base;     /* of run */
    bool by_processor;              /* of run: the machine's processor does it, not the device */
    bool stop;                      /* the running task or upload no longer counts */
    bool answer; /* make the answer to `challenge` about the task that ran last, and check it */
    struct gm_bytes challenge, attestation, lease_token;
    bool upload; /* send the blobs of the task's outputs, and the answer, under `lease` */
    struct gm_worker_outputs late; /* of upload: these last, after EARLY was said of the others */
    struct gm_worker_segment_actions segment;
    bool from_ram; /* of upload: copy the result off the device first, however large it is */
    /* Close the device once its stopped work has ended. With `saves_state`, first copy the
       segment's state to RAM, where a later `upload` finds it. With `parks`, also keep all that
       further steps and evidence need. */
    bool close, saves_state, parks;
    bool reopen;                       /* open the device again */
    bool lost;                         /* of reopen: first give up what is left of it */
    const struct gm_worker_turn *pass; /* the device is free: this is for the one who is WAITING, or
                                          will be; NULL: it is not */
    uint32_t
        partition; /* where there is work, if nothing of the worker's is with this broker; or 0 */
    bool end;      /* close; `status` and `text` say why */
    uint8_t lease[GM_ID_BYTES];
    struct gm_bytes keep[GM_WORKER_KEEP_MAX]; /* tokens worth keeping; empty: none */
    enum gm_status status;
    const char *text; /* one line for the log; NULL: none */
    bool usual;       /* it tells of nothing that is wrong */
};

struct gm_worker;

struct gm_worker *gm_worker_new(const struct gm_worker_config *config); /* NULL without memory */
void gm_worker_free(struct gm_worker *worker);
void gm_worker_step(struct gm_worker *worker, const struct gm_worker_event *event,
                    struct gm_worker_actions *out);
enum gm_worker_phase gm_worker_phase(const struct gm_worker *worker);
/* Whether the worker is to be told TURN, for a turn that nobody has. It either waits for the
   device, or closes it and passes the turn back. */
bool gm_worker_takes_turn(const struct gm_worker *worker, const struct gm_worker_turn *turn);
/* Whether it would close the device for YIELD, but has an audit to answer. */
bool gm_worker_yields_after_audit(const struct gm_worker *worker);
/* Whether it would close the device for YIELD, but waits for a reply that may bring an audit. */
bool gm_worker_yields_after_broker(const struct gm_worker *worker);
/* Returns whether a segment waits in RAM for RESUME. */
bool gm_worker_is_parked(const struct gm_worker *worker);
/* Returns why the last attempt to open the device has failed, or "" if the device is there. */
const char *gm_worker_unopened(const struct gm_worker *worker);
/* Returns how the policy's program fails, if it cannot start or keeps failing, or else "". */
const char *gm_worker_policy_trouble(const struct gm_worker *worker);
/* Returns how many leases it has given back, not counting those that it declined. */
uint64_t gm_worker_returned_count(const struct gm_worker *worker);
/* Returns the slot under which the broker knows the device. */
uint32_t gm_worker_slot(const struct gm_worker *worker);

/* Why its last request brought no task: the broker's reason, or why there was no answer; or "". */
const char *gm_worker_hindrance(const struct gm_worker *worker);
/* Returns why the device's last task has failed, if that was recently, or else "". */
const char *gm_worker_failure(const struct gm_worker *worker);
/* If the broker rests the device, returns since when all its work has been void, and otherwise 0.
 */
uint64_t gm_worker_void_since_ms(const struct gm_worker *worker);
/* What its owner should know of other workers with its key; or "". */
const char *gm_worker_clash(const struct gm_worker *worker);
bool gm_worker_lease_held(const struct gm_worker *worker);
/* It holds a lease, or awaits a verdict. */
bool gm_worker_is_engaged(const struct gm_worker *worker);
/* Of host memory, for its segment. */
uint64_t gm_worker_held_bytes(const struct gm_worker *worker);
/* The replica or evaluation of DiLoCo that it runs; the count is 0 if there is none. */
struct gm_diloco_run gm_worker_run(const struct gm_worker *worker);
/* The segment that the worker runs; the count is 0 if there is none. */
struct gm_worker_running {
    uint8_t job[GM_ID_BYTES];
    enum gm_segment_purpose purpose;
    uint32_t first, count; /* steps */
};
struct gm_worker_running gm_worker_running(const struct gm_worker *worker);
/* Whether it runs a replica that would be lost if it ended now. */
bool gm_worker_in_replica(const struct gm_worker *worker);
/* Appends the leases whose verdict is still to come. */
void gm_worker_unsettled(const struct gm_worker *worker, struct gm_buf *out);
/* Appends those leases, and the one that it holds. */
void gm_worker_awaited(const struct gm_worker *worker, struct gm_buf *out);
/* Any worker of the key may ask for a verdict. This moves the leases for which this one cannot ask
   to the end of `queue`, and takes some from its front if the worker has nothing else to do. */
void gm_worker_unsettled_share(struct gm_worker *worker, struct gm_buf *queue);
/* Leases that ended in an accepted or pending verdict so far. */
uint64_t gm_worker_done_count(const struct gm_worker *worker);

#endif
