/* Matches tasks to devices, and tells an idle worker why it gets none.

   A task that a device cannot run wastes a lease and delays its job. So the broker compares the
   job's needs with the lease request of a slot, which is one device of a key. The checks run in a
   fixed order, and the first that fails is the reason. Scheduling and the text for the worker use
   the same checks. Bandwidth comes last, so GM_BROKER_LACKS_LINE implies that all else fits. */
#ifndef GM_BROKER_DEVICES_FIT_H
#define GM_BROKER_DEVICES_FIT_H

#include "roles/broker/state/state.h"

/* These are the reasons why a slot cannot take a job's tasks. */
enum gm_broker_lack {
    GM_BROKER_LACKS_NOTHING,
    GM_BROKER_LACKS_PROFILE,   /* The device does not offer the numeric profile. */
    GM_BROKER_LACKS_CORES,     /* The job is kept for other tensor cores (cores.h). */
    GM_BROKER_LACKS_MEMORY,    /* The device has too little memory. */
    GM_BROKER_LACKS_OPERATION, /* The worker lacks an operation. */
    GM_BROKER_LACKS_LINE,      /* Uploading the result would take longer than computing it. */
    GM_BROKER_LACKS_LUCK,      /* The slot backs off after a failure or a stall. */
    GM_BROKER_LACKS_ADMISSION, /* The job is restricted to other workers. */
    GM_BROKER_LACKS_DATA,      /* The job's private data is at other sites. */
    GM_BROKER_LACKS_DISK,      /* The worker's disk cannot hold the job's data. */
    GM_BROKER_LACKS_BASE,      /* The broker withholds the base model (base_allowance.h). */
};
enum gm_broker_lack gm_broker_lacks(const struct gm_broker *broker, const struct gm_broker_job *job,
                                    enum gm_task_kind kind, const struct gm_broker_parked *request);
/* Whether the data fits the disk. A size of 0 is unknown, and is assumed to suffice. */
static inline bool gm_broker_disk_holds(uint64_t disk_bytes, uint64_t data_bytes)
{
    return disk_bytes == 0 || disk_bytes >= data_bytes;
}
enum { GM_BROKER_MEMORY_HINT_SIZE = 128 };
/* Writes and returns a clause that says how less than `needed_bytes` would do, or else "". */
const char *gm_broker_memory_hint(const struct gm_task_memory *memory, uint64_t needed_bytes,
                                  char out[static GM_BROKER_MEMORY_HINT_SIZE]);
/* Whether these operations include all that the job's tasks of this kind need. */
bool gm_broker_knows(const struct gm_op_set *operations, const struct gm_broker_job *job,
                     enum gm_task_kind kind);
/* Whether the slot has said HELLO since the broker loaded its state. */
bool gm_broker_greeted(const struct gm_broker *broker, const struct gm_key_public *key,
                       uint32_t slot);
/* Whether the worker holds the job's frozen weights, or the job has none. Those that it was given
 * last count as held. */
bool gm_broker_has_model(const struct gm_broker_peer *peer, const struct gm_broker_job *job);
/* Records that the worker gets the job's frozen weights, if a task of this kind uses them. */
void gm_broker_cached_model_record(struct gm_broker_peer *peer, const struct gm_broker_job *job,
                                   enum gm_task_kind kind);
/* Writes why the request gets no task. The set of ready tasks changes every second, so the text
   considers all kinds of task that the running jobs have for such a slot. */
void gm_broker_idle_text(const struct gm_broker *broker, const struct gm_broker_parked *request,
                         char out[static GM_WIRE_TEXT_MAX]);
/* Whether the task is better left to other hardware: the job uses two tensor-core profiles, and the
   slot has tensor cores only for the one that this task does not use. */
bool gm_broker_for_other_cores(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_task *task,
                               const struct gm_broker_parked *request);

#endif
