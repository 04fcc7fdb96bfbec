/* A posting is one signed entry of a broker's ledger. The owners of the accounts that it changes
   may have a copy. The transparency log has only its SHA-256, and the nonce keeps others from
   guessing its contents. */
#ifndef GM_TRUST_TOKEN_POSTING_H
#define GM_TRUST_TOKEN_POSTING_H

#include "foundations/trust/account.h"
#include "foundations/trust/token/token.h"

enum { GM_POSTING_MOVES_MAX = 3, GM_POSTING_NOTE_SIZE = 64 };

/* These numbers are stored in tokens, and must not change. */
enum gm_posting_kind {
    GM_POSTING_CREDIT = 1,      /* Credits were deposited. */
    GM_POSTING_DEBIT = 2,       /* Credits were withdrawn. */
    GM_POSTING_BUDGET = 3,      /* Credits were set aside for a job. */
    GM_POSTING_PAY = 4,         /* An accepted task's pay went into escrow. */
    GM_POSTING_TRUSTED_PAY = 5, /* The operator was paid for its own work on a job. */
    GM_POSTING_RELEASE = 6,     /* Pay was released from escrow, less the fee. */
    GM_POSTING_FORFEIT = 7,     /* A cheater's escrow went back to whoever paid it. */
    GM_POSTING_REFUND = 8,      /* A job's unused budget was returned. */
    GM_POSTING_SETTLE = 9,      /* Credits were paid out to a blockchain address. */
    GM_POSTING_STAKE = 10,      /* A key's stake was deposited or returned. */
    GM_POSTING_AMENDS = 11,     /* A cheater's stake was slashed to compensate its victims. */
    GM_POSTING_BURN = 12,       /* A cheater's stake was slashed and destroyed. */
};

struct gm_posting_move {
    struct gm_account from, to;
    uint64_t nano; /* the amount, in 10^-9 credits */
};

struct gm_posting_token {
    struct gm_key_public broker; /* the signer */
    uint64_t issued_s;           /* Unix time */
    uint8_t nonce[GM_TOKEN_NONCE_BYTES];
    uint64_t number; /* the posting's position in the transparency log */
    enum gm_posting_kind kind;
    uint32_t move_count;
    struct gm_posting_move moves[GM_POSTING_MOVES_MAX];
    /* The members below say what the posting is about. Those that do not apply are zero. */
    uint8_t job[GM_TOKEN_ID_BYTES], lease[GM_TOKEN_ID_BYTES];
    /* for GM_POSTING_PAY, the hash of the verdict token that accepted the task */
    struct gm_hash verdict;
    /* the paid operations, and their price in nano-credits per 3.6 x 10^15 */
    uint64_t flops, price;
    char note[GM_POSTING_NOTE_SIZE];
};

const char *gm_posting_kind_name(enum gm_posting_kind kind); /* such as "pay" */

/* Signs the token with `key`, and appends it to `out`. `posting->broker` is ignored. */
enum gm_status gm_posting_token_sign(const struct gm_posting_token *posting,
                                     const struct gm_key *key, struct gm_buf *out,
                                     struct gm_error *err) GM_MUST_USE;
/* Decodes a token, and checks that it is strictly encoded and signed by `broker`. Otherwise it
   returns GM_INVALID or GM_UNTRUSTED. */
enum gm_status gm_posting_token_open(struct gm_posting_token *posting, struct gm_bytes token,
                                     struct gm_error *err) GM_MUST_USE;

#endif
