#include "broker/state/codec.h"

#include <assert.h>
#include <string.h>

#include "trust/cbor.h"

int gm_entry_key_compare(const struct gm_entry_key *a, const struct gm_entry_key *b)
{
    if (a->kind != b->kind)
        return a->kind < b->kind ? -1 : 1;
    size_t shorter = a->size_bytes < b->size_bytes ? a->size_bytes : b->size_bytes;
    int order = memcmp(a->bytes, b->bytes, shorter);
    if (order != 0 || a->size_bytes == b->size_bytes)
        return order;
    return a->size_bytes < b->size_bytes ? -1 : 1;
}

/* ---- keys: numbers are big-endian, so that the store's order is theirs ---- */

static void key_add(struct gm_entry_key *key, const void *bytes, size_t size_bytes)
{
    assert(size_bytes <= GM_ENTRY_KEY_MAX - key->size_bytes);
    memcpy(key->bytes + key->size_bytes, bytes, size_bytes);
    key->size_bytes += (uint32_t)size_bytes;
}

static void key_add_u32(struct gm_entry_key *key, uint32_t value)
{
    uint8_t bytes[4] = {(uint8_t)(value >> 24), (uint8_t)(value >> 16), (uint8_t)(value >> 8),
                        (uint8_t)value};
    key_add(key, bytes, sizeof bytes);
}

struct gm_entry_key gm_broker_job_key(const struct gm_broker_id *id)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_JOB};
    key_add(&key, id->bytes, GM_ID_BYTES);
    return key;
}

struct gm_entry_key gm_broker_kept_key(const struct gm_broker_id *job, uint32_t step)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_STATE};
    key_add(&key, job->bytes, GM_ID_BYTES);
    key_add_u32(&key, step);
    return key;
}

static void key_add_task(struct gm_entry_key *key, const struct gm_broker_id *job,
                         struct gm_task_id task)
{
    key_add(key, job->bytes, GM_ID_BYTES);
    key_add_u32(key, task.step);
    key_add_u32(key, (uint32_t)task.kind);
    key_add_u32(key, task.level);
    key_add_u32(key, task.index);
}

struct gm_entry_key gm_broker_task_key(const struct gm_broker_id *job, struct gm_task_id task)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_TASK};
    key_add_task(&key, job, task);
    return key;
}

struct gm_entry_key gm_broker_past_key(const struct gm_broker_id *job, struct gm_task_id task)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_PAST};
    key_add_task(&key, job, task);
    return key;
}

struct gm_entry_key gm_broker_trusted_key(const struct gm_broker_id *job,
                                          const struct gm_key_public *trusted)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_TRUSTED};
    key_add(&key, job->bytes, GM_ID_BYTES);
    key_add(&key, trusted->bytes, GM_KEY_SIZE);
    return key;
}

struct gm_entry_key gm_broker_lease_key(const struct gm_broker_id *id)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_LEASE};
    key_add(&key, id->bytes, GM_ID_BYTES);
    return key;
}

struct gm_entry_key gm_broker_worker_key(const struct gm_key_public *worker)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_KEY};
    key_add(&key, worker->bytes, GM_KEY_SIZE);
    return key;
}

struct gm_entry_key gm_broker_staged_key(const struct gm_broker_staged *staged)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_STAGE};
    key_add(&key, staged->key.bytes, GM_KEY_SIZE);
    key_add(&key, staged->root.bytes, GM_HASH_SIZE);
    return key;
}

static void key_add_u64(struct gm_entry_key *key, uint64_t value)
{
    key_add_u32(key, (uint32_t)(value >> 32));
    key_add_u32(key, (uint32_t)value);
}

struct gm_entry_key gm_broker_account_key(const struct gm_account *name)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_ACCOUNT};
    const struct gm_bytes bytes = gm_account_name(name);
    key_add(&key, bytes.data, bytes.size_bytes);
    return key;
}

struct gm_entry_key gm_broker_lot_key(const struct gm_broker_lot *lot)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_LOT};
    key_add(&key, lot->key.bytes, GM_KEY_SIZE);
    key_add_u64(&key, lot->day);
    key_add(&key, lot->job.bytes, GM_ID_BYTES);
    return key;
}

struct gm_entry_key gm_broker_loss_curve_key(const struct gm_broker_id *job, uint32_t block)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_CURVE};
    key_add(&key, job->bytes, GM_ID_BYTES);
    key_add_u32(&key, block);
    return key;
}

struct gm_entry_key gm_broker_segment_key(const struct gm_broker_id *lease, uint32_t block)
{
    struct gm_entry_key key = gm_broker_loss_curve_key(lease, block);
    key.kind = GM_ENTRY_SEGMENT;
    return key;
}

struct gm_entry_key gm_broker_debt_key(const struct gm_broker_debt *debt)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_DEBT};
    key_add(&key, debt->key.bytes, GM_KEY_SIZE);
    key_add(&key, debt->job.bytes, GM_ID_BYTES);
    return key;
}

struct gm_entry_key gm_broker_order_key(uint64_t number)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_ORDER};
    key_add_u64(&key, number);
    return key;
}

struct gm_entry_key gm_broker_partition_key(uint32_t desk)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_DESK};
    key_add_u32(&key, desk);
    return key;
}

struct gm_entry_key gm_broker_letter_key(uint32_t desk, uint64_t number)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_LETTER};
    key_add_u32(&key, desk);
    key_add_u64(&key, number);
    return key;
}

uint64_t gm_broker_key_number(const struct gm_entry_key *key, uint32_t at)
{
    uint64_t number = 0;
    for (uint32_t i = at; i < key->size_bytes; i++)
        number = number << 8 | key->bytes[i];
    return number;
}

struct gm_entry_key gm_broker_book_key(void)
{
    return (struct gm_entry_key){.kind = GM_ENTRY_BOOK};
}

struct gm_entry_key gm_broker_log_key(uint64_t number)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_LOG};
    key_add_u64(&key, number);
    return key;
}

struct gm_entry_key gm_broker_mention_key(struct gm_bytes party, uint64_t number)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_MENTION};
    key_add(&key, party.data, party.size_bytes);
    key_add_u64(&key, number);
    return key;
}

/* ---- values ---- */

static void put_u64(struct gm_buf *out, uint64_t key, uint64_t value)
{
    gm_cbor_put_u64(out, key);
    gm_cbor_put_u64(out, value);
}

static void put_bytes(struct gm_buf *out, uint64_t key, const void *data, size_t size_bytes)
{
    gm_cbor_put_u64(out, key);
    gm_cbor_put_bytes(out, data, size_bytes);
}

/* Texts hold what peers said, so they are stored as bytes: they need not be UTF-8. */
static void put_text(struct gm_buf *out, uint64_t key, const char *text)
{
    put_bytes(out, key, text, strlen(text));
}

static void put_token(struct gm_buf *out, uint64_t key, const struct gm_broker_text *token)
{
    put_bytes(out, key, token->data, token->size_bytes);
}

static void put_numbers(struct gm_buf *out, uint64_t key, const uint64_t *numbers, size_t count)
{
    gm_cbor_put_u64(out, key);
    gm_cbor_put_array(out, count);
    for (size_t i = 0; i < count; i++)
        gm_cbor_put_u64(out, numbers[i]);
}

static void put_roots(struct gm_buf *out, uint64_t key, const struct gm_hash *roots, size_t count)
{
    put_bytes(out, key, roots, count * sizeof *roots);
}

static bool any_nonzero(const uint64_t *numbers, size_t count)
{
    uint64_t any = 0;
    for (size_t i = 0; i < count; i++)
        any |= numbers[i];
    return any != 0;
}

void gm_broker_job_encode(const struct gm_broker_job *job, struct gm_buf *out)
{
    uint64_t counts[GM_BROKER_TALLY_COUNT];
    memcpy(counts, &job->tally, sizeof counts);
    const bool payees = job->payees.size_bytes != 0;
    const bool workers = job->workers.size_bytes != 0;
    const bool restored = job->restore.lost_nano != 0 || job->restore.owed_nano != 0;
    static const struct gm_key_public nobody;
    const bool recheck = any_nonzero(&job->recheck.outcome, GM_BROKER_RECHECK_COUNT);
    const bool liar = !gm_key_public_equal(&job->recheck.liar, &nobody);
    const bool segments = any_nonzero(&job->segments.chosen, GM_BROKER_SEGMENTING_NUMBERS);
    const bool zeros = segments && job->segments.zeros_step != 0;
    gm_cbor_put_map(out, (size_t)(14 + 2 * segments + job->budget.priced + payees + workers +
                                  restored + recheck + liar + (job->lost[1] != 0) + zeros +
                                  (job->priority != 0) + (job->budget.repaid_nano != 0)));
    put_u64(out, 0, job->number);
    put_bytes(out, 1, job->owner.bytes, GM_KEY_SIZE);
    put_bytes(out, 2, job->recipe_root.bytes, GM_HASH_SIZE);
    put_u64(out, 3, job->state);
    put_u64(out, 4, job->step);
    put_u64(out, 5, job->loss_first);
    put_u64(out, 6, job->loss_last);
    put_u64(out, 7, job->loss_validation);
    put_u64(out, 8, job->reissued);
    put_u64(out, 9, job->rejected);
    put_u64(out, 10, job->rewinds);
    put_u64(out, 11, job->work);
    put_text(out, 12, job->text);
    put_numbers(out, 13, counts, GM_BROKER_TALLY_COUNT);
    if (job->budget.priced)
        put_numbers(out, 14, &job->budget.price_max, GM_BROKER_BUDGET_COUNT);
    if (payees)
        put_token(out, 15, &job->payees);
    if (workers)
        put_token(out, 16, &job->workers);
    if (job->priority != 0)
        put_u64(out, 17, job->priority);
    if (restored)
        put_numbers(out, 20, &job->restore.step, GM_BROKER_RESTORE_LOSS_COUNT);
    if (recheck)
        put_numbers(out, 21, &job->recheck.outcome, GM_BROKER_RECHECK_COUNT);
    if (liar)
        put_bytes(out, 22, job->recheck.liar.bytes, GM_KEY_SIZE);
    if (job->budget.repaid_nano != 0)
        put_u64(out, 29, job->budget.repaid_nano);
    if (job->lost[1] != 0)
        put_numbers(out, 30, job->lost, GM_BROKER_LOST_NUMBERS);
    if (!segments)
        return;
    put_numbers(out, 31, &job->segments.chosen, GM_BROKER_SEGMENTING_NUMBERS);
    put_bytes(out, 32, job->segments.claimant.bytes, GM_KEY_SIZE);
    if (zeros)
        put_u64(out, 33, job->segments.zeros_step);
}

void gm_broker_kept_encode(const struct gm_broker_kept *kept, struct gm_buf *out)
{
    gm_cbor_put_map(out, kept->spent_nano != 0 ? 4 : 3);
    put_roots(out, 0, kept->roots, kept->root_count);
    put_u64(out, 1, kept->drawn.replays);
    put_u64(out, 2, kept->drawn.audits);
    if (kept->spent_nano != 0)
        put_u64(out, 3, kept->spent_nano);
}

void gm_broker_task_encode(const struct gm_broker_task *task, struct gm_buf *out)
{
    bool result = task->state >= GM_BROKER_COMMITTED;
    bool replica =
        task->replica == GM_BROKER_REPLICA_RUNNING || task->replica == GM_BROKER_REPLICA_DISPUTED;
    gm_cbor_put_map(out, (size_t)(3 + (task->state != GM_BROKER_READY) + task->replaying +
                                  (result ? 3 : 0) + replica + task->traced + task->doubted));
    put_u64(out, 0, task->state);
    put_u64(out, 1, task->replay);
    put_u64(out, 2, task->diverged);
    if (task->state != GM_BROKER_READY)
        put_bytes(out, 3, task->lease.bytes, GM_ID_BYTES);
    if (task->replaying)
        put_bytes(out, 4, task->replay_lease.bytes, GM_ID_BYTES);
    if (result) {
        put_bytes(out, 5, task->key.bytes, GM_KEY_SIZE);
        put_roots(out, 6, task->roots, task->root_count);
        put_u64(out, 7, task->replica);
    }
    if (replica)
        put_bytes(out, 8, task->replica_lease.bytes, GM_ID_BYTES);
    if (task->traced)
        put_bytes(out, 9, task->trace.bytes, GM_HASH_SIZE);
    if (task->doubted)
        put_bytes(out, 10, task->doubt.bytes, GM_ID_BYTES);
}

void gm_broker_lease_encode(const struct gm_broker_lease *lease, struct gm_buf *out)
{
    const bool inputs = lease->inputs.size_bytes != 0;
    gm_cbor_put_map(out, (size_t)(34 + inputs + lease->counted + lease->doubted +
                                  (lease->price != 0) + (lease->segment != NULL)));
    put_bytes(out, 0, lease->job.bytes, GM_ID_BYTES);
    put_bytes(out, 1, lease->key.bytes, GM_KEY_SIZE);
    put_u64(out, 2, (uint64_t)lease->task.kind);
    put_u64(out, 3, lease->task.step);
    put_u64(out, 4, lease->task.level);
    put_u64(out, 5, lease->task.index);
    put_u64(out, 6, lease->state);
    put_u64(out, 7, lease->verdict);
    put_u64(out, 8, lease->role);
    put_bytes(out, 9, lease->nonce, sizeof lease->nonce);
    put_bytes(out, 10, lease->task_name.bytes, GM_HASH_SIZE);
    put_bytes(out, 11, lease->inputs_root.bytes, GM_HASH_SIZE);
    put_u64(out, 12, lease->granted_unix_ms);
    put_u64(out, 13, lease->length_ms);
    put_token(out, 14, &lease->token);
    put_token(out, 15, &lease->attestation);
    put_token(out, 16, &lease->receipt);
    put_token(out, 17, &lease->verdict_token);
    put_u64(out, 18, lease->slot);
    put_u64(out, 19, lease->audit);
    put_u64(out, 20, lease->kind);
    put_token(out, 21, &lease->challenge);
    put_token(out, 22, &lease->answer);
    put_bytes(out, 23, lease->answer_root.bytes, GM_HASH_SIZE);
    put_u64(out, 24, lease->answer_bytes);
    put_u64(out, 25, lease->tiles);
    put_u64(out, 26, lease->chain.size);
    put_u64(out, 27, lease->chain.steps);
    put_token(out, 28, &lease->answered);
    put_bytes(out, 29, lease->device, GM_ID_BYTES);
    put_u64(out, 30, lease->proves);
    put_bytes(out, 31, lease->recall.bytes, GM_HASH_SIZE);
    put_u64(out, 32, lease->recall_ms);
    put_u64(out, 33, lease->by_processor);
    if (inputs)
        put_token(out, 34, &lease->inputs);
    if (lease->counted)
        put_u64(out, 35, 1);
    if (lease->doubted)
        put_bytes(out, 36, lease->doubt.bytes, GM_ID_BYTES);
    if (lease->price != 0)
        put_u64(out, 37, lease->price);
    if (lease->segment == NULL)
        return;
    gm_cbor_put_u64(out, 38);
    gm_broker_segment_encode(lease->segment, out);
}

static void put_proven(struct gm_buf *out, uint64_t key, const struct gm_broker_worker *worker)
{
    gm_cbor_put_u64(out, key);
    gm_cbor_put_array(out, (size_t)worker->proven_count * 4);
    for (uint32_t i = 0; i < worker->proven_count; i++) {
        gm_cbor_put_bytes(out, worker->proven[i].device, GM_ID_BYTES);
        gm_cbor_put_u64(out, worker->proven[i].flops_per_s);
        gm_cbor_put_u64(out, worker->proven[i].memory_bytes);
        gm_cbor_put_u64(out, worker->proven[i].unix_ms);
    }
}

static void put_payouts(struct gm_buf *out, uint64_t key, const struct gm_broker_worker *worker)
{
    gm_cbor_put_u64(out, key);
    gm_cbor_put_array(out, worker->payout_count * 4);
    for (size_t i = 0; i < worker->payout_count; i++) {
        const struct gm_broker_payout *payout = &worker->payouts[i];
        gm_cbor_put_u64(out, payout->from_day);
        gm_cbor_put_u64(out, payout->chain);
        gm_cbor_put_bytes(out, payout->address, sizeof payout->address);
        gm_cbor_put_u64(out, payout->due_nano);
    }
}

void gm_broker_worker_encode(const struct gm_broker_worker *worker, struct gm_buf *out)
{
    const struct gm_broker_escrow *escrow = &worker->escrow;
    const struct gm_broker_purse *purse = &worker->purse;
    const size_t rate_count = sizeof *worker->tensor_flops_per_s / sizeof(uint64_t);
    const uint64_t *rates_1 = worker->tensor_flops_per_s[0][0];
    const uint64_t *rates_2 = worker->tensor_flops_per_s[1][0];
    const bool has_1 = any_nonzero(rates_1, rate_count), has_2 = any_nonzero(rates_2, rate_count);
    const bool more = purse->paid_flops != 0 || worker->accepted != 0 || has_1 || has_2 ||
                      worker->payout_count > 0 || worker->bond.notice_day != 0;
    const uint64_t *bond = &worker->bond.notice_nano;
    const bool bonded = bond[0] != 0 || bond[1] != 0 || bond[2] != 0;
    const bool has_income = purse->income.unix_s != 0;
    gm_cbor_put_map(out,
                    14 + (more ? 3 : 0) +
                        (size_t)(has_1 + has_2 + (worker->payout_count > 0) + bonded + has_income));
    put_u64(out, 0, worker->confirmed);
    put_numbers(out, 1, &worker->flops_per_s[0][0], (size_t)GM_SLOTS_MAX * GM_PROFILE_COUNT);
    put_u64(out, 2, worker->banned);
    put_u64(out, 3, worker->banned_unix_ms);
    put_text(out, 4, worker->why);
    put_u64(out, 5, worker->verified_flops);
    put_u64(out, 6, worker->dropped);
    put_u64(out, 7, worker->faults);
    put_numbers(out, 8, escrow->held, GM_BROKER_HELD_DAYS);
    put_u64(out, 9, escrow->released);
    put_u64(out, 10, escrow->voided);
    put_proven(out, 11, worker);
    put_u64(out, 12, escrow->day);
    put_numbers(out, 13, escrow->largest, GM_BROKER_HELD_DAYS);
    if (!more)
        return;
    const uint64_t figures[GM_BROKER_PURSE_FIGURES] = {
        purse->escrow.day, purse->escrow.released, purse->escrow.voided, purse->pay_rest,
        purse->fee_rest,   purse->paid_flops,      worker->accepted};
    put_numbers(out, 14, purse->escrow.held, GM_BROKER_HELD_DAYS);
    put_numbers(out, 15, purse->escrow.largest, GM_BROKER_HELD_DAYS);
    put_numbers(out, 16, figures, GM_BROKER_PURSE_FIGURES);
    if (has_1)
        put_numbers(out, 17, rates_1, rate_count);
    if (worker->payout_count > 0)
        put_payouts(out, 18, worker);
    if (bonded)
        put_numbers(out, 19, bond, GM_BROKER_BOND_NUMBERS);
    if (has_2)
        put_numbers(out, 20, rates_2, rate_count);
    if (has_income)
        put_numbers(out, 21, &purse->income.unix_s, GM_BROKER_INCOME_NUMBERS);
}

void gm_broker_staged_encode(const struct gm_broker_staged *staged, struct gm_buf *out)
{
    gm_cbor_put_map(out, staged->held ? 1 : 2);
    put_u64(out, 0, staged->size_bytes);
    if (!staged->held)
        put_u64(out, 1, 1);
}

void gm_broker_past_encode(const struct gm_broker_past *past, struct gm_buf *out)
{
    gm_cbor_put_map(out, 1);
    put_token(out, 0, &past->attestation);
}

void gm_broker_bytes_encode(struct gm_bytes bytes, struct gm_buf *out)
{
    gm_cbor_put_map(out, 1);
    put_bytes(out, 0, bytes.data, bytes.size_bytes);
}

/* ---- the ledger ---- */

void gm_broker_account_encode(const struct gm_broker_account *account, struct gm_buf *out)
{
    gm_cbor_put_map(out, 4);
    gm_cbor_put_u64(out, 0);
    gm_cbor_put_i64(out, account->nano);
    gm_cbor_put_u64(out, 1);
    gm_cbor_put_i64(out, account->row.change_nano);
    put_u64(out, 2, account->row.count);
    put_bytes(out, 3, account->row.chain.bytes, GM_HASH_SIZE);
}

void gm_broker_lot_encode(const struct gm_broker_lot *lot, struct gm_buf *out)
{
    gm_cbor_put_map(out, 2);
    put_u64(out, 0, lot->nano);
    put_bytes(out, 1, lot->owner.bytes, GM_KEY_SIZE);
}

void gm_broker_debt_encode(const struct gm_broker_debt *debt, struct gm_buf *out)
{
    gm_cbor_put_map(out, 2);
    put_u64(out, 0, debt->nano);
    put_bytes(out, 1, debt->owner.bytes, GM_KEY_SIZE);
}

void gm_broker_order_encode(const struct gm_broker_order *order, struct gm_buf *out)
{
    gm_cbor_put_map(out, 1);
    put_bytes(out, 0, order->request.bytes, GM_ID_BYTES);
}

void gm_broker_partition_encode(const struct gm_broker_partition *desk, struct gm_buf *out)
{
    gm_cbor_put_map(out, 3);
    put_u64(out, 0, desk->sent);
    put_u64(out, 1, desk->gone);
    put_u64(out, 2, desk->seen);
}

void gm_broker_book_encode(const struct gm_broker_book *book, struct gm_buf *out)
{
    gm_cbor_put_map(out, 6 + (book->settled_day != 0) + book->assent_count);
    put_u64(out, 0, book->next);
    put_u64(out, 1, book->day);
    put_u64(out, 2, book->price);
    put_u64(out, 3, book->day_price);
    put_token(out, 4, &book->terms);
    put_token(out, 5, &book->terms_next);
    if (book->settled_day != 0)
        put_u64(out, 6, book->settled_day);
    for (size_t i = 0; i < book->assent_count; i++)
        put_token(out, GM_BOOK_ASSENT_KEY + i, &book->assents[i]);
}
