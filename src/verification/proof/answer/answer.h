/* The bytes of an answer. Deterministic CBOR, a map:

     1 version: 1
     2 byte string: of every tile that is a long sum its states after each stage
   (proof/part/part.h); then those of a whole product's tiles, each in its place (proof/operation.h)
     3 byte string: the roots of all records of the trace, in their order, 32 bytes each
     4 array: [chunks, siblings] of everything that has to be opened, ascending by iteration and
       value

   What is opened, and so every size, follows from the challenge: nothing says it again. */
#ifndef GM_PROOF_ANSWER_H
#define GM_PROOF_ANSWER_H

#include "foundations/trust/cbor/cbor.h"
#include "verification/proof/audit/audit_need.h"

enum { GM_ANSWER_VERSION = 1 };

/* What a challenge asks for, worked out. */
struct gm_answer_shape {
    struct gm_audit_view view;
    struct gm_audit_tiles tiles;
    struct gm_audit_needs needs;
    struct gm_effort effort;
    gm_value *records;     /* committed values in the order of their records, record_count */
    uint32_t record_count; /* of one iteration */
    uint64_t root_count;   /* of all iterations */
    uint64_t states_bytes; /* of all tiles together */
    bool has_place;        /* the result is said to have diverged, here */
    struct gm_audit_tile place;
};

/* In steps: program, records and place; then tiles and their states; init does both and adds what
   must be opened. Free after begin or init; what failed is freed already, but by draw. */
enum gm_status gm_answer_shape_begin(struct gm_answer_shape *shape,
                                     const struct gm_audit_case *audit,
                                     struct gm_error *err) GM_MUST_USE;
enum gm_status gm_answer_shape_draw(struct gm_answer_shape *shape,
                                    const struct gm_audit_case *audit,
                                    struct gm_error *err) GM_MUST_USE;
enum gm_status gm_answer_shape_init(struct gm_answer_shape *shape,
                                    const struct gm_audit_case *audit,
                                    struct gm_error *err) GM_MUST_USE;
void gm_answer_shape_fini(struct gm_answer_shape *shape);

/* Bytes of a complete answer. */
uint64_t gm_answer_size(const struct gm_answer_shape *shape);

/* The stages of a tile, and bytes of one state. */
struct gm_cone_stages gm_answer_stages(const struct gm_program *program,
                                       const struct gm_audit_tile *tile);
/* Where the states of tile `index` begin in the answer's bytes. */
uint64_t gm_answer_states_at(const struct gm_answer_shape *shape, uint32_t index);
/* Where in the string of states the places of a whole product begin: behind all tiles. */
uint64_t gm_answer_places_at(const struct gm_answer_shape *shape);

/* Appends an answer out of `states`, `roots` and the data of the shape's needs. */
enum gm_status gm_answer_encode(const struct gm_answer_shape *shape, struct gm_bytes states,
                                struct gm_bytes roots, struct gm_buf *out) GM_MUST_USE;
/* Views into `answer`, the data of the shape's needs among them. GM_INVALID unless every size is
   what it must be. Says nothing about contents. */
enum gm_status gm_answer_decode(struct gm_answer_shape *shape, struct gm_bytes answer,
                                struct gm_bytes *states, struct gm_bytes *roots,
                                struct gm_error *err) GM_MUST_USE;

/* The records of the trace that these roots make; an array of shape->root_count, to be freed. */
enum gm_status gm_answer_records(const struct gm_answer_shape *shape, struct gm_bytes roots,
                                 struct gm_record **out, struct gm_error *err) GM_MUST_USE;

/* The committed root of a value, out of all roots. */
struct gm_hash gm_answer_root(const struct gm_answer_shape *shape, struct gm_bytes roots,
                              uint64_t iteration, gm_value value);

#endif
