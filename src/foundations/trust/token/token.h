/* Tokens: signed statements that outlive the connection they came by. Each kind has a COSE `typ`
   and an EAT profile of its own, so that none can be taken for another, and carries its signer's
   public key, so that a file can be checked alone. "Valid" means: strictly encoded and signed by
   the key inside. Whether that key is to be trusted is the caller's to ask.
   docs/internals/format-attest.md.
 */
#ifndef GM_TRUST_TOKEN_H
#define GM_TRUST_TOKEN_H

#include "foundations/base/bytes.h"
#include "foundations/trust/hash.h"

enum { GM_TOKEN_BYTES_MAX = 4096, GM_TOKEN_ID_BYTES = 16, GM_TOKEN_NONCE_BYTES = 32 };

enum gm_token_kind {
    GM_TOKEN_UNKNOWN,
    GM_TOKEN_ATTESTATION, /* worker: what was computed   trust/token/attestation.h */
    GM_TOKEN_LEASE,       /* broker: a task is promised  trust/token/token_lease.h */
    GM_TOKEN_RECEIPT,     /* broker: when it came        trust/token/token_receipt.h */
    GM_TOKEN_VERDICT,     /* broker: what it is worth    trust/token/token_verdict.h */
    GM_TOKEN_CHALLENGE,   /* broker: open these pieces   trust/token/token_challenge.h */
    GM_TOKEN_ANSWER,      /* worker: here they are       trust/token/token_answer.h */
    GM_TOKEN_POSTING,     /* broker: credits moved       trust/token/token_posting.h */
    GM_TOKEN_TERMS,       /* broker: what leases rest on   trust/token/token_terms.h */
    GM_TOKEN_PAYOUT,      /* worker: where pay is to go   trust/token/token_payout.h */
    GM_TOKEN_KIND_COUNT
};

/* "attestation", ...; "no token". */
const char *gm_token_kind_name(enum gm_token_kind kind);
/* What the bytes claim to be by their `typ`; NONE when they are no token at all. */
enum gm_token_kind gm_token_kind_of(struct gm_bytes token);
/* The name by which other tokens refer to this one: BLAKE3 of its bytes. */
struct gm_hash gm_token_hash(struct gm_bytes token);

#endif
