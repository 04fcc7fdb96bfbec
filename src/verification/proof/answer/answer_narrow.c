#include "verification/proof/answer/answer_narrow.h"

#include <string.h>

#include "foundations/trust/blake3/blake3_lanes.h"
#include "foundations/trust/blake3/blake3_tree.h"
#include "kernels/num/blake3.h"

enum touch { UNTOUCHED, PARTLY, WHOLLY };

struct narrow {
    const struct gm_chunk_runs *from, *to;
    const uint8_t *data, *siblings; /* of `from`, what is left of them */
    struct gm_buf *out_data, *out_siblings;
    struct gm_blake3_tree tree; /* scratch */
};

static enum touch touched(const struct gm_chunk_runs *list, uint64_t first, uint64_t count)
{
    uint32_t low = 0;
    uint32_t high = list->count;
    while (low < high) { /* the first run that ends behind `first` */
        uint32_t middle = low + (high - low) / 2;
        if (list->runs[middle].first + list->runs[middle].count > first)
            high = middle;
        else
            low = middle + 1;
    }
    if (low == list->count || list->runs[low].first >= first + count)
        return UNTOUCHED;
    const struct gm_chunk_run *run = &list->runs[low];
    return run->first <= first && run->first + run->count >= first + count ? WHOLLY : PARTLY;
}

/* The chaining value of a subtree, from what is open of it. */
static void value_take(struct narrow *n, uint64_t first, uint64_t count, uint8_t cv[GM_HASH_SIZE])
{
    uint8_t right[GM_HASH_SIZE];
    if (touched(n->from, first, count) == UNTOUCHED) {
        memcpy(cv, n->siblings, GM_HASH_SIZE);
        n->siblings += GM_HASH_SIZE;
        return;
    }
    if (count == 1) {
        gm_blake3_chunk(cv, n->tree.key, n->data, GM_TILE_BYTES, first, 0, 0);
        n->data += GM_TILE_BYTES;
        return;
    }
    uint64_t left = gm_opening_left_count(count);
    value_take(n, first, left, cv);
    value_take(n, first + left, count - left, right);
    gm_blake3_tree_parent(&n->tree, cv, cv, right, 0);
}

static void visit(struct narrow *n, uint64_t first, uint64_t count)
{
    enum touch touch = touched(n->to, first, count);
    if (touch == UNTOUCHED) {
        uint8_t cv[GM_HASH_SIZE];
        value_take(n, first, count, cv);
        gm_buf_append(n->out_siblings, cv, sizeof cv);
    } else if (touch == WHOLLY) {
        gm_buf_append(n->out_data, n->data, count * GM_TILE_BYTES);
        n->data += count * GM_TILE_BYTES;
    } else {
        uint64_t left = gm_opening_left_count(count);
        visit(n, first, left);
        visit(n, first + left, count - left);
    }
}

enum gm_status gm_opened_narrow(const struct gm_opened *opened, const struct gm_chunk_runs *runs,
                                struct gm_buf *data, struct gm_buf *siblings)
{
    struct narrow n = {.from = &opened->runs,
                       .to = runs,
                       .data = opened->data.data,
                       .siblings = opened->siblings.data,
                       .out_data = data,
                       .out_siblings = siblings};
    gm_blake3_tree_init(&n.tree, NULL, 0);
    visit(&n, 0, opened->chunk_count);
    return data->status != GM_OK ? data->status : siblings->status;
}
