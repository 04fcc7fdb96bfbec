/* The state of billing: budgets, escrow, ledger accounts, prices, payouts and stakes. The code in
   broker/billing/ owns it. */
#ifndef GM_BROKER_STATE_ACCOUNTS_H
#define GM_BROKER_STATE_ACCOUNTS_H

#include "foundations/tlog/leaf.h"
#include "foundations/trust/account.h"
#include "foundations/trust/token/token_terms.h"
#include "networking/message/earnings.h"
#include "roles/broker/state/id.h"
#include "roles/broker/state/mark.h"

/* A job's budget and spending, in nano-credits. The unspent balance is in a ledger account
   (ledger.h). */
struct gm_broker_budget {
    /* The job was submitted to a broker that charges a price. Otherwise all its work is free. */
    bool priced;
    uint64_t price_max;  /* No task is leased at a higher price. 0 means no limit. */
    uint64_t given_nano; /* The total that was ever put into the budget. */
    uint64_t spent_nano; /* Spent on workers, including trusted ones. */
    /* The share of given_nano that may be spent on redoing work after cheating. */
    uint64_t redo_ppm;
    uint64_t redone_nano;   /* The cost of the work that was redone after cheating. */
    uint64_t returned_nano; /* What cheaters have paid back while the job was running. */
    /* Spent on replays that were needed only because a worker's key was new. */
    uint64_t newcomers_nano;
    /* The fraction of a nano-credit that is carried over from charging trusted workers' work, in
       parts of GM_COST_UNIT. */
    uint64_t rest;
    /* When the job stopped because of its budget, or 0 if it is not stopped. */
    uint64_t stopped_unix_ms;
    uint64_t repaid_nano; /* What cheaters have paid back to the job's owner after the job ended. */
};

/* An escrow has a bucket for each day on which work was accepted, and [0] is the newest. It counts
   either a worker's work in flops, or its pay in nano-credits. */
enum { GM_BROKER_HELD_DAYS = 8, GM_BROKER_HELD_TASKS = 20 };
struct gm_broker_escrow {
    uint64_t day; /* The Unix day of held[0], or 0 until it is known. */
    uint64_t held[GM_BROKER_HELD_DAYS];
    /* Each day's largest task, whether or not its pay was released. */
    uint64_t largest[GM_BROKER_HELD_DAYS];
    uint64_t released, voided;
};

/* A worker's pay over time (income.h). */
struct gm_broker_income {
    /* A time within the newest periods of `nano`, or 0 if nothing was counted yet. */
    uint64_t unix_s;
    /* The pay released from escrow since counting began, and the fees on it. */
    uint64_t released_nano, fee_nano;
    uint64_t nano[GM_INCOME_PERIODS];
};

/* A worker's pay. The part in escrow is itemized in struct gm_broker_lot. */
struct gm_broker_pay {
    struct gm_broker_escrow escrow;
    uint64_t pay_rest;   /* Carried-over pay below one nano-credit, in parts of GM_COST_UNIT. */
    uint64_t fee_rest;   /* Carried-over fee below one nano-credit, in millionths. */
    uint64_t paid_flops; /* accepted work that was paid */
    struct gm_broker_income income;
};

/* The terms that decide how much of its pay a worker keeps. A lease records those in force, and
   its pay keeps them until it leaves escrow. */
struct gm_broker_fees {
    bool known; /* This is false for work without a price. */
    uint32_t fee_ppm;
    uint32_t burn_ppm, stake_ppm, demand_ppm; /* These are shares of the fee. */
    uint64_t base_price; /* Work above this price earns the rebate for demand. */
};

/* The pay that is in escrow for one worker key, for one day's work on one job under one set of
   fees. */
struct gm_broker_lot {
    struct gm_key_public key;
    uint64_t day; /* Days since the Unix epoch. */
    struct gm_broker_id job;
    struct gm_broker_fees fees;
    /* The job's owner, who gets the pay back if the worker has cheated and the job is over. */
    struct gm_key_public owner;
    uint64_t nano;
    uint64_t wanted_nano; /* This part was earned while demand had raised the price. */
    struct gm_broker_mark mark;
};

/* An account of the ledger (ledger.h). */
struct gm_broker_account {
    struct gm_tlog_row row; /* The account's name, and its changes during the current day. */
    int64_t nano;
    /* The part of `nano` that its owner has earned and was not paid out yet (billing/origin.h). */
    uint64_t unpaid_nano;
    /* All that the owner has put into budgets, less what has come back. */
    uint64_t budgeted_nano;
    struct gm_broker_mark mark;
};

/* Remembers a request that moved credits, so that a retry does not move them again. */
struct gm_broker_order {
    uint64_t number; /* The ledger entry that the request produced. */
    struct gm_broker_id request;
    struct gm_broker_mark mark;
};

/* The ledger's global state, apart from its accounts. */
struct gm_broker_book {
    uint64_t next;             /* The number of the next ledger entry. */
    uint64_t day;              /* The current Unix day, or 0 before any posting. */
    uint64_t price, day_price; /* The price now, and at the start of this day (terms.h). */
    /* The broker's signed terms of service: those in force, and those announced to follow. */
    struct gm_broker_text terms, terms_next;
    /* The last day on which payouts were settled on a blockchain, or 0 if never. */
    uint64_t settled_day;
    bool dirty;
    /* The operators' signed approvals of the terms that the broker was started with (terms.h). */
    struct gm_broker_text assents[GM_TERMS_OPERATORS_MAX];
    size_t assent_count;
};

/* Supply and demand since the last price change, from which the next price is computed. They are
   not stored. */
struct gm_broker_epoch {
    /* In flops: the work that waited, the capacity of idle devices and of all devices, and the work
       that was delivered (terms.h). */
    uint64_t waiting, idle, able, delivered;
};
/* How busy providers' devices are (income.h). The sums fade within about a day. */
struct gm_broker_load {
    uint64_t sampled_mono_ms, busy, idle;
    double busy_ms, idle_ms;
    /* The flops that busy devices could have done by their benchmarks, and the flops that they were
       paid for. */
    double able_flops, paid_flops;
};
struct gm_broker_market {
    struct gm_broker_load load;
    struct gm_broker_epoch epoch;
    uint64_t looks, looked_mono_ms, begun_mono_ms;
};

/* A worker's blockchain address for the pay of its work from a given day on (payout.h). */
enum { GM_BROKER_PAYOUTS_MAX = 4 };
struct gm_broker_payout {
    uint64_t from_day; /* The first Unix day. With 0, the address also gets all earlier earnings. */
    uint64_t chain;
    uint8_t address[GM_CHAIN_ADDRESS_MAX];
    uint64_t due_nano; /* This part of the key's unpaid earnings belongs to the address. */
};

/* A worker's first payout address can be corrected until something is settled to it. All members
   are 0 from then on. */
struct gm_broker_payout_trial {
    uint64_t named_unix_ms;
    uint64_t named_count; /* The worker has named this many addresses on that day. */
};

/* A worker's stake (stake.h). The staked credits themselves are in a ledger account. */
struct gm_broker_stake {
    uint64_t notice_nano,
        notice_day; /* The amount being withdrawn, and the day of that request or of a ban. */
    /* Stores before version 21 have the sum of their lots' `wanted_nano` here. */
    uint64_t wanted_nano;
};

/* A debt to a job: either the cost of a worker's cheating, until its stake has paid, or the cost of
   a restore from backup, until the operator has paid. */
struct gm_broker_debt {
    struct gm_key_public key; /* The debtor, which is the cheater or the broker itself. */
    struct gm_broker_id job;
    struct gm_key_public owner;
    uint64_t nano;
    struct gm_broker_mark mark;
};

/* The whole billing state, which the code in broker/billing/ owns. */
struct gm_broker_ledger {
    struct gm_broker_account **accounts; /* sorted by name */
    size_t account_count, account_capacity;
    struct gm_broker_lot **lots; /* sorted by key, day, job */
    size_t lot_count, lot_capacity;
    struct gm_broker_debt **debts; /* sorted by key, job */
    size_t debt_count, debt_capacity;
    uint64_t stakes_day;             /* the day on which stakes were last returned or slashed */
    struct gm_broker_order **orders; /* sorted by number */
    size_t order_count, order_capacity;
    struct gm_broker_model_pay **models; /* sorted by day, name (billing/model_pay.h) */
    size_t model_count, model_capacity;
    struct gm_broker_book book;
    /* When other partitions may next be asked for credits to pay debts. */
    uint64_t debts_gather_mono_ms;
    uint64_t debts_logged_nano; /* The operator's debt as it was last logged. */
    struct gm_broker_market market;
    uint64_t paid_mono_ms; /* When the escrows were last checked for pay to release. */
    bool assent_told; /* The warning that new terms need operators' signatures has been logged. */
};

#endif
