/* Who has contested whose steps. These records belong to the ledger, so ledger.db mirrors them and
   they survive a restore that loses the runs themselves. jobs/lost_disputes.h acts on them.

   A record is dropped when the defender wins. Any other stays as long as its job, because an older
   backup may bring the contested segment back. */
#ifndef GM_BROKER_STATE_SEGMENT_DISPUTE_RECORDS_H
#define GM_BROKER_STATE_SEGMENT_DISPUTE_RECORDS_H

#include "broker/state/state.h"

/* Numbers are stable. */
enum gm_broker_record_phase {
    GM_BROKER_RECORD_OPEN = 0,  /* the two runs hold the dispute and its pay */
    GM_BROKER_RECORD_LOST = 1,  /* they are gone, and a recheck decides */
    GM_BROKER_RECORD_ENDED = 2, /* the operator owes each party that still has a price */
};

struct gm_broker_dispute_record {
    struct gm_broker_id job;
    enum gm_broker_record_phase phase;
    uint64_t since_unix_ms;       /* when it entered that phase */
    uint32_t step;                /* the first in which the runs differ */
    struct gm_hash input, output; /* the defender's digests of that step */
    struct gm_broker_disputant {
        struct gm_key_public key;
        struct gm_broker_id lease;
        uint64_t flops, price; /* a price of 0 means that nothing is held for it */
    } parties[2];              /* by enum gm_broker_party */
};

/* Hashes of what one of the run's committed steps has read, and of what it gave. */
struct gm_hash gm_broker_step_input(const struct gm_broker_segment *run, uint32_t step);
struct gm_hash gm_broker_step_output(const struct gm_broker_segment *run, uint32_t step);
/* The latter for a step that an ordinary job has on record, with this training loss. */
struct gm_hash gm_broker_recorded_output(const struct gm_broker_job *job, uint32_t step,
                                         uint32_t loss);

/* Adding or dropping a record moves the others in memory. */
enum gm_status gm_broker_dispute_record_open(
    struct gm_broker *broker, const struct gm_broker_job *job,
    const struct gm_broker_segment *challenger) GM_MUST_USE;
enum gm_status gm_broker_dispute_record_end(struct gm_broker *broker,
                                            const struct gm_broker_segment *challenger,
                                            enum gm_broker_party loser) GM_MUST_USE;
enum gm_status gm_broker_dispute_record_enter(struct gm_broker *broker,
                                              struct gm_broker_dispute_record *record,
                                              enum gm_broker_record_phase phase) GM_MUST_USE;
enum gm_status gm_broker_dispute_record_drop(struct gm_broker *broker,
                                             struct gm_broker_dispute_record *record) GM_MUST_USE;
/* The lease has its pay or will get none, whichever records name it. */
enum gm_status gm_broker_dispute_records_unprice(struct gm_broker *broker,
                                                 struct gm_broker_id lease) GM_MUST_USE;
/* The run that holds the record's dispute; NULL: there is none. */
struct gm_broker_segment *gm_broker_dispute_record_run(
    const struct gm_broker *broker, const struct gm_broker_dispute_record *record);

struct gm_cbor_reader;
enum gm_status gm_broker_dispute_record_load(struct gm_broker *broker,
                                             const struct gm_entry_key *key,
                                             struct gm_cbor_reader *r) GM_MUST_USE;
enum gm_status gm_broker_dispute_records_snapshot(const struct gm_broker *broker,
                                                  struct gm_broker_out *out) GM_MUST_USE;

#endif
