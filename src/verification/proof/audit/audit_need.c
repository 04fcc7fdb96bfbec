#include "verification/proof/audit/audit_need.h"

#include <string.h>

#include "foundations/base/mem.h"

void gm_audit_needs_fini(struct gm_audit_needs *needs)
{
    for (uint32_t i = 0; i < needs->count; i++)
        gm_chunk_runs_fini(&needs->needs[i].runs);
    gm_mem_free(needs->needs);
    *needs = (struct gm_audit_needs){0};
}

/* The place of (iteration, value) in the list, whether it is there or not. */
static uint32_t place_of(const struct gm_audit_needs *needs, uint64_t iteration, gm_value value)
{
    uint32_t low = 0;
    uint32_t high = needs->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        const struct gm_audit_need *at = &needs->needs[middle];
        if (at->iteration < iteration || (at->iteration == iteration && at->value < value))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool stands_at(const struct gm_audit_needs *needs, uint32_t place, uint64_t iteration,
                      gm_value value)
{
    return place < needs->count && needs->needs[place].iteration == iteration &&
           needs->needs[place].value == value;
}

const struct gm_audit_need *gm_audit_need_find(const struct gm_audit_needs *needs,
                                               uint64_t iteration, gm_value value)
{
    uint32_t place = place_of(needs, iteration, value);
    return stands_at(needs, place, iteration, value) ? &needs->needs[place] : NULL;
}

static enum gm_status insert(struct gm_audit_needs *needs, const struct gm_audit_view *view,
                             uint32_t place, uint64_t iteration, gm_value value,
                             struct gm_error *err)
{
    GM_TRY(gm_effort_spend(needs->effort, needs->count - place, err));
    if (needs->count == needs->capacity) {
        uint32_t capacity = needs->capacity == 0 ? 16 : 2 * needs->capacity;
        struct gm_audit_need *grown = gm_mem_resize(needs->needs, capacity, sizeof *grown);
        if (grown == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory");
        needs->needs = grown;
        needs->capacity = capacity;
    }
    memmove(&needs->needs[place + 1], &needs->needs[place],
            (needs->count - place) * sizeof *needs->needs);
    needs->needs[place] =
        (struct gm_audit_need){.iteration = iteration,
                               .value = value,
                               .layout = gm_tensor_layout_of(&view->program->values[value])};
    needs->count++;
    return GM_OK;
}

enum gm_status gm_audit_needs_add(struct gm_audit_needs *needs, const struct gm_audit_view *view,
                                  uint64_t iteration, gm_value value, uint64_t first,
                                  uint64_t count, struct gm_error *err)
{
    uint32_t place = place_of(needs, iteration, value);
    if (!stands_at(needs, place, iteration, value))
        GM_TRY(insert(needs, view, place, iteration, value, err));
    struct gm_audit_need *need = &needs->needs[place];
    uint64_t before = gm_audit_need_chunks(need);
    const uint64_t moved_count = need->runs.moved_count;
    GM_TRY(gm_chunk_runs_add(&need->runs, first, count, err));
    GM_TRY(gm_effort_spend(needs->effort, (need->runs.moved_count - moved_count) / 8, err));
    needs->chunk_count += gm_audit_need_chunks(need) - before;
    if (needs->chunk_count > GM_AUDIT_ANSWER_MAX / GM_TILE_BYTES)
        return gm_error_set(err, GM_LIMIT, "audit: more than %d MiB would have to be opened",
                            GM_AUDIT_ANSWER_MAX >> 20);
    return GM_OK;
}

static enum gm_status add_region(struct gm_audit_needs *needs, const struct gm_audit_view *view,
                                 const struct gm_audit_origin *origin,
                                 const struct gm_region *region, struct gm_error *err)
{
    struct gm_chunk_runs runs = {0};
    GM_TRY(gm_effort_spend(needs->effort, GM_EFFORT_ITEM * (region->row_count / GM_TILE_SIDE + 1),
                           err));
    enum gm_status status =
        gm_region_runs(&view->program->values[origin->value], region, &runs, err);
    for (uint32_t i = 0; i < runs.count && status == GM_OK; i++)
        status = gm_audit_needs_add(needs, view, origin->iteration, origin->value,
                                    runs.runs[i].first, runs.runs[i].count, err);
    gm_chunk_runs_fini(&runs);
    return status;
}

enum gm_status gm_audit_needs_add_cone(struct gm_audit_needs *needs,
                                       const struct gm_audit_view *view, uint64_t iteration,
                                       const struct gm_cone *cone, struct gm_error *err)
{
    uint32_t count;
    const struct gm_cone_leaf *leaves = gm_cone_leaves(cone, &count);
    for (uint32_t i = 0; i < count; i++) {
        struct gm_audit_origin origin = gm_audit_origin_of(view, iteration, leaves[i].value);
        if (origin.is_record || (needs->with_inputs && !leaves[i].sparse &&
                                 gm_audit_input_changes(view->program, origin.value)))
            GM_TRY(add_region(needs, view, &origin, &leaves[i].region, err));
    }
    return GM_OK;
}

enum gm_status gm_audit_needs_add_part(struct gm_audit_needs *needs,
                                       const struct gm_audit_view *view,
                                       const struct gm_audit_tile *tile, uint32_t part,
                                       struct gm_error *err)
{
    const gm_value value = view->program->nodes[tile->node].output_first + tile->output;
    struct gm_cone *cone;
    GM_TRY(gm_cone_outline_new(view->program, value, tile->chunk, tile->strip, part, needs->effort,
                               &cone, err));
    enum gm_status status = gm_audit_needs_add_cone(needs, view, tile->iteration, cone, err);
    gm_cone_free(cone);
    return status;
}

enum gm_status gm_audit_needs_add_tile(struct gm_audit_needs *needs,
                                       const struct gm_audit_view *view,
                                       const struct gm_audit_tile *tile, struct gm_error *err)
{
    const struct gm_program *program = view->program;
    gm_value value = program->nodes[tile->node].output_first + tile->output;
    GM_TRY(gm_audit_needs_add(needs, view, tile->iteration, value, tile->chunk, 1, err));
    GM_TRY(gm_audit_needs_add_part(needs, view, tile, GM_CONE_WHOLE, err));
    const uint32_t stages = gm_cone_stages(program, value, tile->chunk, tile->strip).count;
    for (uint64_t part = 0; stages > 0 && part <= stages; part++)
        GM_TRY(gm_audit_needs_add_part(needs, view, tile, (uint32_t)part, err));
    return GM_OK;
}
