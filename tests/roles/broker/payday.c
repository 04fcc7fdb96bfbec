#include "payday.h"

#include <string.h>

#include "foundations/trust/token/token_payout.h"
#include "gm_test.h"
#include "roles/broker/state/state.h"
#include "training/job/cost.h"

enum { OPERATOR = 1 };

static const uint64_t ALL_NANO = UINT64_C(1) << 58;
static const uint64_t DAY_MS = 24 * 60 * 60 * 1000;

void payday_contract_add(struct gm_broker_config *terms, const char *purse)
{
    cr_assert_eq(gm_chain_contract_parse(purse, &terms->contracts[terms->contract_count++], NULL),
                 GM_OK);
}

void payday_open(struct payday *payday, const struct gm_broker_config *terms, uint32_t shard_count)
{
    struct gm_lab_options options = story_usual;
    struct gm_desk *desk = &payday->story.desk;
    memset(payday, 0, sizeof *payday);
    options.shard_count = shard_count;
    gm_lab_init(&payday->story.lab, &options);
    gm_desk_init(desk);
    desk->config.replay_first = 0;
    desk->config.replica_ppm_min = 0;
    desk->config.price = 7 * GM_COST_UNIT / 3 + 1;
    desk->config.fee_ppm = terms->fee_ppm;
    desk->config.burn_ppm = terms->burn_ppm;
    desk->config.stake_ppm = terms->stake_ppm;
    desk->config.demand_ppm = terms->demand_ppm;
    desk->config.contract_count = terms->contract_count;
    memcpy(desk->config.contracts, terms->contracts, sizeof terms->contracts);
    gm_desk_restart(desk);
    payday_credit(payday, GM_DESK_REQUESTER, ALL_NANO, false);
    desk->budget_nano = ALL_NANO / 2;
    story_submit(&payday->story);
    payday->request = 1;
}

void payday_close(struct payday *payday)
{
    story_fini(&payday->story);
}

void payday_work(struct payday *payday, int who, unsigned tasks)
{
    while (tasks-- > 0)
        cr_assert_eq(story_deliver(&payday->story, who, payday->request++), GM_VERDICT_ACCEPTED);
}

void payday_wait(struct payday *payday, unsigned days)
{
    while (days-- > 0)
        gm_desk_tick(&payday->story.desk, DAY_MS);
}

uint64_t payday_free_balance_nano(struct payday *payday, int who)
{
    const struct gm_message ask = {.type = GM_MESSAGE_ACCOUNT_ASK};
    return gm_desk_ask(&payday->story.desk, who, &ask)->account.free_nano;
}

void payday_credit(struct payday *payday, int who, uint64_t nano, bool out)
{
    struct gm_message message = {
        .type = GM_MESSAGE_CREDIT,
        .credit = {.request = {++payday->request, 1}, .nano = nano, .out = out}};
    memcpy(message.credit.key, payday->story.desk.keys[who].public_key.bytes, GM_KEY_BYTES);
    cr_assert_eq(gm_desk_ask(&payday->story.desk, OPERATOR, &message)->type, GM_MESSAGE_OK);
}

const struct gm_message *payday_address_register(struct payday *payday, int who, uint64_t chain,
                                                 const char *address)
{
    struct gm_desk *desk = &payday->story.desk;
    struct gm_payout_token payout = {.audience = desk->broker->audience, .chain = chain};
    struct gm_message message = {.type = GM_MESSAGE_PAYOUT};
    struct gm_buf token;
    cr_assert_eq(gm_chain_address_parse(chain, address, payout.address, NULL), GM_OK);
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_payout_token_sign(&payout, &desk->keys[who], &token, NULL), GM_OK);
    message.payout.token = gm_buf_view(&token);
    const struct gm_message *reply = gm_desk_ask(desk, who, &message);
    gm_buf_fini(&token);
    return reply;
}

static void ledger_zero_sum_check(const struct gm_broker *broker)
{
    int64_t sum = 0;
    for (size_t i = 0; i < broker->ledger.account_count; i++)
        sum += broker->ledger.accounts[i]->nano;
    cr_assert_eq(sum, 0);
}

void payday_settle(struct payday *payday)
{
    struct gm_message ask = {.type = GM_MESSAGE_SETTLE};
    payday->count = 0;
    for (;;) {
        const struct gm_message *reply = gm_desk_ask(&payday->story.desk, OPERATOR, &ask);
        cr_assert_eq(reply->type, GM_MESSAGE_SETTLED);
        payday->day = reply->settled.day;
        if (reply->settled.rows.size_bytes == 0)
            break;
        for (size_t at = 0; at < reply->settled.rows.size_bytes; at += GM_SETTLED_BYTES) {
            const uint8_t *row = reply->settled.rows.data + at;
            struct gm_payout *payout = &payday->list[payday->count++];
            cr_assert_le(payday->count, PAYDAY_ACCOUNTS_MAX);
            memcpy(payout->account.bytes, row, GM_ACCOUNT_SIZE);
            payout->total_nano = gm_load_u64(row + GM_ACCOUNT_SIZE);
            payout->before_nano = gm_load_u64(row + GM_ACCOUNT_SIZE + 8);
            memcpy(ask.settle.after, row, GM_ACCOUNT_SIZE);
        }
    }
    ledger_zero_sum_check(payday->story.desk.broker);
}
