#include <string.h>

#include "base/mem.h"
#include "broker/billing/bond.h"
#include "broker/billing/ledger.h"
#include "broker/billing/pay.h"
#include "broker/billing/payout.h"
#include "broker/decode_fields.h"
#include "broker/members/admitted.h"
#include "broker/members/records.h"
#include "broker/partitions.h"
#include "broker/restore.h"
#include "broker/schedule/job.h"
#include "broker/schedule/loss_curve.h"
#include "broker/state/codec.h"
#include "broker/state/devices.h"
#include "broker/state/escrow.h"
#include "broker/state/provenance.h"
#include "broker/state/table.h"
#include "trust/cbor.h"
#include "trust/token_challenge.h"

static enum gm_status key_size_check(const struct gm_entry_key *key, size_t size_bytes,
                                     struct gm_error *err)
{
    if (key->size_bytes != size_bytes)
        return gm_error_set(err, GM_INVALID, "entry of kind %d: key of %u bytes, not %zu",
                            (int)key->kind, (unsigned)key->size_bytes, size_bytes);
    return GM_OK;
}

static uint32_t key_u32(const struct gm_entry_key *key, size_t at)
{
    const uint8_t *p = key->bytes + at;
    return (uint32_t)p[0] << 24 | (uint32_t)p[1] << 16 | (uint32_t)p[2] << 8 | p[3];
}

/* The job that an entry belongs to; entries of jobs come first. */
static enum gm_status owner_find(struct gm_broker *broker, const struct gm_entry_key *key,
                                 struct gm_broker_job **out, struct gm_error *err)
{
    struct gm_broker_id id = gm_broker_id_of(key->bytes);
    *out = gm_broker_job_find(broker, &id);
    if (*out == NULL)
        return gm_error_set(err, GM_INVALID, "entry of kind %d: its job is not stored",
                            (int)key->kind);
    return GM_OK;
}

/* Absent where nothing is paid. */
static enum gm_status job_credits_read(struct gm_broker_job *job, struct gm_cbor_reader *r)
{
    uint64_t figures[GM_BROKER_BUDGET_COUNT];
    struct gm_bytes payees;
    job->budget.priced = gm_cbor_map_try_key(r, 14);
    if (job->budget.priced)
        GM_TRY(numbers_take(r, "budget", figures, GM_BROKER_BUDGET_COUNT, NULL));
    if (job->budget.priced)
        memcpy(&job->budget.price_max, figures, sizeof figures);
    if (!gm_cbor_map_try_key(r, 15))
        return GM_OK;
    GM_TRY(gm_cbor_read_bytes(r, "payees", &payees));
    return payees.size_bytes % GM_KEY_SIZE != 0
               ? gm_error_set(r->err, GM_INVALID, "payees: %zu bytes, no list of keys",
                              payees.size_bytes)
               : gm_broker_text_set(&job->payees, payees);
}

static enum gm_status job_load(struct gm_broker *broker, const struct gm_entry_key *key,
                               struct gm_cbor_reader *r)
{
    GM_TRY(key_size_check(key, GM_ID_BYTES, r->err));
    struct gm_broker_job *job;
    uint64_t number;
    uint64_t state;
    GM_TRY(u64_read(r, 0, "number", UINT64_MAX, &number));
    enum gm_status status = gm_broker_job_add(broker, number, gm_broker_id_of(key->bytes), &job);
    if (status == GM_EXISTS)
        return gm_error_set(r->err, GM_INVALID, "two jobs have one number");
    GM_TRY(status);
    GM_TRY(exact_read(r, 1, "owner", job->owner.bytes, GM_KEY_SIZE));
    GM_TRY(gm_broker_buyer_get(broker, &job->owner, &job->buyer));
    GM_TRY(exact_read(r, 2, "recipe", job->recipe_root.bytes, GM_HASH_SIZE));
    GM_TRY(u64_read(r, 3, "state", GM_JOB_FAILED, &state));
    job->state = (enum gm_job_state)state;
    GM_TRY(u32_read(r, 4, "step", &job->step));
    GM_TRY(u32_read(r, 5, "loss_first", &job->loss_first));
    GM_TRY(u32_read(r, 6, "loss_last", &job->loss_last));
    GM_TRY(u32_read(r, 7, "loss_validation", &job->loss_validation));
    GM_TRY(u64_read(r, 8, "reissued", UINT64_MAX, &job->reissued));
    GM_TRY(u64_read(r, 9, "rejected", UINT64_MAX, &job->rejected));
    GM_TRY(u64_read(r, 10, "rewinds", UINT64_MAX, &job->rewinds));
    GM_TRY(u64_read(r, 11, "work", UINT64_MAX, &job->work));
    GM_TRY(text_read(r, 12, "text", job->text));
    uint64_t counts[GM_BROKER_TALLY_COUNT];
    GM_TRY(numbers_read(r, 13, "tally", counts, GM_BROKER_TALLY_COUNT, NULL));
    memcpy(&job->tally, counts, sizeof counts);
    GM_TRY(job_credits_read(job, r));
    GM_TRY(gm_broker_admitted_read(job, r));
    if (gm_cbor_map_try_key(r, 17))
        GM_TRY(gm_cbor_read_u64(r, "priority", &job->priority));
    if (gm_cbor_map_try_key(r, 20))
        GM_TRY(numbers_take(r, "restore", &job->restore.step, GM_BROKER_RESTORE_LOSS_COUNT, NULL));
    if (gm_cbor_map_try_key(r, 21))
        GM_TRY(numbers_take(r, "recheck", &job->recheck.outcome, GM_BROKER_RECHECK_COUNT, NULL));
    if (job->recheck.outcome > GM_JOB_FAILED)
        return gm_error_set(r->err, GM_INVALID, "recheck: an unknown outcome");
    if (gm_cbor_map_try_key(r, 22))
        GM_TRY(gm_cbor_read_exact(r, "liar", job->recheck.liar.bytes, GM_KEY_SIZE));
    if (gm_cbor_map_try_key(r, 29))
        GM_TRY(gm_cbor_read_u64(r, "repaid", &job->budget.repaid_nano));
    if (gm_cbor_map_try_key(r, 30))
        GM_TRY(numbers_take(r, "lost", job->lost, GM_BROKER_LOST_NUMBERS, NULL));
    if (gm_cbor_map_try_key(r, 31)) {
        GM_TRY(
            numbers_take(r, "segments", &job->segments.chosen, GM_BROKER_SEGMENTING_NUMBERS, NULL));
        GM_TRY(exact_read(r, 32, "claimant", job->segments.claimant.bytes, GM_KEY_SIZE));
    }
    if (gm_cbor_map_try_key(r, 33))
        GM_TRY(gm_cbor_read_u64(r, "zeros", &job->segments.zeros_step));
    job->dirty = false;
    return GM_OK;
}

static enum gm_status kept_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                struct gm_cbor_reader *r)
{
    struct gm_broker_job *job;
    struct gm_hash *roots = NULL;
    struct gm_broker_kept *kept;
    uint32_t count = 0;
    GM_TRY(key_size_check(key, GM_ID_BYTES + 4, r->err));
    GM_TRY(owner_find(broker, key, &job, r->err));
    enum gm_status status = roots_read(r, 0, "roots", &roots, &count);
    uint32_t step = key_u32(key, GM_ID_BYTES);
    if (status == GM_OK)
        status = gm_broker_kept_add(job, step, roots, count);
    gm_mem_free(roots);
    GM_TRY(status);
    kept = gm_broker_kept_find(job, step);
    GM_TRY(u64_read(r, 1, "drawn replays", UINT64_MAX, &kept->drawn.replays));
    GM_TRY(u64_read(r, 2, "drawn audits", UINT64_MAX, &kept->drawn.audits));
    kept->spent_nano = 0;
    if (gm_cbor_map_try_key(r, 3))
        GM_TRY(gm_cbor_read_u64(r, "spent", &kept->spent_nano));
    return GM_OK;
}

/* What stands at a task that has a result. */
static enum gm_status task_result_read(struct gm_broker_task *task, struct gm_cbor_reader *r)
{
    uint64_t value;
    GM_TRY(exact_read(r, 5, "key", task->key.bytes, GM_KEY_SIZE));
    GM_TRY(roots_read(r, 6, "roots", &task->roots, &task->root_count));
    GM_TRY(u64_read(r, 7, "replica", GM_BROKER_REPLICA_DISPUTED, &value));
    task->replica = (enum gm_broker_replica)value;
    if (task->replica == GM_BROKER_REPLICA_RUNNING || task->replica == GM_BROKER_REPLICA_DISPUTED)
        GM_TRY(exact_read(r, 8, "replica lease", task->replica_lease.bytes, GM_ID_BYTES));
    task->traced = gm_cbor_map_try_key(r, 9);
    if (task->traced)
        GM_TRY(gm_cbor_read_exact(r, "trace", task->trace.bytes, GM_HASH_SIZE));
    task->doubted = gm_cbor_map_try_key(r, 10);
    return task->doubted ? gm_cbor_read_exact(r, "doubt", task->doubt.bytes, GM_ID_BYTES) : GM_OK;
}

static struct gm_task_id key_task(const struct gm_entry_key *key)
{
    return (struct gm_task_id){(enum gm_task_kind)key_u32(key, GM_ID_BYTES + 4),
                               key_u32(key, GM_ID_BYTES), key_u32(key, GM_ID_BYTES + 8),
                               key_u32(key, GM_ID_BYTES + 12)};
}

static enum gm_status task_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                struct gm_cbor_reader *r)
{
    struct gm_broker_job *job;
    struct gm_broker_task *task;
    uint64_t value;
    GM_TRY(key_size_check(key, GM_ID_BYTES + 16, r->err));
    GM_TRY(owner_find(broker, key, &job, r->err));
    GM_TRY(gm_broker_task_add(job, key_task(key), &task));
    GM_TRY(u64_read(r, 0, "state", GM_BROKER_ACCEPTED, &value));
    task->state = (enum gm_broker_task_state)value;
    GM_TRY(u64_read(r, 1, "replay", GM_BROKER_CONFIRMED, &value));
    task->replay = (enum gm_broker_replay)value;
    GM_TRY(u64_read(r, 2, "diverged", 1, &value));
    task->diverged = value != 0;
    if (task->state != GM_BROKER_READY)
        GM_TRY(exact_read(r, 3, "lease", task->lease.bytes, GM_ID_BYTES));
    task->replaying = gm_cbor_map_try_key(r, 4);
    if (task->replaying)
        GM_TRY(gm_cbor_read_exact(r, "replay lease", task->replay_lease.bytes, GM_ID_BYTES));
    if (task->state >= GM_BROKER_COMMITTED)
        GM_TRY(task_result_read(task, r));
    return GM_OK;
}

static enum gm_status past_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                struct gm_cbor_reader *r)
{
    struct gm_broker_job *job;
    struct gm_broker_past *past;
    GM_TRY(key_size_check(key, GM_ID_BYTES + 16, r->err));
    GM_TRY(owner_find(broker, key, &job, r->err));
    GM_TRY(gm_broker_past_add(job, key_task(key), &past));
    GM_TRY(blob_read(r, 0, "attestation", &past->attestation));
    return GM_OK;
}

static enum gm_status lease_head_read(struct gm_broker_lease *lease, struct gm_cbor_reader *r)
{
    uint64_t value;
    GM_TRY(u64_read(r, 2, "kind", GM_TASK_EVALUATE, &value));
    lease->task.kind = (enum gm_task_kind)value;
    GM_TRY(u32_read(r, 3, "step", &lease->task.step));
    GM_TRY(u32_read(r, 4, "level", &lease->task.level));
    GM_TRY(u32_read(r, 5, "index", &lease->task.index));
    GM_TRY(u64_read(r, 6, "state", GM_BROKER_LEASE_OVER, &value));
    lease->state = (enum gm_broker_lease_state)value;
    GM_TRY(u64_read(r, 7, "verdict", GM_VERDICT_VOID, &lease->verdict));
    GM_TRY(u64_read(r, 8, "role", GM_BROKER_SEGMENT, &value));
    lease->role = (enum gm_broker_role)value;
    GM_TRY(exact_read(r, 9, "nonce", lease->nonce, sizeof lease->nonce));
    GM_TRY(exact_read(r, 10, "task", lease->task_name.bytes, GM_HASH_SIZE));
    GM_TRY(exact_read(r, 11, "inputs", lease->inputs_root.bytes, GM_HASH_SIZE));
    GM_TRY(u64_read(r, 12, "granted", UINT64_MAX, &lease->granted_unix_ms));
    return u64_read(r, 13, "length", INT64_MAX, &lease->length_ms);
}

static enum gm_status lease_fields_read(struct gm_broker_lease *lease, struct gm_cbor_reader *r)
{
    uint64_t value;
    GM_TRY(lease_head_read(lease, r));
    GM_TRY(blob_read(r, 14, "token", &lease->token));
    GM_TRY(blob_read(r, 15, "attestation", &lease->attestation));
    GM_TRY(blob_read(r, 16, "receipt", &lease->receipt));
    GM_TRY(blob_read(r, 17, "verdict token", &lease->verdict_token));
    GM_TRY(u64_read(r, 18, "slot", GM_SLOTS_MAX - 1, &value));
    lease->slot = (uint32_t)value;
    GM_TRY(u64_read(r, 19, "audit", GM_BROKER_AUDIT_FAILED, &value));
    lease->audit = (enum gm_broker_audit)value;
    GM_TRY(u64_read(r, 20, "challenge kind", GM_CHALLENGE_ELEMENTS, &value));
    lease->kind = (uint32_t)value;
    GM_TRY(blob_read(r, 21, "challenge", &lease->challenge));
    GM_TRY(blob_read(r, 22, "answer", &lease->answer));
    GM_TRY(exact_read(r, 23, "answer root", lease->answer_root.bytes, GM_HASH_SIZE));
    GM_TRY(u64_read(r, 24, "answer size", UINT64_MAX, &lease->answer_bytes));
    GM_TRY(u64_read(r, 25, "tiles", UINT64_MAX, &lease->tiles));
    GM_TRY(u32_read(r, 26, "chain size", &lease->chain.size));
    GM_TRY(u32_read(r, 27, "chain steps", &lease->chain.steps));
    GM_TRY(blob_read(r, 28, "answer's receipt", &lease->answered));
    GM_TRY(exact_read(r, 29, "device", lease->device, GM_ID_BYTES));
    GM_TRY(u64_read(r, 30, "proves", GM_CAPACITY_MEMORY, &value));
    lease->proves = (uint32_t)value;
    GM_TRY(exact_read(r, 31, "recall", lease->recall.bytes, GM_HASH_SIZE));
    GM_TRY(u64_read(r, 32, "recall time", UINT64_MAX / 1000000, &lease->recall_ms));
    GM_TRY(u64_read(r, 33, "by CPU", 1, &value));
    lease->by_processor = value != 0;
    return GM_OK;
}

/* What stands at a result that is owed an answer for, and at the house's that is to show it. */
static enum gm_status lease_owed_read(struct gm_broker_lease *lease, struct gm_cbor_reader *r)
{
    struct gm_bytes inputs;
    uint64_t value;
    if (gm_cbor_map_try_key(r, 34)) {
        GM_TRY(gm_cbor_read_bytes(r, "inputs", &inputs));
        if (inputs.size_bytes % GM_ROOT_BYTES != 0)
            return gm_error_set(r->err, GM_INVALID, "inputs: %zu bytes, no list of 32",
                                inputs.size_bytes);
        GM_TRY(gm_broker_text_set(&lease->inputs, inputs));
    }
    lease->counted = gm_cbor_map_try_key(r, 35);
    if (lease->counted)
        GM_TRY(gm_cbor_read_u64_max(r, "counted", 1, &value));
    lease->doubted = gm_cbor_map_try_key(r, 36);
    if (lease->doubted)
        GM_TRY(gm_cbor_read_exact(r, "doubt", lease->doubt.bytes, GM_ID_BYTES));
    return gm_cbor_map_try_key(r, 37) ? gm_cbor_read_u64(r, "price", &lease->price) : GM_OK;
}

static enum gm_status lease_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                 struct gm_cbor_reader *r)
{
    struct gm_broker_lease *lease;
    GM_TRY(key_size_check(key, GM_ID_BYTES, r->err));
    struct gm_broker_id id = gm_broker_id_of(key->bytes), job;
    struct gm_key_public worker;
    GM_TRY(exact_read(r, 0, "job", job.bytes, GM_ID_BYTES));
    GM_TRY(exact_read(r, 1, "key", worker.bytes, GM_KEY_SIZE));
    GM_TRY(gm_broker_lease_add(broker, &id, &worker, &lease));
    lease->job = job;
    GM_TRY(lease_fields_read(lease, r));
    GM_TRY(lease_owed_read(lease, r));
    return gm_cbor_map_try_key(r, 38) ? gm_broker_segment_read(broker, lease, r) : GM_OK;
}

static enum gm_status proven_read(struct gm_broker_worker *worker, struct gm_cbor_reader *r)
{
    uint64_t count;
    GM_TRY(gm_cbor_map_key(r, 11, "proven"));
    GM_TRY(gm_cbor_array_begin(r, "proven", &count));
    if (count % 4 != 0 || count / 4 > GM_SLOTS_MAX)
        return gm_error_set(r->err, GM_INVALID, "proven: %llu parts", (unsigned long long)count);
    worker->proven_count = (uint32_t)count / 4;
    for (uint32_t i = 0; i < worker->proven_count; i++) {
        struct gm_broker_proven *proven = &worker->proven[i];
        GM_TRY(gm_cbor_read_exact(r, "proven device", proven->device, GM_ID_BYTES));
        GM_TRY(gm_cbor_read_u64(r, "proven rate", &proven->flops_per_s));
        GM_TRY(gm_cbor_read_u64(r, "proven memory", &proven->memory_bytes));
        GM_TRY(gm_cbor_read_u64(r, "proven when", &proven->unix_ms));
    }
    return gm_cbor_end(r);
}

/* Once the flops of up to 20 tasks were kept, without the days on which they were accepted. */
enum { HELD_TASKS_MAX = 20 };

static enum gm_status escrow_read(struct gm_broker_escrow *escrow, const uint64_t *held,
                                  size_t held_count, struct gm_cbor_reader *r)
{
    if (!gm_cbor_map_try_key(r, 12)) {
        for (size_t i = 0; i < held_count; i++)
            gm_broker_escrow_hold(escrow, held[i], 0);
        return GM_OK;
    }
    if (held_count != GM_BROKER_HELD_DAYS)
        return gm_error_set(r->err, GM_INVALID, "held: %zu days", held_count);
    memcpy(escrow->held, held, sizeof escrow->held);
    GM_TRY(gm_cbor_read_u64(r, "held since", &escrow->day));
    return numbers_read(r, 13, "largest", escrow->largest, GM_BROKER_HELD_DAYS, NULL);
}

static enum gm_status purse_read(struct gm_broker_worker *worker, struct gm_cbor_reader *r)
{
    struct gm_broker_purse *purse = &worker->purse;
    uint64_t figures[GM_BROKER_PURSE_FIGURES];
    struct gm_broker_escrow *escrow = &purse->escrow;
    if (gm_cbor_items_left(r) == 0) /* nothing was accepted yet */
        return GM_OK;
    GM_TRY(numbers_read(r, 14, "pay", escrow->held, GM_BROKER_HELD_DAYS, NULL));
    GM_TRY(numbers_read(r, 15, "largest pay", escrow->largest, GM_BROKER_HELD_DAYS, NULL));
    GM_TRY(numbers_read(r, 16, "purse", figures, GM_BROKER_PURSE_FIGURES, NULL));
    escrow->day = figures[0];
    escrow->released = figures[1];
    escrow->voided = figures[2];
    purse->pay_rest = figures[3];
    purse->fee_rest = figures[4];
    purse->paid_flops = figures[5];
    worker->accepted = figures[6];
    return GM_OK;
}

/* What not every worker has. */
static enum gm_status worker_more_read(struct gm_broker_worker *worker, struct gm_cbor_reader *r)
{
    const size_t rate_count = sizeof *worker->tensor_flops_per_s / sizeof(uint64_t);
    if (gm_cbor_map_try_key(r, 17))
        GM_TRY(numbers_take(r, "tensor rates", worker->tensor_flops_per_s[0][0], rate_count, NULL));
    if (gm_cbor_map_try_key(r, 18))
        GM_TRY(gm_broker_payouts_read(worker, r));
    if (gm_cbor_map_try_key(r, 19))
        GM_TRY(numbers_take(r, "bond", &worker->bond.notice_nano, GM_BROKER_BOND_NUMBERS, NULL));
    if (gm_cbor_map_try_key(r, 20))
        GM_TRY(numbers_take(r, "tensor rates", worker->tensor_flops_per_s[1][0], rate_count, NULL));
    if (gm_cbor_map_try_key(r, 21))
        GM_TRY(numbers_take(r, "income", &worker->purse.income.unix_s, GM_BROKER_INCOME_NUMBERS,
                            NULL));
    return GM_OK;
}

static enum gm_status worker_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                  struct gm_cbor_reader *r)
{
    struct gm_broker_worker *worker;
    struct gm_key_public public_key;
    uint64_t banned;
    GM_TRY(key_size_check(key, GM_KEY_SIZE, r->err));
    memcpy(public_key.bytes, key->bytes, GM_KEY_SIZE);
    GM_TRY(gm_broker_worker_get(broker, &public_key, &worker));
    GM_TRY(u64_read(r, 0, "confirmed", UINT64_MAX, &worker->confirmed));
    GM_TRY(numbers_read(r, 1, "rates", &worker->flops_per_s[0][0],
                        (size_t)GM_SLOTS_MAX * GM_PROFILE_COUNT, NULL));
    GM_TRY(u64_read(r, 2, "banned", 1, &banned));
    worker->banned = banned != 0;
    GM_TRY(u64_read(r, 3, "banned since", UINT64_MAX, &worker->banned_unix_ms));
    GM_TRY(text_read(r, 4, "why", worker->why));
    GM_TRY(u64_read(r, 5, "verified", UINT64_MAX, &worker->verified_flops));
    GM_TRY(u64_read(r, 6, "dropped", UINT64_MAX, &worker->dropped));
    GM_TRY(u64_read(r, 7, "faults", UINT64_MAX, &worker->faults));
    uint64_t held[HELD_TASKS_MAX];
    size_t held_count = 0;
    GM_TRY(numbers_read(r, 8, "held", held, HELD_TASKS_MAX, &held_count));
    GM_TRY(u64_read(r, 9, "released", UINT64_MAX, &worker->escrow.released));
    GM_TRY(u64_read(r, 10, "void", UINT64_MAX, &worker->escrow.voided));
    GM_TRY(proven_read(worker, r));
    GM_TRY(escrow_read(&worker->escrow, held, held_count, r));
    GM_TRY(purse_read(worker, r));
    GM_TRY(worker_more_read(worker, r));
    return GM_OK;
}

static enum gm_status staged_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                  struct gm_cbor_reader *r)
{
    struct gm_broker_staged *staged;
    struct gm_key_public public_key;
    struct gm_hash root;
    GM_TRY(key_size_check(key, GM_KEY_SIZE + GM_HASH_SIZE, r->err));
    memcpy(public_key.bytes, key->bytes, GM_KEY_SIZE);
    memcpy(root.bytes, key->bytes + GM_KEY_SIZE, GM_HASH_SIZE);
    GM_TRY(gm_broker_staged_add(broker, &public_key, &root, &staged));
    GM_TRY(u64_read(r, 0, "size", UINT64_MAX, &staged->size_bytes));
    uint64_t awaited = 0; /* version 3 did not say it: what it had staged counts as brought */
    if (gm_cbor_map_try_key(r, 1))
        GM_TRY(gm_cbor_read_u64_max(r, "awaited", 1, &awaited));
    staged->held = awaited == 0;
    return GM_OK;
}

static enum gm_status curve_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                 struct gm_cbor_reader *r)
{
    struct gm_broker_job *job;
    struct gm_bytes points;
    GM_TRY(key_size_check(key, GM_ID_BYTES + 4, r->err));
    GM_TRY(owner_find(broker, key, &job, r->err));
    GM_TRY(gm_cbor_map_key(r, 0, "points"));
    GM_TRY(gm_cbor_read_bytes(r, "points", &points));
    return gm_broker_loss_curve_load(job, key_u32(key, GM_ID_BYTES), points);
}

/* ---- the ledger ---- */

static enum gm_status account_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                   struct gm_cbor_reader *r)
{
    struct gm_broker_account *account;
    struct gm_account name;
    if (!gm_account_from_name(&name, (struct gm_bytes){key->bytes, key->size_bytes}))
        return gm_error_set(r->err, GM_INVALID, "an account of %u bytes", key->size_bytes);
    GM_TRY(gm_broker_account_add(broker, &name, &account));
    GM_TRY(gm_cbor_map_key(r, 0, "balance"));
    GM_TRY(gm_cbor_read_i64(r, "balance", &account->nano));
    GM_TRY(gm_cbor_map_key(r, 1, "change"));
    GM_TRY(gm_cbor_read_i64(r, "change", &account->row.change_nano));
    GM_TRY(u64_read(r, 2, "count", UINT64_MAX, &account->row.count));
    return exact_read(r, 3, "chain", account->row.chain.bytes, GM_HASH_SIZE);
}

static enum gm_status lot_load(struct gm_broker *broker, const struct gm_entry_key *key,
                               struct gm_cbor_reader *r)
{
    struct gm_broker_lot *lot;
    struct gm_key_public worker;
    GM_TRY(key_size_check(key, GM_KEY_SIZE + 8 + GM_ID_BYTES, r->err));
    memcpy(worker.bytes, key->bytes, GM_KEY_SIZE);
    const struct gm_broker_id job = gm_broker_id_of(key->bytes + GM_KEY_SIZE + 8);
    const uint64_t day = (uint64_t)key_u32(key, GM_KEY_SIZE) << 32 | key_u32(key, GM_KEY_SIZE + 4);
    GM_TRY(gm_broker_lot_add(broker, &worker, day, &job, &lot));
    GM_TRY(u64_read(r, 0, "held", INT64_MAX, &lot->nano));
    return exact_read(r, 1, "owner", lot->owner.bytes, GM_KEY_SIZE);
}

static enum gm_status book_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                struct gm_cbor_reader *r)
{
    GM_TRY(key_size_check(key, 0, r->err));
    GM_TRY(u64_read(r, 0, "next", UINT64_MAX, &broker->book.next));
    GM_TRY(u64_read(r, 1, "day", UINT64_MAX, &broker->book.day));
    GM_TRY(u64_read(r, 2, "price", UINT64_MAX, &broker->book.price));
    GM_TRY(u64_read(r, 3, "day's price", UINT64_MAX, &broker->book.day_price));
    GM_TRY(blob_read(r, 4, "terms", &broker->book.terms));
    GM_TRY(blob_read(r, 5, "next terms", &broker->book.terms_next));
    if (gm_cbor_map_try_key(r, 6))
        GM_TRY(gm_cbor_read_u64(r, "settled", &broker->book.settled_day));
    for (size_t i = 0;
         i < GM_TERMS_OPERATORS_MAX && gm_cbor_map_try_key(r, GM_BOOK_ASSENT_KEY + (int64_t)i);
         i++) {
        struct gm_bytes token;
        GM_TRY(gm_cbor_read_bytes(r, "signature", &token));
        GM_TRY(gm_broker_text_set(&broker->book.assents[i], token));
        broker->book.assent_count++;
    }
    return GM_OK;
}

enum gm_status gm_broker_load(struct gm_broker *broker, const struct gm_entry *entry,
                              struct gm_error *err)
{
    static enum gm_status (*const loads[])(struct gm_broker *, const struct gm_entry_key *,
                                           struct gm_cbor_reader *) = {
        [GM_ENTRY_JOB] = job_load,
        [GM_ENTRY_STATE] = kept_load,
        [GM_ENTRY_TASK] = task_load,
        [GM_ENTRY_TRUSTED] = gm_broker_trusted_load,
        [GM_ENTRY_LEASE] = lease_load,
        [GM_ENTRY_KEY] = worker_load,
        [GM_ENTRY_STAGE] = staged_load,
        [GM_ENTRY_PAST] = past_load,
        [GM_ENTRY_ACCOUNT] = account_load,
        [GM_ENTRY_LOT] = lot_load,
        [GM_ENTRY_ORDER] = gm_broker_order_load,
        [GM_ENTRY_BOOK] = book_load,
        [GM_ENTRY_CURVE] = curve_load,
        [GM_ENTRY_DEBT] = gm_broker_debt_load,
        [GM_ENTRY_DESK] = gm_broker_partition_load,
        [GM_ENTRY_PROVENANCE] = gm_broker_provenance_load,
        [GM_ENTRY_SEGMENT] = gm_broker_segment_block_load,
        [GM_ENTRY_MEMBER] = gm_broker_members_load,
        [GM_ENTRY_INVITATION] = gm_broker_members_load,
        [GM_ENTRY_ACCESS] = gm_broker_members_load,
        [GM_ENTRY_USAGE] = gm_broker_buyer_load,
        [GM_ENTRY_DEVICE] = gm_broker_device_load,
        [GM_ENTRY_RESTORED] = gm_broker_restored_load,
        [GM_ENTRY_BAN_DUE] = gm_broker_ban_due_load,
    };
    size_t kind = (size_t)entry->key.kind;
    if (kind == GM_ENTRY_LETTER) /* its desk reads it */
        return GM_OK;
    if (kind >= sizeof loads / sizeof *loads || loads[kind] == NULL)
        return gm_error_set(err, GM_INVALID, "entry of unknown kind %zu", kind);
    struct gm_cbor_reader r;
    gm_cbor_reader_init(&r, entry->value, err);
    GM_TRY(gm_cbor_map_begin(&r, "entry", NULL));
    GM_TRY(loads[kind](broker, &entry->key, &r));
    gm_broker_marks_clear(&broker->marks);
    GM_TRY(gm_cbor_end(&r));
    return gm_cbor_read_done(&r);
}
