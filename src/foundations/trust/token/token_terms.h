/* A broker's signed terms of business: prices, fees, escrow and checks. Every lease that has a
   price refers to them. They are published in the transparency log before they take effect. */
#ifndef GM_TRUST_TOKEN_TERMS_H
#define GM_TRUST_TOKEN_TERMS_H

#include "foundations/trust/chain.h"
#include "foundations/trust/key.h"
#include "foundations/trust/token/token.h"

enum { GM_TERMS_CURRENCY_SIZE = 33, GM_TERMS_OPERATORS_MAX = 7, GM_TERMS_CONTRACTS_MAX = 8 };

/* The members before `currency` are all uint64_t, and are stored in this order. */
struct gm_terms {
    uint64_t price; /* Nano-credits per 3.6 x 10^15 operations. A dynamic price starts from this. */
    uint64_t moves; /* 1 if the price follows supply and demand */
    uint64_t fee_ppm;   /* the broker's fee, as a share of what workers earn */
    uint64_t held_days; /* Pay is released from escrow after this many days at the latest. */
    /* Pay is released earlier while the escrow keeps this many times the pay of the largest task of
       those days. */
    uint64_t held_tasks;
    /* A trusted worker's work counts as at least this many operations per byte that it moves. */
    uint64_t flops_a_byte;
    /* A key's results are all recomputed until its verified work equals this many tasks. */
    uint64_t replay_first;
    uint64_t audit_samples; /* the minimum number of tiles that an audit recomputes */
    /* One audit in this many checks a tile of every tensor of the task. */
    uint64_t audit_full_every;
    uint64_t replica_ppm; /* the minimum share of tasks that a second worker repeats */
    char currency[GM_TERMS_CURRENCY_SIZE];
    /* `needed` of the `operators` keys must sign any terms that replace these. Without operators it
       is 0, and the broker's own signature is enough. */
    uint64_t needed;
    size_t operator_count;
    struct gm_key_public operators[GM_TERMS_OPERATORS_MAX];
    /* The contracts through which credits are paid out, one for each blockchain. */
    size_t contract_count;
    struct gm_chain_contract contracts[GM_TERMS_CONTRACTS_MAX];
    /* The shares of the fee that are burnt, rebated to workers with a stake, and rebated for work
       at times of high demand. */
    uint64_t burn_ppm, stake_ppm, demand_ppm;
};
enum { GM_TERMS_NUMBERS = 10 };

struct gm_terms_token {
    /* the signer: the broker, or an operator who agrees to the terms */
    struct gm_key_public broker;
    uint64_t issued_s;
    uint64_t from_s; /* the Unix time from which the terms apply, or 0 for a proposal */
    struct gm_terms terms;
};

bool gm_terms_equal(const struct gm_terms *a, const struct gm_terms *b);
/* Returns the share of the fee that is really rebated: `share_ppm`, but no more than is burnt, nor
   than is left after burning. */
uint64_t gm_terms_rebate_ppm(uint64_t share_ppm, uint64_t burn_ppm);

enum gm_status gm_terms_token_sign(const struct gm_terms_token *terms, const struct gm_key *key,
                                   struct gm_buf *out, struct gm_error *err) GM_MUST_USE;
/* Decodes a token, and checks that it is strictly encoded and signed by `broker`. Otherwise it
   returns GM_INVALID or GM_UNTRUSTED. */
enum gm_status gm_terms_token_open(struct gm_terms_token *terms, struct gm_bytes token,
                                   struct gm_error *err) GM_MUST_USE;

#endif
