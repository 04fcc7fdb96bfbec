/* Records of disputes, in which one worker (the challenger) contests the steps of another (the
   defender). The records belong to the ledger, so ledger.db mirrors them, and they survive a
   restore that loses the runs themselves. jobs/lost_disputes.h acts on them.

   A record is dropped when the defender wins. Any other stays as long as its job, because an older
   backup may bring the contested segment back. */
#ifndef GM_BROKER_STATE_SEGMENT_DISPUTE_RECORDS_H
#define GM_BROKER_STATE_SEGMENT_DISPUTE_RECORDS_H

#include "roles/broker/state/state.h"

/* The phase of a dispute's record. The numbers must never change. */
enum gm_broker_record_phase {
    GM_BROKER_RECORD_OPEN = 0, /* Both runs still exist, and hold the dispute's state and pay. */
    GM_BROKER_RECORD_LOST = 1, /* A restore has lost the runs, so recomputing the steps decides. */
    /* The dispute is over, and the operator owes pay to each party whose `price` is not 0. */
    GM_BROKER_RECORD_ENDED = 2,
};

struct gm_broker_dispute_record {
    struct gm_broker_id job;
    enum gm_broker_record_phase phase;
    uint64_t since_unix_ms;       /* When the record entered its current phase. */
    uint32_t step;                /* The first step in which the two runs differ. */
    struct gm_hash input, output; /* Hashes of the defender's input and output in that step. */
    struct gm_broker_disputant {
        struct gm_key_public key;
        struct gm_broker_id lease;
        uint64_t flops, price; /* A price of 0 means that no pay is held for this party. */
        struct gm_broker_fees fees;
    } parties[2]; /* Indexed by enum gm_broker_party. */
};

/* These return a hash of the input, and of the output, of one of the run's committed steps. */
struct gm_hash gm_broker_step_input_hash(const struct gm_broker_segment *run, uint32_t step);
struct gm_hash gm_broker_step_output_hash(const struct gm_broker_segment *run, uint32_t step);
/* Returns what gm_broker_step_output_hash would give for a step that an ordinary job has recorded,
   with this training loss. */
struct gm_hash gm_broker_recorded_output_hash(const struct gm_broker_job *job, uint32_t step,
                                              uint32_t loss);

/* These open, end, advance and delete a record. Adding or deleting one invalidates pointers to the
   others. */
enum gm_status gm_broker_dispute_record_open(
    struct gm_broker *broker, const struct gm_broker_job *job,
    const struct gm_broker_segment *challenger) GM_MUST_USE;
enum gm_status gm_broker_dispute_record_end(struct gm_broker *broker,
                                            const struct gm_broker_segment *challenger,
                                            enum gm_broker_party loser) GM_MUST_USE;
enum gm_status gm_broker_dispute_record_phase_set(struct gm_broker *broker,
                                                  struct gm_broker_dispute_record *record,
                                                  enum gm_broker_record_phase phase) GM_MUST_USE;
enum gm_status gm_broker_dispute_record_drop(struct gm_broker *broker,
                                             struct gm_broker_dispute_record *record) GM_MUST_USE;
/* Writes the record and increments the ledger's revision, which tells a restored store that the
   mirror is newer even if no credits have moved. */
enum gm_status gm_broker_dispute_record_store(
    struct gm_broker *broker, const struct gm_broker_dispute_record *record) GM_MUST_USE;
/* Clears the lease's price in all dispute records, because it has been paid or never will be. */
enum gm_status gm_broker_dispute_lease_price_clear(struct gm_broker *broker,
                                                   struct gm_broker_id lease) GM_MUST_USE;
/* Returns the challenger's run, which holds the dispute's state, or NULL if there is none. */
struct gm_broker_segment *gm_broker_dispute_record_challenger(
    const struct gm_broker *broker, const struct gm_broker_dispute_record *record);

struct gm_cbor_reader;
enum gm_status gm_broker_dispute_record_load(struct gm_broker *broker,
                                             const struct gm_entry_key *key,
                                             struct gm_cbor_reader *r) GM_MUST_USE;
enum gm_status gm_broker_dispute_records_snapshot(const struct gm_broker *broker,
                                                  struct gm_broker_out *out) GM_MUST_USE;

#endif
