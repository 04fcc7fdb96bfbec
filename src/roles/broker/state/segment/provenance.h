/* A job's provenance records, for every training step, the Merkle root of the resulting state, the
   workers that computed and confirmed it, and whether it is suspect (doubtful). A job is clean
   while no step is suspect. jobs/recheck.h recomputes suspect steps, and assurance.h summarizes the
   record for the buyer. */
#ifndef GM_BROKER_STATE_PROVENANCE_H
#define GM_BROKER_STATE_PROVENANCE_H

#include "roles/broker/state/state.h"

struct gm_cbor_reader;

/* Records that the step has produced the state `root`, and forgets all that was known about the
   step before. */
enum gm_status gm_broker_provenance_record(struct gm_broker_job *job, uint32_t step,
                                           const struct gm_hash *root) GM_MUST_USE;
/* Records who computed and confirmed a task, once its result is in the weights and no further check
   is due. */
enum gm_status gm_broker_provenance_credit(const struct gm_broker *broker,
                                           struct gm_broker_job *job,
                                           const struct gm_broker_task *task) GM_MUST_USE;
/* Records that one worker has computed the whole step. It may be called again later with `verified`
   set. */
enum gm_status gm_broker_provenance_author_add(const struct gm_broker *broker,
                                               struct gm_broker_job *job, uint32_t step,
                                               const struct gm_key_public *key,
                                               bool verified) GM_MUST_USE;
/* Records that only one untrusted worker has computed some result of the step. */
enum gm_status gm_broker_provenance_unconfirmed_mark(struct gm_broker_job *job,
                                                     uint32_t step) GM_MUST_USE;
/* Records that some result of the step rests on a vouched key alone. */
enum gm_status gm_broker_provenance_vouched_mark(struct gm_broker_job *job,
                                                 uint32_t step) GM_MUST_USE;
/* Records that somebody vouches for the one key that has computed the whole step. */
enum gm_status gm_broker_provenance_vouch(struct gm_broker_job *job, uint32_t step) GM_MUST_USE;
/* Records that this key has signed the same result as the first worker, for the whole step or for
   one of its tasks. */
enum gm_status gm_broker_provenance_confirm(const struct gm_broker *broker,
                                            struct gm_broker_job *job, uint32_t step,
                                            const struct gm_key_public *key,
                                            bool whole) GM_MUST_USE;
/* Marks the step as suspect. `stale` says that this is because its input state was replaced. */
enum gm_status gm_broker_provenance_doubt(struct gm_broker_job *job, uint32_t step,
                                          bool stale) GM_MUST_USE;
/* Clears the suspicion on a step, after the run that contradicted it has lost the dispute. A step
   whose input was replaced stays suspect. */
enum gm_status gm_broker_provenance_suspect_clear(struct gm_broker_job *job,
                                                  uint32_t step) GM_MUST_USE;
/* Copies the provenance to a new job that continues from another job's weights. */
enum gm_status gm_broker_provenance_copy(struct gm_broker_job *job,
                                         const struct gm_broker_job *from) GM_MUST_USE;
/* Bit sets over a block's steps, given the current bans. A worker that was found wrong after an
   unanswered audit counts as banned for its earlier work. */
struct gm_broker_standing_steps {
    /* Steps that any worker has computed, and those with an unverified result. */
    uint64_t computed, unverified;
    uint64_t confirmed; /* Steps that an unbanned worker has repeated, entirely or in part. */
    uint64_t repeated;  /* Steps that an unbanned worker has repeated entirely. */
    uint64_t single, vouched, doubtful;
};
struct gm_broker_standing_steps gm_broker_provenance_evaluate(
    const struct gm_broker *broker, const struct gm_broker_job *job,
    const struct gm_broker_provenance *block);

/* gm_broker_provenance_distrust marks as suspect the steps that rest only on a banned or faulty
   worker, and returns these counts. It looks at `key`, or at all workers if that is NULL. */
struct gm_broker_doubted {
    /* The steps that such workers took part in, and those of them that are now suspect. */
    uint32_t computed, unverified;
};
struct gm_broker_doubted gm_broker_provenance_distrust(const struct gm_broker *broker,
                                                       struct gm_broker_job *job,
                                                       const struct gm_key_public *key);

/* Returns the block with the step, or NULL. */
const struct gm_broker_provenance *gm_broker_provenance_find(const struct gm_broker_job *job,
                                                             uint32_t step);
/* Whether the author has been banned or found wrong since. */
bool gm_broker_author_is_distrusted(const struct gm_broker *broker,
                                    const struct gm_broker_author *author);
/* Returns whether the recorded step used a result of this key. */
bool gm_broker_step_computed_by(const struct gm_broker_job *job, uint32_t step,
                                const struct gm_key_public *key);
/* Returns whether the key is independent of all that have computed the recorded step. */
bool gm_broker_may_confirm_step(const struct gm_broker *broker, const struct gm_broker_job *job,
                                uint32_t step, const struct gm_key_public *key);
/* Returns the Merkle root of the state after the step, or zeros if it is unknown. */
struct gm_hash gm_broker_provenance_root(const struct gm_broker_job *job, uint32_t step);
bool gm_broker_provenance_gave(const struct gm_broker_job *job, uint32_t step,
                               const struct gm_hash *root);

enum gm_broker_steps {
    GM_BROKER_STEPS_STALE,
    GM_BROKER_STEPS_DOUBTFUL,   /* This includes the stale steps. */
    GM_BROKER_STEPS_UNVERIFIED, /* This includes the doubtful steps. */
    GM_BROKER_STEPS_SINGLE,
};
/* Returns the first step of the kind `which` in [from, end), or `end` if there is none. */
uint32_t gm_broker_provenance_first_step(const struct gm_broker_job *job,
                                         enum gm_broker_steps which, uint32_t from, uint32_t end);
uint32_t gm_broker_provenance_step_count(const struct gm_broker_job *job,
                                         enum gm_broker_steps which, uint32_t from, uint32_t end);
/* Returns the step after the last doubtful one in [from, end), or `from` if there is none. */
uint32_t gm_broker_doubtful_steps_end(const struct gm_broker_job *job, uint32_t from, uint32_t end);
bool gm_broker_provenance_is(const struct gm_broker_job *job, enum gm_broker_steps which,
                             uint32_t step);

/* ---- storage ---- */

struct gm_entry_key gm_broker_provenance_key(const struct gm_broker_job *job,
                                             const struct gm_broker_provenance *block);
void gm_broker_provenance_encode(const struct gm_broker_provenance *block, struct gm_buf *out);
enum gm_status gm_broker_provenance_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                         struct gm_cbor_reader *r) GM_MUST_USE;
enum gm_status gm_broker_provenance_drop(struct gm_broker *broker,
                                         struct gm_broker_job *job) GM_MUST_USE;
void gm_broker_provenance_fini(struct gm_broker_job *job);

#endif
