/* The names of the accounts in a broker's ledger. A name is one byte for the kind, then the owner's
   id, then zeros. Names appear in postings and in the transparency log
   (docs/internals/format-log.md), so their format must never change. */
#ifndef GM_TRUST_ACCOUNT_H
#define GM_TRUST_ACCOUNT_H

#include "foundations/base/bytes.h"
#include "foundations/trust/cbor/cbor.h"
#include "foundations/trust/chain.h"
#include "foundations/trust/key.h"

/* The longest names are those of blockchain addresses: kind, decimals, chain, contract and
   address. */
enum { GM_ACCOUNT_SIZE = 1 + 1 + 8 + 2 * GM_CHAIN_ADDRESS_MAX, GM_ACCOUNT_JOB_BYTES = 16 };

enum gm_account_kind {
    /* The outside world, where credits come from and go to. Its balance is minus the total of all
       other accounts. */
    GM_ACCOUNT_OUTSIDE,
    GM_ACCOUNT_FREE,     /* the credits that a key can spend */
    GM_ACCOUNT_HELD,     /* a key's pay in escrow */
    GM_ACCOUNT_JOB,      /* what is left of a job's budget */
    GM_ACCOUNT_OPERATOR, /* the broker operator's own credits */
    /* The total that a blockchain address may ever claim from a payout contract. It only grows. */
    GM_ACCOUNT_CHAIN,
    GM_ACCOUNT_STAKE, /* the stake that a key has deposited as collateral */
    GM_ACCOUNT_BURNT, /* destroyed credits; this only grows */
    GM_ACCOUNT_KINDS
};

/* An account's name, padded with zeros. Accounts are ordered as by memcmp. */
struct gm_account {
    uint8_t bytes[GM_ACCOUNT_SIZE];
};

/* Makes an account. Depending on the kind, `id` is a public key's bytes, a job's id, or NULL. */
struct gm_account gm_account_make(enum gm_account_kind kind, const uint8_t *id);
/* Makes the account of a blockchain address that `contract` pays. */
struct gm_account gm_account_of_chain(const struct gm_chain_contract *contract,
                                      const uint8_t *address);
/* Decodes an account from gm_account_of_chain. Returns the address, which points into `account`. */
const uint8_t *gm_account_chain_decode(const struct gm_account *account,
                                       struct gm_chain_contract *contract);
/* gm_account_name returns the stored form of a name, without the padding. gm_account_owner_id
   returns its owner's id: a key, a job, or nothing. */
struct gm_bytes gm_account_name(const struct gm_account *account);
struct gm_bytes gm_account_owner_id(const struct gm_account *account);
/* Makes an account from its stored name. Returns false if the name is not valid. */
bool gm_account_from_name(struct gm_account *out, struct gm_bytes name) GM_MUST_USE;
/* Writes or reads an account's name as a CBOR byte string. */
void gm_account_put(struct gm_buf *out, const struct gm_account *account);
enum gm_status gm_account_read(struct gm_cbor_reader *reader, const char *field,
                               struct gm_account *out) GM_MUST_USE;
/* gm_account_text formats an account, as in "held 1f3a...", into a buffer of this size, and returns
   the buffer. */
enum { GM_ACCOUNT_CHARS = 128 };
char *gm_account_text(char out[GM_ACCOUNT_CHARS], const struct gm_account *account);
int gm_account_compare(const struct gm_account *a, const struct gm_account *b);

#endif
