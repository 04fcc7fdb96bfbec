/* Audits: which pieces of an attested trace a challenge asks for, what the worker answers, and
   whether the answer is right. A piece is one tile (chunk of 1 KiB) of one committed value; it is
   computed again from opened chunks of what it was computed from, by the kernels that computed it,
   and the bits are compared. docs/internals/format-audit.md has the formats.

   Everything an audit asks for is a function of program, iterations, seed, kind, samples and draw
   (and, for a result that claims to have diverged, of the place it names): anybody can derive it
   again.

   Pure: no clock, no device. Memory is bounded by the limits below and looked at before it is
   taken. A check of a full set reads and computes for seconds: call it from a thread of its own. */
#ifndef GM_PROOF_AUDIT_H
#define GM_PROOF_AUDIT_H

#include "foundations/base/bytes.h"
#include "foundations/tensors/task.h"
#include "foundations/trust/cbor/record.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_challenge.h"
#include "verification/proof/effort.h"

enum {
    GM_AUDIT_TILES_MAX = 1 << 16,         /* of one audit */
    GM_AUDIT_SAMPLES_MAX = 1 << 12,       /* of one challenge */
    GM_AUDIT_ANSWER_MAX = 512 << 20,      /* bytes of an answer */
    GM_AUDIT_TILE_OPEN_MAX = 16 << 20,    /* bytes opened for one tile; dearer ones are not drawn */
    GM_AUDIT_TILE_MEMORY_MAX = 512 << 20, /* bytes taken to compute one tile again */
    /* Operations of computing one tile again: a program that commits nothing between its products
       must not keep a verifier busy for hours. */
    GM_AUDIT_TILE_FLOPS_MAX = 1 << 30,
    /* Tiles of the outputs, whatever the samples: they find a tenth of the chunks 57 times in 100.
     */
    GM_AUDIT_OUTPUT_SAMPLES_MIN = 8,
    /* Bytes that the outputs' trail may open: for each of these tiles, and in all. */
    GM_AUDIT_TRAIL_SAMPLE_BYTES = 12 << 20,
    GM_AUDIT_TRAIL_BYTES_MAX = 256 << 20,
    /* Bytes after which it takes no more sums that exceed the limits of a tile. */
    GM_AUDIT_TRAIL_SUMS_BYTES = 32 << 20,
    /* Bytes of all tiles drawn so far at which it ends, so that one more still fits an answer. */
    GM_AUDIT_TRAIL_ANSWER_BYTES = 352 << 20
};

/* From GM_CHALLENGE_BY_OUTPUTS on, a tile with stages may open this many bytes and take this many
   operations in all, if each stage keeps to the limits of a tile. At 8,192 tokens a tile of dk or
   dv opens up to 16 MiB for each query head of 128 dimensions that shares its key. */
#define GM_AUDIT_SUM_OPEN_MAX  (UINT64_C(256) << 20)
#define GM_AUDIT_SUM_FLOPS_MAX (UINT64_C(1) << 32)
/* Operations for all strips of a named chunk together. */
#define GM_AUDIT_CHUNK_FLOPS_MAX (UINT64_C(1) << 35)

/* The steps (proof/effort.h) that a bounded draw may take. */
enum {
    GM_AUDIT_TILE_STEPS_MAX = 1 << 22,   /* to find the cone of a tile */
    GM_AUDIT_STAGES_STEPS_MAX = 1 << 25, /* and those of all its stages */
    GM_AUDIT_TRAIL_STEPS_MAX = 1 << 27,  /* in all, before the outputs' trail ends */
    GM_AUDIT_STEPS_MAX = 1 << 29,        /* in all, with the list of what is opened */
};

static inline struct gm_effort gm_audit_effort(bool bounded)
{
    return (struct gm_effort){.limit = bounded ? GM_AUDIT_STEPS_MAX : UINT64_MAX};
}

/* ---- what is asked for ---- */

/* Chunk `chunk` of the blob of output `output` of operation `node`, as of one iteration; where
   its chunks have strips (proof/cone/cone.h), one of them. */
struct gm_audit_tile {
    uint64_t iteration;
    uint32_t node;
    uint32_t output;
    uint64_t chunk;
    uint32_t strip;
    bool for_outputs; /* drawn only to guard the outputs, so it says nothing about the work */
};

/* Ascending by (iteration, node, output, chunk, strip), none twice. */
struct gm_audit_tiles {
    uint32_t count;
    struct gm_audit_tile *tiles;
    /* OPERATION: all of this product and of its factors is asked for as well (proof/operation.h).
       False: the program has none that qualifies. */
    bool whole;
    uint64_t whole_iteration;
    uint32_t whole_node;
    /* Drawn, but too dear to open (proof/audit/audit_limit.h) and therefore left out: of records
       that only a replay checks. */
    uint32_t left_out;
};

/* `seed` as gm_audit_seed (trust/audit_seed.h) makes it. GM_LIMIT when kind and program ask for
   more than the limits above: choose another kind, or replay. */
enum gm_status gm_audit_draw(const struct gm_program *program, uint64_t iterations,
                             const struct gm_hash *seed, enum gm_challenge_kind kind,
                             uint64_t samples, enum gm_challenge_draw draw,
                             struct gm_audit_tiles *out, struct gm_error *err) GM_MUST_USE;
/* The same, as the first part of a plan that has `effort` for all of it. */
enum gm_status gm_audit_draw_within(const struct gm_program *program, uint64_t iterations,
                                    const struct gm_hash *seed,
                                    const struct gm_challenge_token *challenge,
                                    struct gm_effort *effort, struct gm_audit_tiles *out,
                                    struct gm_error *err) GM_MUST_USE;
/* What GM_CHALLENGE_CHUNK asks for: all strips of this tile's chunk. GM_INVALID: the trace has no
   such chunk. GM_LIMIT: it is too expensive, or `effort` runs out, which may be NULL. */
enum gm_status gm_audit_strips(const struct gm_program *program, const struct gm_audit_tile *chunk,
                               struct gm_effort *effort, struct gm_audit_tiles *out,
                               struct gm_error *err) GM_MUST_USE;
/* By iteration, node, output, chunk, strip: negative, 0 or positive. */
int gm_audit_tiles_order(const struct gm_audit_tile *a, const struct gm_audit_tile *b);
void gm_audit_tiles_fini(struct gm_audit_tiles *tiles);

/* ---- the two sides ---- */

/* What both sides have. Nothing is owned; all of it must outlive the calls. The caller has opened
   the tokens and knows that they belong together: gm_audit_case_check looks at it again. */
struct gm_audit_case {
    const struct gm_program *program;
    const struct gm_task *task;
    const struct gm_attestation *attestation;
    struct gm_bytes attestation_token;
    const struct gm_challenge_token *challenge;
    struct gm_bytes challenge_token;
    struct gm_bytes lease_token; /* may be empty; fraud proofs then leave it out */
    /* Gives an unbounded draw no more steps than a bounded one, as a broker does. That never
       changes its tiles, but may end in GM_LIMIT. */
    bool bounded;
};

/* Program, task, attestation, challenge (and lease) name one another: hashes, keys, leases, and the
   nonce to which the lease committed. A worker asks it before it answers, GM_UNTRUSTED: this is not
   the challenge that the broker had committed to. */
enum gm_status gm_audit_case_check(const struct gm_audit_case *audit,
                                   struct gm_error *err) GM_MUST_USE;

/* Blobs that the task names, by their root: tensors (bytes in tile order, trust/merkle/tile.h) and
   data sets (their own bytes). All bytes or an error; may block. */
struct gm_audit_known {
    void *ctx;
    enum gm_status (*read)(void *ctx, const struct gm_hash *root, uint64_t offset_bytes, void *out,
                           uint64_t size_bytes, struct gm_error *err);
};

/* Committed values of the run that is being audited. Called once for an answer: gives the tap
   (backends/common/tap.h) all the values that it wants, in any order. May block. */
struct gm_tap;
struct gm_audit_values {
    void *ctx;
    enum gm_status (*tap)(void *ctx, const struct gm_tap *tap, struct gm_error *err);
};

/* The one size that a complete answer has, in bytes: what the broker lets be uploaded. GM_LIMIT
   as gm_audit_draw, or when the answer would be larger than GM_AUDIT_ANSWER_MAX. Costs the draw and
   a look at the shape of every tile's cone. */
enum gm_status gm_audit_answer_size(const struct gm_audit_case *audit, uint64_t *size_bytes,
                                    struct gm_error *err) GM_MUST_USE;

/* About the size of the answer and the openings of all that it reads of tensors that are not
   frozen, for a verifier that lacks those. Rows that are looked up in a table are not counted. */
enum gm_status gm_audit_opened_size(const struct gm_audit_case *audit, uint64_t *size_bytes,
                                    struct gm_error *err) GM_MUST_USE;

/* A committed value as of one iteration. */
struct gm_audit_value {
    uint64_t iteration;
    gm_value value;
};

/* Appends the answer to `out`, whose limit must be at least gm_audit_answer_size. `records` is the
   whole trace, in order (gm_exec_records). Says nothing about whether it is right: check your own
   answer with gm_audit_check before you sign it. */
enum gm_status gm_audit_answer_make(const struct gm_audit_case *audit,
                                    const struct gm_record *records, uint64_t record_count,
                                    const struct gm_audit_values *values,
                                    const struct gm_audit_known *known, struct gm_buf *out,
                                    struct gm_error *err) GM_MUST_USE;

enum gm_audit_outcome {
    GM_AUDIT_RIGHT = 1,      /* everything that was asked for is there, and is what it must be */
    GM_AUDIT_WRONG = 2,      /* something the worker signed is wrong: gm_fraud_make proves it */
    GM_AUDIT_UNANSWERED = 3, /* malformed, missing, not what the roots name: proves nothing */
};

/* What is wrong. Numbers are stable: fraud proofs carry them. */
enum gm_fraud_kind {
    GM_FRAUD_NONE = 0,
    GM_FRAUD_TILE = 1,    /* a tile is not what its operation gives on the committed operands */
    GM_FRAUD_STAGE = 2,   /* the same of one stage of a long sum, whose states the answer states */
    GM_FRAUD_SUM = 3,     /* the stated states do not end in the committed tile */
    GM_FRAUD_OUTPUTS = 4, /* outputs root and trace root, both signed, contradict each other */
    GM_FRAUD_PLACE = 5,   /* the tile said to hold NaN or infinity holds none */
};

struct gm_audit_result {
    enum gm_audit_outcome outcome;
    uint32_t tile_count;   /* checked, up to and with the first wrong one */
    uint64_t flops;        /* of computing them again */
    uint64_t opened_bytes; /* chunks and siblings in the answer */
    /* RIGHT: most products that were looked at are nothing but zeros or NaN, which are no work. A
       few numbers that outweigh all others can do that, too few for tiles to meet: replay such a
       result. */
    bool idle;
    /* The same of the forward pass alone. Padding and masked targets cause no zeros there. */
    bool idle_forward;
    /* WRONG: the first that is. */
    enum gm_fraud_kind kind;
    struct gm_audit_tile tile;
    uint32_t stage;         /* STAGE: which */
    uint32_t point;         /* of a product opened wholly: which of the tiles looked at, from 1 */
    uint32_t element;       /* of the tile, in the order of its bytes, 4 bytes each */
    uint32_t expected_bits; /* of that element, and what the worker committed to */
    uint32_t found_bits;
    char text[GM_ERROR_TEXT_SIZE]; /* for people: what was found */
};

/* GM_OK: the outcome says. Anything else is the verifier's own trouble (no memory, an input that it
   cannot read, a limit) and says nothing about the worker. */
enum gm_status gm_audit_check(const struct gm_audit_case *audit, struct gm_bytes answer,
                              const struct gm_audit_known *known, struct gm_audit_result *out,
                              struct gm_error *err) GM_MUST_USE;

#endif
