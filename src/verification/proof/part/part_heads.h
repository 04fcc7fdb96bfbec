/* Where a wanted region lies among the batches, positions and heads of an attention, and the small
   call that is cut out around it. Heads are cropped, batches too; positions are cropped at the end
   alone, since they are the indices of the terms. */
#ifndef GM_PROOF_PART_HEADS_H
#define GM_PROOF_PART_HEADS_H

#include "verification/proof/part/part.h"

/* Batches [batch_first, + batch_count), heads [head_first, + head_count) of the query side; of the
   first batch positions from position_first on, of the last one those below position_last. */
struct gm_part_heads {
    uint64_t t_count, heads, kv_heads, head_dim;
    bool causal;
    uint64_t batch_first, batch_count;
    uint64_t head_first, head_count;
    uint64_t position_first, position_last;
    bool alike; /* both bounds hold in every batch; else the batches between are in it wholly */
    /* Of a long sum in stages: of the positions seen or seeing these alone. */
    bool staged;
    uint64_t term_first, term_end;
    uint32_t round; /* of the heads that share a key's gradient, this one */
    /* the small call: heads of the box, or the whole groups that they belong to */
    uint64_t small_head_first, small_heads, small_kv_first, small_kv_heads, small_t_count;
};

/* The box of the wanted region: of o or q's gradient, of k's or v's gradient, of m or l. */
struct gm_part_heads gm_part_heads_of_q(const struct gm_part *part);
struct gm_part_heads gm_part_heads_of_kv(const struct gm_part *part);
struct gm_part_heads gm_part_heads_of_stats(const struct gm_part *part);

/* Which positions of a batch: those of the box; the keys that its queries see; the queries that see
   its keys. */
enum gm_part_positions { GM_PART_OWN, GM_PART_SEEN, GM_PART_SEEING };
struct gm_part_span {
    uint64_t first, count;
};
/* Positions in all batches of the box; none may be left of a stage. */
uint64_t gm_part_heads_count(const struct gm_part_heads *h, enum gm_part_positions positions);
/* Pairs of a query and a key that it sees, of one head: of the box's queries, or of its keys. */
uint64_t gm_part_heads_pairs(const struct gm_part_heads *h, enum gm_part_positions others);
/* Which chunks of GM_ATTENTION_CHUNK dimensions of a head hold the wanted columns, where each of
   the `heads` heads has its own: those of a single head, else all. */
struct gm_part_span gm_part_heads_chunks(const struct gm_part *part, const struct gm_part_heads *h,
                                         uint64_t heads);

/* Attributes, shapes of q, k and v, and where the wanted region begins in q, k or v's shape. */
void gm_part_heads_call(struct gm_part *part, const struct gm_part_heads *h);
/* Operands: from a tensor (B, T, H*D) the box's heads, from (B, T, G*D) their groups, from (B, H,
   T) one number per query of the box's heads. */
void gm_part_heads_take_q(struct gm_part *part, const struct gm_part_heads *h, uint32_t slot,
                          enum gm_part_positions positions);
void gm_part_heads_take_kv(struct gm_part *part, const struct gm_part_heads *h, uint32_t slot,
                           enum gm_part_positions positions);
void gm_part_heads_take_stats(struct gm_part *part, const struct gm_part_heads *h, uint32_t slot,
                              enum gm_part_positions positions);
/* Of the operand `first`, if the node has it, the numbers of these queries. Rules know no contents,
   so they take the keys and queries that a causal mask alone would leave. */
void gm_part_heads_take_first(struct gm_part *part, const struct gm_part_heads *h,
                              enum gm_part_positions queries);
/* Of v's columns those that the wanted ones of o come from. */
void gm_part_heads_take_wanted(struct gm_part *part, const struct gm_part_heads *h, uint32_t slot,
                               enum gm_part_positions positions);
/* Items (position, (batch * heads + head) * per_head + i) with i in `chunks`, of the small call's
   heads [head, + heads) out of `all`. */
struct gm_part_rows_of {
    uint64_t all, head, heads, per_head;
    struct gm_part_span chunks;
};
void gm_part_heads_run(struct gm_part *part, const struct gm_part_heads *h, uint32_t launch,
                       enum gm_part_positions positions, const struct gm_part_rows_of *rows);

#endif
