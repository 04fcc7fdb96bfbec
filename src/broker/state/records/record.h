/* Small records that belong to the ledger without being postings. They go into its second copy,
   so they survive a restore, and are read from the store when needed: only in a step. */
#ifndef GM_BROKER_STATE_RECORD_H
#define GM_BROKER_STATE_RECORD_H

#include "broker/state/state.h"

struct gm_broker_record {
    bool found;
    uint8_t bytes[GM_HASH_SIZE]; /* zeros if it was not found */
};

enum gm_status gm_broker_record_find(const struct gm_broker *broker, struct gm_entry_key key,
                                     struct gm_broker_record *out) GM_MUST_USE;
/* After the step's postings. */
enum gm_status gm_broker_record_put(struct gm_broker *broker, struct gm_entry_key key,
                                    const uint8_t bytes[static GM_HASH_SIZE]) GM_MUST_USE;
/* Counts a change that must survive a restore and may have no posting, such as a ban. Of two copies
   of a ledger with the same postings, the one with the higher count is newer. */
enum gm_status gm_broker_ledger_revise(struct gm_broker *broker) GM_MUST_USE;

/* What a job's owner has decided. */
struct gm_broker_job_record {
    bool found;
    bool owned; /* by the key that was asked about */
    bool cancelled;
    bool contradicted; /* and a result was left unpaid, because a second run differed */
    bool no_recheck;   /* it keeps its doubtful weights */
    uint64_t price_max, redo_ppm;
};

enum gm_status gm_broker_job_record(struct gm_broker *broker,
                                    const struct gm_broker_job *job) GM_MUST_USE;
enum gm_status gm_broker_job_record_find(const struct gm_broker *broker,
                                         const struct gm_broker_id *job,
                                         const struct gm_key_public *owner,
                                         struct gm_broker_job_record *out) GM_MUST_USE;
/* When a job is removed. A record without a job therefore means that a restore lost the job. */
enum gm_status gm_broker_job_record_drop(struct gm_broker *broker,
                                         const struct gm_broker_id *job) GM_MUST_USE;

#endif
