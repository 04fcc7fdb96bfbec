/* A test fixture in which workers earn days and weeks of pay at a broker without a network, and
   their on-chain payouts are settled. */
#ifndef GM_BROKER_PAYDAY_H
#define GM_BROKER_PAYDAY_H

#include "foundations/settlement/payout_tree.h"
#include "story.h"

enum { PAYDAY_ACCOUNTS_MAX = 16 };

struct payday {
    struct story story;
    uint8_t request;
    uint64_t day; /* The last settlement's day; `list` has its payouts. */
    struct gm_payout list[PAYDAY_ACCOUNTS_MAX];
    size_t count;
};

/* Starts a broker and a long, well-funded job. Only the fee shares and the payout contracts are
   taken from `terms`, and the price is fixed. */
void payday_open(struct payday *payday, const struct gm_broker_config *terms, uint32_t shard_count);
/* Adds a payout contract to `terms`. `purse` has the syntax of the broker's --pays-on. */
void payday_contract_add(struct gm_broker_config *terms, const char *purse);
void payday_close(struct payday *payday);

/* Has worker `who` complete `tasks` tasks, and checks that all are accepted. */
void payday_work(struct payday *payday, int who, unsigned tasks);
void payday_wait(struct payday *payday, unsigned days);
uint64_t payday_free_balance_nano(struct payday *payday, int who);
/* Deposits `nano` nano-credits for `who`, or withdraws them if `out` is set. */
void payday_credit(struct payday *payday, int who, uint64_t nano, bool out);
/* Registers a payout address for `who` with a signed token, and returns the broker's reply. */
const struct gm_message *payday_address_register(struct payday *payday, int who, uint64_t chain,
                                                 const char *address);
/* Runs a settlement, stores its payouts in `list`, and checks that the ledger sums to zero. */
void payday_settle(struct payday *payday);

#endif
