/* Checks that money follows the terms under which it was earned. The operator changes fees and
   restarts without options while jobs run. Weeks of purchases, debits, settlements, fetches and
   restores follow, in which all pay leaves escrow. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "faults.h"
#include "features/billing/statement.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/token/token_folder.h"
#include "foundations/trust/token/token_payout.h"
#include "roles/broker/report/tables.h"

enum { CHAIN = 10, STAKE_PPM = 300000, NOTICE_MS = 2000, KEPT_MS = 3 * GM_DAY_MS, DAYS = 12 };
enum { PAYDAY = 8 }; /* The last pay leaves escrow on this day. */

static bool one_in(struct gm_faults *faults, uint64_t bound)
{
    return gm_faults_random_below(faults, bound) == 0;
}

/* ---- the operator ---- */

static void option_give(struct gm_broker_config *config, const char *option)
{
    for (size_t i = 0; gm_broker_kept_option(i) != NULL; i++) {
        if (strcmp(gm_broker_kept_option(i), option) == 0)
            config->kept_options &= ~(UINT32_C(1) << i);
    }
}

static void first_options_give(struct gm_faults *faults, struct gm_broker_config *config)
{
    config->notice_ms = NOTICE_MS;
    config->job_kept_ms = KEPT_MS;
    config->burn_ppm = config->stake_ppm = STAKE_PPM;
    config->contract_count = config->partition_count == 0;
    config->contracts[0] = (struct gm_chain_contract){.chain = CHAIN, .address = {1}};
    faults->given_fee_ppm = config->fee_ppm;
}

void gm_faults_options_draw(struct gm_faults *faults)
{
    struct gm_broker_config *config = &faults->at->config, defaults;
    if (faults->sim->options.pool)
        return;
    if (faults->posting_count == 0) {
        first_options_give(faults, config);
        return;
    }
    gm_broker_config_init(&defaults);
    config->kept_options = UINT32_MAX;
    config->notice_ms = defaults.notice_ms;
    config->job_kept_ms = defaults.job_kept_ms;
    config->price = config->contract_count = 0;
    config->fee_ppm = config->burn_ppm = config->stake_ppm = 0;
    if (one_in(faults, 2)) {
        faults->counts[GM_FAULTS_BARE_START]++;
        return;
    }
    faults->given_fee_ppm = config->fee_ppm = 1 + (uint32_t)gm_faults_random_below(faults, 900000);
    config->burn_ppm = STAKE_PPM + (uint32_t)gm_faults_random_below(faults, STAKE_PPM);
    option_give(config, "--fee");
    option_give(config, "--burn");
}

static const struct gm_key *worker_draw(struct gm_faults *faults)
{
    const struct gm_sim *sim = faults->sim;
    const size_t at = gm_faults_random_below(faults, sim->options.worker_count);
    return &sim->market.machines[sim->options.house_count + at].key;
}

static void address_name(struct gm_faults *faults, const struct gm_key *key, uint8_t address)
{
    struct gm_message message = {.type = GM_MESSAGE_PAYOUT};
    const struct gm_payout_token payout = {
        .audience = faults->at->broker->audience, .chain = CHAIN, .address = {address}};
    struct gm_buf token;
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_payout_token_sign(&payout, key, &token, NULL), GM_OK);
    message.payout.token = gm_buf_view(&token);
    (void)gm_sim_ask(faults->sim, key, &message);
    gm_buf_fini(&token);
}

static void settle(struct gm_faults *faults)
{
    const struct gm_message ask = {.type = GM_MESSAGE_SETTLE};
    (void)gm_sim_ask(faults->sim, &faults->sim->market.key, &ask);
}

void gm_faults_payout_act(struct gm_faults *faults)
{
    if (one_in(faults, 3))
        settle(faults);
    else
        address_name(faults, worker_draw(faults), (uint8_t)(2 + gm_faults_random_below(faults, 3)));
}

/* ---- what the broker keeps ---- */

static void time_pass(struct gm_faults *faults, uint64_t ms)
{
    struct gm_sim *sim = faults->sim;
    sim->market.unix_shift_ms += (int64_t)ms;
    faults->at->mono_shift_ms += ms;
    GM_SIM_MUST(sim, gm_simulate_broker_event_handle(
                         faults->at, &(struct gm_broker_event){.kind = GM_BROKER_TICK}, &err));
}

static struct gm_terms newest_terms_get(struct gm_faults *faults)
{
    const struct gm_message ask = {.type = GM_MESSAGE_TERMS_ASK};
    const struct gm_msg_terms *told =
        &gm_sim_ask(faults->sim, &faults->sim->market.key, &ask)->terms;
    struct gm_terms_token newest;
    cr_assert_eq(
        gm_terms_token_open(&newest, told->next.size_bytes != 0 ? told->next : told->token, NULL),
        GM_OK);
    return newest.terms;
}

static void kept_terms_check(struct gm_faults *faults)
{
    const struct gm_terms terms = newest_terms_get(faults);
    GM_FAULTS_CHECK(faults,
                    terms.price == faults->sim->options.price &&
                        terms.fee_ppm == faults->given_fee_ppm && terms.stake_ppm == STAKE_PPM &&
                        terms.contract_count == (faults->at->config.partition_count == 0),
                    "terms: a restart has changed them, and the fee is %llu ppm",
                    (unsigned long long)terms.fee_ppm);
}

/* Asks for the job's weights, as a fetch that is interrupted does too, and perhaps confirms. */
static void job_fetch(struct gm_faults *faults, struct gm_faults_job *job, bool finishes)
{
    const struct gm_key *key = &faults->buyers[job->buyer].key;
    struct gm_message ask = {.type = GM_MESSAGE_STATE_ASK, .state_ask.step = UINT64_MAX};
    memcpy(ask.state_ask.job, job->id, GM_ID_BYTES);
    const struct gm_message *reply = gm_sim_ask(faults->sim, key, &ask);
    if (!finishes || reply->type != GM_MESSAGE_STATE_INFO || job->fetched_unix_ms != 0)
        return;
    ask = (struct gm_message){.type = GM_MESSAGE_FETCHED, .fetched.step = reply->state_info.step};
    memcpy(ask.fetched.job, job->id, GM_ID_BYTES);
    job->fetched_unix_ms = gm_simulate_broker_now(faults->at).unix_ms;
    cr_assert_eq(gm_sim_ask(faults->sim, key, &ask)->type, GM_MESSAGE_OK);
}

static void kept_job_check(struct gm_faults *faults, const struct gm_faults_job *job, bool is_last)
{
    const uint64_t now_ms = gm_simulate_broker_now(faults->at).unix_ms;
    const size_t index = (size_t)(job - faults->jobs);
    const struct gm_msg_job_info *info = gm_faults_status(faults, job);
    if (job->fetched_unix_ms == 0) {
        GM_FAULTS_CHECK(faults, info != NULL && info->kept_unix_ms > now_ms + KEPT_MS,
                        "kept: job %zu was paid and not fetched, and is not kept", index);
        faults->counts[GM_FAULTS_UNFETCHED_KEPT] += is_last;
        return;
    }
    const uint64_t until_ms = info != NULL ? info->kept_unix_ms : now_ms;
    GM_FAULTS_CHECK(faults,
                    until_ms >= job->fetched_unix_ms + KEPT_MS && until_ms <= now_ms + KEPT_MS,
                    "kept: job %zu is not kept for --keep-jobs from its fetch on", index);
    faults->counts[GM_FAULTS_FETCHED_REMOVED] += is_last && info == NULL;
}

static void shown_cost_check(struct gm_faults *faults, size_t buyer)
{
    char hex[GM_KEY_HEX_SIZE];
    struct gm_buf table;
    int64_t cost_nano = 0;
    for (size_t i = 0; i < faults->job_count; i++)
        cost_nano +=
            faults->jobs[i].buyer == buyer ? gm_faults_cost_nano(faults, &faults->jobs[i]) : 0;
    gm_buf_init(&table, SIZE_MAX);
    cr_assert_eq(gm_broker_table_write(faults->at->broker, 0, "buyers",
                                       &(struct gm_listing_query){"", "", "", .limit = 100},
                                       &table),
                 GM_OK);
    gm_buf_append(&table, "", 1);
    const char *row = strstr((const char *)table.data,
                             gm_key_public_hex(hex, &faults->buyers[buyer].key.public_key));
    const char *cost = row == NULL ? "0" : strpbrk(strstr(row, "\"cost\""), "0123456789");
    const double shown_nano = strtod(cost, NULL) * 1e9;
    gm_buf_fini(&table);
    GM_FAULTS_CHECK(faults, fabs(shown_nano - fmax(0, (double)cost_nano)) < 1 + shown_nano * 1e-12,
                    "cost: buyer %zu has paid %lld, but the page shows %.0f", buyer,
                    (long long)cost_nano, shown_nano);
}

/* ---- the weeks after the jobs ---- */

static void worker_money_move(struct gm_faults *faults)
{
    const struct gm_key *key = worker_draw(faults);
    const struct gm_message ask = {.type = GM_MESSAGE_ACCOUNT_ASK, .account_ask.first = UINT32_MAX};
    const uint64_t free_nano = gm_sim_ask(faults->sim, key, &ask)->account.free_nano;
    const bool out = one_in(faults, 2);
    gm_faults_credit_try(faults, key, gm_faults_random_below(faults, out ? free_nano + 1 : 1 << 30),
                         out);
}

/* The operator's list said this of a key when the ledger had `number` entries. */
struct listed {
    const struct gm_key *key;
    uint64_t number, unpaid_nano;
};

/* Pays a worker what the operator's list shows, and then tries to pay it more. */
static struct listed bank_pay(struct gm_faults *faults)
{
    const struct gm_message ask = {.type = GM_MESSAGE_BALANCES_ASK};
    const uint64_t slack_nano = 2 * GM_FAULTS_COMMANDS_MAX; /* Amounts carry a command's number. */
    struct listed listed = {.key = worker_draw(faults)};
    char hex[GM_KEY_HEX_SIZE];
    uint64_t free_nano = 0;
    const struct gm_bytes text =
        gm_sim_ask(faults->sim, &faults->sim->market.key, &ask)->listing.rows;
    json_t *rows = json_loadb((const char *)text.data, text.size_bytes, 0, NULL);
    cr_assert_not_null(rows);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        if (strcmp(json_string_value(json_object_get(row, "key")),
                   gm_key_public_hex(hex, &listed.key->public_key)) != 0)
            continue;
        listed.unpaid_nano = (uint64_t)json_integer_value(json_object_get(row, "unpaid"));
        free_nano = (uint64_t)json_integer_value(json_object_get(row, "free"));
    }
    json_decref(rows);
    listed.number = faults->at->broker->ledger.book.next;
    if (listed.unpaid_nano < slack_nano)
        return listed;
    GM_FAULTS_CHECK(faults,
                    gm_faults_payment_try(faults, listed.key, listed.unpaid_nano - slack_nano),
                    "bank: the listed earnings of key %.8s cannot be booked", hex);
    faults->counts[GM_FAULTS_BANK_PAID]++;
    if (faults->at->config.partition_count > 0) /* Another partition may have more earnings. */
        return listed;
    GM_FAULTS_CHECK(faults, !gm_faults_payment_try(faults, listed.key, slack_nano),
                    "bank: key %.8s is paid more than it has earned", hex);
    faults->counts[GM_FAULTS_BANK_REFUSED] += free_nano > listed.unpaid_nano + slack_nano;
    return listed;
}

static void restart_or_restore(struct gm_faults *faults, size_t backup)
{
    if (backup < faults->disk.backup_count && one_in(faults, 3)) {
        gm_faults_restore(faults, backup);
        for (size_t i = 0; i < faults->job_count; i++)
            faults->jobs[i].fetched_unix_ms = 0;
    } else {
        gm_faults_broker_start(faults);
    }
}

static struct listed weeks_pass(struct gm_faults *faults)
{
    struct listed listed = {.key = NULL};
    const size_t backup = faults->disk.backup_count;
    bool paid[GM_FAULTS_JOBS_MAX];
    time_pass(faults, 0);
    /* A failover may have lost the operator's last change. */
    faults->given_fee_ppm = (uint32_t)newest_terms_get(faults).fee_ppm;
    if (backup < GM_FAULTS_BACKUPS_MAX)
        gm_faults_backup(faults);
    for (size_t i = 0; i < faults->job_count; i++) {
        const struct gm_msg_job_info *info = gm_faults_status(faults, &faults->jobs[i]);
        paid[i] =
            info != NULL && info->state == GM_JOB_DONE && info->step > 0 && info->cost_nano > 0;
    }
    for (unsigned day = 1; day <= DAYS; day++) {
        if (one_in(faults, 6))
            restart_or_restore(faults, backup);
        time_pass(faults, 0);
        time_pass(faults, GM_DAY_MS);
        kept_terms_check(faults);
        if (day == PAYDAY)
            listed = bank_pay(faults);
        worker_money_move(faults);
        gm_faults_payout_act(faults);
        for (size_t i = 0; i < faults->job_count; i++) {
            if (paid[i])
                job_fetch(faults, &faults->jobs[i], one_in(faults, DAYS));
            if (paid[i])
                kept_job_check(faults, &faults->jobs[i], day == DAYS);
        }
        gm_faults_ledger_write(faults);
    }
    return listed;
}

/* ---- each key's pay ---- */

struct payslip {
    double fee_nano, burn_nano; /* The key's leases promise these. */
    int64_t held_nano, taken_nano, burnt_nano, unpaid_nano;
    uint64_t posting_count;
    bool has_bought, has_staked, has_forfeited;
};

static void pay_add(struct gm_faults *faults, const struct gm_faults_posting *posting,
                    struct payslip *slip)
{
    const struct gm_faults_lease *lease =
        gm_faults_lease_find(faults, posting->token.lease, posting->moment);
    const double fee_nano = (double)posting->token.moves[0].nano * (double)lease->fee_ppm / GM_PPM;
    slip->held_nano += (int64_t)posting->token.moves[0].nano;
    slip->fee_nano += fee_nano;
    slip->burn_nano += fee_nano * (double)lease->burn_ppm / GM_PPM;
    faults->counts[GM_FAULTS_FEE_CHANGED] += lease->fee_ppm != faults->given_fee_ppm;
}

static void move_add(struct gm_faults *faults, const struct gm_faults_posting *posting,
                     const struct gm_posting_move *move, struct payslip *slip)
{
    const int64_t nano = (int64_t)move->nano;
    slip->posting_count++;
    switch (posting->token.kind) {
    case GM_POSTING_PAY:
        pay_add(faults, posting, slip);
        break;
    case GM_POSTING_RELEASE:
        slip->held_nano -= nano;
        *(move->to.bytes[0] == GM_ACCOUNT_FREE ? &slip->unpaid_nano : &slip->taken_nano) += nano;
        slip->burnt_nano += move->to.bytes[0] == GM_ACCOUNT_BURNT ? nano : 0;
        break;
    case GM_POSTING_SETTLE:
        GM_FAULTS_CHECK(faults, nano <= slip->unpaid_nano,
                        "settle: %lld are paid out, but only %lld were earned and unpaid",
                        (long long)nano, (long long)slip->unpaid_nano);
        faults->counts[GM_FAULTS_SETTLED] += slip->has_bought;
        slip->unpaid_nano -= nano;
        break;
    case GM_POSTING_DEBIT:
        slip->unpaid_nano -= nano < slip->unpaid_nano ? nano : slip->unpaid_nano;
        break;
    default:
        slip->has_bought |= posting->token.kind == GM_POSTING_CREDIT;
        slip->has_staked |= posting->token.kind == GM_POSTING_STAKE;
        slip->has_forfeited |= posting->token.kind == GM_POSTING_FORFEIT;
    }
}

static void payslip_check(struct gm_faults *faults, const struct gm_machine *worker,
                          const struct listed *listed)
{
    const struct gm_bytes id = {worker->key.public_key.bytes, GM_KEY_BYTES};
    struct payslip slip = {.posting_count = 0};
    int64_t owed_nano = 0;
    for (size_t i = 0; i < faults->posting_count; i++) {
        const struct gm_faults_posting *posting = &faults->postings[i];
        for (uint32_t j = 0; j < posting->token.move_count; j++) {
            const struct gm_posting_move *move = &posting->token.moves[j];
            if (gm_bytes_equal(gm_account_owner_id(&move->from), id) ||
                gm_bytes_equal(gm_account_owner_id(&move->to), id))
                move_add(faults, posting, move, &slip);
        }
        if (posting->token.number < listed->number)
            owed_nano = slip.unpaid_nano;
    }
    GM_FAULTS_CHECK(faults,
                    listed->key != &worker->key || (int64_t)listed->unpaid_nano == owed_nano ||
                        slip.has_staked || faults->at->config.partition_count > 0,
                    "bank: %llu were listed, but %lld were earned and unpaid",
                    (unsigned long long)listed->unpaid_nano, (long long)owed_nano);
    if (worker->liar || slip.has_forfeited)
        return;
    /* Each posting may round once. */
    const double slack = (double)slip.posting_count + 1;
    const double rebate_nano = slip.has_staked ? slip.fee_nano * STAKE_PPM / GM_PPM : 0;
    GM_FAULTS_CHECK(faults,
                    slip.held_nano == 0 && (double)slip.taken_nano <= slip.fee_nano + slack &&
                        (double)slip.taken_nano >= slip.fee_nano - rebate_nano - slack &&
                        fabs((double)slip.burnt_nano - slip.burn_nano) <= slack,
                    "fee: leases promised %.0f with %.0f burnt, but %lld with %lld were taken",
                    slip.fee_nano, slip.burn_nano, (long long)slip.taken_nano,
                    (long long)slip.burnt_nano);
    GM_FAULTS_CHECK(
        faults, slip.unpaid_nano == 0 || slip.has_staked || faults->at->config.partition_count > 0,
        "settle: %lld were earned, and are never paid out", (long long)slip.unpaid_nano);
}

/* ---- statements ---- */

static enum gm_status statements_add(void *ctx, const char *file, struct gm_bytes token,
                                     struct gm_error *err)
{
    struct gm_statement *statements = ctx;
    struct gm_posting_token posting;
    int64_t change_nano;
    (void)file;
    GM_TRY(gm_posting_token_open(&posting, token, err));
    cr_assert_neq(gm_statement_add(&statements[0], &posting, &change_nano),
                  gm_statement_add(&statements[1], &posting, &change_nano));
    return GM_OK;
}

/* Sums up, from the whole ledger, how a key's balance has changed before `end_day`. */
static int64_t ledger_balance_nano(const struct gm_faults *faults, const struct gm_key *key,
                                   uint64_t end_day)
{
    const bool is_operator = key == &faults->sim->market.key;
    const struct gm_account own[] = {is_operator
                                         ? gm_account_make(GM_ACCOUNT_OPERATOR, NULL)
                                         : gm_account_make(GM_ACCOUNT_FREE, key->public_key.bytes),
                                     gm_account_make(GM_ACCOUNT_HELD, key->public_key.bytes)};
    int64_t nano = 0;
    for (size_t i = 0; i < faults->posting_count; i++) {
        const struct gm_posting_token *posting = &faults->postings[i].token;
        for (uint32_t j = 0; j < 2 * posting->move_count && posting->issued_s / 86400 < end_day;
             j++) {
            const struct gm_posting_move *move = &posting->moves[j / 2];
            nano += gm_account_compare(&move->to, &own[j % 2]) == 0 ? (int64_t)move->nano : 0;
            nano -= gm_account_compare(&move->from, &own[j % 2]) == 0 ? (int64_t)move->nano : 0;
        }
    }
    return nano;
}

/* Makes two adjoining statements from the entries that the broker hands to the key. */
static void statements_check(struct gm_faults *faults, const struct gm_key *key)
{
    const uint64_t day =
        faults->at->broker->ledger.book.day - gm_faults_random_below(faults, DAYS + 3);
    const bool is_operator = key == &faults->sim->market.key;
    struct gm_statement statements[] = {
        {.key = key->public_key, .is_operator = is_operator, .end_day = day},
        {.key = key->public_key,
         .is_operator = is_operator,
         .first_day = day,
         .end_day = UINT64_MAX}};
    struct gm_message ask = {.type = GM_MESSAGE_ACCOUNT_ASK};
    do {
        const struct gm_msg_account *told = &gm_sim_ask(faults->sim, key, &ask)->account;
        cr_assert_eq(gm_token_sequence_read("", told->postings, statements_add, statements, NULL),
                     GM_OK);
        ask.account_ask.first = told->next;
    } while (ask.account_ask.first != 0);
    for (size_t i = 0; i < 2; i++) {
        int64_t nano = statements[i].opening_nano;
        const bool opens = nano == ledger_balance_nano(faults, key, statements[i].first_day);
        for (size_t item = 0; item < GM_STATEMENT_ITEMS; item++)
            nano += statements[i].sums_nano[item];
        GM_FAULTS_CHECK(
            faults, opens && nano == ledger_balance_nano(faults, key, statements[i].end_day),
            "statement: that of key %02x differs from the ledger", key->public_key.bytes[0]);
    }
}

void gm_faults_terms_check(struct gm_faults *faults)
{
    const struct gm_market_sim *market = &faults->sim->market;
    if (faults->sim->options.pool)
        return;
    const struct listed listed = weeks_pass(faults);
    for (size_t i = 0; i < market->machine_count; i++)
        address_name(faults, &market->machines[i].key, 2);
    time_pass(faults, GM_DAY_MS);
    settle(faults);
    for (size_t i = 0; i < GM_FAULTS_BUYERS; i++)
        shown_cost_check(faults, i);
    (void)gm_faults_ledger_check(faults);
    for (size_t i = 0; i < market->machine_count; i++)
        payslip_check(faults, &market->machines[i], &listed);
    statements_check(faults, listed.key);
    statements_check(faults, &faults->buyers[gm_faults_random_below(faults, GM_FAULTS_BUYERS)].key);
    statements_check(faults, &market->key);
}
