/* Runs one segment (a lease of many training steps) on several of the worker's devices. This header
   is private to its folder.

   The slot that holds the lease is the lead. For each step, its compute thread (the work lane)
   borrows the executors of the idle slots that worker/group.h has assigned to it. A slot that needs
   its device back, for a lease or for its owner, stops the shard that runs there, and the lead
   repeats the step. */
#ifndef GM_WORKER_SERVER_GROUP_H
#define GM_WORKER_SERVER_GROUP_H

#include <pthread.h>

#include "roles/worker/group.h"
#include "verification/segment/engine/engine.h"

struct gm_runner;
struct gm_slot;

struct gm_slot_group {
    uint64_t number; /* Slots with the same number can share a segment. It never changes. */
    /* The slot that this one is assigned to help. Only the state machine's thread writes it. */
    _Atomic uint32_t lead;
    /* the slot that is using this one's device now, or GM_GROUP_NO_LEAD */
    _Atomic uint32_t borrower;
    atomic_bool recalled; /* Setting this stops the borrower's work on this device. */

    struct gm_group_breaks breaks; /* used only by the state machine's thread */

    /* The slot's compute thread holds this lock during each job, and a borrowing slot holds it
       during each step. It guards the fields below, and all of the slot that belongs to the compute
       thread. */
    pthread_mutex_t lock;
    struct gm_parallel_member member; /* Its executor is NULL while the slot is in no group. */
    struct gm_hash job; /* the hash of the recipe that the device was last borrowed for */
    struct gm_local_memory memory; /* the device's memory plan for that recipe */

    /* The fields below are used while this slot holds the segment and borrows other devices. */
    struct gm_data_parallel *all; /* NULL if the job runs on one device */
    /* A step has run, so the base model is here and the other devices need not download it. */
    bool has_base;
    /* the slots that have failed in this segment, and are not borrowed again */
    bool barred[GM_SLOTS_MAX];
    uint32_t count;     /* the number of devices working now, or in the last step */
    uint32_t count_max; /* the most devices that any step of this segment has used */
};

/* ---- called on the thread of the worker's state machine ---- */

/* Call this before any slot's threads start. */
void gm_runner_groups_init(struct gm_runner *runner);
void gm_runner_groups_update(struct gm_runner *runner);
/* Takes the slot's device back from any slot that has borrowed it. Call this before giving the
   slot's compute thread a job. */
void gm_slot_recall(struct gm_slot *slot);
/* Returns whether another slot has borrowed the device and is paused in mid-step, so that this slot
   could not begin a lease. */
bool gm_slot_is_stranded(const struct gm_slot *slot);
/* Returns whether `lead` is paused in mid-step while holding a borrowed device that must be given
   back to the machine's owner. */
bool gm_slot_delays_yield(const struct gm_slot *lead);
/* Stops what runs on the devices that the slot has borrowed. */
void gm_slot_group_stop(struct gm_slot *lead);
/* Returns the number of the slot that has borrowed this slot's device, or else its own number. */
uint32_t gm_slot_device_user(const struct gm_slot *slot);

/* ---- called on the slot's compute thread ---- */

/* Returns how many devices could share the steps of the slot's job, including its own. */
uint32_t gm_slot_group_size(const struct gm_slot *lead);
/* Prepares the slot to spread a new segment over several devices. Call it after the job's memory is
   planned. */
enum gm_status gm_slot_group_open(struct gm_slot *lead, struct gm_error *err) GM_MUST_USE;
/* Frees what the slot holds for sharing segments, whether as the borrower or as a lender. */
void gm_slot_group_drop(struct gm_slot *slot);

void gm_slot_group_devices_borrow(struct gm_slot *lead);
/* Gives the borrowed devices back after work that ended with `status`. Returns whether that work
   must be repeated because it lost one of them. */
bool gm_slot_group_devices_release(struct gm_slot *lead, enum gm_status status);
/* Reports a wrong result in the segment. If several devices shared it, any may be at fault, so no
   more groups are formed until the worker restarts. */
void gm_slot_groups_disable(struct gm_slot *lead);

#endif
