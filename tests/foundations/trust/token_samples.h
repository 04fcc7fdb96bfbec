/* The tokens of one task and what they speak of, as tests/golden/attest.txt has them frozen: made
   there by another program from the same values. */
#ifndef GM_TESTS_TRUST_TOKEN_SAMPLES_H
#define GM_TESTS_TRUST_TOKEN_SAMPLES_H

#include "foundations/trust/merkle/opening.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_answer.h"
#include "foundations/trust/token/token_challenge.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_posting.h"
#include "foundations/trust/token/token_receipt.h"
#include "foundations/trust/token/token_terms.h"
#include "foundations/trust/token/token_verdict.h"

enum sample {
    SAMPLE_ATTESTATION,
    SAMPLE_ATTESTATION_FAST,
    SAMPLE_ATTESTATION_DIVERGED,
    SAMPLE_LEASE,
    SAMPLE_RECEIPT,
    SAMPLE_CHALLENGE,
    SAMPLE_ANSWER,
    SAMPLE_VERDICT,
    SAMPLE_VERDICT_REJECTED,
    SAMPLE_VERDICT_SILENT,
    SAMPLE_LEASE_PRICED,
    SAMPLE_POSTING,
    SAMPLE_TERMS,
    SAMPLE_COUNT
};

/* "attestation", ..., as the frozen file names it; and its kind. */
const char *sample_name(enum sample sample);
enum gm_token_kind sample_kind(enum sample sample);

/* The worker is RFC 8032's first test key, the broker the key of 32 bytes of 7. */
void sample_keys(struct gm_key *worker, struct gm_key *broker);

/* A tensor of 40 by 33 elements, of which chunks 1, 2 and 6 are opened. */
enum { SAMPLE_CHUNKS = 9, SAMPLE_RUNS = 2, SAMPLE_OPENED_BYTES = 3 * GM_TILE_BYTES };
extern const struct gm_chunk_run sample_runs[SAMPLE_RUNS];
/* Its root, its opening's data, and (appended to `siblings`) its proof. */
struct gm_hash sample_opening(uint8_t data[static SAMPLE_OPENED_BYTES], struct gm_buf *siblings);
/* Over the records of three tensors, and the lists of one and two of them. */
void sample_roots(struct gm_hash *trace, struct gm_hash *inputs, struct gm_hash *outputs);
/* Shown by the challenge. */
void sample_audit_nonce(uint8_t out[static GM_TOKEN_NONCE_BYTES]);
struct gm_hash sample_attestation_hash(void);

struct gm_receipt_token sample_receipt(void);
struct gm_verdict_token sample_verdict(enum sample sample);

/* Signs a sample into `out`. */
enum gm_status sample_sign(enum sample sample, struct gm_buf *out);
/* Opens a token as one of the sample's kind; what was opened is signed again into `again`. */
enum gm_status sample_open(enum sample sample, struct gm_bytes token, struct gm_buf *again);

#endif
