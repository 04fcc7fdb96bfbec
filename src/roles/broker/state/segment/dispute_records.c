#include "roles/broker/state/segment/dispute_records.h"

#include <string.h>

#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/cbor/schema.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/records/record.h"
#include "roles/broker/state/records/schemas.h"
#include "roles/broker/state/segment/feeds.h"
#include "roles/broker/state/segment/phase.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/table.h"
#include "training/job/best.h"

/* ---- storage ---- */

#define PARTY(...) GM_SCHEMA_FIELD(struct gm_broker_disputant, __VA_ARGS__)
static const struct gm_schema_field party_fields[] = {
    PARTY(0, key, &gm_schema_bytes),
    PARTY(1, lease, &gm_schema_bytes),
    PARTY(2, flops, &gm_schema_uint),
    PARTY(3, price, &gm_schema_uint),
    GM_SCHEMA_END,
};

#define RECORD(...) GM_SCHEMA_FIELD(struct gm_broker_dispute_record, __VA_ARGS__)
#define FEES(number, side)                                                                         \
    RECORD(number, parties[side].fees, &gm_schema_array, .items = gm_broker_fees_fields,           \
           .flag = GM_SCHEMA_MEMBER(struct gm_broker_dispute_record, parties[side].fees.known))
static const struct gm_schema_field record_fields[] = {
    RECORD(0, job, &gm_schema_bytes),
    RECORD(1, phase, &gm_schema_uint, .max = GM_BROKER_RECORD_ENDED),
    RECORD(2, since_unix_ms, &gm_schema_uint),
    RECORD(3, step, &gm_schema_uint),
    RECORD(4, input, &gm_schema_bytes),
    RECORD(5, output, &gm_schema_bytes),
    RECORD(6, parties[GM_BROKER_DEFENDER], &gm_schema_array, .items = party_fields),
    RECORD(7, parties[GM_BROKER_CHALLENGER], &gm_schema_array, .items = party_fields),
    FEES(8, GM_BROKER_DEFENDER),
    FEES(9, GM_BROKER_CHALLENGER),
    GM_SCHEMA_END,
};

static struct gm_entry_key key_of(const struct gm_broker_dispute_record *record)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_DISPUTE, .size_bytes = 2 * GM_ID_BYTES};
    for (size_t side = 0; side < 2; side++)
        memcpy(key.bytes + side * GM_ID_BYTES, record->parties[side].lease.bytes, GM_ID_BYTES);
    return key;
}

static enum gm_status record_put(const struct gm_broker_dispute_record *record,
                                 struct gm_broker_out *out)
{
    struct gm_buf value;
    gm_buf_init(&value, GM_ENTRY_VALUE_MAX);
    gm_schema_put(record_fields, record, &value);
    const enum gm_status status = value.status != GM_OK
                                      ? value.status
                                      : gm_broker_out_put(out, key_of(record), gm_buf_view(&value));
    gm_buf_fini(&value);
    return status;
}

enum gm_status gm_broker_dispute_record_store(struct gm_broker *broker,
                                              const struct gm_broker_dispute_record *record)
{
    GM_TRY(record_put(record, broker->out));
    return gm_broker_ledger_revision_bump(broker);
}

static enum gm_status record_add(struct gm_broker *broker, struct gm_broker_dispute_record **out)
{
    GM_TRY(GM_LIST_ROOM(broker->disputes, broker->dispute_count, broker->dispute_capacity));
    *out = &broker->disputes[broker->dispute_count++];
    **out = (struct gm_broker_dispute_record){.step = 0};
    return GM_OK;
}

enum gm_status gm_broker_dispute_record_load(struct gm_broker *broker,
                                             const struct gm_entry_key *key,
                                             struct gm_cbor_reader *r)
{
    struct gm_broker_dispute_record *record;
    GM_TRY(record_add(broker, &record));
    GM_TRY(gm_schema_pairs_read(record_fields, record, r));
    const struct gm_entry_key own = key_of(record);
    return gm_entry_key_compare(key, &own) == 0
               ? GM_OK
               : gm_error_set(r->err, GM_INVALID,
                              "a dispute is stored under other leases than its own");
}

enum gm_status gm_broker_dispute_records_snapshot(const struct gm_broker *broker,
                                                  struct gm_broker_out *out)
{
    for (size_t i = 0; i < broker->dispute_count; i++)
        GM_TRY(record_put(&broker->disputes[i], out));
    return GM_OK;
}

/* ---- hashes and lookups ---- */

struct gm_hash gm_broker_step_input_hash(const struct gm_broker_segment *run, uint32_t step)
{
    const struct gm_broker_fed_step own = gm_broker_segment_fed(run, step);
    uint8_t bytes[GM_HASH_SIZE + GM_FEED_ENCODED_BYTES];
    memcpy(bytes, gm_broker_segment_state(run, step), GM_HASH_SIZE);
    gm_feed_store(&own.fed.feed, bytes + GM_HASH_SIZE);
    return gm_blake3(bytes, sizeof bytes);
}

static struct gm_hash output_hash(struct gm_hash state, struct gm_hash results,
                                  const uint8_t *losses)
{
    struct gm_hash parts[3] = {state, results};
    if (losses != NULL)
        memcpy(parts[2].bytes, losses, GM_BROKER_LOSSES_BYTES);
    return gm_blake3(parts, sizeof parts);
}

struct gm_hash gm_broker_step_output_hash(const struct gm_broker_segment *run, uint32_t step)
{
    const size_t at = (size_t)(step - run->plan.first) * GM_BROKER_LOSSES_BYTES;
    return output_hash(*gm_broker_segment_state(run, step + 1),
                       gm_broker_segment_fed(run, step).fed.results,
                       run->losses.size_bytes > 0 ? run->losses.data + at : NULL);
}

struct gm_hash gm_broker_recorded_output_hash(const struct gm_broker_job *job, uint32_t step,
                                              uint32_t loss)
{
    const struct gm_bytes curve = gm_buf_view(&job->losses.curve);
    uint8_t losses[GM_BROKER_LOSSES_BYTES];
    gm_store_u32(losses, loss);
    gm_store_u32(losses + 4, step == 0 ? gm_best_loss_bits(curve, 0) : GM_STEP_NO_LOSS);
    gm_store_u32(losses + 8, gm_best_loss_bits(curve, step + 1));
    return output_hash(gm_broker_provenance_root(job, step), (struct gm_hash){{0}}, losses);
}

static bool record_matches_challenger(const struct gm_broker_dispute_record *record,
                                      const struct gm_broker_segment *challenger)
{
    return gm_broker_id_equal(&record->parties[GM_BROKER_CHALLENGER].lease,
                              &challenger->lease->id) &&
           gm_broker_id_equal(&record->parties[GM_BROKER_DEFENDER].lease, &challenger->checks);
}

static struct gm_broker_dispute_record *record_find(const struct gm_broker *broker,
                                                    const struct gm_broker_segment *challenger)
{
    for (size_t i = 0; i < broker->dispute_count; i++) {
        if (record_matches_challenger(&broker->disputes[i], challenger))
            return &broker->disputes[i];
    }
    return NULL;
}

struct gm_broker_segment *gm_broker_dispute_record_challenger(
    const struct gm_broker *broker, const struct gm_broker_dispute_record *record)
{
    struct gm_broker_segment *run =
        gm_broker_segment_find(broker, &record->parties[GM_BROKER_CHALLENGER].lease);
    return run != NULL && gm_broker_is_challenger(run) && record_matches_challenger(record, run)
               ? run
               : NULL;
}

/* ---- opening and ending disputes ---- */

enum gm_status gm_broker_dispute_record_phase_set(struct gm_broker *broker,
                                                  struct gm_broker_dispute_record *record,
                                                  enum gm_broker_record_phase phase)
{
    record->phase = phase;
    record->since_unix_ms = broker->event->now.unix_ms;
    return gm_broker_dispute_record_store(broker, record);
}

static struct gm_broker_disputant disputant_of_run(const struct gm_broker_job *job,
                                                   const struct gm_broker_segment *run)
{
    const struct gm_broker_lease *lease = run->lease;
    return (struct gm_broker_disputant){
        lease->key, lease->id, gm_broker_segment_done_flops(job, run),
        lease->verdict == GM_VERDICT_PENDING ? lease->price : 0, lease->fees};
}

enum gm_status gm_broker_dispute_record_open(struct gm_broker *broker,
                                             const struct gm_broker_job *job,
                                             const struct gm_broker_segment *challenger)
{
    const struct gm_broker_segment *defender = gm_broker_segment_find(broker, &challenger->checks);
    struct gm_broker_dispute_record *record = record_find(broker, challenger);
    if (record != NULL && record->phase == GM_BROKER_RECORD_OPEN)
        return GM_OK;
    /* A restore from backup has brought the dispute back. Pay that a party has lost stays lost. */
    if (record != NULL)
        return gm_broker_dispute_record_phase_set(broker, record, GM_BROKER_RECORD_OPEN);
    if (!job->loaded) /* The runs' pay cannot be computed until the job's recipe is loaded. */
        return GM_OK;
    GM_TRY(record_add(broker, &record));
    const uint32_t step = gm_broker_runs_compare(defender, challenger).end;
    *record = (struct gm_broker_dispute_record){
        .job = job->id,
        .step = step,
        .input = gm_broker_step_input_hash(defender, step),
        .output = gm_broker_step_output_hash(defender, step),
        .parties = {disputant_of_run(job, defender), disputant_of_run(job, challenger)}};
    return gm_broker_dispute_record_phase_set(broker, record, GM_BROKER_RECORD_OPEN);
}

enum gm_status gm_broker_dispute_record_drop(struct gm_broker *broker,
                                             struct gm_broker_dispute_record *record)
{
    GM_TRY(gm_broker_out_drop(broker->out, key_of(record)));
    *record = broker->disputes[--broker->dispute_count];
    return gm_broker_ledger_revision_bump(broker);
}

/* Ends the record of a dispute whose runs still exist. Their job pays them, so the operator owes
   nothing. */
enum gm_status gm_broker_dispute_record_end(struct gm_broker *broker,
                                            const struct gm_broker_segment *challenger,
                                            enum gm_broker_party loser)
{
    struct gm_broker_dispute_record *record = record_find(broker, challenger);
    if (record == NULL)
        return GM_OK;
    if (loser == GM_BROKER_CHALLENGER)
        return gm_broker_dispute_record_drop(broker, record);
    record->parties[GM_BROKER_DEFENDER].price = record->parties[GM_BROKER_CHALLENGER].price = 0;
    return gm_broker_dispute_record_phase_set(broker, record, GM_BROKER_RECORD_ENDED);
}

enum gm_status gm_broker_dispute_lease_price_clear(struct gm_broker *broker,
                                                   struct gm_broker_id lease)
{
    for (size_t i = 0; i < 2 * broker->dispute_count; i++) {
        struct gm_broker_disputant *party = &broker->disputes[i / 2].parties[i % 2];
        if (party->price == 0 || !gm_broker_id_equal(&party->lease, &lease))
            continue;
        party->price = 0;
        GM_TRY(gm_broker_dispute_record_store(broker, &broker->disputes[i / 2]));
    }
    return GM_OK;
}
