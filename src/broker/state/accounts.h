/* The state of billing: budgets, escrow, ledger accounts, prices, payouts and stakes. The code in
   broker/billing/ owns it. */
#ifndef GM_BROKER_STATE_ACCOUNTS_H
#define GM_BROKER_STATE_ACCOUNTS_H

#include "broker/state/id.h"
#include "broker/state/mark.h"
#include "message/earnings.h"
#include "tlog/leaf.h"
#include "trust/account.h"
#include "trust/token/token_terms.h"

/* What a job may cost, in nano-credits; what is left of it is an account's (ledger.h). */
struct gm_broker_budget {
    bool priced;             /* submitted to a broker that has a price; else all is for nothing */
    uint64_t price_max;      /* no lease at a higher one; 0: at any */
    uint64_t given_nano;     /* ever */
    uint64_t spent_nano;     /* on workers and on a trusted worker */
    uint64_t redo_ppm;       /* share of what was given that work done again after lies may take */
    uint64_t redone_nano;    /* what it took... */
    uint64_t returned_nano;  /* ...and what liars gave back for it */
    uint64_t newcomers_nano; /* spent on replays for no other reason than that a key is new */
    uint64_t rest;           /* of a trusted worker's work: less than a nano-credit, in its parts */
    uint64_t stopped_unix_ms; /* since when the budget keeps it from going on; 0: it does not */
    uint64_t repaid_nano;     /* by liars to the owner, after the job's end */
};

/* Escrow by the day on which its work was accepted: [0] is the newest. It counts a worker's work in
   operations, or its pay in nano-credits. */
enum { GM_BROKER_HELD_DAYS = 8, GM_BROKER_HELD_TASKS = 20 };
struct gm_broker_escrow {
    uint64_t day; /* of the Unix clock; 0: not known yet */
    uint64_t held[GM_BROKER_HELD_DAYS];
    uint64_t largest[GM_BROKER_HELD_DAYS]; /* of one task, released or not */
    uint64_t released, voided;
};

/* A worker's pay over time (income.h). */
struct gm_broker_income {
    uint64_t unix_s;                  /* is in the newest periods; 0: nothing was counted yet */
    uint64_t released_nano, fee_nano; /* pay that left the escrow since then, and its fees */
    uint64_t nano[GM_INCOME_PERIODS];
};

/* A worker's pay. The lots (below) are what is held of it. */
struct gm_broker_pay {
    struct gm_broker_escrow escrow;
    uint64_t pay_rest;   /* less than a nano-credit, in parts of GM_COST_UNIT */
    uint64_t fee_rest;   /* the same of the fee, in parts of a million */
    uint64_t paid_flops; /* accepted work that was paid */
    struct gm_broker_income income;
};

/* Pay in escrow: of one key, for one day's work on one job. */
struct gm_broker_lot {
    struct gm_key_public key;
    uint64_t day; /* of the Unix clock */
    struct gm_broker_id job;
    struct gm_key_public owner; /* who gets it back if the key has lied, when the job is over */
    uint64_t nano;
    struct gm_broker_mark mark;
};

/* An account of the ledger (ledger.h). */
struct gm_broker_account {
    struct gm_tlog_row row; /* its name, and what the running day has done to it */
    int64_t nano;
    struct gm_broker_mark mark;
};

/* A request that moved credits, so that it moves none when it is repeated. */
struct gm_broker_order {
    uint64_t number; /* of its posting */
    struct gm_broker_id request;
    struct gm_broker_mark mark;
};

/* What the ledger knows besides its accounts. */
struct gm_broker_book {
    uint64_t next;                           /* place in the log */
    uint64_t day;                            /* of the Unix clock; 0: nothing was posted yet */
    uint64_t price, day_price;               /* of now, and of this day's begin (terms.h) */
    struct gm_broker_text terms, terms_next; /* tokens: that hold, and that were announced */
    uint64_t settled_day;                    /* the last one on which chains were; 0: none */
    bool dirty;
    /* Operators who have signed what the broker was started with (terms.h). */
    struct gm_broker_text assents[GM_TERMS_OPERATORS_MAX];
    size_t assent_count;
};

/* Metrics for the next price, since the last one; of this process. */
struct gm_broker_epoch {
    uint64_t waiting, idle, able, delivered; /* operations (terms.h) */
};
/* How busy providers' devices are (income.h). The sums fade within about a day. */
struct gm_broker_load {
    uint64_t sampled_mono_ms, busy, idle;
    double busy_ms, idle_ms;
    double able_flops, paid_flops; /* what the busy ones could do by their benchmarks, and did */
};
struct gm_broker_market {
    struct gm_broker_load load;
    struct gm_broker_epoch epoch;
    uint64_t looks, looked_mono_ms, begun_mono_ms;
};

/* Where pay for work from a day on is to go, on a chain (payout.h). */
enum { GM_BROKER_PAYOUTS_MAX = 4 };
struct gm_broker_payout {
    uint64_t from_day; /* of the Unix clock; 0: it also gets what was earned before */
    uint64_t chain;
    uint8_t address[GM_CHAIN_ADDRESS_MAX];
    uint64_t due_nano; /* free, and not settled yet */
};

/* A key's stake (stake.h). Its credits are in an account. */
struct gm_broker_stake {
    uint64_t notice_nano,
        notice_day;       /* that are to come back, and since when; of a liar: of its lie */
    uint64_t wanted_nano; /* of the pay that is held: for work that was wanted */
};

/* What a lie cost a job, until the liar's stake has paid; or a restore, until the operator has. */
struct gm_broker_debt {
    struct gm_key_public key; /* the liar's, or the broker's own */
    struct gm_broker_id job;
    struct gm_key_public owner;
    uint64_t nano;
    struct gm_broker_mark mark;
};

/* All that broker/billing/ owns. */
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
    struct gm_broker_book book;
    uint64_t debts_gather_mono_ms; /* when other partitions may be asked again for what is owed */
    uint64_t debts_logged_nano;    /* what the operator was last told that it owes */
    struct gm_broker_market market;
    uint64_t paid_mono_ms; /* when it was last looked what pay is free */
    bool assent_told;      /* the log says that they are needed */
};

#endif
