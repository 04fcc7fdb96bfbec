/* The bytes of a fraud proof: the magic line, then one map of deterministic CBOR:

     1 version: 1
     2 kind (enum gm_fraud_kind)
     3, 4, 5 attestation, challenge and answer token
     6 lease token, or null
     7, 8 program and task, encoded
     9 roots of all records of the trace, 32 bytes each
     10 [iteration, operation, output, chunk, strip] of the wrong tile; null for OUTPUTS
     11 the wrong stage; null but for STAGE
     12 array of [chunks, siblings]: what is opened of committed values, ascending by (iteration,
        value); which chunks follows from kind, tile and stage
     13 [chunks, siblings] of the answer's chunks that hold the stated states; null but for STAGE
        and SUM
     14 array of [root, size, [first, count, ...], chunks, siblings]: what is opened of blobs that
        the task names, ascending by root
     15 of a product that is opened wholly: which of the tiles whose states the answer has, from 1;
        else 0 */
#ifndef GM_PROOF_FRAUD_FILE_H
#define GM_PROOF_FRAUD_FILE_H

#include "foundations/trust/cbor/cbor.h"
#include "verification/proof/audit/audit_need.h"
#include "verification/proof/fraud/fraud.h"

enum { GM_FRAUD_VERSION = 1, GM_FRAUD_BLOBS_MAX = 64, GM_FRAUD_OPENINGS_MAX = 1 << 14 };

struct gm_fraud_opening {
    struct gm_bytes data, siblings;
};

struct gm_fraud_blob {
    struct gm_hash root;
    uint64_t size_bytes; /* of the blob; its last chunk may be short */
    struct gm_chunk_runs runs;
    struct gm_fraud_opening opening;
};

/* Ascending by root, once they are opened. All zeros is an empty list. */
struct gm_fraud_blobs {
    uint32_t count, capacity;
    struct gm_fraud_blob *blobs;
};

/* Frees the list and the runs. */
void gm_fraud_blobs_fini(struct gm_fraud_blobs *list);
/* One CBOR item, as under key 14. Free the list after a failure too. */
void gm_fraud_blobs_encode(const struct gm_fraud_blobs *list, struct gm_buf *out);
enum gm_status gm_fraud_blobs_decode(struct gm_cbor_reader *r, uint32_t count_max,
                                     struct gm_fraud_blobs *out) GM_MUST_USE;

/* Views, except for the lists. */
struct gm_fraud_file {
    enum gm_fraud_kind kind;
    struct gm_bytes attestation, challenge, answer;
    struct gm_bytes lease; /* empty: none */
    struct gm_bytes program, task;
    struct gm_bytes roots;
    struct gm_audit_tile tile;
    uint32_t stage;
    uint32_t point;
    uint32_t opening_count;
    struct gm_fraud_opening *openings;
    struct gm_fraud_opening stated;
    struct gm_fraud_blobs blobs;
};

/* Frees the lists. */
void gm_fraud_file_fini(struct gm_fraud_file *file);

enum gm_status gm_fraud_file_encode(const struct gm_fraud_file *file,
                                    struct gm_buf *out) GM_MUST_USE;
enum gm_status gm_fraud_file_decode(struct gm_bytes bytes, struct gm_fraud_file *out,
                                    struct gm_error *err) GM_MUST_USE;

static inline bool gm_fraud_has_tile(enum gm_fraud_kind kind)
{
    return kind != GM_FRAUD_OUTPUTS;
}

static inline bool gm_fraud_has_stated(enum gm_fraud_kind kind)
{
    return kind == GM_FRAUD_STAGE || kind == GM_FRAUD_SUM;
}

#endif
