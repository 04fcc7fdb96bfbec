/* Accounts of a broker's ledger, by name: one byte for the kind, then whose it is, then zeros. The
   names stand in postings and in the transparency log (docs/internals/format-log.md), so they are
   for good. */
#ifndef GM_TRUST_ACCOUNT_H
#define GM_TRUST_ACCOUNT_H

#include "base/bytes.h"
#include "trust/cbor/cbor.h"
#include "trust/chain.h"
#include "trust/key.h"

/* The longest names are those of addresses on chains: kind, decimals, chain, contract, address. */
enum { GM_ACCOUNT_SIZE = 1 + 1 + 8 + 2 * GM_CHAIN_ADDRESS_MAX, GM_ACCOUNT_JOB_BYTES = 16 };

enum gm_account_kind {
    GM_ACCOUNT_OUTSIDE,  /* where credits come from and go to: below zero by all there are */
    GM_ACCOUNT_FREE,     /* a key's */
    GM_ACCOUNT_HELD,     /* a key's pay in escrow */
    GM_ACCOUNT_JOB,      /* what is left of a job's budget */
    GM_ACCOUNT_OPERATOR, /* the operator's */
    GM_ACCOUNT_CHAIN,    /* all that an address may ever claim of a contract: it only grows */
    GM_ACCOUNT_STAKE,    /* what a key has put up for its word */
    GM_ACCOUNT_BURNT,    /* nobody's any more: it only grows, too */
    GM_ACCOUNT_KINDS
};

/* Sorted as memcmp does. */
struct gm_account {
    uint8_t bytes[GM_ACCOUNT_SIZE];
};

/* `id`: a public key's bytes, a job's id, or NULL, as the kind has it. */
struct gm_account gm_account_make(enum gm_account_kind kind, const uint8_t *id);
/* An address that the contract pays. */
struct gm_account gm_account_of_chain(const struct gm_chain_contract *contract,
                                      const uint8_t *address);
/* The same back; returns the address, which lies in `account`. */
const uint8_t *gm_account_chain(const struct gm_account *account,
                                struct gm_chain_contract *contract);
/* The name without the zeros, as it is written down; whose it is: a key, a job, or nobody. */
struct gm_bytes gm_account_name(const struct gm_account *account);
struct gm_bytes gm_account_party(const struct gm_account *account);
/* False: no such name. */
bool gm_account_from_name(struct gm_account *out, struct gm_bytes name) GM_MUST_USE;
/* The name as an item of CBOR. */
void gm_account_put(struct gm_buf *out, const struct gm_account *account);
enum gm_status gm_account_read(struct gm_cbor_reader *reader, const char *field,
                               struct gm_account *out) GM_MUST_USE;
/* "held 1f3a...": into a caller's buffer; returns `out`. */
enum { GM_ACCOUNT_CHARS = 128 };
char *gm_account_text(char out[GM_ACCOUNT_CHARS], const struct gm_account *account);
int gm_account_compare(const struct gm_account *a, const struct gm_account *b);

#endif
