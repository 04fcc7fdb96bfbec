/* Which regions of which values are wanted: lists per value in which regions are joined where that
   costs nothing, so that two readers of the same rows are served by one. */
#include "verification/proof/cone/cone_impl.h"

#include <inttypes.h>

#include "foundations/base/mem.h"

#define NONE UINT32_MAX

/* Takes the want that `link` leads to out of its value's list, and joins it to `region`. */
static void absorb(struct gm_cone_builder *b, gm_value value, uint32_t *link,
                   struct gm_region *region)
{
    const uint32_t at = *link;
    *region = gm_region_join(region, &b->wants[at].region);
    b->dense[value] -= !b->wants[at].sparse;
    *link = b->wants[at].next;
    b->wants[at].value = GM_VALUE_NONE;
    b->wants[at].next = b->want_free;
    b->want_free = at;
}

static enum gm_status push(struct gm_cone_builder *b, gm_value value,
                           const struct gm_region *region, bool sparse, struct gm_error *err)
{
    uint32_t at = b->want_free;
    if (at != NONE) {
        b->want_free = b->wants[at].next;
    } else {
        if (b->want_count == b->want_capacity) {
            uint32_t capacity = b->want_capacity == 0 ? 64 : b->want_capacity * 2;
            void *wants = NULL;
            if (capacity <= 4 * GM_CONE_LEAVES_MAX)
                wants = gm_mem_resize(b->wants, capacity, sizeof *b->wants);
            if (wants == NULL)
                return gm_error_set(err,
                                    capacity <= 4 * GM_CONE_LEAVES_MAX ? GM_NO_MEMORY : GM_LIMIT,
                                    "cone: no room for %" PRIu32 " regions", capacity);
            b->wants = wants;
            b->want_capacity = capacity;
        }
        at = b->want_count++;
    }
    const uint32_t next = b->first[value];
    const struct gm_region hull =
        next == NONE ? *region : gm_region_join(region, &b->wants[next].hull);
    b->wants[at] = (struct gm_cone_want){*region, hull, value, sparse, next};
    b->first[value] = at;
    b->dense[value] += !sparse;
    if (!b->known[value] && value < b->lowest)
        b->lowest = value;
    return GM_OK;
}

/* Across a gap, a join always holds more than its two parts. */
static bool touch(const struct gm_region *a, const struct gm_region *b)
{
    return a->row_first <= b->row_first + b->row_count &&
           b->row_first <= a->row_first + a->row_count &&
           a->col_first <= b->col_first + b->col_count &&
           b->col_first <= a->col_first + a->col_count;
}

/* Returns the link to the first want that the region can be joined with at no cost, or NULL. Most
   regions come in order and miss the first hull, so that the planes of a convolution do not take
   quadratic time. Sparse wants are few, and are counted on the way. */
static uint32_t *partner(struct gm_cone_builder *b, gm_value value, const struct gm_region *region,
                         bool sparse, uint32_t *count, uint64_t *steps)
{
    *count = sparse ? 0 : b->dense[value];
    for (uint32_t *link = &b->first[value]; *link != NONE; link = &b->wants[*link].next) {
        const struct gm_cone_want *want = &b->wants[*link];
        if (!sparse && !touch(&want->hull, region))
            break;
        *steps += 1;
        *count += sparse && want->sparse;
        if (want->sparse != sparse || !touch(&want->region, region))
            continue;
        struct gm_region joined = gm_region_join(&want->region, region);
        if (gm_region_count(&joined) <= gm_region_count(&want->region) + gm_region_count(region))
            return link;
    }
    return NULL;
}

/* All wants of one kind become one. */
static void collapse(struct gm_cone_builder *b, gm_value value, struct gm_region *region,
                     bool sparse)
{
    for (uint32_t *link = &b->first[value]; *link != NONE;) {
        if (b->wants[*link].sparse == sparse)
            absorb(b, value, link, region);
        else
            link = &b->wants[*link].next;
    }
}

static enum gm_status cone_want_add(struct gm_cone_builder *b, gm_value value,
                                    const struct gm_region *region, bool sparse,
                                    struct gm_error *err)
{
    struct gm_region r = *region;
    if (b->known[value])
        r = gm_region_widen(&b->program->values[value], &r);
    uint64_t steps = GM_EFFORT_ITEM;
    uint32_t count, *link;
    while ((link = partner(b, value, &r, sparse, &count, &steps)) != NULL)
        absorb(b, value, link, &r);
    if (count >= GM_CONE_WANTS_PER_VALUE)
        collapse(b, value, &r, sparse);
    GM_TRY(gm_effort_spend(b->effort, steps, err));
    return push(b, value, &r, sparse, err);
}

/* Elements [first, first + count) of a value, row-major: up to three regions. */
static enum gm_status want_flat(struct gm_cone_builder *b, gm_value value, uint64_t first,
                                uint64_t count, struct gm_error *err)
{
    uint64_t cols = gm_tensor_cols(&b->program->values[value]);
    uint64_t end = first + count;
    while (first < end) {
        uint64_t row = first / cols, col = first % cols;
        uint64_t rows = col == 0 ? (end - first) / cols : 0;
        uint64_t part = cols - col < end - first ? cols - col : end - first;
        struct gm_region r = rows > 0 ? (struct gm_region){row, rows, 0, cols}
                                      : (struct gm_region){row, 1, col, part};
        GM_TRY(cone_want_add(b, value, &r, false, err));
        first += gm_region_count(&r);
    }
    return GM_OK;
}

enum gm_status gm_cone_want_operand(struct gm_cone_builder *b,
                                    const struct gm_part_operand *operand, gm_value value,
                                    struct gm_error *err)
{
    const struct gm_region *r = &operand->region;
    uint64_t cols = operand->view_cols;
    if (cols == gm_tensor_cols(&b->program->values[value]))
        return cone_want_add(b, value, r, operand->entry.rows > 0, err);
    uint64_t first = r->row_first * cols + r->col_first;
    uint64_t end = (r->row_first + r->row_count - 1) * cols + r->col_first + r->col_count;
    if (r->row_count > GM_CONE_WANTS_PER_VALUE || r->col_count == cols)
        return want_flat(b, value, first, end - first, err);
    for (uint64_t i = 0; i < r->row_count; i++)
        GM_TRY(want_flat(b, value, first + i * cols, r->col_count, err));
    return GM_OK;
}
