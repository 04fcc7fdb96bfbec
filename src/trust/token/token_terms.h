/* Terms: what a broker's leases are given on, signed, and named by every lease that has a price.
   They stand in the transparency log before they hold. */
#ifndef GM_TRUST_TOKEN_TERMS_H
#define GM_TRUST_TOKEN_TERMS_H

#include "trust/chain.h"
#include "trust/key.h"
#include "trust/token/token.h"

enum { GM_TERMS_CURRENCY_SIZE = 33, GM_TERMS_OPERATORS_MAX = 7, GM_TERMS_CONTRACTS_MAX = 8 };

/* Numbers but for the currency, and stored in this order. */
struct gm_terms {
    uint64_t price; /* nano-credits for 3.6 x 10^15 operations; of one that moves: where it began */
    uint64_t moves; /* 1: the price follows what is asked for and offered */
    uint64_t fee_ppm;       /* of what workers earn */
    uint64_t held_days;     /* pay is free after so long, or earlier... */
    uint64_t held_tasks;    /* ...while so many times the largest task's of those days stays */
    uint64_t flops_a_byte;  /* a trusted worker's work counts by the bytes that it moves, if that is
                               more */
    uint64_t replay_first;  /* a key's results are replayed until it has shown so much work */
    uint64_t audit_samples; /* tiles at least */
    uint64_t audit_full_every; /* one audit in so many is a full set */
    uint64_t replica_ppm;      /* share of tasks that two operators do, at least */
    char currency[GM_TERMS_CURRENCY_SIZE];
    /* So many of these keys must sign terms that are to take the place of these; 0 of 0: the
       broker's own word is enough. */
    uint64_t needed;
    size_t operator_count;
    struct gm_key_public operators[GM_TERMS_OPERATORS_MAX];
    /* What credits are paid out with on chains, one for each. */
    size_t contract_count;
    struct gm_chain_contract contracts[GM_TERMS_CONTRACTS_MAX];
    /* Shares of a fee: burnt, rebated for a stake, and rebated for work that was in demand.
     */
    uint64_t burn_ppm, stake_ppm, demand_ppm;
};
enum { GM_TERMS_NUMBERS = 10 };

struct gm_terms_token {
    struct gm_key_public broker; /* who signs: the broker, or an operator who agrees to them */
    uint64_t issued_s;
    uint64_t from_s; /* they hold from then on; 0: they are proposed */
    struct gm_terms terms;
};

bool gm_terms_equal(const struct gm_terms *a, const struct gm_terms *b);
/* The most that such a share of the fee brings back: no more than is burnt, or left after that. */
uint64_t gm_terms_rebate_ppm(uint64_t share_ppm, uint64_t burn_ppm);

enum gm_status gm_terms_token_sign(const struct gm_terms_token *terms, const struct gm_key *key,
                                   struct gm_buf *out, struct gm_error *err) GM_MUST_USE;
/* Valid, that is strictly encoded and signed by `broker`; GM_INVALID or GM_UNTRUSTED otherwise. */
enum gm_status gm_terms_token_open(struct gm_terms_token *terms, struct gm_bytes token,
                                   struct gm_error *err) GM_MUST_USE;

#endif
