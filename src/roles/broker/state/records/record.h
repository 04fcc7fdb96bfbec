/* Small records that belong to the ledger but are not postings. The ledger's mirror copies them, so
   they survive a restore from backup. They are read from the store on demand, and only while the
   broker handles an event. */
#ifndef GM_BROKER_STATE_RECORD_H
#define GM_BROKER_STATE_RECORD_H

#include "roles/broker/state/state.h"

struct gm_broker_record {
    bool found;
    uint8_t bytes[GM_HASH_SIZE]; /* All zeros if the record was not found. */
};

enum gm_status gm_broker_record_find(const struct gm_broker *broker, struct gm_entry_key key,
                                     struct gm_broker_record *out) GM_MUST_USE;
/* Writes a record, stamped with the ledger's length. Call it after the event's postings. */
enum gm_status gm_broker_record_put(struct gm_broker *broker, struct gm_entry_key key,
                                    const uint8_t bytes[static GM_HASH_SIZE]) GM_MUST_USE;
/* Increments the ledger's revision, for a change that must survive a restore but may have no
   posting, such as a ban. Of two ledger copies with the same postings, the one with the higher
   revision is newer. */
enum gm_status gm_broker_ledger_revision_bump(struct gm_broker *broker) GM_MUST_USE;

/* The decisions of a job's owner, which must survive a restore from backup. */
struct gm_broker_job_record {
    bool found;
    bool owned; /* The job belongs to the key that the lookup named. */
    bool cancelled;
    bool contradicted; /* The cancelled job left a result unpaid, because a second run differed. */
    /* The owner keeps the job's suspect weights instead of having them recomputed. */
    bool no_recheck;
    uint64_t price_max, redo_ppm;
};

enum gm_status gm_broker_job_record(struct gm_broker *broker,
                                    const struct gm_broker_job *job) GM_MUST_USE;
enum gm_status gm_broker_job_record_find(const struct gm_broker *broker,
                                         const struct gm_broker_id *job,
                                         const struct gm_key_public *owner,
                                         struct gm_broker_job_record *out) GM_MUST_USE;
/* Deletes the record when its job is removed. A record without a job therefore means that a restore
   has lost the job. */
enum gm_status gm_broker_job_record_drop(struct gm_broker *broker,
                                         const struct gm_broker_id *job) GM_MUST_USE;

#endif
