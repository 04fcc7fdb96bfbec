/* Defines the queries that a broker sends about a step which a worker has committed to. The reply
   is a blob of evidence (evidence.h). The functions are pure. */
#ifndef GM_SEGMENT_QUERY_H
#define GM_SEGMENT_QUERY_H

#include "foundations/trust/cbor/cbor.h"
#include "verification/segment/segment.h"

/* These say what a query asks for, and their numbers must not change. TRACE, CHUNKS and TILE are
   the rounds of a dispute. */
enum gm_query_kind {
    GM_QUERY_AUDIT = 1,  /* the answers to the challenges of an audited step */
    GM_QUERY_TRACE = 2,  /* the roots of all committed tensors of all the step's tasks */
    GM_QUERY_CHUNKS = 3, /* the BLAKE3 chaining values of all chunks of the tensor at `place` */
    GM_QUERY_TILE = 4,   /* the answer to one challenge, for the chunk at `place` */
    /* the completions sampled in a step that the buyer feeds, without a manifest */
    GM_QUERY_ANSWERS = 5,
};

/* Identifies one chunk of a committed tensor in one of the step's tasks. */
struct gm_query_place {
    uint32_t task, node, output;
    uint64_t chunk;
};

struct gm_query {
    uint32_t number; /* numbers the queries of one lease, from 0 */
    uint32_t step;
    enum gm_query_kind kind;
    struct gm_query_place place; /* zero if the kind of query does not use it */
    uint32_t challenge_count;
    struct gm_query_challenge {
        uint32_t task;         /* the task's index in the step; the challenges are sorted by it */
        struct gm_bytes token; /* the signed challenge, which has the step's nonce; not owned */
    } challenges[GM_SEGMENT_CHALLENGES_MAX];
};

/* Encodes the query as one CBOR item. */
void gm_query_encode(const struct gm_query *query, struct gm_buf *out);
/* Decodes one query from the front of `bytes`, and advances them. `out` points into the bytes. */
enum gm_status gm_query_decode_next(struct gm_bytes *bytes, struct gm_query *out,
                                    struct gm_error *err) GM_MUST_USE;

/* Returns GM_INVALID if the query names a task or a tensor that the step does not have. */
enum gm_status gm_query_check(const struct gm_query *query, const struct gm_recipe *recipe,
                              const struct gm_recipe_programs *programs,
                              struct gm_error *err) GM_MUST_USE;
/* Returns whether the query challenges one gradient task and nothing else, so that no other task
   has to be rerun. */
bool gm_query_is_single_gradient(const struct gm_query *query, const struct gm_recipe *recipe,
                                 struct gm_task_id *out);

#endif
