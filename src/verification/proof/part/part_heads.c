#include "verification/proof/part/part_heads.h"

#include "kernels/attention.cl"
#include "verification/proof/stages.h"

enum { HEADS, KV_HEADS, CAUSAL };

/* Above so many batches in a box (positions are few then) heads are not cropped, and everything
   goes over in one piece: lists of operands and runs have an end. */
enum { BATCHES_MAX = 14 };

static struct gm_part_heads whole(const struct gm_part *part)
{
    const struct gm_tensor_desc *q = part->inputs[0];
    const uint64_t *attrs = part->node->attrs;
    struct gm_part_heads h = {.t_count = q->dims[1],
                              .heads = attrs[HEADS],
                              .kv_heads = attrs[KV_HEADS],
                              .head_dim = q->dims[2] / attrs[HEADS],
                              .causal = attrs[CAUSAL] != 0,
                              .staged = part->extent != GM_PART_ALL};
    if (part->extent == GM_PART_STAGE) {
        struct gm_stage_span span = gm_stage_span(part);
        h.term_first = span.first;
        h.term_end = span.first + span.count;
        h.round = span.round;
    }
    return h;
}

static bool in_one_piece(const struct gm_part_heads *h)
{
    return h->batch_count > BATCHES_MAX;
}

static void set_heads(struct gm_part_heads *h, uint64_t first, uint64_t count)
{
    const uint64_t group = h->heads / h->kv_heads;
    h->head_first = in_one_piece(h) ? 0 : first;
    h->head_count = in_one_piece(h) ? h->heads : count;
    uint64_t last = h->head_first + h->head_count - 1;
    h->small_kv_first = h->head_first / group;
    h->small_kv_heads = last / group + 1 - h->small_kv_first;
    bool groups = h->small_kv_heads > 1;
    h->small_head_first = groups ? h->small_kv_first * group : h->head_first;
    h->small_heads = groups ? h->small_kv_heads * group : h->head_count;
}

static void set_rows(struct gm_part_heads *h, const struct gm_region *wanted)
{
    uint64_t last = wanted->row_first + wanted->row_count - 1;
    h->batch_first = wanted->row_first / h->t_count;
    h->batch_count = last / h->t_count + 1 - h->batch_first;
    h->position_first = wanted->row_first % h->t_count;
    h->position_last = last % h->t_count + 1;
}

static uint64_t head_of(const struct gm_part_heads *h, uint64_t column)
{
    return column / h->head_dim;
}

struct gm_part_heads gm_part_heads_of_q(const struct gm_part *part)
{
    struct gm_part_heads h = whole(part);
    const struct gm_region *w = &part->wanted;
    uint64_t first = head_of(&h, w->col_first);
    set_rows(&h, w);
    set_heads(&h, first, head_of(&h, w->col_first + w->col_count - 1) + 1 - first);
    h.small_t_count = h.causal && h.batch_count == 1 ? h.position_last : h.t_count;
    return h;
}

struct gm_part_heads gm_part_heads_of_kv(const struct gm_part *part)
{
    struct gm_part_heads h = whole(part);
    const struct gm_region *w = &part->wanted;
    const uint64_t group = h.heads / h.kv_heads;
    uint64_t first = head_of(&h, w->col_first);
    uint64_t count = head_of(&h, w->col_first + w->col_count - 1) + 1 - first;
    set_rows(&h, w);
    /* A stage is one of the heads that share a key's. Several keys' heads in a tile are narrow. */
    if (part->extent == GM_PART_STAGE && count == 1)
        set_heads(&h, first * group + h.round, 1);
    else
        set_heads(&h, first * group, count * group);
    h.small_t_count = h.t_count;
    return h;
}

struct gm_part_heads gm_part_heads_of_stats(const struct gm_part *part)
{
    struct gm_part_heads h = whole(part);
    const struct gm_region *w = &part->wanted;
    uint64_t last = w->row_first + w->row_count - 1;
    h.batch_first = w->row_first / h.heads;
    h.batch_count = last / h.heads + 1 - h.batch_first;
    h.position_first = w->col_first;
    h.position_last = w->col_first + w->col_count;
    h.alike = true;
    bool single = h.batch_count == 1;
    set_heads(&h, single ? w->row_first % h.heads : 0, single ? w->row_count : h.heads);
    h.small_t_count = h.causal && !in_one_piece(&h) ? h.position_last : h.t_count;
    return h;
}

static struct gm_part_span part_heads_span(const struct gm_part_heads *h,
                                           enum gm_part_positions positions, uint64_t batch)
{
    bool from = h->alike || batch == 0;
    bool to = h->alike || batch == h->batch_count - 1;
    uint64_t first = from ? h->position_first : 0;
    uint64_t last = to ? h->position_last : h->t_count;
    if (positions == GM_PART_SEEN) {
        first = 0;
        last = h->causal ? last : h->t_count;
    } else if (positions == GM_PART_SEEING) {
        first = h->causal ? first : 0;
        last = h->t_count;
    }
    if (h->staged && positions != GM_PART_OWN) {
        first = first > h->term_first ? first : h->term_first;
        last = last < h->term_end ? last : h->term_end;
        last = last > first ? last : first;
    }
    return (struct gm_part_span){first, last - first};
}

static uint64_t pairs_of(const struct gm_part_heads *h, enum gm_part_positions others,
                         uint64_t batch)
{
    struct gm_part_span own = part_heads_span(h, GM_PART_OWN, batch);
    struct gm_part_span other = part_heads_span(h, others, batch);
    uint64_t square = own.count * other.count;
    /* the pairs of the square that the mask cuts off */
    return h->causal ? square - own.count * (own.count - 1) / 2 : square;
}

/* Batches may be many, but those between the first and the last are alike. */
uint64_t gm_part_heads_pairs(const struct gm_part_heads *h, enum gm_part_positions others)
{
    uint64_t last = h->batch_count - 1;
    uint64_t pairs = pairs_of(h, others, 0);
    if (last > 0)
        pairs += pairs_of(h, others, last);
    if (last > 1)
        pairs += (last - 1) * pairs_of(h, others, 1);
    return pairs;
}

uint64_t gm_part_heads_count(const struct gm_part_heads *h, enum gm_part_positions positions)
{
    uint64_t last = h->batch_count - 1;
    uint64_t count = part_heads_span(h, positions, 0).count;
    if (last > 0)
        count += part_heads_span(h, positions, last).count;
    if (last > 1)
        count += (last - 1) * part_heads_span(h, positions, 1).count;
    return count;
}

struct gm_part_span gm_part_heads_chunks(const struct gm_part *part, const struct gm_part_heads *h,
                                         uint64_t heads)
{
    const struct gm_region *w = &part->wanted;
    uint64_t chunks = (h->head_dim + GM_ATTENTION_CHUNK - 1) / GM_ATTENTION_CHUNK;
    if (heads > 1)
        return (struct gm_part_span){0, chunks};
    uint64_t first = w->col_first % h->head_dim / GM_ATTENTION_CHUNK;
    uint64_t last = (w->col_first + w->col_count - 1) % h->head_dim / GM_ATTENTION_CHUNK;
    return (struct gm_part_span){first, last + 1 - first};
}

/* ---- the small call ---- */

void gm_part_heads_call(struct gm_part *part, const struct gm_part_heads *h)
{
    const uint64_t q[] = {h->batch_count, h->small_t_count, h->small_heads * h->head_dim};
    const uint64_t kv[] = {h->batch_count, h->small_t_count, h->small_kv_heads * h->head_dim};
    part->small.attrs[HEADS] = h->small_heads;
    part->small.attrs[KV_HEADS] = h->small_kv_heads;
    gm_part_shape(part, 0, 3, q);
    gm_part_shape(part, 1, 3, kv);
    gm_part_shape(part, 2, 3, kv);
}

/* Columns [col_first, + col_count) of (B, T, columns) to small column at_col. */
static void take(struct gm_part *part, const struct gm_part_heads *h, uint32_t slot,
                 enum gm_part_positions positions, struct gm_part_span columns, uint64_t at_col)
{
    /* Where the box is all that lies between its ends, or would take too many, one piece does. */
    bool each = h->staged || (h->alike && !in_one_piece(h));
    uint64_t pieces = each ? h->batch_count : 1;
    for (uint64_t b = 0; b < pieces; b++) {
        struct gm_part_span first = part_heads_span(h, positions, b);
        if (first.count == 0)
            continue; /* the stage has no terms of this batch */
        uint64_t end_batch = each ? b : h->batch_count - 1;
        struct gm_part_span last = part_heads_span(h, positions, end_batch);
        uint64_t row = (h->batch_first + b) * h->t_count + first.first;
        uint64_t end = (h->batch_first + end_batch) * h->t_count + last.first + last.count;
        struct gm_region region = {row, end - row, columns.first, columns.count};
        gm_part_operand(part, slot, region, b * h->small_t_count + first.first, at_col);
    }
}

void gm_part_heads_take_q(struct gm_part *part, const struct gm_part_heads *h, uint32_t slot,
                          enum gm_part_positions positions)
{
    struct gm_part_span columns = {h->head_first * h->head_dim, h->head_count * h->head_dim};
    take(part, h, slot, positions, columns, (h->head_first - h->small_head_first) * h->head_dim);
}

void gm_part_heads_take_kv(struct gm_part *part, const struct gm_part_heads *h, uint32_t slot,
                           enum gm_part_positions positions)
{
    struct gm_part_span columns = {h->small_kv_first * h->head_dim,
                                   h->small_kv_heads * h->head_dim};
    take(part, h, slot, positions, columns, 0);
}

void gm_part_heads_take_wanted(struct gm_part *part, const struct gm_part_heads *h, uint32_t slot,
                               enum gm_part_positions positions)
{
    const struct gm_region *w = &part->wanted;
    if (h->head_count > 1) {
        gm_part_heads_take_kv(part, h, slot, positions);
        return;
    }
    uint64_t dim = w->col_first % h->head_dim;
    struct gm_part_span columns = {h->small_kv_first * h->head_dim + dim, w->col_count};
    take(part, h, slot, positions, columns, dim);
}

void gm_part_heads_take_stats(struct gm_part *part, const struct gm_part_heads *h, uint32_t slot,
                              enum gm_part_positions positions)
{
    if (in_one_piece(h)) {
        struct gm_region region =
            gm_part_rows(h->batch_first * h->heads, h->batch_count * h->heads, h->t_count);
        gm_part_operand(part, slot, region, 0, 0);
        return;
    }
    for (uint64_t b = 0; b < h->batch_count; b++) {
        struct gm_part_span span = part_heads_span(h, positions, b);
        if (span.count == 0)
            continue;
        struct gm_region region = {(h->batch_first + b) * h->heads + h->head_first, h->head_count,
                                   span.first, span.count};
        uint64_t row = b * h->small_heads + h->head_first - h->small_head_first;
        gm_part_operand(part, slot, region, row, span.first);
    }
}

void gm_part_heads_take_first(struct gm_part *part, const struct gm_part_heads *h,
                              enum gm_part_positions queries)
{
    if (!gm_node_has_first(part->node))
        return;
    const uint32_t slot = part->node->input_count - 1;
    /* A box over more than two batches has the same positions in each, or short sequences. */
    const uint64_t rows = h->batch_count > 2 ? h->batch_count : 1;
    gm_part_shape(part, slot, 2, (uint64_t[]){h->batch_count, h->small_t_count});
    for (uint64_t b = 0; b < h->batch_count; b += rows) {
        struct gm_part_span span = part_heads_span(h, queries, rows > 1 ? 1 : b);
        struct gm_region region = {h->batch_first + b, rows, span.first, span.count};
        if (span.count > 0)
            gm_part_operand(part, slot, region, b, span.first);
    }
}

void gm_part_heads_run(struct gm_part *part, const struct gm_part_heads *h, uint32_t launch,
                       enum gm_part_positions positions, const struct gm_part_rows_of *rows)
{
    if (in_one_piece(h)) {
        gm_part_run(part, launch, 0, h->small_t_count, 0,
                    h->batch_count * rows->all * rows->per_head);
        return;
    }
    /* Chunks are adjacent within a head, so several heads run with all of theirs. */
    for (uint64_t b = 0; b < h->batch_count; b++) {
        struct gm_part_span span = part_heads_span(h, positions, b);
        uint64_t first = (b * rows->all + rows->head) * rows->per_head + rows->chunks.first;
        uint64_t count = (rows->heads - 1) * rows->per_head + rows->chunks.count;
        gm_part_run(part, launch, span.first, span.count, first, count);
    }
}
