/* Inside the runner. */
#ifndef GM_WORKER_SERVER_STATE_H
#define GM_WORKER_SERVER_STATE_H

#include "foundations/trust/merkle/tile.h"
#include "foundations/trust/token/token_folder.h"
#include "roles/inputs/data_sets.h"
#include "roles/inputs/market_source.h"
#include "roles/worker/server/group.h"
#include "roles/worker/server/lane.h"
#include "roles/worker/server/runner.h"
#include "roles/worker/watchdog.h"
#include "training/derive/derive.h"
#include "verification/segment/engine/engine.h"

/* What a lane has to say to the deciding thread. */
struct gm_notice {
    uint32_t slot;
    uint32_t hand; /* of the slot */
    struct gm_worker_event event;
    struct gm_reply reply; /* REPLY, HEARTBEAT_REPLY */
    bool has_reply;
    struct gm_worker_done done; /* TASK_DONE; its roots are read only while that run is the last */
    struct gm_worker_answer answer; /* ANSWER_READY */
    struct gm_worker_offer offer;   /* DEVICE_OPENED */
    struct gm_worker_opened opened;
    uint64_t taken_bytes;             /* SEGMENT_OPENED */
    struct gm_worker_stepped stepped; /* its views hold until the work lane's next job */
    char text[GM_ERROR_TEXT_SIZE];
};

/* An output on its way to the broker. */
struct gm_parcel_tensor {
    struct gm_hash root;
    struct gm_tile_layout layout;
    void *copy; /* row-major; NULL: it is read from the device */
};

/* What came of a task, and what is sent of it (upload.c). */
struct gm_parcel {
    struct gm_parcel_tensor *tensors;
    struct gm_blob_name *blobs; /* of the tensors, and of the answer if there is one */
    size_t tensor_count, blob_count;
    size_t early_count; /* blobs that others wait for: they are the first; 0: it is all the same */
    struct gm_buf answer; /* to the challenge about the result; empty: there was none */
    struct gm_hash answer_root;
    struct gm_state_copy *state; /* of a segment, in the place of the tensors */
    bool altered;                /* a drill */
};

/* A segment's evidence, oldest first, from when it is made until it is not needed (evidence.c). */
struct gm_evidence_list {
    pthread_mutex_t lock;
    struct gm_evidence_blob *first;
};

/* What the work lane has for segments (segment.c). */
struct gm_slot_segment {
    /* These stay for the job's next segment. */
    struct gm_hash name; /* of the recipe; zero: there is none */
    struct gm_recipe job;
    struct gm_recipe_programs job_programs;
    struct gm_recipe recipe; /* what segments run of those two (gm_diloco_inner); views */
    struct gm_recipe_programs programs;
    struct gm_model *model; /* of a fed job, for decoding; else NULL */
    struct gm_local_memory memory;
    struct gm_kept_weights weights; /* of any job; any thread's */
    uint64_t spare_bytes;       /* what the job's segments leave of the memory offered for them */
    uint64_t taken_bytes;       /* of the memory offered for segments, by its tasks and weights */
    bool has_group_room;        /* those include the blocks of a group's lead */
    struct gm_state_copy *last; /* the state after the last segment; NULL: none */

    /* A trusted worker's last outer step stays on the device while it runs that job's segments, if
       `idle_bytes` have room for it. Their garbage would push it out before the next one. */
    struct gm_task_result outer;
    struct gm_hash outer_program;
    uint64_t idle_bytes; /* of the tasks' memory, which the job's segments do not need */

    struct gm_buf encoding;
    struct gm_segment terms;
    struct gm_engine *engine;   /* NULL: no segment is open */
    bool is_parked;             /* The engine is detached, and outlives the device. */
    struct gm_held_step **held; /* one for each of its steps; NULL where none is held */
    uint32_t freed;             /* none is held before this one */
    struct gm_buf results;
};

/* A slot has two of these, which take turns at the device (worker/worker.h). */
struct gm_hand {
    struct gm_slot *slot;
    uint32_t number;
    struct gm_worker *worker; /* the deciding thread's, and what follows */
    bool ended;
    uint64_t leased_ns;      /* since when it holds a lease; 0: it holds none */
    bool copied;             /* there is no more to be read from the device: the ask lane uploads */
    uint64_t given;          /* the work lane's last job for it */
    _Atomic uint64_t halted; /* any thread's: the last such job that no longer counts */
    atomic_bool stop;        /* likewise: nor does what runs or is transferred */
    atomic_bool loaded;      /* likewise: the parcel is in memory, and the ask lane's */
    _Atomic uint64_t
        abandoned; /* as `halted` and `stop`, for a segment's work on the device alone */
    atomic_bool abandon;
    bool in_segment;      /* the deciding thread's, and the next three */
    uint64_t stepped_ns;  /* when its last step ended */
    uint32_t steps;       /* that it has run of it */
    uint64_t taken_bytes; /* as gm_slot_segment has it */
    uint64_t fetch_bytes,
        send_bytes; /* under the runner's lock: the traffic that its lease needs */
    bool declined;  /* the work lane's: the cap or the policy declines the lease */
    struct gm_evidence_list evidence;
    struct gm_parcel parcel; /* until then the work lane's */
    struct gm_transfer transfer;
    struct gm_lane ask_lane;
    struct gm_lane beat_lane;
    struct gm_lane evidence_lane;
};

enum { GM_HANDS = 2, GM_SLOT_PROGRAMS = 4 };

struct gm_slot_program {
    struct gm_hash name;
    struct gm_program *program; /* NULL: none */
};

/* One device at work. Other threads touch what is its work lane's only under `group.lock`. */
struct gm_slot {
    struct gm_runner *runner;
    uint32_t number;
    struct gm_hand hands[GM_HANDS];
    struct gm_worker_turn turn;       /* the deciding thread's */
    bool free;                        /* the same: the turn is nobody's */
    bool rests;                       /* the same: its device is closed, or is about to be */
    bool left;                        /* the same: the device was given up */
    uint64_t worked_ns;               /* the same: when it last held a lease that was not void */
    enum gm_worker_event_kind told;   /* the same: the owner's word */
    enum gm_worker_event_kind wanted; /* under the runner's lock: what it is to be told */
    struct gm_limits_order order;     /* under the runner's lock: why */
    _Atomic uint32_t rests_percent;
    _Atomic uint64_t price_min;
    /* The work lane says here whether it has no open device, and how fast that was found to be. */
    atomic_bool closed;
    _Atomic uint64_t flops_per_s;
    const struct gm_guest *guest;
    struct gm_watchdog watchdog; /* the deciding thread's; it reads the next two */
    _Atomic uint64_t job;        /* of the work lane: serial * GM_HANDS + hand; 0: none */
    struct gm_device_pulse pulse;
    atomic_bool sending;          /* the lanes': one upload at a time, as the line is one */
    atomic_bool reaches_blobs;    /* any thread's: the blob port has answered */
    struct gm_runner_slot device; /* the work lane's, and what follows */
    struct gm_hand *hand;         /* for which it works */
    struct gm_worker_base base;   /* of that hand's lease */
    struct gm_transfer transfer;
    struct gm_market_source source;
    struct gm_device *processor;  /* works in the place of the device; NULL: it does not */
    struct gm_executor *executor; /* NULL: the device is lost */
    struct gm_task_result result; /* of the last task */
    struct gm_buf roots;          /* of that result */
    struct gm_buf answer;         /* to the challenge about it; empty: there was none */
    struct gm_hash answer_root;
    struct gm_hash program; /* of that task */
    uint64_t need_bytes;    /* what the task took on the device */
    bool challenged;        /* once at least: values are kept for the next time */
    enum gm_lie lie;        /* told about it: a drill */
    uint64_t run_count;     /* tasks begun */
    struct gm_slot_program admitted[GM_SLOT_PROGRAMS]; /* the last used first (admit.c) */
    struct gm_slot_segment segment;
    struct gm_slot_group group;
    struct gm_lane work_lane;
};

/* base.c */
struct gm_runner_bases {
    pthread_mutex_t fetching; /* guards the next three */
    struct gm_deriver deriver;
    struct gm_hash refused; /* the manifest that the Hub has failed at last... */
    uint64_t refused_ms;    /* ...then */
    _Atomic(uint64_t) download_bytes, received_bytes; /* of the download under way */
    atomic_bool awaited[GM_SLOTS_MAX];                /* the slot's lease waits for the Hub */
    /* Under the runner's lock: the bases that it has computed with, the newest first, and whether
       that was from the owner's folders or from memory. */
    struct gm_hash used[GM_MODELS_MAX];
    bool elsewhere[GM_MODELS_MAX];
};

/* health.c */
struct gm_runner_health {
    struct gm_lane lane;
    uint64_t checked_ms;         /* the deciding thread's */
    uint64_t reported_ms;        /* the lane's */
    _Atomic uint64_t room_bytes; /* of the cache; 0: unknown */
    /* Under the runner's lock. */
    uint64_t broker_unix_ms, greeted_ms;
    char cache[GM_ERROR_TEXT_SIZE], clock[GM_ERROR_TEXT_SIZE]; /* what is wrong with them */
};

struct gm_runner {
    struct gm_runner_config config;
    struct gm_data_sets data;
    bool data_ready;
    struct gm_buf unsettled; /* These leases await a verdict, and a hand that can ask for it. */
    struct gm_slot *slots;
    uint64_t start_ns;
    uint64_t tick_ns;     /* when the slots heard of time last */
    uint32_t left_count;  /* slots whose device was given up */
    struct gm_error left; /* the last of them */
    struct gm_token_writer tokens;
    uint64_t kept_bytes; /* all tokens that are kept, on the disk */
    bool full;           /* there is no room for more */
    uint64_t looked_ns;  /* when that was found */
    uint32_t partition;  /* where there is work for a slot (partition.c); 0: nothing is known */
    uint64_t moved_ns;   /* to this partition */
    unsigned vain_moves; /* in a row: there was nothing for us */
    struct gm_runner_bases bases;
    struct gm_runner_health health;
    _Atomic(uint64_t) due_ms;
    atomic_bool groups_failed; /* one has given a wrong result, so no more are formed */

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t wake;
    struct gm_notice *notices;
    size_t notice_count;
    bool drain_asked;
    bool drain_told;
    uint64_t declined_ns;  /* when a lease last did not fit the cap on traffic */
    uint64_t answer_bytes; /* of the largest answer to an audit */
    struct gm_runner_look look;
    struct gm_buf awaited; /* This is what gm_runner_awaited gives. */
};

/* From any thread; the reply is taken over. */
void gm_runner_notify(struct gm_runner *runner, const struct gm_notice *notice);

/* What the owner sees (look.c). The deciding thread's. */
void gm_runner_look_note(struct gm_runner *runner);
void gm_hand_step_note(struct gm_hand *hand); /* a step of its segment is done */

const struct gm_worker *gm_slot_worker(const struct gm_slot *slot); /* that is at the device */

/* Health (health.c). The first two are the deciding thread's, the second under the lock. */
extern const char gm_slot_hung_text[];
void gm_runner_health_tick(struct gm_runner *runner, uint64_t now_ms);
void gm_runner_health_note(struct gm_runner *runner);
void gm_runner_health_check(void *runner, struct gm_lane_job *job);
void gm_runner_greeted(struct gm_runner *runner, uint64_t broker_unix_ms); /* any thread's */

/* Updates the activities in the look (heartbeat.c). The deciding thread calls it under the lock. */
void gm_runner_activities_note(struct gm_runner *runner);

/* Bases (base.c). The first roots of those that are here; from any thread. */
void gm_runner_bases_init(struct gm_runner *runner);
size_t gm_runner_bases_held(struct gm_runner *runner, struct gm_hash out[static GM_MODELS_MAX]);
/* The work lane's. Whether the lease's base may come from the Hub. */
bool gm_slot_has_hub(const struct gm_slot *slot);
/* Fails only when stopped: what the Hub does not deliver comes from the broker later. */
enum gm_status gm_slot_base_fetch(struct gm_slot *slot, uint64_t lacking_bytes,
                                  uint64_t download_bytes_max, struct gm_error *err) GM_MUST_USE;
void gm_slot_base_note(struct gm_slot *slot); /* the lease has computed with it */
/* From any thread: removes an interrupted download that no lease has gone on with for a while. */
void gm_runner_download_drop(struct gm_runner *runner);

/* Buyers' data in the cache (retention.c). Any thread may tidy it up. A worker that `leaves` also
   asks about what it has just read, and hardly waits for the broker. */
void gm_runner_data_load(struct gm_runner *runner);
void gm_runner_data_tidy(struct gm_runner *runner, bool leaves);

/* Admission (admit.c). The work lane's: GM_REFUSED, and hand->declined, unless all that the lease
   would transfer fits the cap on traffic. Then its base is fetched from the Hub, if it may be. The
   segment's job has been loaded. */
enum gm_status gm_slot_task_admit(struct gm_slot *slot, const struct gm_task *task,
                                  struct gm_error *err) GM_MUST_USE;
enum gm_status gm_slot_segment_admit(struct gm_slot *slot, struct gm_error *err) GM_MUST_USE;
/* From any thread: the lease's inputs have come; so much has been uploaded for it. */
void gm_hand_fetched(struct gm_hand *hand);
void gm_hand_sent(struct gm_hand *hand, uint64_t result_bytes, uint64_t audit_bytes);
/* The deciding thread's, under the lock: brings look.demand up to date. */
void gm_runner_demand_note(struct gm_runner *runner);

/* Moves to the partition that has work, once we hold no lease here. Only the deciding thread calls
   it. True: all slots must be told. */
bool gm_runner_partition_change(struct gm_runner *runner);

/* Tokens on the disk (keep.c). The deciding thread's. */
void gm_keep_begin(struct gm_runner *runner);
void gm_keep_end(struct gm_runner *runner);
void gm_keep_token(struct gm_runner *runner, struct gm_bytes token);
void gm_keep_tick(struct gm_runner *runner);

/* `slot` is zeroed and stays where it is. After a failure, too, gm_slot_fini. */
enum gm_status gm_slot_init(struct gm_slot *slot, struct gm_runner *runner, uint32_t number,
                            struct gm_error *err) GM_MUST_USE;
void gm_slot_fini(struct gm_slot *slot);
/* Decides about the event and carries out what follows. The deciding thread's. */
void gm_hand_step(struct gm_hand *hand, struct gm_worker_event *event,
                  struct gm_worker_actions *actions);
/* Stops what runs or is transferred for it. */
void gm_hand_stop(struct gm_hand *hand);
/* Tells the deciding thread that a job failed. */
void gm_hand_fail(struct gm_hand *hand, enum gm_worker_event_kind kind, uint64_t number,
                  enum gm_status status, const struct gm_error *err);

/* Uploads (upload.c): what is to be sent of the slot's last result, made once for all tries.
 */
enum gm_status gm_parcel_make(struct gm_hand *hand, struct gm_worker_outputs late,
                              struct gm_error *err) GM_MUST_USE;
/* Copies it off the device; false: there is no room for it beside another task, and it is sent from
   there. `forced`: no other task will follow, so only a lack of RAM prevents the copy. */
bool gm_parcel_copy(struct gm_hand *hand, bool forced);
/* The same two for a segment: of its last state, or of nothing if `state` is NULL. */
enum gm_status gm_parcel_of_state(struct gm_hand *hand, struct gm_state_copy *state,
                                  struct gm_error *err) GM_MUST_USE;
enum gm_status gm_parcel_send(struct gm_hand *hand, const uint8_t *lease,
                              struct gm_error *err) GM_MUST_USE;
void gm_parcel_drop(struct gm_hand *hand);

/* Evidence (evidence.c); from any thread. The list takes the bytes over, also on failure. */
enum gm_status gm_evidence_add(struct gm_evidence_list *list, uint32_t query, struct gm_buf *bytes,
                               struct gm_worker_answer *out, struct gm_error *err) GM_MUST_USE;
/* Frees that of the queries before this one. */
void gm_evidence_drop(struct gm_evidence_list *list, uint32_t keep_query);
enum gm_status gm_evidence_send(struct gm_hand *hand, const uint8_t *lease, uint32_t query,
                                struct gm_error *err) GM_MUST_USE;

/* Segments (segment.c); the work lane's. Each of these fills in the notice of its success. */
enum gm_status gm_slot_segment_open(struct gm_slot *slot, const struct gm_lane_job *job,
                                    struct gm_notice *notice, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_slot_segment_step(struct gm_slot *slot, const struct gm_lane_job *job,
                                    struct gm_notice *notice, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_slot_segment_evidence(struct gm_slot *slot, const struct gm_lane_job *job,
                                        struct gm_notice *notice, struct gm_error *err) GM_MUST_USE;
/* Puts the last state into the hand's parcel, and closes the segment. */
enum gm_status gm_slot_segment_finish(struct gm_slot *slot, const struct gm_lane_job *job,
                                      struct gm_notice *notice, struct gm_error *err) GM_MUST_USE;
void gm_slot_segment_close(struct gm_slot_segment *segment);
/* The same, and what stays for the next one goes, too. */
void gm_slot_segment_drop(struct gm_slot *slot);
/* Before a task: only the weights of DiLoCo stay, as far as the task leaves room for them. */
void gm_slot_segment_yield(struct gm_slot *slot, const struct gm_task *task);
/* Asks for the plan of the slot's job on a device, beside so much that is held in host memory. */
struct gm_memory_request gm_slot_memory_request(const struct gm_slot *slot,
                                                const struct gm_device *device,
                                                uint64_t held_bytes);
/* The host memory that a device's owner leaves for segments. */
uint64_t gm_slot_segment_bytes(const struct gm_device_info *info);

/* Raises the device's thread from idle priority until its next job. A game that is starting takes
   all cores, and would starve the thread that gives it the card. */
void gm_slot_hasten(struct gm_slot *slot);
/* The work lane's (work.c); `ctx` is the slot. */
void gm_slot_work(void *ctx, struct gm_lane_job *job);
enum gm_status gm_slot_executor_make(struct gm_slot *slot, struct gm_error *err) GM_MUST_USE;
/* Runs a chain once before the nonce of another comes: making a program ready and touching its
   memory for the first time are not what a device at work does. */
enum gm_status gm_slot_rehearse(struct gm_slot *slot, const struct gm_capacity_shape *chain,
                                struct gm_error *err) GM_MUST_USE;
/* The answer to the job's challenge, into slot->answer; *sick: it was made, and is wrong. */
enum gm_status gm_slot_answer(struct gm_slot *slot, const struct gm_lane_job *job, bool *sick,
                              struct gm_error *err) GM_MUST_USE;
/* The device that works for it now. */
struct gm_device *gm_slot_device(const struct gm_slot *slot);
/* A drill: waits until the lease is over. */
enum gm_status gm_slot_say_nothing(struct gm_slot *slot, struct gm_error *err) GM_MUST_USE;
/* Whatever it held on the device goes. */
void gm_slot_executor_drop(struct gm_slot *slot);
/* What the device is worth now. */
struct gm_worker_offer gm_slot_offer(const struct gm_slot *slot);

#endif
