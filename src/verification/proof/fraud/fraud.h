/* Fraud proofs: one file that shows, to anybody and offline, that what a worker signed is wrong. It
   holds the signed tokens, the program, the task, the roots of the trace, and the chunks that one
   wrong tile, or one wrong stage of a long sum, is computed from, each opened against a root
   that the worker or the task named. docs/internals/format-audit.md has the format.

   Pure: no clock, no device. */
#ifndef GM_PROOF_FRAUD_H
#define GM_PROOF_FRAUD_H

#include "verification/proof/audit/audit.h"

#define GM_FRAUD_MAGIC "gradmill fraud proof 1\n"

enum { GM_FRAUD_BYTES_MAX = 64 << 20, GM_FRAUD_TEXT_SIZE = 2048 };

/* Appends the proof to `out` (limit it to GM_FRAUD_BYTES_MAX). `answer_token` is the worker's over
   `answer`; `result` is gm_audit_check's of both, WRONG. The proof is checked before it is handed
   out. Reads the blobs that it must open wholly, which takes as long as hashing them. */
enum gm_status gm_fraud_make(const struct gm_audit_case *audit, struct gm_bytes answer_token,
                             struct gm_bytes answer, const struct gm_audit_known *known,
                             const struct gm_audit_result *result, struct gm_buf *out,
                             struct gm_error *err) GM_MUST_USE;

/* The same where `known` has only parts of some tensors: those of `opened`
   (proof/fraud/fraud_file.h), whose openings have been checked. */
struct gm_fraud_blobs;
enum gm_status gm_fraud_make_opened(const struct gm_audit_case *audit, struct gm_bytes answer_token,
                                    struct gm_bytes answer, const struct gm_audit_known *known,
                                    const struct gm_fraud_blobs *opened,
                                    const struct gm_audit_result *result, struct gm_buf *out,
                                    struct gm_error *err) GM_MUST_USE;

/* What a proof says, once it holds. */
struct gm_fraud_report {
    enum gm_fraud_kind kind;
    struct gm_key_public worker;  /* who signed what is wrong */
    struct gm_hash broker;        /* thumbprint of whom the attestation was meant for */
    struct gm_hash attestation;   /* hash of the token */
    struct gm_hash task, program; /* what was to be computed */
    uint8_t lease[GM_TOKEN_ID_BYTES];
    bool with_lease; /* the broker's lease is in the file, and fits */
    struct gm_audit_tile tile;
    const char *operation;                       /* name of the tile's operation: static */
    uint32_t stage;                              /* STAGE */
    uint32_t element, expected_bits, found_bits; /* as in gm_audit_result */
    uint64_t row, column;                        /* of that element, in the value's matrix */
    uint64_t flops;                              /* of computing it again */
    char text[GM_FRAUD_TEXT_SIZE]; /* for people: lines of who signed what, and what is wrong */
};

/* GM_OK: proven. GM_INVALID: no proof, or a malformed one. GM_UNTRUSTED: signatures, hashes or
   openings do not fit. GM_REFUSED: everything fits, and the piece is right: nothing is proven. */
enum gm_status gm_fraud_verify(struct gm_bytes proof, struct gm_fraud_report *out,
                               struct gm_error *err) GM_MUST_USE;

/* True when the bytes begin as a fraud proof does. */
bool gm_fraud_recognise(struct gm_bytes file);

#endif
