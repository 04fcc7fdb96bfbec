/* Inside the worker's decisions. */
#ifndef GM_WORKER_WORKER_STATE_H
#define GM_WORKER_WORKER_STATE_H

#include "foundations/base/retry.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_challenge.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_receipt.h"
#include "roles/worker/worker.h"

/* A lease whose result is with the broker. */
struct gm_worker_pending {
    uint8_t lease[GM_ID_BYTES];
    uint64_t ask_ms; /* when its verdict is asked for next */
    uint32_t tries;
};

/* The evidence for a segment's queries, by their numbers: kept <= delivered <= made <= count. */
struct gm_worker_evidence {
    uint32_t count, made, delivered;
    uint32_t kept;         /* the first that is still in memory */
    uint64_t kept_bytes;   /* from there on */
    uint64_t all_bytes;    /* ever made */
    struct gm_buf queries; /* the encodings of those that are not made yet */
    struct gm_query next;  /* the first of these; points into them */
    struct gm_buf blobs;   /* a struct gm_worker_answer for each that was made */
    enum { GM_EVIDENCE_ANNOUNCE, GM_EVIDENCE_UPLOAD, GM_EVIDENCE_CONFIRM } stage; /* of the next */
    bool under_way;
    uint64_t retry_ms; /* nothing is sent before then */
    struct gm_message tell;
};

/* The lease, if it is a segment. Steps are counted from its first. */
struct gm_worker_segment {
    bool active;
    uint64_t number;                /* of `run` */
    struct gm_segment terms;        /* points into the worker's `task` */
    struct gm_worker_opened opened; /* without a recipe until then */
    struct gm_diloco_run run;       /* of DiLoCo, once it is opened; otherwise its count is 0 */
    struct gm_step_input input; /* of a fed job's next step; without a feed until that has come */
    uint32_t answer_count;      /* of its queries, those for answers */
    uint64_t hungry_ms;         /* since when it has waited for that */

    enum { GM_DOES_NOTHING, GM_DOES_STEP, GM_DOES_EVIDENCE } device;
    uint64_t retry_ms; /* the device is given nothing before then */
    bool ending;       /* no further step is begun */
    bool finished;     /* the broker wants no more steps */
    bool too_slow;     /* the replica would not be whole by the worker's due_ms */
    bool diverged;
    bool uploads;                       /* there is a state or a result to send */
    struct gm_segment_head head;        /* of the steps that were computed */
    uint64_t step_bytes;                /* that one step's input holds */
    uint32_t devices_max, device_count; /* that the broker allows; that computed the last step */
    uint64_t first_ns, busy_ns;
    uint64_t stepped_ns, longest_ns; /* of a replica: when its last step ended; the slowest one */

    uint32_t stored;                     /* steps that the broker has acknowledged */
    struct gm_segment_head stored_head;  /* after them */
    uint8_t nonce[GM_TOKEN_NONCE_BYTES]; /* of the last of them */
    struct gm_buf commits;               /* of the others */
    struct gm_buf last;                  /* the commit of the last stored step */
    struct gm_buf results, token;        /* of COMMIT */
    bool committing;                     /* one is under way */
    uint64_t commit_ms;                  /* when the last one was sent */
    uint64_t commit_retry_ms;            /* none is sent before then */
    uint64_t heard_ms;                   /* when the broker last answered a question */
    uint64_t renewed_ms; /* The broker has last stored a step, or was last away, at this time. */
    bool more;           /* as COMMITTED says it */

    struct gm_worker_evidence evidence;
    bool state_sent;
    bool repeated; /* everything was uploaded a second time */
};

struct gm_worker {
    struct gm_worker_config config;
    enum gm_worker_phase phase;
    enum gm_worker_phase next; /* after RESTING, or what RELEASING leads to */
    bool draining;
    bool suspended;  /* the owner wants the machine: nothing new is begun */
    bool keeps;      /* while it is suspended: the lease that is held may be finished */
    bool gives_back; /* The owner's word is SUSPEND, LEAVE or YIELD, so the device is closed. */
    bool yields;     /* The word has been YIELD since `yield_ms`. */
    bool is_wanted; /* The word is LEAVE or YIELD, so the owner uses the device, perhaps briefly. */
    uint64_t yield_ms;
    bool has_turn;
    struct gm_worker_turn turn; /* as it was when it went, if it did */
    bool lost;                  /* the device is */
    uint32_t open_failures;     /* So many attempts in a row have not opened the device. */
    char unopened[GM_WORKER_HINDRANCE_SIZE];
    uint64_t now_ms;
    uint64_t price_min; /* This is the greater of the config's and the one that was heard last. */
    uint64_t due_ms;    /* as it was heard last */
    uint64_t resume_ms; /* RESTING until then */
    uint32_t failures;  /* in a row: the next wait grows with them */
    uint32_t failed_tasks;  /* likewise */
    uint64_t rest_ms;       /* before the next lease is asked for, because of them */
    uint32_t rests_percent; /* of the device, as it was heard last */
    uint64_t done_count, returned_count;
    uint64_t number; /* of the question, run or upload that is out */

    uint64_t beat_ms;                /* when the last one went out */
    bool beating;                    /* one is on its way */
    bool beat_missed;                /* the last one got no answer */
    uint8_t beat_lease[GM_ID_BYTES]; /* what it was sent for: its answer says nothing of another */

    bool asking; /* `request` waits for its lease and must be asked again */
    uint8_t request[GM_ID_BYTES];
    char declined[GM_WIRE_TEXT_MAX]; /* why the broker gave no lease last, as it was said */
    char hindrance[GM_WORKER_HINDRANCE_SIZE]; /* see gm_worker_hindrance */
    struct gm_lease_token lease;              /* the running one */
    uint64_t lease_ns;                        /* when it came: the attestation's nonce time */
    uint64_t release_reason;
    bool unwanted;                  /* the owner's limits or policy do not allow the lease */
    struct gm_policy_deal deal;     /* what it was offered as */
    const char *command;            /* that is asked whether it is taken; NULL: none */
    struct gm_buf task;             /* its encoding */
    struct gm_capacity_shape chain; /* of a proof of capacity; else zero */
    struct gm_worker_base base;
    bool by_processor;             /* not by the device */
    struct gm_worker_outputs late; /* that nobody waits for */
    struct gm_buf lease_token;
    struct gm_buf attestation;
    struct gm_buf roots;
    struct gm_buf receipt;
    struct gm_buf challenge; /* empty: the result is not audited */
    struct gm_buf answer;    /* the signed token */
    struct gm_buf keep;      /* a verdict */
    struct gm_worker_segment segment;
    uint32_t pending_count;
    struct gm_worker_pending pending[GM_WORKER_PENDING_MAX]; /* oldest first */
    uint8_t settling[GM_ID_BYTES];                           /* of SETTLING */
    struct gm_message ask; /* the question that is out, for repeating it */
    struct gm_error fault; /* why there will be no proof, as far as is known */
    char text[GM_ERROR_TEXT_SIZE];
};

/* The questions: each fills worker->ask. */
void gm_worker_ask_hello(struct gm_worker *worker);
void gm_worker_ask_lease(struct gm_worker *worker);
void gm_worker_ask_attest(struct gm_worker *worker);
void gm_worker_ask_answer(struct gm_worker *worker);
void gm_worker_ask_verdict(struct gm_worker *worker);
void gm_worker_ask_uploaded(struct gm_worker *worker);
void gm_worker_ask_release(struct gm_worker *worker);

/* Checks a lease against what this worker knows and takes it: signature by the pinned broker, made
   for this key, and the task it names is the task that came with it. */
enum gm_status gm_worker_lease_take(struct gm_worker *worker, const struct gm_msg_lease *message,
                                    const struct gm_worker_event *event,
                                    struct gm_error *err) GM_MUST_USE;
/* The owner's policy (worker_deal.c): runs the lease that came, or gives it back; the latter also
   when his command says so. */
void gm_worker_deal_judge(struct gm_worker *worker, const struct gm_worker_event *event,
                          struct gm_worker_actions *out);
void gm_worker_deal_leave(struct gm_worker *worker, const char *why,
                          const struct gm_worker_event *event, struct gm_worker_actions *out);
/* Declines the lease of a TASK_FAILED that the owner's limits or program have caused. */
void gm_worker_deal_failed(struct gm_worker *worker, const struct gm_worker_event *event,
                           struct gm_worker_actions *out);
/* Returns why the device declined a lease, while the broker withholds that job, or else "". */
const char *gm_worker_refusal(const struct gm_worker *worker);
/* The receipt is the pinned broker's, for this statement under the lease. Without one for its
   attestation the worker uploads nothing, since only that proves who computed first; the one for
   its answer proves that it was not silent. */
enum gm_status gm_worker_receipt_check(const struct gm_worker *worker, struct gm_bytes token,
                                       const struct gm_hash *statement,
                                       struct gm_error *err) GM_MUST_USE;
/* The challenge is for this attestation, has the nonce to which the broker had committed, and asks
   for no more than the rules allow: everything that an audit asks for follows from it, so a broker
   that could choose it would choose what it likes. */
enum gm_status gm_worker_challenge_check(const struct gm_worker *worker, struct gm_bytes token,
                                         const struct gm_hash *attestation,
                                         const struct gm_hash *committed,
                                         struct gm_error *err) GM_MUST_USE;
/* Signs that these bytes are the answer to the challenge. */
enum gm_status gm_worker_answer_sign(struct gm_worker *worker,
                                     const struct gm_worker_answer *answer, uint64_t unix_s,
                                     struct gm_error *err) GM_MUST_USE;
/* Replaces what the buffer held; false: there is no memory. */
bool gm_worker_buf_set(struct gm_buf *buf, struct gm_bytes bytes, size_t limit_bytes);
/* Signs what has been computed under the lease so far. */
enum gm_status gm_worker_sign(const struct gm_worker *worker, const struct gm_worker_done *done,
                              uint64_t unix_s, struct gm_buf *out,
                              struct gm_error *err) GM_MUST_USE;
/* The same as the lease's last word, which joins the chain of the worker's statements. */
enum gm_status gm_worker_attest(struct gm_worker *worker, const struct gm_worker_done *done,
                                uint64_t unix_s, struct gm_error *err) GM_MUST_USE;

/* Closing and opening the device (worker_device.c). */
void gm_worker_device_opened(struct gm_worker *worker, const struct gm_worker_event *event,
                             struct gm_worker_actions *out);
void gm_worker_device_missing(struct gm_worker *worker, const struct gm_worker_event *event,
                              struct gm_worker_actions *out);
/* Notes why a device that is not lost cannot be opened, and waits before the next attempt. */
void gm_worker_device_await(struct gm_worker *worker, const char *why,
                            const struct gm_worker_event *event);
/* Notes the owner's word if the event is one, also after the worker has ended. */
void gm_worker_word_note(struct gm_worker *worker, const struct gm_worker_event *event);
/* Returns whether a parked segment keeps its new steps to itself until it has its device again. */
bool gm_worker_withholds_steps(const struct gm_worker *worker);
/* After every event: gives the lease back if YIELD has waited for it long enough, or if it has been
   parked for too long. */
void gm_worker_yield_limit(struct gm_worker *worker, const struct gm_worker_event *event,
                           struct gm_worker_actions *out);
/* After every event: closes the device if the owner wants it and no lease needs it. */
void gm_worker_device_give_back(struct gm_worker *worker, struct gm_worker_actions *out);

/* Verdicts that come later (worker_settle.c): notes the lease; the one that is due, else NULL; what
   the broker said of the one that was asked for last, `over` when that is all it will say. */
void gm_worker_pending_add(struct gm_worker *worker, const uint8_t lease[static GM_ID_BYTES]);
const struct gm_worker_pending *gm_worker_pending_due(const struct gm_worker *worker);
/* How long a lease may be waited for before one is due. */
uint64_t gm_worker_pending_wait_ms(const struct gm_worker *worker);
void gm_worker_pending_heard(struct gm_worker *worker, bool over);

/* A proof instead of tasks (worker_prove.c): begins; notes what the event says of how it will end;
   whether a question that was lost is asked again, as a broker that was started anew answers it,
   while one that was silent for long does not; whether the verdict is still waited for. */
void gm_worker_prove(struct gm_worker *worker, const struct gm_worker_event *event,
                     struct gm_worker_actions *out);
void gm_worker_proof_note(struct gm_worker *worker, const struct gm_worker_event *event);
bool gm_worker_proof_repeats(const struct gm_worker *worker, const struct gm_worker_event *event);
bool gm_worker_proof_waits(const struct gm_worker *worker);

/* Segments (worker_segment.c): takes the one in worker->task. */
enum gm_status gm_worker_segment_take(struct gm_worker *worker, struct gm_error *err) GM_MUST_USE;
void gm_worker_segment_fini(struct gm_worker_segment *segment);
/* Any of the events that only segments have. */
void gm_worker_segment_heard(struct gm_worker *worker, const struct gm_worker_event *event,
                             struct gm_worker_actions *out);
/* The device has failed at something. False: the lease cannot go on. */
bool gm_worker_segment_survives(struct gm_worker *worker, const struct gm_worker_event *event,
                                struct gm_worker_actions *out);
/* After every event: begins whatever is due. */
void gm_worker_segment_advance(struct gm_worker *worker, const struct gm_worker_event *event,
                               struct gm_worker_actions *out);
/* What the log says when the owner's pause has to wait for the broker. */
const char *gm_worker_suspension_text(const struct gm_worker *worker);
/* Of an opened one. */
bool gm_worker_segment_lacks_feed(const struct gm_worker_segment *segment);
/* Whether the broker asks for the answers to its steps. */
bool gm_worker_segment_answers(const struct gm_worker_segment *segment);
/* Whether a RUNNING segment has nothing left to compute, for steps or for audits. */
bool gm_worker_segment_is_computed(const struct gm_worker *worker);
/* Whether a suspended worker keeps an unfinished replica, or its replay, to go on with it later. */
bool gm_worker_replica_waits(const struct gm_worker *worker);
/* Whether the lease has steps that would be lost with it. */
bool gm_worker_segment_has_steps(const struct gm_worker *worker);
/* Whether a worker that drains still waits for a broker that is away. */
bool gm_worker_segment_waits(const struct gm_worker *worker);
/* What is attested of the steps so far. */
struct gm_worker_done gm_worker_segment_done(const struct gm_worker *worker, uint64_t now_ns);

/* The time that a replica needs (worker_pace.c). Estimates it by the benchmark, if it is new. */
void gm_worker_pace_guess(struct gm_worker *worker);
/* After each step. False: there are too few yet to go by. */
bool gm_worker_pace_measure(struct gm_worker *worker, uint64_t now_ns);
bool gm_worker_pace_suffices(const struct gm_worker *worker);
/* Notes that the replica goes back for lack of time, and writes why. */
enum { GM_WORKER_MISSED_SIZE = 128 };
void gm_worker_pace_missed(struct gm_worker *worker, char out[static GM_WORKER_MISSED_SIZE]);
/* Before the first step. True: the lease is a replica that would not fit, and has gone back. */
bool gm_worker_pace_declines(struct gm_worker *worker, const struct gm_worker_event *event,
                             struct gm_worker_actions *out);

/* Its commits (worker_commit.c). `urgent`: the steps are not to wait for company. */
void gm_worker_commit_advance(struct gm_worker *worker, bool urgent,
                              const struct gm_worker_event *event, struct gm_worker_actions *out);
/* REPLY or UNREACHED. */
void gm_worker_commit_heard(struct gm_worker *worker, const struct gm_worker_event *event,
                            struct gm_worker_actions *out);
/* Removes bytes from the front. */
void gm_worker_buf_shift(struct gm_buf *buf, size_t size_bytes);

/* Its evidence (worker_evidence.c). Decodes `next`, if there is one; returns its encoded size. */
size_t gm_worker_evidence_peek(struct gm_worker_evidence *evidence);
/* EVIDENCE_MADE, EVIDENCE_REPLY or EVIDENCE_SENT. */
void gm_worker_evidence_heard(struct gm_worker *worker, const struct gm_worker_event *event,
                              struct gm_worker_actions *out);
void gm_worker_evidence_advance(struct gm_worker *worker, struct gm_worker_actions *out);
/* The broker has lost a blob. False: everything was sent twice already. */
bool gm_worker_evidence_repeat(struct gm_worker *worker);

/* Moving between phases (worker_move.c). One line for the log: */
void gm_worker_say(struct gm_worker *worker, struct gm_worker_actions *out, const char *text);
/* The same of what is no trouble. */
void gm_worker_mention(struct gm_worker *worker, struct gm_worker_actions *out, const char *text);
/* Returns the worker's phase, or while it rests the one that follows. */
enum gm_worker_phase gm_worker_phase_due(const struct gm_worker *worker);
/* The question in worker->ask goes out. */
void gm_worker_put(struct gm_worker *worker, struct gm_worker_actions *out);
void gm_worker_end(struct gm_worker *worker, struct gm_worker_actions *out, enum gm_status status,
                   const char *text);
void gm_worker_enter(struct gm_worker *worker, enum gm_worker_phase phase,
                     const struct gm_worker_event *event, struct gm_worker_actions *out);
/* Waits, longer after every failure in a row and no less than the broker asks, then goes to `next`.
 */
void gm_worker_rest(struct gm_worker *worker, enum gm_worker_phase next, uint64_t asked_ms,
                    const struct gm_worker_event *event);
/* The lease no longer counts: whatever runs for it stops, and the worker asks for another. */
void gm_worker_lease_lost(struct gm_worker *worker, const struct gm_worker_event *event,
                          struct gm_worker_actions *out, const char *text);
void gm_worker_lease_release(struct gm_worker *worker, enum gm_release_reason reason,
                             enum gm_worker_phase next, const char *text,
                             const struct gm_worker_event *event, struct gm_worker_actions *out);

/* Answers (worker_reply.c). The text of an ERROR for the log; true: asking again is of no use. */
bool gm_worker_error_read(const struct gm_msg_error *error, char text[static GM_ERROR_TEXT_SIZE]);
/* One came, or will not come. */
void gm_worker_reply_take(struct gm_worker *worker, const struct gm_worker_event *event,
                          struct gm_worker_actions *out);
void gm_worker_reply_miss(struct gm_worker *worker, const struct gm_worker_event *event,
                          struct gm_worker_actions *out);
/* A broker that is away must not keep a draining worker from ending: the lease is given back if it
   can be. */
void gm_worker_drain_give_up(struct gm_worker *worker, const struct gm_worker_event *event,
                             struct gm_worker_actions *out);

#endif
