/* Finding, adding and removing what the broker holds. Removing also drops the stored entry, so it
   happens within a step. */
#ifndef GM_BROKER_STATE_TABLE_H
#define GM_BROKER_STATE_TABLE_H

#include "roles/broker/state/state.h"

bool gm_broker_id_equal(const struct gm_broker_id *a, const struct gm_broker_id *b);
struct gm_broker_id gm_broker_id_of(const uint8_t bytes[static GM_ID_BYTES]);

/* All find functions: NULL when it is not there. */
struct gm_broker_job *gm_broker_job_find(const struct gm_broker *broker,
                                         const struct gm_broker_id *id);
uint32_t gm_broker_jobs_running(const struct gm_broker *broker);
/* A job without content but its number and id; the caller fills it. */
enum gm_status gm_broker_job_add(struct gm_broker *broker, uint64_t number, struct gm_broker_id id,
                                 struct gm_broker_job **out) GM_MUST_USE;
/* So many times what the job has counted. */
void gm_broker_counts_add(struct gm_broker_counts *counts, const struct gm_broker_job *job,
                          int64_t times);
enum gm_status gm_broker_job_remove(struct gm_broker *broker,
                                    struct gm_broker_job *job) GM_MUST_USE;
void gm_broker_job_free(struct gm_broker_job *job);

struct gm_broker_task *gm_broker_task_find(const struct gm_broker_job *job, struct gm_task_id id);
/* Where it stands among the job's tasks, or would. */
size_t gm_broker_task_place(const struct gm_broker_job *job, struct gm_task_id id);
/* READY. */
enum gm_status gm_broker_task_add(struct gm_broker_job *job, struct gm_task_id id,
                                  struct gm_broker_task **out) GM_MUST_USE;
enum gm_status gm_broker_task_remove(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_task *task) GM_MUST_USE;
/* What is derived from the rest need not be stored: the running step's tasks that nobody has. */
bool gm_broker_task_stored(const struct gm_broker_task *task);

/* Sorted as tasks are; the caller fills it. GM_EXISTS when there is one. */
enum gm_status gm_broker_past_add(struct gm_broker_job *job, struct gm_task_id id,
                                  struct gm_broker_past **out) GM_MUST_USE;
enum gm_status gm_broker_past_remove(struct gm_broker *broker, struct gm_broker_job *job,
                                     size_t at) GM_MUST_USE;

struct gm_broker_kept *gm_broker_kept_find(const struct gm_broker_job *job, uint32_t step);
/* Copies the roots. */
enum gm_status gm_broker_kept_add(struct gm_broker_job *job, uint32_t step,
                                  const struct gm_hash *roots, size_t root_count) GM_MUST_USE;
enum gm_status gm_broker_kept_remove(struct gm_broker *broker, struct gm_broker_job *job,
                                     size_t at) GM_MUST_USE;

struct gm_broker_lease *gm_broker_lease_find(const struct gm_broker *broker,
                                             const struct gm_broker_id *id);
/* Good until a lease is added or removed. */
struct gm_broker_leases {
    struct gm_broker_lease *const *at;
    size_t count;
};
struct gm_broker_leases gm_broker_leases_of(const struct gm_broker *broker,
                                            const struct gm_key_public *key);
enum gm_status gm_broker_lease_add(struct gm_broker *broker, const struct gm_broker_id *id,
                                   const struct gm_key_public *key,
                                   struct gm_broker_lease **out) GM_MUST_USE;
enum gm_status gm_broker_lease_remove(struct gm_broker *broker,
                                      struct gm_broker_lease *lease) GM_MUST_USE;
void gm_broker_lease_free(struct gm_broker_lease *lease);

struct gm_broker_worker *gm_broker_worker_find(const struct gm_broker *broker,
                                               const struct gm_key_public *key);
/* Finds or adds. */
enum gm_status gm_broker_worker_get(struct gm_broker *broker, const struct gm_key_public *key,
                                    struct gm_broker_worker **out) GM_MUST_USE;
struct gm_broker_peer *gm_broker_peer_find(const struct gm_broker *broker,
                                           const struct gm_key_public *key);
enum gm_status gm_broker_peer_get(struct gm_broker *broker, const struct gm_key_public *key,
                                  struct gm_broker_peer **out) GM_MUST_USE;
void gm_broker_peer_free(struct gm_broker_peer *peer);
/* Keeps a job from the slot until then, so that other jobs go first. */
void gm_broker_slot_rest(struct gm_broker_slot *slot, const struct gm_broker_id *job,
                         uint64_t until_mono_ms);
bool gm_broker_slot_is_resting(const struct gm_broker_slot *slot, const struct gm_broker_id *job,
                               uint64_t mono_ms);

struct gm_broker_staged *gm_broker_staged_find(const struct gm_broker *broker,
                                               const struct gm_key_public *key,
                                               const struct gm_hash *root);
enum gm_status gm_broker_staged_add(struct gm_broker *broker, const struct gm_key_public *key,
                                    const struct gm_hash *root,
                                    struct gm_broker_staged **out) GM_MUST_USE;
enum gm_status gm_broker_staged_remove(struct gm_broker *broker, size_t at) GM_MUST_USE;

bool gm_broker_is_house(const struct gm_broker *broker, const struct gm_key_public *key);

/* Replaces what is there with a copy. */
enum gm_status gm_broker_text_set(struct gm_broker_text *text, struct gm_bytes bytes) GM_MUST_USE;
void gm_broker_text_fini(struct gm_broker_text *text);
/* A retry replaces the request that waits, whose peer listens no more. */
void gm_broker_parked_remove(struct gm_broker *broker, size_t at);
void gm_broker_parked_gone(struct gm_broker *broker, uint64_t handle);

#endif
