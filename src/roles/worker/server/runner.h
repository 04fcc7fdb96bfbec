/* A worker at work: carries out what gm_worker_step decides, with a broker, devices, a folder and
   threads. Each device is a slot of its own, and idle ones join the segments of others (group.h).
   Threads: one for the decisions of all slots, and seven for each: the work itself, and for both
   who take turns at the device questions, with uploads between them, heartbeats, and the evidence
   of segments. One more checks the worker's health. */
#ifndef GM_WORKER_SERVER_RUNNER_H
#define GM_WORKER_SERVER_RUNNER_H

#include "foundations/base/guest.h"
#include "foundations/base/log.h"
#include "foundations/hub/hub.h"
#include "roles/federated/site.h"
#include "roles/inputs/market_source.h"
#include "roles/limits/limits.h"
#include "roles/limits/traffic.h"
#include "roles/worker/worker.h"
#include "verification/drill/lie.h"

enum { GM_RUNNER_NAME_SIZE = 96 };

/* A device and what it is worth. */
struct gm_runner_slot {
    struct gm_device *device; /* not owned; NULL: it is not open */
    const char *unopened;     /* This text says why `device` is NULL at the start. */
    uint64_t memory_bytes;
    uint64_t flops_per_s, native_flops_per_s, lora_step_us, qlora_step_us;
    char name[GM_RUNNER_NAME_SIZE]; /* for the log, "cuda GPU-1f2e" */
    const struct gm_guest *guest;   /* of the work on it; NULL: that of the runner's thread */
};

struct gm_runner_config {
    const struct gm_key *key; /* none of these is owned */
    /* Of that key, to that broker; opened before the devices, as a device may bind the thread that
       opens it, and threads made after that inherit the binding. Stopped with the runner. */
    struct gm_client *client;
    struct gm_s3_direct *bypass; /* as gm_transfer has it */
    struct gm_key_public broker;
    const struct gm_runner_slot *slots; /* copied */
    uint32_t slot_count;                /* 1 to GM_SLOTS_MAX */
    uint32_t slot_first; /* of the key's: more than 0 where several workers share it */
    /* The slot's device is lost or closed, and nothing else of it is left: closes it, if it is
       still open, and opens it again, in the thread of the slot's work, of several slots at once.
       GM_REFUSED: this process will not get it any more. Whatever it returns, slot->device is what
       the owner closes in the end, or NULL. NULL: a lost device stays lost. */
    enum gm_status (*reopen)(void *ctx, uint32_t number, struct gm_runner_slot *slot,
                             struct gm_error *err);
    /* Closes the slot's device for its owner, in the same thread, and sets slot->device to NULL.
       It may leave open a device that costs the owner nothing. NULL: all devices stay open. */
    void (*close)(void *ctx, uint32_t number, struct gm_runner_slot *slot);
    /* Opens the machine's processor, which judges what the slot's device has computed: where that
       is the processor, too, with other instructions. The runner closes it. NULL: there is none. */
    enum gm_status (*processor)(void *ctx, uint32_t number, struct gm_device **out,
                                struct gm_error *err);
    void *reopen_ctx;               /* of all three */
    struct gm_blob_store *store;    /* for data sets, and weights that nobody trains */
    struct gm_source_models models; /* where such weights may be without being fetched */
    struct gm_hub_source hub;       /* where they are fetched from, if it has an endpoint */
    const char *folder;             /* for what the runner remembers; NULL: nothing is */
    struct gm_site *site;           /* private data; NULL: there is none */
    const char *receipts; /* folder for lease, receipt and verdict tokens; NULL: not kept */
    const struct gm_log *log;
    const char *version, *build, *label; /* worker/worker.h */
    uint64_t end_ms;  /* The process exits at this monotonic time, unless it is 0. */
    uint64_t machine; /* names the process in PRESENCE */
    bool segments;    /* it takes leases for many steps */
    enum gm_lie lie;  /* a drill */
    enum gm_lie_span lie_span;
    uint64_t lie_after;             /* this many tasks of a slot, which are honest */
    uint64_t price_min;             /* worker/worker.h */
    bool paid_only;                 /* the same */
    const struct gm_policy *policy; /* likewise */
    /* Asks a command of the policy's whether the deal is taken; GM_REFUSED: it is not, and why.
       GM_NOT_FOUND: the command cannot start. GM_INVALID: it has failed. In the threads of the
       slots' work. Needed only for a policy that has one. */
    enum gm_status (*consult)(const char *command, const struct gm_policy_deal *deal,
                              struct gm_error *err);
    uint64_t upload_bytes_per_s; /* the client's cap, of which the broker is told; 0: none */
    /* The bytes that a cap on traffic still allows; from the threads of the slots' work. NULL:
       there is no cap. */
    uint64_t (*traffic_left)(void *ctx);
    void *traffic_ctx;
    /* One proof of capacity instead of tasks (worker/worker.h); NULL: tasks. */
    const struct gm_worker_proof *proof;
    /* Given each token that is worth keeping, in the deciding thread; NULL: nobody is. */
    void (*keep)(void *ctx, struct gm_bytes token);
    void *keep_ctx;
    const atomic_bool *stop; /* once true, leases go back, and the worker ends; NULL: never */
};

enum { GM_RUNNER_LEASES = 8 }; /* that tell how long one takes */

/* What the worker does at this moment. */
struct gm_runner_look {
    uint64_t now_ns;
    uint64_t lease_ms[GM_RUNNER_LEASES]; /* what the last ones took, in a ring */
    uint64_t lease_count;                /* ever */
    uint64_t leased_ns;                  /* since when the oldest is held; 0: there is none */
    uint64_t workless_ns;                /* since when all have been void, or from the start */
    enum gm_worker_phase phases[GM_SLOTS_MAX];               /* of who is at the slot's device */
    char hindrances[GM_SLOTS_MAX][GM_WORKER_HINDRANCE_SIZE]; /* likewise */
    uint32_t steps[GM_SLOTS_MAX]; /* of a segment that still needs that device; 0: there is none */
    struct gm_diloco_run runs[GM_SLOTS_MAX]; /* as gm_worker_run gives it of that segment */
    bool in_replica;                         /* gm_worker_in_replica holds at some slot */
    struct gm_traffic_demand demand;         /* under a cap on traffic */
    bool hung[GM_SLOTS_MAX];
    bool closed[GM_SLOTS_MAX];          /* The worker does not have the device open. */
    uint64_t flops_per_s[GM_SLOTS_MAX]; /* This is 0 until the device has been opened once. */
    /* This text says why the device could not be opened, and is otherwise empty. */
    char unopened[GM_SLOTS_MAX][GM_WORKER_HINDRANCE_SIZE];
    /* The device is to be yielded, but first answers an open audit. */
    bool yields_after_audit[GM_SLOTS_MAX];
    /* The device is to be yielded, but the broker has not yet said whether it wants an audit. */
    bool yields_after_broker[GM_SLOTS_MAX];
    /* The worker gave so many leases back since its start, of which none was paid. */
    uint64_t returned_count;
    enum gm_activity activities[GM_SLOTS_MAX];
    uint32_t broker_slots[GM_SLOTS_MAX]; /* the numbers by which the broker knows the devices */
    char halts[GM_WIRE_TEXT_MAX];        /* why devices are neither computing nor idle */
    bool rested[GM_SLOTS_MAX];           /* by the broker, because the device keeps failing */
    struct gm_worker_running segments[GM_SLOTS_MAX];
    char hub_wait[GM_WORKER_HINDRANCE_SIZE]; /* why a download waits for the Hub, or "" */
    bool downloads[GM_SLOTS_MAX];            /* its lease waits for a base from the Hub... */
    uint64_t download_bytes,
        received_bytes; /* ...whose files have so many, and so many have come */
    /* Why it cannot work, or not with all devices; and what else is wrong. "": nothing. */
    char failure[GM_WIRE_TEXT_MAX], warning[GM_WIRE_TEXT_MAX];
    uint64_t result_bytes, audit_bytes; /* uploaded: results and states; answers to audits */
};

struct gm_runner;

/* Whoever is to prove something has rehearsed it when this returns. */
enum gm_status gm_runner_new(const struct gm_runner_config *config, struct gm_runner **out,
                             struct gm_error *err) GM_MUST_USE;
/* Blocks until the worker ends: drained (GM_OK), or refused, with the reason. A broker that refuses
   one slot refuses the key, so the first refusal ends all. GM_UNAVAILABLE: no device is left that
   this process can open again; as long as there is one, it goes on. */
enum gm_status gm_runner_run(struct gm_runner *runner, struct gm_error *err) GM_MUST_USE;
/* Tells the operator why the worker exits, if the broker has answered before and does so at once.
 */
void gm_runner_farewell(const struct gm_runner_config *config, const char *why);
/* From any thread: finish the leases and end; calls count for nothing after the first. */
void gm_runner_drain(struct gm_runner *runner);
/* From any thread: give a device back, or take it again: GM_WORKER_RESUME, _LAST, _SUSPEND,
   _LEAVE or _YIELD. Slots are counted from 0 here. */
void gm_runner_tell(struct gm_runner *runner, uint32_t slot, enum gm_worker_event_kind word);
/* From any thread: records whether and why the owner's limits halt the device, for reports. */
void gm_runner_halt_note(struct gm_runner *runner, uint32_t slot,
                         const struct gm_limits_order *order);
/* From any thread: the device rests for this share of its time, to keep cool. */
void gm_runner_pace(struct gm_runner *runner, uint32_t slot, uint32_t rests_percent);
/* From any thread: the device takes no work below this price, nor below that of the config. */
void gm_runner_price_min(struct gm_runner *runner, uint32_t slot, uint64_t price_min);
/* From any thread: a replica must be whole by this monotonic time; 0: no limit. */
void gm_runner_due(struct gm_runner *runner, uint64_t due_ms);
/* From any thread. */
void gm_runner_look(struct gm_runner *runner, struct gm_runner_look *out);
/* From any thread: appends the ids of the leases that the worker holds, or for whose verdicts it
   will still ask. A verdict is among the receipts before its lease is missing here. */
void gm_runner_awaited(struct gm_runner *runner, struct gm_buf *out);
/* After run, and while the guest is not held (base/guest.h); NULL is allowed. */
void gm_runner_free(struct gm_runner *runner);

#endif
