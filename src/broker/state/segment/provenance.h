/* A job's provenance is its record of evidence: for every step the root of the state that it gave,
   the keys that computed it, the keys that confirmed it, and whether it is in doubt. A job is clean
   while no step is in doubt. jobs/recheck.h decides what follows from a doubt, and assurance.h what
   the buyer is told. */
#ifndef GM_BROKER_STATE_PROVENANCE_H
#define GM_BROKER_STATE_PROVENANCE_H

#include "broker/state/state.h"

struct gm_cbor_reader;

/* The step was computed, and gave this state. What was known of it before is forgotten. */
enum gm_status gm_broker_provenance_record(struct gm_broker_job *job, uint32_t step,
                                           const struct gm_hash *root) GM_MUST_USE;
/* The task's result is in the weights, and nothing more will be done to verify it. */
enum gm_status gm_broker_provenance_credit(const struct gm_broker *broker,
                                           struct gm_broker_job *job,
                                           const struct gm_broker_task *task) GM_MUST_USE;
/* The same of a step that a key has computed alone; `verified` may follow later. */
enum gm_status gm_broker_provenance_author(const struct gm_broker *broker,
                                           struct gm_broker_job *job, uint32_t step,
                                           const struct gm_key_public *key,
                                           bool verified) GM_MUST_USE;
/* Only one untrusted key has computed some result of the step. */
enum gm_status gm_broker_provenance_single(struct gm_broker_job *job, uint32_t step) GM_MUST_USE;
/* The key has signed the same as the first worker, for the whole step or for one of its results. */
enum gm_status gm_broker_provenance_confirm(const struct gm_broker *broker,
                                            struct gm_broker_job *job, uint32_t step,
                                            const struct gm_key_public *key,
                                            bool whole) GM_MUST_USE;
/* `stale`: because the state before the step was replaced. */
enum gm_status gm_broker_provenance_doubt(struct gm_broker_job *job, uint32_t step,
                                          bool stale) GM_MUST_USE;
/* The run that contradicted the step has lost. A stale one stays in doubt. */
enum gm_status gm_broker_provenance_undoubt(struct gm_broker_job *job, uint32_t step) GM_MUST_USE;
/* For a new job that goes on from the weights of another. */
enum gm_status gm_broker_provenance_copy(struct gm_broker_job *job,
                                         const struct gm_broker_job *from) GM_MUST_USE;
/* Sets of a block's steps, as they stand under today's bans. A key that was found wrong after an
   unanswered challenge counts as banned for what it did before. */
struct gm_broker_standing_steps {
    uint64_t computed, unverified; /* by any key */
    uint64_t confirmed;            /* by an unbanned key, in whole or in part */
    uint64_t repeated;             /* by an unbanned key, in whole */
    uint64_t single, doubtful;
};
struct gm_broker_standing_steps gm_broker_provenance_weigh(
    const struct gm_broker *broker, const struct gm_broker_job *job,
    const struct gm_broker_provenance *block);

/* Puts the steps in doubt that rest on the word of such a key: of `key`, or with NULL of any. */
struct gm_broker_doubted {
    uint32_t computed, unverified; /* steps of such keys */
};
struct gm_broker_doubted gm_broker_provenance_distrust(const struct gm_broker *broker,
                                                       struct gm_broker_job *job,
                                                       const struct gm_key_public *key);

/* Whether the step on record used a result of this key. */
bool gm_broker_provenance_by(const struct gm_broker_job *job, uint32_t step,
                             const struct gm_key_public *key);
/* The root of the state after the step; zeros: unknown. */
struct gm_hash gm_broker_provenance_root(const struct gm_broker_job *job, uint32_t step);
bool gm_broker_provenance_gave(const struct gm_broker_job *job, uint32_t step,
                               const struct gm_hash *root);

enum gm_broker_steps {
    GM_BROKER_STEPS_STALE,
    GM_BROKER_STEPS_DOUBTFUL,   /* the stale ones too */
    GM_BROKER_STEPS_UNVERIFIED, /* the doubtful ones too */
    GM_BROKER_STEPS_SINGLE,
};
/* The first such step in [from, end), or `end`. */
uint32_t gm_broker_provenance_find(const struct gm_broker_job *job, enum gm_broker_steps which,
                                   uint32_t from, uint32_t end);
uint32_t gm_broker_provenance_count(const struct gm_broker_job *job, enum gm_broker_steps which,
                                    uint32_t from, uint32_t end);
/* The step after the last doubtful one in [from, end), or `from`. */
uint32_t gm_broker_provenance_doubt_end(const struct gm_broker_job *job, uint32_t from,
                                        uint32_t end);
bool gm_broker_provenance_is(const struct gm_broker_job *job, enum gm_broker_steps which,
                             uint32_t step);

/* ---- storage ---- */

struct gm_entry_key gm_broker_provenance_key(const struct gm_broker_job *job,
                                             const struct gm_broker_provenance *block);
void gm_broker_provenance_encode(const struct gm_broker_provenance *block, struct gm_buf *out);
enum gm_status gm_broker_provenance_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                         struct gm_cbor_reader *r) GM_MUST_USE;
/* A GM_ENTRY_TRUSTED of an earlier release becomes provenance when it is loaded... */
enum gm_status gm_broker_trusted_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                      struct gm_cbor_reader *r) GM_MUST_USE;
/* ...and is replaced by that in the store with the first step. */
enum gm_status gm_broker_provenance_migrate(struct gm_broker *broker,
                                            struct gm_broker_job *job) GM_MUST_USE;
enum gm_status gm_broker_provenance_drop(struct gm_broker *broker,
                                         struct gm_broker_job *job) GM_MUST_USE;
void gm_broker_provenance_fini(struct gm_broker_job *job);

#endif
