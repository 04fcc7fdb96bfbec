/* Matching: whether a worker's device can run the tasks that are ready, and what it is told if not.
 */
#ifndef GM_BROKER_DEVICES_FIT_H
#define GM_BROKER_DEVICES_FIT_H

#include "broker/state/state.h"

/* What keeps a slot from tasks of a job's. */
enum gm_broker_lack {
    GM_BROKER_LACKS_NOTHING,
    GM_BROKER_LACKS_PROFILE,
    GM_BROKER_LACKS_MEMORY,
    GM_BROKER_LACKS_OPERATION,
    GM_BROKER_LACKS_LINE,      /* the upload would take longer than computing it */
    GM_BROKER_LACKS_LUCK,      /* it has just failed at the job */
    GM_BROKER_LACKS_ADMISSION, /* the job is restricted to other workers */
    GM_BROKER_LACKS_DATA,      /* the job's stays elsewhere */
    GM_BROKER_LACKS_DISK,      /* for the job's data */
    GM_BROKER_LACKS_BASE,      /* and the broker does not send it (base_allowance.h) */
};
enum gm_broker_lack gm_broker_lacks(const struct gm_broker *broker, const struct gm_broker_job *job,
                                    enum gm_task_kind kind, const struct gm_broker_parked *request);
/* 0 is a disk of unknown size. */
static inline bool gm_broker_disk_holds(uint64_t disk_bytes, uint64_t data_bytes)
{
    return disk_bytes == 0 || disk_bytes >= data_bytes;
}
/* The device memory that such a task needs at a slot (NULL: unknown) with so much host memory. */
uint64_t gm_broker_memory_needed(const struct gm_broker_slot *slot, uint64_t host_bytes,
                                 const struct gm_broker_job *job, enum gm_task_kind kind);
/* For the end of a message about `needed_bytes`: how less would do. "" if nothing would. */
enum { GM_BROKER_MEMORY_HINT_SIZE = 128 };
const char *gm_broker_memory_hint(const struct gm_task_memory *memory, uint64_t needed_bytes,
                                  char out[static GM_BROKER_MEMORY_HINT_SIZE]);
/* Whether the program at a slot knows what such tasks need: operations and features. */
bool gm_broker_knows(const struct gm_broker_slot *slot, const struct gm_op_set *operations,
                     const struct gm_broker_job *job, enum gm_task_kind kind);
/* Whether the slot has said HELLO since the broker loaded its state. */
bool gm_broker_greeted(const struct gm_broker *broker, const struct gm_key_public *key,
                       uint32_t slot);
/* Whether some job's tasks are withheld from an older worker until it says HELLO again. */
bool gm_broker_needs_hello(const struct gm_broker *broker, const struct gm_broker_parked *request);
/* Whether the worker holds the job's frozen weights, or the job has none. An older worker does not
   say so, and is taken to hold those that it was given last. */
bool gm_broker_has_model(const struct gm_broker_peer *peer, const struct gm_broker_job *job);
/* It gets such a task, and the model with it. */
void gm_broker_model_note(struct gm_broker_peer *peer, const struct gm_broker_job *job,
                          enum gm_task_kind kind);
/* Why there is no task for this request: what is ready changes from second to second, so this goes
   by all that the running jobs will ask of such a slot. */
void gm_broker_idle_text(const struct gm_broker *broker, const struct gm_broker_parked *request,
                         char out[static GM_WIRE_TEXT_MAX]);
/* The task is under that one of the job's two tensor profiles which, by the slot's own word, its
   tensor cores do not compute. */
bool gm_broker_for_other_cores(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_task *task,
                               const struct gm_broker_parked *request);

#endif
