/* The posting: one entry of a broker's ledger, signed. Those whose accounts it moves may hold it;
   the transparency log has its SHA-256 alone, which the nonce keeps others from guessing. */
#ifndef GM_TRUST_TOKEN_POSTING_H
#define GM_TRUST_TOKEN_POSTING_H

#include "trust/account.h"
#include "trust/token/token.h"

enum { GM_POSTING_MOVES_MAX = 3, GM_POSTING_NOTE_SIZE = 64 };

/* Numbers are stable. */
enum gm_posting_kind {
    GM_POSTING_CREDIT = 1,      /* credits came in */
    GM_POSTING_DEBIT = 2,       /* went out */
    GM_POSTING_BUDGET = 3,      /* were set aside for a job */
    GM_POSTING_PAY = 4,         /* for an accepted task: held in escrow */
    GM_POSTING_TRUSTED_PAY = 5, /* for the operator's own work on a job */
    GM_POSTING_RELEASE = 6,     /* held pay is free, less the fee */
    GM_POSTING_FORFEIT = 7,     /* held pay of a liar goes back to who paid it */
    GM_POSTING_REFUND = 8,      /* what a job has left over */
    GM_POSTING_SETTLE = 9,      /* went to an address on a chain */
    GM_POSTING_STAKE = 10,      /* were put up for a key's word, or came back */
    GM_POSTING_AMENDS = 11,     /* slashed from a liar's stake, for those whom the lie harmed */
    GM_POSTING_BURN = 12,       /* the same, for nobody */
};

struct gm_posting_move {
    struct gm_account from, to;
    uint64_t nano; /* credits, in 10^-9 */
};

struct gm_posting_token {
    struct gm_key_public broker; /* who signs */
    uint64_t issued_s;           /* Unix time */
    uint8_t nonce[GM_TOKEN_NONCE_BYTES];
    uint64_t number; /* its place in the log */
    enum gm_posting_kind kind;
    uint32_t move_count;
    struct gm_posting_move moves[GM_POSTING_MOVES_MAX];
    /* What it is about; all zero, or 0, where there is no such thing. */
    uint8_t job[GM_TOKEN_ID_BYTES], lease[GM_TOKEN_ID_BYTES];
    struct gm_hash verdict; /* the token that PAY rests on */
    uint64_t flops, price;  /* the work, and nano-credits for 3.6 x 10^15 operations */
    char note[GM_POSTING_NOTE_SIZE];
};

const char *gm_posting_kind_name(enum gm_posting_kind kind); /* "pay" */

/* Signs and appends the token to `out`; the broker is `key`, whatever the struct says. */
enum gm_status gm_posting_token_sign(const struct gm_posting_token *posting,
                                     const struct gm_key *key, struct gm_buf *out,
                                     struct gm_error *err) GM_MUST_USE;
/* Valid, that is strictly encoded and signed by `broker`; GM_INVALID or GM_UNTRUSTED otherwise. */
enum gm_status gm_posting_token_open(struct gm_posting_token *posting, struct gm_bytes token,
                                     struct gm_error *err) GM_MUST_USE;

#endif
