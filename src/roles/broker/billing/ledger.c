#include "roles/broker/billing/ledger.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tlog/leaf.h"
#include "foundations/trust/cbor/cbor.h"
#include "foundations/trust/cbor/schema.h"
#include "foundations/trust/sha256.h"
#include "roles/broker/billing/origin.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/records/schemas.h"
#include "roles/broker/state/table.h"

enum { ORDERS_MAX = 1024, DAY_S = 24 * 60 * 60 };

/* ---- accounts ---- */

static int compare_account(const void *key, const void *element)
{
    return gm_account_compare(key, &((const struct gm_broker_account *)element)->row.account);
}

static struct gm_broker_account *account_find(const struct gm_broker *broker,
                                              const struct gm_account *name)
{
    int found;
    const size_t at = gm_list_find((void *const *)broker->ledger.accounts,
                                   broker->ledger.account_count, name, compare_account, &found);
    return found ? broker->ledger.accounts[at] : NULL;
}

enum gm_status gm_broker_account_add(struct gm_broker *broker, const struct gm_account *name,
                                     struct gm_broker_account **out)
{
    int found;
    const size_t at = gm_list_find((void *const *)broker->ledger.accounts,
                                   broker->ledger.account_count, name, compare_account, &found);
    if (found) {
        *out = broker->ledger.accounts[at];
        return GM_EXISTS;
    }
    struct gm_broker_account *account = gm_mem_new(1, sizeof *account);
    if (account == NULL)
        return GM_NO_MEMORY;
    account->row.account = *name;
    gm_broker_mark_init(&account->mark, &broker->marks, GM_ENTRY_ACCOUNT, account, NULL);
    *out = account;
    return gm_list_insert((void ***)&broker->ledger.accounts, &broker->ledger.account_count,
                          &broker->ledger.account_capacity, at, account);
}

uint64_t gm_broker_balance(const struct gm_broker *broker, struct gm_account name)
{
    const struct gm_broker_account *account = account_find(broker, &name);
    return account == NULL || account->nano < 0 ? 0 : (uint64_t)account->nano;
}

enum gm_status gm_broker_account_get(struct gm_broker *broker, const struct gm_account *name,
                                     struct gm_broker_account **out)
{
    const enum gm_status status = gm_broker_account_add(broker, name, out);
    return status == GM_EXISTS ? GM_OK : status;
}

uint64_t gm_broker_unpaid_nano(const struct gm_broker *broker, const struct gm_key_public *key)
{
    const struct gm_account name = gm_broker_account_free(broker, key);
    const struct gm_broker_account *account = account_find(broker, &name);
    return account == NULL ? 0 : account->unpaid_nano;
}

uint64_t gm_broker_budgeted_nano(const struct gm_broker *broker, const struct gm_key_public *key)
{
    const struct gm_account name = gm_broker_account_free(broker, key);
    const struct gm_broker_account *account = account_find(broker, &name);
    return account == NULL ? 0 : account->budgeted_nano;
}

bool gm_broker_account_holder_find(const struct gm_broker *broker, struct gm_key_public *key,
                                   bool after)
{
    static const enum gm_account_kind kinds[] = {GM_ACCOUNT_FREE, GM_ACCOUNT_HELD};
    const struct gm_broker_ledger *ledger = &broker->ledger;
    const uint8_t *first = NULL;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        const struct gm_account name = gm_account_make(kinds[i], key->bytes);
        int found;
        size_t at = gm_list_find((void *const *)ledger->accounts, ledger->account_count, &name,
                                 compare_account, &found);
        at += found && after;
        if (at == ledger->account_count || ledger->accounts[at]->row.account.bytes[0] != kinds[i])
            continue;
        const uint8_t *owner = gm_account_owner_id(&ledger->accounts[at]->row.account).data;
        if (first == NULL || memcmp(owner, first, GM_KEY_SIZE) < 0)
            first = owner;
    }
    if (first != NULL)
        memcpy(key->bytes, first, GM_KEY_SIZE);
    return first != NULL;
}

uint64_t gm_broker_issued_nano(const struct gm_broker *broker)
{
    const struct gm_account outside = gm_account_make(GM_ACCOUNT_OUTSIDE, NULL);
    const struct gm_broker_account *account = account_find(broker, &outside);
    return account == NULL ? 0 : (uint64_t)-account->nano;
}

struct gm_account gm_broker_account_free(const struct gm_broker *broker,
                                         const struct gm_key_public *key)
{
    return gm_key_public_equal(key, &broker->config.key->public_key)
               ? gm_account_make(GM_ACCOUNT_OPERATOR, NULL)
               : gm_account_make(GM_ACCOUNT_FREE, key->bytes);
}

static bool is_external_account(const struct gm_account *name)
{
    return name->bytes[0] == GM_ACCOUNT_OUTSIDE;
}

static enum gm_status move_book(struct gm_broker *broker, const struct gm_posting_token *posting,
                                const struct gm_posting_move *move)
{
    struct gm_broker_account *from, *to;
    if (move->nano > INT64_MAX)
        return gm_error_set(&broker->out->err, GM_INTERNAL,
                            "a posting moves more than an account can hold");
    GM_TRY(gm_broker_account_get(broker, &move->from, &from));
    GM_TRY(gm_broker_account_get(broker, &move->to, &to));
    if (!is_external_account(&move->from) && from->nano < (int64_t)move->nano)
        return gm_error_set(&broker->out->err, GM_INTERNAL,
                            "a posting takes more than the account has");
    gm_broker_move_apply(posting, from, to, move->nano);
    from->row.change_nano -= (int64_t)move->nano;
    to->row.change_nano += (int64_t)move->nano;
    gm_broker_mark_set(&from->mark);
    gm_broker_mark_set(&to->mark);
    return GM_OK;
}

/* ---- postings ---- */

/* Adds a posting to the account's hash chain for the day, and to the index by which the account's
   owner finds its postings. */
static enum gm_status account_posting_index(struct gm_broker *broker, const struct gm_account *name,
                                            uint64_t number, const struct gm_hash *hash)
{
    struct gm_broker_account *account = account_find(broker, name);
    gm_tlog_chain_add(&account->row.chain, hash);
    account->row.count++;
    return gm_broker_out_put(broker->out, gm_broker_mention_key(gm_account_owner_id(name), number),
                             (struct gm_bytes){NULL, 0});
}

/* The accounts that a posting names, each once. */
struct parties {
    const struct gm_account *names[2 * GM_POSTING_MOVES_MAX];
    size_t count;
};

static struct parties parties_of(const struct gm_posting_token *posting)
{
    struct parties parties = {.count = 0};
    for (uint32_t i = 0; i < 2 * posting->move_count; i++) {
        const struct gm_posting_move *move = &posting->moves[i / 2];
        const struct gm_account *name = i % 2 == 0 ? &move->from : &move->to;
        bool seen = false;
        for (size_t j = 0; j < parties.count; j++)
            seen = seen || gm_account_compare(parties.names[j], name) == 0;
        if (!seen)
            parties.names[parties.count++] = name;
    }
    return parties;
}

/* Returns the sum of the accounts' balances, modulo 2^64. */
static uint64_t balances_sum_nano(const struct gm_broker *broker, const struct parties *parties)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < parties->count; i++) {
        const struct gm_broker_account *account = account_find(broker, parties->names[i]);
        sum += account == NULL ? 0 : (uint64_t)account->nano;
    }
    return sum;
}

/* Every credit that moves goes through here. */
static enum gm_status posting_store(struct gm_broker *broker,
                                    const struct gm_posting_token *posting, struct gm_bytes token)
{
    const struct gm_hash hash = gm_sha256(&token, 1);
    const struct parties parties = parties_of(posting);
    const uint64_t before_nano = balances_sum_nano(broker, &parties);
    for (uint32_t i = 0; i < posting->move_count; i++)
        GM_TRY(move_book(broker, posting, &posting->moves[i]));
    assert(balances_sum_nano(broker, &parties) == before_nano);
    for (size_t i = 0; i < parties.count; i++)
        GM_TRY(account_posting_index(broker, parties.names[i], posting->number, &hash));
    return gm_broker_out_put(broker->out, gm_broker_log_key(posting->number), token);
}

enum gm_status gm_broker_ledger_post(struct gm_broker *broker, struct gm_posting_token *posting)
{
    struct gm_buf token;
    GM_TRY(gm_broker_ledger_tick(broker));
    posting->issued_s = broker->event->now.unix_ms / 1000;
    posting->number = broker->ledger.book.next++;
    broker->ledger.book.dirty = true;
    gm_broker_draw(broker, posting->nonce, sizeof posting->nonce);
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    enum gm_status status = gm_posting_token_sign(posting, broker->config.key, &token, NULL);
    if (status == GM_OK)
        status = posting_store(broker, posting, gm_buf_view(&token));
    gm_buf_fini(&token);
    return status;
}

enum gm_status gm_broker_credits_move(struct gm_broker *broker, enum gm_posting_kind kind,
                                      struct gm_account from, struct gm_account to, uint64_t nano,
                                      const struct gm_broker_id *job)
{
    struct gm_posting_token posting = {
        .kind = kind, .move_count = 1, .moves = {{.from = from, .to = to, .nano = nano}}};
    memcpy(posting.job, job->bytes, GM_ID_BYTES);
    return nano == 0 ? GM_OK : gm_broker_ledger_post(broker, &posting);
}

/* ---- the end of a day ---- */

enum gm_status gm_broker_log_leaf_append(struct gm_broker *broker, struct gm_bytes leaf)
{
    broker->ledger.book.dirty = true;
    return gm_broker_out_put(broker->out, gm_broker_log_key(broker->ledger.book.next++), leaf);
}

static enum gm_status day_rows_append_to_log(struct gm_broker *broker,
                                             const struct gm_tlog_row *rows, size_t count)
{
    struct gm_buf leaf;
    gm_buf_init(&leaf, GM_LEAF_BYTES_MAX);
    enum gm_status status = GM_OK;
    for (size_t part = 0; part < gm_leaf_day_part_count(rows, count) && status == GM_OK; part++) {
        leaf.size_bytes = 0;
        gm_leaf_put_day(&leaf, broker->ledger.book.day, rows, count, part);
        status = leaf.status != GM_OK ? leaf.status
                                      : gm_broker_log_leaf_append(broker, gm_buf_view(&leaf));
    }
    gm_buf_fini(&leaf);
    return status;
}

/* Starts a new day for every account, and deletes the empty ones, whose history stays in the
   log. A buyer's account is kept, since it holds what the buyer has spent. */
static enum gm_status accounts_day_begin(struct gm_broker *broker)
{
    for (size_t i = broker->ledger.account_count; i-- > 0;) {
        struct gm_broker_account *account = broker->ledger.accounts[i];
        if (account->row.count > 0)
            gm_broker_mark_set(&account->mark);
        account->row = (struct gm_tlog_row){.account = account->row.account};
        if (account->nano != 0 || account->budgeted_nano != 0)
            continue;
        GM_TRY(gm_broker_out_drop(broker->out, gm_broker_account_key(&account->row.account)));
        gm_list_remove((void **)broker->ledger.accounts, &broker->ledger.account_count, i);
        gm_broker_mark_clear(&account->mark);
        gm_mem_free(account);
    }
    return GM_OK;
}

static enum gm_status ledger_day_close(struct gm_broker *broker)
{
    size_t count = 0;
    struct gm_tlog_row *rows =
        gm_broker_out_room(broker->out, broker->ledger.account_count * sizeof *rows);
    if (rows == NULL)
        return GM_NO_MEMORY;
    for (size_t i = 0; i < broker->ledger.account_count; i++) {
        const struct gm_broker_account *account = broker->ledger.accounts[i];
        if (account->row.count > 0)
            rows[count++] = account->row;
    }
    GM_TRY(day_rows_append_to_log(broker, rows, count));
    return accounts_day_begin(broker);
}

/* Adds the other partitions' log checkpoints to this transparency log at the end of a day. A reader
   of one log can then tell whether another was rewritten. */
static enum gm_status other_checkpoints_append(struct gm_broker *broker)
{
    struct gm_buf leaf;
    enum gm_status status = GM_OK;
    gm_buf_init(&leaf, GM_LEAF_BYTES_MAX);
    for (uint32_t partition = 1; partition <= broker->config.partition_count && status == GM_OK;
         partition++) {
        const char *text = broker->partitions.at[partition - 1].notice.log;
        if (partition == broker->config.partition || text[0] == '\0')
            continue;
        leaf.size_bytes = 0;
        gm_leaf_put_other_checkpoint(&leaf, (struct gm_bytes){(const uint8_t *)text, strlen(text)});
        status = leaf.status != GM_OK ? leaf.status
                                      : gm_broker_log_leaf_append(broker, gm_buf_view(&leaf));
    }
    gm_buf_fini(&leaf);
    return status;
}

/* If the clock was set back, the ledger stays in the day that it had reached. */
enum gm_status gm_broker_ledger_tick(struct gm_broker *broker)
{
    const uint64_t today = broker->event->now.unix_ms / 1000 / DAY_S;
    if (broker->ledger.book.next == 0 && broker->ledger.account_count == 0)
        broker->ledger.book.day = today; /* nothing was posted yet */
    if (today <= broker->ledger.book.day)
        return GM_OK;
    GM_TRY(ledger_day_close(broker));
    GM_TRY(other_checkpoints_append(broker));
    broker->ledger.book.day = today;
    broker->ledger.book.day_price = broker->ledger.book.price;
    broker->ledger.book.dirty = true;
    return GM_OK;
}

/* ---- requests ---- */

static enum gm_status order_add(struct gm_broker *broker, uint64_t number,
                                struct gm_broker_order **out)
{
    struct gm_broker_order *order = gm_mem_new(1, sizeof *order);
    if (order == NULL)
        return GM_NO_MEMORY;
    order->number = number;
    gm_broker_mark_init(&order->mark, &broker->marks, GM_ENTRY_ORDER, order, NULL);
    *out = order;
    return gm_list_insert((void ***)&broker->ledger.orders, &broker->ledger.order_count,
                          &broker->ledger.order_capacity, broker->ledger.order_count, order);
}

enum gm_status gm_broker_order_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                    struct gm_cbor_reader *r)
{
    struct gm_broker_order *order;
    if (key->size_bytes != sizeof(uint64_t))
        return gm_error_set(r->err, GM_INVALID, "a request's key of %u bytes", key->size_bytes);
    GM_TRY(order_add(broker, gm_broker_key_number(key, 0), &order));
    return gm_schema_pairs_read(gm_broker_order_fields, order, r);
}

enum gm_status gm_broker_order_id_record(struct gm_broker *broker,
                                         const uint8_t request[static GM_ID_BYTES])
{
    struct gm_broker_order *order;
    /* Ending a day adds log entries, which must take their numbers before the posting does. */
    GM_TRY(gm_broker_ledger_tick(broker));
    GM_TRY(order_add(broker, broker->ledger.book.next, &order));
    order->request = gm_broker_id_of(request);
    if (broker->ledger.order_count <= ORDERS_MAX)
        return GM_OK;
    GM_TRY(gm_broker_out_drop(broker->out, gm_broker_order_key(broker->ledger.orders[0]->number)));
    gm_broker_mark_clear(&broker->ledger.orders[0]->mark);
    gm_mem_free(broker->ledger.orders[0]);
    gm_list_remove((void **)broker->ledger.orders, &broker->ledger.order_count, 0);
    return GM_OK;
}
