/* Compares the final ledger with the postings committed during the run, the commands that were
   answered, the balances that the broker reports, ledger.db and the transparency log. */
#include <stdlib.h>
#include <string.h>

#include "faults.h"
#include "foundations/base/os/clock.h"
#include "foundations/tlog/books.h"
#include "foundations/tlog/scan.h"
#include "foundations/trust/sha256.h"

enum { ACCOUNTS_MAX = 128, KEYS_MAX = 1 + GM_FAULTS_BUYERS + GM_SIM_MACHINES_MAX };

struct reading {
    struct gm_faults *faults;
    struct gm_faults_posting *postings;
    size_t count, at;
    struct gm_tlog_balance balances[ACCOUNTS_MAX];
    size_t balance_count;
    struct gm_tlog_books books;
    struct gm_leaf leaf;
};

static int64_t *balance_of(struct reading *reading, struct gm_account account)
{
    size_t at = 0;
    while (at < reading->balance_count &&
           gm_account_compare(&reading->balances[at].account, &account) != 0)
        at++;
    cr_assert_lt(at, ACCOUNTS_MAX);
    reading->balance_count += at == reading->balance_count;
    reading->balances[at].account = account;
    return &reading->balances[at].nano;
}

static void log_entries_visit(struct gm_store *store, gm_store_visit *visit,
                              struct reading *reading)
{
    const struct gm_entry_key from = {.kind = GM_ENTRY_LOG}, to = {.kind = GM_ENTRY_LOG + 1};
    cr_assert_eq(gm_store_range(store, &from, &to, visit, reading, NULL), GM_OK);
}

static enum gm_status posting_read(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct reading *reading = ctx;
    if (gm_token_kind_of(entry->value) != GM_TOKEN_POSTING)
        return GM_OK;
    cr_assert_lt(reading->count, reading->faults->posting_count + GM_FAULTS_COMMANDS_MAX);
    struct gm_faults_posting *posting = &reading->postings[reading->count++];
    posting->hash = gm_sha256(&entry->value, 1);
    GM_TRY(gm_posting_token_open(&posting->token, entry->value, err));
    for (uint32_t i = 0; i < posting->token.move_count; i++) {
        const struct gm_posting_move *move = &posting->token.moves[i];
        int64_t *from = balance_of(reading, move->from);
        *from -= (int64_t)move->nano;
        *balance_of(reading, move->to) += (int64_t)move->nano;
        GM_FAULTS_CHECK(reading->faults, *from >= 0 || move->from.bytes[0] == GM_ACCOUNT_OUTSIDE,
                        "ledger: posting %zu overdraws an account", reading->count - 1);
        char a[GM_ACCOUNT_CHARS], b[GM_ACCOUNT_CHARS];
        gm_log(&reading->faults->log, GM_LOG_DEBUG, "posting %zu: %s %llu from %.12s to %.12s %s",
               reading->count - 1, gm_posting_kind_name(posting->token.kind),
               (unsigned long long)move->nano, gm_account_text(a, &move->from),
               gm_account_text(b, &move->to), posting->token.note);
    }
    return GM_OK;
}

static int64_t transfer_nano(const struct gm_posting_token *posting)
{
    return strstr(posting->note, " the broker at desk ") != NULL ? (int64_t)posting->moves[0].nano
                                                                 : 0;
}

/* Checks that no committed posting is missing, unless a standby broker continued without it. */
static void committed_postings_check(struct reading *reading)
{
    struct gm_faults *faults = reading->faults;
    size_t kept = 0;
    bool forked = false;
    for (size_t i = 0; i < faults->posting_count; i++) {
        const struct gm_faults_posting *committed = &faults->postings[i];
        size_t at = kept;
        while (at < reading->count && !gm_hash_equal(&reading->postings[at].hash, &committed->hash))
            at++;
        GM_FAULTS_CHECK(
            faults, at < reading->count || gm_faults_lost_in_fork(faults, committed->moment),
            "ledger: a posting of event %llu is lost", (unsigned long long)committed->moment);
        if (at == reading->count) {
            forked = true;
            faults->forked_nano += (uint64_t)transfer_nano(&committed->token);
            continue;
        }
        reading->postings[at].moment = committed->moment;
        kept = at + 1;
    }
    faults->counts[GM_FAULTS_FAILOVER_FORK] += forked;
}

static size_t bookings_count(const struct reading *reading, enum gm_posting_kind kind,
                             uint64_t nano)
{
    size_t count = 0;
    for (size_t i = 0; i < reading->count; i++) {
        const struct gm_posting_token *posting = &reading->postings[i].token;
        count +=
            posting->kind == kind && posting->moves[0].nano == nano && posting->note[0] == '\0';
    }
    return count;
}

/* Checks that each command that the broker accepted is booked once, and any other never. Of the
   commands lost in a failover to the standby, only credits and debits are posted again. */
static int64_t commands_check(struct reading *reading)
{
    struct gm_faults *faults = reading->faults;
    int64_t issued_nano = 0;
    for (size_t i = 0; i < faults->command_count; i++) {
        const struct gm_faults_command *command = &faults->commands[i];
        const struct gm_message *message = &command->message;
        const bool credit = message->type == GM_MESSAGE_CREDIT;
        const size_t wanted = command->booked != 0;
        /* A debit cannot be posted again if the standby has sent its credits to another partition.
         */
        const bool reposted =
            credit && (!message->credit.out || faults->sim->options.partition_count == 0);
        size_t count = wanted;
        if (credit) {
            count =
                bookings_count(reading, message->credit.out ? GM_POSTING_DEBIT : GM_POSTING_CREDIT,
                               message->credit.nano);
            issued_nano += (int64_t)(count * message->credit.nano) * (message->credit.out ? -1 : 1);
        } else if (message->type == GM_MESSAGE_SUBMIT && message->submit.budget_nano != 0) {
            count = bookings_count(reading, GM_POSTING_BUDGET, message->submit.budget_nano);
        } else if (message->type == GM_MESSAGE_BUDGET && message->budget.nano != 0) {
            count = bookings_count(reading, GM_POSTING_BUDGET, message->budget.nano);
        } else if (message->type == GM_MESSAGE_BOND) {
            count = bookings_count(reading, GM_POSTING_STAKE, message->bond.nano);
        }
        GM_FAULTS_CHECK(faults,
                        count == wanted || (count == 0 && !reposted &&
                                            gm_faults_lost_in_fork(faults, command->booked)),
                        "retry: command %zu, a %s, is booked %zu times instead of %zu", i,
                        gm_message_name(message->type), count, wanted);
    }
    int64_t sent_nano = 0;
    for (size_t i = 0; i < reading->count; i++) {
        const struct gm_posting_token *posting = &reading->postings[i].token;
        const int64_t nano = transfer_nano(posting);
        sent_nano += posting->kind == GM_POSTING_DEBIT ? nano : -nano;
        faults->counts[GM_FAULTS_TRANSFER] += nano != 0 && posting->kind == GM_POSTING_DEBIT;
    }
    const int64_t unexplained =
        sent_nano - issued_nano - *balance_of(reading, gm_account_make(GM_ACCOUNT_OUTSIDE, NULL));
    GM_FAULTS_CHECK(faults, unexplained == 0, "ledger: %lld nano-credits came of nothing",
                    (long long)unexplained);
    return sent_nano;
}

/* Checks the balances that the broker reports for a key, as `gradmill account` would print them. */
static void reported_balance_check(struct reading *reading, const struct gm_key *key,
                                   const struct gm_msg_account *told)
{
    const uint8_t *id = key->public_key.bytes;
    const struct gm_account free_account = key == &reading->faults->sim->market.key
                                               ? gm_account_make(GM_ACCOUNT_OPERATOR, NULL)
                                               : gm_account_make(GM_ACCOUNT_FREE, id);
    GM_FAULTS_CHECK(
        reading->faults,
        (int64_t)told->free_nano == *balance_of(reading, free_account) &&
            (int64_t)told->held_nano == *balance_of(reading, gm_account_make(GM_ACCOUNT_HELD, id)),
        "ledger: the balance of key %02x%02x is not the sum of its postings", id[0], id[1]);
}

static enum gm_status copy_compare(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct reading *reading = ctx;
    (void)err;
    if (gm_token_kind_of(entry->value) != GM_TOKEN_POSTING)
        return GM_OK;
    const struct gm_hash hash = gm_sha256(&entry->value, 1);
    GM_FAULTS_CHECK(reading->faults,
                    reading->at < reading->count &&
                        gm_hash_equal(&hash, &reading->postings[reading->at].hash),
                    "ledger: posting %zu is another in ledger.db", reading->at);
    reading->at++;
    return GM_OK;
}

static void ledger_mirror_check(struct reading *reading)
{
    char path[GM_FAULTS_PATH_SIZE];
    struct gm_store *copy = NULL;
    cr_assert_eq(
        gm_store_sqlite_look(gm_faults_path(reading->faults, "log/ledger.db", path), &copy, NULL),
        GM_OK);
    reading->at = 0;
    log_entries_visit(copy, copy_compare, reading);
    gm_store_close(copy);
    GM_FAULTS_CHECK(reading->faults, reading->at == reading->count,
                    "ledger: ledger.db ends at posting %zu", reading->at);
}

static enum gm_status log_leaf_check_and_book(void *ctx, uint64_t index, struct gm_bytes bytes,
                                              struct gm_error *err)
{
    struct reading *reading = ctx;
    GM_TRY(gm_leaf_read(&reading->leaf, bytes, err));
    if (reading->leaf.kind == GM_LEAF_ENTRY &&
        (reading->at == reading->count ||
         !gm_hash_equal(&reading->leaf.entry, &reading->postings[reading->at++].hash)))
        return gm_error_set(err, GM_UNTRUSTED, "leaf %llu is not the ledger's posting",
                            (unsigned long long)index);
    return gm_tlog_books_leaf_apply(&reading->books, &reading->leaf, err);
}

/* Verifies the transparency log as any outsider could: its hashes, its rules, and the balances at
   the end of its last day. */
static void transparency_log_check(struct reading *reading)
{
    char folder[GM_FAULTS_PATH_SIZE], name[GM_ACCOUNT_CHARS];
    struct gm_faults *faults = reading->faults;
    struct gm_error err = {.text = "it lacks postings"};
    struct gm_vkey vkey;
    struct gm_checkpoint checkpoint;
    struct gm_buf note;
    int64_t sum = 0;
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    reading->at = 0;
    const bool right =
        gm_tlog_vkey_read(gm_faults_path(faults, "log/public", folder), &vkey, &err) == GM_OK &&
        gm_tlog_checkpoint_read(folder, &vkey, &note, &checkpoint, &err) == GM_OK &&
        gm_tlog_scan(folder, &checkpoint, log_leaf_check_and_book, reading, &err) == GM_OK;
    gm_buf_fini(&note);
    GM_FAULTS_CHECK(faults, right && reading->at == reading->count, "ledger: the public log: %s",
                    err.text);
    for (size_t i = 0; i < reading->books.count; i++) {
        sum += reading->books.list[i].nano;
        (void)balance_of(reading, reading->books.list[i].account);
    }
    GM_FAULTS_CHECK(faults, sum == 0, "ledger: the public log sums to %lld", (long long)sum);
    for (size_t i = 0; i < reading->balance_count; i++) {
        const struct gm_tlog_balance *own = &reading->balances[i];
        GM_FAULTS_CHECK(faults, own->nano == gm_tlog_books_balance(&reading->books, &own->account),
                        "ledger: the public log has another balance for %s",
                        gm_account_text(name, &own->account));
        GM_FAULTS_CHECK(faults, own->nano == 0 || own->account.bytes[0] != GM_ACCOUNT_JOB,
                        "ledger: credits are stranded in %s", gm_account_text(name, &own->account));
    }
    gm_tlog_books_fini(&reading->books);
}

static bool is_liars_escrow(const struct gm_market_sim *market, const struct gm_account *account)
{
    for (size_t i = 0; i < market->machine_count; i++) {
        const struct gm_account held =
            gm_account_make(GM_ACCOUNT_HELD, market->machines[i].key.public_key.bytes);
        if (gm_account_compare(account, &held) == 0)
            return market->machines[i].liar;
    }
    return false;
}

static void forfeits_check(const struct reading *reading)
{
    const struct gm_market_sim *market = &reading->faults->sim->market;
    for (size_t i = 0; i < reading->count; i++) {
        const struct gm_posting_token *posting = &reading->postings[i].token;
        GM_FAULTS_CHECK(reading->faults,
                        posting->kind != GM_POSTING_FORFEIT ||
                            is_liars_escrow(market, &posting->moves[0].from),
                        "pay: posting %zu takes pay from an honest worker", i);
    }
}

int64_t gm_faults_ledger_check(struct gm_faults *faults)
{
    struct gm_sim *sim = faults->sim;
    const struct gm_message ask = {.type = GM_MESSAGE_ACCOUNT_ASK, .account_ask.first = UINT32_MAX};
    const struct gm_key *keys[KEYS_MAX] = {&sim->market.key};
    struct gm_msg_account told[KEYS_MAX];
    size_t key_count = 1;
    for (size_t i = 0; i < GM_FAULTS_BUYERS; i++)
        keys[key_count++] = &faults->buyers[i].key;
    for (size_t i = 0; i < sim->market.machine_count; i++)
        keys[key_count++] = &sim->market.machines[i].key;
    /* An account query may release escrowed pay, which earns the operator a fee, so the operator's
       query comes last. */
    for (size_t i = key_count; i-- > 0;)
        told[i] = gm_sim_ask(faults->sim, keys[i], &ask)->account;
    /* The transparency log publishes balances only at the end of a day. */
    sim->market.unix_shift_ms += GM_DAY_MS;
    GM_SIM_MUST(sim, gm_simulate_broker_event_handle(
                         sim->at, &(struct gm_broker_event){.kind = GM_BROKER_TICK}, &err));

    struct reading *reading = calloc(1, sizeof *reading);
    cr_assert_not_null(reading);
    reading->faults = faults;
    faults->posting_capacity = faults->posting_count + GM_FAULTS_COMMANDS_MAX;
    reading->postings = calloc(faults->posting_capacity, sizeof *reading->postings);
    log_entries_visit(sim->at->store, posting_read, reading);
    gm_faults_broker_stop(faults);
    committed_postings_check(reading);
    const int64_t sent_nano = commands_check(reading);
    for (size_t i = 0; i < key_count; i++)
        reported_balance_check(reading, keys[i], &told[i]);
    forfeits_check(reading);
    ledger_mirror_check(reading);
    transparency_log_check(reading);
    gm_faults_broker_start(faults);
    free(faults->postings);
    faults->postings = reading->postings;
    faults->posting_count = reading->count;
    free(reading);
    return sent_nano;
}
