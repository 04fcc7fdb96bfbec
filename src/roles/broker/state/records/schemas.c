#include "roles/broker/state/records/schemas.h"

#include <string.h>

#include "foundations/trust/token/token_challenge.h"
#include "roles/broker/state/table.h"

#define UINT   &gm_schema_uint
#define UINTS  &gm_schema_uints
#define BIT    &gm_schema_bit
#define BYTES  &gm_schema_bytes
#define STRING &gm_schema_string
#define BLOB   &gm_broker_blob_type

static void blob_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    const struct gm_broker_text *blob = gm_schema_source(field, record);
    gm_cbor_put_bytes(out, blob->data, blob->size_bytes);
}

static enum gm_status blob_read(const struct gm_schema_field *field, void *record,
                                struct gm_cbor_reader *reader)
{
    struct gm_bytes bytes;
    GM_TRY(gm_cbor_read_bytes(reader, field->name, &bytes));
    if (field->element_bytes != 0 && bytes.size_bytes % field->element_bytes != 0)
        return gm_error_set(reader->err, GM_INVALID, "%s: %zu bytes, expected a multiple of %zu",
                            field->name, bytes.size_bytes, field->element_bytes);
    return gm_broker_text_set(gm_schema_target(field, record), bytes);
}

const struct gm_schema_type gm_broker_blob_type = {blob_put, blob_read};

const struct gm_schema_field gm_broker_bytes_fields[] = {
    {.name = "bytes", .type = &gm_schema_view, .value = {0, sizeof(struct gm_bytes)}},
    GM_SCHEMA_END,
};

/* ---- jobs ---- */

#define TALLY(...) GM_SCHEMA_FIELD(struct gm_broker_tally, __VA_ARGS__)
const struct gm_schema_field gm_broker_tally_fields[] = {
    TALLY(0, results, UINT),       TALLY(1, accepted, UINT),      TALLY(2, audits, UINT),
    TALLY(3, full_sets, UINT),     TALLY(4, tiles, UINT),         TALLY(5, replays, UINT),
    TALLY(6, replicas, UINT),      TALLY(7, wrong, UINT),         TALLY(8, silent, UINT),
    TALLY(9, drawn.replays, UINT), TALLY(10, drawn.audits, UINT), TALLY(11, found.replays, UINT),
    TALLY(12, found.audits, UINT), TALLY(13, samples, UINT),      GM_SCHEMA_END,
};

#define JOB(...)       GM_SCHEMA_FIELD(struct gm_broker_job, __VA_ARGS__)
#define OF_JOB(member) GM_SCHEMA_MEMBER(struct gm_broker_job, member)

static const struct gm_schema_field budget_fields[] = {
    JOB(0, budget.price_max, UINT),       JOB(1, budget.given_nano, UINT),
    JOB(2, budget.spent_nano, UINT),      JOB(3, budget.redo_ppm, UINT),
    JOB(4, budget.redone_nano, UINT),     JOB(5, budget.returned_nano, UINT),
    JOB(6, budget.newcomers_nano, UINT),  JOB(7, budget.rest, UINT),
    JOB(8, budget.stopped_unix_ms, UINT), GM_SCHEMA_END,
};

static const struct gm_schema_field restore_fields[] = {
    JOB(0, restore.step, UINT),
    JOB(1, restore.lost_nano, UINT),
    JOB(2, restore.owed_nano, UINT),
    GM_SCHEMA_END,
};

static const struct gm_schema_field recheck_fields[] = {
    JOB(0, recheck.outcome, UINT, .max = GM_JOB_FAILED),
    JOB(1, recheck.closing, UINT),
    JOB(2, recheck.choice, UINT),
    JOB(3, recheck.approved_nano, UINT),
    JOB(4, recheck.replaced, UINT),
    GM_SCHEMA_END,
};

/* Writes the step for which a worker has claimed NaN, plus one, or zero if there is no such
   claim. */
static void nan_claim_step_put(const struct gm_schema_field *field, const void *record,
                               struct gm_buf *out)
{
    const struct gm_broker_segmenting *all = &((const struct gm_broker_job *)record)->segments;
    (void)field;
    gm_cbor_put_u64(out, all->claim == GM_BROKER_CLAIM_NONE ? 0 : all->claimed_step + 1);
}

static enum gm_status nan_claim_step_read(const struct gm_schema_field *field, void *record,
                                          struct gm_cbor_reader *reader)
{
    uint32_t *step = gm_schema_target(field, record);
    GM_TRY(gm_schema_uint.read(field, record, reader));
    *step -= *step != 0;
    return GM_OK;
}

static const struct gm_schema_type claimed_type = {nan_claim_step_put, nan_claim_step_read};

static const struct gm_schema_field segmenting_fields[] = {
    JOB(0, segments.chosen, BIT),
    JOB(1, segments.claimed_step, &claimed_type),
    JOB(2, segments.claim, UINT, .max = GM_BROKER_CLAIM_CONFIRMED),
    JOB(3, segments.steps, UINT),
    JOB(4, segments.audits, UINT),
    JOB(5, segments.audit_ppm, UINT),
    JOB(6, segments.replayed, UINT),
    JOB(7, segments.unreplayed, UINT),
    GM_SCHEMA_END,
};

static bool job_has_lost_pay(const void *record)
{
    const struct gm_broker_job *job = record;
    return job->restore.lost_nano != 0 || job->restore.owed_nano != 0;
}

static bool job_has_lost_postings(const void *record)
{
    return ((const struct gm_broker_job *)record)->lost[1] != 0;
}

static bool job_had_segments(const void *record)
{
    return !gm_schema_is_zero(segmenting_fields, record);
}

static const struct gm_schema_field kept_doubt_fields[] = {
    JOB(0, recheck.kept.doubtful_steps, UINT),
    JOB(1, recheck.kept.disputed_steps, UINT),
    JOB(2, recheck.kept.sound_steps, UINT),
    JOB(3, recheck.kept.wrong, UINT, .max = 1),
    GM_SCHEMA_END,
};

static const struct gm_schema_field unreached_fields[] = {
    JOB(0, unreached.ppm, UINT, .max = GM_PPM),
    GM_SCHEMA_END,
};

const struct gm_schema_field gm_broker_job_fields[] = {
    JOB(0, number, UINT),
    JOB(1, owner, BYTES),
    JOB(2, recipe_root, BYTES),
    JOB(3, state, UINT, .max = GM_JOB_FAILED),
    JOB(4, step, UINT),
    JOB(5, losses.first, UINT),
    JOB(6, losses.last, UINT),
    JOB(7, losses.validation, UINT),
    JOB(8, reissued, UINT),
    JOB(9, rejected, UINT),
    JOB(10, rewinds, UINT),
    JOB(11, work, UINT),
    JOB(12, text, STRING),
    JOB(13, tally, &gm_schema_array, .items = gm_broker_tally_fields),
    GM_SCHEMA_GROUP(14, "budget", budget_fields, .flag = OF_JOB(budget.priced)),
    JOB(15, payees, BLOB, .optional = true, .count = OF_JOB(payees.size_bytes),
        .element_bytes = GM_KEY_SIZE),
    JOB(16, workers, BLOB, .optional = true, .count = OF_JOB(workers.size_bytes)),
    JOB(17, priority, UINT, .optional = true),
    GM_SCHEMA_GROUP(20, "restore", restore_fields, .optional = true, .kept = job_has_lost_pay),
    GM_SCHEMA_GROUP(21, "recheck", recheck_fields, .optional = true),
    JOB(22, recheck.liar, BYTES, .optional = true),
    JOB(29, budget.repaid_nano, UINT, .optional = true),
    JOB(30, lost, UINTS, .optional = true, .kept = job_has_lost_postings),
    GM_SCHEMA_GROUP(31, "segments", segmenting_fields, .optional = true),
    JOB(32, segments.claimant, BYTES, .exists = job_had_segments),
    JOB(33, segments.zeros_step, UINT, .exists = job_had_segments, .optional = true),
    JOB(34, segments.disputes, UINT, .optional = true),
    JOB(35, segments.second.choice, UINT, .optional = true, .max = GM_SECOND_NAMED),
    JOB(36, segments.second.key, BYTES, .optional = true),
    JOB(37, segments.moved_steps, UINT, .optional = true),
    JOB(38, base.manifest, BYTES, .flag = OF_JOB(base.named)),
    JOB(39, federation.missed, BLOB, .optional = true,
        .count = OF_JOB(federation.missed.size_bytes)),
    JOB(40, segments.nan_contested, BIT, .optional = true),
    JOB(41, submitted_unix_ms, UINT, .optional = true),
    JOB(42, ended_unix_ms, UINT, .optional = true),
    JOB(43, base_name, STRING, .optional = true),
    GM_SCHEMA_GROUP(44, "unreached", unreached_fields, .flag = OF_JOB(surveyed)),
    JOB(45, zero_audits, UINT, .optional = true),
    GM_SCHEMA_GROUP(46, "kept_doubt", kept_doubt_fields, .optional = true),
    JOB(47, federation.needs_all_rounds, BIT, .optional = true),
    JOB(48, twins, BIT, .optional = true),
    JOB(50, members_only, BIT, .optional = true),
    JOB(51, fetched, BIT, .optional = true),
    JOB(52, native_only, BIT, .optional = true),
    JOB(53, allows_new_keys, BIT, .optional = true),
    JOB(54, pairs_max, UINT, .optional = true),
    GM_SCHEMA_END,
};

#define KEPT(...) GM_SCHEMA_FIELD(struct gm_broker_kept, __VA_ARGS__)
const struct gm_schema_field gm_broker_kept_fields[] = {
    KEPT(0, roots, &gm_schema_hashes, .count = GM_SCHEMA_MEMBER(struct gm_broker_kept, root_count)),
    KEPT(1, drawn.replays, UINT),
    KEPT(2, drawn.audits, UINT),
    KEPT(3, spent_nano, UINT, .optional = true),
    GM_SCHEMA_END,
};

const struct gm_schema_field gm_broker_past_fields[] = {
    GM_SCHEMA_FIELD(struct gm_broker_past, 0, attestation, BLOB),
    GM_SCHEMA_END,
};

/* ---- tasks and leases ---- */

static bool task_has_lease(const void *record)
{
    return ((const struct gm_broker_task *)record)->state != GM_BROKER_READY;
}

static bool task_has_result(const void *record)
{
    return ((const struct gm_broker_task *)record)->state >= GM_BROKER_COMMITTED;
}

static bool task_has_second_lease(const void *record)
{
    const struct gm_broker_task *task = record;
    return task->replica == GM_BROKER_REPLICA_RUNNING ||
           task->replica == GM_BROKER_REPLICA_DISPUTED;
}

#define TASK(...)       GM_SCHEMA_FIELD(struct gm_broker_task, __VA_ARGS__)
#define OF_TASK(member) GM_SCHEMA_MEMBER(struct gm_broker_task, member)
const struct gm_schema_field gm_broker_task_fields[] = {
    TASK(0, state, UINT, .max = GM_BROKER_ACCEPTED),
    TASK(1, replay, UINT, .max = GM_BROKER_CONFIRMED),
    TASK(2, diverged, BIT),
    TASK(3, lease, BYTES, .exists = task_has_lease),
    TASK(4, replay_lease, BYTES, .flag = OF_TASK(replaying)),
    TASK(5, key, BYTES, .exists = task_has_result),
    TASK(6, roots, &gm_schema_hashes, .exists = task_has_result, .count = OF_TASK(root_count)),
    TASK(7, replica, UINT, .exists = task_has_result, .max = GM_BROKER_REPLICA_VOUCHED),
    TASK(8, replica_lease, BYTES, .exists = task_has_second_lease),
    TASK(9, trace, BYTES, .flag = OF_TASK(traced)),
    TASK(10, doubt, BYTES, .flag = OF_TASK(doubted)),
    TASK(11, confirmer, BYTES, .optional = true),
    GM_SCHEMA_END,
};

#define LEASE(...)       GM_SCHEMA_FIELD(struct gm_broker_lease, __VA_ARGS__)
#define OF_LEASE(member) GM_SCHEMA_MEMBER(struct gm_broker_lease, member)
const struct gm_schema_field gm_broker_lease_fields[] = {
    LEASE(0, job, BYTES),
    LEASE(1, key, BYTES),
    LEASE(2, task.kind, UINT, .max = GM_TASK_EVALUATE),
    LEASE(3, task.step, UINT),
    LEASE(4, task.level, UINT),
    LEASE(5, task.index, UINT),
    LEASE(6, state, UINT, .max = GM_BROKER_LEASE_OVER),
    LEASE(7, verdict, UINT, .max = GM_VERDICT_VOID),
    LEASE(8, role, UINT, .max = GM_BROKER_SEGMENT),
    LEASE(9, nonce, BYTES),
    LEASE(10, task_name, BYTES),
    LEASE(11, inputs_root, BYTES),
    LEASE(12, granted_unix_ms, UINT),
    LEASE(13, length_ms, UINT, .max = INT64_MAX),
    LEASE(14, token, BLOB),
    LEASE(15, attestation, BLOB),
    LEASE(16, receipt, BLOB),
    LEASE(17, verdict_token, BLOB),
    LEASE(18, slot, UINT, .max = GM_SLOTS_MAX - 1),
    LEASE(19, audit, UINT, .max = GM_BROKER_AUDIT_FAILED),
    LEASE(20, kind, UINT, .max = GM_CHALLENGE_ELEMENTS),
    LEASE(21, challenge, BLOB),
    LEASE(22, answer, BLOB),
    LEASE(23, answer_root, BYTES),
    LEASE(24, answer_bytes, UINT),
    LEASE(25, tiles, UINT),
    LEASE(26, chain.size, UINT),
    LEASE(27, chain.steps, UINT),
    LEASE(28, answered, BLOB),
    LEASE(29, device, BYTES),
    LEASE(30, proves, UINT, .max = GM_CAPACITY_MEMORY),
    LEASE(31, recall, BYTES),
    LEASE(32, recall_ms, UINT, .max = UINT64_MAX / 1000000),
    LEASE(33, by_processor, BIT),
    LEASE(34, inputs, BLOB, .optional = true, .count = OF_LEASE(inputs.size_bytes),
          .element_bytes = GM_ROOT_BYTES),
    LEASE(35, counted, BIT, .optional = true),
    LEASE(36, doubt, BYTES, .flag = OF_LEASE(doubted)),
    LEASE(37, price, UINT, .optional = true),
    GM_SCHEMA_END,
};

#define FEES(...) GM_SCHEMA_FIELD(struct gm_broker_fees, __VA_ARGS__)
const struct gm_schema_field gm_broker_fees_fields[] = {
    FEES(0, fee_ppm, UINT, .max = GM_PPM),
    FEES(1, burn_ppm, UINT, .max = GM_PPM),
    FEES(2, stake_ppm, UINT, .max = GM_PPM),
    FEES(3, demand_ppm, UINT, .max = GM_PPM),
    FEES(4, base_price, UINT),
    GM_SCHEMA_END,
};

const struct gm_schema_field gm_broker_lease_last_fields[] = {
    LEASE(64, fees, &gm_schema_array, .items = gm_broker_fees_fields, .flag = OF_LEASE(fees.known)),
    GM_SCHEMA_END,
};

void gm_broker_lease_encode(const struct gm_broker_lease *lease, struct gm_buf *out)
{
    gm_cbor_put_map(
        out, gm_schema_pairs_count(gm_broker_lease_fields, lease) +
                 (lease->segment == NULL ? 0 : gm_broker_segment_pair_count(lease->segment)) +
                 gm_schema_pairs_count(gm_broker_lease_last_fields, lease));
    gm_schema_pairs_put(gm_broker_lease_fields, lease, out);
    if (lease->segment != NULL)
        gm_broker_segment_encode(lease->segment, out);
    gm_schema_pairs_put(gm_broker_lease_last_fields, lease, out);
}

/* ---- workers and uploads ---- */

#define PROVEN(...) GM_SCHEMA_FIELD(struct gm_broker_proven, __VA_ARGS__)
static const struct gm_schema_field proven_fields[] = {
    PROVEN(0, device, BYTES),
    PROVEN(1, flops_per_s, UINT),
    PROVEN(2, memory_bytes, UINT),
    PROVEN(3, unix_ms, UINT),
    GM_SCHEMA_END,
};

/* Further fields of the same `proven` elements, in a separate and optional list. */
static const struct gm_schema_field proven_native_fields[] = {
    PROVEN(0, native_flops_per_s, UINT),
    GM_SCHEMA_END,
};

static bool worker_has_native_speed(const void *record)
{
    const struct gm_broker_worker *worker = record;
    for (uint32_t i = 0; i < worker->proven_count; i++) {
        if (worker->proven[i].native_flops_per_s != 0)
            return true;
    }
    return false;
}

static const struct gm_schema_field proven_name_fields[] = {
    PROVEN(0, name_hash, UINT),
    GM_SCHEMA_END,
};

static bool worker_has_names(const void *record)
{
    const struct gm_broker_worker *worker = record;
    for (uint32_t i = 0; i < worker->proven_count; i++) {
        if (worker->proven[i].name_hash != 0)
            return true;
    }
    return false;
}

#define PAYOUT(...) GM_SCHEMA_FIELD(struct gm_broker_payout, __VA_ARGS__)
static const struct gm_schema_field payout_fields[] = {
    PAYOUT(0, from_day, UINT), PAYOUT(1, chain, UINT), PAYOUT(2, address, BYTES),
    PAYOUT(3, due_nano, UINT), GM_SCHEMA_END,
};

#define WORKER(...) GM_SCHEMA_FIELD(struct gm_broker_worker, __VA_ARGS__)

static const struct gm_schema_field pay_fields[] = {
    WORKER(0, pay.escrow.day, UINT),    WORKER(1, pay.escrow.released, UINT),
    WORKER(2, pay.escrow.voided, UINT), WORKER(3, pay.pay_rest, UINT),
    WORKER(4, pay.fee_rest, UINT),      WORKER(5, pay.paid_flops, UINT),
    WORKER(6, accepted, UINT),          GM_SCHEMA_END,
};

static const struct gm_schema_field stake_fields[] = {
    WORKER(0, stake.notice_nano, UINT),
    WORKER(1, stake.notice_day, UINT),
    WORKER(2, stake.wanted_nano, UINT),
    GM_SCHEMA_END,
};

static const struct gm_schema_field income_fields[] = {
    WORKER(0, pay.income.unix_s, UINT),
    WORKER(1, pay.income.released_nano, UINT),
    WORKER(2, pay.income.fee_nano, UINT),
    WORKER(3, pay.income.nano, UINTS, .spliced = true),
    GM_SCHEMA_END,
};

static const struct gm_schema_field attendance_fields[] = {
    WORKER(0, attendance.label, STRING),      WORKER(1, attendance.farewell, STRING),
    WORKER(2, attendance.connected_ms, UINT), WORKER(3, attendance.computing_ms, UINT),
    WORKER(4, attendance.seen_unix_ms, UINT), GM_SCHEMA_END,
};

/* Returns whether the CBOR keys 14 to 16 are written, which come together. */
static bool worker_has_pay(const void *record)
{
    static const uint64_t none[2][GM_SLOTS_MAX][2];
    const struct gm_broker_worker *worker = record;
    return worker->pay.paid_flops != 0 || worker->accepted != 0 || worker->payout_count > 0 ||
           worker->stake.notice_day != 0 ||
           memcmp(worker->tensor_flops_per_s, none, sizeof none) != 0;
}

static bool worker_has_income(const void *record)
{
    const struct gm_broker_income *income = &((const struct gm_broker_worker *)record)->pay.income;
    return income->unix_s != 0 || income->released_nano != 0;
}

const struct gm_schema_field gm_broker_worker_fields[] = {
    WORKER(0, confirmed, UINT),
    WORKER(1, flops_per_s, UINTS),
    WORKER(2, banned, BIT),
    WORKER(3, banned_unix_ms, UINT),
    WORKER(4, why, STRING),
    WORKER(5, verified_flops, UINT),
    WORKER(6, dropped, UINT),
    WORKER(7, faults, UINT),
    WORKER(8, escrow.held, UINTS),
    WORKER(9, escrow.released, UINT),
    WORKER(10, escrow.voided, UINT),
    WORKER(11, proven, &gm_schema_list, .items = proven_fields,
           GM_SCHEMA_LIST(struct gm_broker_worker, proven, proven_count)),
    WORKER(12, escrow.day, UINT, .optional = true, .kept = gm_schema_is_always_stored),
    WORKER(13, escrow.largest, UINTS, .optional = true, .kept = gm_schema_is_always_stored),
    WORKER(14, pay.escrow.held, UINTS, .optional = true, .kept = worker_has_pay),
    WORKER(15, pay.escrow.largest, UINTS, .optional = true, .kept = worker_has_pay),
    GM_SCHEMA_GROUP(16, "pay", pay_fields, .optional = true, .kept = worker_has_pay),
    WORKER(17, tensor_flops_per_s[0], UINTS, .optional = true),
    WORKER(18, payouts, &gm_schema_list, .items = payout_fields, .optional = true,
           GM_SCHEMA_LIST(struct gm_broker_worker, payouts, payout_count)),
    GM_SCHEMA_GROUP(19, "stake", stake_fields, .optional = true),
    WORKER(20, tensor_flops_per_s[1], UINTS, .optional = true),
    GM_SCHEMA_GROUP(21, "income", income_fields, .optional = true, .kept = worker_has_income),
    WORKER(22, weight_flops, UINT, .optional = true),
    WORKER(23, weight_day, UINT, .optional = true),
    WORKER(24, proven, &gm_schema_list, .items = proven_native_fields, .optional = true,
           .kept = worker_has_native_speed,
           GM_SCHEMA_LIST(struct gm_broker_worker, proven, proven_count)),
    WORKER(25, int8_flops_per_s, UINTS, .optional = true),
    GM_SCHEMA_GROUP(26, "presence", attendance_fields, .optional = true),
    WORKER(27, proven, &gm_schema_list, .items = proven_name_fields, .optional = true,
           .kept = worker_has_names, GM_SCHEMA_LIST(struct gm_broker_worker, proven, proven_count)),
    WORKER(28, payout_trial.named_unix_ms, UINT, .optional = true),
    WORKER(29, payout_trial.named_count, UINT, .optional = true),
    WORKER(30, as_trusted.tasks, UINT, .optional = true),
    WORKER(31, as_trusted.flops, UINT, .optional = true),
    WORKER(32, as_trusted.nano, UINT, .optional = true),
    GM_SCHEMA_END,
};

const struct gm_schema_field gm_broker_staged_fields[] = {
    GM_SCHEMA_FIELD(struct gm_broker_staged, 0, size_bytes, UINT),
    GM_SCHEMA_FIELD(struct gm_broker_staged, 1, awaited, BIT, .optional = true),
    GM_SCHEMA_END,
};

/* ---- the ledger ---- */

#define ACCOUNT(...) GM_SCHEMA_FIELD(struct gm_broker_account, __VA_ARGS__)
const struct gm_schema_field gm_broker_account_fields[] = {
    ACCOUNT(0, nano, &gm_schema_int),
    ACCOUNT(1, row.change_nano, &gm_schema_int),
    ACCOUNT(2, row.count, UINT),
    ACCOUNT(3, row.chain, BYTES),
    ACCOUNT(4, unpaid_nano, UINT, .optional = true, .max = INT64_MAX),
    ACCOUNT(5, budgeted_nano, UINT, .optional = true),
    GM_SCHEMA_END,
};

const struct gm_schema_field gm_broker_lot_fields[] = {
    GM_SCHEMA_FIELD(struct gm_broker_lot, 0, nano, UINT, .max = INT64_MAX),
    GM_SCHEMA_FIELD(struct gm_broker_lot, 1, owner, BYTES),
    GM_SCHEMA_FIELD(struct gm_broker_lot, 2, wanted_nano, UINT, .optional = true),
    GM_SCHEMA_END,
};

const struct gm_schema_field gm_broker_debt_fields[] = {
    GM_SCHEMA_FIELD(struct gm_broker_debt, 0, nano, UINT, .max = INT64_MAX),
    GM_SCHEMA_FIELD(struct gm_broker_debt, 1, owner, BYTES),
    GM_SCHEMA_END,
};

const struct gm_schema_field gm_broker_order_fields[] = {
    GM_SCHEMA_FIELD(struct gm_broker_order, 0, request, BYTES),
    GM_SCHEMA_END,
};

const struct gm_schema_field gm_broker_partition_fields[] = {
    GM_SCHEMA_FIELD(struct gm_broker_partition, 0, sent, UINT),
    GM_SCHEMA_FIELD(struct gm_broker_partition, 1, gone, UINT),
    GM_SCHEMA_FIELD(struct gm_broker_partition, 2, seen, UINT),
    GM_SCHEMA_END,
};

#define BOOK(...) GM_SCHEMA_FIELD(struct gm_broker_book, __VA_ARGS__)
const struct gm_schema_field gm_broker_book_fields[] = {
    BOOK(0, next, UINT),
    BOOK(1, day, UINT),
    BOOK(2, price, UINT),
    BOOK(3, day_price, UINT),
    BOOK(4, terms, BLOB),
    BOOK(5, terms_next, BLOB),
    BOOK(6, settled_day, UINT, .optional = true),
    GM_SCHEMA_END,
};

void gm_broker_book_encode(const struct gm_broker_book *book, struct gm_buf *out)
{
    gm_cbor_put_map(out, gm_schema_pairs_count(gm_broker_book_fields, book) + book->assent_count);
    gm_schema_pairs_put(gm_broker_book_fields, book, out);
    for (size_t i = 0; i < book->assent_count; i++) {
        gm_cbor_put_u64(out, GM_BROKER_BOOK_ASSENT_KEY + i);
        gm_cbor_put_bytes(out, book->assents[i].data, book->assents[i].size_bytes);
    }
}
