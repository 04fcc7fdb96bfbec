/* What a broker asks about a committed step. The reply is a blob of evidence (evidence.h). Pure. */
#ifndef GM_SEGMENT_QUERY_H
#define GM_SEGMENT_QUERY_H

#include "segment/segment.h"
#include "trust/cbor/cbor.h"

/* Numbers are stable. TRACE, CHUNKS and TILE are the rounds of a dispute. */
enum gm_query_kind {
    GM_QUERY_AUDIT = 1,   /* the answers to the challenges of a drawn step */
    GM_QUERY_TRACE = 2,   /* the roots of all records of all its tasks */
    GM_QUERY_CHUNKS = 3,  /* the chaining values of all chunks of `place`'s value */
    GM_QUERY_TILE = 4,    /* the answer to one challenge, for `place`'s chunk */
    GM_QUERY_ANSWERS = 5, /* of a fed step: the blob of its answers, without a manifest */
};

/* A chunk of a committed value of one of the step's tasks. */
struct gm_query_place {
    uint32_t task, node, output;
    uint64_t chunk;
};

struct gm_query {
    uint32_t number; /* among the lease's, from 0 */
    uint32_t step;
    enum gm_query_kind kind;
    struct gm_query_place place; /* zero where the kind does not use it */
    uint32_t challenge_count;
    struct gm_query_challenge {
        uint32_t task;         /* ascending */
        struct gm_bytes token; /* with the step's nonce; not owned */
    } challenges[GM_SEGMENT_CHALLENGES_MAX];
};

/* One CBOR item. */
void gm_query_encode(const struct gm_query *query, struct gm_buf *out);
/* Takes one from the front of `bytes`, and points into them. */
enum gm_status gm_query_take(struct gm_bytes *bytes, struct gm_query *out,
                             struct gm_error *err) GM_MUST_USE;

/* GM_INVALID: the query names a task or a value that the step does not have. */
enum gm_status gm_query_check(const struct gm_query *query, const struct gm_recipe *recipe,
                              const struct gm_recipe_programs *programs,
                              struct gm_error *err) GM_MUST_USE;
/* It challenges one gradient and nothing else, so no other task has to run again. */
bool gm_query_gradient_alone(const struct gm_query *query, const struct gm_recipe *recipe,
                             struct gm_task_id *out);

#endif
